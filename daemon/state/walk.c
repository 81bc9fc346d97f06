#include "state/walk.h"

#include "base/err.h"
#include "base/mem.h"
#include "state/own.h"

static const struct state_txn *descend(struct walk *w)
{
    struct walk_level *level = &w->levels[w->depth++];

    level->next = 0;
    level->end = level->txn->ops_count + level->txn->else_count;
    return level->txn;
}

int walk_enter(struct walk *w, const void *data, size_t size, const struct state_txn **txn)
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
    *txn = descend(w);
    return 0;
}

const struct state_txn *walk_again(struct walk *w)
{
    w->depth = 0;
    return descend(w);
}

void walk_choose(struct walk *w, bool compares_hold)
{
    struct walk_level *level = &w->levels[w->depth - 1];

    *(compares_hold ? &level->end : &level->next) = level->txn->ops_count;
}

const struct state_op *walk_next(struct walk *w)
{
    for (; w->depth > 0; w->depth--) {
        struct walk_level *level = &w->levels[w->depth - 1];

        if (level->next < level->end) {
            return state_txn_op(level->txn, level->next++);
        }
    }
    return NULL;
}

void walk_done(struct walk *w)
{
    for (uint32_t i = 0; i < STATE_DEPTH_MAX; i++) {
        if (w->levels[i].txn) {
            mem_free(w->levels[i].txn);
        }
    }
}

static int enter_counted(struct walk *w, const void *data, size_t size, uint32_t *elements)
{
    const struct state_txn *txn;
    int err = walk_enter(w, data, size, &txn);

    if (err) {
        return err;
    }
    *elements += txn->compares_count + txn->ops_count + txn->else_count;
    return *elements > STATE_ELEMENTS_MAX ? -RD_ETOO_LARGE : 0;
}

int walk_survey(struct walk *w, const void *data, size_t size, struct state_survey *out)
{
    const struct state_op *op;
    uint32_t elements = 0;

    w->depth = 0;
    int err = enter_counted(w, data, size, &elements);

    *out = (struct state_survey){0};
    while (err == 0 && (op = walk_next(w)) != NULL) {
        out->writes |= op->type != STATE_OP_RANGE && op->type != STATE_OP_TXN;
        out->grows |= (op->type == STATE_OP_PUT && !own_is_key(op->key, op->key_size)) ||
                      op->type == STATE_OP_GRANT;
        out->revokes |= op->type == STATE_OP_REVOKE;
        if (op->type == STATE_OP_TXN) {
            err = enter_counted(w, op->value, op->value_size, &elements);
        } else if (op->flags & STATE_IN_PARTS && (w->depth > 1 || w->levels[0].end > 1)) {
            err = -RD_EINVALID;
        }
    }
    return err;
}

int state_txn_survey(const void *data, size_t size, struct state_survey *out)
{
    struct state_txn outermost; /* most transactions have no other level */
    struct walk w = {.levels[0].txn = &outermost};
    int err = walk_survey(&w, data, size, out);

    w.levels[0].txn = NULL;
    walk_done(&w);
    return err;
}
