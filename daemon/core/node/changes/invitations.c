/* An invitation reserves an id and an address. The first node that answers there accepts it: the
 * leader writes its store into the membership, and from then on all other stores are refused. */
#include <inttypes.h>
#include <stdio.h>

#include "core/node/internal.h"

/* Accepts an empty node, or a node with our cluster id, which has accepted the invitation before in
 * an entry that this log lacks. A removed store is never accepted. */
bool invitations_may_accept(const struct node *n, const struct peer_hello *hello)
{
    const struct raft_view view = core_view(n);

    if (membership_find_tombstone(raft_membership(n->raft), hello->id, &hello->store)) {
        return false;
    }
    return uuid_is_set(&hello->cluster) ? uuid_equal(&hello->cluster, &view.cluster) : hello->empty;
}

bool node_hello_is_join_query(const struct peer_hello *hello)
{
    return membership_is_invitation(&hello->store);
}

static int set_invitation_status(struct peer_refusal *refusal, int code, raft_id id,
                                 const char *what)
{
    (void)snprintf(refusal->why, PEER_WHY_SIZE, "the invitation of node %" PRIu32 " %s", id, what);
    return code;
}

int invitations_answer_query(const struct node *n, const struct peer_hello *hello,
                             struct peer_refusal *refusal)
{
    const struct raft_membership *m = raft_membership(n->raft);
    const struct raft_member *member = membership_find(m, hello->id);

    if (!node_hello_is_join_query(hello)) {
        return 0;
    }
    if (member) {
        return membership_is_invitation(&member->store_id)
                   ? set_invitation_status(refusal, -RD_ENOT_READY, hello->id, "is open")
                   : set_invitation_status(refusal, -RD_EALREADY_MEMBER, hello->id, "was taken up");
    }
    return membership_find_tombstone(m, hello->id, NULL)
               ? set_invitation_status(refusal, -RD_EREMOVED, hello->id,
                                       "was withdrawn, or the node was removed")
               : set_invitation_status(refusal, -RD_ENOT_FOUND, hello->id, "is not known here");
}

/* On the leader, binds an invitation to the node that answers at its address. If the core refuses
 * because another change is under way, a later turn tries again. */
void invitations_turn(struct node *n)
{
    const struct raft_membership *m = raft_membership(n->raft);

    for (uint32_t i = 0; i < m->members_count; i++) {
        const struct raft_member *member = &m->members[i];
        if (!membership_is_invitation(&member->store_id) || member->id == n->config.raft.id ||
            !address_works(n, member)) {
            continue;
        }
        const struct peer_hello *hello = node_peer_hello(n, member->id);
        if (invitations_may_accept(n, hello) && core_may_change_members(n)) {
            const struct raft_change c = {
                .kind = RAFT_CHANGE_ACCEPT_INVITE, .id = member->id, .store_id = hello->store};
            core_step(n, &(struct raft_event){.type = RAFT_EV_CHANGE, .change = &c});
            return; /* one change at a time */
        }
    }
}
