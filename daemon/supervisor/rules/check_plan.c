#include "supervisor/rules/check_plan.h"

#include "base/minmax.h"

enum { PAUSE_MS_MIN = 10 };

/* With these defaults, a program that freezes just after a check counts as failed 8 s later. */
const struct check_rules check_rules_default = {
    .interval_ms = 2000, .timeout_ms = 2000, .start_period_ms = 60000, .failure_threshold = 3};

void check_plan_init(struct check_plan *p, const struct check_rules *rules, uint64_t now)
{
    *p = (struct check_plan){.rules = *rules, .program_started_at = now, .last_check_at = now};
}

static bool is_in_start_period(const struct check_plan *p)
{
    return !p->has_passed && p->last_check_at - p->program_started_at < p->rules.start_period_ms;
}

/* Returns the time of the next check. While the program starts, checks are more frequent, so that
 * polling adds at most a quarter to the time that the start takes. */
uint64_t check_plan_next_at(const struct check_plan *p)
{
    uint64_t quarter = (p->last_check_at - p->program_started_at) / 4;
    uint64_t early = max_u64(quarter, PAUSE_MS_MIN);
    uint64_t interval = p->rules.interval_ms;

    return p->last_check_at + (is_in_start_period(p) && early < interval ? early : interval);
}

uint64_t check_plan_begin_check(struct check_plan *p, uint64_t now)
{
    p->previous_check_at = p->last_check_at;
    p->last_check_at = now;
    return now + p->rules.timeout_ms;
}

enum check_plan_status check_plan_record_result(struct check_plan *p, bool has_passed)
{
    if (has_passed) {
        p->has_passed = true;
        p->failures = 0;
        return CHECK_GOOD;
    }
    if (is_in_start_period(p)) {
        return CHECK_STILL_STARTING;
    }
    if (!p->failures) { /* the program may have broken at any time between the two checks */
        p->failing_since = p->previous_check_at + (p->last_check_at - p->previous_check_at) / 2;
    }
    return ++p->failures < p->rules.failure_threshold ? CHECK_SUSPECT : CHECK_FAILED;
}

uint32_t check_plan_failing_ms(const struct check_plan *p, uint64_t now)
{
    return p->failures ? (uint32_t)min_u64(max_u64(now - p->failing_since, 1), UINT32_MAX) : 0;
}
