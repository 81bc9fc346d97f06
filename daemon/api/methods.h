/* methods.h - the table of methods, and their handlers. For this directory only. */
#ifndef RAFTD_API_METHODS_H
#define RAFTD_API_METHODS_H

#include "api/call.h"

const struct method *method_find(const char *path); /* the part after /v3/. NULL: none */

call_step api_range, api_put, api_delete, api_txn, api_compact;                /* kv.c */
call_step api_watch;                                                           /* watch.c */
call_step api_grant, api_revoke, api_keep_alive, api_time_to_live, api_leases; /* lease.c */
call_step api_campaign, api_proclaim, api_resign, api_leader, api_observe;     /* election.c */
call_step api_lock, api_unlock;
call_step api_members, api_status, api_nothing, api_authenticate; /* cluster.c */

/* For the handlers under /v1/, too. A user with a prefix needs a read before the first two. */
enum api_failure api_lease_access(struct call *call); /* may the user use all keys of its lease? */
void api_revoke_then(struct call *call, call_step *next);
/* Each of these two returns false if it has ended the call. */
bool api_contest_begin(struct call *call, ProtobufCBinaryData name);
bool api_contest_watch(struct call *call); /* from now on; it can fail only the first time */
call_step api_contest_leave;

#endif
