/* refusals.h - which nodes refused this one, and why. Shown to the operator of a node without a
 * cluster or a leader. */
#ifndef RAFTD_CORE_NODE_PEERS_REFUSALS_H
#define RAFTD_CORE_NODE_PEERS_REFUSALS_H

#include "core/node/types.h"

struct node;

enum { NODE_REFUSALS_MAX = RAFT_MEMBERS_MAX + RAFT_VOTERS_MAX };

struct node_refusal {
    raft_id peer;
    int code;
    bool lacks_data; /* as in struct peer_refusal */
    bool is_lost;    /* the same, and the peer has proved it */
    char why[PEER_WHY_SIZE];
};

struct failed_dial { /* the last attempt to connect to a node, if no hello has come since */
    raft_id peer;
    bool was_refused; /* the node runs, but one side has refused the hello of the other */
    bool is_mute;     /* its host has accepted the connection, but no hello came */
    char why[PEER_WHY_SIZE];
};

struct conflict { /* with a node of another cluster */
    raft_id peer;
    mono_ms until;
};

struct calls_of_strangers { /* the dials of a cluster that this node is not in */
    char host[48];          /* of the last one */
    mono_ms first, last;    /* of those that have followed each other */
    mono_ms until;
};

struct refusals {
    struct node_refusal *items; /* NODE_REFUSALS_MAX, oldest first; NULL before the first refusal */
    uint32_t count;
    raft_index removed_at; /* a member proved that this entry removed this node; 0: none did */
    mono_ms first_proof, last_proof; /* of the proofs that have followed each other */
    /* it dials this node as a member of an earlier cluster, or `recover` has split it from ours */
    struct conflict survivor;
    struct conflict estranged; /* a member at whose address another cluster answers */
    struct calls_of_strangers calls;
    struct failed_dial *dials;
    uint32_t dials_count, dials_capacity;
};

void refusals_add(struct node *n, raft_id peer, const struct peer_refusal *refusal);
/* Remembers why a connection to a member has failed. `why` is copied. */
void refusals_note_failed_dial(struct node *n, raft_id peer, int code, const char *why,
                               bool is_mute);
/* Returns NULL if no attempt has failed since the last hello of that member. Borrowed. */
const struct failed_dial *refusals_failed_dial(const struct node *n, raft_id peer);
/* Returns since when such refusals have proved that this node was removed; 0: this one does not. */
mono_ms refusals_note_proof(struct node *n, const struct peer_refusal *refusal);
bool refusals_is_lost_to(const struct node *n, raft_id peer); /* by its last refusal */
/* If the refusal proves that this node was removed, and no leader says otherwise: remember that,
 * and return true. */
bool refusals_take_removal(struct node *n, raft_id peer, const struct peer_refusal *refusal);
void refusals_forget(struct node *n, raft_id peer);              /* it accepts this node again */
const char *refusals_advice(const struct node *n, raft_id peer); /* follows that text; or "" */
const char *refusals_why(const struct node *n, raft_id peer);    /* NULL: it does not refuse us */
/* A node that is no founder, and lists this node with another data directory; 0: none does. */
raft_id refusals_witness(const struct node *n);
/* Writes the oldest refusal as a clause after `before`. False: there is none, and `text` is
 * unchanged. */
bool refusals_reason(const struct node *n, const char *before, char *text, size_t size);
/* A dial has shown the conflict. It ends when the dials do. */
void refusals_note_conflict(const struct node *n, struct conflict *c, raft_id peer);
/* The host from which a member of another cluster has just dialled; NULL: none has. */
const char *refusals_caller(const struct node *n, mono_ms now);
raft_id refusals_survivor(const struct node *n, mono_ms now); /* 0: none */
/* False: there is no contact with another cluster. */
bool refusals_append_conflict(const struct node *n, mono_ms now, char *text, size_t size);
void refusals_free(struct node *n);

#endif
