/* When a program is checked, and what the results mean. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/mono.h"
#include "supervisor/rules/check_plan.h"

enum { BEGAN = 5000 };

static struct check_plan plan;
static uint64_t now;

static void begin(const struct check_rules *rules)
{
    now = BEGAN;
    check_plan_init(&plan, rules, now);
}

/* Runs the next check. 'y': it passes; 'n': it fails at once; 'h': it hangs. */
static enum check_plan_status check(char result)
{
    uint64_t at = check_plan_next_at(&plan);

    now = mono_later(at, now);
    uint64_t limit = check_plan_begin_check(&plan, now);
    now = result == 'h' ? limit : now;
    return check_plan_record_result(&plan, result == 'y');
}

static void only_failures_in_a_row_count(void **state)
{
    (void)state;
    begin(&check_rules_default);
    for (const char *result = "ynnynhynh"; *result; result++) {
        assert_int_equal(check(*result), *result == 'y' ? CHECK_GOOD : CHECK_SUSPECT);
    }
    assert_int_equal(check('n'), CHECK_FAILED);
}

static void the_defaults_find_a_frozen_program_within_8_s(void **state)
{
    (void)state;
    begin(&check_rules_default);
    assert_int_equal(check('y'), CHECK_GOOD);
    uint64_t frozen_at = now;
    while (check('h') != CHECK_FAILED) {
    }
    assert_int_equal(now - frozen_at, 8000);
}

static void failures_count_after_the_start_period(void **state)
{
    int count = 0;

    (void)state;
    begin(&check_rules_default);
    while (check('n') == CHECK_STILL_STARTING) {
        count++;
    }
    assert_in_range(count, 30, 60);
    assert_in_range(now - BEGAN, 60000, 62000);
    uint64_t first = now;
    assert_int_equal(check('n'), CHECK_SUSPECT);
    assert_int_equal(check('n'), CHECK_FAILED);
    assert_int_equal(now - first, 4000);
}

static void a_check_that_began_in_the_start_period_does_not_count(void **state)
{
    (void)state;
    begin(&(struct check_rules){
        .interval_ms = 50, .timeout_ms = 900, .start_period_ms = 100, .failure_threshold = 1});
    assert_int_equal(check('h'), CHECK_STILL_STARTING);
    assert_int_equal(check('h'), CHECK_FAILED);
}

static void without_a_start_period_the_first_check_waits_an_interval(void **state)
{
    (void)state;
    begin(&(struct check_rules){.interval_ms = 700, .timeout_ms = 100, .failure_threshold = 1});
    assert_int_equal(check('n'), CHECK_FAILED);
    assert_int_equal(now - BEGAN, 700);
}

static void the_first_success_is_noticed_early(void **state)
{
    (void)state;
    for (uint64_t ready_ms = 0; ready_ms < 20000; ready_ms += 7) {
        begin(&check_rules_default);
        while (check_plan_next_at(&plan) < BEGAN + ready_ms) {
            assert_int_equal(check('n'), CHECK_STILL_STARTING);
        }
        assert_int_equal(check('y'), CHECK_GOOD);
        assert_true(now - BEGAN <= ready_ms + 10 + (ready_ms < 8000 ? ready_ms / 4 : 2000));
        assert_int_equal(check_plan_next_at(&plan), now + 2000);
    }
}

static void the_time_of_failing_begins_between_the_last_success_and_the_first_failure(void **state)
{
    (void)state;
    for (uint64_t interval_ms = 200; interval_ms <= 6000; interval_ms *= 30) {
        begin(&(struct check_rules){
            .interval_ms = interval_ms, .timeout_ms = 100, .failure_threshold = 3});
        assert_int_equal(check('n'), CHECK_SUSPECT);
        assert_int_equal(check('y'), CHECK_GOOD);
        assert_int_equal(check_plan_failing_ms(&plan, now), 0);
        while (check('n') != CHECK_FAILED) {
        }
        assert_int_equal(check_plan_failing_ms(&plan, now), 5 * interval_ms / 2);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_failures_in_a_row_count),
        cmocka_unit_test(the_defaults_find_a_frozen_program_within_8_s),
        cmocka_unit_test(failures_count_after_the_start_period),
        cmocka_unit_test(a_check_that_began_in_the_start_period_does_not_count),
        cmocka_unit_test(without_a_start_period_the_first_check_waits_an_interval),
        cmocka_unit_test(the_time_of_failing_begins_between_the_last_success_and_the_first_failure),
        cmocka_unit_test(the_first_success_is_noticed_early),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
