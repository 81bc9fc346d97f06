#include "api/methods.h"

#include <string.h>

#define TAKES(name) &etcd__##name##__descriptor
#define LEFT_OUT(path, instead) {path, NULL, NULL, 0, "raftd does not have this call; " instead}

/* In the order of the manual. A path that ends with a slash stands for all that begin with it. */
/* clang-format off */
static const struct method methods[] = {
    {"kv/range", TAKES(range_request), api_range, 0,
     "Reads a key or a range of keys."},
    {"kv/put", TAKES(put_request), api_put, 0,
     "Writes a key."},
    {"kv/deleterange", TAKES(delete_range_request), api_delete, 0,
     "Deletes a key or a range. More than 10,000 keys take several revisions."},
    {"kv/txn", TAKES(txn_request), api_txn, 0,
     "Compares, then runs one of two lists of operations."},
    {"kv/compaction", TAKES(compaction_request), api_compact, 0,
     "This node drops its history before the revision. The history is bounded without it."},
    {"watch", TAKES(watch_request), api_watch, METHOD_STREAM | METHOD_MANY | METHOD_HELD,
     "A stream with one message for each revision that changes the keys."},

    {"lease/grant", TAKES(lease_grant_request), api_grant, 0,
     "Makes a lease. Its TTL is at least 2 s and 4 election timeouts."},
    {"lease/revoke", TAKES(lease_id), api_revoke, METHOD_URGENT,
     "Ends a lease and deletes its keys."},
    {"lease/keepalive", TAKES(lease_id), api_keep_alive, METHOD_STREAM | METHOD_MANY | METHOD_URGENT,
     "Renews a lease. For an unknown lease, the answer has no TTL."},
    {"lease/timetolive", TAKES(lease_time_to_live_request), api_time_to_live, 0,
     "The remaining seconds, rounded up. For an unknown lease, -1."},
    {"lease/leases", TAKES(empty), api_leases, 0,
     "The ids of all leases."},

    {"election/campaign", TAKES(campaign_request), api_campaign, METHOD_CONTEST | METHOD_HELD,
     "Waits until the client holds the name."},
    {"election/proclaim", TAKES(proclaim_request), api_proclaim, METHOD_CONTEST,
     "Changes the value of the holder."},
    {"election/resign", TAKES(resign_request), api_resign, METHOD_CONTEST,
     "Gives up the name."},
    {"election/leader", TAKES(leader_request), api_leader, METHOD_CONTEST,
     "The key and the value of the holder."},
    {"election/observe", TAKES(leader_request), api_observe, METHOD_CONTEST | METHOD_STREAM | METHOD_HELD,
     "The same as a stream: now and at each change."},
    {"lock/lock", TAKES(lock_request), api_lock, METHOD_CONTEST | METHOD_HELD,
     "A campaign without a value."},
    {"lock/unlock", TAKES(unlock_request), api_unlock, METHOD_CONTEST,
     "Deletes the key of the lock."},

    {"cluster/member/list", TAKES(empty), api_members, METHOD_LOCAL | METHOD_PUBLIC,
     "The members and their URLs, except the loopback URLs of other members."},
    {"maintenance/status", TAKES(empty), api_status, METHOD_LOCAL,
     "The leader, the term, the indexes and the size of the state."},
    {"maintenance/alarm", TAKES(empty), api_nothing, METHOD_LOCAL,
     "Does nothing: raftd has no alarms that need to be cleared."},
    {"maintenance/defragment", TAKES(empty), api_nothing, METHOD_LOCAL,
     "Does nothing: raftd uses free pages again."},
    {"auth/authenticate", TAKES(authenticate_request), api_authenticate, METHOD_LOCAL | METHOD_PUBLIC,
     "A token for the header Authorization."},

    LEFT_OUT("cluster/member/add", "use raftctl add-server"),
    LEFT_OUT("cluster/member/remove", "use raftctl remove-server"),
    LEFT_OUT("cluster/member/promote", "use raftctl promote"),
    LEFT_OUT("cluster/member/update", "use raftctl set-address"),
    LEFT_OUT("maintenance/snapshot", "use raftctl backup"),
    LEFT_OUT("maintenance/transfer-leadership", "use raftctl transfer"),
    LEFT_OUT("maintenance/hash", "raftctl status --json shows the digest"),
    LEFT_OUT("maintenance/hashkv", "raftctl status --json shows the digest"),
    LEFT_OUT("maintenance/downgrade", "see upgrading.md"),
    LEFT_OUT("auth/", "use raftctl new-user and [api] users"),
};
/* clang-format on */

enum { METHODS = sizeof methods / sizeof *methods };

const struct method *method_find(const char *path)
{
    static const char *const aliases[] = {"kv/lease/revoke", "kv/lease/timetolive",
                                          "kv/lease/leases"};

    for (size_t i = 0; i < sizeof aliases / sizeof *aliases; i++) {
        path += strcmp(path, aliases[i]) == 0 ? strlen("kv/") : 0;
    }
    for (const struct method *m = methods; m < methods + METHODS; m++) {
        size_t size = strlen(m->path);

        if (strncmp(path, m->path, size) == 0 && (!path[size] || m->path[size - 1] == '/')) {
            return m;
        }
    }
    return NULL;
}

void api_each_method(api_method_cb *cb, void *arg)
{
    for (const struct method *m = methods; m->run; m++) {
        cb(arg, m->path, m->help);
    }
}
