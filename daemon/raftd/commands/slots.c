/* Open requests about the node and the cluster. A token finds its request until the request
 * ends. */
#include "raftd/commands/commands.h"

static uint64_t token_of(const struct server *s, const struct command_slot *slot)
{
    return (uint64_t)slot->generation << 32 | (uint64_t)(slot - s->slots + 1);
}

struct command_slot *commands_slot_find(const struct server *s, uint64_t token)
{
    uint32_t position = (uint32_t)token;

    if (position == 0 || position > s->slots_count) {
        return NULL;
    }
    struct command_slot *slot = &s->slots[position - 1];
    return slot->answer && slot->generation == (uint32_t)(token >> 32) ? slot : NULL;
}

uint64_t commands_slot_open(struct server *s, commands_answer_fn *answer, struct admin_call *call)
{
    if (s->slots_free == 0) {
        s->slots = mem_grow(s->slots, s->slots_count, &s->slots_capacity, sizeof *s->slots);
        s->slots[s->slots_count] = (struct command_slot){0};
        s->slots_free = ++s->slots_count;
    }
    struct command_slot *slot = &s->slots[s->slots_free - 1];
    uint32_t generation = slot->generation + 1;
    s->slots_free = slot->next_free;
    *slot = (struct command_slot){.answer = answer, .generation = generation, .call = call};
    if (call) {
        admin_call_set_token(call, token_of(s, slot));
    }
    return token_of(s, slot);
}

void commands_slot_close(struct server *s, struct command_slot *slot)
{
    s->watches -= slot->is_watching;
    s->backups -= slot->backup != NULL;
    s->lock_states.count -= slot->lock.name != NULL;
    blob_unref(slot->lock.name);
    if (slot->probe) {
        s->probes--;
        net_probe_close(slot->probe);
    }
    if (slot->backup) {
        if (slot->backup->snapshot) {
            server_snapshot_close(s, slot->backup->snapshot);
        }
        raft_point_done(&slot->backup->mark.at);
        mem_free(slot->backup);
    }
    *slot = (struct command_slot){.generation = slot->generation, .next_free = s->slots_free};
    s->slots_free = (uint32_t)(slot - s->slots + 1);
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

void commands_queue(struct server_tokens *queue, uint64_t token)
{
    queue->items = mem_grow(queue->items, queue->count, &queue->capacity, sizeof *queue->items);
    queue->items[queue->count++] = token;
}
