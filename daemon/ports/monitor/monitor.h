/* monitor.h - the read-only HTTP side: the leader, health, status and metrics (raftd-http(7)).
 *
 * libevent's callbacks only queue requests. monitor_turn() answers them from the state at that
 * moment, so a claim to lead is computed when it is sent.
 *
 * Threads:   loop thread only.
 * Limits:    those of server.h. A request has no body. At most `max_watchers` requests wait or
 *            stream; another one gets 503. A client that leaves HTTP_UNREAD_MAX bytes of a stream
 *            unread is disconnected.
 *            Viewers (streams of the overview) are counted apart: at most MONITOR_VIEWERS_MAX, and
 *            at most `max_watchers`. A slow viewer misses overviews.
 *            At most MONITOR_CHECKS_MAX checks of locks wait for their answer; another one
 *            gets 503.
 * Ownership: a call exists from monitor_ops.answer_status, .answer_members or .check_lock until its
 *            answer. */
#ifndef RAFTD_PORTS_MONITOR_MONITOR_H
#define RAFTD_PORTS_MONITOR_MONITOR_H

#include "base/mem.h"
#include "ports/http/operation.h"
#include "ports/http/server.h"

struct monitor;
struct monitor_call; /* one request that is answered later */

enum {
    MONITOR_CONNECTIONS_SPARE = 256, /* in addition to max_watchers */
    MONITOR_VIEWERS_MAX = MONITOR_CONNECTIONS_SPARE / 2,
    MONITOR_CHECKS_MAX = 512,
    MONITOR_NAME_MAX = 463,       /* bytes of the name of a lock */
    MONITOR_VIEW_MS = 1000,       /* between two overviews, if nothing changes */
    MONITOR_VIEW_MIN_MS = 50,     /* from a change to its overview */
    MONITOR_VIEW_BEAT_MS = 250,   /* the page relies on it to notice a node that hangs */
    MONITOR_IDLE_MS = 75000,      /* from an answer to the next whole request */
    MONITOR_WAIT_MAX_MS = 600000, /* the longest time in ?wait= */
};

/* An etag has three parts, so that a poll also waits if a load balancer sends it to another member:
 * a hash of what all members say about the leader, the id of the member, and that member's own
 * state. */
enum { MONITOR_ETAG_LEADER_SHIFT = 32, MONITOR_ETAG_MEMBER_SHIFT = 16 };

static inline uint64_t monitor_etag(uint32_t leader, uint16_t member, uint16_t own_state)
{
    return (uint64_t)leader << MONITOR_ETAG_LEADER_SHIFT |
           (uint64_t)member << MONITOR_ETAG_MEMBER_SHIFT | own_state;
}

struct monitor_state {    /* what this node knows of the leader now */
    uint64_t etag;        /* of monitor_etag(); changes when anything but times changes */
    bool is_leader_known; /* a leader is known */
    bool is_leader;       /* this node may claim to lead */
    bool is_follower;
    bool is_ready;
};

/* The callbacks with which the daemon builds the answers. All are called from monitor_turn(). Their
 * output is sent to a client, so a claim to lead in it counts from then on. */
struct monitor_ops {
    void *server;
    void (*get_leader_state)(void *server, struct monitor_state *out);
    void (*put_leader)(void *server, struct buf *out);                  /* the body of /v1/leader */
    void (*put_readiness)(void *server, bool verbose, struct buf *out); /* lines of text */
    /* Appends one line that says what this node is. With `claim`, the line includes its claim to
     * lead, if it has one. */
    void (*put_health)(void *server, bool claim, struct buf *out);
    void (*put_metrics)(void *server, struct buf *out);
    void (*put_overview)(void *server, struct buf *out);
    void (*put_history)(void *server, struct buf *out);
    /* false if hidden */
    bool (*put_lock_history)(void *server, struct cursor name, struct buf *out);
    uint64_t (*overview_hash)(void *server); /* a hash of leader, verdict, links and locks */
    /* Registers a sidecar that has announced itself. `name` is a valid name, or NULL. Returns NULL
     * if there are too many names. Otherwise unregister_sidecar() gets the result when the stream
     * ends, which may be in monitor_close(). */
    void *(*begin_sidecar)(void *server, const char *name);
    void (*end_sidecar)(void *server, void *sidecar);
    /* These two must call monitor_answer() once, now or later. */
    void (*answer_status)(void *server, struct monitor_call *call);
    void (*answer_members)(void *server, struct monitor_call *call);
    void (*check_lock)(void *server, struct monitor_call *call); /* calls monitor_answer_lock() */
};

struct monitor_config {
    uint32_t listen_count;
    const char *listen[HTTP_LISTEN_MAX]; /* "host:port" or "unix:/path" */
    uint32_t watchers_max;
    uint32_t heartbeat_ms;   /* between two heartbeats on a stream */
    struct tls_context *tls; /* for HTTPS on TCP; NULL for plain HTTP. Reference-counted */
    const struct buf *accepted_host_names; /* as in http_server_config */
    struct cursor openapi_json;            /* the answer to /v1/openapi.json; borrowed */
};

/* Opens the [http] port, or no socket if listen_count is 0. Returns 0, or -RD_ENO_ADDRESS or
 * -RD_ECONFIG after logging the reason. */
int monitor_open(struct event_base *base, const struct monitor_config *config,
                 const struct monitor_ops *ops, struct monitor **out);
/* Closes the port and its connections, and frees `m`, which may be NULL. */
void monitor_close(struct monitor *m);
/* Makes new HTTPS connections use these certificates. Does nothing without HTTPS. */
void monitor_set_tls(struct monitor *m, struct tls_context *tls);

/* Answers 200 with the JSON as body. Frees the call. */
void monitor_answer(struct monitor_call *call, const void *json, size_t json_size);

/* Returns the name of the lock that this health check asks about. The call keeps ownership. */
const struct blob *monitor_lock_name(const struct monitor_call *call);
/* Answers the health check of a lock with one line of text, and with 200 if `is_held_here`, or else
 * 503. Frees the call. */
void monitor_answer_lock(struct monitor_call *call, bool is_held_here, const char *line);

/* Answers requests and reports changes to watchers. Call it once per turn, outside callbacks.
 * `now` is the time of the turn. */
void monitor_turn(struct monitor *m, mono_ms now);
/* Returns when the port next needs a turn, or UINT64_MAX. */
mono_ms monitor_due(const struct monitor *m);
/* Returns true if any client waits for a change of the state, or streams it. */
bool monitor_has_watchers(const struct monitor *m);

void monitor_stats_get(const struct monitor *m, struct http_stats *out);

http_operation_at monitor_operation_at;

#endif
