/* snapshot_send.h - snapshots that this leader sends to members whose next entries are no longer in
 * the log. snapshot_send.c explains how. */
#ifndef RAFTD_CORE_NODE_LOG_SNAPSHOT_SEND_H
#define RAFTD_CORE_NODE_LOG_SNAPSHOT_SEND_H

#include "core/node/node.h"

enum { NODE_PIECES_MAX = 8 }; /* the most unacknowledged pieces of one snapshot */

struct snapshot_piece {
    uint64_t offset;
    bool is_last;
    uint64_t seq;      /* on the sender: seq of the last message with this piece */
    struct blob *data; /* one reference */
};

struct outgoing_snapshot { /* the snapshot for one member */
    raft_id to;
    bool is_in_progress;
    bool all_sent;
    void *reader;       /* opened at the source; NULL: all rows were read */
    struct buf history; /* the history of key changes, which is sent after the rows */
    size_t history_sent;
    struct state_position position;
    struct blob
        *header_piece; /* the first piece. Sent again, it asks the receiver how much it has */
    uint64_t sent_bytes, acked_bytes; /* bytes */
    uint64_t seq;                     /* of the last message */
    uint64_t first_seq; /* of the first message: lower ones belong to an earlier attempt */
    uint64_t acked_seq; /* of the last message when `acked_bytes` last grew */
    struct snapshot_piece unacked_pieces[NODE_PIECES_MAX]; /* sent and not acknowledged */
    uint32_t unacked_count;
    mono_ms started_at, progressed_at; /* start, and last progress */
    /* since when messages may be lost, so that sending waits for an answer; 0 once the receiver has
     * answered */
    mono_ms link_lost_at;
    mono_ms probe_timer_start; /* time of the last answer or probe */
    mono_ms probe_timeout_ms;  /* without an answer for this time, ask again */
    mono_ms retry_at;          /* not begun: no attempt before this time */
    uint32_t failures;         /* each one doubles the time until the next attempt */
    /* the receiver's process was sent a snapshot, and has not installed or refused it */
    bool is_receiving;
    uint32_t receiver_crashes; /* how many of the receiver's processes have died in that state */
};

struct snapshot_send {
    struct snapshot_source source;
    struct outgoing_snapshot *items;
    uint32_t count, capacity;
};

void snapshot_send_turn(struct node *n);
void snapshot_send_on_reply(struct node *n, const struct raft_msg *m);
void snapshot_send_on_link_lost(struct node *n, raft_id peer);
/* Ends the transfer to a member that has restarted, and backs off if it keeps dying. `last` is the
 * last hello of its previous process. */
void snapshot_send_on_peer_restart(struct node *n, const struct peer_hello *last);
/* Returns the index after which the receivers of snapshots need the log's entries, or UINT64_MAX if
 * no snapshot is being sent. */
raft_index snapshot_send_oldest_index(const struct node *n);
mono_ms snapshot_send_deadline(const struct node *n);
void snapshot_send_stop(struct node *n); /* Ends all snapshot transfers. */
/* Frees the list of transfers. Call snapshot_send_stop() first. */
void snapshot_send_free(struct node *n);

#endif
