/* Evictions, by hand and after a loss of entries, and the internal keys, which no client sees. */
#include <stdio.h>

#include "../call/desk.h"
#include "../state/build.h"
#include "core/node/locks/eviction.h"
#include "core/state/internal_keys.h"

#define NONE ((struct admin_request){0})
#define LEASE(id) ((struct admin_request){.lease = (id)})

enum { HOUR_MS = 3600000 };

static struct client holder, waiter, c;

static const struct state *state_now(void)
{
    return state_at(desk.rig, desk.id);
}

static struct client *ask(enum native_op op, const char *key, struct admin_request request)
{
    desk_native(&c, desk.port, op, key, NULL, request, 0);
    return &c;
}

/* The holder has lease 1, and the waiter lease 2. Node 2 follows. */
static void open_line(void **state, uint64_t ttl_ms)
{
    const struct admin_request request = {.ttl_ms = ttl_ms};

    desk_open(state, 3, 2);
    desk_native(&holder, desk.port, NATIVE_LOCK, "a", "first", request, 0);
    (void)desk_answer(&holder);
    desk_native(&waiter, desk.port, NATIVE_LOCK, "a", "second", request, HOUR_MS);
    desk_until(state_key_count(state_now()) == 2);
}

static void the_lock_moves_when_the_last_renewal_has_expired(void **state)
{
    open_line(state, TTL_MS);
    mono_ms renewed = desk.rig->now;
    (void)desk_answer(ask(NATIVE_RENEW, NULL, LEASE(1)));
    assert_has(desk_answer(ask(NATIVE_EVICT, "a", NONE)), "\"value\":\"first\",\"lease\":\"1\"");
    assert_has(desk_answer(ask(NATIVE_HOLDER, "a", NONE)), "\"evicted\":true");
    for (int i = 0; waiter.call; i++) {
        assert_true(i < 1000);
        assert_int_equal(desk_failure(ask(i % 2 ? NATIVE_RENEW : NATIVE_HOLD, "a", LEASE(1))),
                         -RD_ENO_LEASE);
        assert_true(i > 1 || strcmp(c.text, "{\"evicted\":true}") == 0);
        desk_run(10);
    }
    assert_has(desk_answer(&waiter), "\"lease\":\"2\"");
    assert_true(desk.rig->now > renewed + TTL_MS);
}

static void an_evicted_holder_is_told_and_may_write_and_release(void **state)
{
    struct client stream;
    struct state_kv key;

    open_line(state, HOUR_MS);
    assert_true(state_get(state_now(), "a/1", 3, &key));
    const struct admin_request fence = {.has_fence = true, .fence = key.create_revision};
    desk_native(&stream, desk.socket, NATIVE_WATCH_HOLDER, "a", NULL, LEASE(1), 0);
    desk_until(stream.messages == 1);
    assert_int_equal(desk_failure(ask(NATIVE_EVICT, "b", NONE)), -RD_ENOT_FOUND);
    assert_int_equal(desk_failure(ask(NATIVE_EVICT, "a",
                                      (struct admin_request){.has_fence = true, .fence = 999})),
                     -RD_ESTALE_FENCE);
    (void)desk_answer(ask(NATIVE_EVICT, "a", fence));
    desk_until(stream.messages == 2);
    uint64_t revision = state_revision(state_now());
    for (int i = 0; i < 2; i++) {
        desk_native(&c, desk.port, NATIVE_LOCK, i ? "a" : "b", "again", LEASE(1), 0);
        assert_int_equal(desk_failure(&c), -RD_ENO_LEASE);
    }
    desk_native(&c, desk.socket, NATIVE_ENTER, "b", "again", LEASE(1), 0);
    assert_int_equal(desk_failure(&c), -RD_ENO_LEASE);
    assert_int_equal(state_revision(state_now()), revision);

    struct admin_request locked = fence;
    locked.fence_lock_name = blob_copy("a", 1);
    desk_native(&c, desk.port, NATIVE_PUT, "k", "v", locked, 0);
    (void)desk_answer(&c);
    assert_non_null(waiter.call);
    assert_has(desk_answer(ask(NATIVE_REVOKE, NULL, LEASE(1))), "\"deleted\":1,");
    assert_has(c.text, "\"released\":\"a\"");
    (void)desk_answer(&waiter);
    assert_int_equal(lease_is_evicted(state_now(), 1), false);
}

static struct state_answer *range_of_all(struct state_range_query query)
{
    const struct state_op all = {.type = STATE_OP_RANGE,
                                 .key = (const uint8_t *)"",
                                 .key_size = 1,
                                 .end = (const uint8_t *)"",
                                 .end_size = 1,
                                 .query = query};
    struct state_answer *found = mem_zalloc(sizeof *found);
    struct blob *txn = state_txn_encode_single(NULL, &all);
    struct state_result result;

    state_run_read_txn(state_now(), txn->data, txn->size, &result, found);
    assert_int_equal(result.code, 0);
    blob_unref(txn);
    return found;
}

static void no_client_sees_the_key_of_an_eviction(void **state)
{
    struct internal_key own;
    struct client stream;

    (void)candidate_flag_op(STATE_OP_PUT, CANDIDATE_FLAG_EVICTED, 1, &own);
    open_line(state, HOUR_MS);
    const struct state_range_query queries[] = {
        {0}, {.limit = 2}, {.revision = state_revision(state_now())}};
    desk_native(&stream, desk.socket, NATIVE_WATCH, "", NULL,
                (struct admin_request){.is_prefix_watch = true}, 0);
    (void)desk_answer(ask(NATIVE_EVICT, "a", NONE));
    assert_true(lease_is_evicted(state_now(), 1) && state_lock_queue_count(state_now()) == 1);
    assert_int_equal(state_key_count(state_now()), 2);
    assert_null(strstr(desk_answer(ask(NATIVE_LIST, NULL, NONE)), "raftd"));
    assert_has(desk_answer(ask(NATIVE_LEASES, NULL, LEASE(1))), "\"keys\":[\"a/1\"]");
    for (size_t i = 0; i < sizeof queries / sizeof *queries; i++) {
        struct state_answer *found = range_of_all(queries[i]);

        assert_true(found->keys_count == 2 && found->steps[0].matched_count == 2 &&
                    !found->steps[0].has_more_keys);
        answer_free(found);
    }
    for (enum native_op op = NATIVE_GET; op <= NATIVE_DELETE; op++) {
        struct admin_request request = {.key = blob_copy(own.bytes, own.size)};

        desk_start(&c, native_call_new(desk.port, &native_methods[op], &request,
                                       &(struct native_options){0}, desk_sink(NULL), &c));
        assert_int_equal(desk_failure(&c), -RD_EPERMISSION);
    }
    assert_null(strstr(stream.text, "  ")); /* an event whose key begins with a zero byte */
}

/* ---- After a loss of entries ---- */

static void apply(struct world *w, struct state_op op)
{
    struct state_txn *txn = txn_new();

    txn_then(txn, op);
    assert_int_equal(world_apply(w, NULL, txn).code, 0);
    mem_free(txn);
}

static void a_loss_evicts_all_contestants(void **state)
{
    static const struct {
        const char *key;
        uint64_t lease;
    } keys[] = {{"a/2", 2}, {"a/1", 1}, {"a/3", 3},  {"b/3", 3},
                {"b/2", 2}, {"a/5", 4}, {"other", 1}};
    enum { KEYS = sizeof keys / sizeof *keys };
    struct world w = world_new();
    struct state *s = w.state;

    (void)state;
    for (uint64_t id = 1; id <= 5; id++) {
        apply(&w, (struct state_op){.type = STATE_OP_GRANT, .lease = id, .ttl_s = 9});
    }
    for (size_t i = 0; i < KEYS; i++) {
        apply(&w, (struct state_op){.type = STATE_OP_PUT,
                                    .key = (const uint8_t *)keys[i].key,
                                    .key_size = (uint16_t)strlen(keys[i].key),
                                    .lease = keys[i].lease});
    }
    eviction_after_data_loss(s, 1000, NULL);
    assert_true(state_revision(s) == 1000 && state_key_count(s) == KEYS);
    apply(&w, (struct state_op){.type = STATE_OP_GRANT, .lease = 6, .ttl_s = 9});
    for (uint64_t id = 1; id <= 6; id++) {
        assert_int_equal(lease_is_evicted(s, id), id <= 3);
        assert_int_equal(lease_predates_data_loss(s, id), id <= 5);
    }
    world_done(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        desk_test(the_lock_moves_when_the_last_renewal_has_expired),
        desk_test(an_evicted_holder_is_told_and_may_write_and_release),
        desk_test(no_client_sees_the_key_of_an_eviction),
        cmocka_unit_test(a_loss_evicts_all_contestants),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
