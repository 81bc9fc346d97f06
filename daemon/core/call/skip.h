/* skip.h - takes waiting contestants out of a queue while its holder is still ahead. So a skipped
 * contestant has never held the lock, and a mistake costs it only its place.
 *
 * Pure. Threads: that of the node. */
#ifndef RAFTD_CORE_CALL_SKIP_H
#define RAFTD_CORE_CALL_SKIP_H

#include "core/call/call.h"

struct lock_queue { /* borrowed until the state changes */
    struct state_kv holder, waiting[LOCK_WAITING_MAX];
    uint32_t count;
    bool has_more;
};

void skip_read_waiting(const struct call *call, struct lock_queue *queue); /* behind its holder */
bool skip_is_allowed(const struct call *call, const struct state_kv *contestant);

/* The transaction applies only while the holder and each skipped contestant are in their places. */
void skip_begin(const struct lock_queue *queue, struct state_txn *txn);
void skip_add(const struct state_kv *skipped, struct state_txn *txn);

/* The transaction that skips each contestant that differs from the holder, if a better one waits
 * behind it. So the queue is in order before the holder fails. The lock has a holder. The caller
 * gets one reference. NULL: there is nothing to do. */
struct blob *skip_differing(const struct call *call, struct cursor name);

/* The two steps before the call revokes the lease of a holder. If there is nothing to do, each runs
 * `next` at once. `next` also runs after a failure. The first lets the node catch up, and the
 * second skips the next contestants if their members cannot serve them. */
void skip_catch_up(struct call *call, call_step *next);
void skip_unavailable(struct call *call, struct cursor name, call_step *next);

#endif
