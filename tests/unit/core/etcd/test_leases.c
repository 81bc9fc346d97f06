/* Keepalive streams and waiting locks of etcd, on the engine of a follower. */
#include <inttypes.h>
#include <stdio.h>

#include "../../ports/api/fixture.h"
#include "../call/desk.h"
#include "core/call/revocations.h"
#include "core/etcd/etcd.h"
#include "core/node/internal.h"

enum { LONG_S = 60, UNKNOWN = 9999 };

static struct client c;
static uint32_t questions; /* messages from node 2 to the leader */
static uint32_t asked;     /* the leases in them */
static uint64_t lost;      /* no reply about this lease arrives */

static void note(struct client *client, const void *message, bool is_answer)
{
    const Etcd__LeaseResponse *m = message;
    char text[64];

    if (!is_answer) {
        (void)snprintf(text, sizeof text, "%" PRId64 ":%" PRId64 " ", m->id, m->ttl);
        desk_note(client, text);
    }
}

static bool watch_link(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g;
    (void)to;
    if (msg->type != PEER_LEASES) {
        return false;
    }
    questions += from == 2 && !msg->leases->is_reply;
    asked += from == 2 && !msg->leases->is_reply ? msg->leases->count : 0;
    return msg->leases->is_reply && msg->leases->items[0].id == lost;
}

static void open_desk(void **state)
{
    desk_open(state, 3, 2);
    desk.rig->nodes[2]->config.api_url[0] = 'h'; /* so that it remembers renewals */
    desk.rig->drop = watch_link;
    questions = asked = 0;
    lost = 0;
}

static void grant_lease(uint64_t id, uint64_t ttl_s)
{
    const struct state_op op = {.type = STATE_OP_GRANT, .lease = id, .ttl_s = ttl_s};

    (void)submit(desk.rig, 1, state_txn_encode_single(NULL, &op));
    desk_until(state_find_lease(state_at(desk.rig, 2), id));
}

static struct call *new_call(struct client *client, const char *path)
{
    struct call *call =
        call_new(desk.port, &etcd_find_http_method(path)->handler, desk_sink(note), client);

    call->is_duplex = true;
    return call;
}

static void open_stream(void)
{
    desk_start(&c, new_call(&c, "lease/keepalive"));
}

static void feed(uint64_t id)
{
    struct pool pool = {0};
    Etcd__LeaseId *request = etcd_new_protobuf(&pool, TYPE(lease_id));

    request->id = (int64_t)id;
    call_add_request(c.call, request, pool);
}

static void lose_quorum(void)
{
    rig_kill(desk.rig, 1);
    rig_kill(desk.rig, 3);
}

/* ---- Keepalives ---- */

static void all_waiting_leases_go_to_the_leader_together(void **state)
{
    struct buf expected = BUF_INIT;

    open_desk(state);
    repeat_op(desk.rig, (struct state_op){.type = STATE_OP_GRANT, .ttl_s = LONG_S}, 300);
    open_stream();
    for (uint64_t id = 301; id > 0; id--) {
        feed(id);
        buf_printf(&expected, "%" PRIu64 ":%d ", id, id > 300 ? 0 : LONG_S);
    }
    call_half_close(c.call);
    assert_string_equal(desk_answer(&c), buf_str(&expected));
    assert_int_equal(questions, 1);
    buf_done(&expected);
}

static void many_streams_share_a_limit_of_renewals(void **state)
{
    enum { STREAMS = 5, EACH = 1500 };
    static struct client others[STREAMS];

    open_desk(state);
    lost = UNKNOWN;
    for (struct client *other = others; other < others + STREAMS; other++) {
        desk_start(other, c.call = new_call(other, "lease/keepalive"));
        for (int i = 0; i < EACH; i++) {
            feed(UNKNOWN + (uint64_t)i % 2); /* repeats would share a renewal */
        }
        call_half_close(c.call);
    }
    desk_run(10);
    for (int ms = 0; ms < 5; ms++) {
        desk_run(1);
        assert_in_range(desk.port->stream_subcall_count, 1, 2048 + STREAMS);
    }
    for (struct client *other = others; other < others + STREAMS; other++) {
        calls_mark_client_left(other->call);
        assert_int_equal(desk_failure(other), 0);
    }
    assert_int_equal(desk.port->stream_subcall_count, 0);
}

/* Go repeats a request every 500 ms until it has an answer. */
static void repeats_that_have_waited_share_a_renewal(void **state)
{
    open_desk(state);
    grant_lease(1, LONG_S);
    open_stream();
    for (int i = 0; i < 4; i++) {
        feed(i < 3 ? 1 : UNKNOWN);
    }
    call_half_close(c.call);
    assert_string_equal(desk_answer(&c), "1:60 1:60 1:60 9999:0 ");
    assert_int_equal(asked, 2);
}

/* Some clients count the TTL from their request. */
static void a_repeat_does_not_share_an_earlier_renewal(void **state)
{
    open_desk(state);
    grant_lease(1, LONG_S);
    open_stream();
    c.is_full = true;
    feed(1);
    desk_run(10);
    feed(1);
    c.is_full = false;
    call_half_close(c.call);
    assert_string_equal(desk_answer(&c), "1:60 1:60 ");
    assert_int_equal(asked, 2);
}

static void keep_busy(struct call *call)
{
    call_yield(call, keep_busy);
}

/* One round of the lane takes longer than an answer may wait. */
static void an_answer_does_not_grow_stale_in_a_long_line(void **state)
{
    static const struct method busy = {keep_busy, CALL_UNCOUNTED, METHOD_URGENT};
    static struct client others;

    open_desk(state);
    grant_lease(1, LONG_S);
    open_stream();
    desk.calls.config.election_timeout_ms = 10;
    for (int i = 0; i < 200 * SHARE_STEPS; i++) {
        calls_start_call(call_new(desk.port, &busy, desk_sink(note), &others));
    }
    feed(1);
    desk_run(1000);
    assert_string_equal(c.text, "1:60 ");
    assert_int_equal(asked, 1);
}

/* The port takes in at most SHARE_STEPS requests in a turn. */
static void a_turn_answers_as_many_as_it_takes_in(void **state)
{
    enum { TURNS = 16, STREAMS = TURNS * SHARE_STEPS };
    static struct client others[STREAMS];

    open_desk(state);
    grant_lease(1, LONG_S);
    for (struct client *other = others; other < others + STREAMS; other++) {
        desk_start(other, new_call(other, "lease/keepalive"));
    }
    for (int i = 0; i < STREAMS; i++) {
        c.call = others[i].call;
        feed(1);
        desk_run((i + 1) % SHARE_STEPS == 0);
    }
    desk_run(TURNS / 2);
    assert_int_equal(others[STREAMS - 1].messages, 1);
}

static void an_idle_stream_goes_on_and_is_not_counted(void **state)
{
    open_desk(state);
    grant_lease(1, LONG_S);
    open_stream();
    feed(UNKNOWN);
    feed(0);
    desk_run(10);
    feed(1);
    desk_run(10);
    assert_string_equal(c.text, "9999:0 0:0 1:60 ");
    assert_true(c.call && desk.port->long_call_slots.count == 0);
    calls_begin_shutdown(desk.port);
    assert_int_equal(desk_failure(&c), -RD_ENOT_READY);
    assert_true(c.is_cut);
}

static void a_stop_cuts_a_stream_that_is_never_idle(void **state)
{
    open_desk(state);
    open_stream();
    calls_begin_shutdown(desk.port);
    for (int i = 0; c.call; i++) {
        assert_true(i < 10);
        feed(UNKNOWN);
        desk_run(1);
    }
    assert_true(c.is_cut && c.messages == 1);
}

/* The patience of each request counts from its own arrival. */
static void an_old_stream_outlasts_an_election(void **state)
{
    open_desk(state);
    grant_lease(1, 12);
    open_stream();
    feed(1);
    desk_run(9000);
    rig_kill(desk.rig, 1);
    feed(1);
    call_half_close(c.call);
    assert_string_equal(desk_answer(&c), "1:12 1:12 ");
}

static void without_a_leader_the_client_learns_it_before_its_lease_ends(void **state)
{
    open_desk(state);
    grant_lease(1, 3);
    open_stream();
    mono_ms renewed = desk.rig->now;
    feed(1);
    desk_until(c.messages == 1);
    lose_quorum();
    feed(1);
    assert_int_equal(desk_failure(&c), -RD_ENO_LEADER);
    assert_in_range(desk.rig->now - renewed, 2500, 2900);
    assert_false(c.is_cut);
}

/* After a cut, Go asks again for all of its leases. */
static void a_short_lease_behind_a_long_one_only_cuts_the_stream(void **state)
{
    open_desk(state);
    grant_lease(1, LONG_S);
    grant_lease(2, 3);
    open_stream();
    mono_ms renewed = desk.rig->now;
    feed(2);
    desk_until(c.messages == 1);
    lose_quorum();
    feed(1);
    desk_run(1000);
    feed(2);
    (void)desk_failure(&c);
    assert_in_range(desk.rig->now - renewed, 2500, 2900);
    assert_true(c.is_cut && c.messages == 1 && desk.port->stream_subcall_count == 0);
}

static void an_answer_that_has_waited_is_not_sent(void **state)
{
    open_desk(state);
    grant_lease(1, LONG_S);
    grant_lease(2, 2);
    open_stream();
    c.is_full = true;
    feed(1);
    feed(2);
    desk_until(!state_find_lease(state_at(desk.rig, 2), 2));
    c.is_full = false;
    call_half_close(c.call);
    assert_string_equal(desk_answer(&c), "1:60 2:0 ");
    assert_int_equal(questions, 2);
}

static void a_slow_lease_delays_no_renewal_of_another(void **state)
{
    open_desk(state);
    grant_lease(1, LONG_S);
    grant_lease(2, 2);
    open_stream();
    lost = 1;
    feed(1);
    for (int i = 0; i < 6; i++) {
        desk_run(510);
        feed(2);
    }
    lost = 0;
    call_half_close(c.call);
    assert_string_equal(desk_answer(&c), "1:60 2:2 2:2 2:2 2:2 2:2 2:2 ");
}

static void the_lease_of_another_user_is_not_renewed(void **state)
{
    static const struct user user = {.name = "a", .key_prefix = "a/"};

    open_desk(state);
    grant_lease(1, LONG_S);
    grant_lease(2, LONG_S);
    desk_put("b/key", 2);
    open_stream();
    c.call->user = &user;
    feed(2);
    assert_int_equal(desk_failure(&c), -RD_EPERMISSION);
    open_stream();
    c.call->user = &user;
    feed(2);
    feed(1);
    call_half_close(c.call);
    assert_string_equal(desk_answer(&c), "2:0 1:60 ");
    assert_int_equal(node_lease_lasts_until(desk.rig->nodes[2], 2), 0);
}

static void ignore(struct lease_owner *owner, const struct revocation *done)
{
    (void)owner;
    (void)done;
}

static void each_lease_is_tied_to_the_owner_of_the_stream(void **state)
{
    static struct lease_owner owner;

    open_desk(state);
    grant_lease(1, LONG_S);
    grant_lease(2, LONG_S);
    open_stream();
    call_set_owner(c.call, &owner);
    feed(1);
    feed(2);
    call_half_close(c.call);
    (void)desk_answer(&c);
    assert_true(owner.bindings_count == 2 && owner.open_call_count == 0);
    revocations_start(desk.socket, &owner, ignore);
    open_stream();
    feed(1);
    feed(2);
    call_half_close(c.call);
    assert_string_equal(desk_answer(&c), "1:0 2:0 ");
}

/* ---- Locks ---- */

static void lock(struct client *client, uint64_t lease)
{
    static uint8_t name[] = "m";
    struct call *call = new_call(client, "lock/lock");
    struct pool pool = {0};
    Etcd__LockRequest *request = etcd_new_protobuf(&pool, TYPE(lock_request));

    request->name = (ProtobufCBinaryData){1, name};
    request->lease = (int64_t)lease;
    call_add_request(call, request, pool);
    desk_start(client, call);
    desk_run(50);
}

/* Lease 1 holds the lock. Then 2 waits, and then 3. */
static void form_line(void **state, struct client *second, struct client *third)
{
    open_desk(state);
    for (uint64_t id = 1; id <= 3; id++) {
        grant_lease(id, LONG_S);
    }
    lock(&c, 1);
    (void)desk_answer(&c);
    lock(second, 2);
    lock(third, 3);
    assert_true(second->call && third->call);
}

static void a_reset_takes_a_waiter_out_of_the_line(void **state)
{
    static struct client second, third;

    form_line(state, &second, &third);
    calls_mark_client_left(second.call);
    (void)submit(desk.rig, 1, revocation_of(1));
    (void)desk_answer(&third);
}

static void a_stop_cuts_a_waiter_and_it_keeps_its_place(void **state)
{
    static struct client second, third;

    form_line(state, &second, &third);
    calls_begin_shutdown(desk.port);
    desk_until(!second.call && !third.call);
    assert_true(second.is_cut && third.is_cut);
    desk.port->is_draining = false;
    lock(&third, 3);
    lock(&second, 2);
    (void)submit(desk.rig, 1, revocation_of(1));
    (void)desk_answer(&second);
    assert_non_null(third.call);
}

/* ---- Clients of JSON that move on ---- */

static unsigned ask_as_lavinmq(const char *path, uint64_t lease)
{
    struct call *call = call_new(
        desk.port, etcd_handler_or_redirect(&desk.calls, etcd_find_http_method(path), true),
        desk_sink(note), &c);
    struct pool pool = {0};
    Etcd__LeaseId *request = etcd_new_protobuf(&pool, &etcd__lease_id__descriptor);

    request->id = (int64_t)lease;
    call->retries_elsewhere = true;
    call_add_request(call, request, pool);
    call_half_close(call);
    desk_start(&c, call);
    desk_until(!c.call);
    return c.detail;
}

static unsigned renew_as_lavinmq(uint64_t lease)
{
    return ask_as_lavinmq("lease/keepalive", lease);
}

/* The client finds no other member. Returns the time until it has to give up. */
static mono_ms search_in_vain(uint64_t lease, mono_ms pause_ms, unsigned failure)
{
    const mono_ms began = desk.rig->now;

    assert_int_equal(renew_as_lavinmq(lease), failure);
    assert_in_range(desk.rig->now - began, 0, 5);
    do {
        assert_in_range(desk.rig->now - began, 0, 10000);
        desk_run(pause_ms);
    } while (renew_as_lavinmq(lease) == failure);
    assert_int_equal(c.detail, ETCD_NO_LEADER);
    return desk.rig->now - began;
}

static void an_isolated_node_turns_a_renewal_away_while_there_is_time(void **state)
{
    open_desk(state);
    for (uint64_t lease = 1; lease <= 2; lease++) {
        grant_lease(lease, 10);
        assert_int_equal(renew_as_lavinmq(lease), 0);
        rig_cut(desk.rig, 2, true);
        desk_run(3333);
        /* The second client waits for two endpoints that do not answer. */
        assert_in_range(search_in_vain(lease, lease == 1 ? 100 : 2100, ETCD_TIMED_OUT), 6000, 6200);
        desk_run(4000); /* a third one has renewed elsewhere, and returns by chance */
        assert_int_equal(renew_as_lavinmq(lease), ETCD_TIMED_OUT);
        assert_in_range(search_in_vain(UNKNOWN, 100, ETCD_TIMED_OUT), 4900, 5100);
        rig_cut(desk.rig, 2, false);
        desk_run(3000);
    }
}

static void a_renewal_that_waits_is_turned_away_too(void **state)
{
    open_desk(state);
    grant_lease(1, 10);
    rig_cut(desk.rig, 2, true);
    const mono_ms began = desk.rig->now;
    assert_int_equal(renew_as_lavinmq(1), ETCD_TIMED_OUT);
    assert_in_range(desk.rig->now - began, 2000, 3100);
    rig_cut(desk.rig, 2, false);
    desk_until(renew_as_lavinmq(1) == 0);
    assert_null(timers_earliest(&desk.calls.renewal_give_up_timers));
}

static void a_removed_node_ends_the_search_before_the_lease(void **state)
{
    open_desk(state);
    grant_lease(1, 10);
    assert_code(rig_do(desk.rig, 1, &(struct peer_change){.kind = PEER_CHANGE_REMOVE, .id = 2}), 0);
    desk_until(node_is_removed(desk.rig->nodes[2]));
    assert_in_range(search_in_vain(1, 100, ETCD_REMOVED), 3000, 6200);
    assert_in_range(search_in_vain(UNKNOWN, 100, ETCD_REMOVED), 2500, 6200);
}

static void a_revocation_gets_no_leader_only_after_its_own_search(void **state)
{
    open_desk(state);
    grant_lease(1, LONG_S);
    rig_cut(desk.rig, 2, true);
    desk_until(desk.calls.leaderless_since);
    while (!calls_lack_leader(&desk.calls, CALL_ISOLATED_T)) {
        assert_int_not_equal(ask_as_lavinmq("lease/revoke", 1), ETCD_NO_LEADER);
        desk_run(100);
    }
    const mono_ms began = desk.rig->now;
    while (ask_as_lavinmq("lease/revoke", 1) != ETCD_NO_LEADER) {
        assert_in_range(desk.rig->now - began, 0, 5100);
        desk_run(100);
    }
    assert_in_range(desk.rig->now - began, 5000, 5200);
    assert_int_equal(renew_as_lavinmq(1), ETCD_TIMED_OUT);
    rig_cut(desk.rig, 2, false);
    desk_until(!desk.calls.leaderless_since);
    assert_int_equal(ask_as_lavinmq("lease/revoke", 1), 0);
    assert_null(state_find_lease(node_state(desk.rig->nodes[2]), 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        desk_test(all_waiting_leases_go_to_the_leader_together),
        desk_test(many_streams_share_a_limit_of_renewals),
        desk_test(repeats_that_have_waited_share_a_renewal),
        desk_test(a_repeat_does_not_share_an_earlier_renewal),
        desk_test(an_answer_does_not_grow_stale_in_a_long_line),
        desk_test(a_turn_answers_as_many_as_it_takes_in),
        desk_test(an_idle_stream_goes_on_and_is_not_counted),
        desk_test(a_stop_cuts_a_stream_that_is_never_idle),
        desk_test(an_old_stream_outlasts_an_election),
        desk_test(without_a_leader_the_client_learns_it_before_its_lease_ends),
        desk_test(a_short_lease_behind_a_long_one_only_cuts_the_stream),
        desk_test(an_answer_that_has_waited_is_not_sent),
        desk_test(a_slow_lease_delays_no_renewal_of_another),
        desk_test(the_lease_of_another_user_is_not_renewed),
        desk_test(each_lease_is_tied_to_the_owner_of_the_stream),
        desk_test(a_reset_takes_a_waiter_out_of_the_line),
        desk_test(a_stop_cuts_a_waiter_and_it_keeps_its_place),
        desk_test(an_isolated_node_turns_a_renewal_away_while_there_is_time),
        desk_test(a_renewal_that_waits_is_turned_away_too),
        desk_test(a_removed_node_ends_the_search_before_the_lease),
        desk_test(a_revocation_gets_no_leader_only_after_its_own_search),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
