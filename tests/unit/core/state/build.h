/* build.h - for the tests of this room: transactions, entries, and a state to apply them to. */
#ifndef RAFTD_TESTS_UNIT_STATE_BUILD_H
#define RAFTD_TESTS_UNIT_STATE_BUILD_H

#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "core/state/command.h"
#include "core/state/kv.h"
#include "core/state/state.h"

static inline struct state_txn *txn_new(void)
{
    struct state_txn *txn = mem_alloc(sizeof *txn);

    memset(txn, 0xa5, sizeof *txn); /* no test may rely on the old content */
    state_txn_init(txn);
    return txn;
}

static inline struct state_op op_put(const char *key, const char *value)
{
    return (struct state_op){.type = STATE_OP_PUT,
                             .key = (const uint8_t *)key,
                             .key_size = (uint16_t)strlen(key),
                             .value = (const uint8_t *)value,
                             .value_size = (uint32_t)strlen(value)};
}

static inline struct state_op op_delete(const char *key)
{
    return (struct state_op){
        .type = STATE_OP_DELETE, .key = (const uint8_t *)key, .key_size = (uint16_t)strlen(key)};
}

static inline void txn_then(struct state_txn *txn, struct state_op op)
{
    txn->ops[txn->ops_count++] = op;
}

static inline void txn_else(struct state_txn *txn, struct state_op op)
{
    txn->else_ops[txn->else_count++] = op;
}

static inline void txn_if(struct state_txn *txn, enum state_compare_type type, const char *key,
                          uint64_t number)
{
    txn->compares[txn->compares_count++] = (struct state_compare){.type = type,
                                                                  .key = (const uint8_t *)key,
                                                                  .key_size = (uint16_t)strlen(key),
                                                                  .operand = number};
}

/* Puts the next version of a key into a map that belongs to no state. */
static inline struct kv_item *map_put(struct kv_map *m, const struct state_op *op,
                                      uint64_t revision)
{
    struct kv_item *old = kv_find(m, op->key, op->key_size);
    const struct state_kv kv = {.key = op->key,
                                .key_size = op->key_size,
                                .value = op->value,
                                .value_size = op->value_size,
                                .create_revision = old ? old->create_revision : revision,
                                .mod_revision = revision,
                                .version = old ? old->version + 1 : 1};
    struct kv_item *item = kv_item_new(&kv);

    kv_replace(m, old, item);
    kv_unref(old);
    return item;
}

static inline void map_remove(struct kv_map *m, struct kv_item *item)
{
    kv_replace(m, item, NULL);
    kv_unref(item);
}

/* A state, its rows, and the position of its log. */
struct world {
    struct state *state;
    struct state_rows rows;
    uint64_t index, term, quota;
};

static inline struct world world_new(void)
{
    return (struct world){.state = state_new(), .term = 1, .quota = UINT64_MAX};
}

static inline void world_done(struct world *w)
{
    state_free(w->state);
    state_rows_done(&w->rows);
}

/* An encoded entry. The caller frees it. */
static inline struct buf entry_encode(const struct request_id *id, uint64_t quota,
                                      const struct state_txn *txn)
{
    struct buf bytes = BUF_INIT, entry = BUF_INIT;
    struct state_command c = {.quota_bytes = quota};

    if (id) {
        c.request_id = *id;
    }
    if (state_txn_encode(txn, &bytes) != 0) {
        abort();
    }
    c.txn = bytes.data;
    c.txn_size = bytes.size;
    state_command_encode(&c, &entry);
    buf_done(&bytes);
    return entry;
}

/* Applies `txn` as the next entry, and empties it. */
static inline struct state_result world_apply(struct world *w, const struct request_id *id,
                                              struct state_txn *txn)
{
    struct buf entry = entry_encode(id, w->quota, txn);
    struct state_result result;

    memset(&result, 0x5a, sizeof result);
    state_rows_clear(&w->rows);
    state_apply(w->state, ++w->index, w->term, entry.data, entry.size, &result, &w->rows, NULL);
    buf_done(&entry);
    state_txn_init(txn);
    return result;
}

static inline struct state_result world_put(struct world *w, const char *key, const char *value)
{
    struct state_txn *txn = txn_new();

    txn_then(txn, op_put(key, value));
    struct state_result r = world_apply(w, NULL, txn);
    mem_free(txn);
    return r;
}

static inline struct state_result world_delete(struct world *w, const char *key)
{
    struct state_txn *txn = txn_new();

    txn_then(txn, op_delete(key));
    struct state_result r = world_apply(w, NULL, txn);
    mem_free(txn);
    return r;
}

/* Runs fn(arg) in a child and returns its exit status: RD_EXIT_BUG after a failed assertion. */
static inline int exit_status_of(void (*fn)(void *), void *arg)
{
    int status = 0;
    pid_t child = fork();

    if (child == 0) {
        close(STDERR_FILENO);
        fn(arg);
        _exit(0);
    }
    if (child < 0 || waitpid(child, &status, 0) != child || !WIFEXITED(status)) {
        abort();
    }
    return WEXITSTATUS(status);
}

#endif
