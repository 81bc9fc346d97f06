/* The key has a hash of the name, and the lease. The value: u32 flags, u32 member, u64 setup, u16
 * size, the name, u8 size, the reason; u16 size, the units; u64 confirmed; u16 size, the parts;
 * u16 size, the facts; u16 size, the public reason. Empty fields at the end are left out. Later
 * versions may append fields. */
#include "core/state/status_record.h"

#include <inttypes.h>

#include <string.h>

#include "base/crc.h"
#include "core/state/internal.h"
#include "core/state/internal_keys.h"

static const char prefix[] = INTERNAL_PREFIX "note-";

/* Appends the key of a status record, or a prefix of such keys if the name is empty or the lease is
 * 0. The key does not end with the lease id, so that it cannot be taken for a lock candidate's
 * key. */
static void put_key(struct cursor name, uint64_t lease, struct buf *out)
{
    buf_put(out, prefix, sizeof prefix - 1);
    if (name.left) {
        buf_printf(out, "%016" PRIx64 "-", hash64(0, name.data, name.left));
    }
    if (lease) {
        buf_printf(out, "%" PRIx64 "-", lease);
    }
}

static struct cursor part_of(struct cursor *at, size_t size)
{
    const uint8_t *bytes = cursor_bytes(at, size);

    return cursor_over(bytes, at->bad ? 0 : size);
}

static struct status_record decode(const struct kv_item *item)
{
    struct cursor at = cursor_over(kv_value(item), item->value_size);
    struct status_record n = {.lease = item->lease, .flags = cursor_u32(&at)};

    n.member = cursor_u32(&at);
    n.setup_hash = cursor_u64(&at);
    n.name = part_of(&at, cursor_u16(&at));
    n.why = part_of(&at, cursor_u8(&at));
    n.units = part_of(&at, cursor_u16(&at));
    n.confirmed = cursor_u64(&at);
    n.setup_parts = part_of(&at, cursor_u16(&at));
    n.facts = part_of(&at, cursor_u16(&at));
    n.public_why = part_of(&at, cursor_u16(&at));
    return n;
}

struct status_record status_record_find(const struct state *s, struct cursor name, uint64_t lease)
{
    struct buf key = BUF_INIT;

    put_key(name, lease, &key);
    const struct kv_item *item = kv_find(&s->map, key.data, key.size);
    buf_done(&key);
    return item ? decode(item) : (struct status_record){0};
}

struct span status_record_span(struct cursor name, uint64_t lease, struct buf *memory)
{
    put_key(name, lease, memory);
    return (struct span){.key = memory->data, .key_size = (uint16_t)memory->size};
}

void status_record_each(const struct state *s, struct cursor name,
                        bool (*cb)(void *arg, const struct status_record *n), void *arg)
{
    uint8_t end[STATE_KEY_MAX];
    struct buf key = BUF_INIT;
    bool goes_on = true;

    put_key(name, 0, &key);
    const struct span all = span_of_prefix(key.data, (uint16_t)key.size, end);
    for (struct kv_item *item = kv_first_in(&s->map, &all); item && goes_on;
         item = kv_next_in(item, &all)) {
        const struct status_record n = decode(item);

        goes_on = cb(arg, &n);
    }
    buf_done(&key);
}

static void put_part(struct cursor part, struct buf *out)
{
    buf_put_u16(out, (uint16_t)part.left);
    buf_put(out, part.data, part.left);
}

static void put_optional_fields(const struct status_record *n, struct buf *out)
{
    const struct cursor last[] = {n->setup_parts, n->facts, n->public_why};
    size_t count = sizeof last / sizeof *last;

    while (count && !last[count - 1].left) {
        count--;
    }
    if (count || n->confirmed || n->units.left) {
        put_part(n->units, out);
    }
    if (count || n->confirmed) {
        buf_put_u64(out, n->confirmed);
    }
    for (size_t i = 0; i < count; i++) {
        put_part(last[i], out);
    }
}

void status_record_put(const struct state *s, const struct status_record *n, struct buf *memory,
                       struct state_txn *txn)
{
    put_key(n->name, n->lease, memory);
    const size_t key_size = memory->size;
    buf_put_u32(memory, n->flags);
    buf_put_u32(memory, n->member);
    buf_put_u64(memory, n->setup_hash);
    put_part(n->name, memory);
    buf_put_u8(memory, (uint8_t)n->why.left);
    buf_put(memory, n->why.data, n->why.left);
    put_optional_fields(n, memory);

    const struct state_op put = {.type = STATE_OP_PUT,
                                 .key = memory->data,
                                 .key_size = (uint16_t)key_size,
                                 .value = memory->data + key_size,
                                 .value_size = (uint32_t)(memory->size - key_size),
                                 .lease = n->lease};
    const struct kv_item *old = kv_find(&s->map, put.key, key_size);
    if (!old || old->value_size != put.value_size ||
        memcmp(kv_value(old), put.value, put.value_size) != 0) {
        txn->ops[txn->ops_count++] = put;
    }
}

/* ---- Comparing ---- */

/* Returns the end of `parts` that lists the units. It skips the addresses, which come first and in
 * any order. */
static struct cursor units_among(struct cursor parts)
{
    static const char unit[] = "unit=";

    while (parts.left &&
           (parts.left < sizeof unit || memcmp(parts.data, unit, sizeof unit - 1) != 0)) {
        (void)cursor_u8(&parts);
    }
    return parts;
}

/* The hash does not cover the order of the units, so `parts` is compared too. That text may be
 * truncated or missing. */
bool status_record_same_setup(const struct status_record *a, const struct status_record *b)
{
    const struct cursor x = units_among(a->setup_parts), y = units_among(b->setup_parts);
    const size_t size = x.left < y.left ? x.left : y.left;

    return a->setup_hash == b->setup_hash && (size == 0 || memcmp(x.data, y.data, size) == 0);
}
