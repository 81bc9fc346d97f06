/* keepalives.h - clients' keepalives, and their queries for the remaining time of key leases.
 *
 * The node that a client talks to sends all requests of a turn to the leader together, even if it
 * leads itself. It asks again until the answer comes, because a repeated keepalive does no harm.
 * While the node is behind (lag.h), the requests wait as they do without a leader. */
#ifndef RAFTD_CORE_NODE_LEASES_KEEPALIVES_H
#define RAFTD_CORE_NODE_LEASES_KEEPALIVES_H

#include "core/node/types.h"
#include "core/state/timers.h"

struct node;

struct lease_request {
    uint64_t token, seq;
    mono_ms deadline;
    mono_ms next_send_at;
    struct peer_leases *items; /* NULL: the request has ended */
};

struct keepalives {
    struct lease_request *open_requests; /* by ascending seq */
    uint32_t count, capacity;
    uint64_t seq;
    mono_ms next_wakeup_at; /* no request needs a turn before this time */
    raft_id leader;         /* the reachable leader as of the last turn, and its term */
    raft_term term;
    /* when each lease expires after its last known renewal, for node_lease_lasts_until() */
    struct timers known_expiries;
    struct timers renewed_elsewhere; /* the same, only for renewals through other members */
};

void keepalives_turn(struct node *n);
void keepalives_on_reply(struct node *n, const struct peer_leases *reply);
/* Forgets the renewal times of the leases that the last applied command has changed. */
void keepalives_on_entry_applied(struct node *n);
void keepalives_on_link_lost(struct node *n, raft_id peer);
bool keepalives_cancel(struct node *n, uint64_t token);
mono_ms keepalives_deadline(const struct node *n);
void keepalives_free(struct node *n);

#endif
