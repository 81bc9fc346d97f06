#include "core/call/bindings.h"

#include "base/mem.h"

enum { SWEPT_PER_BINDING = 2 }; /* so that ended grants cannot pile up */

static int compare_by_lease(const struct lease_binding *a, const struct lease_binding *b)
{
    return TREE_ORDER(a->lease, b->lease);
}

void binding_detach_owner(struct lease_binding *binding)
{
    if (binding->owner) {
        LIST_REMOVE(binding, owner_link);
        binding->owner->bindings_count--;
        binding->owner = NULL;
    }
}

static void binding_free(struct lease_binding *binding)
{
    binding_detach_owner(binding);
    mem_free(binding);
}

TREE_FUNCTIONS(binding_tree, lease_binding, link, compare_by_lease)
TREE_CLEAR(binding_tree, lease_binding, link, binding_free)

void bindings_done(struct lease_bindings *t)
{
    binding_tree_clear(&t->tree);
}

/* Returns true if the grant that a binding refers to has not ended. That includes a grant that this
 * node has not applied yet, because a follower may answer a grant before it applies it. */
static bool is_grant_alive(const struct lease_binding *binding, const struct state *state)
{
    const struct state_lease *lease = state_find_lease(state, binding->lease);

    return state_applied_index(state) < binding->grant_index ||
           (lease && lease->grant_index == binding->grant_index);
}

static struct lease_binding *find_binding(struct lease_bindings *t, uint64_t lease)
{
    struct lease_binding wanted = {.lease = lease};

    return RB_FIND(binding_tree, &t->tree, &wanted);
}

struct lease_binding *bindings_find(struct lease_bindings *t, const struct state *state,
                                    uint64_t lease)
{
    struct lease_binding *binding = find_binding(t, lease);

    return binding && is_grant_alive(binding, state) ? binding : NULL;
}

static void remove_binding(struct lease_bindings *t, struct lease_binding *binding)
{
    RB_REMOVE(binding_tree, &t->tree, binding);
    binding_free(binding);
}

void bindings_sweep(struct lease_bindings *t, const struct state *state, uint32_t count)
{
    struct lease_binding from = {.lease = t->last_swept_lease + 1};
    struct lease_binding *binding = RB_NFIND(binding_tree, &t->tree, &from);

    for (struct lease_binding *next; binding && count > 0; binding = next, count--) {
        next = RB_NEXT(binding_tree, &t->tree, binding);
        t->last_swept_lease = binding->lease;
        if (!is_grant_alive(binding, state)) {
            remove_binding(t, binding);
        }
    }
    t->last_swept_lease = binding ? t->last_swept_lease : 0;
}

void bindings_on_grant(struct lease_bindings *t, const struct state *state, uint64_t lease,
                       uint64_t index, struct lease_owner *owner)
{
    struct lease_binding *binding = find_binding(t, lease);

    if (binding &&
        binding->grant_index >= index) { /* a renewal, or a later grant, has overtaken the answer */
        if (binding->grant_index == index && binding->owner != owner) {
            binding_detach_owner(binding);
        }
        return;
    }
    if (binding) {
        remove_binding(t, binding);
    }
    if (owner) {
        bindings_sweep(t, state, SWEPT_PER_BINDING);
        binding = mem_alloc(sizeof *binding);
        *binding = (struct lease_binding){.lease = lease, .grant_index = index, .owner = owner};
        RB_INSERT(binding_tree, &t->tree, binding);
        LIST_INSERT_HEAD(&owner->bindings, binding, owner_link);
        owner->bindings_count++;
    }
}

void bindings_on_renewal(struct lease_bindings *t, const struct state *state, uint64_t lease,
                         struct lease_owner *owner)
{
    struct lease_binding *binding = bindings_find(t, state, lease);

    if (binding && binding->owner != owner) {
        binding_detach_owner(binding);
    }
    const struct state_lease *known = owner && !binding ? state_find_lease(state, lease) : NULL;
    if (known) {
        bindings_on_grant(t, state, lease, known->grant_index, owner);
    }
}
