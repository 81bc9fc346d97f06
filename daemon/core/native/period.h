/* period.h - whether a job of `raftctl once` is due. docs/design/once.md has the reasons.
 *
 * Periods count from 00:00 on 1 January 1970, and whole weeks from a Monday. Whole days and months
 * count in the caller's time zone, and other periods in UTC. A job is due if its last run counts for an earlier period. Timers that fire on both sides of a boundary need two
 * more rules. Their times may vary by the *slack*: a quarter of the period, and at most 30 s.
 *
 *  - A timer that fires within twice the slack after that of the last run belongs to that run.
 *  - A timer within the slack before a period counts for it, if the present period has had its run.
 *
 * A clock that is far from that of the last run cannot compare periods. It measures the age of that
 * run instead, and its client runs the job when no other has for a whole period.
 *
 * Pure: all times are arguments, in milliseconds since 1970. Threads: any. */
#ifndef RAFTD_CORE_NATIVE_PERIOD_H
#define RAFTD_CORE_NATIVE_PERIOD_H

#include "core/state/runs.h"
#include "core/wire/admin.h"

enum period_decision {
    PERIOD_DONE,
    PERIOD_DUE,
    PERIOD_DUE_AGAIN,   /* due only if the last run does not count */
    PERIOD_OTHER_CLOCK, /* not due, and the clocks are far apart */
};

/* Decides whether a job whose timer fired at `fired` is due. `every_ms` is 0 for calendar months.
 * `last` is NULL if the job has never run. `next` gets the times to store, with the new run if
 * one is due. After PERIOD_OTHER_CLOCK they belong to the last run, and are stored if
 * `skew_seen_at` has changed. */
enum period_decision period_evaluate(const struct job_run_times *last, uint64_t every_ms,
                                     struct admin_zone zone, uint64_t fired,
                                     struct job_run_times *next);
/* Returns true if `fired` is so close to the last run that it cannot come from a very different
 * clock, and no client with such a clock is waiting. */
bool period_is_clock_plausible(const struct job_run_times *last, uint64_t every_ms, uint64_t fired);

#endif
