/* stream.h - follows raftd's stream of changes for as long as raftctl runs: reconnects when the
 * connection to raftd is lost, and detects a raftd that hangs.
 *
 * No function blocks. Times are on mono_now_ms()'s clock. Threads: one. */
#ifndef RAFTD_RAFTCTL_FOLLOW_STREAM_H
#define RAFTD_RAFTCTL_FOLLOW_STREAM_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "raftctl/client/ctl.h"
#include "raftctl/client/error.h"
#include "supervisor/retry.h"

struct stream {
    struct ctl *ctl;     /* borrowed; ctl->client is the connection, NULL if there is none */
    const char *lock;    /* borrowed; NULL: it follows the leader */
    uint64_t silence_ms; /* after this time without an answer raftd counts as lost */
    uint64_t watch_id, probe_id;
    bool probe_open;
    bool is_refused; /* raftd does not give this client the stream of the lock */
    bool live;       /* a state has come on this connection */
    uint64_t heard;  /* when raftd last sent something */
    uint64_t next;   /* when to connect or, if connected, to probe */
    struct retry retry;
};

enum stream_news {
    STREAM_NOTHING,
    STREAM_STATE, /* the newest state, owned by the caller */
    STREAM_LOST,  /* the connection was lost, or an attempt failed. The error has the reason */
};

void stream_init(struct stream *s, struct ctl *ctl, const char *lock, uint64_t silence_ms);
void stream_close(struct stream *s);

/* Connect, receive and probe as far as possible at once. */
enum stream_news stream_step(struct stream *s, json_t **state, struct ctl_error *e);

/* Call stream_step() when ctl->client is readable, and at the deadline. */
uint64_t stream_deadline(const struct stream *s);

#endif
