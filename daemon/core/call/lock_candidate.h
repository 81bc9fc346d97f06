/* lock_candidate.h - the loop in which a call waits for a lock or an election, by the rules of
 * core/node/locks/lock_queue.h. A vocabulary fills in the struct, and has the steps that answer. */
#ifndef RAFTD_CORE_CALL_LOCK_CANDIDATE_H
#define RAFTD_CORE_CALL_LOCK_CANDIDATE_H

#include "core/call/call.h"
#include "core/node/locks/lock_queue.h"

enum { LOCK_CANDIDATE_RETRY_MS = 50 }; /* retry delay after the leader has not answered */

struct lock_candidate {
    struct lock_queue_entry queue_entry;
    uint64_t ttl_s; /* if above 0, the call's lease is new, and is granted with the key */
    /* The client learns the id of the new lease only if it wins. So the call renews the lease until
     * then, and revokes it after any other end. */
    bool owns_lease;
    mono_ms wait_deadline;  /* UINT64_MAX if the wait never ends */
    call_step *on_acquired; /* runs when the lock is won; the call's `time` is that of the lease */
    call_step *on_wait_timeout;  /* runs when the wait has ended, and the key is deleted */
    call_step *enter_queue_step; /* next step of lock_candidate_unless_evicted() */
    mono_ms renew_at;
    uint32_t leave_attempts; /* attempts to leave the queue so far */
};

/* Makes the call a candidate for the lock `name` with the call's lease, which is 0 for an observer.
 * The call owns the result. Returns NULL and ends the call if its user may not use the name. The
 * name has at most STATE_NAME_MAX bytes. */
struct lock_candidate *lock_candidate_begin(struct call *call, const void *name, size_t name_size);
/* Opens a watch on the lock's queue from now on, in place of the call's previous one. */
void lock_candidate_watch(struct call *call);
/* Joins the lock's queue with this value, and waits for the lock. It must be the last action of a
 * step. The value has at most STATE_VALUE_MAX bytes. */
void lock_candidate_enter(struct call *call, const void *value, size_t value_size);
/* Runs `next`, a step that puts the candidate's key itself, unless the lease is evicted, which ends
 * the call. It must be the last action of a step. */
void lock_candidate_unless_evicted(struct call *call, call_step *next);
/* Ends the call and returns true if the leader's answer says that the call's lease is evicted. */
bool lock_candidate_end_if_evicted(struct call *call);

extern const char lock_candidate_gone_text[]; /* the sentence for -RD_ENO_LEASE */

#endif
