/* resumed.h - follows a stream, and requests it again after a restart of raftd. Threads: one. */
#ifndef RAFTD_CLIENT_RESUMED_H
#define RAFTD_CLIENT_RESUMED_H

#include "client/command.h"

struct resumed {
    struct ctl *ctl;
    const struct command *command;
    struct admin_request request; /* take() may change it for the next connection */
    int (*take)(struct resumed *w, const json_t *reply, struct ctl_error *e);
    void *user;
    bool has_begun; /* an earlier reply was taken */
    bool is_away;   /* the stream was interrupted since then */
};

/* Returns why the stream has ended for good. Frees the request. */
int resumed_run(struct resumed *w, struct ctl_error *e);

#endif
