#include "net/net.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "net/internal.h"

/* ---- Callbacks ---- */

static bool is_handshake_queue_full(const struct net *n)
{
    return n->conns.queued_handshakes >= NET_WAITING_MAX;
}

static bool net_on_accept(void *arg, int fd, const struct sockaddr *from)
{
    struct net *n = arg;

    if (n->ops.admits_connection && !n->ops.admits_connection(n->ops.arg, fd)) {
        (void)close(fd);
    } else {
        inbound_new(n, fd, from);
    }
    return !is_handshake_queue_full(n);
}

/* Makes the pending calls of link_down(), failed() and gone(). It runs as an event, and not inside
 * net_send() or another function that ended the link, because the callee may then be in the middle
 * of its own work. */
static void net_report_link_events(evutil_socket_t fd, short what, void *arg)
{
    struct net *n = arg;
    struct link *l;

    (void)fd;
    (void)what;
    TAILQ_FOREACH (l, &n->links, entry) {
        if (l->must_report_down) {
            l->must_report_down = false;
            n->ops.link_down(n->ops.arg, l->id);
        }
        if (l->must_report_failure) {
            l->must_report_failure = false;
            n->ops.on_dial_failed(n->ops.arg, l->id, l->failed_code, l->failure_text,
                                  l->failed_signs);
        }
        if (l->must_report_gone && l->unreachable && !inbound_find(n, l->id)) {
            n->ops.on_peer_gone(n->ops.arg, l->id);
        }
        l->must_report_gone = false;
    }
}

/* ---- Opening and closing ---- */

int net_open(struct event_base *base, const struct net_config *config, const struct net_ops *ops,
             struct net **out)
{
    struct net *n = mem_zalloc(sizeof *n);

    int err = config->only_dials
                  ? 0
                  : listener_new_for_peers(base, &config->listen, config->user_timeout_ms,
                                           net_on_accept, n, &n->listener);
    if (err) {
        mem_free(n);
        return err;
    }
    n->is_loopback_only = n->listener && listener_is_local(n->listener);
    n->base = base;
    n->config = *config;
    n->config.backoff_max_ms = max_u32(config->backoff_max_ms, NET_BACKOFF_MIN_MS);
    n->ops = *ops;
    conn_env_init(&n->conns, base, &n->stats);
    n->conns.tls = config->tls ? tls_context_ref(config->tls) : NULL;
    n->conns.allows_plain = config->allows_plain;
    n->link_error_text = mem_alloc(NET_TROUBLE_SIZE);
    n->resolver = resolver_new(base);
    prng_seed(&n->prng, mono_now_us() ^ ((uint64_t)getpid() << 32));
    TAILQ_INIT(&n->links);
    SLIST_INIT(&n->dead_links);
    TAILQ_INIT(&n->stranger_conns);
    TAILQ_INIT(&n->accepted_conns);
    SLIST_INIT(&n->dead_inbound);
    rd_assert(!event_assign(&n->tls_renewal_timer, base, -1, 0, net_renew_next_tls_conn, n));
    rd_assert(!event_assign(&n->report_event, base, -1, 0, net_report_link_events, n));
    *out = n;
    return 0;
}

static void net_free_closed(struct net *n)
{
    conn_env_reap(&n->conns);
    while (!SLIST_EMPTY(&n->dead_links)) {
        struct link *l = SLIST_FIRST(&n->dead_links);
        SLIST_REMOVE_HEAD(&n->dead_links, dead_list_entry);
        mem_free(l);
    }
    while (!SLIST_EMPTY(&n->dead_inbound)) {
        struct inbound *in = SLIST_FIRST(&n->dead_inbound);
        SLIST_REMOVE_HEAD(&n->dead_inbound, dead_list_entry);
        mem_free(in->peer_hello);
        mem_free(in);
    }
}

static void net_close_inbound(struct inbound_list *list)
{
    while (!TAILQ_EMPTY(list)) {
        inbound_close(TAILQ_FIRST(list));
    }
}

void net_close(struct net *n)
{
    while (!TAILQ_EMPTY(&n->links)) {
        link_close(TAILQ_FIRST(&n->links));
    }
    net_close_inbound(&n->stranger_conns);
    net_close_inbound(&n->accepted_conns);
    net_free_closed(n);
    conn_env_done(&n->conns);
    tls_context_unref(n->conns.tls);
    resolver_free(n->resolver);
    listener_free(n->listener);
    (void)event_del(&n->report_event);
    (void)event_del(&n->tls_renewal_timer);
    for (int i = 0; i < NET_RELATIONS; i++) {
        buf_done(&n->own_hellos[i].frame);
    }
    buf_done(&n->scratch);
    mem_free(n->link_error_text);
    mem_free(n);
}

void net_turn(struct net *n)
{
    conn_env_step_handshakes(&n->conns);
    if (n->listener) {
        listener_set_paused(n->listener, is_handshake_queue_full(n));
    }
    net_free_closed(n);
}

bool net_has_work(const struct net *n)
{
    return n->conns.queued_handshakes > 0;
}

/* ---- Our hello and the targets ---- */

/* Rechecks all inbound connections. It iterates over a copy of the lists, because accepting one
 * connection may end others. Ended ones are freed only in net_turn(). */
static void net_recheck_inbound(struct net *n)
{
    struct inbound *all[NET_STRANGERS_MAX + NET_ACCEPTED_MAX];
    struct inbound *in;
    uint32_t count = 0;

    rd_assert(n->strangers_count + n->accepted_count <= sizeof all / sizeof all[0]);
    TAILQ_FOREACH (in, &n->accepted_conns, entry) {
        all[count++] = in;
    }
    TAILQ_FOREACH (in, &n->stranger_conns, entry) {
        all[count++] = in;
    }
    for (uint32_t i = 0; i < count; i++) {
        if (all[i]->conn) {
            inbound_recheck_peer(all[i]);
        }
    }
}

void net_set_hello(struct net *n, const struct peer_hello *hello)
{
    bool is_first = n->own_hellos[NODE_MEMBER].hash == 0;
    struct link *l;

    net_store_hello(n, hello);
    if (is_first && n->listener) {
        listener_start(n->listener);
    }
    TAILQ_FOREACH (l, &n->links, entry) {
        if (is_first) {
            link_dial(l);
        } else if (link_recheck_peer(l)) {
            link_send_hello(l);
        }
    }
    net_recheck_inbound(n);
}

static bool is_link_among_targets(const struct link *l, const struct node_link_target *targets,
                                  uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (targets[i].id == l->id && strcmp(targets[i].address, l->address) == 0) {
            return true;
        }
    }
    return false;
}

void net_set_targets(struct net *n, const struct node_link_target *targets, uint32_t count)
{
    struct link *l;
    struct link *next;

    for (l = TAILQ_FIRST(&n->links); l; l = next) {
        next = TAILQ_NEXT(l, entry);
        if (!is_link_among_targets(l, targets, count)) {
            log_info("net", "link is not wanted any more", LOG_U64("peer", l->id),
                     LOG_STR("address", l->address));
            link_close(l);
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        l = link_find(n, targets[i].id);
        if (l && !targets[i].is_urgent) {
            continue;
        }
        l = l ? l : link_new(n, &targets[i]);
        l->backoff_ms = NET_BACKOFF_MIN_MS;
        if (n->own_hellos[NODE_MEMBER].hash) {
            link_dial(l);
        }
    }
}

/* ---- Sending ---- */

void net_send(struct net *n, raft_id to, const struct peer_msg *msg)
{
    struct link *l = link_find(n, to);

    if (!l || l->state != LINK_UP) {
        return;
    }
    if (!queue_put(&l->conn->send_queue, msg, n->config.queue_bytes_max)) {
        n->stats.dropped_frames++;
        link_report_down(l);
    }
}

void net_flush(struct net *n)
{
    struct link *l;

    TAILQ_FOREACH (l, &n->links, entry) {
        if (l->state == LINK_UP) {
            conn_flush(l->conn);
        }
    }
}

/* ---- Queries ---- */

bool net_link_has_not_failed(const struct net *n, raft_id id)
{
    const struct link *l = link_find(n, id);

    return !l || l->state == LINK_UP || !l->has_failed;
}

/* Returns the connection of our link to node `id`, or NULL if that link is not up. */
static const struct conn *linked_conn(const struct net *n, raft_id id)
{
    const struct link *l = link_find(n, id);

    return l && l->state == LINK_UP ? l->conn : NULL;
}

bool net_is_connected(const struct net *n, raft_id id)
{
    return linked_conn(n, id) != NULL;
}

bool net_link_lacks_tls(const struct net *n, raft_id id)
{
    const struct conn *c = linked_conn(n, id);

    return c && !c->tls;
}

const char *net_link_address(const struct net *n, raft_id id)
{
    return net_is_connected(n, id) ? link_find(n, id)->address : "";
}

/* Returns a connection that shows a member's IP address, or NULL. For this node it is an inbound
 * one, because the source address of our own dials may differ from the address that the others
 * dial. */
static const struct conn *conn_showing_member_ip(const struct net *n, raft_id id, bool is_self)
{
    const struct inbound *in = TAILQ_LAST(&n->accepted_conns, inbound_list);

    if (is_self) {
        return in ? in->conn : NULL;
    }
    return linked_conn(n, id);
}

void net_member_ip(const struct net *n, raft_id id, bool is_self, char host[SOCKET_HOST_SIZE])
{
    static const char mapped[] = "::ffff:"; /* IPv4 on a listener for [::] */
    const struct conn *c = conn_showing_member_ip(n, id, is_self);
    struct sockaddr_storage storage = {.ss_family = AF_UNSPEC};
    struct sockaddr *end = (struct sockaddr *)&storage;
    socklen_t size = sizeof storage;
    char text[SOCKET_TEXT_SIZE], found[SOCKET_HOST_SIZE];

    if (c && (is_self ? getsockname(c->fd, end, &size) : getpeername(c->fd, end, &size)) == 0) {
        socket_format_address(end, text, found);
        (void)snprintf(host, SOCKET_HOST_SIZE, "%s",
                       found + (strncmp(found, mapped, strlen(mapped)) ? 0 : strlen(mapped)));
    }
}

const char *net_link_error(const struct net *n, raft_id id)
{
    const struct link *l = link_find(n, id);

    if (!l) {
        return "no link is kept to this node";
    }
    if (l->state == LINK_UP || l->tries < 2) {
        return l->why;
    }
    (void)snprintf(n->link_error_text, NET_TROUBLE_SIZE, "%s, %" PRIu32 " tries", l->why, l->tries);
    return n->link_error_text;
}

void net_listen_addresses(const struct net *n, char *text, size_t size)
{
    listener_format_addresses(n->listener, text, size);
}

enum listener_address_presence net_listen_address_presence(const struct net *n)
{
    return listener_host_has_any_address(n->listener);
}

bool net_has_inbound_member(const struct net *n)
{
    return n->accepted_count > 0;
}

bool net_is_loopback_only(const struct net *n)
{
    return n->is_loopback_only;
}
