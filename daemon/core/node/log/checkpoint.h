/* checkpoint.h - changed rows of the state on their way to disk. They are collected here until the
 * caller takes them with node_checkpoint_take(). */
#ifndef RAFTD_CORE_NODE_LOG_CHECKPOINT_H
#define RAFTD_CORE_NODE_LOG_CHECKPOINT_H

#include "core/node/node.h"

struct checkpoint {
    struct state_rows
        changed_rows; /* changed since the checkpoint under way, or since the last one */
    struct node_checkpoint current; /* the checkpoint under way */
    bool under_way;
    bool has_staged_rows;         /* the disk may have staged rows */
    uint64_t compact_above_bytes; /* above this size, older versions of a row are dropped */
    raft_index index;             /* the rows on disk are as of this entry; 0: there are none */
};

/* Returns the buffer to which changed rows are added, or NULL if this node does not store rows. */
struct state_rows *checkpoint_changed_rows(struct node *n);
void checkpoint_turn(struct node *n);
void checkpoint_free(struct node *n);

#endif
