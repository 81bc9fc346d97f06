/* The value: u32 member, u64 since_ms, u32 last. Later versions may append fields. */
#include "core/state/pauses.h"

#include "core/state/lock_keys.h"

struct span pauses_span(struct cursor name, struct buf *memory)
{
    return lock_key_build(LOCK_KEY_PAUSE, name, memory);
}

static struct pause decode(const struct kv_item *item, struct cursor name)
{
    struct cursor at = cursor_over(kv_value(item), item->value_size);
    struct pause p = {.name = name, .revision = item->mod_revision, .member = cursor_u32(&at)};

    p.since_ms = cursor_u64(&at);
    p.last = cursor_u32(&at);
    return p;
}

struct pause pauses_find(const struct state *s, struct cursor name)
{
    const struct kv_item *item = lock_key_find(s, LOCK_KEY_PAUSE, name);

    return item ? decode(item, name) : (struct pause){.name = name};
}

void pauses_each(const struct state *s, bool (*cb)(void *arg, const struct pause *p), void *arg)
{
    for (struct kv_item *item = NULL; (item = lock_key_next(s, LOCK_KEY_PAUSE, item));) {
        const struct pause p = decode(item, lock_key_name(LOCK_KEY_PAUSE, item));

        if (!cb(arg, &p)) {
            return;
        }
    }
}

void pauses_change(const struct pause *p, enum state_op_type type, struct buf *memory,
                   struct state_txn *txn)
{
    const uint16_t key_size = pauses_span(p->name, memory).key_size;

    buf_put_u32(memory, p->member);
    buf_put_u64(memory, p->since_ms);
    buf_put_u32(memory, p->last);
    lock_key_change(memory, key_size, p->revision, type, txn);
}
