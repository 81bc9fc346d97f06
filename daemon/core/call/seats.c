#include "core/call/seats.h"

#include <string.h>

#include "base/crc.h"

struct seat seat_for(uint32_t connection, const char *user, uint8_t size)
{
    return (struct seat){
        .connection = connection % SEAT_CONNECTIONS,
        .user = user ? (uint8_t)(1 + hash64(0, user, strlen(user)) % (SEAT_USERS - 1)) : 0,
        .size = size};
}

static void count(struct seats *s, const struct seat *seat, uint32_t more)
{
    s->count += more;
    s->taken[seat->rank] += more;
    s->of_connection[seat->connection] += more;
    s->of_user[seat->user] += seat->user && seat->rank <= SEAT_OF_LARGE_USER ? more : 0;
}

bool seats_take(struct seats *s, struct seat *seat, bool is_for_lock)
{
    const uint32_t own = s->of_connection[seat->connection], half = s->max / 2;
    uint32_t counted = 0;

    seat->rank = own >= half                      ? SEAT_OF_LARGE_CONNECTION
                 : s->of_user[seat->user] >= half ? SEAT_OF_LARGE_USER
                                                  : SEAT_PLAIN;
    for (unsigned rank = 0; rank <= seat->rank; rank++) {
        counted += s->taken[rank];
    }
    if (counted >= s->max) {
        if (!is_for_lock || s->taken[SEAT_FOR_LOCK] >= s->max || own > s->max + half) {
            return false;
        }
        seat->rank = SEAT_FOR_LOCK;
    }
    count(s, seat, seat->size);
    return true;
}

void seats_leave(struct seats *s, const struct seat *seat)
{
    count(s, seat, 0U - seat->size);
}
