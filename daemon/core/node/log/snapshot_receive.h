/* snapshot_receive.h - the snapshot that this node receives from the leader. */
#ifndef RAFTD_CORE_NODE_LOG_SNAPSHOT_RECEIVE_H
#define RAFTD_CORE_NODE_LOG_SNAPSHOT_RECEIVE_H

#include "core/node/log/snapshot_send.h"
#include "core/node/node.h"

struct snapshot_receive {
    enum {
        NODE_INCOMING_NONE,
        NODE_INCOMING_RECEIVING,
        NODE_INCOMING_WHOLE,   /* all pieces are here, and their sums are correct */
        NODE_INCOMING_WRITING, /* checkpoint.c has passed its rows on to the disk */
        NODE_INCOMING_LOADING, /* they are on disk, and snapshot_load.c reads them */
    } phase;
    struct raft_msg last; /* the last piece, without its data */
    struct node_mark mark;
    uint64_t received;                       /* bytes without a gap */
    struct node_piece held[NODE_PIECES_MAX]; /* pieces after a missing one */
    uint32_t held_count;
    struct state *state;    /* has the rows so far, or is NULL because the old state is large */
    struct audit *audit;    /* in that case, checks the rows */
    struct state_rows rows; /* those that checkpoint.c has not taken yet */
    struct buf history;     /* of the sender */
    struct saved_taking *taking; /* reads `history` into `state`; NULL: not now */
    bool has_parts;              /* checkpoint.c has taken some rows, to be staged */
    bool owes_answer;            /* for `last`: the sender waits until the disk has caught up */
};

void snapshot_receive_take(struct node *n, const struct raft_msg *m); /* a piece from the leader */
void snapshot_receive_turn(struct node *n);
bool snapshot_receive_is_whole(const struct node *n); /* it waits to be written */
bool snapshot_receive_has_part(const struct node *n); /* enough rows wait to be staged */
/* it is being written or loaded: nothing may be applied meanwhile */
bool snapshot_receive_is_written(const struct node *n);
/* Moves the waiting rows into an empty checkpoint: a part, or the rest of a whole snapshot. */
void snapshot_receive_checkpoint(struct node *n, struct node_checkpoint *checkpoint);
void snapshot_receive_written(struct node *n); /* the checkpoint with that rest is durable */
/* Replaces the node's state, if the snapshot is durable and in memory. Returns its index, or 0. */
raft_index snapshot_receive_install(struct node *n);
void snapshot_receive_failed(struct node *n); /* a checkpoint with its rows did not fit */
mono_ms snapshot_receive_deadline(const struct node *n);
void snapshot_receive_stop(struct node *n); /* the process stops, and no more pieces come */
void snapshot_receive_free(struct node *n);

#endif
