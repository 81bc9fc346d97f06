/* The engine: order, shares of the turn, deadlines, and the ends of calls that wait. */
#include "desk.h"

#define NONE ((struct admin_request){0})

static mono_ms timeouts(unsigned count)
{
    return (mono_ms)count * desk.calls.config.election_timeout_ms;
}

static uint64_t new_lease(void)
{
    struct client c;

    desk_native(&c, desk.port, NATIVE_GRANT, NULL, NULL, (struct admin_request){.ttl_ms = 3600000},
                0);
    (void)desk_answer(&c);
    return desk.last_lease;
}

/* The put and the revocation arrive in one turn. */
static int put_then_revoke(struct frontend *e, struct client *put, struct client *revoke)
{
    const struct admin_request leased = {.lease = new_lease()};

    desk_native(put, e, NATIVE_PUT, "k", "v", leased, 0);
    desk_native(revoke, e, NATIVE_REVOKE, NULL, NULL, leased, 0);
    (void)desk_answer(revoke);
    return desk_failure(put);
}

static void only_an_ordered_entrance_lets_no_revocation_overtake(void **state)
{
    struct client put, revoke;

    desk_open(state, 3, 2);
    assert_int_equal(put_then_revoke(desk.socket, &put, &revoke), 0);
    assert_true(put.order < revoke.order);
    assert_has(revoke.text, "\"deleted\":1");
    assert_int_equal(put_then_revoke(desk.port, &put, &revoke), -RD_ENO_LEASE);
}

static uint32_t spins;

static void spin(struct call *call)
{
    spins++;
    call_yield(call, spin);
}

static void a_flood_gets_only_the_share_of_its_lane(void **state)
{
    static const struct method flood = {spin, CALL_UNCOUNTED, 0};
    struct client spinner, renewal, get;

    desk_open(state, 1, 1);
    const struct admin_request lease = {.lease = new_lease()};
    desk_start(&spinner, call_new(desk.port, &flood, desk_sink(NULL), &spinner));
    spins = 0;
    desk_run(1);
    assert_int_equal(spins, SHARE_STEPS);
    desk.port->runs_only_urgent = true;
    desk_native(&renewal, desk.port, NATIVE_RENEW, NULL, NULL, lease, 0);
    desk_native(&get, desk.socket, NATIVE_LIST, NULL, NULL, NONE, 0);
    assert_int_equal(desk_failure(&renewal) | desk_failure(&get), 0);
    assert_int_equal(spins, SHARE_STEPS);
}

static void calls_are_counted_on_each_entrance(void **state)
{
    struct client c;

    desk_open(state, 1, 1);
    for (struct frontend *e = desk.calls.frontends; e < desk.calls.frontends + 2; e++) {
        desk_native(&c, e, NATIVE_PUT, "k", "v", NONE, 0);
        (void)desk_answer(&c);
        desk_native(&c, e, NATIVE_GET, "other", NULL, NONE, 0);
        assert_int_equal(desk_failure(&c), -RD_ENOT_FOUND);
    }
    const struct call_count *counts = desk.calls.counts_by_kind;
    assert_true(counts[CALL_WRITE].answered == 2 && counts[CALL_WRITE].failed == 0);
    assert_true(counts[CALL_READ].answered == 0 && counts[CALL_READ].failed == 2);
    assert_int_equal(desk.calls.slots_count, 1);
}

static void without_a_quorum_only_a_call_with_a_timeout_waits(void **state)
{
    struct client patient, hurried;

    desk_open(state, 3, 2);
    rig_kill(desk.rig, 1);
    rig_kill(desk.rig, 3);
    desk_until(calls_lack_leader(&desk.calls, CALL_LEADERLESS_T));
    mono_ms began = desk.calls.now;
    desk_native(&patient, desk.socket, NATIVE_PUT, "k", "v",
                (struct admin_request){.timeout_ms = 300}, 0);
    desk_native(&hurried, desk.port, NATIVE_PUT, "k", "v", NONE, 0);
    assert_int_equal(desk_failure(&hurried), -RD_ENO_LEADER);
    assert_in_range(desk.rig->now - began, 1, 3);
    assert_int_equal(desk_failure(&patient), -RD_ENO_QUORUM);
    assert_in_range(desk.rig->now - began, 300, 302);
    assert_has(hurried.why, "1 of 3 voters reachable");
    assert_string_equal(hurried.why, patient.why);
}

static void watch(struct client *c, struct frontend *e)
{
    desk_native(c, e, NATIVE_WATCH, "k", NULL, NONE, 0);
    desk_until(c->messages == 1);
}

static void an_isolated_node_cuts_its_streams(void **state)
{
    struct client stream, stays;

    desk_open(state, 3, 2);
    watch(&stream, desk.port);
    watch(&stays, desk.socket);
    stays.call->survives_leader_loss = true;
    rig_cut(desk.rig, 2, true);
    assert_int_equal(desk_failure(&stream), -RD_ENO_QUORUM);
    assert_int_equal(desk.calls.now - desk.calls.leaderless_since, timeouts(CALL_ISOLATED_T));
    assert_true(stream.is_cut && stays.call);
}

static void a_stream_with_a_timeout_waits_that_long_for_its_beginning(void **state)
{
    struct client stream;

    desk_open(state, 3, 2);
    rig_cut(desk.rig, 2, true);
    const struct admin_request patient = {.timeout_ms = (uint32_t)timeouts(4 * CALL_ISOLATED_T)};
    desk_native(&stream, desk.socket, NATIVE_WATCH_HOLDER, "k", NULL, patient, 0);
    desk_run(timeouts(2 * CALL_ISOLATED_T));
    rig_cut(desk.rig, 2, false);
    desk_until(stream.messages || !stream.call);
    assert_non_null(stream.call);
}

static void a_removed_node_ends_a_stream_after_its_last_event(void **state)
{
    struct client idle, slow;

    desk_open(state, 3, 2);
    watch(&idle, desk.port);
    watch(&slow, desk.port);
    slow.is_full = true;
    desk_put("k", 0);
    assert_code(remove_server(desk.rig, 1, 2, false), 0);
    desk_until(node_is_removed(desk.calls.config.node));
    desk_run(1);
    assert_int_equal(idle.code, -RD_EREMOVED);
    assert_non_null(slow.call);
    slow.is_full = false;
    desk_run(1);
    assert_int_equal(slow.code, -RD_EREMOVED);
    assert_has(slow.text, "k @");
}

static void each_entrance_limits_its_held_calls(void **state)
{
    struct client streams[DESK_HELD_MAX], more;

    desk_open(state, 1, 1);
    for (uint32_t i = 0; i < DESK_HELD_MAX; i++) {
        watch(&streams[i], desk.port);
    }
    desk_native(&more, desk.port, NATIVE_WATCH, "k", NULL, NONE, 0);
    assert_int_equal(desk_failure(&more), -RD_ETOO_MANY);
    watch(&more, desk.socket);
    calls_mark_client_left(streams[0].call);
    desk_until(streams[0].is_cut);
    watch(&streams[0], desk.port);
    assert_int_equal(watch_count(state_watches(state_at(desk.rig, 1))), DESK_HELD_MAX + 1);
}

/* The next call gets the same token. */
static void a_dropped_call_gets_no_answer(void **state)
{
    struct client gone, next;

    desk_open(state, 3, 1);
    desk.rig->drop = drop_all_appends;
    desk_native(&gone, desk.socket, NATIVE_PUT, "k", "v", NONE, 0);
    desk_run(2);
    calls_detach_client(gone.call);
    desk_native(&next, desk.socket, NATIVE_DELETE, "other", NULL, NONE, 0);
    desk.rig->drop = NULL;
    assert_has(desk_answer(&next), "\"deleted\":0");
    desk_run(timeouts(2));
    assert_int_equal(gone.order, 0);
}

static const struct user *no_user(const void *arg, const struct user *user)
{
    (void)arg;
    (void)user;
    return NULL;
}

static void the_calls_of_a_removed_user_are_cut(void **state)
{
    static const struct user user = {.name = "app"};
    struct client own, other;

    desk_open(state, 1, 1);
    watch(&own, desk.port);
    watch(&other, desk.port);
    own.call->user = &user;
    calls_replace_users(&desk.calls, no_user, NULL);
    desk_put("k", 0);
    assert_true(own.is_cut && own.code == -RD_ENO_USER && own.messages == 1);
    assert_int_equal(other.messages, 2);
}

/* Returns when node 3 has freed its keys for a snapshot, which it cannot read from its disk yet. */
static void open_while_loading(void **state)
{
    rig_stage(100);
    desk_open(state, 3, 3);
    rig_stage(0);
    struct rig *g = desk.rig;
    g->checkpoints = true;
    desk_put("k", 0);
    rig_cut(g, 3, true);
    for (uint64_t token = 7000; token < 7030; token++) {
        rig_write(g, 1, token, "other", "x", 1000);
        rig_run(g, 20);
    }
    g->disks[3].reads_fail = true;
    rig_cut(g, 3, false);
    desk_until(!node_keys_are_loaded(g->nodes[3]));
}

static void calls_wait_while_a_snapshot_is_loaded(void **state)
{
    struct client get, put;

    open_while_loading(state);
    desk_native(&put, desk.socket, NATIVE_PUT, "new", "v", NONE, 0);
    desk_native(&get, desk.port, NATIVE_GET, "k", NULL,
                (struct admin_request){.allow_stale_read = true}, 0);
    desk_run(300);
    assert_true(get.call && put.call);
    assert_true(calls_next_due_time(&desk.calls) > desk.rig->now);
    desk.rig->disks[3].reads_fail = false;
    assert_has(desk_answer(&get), "\"k\"");
    (void)desk_answer(&put);
}

static void a_call_does_not_wait_for_a_snapshot_beyond_its_deadline(void **state)
{
    struct client get;

    open_while_loading(state);
    desk_native(&get, desk.port, NATIVE_GET, "k", NULL,
                (struct admin_request){.allow_stale_read = true}, 0);
    assert_int_equal(desk_failure(&get), -RD_ENOT_READY);
    assert_has(get.why, "is loading a snapshot");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        desk_test(calls_wait_while_a_snapshot_is_loaded),
        desk_test(a_call_does_not_wait_for_a_snapshot_beyond_its_deadline),
        desk_test(only_an_ordered_entrance_lets_no_revocation_overtake),
        desk_test(a_flood_gets_only_the_share_of_its_lane),
        desk_test(calls_are_counted_on_each_entrance),
        desk_test(without_a_quorum_only_a_call_with_a_timeout_waits),
        desk_test(an_isolated_node_cuts_its_streams),
        desk_test(a_stream_with_a_timeout_waits_that_long_for_its_beginning),
        desk_test(a_removed_node_ends_a_stream_after_its_last_event),
        desk_test(each_entrance_limits_its_held_calls),
        desk_test(a_dropped_call_gets_no_answer),
        desk_test(the_calls_of_a_removed_user_are_cut),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
