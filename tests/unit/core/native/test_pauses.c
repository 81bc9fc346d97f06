/* The record of a pause, its refusals, and what contestants are told. */
#include "../call/desk.h"
#include "core/node/locks/lock_queue.h"
#include "core/node/peers/known.h"
#include "core/state/internal_keys.h"
#include "core/state/status_record.h"

#define SAYS(id, flags)                                                                            \
    ((struct admin_request){.lease = (id),                                                         \
                            .yields_when_asked = true,                                             \
                            .status_record_flags = CANDIDATE_ABILITIES | (flags)})
#define NOTHING ((struct admin_request){0})
#define STOP ((struct admin_request){.force = true})

static struct client c;

static const struct state *state_now(void)
{
    return state_at(desk.rig, desk.id);
}

static const char *ask(enum native_op op, struct admin_request request)
{
    desk_native(&c, desk.socket, op, "a", NULL, request, 0);
    (void)desk_answer(&c);
    desk_run(100); /* a note is written after the answer */
    return c.text;
}

static void refused(enum native_op op, struct admin_request request, int code, const char *why)
{
    const uint64_t revision = state_revision(state_now());

    desk_native(&c, desk.socket, op, "a", NULL, request, 0);
    assert_int_equal(desk_failure(&c), code);
    assert_has(c.why, why);
    assert_int_equal(state_revision(state_now()), revision);
}

static void enter(uint64_t lease, raft_id member, uint32_t abilities)
{
    struct lock_queue_entry contest;

    lock_queue_init(&contest, "a", 1, lease);
    contest.member = member;
    contest.yields_when_asked = true;
    contest.is_drainable = abilities & CANDIDATE_DRAINABLE;
    contest.is_pausable = abilities & CANDIDATE_PAUSABLE;
    (void)succeeds(desk.rig,
                   transact(desk.rig, desk.id, lock_queue_enter_txn(&contest, NULL, 0, 3600)));
    desk_run(100);
}

static bool is_down_after(uint32_t flags, const char *why)
{
    desk_native(&c, desk.socket, NATIVE_HOLD, "a", why, SAYS(1, flags), 0);
    (void)desk_answer(&c);
    desk_run(100);
    return strstr(ask(NATIVE_HOLDER, NOTHING), "\"down\":true");
}

static void a_paused_service_is_down_with_a_reason_or_without_a_holder(void **state)
{
    desk_open(state, 3, 2);
    enter(1, 2, CANDIDATE_ABILITIES);
    (void)ask(NATIVE_PAUSE, NOTHING);
    assert_false(is_down_after(CANDIDATE_STARTS, "it has not paused yet"));
    assert_false(is_down_after(CANDIDATE_PAUSED, NULL));
    assert_false(
        is_down_after(CANDIDATE_PAUSED | CANDIDATE_UNCONFIRMED, "the check failed on the standby"));
    assert_true(is_down_after(CANDIDATE_PAUSED, "a.service has stopped"));
    (void)ask(NATIVE_REVOKE, (struct admin_request){.lease = 1});
    assert_has(ask(NATIVE_PAUSE, NOTHING), "\"down\":true");
    assert_null(strstr(ask(NATIVE_PAUSE, STOP), "down"));
}

static void the_holder_confirms_and_the_others_lose_their_places(void **state)
{
    struct client stream;

    desk_open(state, 3, 2);
    enter(1, 2, CANDIDATE_ABILITIES);
    enter(2, 3, CANDIDATE_DRAINABLE);
    desk_native(&stream, desk.socket, NATIVE_WATCH_HOLDER, "a", NULL, SAYS(1, 0), 0);
    desk_until(stream.messages == 1);
    assert_has(ask(NATIVE_PAUSE, NOTHING), "\"settled\":false");
    assert_has(c.text, "\"waiting\":0");
    assert_int_equal(stream.messages, 2);
    assert_has(ask(NATIVE_HOLD, SAYS(1, CANDIDATE_PAUSED)), "\"paused_here\":true");
    assert_null(strstr(c.text, "drained"));

    const uint64_t revision = state_revision(state_now());
    assert_has(ask(NATIVE_PAUSE, NOTHING), "\"settled\":true");
    assert_int_equal(state_revision(state_now()), revision);
    refused(NATIVE_MOVE, NOTHING, -RD_ENO_TARGET, "the lock is paused on ");
    refused(NATIVE_RESUME, (struct admin_request){.has_if_revision = true}, -RD_ECONFLICT,
            "meanwhile");

    assert_has(ask(NATIVE_RESUME, NOTHING), "\"settled\":false");
    assert_int_equal(stream.messages, 3);
    assert_null(strstr(ask(NATIVE_HOLD, SAYS(1, CANDIDATE_STARTS)), "paused"));
    assert_has(ask(NATIVE_RESUME, NOTHING), "\"settled\":false");
    struct admin_request runs = SAYS(1, CANDIDATE_STARTS);
    runs.work_is_running = true;
    (void)ask(NATIVE_HOLD, runs);
    assert_has(ask(NATIVE_RESUME, NOTHING), "\"settled\":true");
}

static void other_members_count_as_drained(void **state)
{
    desk_open(state, 3, 2);
    enter(1, 3, CANDIDATE_ABILITIES);
    (void)ask(NATIVE_PAUSE, NOTHING);
    enter(2, 2, CANDIDATE_ABILITIES); /* through a node that did not have the record yet */
    (void)ask(NATIVE_REVOKE, SAYS(1, 0));
    assert_has(ask(NATIVE_HOLD, SAYS(2, 0)), "\"drained\":true");
    assert_null(strstr(c.text, "paused_here"));
    assert_has(ask(NATIVE_ENTER, SAYS(2, 0)), "{\"drained\":true,\"paused\":{\"member\":3,");
    assert_has(ask(NATIVE_NOTE, SAYS(2, 0)), "\"drained\":true");
    (void)ask(NATIVE_RESUME, NOTHING);
    assert_string_equal(ask(NATIVE_NOTE, SAYS(2, 0)), "{}");
}

static void a_stop_excludes_the_holder_too(void **state)
{
    desk_open(state, 3, 2);
    enter(1, 2, CANDIDATE_ABILITIES);
    (void)ask(NATIVE_PAUSE, NOTHING);
    assert_has(ask(NATIVE_PAUSE, STOP), "\"paused\":{\"member\":null,");
    assert_has(ask(NATIVE_HOLD, SAYS(1, CANDIDATE_PAUSED)), "\"drained\":true");
    assert_has(ask(NATIVE_PAUSE, NOTHING), "\"settled\":false");
    (void)ask(NATIVE_REVOKE, SAYS(1, 0));
    assert_has(ask(NATIVE_PAUSE, STOP), "\"settled\":true");
    refused(NATIVE_FORGET_LOCK, NOTHING, -RD_ECONFLICT, "so it is not forgotten");
    refused(NATIVE_MOVE, NOTHING, -RD_ENOT_FOUND, "the lock is paused and stopped");
    assert_has(ask(NATIVE_RESUME, NOTHING), "\"settled\":true");
}

static void a_refusal_changes_nothing(void **state)
{
    desk_open(state, 3, 2);
    refused(NATIVE_PAUSE, STOP, -RD_ENOT_FOUND, "there is no such lock");
    refused(NATIVE_RESUME, NOTHING, -RD_ENOT_FOUND, "there is no such lock");
    enter(1, 2, CANDIDATE_DRAINABLE);
    refused(NATIVE_PAUSE, NOTHING, -RD_ENO_TARGET, "is a client that cannot pause");
    enter(2, 3, 0);
    refused(NATIVE_PAUSE, STOP, -RD_ENO_TARGET, "a waiting candidate (lease 2, on ");
    (void)ask(NATIVE_REVOKE, SAYS(2, 0));
    (void)ask(NATIVE_UNLOCK, SAYS(1, 0));
    (void)ask(NATIVE_NOTE, SAYS(1, 0));
    refused(NATIVE_PAUSE, NOTHING, -RD_ENO_TARGET, "--stop");
    assert_has(ask(NATIVE_PAUSE, STOP), "\"settled\":true");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        desk_test(a_paused_service_is_down_with_a_reason_or_without_a_holder),
        desk_test(the_holder_confirms_and_the_others_lose_their_places),
        desk_test(other_members_count_as_drained),
        desk_test(a_stop_excludes_the_holder_too),
        desk_test(a_refusal_changes_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
