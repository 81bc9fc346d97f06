#include <stdio.h>

#include "core/node/internal.h"

mono_ms task_resend_interval(const struct node *n, raft_id origin)
{
    const struct peer_hello *hello = node_peer_hello(n, origin);
    uint32_t own = n->config.raft.election_timeout_ms;

    return hello && hello->election_timeout_ms > own ? hello->election_timeout_ms : own;
}

void task_reply(struct node *n, const struct change_task *t, struct peer_change_reply *reply)
{
    reply->incarnation = t->change.incarnation;
    reply->seq = t->change.seq;
    if (t->change.kind != PEER_CHANGE_TRANSFER) {
        reply->term = t->change.term; /* identifies the request that this answers */
    }
    *output_send(n, t->origin) =
        (struct peer_msg){.type = PEER_CHANGE_REPLY, .change_reply = mem_dup(reply, sizeof *reply)};
}

/* Sends the final answer, ends the task, and returns false. The answer is kept for a while, because
 * the request may arrive again and must not start a new task. */
bool task_finish(struct node *n, struct change_task *t, struct peer_change_reply *reply)
{
    t->state = NODE_TASK_OVER;
    t->needs_handover = false;
    t->reply = *reply;
    t->alive_until = n->now + TASK_KEEP_TIMEOUTS * task_resend_interval(n, t->origin);
    t->retry_at = t->alive_until;
    task_reply(n, t, reply);
    return false;
}

bool task_succeed(struct node *n, struct change_task *t, raft_index index, enum raft_role role)
{
    struct peer_change_reply reply = {.step = PEER_CHANGE_DONE, .index = index, .role = role};

    return task_finish(n, t, &reply);
}

bool task_refuse(struct node *n, struct change_task *t, int code, const char *format, ...)
{
    /* Only these two codes leave open whether something was done. The asking node may not know
     * that the change was begun. */
    bool is_last = code != -RD_ENOT_LEADER && code != -RD_ENOT_READY;
    bool undone =
        is_last && t->state == NODE_TASK_BEGUN && task_error_means_undone(&t->change, code);
    struct peer_change_reply reply = {.step = PEER_CHANGE_REFUSED,
                                      .code = undone ? -RD_ECONFLICT : code,
                                      .lacks_tls = t->lacks_tls};
    va_list args;

    va_start(args, format);
    (void)vsnprintf(reply.why, sizeof reply.why, format, args);
    va_end(args);
    return task_finish(n, t, &reply);
}

/* Reports the task's progress to the asking node: a new step at once, and new numbers at most every
 * TASK_PROGRESS_MS. Always returns true. */
bool task_send_progress(struct node *n, struct change_task *t, enum peer_change_step step,
                        raft_index match, raft_index last)
{
    struct peer_change_reply reply = {.step = step, .match = match, .last = last};
    bool due = n->now >= t->replied_at + TASK_PROGRESS_MS;

    if (step == PEER_CHANGE_CATCHING_UP) {
        (void)contact_is_one_way(n, t->change.id, reply.why);
    }
    const bool has_news = t->reply.match != match || !t->reply.why[0] != !reply.why[0];
    if (t->reply.step != step || (due && has_news)) {
        t->reply = reply;
        t->replied_at = n->now;
        task_reply(n, t, &reply);
    }
    return true;
}

/* Reports the successor to the asking node, and whether the leader is waiting for its programs.
 * Always returns true. */
bool task_report_handover(struct node *n, struct change_task *t)
{
    struct peer_change_reply reply = {.step = PEER_CHANGE_HANDING_OVER,
                                      .from = n->config.raft.id,
                                      .to = n->handover.current.target,
                                      .stopping = core_view(n).transfer_phase == TRANSFER_STOP,
                                      .killed = n->handover.current.has_killed_program};

    if (t->reply.step != reply.step || (reply.stopping && !t->reply.stopping) ||
        reply.killed != t->reply.killed) {
        t->reply = reply;
        task_reply(n, t, &reply);
    }
    return true;
}
