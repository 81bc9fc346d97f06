#include "raftctl/setup/site_settings.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/typed.h"
#include "raftctl/data/place.h"
#include "raftctl/setup/endpoint.h"

enum { HTTP_PORT_OFFSET = 80 }; /* 7400 and 7480 */

/* ---- The node's identity ---- */

static bool is_same_text(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

static void plan_identity(struct site *s, const struct site_node *node)
{
    const struct {
        const char *section, *key, *name, *value;
        unsigned how;
        bool (*is_same)(const char *a, const char *b);
    } rows[] = {
        {"node", "name", "[node] name", node->name, TYPED_TEXT, is_same_text},
        {"node", "advertise", "[node] advertise", node->address, TYPED_WORD, units_same_address},
        {"cluster", "name", "[cluster] name", node->cluster, TYPED_TEXT, is_same_text},
    };
    const struct setting member = plan_get(&s->plan, "cluster", "member", TYPED_WORD);
    char id[16];

    (void)snprintf(id, sizeof id, "%" PRIu32, node->id);
    plan_set(&s->plan, "node", "id", id);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct setting old = plan_get(&s->plan, rows[i].section, rows[i].key, rows[i].how);
        if (!rows[i].value) {
            continue;
        }
        if (old.value[0] && !rows[i].is_same(old.value, rows[i].value) && !node->replaces) {
            plan_conflict(&s->plan, rows[i].name, &old, "but %s '%s'", node->source, rows[i].value);
        }
        plan_set(&s->plan, rows[i].section, rows[i].key, rows[i].value);
    }
    if (member.value[0]) {
        plan_conflict(&s->plan, "[cluster] member", &member,
                      "but this node may have no member lines, which found another cluster");
    }
}

static void plan_tls(struct site *s)
{
    static const struct {
        const char *key, *name;
        enum site_file file;
    } rows[] = {{"cert", "[tls] cert", SITE_CERT},
                {"key", "[tls] key", SITE_KEY},
                {"ca", "[tls] ca", SITE_CA}};

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const char *path = s->files[rows[i].file];
        const struct setting old = plan_get(&s->plan, "tls", rows[i].key, TYPED_TEXT | TYPED_PATH);
        const bool is_same = place_is_same(old.value, path);

        if (old.value[0] && !is_same) {
            plan_conflict(&s->plan, rows[i].name, &old, "but the new file is %s", path);
        }
        plan_set(&s->plan, "tls", rows[i].key, is_same ? old.value : path);
    }
}

/* ---- Where it listens ---- */

static bool fits(const struct site *s, const struct site_node *node, const struct host_port *own,
                 const struct host_port *listen)
{
    const struct setting advertise = plan_get(&s->plan, "node", "advertise", TYPED_WORD);

    if (!endpoint_arrives(own, listen)) {
        return false;
    }
    if (units_same_address(advertise.value, node->address)) {
        return true; /* the operator has set both, and a router may map one port to the other */
    }
    /* The earlier node may have had another address. */
    return listen->port == own->port && (!node->replaces || units_is_wildcard(listen));
}

/* plan_check() reports a value that is no address. */
static void plan_listen(struct site *s, const struct site_node *node, const struct host_port *own)
{
    const struct setting old = plan_get(&s->plan, "node", "listen", TYPED_WORD);
    struct host_port listen;
    char text[UNITS_ADDRESS_SIZE];

    if (old.is_given &&
        (units_parse_host_port(old.value, &listen) || fits(s, node, own, &listen))) {
        return;
    }
    if (old.is_given && !node->replaces) {
        plan_conflict(&s->plan, "[node] listen", &old, "but the other members will connect to %s",
                      node->address);
    }
    listen = endpoint_listener(own);
    endpoint_text(&listen, text);
    plan_set(&s->plan, "node", "listen", text);
}

/* Several nodes on one host cannot all have the default port of [http]. */
static void plan_http(struct site *s, const struct host_port *own)
{
    struct host_port http = endpoint_is_loopback(own) ? *own : (struct host_port){"127.0.0.1", 0};
    char text[UNITS_ADDRESS_SIZE];

    if (plan_get(&s->plan, "http", "listen", TYPED_TEXT).is_given) {
        return; /* a variable may have a list, which one line of the file cannot record */
    }
    http.port =
        (uint16_t)(own->port <= UINT16_MAX - HTTP_PORT_OFFSET ? own->port + HTTP_PORT_OFFSET
                                                              : own->port - HTTP_PORT_OFFSET);
    endpoint_text(&http, text);
    plan_set(&s->plan, "http", "listen", text);
}

static int plan_beside(struct site *s, const struct host_port *own, struct ctl_error *e)
{
    if (strlen(s->socket) >= sizeof s->plan.config.admin_socket) {
        return ctl_fail(e, -RD_EINVALID,
                        "the path of the socket, %s, has %zu bytes, and the limit is %zu. Use a "
                        "directory with a shorter path, or set socket in [admin] of %s",
                        s->socket, strlen(s->socket), sizeof s->plan.config.admin_socket - 1,
                        s->config);
    }
    plan_offer(&s->plan, "node", "data_dir", s->data_dir);
    plan_offer(&s->plan, "admin", "socket", s->socket);
    if (!s->owner.name[0]) { /* the caller runs raftd, and needs no group */
        plan_offer(&s->plan, "admin", "group", "");
    }
    plan_http(s, own);
    return 0;
}

int site_settings_plan(struct site *s, const struct site_node *node, struct ctl_error *e)
{
    struct host_port own;

    rd_assert(units_parse_host_port(node->address, &own) == 0);
    plan_identity(s, node);
    plan_listen(s, node, &own);
    plan_tls(s);
    plan_record(&s->plan, "node", "name");
    plan_record(&s->plan, "node", "listen");
    plan_record(&s->plan, "node", "data_dir");
    plan_record(&s->plan, "admin", "socket");
    int code = s->is_beside ? plan_beside(s, &own, e) : 0;
    return code ? code : plan_check(&s->plan, e);
}
