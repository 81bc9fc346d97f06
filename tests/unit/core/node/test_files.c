/* A member whose log is lost acknowledges nothing. One whose state is damaged does not lead. */
#include "leasing.h"

enum { SLACK_MS = 2000, LONG_MS = 30000 };

static void lose(struct rig *g, raft_id id, bool is_lost)
{
    node_set_log_lost(g->nodes[id], is_lost);
    node_set_disk_state(g->nodes[id], PEER_DISK_OK);
    g->woken[id] = true;
}

static void damage(struct rig *g, raft_id id)
{
    node_set_finding(g->nodes[id], PROBLEM_FILES_DAMAGED, "a row");
    g->woken[id] = true;
    rig_run(g, SLACK_MS);
}

static void assert_no_write(struct rig *g, raft_id via)
{
    const raft_index commit = rig_view(g, via).commit;

    assert_int_not_equal(rig_wait(g, submit(g, via, put_of("k", 0)))->code, 0);
    assert_int_equal(rig_view(g, via).commit, commit);
}

static void assert_reads(struct rig *g, raft_id via)
{
    const uint64_t token = UINT64_C(1000000) + g->now;

    rig_read(g, via, token, SLACK_MS);
    assert_code(rig_wait(g, token), 0);
}

static void the_only_member_reads_but_does_not_write(void **state)
{
    struct rig *g = cluster(state, 1, 1);
    const raft_index last = rig_view(g, 1).last_index;

    lose(g, 1, true);
    assert_no_write(g, 1);
    assert_int_equal(rig_view(g, 1).last_index, last);
    assert_reads(g, 1);
    lose(g, 1, false);
    succeeds(g, submit(g, 1, put_of("k", 0)));
}

static void the_batch_under_way_does_not_count(void **state)
{
    struct rig *g = cluster(state, 1, 1);

    g->disk_held[1] = true;
    const uint64_t token = submit(g, 1, put_of("k", 0));
    run_until(g, g->batches[1]);
    lose(g, 1, true);
    g->disk_held[1] = false;
    rig_run(g, SLACK_MS);
    assert_null(rig_answer(g, token));
    lose(g, 1, false);
    succeeds(g, token);
}

static void a_follower_stores_and_acknowledges_nothing(void **state)
{
    struct rig *g = cluster(state, 2, 2);

    rig_run(g, SLACK_MS);
    const uint64_t stored = g->disks[2].entries_count;
    lose(g, 2, true);
    assert_no_write(g, 1);
    assert_int_equal(g->disks[2].entries_count, stored);
    assert_true(node_deadline(g->nodes[2]) > g->now);
}

static void a_leader_hands_over(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    rig_run(g, SLACK_MS);
    lose(g, 1, true);
    run_until(g, rig_public(g, 2).is_leader || rig_public(g, 3).is_leader);
    succeeds(g, submit(g, 2, put_of("k", 0)));
}

static void a_leader_stays_until_the_others_can_write(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    lose(g, 2, true);
    lose(g, 3, true);
    rig_run(g, SLACK_MS);
    lose(g, 1, true);
    assert_no_write(g, 2);
    assert_reads(g, 3);
    lose(g, 2, false);
    lose(g, 3, false);
    run_until(g, rig_public(g, 2).is_leader || rig_public(g, 3).is_leader);
}

static void a_damaged_leader_hands_over_to_a_sound_voter(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    damage(g, 2);
    damage(g, 1);
    assert_int_equal(rig_leader(g), 3);
    damage(g, 3);
    const raft_term term = rig_view(g, 3).term;
    rig_run(g, LONG_MS);
    assert_int_equal(rig_view(g, 3).term, term);
    succeeds(g, submit(g, 1, put_of("k", 0)));
}

static void a_damaged_voter_is_the_last_choice(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    node_set_priority(g->nodes[2], 200);
    damage(g, 2);
    const raft_term term = rig_view(g, 1).term;
    rig_run(g, LONG_MS);
    assert_int_equal(rig_view(g, 1).term, term);
    assert_int_equal(
        rig_do(g, 1, &(struct peer_change){.kind = PEER_CHANGE_TRANSFER})->change_reply->to, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        rig_test(the_only_member_reads_but_does_not_write),
        rig_test(the_batch_under_way_does_not_count),
        rig_test(a_follower_stores_and_acknowledges_nothing),
        rig_test(a_leader_hands_over),
        rig_test(a_leader_stays_until_the_others_can_write),
        rig_test(a_damaged_leader_hands_over_to_a_sound_voter),
        rig_test(a_damaged_voter_is_the_last_choice),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
