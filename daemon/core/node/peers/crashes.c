#include "core/node/peers/crashes.h"

#include "core/node/internal.h"

void crashes_on_peer_restart(const struct node *n, struct node_peer *peer,
                             const struct peer_hello *hello)
{
    if (!peer->hello.is_stopping && uuid_equal(&peer->hello.store, &hello->store) &&
        hello->incarnation > peer->hello.incarnation) {
        peer->crashed_at[1] = peer->crashed_at[0];
        peer->crashed_at[0] = n->now;
    }
}

bool node_peer_keeps_crashing(const struct node *n, raft_id id)
{
    const struct node_peer *peer = known_find_peer(n, id);

    return peer && peer->crashed_at[1] && n->now < peer->crashed_at[1] + PEER_DROPS_MS;
}
