#include "core/call/stream_slots.h"

#include <string.h>

#include "base/crc.h"

struct stream_slot stream_slot_make(uint32_t connection, const char *user, uint8_t size)
{
    return (struct stream_slot){
        .connection_bucket = connection % STREAM_SLOT_CONNECTIONS,
        .user_bucket =
            user ? (uint8_t)(1 + hash64(0, user, strlen(user)) % (STREAM_SLOT_USERS - 1)) : 0,
        .weight = size};
}

static void adjust_counters(struct stream_slots *s, const struct stream_slot *slot, uint32_t more)
{
    s->count += more;
    s->taken_by_rank[slot->quota_class] += more;
    s->taken_by_connection[slot->connection_bucket] += more;
    s->taken_by_user[slot->user_bucket] +=
        slot->user_bucket && slot->quota_class <= STREAM_SLOT_OF_LARGE_USER ? more : 0;
}

bool stream_slots_take(struct stream_slots *s, struct stream_slot *slot, bool is_for_lock)
{
    const uint32_t own = s->taken_by_connection[slot->connection_bucket], half = s->max / 2;
    uint32_t counted = 0;

    slot->quota_class = own >= half ? STREAM_SLOT_OF_LARGE_CONNECTION
                        : s->taken_by_user[slot->user_bucket] >= half ? STREAM_SLOT_OF_LARGE_USER
                                                                      : STREAM_SLOT_PLAIN;
    for (unsigned rank = 0; rank <= slot->quota_class; rank++) {
        counted += s->taken_by_rank[rank];
    }
    if (counted >= s->max) {
        if (!is_for_lock || s->taken_by_rank[STREAM_SLOT_FOR_LOCK] >= s->max ||
            own > s->max + half) {
            return false;
        }
        slot->quota_class = STREAM_SLOT_FOR_LOCK;
    }
    adjust_counters(s, slot, slot->weight);
    return true;
}

void stream_slots_release(struct stream_slots *s, const struct stream_slot *slot)
{
    adjust_counters(s, slot, 0U - slot->weight);
}
