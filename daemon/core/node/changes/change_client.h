/* change_client.h - clients' changes of the membership and of the leader, on the node that the
 * client talks to. The leader's part is in change_server.h. */
#ifndef RAFTD_CORE_NODE_CHANGES_CHANGE_CLIENT_H
#define RAFTD_CORE_NODE_CHANGES_CHANGE_CLIENT_H

#include "core/node/changes/leaving.h"

struct node;

struct node_change_slot { /* one client's change, sent to the leader until it is done */
    uint64_t token;
    mono_ms deadline;
    struct peer_change change; /* as it is sent to the leader */
    /* in the second half of a replacement, the server that was added; otherwise 0 */
    raft_id replaced_by;
    raft_id asked_leader; /* the leader that was asked last; 0: none, or it refused */
    raft_term asked_term;
    bool was_sent_to_leader;     /* a leader was asked, so the change may have begun */
    bool begun;                  /* a leader reported that it has begun */
    bool was_sent_to_old_leader; /* an earlier leader was asked, too, and sent no final answer */
    bool was_program_killed;     /* a leader reported that a program did not stop in time */
    /* when to ask again; once the leader has answered DONE, when to answer at the latest */
    mono_ms retry_at;
    raft_id old_leader; /* TRANSFER: the leader that was asked first; its leadership ends */
    /* TRANSFER: once another node leads, wait for the old leader's answer until this time;
     * otherwise 0 */
    mono_ms old_leader_deadline;
    struct peer_change_reply last_reply; /* the leader's last progress report, or its DONE */
    struct drain_renewal drain_renewal;
};

struct change_client {
    struct node_change_slot *slots;
    uint32_t count, capacity;
    uint64_t seq; /* of the last change */
};

void change_client_turn(struct node *n);
void change_client_on_reply(struct node *n, raft_id from, const struct peer_change_reply *reply);
void change_client_on_lease_reply(struct node *n, const struct peer_leases *reply);
void change_client_on_link_lost(struct node *n, raft_id peer);
bool change_client_cancel(struct node *n, uint64_t token);
void change_client_free(struct node *n);
mono_ms change_client_deadline(const struct node *n);

#endif
