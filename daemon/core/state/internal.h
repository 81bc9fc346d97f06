/* internal.h - struct state and the transaction that runs in it, for this directory only.
 *
 * A transaction has three steps. plan.c evaluates the compares and lists the operations that run.
 * run.c carries them out and records each change, so that a refusal can undo them all. state.c
 * turns the changes into a revision, rows and history. */
#ifndef RAFTD_CORE_STATE_INTERNAL_H
#define RAFTD_CORE_STATE_INTERNAL_H

#include "base/check.h"
#include "base/err.h"
#include "base/mem.h"
#include "core/state/answer.h"
#include "core/state/history.h"
#include "core/state/lease.h"
#include "core/state/walk.h"
#include "core/state/window.h"

struct state {
    struct kv_map keys;
    struct lease_set leases;
    /* Level 2: the names of the keys that the newest revision deleted. With them, the history can
     * begin with that revision after a restart. */
    struct kv_map last_deleted_keys;
    struct request_window_set request_windows;
    unsigned feature_level;
    uint64_t revision;
    uint64_t index, term;

    /* Not replicated: */
    struct history *history;
    uint64_t history_bytes_max;
    struct watch_set *watches;
    struct txn_run *running_txn;
    bool is_being_freed;
    struct kv_item *next_to_free; /* NULL once state_free_some() has examined all keys */
    struct { /* while rows are loaded: the keys with the highest mod_revision */
        struct kv_item **items;
        uint32_t count, capacity;
    } newest_loaded_keys;
};

/* Appends the rows of all leases, and the row of the level. */
void state_append_lease_rows(const struct state *s, struct state_rows *rows);

struct planned_op {
    struct state_op op;
    struct answer_step answer_step;
};

struct txn_run { /* a running transaction; its arrays are reused for the next one */
    struct state *state;
    struct state_result *result;
    struct state_answer *answer; /* NULL if no client of this node wants the answer */
    bool is_log_entry; /* a log entry: every node runs it, so it must not read the history */
    uint32_t keys_examined,
        keys_skipped; /* `keys_skipped`: visited keys that are not yet counted as examined */
    struct txn_walk op_iterator;
    struct planned_op *planned_ops;
    uint32_t plan_count, plan_capacity;
    struct change *changes;
    uint32_t changes_count, changes_capacity;
    struct state_lease *undo_leases; /* as they were before each change; TTL 0: it did not exist */
    uint32_t undo_leases_count, undo_leases_capacity;
};

/* Refuses the transaction: stores `actual`, the number that explains the refusal, in the result,
 * and returns `code`. */
static inline int run_refuse_txn(struct txn_run *r, int code, uint64_t actual)
{
    r->result->actual = actual;
    return code;
}

/* Adds `keys` to the transaction's count of examined keys. Returns 0, or -RD_ETOO_LARGE if that
 * would exceed STATE_EXAMINED_MAX. */
static inline int run_count_examined_keys(struct txn_run *r, uint64_t keys)
{
    if (keys > STATE_EXAMINED_MAX - r->keys_examined) {
        return run_refuse_txn(r, -RD_ETOO_LARGE, STATE_EXAMINED_MAX);
    }
    r->keys_examined += (uint32_t)keys;
    return 0;
}

/* plan.c: evaluates the compares of an encoded transaction, lists the operations to run in
 * `r->planned_ops`, and sets result->succeeded. Returns 0, or the negative code that refuses the
 * transaction. */
int plan_txn_operations(struct txn_run *r, const void *txn, size_t size);

/* range.c: runs a STATE_OP_RANGE. Returns 0, or the negative code that refuses the transaction. */
int run_range_read(struct txn_run *r, const struct state_op *op, struct answer_step *step);

/* run.c: runs the command's transaction, and fills in `result`. The caller takes over the
 * references in `r->changes`, which is empty if the transaction was refused. */
void run_txn(struct txn_run *r, const struct state_command *c, struct state_result *result,
             struct state_answer *answer);
void run_free(struct txn_run *r);

#endif
