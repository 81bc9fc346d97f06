/* answer.h - what the operations of a transaction found. Only the node of the client builds it.
 *
 * Threads: that of the state. Ownership: an answer has references to its keys, so it stays valid
 * when the state changes. */
#ifndef RAFTD_CORE_STATE_ANSWER_H
#define RAFTD_CORE_STATE_ANSWER_H

#include "core/state/state.h"

/* One for each operation that ran, in order. Those of a nested transaction follow its own. */
struct answer_step {
    enum state_op_type type;
    uint32_t depth; /* 1: in the outermost transaction */
    bool succeeded; /* TXN: its compares held */
    bool more;      /* RANGE: the limit left out keys */
    /* RANGE: keys in the span, whatever limit and filters say. DELETE, REVOKE: deleted keys */
    uint64_t count;
    uint32_t first, keys; /* for answer_key(). RANGE: what it found. Else: see STATE_PREVIOUS */
};

struct answer_key {
    struct kv_item *item;
};

enum { ANSWER_FEW = 2 };

struct state_answer { /* all zeros: empty. After that, it must not be moved */
    struct answer_step *steps;
    uint32_t steps_count, steps_capacity;
    struct answer_key *keys;
    uint32_t keys_count, keys_capacity;
    struct answer_step few_steps[ANSWER_FEW]; /* most answers need no other memory */
    struct answer_key few_keys[ANSWER_FEW];
};

struct state_kv answer_key(const struct state_answer *a, uint32_t number);
void answer_add_keys_of(struct state_answer *a, const struct state_answer *other);
void answer_done(struct state_answer *a);
void answer_free(struct state_answer *a); /* one from mem_zalloc(), or NULL */

/* For this directory. Each does nothing if the answer is NULL. */
void answer_add_key(struct state_answer *a, struct kv_item *item);
void answer_add_step(struct state_answer *a, struct answer_step step); /* after its keys */
void answer_keep_keys(struct state_answer *a, uint32_t count);         /* drops the later ones */
void answer_keep_steps(struct state_answer *a, uint32_t count);

#endif
