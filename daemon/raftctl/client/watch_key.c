/* A watch resumes after a whole revision. So the events of a revision are printed only when all of
 * them have arrived, and none is printed twice after a restart of raftd. */
#include "raftctl/client/watch_key.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "raftctl/client/answer.h"
#include "raftctl/client/call.h"
#include "raftctl/client/client.h"
#include "raftctl/client/keys.h"
#include "raftctl/client/output.h"
#include "raftctl/client/terminal.h"

enum { RETRY_EVERY_MS = 100 };

struct watcher {
    struct ctl *ctl;
    const struct command *command;
    struct admin_request request; /* `after` is the last complete revision */
    bool has_begun, is_away;
    struct buf lines;        /* not printed yet, */
    uint64_t lines_revision; /* and the revision of the last one */
};

static void put_field(const json_t *event, const char *field, struct buf *out)
{
    struct buf bytes = BUF_INIT;

    if (answer_bytes(event, field, &bytes)) {
        buf_put_u8(out, '\t');
        terminal_escaped(out, bytes.data, bytes.size);
    }
    buf_done(&bytes);
}

static void put_event(struct watcher *w, const json_t *event)
{
    w->lines_revision = answer_number(event, "revision", 0);
    if (w->ctl->json) {
        ctl_put_json(event, &w->lines);
    } else {
        buf_printf(&w->lines, "%" PRIu64, w->lines_revision);
        put_field(event, "event", &w->lines);
        put_field(event, "key", &w->lines);
        put_field(event, "value", &w->lines);
    }
    buf_put_u8(&w->lines, '\n');
}

static int print_complete(struct watcher *w, const json_t *reply, struct ctl_error *e)
{
    const json_t *events = json_object_get(reply, "events");
    uint64_t revision = answer_number(reply, "revision", 0);
    const char *cluster = answer_text(reply, "cluster_id");
    size_t complete = w->lines_revision <= revision ? w->lines.size : 0;

    for (size_t i = 0; i < json_array_size(events); i++) {
        put_event(w, json_array_get(events, i));
        complete = w->lines_revision <= revision ? w->lines.size : complete;
    }
    if (w->is_away || (!w->has_begun && isatty(STDERR_FILENO))) {
        ctl_note(w->ctl, "watching after revision %" PRIu64, revision);
    }
    if (cluster) { /* a revision means nothing in another one */
        (void)snprintf(w->request.text, sizeof w->request.text, "%s", cluster);
    }
    w->has_begun = w->request.after_set = true;
    w->is_away = false;
    w->request.after = revision;
    int code = ctl_write(&(struct buf){.data = w->lines.data, .size = complete}, e);
    buf_drop(&w->lines, complete);
    return code;
}

static int take_reply(struct watcher *w, const struct admin_reply *reply, struct ctl_error *e)
{
    if (reply->code) {
        return command_refused(w->command, reply, e);
    }
    json_t *json = client_json(reply);
    int code = json ? print_complete(w, json, e) : command_unreadable(w->ctl, e);

    json_decref(json);
    return code;
}

/* Watches over one connection. Returns why that ended. */
static int watch_once(struct watcher *w, struct ctl_error *e)
{
    struct ctl *ctl = w->ctl;
    uint64_t deadline = ctl_deadline(ctl->timeout_ms + CTL_GRACE_MS);
    struct admin_reply reply;
    int code = client_open(ctl->socket, deadline, &ctl->client, e);

    if (code) {
        return code;
    }
    client_mind_reader(ctl->client, STDOUT_FILENO);
    code = client_send(ctl->client, &w->request, deadline, e);
    while (code == 0 && (code = client_receive(ctl->client, deadline, &reply, e)) == 0) {
        code = take_reply(w, &reply, e);
        admin_reply_done(&reply);
        deadline = UINT64_MAX; /* from now on, no message means that nothing has changed */
    }
    client_close(ctl->client);
    ctl->client = NULL;
    w->lines.size = 0;
    return code;
}

/* Is raftd only stopping, starting, or without a leader? */
static bool may_pass(int code)
{
    return code == -RD_EDAEMON || code == -RD_ENOT_READY || code == -RD_ETIMEOUT ||
           code == -RD_ENO_LEADER || code == -RD_ENO_QUORUM || code == -RD_EUNKNOWN_OUTCOME;
}

static int watch_again(struct watcher *w, struct ctl_error *e)
{
    struct pollfd reader = {.fd = STDOUT_FILENO};

    if (!w->is_away) {
        w->is_away = true;
        ctl_note(w->ctl, "raftd at %s has stopped: waiting for it", w->ctl->socket);
    }
    if (poll(&reader, 1, RETRY_EVERY_MS) > 0) {
        return ctl_fail(e, -EPIPE, "standard output was closed");
    }
    return watch_once(w, e);
}

int watch_key_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct watcher w = {.ctl = ctl,
                        .command = inv->command,
                        .request = {.command = "watch-key",
                                    .timeout_ms = command_timeout(ctl, inv),
                                    .prefix = inv->set[OPT_PREFIX],
                                    .progress = true,
                                    .after_set = inv->set[OPT_AFTER],
                                    .after = inv->number[OPT_AFTER]}};
    int code = (w.request.prefix ? fill_list : fill_with_key)(ctl, inv, &w.request, e);

    code = code ? code : watch_once(&w, e);
    while (w.has_begun && may_pass(code)) {
        code = watch_again(&w, e);
    }
    admin_request_done(&w.request);
    buf_done(&w.lines);
    if (code == -EPIPE) {
        (void)raise(SIGPIPE); /* as the next write would have done */
    }
    return code;
}
