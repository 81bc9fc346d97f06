#include "supervisor/vacancy.h"

enum {
    PROBES = 3,
    PAUSE_MS = 70,
    BRIEF_MS = 5,
    PROVEN_MS = VACANCY_DOUBT_MS + 1500, /* a holder that stays so long has not been refused */
};

/* A hand-over must be fast. But a holder that leaves early may have found the address taken. */
struct vacancy vacancy_begin(uint64_t behind_since, uint64_t now)
{
    if (!behind_since) {
        return (struct vacancy){.began = now, .probes_left = PROBES, .pause_ms = PAUSE_MS};
    }
    return (struct vacancy){
        .began = now, .probes_left = now < behind_since + PROVEN_MS, .pause_ms = BRIEF_MS};
}

/* The time of the probe counts, because a process that was paused reads the answer late. */
enum vacancy_step vacancy_step(struct vacancy *v, bool is_answered, uint64_t now)
{
    if (is_answered && v->probed_at >= v->began + VACANCY_DOUBT_MS) {
        return VACANCY_TAKEN;
    }
    if (is_answered) {
        v->probes_left = PROBES;
        v->pause_ms = PAUSE_MS;
    }
    if (now < v->due) {
        return VACANCY_WAIT;
    }
    if (!v->probes_left) {
        return VACANCY_FREE;
    }
    v->probes_left--;
    v->probed_at = now;
    v->due = now + v->pause_ms;
    return VACANCY_PROBE;
}
