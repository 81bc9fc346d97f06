/* The value: u32 member, u64 since_ms, u32 last. Later versions may append fields. */
#include "core/state/pauses.h"

#include "core/state/lock_keys.h"

struct key_span pauses_key_span(struct cursor name, struct buf *memory)
{
    return lock_key_build(LOCK_KEY_PAUSE, name, memory);
}

static struct lock_pause decode_pause(const struct kv_item *item, struct cursor name)
{
    struct cursor at = cursor_over(kv_value(item), item->value_size);
    struct lock_pause p = {
        .lock_name = name, .revision = item->mod_revision, .pinned_member = cursor_u32(&at)};

    p.paused_at_ms = cursor_u64(&at);
    p.last_holder_member = cursor_u32(&at);
    return p;
}

struct lock_pause pauses_find(const struct state *s, struct cursor name)
{
    const struct kv_item *item = lock_key_find(s, LOCK_KEY_PAUSE, name);

    return item ? decode_pause(item, name) : (struct lock_pause){.lock_name = name};
}

void pauses_each(const struct state *s, bool (*cb)(void *arg, const struct lock_pause *p),
                 void *arg)
{
    for (struct kv_item *item = NULL; (item = lock_key_next(s, LOCK_KEY_PAUSE, item));) {
        const struct lock_pause p = decode_pause(item, lock_key_lock_name(LOCK_KEY_PAUSE, item));

        if (!cb(arg, &p)) {
            return;
        }
    }
}

void pauses_add_change_to_txn(const struct lock_pause *p, enum state_op_type type,
                              struct buf *memory, struct state_txn *txn)
{
    const uint16_t key_size = pauses_key_span(p->lock_name, memory).key_size;

    buf_put_u32(memory, p->pinned_member);
    buf_put_u64(memory, p->paused_at_ms);
    buf_put_u32(memory, p->last_holder_member);
    lock_key_add_guarded_op(memory, key_size, p->revision, type, txn);
}
