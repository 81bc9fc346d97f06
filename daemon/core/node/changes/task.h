/* task.h - one change that this leader works on (change_server.h), and its answers to the node that
 * asks. The functions that return bool return true if the task continues. */
#ifndef RAFTD_CORE_NODE_CHANGES_TASK_H
#define RAFTD_CORE_NODE_CHANGES_TASK_H

#include "base/err.h"
#include "core/node/types.h"

struct node;

enum {
    TASK_PROGRESS_MS = 200, /* the interval between two progress reports */
    /* election timeouts for which a final answer, or a task that has not begun, is kept */
    TASK_KEEP_TIMEOUTS = 10,
};

enum node_task_state {
    NODE_TASK_NEW,
    NODE_TASK_DIALLING, /* dialing a server that is to be added */
    NODE_TASK_BEGUN,    /* the entry is appended, or the handover has begun */
    NODE_TASK_OVER,     /* the final answer was sent, and is kept for repeats */
};

struct change_task {
    raft_id origin; /* the node that asks */
    struct peer_change change;
    enum node_task_state state;
    raft_index trial_entry_index; /* see raft_change */
    raft_term leader_term;        /* the term in which this node was asked */
    mono_ms asked_at;
    mono_ms alive_until; /* the task stops unless the origin repeats its request before this time */
    mono_ms retry_at; /* when to run the task again; UINT64_MAX while it waits for its handover */
    mono_ms dial_since;
    bool has_slow_lookup; /* a dial has failed while the lookup of the name continued */
    mono_ms links_due_at; /* before this time, a missing link of the new member is no fault */
    bool lacks_tls;       /* passed on in its refusal */
    /* the member to change is the leader: it hands over, and its successor makes the change */
    bool needs_handover;
    struct peer_change_reply reply; /* the last answer */
    mono_ms replied_at;
};

/* Returns the interval at which `origin` repeats its request: its own election timeout, or ours if
 * that is longer. */
mono_ms task_resend_interval(const struct node *n, raft_id origin);

void task_reply(struct node *n, const struct change_task *t, struct peer_change_reply *reply);
bool task_finish(struct node *n, struct change_task *t, struct peer_change_reply *reply);
bool task_succeed(struct node *n, struct change_task *t, raft_index index, enum raft_role role);
bool task_refuse(struct node *n, struct change_task *t, int code, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
bool task_send_progress(struct node *n, struct change_task *t, enum peer_change_step step,
                        raft_index match, raft_index last);
bool task_report_handover(struct node *n, struct change_task *t);

/* Returns true if this refusal of a change that had begun means that the change was undone. A
 * learner that is merely not promoted yet stays a member. */
static inline bool task_error_means_undone(const struct peer_change *c, int code)
{
    return c->kind != PEER_CHANGE_TRANSFER &&
           !(c->kind == PEER_CHANGE_ADD && code == -RD_ENOT_CAUGHT_UP);
}

#endif
