/* host.h - runs the programs and checks of `maintain` on this host. Each call waits until its
 * program has ended. Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_HOST_H
#define RAFTD_RAFTCTL_MAINTAIN_HOST_H

#include <stdint.h>

#include "raftctl/maintain/drain.h"

/* Runs a program, and returns its exit status as a shell reports it. SIGHUP, SIGINT and SIGTERM go
 * to the program, and are raised here after its end. The program survives if raftctl is killed,
 * because a package manager must not be stopped half way. */
int host_run_program(char *const *argv);
/* Runs the script of --check. Returns false and sets `why` if it fails or exceeds
 * drain_request_timeout_ms(). A signal that interruption.h catches ends the script. */
bool host_run_check_script(struct drain *d, const char *script, struct buf *why);
/* Runs all standing checks (maintain.d) of this host with `argument`. Returns false and sets `why`
 * if a check fails or times out. */
bool host_run_standing_checks(struct drain *d, const char *argument, struct buf *why);
/* Returns the directory for the checks that the operator adds. */
const char *host_checks_directory(void);

/* Runs a program, and appends its output. Returns 0, -RD_ETIMEOUT, or -RD_EINVALID if it fails. */
int host_capture_output(const char *const *argv, uint64_t limit_ms, struct buf *output);

/* Returns true, and describes the work in the empty `why`, if a reboot would interrupt other work.
 * The next function describes a raftd unit that would not start after a reboot. For both, a system
 * that does not answer is an obstacle too. */
bool host_has_reboot_blocker(struct buf *why);
void host_check_raftd_enabled(struct buf *why);
/* Returns true if the host is shutting down, or a shutdown is scheduled. */
bool host_is_shutting_down(void);
/* Returns the number of soft reboots since the kernel booted. Returns 0 if systemd does not count
 * them, as before version 256, and `unknown` if it does not answer. */
uint64_t host_soft_reboot_count(uint64_t unknown);

#endif
