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

/* The node's own address counts, because a node that waits to be added knows no other one. */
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

/* Without `advertise`, only the membership says at which host clients find a port that listens on
 * all addresses. */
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
        log_warning("raftd", only_local, LOG_STR("listen", s->bound),
                    LOG_STR("do", only_local_advice));
    }
}
