#include "raftctl/top/feed.h"

#include "client/call.h"
#include "client/client.h"

enum { SILENCE_MS = 1000 };

/* Connects if necessary, and requests an overview without blocking. Only one request is open at a
 * time, so the socket always has space for it. */
static int request_overview(struct feed *f, uint64_t now, struct ctl_error *e)
{
    struct ctl *ctl = f->ctl;
    uint64_t id = 0;
    int code = ctl->client ? 0 : client_open(ctl->socket, 0, &ctl->client, e);

    f->waits = true;
    f->asks_history = false;
    f->asked = now;
    return code ? code : client_send_name(ctl->client, "overview", ctl->timeout_ms, 0, &id, e);
}

static int request_history(struct feed *f, uint64_t now, struct ctl_error *e)
{
    const struct view_cursor *lock = &f->view->cursor;
    struct admin_request req = {.command = "lock-history",
                                .timeout_ms = (uint32_t)f->ctl->timeout_ms,
                                .key = blob_copy(lock->name, lock->size)};
    int code = client_send(f->ctl->client, &req, 0, e);

    f->waits = f->asks_history = true;
    f->asked = now;
    admin_request_done(&req);
    return code ? code : 1;
}

/* Stores the answer to `lock-history`, and returns 1. If raftd refuses to show the history, the
 * overview still counts as current. */
static int take_history(struct feed *f, const struct admin_reply *reply)
{
    json_decref(f->lock_history);
    f->lock_history = reply->code ? NULL : client_json(reply);
    f->lock_refusal.code =
        reply->code ? command_fail_refused(f->command, reply, &f->lock_refusal) : 0;
    f->waits = false;
    return 1;
}

static int take_overview(struct feed *f, const struct admin_reply *reply, uint64_t now,
                         struct ctl_error *e)
{
    if (reply->code) {
        return command_fail_refused(f->command, reply, e);
    }
    json_t *overview = client_json(reply);
    if (!overview) {
        return command_fail_unreadable(f->ctl, e);
    }
    if (command_check_release(json_object_get(overview, "status"), e)) {
        json_decref(overview);
        return e->code;
    }
    json_decref(f->overview);
    f->overview = overview;
    f->answered = now;
    f->waits = false;
    f->trouble.code = 0;
    rates_take(&f->rates, overview);
    return f->view->details && f->view->cursor.size ? request_history(f, now, e) : 1;
}

/* Receives a reply without blocking. Returns 1 if one has come, 0 if not, or a negative code. */
static int receive(struct feed *f, uint64_t now, struct ctl_error *e)
{
    struct admin_reply reply;
    int code = client_receive(f->ctl->client, 0, &reply, e);

    if (code) {
        return code == -RD_ETIMEOUT ? 0 : code;
    }
    code = f->asks_history ? take_history(f, &reply) : take_overview(f, &reply, now, e);
    admin_reply_done(&reply);
    return code;
}

static void disconnect(struct feed *f, const struct ctl_error *why)
{
    client_close(&f->ctl->client);
    f->waits = false;
    f->trouble = *why;
    f->rates = (struct rates){0}; /* the next process has other counters */
}

bool feed_step(struct feed *f, uint64_t now)
{
    struct ctl_error e = {0};
    int code = 0;

    if (now >= f->due) {
        f->due = now + FEED_EVERY_MS;
        code = f->waits ? 0 : request_overview(f, now, &e);
    }
    if (code == 0 && f->ctl->client) {
        code = receive(f, now, &e);
    }
    if (code < 0) {
        disconnect(f, &e);
    } else if (f->waits && now >= f->asked + SILENCE_MS) {
        code = ctl_fail(&f->trouble, -RD_EDAEMON,
                        "raftd at %s does not answer: it is starting, is overloaded or hangs",
                        f->ctl->socket);
    }
    return code != 0;
}
