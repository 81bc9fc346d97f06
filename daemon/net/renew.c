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
        if (l->renewed && l->state != LINK_UP) {
            if (mono_now_ms() - l->renewed < NET_RENEWED_MS) {
                return true;
            }
            log_error(
                "net", "a link does not come back with the new certificates",
                LOG_U64("peer", l->id), LOG_STR("why", l->why),
                LOG_STR(
                    "do",
                    "restore the old certificates, run raftctl reload, and check the other node"));
        }
        l->renewed = 0;
    }
    return false;
}

/* Returns true if a TLS connection could not be made again, because the certificate of either end
 * has a fault. A connection without TLS has proved nothing, so its hello cannot keep it open. */
static bool is_irreplaceable(const struct net *n, const struct conn *c,
                             const struct peer_hello *hello)
{
    return c->tls && (n->has_tls_fault || (hello && hello->tls.fault != PEER_TLS_VALID));
}

/* Redials one link that is up with old certificates. Returns true if any link still had old
 * certificates; one that is not up yet is checked again later. */
static bool renew_link(struct net *n)
{
    bool found = false;
    struct link *l;

    TAILQ_FOREACH (l, &n->links, entry) {
        if (!l->conn || !conn_is_outdated(l->conn)) {
            continue;
        }
        found = true;
        if (l->state == LINK_UP && !is_irreplaceable(n, l->conn, l->hello)) {
            log_info("net", "link dialled again: certificates were reloaded",
                     LOG_U64("peer", l->id), LOG_STR("address", l->conn->peer));
            link_renew(l);
            break;
        }
    }
    return found;
}

static bool renew_inbound(struct inbound_list *list)
{
    bool found = false;
    struct inbound *in;

    TAILQ_FOREACH (in, list, entry) {
        found |= conn_is_outdated(in->conn);
        if (conn_is_outdated(in->conn) && !is_irreplaceable(in->net, in->conn, in->hello)) {
            log_info("net", "connection closed: certificates were reloaded",
                     LOG_U64("peer", in->id), LOG_STR("address", in->conn->peer));
            inbound_close(in);
            break;
        }
    }
    return found;
}

static void review_inbound(struct inbound_list *list)
{
    for (struct inbound *in = TAILQ_FIRST(list), *next; in; in = next) {
        next = TAILQ_NEXT(in, entry);
        conn_review_peer(in->conn);
    }
}

/* Returns true if the new TLS files refuse most connected members. They are then probably the wrong
 * files, and must not cost the majority. */
static bool refuses_most(const struct net *n)
{
    const struct link *l;
    int balance = 0;

    TAILQ_FOREACH (l, &n->links, entry) {
        if (l->conn && l->state == LINK_UP) {
            balance += conn_accepts_peer(l->conn) ? 1 : -1;
        }
    }
    return balance < 0;
}

static void review_peers(struct net *n)
{
    struct link *l;

    if (refuses_most(n)) {
        return;
    }
    TAILQ_FOREACH (l, &n->links, entry) {
        if (l->conn) {
            conn_review_peer(l->conn);
        }
    }
    review_inbound(&n->accepted);
    review_inbound(&n->strangers);
}

void net_renew(evutil_socket_t fd, short what, void *arg)
{
    struct net *n = arg;

    (void)fd;
    (void)what;
    review_peers(n);
    if (waits_for_renewed_link(n) || renew_link(n) || renew_inbound(&n->accepted) ||
        renew_inbound(&n->strangers)) {
        (void)event_add(&n->renewal, MONO_TIMEVAL(NET_RENEW_MS));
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
    (void)event_add(&n->renewal, MONO_TIMEVAL(NET_RENEW_MS));
}
