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
    const char *lock_name;       /* borrowed; NULL to follow the leader */
    uint64_t silence_timeout_ms; /* after this time without an answer raftd counts as lost */
    uint64_t watch_request_id, probe_request_id;
    bool awaits_probe_reply;
    bool is_lock_watch_refused;        /* raftd does not give this client the stream of the lock */
    bool has_received_state;           /* a state has come on this connection */
    uint64_t last_heard_at;            /* when raftd last sent something */
    uint64_t next_connect_or_probe_at; /* when to connect or, if connected, to probe */
    struct retry reconnect_backoff;
};

/* Connects, receives and probes as far as that is possible without blocking. Returns 0 and sets
 * `*state` to the newest state, which the caller owns, or to NULL if there is no new one. Returns a
 * negative code if the connection was lost or an attempt to connect failed. */
int stream_step(struct follow_stream *s, json_t **state, struct ctl_error *e);

/* Returns the time at which stream_step() has to be called next. Also call it when ctl->client is
 * readable. */
uint64_t stream_next_step_at(const struct follow_stream *s);

#endif
