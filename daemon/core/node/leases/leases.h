/* leases.h - the leader's side of key leases: it measures their time, renews them, and proposes the
 * revocation of those that expire. docs/design/leases.md says why none ends early. */
#ifndef RAFTD_CORE_NODE_LEASES_LEASES_H
#define RAFTD_CORE_NODE_LEASES_LEASES_H

#include "core/node/types.h"
#include "core/raft/raft.h"
#include "core/state/timers.h"

struct node;

struct lease_ask { /* a member's message, until this node has proved that it still leads */
    raft_id from;
    struct peer_leases *items;
    mono_ms arrived;
    uint64_t round;   /* token of the question to the core */
    raft_index index; /* answer when this entry is applied; 0: there is no proof yet */
};

/* Times are on the clock of the leases, which stands still while the process is paused. */
struct leases {
    raft_term term;    /* in which this node leads; 0: it does not */
    mono_ms paused_ms; /* the clock of the leases is so far behind the node's */
    bool counts;       /* the first entry of the term was applied, */
    mono_ms since;     /* at this time, */
    mono_ms watched;   /* and at this one on the clock of the stopwatches */
    uint64_t unseen;   /* leases from this id on may have no timer yet; 0: all have one */
    struct timers timers;
    uint32_t revoking;      /* revocations that this leader has proposed and not applied yet */
    mono_ms retry_at;       /* a revocation was refused: no other one before this time */
    struct lease_ask *asks; /* in order of arrival */
    uint32_t asks_count, asks_capacity;
    uint64_t round;
    raft_index logged;  /* the last entry with renewals or readings. The next one waits for it */
    bool has_to_log;    /* an answer waits for an entry that can be proposed now */
    mono_ms read_at;    /* all stopwatches were logged last at this time, */
    raft_index read_to; /* up to this entry; 0: a member gets a later snapshot */
    uint64_t unread;    /* the next readings begin with this id */
};

void leases_begin(struct node *n, mono_ms gap); /* a turn begins, so long after the last one */
void leases_on_ask(struct node *n, raft_id from, const struct peer_leases *items);
void leases_on_index(struct node *n, const struct raft_read *read);
void leases_applied(struct node *n); /* after each command */
void leases_turn(struct node *n);    /* asks for proofs, and proposes renewals and revocations */
void leases_serve(struct node *n);   /* answers the members */
mono_ms leases_deadline(const struct node *n);
void leases_free(struct node *n);

#endif
