/* What the model test cannot check at level 2: limits, stored bytes, and corrupt rows. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "../../../lib/load_rows.h"
#include "build.h"
#include "core/state/answer.h"
#include "core/state/walk.h"
#include "core/state/watch.h"

static struct world world;
static struct state_txn *request;

static int setup(void **unused)
{
    (void)unused;
    world = world_new();
    request = txn_new();
    return 0;
}

static int teardown(void **unused)
{
    (void)unused;
    world_done(&world);
    mem_free(request);
    return 0;
}

static struct state_op op_lease(enum state_op_type type, uint64_t id, uint64_t ttl_s)
{
    return (struct state_op){.type = type, .lease = id, .ttl_s = ttl_s};
}

static struct state_op op_leased(const char *key, uint64_t lease)
{
    struct state_op op = op_put(key, "v");

    op.lease = lease;
    return op;
}

/* For all keys from this one on. */
static struct state_op op_from(enum state_op_type type, const char *key)
{
    struct state_op op = op_delete(key);

    op.type = type;
    op.end = (const uint8_t *)"";
    op.end_size = 1;
    return op;
}

static struct state_op with(struct state_op op, uint8_t flags)
{
    op.flags = flags;
    return op;
}

static void repeat(struct state_op op, unsigned count)
{
    while (count-- > 0) {
        txn_then(request, op);
    }
}

/* Applies the request with one more operation. A refusal must change nothing. */
static struct state_result apply(struct state_op op)
{
    uint64_t digest = state_digest(world.state);

    txn_then(request, op);
    struct state_result r = world_apply(&world, NULL, request);
    assert_true(r.code == 0 || (state_digest(world.state) == digest && world.rows.count == 0));
    return r;
}

/* Encodes the request and empties it. The operation borrows the bytes. */
static struct state_op nest(struct buf *bytes)
{
    struct buf next = BUF_INIT;

    assert_int_equal(state_txn_encode(request, &next), 0);
    state_txn_init(request);
    buf_done(bytes);
    *bytes = next;
    return (struct state_op){
        .type = STATE_OP_TXN, .value = next.data, .value_size = (uint32_t)next.size};
}

static struct state_result read_with(struct state_op op)
{
    struct buf bytes = BUF_INIT;
    struct state_answer *answer = mem_zalloc(sizeof *answer);
    struct state_result r;

    txn_then(request, op);
    nest(&bytes);
    state_run_read_txn(world.state, bytes.data, bytes.size, &r, answer);
    answer_free(answer);
    buf_done(&bytes);
    return r;
}

/* Checks the request with one more operation, and leaves the request unchanged. */
static int check(struct state_op op)
{
    struct buf bytes = BUF_INIT;
    struct state_txn_effects survey;

    txn_then(request, op);
    int err = state_txn_encode(request, &bytes);
    err = err ? err : state_txn_inspect(bytes.data, bytes.size, &survey);
    request->ops_count--;
    buf_done(&bytes);
    return err;
}

/* Grants lease 7, and gives it keys that begin with "k". */
static void fill(unsigned count)
{
    char key[16];

    apply(op_lease(STATE_OP_GRANT, 7, 60));
    for (unsigned i = 0; i < count; i++) {
        snprintf(key, sizeof key, "k%05u", i);
        assert_int_equal(apply(op_leased(key, 7)).code, 0);
    }
}

static int load(struct state *s, const struct state_rows *rows)
{
    const int err = load_rows(s, rows);

    return err ? err
               : state_finish_load(s, world.index, world.term, state_revision(world.state),
                                   state_digest(world.state));
}

/* Rebuilds the state from its rows, which stay in world.rows. */
static void restart(void)
{
    struct state *s = state_new();

    state_rows_clear(&world.rows);
    state_export_rows(world.state, &world.rows);
    assert_int_equal(load(s, &world.rows), 0);
    state_free(world.state);
    world.state = s;
}

/* ---- Limits ---- */

static void assert_too_large(struct state_result r, uint64_t limit)
{
    assert_int_equal(r.code, -RD_ETOO_LARGE);
    assert_int_equal(r.actual, limit);
}

static void transactions_have_8_levels(void **unused)
{
    struct state_op op = op_put("k", "v");
    struct buf bytes = BUF_INIT;

    (void)unused;
    for (unsigned levels = 1; levels <= 9; levels++) {
        assert_int_equal(check(op), levels <= 8 ? 0 : -RD_ETOO_LARGE);
        assert_int_equal(apply(op).code, levels <= 8 ? 0 : -RD_EINVALID);
        txn_then(request, op);
        op = nest(&bytes);
    }
    buf_done(&bytes);
}

static void lists_have_128_elements_and_1024_in_all(void **unused)
{
    const struct state_op put = op_put("k", "v");
    struct buf bytes = BUF_INIT;

    (void)unused;
    repeat(with(put, STATE_PREVIOUS), 128);
    struct state_op inner = nest(&bytes);
    for (unsigned elements = 1024; elements <= 1025; elements++) {
        txn_if(request, STATE_COMPARE_TERM, "", 1);
        txn_else(request, put);
        repeat(inner, 7);
        repeat(put, elements - 7 * 129 - 3);
        assert_int_equal(check(put), elements == 1024 ? 0 : -RD_ETOO_LARGE);
        assert_int_equal(apply(put).code, elements == 1024 ? 0 : -RD_EINVALID);
    }
    bytes.data[3] = 129;
    assert_int_equal(check(inner), -RD_ETOO_LARGE);
    buf_done(&bytes);
}

static void an_operation_deletes_10000_keys(void **unused)
{
    const struct state_op ops[] = {op_from(STATE_OP_DELETE, "k"), op_lease(STATE_OP_REVOKE, 7, 0)};

    (void)unused;
    for (unsigned i = 0; i < 4; i++) {
        fill(10000);
        struct state_result r = apply(with(ops[i / 2], i % 2 ? STATE_IN_PARTS : 0));
        assert_true(r.code == 0 && r.deleted == 10000 && r.actual == 0);
        assert_int_equal(state_lease_count(world.state), i < 2);
    }
    for (unsigned i = 0; i < 2; i++) {
        fill(10001);
        assert_too_large(apply(ops[i]), 10000);
        struct state_result r = apply(with(ops[i], STATE_IN_PARTS));
        assert_true(r.code == 0 && r.deleted == 10000 && r.actual == 10000);
        restart();
        assert_int_equal(state_find_lease(world.state, 7)->is_revoked, i);
        assert_int_equal(apply(op_leased("k10000", 7)).code, i ? -RD_ENO_LEASE : 0);
        assert_int_equal(apply(op_lease(STATE_OP_GRANT, 7, 1)).code, -RD_ELEASE_EXISTS);
        r = apply(with(ops[i], STATE_IN_PARTS));
        assert_true(r.code == 0 && r.deleted == 1 && r.actual == 0);
    }
    assert_int_equal(state_bytes(world.state), 0);
}

static void an_operation_in_parts_must_be_the_only_one(void **unused)
{
    const struct state_op op = with(op_delete("k"), STATE_IN_PARTS);
    struct buf bytes = BUF_INIT;

    (void)unused;
    txn_then(request, op);
    assert_int_equal(check(op_delete("other")), -RD_EINVALID);
    assert_int_equal(check(nest(&bytes)), -RD_EINVALID);
    buf_done(&bytes);
}

static void a_transaction_examines_100000_keys(void **unused)
{
    const struct state_op all = op_from(STATE_OP_RANGE, "k");

    (void)unused;
    fill(1000);
    repeat(all, 99);
    assert_int_equal(apply(all).code, 0);
    assert_int_equal(state_examined_key_count(world.state), 100000);
    repeat(all, 100);
    assert_too_large(apply(op_delete("k00000")), 100000);
    repeat(all, 99);
    txn_if(request, STATE_COMPARE_LEASE, "k00000", 7);
    assert_too_large(read_with(all), 100000);
    for (unsigned i = 0; i <= 100; i++) {
        txn_if(request, STATE_COMPARE_LEASE, "k00000", 7);
        request->compares[i].end = all.end;
        request->compares[i].end_size = i < 100;
    }
    txn_else(request, op_put("a", ""));
    assert_too_large(apply(op_put("b", "")), 100000);
}

/* An entry counts the whole span all the same, because stored logs were applied that way. */
static void a_read_examines_only_what_it_may_return(void **unused)
{
    static const struct state_op ranges[] = {
        {.flags = STATE_COUNT_ONLY},
        {.query.limit = 1},
        {.query.limit = 1, .flags = STATE_DESCENDING},
        {.query = {.limit = 1, .sort = STATE_BY_CREATE}},
    };

    (void)unused;
    fill(1000);
    for (size_t i = 0; i < 2 * sizeof ranges / sizeof *ranges; i++) {
        struct state_op op = with(op_from(STATE_OP_RANGE, "k"), ranges[i / 2].flags);

        op.query = ranges[i / 2].query;
        op.query.revision = i % 2 * state_revision(world.state);
        assert_int_equal(read_with(op).code, 0);
        assert_true(state_examined_key_count(world.state) <= 2);
        repeat(op, 99);
        assert_int_equal(apply(op).code, 0);
        repeat(op, 100);
        assert_too_large(apply(op), 100000);
    }
}

static void assert_examines(struct state_op op, uint32_t keys)
{
    assert_int_equal(read_with(op).code, 0);
    assert_int_equal(state_examined_key_count(world.state), keys);
}

static void a_key_that_a_read_passes_counts_a_quarter(void **unused)
{
    struct state_op op = op_from(STATE_OP_RANGE, "k");

    (void)unused;
    fill(1610);
    uint64_t revision = state_revision(world.state);
    op.query = (struct state_range_query){.limit = 10, .sort = STATE_BY_MOD};
    assert_examines(op, 10 + 1600 / 4);
    op.query = (struct state_range_query){.min_mod_revision = revision - 9};
    assert_examines(op, 10 + 1600 / 4);
}

static void a_page_only_counts_the_later_changes_of_other_pages(void **unused)
{
    struct state_op op = op_from(STATE_OP_RANGE, "k");

    (void)unused;
    state_set_history_limit(world.state, UINT64_MAX);
    fill(1600);
    op.query = (struct state_range_query){.limit = 5, .revision = state_revision(world.state)};
    fill(1600);
    assert_true(read_with(op).code == 0 && state_examined_key_count(world.state) < 10 + 1600 / 16);
}

/* Otherwise a read could sort four times as many keys as an entry. */
static void a_key_that_displaces_another_counts_in_full(void **unused)
{
    struct state_op op = op_from(STATE_OP_RANGE, "k");

    (void)unused;
    fill(161);
    apply(op_put("k00000", "newest"));
    op.query = (struct state_range_query){.limit = 1, .sort = STATE_BY_MOD};
    assert_examines(op, 161);
}

/* Only the node of the client builds the answer, and all nodes have to refuse the same entries. */
static void the_answer_to_an_entry_counts_nothing(void **unused)
{
    struct state_answer answer = {0};
    struct state_op op = op_from(STATE_OP_RANGE, "k");
    struct state_result r;

    (void)unused;
    fill(100);
    op.query = (struct state_range_query){.limit = 1, .sort = STATE_BY_MOD};
    txn_then(request, with(op, STATE_DESCENDING));
    struct buf entry = entry_encode(NULL, world.quota, request);
    state_apply(world.state, ++world.index, world.term, entry.data, entry.size, &r, NULL, &answer);
    assert_true(answer.keys_count == 1 && state_examined_key_count(world.state) == 100);
    answer_done(&answer);
    buf_done(&entry);
}

static void undone_changes_count_as_examined(void **unused)
{
    struct state_op op = op_from(STATE_OP_RANGE, "z");

    (void)unused;
    state_set_history_limit(world.state, UINT64_MAX);
    fill(16 * 1000);
    op.query.revision = 1;
    repeat(op, 99);
    assert_int_equal(read_with(op).code, 0);
    repeat(op, 100);
    assert_too_large(read_with(op), 100000);
}

static void stored_values_count_as_examined(void **unused)
{
    static uint8_t value[256 * 1000];
    struct state_op put = op_put("k", ""), keep = with(put, STATE_IGNORE_VALUE);
    struct state_op sort = op_from(STATE_OP_RANGE, "k");

    (void)unused;
    put.value = value;
    put.value_size = sizeof value;
    apply(put);
    repeat(keep, 99);
    assert_int_equal(apply(keep).code, 0);
    repeat(keep, 100);
    assert_too_large(apply(keep), 100000);
    repeat(sort, 127);
    assert_int_equal(apply(sort).code, 0);
    sort.query.sort = STATE_BY_VALUE; /* 1,001 each, with the key */
    repeat(sort, 98);
    assert_int_equal(apply(sort).code, 0);
    repeat(sort, 99);
    assert_too_large(apply(sort), 100000);
}

static void ids_and_ttls_are_bounded(void **unused)
{
    const uint64_t id = INT64_MAX, ttl_s = 9000000000;

    (void)unused;
    assert_int_equal(apply(op_lease(STATE_OP_GRANT, 1, 1)).code, 0);
    assert_int_equal(apply(op_lease(STATE_OP_GRANT, id, ttl_s)).code, 0);
    assert_int_equal(apply(op_leased("k", id)).code, 0);
    restart();
    assert_int_equal(state_lease_lower_bound(world.state, 2)->ttl_s, ttl_s);
    assert_int_equal(check(op_lease(STATE_OP_GRANT, 0, 1)), -RD_EINVALID);
    assert_int_equal(check(op_lease(STATE_OP_GRANT, 1, 0)), -RD_EINVALID);
    assert_int_equal(check(op_lease(STATE_OP_REVOKE, 0, 0)), -RD_EINVALID);
    assert_int_equal(check(op_lease(STATE_OP_GRANT, 1, ttl_s + 1)), -RD_ETOO_LARGE);
    assert_int_equal(check(op_lease(STATE_OP_GRANT, id + 1, 1)), -RD_ETOO_LARGE);
    assert_int_equal(check(op_lease(STATE_OP_REVOKE, id + 1, 0)), -RD_ETOO_LARGE);
    assert_int_equal(check(op_leased("k", id + 1)), -RD_ETOO_LARGE);
}

static void a_read_changes_nothing(void **unused)
{
    (void)unused;
    assert_int_equal(read_with(op_put("k", "v")).code, -RD_EINVALID);
    assert_int_equal(read_with(op_lease(STATE_OP_GRANT, 1, 1)).code, -RD_EINVALID);
    assert_int_equal(read_with(op_from(STATE_OP_RANGE, "k")).code, 0);
    assert_int_equal(state_bytes(world.state), 0);
    assert_int_equal(state_level(world.state), 1);
}

/* ---- Logs and data directories have these bytes, so they must never change ---- */

#define GOLDEN_DIGEST 0xd4796620911c8e34U
#define U64(byte) byte "\0\0\0\0\0\0\0"

/* clang-format off */
static const char GOLDEN_TXN[] =
    "\2" "\1\0" "\5\0" "\1\0"                              /* version, counts */
    "\6" "\1\0c" U64("\0") "\2" "\1\0e" "\1\0\0\0v"        /* values from c to e < v */
    "\1" "\1\0p" "\1\0\0\0v" "\3" U64("\7")                /* put */
    "\2" "\1\0d" "\1" "\1\0\0"                             /* delete */
    "\3" "\1\0r" "\x30" "\1\0\0" U64("\1") U64("\2")       /* range, limit, revision */
    U64("\3") U64("\5") U64("\6") U64("\7") U64("\4")      /* its filters and order */
    "\4" "\0" U64("\7") U64("\x3c")                        /* grant */
    "\5" "\x08" U64("\7") U64("\x09")                      /* revoke */
    "\6" "\7\0\0\0" "\1\0\0\0\0\0\0" "\0";                 /* else an empty transaction */

#define ROW(key, value) {key, value, sizeof key - 1, sizeof value - 1}
#define LEASE_7 "l\0\0\0\0\0\0\0\7"
static const struct row {
    const char *key, *value;
    size_t key_size, value_size;
} GOLDEN_ROWS[] = {
    ROW("dk00001", "\1"),
    ROW("kk00000", "\2" U64("\2") U64("\4") U64("\2") U64("\7") "v"),
    ROW(LEASE_7, "\1\0" U64("\x3c") U64("\1")),
    ROW("m", "\2"),
}, CORRUPT_ROWS[] = {
    ROW("d", "\1"), ROW("dk", ""), ROW("dk", "\2"), ROW("dk", "\1\0"),
    ROW("m", ""), ROW("m", "\1"), ROW("m", "\4"), ROW("m", "\2\0"), ROW("mm", "\2"),
    ROW("kk", "\2" U64("\1") U64("\1") U64("\1") U64("\0")),
    ROW("kk", "\2" U64("\1") U64("\1") U64("\1") "\0\0\0\0\0\0\0\x80"),
    ROW("kk", "\2" U64("\1") U64("\1") U64("\1") "\7"),
    ROW("kk", "\3" U64("\1") U64("\1") U64("\1") U64("\7")),
    ROW("l" U64("\0"), "\1\0" U64("\1") U64("\1")),
    ROW("l" U64("\x80"), "\1\0" U64("\1") U64("\1")),
    ROW("l\7", "\1\0" U64("\1") U64("\1")),
    ROW(LEASE_7 "\0", "\1\0" U64("\1") U64("\1")),
    ROW(LEASE_7, "\1\2" U64("\1") U64("\1")),
    ROW(LEASE_7, "\1\0" U64("\0") U64("\1")),
    ROW(LEASE_7, "\1\0" "\x01\x1a\x71\x18\x02\0\0\0" U64("\1")), /* TTL 9,000,000,001 */
    ROW(LEASE_7, "\1\0" U64("\1") "\1"),
    ROW(LEASE_7, "\1\0" U64("\1") U64("\1") "\0"),
};
/* clang-format on */

static void txn_bytes_are_stable(void **unused)
{
    struct buf bytes = BUF_INIT;

    (void)unused;
    txn_else(request, nest(&bytes));
    request->compares[request->compares_count++] =
        (struct state_compare){.type = STATE_COMPARE_VALUE,
                               .key = (const uint8_t *)"c",
                               .end = (const uint8_t *)"e",
                               .key_size = 1,
                               .end_size = 1,
                               .relation = STATE_LESS,
                               .value = (const uint8_t *)"v",
                               .value_size = 1};
    txn_then(request, with(op_leased("p", 7), STATE_PREVIOUS | STATE_IGNORE_VALUE));
    txn_then(request, with(op_from(STATE_OP_DELETE, "d"), STATE_PREVIOUS));
    txn_then(request, with(op_from(STATE_OP_RANGE, "r"), STATE_DESCENDING | STATE_COUNT_ONLY));
    txn_then(request, op_lease(STATE_OP_GRANT, 7, 60));
    txn_then(request, with(op_lease(STATE_OP_REVOKE, 7, 0), STATE_IN_PARTS));
    request->ops[2].query = (struct state_range_query){1, 2, 3, 5, 6, 7, STATE_BY_VALUE};
    request->ops[4].max_grant_index = 9;
    for (unsigned round = 0; round < 2; round++) { /* the second encodes what the first decoded */
        nest(&bytes);
        assert_int_equal(bytes.size, sizeof GOLDEN_TXN - 1);
        assert_memory_equal(bytes.data, GOLDEN_TXN, bytes.size);
        for (size_t size = 0; size < bytes.size; size++) {
            assert_int_equal(state_txn_decode(GOLDEN_TXN, size, request), -RD_EINVALID);
        }
        assert_int_equal(state_txn_decode(GOLDEN_TXN, bytes.size, request), 0);
    }
    buf_done(&bytes);
}

static void make_golden_state(void)
{
    fill(2);
    txn_then(request, op_leased("k00000", 7));
    assert_int_equal(apply(op_delete("k00001")).revision, 4);
    restart();
}

static void rows_and_digest_are_stable(void **unused)
{
    (void)unused;
    make_golden_state();
    assert_int_equal(world.rows.count, 4);
    for (unsigned i = 0; i < 4; i++) {
        const struct state_row *row = &world.rows.rows[i];
        const struct row *golden = &GOLDEN_ROWS[i];

        assert_false(row->deleted);
        assert_true(row->key_size == golden->key_size && row->value_size == golden->value_size);
        assert_memory_equal(world.rows.bytes.data + row->key_offset, golden->key, row->key_size);
        assert_memory_equal(world.rows.bytes.data + row->value_offset, golden->value,
                            row->value_size);
    }
    assert_int_equal(state_digest(world.state), GOLDEN_DIGEST);
}

static int load_row(struct state *s, const struct row *row)
{
    return state_load_row(s, row->key, row->key_size, row->value, row->value_size);
}

static void invalid_and_repeated_rows_are_refused(void **unused)
{
    (void)unused;
    for (size_t i = 0; i < sizeof CORRUPT_ROWS / sizeof *CORRUPT_ROWS; i++) {
        assert_int_equal(load_row(world.state, &CORRUPT_ROWS[i]), -RD_ECORRUPT);
    }
    for (unsigned i = 0; i < 4; i++) {
        assert_int_equal(load_row(world.state, &GOLDEN_ROWS[i]), 0);
        assert_int_equal(load_row(world.state, &GOLDEN_ROWS[i]), -RD_ECORRUPT);
    }
}

static void flipped_bits_and_missing_rows_are_found(void **unused)
{
    (void)unused;
    make_golden_state();
    for (size_t bit = 0; bit < 8 * world.rows.bytes.size; bit++) {
        struct state *s = state_new();

        world.rows.bytes.data[bit / 8] ^= (uint8_t)(1U << bit % 8);
        assert_int_equal(load(s, &world.rows), -RD_ECORRUPT);
        world.rows.bytes.data[bit / 8] ^= (uint8_t)(1U << bit % 8);
        state_free(s);
    }
    for (unsigned missing = 0; missing < 4; missing++) {
        struct state *s = state_new();

        for (unsigned i = 1; i < 4; i++) {
            assert_int_equal(load_row(s, &GOLDEN_ROWS[(missing + i) % 4]), 0);
        }
        assert_int_equal(state_finish_load(s, 4, 1, 4, GOLDEN_DIGEST), -RD_ECORRUPT);
        state_free(s);
    }
}

static void a_state_continues_in_another_cluster(void **unused)
{
    (void)unused;
    make_golden_state();
    state_forget_all_requests(world.state);
    state_skip_revisions(world.state, 1000, NULL);
    assert_int_equal(state_get_history_stats(world.state).oldest_revision, 1004);
    restart();
    assert_int_equal(world.rows.count, 3); /* the new revision deleted nothing */
    assert_int_equal(state_level(world.state), 2);
    assert_int_equal(state_get_history_stats(world.state).changes_count, 0);
    struct state_result r = apply(op_lease(STATE_OP_REVOKE, 7, 0));
    assert_true(r.deleted == 1 && r.revision == 1005);
}

static void compaction_drops_only_earlier_revisions(void **unused)
{
    struct state_op range = op_from(STATE_OP_RANGE, "a");

    (void)unused;
    state_set_history_limit(world.state, 1 << 20);
    state_compact_history(world.state, apply(op_lease(STATE_OP_GRANT, 7, 10)).revision);
    apply(op_put("a", "1"));
    uint64_t kept = apply(op_put("a", "2")).revision;
    apply(op_put("a", "3"));
    uint64_t digest = state_digest(world.state);
    state_compact_history(world.state, kept);
    state_compact_history(world.state, kept - 1);
    assert_int_equal(state_get_history_stats(world.state).changes_count, 2);
    range.query.revision = kept;
    assert_int_equal(read_with(range).code, 0);
    range.query.revision--;
    assert_int_equal(read_with(range).code, -RD_ECOMPACTED);
    state_compact_history(world.state, kept + 1);
    assert_int_equal(state_get_history_stats(world.state).changes_count, 1);
    assert_int_equal(state_digest(world.state), digest);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(transactions_have_8_levels),
        TEST(lists_have_128_elements_and_1024_in_all),
        TEST(an_operation_deletes_10000_keys),
        TEST(an_operation_in_parts_must_be_the_only_one),
        TEST(a_transaction_examines_100000_keys),
        TEST(a_read_examines_only_what_it_may_return),
        TEST(a_key_that_a_read_passes_counts_a_quarter),
        TEST(a_key_that_displaces_another_counts_in_full),
        TEST(a_page_only_counts_the_later_changes_of_other_pages),
        TEST(the_answer_to_an_entry_counts_nothing),
        TEST(undone_changes_count_as_examined),
        TEST(stored_values_count_as_examined),
        TEST(ids_and_ttls_are_bounded),
        TEST(a_read_changes_nothing),
        TEST(txn_bytes_are_stable),
        TEST(rows_and_digest_are_stable),
        TEST(invalid_and_repeated_rows_are_refused),
        TEST(flipped_bits_and_missing_rows_are_found),
        TEST(a_state_continues_in_another_cluster),
        TEST(compaction_drops_only_earlier_revisions),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
