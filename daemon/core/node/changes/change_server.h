/* change_server.h - changes of the membership and of the leader, on the leader that was asked for
 * them. The asking node's part is in change_client.h. */
#ifndef RAFTD_CORE_NODE_CHANGES_CHANGE_SERVER_H
#define RAFTD_CORE_NODE_CHANGES_CHANGE_SERVER_H

#include "core/node/changes/task.h"
#include "core/node/leadership/handover.h"

struct node;

struct change_server {
    struct change_task *items;
    uint32_t count, capacity;
};

void change_server_on_request(struct node *n, raft_id from, const struct peer_change *change);
void change_server_turn(struct node *n);
/* Appends the trial entry that a change of the voters waits for, and returns its index. Call it
 * after the core has answered with `needs_trial_entry`. */
raft_index change_server_append_trial(struct node *n);
/* Refuses the pending additions of a peer to which a connection has failed. */
void change_server_unreachable(struct node *n, raft_id peer, int code, const char *why,
                               struct peer_dial_failure signs);
void change_server_handed_over(struct node *n, const struct handover_end *end);
/* Enumerates the servers that are dialed because they are to be added: sets `id` and `address` for
 * the one at position `number`, counted from 0. Returns false if there are no more. */
bool change_server_joiner_at(const struct node *n, uint32_t number, raft_id *id,
                             const char **address);
void change_server_free(struct node *n);
mono_ms change_server_deadline(const struct node *n);

#endif
