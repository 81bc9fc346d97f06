/* healing.h - when a host resets itself, because its units do not stop (H1, H4, H5).
 *
 * Pure. Threads: one. Ownership: plain data, which begins as zeros. Several processes share it, and
 * it outlasts them, so each field stands for itself. */
#ifndef RAFTD_SUPERVISOR_RULES_UNITS_HEALING_H
#define RAFTD_SUPERVISOR_RULES_UNITS_HEALING_H

#include "base/mono.h"

struct healing {
    uint64_t after_ms; /* 0: never */
    bool is_armed;     /* units may have started under a claim, and their stop has no proof */
    mono_ms killed_at; /* the first SIGKILL since then; 0: there was none */
};

void healing_arm(struct healing *h);
void healing_disarm(struct healing *h);

/* After each SIGKILL. True: the host has to reset now. If it does not, the time begins again. */
bool healing_take_kill(struct healing *h, mono_ms now);

/* The time of the reset, if the first SIGKILL comes by `kill_at`. UINT64_MAX: never. */
mono_ms healing_reset_at(const struct healing *h, mono_ms kill_at);

#endif
