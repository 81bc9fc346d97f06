/* handlers.h - the handlers of native.h, and what they share. For this directory only. */
#ifndef RAFTD_CORE_NATIVE_HANDLERS_H
#define RAFTD_CORE_NATIVE_HANDLERS_H

#include "base/jw.h"
#include "core/native/native.h"
#include "core/state/pauses.h"

/* True: this node's state refuses the write, and the call has the code and the reason. */
typedef bool native_objection(struct call *call);

struct native { /* the `own` of each call */
    struct admin_request request;
    struct native_options options;
    native_objection *objects;
    call_step *write;
    uint64_t previous_lease; /* that a put takes from its key, as far as this node knows */
    struct blob *released;   /* the name of the lock whose holder the write removes */
    uint32_t marks;          /* of the lease that is revoked (core/state/own.h) */
    void *memory;            /* freed with the call */
    uint64_t told;   /* what a stream has sent last. A release: the index at which it began */
    mono_ms beat_at; /* the next heartbeat */
};

/* steps.c */
struct native *native_of(const struct call *call);
struct admin_request *native_request(const struct call *call);
/* If the request has a TTL: gives it the id of a new lease, and raises the TTL to a valid one. */
void native_draw_lease(struct call *call);
void native_reply(struct call *call); /* with the text of the call */
/* The write removes this key, or its lease. True: the key holds a lock. */
bool native_note_release(struct call *call, const struct state_kv *kv);
void native_reply_released(struct call *call); /* adds the name of that lock to the text */
/* Runs `write`, unless there is an objection. This node may lag, so one counts only after a
 * read. */
void native_write_unless(struct call *call, native_objection *objects, call_step *write);
native_objection native_lacks_leases;
void native_beat(struct call *call, uint64_t revision);
/* A stream waits for news, and sends a heartbeat if one is due. */
void native_rest(struct call *call, uint64_t revision, call_step *next);

/* keys.c: ends the call, because its write would remove the holder of the lock `released`. */
void native_refuse_release(struct call *call);
/* leases.c: does that if the call's lease holds the lock, and the client is not known to be that
 * holder. Returns true if the call has ended. */
bool native_spare_holder(struct call *call);

call_step native_get, native_list, native_put, native_delete;                 /* keys.c */
call_step native_watch;                                                       /* watch.c */
call_step native_add_lease, native_leases, native_renew, native_revoke;       /* leases.c */
call_step native_lock, native_unlock, native_enter, native_hold, native_note; /* locks.c */
call_step native_holder, native_watch_holder, native_evict;
/* With the fence of the request, if it has one. False: there is none, and the call has ended. */
bool native_find_holder(struct call *call, struct state_kv *holder);
call_step native_move, native_drain, native_drain_member;                       /* moves.c */
call_step native_pause, native_resume;                                          /* pauses.c */
call_step native_last_run, native_begin_run, native_end_run, native_forget_run; /* once.c */
call_step native_forget_lock;                                                   /* forget.c */

/* ---- standing.c ---- */

/* The lock that the request names. */
struct cursor native_lock_name(const struct call *call);
/* By `drain`, or because it is about to be removed. */
bool native_member_is_drained(const struct call *call);
struct pause native_pause_of(const struct call *call); /* of that lock */
/* Is this member drained, or kept out by a pause, and does the client know what that means? */
bool native_is_drained(const struct call *call);
void native_put_drained(const struct call *call, struct jw *j);
void native_put_member(struct buf *out, const struct call *call, raft_id id);
/* Ends the call with a sentence about this contestant. */
void native_refuse_for(struct call *call, int code, const char *subject, uint64_t lease,
                       const char *rest);
/* If the lock is paused, ends the call with a sentence that says so, followed by `consequence`. */
bool native_refuse_paused(struct call *call, int code, const char *consequence);
/* As notes_put(), for the note of the request. `why` may be NULL, and is made printable. */
void native_put_note(const struct call *call, uint32_t flags, struct blob *why, struct buf *memory,
                     struct state_txn *txn);
/* Only if the request has other addresses or units than the holder. */
void native_put_difference(const struct call *call, const struct state_kv *holder, struct jw *j);
void native_put_standing(const struct call *call, const struct state_kv *own,
                         const struct state_kv *holder, struct jw *j);

#endif
