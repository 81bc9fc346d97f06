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

static bool is_answered(const struct admin_conn *c)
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
    for (struct admin_conn *c = LIST_FIRST(&a->stalled), *next; c; c = next) {
        next = LIST_NEXT(c, stalled_link);
        if (c->ending || c->doomed) {
            continue;
        }
        requests_resume(c);
        if (c->input_ended && is_answered(c) && !stays_open_for_watches(c)) {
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

static bool accepted(void *admin, int fd, const struct sockaddr *from)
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
    c->may_change = credentials_allow(&who, &a->policy, ADMIN_CHANGE);
    if (!admission_admit(c, why)) {
        credentials_done(&who);
        mem_free(c);
        refuse_connection(fd, why);
        return true;
    }
    c->number = ++a->conns_ever;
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
        c->awaits_release = a->ops.holds(a->ops.server, c->number);
        if (!c->awaits_release) {
            (void)shutdown(c->fd, SHUT_RD); /* what is in the socket can still be read */
        }
    }
}

static bool expects_no_more_requests(const struct admin_conn *c)
{
    const struct admin_ops *ops = &c->admin->ops;

    return c->input_ended || (c->awaits_release && !ops->holds(ops->server, c->number));
}

void admin_drop_slow_streams(struct admin *a)
{
    struct admin_conn *c;

    LIST_FOREACH (c, &a->conns, link) {
        if (c->blocked && c->streams_open > 0 && c->calls_open == 0) {
            admin_conn_close_later(c);
        }
    }
}

bool admin_is_drained(const struct admin *a)
{
    struct pollfd waiting = {.fd = a->listener->fds[0], .events = POLLIN};
    const struct admin_conn *c;

    LIST_FOREACH (c, &a->conns, link) {
        if (!c->doomed && !(expects_no_more_requests(c) && is_answered(c))) {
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
        if (call->native) {
            calls_drop(call->native);
        } else {
            a->ops.cancel(a->ops.server, call);
        }
        admin_call_close(call);
    }
    if (c->application.is_present || c->application.is_exec) { /* an exec may wait for its name */
        a->ops.gone(a->ops.server, c->number, &c->application);
    }
    if (c->dirty) {
        TAILQ_REMOVE(&a->dirty, c, dirty_link);
    }
    requests_dequeue(c);
    if (c->paused || c->input_ended) {
        LIST_REMOVE(c, stalled_link);
    }
    if (c->doomed) {
        LIST_REMOVE(c, doomed_link);
    }
    admission_release(c);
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

void admin_reap(struct admin *a)
{
    while (!LIST_EMPTY(&a->doomed)) {
        conn_free(LIST_FIRST(&a->doomed));
    }
}

uint32_t admin_connections(const struct admin *a)
{
    return a->conns_count;
}

void admin_visit_applications(struct admin *a, void (*visit)(void *server, struct application *app))
{
    struct admin_conn *c;

    LIST_FOREACH (c, &a->conns, link) {
        if (c->application.is_present) {
            visit(a->ops.server, &c->application);
        }
    }
}

/* ---- The socket ---- */

static int open_listener(struct admin *a, const struct admin_config *config)
{
    static struct listener_kind kind = {.module = "admin", .backlog = ADMIN_BACKLOG};
    const struct unix_socket_config local = {
        .option = "[admin] socket", .path = config->socket_path, .mode = config->mode};
    int fd = -1;
    int code = unix_socket_bind(&local, &a->file, &fd);

    if (code) {
        return code;
    }
    a->listener = listener_open(a->base, &kind, accepted, a);
    code = listener_add(a->listener, fd);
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
    TAILQ_INIT(&a->dirty);
    TAILQ_INIT(&a->queue);
    admission_init(a, config);
    a->policy.daemon_uid = geteuid();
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
    unix_socket_remove(&a->file);
    listener_free(a->listener);
    while (!LIST_EMPTY(&a->conns)) {
        conn_free(LIST_FIRST(&a->conns));
    }
    mem_cache_done(&a->blocks);
    mem_free(a);
}

void admin_set_group(struct admin *a, gid_t group)
{
    struct admin_conn *c;

    a->policy.group_set = true;
    a->policy.group = group;
    LIST_FOREACH (c, &a->conns, link) {
        admission_set_privileged(c, credentials_allow(&c->credentials, &a->policy, ADMIN_CHANGE));
    }
}

const struct unix_socket_file *admin_socket_file(const struct admin *a)
{
    return &a->file;
}
