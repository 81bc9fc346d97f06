/* walk.h - visits the operations of a transaction and of those nested in it, without recursion.
 *
 * Threads: one walk, one thread. Ownership: a walk borrows the bytes, and keeps its memory for the
 * next transaction. Errors: those of state_txn_decode(). */
#ifndef RAFTD_CORE_STATE_WALK_H
#define RAFTD_CORE_STATE_WALK_H

#include "core/state/txn.h"

struct txn_walk {
    uint32_t depth; /* levels in use; set it to 0 to begin again */
    struct walk_level {
        struct state_txn *txn;
        uint32_t next_op, end_op; /* numbers for state_txn_op_at() */
    } levels[STATE_DEPTH_MAX];
};

/* Decodes a transaction into `*txn` and descends into it, so that walk_next_op() returns the
 * operations of both its branches next. Returns 0 or a negative code. */
int walk_enter_txn(struct txn_walk *w, const void *data, size_t size, const struct state_txn **txn);
void walk_choose_branch(struct txn_walk *w,
                        bool compares_hold); /* limits the current level to one branch */
const struct state_op *walk_next_op(struct txn_walk *w); /* NULL: there are no more */
void walk_done(struct txn_walk *w);

enum {
    STATE_CANDIDATE_VALUE_MAX = 4096, /* bytes; with a longer value it counts as another key */
    STATE_SESSION_TTL_MAX_S = 600,
};

/* how a transaction may enlarge the state; the last value that applies counts */
enum state_growth {
    /* by internal flags, the host in a job's record, or not at all */
    STATE_GROWS_BY_FLAGS,
    STATE_GROWS_BY_CANDIDATE, /* by a lock candidate's key or lease */
    STATE_GROWS_BY_SESSION,   /* by a lone grant: a client of etcd may want a lock */
    STATE_GROWS_FOR_LONG,     /* by a lone grant with a longer TTL, or a new record */
    STATE_GROWS_BY_KEY,
};

struct state_txn_effects { /* what a transaction may do, in any branch */
    bool writes;
    bool
        may_grow_state; /* it may make the state larger, by more than the few internal keys of internal_keys.h */
    bool revokes_lease;
    enum state_growth growth_kind;
};

/* Validates all levels of an encoded transaction, including the limits that they share, and
 * describes in `out` what it may do. Returns 0 or a negative code. */
int state_txn_inspect(const void *data, size_t size, struct state_txn_effects *out);
/* Validates and describes a transaction like state_txn_inspect(), using the memory of `w`. After
 * success, walk_restart() enters that transaction without decoding it again. */
int walk_inspect_txn(struct txn_walk *w, const void *data, size_t size,
                     struct state_txn_effects *out);
const struct state_txn *walk_restart(struct txn_walk *w);

#endif
