/* Opens the admin socket, and accepts, drains and frees its connections. */
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "core/call/calls.h"
#include "ports/admin/internal.h"

/* ---- Connections ---- */

static bool has_sent_all_answers(const struct admin_conn *c)
{
    return c->calls_open == 0 && c->out_sent == c->out.size;
}

/* Returns true if the connection has to stay open for its watches during a shutdown. Watches end
 * when the client closes its sending side, but not when admin_drain() has closed it. */
static bool stays_open_for_watches(const struct admin_conn *c)
{
    return c->admin->draining && c->watches_open + c->streams_open > 0;
}

/* Sends the queued replies, resumes reading where a limit is no longer reached, and closes the
 * connections that are finished. */
void admin_flush(struct admin *a)
{
    replies_flush(a);
    for (struct admin_conn *c = LIST_FIRST(&a->not_reading_conns), *next; c; c = next) {
        next = LIST_NEXT(c, not_reading_link);
        if (c->is_closing || c->awaits_free) {
            continue;
        }
        requests_resume_reading(c);
        if (c->input_ended && has_sent_all_answers(c) && !stays_open_for_watches(c)) {
            admin_conn_close_later(c);
        }
    }
}

static void refuse_connection(int fd, const char *why)
{
    struct buf reply = BUF_INIT;

    if (admin_reply_put(&reply, 0, -RD_ETOO_LARGE, false, 0, why, NULL, 0) == 0) {
        /* The socket buffer is empty, and a lost reply does not matter. */
        (void)send(fd, reply.data, reply.size, MSG_NOSIGNAL);
    }
    buf_done(&reply);
    (void)close(fd);
}

static bool on_socket_accepted(void *admin, int fd, const struct sockaddr *from)
{
    struct admin *a = admin;
    struct credentials who;
    char why[ADMIN_REFUSAL_SIZE];

    (void)from;
    if (credentials_get(fd, &who)) {
        (void)close(fd);
        return true;
    }
    struct admin_conn *c = mem_zalloc(sizeof *c);
    c->admin = a;
    c->fd = fd;
    c->credentials = who;
    c->is_privileged = credentials_allow(&who, &a->privilege_policy, ADMIN_CHANGE);
    if (!admission_admit(c, why)) {
        credentials_done(&who);
        mem_free(c);
        refuse_connection(fd, why);
        return true;
    }
    c->client_id = ++a->last_client_id;
    LIST_INIT(&c->calls);
    c->read_event = event_new(a->base, fd, EV_READ | EV_PERSIST, requests_read_cb, c);
    c->write_event = event_new(a->base, fd, EV_WRITE, replies_write_cb, c);
    rd_assert(c->read_event && c->write_event);
    LIST_INSERT_HEAD(&a->conns, c, link);
    a->conns_count++;
    if (event_add(c->read_event, NULL)) {
        admin_conn_close_later(c);
    }
    if (a->draining) {
        (void)shutdown(fd, SHUT_RD);
    }
    return true;
}

void admin_drain(struct admin *a)
{
    struct admin_conn *c;

    a->draining = true;
    LIST_FOREACH (c, &a->conns, link) {
        c->awaits_claim_release = a->ops.client_has_claim(a->ops.server, c->client_id);
        if (!c->awaits_claim_release) {
            (void)shutdown(c->fd, SHUT_RD); /* what is in the socket can still be read */
        }
    }
}

static bool expects_no_more_requests(const struct admin_conn *c)
{
    const struct admin_ops *ops = &c->admin->ops;

    return c->input_ended ||
           (c->awaits_claim_release && !ops->client_has_claim(ops->server, c->client_id));
}

void admin_drop_slow_streams(struct admin *a)
{
    struct admin_conn *c;

    LIST_FOREACH (c, &a->conns, link) {
        if (c->is_socket_full && c->streams_open > 0 && c->calls_open == 0) {
            admin_conn_close_later(c);
        }
    }
}

bool admin_is_drained(const struct admin *a)
{
    struct pollfd waiting = {.fd = a->listener->fds[0], .events = POLLIN};
    const struct admin_conn *c;

    LIST_FOREACH (c, &a->conns, link) {
        if (!c->awaits_free && !(expects_no_more_requests(c) && has_sent_all_answers(c))) {
            return false;
        }
    }
    return poll(&waiting, 1, 0) == 0;
}

static void conn_free(struct admin_conn *c)
{
    struct admin *a = c->admin;
    struct admin_call *call;

    while ((call = LIST_FIRST(&c->calls)) != NULL) {
        if (call->engine_call) {
            calls_detach_client(call->engine_call);
        } else {
            a->ops.cancel_call(a->ops.server, call);
        }
        admin_call_close(call);
    }
    if (c->application.is_connected || c->application.is_exec) { /* an exec may wait for its name */
        a->ops.on_application_gone(a->ops.server, c->client_id, &c->application);
    }
    if (c->needs_flush) {
        TAILQ_REMOVE(&a->conns_to_flush, c, flush_link);
    }
    requests_dequeue_conn(c);
    if (c->is_read_paused || c->input_ended) {
        LIST_REMOVE(c, not_reading_link);
    }
    if (c->awaits_free) {
        LIST_REMOVE(c, to_free_link);
    }
    admission_remove_conn(c);
    LIST_REMOVE(c, link);
    a->conns_count--;
    event_free(c->read_event);
    event_free(c->write_event);
    (void)close(c->fd);
    credentials_done(&c->credentials);
    buf_done(&c->in);
    buf_done(&c->out);
    mem_free(c);
}

void admin_free_closed_conns(struct admin *a)
{
    while (!LIST_EMPTY(&a->conns_to_free)) {
        conn_free(LIST_FIRST(&a->conns_to_free));
    }
}

uint32_t admin_connection_count(const struct admin *a)
{
    return a->conns_count;
}

void admin_visit_applications(struct admin *a, void (*visit)(void *server, struct application *app))
{
    struct admin_conn *c;

    LIST_FOREACH (c, &a->conns, link) {
        if (c->application.is_connected) {
            visit(a->ops.server, &c->application);
        }
    }
}

/* ---- The socket ---- */

static int open_listener(struct admin *a, const struct admin_config *config)
{
    static struct listener_kind kind = {.module = "admin", .backlog = ADMIN_BACKLOG};
    const struct unix_socket_config local = {
        .option = "[admin] socket", .path = config->socket_path, .mode = config->socket_mode};
    int fd = -1;
    int code = unix_socket_bind(&local, &a->socket_file, &fd);

    if (code) {
        return code;
    }
    a->listener = listener_open(a->base, &kind, on_socket_accepted, a);
    code = listener_add_socket(a->listener, fd);
    if (code) {
        log_error("admin", "cannot listen on the admin socket",
                  LOG_STR("socket", config->socket_path), LOG_STR("why", err_text(code)));
        return -RD_ECONFIG;
    }
    listener_start(a->listener);
    return 0;
}

int admin_open(struct event_base *base, const struct admin_config *config,
               const struct admin_ops *ops, struct admin **out)
{
    struct admin *a = mem_zalloc(sizeof *a);
    a->base = base;
    a->ops = *ops;
    LIST_INIT(&a->conns);
    TAILQ_INIT(&a->conns_to_flush);
    TAILQ_INIT(&a->input_queue);
    admission_init(a, config);
    a->privilege_policy.daemon_uid = geteuid();
    int code = open_listener(a, config);
    if (code) {
        admin_close(a);
        return code;
    }
    *out = a;
    return 0;
}

void admin_close(struct admin *a)
{
    if (!a) {
        return;
    }
    unix_socket_remove(&a->socket_file);
    listener_free(a->listener);
    while (!LIST_EMPTY(&a->conns)) {
        conn_free(LIST_FIRST(&a->conns));
    }
    mem_cache_done(&a->call_memory_cache);
    mem_free(a);
}

void admin_set_group(struct admin *a, gid_t group)
{
    struct admin_conn *c;

    a->privilege_policy.has_admin_group = true;
    a->privilege_policy.admin_gid = group;
    LIST_FOREACH (c, &a->conns, link) {
        admission_set_privileged(
            c, credentials_allow(&c->credentials, &a->privilege_policy, ADMIN_CHANGE));
    }
}

const struct unix_socket_file *admin_socket_file(const struct admin *a)
{
    return &a->socket_file;
}
