/* Open calls, and the replies to them. */
#include <errno.h>
#include <sys/socket.h>

#include "base/check.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "ports/admin/internal.h"

/* ---- Calls ---- */

static uint32_t *open_call_counter(struct admin_conn *c, enum admin_command_kind kind)
{
    return kind == ADMIN_WATCH    ? &c->watches_open
           : kind == ADMIN_STREAM ? &c->streams_open
                                  : &c->calls_open;
}

struct admin_call *admin_call_open(struct admin_conn *c, uint64_t id, enum admin_command_kind kind)
{
    struct admin *a = c->admin;
    struct admin_call *call = mem_cache_take(&a->call_memory_cache, sizeof *call);

    *call = (struct admin_call){.conn = c, .id = id, .kind = kind};
    LIST_INSERT_HEAD(&c->calls, call, link);
    *open_call_counter(c, kind) += 1;
    a->calls_open += open_call_counter(c, kind) == &c->calls_open;
    return call;
}

void admin_call_close(struct admin_call *call)
{
    struct admin_conn *c = call->conn;
    struct admin *a = c->admin;

    LIST_REMOVE(call, link);
    c->blocking_call = c->blocking_call == call ? NULL : c->blocking_call;
    *open_call_counter(c, call->kind) -= 1;
    a->calls_open -= open_call_counter(c, call->kind) == &c->calls_open;
    mem_cache_return_block(&a->call_memory_cache, call);
}

uint64_t admin_call_client_id(const struct admin_call *call)
{
    return call->conn->client_id;
}

struct application *admin_call_application(struct admin_call *call)
{
    return &call->conn->application;
}

bool admin_call_has_permission(const struct admin_call *call, enum admin_permission permission)
{
    return credentials_allow(&call->conn->credentials, &call->conn->admin->privilege_policy,
                             permission);
}

const struct credentials *admin_call_credentials(const struct admin_call *call)
{
    return &call->conn->credentials;
}

pid_t admin_application_pid(const struct application *app)
{
    const void *conn = (const char *)app - offsetof(struct admin_conn, application);

    return ((const struct admin_conn *)conn)->credentials.pid;
}

void admin_call_set_token(struct admin_call *call, uint64_t token)
{
    call->server_token = token;
}

uint64_t admin_call_token(const struct admin_call *call)
{
    return call->server_token;
}

const void *admin_call_handler_data(const struct admin_call *call)
{
    return call->handler_data;
}

/* ---- Replies ---- */

bool admin_may_log(struct admin *a, uint64_t *dropped)
{
    mono_ms now = mono_now_ms();

    if (now - a->log_rate_limit.log_window_start >= 1000) {
        a->log_rate_limit.log_window_start = now;
        a->log_rate_limit.lines_logged = 0;
    }
    if (a->log_rate_limit.lines_logged == ADMIN_LOG_LINES_MAX) {
        a->log_rate_limit.lines_suppressed++;
        return false;
    }
    a->log_rate_limit.lines_logged++;
    *dropped = a->log_rate_limit.lines_suppressed;
    a->log_rate_limit.lines_suppressed = 0;
    return true;
}

static void log_closed_connection(struct admin_conn *c, const char *why)
{
    uint64_t dropped;

    if (admin_may_log(c->admin, &dropped)) {
        log_info("admin", "closed a connection", LOG_STR("why", why),
                 LOG_U64("uid", c->credentials.uid), LOG_I64("pid", c->credentials.pid),
                 LOG_U64("suppressed", dropped));
    }
}

/* Updates the connection's share of admin->stream_buffer_bytes. It counts the capacity, because a
 * buffer keeps its memory until all of it is sent. */
static void count_stream_bytes(struct admin_conn *c)
{
    bool counts = !c->awaits_free && c->out.capacity > ADMIN_OUTPUT_PAUSE &&
                  (c->streams_open > 0 || c->stream_buffer_bytes > 0);

    c->admin->stream_buffer_bytes -= c->stream_buffer_bytes;
    c->stream_buffer_bytes = counts ? c->out.capacity : 0;
    c->admin->stream_buffer_bytes += c->stream_buffer_bytes;
}

/* Updates the connection's share of admin->unread_reply_bytes. The total is limited, because each
 * local user could open thousands of connections and read from none of them. */
static void count_unread_bytes(struct admin_conn *c)
{
    c->admin->unread_reply_bytes -= c->unread_reply_bytes;
    c->unread_reply_bytes =
        !c->awaits_free && !c->is_privileged && c->is_socket_full ? c->out.capacity : 0;
    c->admin->unread_reply_bytes += c->unread_reply_bytes;
}

bool admin_stream_buffers_are_full(const struct admin *a)
{
    return a->stream_buffer_bytes > ADMIN_STREAM_BYTES_MAX;
}

void admin_conn_close_later(struct admin_conn *c)
{
    if (!c->awaits_free) {
        c->awaits_free = true;
        LIST_INSERT_HEAD(&c->admin->conns_to_free, c, to_free_link);
        count_stream_bytes(c);
        count_unread_bytes(c);
    }
}

static void limit_unread_bytes(struct admin_conn *c)
{
    count_unread_bytes(c);
    if (c->unread_reply_bytes > 0 && c->admin->unread_reply_bytes > ADMIN_ASK_UNREAD_MAX) {
        log_closed_connection(
            c, "its replies are not read, and those of unprivileged users take 64 MiB");
        admin_conn_close_later(c);
    }
}

static void conn_queue_reply(struct admin_conn *c, uint64_t id, int code, bool more,
                             uint32_t leader, const char *message, const void *json,
                             size_t json_size)
{
    struct admin *a = c->admin;

    if (c->awaits_free) {
        return;
    }
    if (admin_reply_put(&c->out, id, code, more, leader, message, json, json_size)) {
        int put = admin_reply_put(&c->out, id, -RD_ETOO_LARGE, false, 0,
                                  "the result does not fit into one reply: ask for less", NULL, 0);
        rd_assert(put == 0);
    }
    count_stream_bytes(c);
    if (c->out.size - c->out_sent > ADMIN_OUTPUT_MAX) {
        log_closed_connection(c, "8 MiB of replies are not read");
        admin_conn_close_later(c);
        return;
    }
    limit_unread_bytes(c);
    if (!c->needs_flush) {
        c->needs_flush = true;
        TAILQ_INSERT_TAIL(&a->conns_to_flush, c, flush_link);
    }
}

void admin_conn_reply(struct admin_conn *c, uint64_t id, int code, const char *why,
                      const char *json)
{
    conn_queue_reply(c, id, code, false, 0, why, json, strlen(json));
}

void admin_answer(struct admin_call *call, int code, uint32_t leader, const char *message,
                  const void *json, size_t json_size)
{
    conn_queue_reply(call->conn, call->id, code, false, leader, message, json, json_size);
    admin_call_close(call);
}

bool admin_answer_more(struct admin_call *call, const void *json, size_t json_size)
{
    conn_queue_reply(call->conn, call->id, 0, true, 0, NULL, json, json_size);
    return !call->conn->awaits_free;
}

size_t admin_call_unsent_bytes(const struct admin_call *call)
{
    return call->conn->out.size - call->conn->out_sent;
}

/* ---- Output ---- */

/* Waits until the socket takes more. A client that is being disconnected gets at most
 * ADMIN_ENDING_MS to read the reason. */
static void conn_wait_writable(struct admin_conn *c)
{
    mono_ms now = mono_now_ms();

    c->is_socket_full = true;
    limit_unread_bytes(c);
    if (c->is_closing && now >= c->close_deadline) {
        admin_conn_close_later(c);
        return;
    }
    uint64_t left = c->is_closing ? c->close_deadline - now : ADMIN_CROWDED_MS;
    (void)event_add(c->write_event, MONO_TIMEVAL(left));
}

void admin_conn_dismiss(struct admin_conn *c, int code, const char *why)
{
    admin_conn_reply(c, 0, code, why, "");
    c->is_closing = true;
    c->close_deadline = mono_now_ms() + ADMIN_ENDING_MS;
    (void)event_del(c->read_event);
    if (c->is_socket_full) {
        conn_wait_writable(c); /* restarts the wait with the new time limit */
    }
}

void admin_conn_log_and_dismiss(struct admin_conn *c, int code, const char *why)
{
    log_closed_connection(c, why);
    admin_conn_dismiss(c, code, why);
}

/* Drops the sent part of the output buffer once it is at least half of the content, because a slow
 * client may never let the buffer become empty. At most one byte is moved for each byte sent. */
static void conn_trim_output(struct admin_conn *c)
{
    if (c->out_sent >= c->out.size - c->out_sent) {
        buf_drop_front(&c->out, c->out_sent);
        c->out_sent = 0;
    }
}

static void conn_send(struct admin_conn *c)
{
    while (c->out_sent < c->out.size) {
        ssize_t n = send(c->fd, c->out.data + c->out_sent, c->out.size - c->out_sent, MSG_NOSIGNAL);
        if (n < 0 && errno == EAGAIN) {
            conn_trim_output(c);
            conn_wait_writable(c);
            return;
        }
        if (n < 0 && errno != EINTR) {
            admin_conn_close_later(c);
            return;
        }
        c->out_sent += n > 0 ? (size_t)n : 0;
    }
    c->out.size = 0;
    c->out_sent = 0;
    count_unread_bytes(c);
    if (c->out.capacity > (c->is_privileged ? ADMIN_OUTPUT_PAUSE : ADMIN_ASK_BUFFER_SIZE)) {
        buf_done(&c->out);
        count_stream_bytes(c);
    }
    if (c->is_closing) {
        admin_conn_close_later(c);
    }
}

void replies_write_cb(evutil_socket_t fd, short what, void *arg)
{
    struct admin_conn *c = arg;

    (void)fd;
    c->is_socket_full = false;
    if (c->awaits_free) {
        return;
    }
    if (what & EV_TIMEOUT && c->is_closing) {
        admin_conn_close_later(c);
    } else if (!(what & EV_WRITE) && c->stream_buffer_bytes > 0 &&
               admin_stream_buffers_are_full(c->admin)) {
        log_closed_connection(c, "its events are not read, and all unread events take 64 MiB");
        admin_conn_close_later(c);
    } else {
        conn_send(c);
    }
}

void replies_flush(struct admin *a)
{
    struct admin_conn *c;

    while ((c = TAILQ_FIRST(&a->conns_to_flush)) != NULL) {
        TAILQ_REMOVE(&a->conns_to_flush, c, flush_link);
        c->needs_flush = false;
        if (!c->awaits_free && !c->is_socket_full) {
            conn_send(c);
        }
    }
}
