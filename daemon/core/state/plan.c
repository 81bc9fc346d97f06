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
static bool holds_for(const struct state *s, const struct state_compare *c,
                      const struct kv_item *item, uint64_t *actual)
{
    const struct state_kv kv = item ? kv_view(item) : (struct state_kv){0};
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
    return relation_holds(c->relation, TREE_ORDER((int64_t)*actual, (int64_t)c->number));
}

/* Evaluates one compare over its span. Returns 0 if it holds, -RD_ECONFLICT or -RD_ESTALE_FENCE if
 * it does not, or -RD_ETOO_LARGE if a limit is exceeded. */
static int compare(struct txn_run *r, const struct state_compare *c, uint64_t *actual)
{
    const struct span span = SPAN_OF(c);

    if (c->type == STATE_COMPARE_TERM && c->relation == STATE_KEYS_ARE_SHORT.relation &&
        r->state->level > 2) {
        return run_refuse(r, -RD_ETOO_LARGE, STATE_SHORT_KEY_MAX);
    }
    if (c->type == STATE_COMPARE_TERM) {
        return holds_for(r->state, c, NULL, actual) ? 0 : -RD_ESTALE_FENCE;
    }
    struct kv_item *item = kv_first_in(&r->state->map, &span);
    int code = item || holds_for(r->state, c, NULL, actual) ? 0 : -RD_ECONFLICT;

    for (; item && code == 0; item = kv_next_in(item, &span)) {
        code = holds_for(r->state, c, item, actual) ? run_examine(r, 1) : -RD_ECONFLICT;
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
        code = compare(r, &txn->compares[i], &actual);
    }
    if (code == -RD_ETOO_LARGE) {
        return code;
    }
    *succeeded = code == 0;
    walk_choose(&r->walk, *succeeded);
    return code && r->walk.depth == 1 && txn->else_count == 0 ? run_refuse(r, code, actual) : 0;
}

static int enter(struct txn_run *r, const void *data, size_t size, bool *succeeded)
{
    const struct state_txn *txn;

    return walk_enter(&r->walk, data, size, &txn) ? -RD_EINVALID : choose_branch(r, txn, succeeded);
}

/* Validates the whole transaction, and enters its outermost level. An entry of version 1 cannot be
 * nested, so entering it already validates all of it. */
static int enter_outermost(struct txn_run *r, const void *txn, size_t size)
{
    struct state_txn_effects effects;

    if (r->is_entry && state_txn_version(txn, size) == 1) {
        return enter(r, txn, size, &r->result->succeeded);
    }
    if (walk_inspect(&r->walk, txn, size, &effects) || (!r->is_entry && effects.writes)) {
        return -RD_EINVALID;
    }
    return choose_branch(r, walk_again(&r->walk), &r->result->succeeded);
}

int plan_make(struct txn_run *r, const void *txn, size_t size)
{
    const struct state_op *op;

    r->walk.depth = r->plan_count = 0;
    int code = enter_outermost(r, txn, size);
    while (code == 0 && (op = walk_next(&r->walk)) != NULL) {
        r->plan = mem_grow(r->plan, r->plan_count, &r->plan_capacity, sizeof *r->plan);
        struct planned_op *p = &r->plan[r->plan_count++];

        p->op = *op;
        p->step = (struct answer_step){.type = op->type, .depth = r->walk.depth};
        if (op->type == STATE_OP_TXN) {
            code = enter(r, op->value, op->value_size, &p->step.succeeded);
        }
    }
    return code;
}
