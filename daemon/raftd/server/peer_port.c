/* Decides whether other hosts may reach the port of the members.
 *
 * Without mandatory TLS, each host that reaches this port can act as a member, and can add a node
 * without data to its own cluster. So the operator has to choose that, by `open = yes`. A member
 * with data runs without that choice, because an upgrade must not stop it, and lists a problem.
 * On loopback, the same danger comes from local users, so only root and raftd's user may
 * connect. */
#include <unistd.h>

#include "base/err.h"
#include "base/log.h"
#include "ports/owners/tcp.h"
#include "raftd/server/server.h"

#define TRUSTS_ALL "each host that reaches the members' port can act as a member"
#define REMEDY                                                                                     \
    "Use TLS without \"optional = yes\"; raftctl init and join set it up. Or, if a firewall "      \
    "protects the port, write \"open = yes\" in [node], and the same name in [cluster] on all "    \
    "nodes"

static bool may_be_public(const struct config *c)
{
    return c->allows_remote_plaintext || (c->tls_cert[0] && !c->tls_optional);
}

/* Returns the address on which the members' port listens, for a node with the address
 * `own_address`. The default of `listen` means all addresses only if the node may be public or
 * other hosts are to dial it, and otherwise loopback. */
static struct host_port listen_address(const struct config *c, const char *own_address)
{
    const struct config_origin origin = config_origin(c, "node", "listen");
    const bool is_given = origin.line || origin.is_override || origin.is_from_env;
    struct host_port local = {.host = "127.0.0.1"};

    if (is_given || may_be_public(c) || (own_address[0] && !units_is_loopback(own_address))) {
        return c->listen;
    }
    (void)units_parse_host_port(own_address, &local);
    local.port = c->listen.port;
    return local;
}

static bool is_exposed_unprotected(const struct config *c, const struct host_port *listen)
{
    char text[UNITS_ADDRESS_SIZE];

    config_address_text(listen, text);
    return !may_be_public(c) && !units_is_loopback(text);
}

int server_check_peer_exposure(const struct config *c, const char *path, bool has_data,
                               struct buf *out)
{
    /* A member without `advertise` has its address in its data. */
    const struct host_port listen =
        has_data && !c->advertise[0] ? c->listen : listen_address(c, c->advertise);
    char text[UNITS_ADDRESS_SIZE];

    if (!is_exposed_unprotected(c, &listen)) {
        return 0;
    }
    config_address_text(&listen, text);
    config_put_error_prefix(c, path, "node", "listen", out);
    buf_printf(out, "%son %s, " TRUSTS_ALL ". " REMEDY "\n", has_data ? "warning: " : "", text);
    return has_data ? 0 : -RD_ECONFIG;
}

bool server_peer_port_is_local_only(const struct config *c)
{
    const struct host_port listen = listen_address(c, c->advertise);

    return !may_be_public(c) && !c->advertise[0] && !is_exposed_unprotected(c, &listen);
}

int server_choose_peer_address(const struct server *s, struct host_port *out)
{
    const bool has_data = s->store_info.last_index > 0 || s->store_info.term > 0;
    struct buf why = BUF_INIT;
    const int code =
        has_data ? 0 : server_check_peer_exposure(s->config, s->config_source->path, false, &why);

    if (code) {
        why.size--; /* drops the newline */
        log_error("raftd", "cannot start", LOG_STR("why", buf_str(&why)));
    } else if (!has_data && server_peer_port_is_local_only(s->config)) {
        log_notice("raftd", "this node is in no cluster, and accepts no other host",
                   LOG_STR("do", REMEDY));
    }
    buf_done(&why);
    *out = listen_address(s->config, node_address(s->node));
    return code;
}

bool server_peer_port_admits(void *server, int fd)
{
    struct server *s = server;
    uint32_t suppressed;
    uid_t uid;

    if (may_be_public(s->config) || !net_is_loopback_only(s->net) ||
        (tcp_find_client_user(fd, &uid) && (uid == 0 || uid == geteuid()))) {
        return true;
    }
    if (log_limit_allows(&s->peer_port_log_limit, 1, mono_now_ms(), &suppressed)) {
        log_notice("net", "closed a connection to the members' port from another or unknown user",
                   LOG_STR("do", "if that is a member, use TLS, or set " PEER_OPEN_SETTINGS),
                   LOG_U64("suppressed", suppressed));
    }
    return false;
}

void server_report_open_peer_port(struct server *s)
{
    /* A reload applies `open`, but the name of the cluster needs a restart. */
    const bool is_chosen = may_be_public(s->config) && s->config->cluster_name[0];

    node_set_finding(
        s->node, PROBLEM_PEER_PORT_OPEN,
        is_chosen || net_is_loopback_only(s->net) ? NULL : "without mandatory TLS, " TRUSTS_ALL);
}
