/* The handlers of `raftctl once`. */
#include "../call/desk.h"
#include "core/native/lock.h"
#include "core/native/request.h"
#include "core/state/runs.h"

#define DAY UINT64_C(86400000)
#define NONE ((struct admin_request){0})
#define RUN(...)                                                                                   \
    ((struct admin_request){                                                                       \
        .job_run = {.period_ms = DAY, .timer_fired_ms = 100 * DAY, .id = __VA_ARGS__}})

static struct client c;

static const struct state *state_now(void)
{
    return state_at(desk.rig, desk.id);
}

static struct client *ask(enum native_op op, struct admin_request request)
{
    desk_native(&c, desk.socket, op, "job", NULL, request, 0);
    return &c;
}

static struct state_kv holder(void)
{
    struct blob *name = blob_copy("job", 3);
    const struct state_kv kv = lock_holder(state_now(), name);

    blob_unref(name);
    return kv;
}

static struct admin_request fenced(struct admin_request request)
{
    request.has_fence = true;
    request.fence = holder().create_revision;
    return request;
}

static void acquire(void)
{
    desk_native(&c, desk.port, NATIVE_LOCK, "job", "db1", (struct admin_request){.ttl_ms = DAY}, 0);
    (void)desk_answer(&c);
}

static void release(void)
{
    desk_native(&c, desk.port, NATIVE_REVOKE, NULL, NULL,
                (struct admin_request){.lease = holder().lease}, 0);
    (void)desk_answer(&c);
}

static void begin_first_run(void **state)
{
    desk_open(state, 3, 2);
    acquire();
    assert_has(desk_answer(ask(NATIVE_BEGIN_RUN, RUN(1))), "\"due\",\"held\":true");
    assert_int_equal(desk_failure(ask(NATIVE_LAST_RUN, NONE)), -RD_ENOT_FOUND);
    assert_has(desk_answer(ask(NATIVE_BEGIN_RUN, fenced(RUN(1)))), "\"due\"");
}

static void expect(const char *shown, const char *plain, const char *with_retry)
{
    assert_has(desk_answer(ask(NATIVE_LAST_RUN, NONE)), shown);
    assert_has(desk_answer(ask(NATIVE_BEGIN_RUN, RUN(9))), plain);
    assert_has(desk_answer(ask(NATIVE_BEGIN_RUN, RUN(9, .retry = true))), with_retry);
}

static void the_outcome_decides_whether_a_run_counts(void **state)
{
    begin_first_run(state);
    expect("\"running\",\"last_success_ms\":null,\"failures\":0,\"status\":null", "done", "wait");
    release();
    expect("\"died\"", "done", "due");
    (void)desk_answer(ask(NATIVE_END_RUN, RUN(1, .exit_status = 126, .not_started = true)));
    expect("\"not_started\"", "due", "due");
    (void)desk_answer(ask(NATIVE_END_RUN, RUN(1, .exit_status = 3, .elapsed_ms = 70)));
    expect("\"failed\",\"last_success_ms\":null,\"failures\":1,\"status\":3,\"took_ms\":70", "done",
           "due");
    acquire();
    assert_has(desk_answer(ask(NATIVE_BEGIN_RUN, fenced(RUN(1, .retry = true)))), "done");
    assert_has(desk_answer(ask(NATIVE_BEGIN_RUN, fenced(RUN(2, .retry = true)))), "due");
    assert_int_equal(desk_failure(ask(NATIVE_END_RUN, RUN(1))), -RD_ESTALE_FENCE);
    (void)desk_answer(ask(NATIVE_END_RUN, RUN(2)));
    expect("\"succeeded\"", "done", "done");
}

static void a_client_that_missed_the_answer_is_still_the_runner(void **state)
{
    begin_first_run(state);
    const struct admin_request first = fenced(RUN(1));
    assert_has(desk_answer(ask(NATIVE_BEGIN_RUN, first)), "due");
    release();
    acquire();
    assert_int_equal(desk_failure(ask(NATIVE_BEGIN_RUN, first)), -RD_ESTALE_FENCE);
    assert_has(desk_answer(ask(NATIVE_BEGIN_RUN, fenced(RUN(2)))), "done");
    assert_has(desk_answer(ask(NATIVE_BEGIN_RUN, fenced(RUN(1)))), "due");
    expect("\"running\"", "done", "wait");
}

static void the_last_success_outlasts_later_runs(void **state)
{
    struct admin_request next = RUN(2, .retry = true);

    begin_first_run(state);
    (void)desk_answer(ask(NATIVE_END_RUN, RUN(1, .elapsed_ms = 70)));
    next.job_run.timer_fired_ms += DAY;
    for (int i = 0; i < 2; i++) { /* a repeated request is no failure */
        release();
        acquire();
        assert_has(desk_answer(ask(NATIVE_BEGIN_RUN, fenced(next))), "due");
    }
    assert_has(desk_answer(ask(NATIVE_LAST_RUN, NONE)), "8640000070,\"failures\":0");
    release();
    acquire();
    next.job_run.id = 3;
    assert_has(desk_answer(ask(NATIVE_BEGIN_RUN, fenced(next))), "due");
    assert_has(desk_answer(ask(NATIVE_LAST_RUN, NONE)),
               "\"running\",\"last_success_ms\":8640000070,\"failures\":1");
    next.job_run.not_started = true;
    (void)desk_answer(ask(NATIVE_END_RUN, next));
    assert_has(desk_answer(ask(NATIVE_LAST_RUN, NONE)), "8640000070,\"failures\":2");
    next.job_run.not_started = false;
    (void)desk_answer(ask(NATIVE_END_RUN, next));
    assert_has(desk_answer(ask(NATIVE_LAST_RUN, NONE)), "8726400000,\"failures\":0");
}

static void report_missing_command(uint64_t id, uint64_t day)
{
    struct admin_request request = RUN(id, .exit_status = 127, .not_started = true);

    request.job_run.timer_fired_ms = day * DAY;
    desk_native(&c, desk.socket, NATIVE_BEGIN_RUN, "job", "db2", request, 0);
    (void)desk_answer(&c);
}

static void a_wrong_clock_without_the_command_does_not_hold_back_the_others(void **state)
{
    begin_first_run(state);
    (void)desk_answer(ask(NATIVE_END_RUN, RUN(1)));
    release();
    for (uint64_t day = 1; day < 4; day++) {
        report_missing_command(day + 1, 500 + day);
        report_missing_command(day + 5, day);
    }
    expect("\"succeeded\"", "done", "done");
}

static void a_missing_command_fails_only_a_run_that_is_due(void **state)
{
    begin_first_run(state);
    report_missing_command(2, 101);
    expect("\"running\"", "done", "wait");
    (void)desk_answer(ask(NATIVE_END_RUN, RUN(1, .elapsed_ms = 70)));
    release();
    report_missing_command(3, 100);
    expect("\"succeeded\"", "done", "done");
    for (int i = 0; i < 2; i++) { /* a repeated request is no failure */
        report_missing_command(4, 101);
    }
    expect("\"not_started\",\"last_success_ms\":8640000070,\"failures\":1,\"status\":127", "done",
           "done");
    struct admin_request other = RUN(5);
    other.job_run.timer_fired_ms += DAY;
    assert_has(desk_answer(ask(NATIVE_BEGIN_RUN, other)), "\"verdict\":\"due\"");
}

static void of_two_requests_at_once_only_one_begins(void **state)
{
    struct client other;

    desk_open(state, 3, 2);
    acquire();
    desk_native(&other, desk.socket, NATIVE_BEGIN_RUN, "job", NULL, fenced(RUN(1)), 0);
    assert_has(desk_answer(ask(NATIVE_BEGIN_RUN, fenced(RUN(2)))), "done");
    assert_has(desk_answer(&other), "due");
}

static void a_request_has_a_length_or_a_month(void **state)
{
    struct admin_request request = RUN(1, .monthly = true);

    (void)state;
    assert_has(native_check_job_run(&request), "every_ms");
    request.job_run.period_ms = 0;
    request.key = blob_copy("job", 3);
    assert_null(native_check_job_run(&request));
    request.job_run.zone.earlier_offset_s = -27 * 3600;
    assert_has(native_check_job_run(&request), "time zone");
    request.job_run.monthly = false;
    assert_has(native_check_job_run(&request), "every_ms");
    blob_unref(request.key);
}

static void a_wrong_clock_is_noted_once(void **state)
{
    struct admin_request past = RUN(2);

    begin_first_run(state);
    const uint64_t revision = state_revision(state_now());
    for (past.job_run.timer_fired_ms = DAY; past.job_run.timer_fired_ms < DAY + 3;
         past.job_run.timer_fired_ms++) {
        assert_has(desk_answer(ask(NATIVE_BEGIN_RUN, past)), "other_clock");
    }
    expect("\"running\"", "done", "wait");
    assert_int_equal(state_revision(state_now()), revision + 1);
    past.job_run.timer_fired_ms += DAY;
    assert_has(desk_answer(ask(NATIVE_BEGIN_RUN, past)), "due");
}

static void the_record_is_hidden_and_can_be_forgotten(void **state)
{
    begin_first_run(state);
    assert_int_equal(desk_failure(ask(NATIVE_FORGET_RUN, NONE)), -RD_ECONFLICT);
    release();
    assert_int_equal(state_key_count(state_now()), 0);
    desk_native(&c, desk.socket, NATIVE_LAST_RUN, NULL, NULL, NONE, 0);
    assert_has(desk_answer(&c), "{\"runs\":[{\"name\":\"job\",\"host\":\"db1\",\"member\":2,");
    (void)desk_answer(ask(NATIVE_FORGET_RUN, NONE));
    assert_has(desk_answer(ask(NATIVE_BEGIN_RUN, RUN(2))), "due");
    assert_int_equal(state_bytes(state_now()), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        desk_test(the_outcome_decides_whether_a_run_counts),
        desk_test(a_client_that_missed_the_answer_is_still_the_runner),
        desk_test(the_last_success_outlasts_later_runs),
        desk_test(a_wrong_clock_without_the_command_does_not_hold_back_the_others),
        desk_test(a_missing_command_fails_only_a_run_that_is_due),
        desk_test(of_two_requests_at_once_only_one_begins),
        cmocka_unit_test(a_request_has_a_length_or_a_month),
        desk_test(a_wrong_clock_is_noted_once),
        desk_test(the_record_is_hidden_and_can_be_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
