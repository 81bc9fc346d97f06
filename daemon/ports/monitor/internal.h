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
    void *sidecar;     /* of monitor_ops.begin_sidecar; NULL: it has not announced itself */
    struct blob *lock; /* the name in a check of a lock; otherwise NULL */
    bool is_watcher;   /* waits or streams, and counts for max_watchers */
    bool is_viewer;    /* streams the overview */
    bool is_gone;      /* a watcher or viewer that the next turn frees */
    bool is_ndjson;    /* a stream: lines instead of events */
    uint64_t etag;     /* waiting: the client has this state; streams: the last one sent */
    mono_ms until;     /* when waiting ends */
};
TAILQ_HEAD(monitor_calls, monitor_call);

struct monitor {
    struct http_server *server;
    struct monitor_ops ops;
    struct monitor_config config; /* listen[] is not kept */
    mono_ms now;                  /* time of the turn */
    struct monitor_state state;   /* as of this turn, for the requests that are being answered */
    struct monitor_calls fresh;   /* not handled yet */
    struct monitor_calls asked;   /* monitor_answer() will answer them */
    struct monitor_calls waiting; /* waiting for a change of the state */
    struct monitor_calls streams;
    struct {
        struct monitor_calls calls;
        uint32_t count;
        uint64_t mark;   /* as of the last overview */
        mono_ms look_at; /* the mark is not compared before this time */
        mono_ms beat_at, overview_at;
    } viewers;
    uint32_t watchers, checks;
    uint32_t gone; /* number of calls with is_gone */
    mono_ms beat_at;
    struct buf body;           /* the answer being built */
    uint64_t refused, cut_off; /* watchers */
};

/* The page for browsers. The build makes it from the files in page/. */
extern const unsigned char monitor_page[]; /* UTF-8, with a NUL */
extern const char monitor_page_policy[];   /* its Content-Security-Policy */

/* routes.c */
void monitor_routes_run(struct monitor_call *call);

/* poll.c: answers a request to /v1/leader, now or after a change. */
void monitor_poll_run(struct monitor *m, struct monitor_call *call);

/* replies.c: these answer a request and free the call. Without content, `type` and `body` are
 * NULL. */
void monitor_reply(struct monitor_call *call, int status, const char *type, const struct buf *body);
void monitor_reply_json(struct monitor_call *call, int status); /* `body`, and a line end */
/* An error as raftd-http(7) describes it, {"error":{"code","message"}}. */
void monitor_reply_error(struct monitor_call *call, int status, int code, const char *message);
int monitor_put_refusal(const struct http_refusal *refusal, const char *begin, struct buf *out);
void monitor_reply_leader(struct monitor_call *call);    /* of /v1/leader */
void monitor_reply_unchanged(struct monitor_call *call); /* the client has this state */
void monitor_reply_cut(struct monitor_call *call);       /* closes its connection and frees it */
/* The client of a watcher has left. Called from callbacks: the next turn frees the watcher. */
void monitor_call_gone(struct monitor_call *call);

/* watchers.c: requests that wait for a change, and streams. These functions take over the call. */
void monitor_watchers_wait(struct monitor *m, struct monitor_call *call, uint64_t wait_ms);
void monitor_watchers_stream(struct monitor *m, struct monitor_call *call, bool is_application);
void monitor_watchers_view(struct monitor *m, struct monitor_call *call);
void monitor_watchers_reap(
    struct monitor *m); /* frees the calls of clients that are gone or too slow */
void monitor_watchers_turn(struct monitor *m);
mono_ms monitor_watchers_due(const struct monitor *m);

#endif
