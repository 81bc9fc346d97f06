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

static bool has_remote_initial_members(const struct config *c)
{
    for (uint32_t i = 0; i < c->members_count; i++) {
        if (!units_is_loopback(c->members[i].address)) {
            return true;
        }
    }
    return false;
}

void server_warn_if_unreachable(const struct config *config, const char *path, struct buf *out)
{
    if ((advertises_beyond_loopback(config) || has_remote_initial_members(config)) &&
        listener_would_be_local(&config->listen)) {
        buf_printf(out, "%s: warning: %s (%s); %s\n", path, only_local, config->listen.host,
                   only_local_advice);
    } else if (listener_would_miss_address(&config->listen, config->advertise, true)) {
        config_put_error_prefix(config, path, "node", "advertise", out);
        buf_printf(out,
                   "warning: the other members connect to %s, but node.listen is port %u of %s. "
                   "Write \"listen = [::]%s\" in [node], or correct advertise\n",
                   config->advertise, config->listen.port, config->listen.host,
                   strrchr(config->advertise, ':'));
    }
}

/* Computes the URL of the [api] port and gives it to the node. Without `advertise`, only the
 * membership says at which host clients find a port that listens on all addresses. */
static void update_api_url(struct server *s)
{
    char url[PEER_URL_SIZE];

    config_api_url(s->config, node_address(s->node), url, sizeof url);
    node_set_api_url(s->node, url);
}

void server_check_reachability(struct server *s)
{
    const struct raft_membership *m = raft_membership(node_raft(s->node));
    bool was_logged = s->is_loopback_only;
    bool elsewhere = advertises_beyond_loopback(s->config) ||
                     (m->members_count == 0 && has_remote_initial_members(s->config));

    for (uint32_t i = 0; i < m->members_count; i++) {
        elsewhere = elsewhere || !units_is_loopback(m->members[i].address);
    }
    update_api_url(s);
    s->is_loopback_only = elsewhere && net_is_loopback_only(s->net);
    if (s->is_loopback_only && !was_logged) {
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
static bool has_lost_advertised_ip(struct server *s, const struct address_list *advertised)
{
    const enum listener_address_presence presence = listener_host_has_address(advertised->items);
    const struct address_list known = address_book_get(&s->address_book, &advertised_key);
    const bool is_known = address_list_has(&known, advertised->items);

    s->address_check.saw_advertised_ip |= presence == LISTENER_PRESENT;
    if (presence == LISTENER_PRESENT && !is_known) {
        address_book_put(&s->address_book, &advertised_key, advertised);
    }
    if (presence != LISTENER_ABSENT || s->address_check.saw_advertised_ip) {
        return presence == LISTENER_ABSENT;
    }
    if (is_known && net_has_inbound_member(s->net)) {
        address_book_put(&s->address_book, &advertised_key, &(struct address_list){0});
        return false;
    }
    return is_known && raft_membership(node_raft(s->node))->members_count > 1;
}

static bool has_lost_listen_ip(struct server *s)
{
    const enum listener_address_presence presence =
        units_is_wildcard(&s->config->listen) || net_is_loopback_only(s->net)
            ? LISTENER_UNKNOWN
            : net_listen_address_presence(s->net);

    s->address_check.saw_listen_ip |= presence == LISTENER_PRESENT;
    return presence == LISTENER_ABSENT && s->address_check.saw_listen_ip;
}

/* Appends a description if the host has lost the address that it advertises or listens on. A host
 * name in `advertise` is not resolved, because that may block. */
static void describe_lost_address(struct server *s, struct buf *out)
{
    const char *advertise = s->config->advertise;
    struct address_list advertised = {0};
    struct host_port own;

    if (units_parse_host_port(advertise, &own) == 0 && !units_is_loopback(advertise) &&
        address_list_resolve(&advertised, own.host, advertised_key.port, AI_NUMERICHOST) == 0 &&
        has_lost_advertised_ip(s, &advertised)) {
        buf_printf(out, "its host no longer has the address %s, which it advertises", own.host);
    } else if (has_lost_listen_ip(s)) {
        buf_printf(out, "its host no longer has the address on which it listens: %s",
                   s->bound_address);
    }
}

void server_address_turn(struct server *s)
{
    struct buf lost = BUF_INIT;

    if (s->now < s->address_check.next_check_at) {
        return;
    }
    s->address_check.next_check_at = s->now + POLL_MS;
    describe_lost_address(s, &lost);
    node_set_finding(s->node, PROBLEM_ADDRESS_MISSING, lost.size ? buf_str(&lost) : NULL);
    buf_done(&lost);
}
