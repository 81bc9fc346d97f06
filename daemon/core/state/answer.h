/* answer.h - the results of a transaction's operations. Only the node that the client is connected
 * to builds them.
 *
 * Threads: that of the state. Ownership: an answer has references to its keys, so it stays valid
 * when the state changes. */
#ifndef RAFTD_CORE_STATE_ANSWER_H
#define RAFTD_CORE_STATE_ANSWER_H

#include "core/state/state.h"

/* The result of one operation. Steps are in the order of execution, and those of a nested
 * transaction follow its STATE_OP_TXN step. */
struct answer_step {
    enum state_op_type type;
    uint32_t nesting_depth; /* nesting depth; 1 in the outermost transaction */
    bool succeeded;         /* TXN: its compares held */
    bool has_more_keys;     /* RANGE: the limit left out keys */
    /* RANGE: keys in the span, whatever limit and filters say. DELETE, REVOKE: deleted keys */
    uint64_t matched_count;
    /* indexes for answer_key_at(). RANGE: the keys found. Otherwise see STATE_PREVIOUS */
    uint32_t first_key_index, keys_count;
};

struct answer_key {
    struct kv_item *item;
};

enum { ANSWER_INLINE_MAX = 2 };

struct state_answer { /* all zeros if empty; must not be moved once it has content */
    struct answer_step *steps;
    uint32_t steps_count, steps_capacity;
    struct answer_key *keys;
    uint32_t keys_count, keys_capacity;
    /* inline storage, so that most answers need no allocation */
    struct answer_step inline_steps[ANSWER_INLINE_MAX];
    struct answer_key inline_keys[ANSWER_INLINE_MAX];
};

struct state_kv answer_key_at(const struct state_answer *a, uint32_t number);
void answer_append_keys_from(struct state_answer *a, const struct state_answer *other);
void answer_done(struct state_answer *a);
void answer_free(struct state_answer *a); /* for an answer from mem_zalloc(), or NULL */

/* These functions build an answer, and are only for this directory. Each does nothing if `a` is
 * NULL. */
void answer_add_key(struct state_answer *a, struct kv_item *item);
/* call it after adding the step's keys */
void answer_add_step(struct state_answer *a, struct answer_step step);
void answer_truncate_keys(struct state_answer *a,
                          uint32_t count); /* drops all but the first `count` */
void answer_truncate_steps(struct state_answer *a, uint32_t count);

#endif
