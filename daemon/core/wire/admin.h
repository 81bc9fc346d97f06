/* admin.h - requests and replies of the admin socket as bytes (proto/admin.proto).
 *
 * A result travels as the JSON text that users see with --json. Only the daemon writes it, so
 * HTTP, raftctl and scripts show the same, and an older raftctl shows the fields of a newer
 * daemon.
 *
 * Threads:   any.
 * Ownership: decoded structs own their bytes until *_done(). */
#ifndef RAFTD_CORE_WIRE_ADMIN_H
#define RAFTD_CORE_WIRE_ADMIN_H

#include <stdint.h>

#include "base/buf.h"
#include "base/instance.h"
#include "base/mem.h"
#include "core/wire/frame.h"

enum {
    ADMIN_MESSAGE_MAX = 4096,       /* bytes of an error's sentence */
    ADMIN_CGROUP_MAX = 4095,        /* bytes of a control group's path */
    ADMIN_UNITS_MAX = 32768,        /* bytes of the names of a lock's units; a note keeps fewer */
    ADMIN_PARTS_MAX = 1000,         /* bytes of the words for its addresses and units */
    ADMIN_FACTS_MAX = 1000,         /* bytes of the facts of an instance, also of a later release */
    ADMIN_GRACE_DEFAULT_MS = 90000, /* as systemd gives a unit to stop */
    ADMIN_NOTE_WAIT_MS = 1000,      /* between two `note-wait` requests of one client */
    ADMIN_JSON_MAX = FRAME_ADMIN_REPLY_MAX - FRAME_HEAD - FRAME_HEADER_MAX, /* bytes of a result */
};

#define ADMIN_TOO_LARGE "%s has %u bytes, the limit is %u" /* a field of a request */

#define ADMIN_EVERY_MS_MIN UINT64_C(1000)
#define ADMIN_EVERY_MS_MAX (366 * UINT64_C(86400000))

struct admin_run { /* of `raftctl once` */
    uint64_t id;   /* 0: the request has no run */
    uint64_t every_ms, fired_ms, elapsed_ms;
    uint32_t status;
    bool retry, not_started, monthly;
};

enum { ADMIN_TAGS_MAX = 8 };

/* The revisions that an If-Match or If-None-Match of HTTP lists. The protocol does not carry
 * them. */
struct admin_tags {
    bool is_given, is_any; /* is_any: each revision is listed */
    uint8_t count;
    uint64_t revisions[ADMIN_TAGS_MAX];
};

struct admin_conditions {
    struct admin_tags match, none_match;
};

struct admin_request {
    /* Chosen by the client and returned in the reply; requests may be pipelined. */
    uint64_t id;
    char command[32]; /* a name in the table of commands */
    uint32_t timeout_ms;
    struct blob *key;   /* NULL: none */
    struct blob *value; /* NULL when none */
    bool if_revision_set, fence_set, after_set, stale;
    uint64_t if_revision;
    struct admin_conditions *conditions; /* owned; NULL: none */
    uint64_t fence;
    struct blob *lock;  /* the fence is that of its holder; NULL: the fence is a term */
    uint64_t limit;     /* list; 0: all */
    struct blob *from;  /* list: no key before this one; NULL: from the first */
    bool keys_only;     /* list */
    uint32_t member_id; /* membership commands */
    uint32_t replaces;  /* replace-server, drain-lock: the member that leaves */
    char address[270];  /* membership commands */
    bool learner, no_wait, force, will_force;
    char text[65];            /* log-level; a member's name; a cluster id; remove-lease: why */
    uint64_t lease;           /* 0: none */
    bool unless_held;         /* remove-lease: refuse it if the lease holds a lock */
    uint64_t ttl_ms;          /* of a new lease; 0: none */
    struct blob *cgroup;      /* the client's control group, whose end ends the lease; NULL: none */
    uint32_t linger_ms;       /* from the end of that group to the end of the lease */
    bool prefix, progress;    /* watch-key */
    bool yields, runs, unfit; /* of a contestant */
    uint32_t note_flags;      /* these four go into its note (core/state/notes.h) */
    uint64_t setup, confirms;
    struct blob *units;      /* names with blanks between; NULL: none */
    struct blob *parts;      /* of `setup`, in the same form */
    struct blob *facts;      /* of its instance, encoded; NULL: none */
    struct blob *public_why; /* the reason of its note for unprivileged users; NULL: none */
    uint32_t reason;         /* remove-lease, release: enum lock_end */
    uint32_t grace_ms;   /* hold: it stops within this time. A change: it allows for such a stop */
    bool timed;          /* hold: its wait has a limit */
    bool starting;       /* hold: its program has not passed its check yet */
    uint32_t start_ms;   /* hold: the program has so long for that */
    uint32_t failing_ms; /* hold, release: its check has failed for so long, so it stops */
    uint64_t after;      /* watch-key, list: a revision. leases: an id */
    struct admin_run run;
};
void admin_request_done(struct admin_request *r);
/* The result owns the memory of `r`, which keeps only its plain fields. */
struct admin_request admin_request_take(struct admin_request *r);
/* Returns the facts of the request. They are empty if it has none. */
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
    struct blob *message; /* with errors: one sentence; NULL: none */
    struct blob *json;    /* the result, or facts about an error; NULL: none */
};
void admin_reply_done(struct admin_reply *r);

/* Appends one frame. -RD_ETOO_LARGE (a key above STATE_KEY_MAX, a value above STATE_VALUE_MAX),
 * -RD_EINVALID (text that is not UTF-8): nothing was appended. */
int admin_request_encode(const struct admin_request *r, struct buf *out);
/* Appends one frame. -RD_ETOO_LARGE (json above ADMIN_JSON_MAX): nothing was appended. A message
 * above ADMIN_MESSAGE_MAX is cut, and one that is not UTF-8 is repaired. A code that is not in
 * base/err.h is sent as `invalid`. An empty message or json counts as none.
 * `message` and `json` are borrowed and may be NULL. */
int admin_reply_put(struct buf *out, uint64_t id, int code, bool more, uint32_t leader,
                    const char *message, const void *json, size_t json_size);

/* 0, -RD_EPROTOCOL or -RD_ETOO_LARGE. With -RD_ETOO_LARGE a field is above its limit: `out->id` is
 * set for the refusal, the `text` of a request has the reason, there is nothing to free, and the
 * next frame can be read. Frames of replies were parsed with FRAME_ADMIN_REPLY_MAX, frames of
 * requests with FRAME_ADMIN_MAX. */
int admin_request_decode(const struct frame *f, struct admin_request *out);
int admin_reply_decode(const struct frame *f, struct admin_reply *out);

#endif
