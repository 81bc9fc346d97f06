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
static void append_record_key(struct cursor name, uint64_t lease, struct buf *out)
{
    buf_put(out, prefix, sizeof prefix - 1);
    if (name.left) {
        buf_printf(out, "%016" PRIx64 "-", hash64(0, name.data, name.left));
    }
    if (lease) {
        buf_printf(out, "%" PRIx64 "-", lease);
    }
}

static struct cursor read_field_bytes(struct cursor *at, size_t size)
{
    const uint8_t *bytes = cursor_bytes(at, size);

    return cursor_over(bytes, at->has_overrun ? 0 : size);
}

static struct status_record decode_status_record(const struct kv_item *item)
{
    struct cursor at = cursor_over(kv_value(item), item->value_size);
    struct status_record n = {.lease = item->lease, .flags = cursor_u32(&at)};

    n.member = cursor_u32(&at);
    n.setup_hash = cursor_u64(&at);
    n.lock_name = read_field_bytes(&at, cursor_u16(&at));
    n.why_not_working = read_field_bytes(&at, cursor_u8(&at));
    n.unit_names = read_field_bytes(&at, cursor_u16(&at));
    n.confirmed_choice = cursor_u64(&at);
    n.setup_description = read_field_bytes(&at, cursor_u16(&at));
    n.instance_facts = read_field_bytes(&at, cursor_u16(&at));
    n.public_why = read_field_bytes(&at, cursor_u16(&at));
    return n;
}

struct status_record status_record_find(const struct state *s, struct cursor name, uint64_t lease)
{
    struct buf key = BUF_INIT;

    append_record_key(name, lease, &key);
    const struct kv_item *item = kv_find(&s->keys, key.data, key.size);
    buf_done(&key);
    return item ? decode_status_record(item) : (struct status_record){0};
}

struct key_span status_record_key_span(struct cursor name, uint64_t lease, struct buf *memory)
{
    append_record_key(name, lease, memory);
    return (struct key_span){.key = memory->data, .key_size = (uint16_t)memory->size};
}

void status_record_each(const struct state *s, struct cursor name,
                        bool (*cb)(void *arg, const struct status_record *n), void *arg)
{
    uint8_t end[STATE_KEY_MAX];
    struct buf key = BUF_INIT;
    bool goes_on = true;

    append_record_key(name, 0, &key);
    const struct key_span all = span_of_prefix(key.data, (uint16_t)key.size, end);
    for (struct kv_item *item = kv_first_in_span(&s->keys, &all); item && goes_on;
         item = kv_next_in_span(item, &all)) {
        const struct status_record n = decode_status_record(item);

        goes_on = cb(arg, &n);
    }
    buf_done(&key);
}

static void put_sized_field(struct cursor part, struct buf *out)
{
    buf_put_u16(out, (uint16_t)part.left);
    buf_put(out, part.data, part.left);
}

static void put_optional_fields(const struct status_record *n, struct buf *out)
{
    const struct cursor last[] = {n->setup_description, n->instance_facts, n->public_why};
    size_t count = sizeof last / sizeof *last;

    while (count && !last[count - 1].left) {
        count--;
    }
    if (count || n->confirmed_choice || n->unit_names.left) {
        put_sized_field(n->unit_names, out);
    }
    if (count || n->confirmed_choice) {
        buf_put_u64(out, n->confirmed_choice);
    }
    for (size_t i = 0; i < count; i++) {
        put_sized_field(last[i], out);
    }
}

void status_record_put(const struct state *s, const struct status_record *n, struct buf *memory,
                       struct state_txn *txn)
{
    append_record_key(n->lock_name, n->lease, memory);
    const size_t key_size = memory->size;
    buf_put_u32(memory, n->flags);
    buf_put_u32(memory, n->member);
    buf_put_u64(memory, n->setup_hash);
    put_sized_field(n->lock_name, memory);
    buf_put_u8(memory, (uint8_t)n->why_not_working.left);
    buf_put(memory, n->why_not_working.data, n->why_not_working.left);
    put_optional_fields(n, memory);

    const struct state_op put = {.type = STATE_OP_PUT,
                                 .key = memory->data,
                                 .key_size = (uint16_t)key_size,
                                 .value = memory->data + key_size,
                                 .value_size = (uint32_t)(memory->size - key_size),
                                 .lease = n->lease};
    const struct kv_item *old = kv_find(&s->keys, put.key, key_size);
    if (!old || old->value_size != put.value_size ||
        memcmp(kv_value(old), put.value, put.value_size) != 0) {
        txn->ops[txn->ops_count++] = put;
    }
}

/* ---- Comparing ---- */

/* Returns the end of `parts` that lists the units. It skips the addresses, which come first and in
 * any order. */
static struct cursor skip_to_unit_list(struct cursor parts)
{
    static const char unit[] = "unit=";

    while (parts.left &&
           (parts.left < sizeof unit || memcmp(parts.data, unit, sizeof unit - 1) != 0)) {
        (void)cursor_u8(&parts);
    }
    return parts;
}

/* The hash does not cover the order of the units, so `setup_description` is compared too. That text
 * may be truncated or missing. */
bool status_record_same_setup(const struct status_record *a, const struct status_record *b)
{
    const struct cursor x = skip_to_unit_list(a->setup_description),
                        y = skip_to_unit_list(b->setup_description);
    const size_t size = x.left < y.left ? x.left : y.left;

    return a->setup_hash == b->setup_hash && (size == 0 || memcmp(x.data, y.data, size) == 0);
}
