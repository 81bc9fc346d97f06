/* The value: u32 member, u64 since_ms, u32 last. Later versions may append fields. */
#include "core/state/pauses.h"

#include "core/state/internal.h"
#include "core/state/own.h"

static const char prefix[] = OWN_PREFIX "pause-";
enum { PREFIX_SIZE = sizeof prefix - 1 };
_Static_assert(PREFIX_SIZE + STATE_NAME_MAX <= STATE_SHORT_KEY_MAX, "each lock can have a record");

struct span pauses_span(struct cursor name, struct buf *memory)
{
    buf_put(memory, prefix, PREFIX_SIZE);
    buf_put(memory, name.data, name.left);
    return (struct span){.key = memory->data, .key_size = (uint16_t)memory->size};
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
    struct buf memory = BUF_INIT;
    const struct span key = pauses_span(name, &memory);
    const struct kv_item *item = kv_find(&s->map, key.key, key.key_size);

    buf_done(&memory);
    return item ? decode(item, name) : (struct pause){.name = name};
}

void pauses_each(const struct state *s, bool (*cb)(void *arg, const struct pause *p), void *arg)
{
    uint8_t end[STATE_KEY_MAX];
    const struct span all = span_of_prefix((const uint8_t *)prefix, PREFIX_SIZE, end);

    for (struct kv_item *item = kv_first_in(&s->map, &all); item; item = kv_next_in(item, &all)) {
        const struct pause p = decode(
            item, cursor_over(item->key + PREFIX_SIZE, item->key_size - (size_t)PREFIX_SIZE));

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
    txn->compares[txn->compares_count++] =
        (struct state_compare){.type = STATE_COMPARE_MOD_REVISION,
                               .key = memory->data,
                               .key_size = key_size,
                               .number = p->revision};
    txn->ops[txn->ops_count++] =
        (struct state_op){.type = type,
                          .key = memory->data,
                          .key_size = key_size,
                          .value = memory->data + key_size,
                          .value_size = (uint32_t)(memory->size - key_size)};
}
