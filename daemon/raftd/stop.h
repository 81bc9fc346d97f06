/* stop.h - SIGTERM, SIGINT and SIGHUP, from the first line of main() on.
 *
 * These handlers are for the start and the end of the process. In between, the event loop has
 * handlers of its own (open.c), which follow the same rules.
 *
 * The first SIGTERM or SIGINT asks for a clean end. The handler only stores it, and a long start
 * checks stop_received_signal() after each small step. A second signal, later than STOP_REPEAT_MS
 * after the first, ends the process at once, even if the process waits for a disk. Like a crash,
 * this loses no acknowledged data. Signals within STOP_REPEAT_MS count as one, because timeout(1),
 * a terminal and a script may each send one.
 *
 * After a SIGHUP during the start, the loop begins with a reload, because raftd.conf may have
 * changed after the start had read it.
 *
 * Threads: the handlers run on the loop thread, because the others block these signals. */
#ifndef RAFTD_RAFTD_STOP_H
#define RAFTD_RAFTD_STOP_H

#include <stdint.h>

#include "base/minmax.h"

enum { STOP_REPEAT_MS = 500 };

/* Without shutdown_transfer_timeout, a stop has STOP_USUAL_MS for the handover and the open
 * requests. The programs of services may first take up to STOP_PROGRAMS_MS to end. */
enum { STOP_USUAL_MS = 5000, STOP_PROGRAMS_MS = 90000 };

/* Returns how long a stop may take. `setting_ms` is shutdown_transfer_timeout, or 0 if it is not
 * set. */
static inline uint64_t stop_timeout_ms(uint64_t setting_ms, bool awaits_programs)
{
    return setting_ms ? setting_ms : STOP_USUAL_MS + (awaits_programs ? STOP_PROGRAMS_MS : 0U);
}

/* Returns how long a voter may wait for the programs of the cluster. That is a part of the whole
 * stop, and leaves some time for the handover and the open requests. */
static inline uint32_t stop_quorum_wait_ms(uint64_t setting_ms, uint64_t election_timeout_ms)
{
    return setting_ms ? (uint32_t)(setting_ms - min_u64(election_timeout_ms, setting_ms / 2))
                      : STOP_PROGRAMS_MS;
}

void stop_install_handlers(void); /* Installs the handlers for SIGTERM, SIGINT and SIGHUP. */

/* Returns the signal that has asked for a stop, or 0 if none has. */
int stop_received_signal(void);

/* Records a stop signal, or ends the process if it is the second one. It is async-signal-safe, and
 * the event loop's own handler calls it, too. */
void stop_handle_signal(int number);

/* Returns true if a SIGHUP arrived before the event loop had its own handler. */
bool stop_got_early_sighup(void);

#endif
