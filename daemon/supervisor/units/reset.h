/* reset.h - resets the host for --reset-after. supervisor/rules/units/healing.h decides.
 *
 * The state is RESET_FILE in the runtime directory (gate.h). All processes of a lock map
 * it, so the time goes on in --clean-up and after a restart of raftctl. Threads: one. */
#ifndef RAFTD_SUPERVISOR_UNITS_RESET_H
#define RAFTD_SUPERVISOR_UNITS_RESET_H

#include "client/error.h"
#include "supervisor/rules/units/healing.h"

#define RESET_FILE "healing"

struct reset { /* it may be copied */
    struct healing *healing;
    char log[128], trigger[128];
    char message[512];
};

/* H6. `root` is "", except in tests. 0, or the error. */
int reset_check_host(const char *root, struct ctl_error *e);

/* 0, or -errno. After an error, `healing` is valid but not shared. */
int reset_open(struct reset *r, const char *root, const char *dir, const char *lock);

/* After each SIGKILL of units that may run. It allocates nothing, and waits for no disk. */
void reset_after_kill(const struct reset *r, mono_ms now);

#endif
