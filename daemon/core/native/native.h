/* native.h - raftd's own methods for keys, leases and locks. The admin socket and the paths under
 * /v1/ make the same requests and get the same JSON. Pure. Threads: that of the node. */
#ifndef RAFTD_CORE_NATIVE_NATIVE_H
#define RAFTD_CORE_NATIVE_NATIVE_H

#include "core/call/call.h"
#include "core/wire/admin.h"

enum native_op {
    NATIVE_GET,
    NATIVE_LIST,
    NATIVE_PUT,
    NATIVE_DELETE,
    NATIVE_WATCH,
    NATIVE_GRANT,
    NATIVE_LEASES, /* the lease with the request's id, or a page of all leases */
    NATIVE_RENEW,
    NATIVE_REVOKE,
    NATIVE_LOCK, /* waits until the client holds the lock */
    NATIVE_UNLOCK,
    NATIVE_ENTER, /* these two never wait, so that a client survives a restart of raftd */
    NATIVE_HOLD,
    NATIVE_NOTE, /* replaces HOLD for a candidate that is outside the queue */
    NATIVE_HOLDER,
    NATIVE_WATCH_HOLDER,
    NATIVE_EVICT,
    NATIVE_MOVE,
    NATIVE_DRAIN,
    NATIVE_DRAIN_MEMBER,
    NATIVE_FORGET_LOCK,
    NATIVE_PAUSE,
    NATIVE_RESUME,
    NATIVE_LAST_RUN, /* these four are for `raftctl once` */
    NATIVE_BEGIN_RUN,
    NATIVE_END_RUN,
    NATIVE_FORGET_RUN,
    NATIVE_OPS,
};
extern const struct method native_methods[NATIVE_OPS];

struct native_options {    /* what the admin protocol has no field for */
    uint64_t lock_wait_ms; /* how long to wait for a lock */
    uint32_t heartbeat_ms; /* interval of a stream's heartbeats; 0 for none */
    bool wants_raw_value;  /* the answer is the value of the key instead of JSON */
    bool is_http;          /* the request has come by a path under /v1/ */
};

/* Creates a call for a native request, as call_new() does. The request must have passed the check
 * of its operation (request.h), and the call takes over its blobs. The sink gets each answer as a
 * struct buf, and each message as a struct native_stream_update. After a get or a put, the call's
 * `result.revision` is the mod_revision of the key. */
struct call *native_call_new(struct frontend *frontend, const struct method *method,
                             struct admin_request *request, const struct native_options *options,
                             const struct call_transport *sink, void *client);

enum native_update_kind {
    NATIVE_NEWS_BEGUN,   /* the watch of keys is open */
    NATIVE_NEWS_CHANGES, /* at least one event */
    NATIVE_NEWS_HOLDER,
    NATIVE_NEWS_NOTHING, /* a heartbeat, or only a later revision */
};

struct native_stream_update {
    enum native_update_kind kind;
    uint64_t revision; /* the client has all changes up to this one. 0 in the stream of a lock */
    const struct watch_event *events;
    uint32_t events_count;
    const struct buf *holder_json; /* JSON */
};

#endif
