/* forgotten.h - the records of `raftctl forget`. Each is a key of raftd's own (own.h) without a
 * lease. It tells each node's history to drop what it had about the lock before that revision.
 *
 * Threads: that of the state. */
#ifndef RAFTD_CORE_STATE_FORGOTTEN_H
#define RAFTD_CORE_STATE_FORGOTTEN_H

#include "core/state/state.h"

enum { FORGOTTEN_MAX = 1000 }; /* records; a further one replaces the oldest */

uint64_t forgotten_at(const struct state *s, struct cursor name); /* a revision; 0: it is not */
bool forgotten_is_new(const struct state *s); /* the newest revision has written a record */

/* Adds up to two operations. They borrow from `memory`, which is empty, and from the state. The
 * name has 1 to STATE_NAME_MAX bytes. */
void forgotten_put(const struct state *s, struct cursor name, struct buf *memory,
                   struct state_txn *txn);

#endif
