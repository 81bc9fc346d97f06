#include "supervisor/rules/vacancy.h"

enum { PROBES = 3, PAUSE_MS = 70, BRIEF_MS = 5, SILENT_MS = 1000, BACKOFF_MS = 10000 };

/* Returns the initial state for probing an address. After a handover the probes are fewer or closer
 * together, because a handover must be fast. */
struct vacancy vacancy_begin(bool is_handover, bool is_short, uint64_t now)
{
    return (struct vacancy){.probing_began_at = now,
                            .probes_left = is_handover && !is_short ? 1 : PROBES,
                            .probe_interval_ms = is_handover ? BRIEF_MS : PAUSE_MS};
}

/* Returns the next step in probing an address. An answer is dated by the time of its probe, because
 * a process that was paused reads the answer late. */
enum vacancy_step vacancy_step(struct vacancy *v, bool is_answered, uint64_t now)
{
    if (is_answered && v->probed_at >= v->probing_began_at + VACANCY_MAX_LINGER_MS) {
        return VACANCY_TAKEN;
    }
    if (is_answered) {
        v->probes_left = PROBES;
        v->probe_interval_ms = PAUSE_MS;
    }
    if (now < v->next_step_at) {
        return VACANCY_WAIT;
    }
    if (!v->probes_left) {
        return VACANCY_FREE;
    }
    v->probes_left--;
    v->probed_at = now;
    v->next_step_at = now + v->probe_interval_ms;
    return VACANCY_PROBE;
}

void vacancy_start_backoff(struct vacancy *v, uint64_t now)
{
    v->backoff_until = now + BACKOFF_MS;
    v->counts_as_silent_at = now + SILENT_MS;
}

bool vacancy_is_backing_off(struct vacancy *v, bool is_answered, uint64_t now)
{
    if (is_answered && now < v->counts_as_silent_at) {
        v->counts_as_silent_at = now + SILENT_MS;
    }
    return now < v->counts_as_silent_at && now < v->backoff_until;
}
