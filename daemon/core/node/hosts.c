#include "core/node/internal.h"

struct peer_host node_member_host(const struct node *n, raft_id id)
{
    const struct node_peer *peer = known_find(n, id);

    if (id == n->config.raft.id) {
        return n->host;
    }
    return peer ? peer->host : (struct peer_host){0};
}

void hosts_take(struct node *n, raft_id id, struct peer_host host)
{
    struct node_peer *peer = known_find(n, id);

    if (peer && host.is_told) {
        peer->host = host;
    }
}

/* The application that runs here has to go on, even if only a drained member can run it. If none
 * runs here, an exec still counts, because a host that shuts down stops its exec before raftd. */
static uint8_t rank_of(const struct node *n, struct peer_host host)
{
    if (!n->host.has_exec) {
        return (uint8_t)(2 * host.is_drained + !host.has_exec);
    }
    if (host.has_exec) {
        return host.is_drained ? 2 : 0;
    }
    return host.is_told ? 3 + host.is_drained : 1; /* an earlier release may have an exec */
}

void hosts_tell_ranks(struct node *n)
{
    const struct raft_membership *m = raft_membership(n->raft);

    for (uint32_t i = 0; i < m->members_count; i++) {
        const raft_id id = m->members[i].id;

        raft_set_rank(n->raft, id, rank_of(n, node_member_host(n, id)));
    }
}
