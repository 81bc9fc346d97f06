/* snapshot_receive.h - the snapshot that this node receives from the leader. */
#ifndef RAFTD_CORE_NODE_LOG_SNAPSHOT_RECEIVE_H
#define RAFTD_CORE_NODE_LOG_SNAPSHOT_RECEIVE_H

#include "core/node/log/snapshot_send.h"
#include "core/node/node.h"

struct snapshot_receive {
    enum {
        NODE_INCOMING_NONE,
        NODE_INCOMING_RECEIVING,
        NODE_INCOMING_WHOLE,   /* all pieces are here, and their checksums are correct */
        NODE_INCOMING_WRITING, /* checkpoint.c has passed its rows on to the disk */
        NODE_INCOMING_LOADING, /* they are on disk, and snapshot_load.c reads them */
    } phase;
    struct raft_msg last_piece_msg; /* the last piece, without its data */
    struct state_position position;
    uint64_t received_bytes;                             /* bytes without a gap */
    struct snapshot_piece early_pieces[NODE_PIECES_MAX]; /* pieces after a missing one */
    uint32_t early_count;
    /* has the rows so far; NULL if the old state is too large to keep a second one */
    struct state *state;
    struct digest_audit *row_checker; /* checks the rows if `state` is NULL */
    struct state_rows rows;           /* the rows that checkpoint.c has not taken yet */
    struct buf history;               /* the sender's history of key changes */
    /* reads `history` into `state`; NULL while that is not under way */
    struct saved_restore_job *history_restore;
    bool has_staged_parts; /* checkpoint.c has taken some rows, to be staged */
    /* `last_piece_msg` is not answered yet, so that the sender waits until the disk has caught
     * up */
    bool answer_pending;
};

/* Handles a snapshot piece from the leader. */
void snapshot_receive_on_piece(struct node *n, const struct raft_msg *m);
void snapshot_receive_turn(struct node *n);
/* Returns true if the snapshot is complete, and waits to be written. */
bool snapshot_receive_is_complete(const struct node *n);
/* Returns true if enough received rows wait to be staged on disk as a part. */
bool snapshot_receive_should_stage(const struct node *n);
/* Returns true while the snapshot is being written or loaded. Nothing may be applied meanwhile. */
bool snapshot_receive_is_installing(const struct node *n);
/* Moves the waiting rows into an empty checkpoint: a part, or the rest of a whole snapshot. */
void snapshot_receive_fill_checkpoint(struct node *n, struct node_checkpoint *checkpoint);
/* Reports that the checkpoint with the last rows of the snapshot is durable. */
void snapshot_receive_written(struct node *n);
/* Replaces the node's state if the snapshot is durable and in memory. Returns the snapshot's index,
 * or 0 if it is not ready. */
raft_index snapshot_receive_install(struct node *n);
/* Rejects and drops the snapshot, because a checkpoint with its rows did not fit on the disk. */
void snapshot_receive_write_failed(struct node *n);
mono_ms snapshot_receive_deadline(const struct node *n);
/* Abandons the snapshot because the process is stopping, and no more pieces come. */
void snapshot_receive_stop(struct node *n);
void snapshot_receive_free(struct node *n);

#endif
