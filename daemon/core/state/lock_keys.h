/* lock_keys.h - the internal keys (internal_keys.h) that consist of a prefix and the name of a
 * lock. Only for this directory. Threads: that of the state. */
#ifndef RAFTD_CORE_STATE_LOCK_KEYS_H
#define RAFTD_CORE_STATE_LOCK_KEYS_H

#include "core/state/internal.h"

enum lock_key_kind { LOCK_KEY_PAUSE, LOCK_KEY_FORGOTTEN, LOCK_KEY_RUN };

/* Builds the internal key of this kind for the lock `name`, and returns it as a span. The span
 * borrows from `memory`, which must be empty. */
struct key_span lock_key_build(enum lock_key_kind kind, struct cursor name, struct buf *memory);
/* Returns the lock name in the item's key, or an empty cursor if the key is not of this kind. */
struct cursor lock_key_lock_name(enum lock_key_kind kind, const struct kv_item *item);

/* lock_key_find() returns the key of this kind for one lock. lock_key_next() iterates over all keys
 * of the kind by name, starting with `after` NULL. Both return NULL if there is none. */
const struct kv_item *lock_key_find(const struct state *s, enum lock_key_kind kind,
                                    struct cursor name);
struct kv_item *lock_key_next(const struct state *s, enum lock_key_kind kind,
                              struct kv_item *after);

/* Adds a put or a delete to `txn`, with a compare so that it applies only if the key still has this
 * revision. `memory` has the key followed by the value, and the transaction borrows from it. */
void lock_key_add_guarded_op(const struct buf *memory, uint16_t key_size, uint64_t revision,
                             enum state_op_type type, struct state_txn *txn);

#endif
