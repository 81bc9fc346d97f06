/* own.h - the keys that raftd keeps for itself. They begin with a zero byte and "raftd/".
 *
 * They are written, stored and replicated like all keys, so they need no new level. Lists, ranges,
 * watches, counts and the keys of a lease leave them out. Only state_get() finds them.
 *
 * Threads: that of the state. */
#ifndef RAFTD_STATE_OWN_H
#define RAFTD_STATE_OWN_H

#include <string.h>

#include "state/state.h"

#define OWN_PREFIX "\0raftd/"
#define OWN_LOSS_KEY OWN_PREFIX "lost-after" /* own_note_loss(): u64 index, u64 revision */

struct own_key {
    uint16_t size;
    uint8_t bytes[38];
};

static inline bool own_is_key(const void *key, size_t size)
{
    return size >= sizeof OWN_PREFIX - 1 && memcmp(key, OWN_PREFIX, sizeof OWN_PREFIX - 1) == 0;
}

/* An entry that deletes or compares a span includes these keys. So a client's span is cut into its
 * parts below and above them. Returns their number: 0 if it reaches none of these keys, else 1 or 2.
 * The span does not begin with one of them. */
uint32_t own_cut(const struct span *span, struct span parts[2]);

/* The leader renews no lease that has this key. The key ends with its lease. It has no slash before
 * the id, which would make it a contestant. */
struct own_key own_eviction_key(uint64_t lease);
bool own_is_evicted(const struct state *s, uint64_t lease);

/* Notes that the entries after the last applied one are lost, and that the state continues at
 * `revision`. `rows` may be NULL. */
void own_note_loss(struct state *s, uint64_t revision, struct state_rows *rows);
/* Was it granted before such a loss? Then its client may rely on keys that no longer exist. */
bool own_is_outdated(const struct state *s, uint64_t lease);

#endif
