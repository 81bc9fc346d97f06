#include "client/resumable_stream.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "client/call.h"
#include "client/client.h"
#include "client/output.h"

enum { RETRY_EVERY_MS = 100 };

static int handle_stream_reply(struct resumable_stream *w, const struct admin_reply *reply,
                               struct ctl_error *e)
{
    if (reply->code) {
        return command_fail_refused(w->command, reply, e);
    }
    json_t *json = client_parse_reply(reply);
    int code = json ? w->on_reply(w, json, e) : command_fail_invalid_json(w->ctl, e);

    json_decref(json);
    w->has_received_reply = true;
    w->is_interrupted = false;
    return code;
}

/* Connects, sends the request and handles its replies until an error occurs. Returns that error. */
static int stream_until_error(struct resumable_stream *w, struct ctl_error *e)
{
    struct ctl *ctl = w->ctl;
    uint64_t deadline = ctl_deadline_in(ctl->timeout_ms + CTL_GRACE_MS);
    struct admin_reply reply;
    int code = client_open(ctl->socket_path, deadline, &ctl->client, e);

    if (code) {
        return code;
    }
    client_watch_output_pipe(ctl->client, STDOUT_FILENO);
    code = client_send(ctl->client, &w->request, deadline, e);
    while (code == 0 && (code = client_receive(ctl->client, deadline, &reply, e)) == 0) {
        code = handle_stream_reply(w, &reply, e);
        admin_reply_done(&reply);
        deadline = UINT64_MAX; /* from now on, no message means that nothing has changed */
    }
    client_close(&ctl->client);
    return code;
}

static int reconnect_and_stream(struct resumable_stream *w, struct ctl_error *e)
{
    struct pollfd reader = {.fd = STDOUT_FILENO};

    if (!w->is_interrupted) {
        w->is_interrupted = true;
        ctl_note(w->ctl, "raftd at %s has %s: waiting for it", w->ctl->socket_path,
                 e->code == -RD_ENO_QUORUM   ? "no quorum"
                 : e->code == -RD_ENO_LEADER ? "fallen behind its leader"
                                             : "stopped");
    }
    if (poll(&reader, 1, RETRY_EVERY_MS) > 0) {
        return ctl_fail(e, -EPIPE, "standard output was closed");
    }
    return stream_until_error(w, e);
}

/* -RD_ETOO_LARGE is retried during an interruption, because after a restart of raftd other sidecars
 * may have used up its limit. */
int resumable_stream_run(struct resumable_stream *w, struct ctl_error *e)
{
    int code = stream_until_error(w, e);

    while (w->has_received_reply &&
           (ctl_is_transient_error(code) || (w->is_interrupted && code == -RD_ETOO_LARGE))) {
        code = reconnect_and_stream(w, e);
    }
    admin_request_done(&w->request);
    if (code == -EPIPE) {
        (void)raise(SIGPIPE); /* as the next write would have done */
    }
    return code;
}
