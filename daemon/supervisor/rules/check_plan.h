/* check_plan.h - when a program is checked, and what a result means.
 *
 * Checks do not overlap. The interval counts from the start of one to the start of the next. While
 * the program starts, failures do not count and checks are more frequent, because a step-down waits
 * for the first success. The start ends with that success, or after the start period.
 *
 * Pure: all times are arguments. Threads: one. Ownership: plain data. */
#ifndef RAFTD_SUPERVISOR_RULES_CHECK_PLAN_H
#define RAFTD_SUPERVISOR_RULES_CHECK_PLAN_H

#include <stdint.h>

struct check_rules {
    uint64_t interval_ms, timeout_ms, start_period_ms;
    uint64_t failure_threshold; /* consecutive failed checks after which the program has failed */
};
extern const struct check_rules check_rules_default;

struct check_plan {
    struct check_rules rules;
    uint64_t program_started_at; /* start time of the program */
    uint64_t last_check_at;      /* the start of the last check, or of the program */
    uint64_t previous_check_at;  /* the previous value of `last_check_at` */
    uint64_t failures;           /* consecutive failed checks, not counting the start period */
    uint64_t failing_since;      /* estimated time at which the program began to fail */
    bool has_passed;
};

enum check_plan_status {
    CHECK_GOOD,
    CHECK_STILL_STARTING, /* the check failed while the program is starting */
    CHECK_SUSPECT,
    CHECK_FAILED,
};

void check_plan_init(struct check_plan *p, const struct check_rules *rules, uint64_t now);
uint64_t check_plan_next_at(const struct check_plan *p);
/* Records that a check starts now, and returns the time at which the check has to be killed. */
uint64_t check_plan_begin_check(struct check_plan *p, uint64_t now);
enum check_plan_status check_plan_record_result(struct check_plan *p, bool has_passed);
/* Returns for how many ms the check has been failing (at least 1), or 0 if it has no counted
 * failure. */
uint32_t check_plan_failing_ms(const struct check_plan *p, uint64_t now);

#endif
