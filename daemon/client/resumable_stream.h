/* resumable_stream.h - follows a stream, and requests it again after a restart of raftd. Threads:
 * one. */
#ifndef RAFTD_CLIENT_RESUMABLE_STREAM_H
#define RAFTD_CLIENT_RESUMABLE_STREAM_H

#include "client/command.h"

struct resumable_stream {
    struct ctl *ctl;
    const struct command *command;
    struct admin_request request; /* on_reply() may change it for the next connection */
    int (*on_reply)(struct resumable_stream *w, const json_t *reply, struct ctl_error *e);
    void *user_data;
    bool has_received_reply; /* at least one reply has been handled */
    bool is_interrupted;     /* the stream was interrupted after the last reply */
};

/* Sends the request and passes each reply to `w->on_reply`, reconnecting after temporary errors.
 * Returns the error that has ended the stream for good. Frees the request. */
int resumable_stream_run(struct resumable_stream *w, struct ctl_error *e);

#endif
