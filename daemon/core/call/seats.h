/* seats.h - a limit for streams or watches that no client can use up for the others.
 *
 * Anyone gets a seat while fewer than `max` are taken. But the seats of a connection or a user beyond
 * half of `max` do not count against smaller clients. A client that waits for a lock gets one of `max`
 * further seats: if it could not wait, it would keep its place in the line and block the lock.
 *
 * Connections and users are counted in small tables, so two of them may share a number. */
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
    uint8_t user; /* 0: none */
    uint8_t size; /* it counts as so many */
    uint8_t rank;
};

struct seat seat_for(uint32_t connection, const char *user, uint8_t size); /* `user` may be NULL */
bool seats_take(struct seats *s, struct seat *seat, bool is_for_lock);
void seats_leave(struct seats *s, const struct seat *seat);

#endif
