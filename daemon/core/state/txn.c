/* Layout, all integers little-endian. Versions 2 and 3 append what is in brackets.
 *
 *   transaction  u8 version, u16 compares, u16 ops, u16 else_ops, then these in that order
 *   compare      u8 type, key, u64 number [u8 relation, end, value]
 *   op           u8 type, key, value [u8 flags, end, a u64 for each row of `numbers`]
 *   key, end     u16 size, bytes
 *   value        u32 size, bytes
 *
 * An op has only the fields that `shapes` lists for its type. */
#include "core/state/txn.h"

#include <string.h>

#include "base/check.h"
#include "base/err.h"
#include "base/minmax.h"

static_assert(STATE_END_MAX <= UINT16_MAX && STATE_OPS_MAX <= UINT16_MAX, "sizes of the fields");

enum {
    KEY = 1,
    END = 2,
    VALUE = 4,
    ANY_LEASE = 8,
    LEASE = 16,
    TTL = 32,
    GRANTED = 64,
    QUERY = 128
};

static const struct op_shape {
    unsigned field_mask, allowed_flags;
    uint32_t max_value_size;
} shapes[] = {
    [STATE_OP_PUT] = {KEY | VALUE | ANY_LEASE,
                      STATE_PREVIOUS | STATE_IGNORE_VALUE | STATE_IGNORE_LEASE, STATE_VALUE_MAX},
    [STATE_OP_DELETE] = {KEY | END, STATE_PREVIOUS | STATE_IN_PARTS, 0},
    [STATE_OP_RANGE] = {KEY | END | QUERY, STATE_DESCENDING | STATE_COUNT_ONLY, 0},
    [STATE_OP_GRANT] = {LEASE | TTL, 0, 0},
    [STATE_OP_REVOKE] = {LEASE | GRANTED, STATE_IN_PARTS, 0},
    [STATE_OP_TXN] = {VALUE, 0, STATE_REQUEST_MAX},
};

#define AT(field) offsetof(struct state_op, field)
static const struct op_number_field {
    unsigned field_bit;
    size_t offset;
    uint64_t min, max;
} numbers[] = {
    {ANY_LEASE, AT(lease), 0, STATE_LEASE_ID_MAX},
    {LEASE, AT(lease), 1, STATE_LEASE_ID_MAX},
    {TTL, AT(ttl_s), 1, STATE_TTL_MAX_S},
    {GRANTED, AT(max_grant_index), 0, INT64_MAX},
    {QUERY, AT(query.limit), 0, INT64_MAX},
    {QUERY, AT(query.revision), 0, INT64_MAX},
    {QUERY, AT(query.min_mod_revision), 0, INT64_MAX},
    {QUERY, AT(query.max_mod_revision), 0, INT64_MAX},
    {QUERY, AT(query.min_create_revision), 0, INT64_MAX},
    {QUERY, AT(query.max_create_revision), 0, INT64_MAX},
    {QUERY, AT(query.sort), 0, STATE_BY_VALUE},
};
enum { NUMBERS = sizeof numbers / sizeof *numbers };

static uint64_t get_op_number(const struct state_op *op, const struct op_number_field *number)
{
    uint64_t value;

    memcpy(&value, (const uint8_t *)op + number->offset, sizeof value);
    return value;
}

void state_txn_init(struct state_txn *txn)
{
    txn->forces_version_2 = false;
    txn->compares_count = txn->ops_count = txn->else_count = 0;
}

const struct state_op *state_txn_op_at(const struct state_txn *txn, uint32_t number)
{
    return number < txn->ops_count ? &txn->ops[number] : &txn->else_ops[number - txn->ops_count];
}

unsigned state_txn_version(const void *data, size_t size)
{
    struct cursor c = cursor_over(data, size);
    unsigned version = cursor_u8(&c);

    return version <= STATE_LEVEL_MAX ? version : 0;
}

/* ---- Checks, for both encoding and decoding ---- */

static int check_range(uint64_t value, uint64_t min, uint64_t max)
{
    if (value < min) {
        return -RD_EINVALID;
    }
    return value > max ? -RD_ETOO_LARGE : 0;
}

static int validate_compare(const struct state_compare *c)
{
    if (c->type < STATE_COMPARE_MOD_REVISION || c->type > STATE_COMPARE_VALUE ||
        c->relation > STATE_NOT_EQUAL) {
        return -RD_EINVALID;
    }
    if (c->end_size > STATE_END_MAX || c->value_size > STATE_VALUE_MAX) {
        return -RD_ETOO_LARGE;
    }
    return c->type == STATE_COMPARE_TERM ? 0 : check_range(c->key_size, 1, STATE_KEY_MAX);
}

static int validate_op(const struct state_op *op)
{
    if (op->type < STATE_OP_PUT || op->type > STATE_OP_TXN ||
        op->flags & ~shapes[op->type].allowed_flags) {
        return -RD_EINVALID;
    }
    const struct op_shape *shape = &shapes[op->type];
    int err = shape->field_mask & KEY ? check_range(op->key_size, 1, STATE_KEY_MAX) : 0;

    if (err == 0 && shape->field_mask & END) {
        err = check_range(op->end_size, 0, STATE_END_MAX);
    }
    if (err == 0 && shape->field_mask & VALUE) {
        err = check_range(op->value_size, 0, shape->max_value_size);
    }
#pragma GCC unroll 16
    for (const struct op_number_field *n = numbers; n < numbers + NUMBERS; n++) {
        err = !err && shape->field_mask & n->field_bit
                  ? check_range(get_op_number(op, n), n->min, n->max)
                  : err;
    }
    return err;
}

static bool counts_are_within_limit(uint32_t compares, uint32_t ops, uint32_t else_ops)
{
    return compares <= STATE_OPS_MAX && ops <= STATE_OPS_MAX && else_ops <= STATE_OPS_MAX;
}

/* ---- The lowest version that can express a valid element ---- */

static bool exceeds_short_key_limit(uint16_t key_size, uint16_t end_size)
{
    return key_size > STATE_SHORT_KEY_MAX || end_size > STATE_SHORT_KEY_MAX + 1;
}

static unsigned min_version_for_compare(const struct state_compare *c)
{
    if (exceeds_short_key_limit(c->type == STATE_COMPARE_TERM ? 0 : c->key_size, c->end_size)) {
        return 3;
    }
    return c->type > STATE_COMPARE_TERM || c->relation != STATE_EQUAL || c->end_size > 0 ? 2 : 1;
}

static unsigned min_version_for_op(const struct state_op *op)
{
    const unsigned fields = shapes[op->type].field_mask;

    if (exceeds_short_key_limit(fields & KEY ? op->key_size : 0, fields & END ? op->end_size : 0) ||
        (op->type == STATE_OP_TXN && state_txn_version(op->value, op->value_size) == 3)) {
        return 3;
    }
    bool has_more = op->type == STATE_OP_PUT ? op->lease > 0 : op->end_size > 0;
    return op->type > STATE_OP_DELETE || op->flags || has_more ? 2 : 1;
}

/* ---- Encoding ---- */

static int validate_txn(const struct state_txn *txn, unsigned *version)
{
    int err = counts_are_within_limit(txn->compares_count, txn->ops_count, txn->else_count)
                  ? 0
                  : -RD_ETOO_LARGE;

    *version = txn->forces_version_2 ? 2 : 1;
    for (uint32_t i = 0; err == 0 && i < txn->compares_count; i++) {
        err = validate_compare(&txn->compares[i]);
        *version = max_u32(*version, min_version_for_compare(&txn->compares[i]));
    }
    for (uint32_t i = 0; err == 0 && i < txn->ops_count + txn->else_count; i++) {
        err = validate_op(state_txn_op_at(txn, i));
        *version = err ? 0 : max_u32(*version, min_version_for_op(state_txn_op_at(txn, i)));
    }
    return err;
}

static void put_key(struct buf *out, const uint8_t *key, uint16_t size)
{
    buf_put_u16(out, size);
    buf_put(out, key, size);
}

static void put_value(struct buf *out, const uint8_t *value, uint32_t size)
{
    buf_put_u32(out, size);
    buf_put(out, value, size);
}

static void compare_encode(const struct state_compare *c, bool is_version_2, struct buf *out)
{
    buf_put_u8(out, (uint8_t)c->type);
    put_key(out, c->key, c->type == STATE_COMPARE_TERM ? 0 : c->key_size);
    buf_put_u64(out, c->operand);
    if (is_version_2) {
        buf_put_u8(out, (uint8_t)c->relation);
        put_key(out, c->end, c->end_size);
        put_value(out, c->value, c->value_size);
    }
}

static void op_encode(const struct state_op *op, bool is_version_2, struct buf *out)
{
    unsigned fields = shapes[op->type].field_mask;

    buf_put_u8(out, (uint8_t)op->type);
    if (fields & KEY) {
        put_key(out, op->key, op->key_size);
    }
    if (fields & VALUE) {
        put_value(out, op->value, op->value_size);
    }
    if (!is_version_2) {
        return;
    }
    buf_put_u8(out, op->flags);
    if (fields & END) {
        put_key(out, op->end, op->end_size);
    }
#pragma GCC unroll 16
    for (const struct op_number_field *n = numbers; n < numbers + NUMBERS; n++) {
        if (fields & n->field_bit) {
            buf_put_u64(out, get_op_number(op, n));
        }
    }
}

int state_txn_encode(const struct state_txn *txn, struct buf *out)
{
    const size_t start = out->size, limit = start + STATE_REQUEST_MAX;
    unsigned version;
    int err = validate_txn(txn, &version);

    if (err) {
        return err;
    }
    buf_put_u8(out, (uint8_t)version);
    buf_put_u16(out, (uint16_t)txn->compares_count);
    buf_put_u16(out, (uint16_t)txn->ops_count);
    buf_put_u16(out, (uint16_t)txn->else_count);
    for (uint32_t i = 0; i < txn->compares_count && out->size <= limit; i++) {
        compare_encode(&txn->compares[i], version > 1, out);
    }
    for (uint32_t i = 0; i < txn->ops_count + txn->else_count && out->size <= limit; i++) {
        op_encode(state_txn_op_at(txn, i), version > 1, out);
    }
    if (out->size > limit) {
        out->size = start;
        return -RD_ETOO_LARGE;
    }
    return 0;
}

struct blob *state_txn_to_blob(const struct state_txn *txn)
{
    struct buf bytes = BUF_INIT;

    rd_assert(state_txn_encode(txn, &bytes) == 0);
    struct blob *blob = blob_copy(bytes.data, bytes.size);
    buf_done(&bytes);
    return blob;
}

struct blob *state_txn_encode_single(const struct state_compare *compare, const struct state_op *op)
{
    struct state_txn txn;

    state_txn_init(&txn);
    txn.forces_version_2 = true;
    if (compare) {
        txn.compares[txn.compares_count++] = *compare;
    }
    if (op) {
        txn.ops[txn.ops_count++] = *op;
    }
    return state_txn_to_blob(&txn);
}

/* ---- Decoding: after the end of the bytes, the cursor returns zeros ---- */

static const uint8_t *read_key(struct cursor *c, uint16_t *size)
{
    *size = cursor_u16(c);
    return cursor_bytes(c, *size);
}

static const uint8_t *read_value(struct cursor *c, uint32_t *size)
{
    *size = cursor_u32(c);
    return cursor_bytes(c, *size);
}

static int compare_decode(struct cursor *c, bool is_version_2, struct state_compare *out)
{
    *out = (struct state_compare){.type = (enum state_compare_type)cursor_u8(c)};
    out->key = read_key(c, &out->key_size);
    out->operand = cursor_u64(c);
    if (is_version_2) {
        out->relation = (enum state_relation)cursor_u8(c);
        out->end = read_key(c, &out->end_size);
        out->value = read_value(c, &out->value_size);
    }
    if ((!is_version_2 && out->type > STATE_COMPARE_TERM) ||
        (out->type == STATE_COMPARE_TERM && out->key_size > 0)) {
        return -RD_EINVALID;
    }
    return validate_compare(out);
}

static int op_decode(struct cursor *c, bool is_version_2, struct state_op *out)
{
    *out = (struct state_op){.type = (enum state_op_type)cursor_u8(c)};
    if (out->type > (is_version_2 ? STATE_OP_TXN : STATE_OP_DELETE)) {
        return -RD_EINVALID;
    }
    unsigned fields = shapes[out->type].field_mask;

    out->key = fields & KEY ? read_key(c, &out->key_size) : NULL;
    out->value = fields & VALUE ? read_value(c, &out->value_size) : NULL;
    if (is_version_2) {
        out->flags = cursor_u8(c);
        out->end = fields & END ? read_key(c, &out->end_size) : NULL;
#pragma GCC unroll 16
        for (const struct op_number_field *n = numbers; n < numbers + NUMBERS; n++) {
            if (fields & n->field_bit) {
                uint64_t value = cursor_u64(c);
                memcpy((uint8_t *)out + n->offset, &value, sizeof value);
            }
        }
    }
    return validate_op(out);
}

int state_txn_decode(const void *data, size_t size, struct state_txn *txn)
{
    struct cursor c = cursor_over(data, size);
    unsigned version = cursor_u8(&c), needed = 1;
    bool is_version_2 = version > 1;
    uint32_t compares = cursor_u16(&c);
    uint32_t ops = cursor_u16(&c);
    uint32_t else_ops = cursor_u16(&c);

    if (c.has_overrun || state_txn_version(data, size) == 0) {
        return -RD_EINVALID;
    }
    int err = size <= STATE_REQUEST_MAX && counts_are_within_limit(compares, ops, else_ops)
                  ? 0
                  : -RD_ETOO_LARGE;
    for (uint32_t i = 0; i < compares && err == 0; i++) {
        err = compare_decode(&c, is_version_2, &txn->compares[i]);
        needed = max_u32(needed, min_version_for_compare(&txn->compares[i]));
    }
    for (uint32_t i = 0; i < ops + else_ops && err == 0; i++) {
        struct state_op *op = i < ops ? &txn->ops[i] : &txn->else_ops[i - ops];

        err = op_decode(&c, is_version_2, op);
        needed = err || c.has_overrun ? needed : max_u32(needed, min_version_for_op(op));
    }
    err = !err && needed > version ? -RD_ETOO_LARGE : err;
    if (err || c.has_overrun || c.left > 0 || (version == 3 && needed < 3)) {
        return err ? err : -RD_EINVALID;
    }
    txn->forces_version_2 = is_version_2;
    txn->compares_count = compares;
    txn->ops_count = ops;
    txn->else_count = else_ops;
    return 0;
}
