/* host.h - the programs that `maintain` runs on this host. Each call waits for their end. Threads:
 * one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_HOST_H
#define RAFTD_RAFTCTL_MAINTAIN_HOST_H

#include <stdint.h>

#include "raftctl/maintain/drain.h"

/* The exit status, as a shell gives it. SIGHUP, SIGINT and SIGTERM go to the program, and are
 * raised here after its end. It outlives a raftctl that is killed, because a package manager must
 * not be stopped half way. */
int host_run(char *const *argv);
/* False: the script of --check has failed or outlasted drain_patience(), and `why` is set to the
 * reason. A signal that interruption.h catches ends it. */
bool host_passes(struct drain *d, const char *script, struct buf *why);
/* The same for all standing checks of this host, which get the one argument. */
bool host_passes_checks(struct drain *d, const char *argument, struct buf *why);
const char *host_checks_directory(void); /* for the checks that the operator adds */

/* Runs a program, and appends its output. Returns 0, -RD_ETIMEOUT, or -RD_EINVALID if it fails. */
int host_ask(const char *const *argv, uint64_t limit_ms, struct buf *output);

/* These two write an obstacle to a reboot into the empty `why`: work that it would interrupt, or a
 * unit of raftd that nothing would start. If the system does not answer, that is an obstacle, too. */
bool host_is_busy(struct buf *why);
void host_put_if_raftd_stays_down(struct buf *why);
bool host_shuts_down(void); /* or is about to */
/* Since the boot of the kernel. 0 if systemd does not count them, as before its version 256.
 * `unknown` if it does not answer. */
uint64_t host_soft_reboots(uint64_t unknown);

#endif
