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

struct admin_zone { /* a client's time zone, as it was during the last period */
    bool is_known;
    int32_t offset_s, earlier_offset_s; /* east of UTC, since and before `changed_at_ms` */
    uint64_t changed_at_ms;
};

struct admin_job_run { /* a run of a job of `raftctl once` */
    uint64_t id;       /* 0: the request has no run */
    uint64_t period_ms, timer_fired_ms, elapsed_ms;
    uint32_t exit_status;
    bool retry, not_started, monthly;
    struct admin_zone zone;
};

enum { ADMIN_ETAGS_MAX = 8 };

/* The revisions that an HTTP If-Match or If-None-Match header lists. They are not sent over the
 * admin socket. */
struct admin_etags {
    bool is_header_present, matches_any; /* matches_any: the header matches every revision */
    uint8_t count;
    uint64_t revisions[ADMIN_ETAGS_MAX];
};

struct admin_http_preconditions {
    struct admin_etags if_match, if_none_match;
};

struct admin_request {
    /* Chosen by the client and returned in the reply; requests may be pipelined. */
    uint64_t id;
    char command[32]; /* a name in the table of commands */
    uint32_t timeout_ms;
    struct blob *key;   /* NULL: none */
    struct blob *value; /* NULL: none */
    bool has_if_revision, has_fence, has_start_after, allow_stale_read;
    uint64_t if_revision;
    struct admin_http_preconditions *http_preconditions; /* owned; NULL: none */
    uint64_t fence;
    struct blob *fence_lock_name; /* the lock that `fence` belongs to; NULL: `fence` is a term */
    uint64_t limit;               /* list: the maximum number of keys; 0: all */
    struct blob *start_key;       /* list: the key to start at; NULL: the first */
    bool keys_only;               /* list */
    uint32_t member_id;           /* membership commands */
    uint32_t replaced_member_id;  /* replace-server, drain-lock: the member that leaves */
    char address[270];            /* membership commands */
    bool learner, no_wait, force, will_force;
    char text_argument
        [65];       /* a log level, a member's name, a cluster id, or the reason for remove-lease */
    uint64_t lease; /* 0: none */
    bool unless_lock_held;     /* remove-lease: refuse it if the lease holds a lock */
    uint64_t ttl_ms;           /* of a new lease; 0: none */
    struct blob *cgroup;       /* the client's control group; the lease ends with it. NULL: none */
    uint32_t cgroup_linger_ms; /* delay between the end of that group and the end of the lease */
    bool is_prefix_watch, wants_watch_progress; /* watch-key */
    bool yields_when_asked, work_is_running,
        host_is_unfit; /* what a lock candidate reports about itself */
    /* This field and the next three go into the candidate's status record
     * (core/state/status_record.h). */
    uint32_t status_record_flags;
    uint64_t setup_hash, confirmed_choice;
    struct blob *unit_names;     /* unit names, separated by spaces; NULL: none */
    struct blob *setup_parts;    /* the parts of `setup_hash`, separated by spaces; NULL: none */
    struct blob *instance_facts; /* the encoded facts of the client's instance; NULL: none */
    /* the status record's reason, as unprivileged users see it; NULL: none */
    struct blob *public_why;
    uint32_t lock_end_reason; /* remove-lease, release: enum lock_end */
    /* For hold, the time within which the program stops. For a change, how long it waits for such a
     * stop. */
    uint32_t grace_ms;
    bool has_limited_wait;     /* hold: the client waits only for a limited time */
    bool program_is_starting;  /* hold: the program has not passed its check yet */
    uint32_t start_timeout_ms; /* hold: the time that the program has to pass its check */
    /* hold, release: the program stops because its check has failed for this long */
    uint32_t check_failing_ms;
    uint64_t start_after; /* watch-key, list: a revision. leases: a lease id */
    struct admin_job_run job_run;
};
/* Frees the memory that the request owns, and clears its pointers. */
void admin_request_done(struct admin_request *r);
/* Returns a copy of `r` that takes over its allocated memory. The pointers in `r` are cleared, and
 * its other fields remain. */
struct admin_request admin_request_move(struct admin_request *r);
/* Returns the instance facts that the request carries, or empty facts if it has none. */
static inline struct instance_facts admin_request_facts(const struct admin_request *r)
{
    return instance_decode(cursor_over(r->instance_facts ? r->instance_facts->data : NULL,
                                       r->instance_facts ? r->instance_facts->size : 0));
}

struct admin_reply {
    uint64_t id;
    int code;              /* 0, or negative RD_E... */
    bool has_more_replies; /* more replies to this id follow (watch, changes) */
    uint32_t leader_id;    /* with errors: the leader; 0: unknown */
    struct blob *message;  /* with errors: the error message; NULL: none */
    struct blob *json;     /* the result, or facts about an error; NULL: none */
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
 * request's `text_argument` has the reason. The caller parses requests with FRAME_ADMIN_MAX, and
 * replies with FRAME_ADMIN_REPLY_MAX. */
int admin_request_decode(const struct frame *f, struct admin_request *out);
int admin_reply_decode(const struct frame *f, struct admin_reply *out);

#endif
