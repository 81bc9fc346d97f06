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

static uint64_t slack_of(uint64_t every_ms)
{
    return min_u64(SHORTEST(every_ms) / 4, SLACK_MS_MAX);
}

/* Returns the shortest possible time between the timers of two consecutive periods. */
static uint64_t shortest_gap(uint64_t every_ms)
{
    return every_ms - 2 * slack_of(every_ms);
}

static bool is_far_after(uint64_t time, uint64_t earlier, uint64_t every_ms)
{
    return time > earlier + LONGEST(every_ms) + CLOCKS_APART_MS;
}

/* Returns true if `fired` comes from a clock that is far from that of the last run. A clock that is
 * ahead cannot be distinguished from a long pause of the job, unless `last->ahead` has recorded
 * it. */
static bool is_other_clock(const struct run_times *last, uint64_t every_ms, uint64_t fired)
{
    return is_far_after(last->fired, fired, every_ms) ||
           (last->ahead_clock_at && !is_far_after(last->ahead_clock_at, fired, every_ms) &&
            is_far_after(fired, last->fired, every_ms));
}

static enum period_decision evaluate_by_age(const struct run_times *last, uint64_t every_ms,
                                            uint64_t fired, struct run_times *next)
{
    const bool is_ahead = fired > last->fired;
    const bool has_waited = last->skew_seen_at &&
                            !is_far_after(last->skew_seen_at, fired, every_ms) &&
                            fired <= last->skew_seen_at + LONGEST(every_ms) + RAREST_TIMER_MS;

    if (has_waited && fired >= last->skew_seen_at + shortest_gap(LONGEST(every_ms))) {
        next->ahead_clock_at = is_ahead ? 0 : last->fired;
        next->changed_clock = true;
        return PERIOD_DUE;
    }
    *next = *last;
    if (!has_waited) {
        next->skew_seen_at = fired;
        next->ahead_clock_at = is_ahead ? fired : last->ahead_clock_at;
    }
    return PERIOD_OTHER_CLOCK;
}

static enum period_decision evaluate_by_period(const struct run_times *last, uint64_t every_ms,
                                               uint64_t fired, struct run_times *next)
{
    const uint64_t slack = slack_of(every_ms), end = period_end(every_ms, last->counts_at);
    const uint64_t pause = last->changed_clock ? shortest_gap(SHORTEST(every_ms)) : 2 * slack;

    if (fired >= last->fired + pause && fired + slack >= end) {
        next->counts_at = mono_later(fired, end);
        next->ahead_clock_at = fired < last->ahead_clock_at ? last->ahead_clock_at : 0;
        return PERIOD_DUE;
    }
    *next = *last;
    next->skew_seen_at = 0;
    const bool is_of_earlier_period =
        period_end(every_ms, fired) < end && fired + 2 * slack <= last->fired;
    return is_of_earlier_period ? PERIOD_DONE : PERIOD_DUE_AGAIN;
}

bool period_is_near(const struct run_times *last, uint64_t every_ms, uint64_t fired)
{
    return !last->skew_seen_at && !is_far_after(fired, last->fired, every_ms) &&
           !is_far_after(last->fired, fired, every_ms);
}

enum period_decision period_evaluate(const struct run_times *last, uint64_t every_ms,
                                     uint64_t fired, struct run_times *next)
{
    *next = (struct run_times){.fired = fired, .counts_at = fired};
    if (!last) {
        return PERIOD_DUE;
    }
    return is_other_clock(last, every_ms, fired) ? evaluate_by_age(last, every_ms, fired, next)
                                                 : evaluate_by_period(last, every_ms, fired, next);
}
