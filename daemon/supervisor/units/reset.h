/* reset.h - resets the host for --reset-after. supervisor/rules/units/reset_timer.h decides.
 *
 * The state is RESET_FILE in the runtime directory (gate.h). All processes of a lock map it, so the
 * timer continues in --clean-up and after a restart of raftctl. Threads: one. */
#ifndef RAFTD_SUPERVISOR_UNITS_RESET_H
#define RAFTD_SUPERVISOR_UNITS_RESET_H

#include "client/error.h"
#include "supervisor/rules/units/reset_timer.h"

#define RESET_FILE "healing"

struct host_reset { /* may be copied */
    struct reset_timer *timer;
    char kernel_log_path[128], sysrq_trigger_path[128];
    char message[512];
};

/* Checks that raftctl can reset this host through sysrq, and is not in a container (H6). `root` is
 * "", except in tests. Returns 0, or an error. */
int reset_check_host(const char *root, struct ctl_error *e);

/* Maps the shared reset timer from the runtime directory `dir`. Returns 0, or -errno. After an
 * error, `timer` is valid but not shared. */
int reset_open(struct host_reset *r, const char *root, const char *dir, const char *lock);

/* Resets the host if the units have survived SIGKILL for too long. Call it after each SIGKILL of
 * units that may run. It allocates nothing, and waits for no disk. */
void reset_reboot_host_if_due(const struct host_reset *r, mono_ms now);

#endif
