/* Replaces connections after a reload of certificates, because what made them trusted may not be
 * trusted any more.
 *
 * New connections use the new certificates at once. Existing ones are replaced one by one, so a
 * node never loses all its links. First come the links that this node dialled: each delivers its
 * queue, and waits until the one before is up again. Then connections that others dialled are
 * closed, unless their node has dialled again in the meantime. So if the others refuse the new
 * certificates, each NET_RENEWED_MS costs one link, which leaves time to restore the old ones. A
 * peer whose CA is not accepted any more loses its connections without that wait, unless that
 * applies to most peers. While the certificate of either end has expired, the connection is kept,
 * because no other one could be made. */

#include "base/log.h"
#include "net/internal.h"

/* Returns true if a replaced link is not up again yet, and still has time left. Logs an error for a
 * link whose time has run out. */
static bool waits_for_renewed_link(struct net *n)
{
    struct link *l;

    TAILQ_FOREACH (l, &n->links, entry) {
        if (l->tls_redial_at && l->state != LINK_UP) {
            if (mono_now_ms() - l->tls_redial_at < NET_RENEWED_MS) {
                return true;
            }
            log_error(
                "net", "a link does not come back with the new certificates",
                LOG_U64("peer", l->id), LOG_STR("why", l->why),
                LOG_STR(
                    "do",
                    "restore the old certificates, run raftctl reload, and check the other node"));
        }
        l->tls_redial_at = 0;
    }
    return false;
}

/* Returns true if a TLS connection could not be made again, because the certificate of either end
 * has a fault. A connection without TLS has proved nothing, so its hello cannot keep it open. */
static bool cert_fault_prevents_redial(const struct net *n, const struct conn *c,
                                       const struct peer_hello *hello)
{
    return c->tls && (n->has_tls_fault || (hello && hello->tls.fault != PEER_TLS_VALID));
}

/* Redials one link that is up with old certificates. Returns true if any link still had old
 * certificates; one that is not up yet is checked again later. */
static bool redial_one_outdated_link(struct net *n)
{
    bool found = false;
    struct link *l;

    TAILQ_FOREACH (l, &n->links, entry) {
        if (!l->conn || !conn_has_old_tls_settings(l->conn)) {
            continue;
        }
        found = true;
        if (l->state == LINK_UP && !cert_fault_prevents_redial(n, l->conn, l->peer_hello)) {
            log_info("net", "link dialled again: certificates were reloaded",
                     LOG_U64("peer", l->id), LOG_STR("address", l->conn->peer_address));
            link_redial_with_new_tls(l);
            break;
        }
    }
    return found;
}

static bool close_one_outdated_inbound(struct inbound_list *list)
{
    bool found = false;
    struct inbound *in;

    TAILQ_FOREACH (in, list, entry) {
        found |= conn_has_old_tls_settings(in->conn);
        if (conn_has_old_tls_settings(in->conn) &&
            !cert_fault_prevents_redial(in->net, in->conn, in->peer_hello)) {
            log_info("net", "connection closed: certificates were reloaded",
                     LOG_U64("peer", in->id), LOG_STR("address", in->conn->peer_address));
            inbound_close(in);
            break;
        }
    }
    return found;
}

static void close_untrusted_inbound(struct inbound_list *list)
{
    for (struct inbound *in = TAILQ_FIRST(list), *next; in; in = next) {
        next = TAILQ_NEXT(in, entry);
        conn_fail_if_untrusted(in->conn);
    }
}

/* Returns true if the new TLS files refuse most connected members. They are then probably the wrong
 * files, and must not cost the majority. */
static bool new_tls_refuses_most_peers(const struct net *n)
{
    const struct link *l;
    int balance = 0;

    TAILQ_FOREACH (l, &n->links, entry) {
        if (l->conn && l->state == LINK_UP) {
            balance += conn_trusts_peer_cert(l->conn) ? 1 : -1;
        }
    }
    return balance < 0;
}

static void close_untrusted_peers(struct net *n)
{
    struct link *l;

    if (new_tls_refuses_most_peers(n)) {
        return;
    }
    TAILQ_FOREACH (l, &n->links, entry) {
        if (l->conn) {
            conn_fail_if_untrusted(l->conn);
        }
    }
    close_untrusted_inbound(&n->accepted_conns);
    close_untrusted_inbound(&n->stranger_conns);
}

void net_renew_next_tls_conn(evutil_socket_t fd, short what, void *arg)
{
    struct net *n = arg;

    (void)fd;
    (void)what;
    close_untrusted_peers(n);
    if (waits_for_renewed_link(n) || redial_one_outdated_link(n) ||
        close_one_outdated_inbound(&n->accepted_conns) ||
        close_one_outdated_inbound(&n->stranger_conns)) {
        (void)event_add(&n->tls_renewal_timer, MONO_TIMEVAL(NET_RENEW_MS));
    } else {
        log_notice("net", "all connections use the certificates in force");
    }
}

void net_set_tls(struct net *n, struct tls_context *tls, bool allows_plain)
{
    struct tls_context *old = n->conns.tls;
    struct link *l;

    n->conns.tls = tls_context_ref(tls);
    n->conns.allows_plain = allows_plain;
    n->conns.tls_generation++;
    tls_context_unref(old);
    TAILQ_FOREACH (l, &n->links, entry) {
        if (l->state == LINK_CONNECTING) {
            link_restart(l);
        }
    }
    (void)event_add(&n->tls_renewal_timer, MONO_TIMEVAL(NET_RENEW_MS));
}
