#include "core/native/period.h"

#include "base/minmax.h"
#include "base/mono.h"

#define DAY_MS UINT64_C(86400000)
#define WEEK_MS (7 * DAY_MS)
#define MONDAY_MS (3 * DAY_MS) /* before 1 January 1970, which was a Thursday */
#define RAREST_TIMER_MS (32 * DAY_MS)
#define SHORTEST(every_ms) ((every_ms) ? (every_ms) : 28 * DAY_MS)
#define LONGEST(every_ms) ((every_ms) ? (every_ms) : 31 * DAY_MS)

enum { SLACK_MS_MAX = 30000, CLOCKS_APART_MS = 60000 };

static uint64_t month_end(uint64_t time)
{
    static const uint8_t days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    uint64_t end = time - time % (146097 * DAY_MS); /* the calendar repeats after 400 years */

    for (uint32_t i = 0; end <= time; i++) {
        const uint32_t year = 1970 + i / 12;
        const bool has_leap_day = i % 12 == 1 && year % (year % 100 ? 4 : 400) == 0;

        end += (days[i % 12] + (uint64_t)has_leap_day) * DAY_MS;
    }
    return end;
}

static uint64_t period_end(uint64_t every_ms, uint64_t time)
{
    return every_ms ? time + every_ms - (time + (every_ms % WEEK_MS ? 0 : MONDAY_MS)) % every_ms
                    : month_end(time);
}

static uint64_t timer_slack_ms(uint64_t every_ms)
{
    return min_u64(SHORTEST(every_ms) / 4, SLACK_MS_MAX);
}

/* Returns the shortest possible time between the timers of two consecutive periods. */
static uint64_t shortest_timer_gap_ms(uint64_t every_ms)
{
    return every_ms - 2 * timer_slack_ms(every_ms);
}

static bool is_over_a_period_later(uint64_t time, uint64_t earlier, uint64_t every_ms)
{
    return time > earlier + LONGEST(every_ms) + CLOCKS_APART_MS;
}

/* Returns true if `fired` comes from a clock that is far from that of the last run. A clock that is
 * ahead cannot be distinguished from a long pause of the job, unless `last->fast_clock_last_time`
 * has recorded it. */
static bool is_clock_skewed(const struct job_run_times *last, uint64_t every_ms, uint64_t fired)
{
    return is_over_a_period_later(last->timer_fired_at, fired, every_ms) ||
           (last->fast_clock_last_time &&
            !is_over_a_period_later(last->fast_clock_last_time, fired, every_ms) &&
            is_over_a_period_later(fired, last->timer_fired_at, every_ms));
}

static enum period_decision evaluate_with_clock_skew(const struct job_run_times *last,
                                                     uint64_t every_ms, uint64_t fired,
                                                     struct job_run_times *next)
{
    const bool is_ahead = fired > last->timer_fired_at;
    const bool has_waited = last->skew_seen_at &&
                            !is_over_a_period_later(last->skew_seen_at, fired, every_ms) &&
                            fired <= last->skew_seen_at + LONGEST(every_ms) + RAREST_TIMER_MS;

    if (has_waited && fired >= last->skew_seen_at + shortest_timer_gap_ms(LONGEST(every_ms))) {
        next->fast_clock_last_time = is_ahead ? 0 : last->timer_fired_at;
        next->follows_clock_jump = true;
        return PERIOD_DUE;
    }
    *next = *last;
    if (!has_waited) {
        next->skew_seen_at = fired;
        next->fast_clock_last_time = is_ahead ? fired : last->fast_clock_last_time;
    }
    return PERIOD_OTHER_CLOCK;
}

static uint64_t local_time(const struct admin_zone *zone, uint64_t time)
{
    const int32_t offset_s = time < zone->changed_at_ms ? zone->earlier_offset_s : zone->offset_s;
    const int64_t local = (int64_t)time + offset_s * INT64_C(1000);

    return local > 0 ? (uint64_t)local : 0;
}

/* Returns true if the last run counted in UTC, and that period still lasts. Hosts that count in UTC
 * would otherwise take turns with those that count in their zone, and double the runs. The time
 * that the clocks have skipped since that run has passed too. */
static bool is_in_period_of_utc_run(const struct job_run_times *last, uint64_t every_ms,
                                    const struct admin_zone *zone, uint64_t fired)
{
    const uint64_t then = last->time_in_period;

    return !last->local_time_in_period &&
           max_u64(fired + local_time(zone, then), then + local_time(zone, fired)) +
                   timer_slack_ms(every_ms) <
               period_end(every_ms, then) + local_time(zone, then);
}

static enum period_decision evaluate_by_period(const struct job_run_times *last, uint64_t every_ms,
                                               const struct admin_zone *zone, uint64_t fired,
                                               struct job_run_times *next)
{
    const uint64_t slack = timer_slack_ms(every_ms), local = local_time(zone, fired);
    const uint64_t utc_end = period_end(every_ms, last->time_in_period);
    const uint64_t end = period_end(every_ms, zone->is_known && last->local_time_in_period
                                                  ? last->local_time_in_period
                                                  : local_time(zone, last->time_in_period));
    const uint64_t pause =
        last->follows_clock_jump ? shortest_timer_gap_ms(SHORTEST(every_ms)) : 2 * slack;

    if (fired >= last->timer_fired_at + pause && local + slack >= end &&
        !is_in_period_of_utc_run(last, every_ms, zone, fired)) {
        next->time_in_period = fired + slack >= utc_end ? mono_later(fired, utc_end) : fired;
        next->local_time_in_period = zone->is_known ? mono_later(local, end) : 0;
        next->fast_clock_last_time =
            fired < last->fast_clock_last_time ? last->fast_clock_last_time : 0;
        return PERIOD_DUE;
    }
    *next = *last;
    next->skew_seen_at = 0;
    const bool is_of_earlier_period =
        period_end(every_ms, local) < end && fired + 2 * slack <= last->timer_fired_at;
    return is_of_earlier_period ? PERIOD_DONE : PERIOD_DUE_AGAIN;
}

bool period_is_clock_plausible(const struct job_run_times *last, uint64_t every_ms, uint64_t fired)
{
    return !last->skew_seen_at && !is_over_a_period_later(fired, last->timer_fired_at, every_ms) &&
           !is_over_a_period_later(last->timer_fired_at, fired, every_ms);
}

enum period_decision period_evaluate(const struct job_run_times *last, uint64_t every_ms,
                                     struct admin_zone zone, uint64_t fired,
                                     struct job_run_times *next)
{
    if (!zone.is_known || every_ms % DAY_MS) {
        zone = (struct admin_zone){};
    }
    *next = (struct job_run_times){.timer_fired_at = fired,
                                   .time_in_period = fired,
                                   .local_time_in_period =
                                       zone.is_known ? local_time(&zone, fired) : 0};
    if (!last) {
        return PERIOD_DUE;
    }
    return is_clock_skewed(last, every_ms, fired)
               ? evaluate_with_clock_skew(last, every_ms, fired, next)
               : evaluate_by_period(last, every_ms, &zone, fired, next);
}
