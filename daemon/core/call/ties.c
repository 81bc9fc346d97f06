#include "core/call/ties.h"

#include "base/mem.h"

enum { SWEPT_PER_TIE = 2 }; /* so that ended grants cannot pile up */

static int by_lease(const struct tie *a, const struct tie *b)
{
    return TREE_ORDER(a->lease, b->lease);
}

void tie_loosen(struct tie *tie)
{
    if (tie->owner) {
        LIST_REMOVE(tie, sibling);
        tie->owner->ties_count--;
        tie->owner = NULL;
    }
}

static void tie_free(struct tie *tie)
{
    tie_loosen(tie);
    mem_free(tie);
}

/* cppcheck-suppress unknownMacro */
TREE_FUNCTIONS(tie_tree, tie, link, by_lease)
TREE_CLEAR(tie_tree, tie, link, tie_free)

void ties_done(struct ties *t)
{
    tie_tree_clear(&t->tree);
}

/* Returns true if the grant that a binding refers to has not ended. That includes a grant that this
 * node has not applied yet, because a follower may answer a grant before it applies it. */
static bool is_current(const struct tie *tie, const struct state *state)
{
    const struct state_lease *lease = state_lease(state, tie->lease);

    return state_index(state) < tie->granted || (lease && lease->granted == tie->granted);
}

static struct tie *find(struct ties *t, uint64_t lease)
{
    struct tie wanted = {.lease = lease};

    return RB_FIND(tie_tree, &t->tree, &wanted);
}

struct tie *ties_find(struct ties *t, const struct state *state, uint64_t lease)
{
    struct tie *tie = find(t, lease);

    return tie && is_current(tie, state) ? tie : NULL;
}

static void drop(struct ties *t, struct tie *tie)
{
    RB_REMOVE(tie_tree, &t->tree, tie);
    tie_free(tie);
}

void ties_sweep(struct ties *t, const struct state *state, uint32_t count)
{
    struct tie from = {.lease = t->swept + 1};
    struct tie *tie = RB_NFIND(tie_tree, &t->tree, &from);

    for (struct tie *next; tie && count > 0; tie = next, count--) {
        next = RB_NEXT(tie_tree, &t->tree, tie);
        t->swept = tie->lease;
        if (!is_current(tie, state)) {
            drop(t, tie);
        }
    }
    t->swept = tie ? t->swept : 0;
}

void ties_grant(struct ties *t, const struct state *state, uint64_t lease, uint64_t index,
                struct owner *owner)
{
    struct tie *tie = find(t, lease);

    if (tie && tie->granted >= index) { /* a renewal, or a later grant, has overtaken the answer */
        if (tie->granted == index && tie->owner != owner) {
            tie_loosen(tie);
        }
        return;
    }
    if (tie) {
        drop(t, tie);
    }
    if (owner) {
        ties_sweep(t, state, SWEPT_PER_TIE);
        tie = mem_alloc(sizeof *tie);
        *tie = (struct tie){.lease = lease, .granted = index, .owner = owner};
        RB_INSERT(tie_tree, &t->tree, tie);
        LIST_INSERT_HEAD(&owner->ties, tie, sibling);
        owner->ties_count++;
    }
}

void ties_renew(struct ties *t, const struct state *state, uint64_t lease, struct owner *owner)
{
    struct tie *tie = ties_find(t, state, lease);

    if (tie && tie->owner != owner) {
        tie_loosen(tie);
    }
    const struct state_lease *known = owner && !tie ? state_lease(state, lease) : NULL;
    if (known) {
        ties_grant(t, state, lease, known->granted, owner);
    }
}
