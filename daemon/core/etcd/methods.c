#include "core/etcd/handlers.h"

#include <string.h>

#define TAKES(name) &etcd__##name##__descriptor
#define RUN(step, kind, flags) {step, CALL_##kind, METHOD_LEVEL_2 | (flags)}
#define LOCAL(step) {step, CALL_UNCOUNTED, 0}
#define LEFT_OUT(path, rpc, instead)                                                               \
    {path, rpc, NULL, {0}, 0, "raftd does not have this call; " instead}
#define SERVER "/etcdserverpb."
#define ELECTION "/v3electionpb.Election/"
#define HEALTH "/grpc.health.v1.Health/"
#define LOCK "/v3lockpb.Lock/"

/* The table of etcd's calls, in the order of the manual. A path that ends with a slash stands for
 * all paths that begin with it. */
/* clang-format off */
const struct etcd_method etcd_methods[] = {
    {"kv/range", SERVER "KV/Range", TAKES(range_request), RUN(etcd_handle_kv_request, READ, 0), 0,
     "Reads a key or a range of keys."},
    {"kv/put", SERVER "KV/Put", TAKES(put_request), RUN(etcd_handle_kv_request, WRITE, 0), 0,
     "Writes a key."},
    {"kv/deleterange", SERVER "KV/DeleteRange", TAKES(delete_range_request), RUN(etcd_handle_kv_request, WRITE, 0), 0,
     "Deletes a key or a range. More than 10,000 keys take several revisions."},
    {"kv/txn", SERVER "KV/Txn", TAKES(txn_request), RUN(etcd_handle_kv_request, WRITE, 0), 0,
     "Compares, then runs one of two lists of operations."},
    {"kv/compaction", SERVER "KV/Compact", TAKES(compaction_request), RUN(etcd_compact, UNCOUNTED, 0), 0,
     "This node drops its history before the revision. The history is bounded without it."},
    {"watch", SERVER "Watch/Watch", TAKES(watch_request), RUN(etcd_watch, UNCOUNTED, METHOD_STREAM | METHOD_MANY | METHOD_HELD), 0,
     "A stream of the changes of keys."},

    {"lease/grant", SERVER "Lease/LeaseGrant", TAKES(lease_grant_request), RUN(etcd_grant, WRITE, METHOD_CLIENT_STAYS), 0,
     "Makes a lease. Its TTL is at least 2 s and 4 election timeouts."},
    {"lease/revoke", SERVER "Lease/LeaseRevoke", TAKES(lease_id), RUN(etcd_revoke, WRITE, METHOD_URGENT), ETCD_REVOKES,
     "Ends a lease and deletes its keys."},
    {"lease/keepalive", SERVER "Lease/LeaseKeepAlive", TAKES(lease_id), RUN(etcd_keep_alive, READ, METHOD_STREAM | METHOD_MANY | METHOD_URGENT), ETCD_RENEWS,
     "Renews a lease. For an unknown lease, the answer has no TTL."},
    {"lease/timetolive", SERVER "Lease/LeaseTimeToLive", TAKES(lease_time_to_live_request), RUN(etcd_time_to_live, READ, 0), 0,
     "The remaining seconds, rounded up. For an unknown lease, -1."},
    {"lease/leases", SERVER "Lease/LeaseLeases", TAKES(empty), RUN(etcd_list_leases, READ, 0), 0,
     "The ids of all leases."},

    {"election/campaign", ELECTION "Campaign", TAKES(campaign_request), RUN(etcd_campaign, WRITE, METHOD_HELD), ETCD_LOCK_SERVICE,
     "Waits until the client holds the name."},
    {"election/proclaim", ELECTION "Proclaim", TAKES(proclaim_request), RUN(etcd_proclaim, WRITE, 0), ETCD_LOCK_SERVICE,
     "Changes the value of the holder."},
    {"election/resign", ELECTION "Resign", TAKES(resign_request), RUN(etcd_resign, WRITE, 0), ETCD_LOCK_SERVICE,
     "Gives up the name."},
    {"election/leader", ELECTION "Leader", TAKES(leader_request), RUN(etcd_get_election_leader, READ, 0), ETCD_LOCK_SERVICE,
     "The key and the value of the holder."},
    {"election/observe", ELECTION "Observe", TAKES(leader_request), RUN(etcd_observe_election, UNCOUNTED, METHOD_STREAM | METHOD_HELD), ETCD_LOCK_SERVICE,
     "The same as a stream: now and at each change."},
    {"lock/lock", LOCK "Lock", TAKES(lock_request), RUN(etcd_lock, WRITE, METHOD_HELD), ETCD_LOCK_SERVICE,
     "A campaign without a value."},
    {"lock/unlock", LOCK "Unlock", TAKES(unlock_request), RUN(etcd_unlock, WRITE, 0), ETCD_LOCK_SERVICE,
     "Deletes the key of the lock."},

    {"cluster/member/list", SERVER "Cluster/MemberList", TAKES(member_list_request), LOCAL(etcd_list_members), ETCD_PUBLIC,
     "The members and their URLs, except the loopback URLs of members on other hosts."},
    {"maintenance/status", SERVER "Maintenance/Status", TAKES(empty), LOCAL(etcd_status), 0,
     "The leader, the term, the indexes and the size of the state."},
    {"maintenance/transfer-leadership", SERVER "Maintenance/MoveLeader", TAKES(move_leader_request), LOCAL(etcd_move_leader), 0,
     "Hands the leadership to a voter, and answers when that one leads. Any member accepts it."},
    {"maintenance/alarm", SERVER "Maintenance/Alarm", TAKES(empty), LOCAL(etcd_reply_noop), 0,
     "Does nothing: raftd has no alarms that need to be cleared."},
    {"maintenance/defragment", SERVER "Maintenance/Defragment", TAKES(empty), LOCAL(etcd_reply_noop), 0,
     "Does nothing: raftd uses free pages again."},
    {"auth/authenticate", SERVER "Auth/Authenticate", TAKES(authenticate_request), LOCAL(etcd_authenticate), ETCD_PUBLIC,
     "A token for the header Authorization."},
    {"auth/status", SERVER "Auth/AuthStatus", TAKES(empty), LOCAL(etcd_auth_status), 0,
     "Says whether this port has users. A port with users answers only a user. Its revision is always 0."},

    LEFT_OUT("cluster/member/add", SERVER "Cluster/MemberAdd", "use raftctl add-server"),
    LEFT_OUT("cluster/member/remove", SERVER "Cluster/MemberRemove", "use raftctl remove-server"),
    LEFT_OUT("cluster/member/promote", SERVER "Cluster/MemberPromote", "use raftctl promote"),
    LEFT_OUT("cluster/member/update", SERVER "Cluster/MemberUpdate", "use raftctl set-address"),
    LEFT_OUT("maintenance/snapshot", SERVER "Maintenance/Snapshot", "use raftctl backup"),
    LEFT_OUT("maintenance/hash", SERVER "Maintenance/Hash", "raftctl status --json shows the digest"),
    LEFT_OUT("maintenance/hashkv", SERVER "Maintenance/HashKV", "raftctl status --json shows the digest"),
    LEFT_OUT("maintenance/downgrade", SERVER "Maintenance/Downgrade", "see upgrading.md"),
    LEFT_OUT("auth/", SERVER "Auth/", "use raftctl new-user and [api] users"),
};
/* clang-format on */

enum { METHODS = sizeof etcd_methods / sizeof *etcd_methods };

static bool path_matches(const char *known, const char *path, size_t size)
{
    size_t length = strlen(known);

    return (length == size || (length < size && known[length - 1] == '/')) &&
           memcmp(known, path, length) == 0;
}

const struct etcd_method *etcd_find_http_method(const char *path)
{
    static const char *const aliases[] = {"kv/lease/revoke", "kv/lease/timetolive",
                                          "kv/lease/leases"};

    for (size_t i = 0; i < sizeof aliases / sizeof *aliases; i++) {
        path += strcmp(path, aliases[i]) == 0 ? strlen("kv/") : 0;
    }
    size_t size = strlen(path);
    for (const struct etcd_method *m = etcd_methods; m < etcd_methods + METHODS; m++) {
        if (path_matches(m->http_path, path, size)) {
            return m;
        }
    }
    return NULL;
}

const struct etcd_method *etcd_find_grpc_method(const char *path, size_t size)
{
    static const struct etcd_method health[] = {{NULL, HEALTH "Check", TAKES(health_check_request),
                                                 LOCAL(etcd_check_health), ETCD_PUBLIC, NULL},
                                                {NULL,
                                                 HEALTH "Watch",
                                                 TAKES(health_check_request),
                                                 {etcd_watch_health, CALL_UNCOUNTED, METHOD_STREAM},
                                                 ETCD_PUBLIC,
                                                 NULL}};

    for (const struct etcd_method *m = etcd_methods; m < etcd_methods + METHODS; m++) {
        if (path_matches(m->grpc_path, path, size)) {
            return m;
        }
    }
    const struct etcd_method *m = &health[path_matches(health[1].grpc_path, path, size)];
    return path_matches(m->grpc_path, path, size) ? m : NULL;
}
