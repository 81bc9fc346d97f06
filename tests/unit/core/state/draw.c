#include "draw.h"

#include <string.h>

#include "../../../lib/chance.h"
#include "base/check.h"
#include "base/minmax.h"

struct request_id draw_id(struct prng *p, struct origin *origins)
{
    uint32_t node = (uint32_t)prng_range(p, 0, NODES + 1);
    struct origin *o = &origins[node];
    struct request_id id = {.origin_node = node};

    if (prng_chance(p, 4000)) { /* the process restarts */
        *o = (struct origin){o->incarnation + 1, 0, 1};
    }
    o->seq++;
    if (prng_chance(p, 300000)) {
        o->floor = prng_range(p, o->floor, o->seq + 1);
    }
    if (prng_chance(p, 2000)) { /* a long silence */
        o->seq += prng_range(p, 0, 6000);
        o->floor = prng_range(p, o->seq > 4000 ? o->seq - 4000 : 1, o->seq + 1);
    }
    id.incarnation = o->incarnation;
    id.seq = o->seq;
    id.lowest_pending_seq = o->floor;
    if (prng_chance(p, 150000)) { /* an earlier process, or the current one again */
        id.seq = o->seq - prng_range(p, 0, min_u64(o->seq, 60));
        id.lowest_pending_seq = prng_chance(p, 500000) ? o->floor : 1;
        id.incarnation -= prng_chance(p, 50000) && id.incarnation > 1;
    }
    return id;
}

static struct key_span draw_prefix(struct prng *p, unsigned key)
{
    static uint8_t ends[KEYS][3][STATE_KEY_MAX];
    uint16_t size = (uint16_t)prng_range(p, 0, names[key].size > 1 ? 3 : 2);
    struct key_span span = span_of_prefix(names[key].bytes, size, ends[key][size]);
    const struct key_name *other = &names[prng_range(p, 0, KEYS)];
    const struct state_kv kv = {.key = other->bytes, .key_size = other->size};

    rd_assert(model_span_has(span, &kv) ==
              (other->size >= size && memcmp(other->bytes, names[key].bytes, size) == 0));
    return span;
}

struct key_span draw_span(struct prng *p)
{
    unsigned key = (unsigned)prng_range(p, 0, KEYS);
    const struct key_name *name = &names[key], *end = &names[prng_range(p, key / 2, KEYS)];

    switch (prng_range(p, 0, 6)) {
    case 0:
        return (struct key_span){name->bytes, NULL, name->size, 0};
    case 1:
        return (struct key_span){name->bytes, (const uint8_t *)"", name->size, 1};
    case 2:
    case 3:
        return draw_prefix(p, key);
    default: /* it may end before it begins */
        return (struct key_span){name->bytes, end->bytes, name->size, end->size};
    }
}

uint64_t draw_revision(struct draw *d)
{
    uint64_t back = prng_range(d->p, 0, prng_chance(d->p, 500000) ? 4 : 40);

    return d->m->revision + 1 > back ? d->m->revision + 1 - back : 0;
}

/* Decides whether to use a feature of version 2. */
static bool uses(struct draw *d, uint32_t percent)
{
    return d->q.is_version_2 && prng_chance(d->p, percent * 10000);
}

static struct key_span key_or_span(struct draw *d, unsigned key, uint32_t percent)
{
    return uses(d, percent) ? draw_span(d->p)
                            : (struct key_span){names[key].bytes, NULL, names[key].size, 0};
}

static struct state_compare draw_compare(struct draw *d)
{
    unsigned key = (unsigned)prng_range(d->p, 0, KEYS);
    const struct state_kv *kv = &d->m->now.keys[key];
    struct key_span s = key_or_span(d, key, 25);
    struct state_compare c = {
        .key = s.key, .end = s.end, .key_size = s.key_size, .end_size = s.end_size};

    c.type = (enum state_compare_type)prng_range(d->p, 1, d->q.is_version_2 ? 7 : 4);
    c.relation = uses(d, 50) ? (enum state_relation)prng_range(d->p, 0, 4) : STATE_EQUAL;
    c.operand = c.type == STATE_COMPARE_TERM ? d->q.term : model_number(kv, c.type);
    if (prng_chance(d->p, 150000)) {
        c.operand = prng_range(d->p, 0, 5) - 1;
        kv = &d->m->now.keys[prng_range(d->p, 0, KEYS)];
    }
    if (c.type == STATE_COMPARE_VALUE) {
        c.value = kv->value;
        c.value_size = kv->value_size;
    }
    return c;
}

static struct state_op op_on_keys(struct draw *d, enum state_op_type type, uint32_t percent)
{
    struct key_span s = key_or_span(d, (unsigned)prng_range(d->p, 0, KEYS), percent);

    return (struct state_op){
        .type = type, .key = s.key, .end = s.end, .key_size = s.key_size, .end_size = s.end_size};
}

static struct state_op draw_range(struct draw *d)
{
    struct state_op op = op_on_keys(d, STATE_OP_RANGE, 90);

    op.flags |= uses(d, 40) ? STATE_DESCENDING : 0;
    op.flags |= uses(d, 10) ? STATE_COUNT_ONLY : 0;
    op.query.limit = uses(d, 50) ? prng_range(d->p, 1, 9) : 0;
    op.query.revision = uses(d, 20) ? d->m->revision : 0;
    op.query.revision = uses(d, d->only_reads ? 50 : 5) ? draw_revision(d) : op.query.revision;
    op.query.min_mod_revision = uses(d, 10) ? draw_revision(d) : 0;
    op.query.max_mod_revision = uses(d, 10) ? draw_revision(d) : 0;
    op.query.min_create_revision = uses(d, 10) ? draw_revision(d) : 0;
    op.query.max_create_revision = uses(d, 10) ? draw_revision(d) : 0;
    op.query.sort = prng_range(d->p, 0, STATE_BY_VALUE + 1);
    return op;
}

static struct state_op draw_write(struct draw *d)
{
    static const uint8_t values[64] = "values of sixty-four bytes, of which each write takes some";
    bool is_put = prng_chance(d->p, 600000) || uses(d, 50);
    struct state_op op =
        is_put ? op_on_keys(d, STATE_OP_PUT, 0) : op_on_keys(d, STATE_OP_DELETE, 20);

    op.flags = uses(d, 40) ? STATE_PREVIOUS : 0;
    if (is_put) {
        op.value_size = (uint32_t)prng_range(d->p, 0, 60);
        op.value = values + prng_range(d->p, 0, sizeof values - op.value_size);
        op.lease = uses(d, 40) ? prng_range(d->p, 1, LEASES + 1) : 0;
        op.flags |= uses(d, 8) ? STATE_IGNORE_VALUE : 0;
        op.flags |= uses(d, 8) ? STATE_IGNORE_LEASE : 0;
    }
    return op;
}

static struct state_op draw_lease(struct draw *d)
{
    struct state_op op = {.type = uses(d, 70) ? STATE_OP_GRANT : STATE_OP_REVOKE};

    op.lease = prng_range(d->p, 1, LEASES + 1);
    op.ttl_s = prng_range(d->p, 1, STATE_TTL_MAX_S + 1);
    uint64_t granted = d->m->now.leases[op.lease].grant_index;
    op.max_grant_index = granted && uses(d, 50) ? prng_range(d->p, granted - 1, granted + 2) : 0;
    return op;
}

static uint32_t draw_txn(struct draw *d, uint32_t depth);

static struct state_op draw_op(struct draw *d, uint32_t depth)
{
    if (depth < STATE_DEPTH_MAX && d->q.count < TXNS_MAX && uses(d, 7 * depth)) {
        uint32_t number = draw_txn(d, depth + 1);
        return (struct state_op){.type = STATE_OP_TXN,
                                 .lease = number,
                                 .value = d->bytes[number].data,
                                 .value_size = (uint32_t)d->bytes[number].size};
    }
    if (d->only_reads || uses(d, 15)) {
        return draw_range(d);
    }
    return uses(d, 10) ? draw_lease(d) : draw_write(d);
}

static uint32_t draw_txn(struct draw *d, uint32_t depth)
{
    uint32_t number = d->q.count++;
    struct state_txn *txn = &d->q.txns[number];

    state_txn_init(txn);
    txn->forces_version_2 = depth == 1 && d->q.is_version_2;
    while (txn->compares_count < LIST_MAX && prng_chance(d->p, 300000)) {
        txn->compares[txn->compares_count++] = draw_compare(d);
    }
    do {
        txn->ops[txn->ops_count++] = draw_op(d, depth);
    } while (txn->ops_count < LIST_MAX && prng_chance(d->p, 500000));
    while (txn->else_count < LIST_MAX && prng_chance(d->p, 250000)) {
        txn->else_ops[txn->else_count++] = draw_op(d, depth);
    }
    d->bytes[number].size = 0;
    rd_assert(state_txn_encode(txn, &d->bytes[number]) == 0);
    return number;
}

void draw_txns(struct draw *d)
{
    d->q.count = 0;
    draw_txn(d, 1);
}
