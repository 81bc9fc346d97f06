/* The command `identify`, which finds the id of the node at an address, so that add-server needs no
 * id. */
#include <inttypes.h>

#include "base/err.h"
#include "raftd/commands/commands.h"
#include "raftd/commands/requests.h"

enum { PROBES_MAX = 32 };

static void reply_with_node_id(struct server *s, struct command_slot *slot, raft_id id)
{
    commands_reset_buffer(&s->reply_json);
    buf_printf(&s->reply_json, "{\"id\":%" PRIu32 "}", id);
    commands_reply(s, slot, &s->reply_json);
}

static void answer_if_probe_ended(struct server *s, struct command_slot *slot)
{
    const struct net_probe_outcome found = net_probe_result(slot->identify_probe);

    if (found.id) {
        reply_with_node_id(s, slot, found.id);
    } else if (found.code) {
        commands_refuse(s, slot, found.code, 0, found.why, found.failure_signs);
    }
}

/* Returns the id of the member at `address`, or 0 if there is none. A member without a link does
 * not count, because another node may have its address now. */
static raft_id linked_member_at(const struct server *s, const char *address)
{
    const struct raft_membership *m = raft_membership(node_raft(s->node));

    for (const struct raft_member *each = m->members; each < m->members + m->members_count;
         each++) {
        const bool is_self = each->id == s->config->node_id;

        if (units_same_address(is_self ? each->address : net_link_address(s->net, each->id),
                               address)) {
            return each->id;
        }
    }
    return 0;
}

static void run_identify(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;
    struct command_slot *slot =
        commands_slot_find(s, commands_slot_open(s, answer_if_probe_ended, call));
    const raft_id member = linked_member_at(s, r->address);

    if (member) {
        reply_with_node_id(s, slot, member);
    } else if (s->identify_probe_count == PROBES_MAX) {
        commands_reply_error(s, slot, -RD_ENOT_READY,
                             "this node asks 32 addresses for their ids, the limit: try again");
    } else {
        slot->identify_probe = net_probe_open(s->net, r->address, r->timeout_ms);
        s->identify_probe_count++;
    }
}

/* Answers the `identify` requests whose probe has ended. It needs no deadline, because each event
 * of a probe causes a turn. */
void commands_identify_turn(struct server *s)
{
    for (uint32_t i = 0; s->identify_probe_count && i < s->slots_count; i++) {
        if (s->command_slots[i].identify_probe) {
            answer_if_probe_ended(s, &s->command_slots[i]);
        }
    }
}

const struct admin_command commands_identify_table[] = {
    {"identify", ADMIN_CHANGE, ADMIN_ONCE, request_check_address, run_identify, NULL},
    {0},
};
