/* A voter whose stop would end the quorum waits until the supervised programs have stopped. Node 1
 * leads at first. */
#include "leasing.h"

#include "core/node/locks/lock_queue.h"
#include "core/state/status_record.h"

enum { WAIT_MS = 90000, GRACE_MS = 60000, MOMENT_MS = 10, LEASE = 7 };

static mono_ms timeout_ms(void)
{
    return rig_config(1, 0).raft.election_timeout_ms;
}

static struct rig *calm_cluster(void **state, uint32_t count, uint32_t voters)
{
    struct rig *g = cluster(state, count, voters);

    rig_run(g, timeout_ms());
    return g;
}

static void set_program(struct rig *g, raft_id id, bool runs)
{
    node_set_holder_grace(g->nodes[id], runs ? GRACE_MS : 0);
    g->woken[id] = true;
}

static void shut_down(struct rig *g, raft_id id)
{
    node_set_host_shutting_down(g->nodes[id]);
    g->woken[id] = true;
}

static void request_within(struct rig *g, raft_id id, uint32_t wait_ms)
{
    node_begin_turn(g->nodes[id], g->now, 0);
    node_request_stop(g->nodes[id], wait_ms);
    g->woken[id] = true;
}

static void stop(struct rig *g, raft_id id)
{
    request_within(g, id, WAIT_MS);
    rig_run(g, MOMENT_MS);
}

static enum stop_phase phase(const struct rig *g, raft_id id)
{
    return node_stop_get(g->nodes[id]).phase;
}

static struct cluster_stop programs(const struct rig *g, raft_id id)
{
    return node_stop_get(g->nodes[id]).cluster;
}

static bool bars_claims(const struct rig *g, raft_id id)
{
    return node_holder_stop_request(g->nodes[id]).bars_new_claims;
}

static void await_release(struct rig *g, raft_id id)
{
    rig_run(g, timeout_ms() / 2);
    assert_int_equal(phase(g, id), STOP_PHASE_GOES);
    assert_true(node_stop_get(g->nodes[id]).is_agreed);
}

/* ---- Which voter waits ---- */

static void a_voter_that_is_not_needed_goes_at_once(void **state)
{
    struct rig *g = calm_cluster(state, 3, 3);

    set_program(g, 1, true);
    shut_down(g, 2);
    stop(g, 2);
    assert_int_equal(phase(g, 2), STOP_PHASE_GOES);
    assert_false(bars_claims(g, 1));
    assert_false(programs(g, 3).bars_starts || programs(g, 3).stops_locks);
}

static void two_voters_do_not_count_on_each_other(void **state)
{
    struct rig *g = calm_cluster(state, 3, 3);

    set_program(g, 1, true);
    request_within(g, 2, WAIT_MS);
    stop(g, 3);
    assert_int_equal(phase(g, 2), STOP_PHASE_GOES);
    rig_kill(g, 2);
    rig_run(g, 10 * timeout_ms());
    assert_int_equal(phase(g, 3), STOP_PHASE_WAITS);
    assert_true(node_holder_stop_request(g->nodes[1]).is_requested);
    assert_false(programs(g, 1).stops_locks);
    set_program(g, 1, false);
    await_release(g, 3);
    assert_true(bars_claims(g, 1)); /* a program that started now would be killed */
}

static void a_leader_that_is_needed_waits(void **state)
{
    struct rig *g = calm_cluster(state, 3, 3);

    set_program(g, 1, true);
    rig_kill(g, 2);
    stop(g, 1);
    rig_run(g, 10 * timeout_ms());
    assert_int_equal(phase(g, 1), STOP_PHASE_WAITS);
    set_program(g, 1, false);
    await_release(g, 1);
    rig_retire(g, 1, 5000);
    run_until(g, rig_public(g, 3).is_leader);
    assert_true(bars_claims(g, 3));
}

static void a_single_voter_waits_and_its_learner_does_not(void **state)
{
    struct rig *g = calm_cluster(state, 2, 1);

    assert_code(add_learner(g, 1, 2), 0);
    set_program(g, 1, true);
    stop(g, 1);
    stop(g, 2);
    assert_int_equal(phase(g, 2), STOP_PHASE_GOES);
    rig_run(g, 10 * timeout_ms());
    assert_int_equal(phase(g, 1), STOP_PHASE_WAITS);
    set_program(g, 1, false);
    await_release(g, 1);
}

static void voters_wait_for_the_program_of_a_leader_that_goes(void **state)
{
    struct rig *g = calm_cluster(state, 3, 3);

    set_program(g, 1, true);
    stop(g, 1);
    assert_int_equal(phase(g, 1), STOP_PHASE_GOES);
    rig_retire(g, 1, WAIT_MS);
    stop(g, 2);
    stop(g, 3);
    rig_run(g, 10 * timeout_ms());
    assert_int_equal(phase(g, 2), STOP_PHASE_WAITS);
    assert_int_equal(phase(g, 3), STOP_PHASE_WAITS);
    set_program(g, 1, false);
    await_release(g, 2);
    await_release(g, 3);
}

static bool drop_requests_of_5(struct rig *, raft_id from, raft_id, const struct peer_msg *msg)
{
    return from == 5 && msg->type == PEER_PROGRESS_ASK;
}

static void a_new_leader_counts_only_on_voters_that_have_reported(void **state)
{
    struct rig *g = calm_cluster(state, 5, 5);

    rig_kill(g, 4);
    stop(g, 5);
    assert_int_equal(phase(g, 5), STOP_PHASE_GOES);
    g->drop = drop_requests_of_5;
    (void)hand_over(g, 2);
    set_program(g, 2, true);
    stop(g, 3);
    assert_int_equal(phase(g, 3), STOP_PHASE_ASKS);
    assert_false(node_holder_stop_request(g->nodes[2]).is_requested);
    g->drop = nullptr;
    run_until(g, phase(g, 3) != STOP_PHASE_ASKS);
    assert_int_equal(phase(g, 3), STOP_PHASE_WAITS);
}

/* ---- The end of the wait ---- */

static void a_voter_that_returns_ends_the_wait(void **state)
{
    struct rig *g = calm_cluster(state, 3, 3);

    set_program(g, 1, true);
    stop(g, 2);
    rig_kill(g, 2);
    shut_down(g, 3);
    stop(g, 3);
    assert_true(programs(g, 1).stops_locks);
    rig_restart(g, 2);
    run_until(g, phase(g, 3) == STOP_PHASE_GOES);
    rig_run(g, MOMENT_MS);
    assert_true(node_stop_get(g->nodes[3]).is_agreed);
    assert_false(bars_claims(g, 1));
    assert_false(programs(g, 2).stops_locks || programs(g, 2).bars_starts);
}

static void the_wait_has_a_limit(void **state)
{
    struct rig *g = calm_cluster(state, 2, 2);

    set_program(g, 1, true);
    request_within(g, 2, 5000);
    rig_run(g, 4990);
    assert_int_equal(phase(g, 2), STOP_PHASE_WAITS);
    rig_run(g, 20);
    assert_int_equal(phase(g, 2), STOP_PHASE_GOES);
}

static bool remove_phase(struct rig *, raft_id, raft_id, const struct peer_msg *msg)
{
    if (msg->type == PEER_PROGRESS) {
        msg->progress->stop_phase = STOP_PHASE_UNKNOWN;
    }
    return false;
}

static void a_leader_that_does_not_decide_costs_two_timeouts(void **state)
{
    struct rig *g = calm_cluster(state, 2, 2);

    g->drop = remove_phase;
    stop(g, 2);
    rig_run(g, 2 * timeout_ms() - 2 * MOMENT_MS);
    assert_int_equal(phase(g, 2), STOP_PHASE_ASKS);
    rig_run(g, 2 * MOMENT_MS);
    assert_int_equal(phase(g, 2), STOP_PHASE_GOES);
}

static void without_a_quorum_a_voter_goes_at_once(void **state)
{
    struct rig *g = calm_cluster(state, 3, 3);

    rig_kill(g, 1);
    rig_kill(g, 2);
    rig_run(g, 2 * timeout_ms());
    stop(g, 3);
    assert_int_equal(phase(g, 3), STOP_PHASE_GOES);
}

/* ---- Locks ---- */

/* A client on `member` takes the lock "m". Without flags it is no raftctl, as one of etcd. */
static void take_lock(struct rig *g, raft_id member, uint32_t flags)
{
    const struct state_op lease = {.type = STATE_OP_GRANT, .lease = LEASE, .ttl_s = 3600};
    const struct status_record record = {
        .lease = LEASE, .flags = flags, .member = member, .lock_name = cursor_over("m", 1)};
    struct lock_queue_entry entry;
    struct buf memory = BUF_INIT;
    struct state_txn more;

    succeeds(g, submit(g, 1, state_txn_encode_single(nullptr, &lease)));
    state_txn_init(&more);
    status_record_put(state_at(g, 1), &record, &memory, &more);
    lock_queue_init(&entry, "m", 1, LEASE);
    entry.member = member;
    entry.is_drainable = entry.yields_when_asked = flags != 0;
    entry.extra_ops = &more;
    succeeds(g, transact(g, 1, lock_queue_enter_txn(&entry, "v", 1, 0)));
    buf_done(&memory);
}

/* Returns true if one of two voters waits for a holder on a learner. */
static bool waits_for_holder(void **state, bool is_shutdown, uint32_t flags)
{
    struct rig *g = calm_cluster(state, 3, 2);

    assert_code(add_learner(g, 1, 3), 0);
    take_lock(g, 3, flags);
    rig_run(g, timeout_ms());
    if (is_shutdown) {
        shut_down(g, 2);
    }
    stop(g, 2);
    assert_int_equal(programs(g, 3).stops_locks, is_shutdown);
    rig_run(g, 4 * timeout_ms());
    const bool waits = phase(g, 2) == STOP_PHASE_WAITS;
    succeeds(g, submit(g, 1, revocation_of(LEASE)));
    await_release(g, 2);
    return waits;
}

static void a_shutdown_waits_for_a_holder(void **state)
{
    assert_true(waits_for_holder(state, true, CANDIDATE_DRAINABLE));
}

static void a_restart_leaves_a_holder_alone(void **state)
{
    assert_false(waits_for_holder(state, false, CANDIDATE_DRAINABLE));
}

static void a_restart_waits_for_a_holder_that_is_stopping(void **state)
{
    assert_true(waits_for_holder(state, false, CANDIDATE_DRAINABLE | CANDIDATE_STOPPING));
}

static void a_shutdown_does_not_wait_for_a_client_that_cannot_be_asked(void **state)
{
    assert_false(waits_for_holder(state, true, 0));
}

static void a_shutdown_does_not_wait_for_a_stuck_holder(void **state)
{
    assert_false(waits_for_holder(state, true, CANDIDATE_DRAINABLE | CANDIDATE_STUCK));
}

static void the_next_leader_continues_the_wait(void **state)
{
    struct rig *g = calm_cluster(state, 3, 3);

    take_lock(g, 3, CANDIDATE_DRAINABLE);
    set_program(g, 1, true);
    stop(g, 1);
    rig_retire(g, 1, WAIT_MS);
    shut_down(g, 2);
    stop(g, 2);
    set_program(g, 1, false);
    while (!node_is_ready_to_exit(g->nodes[1])) {
        assert_true(programs(g, 3).stops_locks && bars_claims(g, 3) && bars_claims(g, 2));
        rig_run(g, 1);
    }
    rig_kill(g, 1);
    rig_run(g, 10 * timeout_ms());
    assert_int_equal(phase(g, 2), STOP_PHASE_WAITS);
    succeeds(g, submit(g, 3, revocation_of(LEASE)));
    await_release(g, 2);
}

/* ---- Standbys ---- */

static void no_standby_starts_once_a_shutdown_is_sure_to_end_the_quorum(void **state)
{
    struct rig *g = calm_cluster(state, 3, 3);

    shut_down(g, 2);
    rig_run(g, MOMENT_MS);
    assert_true(programs(g, 2).bars_starts);
    assert_false(programs(g, 3).bars_starts);
    shut_down(g, 1);
    rig_run(g, MOMENT_MS);
    assert_true(programs(g, 3).bars_starts && bars_claims(g, 3));
    assert_false(node_holder_stop_request(g->nodes[1]).is_requested); /* systemd stops it */
}

static void a_host_that_shuts_down_is_the_last_choice_of_a_handover(void **state)
{
    struct rig *g = calm_cluster(state, 3, 3);
    const struct peer_change any = change_of(PEER_CHANGE_TRANSFER, 0);

    for (raft_id id = 1; id <= 3; id++) {
        node_set_drained(g->nodes[id], false);
    }
    shut_down(g, 2);
    rig_run(g, timeout_ms());
    assert_code(rig_do(g, 3, &any), 0); /* the member that asks is otherwise avoided */
    assert_int_equal(rig_leader(g), 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        rig_test(a_voter_that_is_not_needed_goes_at_once),
        rig_test(two_voters_do_not_count_on_each_other),
        rig_test(a_leader_that_is_needed_waits),
        rig_test(a_single_voter_waits_and_its_learner_does_not),
        rig_test(voters_wait_for_the_program_of_a_leader_that_goes),
        rig_test(a_new_leader_counts_only_on_voters_that_have_reported),
        rig_test(a_voter_that_returns_ends_the_wait),
        rig_test(the_wait_has_a_limit),
        rig_test(a_leader_that_does_not_decide_costs_two_timeouts),
        rig_test(without_a_quorum_a_voter_goes_at_once),
        rig_test(a_shutdown_waits_for_a_holder),
        rig_test(a_restart_leaves_a_holder_alone),
        rig_test(a_restart_waits_for_a_holder_that_is_stopping),
        rig_test(a_shutdown_does_not_wait_for_a_client_that_cannot_be_asked),
        rig_test(a_shutdown_does_not_wait_for_a_stuck_holder),
        rig_test(the_next_leader_continues_the_wait),
        rig_test(no_standby_starts_once_a_shutdown_is_sure_to_end_the_quorum),
        rig_test(a_host_that_shuts_down_is_the_last_choice_of_a_handover),
    };

    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
