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

#endif
