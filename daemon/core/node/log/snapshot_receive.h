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
    } phase;
    struct raft_msg last; /* the last piece, without its data */
    struct node_mark mark;
    uint64_t received;                       /* bytes without a gap */
    struct node_piece held[NODE_PIECES_MAX]; /* pieces after a missing one */
    uint32_t held_count;
    struct state *state;
    struct state_rows rows;
    struct buf history; /* of the sender */
};

void snapshot_receive_take(struct node *n, const struct raft_msg *m); /* a piece from the leader */
void snapshot_receive_turn(struct node *n);
bool snapshot_receive_is_whole(const struct node *n); /* it waits to be written */
/* it is being written: nothing may be applied meanwhile */
bool snapshot_receive_is_written(const struct node *n);
void snapshot_receive_checkpoint(struct node *n, struct node_checkpoint *checkpoint);
void snapshot_receive_written(struct node *n);
void snapshot_receive_failed(struct node *n);
void snapshot_receive_free(struct node *n);

#endif
