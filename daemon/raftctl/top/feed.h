/* feed.h - asks raftd for its overview at intervals, and reconnects if the connection is lost.
 *
 * No function blocks. Times are on mono_now_ms()'s clock. Threads: one. */
#ifndef RAFTD_RAFTCTL_TOP_FEED_H
#define RAFTD_RAFTCTL_TOP_FEED_H

#include "client/command.h"
#include "raftctl/top/rates.h"
#include "raftctl/top/view.h"

enum { FEED_EVERY_MS = 500 };

struct overview_feed {
    struct ctl *ctl; /* borrowed; ctl->client is the connection */
    const struct command *command;
    json_t *overview; /* the newest, which the caller frees at the end; NULL: none has come yet */
    struct rates rates;
    struct ctl_error overview_error; /* if its code is not 0: why the overview is old */
    const struct view *view; /* while it shows details, the lock's history is also requested */
    json_t *lock_history;    /* the newest, which the caller frees at the end; or NULL */
    struct ctl_error lock_history_error; /* if its code is not 0: why there is no history */
    bool is_requesting_history;
    bool awaits_reply; /* for an answer */
    uint64_t last_request_at, last_overview_at;
    uint64_t next_request_at;
};

/* Sends the next request if it is due, and receives any answer. Call it when ctl->client is
 * readable, and at `next_request_at`. Returns true if there is something new to show. */
bool feed_step(struct overview_feed *f, uint64_t now);

#endif
