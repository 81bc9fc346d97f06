#include "core/state/forgotten.h"

#include "core/state/lock_keys.h"

uint64_t forgotten_lock_revision(const struct state *s, struct cursor name)
{
    const struct kv_item *item = lock_key_find(s, LOCK_KEY_FORGOTTEN, name);

    return item ? item->mod_revision : 0;
}

bool forgotten_in_last_revision(const struct state *s)
{
    for (uint32_t i = 0; s->feature_level > 1 && i < s->running_txn->changes_count; i++) {
        const struct kv_item *item = s->running_txn->changes[i].after;

        if (item && lock_key_lock_name(LOCK_KEY_FORGOTTEN, item).left) {
            return true;
        }
    }
    return false;
}

/* Returns the oldest record if it has to be deleted to make room for a new one, and otherwise
 * NULL. */
static const struct kv_item *find_record_to_drop(const struct state *s)
{
    const struct kv_item *oldest = NULL;
    uint32_t count = 0;

    for (struct kv_item *item = NULL; (item = lock_key_next(s, LOCK_KEY_FORGOTTEN, item));) {
        oldest = oldest && oldest->mod_revision < item->mod_revision ? oldest : item;
        count++;
    }
    return count >= FORGOTTEN_MAX ? oldest : NULL;
}

void forgotten_add_to_txn(const struct state *s, struct cursor name, struct buf *memory,
                          struct state_txn *txn)
{
    const struct kv_item *surplus =
        forgotten_lock_revision(s, name) ? NULL : find_record_to_drop(s);

    if (surplus) {
        txn->ops[txn->ops_count++] = (struct state_op){
            .type = STATE_OP_DELETE, .key = surplus->key, .key_size = surplus->key_size};
    }
    const struct key_span key = lock_key_build(LOCK_KEY_FORGOTTEN, name, memory);
    txn->ops[txn->ops_count++] =
        (struct state_op){.type = STATE_OP_PUT, .key = key.key, .key_size = key.key_size};
}
