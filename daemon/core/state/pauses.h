/* pauses.h - the record of `raftctl pause`, which binds a lock to one member or to none. It is an
 * internal key (internal_keys.h) without a lease. It never decides whether a candidate holds the
 * lock.
 *
 * Names have 1 to STATE_NAME_MAX bytes. Threads: that of the state. Ownership: a record borrows its
 * name from the caller, or in pauses_each() from the state. */
#ifndef RAFTD_CORE_STATE_PAUSES_H
#define RAFTD_CORE_STATE_PAUSES_H

#include "core/state/state.h"

struct lock_pause {
    struct cursor lock_name;
    uint64_t revision;      /* of the key; 0: the lock is not paused */
    uint32_t pinned_member; /* the only member that may hold the lock; 0 if the lock stays free */
    uint32_t
        last_holder_member; /* if the lock stays free, the member of its last holder; 0 if not known */
    uint64_t paused_at_ms; /* wall clock */
};

struct lock_pause pauses_find(const struct state *s, struct cursor name);
/* Calls `cb` for each paused lock in the order of the names, until `cb` returns false. */
void pauses_each(const struct state *s, bool (*cb)(void *arg, const struct lock_pause *p),
                 void *arg);

/* Returns true if the pause keeps the candidates on this member out of the lock's queue. */
static inline bool pause_excludes_member(const struct lock_pause *p, uint32_t member)
{
    return p->revision && (!p->pinned_member || p->pinned_member != member);
}

/* Returns the key of a lock's pause record as a span, for a watch. The span borrows from `memory`,
 * which must be empty. */
struct key_span pauses_key_span(struct cursor name, struct buf *memory);
/* Adds the put or the delete of the pause record to `txn`, with a compare that the key still has
 * `p->revision`. The transaction borrows from `memory`, which must be empty. */
void pauses_add_change_to_txn(const struct lock_pause *p, enum state_op_type type,
                              struct buf *memory, struct state_txn *txn);

#endif
