/* forgotten.h - the records of `raftctl forget`. Each is an internal key (internal_keys.h) without
 * a lease. It makes each node drop its history of the lock from before the record's revision.
 *
 * Threads: that of the state. */
#ifndef RAFTD_CORE_STATE_FORGOTTEN_H
#define RAFTD_CORE_STATE_FORGOTTEN_H

#include "core/state/state.h"

enum { FORGOTTEN_MAX = 1000 }; /* records; a further one replaces the oldest */

/* the revision of the lock's record, or 0 */
uint64_t forgotten_lock_revision(const struct state *s, struct cursor name);
bool forgotten_in_last_revision(
    const struct state *s); /* true if the newest revision has written a record */

/* Adds operations to `txn` that record the lock `name` as forgotten, and delete the oldest record
 * if there are already FORGOTTEN_MAX. They borrow from `memory`, which must be empty, and from the
 * state. The name has 1 to STATE_NAME_MAX bytes. */
void forgotten_add_to_txn(const struct state *s, struct cursor name, struct buf *memory,
                          struct state_txn *txn);

#endif
