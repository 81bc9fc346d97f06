#include "model.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/err.h"
#include "base/minmax.h"

/* ---- Keys ---- */

struct key_name names[KEYS];
static const uint8_t alphabet[] = {0, 'a', 0xff};

static int bytes_compare(const uint8_t *a, size_t a_size, const uint8_t *b, size_t b_size)
{
    size_t both = min_u64(a_size, b_size);
    int order = both ? memcmp(a, b, both) : 0;

    return order ? order : (int)a_size - (int)b_size;
}

static int name_compare(const void *left, const void *right)
{
    const struct key_name *a = left, *b = right;

    return bytes_compare(a->bytes, a->size, b->bytes, b->size);
}

void names_make(struct prng *p)
{
    for (unsigned i = 0; i < KEYS; i++) {
        struct key_name *n = &names[i];
        /* few different bytes, so that many keys share a prefix; the number makes them unique */
        n->size = i == 0 ? STATE_SHORT_KEY_MAX : (uint16_t)prng_range(p, 1, 7);
        for (size_t at = 0; at < n->size; at++) {
            n->bytes[at] = alphabet[prng_range(p, 0, sizeof alphabet)];
        }
        n->bytes[n->size - 1] = (uint8_t)(i * 10);
    }
    qsort(names, KEYS, sizeof *names, name_compare);
}

unsigned model_key_of(const uint8_t *key, size_t size)
{
    for (unsigned i = 0; i < KEYS; i++) {
        if (names[i].size == size && memcmp(names[i].bytes, key, size) == 0) {
            return i;
        }
    }
    abort();
}

bool model_span_has(struct key_span span, const struct state_kv *kv)
{
    if (!kv->key) {
        return false;
    }
    int order = bytes_compare(kv->key, kv->key_size, span.key, span.key_size);
    if (span.end_size == 0) {
        return order == 0;
    }
    return order >= 0 && ((span.end_size == 1 && span.end[0] == 0) ||
                          bytes_compare(kv->key, kv->key_size, span.end, span.end_size) < 0);
}

uint64_t model_cost(const struct state_kv *kv)
{
    return kv->key ? kv->key_size + kv->value_size + 128 : 0;
}

uint64_t model_bytes(const struct model_data *d)
{
    uint64_t bytes = 0;

    for (unsigned i = 0; i < KEYS; i++) {
        bytes += model_cost(&d->keys[i]);
    }
    for (unsigned id = 1; id <= LEASES; id++) {
        bytes += d->leases[id].id ? 128 : 0;
    }
    return bytes;
}

/* ---- Compares ---- */

struct attempt { /* a request that works on a copy of the data */
    struct model *m;
    const struct model_request *q;
    struct model_data after;
    uint64_t oldest, actual;
    uint32_t deleted;
};

uint64_t model_number(const struct state_kv *kv, enum state_compare_type type)
{
    return type == STATE_COMPARE_VERSION           ? kv->version
           : type == STATE_COMPARE_MOD_REVISION    ? kv->mod_revision
           : type == STATE_COMPARE_CREATE_REVISION ? kv->create_revision
           : type == STATE_COMPARE_LEASE           ? kv->lease
                                                   : 0;
}

static bool related(int64_t a, enum state_relation relation, int64_t b)
{
    return relation == STATE_EQUAL     ? a == b
           : relation == STATE_GREATER ? a > b
           : relation == STATE_LESS    ? a < b
                                       : a != b;
}

static bool holds(struct attempt *t, const struct state_compare *c)
{
    bool any = false, of_value = c->type == STATE_COMPARE_VALUE;

    t->actual = c->type == STATE_COMPARE_TERM ? t->q->term : 0;
    for (unsigned i = 0; i < KEYS && c->type != STATE_COMPARE_TERM; i++) {
        const struct state_kv *kv = &t->m->now.keys[i];
        if (!model_span_has(SPAN_OF(c), kv)) {
            continue;
        }
        int order = bytes_compare(kv->value, kv->value_size, c->value, c->value_size);
        any = true;
        t->actual = model_number(kv, c->type);
        if (of_value ? !related(order, c->relation, 0)
                     : !related((int64_t)t->actual, c->relation, (int64_t)c->operand)) {
            return false;
        }
    }
    return any || (!of_value && related((int64_t)t->actual, c->relation, (int64_t)c->operand));
}

static int compares(struct attempt *t, const struct state_txn *txn)
{
    for (uint32_t i = 0; i < txn->compares_count; i++) {
        if (!holds(t, &txn->compares[i])) {
            return txn->compares[i].type == STATE_COMPARE_TERM ? -RD_ESTALE_FENCE : -RD_ECONFLICT;
        }
    }
    return 0;
}

/* ---- Operations ---- */

static int refuse(struct attempt *t, int code, uint64_t actual)
{
    t->actual = actual;
    return code;
}

/* Version 0 in `next` deletes the key. */
static void change(struct attempt *t, const struct state_op *op, unsigned key, struct state_kv next)
{
    struct model *m = t->m;
    struct state_kv *kv = &t->after.keys[key];

    next.key = names[key].bytes;
    next.key_size = names[key].size;
    next.mod_revision = m->revision + 1;
    m->events[m->events_count++] = (struct watch_event){next.version == 0, next, *kv};
    if (kv->key && op->flags & STATE_PREVIOUS) {
        m->found[m->found_count++] = *kv;
    }
    *kv = next.version ? next : (struct state_kv){0};
}

static int put(struct attempt *t, const struct state_op *op)
{
    unsigned key = model_key_of(op->key, op->key_size);
    const struct state_kv *old = &t->after.keys[key];
    bool same_value = op->flags & STATE_IGNORE_VALUE, same_lease = op->flags & STATE_IGNORE_LEASE;
    const struct state_kv next = {
        .value = same_value ? old->value : op->value,
        .value_size = same_value ? old->value_size : op->value_size,
        .create_revision = old->key ? old->create_revision : t->m->revision + 1,
        .version = old->version + 1,
        .lease = same_lease ? old->lease : op->lease,
    };

    if (!old->key && (same_value || same_lease)) {
        return refuse(t, -RD_ENOT_FOUND, 0);
    }
    if (next.lease && !t->after.leases[next.lease].id) {
        return refuse(t, -RD_ENO_LEASE, next.lease);
    }
    change(t, op, key, next);
    return 0;
}

static int delete_keys(struct attempt *t, const struct state_op *op, struct answer_step *step)
{
    for (unsigned i = 0; i < KEYS; i++) {
        const struct state_kv *kv = &t->after.keys[i];
        if (op->type == STATE_OP_REVOKE ? kv->lease == op->lease
                                        : model_span_has(SPAN_OF(op), kv)) {
            change(t, op, i, (struct state_kv){0});
            step->matched_count++;
            t->deleted++;
        }
    }
    return 0;
}

static int change_lease(struct attempt *t, const struct state_op *op, struct answer_step *step)
{
    struct state_lease *lease = &t->after.leases[op->lease], old = *lease;

    t->m->leases[t->m->leases_count++] = op->lease;
    if (op->type == STATE_OP_GRANT) {
        *lease = (struct state_lease){op->lease, op->ttl_s, t->q->index, false};
        return old.id ? refuse(t, -RD_ELEASE_EXISTS, op->lease) : 0;
    }
    if (!old.id || (op->max_grant_index && op->max_grant_index < old.grant_index)) {
        return refuse(t, -RD_ENO_LEASE, op->lease);
    }
    *lease = (struct state_lease){0};
    return delete_keys(t, op, step);
}

static bool sorts_before(const struct state_op *op, const struct state_kv *a,
                         const struct state_kv *b)
{
    const int orders[] = {
        [STATE_BY_KEY] = bytes_compare(a->key, a->key_size, b->key, b->key_size),
        [STATE_BY_VERSION] = (int)a->version - (int)b->version,
        [STATE_BY_CREATE] = (int)a->create_revision - (int)b->create_revision,
        [STATE_BY_MOD] = (int)a->mod_revision - (int)b->mod_revision,
        [STATE_BY_VALUE] = bytes_compare(a->value, a->value_size, b->value, b->value_size),
    };

    return op->flags & STATE_DESCENDING ? orders[op->query.sort] > 0 : orders[op->query.sort] < 0;
}

static int range(struct attempt *t, const struct state_op *op, struct answer_step *step)
{
    const struct state_range_query *q = &op->query;
    struct state_kv *found = &t->m->found[t->m->found_count];
    uint32_t count = 0;

    if (q->revision > t->m->revision) {
        return refuse(t, -RD_EFUTURE, t->m->revision);
    }
    if (q->revision && q->revision < t->oldest) {
        return refuse(t, -RD_ECOMPACTED, t->oldest);
    }
    const struct model_data *d = q->revision ? &t->m->past[q->revision] : &t->after;
    for (const struct state_kv *kv = d->keys; kv < d->keys + KEYS; kv++) {
        if (!model_span_has(SPAN_OF(op), kv)) {
            continue;
        }
        step->matched_count++;
        if (op->flags & STATE_COUNT_ONLY || kv->mod_revision < q->min_mod_revision ||
            kv->create_revision < q->min_create_revision ||
            (q->max_mod_revision && kv->mod_revision > q->max_mod_revision) ||
            (q->max_create_revision && kv->create_revision > q->max_create_revision)) {
            continue;
        }
        uint32_t at = count++;
        for (; at > 0 && sorts_before(op, kv, &found[at - 1]); at--) {
            found[at] = found[at - 1];
        }
        found[at] = *kv;
    }
    step->has_more_keys = q->limit && count > q->limit;
    t->m->found_count += step->has_more_keys ? (uint32_t)q->limit : count;
    return 0;
}

static int branch(struct attempt *t, const struct state_txn *txn, bool succeeded, uint32_t depth)
{
    struct model *m = t->m;
    int code = 0;

    for (uint32_t i = 0; code == 0 && i < (succeeded ? txn->ops_count : txn->else_count); i++) {
        const struct state_op *op = succeeded ? &txn->ops[i] : &txn->else_ops[i];
        struct answer_step *step = &m->steps[m->steps_count++];

        *step = (struct answer_step){
            .type = op->type, .nesting_depth = depth, .first_key_index = m->found_count};
        if (op->type == STATE_OP_TXN) {
            step->succeeded = compares(t, &t->q->txns[op->lease]) == 0;
            code = branch(t, &t->q->txns[op->lease], step->succeeded, depth + 1);
            continue;
        }
        code = op->type == STATE_OP_PUT      ? put(t, op)
               : op->type == STATE_OP_DELETE ? delete_keys(t, op, step)
               : op->type == STATE_OP_RANGE  ? range(t, op, step)
                                             : change_lease(t, op, step);
        step->keys_count = m->found_count - step->first_key_index;
    }
    return code;
}

/* ---- Requests ---- */

static struct state_result empty_result(struct model *m, const struct model_request *q)
{
    m->steps_count = m->found_count = m->events_count = m->leases_count = 0;
    return (struct state_result){.revision = m->revision, .index = q->index, .term = q->term};
}

struct state_result model_run(struct model *m, const struct model_request *q, uint64_t oldest)
{
    struct attempt t = {.m = m, .q = q, .after = m->now, .oldest = oldest};
    struct state_result r = empty_result(m, q);
    int code = compares(&t, &q->txns[0]);

    r.succeeded = code == 0;
    if (r.succeeded || q->txns[0].else_count > 0) {
        code = branch(&t, &q->txns[0], r.succeeded, 1);
    }
    uint64_t bytes = model_bytes(&t.after);
    if (code == 0 && bytes > q->quota && bytes > model_bytes(&m->now)) {
        code = refuse(&t, -RD_ENO_SPACE, bytes);
    }
    if (code) {
        r = empty_result(m, q);
        r.code = code;
        r.actual = t.actual;
        return r;
    }
    m->now = t.after;
    if (m->events_count > 0) {
        m->past[++m->revision] = m->now;
    }
    r.revision = m->revision;
    r.deleted = t.deleted;
    return r;
}

/* True: `r` is already the answer. */
static bool model_window(struct model *m, const struct request_id *id, struct state_result *r)
{
    struct model_origin *o = &m->origins[id->origin_node];

    if (id->seq == 0 || (id->seq >= id->lowest_pending_seq &&
                         id->seq - id->lowest_pending_seq >= STATE_WINDOW_MAX)) {
        r->code = -RD_EINVALID;
        return true;
    }
    if (id->incarnation < o->incarnation || id->seq < id->lowest_pending_seq ||
        (id->incarnation == o->incarnation && id->seq < o->floor)) {
        r->code = -RD_EUNKNOWN_OUTCOME;
        return true;
    }
    if (id->incarnation > o->incarnation) {
        return false;
    }
    for (unsigned i = 0; i < o->count; i++) {
        if (o->results[i].seq == id->seq) {
            *r = o->results[i].result;
            r->is_duplicate = true;
            return true;
        }
    }
    return false;
}

static void model_remember(struct model *m, const struct request_id *id,
                           const struct state_result *r)
{
    struct model_origin *o = &m->origins[id->origin_node];

    if (id->incarnation > o->incarnation) {
        o->incarnation = id->incarnation;
        o->floor = 0;
        o->count = 0;
    }
    o->floor = max_u64(id->lowest_pending_seq, o->floor);
    for (unsigned i = 0; i < o->count;) {
        if (o->results[i].seq < o->floor) {
            o->results[i] = o->results[--o->count];
        } else {
            i++;
        }
    }
    rd_assert(o->count < RESULTS_MAX);
    o->results[o->count++] = (struct model_result){id->seq, *r};
}

struct state_result model_apply(struct model *m, const struct model_request *q)
{
    if (q->is_version_2 && m->level == 1) {
        m->level = 2;
        m->past[++m->revision] = m->now;
    }
    struct state_result r = empty_result(m, q);

    if (q->id.origin_node == 0) {
        r = model_run(m, q, m->revision);
    } else if (!model_window(m, &q->id, &r)) {
        r = model_run(m, q, m->revision);
        model_remember(m, &q->id, &r);
    }
    return r;
}
