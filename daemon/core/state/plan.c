/* Decides which operations of a transaction run. All compares, nested ones too, see the state as it
 * was before the transaction. */
#include "core/state/internal.h"

static bool relation_holds(enum state_relation relation, int order)
{
    const bool holds[] = {[STATE_EQUAL] = order == 0,
                          [STATE_GREATER] = order > 0,
                          [STATE_LESS] = order < 0,
                          [STATE_NOT_EQUAL] = order != 0};

    return holds[relation];
}

/* Returns true if the compare holds for one key. `item` is NULL for a missing key. `*actual` gets
 * the number that was found. */
static bool compare_holds_for_key(const struct state *s, const struct state_compare *c,
                                  const struct kv_item *item, uint64_t *actual)
{
    const struct state_kv kv = item ? kv_item_view(item) : (struct state_kv){0};
    const uint64_t found[] = {[STATE_COMPARE_MOD_REVISION] = kv.mod_revision,
                              [STATE_COMPARE_VERSION] = kv.version,
                              [STATE_COMPARE_TERM] = s->term,
                              [STATE_COMPARE_CREATE_REVISION] = kv.create_revision,
                              [STATE_COMPARE_LEASE] = kv.lease,
                              [STATE_COMPARE_VALUE] = 0};

    *actual = found[c->type];
    if (c->type == STATE_COMPARE_VALUE) {
        return item && relation_holds(c->relation, key_compare(kv.value, kv.value_size, c->value,
                                                               c->value_size));
    }
    return relation_holds(c->relation, TREE_ORDER((int64_t)*actual, (int64_t)c->operand));
}

/* Evaluates one compare over its span. Returns 0 if it holds, -RD_ECONFLICT or -RD_ESTALE_FENCE if
 * it does not, or -RD_ETOO_LARGE if a limit is exceeded. */
static int evaluate_compare(struct txn_run *r, const struct state_compare *c, uint64_t *actual)
{
    const struct key_span span = SPAN_OF(c);

    if (c->type == STATE_COMPARE_TERM && c->relation == STATE_KEYS_ARE_SHORT.relation &&
        r->state->feature_level > 2) {
        return run_refuse_txn(r, -RD_ETOO_LARGE, STATE_SHORT_KEY_MAX);
    }
    if (c->type == STATE_COMPARE_TERM) {
        return compare_holds_for_key(r->state, c, NULL, actual) ? 0 : -RD_ESTALE_FENCE;
    }
    struct kv_item *item = kv_first_in_span(&r->state->keys, &span);
    int code = item || compare_holds_for_key(r->state, c, NULL, actual) ? 0 : -RD_ECONFLICT;

    for (; item && code == 0; item = kv_next_in_span(item, &span)) {
        code = compare_holds_for_key(r->state, c, item, actual) ? run_count_examined_keys(r, 1)
                                                                : -RD_ECONFLICT;
    }
    return code;
}

/* Evaluates the compares of a transaction into `*succeeded`, and continues the walk with the branch
 * that they select. Returns 0, or a negative code if a limit is exceeded, or if the outermost
 * transaction fails and has no else branch. */
static int choose_branch(struct txn_run *r, const struct state_txn *txn, bool *succeeded)
{
    uint64_t actual = 0;
    int code = 0;

    for (uint32_t i = 0; i < txn->compares_count && code == 0; i++) {
        code = evaluate_compare(r, &txn->compares[i], &actual);
    }
    if (code == -RD_ETOO_LARGE) {
        return code;
    }
    *succeeded = code == 0;
    walk_choose_branch(&r->op_iterator, *succeeded);
    return code && r->op_iterator.depth == 1 && txn->else_count == 0
               ? run_refuse_txn(r, code, actual)
               : 0;
}

static int enter_txn(struct txn_run *r, const void *data, size_t size, bool *succeeded)
{
    const struct state_txn *txn;

    return walk_enter_txn(&r->op_iterator, data, size, &txn) ? -RD_EINVALID
                                                             : choose_branch(r, txn, succeeded);
}

/* Validates the whole transaction, and enters its outermost level. An entry of version 1 cannot be
 * nested, so entering it already validates all of it. */
static int enter_outermost_txn(struct txn_run *r, const void *txn, size_t size)
{
    struct state_txn_effects effects;

    if (r->is_log_entry && state_txn_version(txn, size) == 1) {
        return enter_txn(r, txn, size, &r->result->succeeded);
    }
    if (walk_inspect_txn(&r->op_iterator, txn, size, &effects) ||
        (!r->is_log_entry && effects.writes)) {
        return -RD_EINVALID;
    }
    return choose_branch(r, walk_restart(&r->op_iterator), &r->result->succeeded);
}

int plan_txn_operations(struct txn_run *r, const void *txn, size_t size)
{
    const struct state_op *op;

    r->op_iterator.depth = r->plan_count = 0;
    int code = enter_outermost_txn(r, txn, size);
    while (code == 0 && (op = walk_next_op(&r->op_iterator)) != NULL) {
        r->planned_ops =
            mem_grow(r->planned_ops, r->plan_count, &r->plan_capacity, sizeof *r->planned_ops);
        struct planned_op *p = &r->planned_ops[r->plan_count++];

        p->op = *op;
        p->answer_step =
            (struct answer_step){.type = op->type, .nesting_depth = r->op_iterator.depth};
        if (op->type == STATE_OP_TXN) {
            code = enter_txn(r, op->value, op->value_size, &p->answer_step.succeeded);
        }
    }
    return code;
}
