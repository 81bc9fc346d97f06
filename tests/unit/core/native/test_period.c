/* The rule for the periods of `raftctl once`. */
#include <time.h>

#include "../../../lib/scale.h"
#include "../call/desk.h"
#include "base/minmax.h"
#include "core/native/period.h"

#define SECOND UINT64_C(1000)
#define MINUTE (60 * SECOND)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)
#define MONTH 0
#define MONDAY (20458 * DAY) /* 5 January 2026 */

enum { SEEDS = 3000, PERIODS = 60, HOSTS = 3 };

static struct job_run_times last;
static bool has_run;
static uint64_t seed;

static void begin(uint64_t number)
{
    has_run = false;
    seed = number;
}

static uint64_t below(uint64_t limit)
{
    seed = seed * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (seed >> 20U) % limit;
}

/* As raftd does it. `again`: the last run does not count. */
static bool call(uint64_t every, uint64_t time, bool again)
{
    struct job_run_times next;
    const enum period_decision v = period_evaluate(has_run ? &last : NULL, every, time, &next);
    const bool runs = v == PERIOD_DUE || (v == PERIOD_DUE_AGAIN && again);

    if (runs || v == PERIOD_OTHER_CLOCK) {
        last = next;
        has_run = true;
    }
    return runs;
}

static bool runs(uint64_t every, uint64_t time)
{
    return call(every, time, false);
}

static uint64_t any_period(void)
{
    static const uint64_t usual[] = {SECOND, 7 * SECOND, 21 * SECOND, MINUTE,  2 * MINUTE,
                                     HOUR,   7 * HOUR,   DAY,         2 * DAY, 7 * DAY};

    return below(4) ? usual[below(sizeof usual / sizeof *usual)] : SECOND + below(7 * DAY);
}

static uint64_t slack_of(uint64_t every)
{
    return min_u64(every / 4, 30 * SECOND);
}

/* Mostly near a boundary, or near the beginning of its slack. */
static uint64_t any_timer(uint64_t every)
{
    const uint64_t start = every % (7 * DAY) ? MONDAY / every * every : MONDAY;

    if (below(5) == 0) {
        return start;
    }
    return start + (below(4) ? below(6 * slack_of(every)) - 4 * slack_of(every) : below(every));
}

/* Timers at a boundary may vary twice as much as others. */
static uint64_t around(uint64_t time, uint64_t every)
{
    const uint64_t most = time % every ? slack_of(every) / 2 : slack_of(every) - 1;

    return time - most + (below(2) ? below(2 * most + 1) : below(2) * 2 * most);
}

/* Hosts are down, and in every second seed runs fail and are repeated. */
static void each_round_of_timers_has_one_run(void **state)
{
    (void)state;
    for (uint64_t number = 1; number <= scaled(SEEDS); number++) {
        begin(number);
        const uint64_t every = any_period(), first = any_timer(every);

        for (uint64_t i = 0; i < PERIODS; i++) {
            bool is_due = true, has_failed = false;

            for (uint64_t hosts = below(HOSTS + 1); hosts > 0; hosts--) {
                const bool ran = call(every, around(first + i * every, every), has_failed);

                if (ran != is_due) {
                    fail_msg("seed %d, period %d: ran %d", (int)number, (int)i, ran);
                }
                is_due = has_failed = ran && number % 2 && hosts > 1 && below(2);
            }
        }
    }
}

static void frequent_timers_run_once_in_each_period(void **state)
{
    (void)state;
    for (uint64_t number = 1; number <= scaled(SEEDS / 10); number++) {
        begin(number);
        const uint64_t every = any_period(), first = any_timer(every);
        uint64_t count = 0;

        for (uint64_t t = first; t < first + PERIODS * every; t += 1 + below(every / 8)) {
            count += runs(every, t);
        }
        assert_in_range(count, PERIODS, PERIODS + 2); /* the first and the last are parts */
    }
}

/* Each timer follows its own clock, so a host that is ahead comes first. */
static void clocks_may_be_several_short_periods_apart(void **state)
{
    (void)state;
    begin(0);
    for (uint64_t t = MONDAY; t < MONDAY + MINUTE; t += SECOND) {
        assert_true(runs(SECOND, t + 5 * SECOND));
        assert_false(call(SECOND, t, true));
    }
    for (uint64_t t = MONDAY + MINUTE; t < MONDAY + 2 * MINUTE; t += SECOND) {
        assert_int_equal(runs(SECOND, t), t >= MONDAY + MINUTE + 5 * SECOND);
    }
}

static void days_begin_at_midnight_and_weeks_on_monday(void **state)
{
    (void)state;
    for (uint64_t every = DAY; every <= 7 * DAY; every += 6 * DAY) {
        begin(0);
        assert_true(runs(every, MONDAY - 2 * MINUTE));
        assert_true(runs(every, MONDAY));
        assert_false(runs(every, MONDAY + every - MINUTE));
        assert_true(runs(every, MONDAY + every - SECOND));
        assert_false(runs(every, MONDAY + every + HOUR));
    }
}

static void a_new_period_length_applies_to_the_last_run(void **state)
{
    (void)state;
    begin(0);
    assert_true(runs(DAY, MONDAY + 3 * HOUR));
    assert_false(runs(HOUR, MONDAY + 3 * HOUR + 30 * MINUTE));
    assert_true(runs(HOUR, MONDAY + 4 * HOUR));
    assert_false(runs(DAY, MONDAY + 20 * HOUR));
    assert_false(runs(7 * DAY, MONDAY + 6 * DAY));
    assert_true(runs(DAY, MONDAY + 6 * DAY));
}

static void a_clock_in_the_past_does_not_repeat_a_run(void **state)
{
    (void)state;
    begin(0);
    assert_true(runs(DAY, MONDAY));
    assert_false(call(DAY, HOUR, true));
    assert_false(call(DAY, MONDAY - 365 * DAY, true));
    assert_false(call(DAY, MONDAY - 3 * DAY, true));
    assert_false(call(DAY, MONDAY - 3 * DAY + HOUR, true));
    assert_false(call(DAY, MONDAY - HOUR, true));
    assert_true(runs(DAY, MONDAY + DAY));
}

static void a_clock_in_the_future_blocks_one_period_at_most(void **state)
{
    (void)state;
    begin(0);
    assert_true(runs(DAY, MONDAY + 3650 * DAY));
    assert_false(runs(DAY, MONDAY + DAY));
    for (uint64_t day = 2; day < 4000; day++) {
        assert_true(runs(DAY, MONDAY + day * DAY));
        assert_false(runs(DAY, MONDAY + day * DAY + SECOND));
    }
}

static void a_clock_that_takes_over_does_not_run_again_at_its_next_boundary(void **state)
{
    (void)state;
    begin(0);
    assert_true(runs(DAY, MONDAY + 3650 * DAY));
    assert_false(runs(DAY, MONDAY + 23 * HOUR));
    assert_true(runs(DAY, MONDAY + DAY + 23 * HOUR));
    assert_false(runs(DAY, MONDAY + 2 * DAY));
    assert_true(runs(DAY, MONDAY + 2 * DAY + 23 * HOUR));
}

/* One clock stays wrong, and the hosts come in any order. Only the first jump is an extra run. */
static void a_wrong_clock_causes_one_extra_run(void **state)
{
    (void)state;
    for (uint64_t number = 1; number <= scaled(SEEDS); number++) {
        begin(number);
        const uint64_t every = any_period(), first = any_timer(every);
        const uint64_t apart = 3 * every + 2 * MINUTE + below(below(2) ? every : 3650 * DAY);
        const uint64_t wrong = below(2) ? first + apart : first - apart;

        for (uint64_t i = 0; i < PERIODS; i++) {
            const uint64_t place = below(HOSTS);
            unsigned count = 0;

            for (uint64_t host = 0; host < HOSTS; host++) {
                count += runs(every, around((host == place ? wrong : first) + i * every, every));
            }
            if (count != 1 && (i > 0 || count != 2)) {
                fail_msg("seed %d, period %d: %u runs", (int)number, (int)i, count);
            }
        }
    }
}

/* By the C library. Month 0 is January 1970. */
static uint64_t first_of(uint64_t month)
{
    return (uint64_t)timegm(&(struct tm){.tm_year = 70, .tm_mon = (int)month, .tm_mday = 1}) *
           SECOND;
}

static void months_follow_the_calendar(void **state)
{
    (void)state;
    for (uint64_t month = 0; month < scaled(10000); month++) {
        const uint64_t start = first_of(month), end = first_of(month + 1);

        for (uint64_t day = start; day < end; day += DAY) {
            begin(0);
            assert_true(runs(MONTH, day));
            assert_false(runs(MONTH, end - 30 * SECOND - 1));
            assert_true(runs(MONTH, end - 30 * SECOND));
        }
        assert_false(runs(MONTH, end + HOUR));
        assert_false(call(MONTH, end - HOUR, true));
        assert_true(call(MONTH, end + HOUR, true));
    }
}

static void each_round_of_monthly_timers_has_one_run(void **state)
{
    (void)state;
    for (uint64_t number = 1; number <= scaled(SEEDS); number++) {
        begin(number);
        const uint64_t shift = below(2) ? below(3 * MINUTE) : below(27 * DAY);

        for (uint64_t month = 680; month < 680 + PERIODS; month++) {
            const uint64_t hosts = below(HOSTS + 1);

            for (uint64_t host = 0; host < hosts; host++) {
                assert_int_equal(runs(MONTH, around(first_of(month) - 2 * MINUTE + shift, DAY)),
                                 host == 0);
            }
        }
    }
}

static void a_wrong_clock_does_not_take_a_monthly_job_from_a_working_host(void **state)
{
    (void)state;
    begin(0);
    for (uint64_t month = 680; month < 680 + PERIODS; month++) {
        for (uint64_t day = first_of(month); day < first_of(month + 1); day += DAY) {
            assert_int_equal(runs(MONTH, day), day == first_of(month));
            assert_false(call(MONTH, day - 400 * DAY, true));
        }
    }
}

static void a_monthly_job_returns_from_a_clock_in_the_future(void **state)
{
    (void)state;
    for (uint64_t month = 680; month < 692; month++) {
        begin(0);
        assert_true(runs(MONTH, first_of(month + 120)));
        assert_false(runs(MONTH, first_of(month)));
        assert_int_equal(runs(MONTH, first_of(month + 1)),
                         first_of(month + 1) - first_of(month) == 31 * DAY);
        for (uint64_t later = month + 2; later < month + 130; later++) {
            assert_true(runs(MONTH, first_of(later)));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_round_of_timers_has_one_run),
        cmocka_unit_test(frequent_timers_run_once_in_each_period),
        cmocka_unit_test(clocks_may_be_several_short_periods_apart),
        cmocka_unit_test(days_begin_at_midnight_and_weeks_on_monday),
        cmocka_unit_test(a_new_period_length_applies_to_the_last_run),
        cmocka_unit_test(a_clock_in_the_past_does_not_repeat_a_run),
        cmocka_unit_test(a_clock_in_the_future_blocks_one_period_at_most),
        cmocka_unit_test(a_clock_that_takes_over_does_not_run_again_at_its_next_boundary),
        cmocka_unit_test(a_wrong_clock_causes_one_extra_run),
        cmocka_unit_test(months_follow_the_calendar),
        cmocka_unit_test(each_round_of_monthly_timers_has_one_run),
        cmocka_unit_test(a_wrong_clock_does_not_take_a_monthly_job_from_a_working_host),
        cmocka_unit_test(a_monthly_job_returns_from_a_clock_in_the_future),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
