/* Checks of this node's address that need more than the configuration file.
 *
 * Debian's installer writes "127.0.1.1 HOSTNAME" into /etc/hosts. Then `listen = HOSTNAME:7400`
 * is an address that only this host reaches. */
#include "base/log.h"
#include "net/listener.h"
#include "raftd/server/server.h"

static const char only_local[] =
    "no other host reaches this node: it listens on a loopback address";
static const char only_local_advice[] =
    "set [node] listen to an address that other hosts reach, or "
    "correct the name of this host in /etc/hosts";

/* Returns true if `advertise` is set to an address other than loopback. The node's own address
 * matters, because a node that waits to be added knows no other. */
static bool advertises_beyond_loopback(const struct config *c)
{
    return c->advertise[0] && !units_is_loopback(c->advertise);
}

static bool has_founders_elsewhere(const struct config *c)
{
    for (uint32_t i = 0; i < c->members_count; i++) {
        if (!units_is_loopback(c->members[i].address)) {
            return true;
        }
    }
    return false;
}

void server_address_advise(const struct config *config, const char *path, struct buf *out)
{
    if ((advertises_beyond_loopback(config) || has_founders_elsewhere(config)) &&
        listener_would_be_local(&config->listen)) {
        buf_printf(out, "%s: warning: %s (%s); %s\n", path, only_local, config->listen.host,
                   only_local_advice);
    } else if (listener_would_miss(&config->listen, config->advertise, true)) {
        config_put_place(config, path, "node", "advertise", out);
        buf_printf(out,
                   "warning: the other members connect to %s, but node.listen is port %u of %s. "
                   "Write \"listen = [::]%s\" in [node], or correct advertise\n",
                   config->advertise, config->listen.port, config->listen.host,
                   strrchr(config->advertise, ':'));
    }
}

/* Computes the URL of the [api] port and gives it to the node. Without `advertise`, only the
 * membership says at which host clients find a port that listens on all addresses. */
static void review_api_url(struct server *s)
{
    char url[PEER_URL_SIZE];

    config_api_url(s->config, node_address(s->node), url, sizeof url);
    node_set_api_url(s->node, url);
}

void server_address_review(struct server *s)
{
    const struct raft_membership *m = raft_membership(node_raft(s->node));
    bool was_logged = s->only_local;
    bool elsewhere = advertises_beyond_loopback(s->config) ||
                     (m->members_count == 0 && has_founders_elsewhere(s->config));

    for (uint32_t i = 0; i < m->members_count; i++) {
        elsewhere = elsewhere || !units_is_loopback(m->members[i].address);
    }
    review_api_url(s);
    s->only_local = elsewhere && net_is_local(s->net);
    if (s->only_local && !was_logged) {
        log_warning("raftd", only_local, LOG_STR("listen", s->bound_address),
                    LOG_STR("do", only_local_advice));
    }
}

/* ---- An address that the host has lost ---- */

enum { POLL_MS = 2000 };

/* The key under which the address book keeps the `advertise` address, if this host has had it. */
static const struct host_port advertised_key = {"advertise.invalid", 1};

/* Returns true if the host used to have the advertised address and no longer has it. Behind NAT or
 * in a container, the host has never had it. What an earlier process has seen is no proof, because
 * the data may have moved to such a host. So that counts only while the other members do not reach
 * this node. */
static bool has_lost_advertised(struct server *s, const struct address_list *advertised)
{
    const enum listener_presence presence = listener_presence_of(advertised->items);
    const struct address_list known = address_book_get(&s->address_book, &advertised_key);
    const bool is_known = address_list_has(&known, advertised->items);

    s->address.had_advertised |= presence == LISTENER_PRESENT;
    if (presence == LISTENER_PRESENT && !is_known) {
        address_book_put(&s->address_book, &advertised_key, advertised);
    }
    if (presence != LISTENER_ABSENT || s->address.had_advertised) {
        return presence == LISTENER_ABSENT;
    }
    if (is_known && net_is_dialled(s->net)) {
        address_book_put(&s->address_book, &advertised_key, &(struct address_list){0});
        return false;
    }
    return is_known && raft_membership(node_raft(s->node))->members_count > 1;
}

static bool has_lost_bound(struct server *s)
{
    const enum listener_presence presence =
        units_is_wildcard(&s->config->listen) || net_is_local(s->net) ? LISTENER_UNKNOWN
                                                                      : net_presence(s->net);

    s->address.had_bound |= presence == LISTENER_PRESENT;
    return presence == LISTENER_ABSENT && s->address.had_bound;
}

/* Appends a description if the host has lost the address that it advertises or listens on. A host
 * name in `advertise` is not resolved, because that may block. */
static void put_lost(struct server *s, struct buf *out)
{
    const char *advertise = s->config->advertise;
    struct address_list advertised = {0};
    struct host_port own;

    if (units_parse_host_port(advertise, &own) == 0 && !units_is_loopback(advertise) &&
        address_list_resolve(&advertised, own.host, advertised_key.port, AI_NUMERICHOST) == 0 &&
        has_lost_advertised(s, &advertised)) {
        buf_printf(out, "its host no longer has the address %s, which it advertises", own.host);
    } else if (has_lost_bound(s)) {
        buf_printf(out, "its host no longer has the address on which it listens: %s",
                   s->bound_address);
    }
}

void server_address_turn(struct server *s)
{
    struct buf lost = BUF_INIT;

    if (s->now < s->address.poll_at) {
        return;
    }
    s->address.poll_at = s->now + POLL_MS;
    put_lost(s, &lost);
    node_set_finding(s->node, PROBLEM_ADDRESS_MISSING, lost.size ? buf_str(&lost) : NULL);
    buf_done(&lost);
}
