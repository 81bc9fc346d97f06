/* pauses.h - the record of `raftctl pause`, which ties a lock to one member or to none. It is a key
 * of raftd's own (own.h) without a lease. It never decides whether a contestant holds the lock.
 *
 * Names have 1 to STATE_NAME_MAX bytes. Threads: that of the state. Ownership: a record borrows its
 * name from the caller, or in pauses_each() from the state. */
#ifndef RAFTD_CORE_STATE_PAUSES_H
#define RAFTD_CORE_STATE_PAUSES_H

#include "core/state/state.h"

struct pause {
    struct cursor name;
    uint64_t revision; /* of the key; 0: the lock is not paused */
    uint32_t member;   /* 0: the lock stays free */
    uint32_t last;     /* then the member of its last holder; 0: not known */
    uint64_t since_ms; /* wall clock */
};

struct pause pauses_find(const struct state *s, struct cursor name);
/* In the order of the names, until `cb` returns false. */
void pauses_each(const struct state *s, bool (*cb)(void *arg, const struct pause *p), void *arg);

/* Do the contestants of this member have to stay outside the line? */
static inline bool pause_excludes(const struct pause *p, uint32_t member)
{
    return p->revision && (!p->member || p->member != member);
}

/* These two borrow from `memory`, which is empty. The first is the key, for a watch. */
struct span pauses_span(struct cursor name, struct buf *memory);
/* Adds the put or the delete of the record, and the condition that it still has its `revision`. */
void pauses_change(const struct pause *p, enum state_op_type type, struct buf *memory,
                   struct state_txn *txn);

#endif
