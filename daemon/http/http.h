/* http.h - the read-only HTTP side: the leader, health, status and metrics (raftd-http(7)).
 *
 * libevent's callbacks only queue requests. http_turn() answers them from the state at that
 * moment, so a claim to lead is computed when it is sent.
 *
 * Threads:   loop thread only.
 * Limits:    those of server.h. A request has no body. At most `max_watchers` requests wait or
 *            stream; another one gets 503. A client that leaves HTTP_UNREAD_MAX bytes of a stream
 *            unread is disconnected.
 *            Viewers (streams of the overview) are counted apart: at most HTTP_VIEWERS_MAX, and
 *            at most `max_watchers`. A slow viewer misses overviews.
 * Ownership: a call exists from http_ops.status or .members until http_answer(). */
#ifndef RAFTD_HTTP_HTTP_H
#define RAFTD_HTTP_HTTP_H

#include "http/server.h"

struct http;
struct http_call; /* one request that is answered later */

enum {
    HTTP_CONNECTIONS_SPARE = 256, /* in addition to max_watchers */
    HTTP_VIEWERS_MAX = HTTP_CONNECTIONS_SPARE / 2,
    HTTP_VIEW_MS = 1000,       /* between two overviews, if nothing changes */
    HTTP_VIEW_MIN_MS = 50,     /* from a change to its overview */
    HTTP_VIEW_BEAT_MS = 250,   /* the page relies on it to notice a node that hangs */
    HTTP_IDLE_MS = 75000,      /* from an answer to the next whole request */
    HTTP_WAIT_MAX_MS = 600000, /* the longest ?wait= */
};

struct http_state { /* what this node knows of the leader now */
    uint64_t etag;  /* changes when anything but times changes */
    bool is_known;  /* a leader is known */
    bool is_leader; /* this node may claim to lead */
    bool is_follower;
    bool is_ready;
};

/* What the daemon answers; all are called from http_turn(). Their output is sent to a client, so
 * a claim to lead in it counts from then on. */
struct http_ops {
    void *server;
    void (*state)(void *server, struct http_state *out);
    void (*put_leader)(void *server, struct buf *out);              /* the body of /v1/leader */
    void (*put_ready)(void *server, bool verbose, struct buf *out); /* lines of text */
    /* One line that says what this node is. `claim`: with its claim to lead, if it has one. */
    void (*put_health)(void *server, bool claim, struct buf *out);
    void (*put_metrics)(void *server, struct buf *out);
    void (*put_overview)(void *server, struct buf *out);
    void (*put_history)(void *server, struct buf *out);
    uint64_t (*overview_mark)(void *server); /* changes with leader, verdict and links */
    /* http_answer() answers it, once, now or later. */
    void (*status)(void *server, struct http_call *call);
    void (*members)(void *server, struct http_call *call);
};

struct http_config {
    uint32_t listen_count;
    const char *listen[HTTP_LISTEN_MAX]; /* "host:port" or "unix:/path" */
    uint32_t watchers_max;
    uint32_t beat_ms;        /* between two heartbeats on a stream */
    struct tls_context *tls; /* TCP listeners speak HTTPS; NULL: plain HTTP. Counted */
};

/* 0; -RD_ENO_ADDRESS or -RD_ECONFIG after one log line. With a listen_count of 0 it does not
 * listen. */
int http_open(struct event_base *base, const struct http_config *config, const struct http_ops *ops,
              struct http **out);
void http_close(struct http *h); /* NULL is allowed; open connections are closed */
/* New HTTPS connections use these certificates. Does nothing without HTTPS. */
void http_set_tls(struct http *h, struct tls_context *tls);

/* Answers 200 with the JSON as body. Frees the call. */
void http_answer(struct http_call *call, const void *json, size_t json_size);

/* Answers requests and reports changes to watchers. Call it once per turn, outside callbacks.
 * `now` is the time of the turn. */
void http_turn(struct http *h, mono_ms now);
/* When the next turn has work for it; UINT64_MAX: no time is set. */
mono_ms http_due(const struct http *h);
/* Does any client wait for a change of the state? */
bool http_has_watchers(const struct http *h);

void http_stats_get(const struct http *h, struct http_stats *out);

/* Calls cb for each row of the table of paths, in order. For the manual and for tests. */
typedef void http_path_cb(void *arg, const char *path, const char *help);
void http_each_path(http_path_cb *cb, void *arg);

#endif
