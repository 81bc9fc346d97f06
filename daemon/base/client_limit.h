/* client_limit.h - a limit for clients, as the log, the status and the metrics show it.
 * Threads: one. Ownership: plain data; the texts are constants. */
#ifndef RAFTD_BASE_CLIENT_LIMIT_H
#define RAFTD_BASE_CLIENT_LIMIT_H

#include "base/mono.h"

#define CLIENT_LIMIT_DESCRIPTORS "raise LimitNOFILE of the service" /* advice for the operator */

struct client_limit {
    const char *name, *advice;
    uint64_t value;
    mono_ms counts_as_reached_until; /* a minute after it was last reached */
};

/* Records that the limit was reached. Logs a warning under the given module name, unless the limit
 * was already reached in the last minute. */
void client_limit_record_reached(struct client_limit *limit, const char *module, mono_ms now);

/* Returns how many of the process's descriptors long-lived clients may use. The rest is kept for
 * members, files and commands. */
uint64_t client_limit_usable_fds(uint64_t descriptors);

#endif
