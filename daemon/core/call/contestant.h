/* contestant.h - the loop in which a call waits for a lock or an election, by the rules of
 * core/node/locks/contest.h. A vocabulary fills in the struct, and has the steps that answer. */
#ifndef RAFTD_CORE_CALL_CONTESTANT_H
#define RAFTD_CORE_CALL_CONTESTANT_H

#include "core/call/call.h"
#include "core/node/locks/contest.h"

enum { CONTESTANT_AGAIN_MS = 50 }; /* after a question that the leader has not answered */

struct contestant {
    struct contest contest;
    uint64_t ttl_s; /* above 0: the call's lease is new, and is granted with the key */
    /* The client learns the id of the new lease only if it wins. So the call renews the lease until
     * then, and revokes it after any other end. */
    bool owns_lease;
    mono_ms wait_ends; /* UINT64_MAX: never */
    call_step *won;    /* the call's `time` is that of the lease */
    call_step *lost;   /* the wait has ended, and the key is deleted */
    call_step *enter;  /* of contestant_unless_evicted() */
    mono_ms renew_at;
    uint32_t leaves; /* tries so far */
};

/* For the call's lease, which is 0 for an observer. The call owns the result. NULL: its user may
 * not use the name, and the call has ended. The name has at most STATE_NAME_MAX bytes. */
struct contestant *contestant_begin(struct call *call, const void *name, size_t name_size);
/* Watches the name from now on. */
void contestant_watch(struct call *call);
/* The last thing that a step does. The value has at most STATE_VALUE_MAX bytes. */
void contestant_enter(struct call *call, const void *value, size_t value_size);
/* The same for a step that puts the key itself. An evicted lease ends the call instead. */
void contestant_unless_evicted(struct call *call, call_step *next);
/* After the leader's answer about the call's lease. True: the call has ended. */
bool contestant_is_evicted(struct call *call);

extern const char contestant_is_gone[]; /* the sentence for -RD_ENO_LEASE */

#endif
