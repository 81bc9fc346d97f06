/* writes.h - clients' writes. The node that a client talks to proposes or forwards the write
 * until it is answered. It is applied once. */
#ifndef RAFTD_CORE_NODE_REQUESTS_WRITES_H
#define RAFTD_CORE_NODE_REQUESTS_WRITES_H

#include "core/node/types.h"
#include "core/raft/raft.h"
#include "core/state/command.h"

struct node;

struct node_write_slot { /* a client's write, until it is answered or cancelled */
    bool open;
    uint64_t token;
    uint64_t seq;
    struct blob *txn;
    struct state_answer *op_results; /* NULL: the client wants only the result */
    uint32_t deleted_keys;           /* keys deleted by the earlier parts of the request */
    bool
        revokes_lease; /* it revokes a lease through node_transact(), so it goes before other writes */
    mono_ms began, deadline;
    raft_id sent_to; /* the leader that got it last; 0: none yet, or it refused */
    raft_term sent_term;
    bool is_forwarded; /* counted in forwarded_bytes */
    mono_ms resend_at; /* when to send it again */
    uint32_t
        unresolved_attempts; /* attempts without a known result; with 0 it was certainly not applied */
};

struct writes {
    struct node_write_slot *slots; /* a ring; the index is seq % STATE_WINDOW_MAX */
    uint64_t next_seq;             /* of the next write */
    uint64_t oldest_open_seq;      /* lowest seq of an open write, or next_seq */
    uint32_t open_count;
    uint32_t open_revocations; /* open writes with `revokes_lease` */
    bool has_new_txn;          /* node_transact() left a write for writes_turn() */
    uint64_t open_bytes;
    uint64_t forwarded_bytes;  /* bytes of the writes on their way to the leader */
    bool is_forwarding_paused; /* further writes wait until some forwarded ones are answered */
    mono_ms next_wakeup_at;    /* no write needs a turn before this time; UINT64_MAX: none does */
    struct {                   /* the leader to which the open writes were last sent */
        raft_id leader;
        raft_term term;
        raft_index session; /* of this node at that time; 0: it was not a member */
    } last_destination;
    raft_index
        own_session; /* this node's session when it last sent a write to a leader; 0: never */
};

void writes_init(struct node *n);
void writes_free(struct node *n);
void writes_turn(struct node *n);
/* Returns this node's open write that the entry at `index`, with request id `id`, contains, or
 * NULL. */
struct node_write_slot *writes_find(struct node *n, raft_index index, const struct request_id *id);
/* Answers a write that was applied, or submits its next part. `quota` is the quota of its entry, or
 * 0 if unknown. */
void writes_complete(struct node *n, struct node_write_slot *w, const struct state_result *result,
                     uint64_t quota);
void writes_on_reply(struct node *n, raft_id from, const struct peer_forward_reply *reply);
void writes_on_link_lost(struct node *n, raft_id peer);
/* Schedules a retry of the open writes, because a link is up and the leader may be reachable
 * now. */
void writes_link_up(struct node *n);
bool writes_cancel(struct node *n, uint64_t token);
/* Completes the open writes that are included in a snapshot, which has replaced the state as of
 * `index`. */
void writes_on_snapshot_installed(struct node *n, raft_index index);
/* Refuses open writes because this node was removed. If `applied`, its state includes the removal,
 * so no open write was or will be applied. Otherwise that is certain only for writes that no leader
 * got. */
void writes_on_node_removed(struct node *n, bool applied);
mono_ms writes_deadline(const struct node *n);

#endif
