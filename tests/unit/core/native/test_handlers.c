/* The handlers of raftd's own requests, on the engine. */
#include <stdio.h>
#include <stdlib.h>

#include "../call/desk.h"

#define NONE ((struct admin_request){0})

enum { HOUR_MS = 3600000 };

static uint64_t revision(void)
{
    return state_revision(state_at(desk.rig, desk.id));
}

static uint64_t leases(void)
{
    return state_lease_count(state_at(desk.rig, desk.id));
}

static void lock(struct client *c, uint64_t ttl_ms, uint64_t wait_ms)
{
    desk_native(c, desk.port, NATIVE_LOCK, "a", "v", (struct admin_request){.ttl_ms = ttl_ms},
                wait_ms);
}

/* Its lease is 1. */
static void open_held(void **state, uint32_t voters, raft_id id)
{
    struct client holder;

    desk_open(state, voters, id);
    lock(&holder, HOUR_MS, 0);
    assert_has(desk_answer(&holder), "\"lease\":\"1\"");
}

static void release(void)
{
    struct client c;

    desk_native(&c, desk.socket, NATIVE_REVOKE, NULL, NULL, (struct admin_request){.lease = 1}, 0);
    (void)desk_answer(&c);
}

/* ---- Locks ---- */

static void a_contestant_is_renewed_until_it_wins(void **state)
{
    struct client waiter;

    open_held(state, 3, 2);
    lock(&waiter, TTL_MS, HOUR_MS);
    desk_run(3 * (mono_ms)TTL_MS);
    assert_non_null(waiter.call);
    release();
    assert_has(desk_answer(&waiter), "\"lease\":\"2\"");
}

static void a_contestant_that_does_not_win_leaves_no_lease(void **state)
{
    struct client c;

    open_held(state, 3, 2);
    lock(&c, HOUR_MS, 50);
    assert_int_equal(desk_failure(&c), -RD_ECONFLICT);
    assert_has(c.text, "{\"holder\":{\"name\":\"a\",\"value\":\"v\",\"lease\":\"1\"");
    assert_int_equal(leases(), 1);

    lock(&c, HOUR_MS, HOUR_MS);
    desk_until(leases() == 2);
    calls_mark_client_left(c.call);
    desk_until(leases() == 1);

    lock(&c, HOUR_MS, HOUR_MS);
    desk_until(leases() == 2);
    calls_begin_shutdown(desk.port);
    assert_int_equal(desk_failure(&c), -RD_ENOT_READY);
    assert_int_equal(leases(), 1);
}

static void a_lease_is_revoked_when_the_leader_is_back(void **state)
{
    struct client c;

    open_held(state, 3, 2);
    lock(&c, HOUR_MS, HOUR_MS);
    desk_until(leases() == 2);
    rig_cut(desk.rig, 2, true);
    assert_int_equal(desk_failure(&c), -RD_ENO_QUORUM);
    desk_run(3 * (mono_ms)CALL_RETRY_MS);
    rig_cut(desk.rig, 2, false);
    desk_until(leases() == 1);
}

/* The desk's node misses the last of these writes. */
static void hang_disk(void)
{
    desk.rig->disk_held[desk.id] = true;
    for (int i = 0; i < 20; i++) {
        (void)submit(desk.rig, 1, put_of("other", 0));
        desk_run(10);
    }
}

static void a_short_stall_ends_no_call(void **state)
{
    struct client waiter, watcher;

    open_held(state, 3, 2);
    lock(&waiter, TTL_MS, HOUR_MS);
    desk_native(&watcher, desk.port, NATIVE_WATCH, "k", NULL, NONE, 0);
    desk_until(leases() == 2);
    for (int round = 0; round < 5; round++) {
        hang_disk();
        desk_run(2500);
        desk.rig->disk_held[2] = false;
        desk_run(100);
    }
    release();
    assert_has(desk_answer(&waiter), "\"lease\":\"2\"");
    assert_non_null(watcher.call);
}

/* Both leases would last for an hour. */
static void a_node_that_is_behind_ends_calls_and_releases_locks(void **state)
{
    struct client waiter, watcher, c;

    open_held(state, 3, 2);
    lock(&waiter, HOUR_MS, HOUR_MS);
    desk_native(&watcher, desk.socket, NATIVE_WATCH, "k", NULL, NONE, 0);
    watcher.call->survives_leader_loss = true;
    desk_until(leases() == 2);
    hang_disk();
    assert_int_equal(desk_failure(&waiter), -RD_ENO_LEADER);
    assert_int_equal(desk_failure(&watcher), -RD_ENO_LEADER);
    assert_has(watcher.why, "cannot apply");
    desk_until(state_lease_count(state_at(desk.rig, 1)) == 1);

    desk_native(&c, desk.port, NATIVE_PUT, "k", "v", NONE, 0);
    assert_int_equal(desk_failure(&c), -RD_ENO_LEADER);
    desk_native(&c, desk.port, NATIVE_WATCH, "k", NULL,
                (struct admin_request){.has_start_after = true, .start_after = revision()}, 0);
    assert_int_equal(desk_failure(&c), -RD_ENO_LEADER);
    desk_native(&c, desk.port, NATIVE_REVOKE, NULL, NULL, (struct admin_request){.lease = 1}, 0);
    assert_int_equal(desk_failure(&c), -RD_EUNKNOWN_OUTCOME);
    assert_int_equal(state_lease_count(state_at(desk.rig, 1)), 0);
}

/* The follower does not know the holder yet. */
static void a_fence_is_stale_only_after_a_read(void **state)
{
    struct client c;

    desk_open(state, 3, 2);
    starved = 2;
    desk.rig->drop = drop_appends;
    (void)grant(desk.rig, 7);
    uint64_t fence = succeeds(desk.rig, submit(desk.rig, 1, put_of("a/7", 7)))->result.revision;
    for (uint64_t wrong = 0; wrong < 2; wrong++) {
        const struct admin_request r = {
            .fence_lock_name = blob_copy("a", 1), .has_fence = true, .fence = fence + wrong};

        desk_native(&c, desk.socket, NATIVE_PUT, "k", "v", r, 0);
        assert_int_equal(c.call->node_request, ASK_READ);
        desk.rig->drop = NULL;
        assert_int_equal(desk_failure(&c), wrong ? -RD_ESTALE_FENCE : 0);
    }
}

/* ---- Watches ---- */

static void expect_news(struct client *c, const char *keys, uint64_t complete)
{
    char text[64];

    (void)snprintf(text, sizeof text, "%s@%u ", keys, (unsigned)complete);
    desk_until(c->text[0]);
    assert_string_equal(c->text, text);
    c->text[0] = 0;
}

/* The message is full before the watch has seen that the revision has no more events for it. */
static void the_last_event_of_a_revision_completes_it(void **state)
{
    static char large[70000];
    struct state_txn *txn = mem_alloc(sizeof *txn);
    struct client c;

    desk_open(state, 1, 1);
    desk_native(&c, desk.port, NATIVE_WATCH, "k", NULL, NONE, 0);
    expect_news(&c, "", revision());
    state_txn_init(txn);
    txn->ops[txn->ops_count++] = (struct state_op){.type = STATE_OP_PUT,
                                                   .key = (const uint8_t *)"k",
                                                   .key_size = 1,
                                                   .value = (uint8_t *)large,
                                                   .value_size = sizeof large};
    txn->ops[txn->ops_count++] =
        (struct state_op){.type = STATE_OP_PUT, .key = (const uint8_t *)"x", .key_size = 1};
    uint64_t first =
        succeeds(desk.rig, submit(desk.rig, 1, state_txn_to_blob(txn)))->result.revision;
    (void)succeeds(desk.rig, submit(desk.rig, 1, put_of("k", 0)));
    mem_free(txn);
    desk_run(1);
    char text[64];
    (void)snprintf(text, sizeof text, "k @%u k ", (unsigned)first);
    expect_news(&c, text, first + 1);
}

static void a_checkpoint_and_a_stop_tell_the_revision(void **state)
{
    struct client c, silent;

    desk_open(state, 1, 1);
    desk_native(&c, desk.port, NATIVE_WATCH, "k", NULL,
                (struct admin_request){.wants_watch_progress = true}, 0);
    desk_native(&silent, desk.socket, NATIVE_WATCH, "k", NULL, NONE, 0);
    expect_news(&c, "", revision());
    desk_until(silent.messages);
    desk_put("other", 0);
    calls_on_checkpoint(&desk.calls);
    calls_on_checkpoint(&desk.calls);
    expect_news(&c, "", revision());
    desk_put("other", 0);
    calls_begin_shutdown(desk.port);
    assert_int_equal(strtoull(desk_answer(&c) + 1, NULL, 10), revision());
    assert_true(silent.call && silent.messages == 1);
}

static void a_watch_behind_the_history_says_where_that_begins(void **state)
{
    struct client c;

    desk_open(state, 1, 1);
    uint64_t before = revision();
    desk_put("k", 0);
    desk_put("k", 0);
    node_compact_history(desk.calls.config.node, revision());
    desk_native(&c, desk.port, NATIVE_WATCH, "k", NULL,
                (struct admin_request){.has_start_after = true, .start_after = before}, 0);
    assert_int_equal(desk_failure(&c), -RD_ECOMPACTED);
    assert_has(c.text, "{\"oldest_revision\":");
    assert_int_equal(desk.port->watches_cancelled, 1);
}

static void a_watch_after_a_revision_above_the_leaders_is_refused(void **state)
{
    struct client c;

    desk_open(state, 3, 2);
    desk_native(&c, desk.port, NATIVE_WATCH, "k", NULL,
                (struct admin_request){.has_start_after = true, .start_after = revision() + 1}, 0);
    assert_int_equal(desk_failure(&c), -RD_EFUTURE);
    assert_has(c.why, "after revision 2, but the cluster is at 1: list the keys again");
    assert_int_equal(c.messages, 0);

    hang_disk();
    uint64_t leaders = state_revision(state_at(desk.rig, 1));
    assert_true(revision() < leaders);
    desk_native(&c, desk.port, NATIVE_WATCH, "other", NULL,
                (struct admin_request){.has_start_after = true, .start_after = leaders}, 0);
    desk_run(500);
    assert_true(c.call && c.messages == 0);
    desk.rig->disk_held[2] = false;
    expect_news(&c, "", leaders);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        desk_test(a_contestant_is_renewed_until_it_wins),
        desk_test(a_contestant_that_does_not_win_leaves_no_lease),
        desk_test(a_lease_is_revoked_when_the_leader_is_back),
        desk_test(a_short_stall_ends_no_call),
        desk_test(a_node_that_is_behind_ends_calls_and_releases_locks),
        desk_test(a_fence_is_stale_only_after_a_read),
        desk_test(the_last_event_of_a_revision_completes_it),
        desk_test(a_checkpoint_and_a_stop_tell_the_revision),
        desk_test(a_watch_behind_the_history_says_where_that_begins),
        desk_test(a_watch_after_a_revision_above_the_leaders_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
