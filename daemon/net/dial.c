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
    return ip_address_same(&a->to, &d->winner);
}

/* Returns the rank of an address; the lowest is dialled next. The address that last worked is
 * first, and then the address families alternate. No address is dialled twice before each has been
 * dialled once. */
static uint32_t rank_of(const struct dial *d, const struct dial_address *a)
{
    return 4 * a->dials + (is_winner(d, a) ? 0U : 2U) + (a->to.any.sa_family == d->family);
}

/* Returns the address to dial next, or NULL if none is left. */
static struct dial_address *choose_next(struct dial *d)
{
    struct dial_address *best = NULL;

    for (struct dial_address *a = d->addresses; a < d->addresses + d->count; a++) {
        if (!a->conn && !a->has_failed && (!best || rank_of(d, a) < rank_of(d, best))) {
            best = a;
        }
    }
    return best;
}

static bool has_other_address(const struct dial *d, const struct dial_address *than)
{
    for (const struct dial_address *a = d->addresses; a < d->addresses + d->count; a++) {
        if (a != than && !a->has_failed) {
            return true;
        }
    }
    return false;
}

static bool has_address(const struct dial *d, const union ip_address *to)
{
    for (const struct dial_address *a = d->addresses; a < d->addresses + d->count; a++) {
        if (ip_address_same(&a->to, to)) {
            return true;
        }
    }
    return false;
}

bool dial_set_addresses(struct dial *d, const struct address_list *list, bool recalls)
{
    for (d->count = 0; d->count < list->count && d->count < DIAL_ADDRESSES_MAX; d->count++) {
        d->addresses[d->count] = (struct dial_address){.dial = d, .to = list->items[d->count]};
    }
    d->is_recalled = recalls && d->count == 0;
    if (d->is_recalled) {
        d->addresses[d->count++] = (struct dial_address){.dial = d, .to = d->winner};
    }
    return d->count > 0;
}

bool dial_lacks_address(const struct dial *d, const struct address_list *list)
{
    for (uint32_t i = 0; i < list->count && i < DIAL_ADDRESSES_MAX; i++) {
        if (!has_address(d, &list->items[i])) {
            return true;
        }
    }
    return false;
}

bool dial_has_extra_address(const struct dial *d, const struct address_list *list)
{
    for (uint32_t i = 0; i < d->count; i++) {
        if (!address_list_has(list, &d->addresses[i].to)) {
            return true;
        }
    }
    return false;
}

/* ---- One address ---- */

static void record_failure(struct dial_address *a, int code, const char *sentence)
{
    struct dial *d = a->dial;
    const size_t used = strlen(d->why);

    a->has_failed = true;
    d->code = d->code ? d->code : code;
    (void)snprintf(d->why + used, sizeof d->why - used, "%s%s", used ? "; " : "", sentence);
}

static void record_no_connection(struct dial_address *a, int code, const char *why)
{
    char peer[SOCKET_TEXT_SIZE], sentence[SOCKET_TEXT_SIZE + CONN_WHY_SIZE + 32];

    socket_text(&a->to.any, peer, NULL);
    if (code == -RD_ETLS) {
        (void)snprintf(sentence, sizeof sentence, "%s %s", peer, why);
    } else if (code == -ECONNREFUSED) {
        (void)snprintf(sentence, sizeof sentence, "connection refused by %s", peer);
    } else if (code == -ETIMEDOUT) {
        (void)snprintf(sentence, sizeof sentence, "%s does not answer", peer);
    } else {
        (void)snprintf(sentence, sizeof sentence, "cannot connect to %s: %s", peer, err_text(code));
    }
    record_failure(a, code, sentence);
}

static bool connect_to(struct dial_address *a, struct tls_context *tls)
{
    const struct dial *d = a->dial;
    const int code = conn_dial(d->env, &a->to.any, ip_address_size(&a->to),
                               d->options.user_timeout_ms, &address_ops, a, &a->conn);

    if (code) {
        record_no_connection(a, code, "");
        return false;
    }
    conn_use_tls(a->conn, tls);
    conn_set_deadline(a->conn, DIAL_CONNECT_MS, "");
    return true;
}

/* Returns the oldest connection attempt that is still open, or NULL. */
static const struct conn *first_open(const struct dial *d)
{
    const struct dial_address *first = NULL;

    for (const struct dial_address *a = d->addresses; a < d->addresses + d->count; a++) {
        if (a->conn && (!first || a->began < first->began)) {
            first = a;
        }
    }
    return first ? first->conn : NULL;
}

static void give_up(struct dial *d)
{
    dial_stop(d);
    d->ops->failed(d->arg, d->code, d->why);
}

static bool begin_address(struct dial_address *a)
{
    a->dial->family = a->to.any.sa_family;
    a->began = mono_now_ms();
    a->dials++;
    return connect_to(a, a->dial->options.tls);
}

static void dial_next(struct dial *d)
{
    while (choose_next(d) && !begin_address(choose_next(d))) {
    }
    if (choose_next(d)) {
        (void)event_add(&d->timer, MONO_TIMEVAL(DIAL_NEXT_MS));
    } else if (!first_open(d)) {
        give_up(d);
    }
}

/* Hands an established connection to the dial's owner. An unproven address first gets a short time
 * to answer, and the full time only after the others, so that a silent listener does not delay
 * them. */
static void address_connected(void *arg)
{
    struct dial_address *a = arg;
    struct dial *d = a->dial;
    struct conn *c = a->conn;
    const struct conn *first = first_open(d);
    const uint32_t short_ms = DIAL_NEXT_MS + 2 * (uint32_t)(mono_now_ms() - a->began);

    rd_assert(first); /* at least `c` is still open */
    if (first->state == CONN_CONNECTING) {
        memcpy(d->silent, first->peer, sizeof d->silent);
    }
    d->is_hurried = a->dials == 1 && !is_winner(d, a) && has_other_address(d, a);
    d->handed_over = a;
    a->conn = NULL;
    dial_stop(d);
    conn_set_deadline(c, d->is_hurried ? short_ms : d->options.answer_ms, "timed out");
    d->ops->connected(d->arg, c);
}

static void address_failed(void *arg, int code, const char *why)
{
    struct dial_address *a = arg;
    struct dial *d = a->dial;
    const bool goes_plain = a->conn->speaks_plain && d->options.allows_plain;

    if (d->is_recalled) { /* the peer there may be another host */
        d->has_met_stranger |= a->conn->signs.foreign != 0;
    } else {
        d->signs.is_mute |= code == -ETIMEDOUT && a->conn->has_begun;
        d->signs.lacks_tls |= a->conn->signs.lacks_tls && !goes_plain;
        d->signs.foreign = d->signs.foreign ? d->signs.foreign : a->conn->signs.foreign;
    }
    a->conn = NULL;
    if (!goes_plain) {
        record_no_connection(a, code, why);
    }
    if (d->options.follows_loss && code == -ECONNREFUSED && is_winner(d, a)) {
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

void dial_start(struct dial *d, const struct dial_options *options)
{
    d->options = *options;
    d->code = 0;
    d->has_met_stranger = false;
    d->family = AF_UNSPEC;
    d->why[0] = d->silent[0] = 0;
    for (struct dial_address *a = d->addresses; a < d->addresses + d->count; a++) {
        a->dials = 0;
        a->has_failed = false;
    }
    dial_next(d);
}

void dial_stop(struct dial *d)
{
    (void)event_del(&d->timer);
    for (struct dial_address *a = d->addresses; a < d->addresses + d->count; a++) {
        if (a->conn) {
            conn_close(a->conn);
            a->conn = NULL;
        }
    }
}

void dial_accept(struct dial *d)
{
    d->winner = d->handed_over->to;
}

void dial_reject(struct dial *d, int code, const char *why)
{
    if (!d->is_hurried || code != -ETIMEDOUT) {
        record_failure(d->handed_over, code, why);
    }
    if (d->options.follows_loss && is_winner(d, d->handed_over)) {
        give_up(d);
    } else {
        dial_next(d);
    }
}

bool dial_may_be_wrong_host(const struct dial *d)
{
    return d->is_recalled || (has_address(d, &d->winner) && !is_winner(d, d->handed_over));
}

bool dial_is_answered(const struct dial *d)
{
    for (uint32_t i = 0; i < d->count; i++) {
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
