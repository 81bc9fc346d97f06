/* vacancy.h - decides from the answers to probes whether an address is unused, before its first
 * put.
 *
 * The previous holder may still have the address if its lease was removed by hand. So only an
 * answer after its longest linger time shows that the address is taken.
 *
 * Pure: all times are arguments, on mono_now_ms()'s clock. Threads: one. Ownership: plain data. */
#ifndef RAFTD_SUPERVISOR_RULES_VACANCY_H
#define RAFTD_SUPERVISOR_RULES_VACANCY_H

#include "supervisor/rules/lifetime.h"

enum { VACANCY_MAX_LINGER_MS = 1000 * LIFETIME_SECONDS_MAX + LIFETIME_LATE_MS + 250 };

enum vacancy_step { VACANCY_WAIT, VACANCY_PROBE, VACANCY_FREE, VACANCY_TAKEN };

struct vacancy {
    uint64_t probing_began_at, probed_at;
    uint64_t next_step_at; /* time of the next step */
    uint32_t probes_left, probe_interval_ms;
    uint64_t backoff_until, counts_as_silent_at;
};

/* Returns the initial state for probing whether an address is unused. `is_handover` says that
 * raftctl has waited behind the previous holder, and `is_short` that the TTL is short. */
struct vacancy vacancy_begin(bool is_handover, bool is_short, uint64_t now);
/* Returns what to do next: wait, send a probe, or treat the address as free or taken. `is_answered`
 * says that a probe was answered since the last step. */
enum vacancy_step vacancy_step(struct vacancy *v, bool is_answered, uint64_t now);

/* After VACANCY_TAKEN, these start and test the period in which raftctl stays out of the queue
 * because its probes are still answered. The period is limited, because the answers may come from a
 * later holder, which needs a standby. */
void vacancy_start_backoff(struct vacancy *v, uint64_t now);
bool vacancy_is_backing_off(struct vacancy *v, bool is_answered, uint64_t now);

#endif
