/* One state that stops, crashes and is watched. Transactions and events are written as text. */
#ifndef RAFTD_TESTS_WATCHING_H
#define RAFTD_TESTS_WATCHING_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "../../../lib/load_rows.h"
#include "build.h"
#include "core/state/saved_history.h"
#include "core/state/watch.h"

static const struct saved_history_owner OWNER = {.cluster_id.bytes = {1}, .store_id.bytes = {2}};

static struct world world;
static struct buf file;

static inline uint64_t revision(void)
{
    return state_revision(world.state);
}

/* One transaction: "a=1 -b" puts a and deletes b. Returns its revision. */
static inline uint64_t change(const char *text)
{
    struct state_txn *txn = txn_new();
    char *words = mem_strdup(text), *rest = words;

    for (char *word; (word = strsep(&rest, " "));) {
        const char *key = strsep(&word, "=");

        txn_then(txn, word ? op_put(key, word) : op_delete(key + 1));
    }
    assert_int_equal(world_apply(&world, NULL, txn).code, 0);
    mem_free(words);
    mem_free(txn);
    return revision();
}

static inline void raise_level(void)
{
    struct state_txn *txn = txn_new();

    txn_then(txn, (struct state_op){.type = STATE_OP_GRANT, .lease = 7, .ttl_s = 10});
    assert_int_equal(world_apply(&world, NULL, txn).code, 0);
    mem_free(txn);
}

static inline int setup_level_1(void **unused)
{
    (void)unused;
    world = world_new();
    state_set_history_limit(world.state, 1 << 20);
    return 0;
}

static inline int setup(void **unused)
{
    (void)setup_level_1(unused);
    raise_level();
    return 0;
}

static inline int teardown(void **unused)
{
    (void)unused;
    world_done(&world);
    buf_done(&file);
    return 0;
}

/* The state as a start or a snapshot gives it. */
static inline struct state *from_rows(void)
{
    struct state *s = state_new();

    state_rows_clear(&world.rows);
    state_export_rows(world.state, &world.rows);
    assert_int_equal(load_rows(s, &world.rows), 0);
    assert_int_equal(state_finish_load(s, world.index, 1, revision(), state_digest(world.state)),
                     0);
    state_set_history_limit(s, 1 << 20);
    return s;
}

static inline void replace(struct state *s)
{
    state_free(world.state);
    world.state = s;
}

static inline void crash(void)
{
    replace(from_rows());
}

static inline void save(size_t size_max)
{
    buf_done(&file);
    saved_history_encode(world.state, &OWNER, size_max, &file);
    assert_true(file.size <= size_max ||
                file.size - size_max <= SAVED_SUMMARY_MAX + SAVED_REMAINS_MAX);
}

static inline bool load(void)
{
    return saved_history_load(world.state, &OWNER, file.data, file.size) == NULL;
}

static inline void restart(void)
{
    save(SIZE_MAX);
    crash();
    assert_true(load());
}

/* Reads until it is idle, one change at a time. "a=2<1" is a put with its previous value. */
static inline const char *read_all(struct watch *w)
{
    static struct buf text;
    struct watch_event e;
    enum watch_read_result found;

    text.size = 0;
    for (uint64_t budget = 1; (found = watch_read(w, &budget, &e)) != WATCH_IDLE; budget = 1) {
        if (found == WATCH_CANCELLED) {
            buf_put_str(&text, "compacted");
            break;
        }
        if (found == WATCH_EVENT) {
            buf_put_str(&text, e.deleted ? "-" : "");
            buf_put(&text, e.kv.key, e.kv.key_size);
            buf_put_str(&text, e.deleted ? "" : "=");
            buf_put(&text, e.kv.value, e.kv.value_size);
            buf_put_str(&text, e.previous.version ? "<" : "");
            buf_put(&text, e.previous.value, e.previous.value_size);
            buf_put_str(&text, " ");
        }
    }
    return buf_str(&text);
}

/* The key "" stands for all keys. */
static inline struct watch *watch_from(const char *key, uint64_t start, bool no_puts)
{
    const struct key_span one = {.key = (const uint8_t *)key, .key_size = (uint16_t)strlen(key)};
    const struct key_span all = {(const uint8_t *)"a", (const uint8_t *)"z", 1, 1};

    return watch_open(state_watches(world.state), &(struct watch_options){.span = *key ? one : all,
                                                                          .start_revision = start,
                                                                          .no_puts = no_puts});
}

static inline void expect_filtered(const char *key, uint64_t start, bool no_puts,
                                   const char *events)
{
    struct watch *w = watch_from(key, start, no_puts);

    assert_string_equal(read_all(w), events);
    watch_close(w);
}

static inline void expect(const char *key, uint64_t start, const char *events)
{
    expect_filtered(key, start, false, events);
}

static inline void crash_after_checkpoint(void)
{
    buf_done(&file);
    saved_encode_for_checkpoint(world.state, &file);
    crash();
    saved_history_restore(world.state, file.data, file.size, false);
}

static inline void expect_event(struct watch *w, char key)
{
    struct watch_event e;

    assert_int_equal(watch_read(w, &(uint64_t){UINT64_MAX}, &e), WATCH_EVENT);
    assert_int_equal(e.kv.key[0], key);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

#endif
