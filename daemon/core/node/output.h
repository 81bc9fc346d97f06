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
    struct node_sends parked;    /* wait for the batch that is being written */
    struct node_sends gathering; /* wait for the next batch */
    struct node_sends to_self;   /* node.c delivers and clears them within the turn */
};

/* A new message, which the caller fills in. It leaves at the end of the turn. A message to this
 * node itself is delivered within the turn. */
struct peer_msg *output_send(struct node *n, raft_id to);
/* Takes a message of the core. It leaves at once, or when the batch is durable that makes it
 * true: the next batch if something waits to be saved, else the one that is being written (trap
 * 43). */
void output_message(struct node *n, struct raft_out *o);
void output_batch_left(struct node *n); /* the next batch is being written now */
void output_release(struct node *n);    /* that batch is durable: its messages may leave */

struct node_answer *output_answer(struct node *n, uint64_t token, int code);
struct node_answer *output_refuse(struct node *n, uint64_t token, int code, const char *message);
void output_fail(struct node *n, int code, const char *why); /* the process has to stop */
void output_free(struct node *n);

#endif
