/* holders.h - clients that may act as leader and report when they have stopped.
 *
 * After a planned hand-over, the new leader waits until no client acts on a claim of the old one.
 * A holder, such as `raftctl exec`, makes this wait shorter: its claim ends when it reports that it
 * has stopped. If it only closes its connection, the claim lasts until it expires, because the
 * application may still run.
 *
 * Threads: loop thread only. Ownership: plain data; holders_done() frees it. */
#ifndef RAFTD_RAFTD_SERVER_HOLDERS_H
#define RAFTD_RAFTD_SERVER_HOLDERS_H

#include <stdbool.h>

#include "base/mono.h"

enum { HOLDERS_MAX = 8192 }; /* with a valid claim */

struct holders {
    struct holder {
        uint64_t client; /* admin_call_client(): the number of its connection */
        mono_ms until;
        uint32_t grace_ms; /* as of its last claim; 0: a hand-over does not wait for it */
    } *rows;               /* sorted by client */
    uint32_t count, capacity;
};

/* This client got a claim that is valid until `until`. False: there are too many holders, so
 * this claim cannot be released early. */
bool holders_hold(struct holders *h, uint64_t client, mono_ms now, mono_ms until,
                  uint32_t grace_ms);

/* The client has stopped. True: no other holder has a valid claim. */
bool holders_release(struct holders *h, uint64_t client, mono_ms now);

/* Does the client have a valid claim that it has not released? */
bool holders_is_holding(const struct holders *h, uint64_t client, mono_ms now);
/* The number of holders with a valid claim. */
uint32_t holders_alive(const struct holders *h, mono_ms now);
/* The longest grace of a holder with a valid claim. */
uint32_t holders_grace(const struct holders *h, mono_ms now);
/* When the next claim expires; UINT64_MAX: there is none. */
mono_ms holders_due(const struct holders *h, mono_ms now);

void holders_done(struct holders *h);

#endif
