/* stream_slots.h - a limit for streams or watches that no client can use up for the others.
 *
 * Any client gets a slot while fewer than `max` are taken. But the slots of a connection or a user
 * beyond half of `max` do not count against smaller clients. A client that waits for a lock gets
 * one of `max` further slots, because if it could not wait, it would keep its place in the queue
 * and block the lock.
 *
 * Connections and users are counted in small tables, so two of them may share a counter. */
#ifndef RAFTD_CORE_CALL_STREAM_SLOTS_H
#define RAFTD_CORE_CALL_STREAM_SLOTS_H

#include <stdint.h>

enum { STREAM_SLOT_CONNECTIONS = 1024, STREAM_SLOT_USERS = 256 };
enum stream_slot_quota_class {
    STREAM_SLOT_PLAIN,
    STREAM_SLOT_OF_LARGE_USER,
    STREAM_SLOT_OF_LARGE_CONNECTION,
    STREAM_SLOT_FOR_LOCK,
    STREAM_SLOT_RANKS
};

struct stream_slots {
    uint32_t max;
    uint32_t count, taken_by_rank[STREAM_SLOT_RANKS];
    uint32_t taken_by_connection[STREAM_SLOT_CONNECTIONS], taken_by_user[STREAM_SLOT_USERS];
};

struct stream_slot {
    uint16_t connection_bucket;
    uint8_t user_bucket; /* 0 if there is no user */
    uint8_t weight;      /* how many slots it counts as */
    uint8_t quota_class;
};

/* Returns a slot for this connection and user that is not taken yet, and counts as `size` slots.
 * `user` may be NULL. */
struct stream_slot stream_slot_make(uint32_t connection, const char *user, uint8_t size);
bool stream_slots_take(struct stream_slots *s, struct stream_slot *slot, bool is_for_lock);
void stream_slots_release(struct stream_slots *s, const struct stream_slot *slot);

#endif
