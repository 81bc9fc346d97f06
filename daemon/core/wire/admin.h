/* admin.h - encodes and decodes the requests and replies of the admin socket (proto/admin.proto).
 *
 * A result is sent as the JSON text that users see with --json. Only the daemon writes that text,
 * so HTTP, raftctl and scripts show the same data, and an older raftctl shows the fields of a newer
 * daemon.
 *
 * Threads: any.
 * Ownership: a decoded struct owns its bytes until its *_done() function is called. */
#ifndef RAFTD_CORE_WIRE_ADMIN_H
#define RAFTD_CORE_WIRE_ADMIN_H

#include <stdint.h>

#include "base/buf.h"
#include "base/instance.h"
#include "base/mem.h"
#include "core/wire/frame.h"

enum {
    ADMIN_MESSAGE_MAX = 4096, /* bytes of an error message */
    ADMIN_CGROUP_MAX = 4095,  /* bytes of a control group's path */
    ADMIN_UNITS_MAX = 32768,  /* bytes of a lock's unit names; a status record keeps fewer */
    ADMIN_PARTS_MAX = 1000,   /* bytes of the words that describe a lock's addresses and units */
    ADMIN_FACTS_MAX = 1000,   /* bytes of an instance's facts, including those of a later release */
    ADMIN_GRACE_DEFAULT_MS = 90000, /* the time that systemd gives a unit to stop */
    ADMIN_RECORD_WAIT_MS = 1000,    /* interval between a client's `note-wait` requests */
    ADMIN_JSON_MAX = FRAME_ADMIN_REPLY_MAX - FRAME_HEAD - FRAME_HEADER_MAX, /* bytes of a result */
};

/* takes a field's name, size and limit */
#define ADMIN_TOO_LARGE "%s has %u bytes, the limit is %u"

#define ADMIN_EVERY_MS_MIN UINT64_C(1000)
#define ADMIN_EVERY_MS_MAX (366 * UINT64_C(86400000))

struct admin_run { /* a run of a job of `raftctl once` */
    uint64_t id;   /* 0: the request has no run */
    uint64_t every_ms, fired_ms, elapsed_ms;
    uint32_t status;
    bool retry, not_started, monthly;
};

enum { ADMIN_ETAGS_MAX = 8 };

/* The revisions that an HTTP If-Match or If-None-Match header lists. They are not sent over the
 * admin socket. */
struct admin_etags {
    bool is_given, matches_any; /* matches_any: the header matches every revision */
    uint8_t count;
    uint64_t revisions[ADMIN_ETAGS_MAX];
};

struct admin_conditions {
    struct admin_etags match, none_match;
};

struct admin_request {
    /* Chosen by the client and returned in the reply; requests may be pipelined. */
    uint64_t id;
    char command[32]; /* a name in the table of commands */
    uint32_t timeout_ms;
    struct blob *key;   /* NULL: none */
    struct blob *value; /* NULL: none */
    bool if_revision_set, fence_set, after_set, stale;
    uint64_t if_revision;
    struct admin_conditions *conditions; /* owned; NULL: none */
    uint64_t fence;
    struct blob *lock;  /* the lock that `fence` belongs to; NULL: `fence` is a term */
    uint64_t limit;     /* list: the maximum number of keys; 0: all */
    struct blob *from;  /* list: the key to start at; NULL: the first */
    bool keys_only;     /* list */
    uint32_t member_id; /* membership commands */
    uint32_t replaces;  /* replace-server, drain-lock: the member that leaves */
    char address[270];  /* membership commands */
    bool learner, no_wait, force, will_force;
    char text[65];  /* a log level, a member's name, a cluster id, or the reason for remove-lease */
    uint64_t lease; /* 0: none */
    bool unless_held;         /* remove-lease: refuse it if the lease holds a lock */
    uint64_t ttl_ms;          /* of a new lease; 0: none */
    struct blob *cgroup;      /* the client's control group; the lease ends with it. NULL: none */
    uint32_t linger_ms;       /* delay between the end of that group and the end of the lease */
    bool prefix, progress;    /* watch-key */
    bool yields, runs, unfit; /* what a lock candidate reports about itself */
    /* This field and the next three go into the candidate's status record
     * (core/state/status_record.h). */
    uint32_t record_flags;
    uint64_t setup, confirms;
    struct blob *units; /* unit names, separated by spaces; NULL: none */
    struct blob *parts; /* the parts of `setup`, separated by spaces; NULL: none */
    struct blob *facts; /* the encoded facts of the client's instance; NULL: none */
    /* the status record's reason, as unprivileged users see it; NULL: none */
    struct blob *public_why;
    uint32_t reason; /* remove-lease, release: enum lock_end */
    /* For hold, the time within which the program stops. For a change, how long it waits for such a
     * stop. */
    uint32_t grace_ms;
    bool timed;        /* hold: the client waits only for a limited time */
    bool starting;     /* hold: the program has not passed its check yet */
    uint32_t start_ms; /* hold: the time that the program has to pass its check */
    /* hold, release: the program stops because its check has failed for this long */
    uint32_t failing_ms;
    uint64_t after; /* watch-key, list: a revision. leases: a lease id */
    struct admin_run run;
};
/* Frees the memory that the request owns, and clears its pointers. */
void admin_request_done(struct admin_request *r);
/* Returns a copy of `r` that takes over its allocated memory. The pointers in `r` are cleared, and
 * its other fields remain. */
struct admin_request admin_request_take(struct admin_request *r);
/* Returns the instance facts that the request carries, or empty facts if it has none. */
static inline struct instance_facts admin_request_facts(const struct admin_request *r)
{
    return instance_decode(
        cursor_over(r->facts ? r->facts->data : NULL, r->facts ? r->facts->size : 0));
}

struct admin_reply {
    uint64_t id;
    int code;             /* 0, or negative RD_E... */
    bool more;            /* more replies to this id follow (watch, changes) */
    uint32_t leader;      /* with errors: the leader; 0: unknown */
    struct blob *message; /* with errors: the error message; NULL: none */
    struct blob *json;    /* the result, or facts about an error; NULL: none */
};
void admin_reply_done(struct admin_reply *r);

/* Appends the request to `out` as one frame, and returns 0. Appends nothing and returns
 * -RD_ETOO_LARGE if a field exceeds its limit (such as STATE_KEY_MAX or STATE_VALUE_MAX), or
 * -RD_EINVALID if a text is not UTF-8. */
int admin_request_encode(const struct admin_request *r, struct buf *out);
/* Appends a reply to `out` as one frame, and returns 0. Appends nothing and returns -RD_ETOO_LARGE
 * if the JSON exceeds ADMIN_JSON_MAX. A message is truncated to ADMIN_MESSAGE_MAX, and repaired if
 * it is not UTF-8. A code that is not in base/err.h is sent as `invalid`. `message` and `json` are
 * borrowed, and may be NULL or empty if there is none. */
int admin_reply_put(struct buf *out, uint64_t id, int code, bool more, uint32_t leader,
                    const char *message, const void *json, size_t json_size);

/* These decode a frame into `out`, and return 0, -RD_EPROTOCOL if it is malformed, or
 * -RD_ETOO_LARGE if a field exceeds its limit. In the last case the next frame can still be read
 * and there is nothing to free; `out->id` is set so that the caller can refuse the request, and a
 * request's `text` has the reason. The caller parses requests with FRAME_ADMIN_MAX, and replies
 * with FRAME_ADMIN_REPLY_MAX. */
int admin_request_decode(const struct frame *f, struct admin_request *out);
int admin_reply_decode(const struct frame *f, struct admin_reply *out);

#endif
