/* The rule for whether a standby can take over, and that the views agree with a planned move. */
#include "core/node/locks/lock_queue.h"
#include "core/scan/lock_scan.h"
#include "core/state/internal_keys.h"
#include "core/state/pauses.h"
#include "desk.h"

enum { HOUR_MS = 3600 * 1000, HOLDER = 1, STANDBY = 2, MEMBER = 3, NOTICED_MS = 5000 };

static void apply(struct blob *txn)
{
    (void)succeeds(desk.rig, transact(desk.rig, desk.id, txn));
}

static void apply_op(struct state_op op)
{
    apply(state_txn_encode_single(NULL, &op));
}

static void enter(uint64_t lease, raft_id member, bool yields, bool is_unfit)
{
    struct lock_queue_entry contest;

    lock_queue_init(&contest, "a", 1, lease);
    contest.member = member;
    contest.yields_when_asked = yields;
    contest.cannot_run = is_unfit;
    apply(lock_queue_enter_txn(&contest, NULL, 0, HOUR_MS / 1000));
}

static void note(uint64_t lease, uint32_t flags)
{
    const struct status_record n = {
        .lease = lease, .flags = flags, .member = 1, .lock_name = cursor_over("a", 1)};
    struct buf memory = BUF_INIT;
    struct state_txn txn;

    state_txn_init(&txn);
    status_record_put(state_at(desk.rig, desk.id), &n, &memory, &txn);
    apply(state_txn_to_blob(&txn));
    buf_done(&memory);
}

/* Node 2 judges a lock with one standby. */
static void open_lock(void **state, bool yields, bool is_unfit)
{
    desk_open(state, 3, 2);
    enter(HOLDER, 1, true, false);
    enter(STANDBY, MEMBER, yields, is_unfit);
    desk_run(NOTICED_MS);
}

static uint32_t obstacles(uint64_t unrenewed_ms)
{
    struct standby_facts facts = standby_collect_facts(desk.rig->nodes[desk.id], desk.rig->now);
    struct state_kv standby;

    assert_true(
        state_candidate_after(state_at(desk.rig, desk.id), (const uint8_t *)"a/1", 3, &standby));
    return standby_obstacles(&facts, &standby, unrenewed_ms);
}

static struct lock_hosts view(void)
{
    struct lock_hosts hosts;

    lock_hosts_read(desk.rig->nodes[desk.id], desk.rig->now, cursor_over("a", 1), &hosts);
    return hosts;
}

static void assert_no_standby(uint32_t obstacle, const char *shown, const char *refusal)
{
    static struct client move;

    desk_run(NOTICED_MS);
    assert_int_equal(obstacles(0), obstacle);
    const struct lock_hosts hosts = view();
    assert_int_equal(hosts.standby_count, 0);
    assert_string_equal(hosts.unready_hosts[0].state, shown);
    desk_native(&move, desk.port, NATIVE_MOVE, "a", NULL, (struct admin_request){0}, 0);
    assert_int_equal(desk_failure(&move), -RD_ENO_TARGET);
    assert_has(move.why, refusal);
}

static void an_evicted_contestant(void **state)
{
    struct internal_key key;

    open_lock(state, true, false);
    apply_op(candidate_flag_op(STATE_OP_PUT, CANDIDATE_FLAG_EVICTED, STANDBY, &key));
    assert_no_standby(STANDBY_EVICTED, "evicted", "is evicted");
}

static void a_contestant_without_its_program(void **state)
{
    open_lock(state, true, true);
    assert_no_standby(STANDBY_CANNOT_RUN, "unfit", "cannot run its program");
}

static void a_failed_check_counts_when_it_has_passed_on_a_standby(void **state)
{
    open_lock(state, true, false);
    note(STANDBY, CANDIDATE_UNCONFIRMED);
    assert_int_equal(view().standby_count, 1);
    note(HOLDER, CANDIDATE_PROVEN);
    assert_no_standby(STANDBY_FAILS_CHECK, "unfit", "fails its check");
}

static void a_contestant_that_yields_has_to_renew_early(void **state)
{
    open_lock(state, true, false);
    assert_int_equal(obstacles(HOUR_MS / 2 - 1), 0);
    assert_int_equal(obstacles(HOUR_MS / 2), STANDBY_NOT_RENEWING);
}

static void a_member_that_is_being_removed(void **state)
{
    struct internal_key key;

    open_lock(state, true, false);
    apply_op(leaving_flag_put_op(MEMBER, NULL, HOLDER, &key));
    assert_no_standby(STANDBY_MEMBER_LEAVES, "unavailable", "is being removed");
}

static void a_member_that_has_died(void **state)
{
    open_lock(state, true, false);
    rig_kill(desk.rig, MEMBER);
    desk_until(obstacles(0) & STANDBY_MEMBER_UNLINKED);
    assert_no_standby(STANDBY_MEMBER_SILENT, "unavailable", "does not answer");
}

static void a_member_whose_disk_hangs(void **state)
{
    open_lock(state, true, false);
    desk.rig->disk_held[MEMBER] = true;
    desk_put("k", 0);
    assert_no_standby(STANDBY_MEMBER_BEHIND, "unavailable", "is far behind");
    node_set_disk_state(desk.rig->nodes[MEMBER], PEER_DISK_STALLED);
    node_set_disk_stalled(desk.rig->nodes[MEMBER], true);
    assert_no_standby(STANDBY_MEMBER_STALLED, "unavailable", "whose disk hangs");
}

static void another_client_may_renew_late_and_through_any_member(void **state)
{
    open_lock(state, false, false);
    rig_kill(desk.rig, MEMBER);
    desk_run(NOTICED_MS);
    assert_int_equal(obstacles(HOUR_MS - 1), 0);
    assert_int_equal(obstacles(HOUR_MS), STANDBY_NOT_RENEWING);
    assert_int_equal(view().standby_count, 1);
}

static void a_node_that_is_cut_off_shows_no_fault_of_a_member(void **state)
{
    open_lock(state, true, false);
    rig_cut(desk.rig, desk.id, true);
    for (int ms = 0; ms < NOTICED_MS; ms++) {
        desk_run(1);
        assert_int_equal(view().standby_count, 1);
    }
    assert_int_equal(obstacles(0), STANDBY_MEMBER_SILENT);
}

static void pause_on(raft_id member)
{
    const struct lock_pause p = {.lock_name = cursor_over("a", 1), .pinned_member = member};
    struct buf memory = BUF_INIT;
    struct state_txn txn;

    state_txn_init(&txn);
    pauses_add_change_to_txn(&p, STATE_OP_PUT, &memory, &txn);
    apply(state_txn_to_blob(&txn));
    buf_done(&memory);
}

static void a_preferred_host_is_named_only_if_it_will_get_the_lock(void **state)
{
    static const struct {
        uint32_t of_holder, of_standby, named;
    } cases[] = {
        {CANDIDATE_SERVICE, CANDIDATE_SERVICE, 0},
        {CANDIDATE_PREFERRED, CANDIDATE_PREFERRED, 0},
        {CANDIDATE_SERVICE, CANDIDATE_PREFERRED | CANDIDATE_UNCONFIRMED, 0},
        {CANDIDATE_SERVICE, CANDIDATE_PREFERRED | CANDIDATE_TRIED, 0},
        {CANDIDATE_SERVICE, CANDIDATE_PREFERRED, MEMBER},
    };

    open_lock(state, true, false);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        note(HOLDER, cases[i].of_holder);
        note(STANDBY, cases[i].of_standby);
        assert_int_equal(view().preferred_member, cases[i].named);
    }
    pause_on(1);
    assert_int_equal(view().preferred_member, 0);
}

static void a_preferred_host_that_is_unfit_is_not_named(void **state)
{
    open_lock(state, true, true);
    note(STANDBY, CANDIDATE_PREFERRED);
    assert_int_equal(view().preferred_member, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        desk_test(an_evicted_contestant),
        desk_test(a_contestant_without_its_program),
        desk_test(a_failed_check_counts_when_it_has_passed_on_a_standby),
        desk_test(a_contestant_that_yields_has_to_renew_early),
        desk_test(a_member_that_is_being_removed),
        desk_test(a_member_that_has_died),
        desk_test(a_member_whose_disk_hangs),
        desk_test(another_client_may_renew_late_and_through_any_member),
        desk_test(a_node_that_is_cut_off_shows_no_fault_of_a_member),
        desk_test(a_preferred_host_is_named_only_if_it_will_get_the_lock),
        desk_test(a_preferred_host_that_is_unfit_is_not_named),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
