/* Removing, demoting and replacing servers, also the leader and the node that is asked. */
#include "asking.h"

#include <stdio.h>
#include <string.h>

/* ---- Removing ---- */

static void a_follower_is_removed(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 4, 3);
    const struct node_answer *a = remove_server(&g, 2, 3, false);
    assert_code(a, 0);
    assert_int_equal(a->change_reply->index, committed(&g, 1));
    assert_int_equal(a->change_reply->role, 0);
    rig_run(&g, 1000);
    struct node_status p = rig_public(&g, 3);
    assert_int_equal(p.state, NODE_REMOVED);
    assert_non_null(strstr(p.reason, "removed from the cluster at index "));
    assert_non_null(
        strstr(p.reason, "empty its data directory (raftctl reset), and use invite or add-server"));
    assert_int_equal(g.targets_count[3], 0);
    node_begin_turn(g.nodes[3], g.now, 0);
    node_bootstrap(g.nodes[3], 99, g.now + 1000);
    assert_code(rig_wait(&g, 99), -RD_EREMOVED);
    assert_code(add_learner(&g, 1, 4), 0);
    assert_code(remove_server(&g, 4, 4, false), 0); /* a learner, asked through itself */
    rig_run(&g, 1000);
    assert_int_equal(rig_public(&g, 4).state, NODE_REMOVED);
    assert_int_equal(rig_public(&g, 1).state, NODE_LEADER);
    assert_int_equal(rig_public(&g, 2).state, NODE_FOLLOWER);
    rig_done(&g);
}

static void a_node_may_be_asked_to_remove_itself(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = change_of(PEER_CHANGE_REMOVE, 3);

    rig_grow(&g, 3, 3);
    mono_ms since = g.now;
    rig_change(&g, 3, 1, &c, 10000);
    const struct node_answer *a = rig_wait(&g, 1);
    assert_code(a, 0);
    assert_int_equal(a->change_reply->index, committed(&g, 1));
    assert_in_range(g.now, since, since + 100);
    rig_run(&g, 300);
    rig_change(&g, 3, 2, &c, 10000);
    assert_code(rig_wait(&g, 2), -RD_EREMOVED);
    assert_says(rig_answer(&g, 2), "ask another member");
    rig_write(&g, 3, 3, "k", "v", 1000);
    assert_code(rig_wait(&g, 3), -RD_EREMOVED);
    rig_done(&g);
}

/* Writes that arrive after the leader has removed their origin are lost with the link. */
static bool drop_late_forwards(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    return msg->type == PEER_FORWARD && !rig_member(g, to, from);
}

/* Each write is soon acknowledged, or refused as not applied. Then its client can repeat it on
 * another node. */
static void write_through_the_removed(raft_id leaving, mono_ms later)
{
    enum { WRITERS = 5 };
    struct rig g;
    struct peer_change c = change_of(PEER_CHANGE_REMOVE, leaving);
    uint64_t next = 100;
    struct {
        uint64_t token; /* 0: none is open */
        mono_ms at;     /* when it asked, or will ask */
        bool gone;
    } writers[WRITERS] = {0};
    uint32_t gone = 0;

    rig_grow(&g, 4, 4);
    rig_run(&g, 300 + later);
    g.drop = drop_late_forwards;
    mono_ms slow_since = g.now;
    rig_change(&g, 2, 1, &c, 10000);
    for (; gone < WRITERS; rig_run(&g, 1)) {
        /* For 100 ms its disk is slow, so it acknowledges no entry. */
        slow_since = rig_view(&g, leaving).state == RAFT_LEADER ? g.now : slow_since;
        g.disk_held[leaving] = g.now > slow_since && g.now < slow_since + 100;
        for (uint32_t i = 0; i < WRITERS; i++) {
            const struct node_answer *a =
                writers[i].token ? rig_answer(&g, writers[i].token) : NULL;
            if (writers[i].gone) {
                continue;
            }
            if (a && a->code) {
                assert_code(a, -RD_EREMOVED);
                writers[i].gone = true;
                gone++;
            } else if (a) {
                writers[i].token = 0;
                writers[i].at = g.now + 2 + i + later % 7;
            } else if (!writers[i].token && g.now >= writers[i].at) {
                writers[i].token = next++;
                writers[i].at = g.now;
                rig_write(&g, leaving, writers[i].token, "k", "v", 10000);
            }
            assert_in_range(g.now, 0, writers[i].token ? writers[i].at + 1500 : UINT64_MAX);
        }
    }
    rig_done(&g);
}

static void clients_of_a_removed_node_are_answered(void **state)
{
    (void)state;
    for (mono_ms later = 0; later < 40; later++) {
        write_through_the_removed(1, later); /* the leader */
        write_through_the_removed(3, later);
    }
}

static bool drop_raft_to_4(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g;
    (void)from;
    return to == 4 && msg->type == PEER_RAFT;
}

/* A learner does not stand for election, so only this makes it forget the leader. */
static void a_refusal_counts_when_the_leader_is_silent(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 4, 3);
    assert_code(add_learner(&g, 1, 4), 0);
    rig_run(&g, 300);
    g.drop = drop_raft_to_4;
    assert_code(remove_server(&g, 2, 4, false), 0);
    rig_run(&g, 3000);
    assert_int_equal(rig_public(&g, 4).state, NODE_REMOVED);
    rig_done(&g);
}

/* The leader hands over, and the next leader removes it. */
static void remove_leader_through(raft_id via)
{
    struct rig g;
    struct peer_change c = change_of(PEER_CHANGE_REMOVE, 1);

    rig_grow(&g, 3, 3);
    rig_run(&g, 300);
    mono_ms since = g.now;
    rig_change(&g, via, 1, &c, 10000);
    const struct node_answer *a = rig_wait(&g, 1);
    assert_code(a, 0);
    assert_in_range(g.now, since, since + 600);
    assert_int_equal(rig_told(&g, 1, PEER_CHANGE_HANDING_OVER), 1);
    raft_id leader = rig_leader(&g);
    assert_int_not_equal(leader, 1);
    assert_null(rig_member(&g, leader, 1));
    assert_int_equal(a->change_reply->index, committed(&g, leader));
    rig_run(&g, 1000);
    assert_int_equal(rig_public(&g, 1).state, NODE_REMOVED);
    assert_int_equal(rig_leader(&g), leader); /* the removed node does not disturb the others */
    assert_int_equal(g.handovers[1].done, 1); /* the removed node reports its own request as done */
    assert_string_equal(g.handovers[1].why, "");
    rig_done(&g);
}

static void the_leader_is_removed_through_itself(void **state)
{
    (void)state;
    remove_leader_through(1);
}

static void the_leader_is_removed_through_another(void **state)
{
    (void)state;
    remove_leader_through(2);
}

static void the_leader_is_demoted_by_its_successor(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 3);
    rig_run(&g, 300);
    assert_code(demote(&g, 1, 1), 0);
    raft_id leader = rig_leader(&g);
    assert_int_not_equal(leader, 1);
    assert_int_equal(rig_member(&g, leader, 1)->role, RAFT_LEARNER);
    rig_done(&g);
}

static bool drop_timeout_now(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    return msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_TIMEOUT_NOW;
}

static bool drop_appends_to_1(struct rig *, raft_id, raft_id to, const struct peer_msg *msg)
{
    return to == 1 && msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_APPEND;
}

/* Node 1 sees the next term begin, but hears from no leader. It learns of its removal when its
 * connection is refused. Any voter could have won that term. */
static void a_removed_leader_does_not_guess_its_successor(void **)
{
    const struct peer_change transfer = {.kind = PEER_CHANGE_TRANSFER, .id = 2};
    struct rig g;

    rig_grow(&g, 3, 3);
    rig_run(&g, 300);
    g.drop = drop_appends_to_1;
    rig_change(&g, 1, 1, &transfer, 10000);
    rig_run(&g, 50);
    assert_code(remove_server(&g, 2, 1, false), 0);
    rig_close_link(&g, 1, 3);
    assert_code(rig_wait(&g, 1), -RD_EUNKNOWN_OUTCOME);
    assert_int_equal(g.handovers[1].done, 1);
    assert_int_equal(g.handovers[1].successor, 0);
    rig_done(&g);
}

/* The removal itself has not begun. */
static void a_leader_reports_that_its_hand_over_failed(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 3);
    rig_run(&g, 300);
    g.drop = drop_timeout_now;
    const struct node_answer *a = remove_server(&g, 1, 1, false);
    assert_code(a, -RD_ETRANSFER_FAILED);
    assert_says(a, "n1 leads and did not hand over: ");
    g.drop = NULL;
    rig_done(&g);
}

/* An uncommitted removal may be undone, so clients are answered only when it is decided. */
static void an_uncommitted_removal_does_not_count(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = change_of(PEER_CHANGE_REMOVE, 4);

    rig_grow(&g, 4, 4);
    rig_run(&g, 300);
    g.drop = drop_all_appends;
    c.force = true; /* so that it is appended without a trial */
    rig_change(&g, 1, 1, &c, 20000);
    rig_run(&g, 10);
    assert_null(rig_member(&g, 1, 4));
    struct peer_change ask = change_of(PEER_CHANGE_DEMOTE, 3);
    rig_write(&g, 4, 2, "k", "v", 5000);
    rig_change(&g, 4, 3, &ask, 5000);
    rig_run(&g, 300);
    assert_null(rig_answer(&g, 2));
    assert_null(rig_answer(&g, 3));
    g.drop = NULL;
    assert_code(rig_wait(&g, 1), 0);
    assert_code(rig_wait(&g, 2), -RD_EREMOVED);
    assert_code(rig_wait(&g, 3), -RD_EUNKNOWN_OUTCOME); /* because a leader was asked */
    rig_done(&g);
}

static bool drop_memberships_and_changes(struct rig *g, raft_id from, raft_id to,
                                         const struct peer_msg *msg)
{
    return msg->type == PEER_CHANGE || msg->type == PEER_CHANGE_REPLY ||
           drop_memberships(g, from, to, msg);
}

static bool drop_memberships_to_4(struct rig *g, raft_id from, raft_id to,
                                  const struct peer_msg *msg)
{
    return to == 4 && drop_memberships(g, from, to, msg);
}

/* The leader begins the removal. Repeats of the request are lost, so it closes the task. */
static void a_removal_that_was_done_is_not_refused(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = change_of(PEER_CHANGE_REMOVE, 4);

    rig_grow(&g, 4, 4);
    rig_run(&g, 300);
    held_above = committed(&g, 1);
    g.drop = drop_memberships;
    rig_change(&g, 4, 1, &c, 20000);
    for (int i = 0; i < 100 && rig_member(&g, 1, 4); i++) {
        rig_run(&g, 1);
    }
    g.drop = drop_memberships_and_changes;
    rig_run(&g, 2000);
    assert_null(rig_member(&g, 1, 4));
    g.drop = drop_memberships;
    rig_run(&g, 600);
    g.drop = drop_memberships_to_4;
    const struct node_answer *a = rig_wait(&g, 1);
    assert_code(a, 0);
    assert_int_equal(a->change_reply->index, committed(&g, 1));
    rig_done(&g);
}

/* Only the leader and the learner get appends. */
static bool drop_to_followers(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    return (to == 2 || to == 3) && from == 1 && drop_all_appends(g, from, to, msg);
}

/* A learner gets the entry with its removal, but that entry is never committed. The learner
 * restarts. */
static void a_learner_is_not_removed_by_its_log_alone(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = change_of(PEER_CHANGE_REMOVE, 4);

    rig_grow(&g, 4, 3);
    assert_code(add_learner(&g, 1, 4), 0);
    rig_run(&g, 300);
    raft_index before = committed(&g, 4);
    g.drop = drop_to_followers;
    rig_change(&g, 1, 1, &c, 20000);
    rig_run(&g, 50);
    assert_null(rig_member(&g, 4, 4));
    rig_kill(&g, 1);
    rig_restart(&g, 4);
    rig_run(&g, 3000);
    assert_int_equal(rig_public(&g, 4).state, NODE_LEARNER);
    assert_int_equal(committed(&g, 4), before);
    rig_write(&g, 4, 2, "k", "v", 3000);
    assert_code(rig_wait(&g, 2), 0);
    rig_done(&g);
}

/* A member proves the removal. The log that decides on forwarded writes may still be on its way. */
static void a_proof_ends_only_writes_that_no_leader_got(void **state)
{
    (void)state;
    struct rig g;
    struct peer_refusal proof = {.code = -RD_EREMOVED, .removal_index = 9};

    rig_grow(&g, 3, 3);
    rig_run(&g, 300);
    g.forwards_dropped = 1;
    g.drop = drop_all_appends;
    rig_write(&g, 3, 1, "k", "v", 5000); /* forwarded to the leader */
    rig_run(&g, 5);
    rig_cut(&g, 3, true);
    rig_write(&g, 3, 2, "l", "v", 5000); /* not forwarded */
    proof.cluster = rig_view(&g, 3).cluster;
    node_begin_turn(g.nodes[3], g.now, 0);
    node_on_peer_refusal(g.nodes[3], 1, &proof);
    rig_run(&g, 5);
    assert_code(rig_answer(&g, 2), -RD_EREMOVED);
    assert_null(rig_answer(&g, 1));
    assert_int_equal(rig_public(&g, 3).state, NODE_REMOVED);
    assert_int_equal(rig_public(&g, 3).role, 0);
    assert_int_equal(rig_member(&g, 3, 3)->role,
                     RAFT_VOTER); /* in its own log, as after a recover */
    rig_done(&g);
}

static struct request_id forwarded;

static bool lose_forwards(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    if (msg->type == PEER_FORWARD) {
        forwarded = msg->forward.request;
    }
    return msg->type == PEER_FORWARD;
}

/* After the proof comes the leader's reply that it did not take the write. No other node will take
 * it. */
static void a_refused_write_ends_after_the_proof(void **state)
{
    (void)state;
    struct peer_refusal proof = {.code = -RD_EREMOVED, .removal_index = 9};
    struct rig g;

    rig_grow(&g, 3, 3);
    rig_run(&g, 300);
    g.drop = lose_forwards;
    rig_write(&g, 3, 1, "k", "v", 5000);
    rig_run(&g, 5);
    rig_cut(&g, 3, true);
    proof.cluster = rig_view(&g, 3).cluster;
    struct peer_msg reply = {.type = PEER_FORWARD_REPLY,
                             .forward_reply = {.incarnation = forwarded.incarnation,
                                               .seq = forwarded.seq,
                                               .result.code = -RD_ENOT_READY}};
    node_begin_turn(g.nodes[3], g.now, 0);
    node_on_peer_refusal(g.nodes[3], 1, &proof);
    assert_true(node_on_message(g.nodes[3], 1, &reply));
    rig_run(&g, 5);
    assert_code(rig_answer(&g, 1), -RD_EREMOVED);
    rig_done(&g);
}

static void a_leader_that_cannot_hand_over_stays(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 2, 2);
    rig_run(&g, 300);
    g.stopped[2] = true;
    rig_run(&g, 350); /* as a successor it is silent, as a voter it answers */
    struct peer_change c = change_of(PEER_CHANGE_REMOVE, 1);
    rig_change(&g, 1, 1, &c, 5000);
    rig_run(&g, 2);
    assert_code(rig_answer(&g, 1), -RD_ENO_TARGET);
    assert_says(rig_answer(&g, 1), "n1 leads and cannot hand over: 0 of 1 other voters");
    g.stopped[2] = false;
    rig_run(&g, 300);
    assert_non_null(rig_member(&g, 1, 1));
    rig_done(&g);
}

/* ---- Replacing ---- */

static const struct node_answer *replace(struct rig *g, raft_id via, raft_id old, raft_id id)
{
    struct peer_change c = rig_add(id);

    c.replaces = old;
    return rig_do(g, via, &c);
}

static void one_server_replaces_another(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 5, 3);
    rig_run(&g, 300);
    assert_code(replace(&g, 2, 3, 4), 0);
    assert_null(rig_member(&g, 1, 3));
    assert_int_equal(rig_member(&g, 1, 4)->role, RAFT_VOTER);
    assert_code(replace(&g, 2, 3, 4),
                0); /* it is done already: the old server is gone, and the new one is a member */
    raft_index index = committed(&g, 1);
    const struct node_answer *a = replace(&g, 2, 9, 5);
    assert_code(a, -RD_ENOT_FOUND);
    assert_says(a, "node 9, which is to be replaced, is no member");
    assert_int_equal(committed(&g, 1), index);
    a = replace(&g, 2, 4, 4);
    assert_code(a, -RD_EINVALID);
    assert_non_null(rig_member(&g, 1, 4));
    rig_done(&g);
}

static void a_leader_is_replaced_too(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 4, 3);
    rig_run(&g, 300);
    const struct node_answer *a = replace(&g, 1, 1, 4);
    assert_code(a, 0);
    raft_id leader = rig_leader(&g);
    assert_int_not_equal(leader, 1);
    assert_null(rig_member(&g, leader, 1));
    assert_int_equal(rig_member(&g, leader, 4)->role, RAFT_VOTER);
    assert_int_equal(a->change_reply->index, committed(&g, leader));
    rig_done(&g);
}

static void a_node_may_be_asked_to_replace_itself(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 4, 3);
    rig_run(&g, 300);
    assert_code(replace(&g, 3, 3, 4), 0);
    rig_run(&g, 500);
    assert_int_equal(rig_public(&g, 3).state, NODE_REMOVED);
    rig_done(&g);
}

static void a_failed_replacement_reports_what_was_done(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(3);

    rig_grow(&g, 3, 2);
    rig_run(&g, 300);
    c.replaces = 2;
    rig_change(&g, 1, 1, &c, 20000);
    rig_wait_step(&g, 1, PEER_CHANGE_CATCHING_UP);
    held_above = committed(&g, 1);
    g.drop = drop_memberships;
    for (int i = 0; i < 2000 && rig_member(&g, 1, 3)->role != RAFT_VOTER; i++) {
        rig_run(&g, 1);
    }
    g.stopped[3] = true; /* it was just promoted, and is silent from now on */
    rig_run(&g, 700);
    assert_null(rig_answer(&g, 1));
    g.drop = NULL;
    const struct node_answer *a = rig_wait(&g, 1);
    assert_code(a, -RD_EWOULD_LOSE_QUORUM);
    assert_says(a, "n3 was added; the removal of n2: 1 of the 2 voters left "
                   "would answer");
    assert_non_null(rig_member(&g, 1, 2));
    rig_done(&g);
}

/* Node 2 hears that node 4 is a voter, and waits for that entry until the deadline. */
static void a_replacement_is_answered_at_a_deadline_between_its_halves(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(4);

    rig_grow(&g, 4, 3);
    rig_run(&g, 300);
    starved = 2;
    g.drop = drop_appends;
    assert_code(rig_do(&g, 1, &c), 0);
    c.replaces = 3;
    rig_change(&g, 2, 1, &c, 50);
    rig_run(&g, 40);
    assert_null(rig_answer(&g, 1));
    node_begin_turn(g.nodes[2], g.now + 10, 0);
    const struct node_out *out = node_end_turn(g.nodes[2]);
    assert_int_equal(out->answers_count, 1);
    assert_code(&out->answers[0], -RD_EUNKNOWN_OUTCOME);
    assert_says(&out->answers[0], "n4 was added; the removal of n3: ");
    node_out_clear(g.nodes[2]);
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_follower_is_removed),
        cmocka_unit_test(a_node_may_be_asked_to_remove_itself),
        cmocka_unit_test(clients_of_a_removed_node_are_answered),
        cmocka_unit_test(a_refusal_counts_when_the_leader_is_silent),
        cmocka_unit_test(the_leader_is_removed_through_itself),
        cmocka_unit_test(the_leader_is_removed_through_another),
        cmocka_unit_test(the_leader_is_demoted_by_its_successor),
        cmocka_unit_test(a_leader_reports_that_its_hand_over_failed),
        cmocka_unit_test(a_removed_leader_does_not_guess_its_successor),
        cmocka_unit_test(an_uncommitted_removal_does_not_count),
        cmocka_unit_test(a_removal_that_was_done_is_not_refused),
        cmocka_unit_test(a_learner_is_not_removed_by_its_log_alone),
        cmocka_unit_test(a_proof_ends_only_writes_that_no_leader_got),
        cmocka_unit_test(a_refused_write_ends_after_the_proof),
        cmocka_unit_test(a_leader_that_cannot_hand_over_stays),
        cmocka_unit_test(one_server_replaces_another),
        cmocka_unit_test(a_leader_is_replaced_too),
        cmocka_unit_test(a_node_may_be_asked_to_replace_itself),
        cmocka_unit_test(a_failed_replacement_reports_what_was_done),
        cmocka_unit_test(a_replacement_is_answered_at_a_deadline_between_its_halves),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
