/* The schemas of the answers of the [api] port, which core/native and ports/api/v1_reply.c
 * write. */
#include "ports/openapi/schema.h"

#define TTL FIELD("ttl_ms", F_INTEGER, "The TTL of the lease, which raftd may have rounded up.")
#define REMAINING                                                                                  \
    FIELD("remaining_ms", F_INTEGER, "The time until the lease expires, unless it is renewed.")
#define INDEX FIELD("index", F_INTEGER, "The index of the write in the log of Raft.")
#define REVISION FIELD("revision", F_INTEGER, "The revision of the cluster after the request.")
#define RELEASED                                                                                   \
    FIELD("released", F_BYTES, "The name of a lock, if the request has removed its holder.")
#define LOCK_NAME FIELD("name", F_BYTES, "The name of the lock.")

/* clang-format off */
const struct schema data_schemas[] = {
    {"Key", "A key and its value.", FIELDS(
        FIELD("key", F_BYTES, "The key.")
        FIELD("value", F_BYTES, "The value. A list with `keys_only` has none.")
        FIELD("size", F_INTEGER | F_ABSENT, "The size of the value in bytes, in a list with `keys_only`.")
        FIELD("create_revision", F_INTEGER, "The revision that created the key.")
        FIELD("mod_revision", F_INTEGER, "The revision that last wrote the key. `if_revision` is compared with it.")
        FIELD("version", F_INTEGER, "The number of writes since the key was created, beginning with 1.")
        FIELD("lease", F_STRING | F_ABSENT, "The id of the key's lease, if it has one."))},
    {"KeyList", "A page of keys.", FIELDS(
        FIELD("revision", F_INTEGER, "The revision at which the page was read. A stream can begin after it.")
        FIELD_OF("kvs", F_OBJECT | F_LIST, "Key", "The keys, in the order of their bytes.")
        FIELD("more", F_BOOLEAN, "True if the page has left keys out.")
        FIELD("next", F_BYTES, "With `more`, the first key that was left out: the `from` of the next page."))},
    {"PutResult", "A key was written.", FIELDS(
        FIELD("revision", F_INTEGER, "The revision of the write, which is the new mod_revision of the key.")
        INDEX
        FIELD("term", F_INTEGER, "The term of the leader that accepted the write.")
        FIELD("previous_lease", F_STRING | F_ABSENT, "The id of a lease that the key has lost by this write, if the node knows that.")
        FIELD("lease", F_STRING | F_ABSENT, "The id of the key's lease, if the request had `ttl` or `lease`.")
        FIELD("ttl_ms", F_INTEGER | F_ABSENT, "The TTL of that lease, or 0 if it has ended since.")
        RELEASED)},
    {"DeleteResult", "A key was deleted, or a client has left a lock.", FIELDS(
        FIELD("deleted", F_INTEGER, "The number of deleted keys. It is 0 if there was nothing to delete.")
        REVISION INDEX RELEASED)},
    {"Change", "A change of a key, in a stream.", FIELDS(
        FIELD_OF("event", F_STRING, "put delete", "`put` or `delete`.")
        FIELD("revision", F_INTEGER, "The revision of the change. It is complete when a later one or a heartbeat follows.")
        FIELD("key", F_BYTES, "The key.")
        FIELD("value", F_BYTES, "For `put`, the new value.")
        FIELD("lease", F_STRING | F_NULL | F_ABSENT, "For `put`, the id of the key's lease, or null."))},
    {"Heartbeat", "A line that a stream has every 5 s.", FIELDS(
        FIELD_OF("event", F_STRING, "hb", "Always `hb`.")
        FIELD("revision", F_INTEGER | F_ABSENT, "For keys: the client has all changes up to this revision, and can resume after it."))},

    {"Lease", "A lease. When it ends, its keys are deleted and its locks are released.", FIELDS(
        FIELD("lease", F_STRING, "Its id, in hexadecimal.")
        TTL REMAINING
        FIELD("keys", F_KEY | F_LIST, "Up to 1,000 of its keys. One that is not UTF-8 is an object with `key_base64`. "
              "A client that holds a lock or waits for it has the key NAME/LEASE.")
        FIELD("more_keys", F_BOOLEAN, "True if it has more keys than those."))},
    {"LeaseList", "A page of leases.", FIELDS(
        FIELD_OF("leases", F_OBJECT | F_LIST, "Lease", "Up to 1,024 leases, in the order of their ids.")
        FIELD("more_after", F_STRING | F_NULL, "The `after` of the next page, or null on the last one."))},
    {"RevokeResult", "A lease has ended.", FIELDS(
        FIELD("lease", F_STRING, "Its id, in hexadecimal.")
        FIELD("deleted", F_INTEGER, "The number of deleted keys.")
        REVISION RELEASED)},

    {"HolderDetails", "A part of other schemas.", FIELDS(
        FIELD("member", F_INTEGER | F_NULL, "The id of the member through which the holder has entered, or null if that is unknown.")
        FIELD("member_name", F_STRING | F_ABSENT, "The name of that member, if the node knows it.")
        FLAG("has_namesake", "if another member has that name, too.")
        FLAG("evicted", "if the holder was evicted, and its lease has not ended yet.")
        FLAG("stopping", "if the holder was asked to step down, or stops its work by itself.")
        FLAG("starting", "if the holder's work does not run yet, has not passed its check yet, or is being restarted.")
        FLAG("failing", "if the holder is `starting` because its check has failed, and it keeps the lock because no other host would do better.")
        FLAG("stuck", "if the holder cannot stop its work, and so keeps the lock.")
        FLAG("follows_leader", "if the lock moves to each new leader, because its check is `raftctl is-leader`.")
        FIELD_OF("paused", F_OBJECT | F_ABSENT, "Pause", "Only while the lock is paused.")
        FLAG("down", "if the lock is paused without `--stop`, and its service is known not to run.")
        FIELD("since_ms", F_INTEGER | F_NULL, "When the holder got the lock, in milliseconds since 1970 on the leader's clock, or null if that is unknown.")
        FLAG("since_bound", "if the node did not see that change, so it may have been earlier."))},
    {"Pause", "From `raftctl pause` until `raftctl resume`, a lock does not move, and its service may be down.", FIELDS(
        FIELD("member", F_INTEGER | F_NULL, "The id of the only member that may hold the lock, or null if the lock stays free.")
        FIELD("member_name", F_STRING | F_ABSENT, "The name of that member, if the node knows it.")
        FLAG("has_namesake", "if another member has that name, too.")
        FIELD_OF("last", F_OBJECT | F_ABSENT, "LastHolder", "Only if the lock stays free, and its last holder is known.")
        FIELD("since_ms", F_INTEGER, "When the pause began, in milliseconds since 1970."))},
    {"LastHolder", "The member that goes first after `raftctl resume`.", FIELDS(
        FIELD("member", F_INTEGER, "Its id.")
        FIELD("member_name", F_STRING | F_ABSENT, "Its name, if the node knows it.")
        FLAG("has_namesake", "if another member has that name, too."))},
    {"Holder", "The client that holds a lock.", FIELDS(
        LOCK_NAME
        FIELD("value", F_BYTES, "The value that the holder has given.")
        FIELD("lease", F_STRING, "The id of the holder's lease.")
        FIELD("fence", F_INTEGER, "A number that is higher for each later holder. The holder passes it on with each write.")
        ALL_OF("HolderDetails", 0))},
    {"LockResult", "The client has acquired the lock, and is its holder.", FIELDS(
        ALL_OF("Holder", 0) TTL REMAINING)},
    {"EvictResult", "The holder that was evicted.", FIELDS(
        ALL_OF("Holder", 0) TTL)},
    {"LockState", "A lock, which may be free. A free one has only `name`, `value`, `lease`, `fence` and perhaps `paused` and `down`.", FIELDS(
        LOCK_NAME
        FIELD("value", F_BYTES | F_NULL, "The holder's value, or null if the lock is free.")
        FIELD("lease", F_STRING | F_NULL, "The id of the holder's lease, or null if the lock is free.")
        FIELD("fence", F_INTEGER | F_NULL, "The holder's fence, or null if the lock is free.")
        ALL_OF("HolderDetails", F_ABSENT))},

    {"Refusal", "An error.", FIELDS(
        FIELD("error", F_OBJECT, "What has failed.")
        FIELD("error.code", F_STRING, "A stable word for programs. The description of each status has its codes.")
        FIELD("error.message", F_STRING, "A sentence for people. It may change."))},
    {"Failure", "An error. In a stream, it is the last line.", FIELDS(
        ALL_OF("Refusal", 0)
        FIELD_OF("holder", F_OBJECT | F_ABSENT, "LockState", "With the `conflict` of a lock: its holder. The lock may have become free just after the wait.")
        FIELD("oldest_revision", F_INTEGER | F_ABSENT, "With `compacted`: the oldest revision whose changes the node has.")
        FLAG("evicted", "if a renewal fails because of an eviction. The client may use the rest of its time to stop."))},
    {"Document", "An OpenAPI document.", FIELDS()},
    {0},
};
/* clang-format on */
