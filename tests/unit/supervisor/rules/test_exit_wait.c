/* exit_wait.h: what happens to the processes that are left after an exit with 0. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "supervisor/rules/exit_wait.h"

enum { EXIT_AT = 1000000, HOUR_MS = 3600000 };
enum processes { NONE, IN_SESSION, DETACHED };

static struct exit_wait w;
static uint64_t grace_ms;

static void begin(bool is_job)
{
    w = exit_wait_begin(is_job, EXIT_AT);
    grace_ms = 2000;
}

static enum exit_wait_decision step(uint64_t ms, enum processes left, uint64_t activity)
{
    const struct exit_wait_sample sample = {
        .has_processes = left != NONE, .has_detached = left == DETACHED, .activity = activity};

    return exit_wait_step(&w, &sample, grace_ms, EXIT_AT + ms);
}

static void nothing_left_means_no_wait(void **state)
{
    (void)state;
    for (int is_job = 0; is_job < 2; is_job++) {
        begin(is_job);
        assert_int_equal(step(0, NONE, 0), EXIT_WAIT_FINISHED);
    }
}

static void detached_processes_may_work_for_any_time(void **state)
{
    (void)state;
    begin(true);
    for (uint64_t ms = 0; ms < HOUR_MS; ms += 250) {
        assert_int_equal(step(ms, DETACHED, ms / 10000), EXIT_WAIT_CONTINUE);
    }
    assert_int_equal(step(HOUR_MS, NONE, 0), EXIT_WAIT_FINISHED);
}

static void idle_detached_processes_are_stopped(void **state)
{
    (void)state;
    begin(true);
    assert_int_equal(step(0, DETACHED, 1), EXIT_WAIT_CONTINUE);
    assert_int_equal(step(4000, DETACHED, 2), EXIT_WAIT_CONTINUE);
    assert_int_equal(step(13999, DETACHED, 2), EXIT_WAIT_CONTINUE);
    assert_int_equal(step(14000, DETACHED, 2), EXIT_WAIT_TERMINATE);
    assert_int_equal(step(15999, DETACHED, 3), EXIT_WAIT_CONTINUE); /* work adds no grace */
    assert_int_equal(step(16000, DETACHED, 4), EXIT_WAIT_KILL);
    assert_int_equal(step(16005, NONE, 0), EXIT_WAIT_FINISHED);
}

static void a_long_grace_period_has_one_sigterm(void **state)
{
    (void)state;
    begin(true);
    grace_ms = 60000;
    assert_int_equal(step(10000, DETACHED, 0), EXIT_WAIT_TERMINATE);
    assert_int_equal(step(69999, DETACHED, 0), EXIT_WAIT_CONTINUE);
    assert_int_equal(step(70000, DETACHED, 0), EXIT_WAIT_KILL);
    assert_int_equal(step(70001, DETACHED, 0), EXIT_WAIT_CONTINUE);
}

/* As in (sleep 1h; upload) & */
static void the_session_may_be_idle_for_any_time(void **state)
{
    (void)state;
    begin(true);
    assert_int_equal(step(0, IN_SESSION, 1), EXIT_WAIT_CONTINUE);
    assert_int_equal(step(HOUR_MS, IN_SESSION, 1), EXIT_WAIT_CONTINUE);
}

/* The end of a helper closes a pipe, whose reader then starts a mailer. */
static void a_later_detached_process_gets_its_own_time(void **state)
{
    (void)state;
    begin(true);
    assert_int_equal(step(10000, DETACHED, 0), EXIT_WAIT_TERMINATE);
    assert_int_equal(step(12000, IN_SESSION, 1), EXIT_WAIT_KILL);
    assert_int_equal(step(30000, DETACHED, 2), EXIT_WAIT_CONTINUE);
    assert_int_equal(step(39999, DETACHED, 2), EXIT_WAIT_CONTINUE);
    assert_int_equal(step(40000, DETACHED, 2), EXIT_WAIT_TERMINATE);
}

static void the_processes_of_a_service_get_two_seconds(void **state)
{
    (void)state;
    for (enum processes left = IN_SESSION; left <= DETACHED; left++) {
        begin(false);
        assert_int_equal(step(1999, left, 1), EXIT_WAIT_CONTINUE);
        assert_int_equal(step(2000, left, 2), EXIT_WAIT_FAILED);
    }
    begin(false);
    assert_int_equal(step(0, IN_SESSION, 1), EXIT_WAIT_CONTINUE);
    assert_int_equal(step(2100, NONE, 0), EXIT_WAIT_FINISHED);
}

static void polls_become_rarer_up_to_a_limit(void **state)
{
    (void)state;
    begin(true);
    assert_int_equal(exit_wait_next_step_at(&w, EXIT_AT), EXIT_AT + 5);
    assert_int_equal(exit_wait_next_step_at(&w, EXIT_AT + HOUR_MS), EXIT_AT + HOUR_MS + 250);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_left_means_no_wait),
        cmocka_unit_test(detached_processes_may_work_for_any_time),
        cmocka_unit_test(idle_detached_processes_are_stopped),
        cmocka_unit_test(a_long_grace_period_has_one_sigterm),
        cmocka_unit_test(the_session_may_be_idle_for_any_time),
        cmocka_unit_test(a_later_detached_process_gets_its_own_time),
        cmocka_unit_test(the_processes_of_a_service_get_two_seconds),
        cmocka_unit_test(polls_become_rarer_up_to_a_limit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
