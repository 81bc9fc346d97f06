/* Connections: accepted, drained and freed. */
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "admin/internal.h"
#include "base/check.h"
#include "base/err.h"
#include "base/mem.h"
#include "call/calls.h"

static bool is_answered(const struct admin_conn *c)
{
    return c->calls_open == 0 && c->out_sent == c->out.size;
}

/* Watches end when the client closes its side, but not when this raftd does. */
static bool goes_on(const struct admin_conn *c)
{
    return c->admin->draining && c->watches_open + c->streams_open > 0;
}

void admin_conns_turn(struct admin *a)
{
    struct admin_conn *c;

    if (a->conns_paused == 0 && a->conns_input_ended == 0) {
        return;
    }
    LIST_FOREACH (c, &a->conns, link) {
        if (c->ending || c->doomed) {
            continue;
        }
        requests_go_on(c);
        if (c->input_ended && is_answered(c) && !goes_on(c)) {
            admin_conn_doom(c);
        }
    }
}

/* The limit that this user has reached, in connections; 0: none. Users without permission for
 * changes cannot use up the connections of an operator, nor those of other users. */
static uint32_t limit_reached(const struct admin *a, const struct credentials *who, bool may_change)
{
    uint32_t all =
        may_change ? ADMIN_CONNECTIONS_MAX : ADMIN_CONNECTIONS_MAX - ADMIN_CONNECTIONS_RESERVED;
    uint32_t own = 0;
    const struct admin_conn *c;

    if (a->conns_count >= all) {
        return all;
    }
    if (may_change) {
        return 0;
    }
    LIST_FOREACH (c, &a->conns, link) {
        own += c->who.uid == who->uid;
    }
    return own >= ADMIN_CONNECTIONS_PER_UID ? ADMIN_CONNECTIONS_PER_UID : 0;
}

static void refuse_connection(int fd, uint32_t limit)
{
    struct buf reply = BUF_INIT;
    char why[96];

    (void)snprintf(why, sizeof why, "%u admin connections are open, the limit: close some first",
                   limit);
    if (admin_reply_put(&reply, 0, -RD_ETOO_LARGE, false, 0, why, NULL, 0) == 0) {
        /* into an empty socket buffer; a lost reply does not matter */
        (void)send(fd, reply.data, reply.size, MSG_NOSIGNAL);
    }
    buf_done(&reply);
    (void)close(fd);
}

bool admin_conn_accept(void *admin, int fd, const struct sockaddr *from)
{
    struct admin *a = admin;
    struct credentials who;

    (void)from;
    if (credentials_get(fd, &who)) {
        (void)close(fd);
        return true;
    }
    bool may_change = credentials_allow(&who, &a->policy, ADMIN_CHANGE);
    uint32_t limit = limit_reached(a, &who, may_change);
    if (limit) {
        credentials_done(&who);
        refuse_connection(fd, limit);
        return true;
    }
    struct admin_conn *c = mem_zalloc(sizeof *c);
    c->admin = a;
    c->number = ++a->conns_ever;
    c->fd = fd;
    c->who = who;
    c->may_change = may_change;
    LIST_INIT(&c->calls);
    c->read_event = event_new(a->base, fd, EV_READ | EV_PERSIST, requests_read_cb, c);
    c->write_event = event_new(a->base, fd, EV_WRITE, replies_write_cb, c);
    rd_assert(c->read_event && c->write_event);
    LIST_INSERT_HEAD(&a->conns, c, link);
    a->conns_count++;
    if (event_add(c->read_event, NULL)) {
        admin_conn_doom(c);
    }
    if (a->draining) {
        (void)shutdown(fd, SHUT_RD);
    }
    return true;
}

void admin_conns_drain(struct admin *a)
{
    struct admin_conn *c;

    LIST_FOREACH (c, &a->conns, link) {
        c->spared = a->ops.holds(a->ops.server, c->number);
        if (!c->spared) {
            (void)shutdown(c->fd, SHUT_RD); /* what is in the socket can still be read */
        }
    }
}

static bool hears_nothing_more(const struct admin_conn *c)
{
    const struct admin_ops *ops = &c->admin->ops;

    return c->input_ended || (c->spared && !ops->holds(ops->server, c->number));
}

void admin_drop_slow_streams(struct admin *a)
{
    struct admin_conn *c;

    LIST_FOREACH (c, &a->conns, link) {
        if (c->blocked && c->streams_open > 0 && c->calls_open == 0) {
            admin_conn_doom(c);
        }
    }
}

bool admin_conns_are_drained(const struct admin *a)
{
    const struct admin_conn *c;

    LIST_FOREACH (c, &a->conns, link) {
        if (!c->doomed && !(hears_nothing_more(c) && is_answered(c))) {
            return false;
        }
    }
    return true;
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
    if (c->dirty) {
        TAILQ_REMOVE(&a->dirty, c, dirty_link);
    }
    requests_dequeue(c);
    a->conns_paused -= c->paused;
    a->conns_input_ended -= c->input_ended;
    a->conns_doomed -= c->doomed;
    LIST_REMOVE(c, link);
    a->conns_count--;
    event_free(c->read_event);
    event_free(c->write_event);
    (void)close(c->fd);
    credentials_done(&c->who);
    buf_done(&c->in);
    buf_done(&c->out);
    mem_free(c);
}

void admin_reap(struct admin *a)
{
    if (a->conns_doomed == 0) {
        return;
    }
    struct admin_conn *next;
    for (struct admin_conn *c = LIST_FIRST(&a->conns); c; c = next) {
        next = LIST_NEXT(c, link);
        if (c->doomed) {
            conn_free(c);
        }
    }
}

void admin_conns_free(struct admin *a)
{
    struct admin_conn *c;
    struct admin_call *call;

    while ((c = LIST_FIRST(&a->conns)) != NULL) {
        conn_free(c);
    }
    while ((call = LIST_FIRST(&a->calls_free)) != NULL) {
        LIST_REMOVE(call, link);
        mem_free(call);
    }
}
