/* formation.h - the first start of a cluster: from the `member` lines, or by `raftctl
 * bootstrap`. */
#ifndef RAFTD_CORE_NODE_PEERS_FORMATION_H
#define RAFTD_CORE_NODE_PEERS_FORMATION_H

#include "core/node/types.h"

struct node;

struct formation {
    struct uuid new_cluster_id;               /* the id if this node founds a cluster */
    char founder_list[PEER_MEMBER_LIST_SIZE]; /* the `member` lines, in the form that hellos use */
    uint64_t bootstrap_token; /* the request of the client that waits for `bootstrap`; 0: none */
    mono_ms bootstrap_deadline;
};

/* Prepares the founding of a cluster. `fresh_cluster` is the random id that the cluster would
 * get. */
void formation_init(struct node *n, const struct uuid *fresh_cluster);
void formation_turn(struct node *n);
void bootstrap_turn(struct node *n);
bool bootstrap_cancel(struct node *n, uint64_t token);
mono_ms formation_deadline(const struct node *n);
/* Writes why this node is in no cluster, and what to do: a node refused it, it waits for a node, or
 * nothing is configured. Returns the host of a member that keeps dialing it, if that is the reason,
 * or else NULL. */
const char *formation_no_cluster_reason(const struct node *n, char *text, size_t size);

#endif
