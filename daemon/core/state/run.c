/* Carries out the operations of a transaction in order. If one is refused, all are undone. */
#include "core/state/internal.h"

uint64_t state_bytes(const struct state *s)
{
    return s->keys.bytes + s->leases.count * STATE_LEASE_COST;
}

/* ---- Changes that can be undone ---- */

static void replace_key_undoably(struct txn_run *r, const struct state_op *op, struct kv_item *old,
                                 struct kv_item *item)
{
    kv_replace(&r->state->keys, old, item);
    r->changes = mem_grow(r->changes, r->changes_count, &r->changes_capacity, sizeof *r->changes);
    r->changes[r->changes_count++] = (struct change){r->state->revision + 1, old, kv_ref(item)};
    if (old && op->flags & STATE_PREVIOUS) {
        answer_add_key(r->answer, old);
    }
}

static void set_lease_undoably(struct txn_run *r, struct state_lease lease)
{
    const struct state_lease *old = lease_find(&r->state->leases, lease.id);

    r->undo_leases = mem_grow(r->undo_leases, r->undo_leases_count, &r->undo_leases_capacity,
                              sizeof *r->undo_leases);
    r->undo_leases[r->undo_leases_count++] = old ? *old : (struct state_lease){.id = lease.id};
    lease_put(&r->state->leases, lease);
}

static void undo_txn_changes(struct txn_run *r)
{
    while (r->changes_count > 0) {
        const struct change *change = &r->changes[--r->changes_count];

        kv_replace(&r->state->keys, change->after, kv_ref(change->before));
        kv_unref(change->after);
        change_done(change);
    }
    while (r->undo_leases_count > 0) {
        lease_put(&r->state->leases, r->undo_leases[--r->undo_leases_count]);
    }
}

/* ---- Operations: each returns 0, or the negative code that refuses the transaction ---- */

static int run_put(struct txn_run *r, const struct state_op *op, struct answer_step *step)
{
    const struct state *s = r->state;
    struct kv_item *old = kv_find(&s->keys, op->key, op->key_size);
    struct state_kv kv = {
        .key = op->key, .key_size = op->key_size, .create_revision = s->revision + 1};

    (void)step;
    if (old) {
        kv = kv_item_view(old);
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

        if (!lease || lease->is_revoked) {
            return run_refuse_txn(r, -RD_ENO_LEASE, kv.lease);
        }
    }
    kv.mod_revision = s->revision + 1;
    kv.version++;
    replace_key_undoably(r, op, old, kv_item_new(&kv));
    return run_count_examined_keys(
        r, op->flags & STATE_IGNORE_VALUE ? kv.value_size / STATE_EXAMINED_BYTES : 0);
}

/* Deletes the keys of the operation's span or lease, from `item` on. */
static int delete_keys_from_item(struct txn_run *r, const struct state_op *op, struct kv_item *item,
                                 struct answer_step *step)
{
    int code = 0;

    for (uint32_t count = 0; item && code == 0 && count < STATE_DELETES_MAX; count++) {
        struct kv_item *next = op->type == STATE_OP_REVOKE ? kv_next_leased(item)
                                                           : kv_next_in_span(item, &SPAN_OF(op));

        step->matched_count += !kv_is_internal(item);
        replace_key_undoably(r, op, item, NULL);
        r->result->deleted++;
        code = run_count_examined_keys(r, 1);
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
    return delete_keys_from_item(r, op, kv_first_in_span(&r->state->keys, &SPAN_OF(op)), step);
}

static int run_lease_grant(struct txn_run *r, const struct state_op *op, struct answer_step *step)
{
    (void)step;
    if (lease_find(&r->state->leases, op->lease)) {
        return run_refuse_txn(r, -RD_ELEASE_EXISTS, op->lease);
    }
    set_lease_undoably(r, (struct state_lease){
                              .id = op->lease, .ttl_s = op->ttl_s, .grant_index = r->state->index});
    return 0;
}

static int run_lease_revoke(struct txn_run *r, const struct state_op *op, struct answer_step *step)
{
    const struct state_lease *found = lease_find(&r->state->leases, op->lease);

    if (!found || (op->max_grant_index && found->grant_index > op->max_grant_index)) {
        return run_refuse_txn(r, -RD_ENO_LEASE, op->lease);
    }
    struct state_lease lease = *found;
    int code = delete_keys_from_item(r, op, kv_first_leased(&r->state->keys, lease.id), step);

    lease.is_revoked = true;
    lease.ttl_s = kv_first_leased(&r->state->keys, lease.id) ? lease.ttl_s : 0;
    set_lease_undoably(r, lease);
    return code;
}

typedef int operation(struct txn_run *r, const struct state_op *op, struct answer_step *step);

static operation *const operations[] = {
    [STATE_OP_PUT] = run_put,
    [STATE_OP_DELETE] = run_delete,
    [STATE_OP_RANGE] = run_range_read,
    [STATE_OP_GRANT] = run_lease_grant,
    [STATE_OP_REVOKE] = run_lease_revoke,
    [STATE_OP_TXN] = NULL, /* its operations follow in the plan */
};

/* ---- The transaction ---- */

/* Runs the planned operations, and then checks the quota. Returns 0, or the negative code that
 * refuses the transaction. A transaction that does not make the state larger is allowed even above
 * the quota. */
static int run_plan(struct txn_run *r, uint64_t quota)
{
    uint64_t before = state_bytes(r->state);

    for (uint32_t i = 0; i < r->plan_count; i++) {
        struct planned_op *p = &r->planned_ops[i];
        int code = operations[p->op.type] ? operations[p->op.type](r, &p->op, &p->answer_step) : 0;

        if (code) {
            return code;
        }
        answer_add_step(r->answer, p->answer_step);
    }
    uint64_t after = state_bytes(r->state);
    return after > quota && after > before ? run_refuse_txn(r, -RD_ENO_SPACE, after) : 0;
}

void run_txn(struct txn_run *r, const struct state_command *c, struct state_result *result,
             struct state_answer *answer)
{
    uint32_t steps = answer ? answer->steps_count : 0;

    r->result = result;
    r->answer = answer;
    r->keys_examined = r->keys_skipped = r->changes_count = r->undo_leases_count = 0;
    result->code = plan_txn_operations(r, c->txn, c->txn_size);
    if (result->code == 0) {
        result->code = run_plan(r, c->quota_bytes);
    }
    if (result->code) {
        undo_txn_changes(r);
        answer_truncate_steps(answer, steps);
        result->succeeded = false;
        result->deleted = 0;
    }
}

void run_free(struct txn_run *r)
{
    walk_done(&r->op_iterator);
    mem_free(r->planned_ops);
    mem_free(r->changes);
    mem_free(r->undo_leases);
    mem_free(r);
}
