#include "core/call/bindings.h"

#include "base/mem.h"

enum { SWEPT_PER_BINDING = 2 }; /* so that ended grants cannot pile up */

static int by_lease(const struct lease_binding *a, const struct lease_binding *b)
{
    return TREE_ORDER(a->lease, b->lease);
}

void binding_detach(struct lease_binding *binding)
{
    if (binding->owner) {
        LIST_REMOVE(binding, sibling);
        binding->owner->bindings_count--;
        binding->owner = NULL;
    }
}

static void binding_free(struct lease_binding *binding)
{
    binding_detach(binding);
    mem_free(binding);
}

/* cppcheck-suppress unknownMacro */
TREE_FUNCTIONS(binding_tree, lease_binding, link, by_lease)
TREE_CLEAR(binding_tree, lease_binding, link, binding_free)

void bindings_done(struct lease_bindings *t)
{
    binding_tree_clear(&t->tree);
}

/* Returns true if the grant that a binding refers to has not ended. That includes a grant that this
 * node has not applied yet, because a follower may answer a grant before it applies it. */
static bool is_current(const struct lease_binding *binding, const struct state *state)
{
    const struct state_lease *lease = state_lease(state, binding->lease);

    return state_index(state) < binding->granted || (lease && lease->granted == binding->granted);
}

static struct lease_binding *find(struct lease_bindings *t, uint64_t lease)
{
    struct lease_binding wanted = {.lease = lease};

    return RB_FIND(binding_tree, &t->tree, &wanted);
}

struct lease_binding *bindings_find(struct lease_bindings *t, const struct state *state,
                                    uint64_t lease)
{
    struct lease_binding *binding = find(t, lease);

    return binding && is_current(binding, state) ? binding : NULL;
}

static void drop(struct lease_bindings *t, struct lease_binding *binding)
{
    RB_REMOVE(binding_tree, &t->tree, binding);
    binding_free(binding);
}

void bindings_sweep(struct lease_bindings *t, const struct state *state, uint32_t count)
{
    struct lease_binding from = {.lease = t->swept + 1};
    struct lease_binding *binding = RB_NFIND(binding_tree, &t->tree, &from);

    for (struct lease_binding *next; binding && count > 0; binding = next, count--) {
        next = RB_NEXT(binding_tree, &t->tree, binding);
        t->swept = binding->lease;
        if (!is_current(binding, state)) {
            drop(t, binding);
        }
    }
    t->swept = binding ? t->swept : 0;
}

void bindings_grant(struct lease_bindings *t, const struct state *state, uint64_t lease,
                    uint64_t index, struct lease_owner *owner)
{
    struct lease_binding *binding = find(t, lease);

    if (binding &&
        binding->granted >= index) { /* a renewal, or a later grant, has overtaken the answer */
        if (binding->granted == index && binding->owner != owner) {
            binding_detach(binding);
        }
        return;
    }
    if (binding) {
        drop(t, binding);
    }
    if (owner) {
        bindings_sweep(t, state, SWEPT_PER_BINDING);
        binding = mem_alloc(sizeof *binding);
        *binding = (struct lease_binding){.lease = lease, .granted = index, .owner = owner};
        RB_INSERT(binding_tree, &t->tree, binding);
        LIST_INSERT_HEAD(&owner->bindings, binding, sibling);
        owner->bindings_count++;
    }
}

void bindings_renew(struct lease_bindings *t, const struct state *state, uint64_t lease,
                    struct lease_owner *owner)
{
    struct lease_binding *binding = bindings_find(t, state, lease);

    if (binding && binding->owner != owner) {
        binding_detach(binding);
    }
    const struct state_lease *known = owner && !binding ? state_lease(state, lease) : NULL;
    if (known) {
        bindings_grant(t, state, lease, known->granted, owner);
    }
}
