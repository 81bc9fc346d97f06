/* The output of a turn: messages, some of which wait for the disk, and answers. */
#include <stdio.h>

#include "core/node/internal.h"

enum { PARKED_MAX = 4096 }; /* the most messages that wait for one batch */

static struct node_send *sends_add(struct node_sends *s)
{
    s->items = mem_grow(s->items, s->count, &s->capacity, sizeof *s->items);
    return &s->items[s->count++];
}

/* Returns true if the acknowledgement `msg` makes the waiting message `old` redundant. A newer
 * acknowledgement includes older ones of the same term, so while a disk hangs only one message per
 * leader waits, and not one per heartbeat. */
static bool is_superseded_ack(const struct node_send *old, raft_id to, const struct peer_msg *msg)
{
    const struct raft_msg *was = &old->msg.raft;
    const struct raft_msg *is = &msg->raft;

    return old->to == to && was->type == RAFT_MSG_APPEND_REPLY &&
           is->type == RAFT_MSG_APPEND_REPLY && was->term == is->term && !was->reject &&
           !is->reject && is->index >= was->index && is->session == was->session;
}

/* Holds a message back until its batch is durable. Messages above the limit are dropped, because
 * all messages that wait for the disk are repeated anyway. */
static void hold_for_batch(struct node_sends *s, raft_id to, const struct peer_msg *msg)
{
    for (uint32_t i = s->count; i > 0 && s->count - i < 8; i--) {
        if (is_superseded_ack(&s->items[i - 1], to, msg)) {
            s->items[i - 1].msg = *msg;
            return;
        }
    }
    if (s->count < PARKED_MAX) {
        *sends_add(s) = (struct node_send){.to = to, .msg = *msg};
    }
}

struct peer_msg *output_send(struct node *n, raft_id to)
{
    struct node_out *out = &n->out;

    if (to == n->config.raft.id) {
        struct node_send *own = sends_add(&n->held_sends.to_self);
        *own = (struct node_send){.to = to};
        return &own->msg;
    }
    out->sends = mem_grow(out->sends, out->sends_count, &out->sends_capacity, sizeof *out->sends);
    struct node_send *send = &out->sends[out->sends_count++];
    *send = (struct node_send){.to = to};
    return &send->msg;
}

void output_raft_message(struct node *n, struct raft_outgoing_msg *o)
{
    struct peer_msg msg = {.type = PEER_RAFT, .raft = o->msg};

    if (!o->after_save) {
        *output_send(n, o->msg.to) = msg;
    } else if (raft_save_blocks_messages(n->raft)) {
        hold_for_batch(&n->held_sends.for_next_batch, o->msg.to, &msg);
    } else {
        rd_assert(n->batch_write.under_way);
        hold_for_batch(&n->held_sends.for_current_batch, o->msg.to, &msg);
    }
}

/* Sends the messages that waited for the batch. Those of an earlier term are dropped, because the
 * entries that they acknowledge may have been replaced before they were written. */
void output_release_after_batch(struct node *n)
{
    const struct raft_view view = core_view(n);

    for (uint32_t i = 0; i < n->held_sends.for_current_batch.count; i++) {
        struct node_send *s = &n->held_sends.for_current_batch.items[i];
        if (s->msg.type == PEER_RAFT && s->msg.raft.term < view.term) {
            peer_msg_done(&s->msg);
        } else {
            *output_send(n, s->to) = s->msg;
        }
    }
    n->held_sends.for_current_batch.count = 0;
}

void output_batch_started(struct node *n)
{
    struct node_sends empty = n->held_sends.for_current_batch;

    rd_assert(empty.count == 0);
    n->held_sends.for_current_batch = n->held_sends.for_next_batch;
    n->held_sends.for_next_batch = empty;
}

static void sends_clear(struct node_sends *s)
{
    for (uint32_t i = 0; i < s->count; i++) {
        peer_msg_done(&s->items[i].msg);
    }
    s->count = 0;
}

static void sends_free(struct node_sends *s)
{
    sends_clear(s);
    mem_free(s->items);
}

void output_free(struct node *n)
{
    node_out_clear(n);
    mem_free(n->out.sends);
    mem_free(n->out.answers);
    sends_free(&n->held_sends.for_current_batch);
    sends_free(&n->held_sends.for_next_batch);
    sends_free(&n->held_sends.to_self);
}

void output_fatal_error(struct node *n, int code, const char *why)
{
    n->out.fatal = code;
    (void)snprintf(n->out.fatal_why, sizeof n->out.fatal_why, "%s", why);
}

struct node_answer *output_refuse(struct node *n, uint64_t token, int code, const char *message)
{
    struct node_answer *a = output_answer(n, token, code);

    (void)snprintf(a->message, sizeof a->message, "%s", message);
    return a;
}

struct node_answer *output_answer(struct node *n, uint64_t token, int code)
{
    struct node_out *out = &n->out;

    out->answers =
        mem_grow(out->answers, out->answers_count, &out->answers_capacity, sizeof *out->answers);
    struct node_answer *answer = &out->answers[out->answers_count++];
    *answer =
        (struct node_answer){.token = token, .code = code}; /* node_end_turn() adds the leader */
    return answer;
}

void node_out_clear(struct node *n)
{
    struct node_out *out = &n->out;

    for (uint32_t i = 0; i < out->sends_count; i++) {
        peer_msg_done(&out->sends[i].msg);
    }
    for (uint32_t i = 0; i < out->answers_count; i++) {
        mem_free(out->answers[i].change_reply);
        mem_free(out->answers[i].leases);
        answer_free(out->answers[i].op_results);
    }
    out->sends_count = 0;
    out->answers_count = 0;
    out->batch = NULL;
    out->status_changed = false;
    out->hello_changed = false;
    out->sends_hello_first = false;
    out->targets_changed = false;
    out->role_change_reason[0] = 0;
    out->handover.has_ended = false;
    out->auto_handover.reason = HANDOVER_REASON_NONE;
    out->auto_handover.application[0] = '\0';
    out->ended_snapshot.outcome = 0;
    out->voter_swap.index = 0;
}
