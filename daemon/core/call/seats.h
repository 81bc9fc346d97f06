/* seats.h - a limit for streams or watches that no client can use up for the others.
 *
 * Any client gets a slot while fewer than `max` are taken. But the slots of a connection or a user
 * beyond half of `max` do not count against smaller clients. A client that waits for a lock gets
 * one of `max` further slots, because if it could not wait, it would keep its place in the queue
 * and block the lock.
 *
 * Connections and users are counted in small tables, so two of them may share a counter. */
#ifndef RAFTD_CORE_CALL_SEATS_H
#define RAFTD_CORE_CALL_SEATS_H

#include <stdint.h>

enum { SEAT_CONNECTIONS = 1024, SEAT_USERS = 256 };
enum seat_rank {
    SEAT_PLAIN,
    SEAT_OF_LARGE_USER,
    SEAT_OF_LARGE_CONNECTION,
    SEAT_FOR_LOCK,
    SEAT_RANKS
};

struct seats {
    uint32_t max;
    uint32_t count, taken[SEAT_RANKS];
    uint32_t of_connection[SEAT_CONNECTIONS], of_user[SEAT_USERS];
};

struct seat {
    uint16_t connection;
    uint8_t user; /* 0 if there is no user */
    uint8_t size; /* how many slots it counts as */
    uint8_t rank;
};

/* Returns a slot for this connection and user that is not taken yet, and counts as `size` slots.
 * `user` may be NULL. */
struct seat seat_for(uint32_t connection, const char *user, uint8_t size);
bool seats_take(struct seats *s, struct seat *seat, bool is_for_lock);
void seats_leave(struct seats *s, const struct seat *seat);

#endif
