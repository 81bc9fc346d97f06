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
 *            At most MONITOR_CHECKS_MAX checks of locks wait for their answer; another one gets 503.
 * Ownership: a call exists from monitor_ops.status, .members or .check_lock until its answer. */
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
    MONITOR_WAIT_MAX_MS = 600000, /* the longest ?wait= */
};

/* An etag has three parts, so that a poll also waits if a load balancer sends it to another member:
 * a hash of what all members say about the leader, the id of the member, and that member's own state. */
enum { MONITOR_ETAG_LEADER_SHIFT = 32, MONITOR_ETAG_MEMBER_SHIFT = 16 };

static inline uint64_t monitor_etag(uint32_t leader, uint16_t member, uint16_t own_state)
{
    return (uint64_t)leader << MONITOR_ETAG_LEADER_SHIFT |
           (uint64_t)member << MONITOR_ETAG_MEMBER_SHIFT | own_state;
}

struct monitor_state { /* what this node knows of the leader now */
    uint64_t etag;     /* of monitor_etag(); changes when anything but times changes */
    bool is_known;     /* a leader is known */
    bool is_leader;    /* this node may claim to lead */
    bool is_follower;
    bool is_ready;
};

/* What the daemon answers; all are called from monitor_turn(). Their output is sent to a client, so
 * a claim to lead in it counts from then on. */
struct monitor_ops {
    void *server;
    void (*state)(void *server, struct monitor_state *out);
    void (*put_leader)(void *server, struct buf *out);              /* the body of /v1/leader */
    void (*put_ready)(void *server, bool verbose, struct buf *out); /* lines of text */
    /* One line that says what this node is. `claim`: with its claim to lead, if it has one. */
    void (*put_health)(void *server, bool claim, struct buf *out);
    void (*put_metrics)(void *server, struct buf *out);
    void (*put_overview)(void *server, struct buf *out);
    void (*put_history)(void *server, struct buf *out);
    bool (*put_lock_history)(void *server, struct cursor name, struct buf *out); /* false: hidden */
    uint64_t (*overview_mark)(void *server); /* changes with leader, verdict, links and locks */
    /* A sidecar has announced itself. `name` is valid, or NULL. The result is given back when its
     * stream ends, which may be in monitor_close(). NULL: there are too many names. */
    void *(*begin_sidecar)(void *server, const char *name);
    void (*end_sidecar)(void *server, void *sidecar);
    /* monitor_answer() answers it, once, now or later. */
    void (*status)(void *server, struct monitor_call *call);
    void (*members)(void *server, struct monitor_call *call);
    void (*check_lock)(void *server, struct monitor_call *call); /* monitor_answer_lock() does */
};

struct monitor_config {
    uint32_t listen_count;
    const char *listen[HTTP_LISTEN_MAX]; /* "host:port" or "unix:/path" */
    uint32_t watchers_max;
    uint32_t beat_ms;             /* between two heartbeats on a stream */
    struct tls_context *tls;      /* TCP listeners speak HTTPS; NULL: plain HTTP. Counted */
    const struct buf *host_names; /* as in http_server_config */
    struct cursor document;       /* the answer to /v1/openapi.json; borrowed */
};

/* 0; -RD_ENO_ADDRESS or -RD_ECONFIG after one log line. With a listen_count of 0 it does not
 * listen. */
int monitor_open(struct event_base *base, const struct monitor_config *config,
                 const struct monitor_ops *ops, struct monitor **out);
void monitor_close(struct monitor *m); /* NULL is allowed; open connections are closed */
/* New HTTPS connections use these certificates. Does nothing without HTTPS. */
void monitor_set_tls(struct monitor *m, struct tls_context *tls);

/* Answers 200 with the JSON as body. Frees the call. */
void monitor_answer(struct monitor_call *call, const void *json, size_t json_size);

const struct blob *monitor_lock_name(const struct monitor_call *call); /* borrowed */
/* Answers 200 or 503 with one line. Frees the call. */
void monitor_answer_lock(struct monitor_call *call, bool is_held_here, const char *line);

/* Answers requests and reports changes to watchers. Call it once per turn, outside callbacks.
 * `now` is the time of the turn. */
void monitor_turn(struct monitor *m, mono_ms now);
/* When the next turn has work for it; UINT64_MAX: no time is set. */
mono_ms monitor_due(const struct monitor *m);
/* Does any client wait for a change of the state? */
bool monitor_has_watchers(const struct monitor *m);

void monitor_stats_get(const struct monitor *m, struct http_stats *out);

http_operation_at monitor_operation_at;

#endif
