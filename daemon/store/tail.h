/* tail.h - durable batches that LMDB does not have yet, merged into one. Pure.
 *
 * Threads:   the loop thread, because reference counts are not atomic. Another thread may read a
 *            tail that does not change.
 * Ownership: a tail has references to its entries and its base. It may be moved. */
#ifndef RAFTD_STORE_TAIL_H
#define RAFTD_STORE_TAIL_H

#include "store/shape.h"

struct store_tail { /* all zeros: empty */
    bool has_changes;
    bool has_hard_state;
    struct store_hard_state hard_state;
    struct raft_log_point trim_to; /* index 0: no trim */
    raft_index
        first_index; /* entries that are stored elsewhere are outdated from here on; 0: none */
    struct raft_entry *entries;
    uint32_t count, capacity;
    uint64_t bytes; /* of the entries' records */
};

/* Merges a batch into the tail. The batch must fit the log (store_shape_advance()), and must not be
 * a reset. */
void store_tail_add(struct store_tail *t, const struct store_batch *batch);
void store_tail_done(struct store_tail *t); /* leaves the tail empty */
/* Returns the tail as one batch, which borrows from it. The batch may have a `first_index` and no
 * entries, and then only truncates the log. */
struct store_batch store_tail_as_batch(const struct store_tail *t);

bool store_tail_supersedes(const struct store_tail *t,
                           raft_index index); /* true if `index` is at or after `first_index` */
const struct raft_entry *store_tail_entry(const struct store_tail *t,
                                          raft_index index); /* NULL if the tail lacks it */

#endif
