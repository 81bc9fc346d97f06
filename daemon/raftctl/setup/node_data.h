/* node_data.h - inspects, empties and initializes the data directory for `init` and `join`.
 * Threads: one. Errors: 0, or a negative code and the error. */
#ifndef RAFTD_RAFTCTL_SETUP_NODE_DATA_H
#define RAFTD_RAFTCTL_SETUP_NODE_DATA_H

#include <stdint.h>

#include "client/ctl.h"
#include "client/error.h"

enum node_data_kind {
    DATA_NONE,
    DATA_UNUSED,     /* a store that was never in a cluster, or was reset */
    DATA_HALF_MADE,  /* node_data_create_cluster() or `restore` was interrupted */
    DATA_FOUNDED,    /* made by node_data_create_cluster(), and raftd has not used it */
    DATA_MEMBER,     /* any other store with entries or votes */
    DATA_REMOVED,    /* of a node that was removed from its cluster */
    DATA_UNANSWERED, /* a raftd uses the directory, and does not answer */
};

struct node_data {
    enum node_data_kind kind;
    bool raftd_runs;       /* a raftd uses the directory */
    bool raftd_is_idle;    /* that raftd only waits to be added */
    uint32_t id;           /* 0: unknown */
    uint32_t other_voters; /* of its cluster */
};

/* Determines what the data directory contains, without changing it. If a raftd uses the directory,
 * that raftd is asked through ctl's socket. */
int node_data_inspect(const struct ctl *ctl, const char *data_dir, struct node_data *out,
                      struct ctl_error *e);

/* Empties the data directory. Fails if its kind of contents has changed since `seen` was
 * determined. */
int node_data_discard(const char *data_dir, const struct node_data *seen, struct ctl_error *e);

/* Creates the store of a new cluster with this node as its only voter, in an empty directory. */
int node_data_create_cluster(const char *data_dir, uint32_t id, const char *address,
                             struct ctl_error *e);

#endif
