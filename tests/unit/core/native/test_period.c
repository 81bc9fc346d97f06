/* The rule for the periods of `raftctl once`. */
#include <stdlib.h>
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
static struct admin_zone zone; /* of the caller */
static bool has_run;
static uint64_t seed;

static void begin(uint64_t number)
{
    has_run = false;
    zone = (struct admin_zone){};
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
    const enum period_decision v =
        period_evaluate(has_run ? &last : NULL, every, zone, time, &next);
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

/* ---- Time zones ---- */

static const char *const zones[] = {
    "GMT0BST,M3.5.0/1,M10.5.0",         /* London */
    "EET-2EEST,M3.5.0/3,M10.5.0/4",     /* Helsinki */
    "EST5EDT,M3.2.0,M11.1.0",           /* New York */
    "NST3:30NDT,M3.2.0,M11.1.0",        /* St. John's */
    "CLT4CLST,M9.1.6/24,M4.1.6/24",     /* Santiago, where midnight moves */
    "LHST-10:30LHDT-11,M10.1.0,M4.1.0", /* Lord Howe */
    "NZST-12NZDT,M9.5.0,M4.1.0/3",      "IST-5:30", "UTC0"};

static void use_zone(const char *name)
{
    assert_int_equal(setenv("TZ", name, 1), 0);
    tzset();
}

static struct tm local_date(uint64_t time)
{
    struct tm date;

    assert_non_null(localtime_r(&(time_t){(time_t)(time / SECOND)}, &date));
    return date;
}

static uint64_t local_period(uint64_t every, uint64_t time)
{
    struct tm date = local_date(time);

    return every ? ((uint64_t)timegm(&date) * SECOND + (every % (7 * DAY) ? 0 : 3 * DAY)) / every
                 : (uint64_t)(date.tm_year * 12 + date.tm_mon);
}

/* Sets the caller's zone to that of `time`. Call it for ascending times. */
static void follow_zone(uint64_t time)
{
    const int32_t offset = (int32_t)local_date(time).tm_gmtoff;

    if (!zone.is_known) {
        zone = (struct admin_zone){.is_known = true, .offset_s = offset};
    } else if (offset != zone.offset_s) {
        while (local_date(time - MINUTE).tm_gmtoff == offset) {
            time -= MINUTE;
        }
        zone = (struct admin_zone){true, offset, zone.offset_s, time};
    }
}

static void frequent_timers_run_when_the_local_period_begins(void **state)
{
    static const uint64_t periods[] = {DAY, 2 * DAY, 7 * DAY, 30 * DAY, MONTH};

    (void)state;
    for (size_t z = 0; z < sizeof zones / sizeof *zones; z++) {
        use_zone(zones[z]);
        for (size_t p = 0; p < sizeof periods / sizeof *periods; p++) {
            uint64_t latest = 0;

            begin(0);
            for (uint64_t t = MONDAY; t < MONDAY + 365 * DAY; t += HOUR / 2) {
                const uint64_t period = local_period(periods[p], t);

                follow_zone(t);
                assert_int_equal(runs(periods[p], t), period > latest);
                latest = max_u64(latest, period);
            }
        }
    }
}

/* Each round of cron has one run, whether or not the record before it has a zone. */
static void check_year_of_cron(uint64_t every, int minute, bool forgets_zone)
{
    begin(0);
    for (int i = 0; i < (every ? 365 : 12); i++) {
        struct tm date = {.tm_year = 126,
                          .tm_mon = every ? 0 : i,
                          .tm_mday = every ? i + 1 : 1,
                          .tm_min = minute % 60,
                          .tm_hour = minute / 60,
                          .tm_isdst = -1};
        const uint64_t t = (uint64_t)mktime(&date) * SECOND;

        follow_zone(t);
        assert_true(runs(every, t));
        last.local_time_in_period = forgets_zone ? 0 : last.local_time_in_period;
        assert_false(runs(every, t + 5 * MINUTE));
    }
}

static void summer_time_skips_and_repeats_no_run(void **state)
{
    (void)state;
    for (size_t z = 0; z < sizeof zones / sizeof *zones; z++) {
        use_zone(zones[z]);
        for (int minute = 0; minute < 24 * 60; minute += 30) {
            for (int forgets_zone = 0; forgets_zone < 2; forgets_zone++) {
                check_year_of_cron(DAY, minute, forgets_zone);
                check_year_of_cron(MONTH, minute, forgets_zone);
            }
        }
    }
}

static bool runs_in(int32_t offset_h, uint64_t every, uint64_t time)
{
    zone = (struct admin_zone){.is_known = true, .offset_s = offset_h * 3600};
    return runs(every, time);
}

static bool runs_without_zone(uint64_t time)
{
    zone = (struct admin_zone){};
    return runs(DAY, time);
}

static void hosts_in_different_zones_run_each_date_once(void **state)
{
    (void)state;
    begin(0);
    for (uint64_t day = MONDAY; day < MONDAY + 9 * DAY; day += DAY) {
        const bool is_east_up = day / DAY % 3 != 0;

        assert_true(!is_east_up || runs_in(9, DAY, day - 9 * HOUR));
        assert_int_equal(runs_in(-5, DAY, day + 5 * HOUR), !is_east_up);
    }
}

static void shorter_periods_stay_in_utc(void **state)
{
    (void)state;
    begin(0);
    assert_true(runs_in(2, 12 * HOUR, MONDAY));
    assert_false(runs_in(2, 12 * HOUR, MONDAY + 11 * HOUR));
    assert_true(runs_in(2, 12 * HOUR, MONDAY + 12 * HOUR));
}

static void callers_with_and_without_a_zone_share_a_timer(void **state)
{
    (void)state;
    for (int32_t offset = -12; offset <= 14; offset++) {
        for (uint64_t first = MONDAY; first < MONDAY + DAY; first += HOUR) {
            begin(first + (uint64_t)offset);
            for (uint64_t t = first; t < first + 20 * DAY; t += DAY) {
                for (uint64_t host = 0; host < HOSTS; host++) {
                    const uint64_t at = t + host * 5 * MINUTE;

                    assert_int_equal(below(2) ? runs_in(offset, DAY, at) : runs_without_zone(at),
                                     host == 0);
                }
            }
        }
    }
}

static void a_run_without_a_zone_counts_for_its_day_in_utc_too(void **state)
{
    (void)state;
    begin(0);
    for (uint64_t day = MONDAY; day < MONDAY + 3 * DAY; day += DAY) {
        assert_true(runs_without_zone(day + HOUR));
        assert_false(runs_in(-5, DAY, day + 23 * HOUR));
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
        cmocka_unit_test(frequent_timers_run_when_the_local_period_begins),
        cmocka_unit_test(summer_time_skips_and_repeats_no_run),
        cmocka_unit_test(hosts_in_different_zones_run_each_date_once),
        cmocka_unit_test(shorter_periods_stay_in_utc),
        cmocka_unit_test(callers_with_and_without_a_zone_share_a_timer),
        cmocka_unit_test(a_run_without_a_zone_counts_for_its_day_in_utc_too),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
