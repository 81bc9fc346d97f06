#include "core/state/rows.h"

#include <endian.h>
#include <string.h>

#include "base/err.h"
#include "base/latest.h"
#include "base/mem.h"

enum { ROW_FORMAT = 1, ROW_FORMAT_LEASED = 2 };

void state_rows_clear(struct state_rows *rows)
{
    rows->count = 0;
    rows->bytes.size = 0;
}

static struct state_row *row_add(struct state_rows *rows)
{
    rows->rows = mem_grow(rows->rows, rows->count, &rows->capacity, sizeof *rows->rows);
    struct state_row *row = &rows->rows[rows->count++];
    *row = (struct state_row){.key_offset = rows->bytes.size};
    return row;
}

static void row_copy(struct state_rows *to, const struct state_rows *from, uint32_t number)
{
    const struct state_row *old = &from->rows[number];
    struct state_row *row = row_add(to);

    *row = *old;
    row->key_offset = to->bytes.size;
    buf_put(&to->bytes, from->bytes.data + old->key_offset, old->key_size);
    row->value_offset = to->bytes.size;
    if (!old->deleted) {
        buf_put(&to->bytes, from->bytes.data + old->value_offset, old->value_size);
    }
}

void state_rows_put(struct state_rows *rows, const void *key, size_t key_size, const void *value,
                    size_t value_size)
{
    struct state_row *row = row_add(rows);

    row->key_size = key_size;
    buf_put(&rows->bytes, key, key_size);
    row->value_offset = rows->bytes.size;
    row->value_size = value_size;
    buf_put(&rows->bytes, value, value_size);
}

void state_rows_append(struct state_rows *rows, const struct state_rows *later)
{
    for (uint32_t i = 0; i < later->count; i++) {
        row_copy(rows, later, i);
    }
}

static struct cursor row_key_at(const void *list, uint32_t number)
{
    const struct state_rows *rows = list;

    return cursor_over(rows->bytes.data + rows->rows[number].key_offset,
                       rows->rows[number].key_size);
}

/* Appends bytes that lie at `offset` in the buffer's own memory, at or after its end. Returns their
 * new offset. */
static size_t move_to_end(struct buf *b, size_t offset, size_t size)
{
    const size_t end = b->size;

    if (offset != end) {
        memmove(b->data + end, b->data + offset, size);
    }
    b->size += size;
    return end;
}

/* Works in place, so that it needs no second copy of the rows. */
void state_rows_deduplicate(struct state_rows *rows)
{
    const uint32_t count = rows->count;
    bool *is_latest = latest_flag_last_per_key(rows, count, row_key_at);

    state_rows_clear(rows);
    for (uint32_t i = 0; i < count; i++) {
        if (is_latest[i]) {
            struct state_row row = rows->rows[i];

            row.key_offset = move_to_end(&rows->bytes, row.key_offset, row.key_size);
            row.value_offset =
                move_to_end(&rows->bytes, row.value_offset, row.deleted ? 0 : row.value_size);
            rows->rows[rows->count++] = row;
        }
    }
    mem_free(is_latest);
}

void state_rows_done(struct state_rows *rows)
{
    buf_done(&rows->bytes);
    mem_free(rows->rows);
    *rows = (struct state_rows){0};
}

/* ---- Writing ---- */

static struct state_row *row_begin(struct state_rows *rows, enum row_kind kind, const void *key,
                                   uint16_t key_size)
{
    struct state_row *row = row_add(rows);

    buf_put_u8(&rows->bytes, (uint8_t)kind);
    buf_put(&rows->bytes, key, key_size);
    row->key_size = rows->bytes.size - row->key_offset;
    row->value_offset = rows->bytes.size;
    return row;
}

void rows_put_key(struct state_rows *rows, const struct kv_item *item)
{
    struct buf *b = &rows->bytes;
    struct state_row *row = row_begin(rows, ROW_KEY, item->key, item->key_size);

    buf_put_u8(b, item->lease ? ROW_FORMAT_LEASED : ROW_FORMAT);
    buf_put_u64(b, item->create_revision);
    buf_put_u64(b, item->mod_revision);
    buf_put_u64(b, item->version);
    if (item->lease) {
        buf_put_u64(b, item->lease);
    }
    buf_put(b, kv_value(item), item->value_size);
    row->value_size = b->size - row->value_offset;
}

void rows_delete_key(struct state_rows *rows, const void *key, uint16_t key_size)
{
    row_begin(rows, ROW_KEY, key, key_size)->deleted = true;
}

void rows_put_level(struct state_rows *rows, unsigned level)
{
    row_begin(rows, ROW_LEVEL, NULL, 0)->value_size = 1;
    buf_put_u8(&rows->bytes, (uint8_t)level);
}

void rows_set_lease(struct state_rows *rows, const struct state_lease *lease)
{
    struct buf *b = &rows->bytes;
    uint64_t id = htobe64(lease->id);
    struct state_row *row = row_begin(rows, ROW_LEASE, &id, sizeof id);

    row->deleted = lease->ttl_s == 0;
    buf_put_u8(b, ROW_FORMAT);
    buf_put_u8(b, lease->is_revoked);
    buf_put_u64(b, lease->ttl_s);
    buf_put_u64(b, lease->grant_index);
    row->value_size = b->size - row->value_offset;
}

void rows_update_tombstones(struct state_rows *rows, const struct kv_map *names, bool put)
{
    for (struct kv_item *item = kv_lower_bound(names, NULL, 0); item; item = kv_next(item)) {
        struct state_row *row = row_begin(rows, ROW_DELETED, item->key, item->key_size);

        row->deleted = !put;
        row->value_size = 1;
        buf_put_u8(&rows->bytes, ROW_FORMAT);
    }
}

static uint16_t request_slot(uint64_t seq)
{
    return (uint16_t)(seq % STATE_WINDOW_MAX);
}

static void put_big_endian(struct buf *b, uint32_t v, unsigned bytes)
{
    while (bytes-- > 0) {
        buf_put_u8(b, (uint8_t)(v >> (8 * bytes)));
    }
}

static struct state_row *row_begin_request(struct state_rows *rows, uint32_t node, uint16_t slot)
{
    struct buf *b = &rows->bytes;
    struct state_row *row = row_add(rows);

    buf_put_u8(b, ROW_REQUEST);
    put_big_endian(b, node, 4);
    put_big_endian(b, slot, 2);
    row->key_size = b->size - row->key_offset;
    row->value_offset = b->size;
    return row;
}

void rows_delete_requests(struct state_rows *rows, uint32_t node)
{
    for (uint32_t slot = 0; slot < STATE_WINDOW_MAX; slot++) {
        row_begin_request(rows, node, (uint16_t)slot)->deleted = true;
    }
}

void rows_put_request_result(struct state_rows *rows, const struct request_id *id, uint64_t floor,
                             const struct state_result *result)
{
    struct buf *b = &rows->bytes;
    struct state_row *row = row_begin_request(rows, id->origin_node, request_slot(id->seq));

    buf_put_u8(b, ROW_FORMAT);
    buf_put_u8(b, result->succeeded);
    buf_put_u32(b, (uint32_t)result->code);
    buf_put_u32(b, result->deleted);
    buf_put_u64(b, id->incarnation);
    buf_put_u64(b, id->seq);
    buf_put_u64(b, floor);
    buf_put_u64(b, result->revision);
    buf_put_u64(b, result->index);
    buf_put_u64(b, result->term);
    buf_put_u64(b, result->actual);
    row->value_size = b->size - row->value_offset;
}

/* ---- Reading ---- */

static bool parse_row_key(enum row_kind kind, const void *key, size_t key_size, struct state_kv *kv)
{
    struct cursor k = cursor_over(key, key_size);
    bool fits = cursor_u8(&k) == kind && k.left > 0 && k.left <= STATE_KEY_MAX;

    *kv = (struct state_kv){.key = k.data, .key_size = (uint16_t)k.left};
    return fits;
}

static bool equals_single_byte(const void *data, size_t size, uint8_t byte)
{
    return size == 1 && *(const uint8_t *)data == byte;
}

static bool is_valid_lease_id(uint64_t id)
{
    return id > 0 && id <= STATE_LEASE_ID_MAX;
}

int rows_parse_key(const void *key, size_t key_size, const void *value, size_t value_size,
                   struct state_kv *out)
{
    struct cursor v = cursor_over(value, value_size);
    struct state_kv kv;

    if (!parse_row_key(ROW_KEY, key, key_size, &kv)) {
        return -RD_ECORRUPT;
    }
    uint8_t format = cursor_u8(&v);
    kv.create_revision = cursor_u64(&v);
    kv.mod_revision = cursor_u64(&v);
    kv.version = cursor_u64(&v);
    kv.lease = format == ROW_FORMAT_LEASED ? cursor_u64(&v) : 0;
    if (v.has_overrun || (format != ROW_FORMAT && !is_valid_lease_id(kv.lease)) ||
        v.left > STATE_VALUE_MAX) {
        return -RD_ECORRUPT;
    }
    kv.value = v.data;
    kv.value_size = (uint32_t)v.left;
    *out = kv;
    return 0;
}

int rows_parse_tombstone(const void *key, size_t key_size, const void *value, size_t value_size,
                         struct state_kv *out)
{
    bool fits = parse_row_key(ROW_DELETED, key, key_size, out);

    return fits && equals_single_byte(value, value_size, ROW_FORMAT) ? 0 : -RD_ECORRUPT;
}

int rows_parse_level(const void *key, size_t key_size, const void *value, size_t value_size,
                     unsigned *level)
{
    const unsigned found = value_size == 1 ? *(const uint8_t *)value : 0;

    if (!equals_single_byte(key, key_size, ROW_LEVEL) || found < 2 || found > STATE_LEVEL_MAX) {
        return -RD_ECORRUPT;
    }
    *level = found;
    return 0;
}

static uint32_t read_big_endian(struct cursor *c, unsigned bytes)
{
    uint32_t v = 0;

    while (bytes-- > 0) {
        v = v << 8 | cursor_u8(c);
    }
    return v;
}

int rows_parse_lease(const void *key, size_t key_size, const void *value, size_t value_size,
                     struct state_lease *out)
{
    struct cursor k = cursor_over(key, key_size), v = cursor_over(value, value_size);
    uint8_t kind = cursor_u8(&k);
    uint8_t format = cursor_u8(&v);
    uint8_t ended = cursor_u8(&v);
    struct state_lease lease = {.id = (uint64_t)read_big_endian(&k, 4) << 32, .is_revoked = ended};

    lease.id |= read_big_endian(&k, 4);
    lease.ttl_s = cursor_u64(&v);
    lease.grant_index = cursor_u64(&v);
    if (k.has_overrun || k.left > 0 || v.has_overrun || v.left > 0 || kind != ROW_LEASE ||
        format != ROW_FORMAT || ended > 1 || !is_valid_lease_id(lease.id) || lease.ttl_s == 0 ||
        lease.ttl_s > STATE_TTL_MAX_S) {
        return -RD_ECORRUPT;
    }
    *out = lease;
    return 0;
}

int rows_parse_request(const void *key, size_t key_size, const void *value, size_t value_size,
                       struct request_id *id, struct state_result *result)
{
    struct cursor k = cursor_over(key, key_size), v = cursor_over(value, value_size);
    struct request_id found = {0};
    struct state_result r = {0};
    uint8_t kind = cursor_u8(&k);

    found.origin_node = read_big_endian(&k, 4);
    uint32_t slot = read_big_endian(&k, 2);
    uint8_t format = cursor_u8(&v);
    uint8_t succeeded = cursor_u8(&v);
    r.succeeded = succeeded;
    r.code = (int)cursor_u32(&v);
    r.deleted = cursor_u32(&v);
    found.incarnation = cursor_u64(&v);
    found.seq = cursor_u64(&v);
    found.lowest_pending_seq = cursor_u64(&v);
    r.revision = cursor_u64(&v);
    r.index = cursor_u64(&v);
    r.term = cursor_u64(&v);
    r.actual = cursor_u64(&v);
    if (k.has_overrun || k.left > 0 || kind != ROW_REQUEST || found.origin_node == 0 ||
        v.has_overrun || v.left > 0 || format != ROW_FORMAT || succeeded > 1 ||
        slot != request_slot(found.seq)) {
        return -RD_ECORRUPT;
    }
    *id = found;
    *result = r;
    return 0;
}
