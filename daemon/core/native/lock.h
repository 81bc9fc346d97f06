/* lock.h - raftd's own locks. They are lock queues (core/node/locks/lock_queue.h) in which only the
 * keys of candidates count. So an application may keep its data under the name of its lock, and `a`
 * and `a/b` are two locks.
 *
 * Names have passed native_check_lock_name(). Threads: that of the state. */
#ifndef RAFTD_CORE_NATIVE_LOCK_H
#define RAFTD_CORE_NATIVE_LOCK_H

#include "base/jw.h"
#include "core/node/locks/lock_history.h"
#include "core/node/locks/lock_queue.h"
#include "core/node/node.h"
#include "core/state/status_record.h"
#include "core/wire/admin.h"

extern const char lock_is_free[]; /* the sentence for a refusal */

/* Returns the key that holds the lock, borrowed until the state changes, or all zeros if the lock
 * is free. */
struct state_kv lock_holder(const struct state *state, const struct blob *name);
/* Returns a hash that changes whenever the holder or its value changes. It is never 0. */
uint64_t lock_holder_hash(const struct state_kv *holder);
/* Returns true if the lock's holder has this fencing token, and otherwise writes the reason to
 * `why`. A state that lags may wrongly refuse. If it accepts, the transaction checks the token
 * again. */
bool lock_fence_matches(const struct state *state, const struct blob *name, uint64_t fence,
                        char *why, size_t why_size);

/* A candidate's state, from the flags of its lease (core/state/internal_keys.h) and its status
 * record. */
struct lock_candidate_state {
    uint32_t member; /* 0 if unknown */
    bool is_evicted, is_stuck, is_starting, is_asked_to_step_down;
    bool is_stopping; /* it is asked to stop, or stops by itself */
    bool is_failing;  /* it is starting, has had its turn, and stays as the last resort */
    bool
        is_down_while_paused; /* the lock is paused on a member, and its service is known not to run */
    bool follows_leader;      /* the lock moves to each new leader */
    uint64_t pause_revision; /* the revision of the lock's pause; 0 if it is not paused */
};

/* Returns the state of the lock's candidate with this lease, and of the lock's pause. `lease` is 0
 * if the lock is free. */
struct lock_candidate_state lock_read_flags(const struct state *state, struct cursor name,
                                            uint64_t lease);

void lock_put_flags(struct jw *j, const struct node *node,
                    const struct lock_candidate_state *flags);
/* If the lock is paused, adds the JSON fields `paused` and `down`. */
void lock_put_pause(struct jw *j, const struct node *node, struct cursor name);
/* Adds a JSON field with a sentence on how the addresses and units of the candidate `own` differ
 * from the holder's. The sentence begins with "it". */
void lock_put_setup_difference(struct jw *j, const char *key, const struct status_record *own,
                               const struct status_record *of_holder);
/* Adds the JSON field `since_ms`: since when `holder` has held its lock, as far as the history
 * knows. */
void lock_put_held_since(struct jw *j, const struct lock_history *history,
                         const struct state_kv *holder);
void lock_put_holder_fields(struct jw *j, const struct node *node, const struct blob *name,
                            const struct state_kv *holder);
/* Like lock_put_holder_fields(), for the answer to a candidate. A candidate takes `stopping` as a
 * command, so that field is set only if the holder is asked to step down. */
void lock_put_fields_for_candidate(struct jw *j, const struct node *node, const struct blob *name,
                                   const struct state_kv *holder);
void lock_write_holder_json(struct buf *out, const struct node *node, const struct blob *name,
                            const struct state_kv *holder);

/* ---- Finding a lock by a host name, which has neither capitals nor slashes ---- */

enum { LOCK_NAME_STEPS_MAX = 2048 }; /* searches in the index of locks */
enum { LOCK_NAME_SCAN_MAX = 1000 };  /* locks */

/* Finds the lock that matches the host name `folded`, which has no capitals and 1 to STATE_NAME_MAX
 * bytes. In the lock's name, each letter may be a capital, and each dot a slash. Of several such
 * locks, the one with the longest exact prefix wins. Returns 0, -RD_ENOT_FOUND, or -RD_ETOO_LARGE
 * if the search needs too many steps. */
int lock_find_by_host_name(const struct state *state, const char *folded,
                           struct state_lock_queue *out);
/* Returns true if the name of some lock ends with a dot and `folded`, in any form that
 * lock_find_by_host_name() accepts. No index has the ends of names, so with more than
 * LOCK_NAME_SCAN_MAX locks it returns true without searching. */
bool lock_name_may_end_with(const struct state *state, const char *folded);

#endif
