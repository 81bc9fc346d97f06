/* The transition table of a service's record, and the exchange of records between members. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/health/services.h"

enum { SECOND = 1000, MINUTE = 60 * SECOND, POLL_MS = 500 };

static struct service_record record;
static struct service_status *const status = &record.status;
static struct service_observation present;
static service_time now;

static void run(uint64_t duration_ms)
{
    for (uint64_t passed = 0; passed < duration_ms; passed += POLL_MS) {
        now += POLL_MS;
        present.running_ms += POLL_MS;
        service_observe(&record, &present, now);
    }
}

/* Begins a phase with a new instance on the member 1, or without an instance. */
static void begin(enum service_phase phase, uint64_t duration_ms)
{
    present = (struct service_observation){
        .phase = phase, .member = phase > SERVICE_PHASE_MISSING, .has_health_check = true};
    run(duration_ms);
}

static void pass_check(uint64_t duration_ms)
{
    present.phase = SERVICE_PHASE_RUNS;
    run(duration_ms);
}

static void end(enum service_end_kind how)
{
    service_record_end(status, &(struct service_end){.kind = how, .member = 1}, now);
}

static void start_in(uint64_t startup_ms)
{
    record = (struct service_record){.status = service_new(1, now)};
    begin(SERVICE_PHASE_STARTS, startup_ms);
    assert_int_equal(status->state, SERVICE_STARTING);
    pass_check(MINUTE);
    assert_int_equal(status->state, SERVICE_UP);
}

static void assert_critical_after(uint64_t duration_ms)
{
    run(duration_ms - SECOND);
    assert_false(service_is_critically_down(status, now));
    run(2 * SECOND);
    assert_true(service_is_critically_down(status, now));
}

static void a_failure_counts_however_late_it_is_reported(void **)
{
    start_in(SECOND);
    begin(SERVICE_PHASE_STARTS, 8 * SECOND);
    service_record_end(status, &(struct service_end){.age_ms = 8 * SECOND}, now);
    assert_critical_after(2 * SECOND);
}

static void an_end_is_counted_once(void **)
{
    start_in(SECOND);
    begin(SERVICE_PHASE_STARTS, 0);
    for (uint64_t age_ms = 50; age_ms < 5 * SECOND; age_ms += POLL_MS) {
        service_record_end(status, &(struct service_end){.age_ms = age_ms - age_ms % 100 / 2}, now);
        run(POLL_MS);
    }
    assert_int_equal(status->failures, 1);
}

static void a_failure_before_the_present_run_is_over(void **)
{
    start_in(SECOND);
    service_record_end(status, &(struct service_end){.age_ms = 2 * MINUTE}, now);
    assert_int_equal(status->state, SERVICE_UP);
}

static void a_slower_clock_does_not_revive_a_failure(void **)
{
    start_in(SECOND);
    end(SERVICE_END_FAILED);
    begin(SERVICE_PHASE_RUNS, 5 * MINUTE);
    service_record_end(status, &(struct service_end){.age_ms = 5 * MINUTE - SECOND}, now);
    assert_int_equal(status->state, SERVICE_UP);
}

/* The member that reports the age has a clock that is 10 % slow, and this one is 10 % fast. */
static void a_slower_clock_does_not_turn_one_stop_into_a_restart_loop(void **)
{
    start_in(SECOND);
    begin(SERVICE_PHASE_GONE, 0);
    for (uint64_t passed_ms = 0; passed_ms < 5 * MINUTE; passed_ms += POLL_MS) {
        const struct service_end stop = {
            .kind = SERVICE_END_STOPPED, .member = 1, .age_ms = passed_ms * 9 / 11};

        service_record_end(status, &stop, now);
        run(POLL_MS);
    }
    assert_int_equal(status->failures, 0);
    assert_int_equal(status->state, SERVICE_STOPPED);
}

static void an_ordered_move_has_the_whole_allowance(void **)
{
    start_in(SECOND);
    end(SERVICE_END_ORDERED);
    begin(SERVICE_PHASE_STARTS, 5 * MINUTE);
    assert_false(service_is_critically_down(status, now));
}

static void a_restart_in_place_has_the_whole_allowance(void **)
{
    start_in(SECOND);
    present.phase = SERVICE_PHASE_STARTS;
    present.start_timeout_ms = 30 * SECOND;
    assert_critical_after(41 * SECOND);
}

static void an_own_move_has_10_s_or_twice_the_start_up_time(void **)
{
    start_in(SECOND);
    service_record_auto_move(status, now);
    begin(SERVICE_PHASE_STARTS, 0);
    assert_critical_after(10 * SECOND);

    start_in(20 * SECOND);
    begin(SERVICE_PHASE_STOPS, 30 * SECOND);
    end(SERVICE_END_OWN_MOVE);
    begin(SERVICE_PHASE_STARTS, 0);
    assert_critical_after(40 * SECOND);
    assert_in_range(service_ms_since_event(status, SERVICE_WENT_DOWN, now), 70 * SECOND,
                    72 * SECOND);
}

/* In any other cluster, the missing service is a critical problem, which a mere start does not
 * end. */
static void a_late_first_start_keeps_its_allowance_in_a_new_cluster(void **)
{
    for (int is_new = 0; is_new < 2; is_new++) {
        record = (struct service_record){.status = service_new(1, now)};
        begin(SERVICE_PHASE_MISSING, 0);
        present.is_new_cluster = is_new;
        run(MINUTE);
        assert_true(service_is_critically_down(status, now));
        begin(SERVICE_PHASE_STARTS, SECOND);
        service_record_auto_move(status, now);
        run(30 * SECOND);
        assert_int_equal(service_is_critically_down(status, now), !is_new);
    }
}

/* Each start would otherwise get a new allowance, and each wait would count as a stop. */
static void a_restart_loop_is_down_whatever_the_status_and_the_wait(void **)
{
    static const uint64_t waits_ms[] = {SECOND, 90 * SECOND, 40 * MINUTE};

    for (enum service_end_kind how = SERVICE_END_FAILED; how <= SERVICE_END_STOPPED; how++) {
        for (size_t i = 0; i < sizeof waits_ms / sizeof *waits_ms; i++) {
            start_in(SECOND);
            for (int starts = 0; starts < 9; starts++) {
                end(how);
                begin(SERVICE_PHASE_UNKNOWN, waits_ms[i]);
                assert_true(starts < 6 || service_is_critically_down(status, now));
                begin(SERVICE_PHASE_STARTS, 3 * SECOND);
                assert_true(starts < 6 || service_is_critically_down(status, now));
            }
        }
    }
}

static void an_operator_can_stop_a_restart_loop(void **)
{
    start_in(SECOND);
    for (int starts = 0; starts < 5; starts++) {
        end(SERVICE_END_FAILED);
        begin(SERVICE_PHASE_STARTS, 3 * SECOND);
    }
    end(SERVICE_END_STOPPED);
    begin(SERVICE_PHASE_GONE, 6 * SECOND);
    assert_int_equal(status->state, SERVICE_STOPPED);
}

/* Each standby is stopped just after it has taken over. The end of a sidecar looks like a crash. */
static void a_stop_of_one_host_after_the_other_is_no_restart_loop(void **)
{
    static const enum service_end_kind endings[] = {SERVICE_END_STOPPED, SERVICE_END_FAILED};

    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        start_in(SECOND);
        for (uint32_t id = 1; id <= 5; id++) {
            service_record_end(status, &(struct service_end){endings[i], id, .host_count = 5}, now);
            begin(SERVICE_PHASE_STARTS, POLL_MS);
        }
        begin(SERVICE_PHASE_GONE, 6 * SECOND);
        assert_int_equal(status->state, SERVICE_STOPPED);
    }
}

static void a_stop_ends_the_series_of_failures(void **)
{
    start_in(SECOND);
    for (int starts = 0; starts < 2; starts++) {
        end(SERVICE_END_FAILED);
        begin(SERVICE_PHASE_RUNS, SECOND);
    }
    end(SERVICE_END_STOPPED);
    begin(SERVICE_PHASE_RUNS, SECOND);
    assert_int_equal(status->state, SERVICE_UP);
}

/* The instance may have ended in that time, so the time must not count as its proof. */
static void a_time_without_a_leader_interrupts_the_proof(void **)
{
    start_in(SECOND);
    for (int starts = 0; starts < 2; starts++) {
        end(SERVICE_END_FAILED);
        begin(SERVICE_PHASE_RUNS, SECOND);
    }
    assert_int_equal(status->state, SERVICE_PROVING);
    now += 20 * SECOND;
    service_mark_unconfirmed(status, 20 * SECOND, now);
    assert_true(service_is_critically_down(status, now));
    assert_true(status->lost_quorum);
}

/* ---- The exchange ---- */

static struct service_table table_with(enum service_state state, uint64_t term, service_time at)
{
    struct service_table t = {};
    struct service_record *r = services_add(&t, 1, at);

    r->status.state = state;
    r->status.at[SERVICE_WENT_DOWN] = at - MINUTE;
    services_end_poll(&t, term, false, at);
    t.history_began_at = at - MINUTE;
    return t;
}

static void ages_survive_the_way_to_another_clock(void **)
{
    struct service_table leader = table_with(SERVICE_DOWN, 3, 100 * MINUTE), follower = {};
    struct blob *sent = services_export_blob(&leader, 101 * MINUTE);

    services_adopt_from_leader(&follower, sent, SECOND);
    const struct service_status *s = &services_find_by_key(&follower, 1)->status;
    assert_int_equal(service_ms_since_event(s, SERVICE_WENT_DOWN, SECOND), 2 * MINUTE);
    assert_true(s->at[SERVICE_COUNTS] == SERVICE_NEVER);
    blob_unref(sent);
    services_done(&leader);
    services_done(&follower);
}

static enum service_state inherited(service_time polled_at, service_time sent_at)
{
    struct service_table leader = table_with(SERVICE_UP, 3, 10 * SECOND),
                         follower = table_with(SERVICE_DOWN, 3, polled_at);
    struct blob *sent = services_export_blob(&follower, sent_at);

    services_end_poll(&leader, 4, true, 20 * SECOND);
    services_adopt_from_follower(&leader, sent, 4, sent_at);
    const enum service_state state = services_find_by_key(&leader, 1)->status.state;
    blob_unref(sent);
    services_done(&leader);
    services_done(&follower);
    return state;
}

static void a_new_leader_inherits_only_a_more_recent_table(void **)
{
    assert_int_equal(inherited(15 * SECOND, 21 * SECOND), SERVICE_DOWN);
    assert_int_equal(inherited(5 * SECOND, 21 * SECOND), SERVICE_UP);
    assert_int_equal(inherited(15 * SECOND, 30 * SECOND), SERVICE_UP);
}

/* The leader was restarted, and has polled once. The follower has run through the whole outage. */
static void a_table_that_has_just_begun_loses_to_an_older_one(void **)
{
    struct service_table leader = table_with(SERVICE_UP, 3, 10 * SECOND),
                         follower = table_with(SERVICE_DOWN, 3, 5 * SECOND);

    leader.history_began_at = leader.polled_at;
    struct blob *report = services_export_blob(&leader, 11 * SECOND);
    services_adopt_from_leader(&follower, report, 11 * SECOND);
    assert_int_equal(services_find_by_key(&follower, 1)->status.state, SERVICE_DOWN);

    struct blob *row = services_export_blob(&follower, 11 * SECOND);
    services_adopt_from_follower(&leader, row, 4, 11 * SECOND);
    assert_int_equal(services_find_by_key(&leader, 1)->status.state, SERVICE_DOWN);
    blob_unref(report);
    blob_unref(row);
    services_done(&leader);
    services_done(&follower);
}

/* The follower has polled under the restarted leader before its first report to that leader. */
static void a_follower_that_has_polled_in_the_new_term_still_passes_its_table_on(void **)
{
    struct service_table leader = table_with(SERVICE_UP, 4, 10 * SECOND),
                         follower = table_with(SERVICE_DOWN, 4, 10 * SECOND);

    leader.history_began_at = leader.polled_at;
    assert_true(services_may_help_new_leader(&follower, 4, 11 * SECOND));
    assert_false(services_may_help_new_leader(&follower, 4, MINUTE));

    struct blob *row = services_export_blob(&follower, 11 * SECOND);
    services_adopt_from_follower(&leader, row, 4, 11 * SECOND);
    assert_int_equal(services_find_by_key(&leader, 1)->status.state, SERVICE_DOWN);
    blob_unref(row);
    services_done(&leader);
    services_done(&follower);
}

int main()
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_failure_counts_however_late_it_is_reported),
        cmocka_unit_test(an_end_is_counted_once),
        cmocka_unit_test(a_failure_before_the_present_run_is_over),
        cmocka_unit_test(a_slower_clock_does_not_revive_a_failure),
        cmocka_unit_test(a_slower_clock_does_not_turn_one_stop_into_a_restart_loop),
        cmocka_unit_test(an_ordered_move_has_the_whole_allowance),
        cmocka_unit_test(a_restart_in_place_has_the_whole_allowance),
        cmocka_unit_test(an_own_move_has_10_s_or_twice_the_start_up_time),
        cmocka_unit_test(a_late_first_start_keeps_its_allowance_in_a_new_cluster),
        cmocka_unit_test(a_restart_loop_is_down_whatever_the_status_and_the_wait),
        cmocka_unit_test(an_operator_can_stop_a_restart_loop),
        cmocka_unit_test(a_stop_of_one_host_after_the_other_is_no_restart_loop),
        cmocka_unit_test(a_stop_ends_the_series_of_failures),
        cmocka_unit_test(a_time_without_a_leader_interrupts_the_proof),
        cmocka_unit_test(ages_survive_the_way_to_another_clock),
        cmocka_unit_test(a_new_leader_inherits_only_a_more_recent_table),
        cmocka_unit_test(a_table_that_has_just_begun_loses_to_an_older_one),
        cmocka_unit_test(a_follower_that_has_polled_in_the_new_term_still_passes_its_table_on),
    };

    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
