/* contest.h - elections and locks, which are the same thing.
 *
 * A contestant puts the key NAME/LEASE, with the id of its lease in hex. It holds NAME if no other
 * key under NAME/ was created before its own. The create revision of its key is its fence. Keys
 * that one transaction created are in the order of their names.
 *
 * The caller gives contest_enter() to node_transact(), and the answer to contest_entered(). Then it
 * calls contest_look(), now and whenever the watch of contest_watch() is ready. If that watch
 * is cancelled, the caller opens a new one and looks again. A look takes O(log n), however many keys
 * the name has.
 *
 * Threads: that of the state. Ownership: the caller gets one reference to each transaction. */
#ifndef RAFTD_CORE_NODE_LOCKS_CONTEST_H
#define RAFTD_CORE_NODE_LOCKS_CONTEST_H

#include "core/state/answer.h"
#include "core/state/watch.h"

struct contest_key {
    uint64_t fence; /* 0: none */
    uint16_t size;
    uint8_t bytes[STATE_SHORT_KEY_MAX + 1];
};

struct contest {
    uint64_t lease;
    uint16_t prefix_size; /* NAME/ */
    /* Only keys NAME/LEASE with that lease count, and only the present can be read. Contestants with
     * and without this flag exclude each other, because both count all of these keys. */
    bool only_contestants;
    bool yields, is_unfit; /* these five go into the mark of its lease (core/state/own.h) */
    bool is_aware, is_pausable;
    uint32_t member;              /* 0: it gets no mark */
    const struct state_txn *more; /* its operations join those of contest_enter(); may be NULL */
    struct contest_key own;
    struct contest_key
        ahead; /* a key before it in the line, as of the last look; size 0: it is long */
    uint64_t ahead_lease;
};

/* The name has at most STATE_NAME_MAX bytes (asserted). An observer has lease 0. */
void contest_init(struct contest *c, const void *name, size_t name_size, uint64_t lease);

/* A contestant that enters again with the same lease keeps its place. With a TTL above 0, the
 * transaction grants the lease first. The value has at most STATE_VALUE_MAX bytes (asserted). */
struct blob *contest_enter(const struct contest *c, const void *value, size_t value_size,
                           uint64_t grant_ttl_s);
/* For a contestant that has entered without the right mark. Of several such transactions, only the
 * first applies. NULL: it has the mark, or gets none. */
struct blob *contest_mark(const struct contest *c, const struct state *state);
void contest_entered(struct contest *c, const struct state_answer *found);
/* Deletes the key, if only this attempt has put it. The order of two puts in the log does not show
 * which attempt the client still waits for, or has won with. */
struct blob *contest_leave(const struct contest *c);
/* With only_contestants, after CONTEST_WAITS: deletes the key, whichever attempt has put it, if the key ahead is still in
 * the line. So it never ends the time of a holder. After -RD_ECONFLICT, look again. */
struct blob *contest_give_up(const struct contest *c);
struct blob *contest_resign(const struct contest *c); /* deletes the key if it has the lease */
/* False: its key does not exist, or does not have its lease. */
bool contest_own_key(const struct contest *c, const struct state *state, struct state_kv *out);
/* Adds compares that hold until this key is deleted or loses its lease. They borrow its name. */
void contest_require(const struct state_kv *key, struct state_txn *txn);

enum { CONTEST_WAITS, CONTEST_HOLDS };
/* CONTEST_WAITS or CONTEST_HOLDS. -RD_ENO_LEASE: its key is gone or detached, or its lease is
 * ending. */
int contest_look(struct contest *c, const struct state *state);

/* The key that holds the name at this revision (0: now). It is borrowed until the state changes.
 * 0, -RD_ENOT_FOUND, or a refusal of state_read(). */
int contest_holder(const struct contest *c, const struct state *state, uint64_t revision,
                   struct state_kv *out);

/* Watches the keys that count, from the next revision on; for a contestant, only those that leave
 * the line. With only_contestants, a put that takes the lease from a key does that, too. */
struct watch *contest_watch(const struct contest *c, const struct state *state, uint64_t token);

#endif
