#include "core/state/lock_keys.h"

#include "core/state/internal_keys.h"

enum { PREFIX_MAX = sizeof INTERNAL_PREFIX "forgot-" - 1 };
static_assert(PREFIX_MAX + STATE_NAME_MAX <= STATE_SHORT_KEY_MAX, "each lock can have these keys");

#define PREFIX(word) {INTERNAL_PREFIX word, sizeof INTERNAL_PREFIX word - 1}

static const struct lock_key_prefix {
    uint8_t bytes[PREFIX_MAX + 1];
    uint16_t size;
} prefixes[] = {
    [LOCK_KEY_PAUSE] = PREFIX("pause-"),
    [LOCK_KEY_FORGOTTEN] = PREFIX("forgot-"),
    [LOCK_KEY_RUN] = PREFIX("run-"),
};

struct key_span lock_key_build(enum lock_key_kind kind, struct cursor name, struct buf *memory)
{
    buf_put(memory, prefixes[kind].bytes, prefixes[kind].size);
    buf_put(memory, name.data, name.left);
    return (struct key_span){.key = memory->data, .key_size = (uint16_t)memory->size};
}

struct cursor lock_key_lock_name(enum lock_key_kind kind, const struct kv_item *item)
{
    const struct lock_key_prefix *p = &prefixes[kind];

    if (item->key_size < p->size || memcmp(item->key, p->bytes, p->size) != 0) {
        return cursor_over(NULL, 0);
    }
    return cursor_over(item->key + p->size, item->key_size - (size_t)p->size);
}

const struct kv_item *lock_key_find(const struct state *s, enum lock_key_kind kind,
                                    struct cursor name)
{
    struct buf memory = BUF_INIT;
    const struct key_span key = lock_key_build(kind, name, &memory);
    const struct kv_item *item = kv_find(&s->keys, key.key, key.key_size);

    buf_done(&memory);
    return item;
}

struct kv_item *lock_key_next(const struct state *s, enum lock_key_kind kind, struct kv_item *after)
{
    uint8_t end[STATE_KEY_MAX];
    const struct key_span all = span_of_prefix(prefixes[kind].bytes, prefixes[kind].size, end);

    return after ? kv_next_in_span(after, &all) : kv_first_in_span(&s->keys, &all);
}

void lock_key_add_guarded_op(const struct buf *memory, uint16_t key_size, uint64_t revision,
                             enum state_op_type type, struct state_txn *txn)
{
    txn->compares[txn->compares_count++] =
        (struct state_compare){.type = STATE_COMPARE_MOD_REVISION,
                               .key = memory->data,
                               .key_size = key_size,
                               .operand = revision};
    txn->ops[txn->ops_count++] =
        (struct state_op){.type = type,
                          .key = memory->data,
                          .key_size = key_size,
                          .value = memory->data + key_size,
                          .value_size = (uint32_t)(memory->size - key_size)};
}
