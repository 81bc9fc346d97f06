/* All commands of the admin socket. Each table is in the file that runs its commands. */
#include "raftd/internal.h"

static const struct admin_command *const tables[] = {
    server_status_commands,     server_claim_commands,
    server_membership_commands, admin_native_commands,
    server_backup_commands,     server_config_commands,
    server_overview_commands,   NULL,
};

static bool holds(void *server, uint64_t client)
{
    const struct server *s = server;

    return holders_is_holding(&s->holders, client, s->now);
}

static void cancel(void *server, struct admin_call *call)
{
    struct server *s = server;
    struct slot *slot = server_slot_find(s, admin_call_get(call));

    if (slot) {
        node_cancel(s->node, admin_call_get(call));
        server_slot_close(s, slot);
    }
}

void server_commands_get(struct server *s, struct admin_ops *out)
{
    *out = (struct admin_ops){
        .server = s, .entrance = s->socket, .tables = tables, .holds = holds, .cancel = cancel};
}
