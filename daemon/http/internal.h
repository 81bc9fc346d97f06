/* internal.h - struct http, for the files of discovery only. */
#ifndef RAFTD_HTTP_INTERNAL_H
#define RAFTD_HTTP_INTERNAL_H

#include <sys/queue.h>

#include "http/http.h"

enum { HTTP_ANSWERS_MAX = 16 }; /* per turn, so that many requests do not block the loop */

struct http_call {
    TAILQ_ENTRY(http_call) link; /* one of the lists of struct http */
    struct http *http;
    struct http_request *request;
    bool is_watcher; /* waits or streams, and counts for max_watchers */
    bool is_viewer;  /* streams the overview */
    bool is_gone;    /* a watcher or viewer that the next turn frees */
    bool is_ndjson;  /* a stream: lines instead of events */
    uint64_t etag;   /* waiting: the client has this state; streams: the last one sent */
    mono_ms until;   /* when waiting ends */
};
TAILQ_HEAD(http_calls, http_call);

struct http {
    struct http_server *server;
    struct http_ops ops;
    struct http_config config; /* listen[] is not kept */
    mono_ms now;               /* time of the turn */
    struct http_calls fresh;   /* not handled yet */
    struct http_calls asked;   /* http_answer() will answer them */
    struct http_calls waiting; /* waiting for a change of the state */
    struct http_calls streams;
    struct {
        struct http_calls calls;
        uint32_t count;
        uint64_t mark;   /* as of the last overview */
        mono_ms look_at; /* the mark is not compared before this time */
        mono_ms beat_at, overview_at;
    } viewers;
    uint32_t watchers;
    uint32_t gone; /* number of calls with is_gone */
    mono_ms beat_at;
    struct buf body;           /* the answer being built */
    uint64_t refused, cut_off; /* watchers */
};

/* routes.c */
void routes_run(struct http_call *call, const struct http_state *state);

/* replies.c: sends the answer to a request and frees the call. Bodies are borrowed. */
struct http_reply {
    int code;
    const char *type; /* of the content; NULL: no content */
    uint64_t etag;    /* 0: none */
    const struct buf *body;
};
void reply_send(struct http_call *call, const struct http_reply *reply);
/* An error as raftd-http(7) describes it, {"error":{"code","message"}}. */
void reply_error(struct http_call *call, int status, const char *code, const char *message);
void reply_leader(struct http_call *call, const struct http_state *state); /* of /v1/leader */
void reply_cut(struct http_call *call); /* closes its connection and frees it */
/* The client of a watcher has left. Called from callbacks: the next turn frees the watcher. */
void call_gone(struct http_call *call);

/* watchers.c: requests that wait for a change, and streams. These functions take over the call. */
void watchers_wait(struct http_call *call, uint64_t etag, uint64_t wait_ms);
void watchers_stream(struct http_call *call, bool is_ndjson, const struct http_state *state);
void watchers_view(struct http_call *call, bool is_ndjson);
void watchers_turn(struct http *h);
mono_ms watchers_due(const struct http *h);

#endif
