/* A node advises a longer election timeout only if slowness is the cause. The links of a node that
 * is stopped stay up and keep their messages, as TCP does in a short partition. */
#include "core/node/internal.h"
#include "fixture.h"

static const char advice[] = "raise raft.election_timeout (500 ms)";

/* Does the node's reason have these words at any time? */
static bool says_within(struct rig *g, raft_id id, const char *words, mono_ms duration)
{
    bool said = false;

    for (mono_ms end = g->now + duration; g->now < end; rig_run(g, 5)) {
        said = said || strstr(rig_public(g, id).reason, words);
    }
    return said;
}

static void silence_others(struct rig *g, bool silent)
{
    g->stopped[2] = g->stopped[3] = silent;
}

static mono_ms delay_ms;

/* The answer seems to have taken that long. */
static bool deliver_late(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    struct rig_flight *late = &g->queue[g->queue_count++];

    *late = (struct rig_flight){.from = from, .to = to, .msg = *msg};
    late->msg.raft.stamp -= delay_ms;
    g->woken[to] = true;
    return true;
}

static bool delay_answers(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    return msg->type == PEER_RAFT &&
           (msg->raft.type == RAFT_MSG_APPEND_REPLY || msg->raft.type == RAFT_MSG_PRE_VOTE_REPLY) &&
           deliver_late(g, from, to, msg);
}

static void grow(struct rig *g)
{
    rig_grow(g, 3, 3);
    rig_run(g, 2000);
}

static void a_leader_that_is_cut_off_gives_no_advice(void **state)
{
    (void)state;
    struct rig g;

    grow(&g);
    silence_others(&g, true);
    assert_false(says_within(&g, 1, advice, 3000));
    rig_done(&g);

    grow(&g);
    silence_others(&g, true);
    assert_true(says_within(&g, 1, "a majority has not answered recently", 1000));
    rig_done(&g);
}

static void late_answers_after_a_partition_are_no_slowness(void **state)
{
    (void)state;
    struct rig g;

    grow(&g);
    silence_others(&g, true);
    rig_run(&g, 3000);
    g.stopped[2] = false;
    assert_false(says_within(&g, 1, advice, 100));
    assert_true(rig_view(&g, 1).votes_are_slow); /* the core counts each late answer */
    assert_false(says_within(&g, 1, advice, 3000));
    g.stopped[2] = true;
    assert_false(says_within(&g, 1, advice, 3000));
    rig_done(&g);
}

static void slow_answers_get_the_advice_until_they_end(void **state)
{
    (void)state;
    struct rig g;

    grow(&g);
    delay_ms = 420;
    g.drop = delay_answers;
    assert_false(says_within(&g, 1, advice, 800)); /* measured only once */
    assert_true(says_within(&g, 1, "takes 421 ms, too long for a lease: raise raft.", 2000));
    g.drop = NULL;
    rig_run(&g, 200);
    silence_others(&g, true);
    assert_false(says_within(&g, 1, advice, 3000));
    rig_done(&g);
}

static bool delay_answers_and_lose_votes(struct rig *g, raft_id from, raft_id to,
                                         const struct peer_msg *msg)
{
    return delay_answers(g, from, to, msg) ||
           (msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_VOTE_REPLY);
}

static void slow_votes_get_the_advice_while_a_majority_answers(void **state)
{
    (void)state;
    struct rig g;

    grow(&g);
    delay_ms = 600;
    g.drop = delay_answers_and_lose_votes;
    rig_kill(&g, 1);
    assert_true(says_within(&g, 2, "an answer 601 ms: raise raft.election_timeout", 30000));
    g.stopped[3] = true;
    rig_run(&g, 3000);
    assert_false(says_within(&g, 2, advice, 3000));
    rig_done(&g);
}

static bool delay_votes(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    return msg->type == PEER_RAFT &&
           (msg->raft.type == RAFT_MSG_PRE_VOTE_REPLY || msg->raft.type == RAFT_MSG_VOTE_REPLY) &&
           deliver_late(g, from, to, msg);
}

/* A vote was late, and the next election has just begun. */
static bool advises_after_a_late_vote(enum peer_disk disks)
{
    struct rig g;

    grow(&g);
    node_set_disk_state(g.nodes[2], disks);
    node_set_disk_state(g.nodes[3], disks);
    rig_kill(&g, 1);
    g.drop = delay_votes;
    delay_ms = 1500;
    rig_run(&g, 3000);
    raft_id leader = rig_leader(&g);
    assert_true(rig_view(&g, leader).votes_are_slow);
    silence_others(&g, true);
    g.stopped[leader] = false;
    bool said = says_within(&g, leader, "votes are slow", 1000);
    rig_done(&g);
    return said;
}

static void one_late_vote_counts_only_from_a_slow_disk(void **state)
{
    (void)state;
    assert_false(advises_after_a_late_vote(PEER_DISK_OK));
    assert_true(advises_after_a_late_vote(PEER_DISK_SLOW));
}

static bool answer_an_earlier_process(struct rig *g, raft_id from, raft_id to,
                                      const struct peer_msg *msg)
{
    struct peer_msg earlier = *msg;

    earlier.raft.seq /= 2;
    return delay_answers(g, from, to, &earlier);
}

/* After a reboot, the clock shows the times of the earlier process again. */
static void answers_to_an_earlier_process_are_no_slowness(void **state)
{
    (void)state;
    struct rig g;

    grow(&g);
    delay_ms = 600;
    g.drop = answer_an_earlier_process;
    assert_false(says_within(&g, 1, advice, 5000));
    assert_true(known_find_peer(g.nodes[1], 2)->round_trips.last_ms < delay_ms);
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_leader_that_is_cut_off_gives_no_advice),
        cmocka_unit_test(late_answers_after_a_partition_are_no_slowness),
        cmocka_unit_test(slow_answers_get_the_advice_until_they_end),
        cmocka_unit_test(slow_votes_get_the_advice_while_a_majority_answers),
        cmocka_unit_test(one_late_vote_counts_only_from_a_slow_disk),
        cmocka_unit_test(answers_to_an_earlier_process_are_no_slowness),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
