/* stream.h - follows raftd's stream of changes for as long as raftctl runs: reconnects when the
 * connection to raftd is lost, and detects a raftd that hangs.
 *
 * No function blocks. Times are on mono_now_ms()'s clock. Threads: one. */
#ifndef RAFTD_RAFTCTL_FOLLOW_STREAM_H
#define RAFTD_RAFTCTL_FOLLOW_STREAM_H

#include <jansson.h>
#include <stdint.h>

#include "client/ctl.h"
#include "client/error.h"
#include "supervisor/rules/retry.h"

struct
    follow_stream {  /* the caller sets the first three fields, and closes ctl->client at the end */
    struct ctl *ctl; /* borrowed; ctl->client is the connection, NULL if there is none */
    const char *lock;    /* borrowed; NULL to follow the leader */
    uint64_t silence_ms; /* after this time without an answer raftd counts as lost */
    uint64_t watch_id, probe_id;
    bool probe_open;
    bool is_refused; /* raftd does not give this client the stream of the lock */
    bool live;       /* a state has come on this connection */
    uint64_t heard;  /* when raftd last sent something */
    uint64_t next;   /* when to connect or, if connected, to probe */
    struct retry retry;
};

/* Connects, receives and probes as far as that is possible without blocking. Returns 0 and sets
 * `*state` to the newest state, which the caller owns, or to NULL if there is no new one. Returns a
 * negative code if the connection was lost or an attempt to connect failed. */
int stream_step(struct follow_stream *s, json_t **state, struct ctl_error *e);

/* Returns the time at which stream_step() has to be called next. Also call it when ctl->client is
 * readable. */
uint64_t stream_deadline(const struct follow_stream *s);

#endif
