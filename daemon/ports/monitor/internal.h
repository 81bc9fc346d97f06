/* internal.h - struct monitor, for the files of this directory only. */
#ifndef RAFTD_PORTS_MONITOR_INTERNAL_H
#define RAFTD_PORTS_MONITOR_INTERNAL_H

#include <sys/queue.h>

#include "base/err.h"
#include "ports/monitor/monitor.h"

enum { MONITOR_ANSWERS_MAX = 16 }; /* per turn, so that many requests do not block the loop */

struct monitor_call {
    TAILQ_ENTRY(monitor_call) link; /* one of the lists of struct monitor */
    struct monitor *monitor;
    struct http_request *request;
    void *sidecar_handle;       /* from monitor_ops.begin_sidecar; NULL if it is no sidecar */
    struct blob *lock_name;     /* the name in a check of a lock; otherwise NULL */
    bool is_watcher;            /* waits or streams, and counts for max_watchers */
    bool streams_overview;      /* streams the overview */
    bool is_client_gone;        /* a watcher or viewer that the next turn frees */
    bool is_ndjson;             /* a stream of JSON lines instead of Server-Sent Events */
    uint64_t etag;              /* the state that the client has, or was last sent */
    mono_ms long_poll_deadline; /* when waiting ends */
};
TAILQ_HEAD(monitor_calls, monitor_call);

struct monitor {
    struct http_server *server;
    struct monitor_ops ops;
    struct monitor_config config; /* listen[] is not kept */
    mono_ms now;                  /* time of the turn */
    struct monitor_state
        leader_state;               /* as of this turn, for the requests that are being answered */
    struct monitor_calls new_calls; /* not handled yet */
    struct monitor_calls deferred_calls; /* waiting for monitor_answer() */
    struct monitor_calls long_polls;     /* waiting for a change of the state */
    struct monitor_calls streams;
    struct {
        struct monitor_calls calls;
        uint32_t count;
        uint64_t overview_hash;       /* overview_hash() as of the last overview */
        mono_ms next_change_check_at; /* `overview_hash` is not compared before this time */
        mono_ms next_heartbeat_at, next_overview_at;
    } overview_streams;
    uint32_t watcher_count, lock_check_count;
    uint32_t gone_client_count; /* number of calls with is_client_gone */
    mono_ms next_heartbeat_at;
    struct buf reply_body;                        /* the answer being built */
    uint64_t refused_count, slow_readers_dropped; /* counts of watchers */
};

/* The page for browsers. The build makes it from the files in page/. */
extern const unsigned char monitor_page[]; /* UTF-8, with a NUL */
extern const char monitor_page_policy[];   /* its Content-Security-Policy */

/* routes.c: finds the route for the request's path and runs it, or refuses the request. */
void monitor_route_request(struct monitor_call *call);

/* poll.c: answers a request to /v1/leader, now or after a change. */
void monitor_run_leader_poll(struct monitor *m, struct monitor_call *call);

/* replies.c: answers a request and frees the call, as all monitor_reply functions do. For an answer
 * without content, `type` and `body` are NULL. */
void monitor_reply(struct monitor_call *call, int status, const char *type, const struct buf *body);
/* Answers with the JSON in the monitor's `body` and a newline, and frees the call. */
void monitor_reply_json(struct monitor_call *call, int status);
/* Answers with an error as raftd-http(7) describes it, {"error":{"code","message"}}, and frees the
 * call. */
void monitor_reply_error(struct monitor_call *call, int status, int code, const char *message);
int monitor_put_refusal(const struct http_refusal *refusal, const char *begin, struct buf *out);
/* Answers /v1/leader with the current state, and frees the call. */
void monitor_reply_leader(struct monitor_call *call);
/* Answers 304, because the client already has the current state, and frees the call. */
void monitor_reply_unchanged(struct monitor_call *call);
/* Closes the call's connection without an answer, and frees the call. */
void monitor_abort_call(struct monitor_call *call);
/* Records that the client of a watcher has left. It may run in a callback, so the call is freed
 * only in the next turn. */
void monitor_set_client_gone(struct monitor_call *call);

/* watchers.c: keeps a request to /v1/leader open until the state changes or `wait_ms` have passed.
 * Like the next two functions, it takes ownership of the call. */
void monitor_begin_long_poll(struct monitor *m, struct monitor_call *call, uint64_t wait_ms);
void monitor_begin_leader_stream(struct monitor *m, struct monitor_call *call, bool is_application);
void monitor_stream_overview(struct monitor *m, struct monitor_call *call);
/* Frees the calls of clients that are gone or too slow. */
void monitor_free_gone_watchers(struct monitor *m);
void monitor_watchers_turn(struct monitor *m);
mono_ms monitor_watchers_due(const struct monitor *m);

#endif
