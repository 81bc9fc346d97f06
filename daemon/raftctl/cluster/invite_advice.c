#include "raftctl/cluster/invite_advice.h"

#include <inttypes.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>

#include "base/shell.h"
#include "client/call.h"
#include "core/node/types.h"
#include "raftctl/cluster/endpoint.h"

/* Writes the first label of the host's DNS name to `name`, or the placeholder "NAME" if the address
 * has no usable name. */
static void guess_short_host_name(const struct host_port *a, char name[UNITS_HOST_SIZE])
{
    struct addrinfo *list = NULL;
    bool is_known = true;

    (void)snprintf(name, UNITS_HOST_SIZE, "%s", a->host);
    if (getaddrinfo(a->host, NULL, &(struct addrinfo){.ai_flags = AI_NUMERICHOST}, &list) == 0) {
        is_known = getnameinfo(list->ai_addr, list->ai_addrlen, name, UNITS_HOST_SIZE, NULL, 0,
                               NI_NAMEREQD) == 0;
        freeaddrinfo(list);
    }
    name[strcspn(name, ".")] = 0;
    /* Accept only harmless names, because the user pastes the command into a shell, and a name
     * server can return anything. */
    if (!is_known || strspn(name, "abcdefghijklmnopqrstuvwxyz") == 0 ||
        name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-")]) {
        (void)snprintf(name, UNITS_HOST_SIZE, "NAME");
    }
}

static void put_invite_command(const struct admin_request *req, const struct host_port *a,
                               struct buf *out)
{
    char name[UNITS_HOST_SIZE];

    guess_short_host_name(a, name);
    buf_printf(out, "raftctl invite %s %s%s", name,
               shell_quote_word(a->port == ENDPOINT_PORT ? a->host : req->address).text,
               req->learner ? " --learner" : "");
    if (req->replaced_member_id) {
        buf_printf(out, " --replace %" PRIu32, req->replaced_member_id);
    }
    buf_printf(out, " | ssh %s 'raftctl join && systemctl enable --now raftd'",
               shell_quote_operand(a->host).text);
}

static bool cluster_has_tls(struct ctl *ctl)
{
    json_t *status =
        command_request_by_name(ctl, "status", (struct admin_request){0}, &(struct ctl_error){0});
    const bool has = json_is_object(json_object_get(status, "tls"));

    json_decref(status);
    return has;
}

int invite_advice_add(struct ctl *ctl, const struct admin_request *req, struct ctl_error *e)
{
    struct buf line = BUF_INIT;
    struct host_port a;

    if (units_parse_host_port(req->address, &a) ||
        !(e->details.new_node_lacks_tls || e->code == -RD_EUNREACHABLE)) {
        return e->code;
    }
    put_invite_command(req, &a, &line);
    if (e->details.new_node_lacks_tls) {
        (void)ctl_fail(e, e->code,
                       "%s speaks no TLS, and this cluster needs it. Give that host a certificate, "
                       "and add it, with: %s",
                       req->address, buf_str(&line));
    } else if (cluster_has_tls(ctl)) {
        (void)ctl_fail(e, e->code, "%s. If that host has no certificate yet, add it with: %s",
                       e->message, buf_str(&line));
    } else {
        (void)ctl_fail(
            e, e->code,
            "%s. A new node accepts other hosts only if its raftd.conf has " PEER_OPEN_SETTINGS,
            e->message);
    }
    buf_done(&line);
    return e->code;
}
