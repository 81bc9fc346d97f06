#include "core/call/stream_slots.h"

#include <string.h>

#include "base/crc.h"

struct stream_slot stream_slot_for(uint32_t connection, const char *user, uint8_t size)
{
    return (struct stream_slot){
        .connection = connection % STREAM_SLOT_CONNECTIONS,
        .user = user ? (uint8_t)(1 + hash64(0, user, strlen(user)) % (STREAM_SLOT_USERS - 1)) : 0,
        .size = size};
}

static void count(struct stream_slots *s, const struct stream_slot *slot, uint32_t more)
{
    s->count += more;
    s->taken[slot->rank] += more;
    s->of_connection[slot->connection] += more;
    s->of_user[slot->user] += slot->user && slot->rank <= STREAM_SLOT_OF_LARGE_USER ? more : 0;
}

bool stream_slots_take(struct stream_slots *s, struct stream_slot *slot, bool is_for_lock)
{
    const uint32_t own = s->of_connection[slot->connection], half = s->max / 2;
    uint32_t counted = 0;

    slot->rank = own >= half                      ? STREAM_SLOT_OF_LARGE_CONNECTION
                 : s->of_user[slot->user] >= half ? STREAM_SLOT_OF_LARGE_USER
                                                  : STREAM_SLOT_PLAIN;
    for (unsigned rank = 0; rank <= slot->rank; rank++) {
        counted += s->taken[rank];
    }
    if (counted >= s->max) {
        if (!is_for_lock || s->taken[STREAM_SLOT_FOR_LOCK] >= s->max || own > s->max + half) {
            return false;
        }
        slot->rank = STREAM_SLOT_FOR_LOCK;
    }
    count(s, slot, slot->size);
    return true;
}

void stream_slots_release(struct stream_slots *s, const struct stream_slot *slot)
{
    count(s, slot, 0U - slot->size);
}
