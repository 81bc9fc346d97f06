/* output.h - the output of a turn: messages, some of which wait for the disk, and answers to
 * clients. */
#ifndef RAFTD_CORE_NODE_OUTPUT_H
#define RAFTD_CORE_NODE_OUTPUT_H

#include "core/node/node.h"

struct node_sends {
    struct node_send *items;
    uint32_t count, capacity;
};

struct output {
    struct node_sends
        for_current_batch;            /* messages that wait for the batch that is being written */
    struct node_sends for_next_batch; /* messages that wait for the next batch */
    struct node_sends to_self;        /* node.c delivers and clears them within the turn */
};

/* Returns a new message for the caller to fill in. It is sent at the end of the turn, or delivered
 * within the turn if it is addressed to this node. */
struct peer_msg *output_send(struct node *n, raft_id to);
/* Takes over a message of the core. It is sent at once, or when the batch that it depends on is
 * durable: the next batch if something waits to be saved, or else the batch that is being written
 * (trap 43). */
void output_raft_message(struct node *n, struct raft_outgoing_msg *o);
/* Records that the next batch is now being written, so the messages that gathered wait for this
 * batch. */
void output_batch_started(struct node *n);
/* Sends the messages that waited for the batch that has just become durable. */
void output_release_after_batch(struct node *n);

struct node_answer *output_answer(struct node *n, uint64_t token, int code);
struct node_answer *output_refuse(struct node *n, uint64_t token, int code, const char *message);
/* Reports a fatal error, after which the process has to stop. */
void output_fatal_error(struct node *n, int code, const char *why);
void output_free(struct node *n);

#endif
