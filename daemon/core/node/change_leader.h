/* change_leader.h - changes of the membership and of the leader, on the leader that was asked for
 * them. The asking node's part is in change_client.h. */
#ifndef RAFTD_CORE_NODE_CHANGE_LEADER_H
#define RAFTD_CORE_NODE_CHANGE_LEADER_H

#include "core/node/handover.h"

struct node;

enum node_task_state {
    NODE_TASK_NEW,
    NODE_TASK_DIALLING, /* a server that is to be added */
    NODE_TASK_BEGUN,    /* the entry is appended, or the hand-over has begun */
    NODE_TASK_OVER,     /* `told` is the final answer */
};

struct node_task {
    raft_id origin; /* the node that asks */
    struct peer_change change;
    enum node_task_state state;
    raft_index trial;   /* see raft_change */
    raft_term leads_in; /* the term in which this node was asked */
    mono_ms asked_at;
    mono_ms alive_until; /* the origin asks again before this time; if not, the task stops */
    mono_ms retry_at;    /* when to look at it again; UINT64_MAX: when its hand-over ends */
    mono_ms dial_since;
    /* the member to change is the leader: it hands over, and its successor makes the change */
    bool hands_over;
    struct peer_change_reply told; /* the last answer */
    mono_ms told_at;
};

struct change_leader {
    struct node_task *items;
    uint32_t count, capacity;
};

void change_leader_on_ask(struct node *n, raft_id from, const struct peer_change *change);
void change_leader_turn(struct node *n);
/* A connection to this peer failed. */
void change_leader_unreachable(struct node *n, raft_id peer, int code, const char *why);
void change_leader_handed_over(struct node *n, const struct handover_end *end);
/* The servers that are dialled because they are to be added, by number from 0. False: there are
 * no more. */
bool change_leader_candidate(const struct node *n, uint32_t number, raft_id *id,
                             const char **address);
void change_leader_free(struct node *n);
mono_ms change_leader_deadline(const struct node *n);

/* Does this refusal of a change that was begun mean that it was undone? A learner that is not
 * promoted yet stays a member. */
static inline bool change_leader_is_undone(const struct peer_change *c, int code)
{
    return c->kind != PEER_CHANGE_TRANSFER &&
           !(c->kind == PEER_CHANGE_ADD && code == -RD_ENOT_CAUGHT_UP);
}

#endif
