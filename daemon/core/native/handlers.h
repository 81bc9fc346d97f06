/* handlers.h - the handlers of native.h, and what they share. For this directory only. */
#ifndef RAFTD_CORE_NATIVE_HANDLERS_H
#define RAFTD_CORE_NATIVE_HANDLERS_H

#include "base/jw.h"
#include "core/native/native.h"
#include "core/state/pauses.h"

/* Returns true if this node's state forbids the write. The call then has the error code and the
 * reason. */
typedef bool native_refusal_fn(struct call *call);

struct native_call_state { /* the `own` of each call */
    struct admin_request request;
    struct native_options options;
    native_refusal_fn *check_refuses_write;
    call_step *write_step;
    /* the lease that a put takes from its key, as far as this node knows */
    uint64_t previous_lease;
    struct blob *released_lock_name; /* the name of the lock whose holder the write removes */
    uint32_t
        lease_flag_key_count; /* number of flags of the revoked lease (core/state/internal_keys.h) */
    void *handler_memory;     /* freed with the call */
    uint64_t last_sent; /* what a stream sent last; for a release, the index at which it began */
    mono_ms next_heartbeat_at; /* time of the next heartbeat */
};

/* ---- steps.c ---- */
struct native_call_state *native_state(const struct call *call);
struct admin_request *native_request(const struct call *call);
/* If the request has a TTL, gives it the id of a new lease, and raises the TTL to a valid one. */
void native_assign_new_lease_id(struct call *call);
/* Ends the call with the contents of call_text_buffer() as its answer, or with an error if the
 * client has too many unread answers. */
void native_reply(struct call *call);
/* Call this if the write removes `kv` or its lease. If that key holds a lock, it stores the lock's
 * name in `released_lock_name`. Returns true if `released_lock_name` is set. */
bool native_record_released_lock(struct call *call, const struct state_kv *kv);
/* Like native_reply(), but first adds the name of the lock that the write has released, if any, to
 * the JSON. */
void native_reply_with_release(struct call *call);
/* Runs `write`, unless `refuses` refuses it. This node may lag, so a refusal is checked again after
 * a read, and only then ends the call. */
void native_write_unless_refused(struct call *call, native_refusal_fn *refuses, call_step *write);
native_refusal_fn native_leases_unsupported;
void native_send_heartbeat(struct call *call, uint64_t revision);
/* Puts a stream to sleep until there are changes or its next heartbeat, and then runs `next`. Sends
 * a heartbeat first if one is due. */
void native_wait_for_changes(struct call *call, uint64_t revision, call_step *next);

/* Ends the call with an error, because its write would remove the holder of the lock
 * `released_lock_name`. Defined in keys.c. */
void native_refuse_holder_removal(struct call *call);
/* Refuses the call and returns true if its lease holds a lock, and the client is not known to be
 * that holder. Defined in leases.c. */
bool native_refuse_if_holds_lock(struct call *call);

call_step native_get, native_list, native_put, native_delete; /* keys.c */
call_step native_watch;                                       /* watch.c */
call_step native_add_lease, native_list_leases, native_renew_lease,
    native_revoke_lease; /* leases.c */
call_step native_lock, native_unlock, native_enter_lock_queue, native_renew_candidate,
    native_renew_outside_queue; /* locks.c */
call_step native_get_holder, native_watch_holder, native_evict_holder;
/* Gets the holder of the request's lock, which must have the request's fencing token if one is
 * given. Otherwise ends the call and returns false. */
bool native_find_holder(struct call *call, struct state_kv *holder);
call_step native_move_lock, native_move_lock_for_drain, native_drain_member;        /* moves.c */
call_step native_pause_lock, native_resume_lock;                                    /* pauses.c */
call_step native_get_last_run, native_begin_run, native_end_run, native_forget_run; /* once.c */
call_step native_forget_lock;                                                       /* forget.c */

/* ---- candidate_status.c ---- */

/* Returns the name of the lock that the call's request is about. */
struct cursor native_lock_name(const struct call *call);
/* Returns true if this member is drained, by `drain` or because it is about to be removed. */
bool native_member_is_drained(const struct call *call);
/* Returns the pause of the request's lock. Its revision is 0 if the lock is not paused. */
struct lock_pause native_find_pause(const struct call *call);
/* Returns true if the client has to stay outside the queue, because this member is drained or
 * excluded by a pause, and the client understands such an answer. */
bool native_must_stay_outside(const struct call *call);
/* `is_standby` is true if the client is known to wait, in the queue or outside it. */
void native_put_drain_fields(const struct call *call, bool is_standby, struct jw *j);
void native_put_member_label(struct buf *out, const struct call *call, raft_id id);
/* Ends the call with an error about the candidate with this lease. The sentence is `subject`, the
 * lease and its member in parentheses, and `rest`. */
void native_refuse_with_candidate(struct call *call, int code, const char *subject, uint64_t lease,
                                  const char *rest);
/* If the lock is paused, ends the call with a sentence that says so, followed by `consequence`, and
 * returns true. */
bool native_refuse_if_paused(struct call *call, int code, const char *consequence);
/* Adds the write of the candidate's status record to `txn`, as status_record_put() does, with the
 * contents from the request. `why` may be NULL, and is made printable. */
void native_put_status_record(const struct call *call, uint32_t flags, struct blob *why,
                              struct buf *memory, struct state_txn *txn);
/* Adds the JSON fields `differs` and `difference` if the request has other addresses or units than
 * the holder. */
void native_put_setup_difference(const struct call *call, const struct state_kv *holder,
                                 struct jw *j);
void native_put_candidate_status(const struct call *call, const struct state_kv *own,
                                 const struct state_kv *holder, struct jw *j);

#endif
