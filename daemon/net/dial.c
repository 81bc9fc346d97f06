#include "net/dial.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/err.h"

static const struct conn_ops address_ops;

/* ---- The order of the addresses ---- */

static bool is_last_good_address(const struct dial *d, const struct dial_address *a)
{
    return ip_address_same(&a->ip, &d->last_good_ip);
}

/* Returns the rank of an address; the lowest is dialled next. The address that last worked is
 * first, and then the address families alternate. No address is dialled twice before each has been
 * dialled once. */
static uint32_t address_dial_rank(const struct dial *d, const struct dial_address *a)
{
    return 4 * a->dial_count + (is_last_good_address(d, a) ? 0U : 2U) +
           (a->ip.any.sa_family == d->last_dialled_family);
}

/* Returns the address to dial next, or NULL if none is left. */
static struct dial_address *choose_next_address(struct dial *d)
{
    struct dial_address *best = NULL;

    for (struct dial_address *a = d->addresses; a < d->addresses + d->count; a++) {
        if (!a->conn && !a->has_failed &&
            (!best || address_dial_rank(d, a) < address_dial_rank(d, best))) {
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
        if (ip_address_same(&a->ip, to)) {
            return true;
        }
    }
    return false;
}

bool dial_set_addresses(struct dial *d, const struct address_list *list, bool recalls)
{
    for (d->count = 0; d->count < list->count && d->count < DIAL_ADDRESSES_MAX; d->count++) {
        d->addresses[d->count] = (struct dial_address){.dial = d, .ip = list->items[d->count]};
    }
    d->uses_cached_address = recalls && d->count == 0;
    if (d->uses_cached_address) {
        d->addresses[d->count++] = (struct dial_address){.dial = d, .ip = d->last_good_ip};
    }
    return d->count > 0;
}

bool dial_lacks_listed_address(const struct dial *d, const struct address_list *list)
{
    for (uint32_t i = 0; i < list->count && i < DIAL_ADDRESSES_MAX; i++) {
        if (!has_address(d, &list->items[i])) {
            return true;
        }
    }
    return false;
}

bool dial_has_unlisted_address(const struct dial *d, const struct address_list *list)
{
    for (uint32_t i = 0; i < d->count; i++) {
        if (!address_list_has(list, &d->addresses[i].ip)) {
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
    d->first_error = d->first_error ? d->first_error : code;
    (void)snprintf(d->why + used, sizeof d->why - used, "%s%s", used ? "; " : "", sentence);
}

static void record_connect_failure(struct dial_address *a, int code, const char *why)
{
    char peer[SOCKET_TEXT_SIZE], sentence[SOCKET_TEXT_SIZE + CONN_WHY_SIZE + 32];

    socket_format_address(&a->ip.any, peer, NULL);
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
    const int code = conn_dial(d->env, &a->ip.any, ip_address_size(&a->ip),
                               d->options.user_timeout_ms, &address_ops, a, &a->conn);

    if (code) {
        record_connect_failure(a, code, "");
        return false;
    }
    conn_use_tls(a->conn, tls);
    conn_set_deadline(a->conn, DIAL_CONNECT_MS, "");
    return true;
}

/* Returns the oldest connection attempt that is still open, or NULL. */
static const struct conn *oldest_open_attempt(const struct dial *d)
{
    const struct dial_address *first = NULL;

    for (const struct dial_address *a = d->addresses; a < d->addresses + d->count; a++) {
        if (a->conn && (!first || a->dialled_at < first->dialled_at)) {
            first = a;
        }
    }
    return first ? first->conn : NULL;
}

static void stop_and_report_failure(struct dial *d)
{
    dial_stop(d);
    d->ops->failed(d->arg, d->first_error, d->why);
}

static bool start_address_attempt(struct dial_address *a)
{
    a->dial->last_dialled_family = a->ip.any.sa_family;
    a->dialled_at = mono_now_ms();
    a->dial_count++;
    return connect_to(a, a->dial->options.tls);
}

static void dial_next(struct dial *d)
{
    while (choose_next_address(d) && !start_address_attempt(choose_next_address(d))) {
    }
    if (choose_next_address(d)) {
        (void)event_add(&d->next_address_timer, MONO_TIMEVAL(DIAL_NEXT_MS));
    } else if (!oldest_open_attempt(d)) {
        stop_and_report_failure(d);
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
    const struct conn *first = oldest_open_attempt(d);
    const uint32_t short_ms = DIAL_NEXT_MS + 2 * (uint32_t)(mono_now_ms() - a->dialled_at);

    rd_assert(first); /* at least `c` is still open */
    if (first->state == CONN_CONNECTING) {
        memcpy(d->silent_address, first->peer_address, sizeof d->silent_address);
    }
    d->has_short_deadline =
        a->dial_count == 1 && !is_last_good_address(d, a) && has_other_address(d, a);
    d->connected_address = a;
    a->conn = NULL;
    dial_stop(d);
    conn_set_deadline(c, d->has_short_deadline ? short_ms : d->options.answer_timeout_ms,
                      "timed out");
    d->ops->connected(d->arg, c);
}

static void address_failed(void *arg, int code, const char *why)
{
    struct dial_address *a = arg;
    struct dial *d = a->dial;
    const bool goes_plain = a->conn->speaks_plain && d->options.allows_plain;

    if (d->uses_cached_address) { /* the peer there may be another host */
        d->reached_other_node |= a->conn->failure_signs.unknown_ca_node_id != 0;
    } else {
        d->failure_signs.accepted_but_silent |= code == -ETIMEDOUT && a->conn->was_connected;
        d->failure_signs.lacks_tls |= a->conn->failure_signs.lacks_tls && !goes_plain;
        d->failure_signs.unknown_ca_node_id = d->failure_signs.unknown_ca_node_id
                                                  ? d->failure_signs.unknown_ca_node_id
                                                  : a->conn->failure_signs.unknown_ca_node_id;
    }
    a->conn = NULL;
    if (!goes_plain) {
        record_connect_failure(a, code, why);
    }
    if (d->options.is_redial_after_loss && code == -ECONNREFUSED && is_last_good_address(d, a)) {
        stop_and_report_failure(d);
    } else if (!goes_plain || !connect_to(a, NULL)) {
        dial_next(d);
    }
}

static const struct conn_ops address_ops = {.connected = address_connected,
                                            .failed = address_failed};

/* ---- All addresses ---- */

static void on_next_address_timer(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    dial_next(arg);
}

void dial_init(struct dial *d, struct conn_env *env, const struct dial_ops *ops, void *arg)
{
    *d = (struct dial){.env = env, .ops = ops, .arg = arg};
    rd_assert(!event_assign(&d->next_address_timer, env->base, -1, 0, on_next_address_timer, d));
}

void dial_start(struct dial *d, const struct dial_options *options)
{
    d->options = *options;
    d->first_error = 0;
    d->reached_other_node = false;
    d->last_dialled_family = AF_UNSPEC;
    d->why[0] = d->silent_address[0] = 0;
    for (struct dial_address *a = d->addresses; a < d->addresses + d->count; a++) {
        a->dial_count = 0;
        a->has_failed = false;
    }
    dial_next(d);
}

void dial_stop(struct dial *d)
{
    (void)event_del(&d->next_address_timer);
    for (struct dial_address *a = d->addresses; a < d->addresses + d->count; a++) {
        if (a->conn) {
            conn_close(a->conn);
            a->conn = NULL;
        }
    }
}

void dial_record_good_address(struct dial *d)
{
    d->last_good_ip = d->connected_address->ip;
}

void dial_reject_and_try_next(struct dial *d, int code, const char *why)
{
    if (!d->has_short_deadline || code != -ETIMEDOUT) {
        record_failure(d->connected_address, code, why);
    }
    if (d->options.is_redial_after_loss && is_last_good_address(d, d->connected_address)) {
        stop_and_report_failure(d);
    } else {
        dial_next(d);
    }
}

bool dial_may_be_wrong_host(const struct dial *d)
{
    return d->uses_cached_address ||
           (has_address(d, &d->last_good_ip) && !is_last_good_address(d, d->connected_address));
}

bool dial_is_handshaking(const struct dial *d)
{
    for (uint32_t i = 0; i < d->count; i++) {
        if (d->addresses[i].conn && d->addresses[i].conn->state != CONN_CONNECTING) {
            return true;
        }
    }
    return false;
}

bool dial_awaits_tcp_ack(const struct dial *d)
{
    return oldest_open_attempt(d) && conn_awaits_tcp_ack(oldest_open_attempt(d));
}
