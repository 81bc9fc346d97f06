/* When the outage of a service is critical. `sim --truth` holds the same rules against clients. */
#include "scanning.h"

/* ---- Applications ---- */

static void a_crash_is_critical_after_10_s(void **state)
{
    open_application(state, START_MS);
    go(1, APPLICATION_FAILED);
    come(1, START_MS);
    assert_critical_within(9000, 11000);
}

/* The program still takes its time to stop. */
static void the_failed_checks_are_a_part_of_the_delay(void **state)
{
    open_application(state, 2 * START_MS);
    node_application_fail_check(w.rig->nodes[1], &w.copies[1], 7000);
    assert_critical_within(2000, 4000);
}

static void a_restart_by_an_operator_has_its_check_start(void **state)
{
    struct application_list listed = {.is_configured = true, .count = 1, .names = {"a"}};

    open_application(state, START_MS);
    for (raft_id id = 1; id <= NODES; id++) {
        node_set_expected_apps(w.rig->nodes[id], &listed);
    }
    go(1, APPLICATION_STOPPED);
    run(1000);
    come(1, START_MS);
    assert_no_alarm(START_MS);
    assert_critical_within(9000, 11000);
}

static void the_time_in_which_a_copy_proves_itself_is_no_outage(void **state)
{
    open_application(state, 0);
    for (int crashes = 0; crashes < 2; crashes++) {
        go(1, APPLICATION_FAILED);
        run(1000);
        come(1, 0);
        run(500);
    }
    assert_no_alarm(20000);
}

/* The second end is so close to the first that its time could be that of the same one. */
static void two_crashes_count_although_a_scan_falls_between_them(void **state)
{
    open_application(state, 0);
    for (int crashes = 0; crashes < 2; crashes++) {
        go(1, APPLICATION_FAILED);
        rig_run(w.rig, 20);
        look(1);
        assert_int_equal(w.is_listed[1], crashes == 1);
        come(1, 0);
    }
}

/* The outage is not critical yet. Each handover has such a moment without a leader's report. */
static void a_crash_loop_stays_listed_without_a_leader(void **state)
{
    open_application(state, 0);
    for (int crashes = 0; crashes < 2; crashes++) {
        go(1, APPLICATION_FAILED);
        run(500);
        come(1, 0);
        run(500);
    }
    rig_kill(w.rig, 2);
    rig_kill(w.rig, 3);
    while (rig_public(w.rig, 1).leader) {
        run(STEP_MS);
    }
    run(STEP_MS);
    assert_true(w.is_listed[1] && !w.is_critical[1]);
}

static void a_failure_before_a_stop_does_not_count_after_it(void **state)
{
    open_application(state, START_MS);
    go(1, APPLICATION_FAILED);
    come(1, START_MS);
    run(1000);
    go(1, APPLICATION_STOPPED);
    run(30000);
    come(1, START_MS);
    assert_no_alarm(30000);
}

static void a_stop_after_earlier_crashes_is_no_crash(void **state)
{
    open_application(state, START_MS);
    for (int crashes = 0; crashes < 2; crashes++) {
        go(1, APPLICATION_FAILED);
        come(1, START_MS);
        run(12000);
    }
    go(1, APPLICATION_STOPPED);
    run(7000);
    assert_false(w.is_critical[1]);
}

/* It has no rights, and its stream does not say why it ends. */
static void a_sidecar_that_keeps_crashing_stays_down(void **state)
{
    open_cluster(state);
    for (int starts = 0; starts < 30; starts++) {
        come_as(1, (struct application){});
        run(200);
        assert_true(starts < 12 || w.is_critical[1]);
        go(1, APPLICATION_STOPPED);
        run(800);
        assert_true(starts < 12 || w.is_critical[1]);
    }
}

static void a_copy_that_comes_and_goes_between_two_looks_was_not_stopped(void **state)
{
    open_application(state, 0);
    for (int starts = 0; starts < 15; starts++) {
        go(1, APPLICATION_FAILED);
        run(1000);
        come(1, 0);
    }
    go(1, APPLICATION_STOPPED);
    come(2, 0);
    (void)hand_over(w.rig, 2);
    for (int starts = 0; starts < 8; starts++) {
        go(2, APPLICATION_STOPPED);
        run(1000);
        come(2, 0);
    }
    assert_true(w.is_critical[1]);
}

/* Its exec has stopped for the hand-over, and has not connected again. */
static void the_only_copy_that_dies_after_a_hand_over_was_not_stopped(void **state)
{
    open_application(state, 0);
    (void)hand_over(w.rig, 2);
    go(1, APPLICATION_STOPPED);
    run(300);
    rig_kill(w.rig, 1);
    run(13000);
    assert_true(w.is_critical[2] && w.is_critical[3]);
}

static void an_outage_outlasts_the_return_of_the_quorum(void **state)
{
    open_application(state, START_MS);
    node_application_set_starting(w.rig->nodes[1], &w.copies[1], true);
    lose_quorum(20000);
    assert_stays_critical(20000);
}

/* Its delay is shorter than that of a cluster without a leader. */
static void a_lack_of_quorum_stays_critical_until_there_is_a_leader(void **state)
{
    open_cluster(state);
    rig_kill(w.rig, 2);
    rig_kill(w.rig, 3);
    run(8000);
    restart(2);
    while (!rig_public(w.rig, 1).leader) {
        assert_true(w.is_unled[1]);
        rig_run(w.rig, 1);
        look_on_all();
    }
}

static void a_planned_move_does_not_prolong_the_proof(void **state)
{
    open_application(state, 0);
    for (int crashes = 0; crashes < 12; crashes++) {
        go(1, APPLICATION_FAILED);
        run(1000);
        come(1, 0);
    }
    run(7000);
    assert_true(w.is_critical[1]);
    come(2, 0);
    (void)hand_over(w.rig, 2);
    run(4000);
    assert_false(w.is_critical[1] || w.is_critical[2]);
}

/* Each member has saved that "a" has been down for an hour. */
static void restart_in_an_outage(raft_id id)
{
    struct past_problem outage = {.code = PROBLEM_APPLICATION_DOWN,
                                  .severity = SEVERITY_CRITICAL,
                                  .subject = (char[]){"a"},
                                  .began_at_ms = rig_wall_ms(w.rig) - 3600000,
                                  .was_ongoing_at_save = true};

    rig_kill(w.rig, id);
    restart(id);
    problem_scan_resume_outages(&w.surveys[id],
                                &(struct past_problems){.items = &outage, .count = 1});
}

/* It ends when a copy is up, and the next start has its --check-start again. */
static void an_outage_outlasts_a_restart_of_all_members(void **state)
{
    open_cluster(state);
    for (raft_id id = 1; id <= NODES; id++) {
        restart_in_an_outage(id);
    }
    run(3000);
    const raft_id leader = rig_public(w.rig, 1).leader;
    come(leader, START_MS);
    run(2000);
    assert_stays_critical(20000);

    node_application_set_starting(w.rig->nodes[leader], &w.copies[leader], false);
    run(2000);
    w.alarms = 0;
    go(leader, APPLICATION_STOPPED);
    come(leader, START_MS);
    assert_no_alarm(20000);
}

static void a_member_that_returns_revives_no_outage(void **state)
{
    open_cluster(state);
    come(1, START_MS);
    restart_in_an_outage(3);
    assert_no_alarm(20000);
}

/* ---- Locks ---- */

static void a_holder_that_stops_slowly_is_down_only_after_a_failure(void **state)
{
    open_lock(state);
    note(1, CANDIDATE_STOPPING);
    assert_no_alarm(30000);
    note(1, CANDIDATE_STOPPING | CANDIDATE_FAILED);
    assert_critical_within(9000, 11000);
}

/* `raftctl forget` does not end the outage of a listed lock. */
static void a_listed_lock_has_the_same_advice_without_a_leader(void **state)
{
    open_lock(state);
    w.renewed = 0;
    release(1, LOCK_END_STOPPED);
    run(12000);
    assert_non_null(strstr(w.advice[1], "take it out of locks in [cluster]"));
    rig_kill(w.rig, 2);
    rig_kill(w.rig, 3);
    run(5000);
    assert_true(w.is_critical[1] && !rig_public(w.rig, 1).leader);
    assert_non_null(strstr(w.advice[1], "take it out of locks in [cluster]"));
}

static void the_failed_checks_of_a_holder_are_a_part_of_the_delay(void **state)
{
    const struct instance_facts facts = {
        .has_ended = true, .check_failed_for_ms = 7000, .cause.code = CAUSE_CHECK_EXIT};

    open_lock(state);
    apply(lock_end_txn_with_facts(&(struct state_op){.type = STATE_OP_REVOKE, .lease = 1},
                                  LOCK_END_CHECK_FAILED, &facts));
    assert_critical_within(2000, 4000);
}

static void holders_that_keep_crashing_are_one_outage(void **state)
{
    open_lock(state);
    w.renewed = 0;
    for (uint64_t lease = 1; lease < 10; lease++) {
        enter(lease + 1, 1);
        release(lease, LOCK_END_DIED);
        run(3000);
        assert_true(lease < 6 || w.is_critical[1]);
    }
}

/* The new leader gives its lease another TTL. Both other members have forgotten all times. */
static void a_holder_has_to_renew_after_a_time_without_a_leader(void **state)
{
    open_lock(state);
    w.renewed = 0;
    lose_quorum(20000);
    assert_stays_critical(20000);
}

static void a_hand_over_is_no_outage_of_a_holder_that_proves_itself(void **state)
{
    open_lock(state);
    for (uint64_t lease = 1; lease < 3; lease++) {
        enter(lease + 1, 1);
        w.renewed = lease + 1;
        release(lease, LOCK_END_DIED);
        run(1000);
    }
    run(7500);
    w.renewed = 0;
    (void)hand_over(w.rig, 2);
    assert_no_alarm(2500);
}

/* The next leader gives its lease another TTL. Each member restarts, so only the record knows when
 * the last renewal was. */
static void restarts_of_all_members_do_not_hide_a_dead_holder(void **state)
{
    open_lock(state);
    note(1, 0);
    w.renewed = 0;
    restart(3);
    run(6000);
    restart(1);
    restart(2);
    assert_critical_within(3000, 7500);
}

static void open_port(raft_id id, struct node_config *c)
{
    (void)id;
    c->api_url[0] = 'u';
}

/* As open_lock(), for a client of the [api] port that has only just got the lock. */
static void open_etcd_lock(void **state)
{
    open_cluster(state);
    w.rig->configure = open_port;
    for (raft_id id = NODES; id > 0; id--) {
        restart(id);
        run(5000);
    }
    if (rig_leader(w.rig) != 1) {
        (void)hand_over(w.rig, 1);
    }
    enter(1, 1);
    w.listed = (struct application_list){.is_configured = true, .count = 1, .names = {"a"}};
}

/* The new leader gives its lease another TTL. */
static void a_hand_over_does_not_hide_a_frozen_holder(void **state)
{
    open_etcd_lock(state);
    w.renewed = 1;
    run(15000);
    w.renewed = 0;
    run(5000);
    (void)hand_over(w.rig, 2);
    assert_critical_within(3000, 6000);
}

static void an_election_does_not_hide_a_holder_that_has_never_renewed(void **state)
{
    open_etcd_lock(state);
    run(7000);
    restart(1);
    assert_critical_within(2000, 7000);
}

static void a_holder_that_renews_late_is_up_under_a_new_leader(void **state)
{
    open_etcd_lock(state);
    for (raft_id next = 2; next < 8; next++) {
        run(8000);
        (void)hand_over(w.rig, 1 + (next - 1) % NODES);
        run(1000);
        (void)succeeds(w.rig, renew(w.rig, 1, 1));
    }
    assert_int_equal(w.alarms, 0);
}

static void a_holder_that_outlasts_a_short_loss_of_the_quorum_is_up(void **state)
{
    open_lock(state);
    lose_quorum(6000);
    assert_no_alarm(20000);
}

static void a_member_that_returns_and_takes_over_raises_nothing(void **state)
{
    open_lock(state);
    rig_cut(w.rig, 3, true);
    run(20000);
    rig_cut(w.rig, 3, false);
    run_until(w.rig, rig_public(w.rig, 3).leader == 1 && !rig_public(w.rig, 3).is_behind);
    rig_run(w.rig, 500);
    (void)hand_over(w.rig, 3);
    assert_no_alarm(20000);
}

/* Its client may use another member, so its lease has to show that. */
static void a_new_holder_of_a_silent_member_does_not_end_an_outage(void **state)
{
    open_lock(state);
    release(1, LOCK_END_DIED);
    rig_kill(w.rig, 3);
    run(12000);
    enter(2, 3);
    assert_stays_critical(20000);
}

/* With this TTL, its next renewal is not overdue for a long time. */
static void the_return_of_its_host_does_not_end_the_outage_of_a_holder(void **state)
{
    struct lock_queue_entry contest;

    open_cluster(state);
    lock_queue_init(&contest, "a", 1, 1);
    contest.member = 1;
    apply(lock_queue_enter_txn(&contest, NULL, 0, 10 * TTL_S));
    note(1, 0);
    run(15000);
    rig_kill(w.rig, 1);
    run(5000);
    restart(1);
    run(9000);
    assert_true(w.is_critical[2] && w.is_critical[3]);
}

/* ---- Stories for both kinds ---- */

struct kind {
    void (*open)(void **state); /* the service runs on node 1 */
    /* The service is moved to node 2, crashes there, and returns. The unit there restarts it. */
    void (*try_standby)(void);
    void (*restart_standby)(void);
    void (*run_briefly)(void); /* a new instance ends without an error, before it is up */
};

static void open_checkless_application(void **state)
{
    open_application(state, 0);
}

static void try_until(enum cause_code end)
{
    come(2, 0);
    run(1000);
    (void)hand_over(w.rig, 2);
    run(500);
    node_application_explain_end(w.rig->nodes[2], &w.copies[2], end);
    go(2, APPLICATION_FAILED);
    (void)hand_over(w.rig, 1);
    run(3000);
    come(2, 0);
}

static void try_application(void)
{
    try_until(CAUSE_OTHER);
}

static void restart_application(void)
{
    go(2, APPLICATION_STOPPED);
    come(2, 0);
}

/* The stream of a sidecar does not say why it ends. */
static void run_sidecar_briefly(void)
{
    if (w.copies[1].is_connected) {
        go(1, APPLICATION_STOPPED);
    }
    come_as(1, (struct application){});
    run(1000);
    go(1, APPLICATION_STOPPED);
}

static void try_lock(void)
{
    enter(2, 2);
    release(1, LOCK_END_STOPPED);
    enter(w.renewed = 3, 1);
    run(500);
    release(2, LOCK_END_DIED);
    run(3000);
    enter(w.waiting = 4, 2);
}

static void restart_lock(void)
{
    release(4, LOCK_END_STOPPED);
    enter(w.waiting = 5, 2);
}

/* The lock is not listed, but has a file. Its first transaction has the note, as that of
 * raftctl. */
static void run_lock_briefly(void)
{
    static uint64_t lease = 10;
    struct buf memory = BUF_INIT;
    struct state_txn more;
    struct lock_queue_entry contest;

    if (w.renewed) {
        release(w.renewed, LOCK_END_STOPPED);
    }
    w.listed.count = 0;
    w.renewed = 0;
    state_txn_init(&more);
    status_record_put(state_at(w.rig, 1),
                      &(struct status_record){.lease = ++lease,
                                              .flags = CANDIDATE_SERVICE,
                                              .member = 1,
                                              .lock_name = cursor_over("a", 1)},
                      &memory, &more);
    lock_queue_init(&contest, "a", 1, lease);
    contest.member = 1;
    contest.yields_when_asked = true;
    contest.extra_ops = &more;
    apply(lock_queue_enter_txn(&contest, NULL, 0, TTL_S));
    buf_done(&memory);
    run(1000);
    release(lease, LOCK_END_RELEASED);
}

static const struct kind application = {open_checkless_application, try_application,
                                        restart_application, run_sidecar_briefly},
                         lock = {open_lock, try_lock, restart_lock, run_lock_briefly};

static void assert_lacks_standby(bool lacks)
{
    for (raft_id id = 1; id <= NODES; id++) {
        assert_int_equal(w.lacks_standby[id], lacks);
    }
}

static void a_failed_standby_is_a_warning_until_it_is_restarted(void **state, const struct kind *k)
{
    k->open(state);
    k->try_standby();
    run(15000);
    assert_int_equal(rig_leader(w.rig), 1);
    assert_lacks_standby(true);
    run(APPLICATION_MEMORY_MS);
    assert_lacks_standby(true);
    k->restart_standby();
    run(3000);
    assert_lacks_standby(false);
}

/* The waiting exec survives the restart of its raftd. */
static void a_restart_of_raftd_repairs_no_standby(void **state)
{
    open_checkless_application(state);
    try_application();
    run(15000);
    restart(2);
    come_as(2, (struct application){.is_exec = true, .pid = w.copies[2].pid});
    run(15000);
    assert_lacks_standby(true);
    restart(2); /* as after a reboot, which also replaces the instance */
    come(2, 0);
    run(15000);
    assert_lacks_standby(false);
}

/* No unit restarts the exec, and [cluster] applications does not list it. */
static void an_application_that_loses_its_claim_with_the_quorum_is_down(void **state)
{
    open_checkless_application(state);
    rig_kill(w.rig, 2);
    rig_kill(w.rig, 3);
    run(1000);
    go(1, APPLICATION_FAILED);
    lose_quorum(1000);
    run(25000);
    assert_stays_critical(60000);
}

static void a_lost_claim_is_no_failed_start(void **state)
{
    open_checkless_application(state);
    try_until(CAUSE_CLAIM_LOST);
    run(APPLICATION_MEMORY_MS);
    assert_lacks_standby(false);
}

static void a_service_that_its_unit_restarts_after_90_s_stays_down(void **state,
                                                                   const struct kind *k)
{
    k->open(state);
    for (int starts = 0; starts < 2; starts++) {
        k->run_briefly();
        run(starts ? 11000 : 90000);
    }
    assert_stays_critical(79000);
    k->run_briefly();
    assert_stays_critical(20000);
}

#define FOR_BOTH_KINDS(story)                                                                      \
    static void story##_as_an_application(void **state)                                            \
    {                                                                                              \
        story(state, &application);                                                                \
    }                                                                                              \
    static void story##_as_a_lock(void **state)                                                    \
    {                                                                                              \
        story(state, &lock);                                                                       \
    }
#define BOTH_KINDS(story) rig_test(story##_as_an_application), rig_test(story##_as_a_lock)

FOR_BOTH_KINDS(a_failed_standby_is_a_warning_until_it_is_restarted)
FOR_BOTH_KINDS(a_service_that_its_unit_restarts_after_90_s_stays_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        rig_test(a_crash_is_critical_after_10_s),
        rig_test(two_crashes_count_although_a_scan_falls_between_them),
        rig_test(a_crash_loop_stays_listed_without_a_leader),
        rig_test(a_restart_of_raftd_repairs_no_standby),
        rig_test(an_application_that_loses_its_claim_with_the_quorum_is_down),
        rig_test(a_lost_claim_is_no_failed_start),
        rig_test(the_failed_checks_are_a_part_of_the_delay),
        rig_test(a_restart_by_an_operator_has_its_check_start),
        rig_test(the_time_in_which_a_copy_proves_itself_is_no_outage),
        rig_test(a_failure_before_a_stop_does_not_count_after_it),
        rig_test(a_stop_after_earlier_crashes_is_no_crash),
        rig_test(a_sidecar_that_keeps_crashing_stays_down),
        rig_test(a_copy_that_comes_and_goes_between_two_looks_was_not_stopped),
        rig_test(the_only_copy_that_dies_after_a_hand_over_was_not_stopped),
        rig_test(an_outage_outlasts_the_return_of_the_quorum),
        rig_test(an_outage_outlasts_a_restart_of_all_members),
        rig_test(a_member_that_returns_revives_no_outage),
        rig_test(a_holder_that_stops_slowly_is_down_only_after_a_failure),
        rig_test(a_listed_lock_has_the_same_advice_without_a_leader),
        rig_test(the_failed_checks_of_a_holder_are_a_part_of_the_delay),
        rig_test(holders_that_keep_crashing_are_one_outage),
        rig_test(a_holder_has_to_renew_after_a_time_without_a_leader),
        rig_test(restarts_of_all_members_do_not_hide_a_dead_holder),
        rig_test(a_hand_over_does_not_hide_a_frozen_holder),
        rig_test(an_election_does_not_hide_a_holder_that_has_never_renewed),
        rig_test(a_holder_that_renews_late_is_up_under_a_new_leader),
        rig_test(a_holder_that_outlasts_a_short_loss_of_the_quorum_is_up),
        rig_test(a_lack_of_quorum_stays_critical_until_there_is_a_leader),
        rig_test(a_planned_move_does_not_prolong_the_proof),
        rig_test(a_hand_over_is_no_outage_of_a_holder_that_proves_itself),
        rig_test(a_member_that_returns_and_takes_over_raises_nothing),
        rig_test(a_new_holder_of_a_silent_member_does_not_end_an_outage),
        rig_test(the_return_of_its_host_does_not_end_the_outage_of_a_holder),
        BOTH_KINDS(a_failed_standby_is_a_warning_until_it_is_restarted),
        BOTH_KINDS(a_service_that_its_unit_restarts_after_90_s_stays_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
