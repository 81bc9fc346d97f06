/* handlers.h - the handlers of etcd.h, and what they share. For this directory only. */
#ifndef RAFTD_CORE_ETCD_HANDLERS_H
#define RAFTD_CORE_ETCD_HANDLERS_H

#include "core/etcd/etcd.h"

/* reply.c: these functions build the parts of an answer in calls->scratch, which also keeps their
 * keys and values alive. */
void *etcd_new_scratch_message(struct call *call, const ProtobufCMessageDescriptor *type);
Etcd__ResponseHeader *etcd_new_header(struct call *call, uint64_t revision);
Etcd__ResponseHeader *etcd_current_header(struct call *call);
Etcd__KeyValue *etcd_new_key_value(struct call *call, struct state_kv kv);
ProtobufCBinaryData etcd_copy_bytes(struct call *call, const uint8_t *data, size_t size);
/* Wraps bytes for protobuf-c without copying them. Because the result borrows, an answer may use it
 * only for a single field of its outermost struct. */
ProtobufCBinaryData etcd_borrow_bytes(const uint8_t *data, size_t size);

/* These functions end the call, with an answer or with an error. */
void etcd_reply(struct call *call, const ProtobufCMessage *message);
void etcd_reply_if_fits(struct call *call, const ProtobufCMessage *message, size_t size_max);
void etcd_reply_header(struct call *call); /* only a header, or the write's error */
void etcd_fail(struct call *call, enum etcd_failure failure);
/* with the text in call->why */
void etcd_fail_with_why(struct call *call, enum etcd_failure failure);
bool etcd_end_call_if_failed(
    struct call *call); /* as call_end_if_failed(), but a failed compare is not an error */

call_step etcd_handle_kv_request; /* kv.c: each request that a RequestOp can hold */
call_step etcd_compact;
call_step etcd_watch;                                                   /* watch.c */
call_step etcd_grant, etcd_revoke, etcd_time_to_live, etcd_list_leases; /* lease.c */
call_step etcd_renew;      /* renews call->lease; the answer is a uint64_t: the TTL, or 0 */
call_step etcd_keep_alive; /* keepalive.c */
call_step etcd_campaign, etcd_proclaim, etcd_resign, etcd_get_election_leader,
    etcd_observe_election; /* election.c */
call_step etcd_lock, etcd_unlock;
call_step etcd_list_members, etcd_status, etcd_reply_noop, etcd_auth_status,
    etcd_authenticate; /* cluster.c */
call_step etcd_move_leader;
call_step etcd_check_health, etcd_watch_health; /* health.c */

/* redirect.c: these functions decide how long a client may wait at a node that cannot serve
 * call->lease. */
mono_ms etcd_leader_wait_deadline(const struct call *call);
bool etcd_try_redirect_renewal(struct call *call); /* true if it has taken over the call */
/* call it after a successful renewal */
void etcd_clear_retry_timers(struct call_engine *calls, uint64_t lease);

#endif
