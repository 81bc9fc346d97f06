#include <stdio.h>
#include <string.h>

#include "base/crc.h"
#include "core/node/internal.h"

struct targets {
    struct node_link_target *items;
    uint32_t count;
};

static const struct node_link_target *target_find(const struct node_link_target *targets,
                                                  uint32_t count, raft_id id)
{
    for (uint32_t i = 0; i < count; i++) {
        if (targets[i].id == id) {
            return &targets[i];
        }
    }
    return NULL;
}

/* Adds a link target and returns it. Returns NULL if the id is listed already or is this node, or
 * if the list is full. */
static struct node_link_target *add_target(const struct node *n, struct targets *t, raft_id id,
                                           const char *address)
{
    if (target_find(t->items, t->count, id) || id == n->config.raft.id ||
        t->count == NODE_TARGETS_MAX) {
        return NULL;
    }
    struct node_link_target *target = &t->items[t->count++];
    *target = (struct node_link_target){.id = id};
    (void)snprintf(target->address, sizeof target->address, "%s", address);
    return target;
}

/* Adds the nodes that list us as a member but are not in our log yet. One of them may be the
 * leader, and our answers need a link. */
static void add_unlisted_member_targets(const struct node *n, struct targets *t)
{
    for (uint32_t i = 0; i < n->known_peers.count; i++) {
        const struct peer_hello *hello = &n->known_peers.items[i].hello;
        if (known_hello_lists_us(n, hello) && known_sender_is_member(n, hello) &&
            !admission_find_tombstone(n, hello)) {
            add_target(n, t, hello->id, hello->address);
        }
    }
}

/* Adds the members, the servers that are about to be added, and the removed members to which the
 * leader still sends the log. */
static void add_member_targets(const struct node *n, struct targets *t)
{
    const struct raft_membership *m = raft_membership(n->raft);
    const char *address;
    raft_id id;

    for (uint32_t i = 0; i < m->members_count; i++) {
        raft_id member = m->members[i].id;
        (void)add_target(n, t, member, address_to_dial(n, member, m->members[i].address));
    }
    for (uint32_t i = 0; change_server_joiner_at(n, i, &id, &address); i++) {
        struct node_link_target *target = add_target(n, t, id, address);
        if (target) {
            target->is_urgent = true;
        }
    }
    for (uint32_t i = 0; raft_removed_peer_at(n->raft, i, &id, &address); i++) {
        (void)add_target(n, t, id, address_to_dial(n, id, address));
    }
    add_unlisted_member_targets(n, t);
}

/* Adds the targets of a node without a membership: the founders, and nodes that list us as a
 * member. */
static void add_founder_targets(const struct node *n, struct targets *t)
{
    for (uint32_t i = 0; i < n->config.founders_count; i++) {
        raft_id id = n->config.founders[i].id;
        (void)add_target(n, t, id, address_to_dial(n, id, n->config.founders[i].address));
    }
    for (uint32_t i = 0; i < n->known_peers.count && t->count < RAFT_MEMBERS_MAX; i++) {
        const struct peer_hello *hello = &n->known_peers.items[i].hello;
        if (known_hello_lists_us(n, hello)) {
            add_target(n, t, hello->id, hello->address);
        }
    }
}

/* Adds the members that have refused this node as removed by `recover`. Dialing them shows them
 * that its data still exists. */
static void add_recovered_member_targets(const struct node *n, struct targets *t)
{
    const struct raft_membership *m = raft_membership(n->raft);

    for (const struct raft_member *each = m->members; each < m->members + m->members_count;
         each++) {
        if (refusals_removed_by_recovery(n, each->id)) {
            (void)add_target(n, t, each->id, address_to_dial(n, each->id, each->address));
        }
    }
}

uint32_t node_list_link_targets(const struct node *n, struct node_link_target *out)
{
    struct targets t = {.items = out};

    /* a removed node keeps no links; until it knows of its removal, it has to answer the leader */
    if (node_is_removed(n)) {
        add_recovered_member_targets(n, &t);
    } else if (raft_membership(n->raft)->members_count > 0) {
        add_member_targets(n, &t);
    } else {
        add_founder_targets(n, &t);
    }
    return t.count;
}

/* Returns a hash that changes when the targets may have changed. It is cheaper than building the
 * list. */
static uint64_t targets_fingerprint(const struct node *n)
{
    uint64_t hash =
        hash64_mix(hello_fingerprint(n), node_is_removed(n) ? 1 + n->refusals.count : 0);

    return hash64_mix(hash64_mix(hash, n->known_peers.edit_count), n->addresses.edit_count);
}

static void drop_unwanted_links(struct node *n)
{
    struct node_link_target targets[NODE_TARGETS_MAX] = {0};
    uint32_t count = node_list_link_targets(n, targets);

    for (uint32_t i = 0; i < n->known_peers.count; i++) {
        struct node_peer *peer = &n->known_peers.items[i];
        const struct node_link_target *target = target_find(targets, count, peer->hello.id);
        peer->is_link_up =
            peer->is_link_up && target && strcmp(target->address, peer->link_address) == 0;
    }
}

bool targets_update(struct node *n)
{
    uint64_t hash = targets_fingerprint(n);

    if (hash == n->targets_fingerprint) {
        return false;
    }
    n->targets_fingerprint = hash;
    drop_unwanted_links(n);
    return true;
}

bool targets_include(const struct node *n, raft_id id, const char *address)
{
    struct node_link_target targets[NODE_TARGETS_MAX] = {0};
    const struct node_link_target *target =
        target_find(targets, node_list_link_targets(n, targets), id);

    return target && strcmp(target->address, address) == 0;
}
