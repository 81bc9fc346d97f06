/* passing.h - takes waiting contestants out of a line while its holder is still ahead. So a passed
 * contestant has never held the lock, and a mistake costs it only its place.
 *
 * Pure. Threads: that of the node. */
#ifndef RAFTD_CORE_CALL_PASSING_H
#define RAFTD_CORE_CALL_PASSING_H

#include "core/call/call.h"

enum { LOCK_WAITING_MAX = 100 }; /* contestants behind the holder that a choice looks at */

struct lock_line { /* borrowed until the state changes */
    struct state_kv holder, waiting[LOCK_WAITING_MAX];
    uint32_t count;
    bool has_more;
};

void passing_read_waiting(const struct call *call, struct lock_line *line); /* behind its holder */
/* Does it step down if it is asked, and enter again if it is passed? */
bool passing_yields(const struct call *call, const struct state_kv *contestant);
bool passing_is_allowed(const struct call *call, const struct state_kv *contestant);
/* Why the contestants of this member cannot take over now. NULL: they can. */
const char *passing_member_trouble(const struct call *call, raft_id id);
/* That verdict may be one election timeout old, so a member that has just returned is still in
 * trouble. This asks the leader again. If `next` finds an error, the old verdict stays. */
void passing_refresh(struct call *call, call_step *next);

/* The transaction applies only while the holder and each passed contestant are in their places. */
void passing_begin(const struct lock_line *line, struct state_txn *txn);
void passing_add(const struct state_kv *passed, struct state_txn *txn);

/* The two steps before the call revokes the lease of a holder. If there is nothing to do, each runs
 * `next` at once. `next` also runs after a failure. The first lets the node catch up, and the second
 * passes the contestants next in line whose members cannot serve them. */
void passing_catch_up(struct call *call, call_step *next);
void passing_stranded(struct call *call, struct cursor name, call_step *next);

#endif
