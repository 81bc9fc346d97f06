/* Carries out the operations of a transaction in order. If one is refused, all are undone. */
#include "core/state/internal.h"

uint64_t state_bytes(const struct state *s)
{
    return s->map.bytes + s->leases.count * STATE_LEASE_COST;
}

/* ---- Changes that can be undone ---- */

static void set_key(struct txn_run *r, const struct state_op *op, struct kv_item *old,
                    struct kv_item *item)
{
    kv_replace(&r->state->map, old, item);
    r->changes = mem_grow(r->changes, r->changes_count, &r->changes_capacity, sizeof *r->changes);
    r->changes[r->changes_count++] = (struct change){r->state->revision + 1, old, kv_ref(item)};
    if (old && op->flags & STATE_PREVIOUS) {
        answer_add_key(r->answer, old);
    }
}

static void set_lease(struct txn_run *r, struct state_lease lease)
{
    const struct state_lease *old = lease_find(&r->state->leases, lease.id);

    r->leases = mem_grow(r->leases, r->leases_count, &r->leases_capacity, sizeof *r->leases);
    r->leases[r->leases_count++] = old ? *old : (struct state_lease){.id = lease.id};
    lease_put(&r->state->leases, lease);
}

static void undo(struct txn_run *r)
{
    while (r->changes_count > 0) {
        const struct change *change = &r->changes[--r->changes_count];

        kv_replace(&r->state->map, change->after, kv_ref(change->before));
        kv_unref(change->after);
        change_done(change);
    }
    while (r->leases_count > 0) {
        lease_put(&r->state->leases, r->leases[--r->leases_count]);
    }
}

/* ---- Operations: each returns 0, or the negative code that refuses the transaction ---- */

static int run_put(struct txn_run *r, const struct state_op *op, struct answer_step *step)
{
    const struct state *s = r->state;
    struct kv_item *old = kv_find(&s->map, op->key, op->key_size);
    struct state_kv kv = {
        .key = op->key, .key_size = op->key_size, .create_revision = s->revision + 1};

    (void)step;
    if (old) {
        kv = kv_view(old);
    } else if (op->flags & (STATE_IGNORE_VALUE | STATE_IGNORE_LEASE)) {
        return -RD_ENOT_FOUND;
    }
    if (!(op->flags & STATE_IGNORE_VALUE)) {
        kv.value = op->value;
        kv.value_size = op->value_size;
    }
    kv.lease = op->flags & STATE_IGNORE_LEASE ? kv.lease : op->lease;
    if (kv.lease) {
        const struct state_lease *lease = lease_find(&s->leases, kv.lease);

        if (!lease || lease->ended) {
            return run_refuse(r, -RD_ENO_LEASE, kv.lease);
        }
    }
    kv.mod_revision = s->revision + 1;
    kv.version++;
    set_key(r, op, old, kv_item_new(&kv));
    return run_examine(r,
                       op->flags & STATE_IGNORE_VALUE ? kv.value_size / STATE_EXAMINED_BYTES : 0);
}

/* Deletes the keys of the operation's span or lease, from `item` on. */
static int delete_from(struct txn_run *r, const struct state_op *op, struct kv_item *item,
                       struct answer_step *step)
{
    int code = 0;

    for (uint32_t count = 0; item && code == 0 && count < STATE_DELETES_MAX; count++) {
        struct kv_item *next =
            op->type == STATE_OP_REVOKE ? kv_next_leased(item) : kv_next_in(item, &SPAN_OF(op));

        step->count += !kv_is_internal(item);
        set_key(r, op, item, NULL);
        r->result->deleted++;
        code = run_examine(r, 1);
        item = next;
    }
    if (code || !item) {
        return code;
    }
    r->result->actual = STATE_DELETES_MAX;
    return op->flags & STATE_IN_PARTS ? 0 : -RD_ETOO_LARGE;
}

static int run_delete(struct txn_run *r, const struct state_op *op, struct answer_step *step)
{
    return delete_from(r, op, kv_first_in(&r->state->map, &SPAN_OF(op)), step);
}

static int run_grant(struct txn_run *r, const struct state_op *op, struct answer_step *step)
{
    (void)step;
    if (lease_find(&r->state->leases, op->lease)) {
        return run_refuse(r, -RD_ELEASE_EXISTS, op->lease);
    }
    set_lease(
        r, (struct state_lease){.id = op->lease, .ttl_s = op->ttl_s, .granted = r->state->index});
    return 0;
}

static int run_revoke(struct txn_run *r, const struct state_op *op, struct answer_step *step)
{
    const struct state_lease *found = lease_find(&r->state->leases, op->lease);

    if (!found || (op->granted_by && found->granted > op->granted_by)) {
        return run_refuse(r, -RD_ENO_LEASE, op->lease);
    }
    struct state_lease lease = *found;
    int code = delete_from(r, op, kv_first_leased(&r->state->map, lease.id), step);

    lease.ended = true;
    lease.ttl_s = kv_first_leased(&r->state->map, lease.id) ? lease.ttl_s : 0;
    set_lease(r, lease);
    return code;
}

typedef int operation(struct txn_run *r, const struct state_op *op, struct answer_step *step);

static operation *const operations[] = {
    [STATE_OP_PUT] = run_put,       [STATE_OP_DELETE] = run_delete,
    [STATE_OP_RANGE] = range_run,   [STATE_OP_GRANT] = run_grant,
    [STATE_OP_REVOKE] = run_revoke, [STATE_OP_TXN] = NULL, /* its operations follow in the plan */
};

/* ---- The transaction ---- */

/* Runs the planned operations, and then checks the quota. Returns 0, or the negative code that
 * refuses the transaction. A transaction that does not make the state larger is allowed even above
 * the quota. */
static int run_plan(struct txn_run *r, uint64_t quota)
{
    uint64_t before = state_bytes(r->state);

    for (uint32_t i = 0; i < r->plan_count; i++) {
        struct planned_op *p = &r->plan[i];
        int code = operations[p->op.type] ? operations[p->op.type](r, &p->op, &p->step) : 0;

        if (code) {
            return code;
        }
        answer_add_step(r->answer, p->step);
    }
    uint64_t after = state_bytes(r->state);
    return after > quota && after > before ? run_refuse(r, -RD_ENO_SPACE, after) : 0;
}

void run_txn(struct txn_run *r, const struct state_command *c, struct state_result *result,
             struct state_answer *answer)
{
    uint32_t steps = answer ? answer->steps_count : 0;

    r->result = result;
    r->answer = answer;
    r->examined = r->passed = r->changes_count = r->leases_count = 0;
    result->code = plan_make(r, c->txn, c->txn_size);
    if (result->code == 0) {
        result->code = run_plan(r, c->quota);
    }
    if (result->code) {
        undo(r);
        answer_keep_steps(answer, steps);
        result->succeeded = false;
        result->deleted = 0;
    }
}

void run_free(struct txn_run *r)
{
    walk_done(&r->walk);
    mem_free(r->plan);
    mem_free(r->changes);
    mem_free(r->leases);
    mem_free(r);
}
