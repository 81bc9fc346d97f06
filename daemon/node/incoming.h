/* incoming.h - the snapshot that this node receives from the leader. */
#ifndef RAFTD_NODE_INCOMING_H
#define RAFTD_NODE_INCOMING_H

#include "node/node.h"
#include "node/outgoing.h"

struct incoming {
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

void incoming_take(struct node *n, const struct raft_msg *m); /* a piece from the leader */
void incoming_turn(struct node *n);
bool incoming_is_whole(const struct node *n); /* it waits to be written */
/* it is being written: nothing may be applied meanwhile */
bool incoming_is_written(const struct node *n);
void incoming_checkpoint(struct node *n, struct node_checkpoint *checkpoint);
void incoming_written(struct node *n);
void incoming_failed(struct node *n);
void incoming_free(struct node *n);

#endif
