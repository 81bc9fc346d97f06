#include "net/dial.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/err.h"

static const struct conn_ops address_ops;

/* ---- The order of the addresses ---- */

static bool is_winner(const struct dial *d, const struct dial_address *a)
{
    return a->size == d->winner.size && memcmp(&a->to, &d->winner.to, a->size) == 0;
}

static bool comes_next(const struct dial *d, const struct dial_address *a)
{
    return d->next == 0 ? is_winner(d, a)
                        : a->to.ss_family != d->addresses[d->next - 1].to.ss_family;
}

/* The last winner is first, and then the families take turns. */
static struct dial_address *choose_next(struct dial *d)
{
    struct dial_address *place = &d->addresses[d->next];

    for (struct dial_address *a = place; a < d->addresses + d->count; a++) {
        if (comes_next(d, a)) {
            const struct dial_address chosen = *a;

            memmove(place + 1, place, (size_t)(a - place) * sizeof *a);
            *place = chosen;
            break;
        }
    }
    d->next++;
    return place;
}

bool dial_take(struct dial *d, const struct evutil_addrinfo *list)
{
    for (d->count = 0; list && d->count < DIAL_ADDRESSES_MAX; list = list->ai_next) {
        if (list->ai_addrlen <= sizeof d->addresses[0].to) {
            struct dial_address *a = &d->addresses[d->count++];

            *a = (struct dial_address){.dial = d, .size = (socklen_t)list->ai_addrlen};
            memcpy(&a->to, list->ai_addr, list->ai_addrlen);
        }
    }
    return d->count > 0;
}

/* ---- One address ---- */

/* What one address has answered says more than the silence of another. */
static void note_failure(struct dial_address *a, int code, const char *why)
{
    struct dial *d = a->dial;
    char peer[SOCKET_TEXT_SIZE];

    if (d->code && code == -ETIMEDOUT) {
        return;
    }
    d->code = code;
    socket_text((const struct sockaddr *)&a->to, peer, NULL);
    if (code == -RD_ETLS) {
        (void)snprintf(d->why, sizeof d->why, "%s %s", peer, why);
    } else if (code == -ECONNREFUSED) {
        (void)snprintf(d->why, sizeof d->why, "connection refused by %s", peer);
    } else if (code == -ETIMEDOUT) {
        (void)snprintf(d->why, sizeof d->why, "%s does not answer", peer);
    } else {
        (void)snprintf(d->why, sizeof d->why, "cannot connect to %s: %s", peer, err_text(code));
    }
}

static bool connect_to(struct dial_address *a, struct tls_context *tls)
{
    const struct dial *d = a->dial;
    const int code = conn_dial(d->env, (const struct sockaddr *)&a->to, a->size,
                               d->manner.user_timeout_ms, &address_ops, a, &a->conn);

    if (code) {
        note_failure(a, code, "");
        return false;
    }
    conn_use_tls(a->conn, tls);
    conn_set_deadline(a->conn, DIAL_CONNECT_MS, "");
    return true;
}

/* The earliest address that is being dialled, or NULL. */
static const struct conn *first_open(const struct dial *d)
{
    for (uint32_t i = 0; i < d->next; i++) {
        if (d->addresses[i].conn) {
            return d->addresses[i].conn;
        }
    }
    return NULL;
}

static void give_up(struct dial *d)
{
    dial_stop(d);
    d->ops->failed(d->arg, d->code, d->why);
}

static void dial_next(struct dial *d)
{
    while (d->next < d->count && !connect_to(choose_next(d), d->manner.tls)) {
    }
    if (d->next < d->count) {
        (void)event_add(&d->timer, MONO_TIMEVAL(DIAL_NEXT_MS));
    } else if (!first_open(d)) {
        give_up(d);
    }
}

static void address_connected(void *arg)
{
    struct dial_address *a = arg;
    struct dial *d = a->dial;
    struct conn *c = a->conn;
    const struct conn *first = first_open(d);

    a->conn = NULL;
    d->winner = *a;
    const bool is_silent = first && first->state == CONN_CONNECTING;
    dial_stop(d);
    d->ops->connected(d->arg, c, is_silent ? first->peer : "");
}

static void address_failed(void *arg, int code, const char *why)
{
    struct dial_address *a = arg;
    struct dial *d = a->dial;
    const bool goes_plain = a->conn->speaks_plain && d->manner.plain_too;

    a->conn = NULL;
    note_failure(a, code, why);
    if (d->manner.follows_loss && code == -ECONNREFUSED && is_winner(d, a)) {
        give_up(d);
    } else if (!goes_plain || !connect_to(a, NULL)) {
        dial_next(d);
    }
}

static const struct conn_ops address_ops = {.connected = address_connected,
                                            .failed = address_failed};

/* ---- All addresses ---- */

static void next_is_due(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    dial_next(arg);
}

void dial_init(struct dial *d, struct conn_env *env, const struct dial_ops *ops, void *arg)
{
    *d = (struct dial){.env = env, .ops = ops, .arg = arg};
    rd_assert(!event_assign(&d->timer, env->base, -1, 0, next_is_due, d));
}

void dial_start(struct dial *d, const struct dial_manner *manner)
{
    d->manner = *manner;
    d->code = 0;
    dial_next(d);
}

void dial_stop(struct dial *d)
{
    (void)event_del(&d->timer);
    for (; d->next > 0; d->next--) {
        struct dial_address *a = &d->addresses[d->next - 1];

        if (a->conn) {
            conn_close(a->conn);
            a->conn = NULL;
        }
    }
}

bool dial_is_answered(const struct dial *d)
{
    for (uint32_t i = 0; i < d->next; i++) {
        if (d->addresses[i].conn && d->addresses[i].conn->state != CONN_CONNECTING) {
            return true;
        }
    }
    return false;
}

bool dial_awaits_kernel(const struct dial *d)
{
    return first_open(d) && conn_awaits_kernel(first_open(d));
}
