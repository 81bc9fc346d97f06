/* Leases that end with their owner. The tests say when an owner has ended. */
#include "core/call/revocations.h"
#include "core/node/internal.h"
#include "core/node/locks/lock_queue.h"
#include "core/state/internal_keys.h"
#include "desk.h"

enum { HOUR_MS = 3600000, LEASE = 1 };

static struct lease_owner first, second;
static struct client c;
static struct revocation last;
static uint32_t revoked;

static const struct state *state_now(void)
{
    return state_at(desk.rig, desk.id);
}

/* Node 2 follows. */
static void open_desk(void **state)
{
    revoked = 0;
    desk_open(state, 3, 2);
}

static void start(struct lease_owner *owner, enum native_op op, struct admin_request request)
{
    struct call *call =
        native_call_new(op == NATIVE_LOCK ? desk.port : desk.socket, &native_methods[op], &request,
                        &(struct native_options){0}, desk_sink(NULL), &c);

    if (owner) {
        call_set_owner(call, owner);
    }
    desk_start(&c, call);
}

static void grant_by(struct lease_owner *owner)
{
    start(owner, NATIVE_GRANT, (struct admin_request){.ttl_ms = HOUR_MS});
    (void)desk_answer(&c);
    desk_until(state_find_lease(state_now(), desk.last_lease));
}

static int renew_by(struct lease_owner *owner)
{
    start(owner, NATIVE_RENEW, (struct admin_request){.lease = LEASE});
    return desk_failure(&c);
}

static void note(struct lease_owner *owner, const struct revocation *done)
{
    (void)owner;
    last = *done;
    revoked++;
}

static void end(struct lease_owner *owner)
{
    for (int ms = 0; owner->bindings_count > 0 || owner->open_call_count > 0; ms++) {
        assert_true(ms < 6 * PATIENCE_MS);
        revocations_start(desk.socket, owner, note);
        assert_true(desk.calls.bindings.open_revocations <= REVOCATIONS_MAX);
        desk_run(1);
    }
    desk_run(200);
}

static void only_the_leases_of_the_owner_end(void **state)
{
    open_desk(state);
    grant_by(&second);
    grant_by(NULL);
    for (int i = 0; i < 3 * REVOCATIONS_MAX; i++) {
        grant_by(&first);
    }
    end(&first);
    assert_int_equal(revoked, 3 * REVOCATIONS_MAX);
    assert_int_equal(state_lease_count(state_now()), 2);
    assert_true(state_find_lease(state_now(), 1) && state_find_lease(state_now(), 2) &&
                !last.lock_name_size);
}

static void an_evicted_holder_ends_and_its_lock_is_named(void **state)
{
    open_desk(state);
    start(&first, NATIVE_LOCK,
          (struct admin_request){
              .key = blob_copy("db", 2), .value = blob_copy("v", 1), .ttl_ms = HOUR_MS});
    (void)desk_answer(&c);
    start(NULL, NATIVE_EVICT, (struct admin_request){.key = blob_copy("db", 2)});
    (void)desk_answer(&c);
    assert_int_equal(renew_by(&first), -RD_ENO_LEASE);
    end(&first);
    assert_true(revoked == 1 && last.held_lock && last.lease == LEASE && last.lock_name_size == 2);
    assert_memory_equal(last.lock_name, "db", 2);
    assert_int_equal(state_lease_count(state_now()), 0);
}

static void a_renewal_ties_a_lease(void **state)
{
    open_desk(state);
    grant_by(NULL);
    assert_int_equal(renew_by(&first), 0);
    end(&first);
    assert_null(state_find_lease(state_now(), LEASE));
}

static void a_lease_with_two_clients_ends_with_neither(void **state)
{
    open_desk(state);
    grant_by(&first);
    assert_int_equal(renew_by(&second) | renew_by(&first), 0);
    end(&first);
    end(&second);
    assert_non_null(state_find_lease(state_now(), LEASE));
}

static void a_renewal_without_an_owner_loosens_the_tie(void **state)
{
    open_desk(state);
    grant_by(&first);
    assert_int_equal(renew_by(NULL), 0);
    end(&first);
    assert_non_null(state_find_lease(state_now(), LEASE));
}

static void a_renewal_that_fails_loosens_the_tie_too(void **state)
{
    open_desk(state);
    grant_by(&first);
    grant_by(&first);
    rig_cut(desk.rig, 2, true);
    assert_int_not_equal(renew_by(NULL), 0);
    start(NULL, NATIVE_HOLD, (struct admin_request){.key = blob_copy("db", 2), .lease = 2});
    assert_int_not_equal(desk_failure(&c), 0);
    assert_int_equal(first.bindings_count, 0);
}

static void a_lease_that_another_member_renews_stays(void **state)
{
    desk_open(state, 3, 1);
    memcpy(desk.rig->nodes[1]->config.api_url, "http://n1", sizeof "http://n1");
    grant_by(&first);
    grant_by(&first);
    succeeds(desk.rig, renew(desk.rig, 3, LEASE));
    start(&first, NATIVE_RENEW, (struct admin_request){.lease = 2});
    (void)desk_answer(&c);
    end(&first);
    assert_true(state_find_lease(state_now(), LEASE) && !state_find_lease(state_now(), 2));
}

/* It may keep a lock closed for a holder that the data does not know. */
static void an_outdated_lease_stays(void **state)
{
    open_desk(state);
    grant_by(&first);
    for (raft_id id = 1; id <= 3; id++) {
        internal_record_data_loss(desk.rig->nodes[id]->state, state_revision(state_now()), NULL);
    }
    end(&first);
    assert_non_null(state_find_lease(state_now(), LEASE));
}

/* Node 2 hears nothing of the second grant until its revocation is in the log. */
static bool drop_to_2(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    return to == 2 && drop_all_appends(g, from, to, msg);
}

static void a_late_revocation_spares_a_later_grant(void **state)
{
    open_desk(state);
    grant_by(&first);
    desk.rig->drop = drop_to_2;
    succeeds(desk.rig, submit(desk.rig, 1, revocation_of(LEASE)));
    (void)grant(desk.rig, LEASE);
    revocations_start(desk.socket, &first, note);
    assert_int_equal(first.open_call_count, 1);
    desk_run(50);
    desk.rig->drop = NULL;
    end(&first);
    assert_true(state_find_lease(state_at(desk.rig, 1), LEASE) && revoked == 0);
}

static void a_later_grant_is_not_tied_and_can_be_renewed(void **state)
{
    open_desk(state);
    grant_by(&first);
    end(&first);
    (void)grant(desk.rig, LEASE);
    desk_until(state_find_lease(state_now(), LEASE));
    assert_int_equal(renew_by(&second), 0);
    succeeds(desk.rig, submit(desk.rig, 1, revocation_of(LEASE)));
    (void)grant(desk.rig, LEASE);
    desk_run(200);
    end(&second);
    assert_non_null(state_find_lease(state_now(), LEASE));
}

static bool drop_writes(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g;
    (void)to;
    return from == 2 && msg->type == PEER_FORWARD;
}

static void no_renewal_succeeds_while_the_revocation_is_on_its_way(void **state)
{
    open_desk(state);
    grant_by(&first);
    desk.rig->drop = drop_writes;
    revocations_start(desk.socket, &first, note);
    assert_int_equal(renew_by(&second), -RD_ENO_LEASE);
    assert_non_null(state_find_lease(state_now(), LEASE));
}

static void the_revocation_outlasts_a_time_without_a_leader(void **state)
{
    open_desk(state);
    grant_by(&first);
    rig_cut(desk.rig, 1, true);
    rig_cut(desk.rig, 3, true);
    desk_run(PATIENCE_MS);
    revocations_start(desk.socket, &first, note);
    desk_run(PATIENCE_MS);
    rig_cut(desk.rig, 3, false);
    end(&first);
    assert_true(revoked == 1 && !state_find_lease(state_now(), LEASE));
}

/* ---- Contestants that have lost their member. A client's release passes them by the same code
 * ---- */

static void enter(uint64_t lease, raft_id member)
{
    struct lock_queue_entry contest;

    lock_queue_init(&contest, "a", 1, lease);
    contest.member = member;
    contest.yields_when_asked = true;
    succeeds(
        desk.rig,
        transact(desk.rig, 1, lock_queue_enter_txn(&contest, NULL, 0, lease == LEASE ? 0 : 3600)));
}

static void open_with_holder(void **state)
{
    open_desk(state);
    grant_by(&first);
    enter(LEASE, 2);
    desk_run(100);
}

static uint64_t holder(void)
{
    return state_lock_queue(state_at(desk.rig, 1), "a", 1).holder.lease;
}

static void the_end_of_a_holder_passes_a_contestant_without_a_member(void **state)
{
    open_with_holder(state);
    enter(2, 3);
    enter(3, 1);
    rig_cut(desk.rig, 3, true);
    desk_run(11000);
    end(&first);
    assert_true(holder() == 3 && revoked == 1 && last.held_lock);
}

static void a_node_that_has_just_lost_a_member_catches_up_first(void **state)
{
    open_with_holder(state);
    desk.rig->drop = drop_to_2;
    enter(2, 3);
    enter(3, 1);
    rig_kill(desk.rig, 3);
    desk_run(5);
    revocations_start(desk.socket, &first, note);
    desk.rig->drop = NULL;
    end(&first);
    assert_int_equal(holder(), 3);
}

static void no_renewal_succeeds_while_the_node_catches_up(void **state)
{
    open_with_holder(state);
    desk.rig->drop = drop_to_2;
    enter(2, 3);
    rig_kill(desk.rig, 3);
    desk_run(5);
    revocations_start(desk.socket, &first, note);
    desk.rig->drop = NULL;
    assert_int_equal(renew_by(&second), -RD_ENO_LEASE);
}

static void an_ordinary_release_waits_for_nothing(void **state)
{
    open_with_holder(state);
    enter(2, 3);
    start(NULL, NATIVE_REVOKE, (struct admin_request){.lease = LEASE, .yields_when_asked = true});
    assert_int_equal(c.call->node_request, ASK_WRITE);
    (void)desk_answer(&c);
    desk_until(holder() == 2);
}

/* All members seem lost to it. */
static void a_node_without_a_quorum_passes_no_contestant(void **state)
{
    open_with_holder(state);
    enter(2, 3);
    desk_run(100);
    rig_cut(desk.rig, 2, true);
    desk_run(11000);
    start(NULL, NATIVE_REVOKE,
          (struct admin_request){.lease = LEASE, .yields_when_asked = true, .timeout_ms = 20000});
    desk_run(3000);
    rig_cut(desk.rig, 2, false);
    (void)desk_answer(&c);
    desk_until(holder() != LEASE);
    assert_int_equal(holder(), 2);
}

static void ties_of_ended_leases_are_freed(void **state)
{
    open_desk(state);
    for (int i = 0; i < 50; i++) {
        grant_by(&first);
        succeeds(desk.rig, submit(desk.rig, 1, revocation_of(desk.last_lease)));
        desk_until(state_lease_count(state_now()) == 0);
    }
    assert_true(first.bindings_count <= 2);
    bindings_sweep(&desk.calls.bindings, state_now(), 2);
    bindings_sweep(&desk.calls.bindings, state_now(), 2);
    assert_int_equal(first.bindings_count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        desk_test(only_the_leases_of_the_owner_end),
        desk_test(an_evicted_holder_ends_and_its_lock_is_named),
        desk_test(a_renewal_ties_a_lease),
        desk_test(a_lease_with_two_clients_ends_with_neither),
        desk_test(a_renewal_without_an_owner_loosens_the_tie),
        desk_test(a_renewal_that_fails_loosens_the_tie_too),
        desk_test(a_lease_that_another_member_renews_stays),
        desk_test(an_outdated_lease_stays),
        desk_test(a_late_revocation_spares_a_later_grant),
        desk_test(a_later_grant_is_not_tied_and_can_be_renewed),
        desk_test(no_renewal_succeeds_while_the_revocation_is_on_its_way),
        desk_test(the_revocation_outlasts_a_time_without_a_leader),
        desk_test(the_end_of_a_holder_passes_a_contestant_without_a_member),
        desk_test(a_node_that_has_just_lost_a_member_catches_up_first),
        desk_test(no_renewal_succeeds_while_the_node_catches_up),
        desk_test(an_ordinary_release_waits_for_nothing),
        desk_test(a_node_without_a_quorum_passes_no_contestant),
        desk_test(ties_of_ended_leases_are_freed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
