/* The leader logs its stopwatches, so that they outlast restarts and snapshots. */
#include "core/node/internal.h"
#include "leasing.h"

enum { GRACE_MS = 1000, LONG_MS = 100000 };

static struct blob *long_grant(uint64_t id)
{
    return state_txn_encode_single(
        NULL, &(struct state_op){.type = STATE_OP_GRANT, .lease = id, .ttl_s = LONG_MS / 1000});
}

/* Returns the leader, when it has applied the first entry of its term. */
static raft_id crash(struct rig *g)
{
    raft_id id = rig_leader(g);
    raft_term term = rig_view(g, id).term;

    rig_forget_answers(g);
    rig_restart(g, id);
    run_until(g, state_term(state_at(g, id)) > term);
    return rig_leader(g);
}

static mono_ms time_used(struct rig *g, raft_id via)
{
    return LONG_MS - succeeds(g, ask_times(g, via, 1))->leases->items[0].remaining_ms;
}

static void assert_inherits_no_time(struct rig *g)
{
    mono_ms crashed = g->now;
    mono_ms used = time_used(g, crash(g));

    assert_in_range(used, 0, g->now - crashed);
}

/* The only voter has inherited lease 1, which has been idle for 20 s since. */
static struct rig *single_heir(void **state)
{
    struct rig *g = cluster(state, 1, 1);

    g->checkpoints = true;
    succeeds(g, submit(g, 1, long_grant(1)));
    crash(g);
    rig_run(g, 20000);
    return g;
}

static void assert_only_renewed_outlasts(struct rig *g)
{
    g->checkpoints = true;
    grant(g, 1);
    grant(g, 2);
    mono_ms first_crash = g->now;
    for (mono_ms led = 0; led < 2 * TTL_MS + GRACE_MS; led += 500) {
        raft_id leader = crash(g);

        assert_true(g->now > first_crash + TTL_MS + GRACE_MS ||
                    state_find_lease(state_at(g, leader), 1));
        rig_run(g, 500);
        assert_int_equal(succeeds(g, renew(g, leader, 2))->leases->items[0].remaining_ms, TTL_MS);
    }
    assert_null(state_find_lease(state_at(g, rig_leader(g)), 1));
}

static void only_a_renewed_lease_outlasts_crashes_of_one_voter(void **state)
{
    assert_only_renewed_outlasts(cluster(state, 1, 1));
}

static void only_a_renewed_lease_outlasts_crashes_of_three_voters(void **state)
{
    assert_only_renewed_outlasts(cluster(state, 3, 3));
}

static void a_long_term_has_few_readings_and_loses_little(void **state)
{
    struct rig *g = single_heir(state);

    assert_in_range(rig_view(g, 1).last_index, 10, 40);
    assert_in_range(time_used(g, crash(g)), 12000 - GRACE_MS, 16000 - GRACE_MS + 10);
}

static void a_span_is_cut_only_once(void **state)
{
    struct rig *g = single_heir(state);
    mono_ms used = time_used(g, crash(g));

    for (int i = 0; i < 5; i++) {
        rig_run(g, 1000);
        mono_ms before = used;

        used = time_used(g, crash(g));
        assert_in_range(used - before, 500, 820);
    }
}

static void a_renewal_clears_the_readings_before_it(void **state)
{
    struct rig *g = single_heir(state);

    crash(g);
    succeeds(g, renew(g, 1, 1));
    rig_run(g, 200);
    assert_inherits_no_time(g);
}

static void readings_outlast_the_trimming_of_the_log(void **state)
{
    struct rig *g = single_heir(state);

    for (int i = 0; i < 20; i++) {
        succeeds(g, submit(g, 1, state_txn_encode_single(NULL, NULL)));
        rig_run(g, 30);
    }
    assert_in_range(time_used(g, crash(g)), 16000 - GRACE_MS, 16800 - GRACE_MS);
}

/* The restored log has readings of the first grant, and the restored state only the second. */
static void a_reading_is_not_for_a_later_grant(void **state)
{
    struct rig *g = single_heir(state);

    succeeds(g, submit(g, 1, revocation_of(1)));
    succeeds(g, submit(g, 1, long_grant(1)));
    rig_run(g, 200);
    assert_inherits_no_time(g);
}

static void readings_reach_the_last_of_many_leases(void **state)
{
    struct rig *g = cluster(state, 1, 1);

    repeat_op(g, (struct state_op){.type = STATE_OP_GRANT, .ttl_s = 2}, 4100);
    for (int i = 0; i < 6; i++) {
        crash(g);
        rig_run(g, 1000);
    }
    assert_int_equal(state_lease_count(state_at(g, 1)), 0);
}

static void a_leader_continues_the_readings_of_the_last_one(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    struct raft_entry e;

    repeat_op(g, (struct state_op){.type = STATE_OP_GRANT, .ttl_s = 100}, 4100);
    hand_over(g, 2);
    run_until(g, g->nodes[3]->lease_stopwatches.last_logged_lease_id == 4100);
    g->nodes[3]->lease_stopwatches.last_logged_lease_id =
        4096; /* as if the second entry was never logged */
    hand_over(g, 3);
    raft_index last = rig_view(g, 3).last_index;
    run_until(g, rig_view(g, 3).last_index > last);
    assert_int_equal(raft_read_entries(g->nodes[3]->raft, last + 1, 1, UINT64_MAX, &e), 1);
    assert_int_equal(e.data->size, 1 + 8 + 4 * 16);
    blob_unref(e.data);
}

static void a_member_gets_readings_after_its_snapshot(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    succeeds(g, submit(g, 1, long_grant(1)));
    hand_over(g, 2);
    hand_over(g, 1);
    rig_kill(g, 3);
    trim_log(g);
    rig_run(g, 40000);
    raft_index last = rig_view(g, 1).last_index;
    for (int i = 0; i < 200 && rig_view(g, 1).last_index == last;
         i++) { /* the next reading is far */
        rig_run(g, 100);
    }
    rig_run(g, 200);
    rig_restart(g, 3);
    rig_run(g, 2000);
    hand_over(g, 3);
    assert_in_range(time_used(g, 3), 32000, 44000);
}

/* Its stopwatch runs on the others, so the node has to log the next renewal when it leads again. */
static void a_renewal_that_was_never_committed_is_not_restored(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    g->checkpoints = true;
    succeeds(g, submit(g, 1, long_grant(1)));
    hand_over(g, 2);
    rig_run(g, 2000);
    rig_cut(g, 2, true);
    for (int i = 0; i < 50; i++) { /* the renewal's index is beyond the next terms' first entries */
        submit(g, 2, state_txn_encode_single(NULL, NULL));
    }
    renew(g, 2, 1);
    rig_run(g, 50);
    rig_restart(g, 2);
    run_until(g, state_term(state_at(g, 3)) > rig_view(g, 2).term);
    rig_cut(g, 2, false); /* before it needs a snapshot */
    rig_run(g, 1000);
    hand_over(g, 2);
    succeeds(g, renew(g, 2, 1));
    mono_ms renewed = g->now;
    hand_over(g, 3);
    mono_ms used = time_used(g, 3);
    assert_in_range(used, 0, g->now - renewed);
    rig_forget_answers(g);
}

/* A stored log may have such an entry, from a leader that renewed leases without logging that. */
static void a_noop_without_a_payload_clears_the_stopwatches(void **state)
{
    struct rig *g = single_heir(state);
    const struct state_lease *lease = state_find_lease(state_at(g, 1), 1);

    assert_non_null(stopwatch_find_running(g->nodes[1], lease));
    stopwatches_on_noop(g->nodes[1], &(struct raft_entry){.type = RAFT_ENTRY_NOOP});
    assert_null(stopwatch_find_running(g->nodes[1], lease));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        rig_test(only_a_renewed_lease_outlasts_crashes_of_one_voter),
        rig_test(only_a_renewed_lease_outlasts_crashes_of_three_voters),
        rig_test(a_long_term_has_few_readings_and_loses_little),
        rig_test(a_span_is_cut_only_once),
        rig_test(a_renewal_clears_the_readings_before_it),
        rig_test(readings_outlast_the_trimming_of_the_log),
        rig_test(a_reading_is_not_for_a_later_grant),
        rig_test(readings_reach_the_last_of_many_leases),
        rig_test(a_leader_continues_the_readings_of_the_last_one),
        rig_test(a_member_gets_readings_after_its_snapshot),
        rig_test(a_renewal_that_was_never_committed_is_not_restored),
        rig_test(a_noop_without_a_payload_clears_the_stopwatches),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
