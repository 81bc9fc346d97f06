/* lock_keys.h - the internal keys (own.h) that consist of a prefix and the name of a lock. Only for
 * this directory. Threads: that of the state. */
#ifndef RAFTD_CORE_STATE_LOCK_KEYS_H
#define RAFTD_CORE_STATE_LOCK_KEYS_H

#include "core/state/internal.h"

enum lock_key { LOCK_KEY_PAUSE, LOCK_KEY_FORGOTTEN, LOCK_KEY_RUN };

/* The key. It borrows from `memory`, which is empty. */
struct span lock_key_build(enum lock_key kind, struct cursor name, struct buf *memory);
/* The name in the item's key. Empty: the key is not of this kind. */
struct cursor lock_key_name(enum lock_key kind, const struct kv_item *item);

/* These return NULL if there is none. The second lists all by name, and begins after NULL. */
const struct kv_item *lock_key_find(const struct state *s, enum lock_key kind, struct cursor name);
struct kv_item *lock_key_next(const struct state *s, enum lock_key kind, struct kv_item *after);

/* Adds a put or a delete that applies only if the key still has this revision. `memory` has the
 * key, and then the value. The transaction borrows from it. */
void lock_key_change(const struct buf *memory, uint16_t key_size, uint64_t revision,
                     enum state_op_type type, struct state_txn *txn);

#endif
