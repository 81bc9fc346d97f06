#include "core/state/walk.h"

#include "base/err.h"
#include "base/mem.h"
#include "core/state/internal_keys.h"

static const struct state_txn *enter_next_level(struct txn_walk *w)
{
    struct walk_level *level = &w->levels[w->depth++];

    level->next_op = 0;
    level->end_op = level->txn->ops_count + level->txn->else_count;
    return level->txn;
}

int walk_enter_txn(struct txn_walk *w, const void *data, size_t size, const struct state_txn **txn)
{
    if (w->depth == STATE_DEPTH_MAX) {
        return -RD_ETOO_LARGE;
    }
    struct walk_level *level = &w->levels[w->depth];

    if (!level->txn) {
        level->txn = mem_alloc(sizeof *level->txn);
    }
    int err = state_txn_decode(data, size, level->txn);
    if (err) {
        return err;
    }
    *txn = enter_next_level(w);
    return 0;
}

const struct state_txn *walk_restart(struct txn_walk *w)
{
    w->depth = 0;
    return enter_next_level(w);
}

void walk_choose_branch(struct txn_walk *w, bool compares_hold)
{
    struct walk_level *level = &w->levels[w->depth - 1];

    if (compares_hold) {
        level->end_op = level->txn->ops_count;
    } else {
        level->next_op = level->txn->ops_count;
    }
}

const struct state_op *walk_next_op(struct txn_walk *w)
{
    for (; w->depth > 0; w->depth--) {
        struct walk_level *level = &w->levels[w->depth - 1];

        if (level->next_op < level->end_op) {
            return state_txn_op_at(level->txn, level->next_op++);
        }
    }
    return NULL;
}

void walk_done(struct txn_walk *w)
{
    for (uint32_t i = 0; i < STATE_DEPTH_MAX; i++) {
        if (w->levels[i].txn) {
            mem_free(w->levels[i].txn);
        }
    }
}

static int enter_and_count_elements(struct txn_walk *w, const void *data, size_t size,
                                    uint32_t *elements)
{
    const struct state_txn *txn;
    int err = walk_enter_txn(w, data, size, &txn);

    if (err) {
        return err;
    }
    *elements += txn->compares_count + txn->ops_count + txn->else_count;
    return *elements > STATE_ELEMENTS_MAX ? -RD_ETOO_LARGE : 0;
}

/* Returns true if the transaction replaces an existing record instead of creating one. This relies
 * on runs_encode_record_txn(), whose last compare is that of the record's revision. */
static bool replaces_run_record(const struct state_txn *txn)
{
    return txn->compares_count > 0 && txn->compares[txn->compares_count - 1].operand != 0;
}

/* Returns the kind of growth that one operation can cause. `is_alone` is true if it is the only
 * element of its transaction. Such a plain put counts as an ordinary key: no lock candidate enters
 * its queue that way, but services register under keys of the same form. */
static enum state_growth classify_op_growth(const struct state_op *op,
                                            const struct state_txn *outermost, bool is_alone)
{
    const struct state_kv kv = {.key = op->key, .key_size = op->key_size, .lease = op->lease};

    if (op->type == STATE_OP_GRANT && is_alone) {
        return op->ttl_s > STATE_SESSION_TTL_MAX_S ? STATE_GROWS_FOR_LONG : STATE_GROWS_BY_SESSION;
    }
    if (op->type != STATE_OP_PUT) {
        return op->type == STATE_OP_GRANT ? STATE_GROWS_BY_CANDIDATE : STATE_GROWS_BY_FLAGS;
    }
    if (is_internal_key(op->key, op->key_size)) {
        return op->lease || replaces_run_record(outermost) ? STATE_GROWS_BY_FLAGS
                                                           : STATE_GROWS_FOR_LONG;
    }
    return !is_alone && op->value_size <= STATE_CANDIDATE_VALUE_MAX &&
                   state_candidate_prefix_size(&kv)
               ? STATE_GROWS_BY_CANDIDATE
               : STATE_GROWS_BY_KEY;
}

int walk_inspect_txn(struct txn_walk *w, const void *data, size_t size,
                     struct state_txn_effects *out)
{
    const struct state_op *op;
    uint32_t elements = 0;

    w->depth = 0;
    int err = enter_and_count_elements(w, data, size, &elements);

    *out = (struct state_txn_effects){0};
    while (err == 0 && (op = walk_next_op(w)) != NULL) {
        enum state_growth growth = classify_op_growth(op, w->levels[0].txn, elements == 1);

        if (growth > out->growth_kind) {
            out->growth_kind = growth;
        }
        out->writes |= op->type != STATE_OP_RANGE && op->type != STATE_OP_TXN;
        out->may_grow_state |=
            (op->type == STATE_OP_PUT && !is_internal_key(op->key, op->key_size)) ||
            op->type == STATE_OP_GRANT;
        out->revokes_lease |= op->type == STATE_OP_REVOKE;
        if (op->type == STATE_OP_TXN) {
            err = enter_and_count_elements(w, op->value, op->value_size, &elements);
        } else if (op->flags & STATE_IN_PARTS && (w->depth > 1 || w->levels[0].end_op > 1)) {
            err = -RD_EINVALID;
        }
    }
    return err;
}

int state_txn_inspect(const void *data, size_t size, struct state_txn_effects *out)
{
    struct state_txn outermost; /* most transactions have no other level */
    struct txn_walk w = {.levels[0].txn = &outermost};
    int err = walk_inspect_txn(&w, data, size, out);

    w.levels[0].txn = NULL;
    walk_done(&w);
    return err;
}
