/* snapshot_load.h - replaces the state in memory by a snapshot that is on disk already, in short
 * steps, and without having both in memory. */
#ifndef RAFTD_CORE_NODE_LOG_SNAPSHOT_LOAD_H
#define RAFTD_CORE_NODE_LOG_SNAPSHOT_LOAD_H

#include "core/node/node.h"

struct snapshot_load {
    const struct state_position *position; /* identifies the rows to load; NULL if there are none */
    void *reader;                          /* opened at the node's source; NULL if not open */
    struct state *state;                   /* the rows that were read so far */
    bool is_complete;
    /* time of the next step; UINT64_MAX while it waits for the disk, whose answer causes a turn */
    mono_ms next_step_at;
    struct state *state_being_freed; /* a state that is being freed */
};

/* Starts to load the stored snapshot. Borrows `position` until the end. */
void snapshot_load_begin(struct node *n, const struct state_position *position);
void snapshot_load_turn(struct node *n);
/* Returns the loaded state, which the caller then owns, and ends the load. Returns NULL if the
 * state is not complete yet. */
struct state *snapshot_load_take_state(struct node *n);
/* Frees a state, over the next turns if it is large. NULL is allowed. */
void snapshot_load_discard_state(struct node *n, struct state *state);
mono_ms snapshot_load_deadline(const struct node *n);
/* Abandons the load for good, because the source is about to be freed. */
void snapshot_load_close(struct node *n);
void snapshot_load_free(struct node *n);

#endif
