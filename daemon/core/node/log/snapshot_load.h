/* snapshot_load.h - replaces the state in memory by a snapshot that is on disk already, in short steps,
 * and without having both in memory. */
#ifndef RAFTD_CORE_NODE_LOG_SNAPSHOT_LOAD_H
#define RAFTD_CORE_NODE_LOG_SNAPSHOT_LOAD_H

#include "core/node/node.h"

struct snapshot_load {
    const struct node_mark *mark; /* of the rows to load; NULL: there are none */
    void *reader;                 /* of the node's source; NULL: not open */
    struct state *state;          /* the rows that were read so far */
    bool is_complete;
    mono_ms due;            /* of the next step; UINT64_MAX: the disk's answer brings a turn */
    struct state *unneeded; /* a state that is being freed */
};

void snapshot_load_begin(struct node *n,
                         const struct node_mark *mark); /* borrows it until the end */
void snapshot_load_turn(struct node *n);
/* Returns the new state and ends the work, or NULL if that state is not complete. */
struct state *snapshot_load_take(struct node *n);
/* Frees a state, over the next turns if it is large. NULL is allowed. */
void snapshot_load_discard(struct node *n, struct state *state);
mono_ms snapshot_load_deadline(const struct node *n);
void snapshot_load_close(struct node *n); /* for good: the source is about to be freed */
void snapshot_load_free(struct node *n);

#endif
