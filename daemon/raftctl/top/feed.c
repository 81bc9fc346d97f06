#include "raftctl/top/feed.h"

#include "client/call.h"
#include "client/client.h"

enum { SILENCE_MS = 1000 };

/* Connects if necessary, and requests an overview without blocking. Only one request is open at a
 * time, so the socket always has space for it. */
static int request_overview(struct overview_feed *f, uint64_t now, struct ctl_error *e)
{
    struct ctl *ctl = f->ctl;
    uint64_t id = 0;
    int code = ctl->client ? 0 : client_open(ctl->socket_path, 0, &ctl->client, e);

    f->awaits_reply = true;
    f->is_requesting_history = false;
    f->last_request_at = now;
    return code ? code
                : client_send_without_args(ctl->client, "overview", ctl->timeout_ms, 0, &id, e);
}

static int request_lock_history(struct overview_feed *f, uint64_t now, struct ctl_error *e)
{
    const struct view_cursor *lock = &f->view->cursor;
    struct admin_request req = {.command = "lock-history",
                                .timeout_ms = (uint32_t)f->ctl->timeout_ms,
                                .key = blob_copy(lock->lock_name, lock->lock_name_size)};
    int code = client_send(f->ctl->client, &req, 0, e);

    f->awaits_reply = f->is_requesting_history = true;
    f->last_request_at = now;
    admin_request_done(&req);
    return code ? code : 1;
}

/* Stores the answer to `lock-history`, and returns 1. If raftd refuses to show the history, the
 * overview still counts as current. */
static int store_lock_history(struct overview_feed *f, const struct admin_reply *reply)
{
    json_decref(f->lock_history);
    f->lock_history = reply->code ? NULL : client_parse_reply(reply);
    f->lock_history_error.code =
        reply->code ? command_fail_refused(f->command, reply, &f->lock_history_error) : 0;
    f->awaits_reply = false;
    return 1;
}

static int store_overview(struct overview_feed *f, const struct admin_reply *reply, uint64_t now,
                          struct ctl_error *e)
{
    if (reply->code) {
        return command_fail_refused(f->command, reply, e);
    }
    json_t *overview = client_parse_reply(reply);
    if (!overview) {
        return command_fail_invalid_json(f->ctl, e);
    }
    if (command_check_raftd_version(json_object_get(overview, "status"), e)) {
        json_decref(overview);
        return e->code;
    }
    json_decref(f->overview);
    f->overview = overview;
    f->last_overview_at = now;
    f->awaits_reply = false;
    f->overview_error.code = 0;
    rates_add_sample(&f->rates, overview);
    return f->view->shows_lock_details && f->view->cursor.lock_name_size
               ? request_lock_history(f, now, e)
               : 1;
}

/* Receives a reply without blocking. Returns 1 if one has come, 0 if not, or a negative code. */
static int receive_reply(struct overview_feed *f, uint64_t now, struct ctl_error *e)
{
    struct admin_reply reply;
    int code = client_receive(f->ctl->client, 0, &reply, e);

    if (code) {
        return code == -RD_ETIMEOUT ? 0 : code;
    }
    code = f->is_requesting_history ? store_lock_history(f, &reply)
                                    : store_overview(f, &reply, now, e);
    admin_reply_done(&reply);
    return code;
}

static void disconnect(struct overview_feed *f, const struct ctl_error *why)
{
    client_close(&f->ctl->client);
    f->awaits_reply = false;
    f->overview_error = *why;
    f->rates = (struct rates){0}; /* the next process has other counters */
}

bool feed_step(struct overview_feed *f, uint64_t now)
{
    struct ctl_error e = {0};
    int code = 0;

    if (now >= f->next_request_at) {
        f->next_request_at = now + FEED_EVERY_MS;
        code = f->awaits_reply ? 0 : request_overview(f, now, &e);
    }
    if (code == 0 && f->ctl->client) {
        code = receive_reply(f, now, &e);
    }
    if (code < 0) {
        disconnect(f, &e);
    } else if (f->awaits_reply && now >= f->last_request_at + SILENCE_MS) {
        code = ctl_fail(&f->overview_error, -RD_EDAEMON,
                        "raftd at %s does not answer: it is starting, is overloaded or hangs",
                        f->ctl->socket_path);
    }
    return code != 0;
}
