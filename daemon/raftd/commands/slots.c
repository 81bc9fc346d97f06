/* Open requests about the node and the cluster. A token finds its request until the request
 * ends. */
#include "raftd/commands/commands.h"

static uint64_t slot_token(const struct server *s, const struct command_slot *slot)
{
    return (uint64_t)slot->generation << 32 | (uint64_t)(slot - s->command_slots + 1);
}

struct command_slot *commands_slot_find(const struct server *s, uint64_t token)
{
    uint32_t position = (uint32_t)token;

    if (position == 0 || position > s->slots_count) {
        return NULL;
    }
    struct command_slot *slot = &s->command_slots[position - 1];
    return slot->answer_fn && slot->generation == (uint32_t)(token >> 32) ? slot : NULL;
}

uint64_t commands_slot_open(struct server *s, commands_answer_fn *answer, struct admin_call *call)
{
    if (s->first_free_slot == 0) {
        s->command_slots = mem_grow(s->command_slots, s->slots_count, &s->slots_capacity,
                                    sizeof *s->command_slots);
        s->command_slots[s->slots_count] = (struct command_slot){0};
        s->first_free_slot = ++s->slots_count;
    }
    struct command_slot *slot = &s->command_slots[s->first_free_slot - 1];
    uint32_t generation = slot->generation + 1;
    s->first_free_slot = slot->next_free;
    *slot =
        (struct command_slot){.answer_fn = answer, .generation = generation, .admin_call = call};
    if (call) {
        admin_call_set_token(call, slot_token(s, slot));
    }
    return slot_token(s, slot);
}

void commands_slot_close(struct server *s, struct command_slot *slot)
{
    s->watch_count -= slot->is_watching;
    s->open_backup_count -= slot->backup != NULL;
    s->lock_states.count -= slot->lock_request.name != NULL;
    blob_unref(slot->lock_request.name);
    if (slot->identify_probe) {
        s->identify_probe_count--;
        net_probe_close(slot->identify_probe);
    }
    if (slot->backup) {
        if (slot->backup->snapshot) {
            server_snapshot_close(s, slot->backup->snapshot);
        }
        raft_point_done(&slot->backup->snapshot_position.log_point);
        mem_free(slot->backup);
    }
    *slot = (struct command_slot){.generation = slot->generation, .next_free = s->first_free_slot};
    s->first_free_slot = (uint32_t)(slot - s->command_slots + 1);
}

void commands_cancel(void *server, struct admin_call *call)
{
    struct server *s = server;
    struct command_slot *slot = commands_slot_find(s, admin_call_token(call));

    if (slot) {
        node_cancel(s->node, admin_call_token(call));
        commands_slot_close(s, slot);
    }
}

void commands_enqueue_token(struct server_token_queue *queue, uint64_t token)
{
    queue->items = mem_grow(queue->items, queue->count, &queue->capacity, sizeof *queue->items);
    queue->items[queue->count++] = token;
}
