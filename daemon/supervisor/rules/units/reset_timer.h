/* reset_timer.h - when a host resets itself, because its units do not stop (H1, H4, H5).
 *
 * Pure. Threads: one. Ownership: plain data, which begins as zeros. Several processes share it, and
 * it survives them, so each field has to be valid on its own. */
#ifndef RAFTD_SUPERVISOR_RULES_UNITS_RESET_TIMER_H
#define RAFTD_SUPERVISOR_RULES_UNITS_RESET_TIMER_H

#include "base/mono.h"

struct reset_timer {
    uint64_t reset_delay_ms; /* from the first SIGKILL to the reset; 0 for never */
    bool is_armed;           /* units may have started under a claim, and are not proven down */
    mono_ms first_kill_at;   /* the first SIGKILL since then; 0 if there was none */
};

void reset_timer_arm(struct reset_timer *h);
void reset_timer_disarm(struct reset_timer *h);

/* Records a SIGKILL of the units, and returns true if the host has to reset now. The timer then
 * restarts, in case the reset fails. */
bool reset_timer_record_kill(struct reset_timer *h, mono_ms now);

/* Returns the time at which the host resets if the first SIGKILL comes by `kill_at`, or UINT64_MAX
 * for never. */
mono_ms reset_timer_due(const struct reset_timer *h, mono_ms kill_at);

#endif
