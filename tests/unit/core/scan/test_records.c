/* The record of a service stays true when two events overlap, such as an outage and the loss of the
 * leader. */
#include "scanning.h"

enum { LONG_TTL_S = 40 }; /* such a lease outlives each test */

static const struct service_status *status_on(raft_id id, enum service_kind kind)
{
    const struct service_record *r =
        services_find(node_services(w.rig->nodes[id]), kind, problem_subject_of_name("a"));

    assert_non_null(r);
    return &r->status;
}

/* ---- Applications ---- */

static void a_handover_does_not_hide_the_election_between_two_polls(void **state)
{
    open_application(state, START_MS);
    come(2, START_MS);
    come(3, START_MS);
    run(3000);
    rig_kill(w.rig, 1);
    rig_run(w.rig, SCAN_INTERVAL_MS);
    (void)hand_over(w.rig, rig_leader(w.rig) == 2 ? 3 : 2);
    run(12000);
    assert_true(w.is_critical[2] && w.is_critical[3]);
}

/* The member cannot see whether the new instance has kept running. */
static void an_outage_continues_if_the_leader_is_lost_during_the_proof(void **state)
{
    open_application(state, 0);
    for (int crashes = 0; crashes < 2; crashes++) {
        go(1, APPLICATION_FAILED);
        run(3500);
        come(1, 0);
    }
    run(1000);
    assert_int_equal(status_on(1, SERVICE_APPLICATION)->state, SERVICE_PROVING);
    rig_kill(w.rig, 2);
    rig_kill(w.rig, 3);
    run(5000);
    assert_true(w.is_critical[1]);
}

/* Node 3 stays a follower. Its leader reports as one that has no lease yet, and so does not know the
 * state of the applications. */
static bool report_without_a_lease(struct rig *, raft_id from, raft_id, const struct peer_msg *msg)
{
    if (msg->type == PEER_PROGRESS) {
        msg->progress->application_state = APPLICATION_UNKNOWN;
    }
    return from == 3 && msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_PRE_VOTE;
}

static void an_election_is_an_outage_before_the_applications_are_reported(void **state)
{
    open_application(state, START_MS);
    rig_kill(w.rig, 1);
    rig_kill(w.rig, 2);
    run(20000);
    w.rig->drop = report_without_a_lease;
    restart(1);
    restart(2);
    rig_run(w.rig, 2000);
    look(3);
    assert_true(w.is_listed[3]);
}

/* Node 1 waits alone for 20 s, and no member has a record of the service. */
static void restart_all_slowly(void)
{
    restart(1);
    list_application();
    lose_quorum(20000);
}

static void an_application_that_is_missing_after_a_restart_of_all_has_lost_the_quorum(void **state)
{
    open_cluster(state);
    restart_all_slowly();
    assert_true(status_on(1, SERVICE_APPLICATION)->lost_quorum);
}

/* A table without a history would give way to that of a member which has only just started. */
static void the_time_without_a_leader_is_a_part_of_the_history(void **state)
{
    open_cluster(state);
    const service_time restarted_at = (service_time)w.rig->now;

    restart_all_slowly();
    assert_true(node_services(w.rig->nodes[1])->history_began_at < restarted_at + 1000);
}

static const struct problem *last_problem(enum problem_code code, const char *subject)
{
    PROBLEM_EACH (p, &w.seen.problems) {
        if (p->code == code && strcmp(p->subject, subject) == 0) {
            return p;
        }
    }
    return nullptr;
}

/* "a" stops at once, and its unit starts an exec that waits. "b" takes a minute. */
static void an_application_is_down_while_its_move_waits_for_a_slow_stop(void **state)
{
    struct application slow = {.is_exec = true, .is_privileged = true, .name = "b"};
    const struct peer_change change = change_of(PEER_CHANGE_TRANSFER, 2);

    open_application(state, 0);
    assert_int_equal(node_application_begin(w.rig->nodes[1], &slow), 0);
    come(2, 0);
    run(3000);
    node_application_set_facts(w.rig->nodes[1], &slow,
                               (struct instance_facts){.state = INSTANCE_STOPPING});
    node_set_holder_grace(w.rig->nodes[1], 60000);
    node_record_holder_claim(w.rig->nodes[1]);
    rig_change(w.rig, 1, 900, &change, 60000);
    for (mono_ms ms = 0; ms < 13000; ms += STEP_MS) {
        node_record_holder_claim(w.rig->nodes[1]);
        run(STEP_MS);
        if (ms == 1000) {
            go(1, APPLICATION_STOPPED);
            come(1, 0);
        }
        assert_true(ms >= 10000 || !w.alarms);
    }
    assert_true(w.is_critical[1] && w.is_critical[2] && w.is_critical[3]);
    assert_non_null(strstr(last_problem(PROBLEM_APPLICATION_DOWN, "a")->advice, "raftctl lock"));
    assert_null(last_problem(PROBLEM_APPLICATION_DOWN, "b"));
}

static void an_application_that_exits_at_each_start_keeps_the_cluster_degraded(void **state)
{
    open_cluster(state);
    list_application();
    for (mono_ms ms = 0; ms < 20000; ms += STEP_MS) {
        for (raft_id id = 1; id <= NODES; id++) {
            if (!w.copies[id].is_connected && ms % 1000 == 0) {
                come(id, 0);
            } else if (w.copies[id].is_connected && w.copies[id].has_claim) {
                go(id, APPLICATION_FAILED);
            }
        }
        run(STEP_MS);
        assert_true(ms < 2000 || w.seen.problems.degrades_cluster);
    }
}

static void programs_that_need_a_list_cause_a_warning_with_its_line(void **state)
{
    struct application programs[] = {
        {.is_exec = true, .name = "b"}, {.is_exec = true}, {.name = "c"}, {}};

    open_application(state, 0);
    for (size_t i = 0; i < sizeof programs / sizeof *programs; i++) {
        assert_int_equal(node_application_begin(w.rig->nodes[2], &programs[i]), 0);
    }
    run(7000);
    assert_int_equal(w.seen.problems.count, 3);
    assert_non_null(last_problem(PROBLEM_APPLICATION_UNLISTED, "c"));
    assert_non_null(last_problem(PROBLEM_APPLICATION_UNLISTED, ""));
    assert_string_equal(strstr(last_problem(PROBLEM_APPLICATION_UNLISTED, "b")->advice, ": "),
                        ": applications = a, b, sidecar, c");
    node_application_end(w.rig->nodes[2], &programs[3], APPLICATION_STOPPED);
    run(1000);
    assert_int_equal(w.seen.problems.count, 2);
    list_application();
    run(1000);
    assert_null(last_problem(PROBLEM_APPLICATION_UNLISTED, "b"));
}

/* ---- Locks ---- */

/* Enters the queue as raftctl does, which renews its lease four times in each TTL. */
static void enter_as_raftctl(const char *name, uint64_t lease, raft_id member)
{
    const struct status_record record = {.lease = lease,
                                         .flags = CANDIDATE_SERVICE,
                                         .member = member,
                                         .lock_name = cursor_over(name, strlen(name))};
    struct buf memory = BUF_INIT;
    struct lock_queue_entry entry;
    struct state_txn more;

    state_txn_init(&more);
    status_record_put(state_at(w.rig, 1), &record, &memory, &more);
    lock_queue_init(&entry, name, strlen(name), lease);
    entry.member = member;
    entry.yields_when_asked = true;
    entry.extra_ops = &more;
    apply(lock_queue_enter_txn(&entry, nullptr, 0, LONG_TTL_S));
    buf_done(&memory);
}

/* Two holders freeze, and the next leader gives their leases another TTL. The problem of the first
 * lock must not hide that of the second. */
static void a_member_that_loses_its_leader_lists_each_overdue_holder(void **state)
{
    open_cluster(state);
    w.listed = (struct application_list){.is_configured = true, .count = 2, .names = {"b", "a"}};
    enter_as_raftctl("a", w.renewed = 1, 1);
    enter_as_raftctl("b", w.waiting = 2, 1);
    run(15000);
    w.renewed = w.waiting = 0;
    run(15000);
    (void)hand_over(w.rig, 2);
    assert_no_alarm(9000);
    rig_kill(w.rig, 2);
    rig_kill(w.rig, 3);
    run(2000);
    assert_true(w.is_critical[1] && !w.is_unled[1]);
}

static void a_holder_whose_member_dies_does_not_continue_its_proof(void **state)
{
    open_lock(state);
    w.renewed = 0;
    release(1, LOCK_END_DIED);
    run(6000);
    enter(2, 3);
    run(STEP_MS);
    assert_int_equal(status_on(1, SERVICE_LOCK)->state, SERVICE_PROVING);
    rig_kill(w.rig, 3);
    run(5000);
    assert_true(w.is_critical[1] && w.is_critical[2]);
}

/* The client may have died with its member, and the next leader gives its lease another TTL. */
static void a_holder_is_unconfirmed_after_a_short_absence_of_its_member(void **state)
{
    open_cluster(state);
    enter(w.renewed = 1, 3);
    w.listed = (struct application_list){.is_configured = true, .count = 1, .names = {"a"}};
    run(15000);
    w.renewed = 0;
    rig_kill(w.rig, 3);
    run(2000);
    restart(3);
    run(1000);
    (void)hand_over(w.rig, 2);
    run(1000);
    assert_int_equal(status_on(2, SERVICE_LOCK)->state, SERVICE_UNCONFIRMED);
}

/* raftctl starts its program only after a renewal as the holder. */
static void a_standby_that_froze_in_the_queue_ends_no_outage(void **state)
{
    open_lock(state);
    enter_as_raftctl("a", w.waiting = 2, 2);
    run(3000);
    w.waiting = 0;
    run(3000);
    w.renewed = 0;
    release(1, LOCK_END_DIED);
    run(5000);
    assert_true(service_is_in_outage(status_on(1, SERVICE_LOCK)));
    w.renewed = 2;
    run(3000);
    assert_int_equal(status_on(1, SERVICE_LOCK)->state, SERVICE_UP);
}

/* The standby gets the lock while it is being stopped, and releases it without a start. */
static void a_stop_on_all_hosts_is_no_failure_of_the_standby(void **state)
{
    open_cluster(state);
    enter_as_raftctl("a", w.renewed = 1, 1);
    enter_as_raftctl("a", 2, 2);
    run(15000);
    w.renewed = 0;
    release(1, LOCK_END_STOPPED);
    release(2, LOCK_END_RELEASED);
    run(1000);
    assert_int_equal(status_on(1, SERVICE_LOCK)->failures, 0);
}

/* Returns when node 1 has a leader again, which is too soon for a problem about the quorum. */
static void restart_all_under_a_holder(void **state, uint64_t ttl_s)
{
    struct lock_queue_entry entry;

    open_cluster(state);
    lock_queue_init(&entry, "a", 1, w.renewed = 1);
    entry.member = 1;
    apply(lock_queue_enter_txn(&entry, nullptr, 0, ttl_s));
    w.listed = (struct application_list){.is_configured = true, .count = 1, .names = {"a"}};
    run(15000);
    w.renewed = 0;
    for (raft_id id = 1; id <= NODES; id++) {
        rig_kill(w.rig, id);
    }
    rig_run(w.rig, 25000);
    for (raft_id id = 1; id <= NODES; id++) {
        restart(id);
    }
    do {
        run(STEP_MS);
        look(1);
    } while (w.seen.problems.lacks_leader_report);
}

/* Returns the only problem of node 1, and checks that it degrades the cluster. */
static const struct problem *degrading_problem(void)
{
    look(1);
    assert_int_equal(w.seen.health.status, HEALTH_DEGRADED);
    assert_int_equal(w.seen.problems.count, 1);
    return w.seen.problems.items;
}

/* With this TTL, the known part of the outage is shorter than the delay of `lock_down`. */
static void a_holder_that_died_with_all_members_is_never_healthy(void **state)
{
    restart_all_under_a_holder(state, 4);
    while (degrading_problem()->code == PROBLEM_LOCK_UNCONFIRMED) {
        run(STEP_MS);
    }
    for (mono_ms passed = 0; passed < 12000; passed += STEP_MS) {
        const struct problem *p = degrading_problem();

        assert_true(p->code == PROBLEM_LOCK_DOWN && p->is_past_delay && p->is_start_unobserved);
        run(STEP_MS);
    }
    assert_true(w.is_critical[1]);
}

/* A problem that is not past its delay does not get into the history. */
static void a_holder_that_survives_all_members_had_no_outage(void **state)
{
    restart_all_under_a_holder(state, LONG_TTL_S);
    run(15000);
    assert_int_equal(degrading_problem()->code, PROBLEM_LOCK_UNCONFIRMED);
    assert_false(degrading_problem()->is_past_delay);
    w.renewed = 1;
    run(2000);
    assert_int_equal(w.seen.health.status, HEALTH_HEALTHY);
    assert_int_equal(w.alarms, 0);
}

/* The members do not poll until the second holder has the lock, so their record is new. */
static void a_new_record_takes_no_failure_from_long_before_its_holder(void **state)
{
    open_cluster(state);
    enter(1, 1);
    release(1, LOCK_END_DIED);
    rig_run(w.rig, 60000);
    enter_as_raftctl("a", w.renewed = 2, 1);
    assert_no_alarm(5000);
}

int main()
{
    const struct CMUnitTest tests[] = {
        rig_test(a_handover_does_not_hide_the_election_between_two_polls),
        rig_test(an_outage_continues_if_the_leader_is_lost_during_the_proof),
        rig_test(an_election_is_an_outage_before_the_applications_are_reported),
        rig_test(an_application_that_is_missing_after_a_restart_of_all_has_lost_the_quorum),
        rig_test(the_time_without_a_leader_is_a_part_of_the_history),
        rig_test(an_application_is_down_while_its_move_waits_for_a_slow_stop),
        rig_test(an_application_that_exits_at_each_start_keeps_the_cluster_degraded),
        rig_test(programs_that_need_a_list_cause_a_warning_with_its_line),
        rig_test(a_member_that_loses_its_leader_lists_each_overdue_holder),
        rig_test(a_holder_whose_member_dies_does_not_continue_its_proof),
        rig_test(a_holder_is_unconfirmed_after_a_short_absence_of_its_member),
        rig_test(a_standby_that_froze_in_the_queue_ends_no_outage),
        rig_test(a_stop_on_all_hosts_is_no_failure_of_the_standby),
        rig_test(a_holder_that_died_with_all_members_is_never_healthy),
        rig_test(a_holder_that_survives_all_members_had_no_outage),
        rig_test(a_new_record_takes_no_failure_from_long_before_its_holder),
    };

    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
