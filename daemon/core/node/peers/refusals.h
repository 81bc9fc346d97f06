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
    bool own_data_is_missing; /* as in struct peer_refusal */
    bool removed_by_recovery; /* as in struct peer_refusal, and the peer has proved it */
    char why[PEER_WHY_SIZE];
};

struct failed_dial { /* the last attempt to connect to a node, if no hello has come since */
    raft_id peer;
    bool was_refused;         /* the node runs, but one side has refused the hello of the other */
    bool accepted_but_silent; /* its host has accepted the connection, but no hello came */
    char why[PEER_WHY_SIZE];
};

struct cluster_conflict { /* contact with a node of another cluster */
    raft_id peer;
    mono_ms expires_at;
};

struct foreign_dials {                   /* the dials of a cluster that this node is not in */
    char host[48];                       /* the host of the last dial */
    mono_ms first_dial_at, last_dial_at; /* times of the first and last of the consecutive dials */
    mono_ms expires_at;
};

struct refusals {
    struct node_refusal *items; /* NODE_REFUSALS_MAX, oldest first; NULL before the first refusal */
    uint32_t count;
    raft_index removal_index; /* a member proved that this entry removed this node; 0: none did */
    /* times of the first and last of the consecutive proofs of removal */
    mono_ms first_removal_proof_at, last_removal_proof_at;
    /* a node that dials this one as a member of an earlier cluster, or that `recover` has split
     * from ours */
    struct cluster_conflict second_cluster_node;
    struct cluster_conflict
        member_in_other_cluster; /* a member at whose address another cluster answers */
    struct foreign_dials foreign_dials;
    struct failed_dial *failed_dials;
    uint32_t dials_count, dials_capacity;
};

void refusals_add(struct node *n, raft_id peer, const struct peer_refusal *refusal);
/* Remembers why a connection to a member has failed. `why` is copied. */
void refusals_record_failed_dial(struct node *n, raft_id peer, int code, const char *why,
                                 bool is_mute);
/* Returns the last failed dial to the member (borrowed), or NULL if none has failed since its last
 * hello. */
const struct failed_dial *refusals_failed_dial(const struct node *n, raft_id peer);
/* Records a refusal that proves this node's removal, and returns the time of the first of the
 * consecutive proofs. Returns 0 if this refusal proves nothing. */
mono_ms refusals_record_removal_proof(struct node *n, const struct peer_refusal *refusal);
/* Returns true if the peer's last refusal says that `recover` has removed this node. */
bool refusals_removed_by_recovery(const struct node *n, raft_id peer);
/* Records this node's removal and returns true, if the refusal proves it and no leader says
 * otherwise. */
bool refusals_accept_removal(struct node *n, raft_id peer, const struct peer_refusal *refusal);
/* Forgets the peer's refusal and failed dial, because it accepts this node again. */
void refusals_forget(struct node *n, raft_id peer);
/* Returns advice to append to the text from refusals_why(), or "". */
const char *refusals_advice(const struct node *n, raft_id peer);
/* Returns the text of the peer's refusal, or NULL if it does not refuse this node. */
const char *refusals_why(const struct node *n, raft_id peer);
/* Returns a node that is not a founder and lists this node with another data directory, or 0. Such
 * a node proves that a cluster existed before. */
raft_id refusals_old_cluster_node(const struct node *n);
/* Writes `before` and the oldest refusal into `text`. Returns false, and leaves `text` unchanged,
 * if there is none. */
bool refusals_reason(const struct node *n, const char *before, char *text, size_t size);
/* Records that a dial has shown `peer` to be in another cluster. The conflict expires when the
 * dials stop. */
void refusals_record_conflict(const struct node *n, struct cluster_conflict *c, raft_id peer);
/* Returns the host from which a member of another cluster has just dialed, or NULL. */
const char *refusals_foreign_dialer_host(const struct node *n, mono_ms now);
/* Returns the node of a second cluster with which this node has recently had contact, or 0. */
raft_id refusals_second_cluster_node(const struct node *n, mono_ms now);
/* Appends a warning about two clusters to `text`. Returns false if there is no contact with another
 * cluster. */
bool refusals_warn_two_clusters(const struct node *n, mono_ms now, char *text, size_t size);
void refusals_free(struct node *n);

#endif
