/* Planned moves of a lock, and the marks that they need. */
#include <stdio.h>
#include <stdlib.h>

#include "../call/desk.h"
#include "core/call/skip.h"
#include "core/native/lock.h"
#include "core/node/locks/lock_end.h"
#include "core/node/locks/lock_queue.h"
#include "core/state/internal_keys.h"
#include "core/state/status_record.h"

#define TO(id) ((struct admin_request){.member_id = (id)})
#define LEASE(id) ((struct admin_request){.lease = (id), .yields_when_asked = true})

enum { LONG_S = 3600 };

static struct client c;

static const struct state *state_now(void)
{
    return state_at(desk.rig, desk.id);
}

static struct client *ask(enum native_op op, struct admin_request request)
{
    desk_native(&c, desk.port, op, "a", NULL, request, 0);
    return &c;
}

static void apply(struct blob *txn)
{
    (void)succeeds(desk.rig, transact(desk.rig, desk.id, txn));
}

/* Leases are numbered in the order of the line. */
static void enter(uint64_t lease, raft_id member, bool yields, uint64_t ttl_s)
{
    struct lock_queue_entry contest;

    lock_queue_init(&contest, "a", 1, lease);
    contest.member = member;
    contest.yields_when_asked = yields;
    apply(lock_queue_enter_txn(&contest, NULL, 0, ttl_s));
}

static void evict(uint64_t lease)
{
    struct internal_key key;
    const struct state_op put =
        candidate_flag_op(STATE_OP_PUT, CANDIDATE_FLAG_EVICTED, lease, &key);

    apply(state_txn_encode_single(NULL, &put));
}

/* The leases in the line, with ! after one that is asked, and * after one that is chosen. */
static const char *line_text(void)
{
    static char text[64];
    struct state_lock_queue line;
    size_t size = 0;

    assert_true(state_first_lock_queue_from(state_now(), "a", 1, &line));
    struct state_kv kv = line.holder;
    do {
        const struct candidate_flags marks = candidate_flags_find(state_now(), kv.lease);

        size += (size_t)snprintf(text + size, sizeof text - size, "%u%s%s", (unsigned)kv.lease,
                                 marks.is_asked_to_yield ? "!" : "", marks.is_starting ? "*" : "");
    } while (state_candidate_after(state_now(), kv.key, kv.key_size, &kv));
    return text;
}

/* The contestant with this lease confirms when it is chosen. */
static const char *answer_with(uint64_t lease)
{
    struct client renewal;

    desk_until(candidate_flags_find(state_now(), lease).is_starting);
    desk_native(&renewal, desk.socket, NATIVE_RENEW, NULL, NULL, LEASE(lease), 0);
    (void)desk_answer(&renewal);
    return desk_answer(&c);
}

static void assert_refused(struct admin_request request, int code, const char *why)
{
    uint64_t revision = state_revision(state_now());

    assert_int_equal(desk_failure(ask(NATIVE_MOVE, request)), code);
    assert_has(c.why, why);
    assert_int_equal(state_revision(state_now()), revision);
}

static void a_transfer_passes_the_contestants_in_between(void **state)
{
    struct client holder, passed;

    desk_open(state, 3, 2);
    enter(1, 2, true, LONG_S);
    enter(2, 1, true, LONG_S);
    enter(3, 3, true, LONG_S);
    enter(4, 1, false, LONG_S);
    desk_native(&holder, desk.socket, NATIVE_WATCH_HOLDER, "a", NULL, LEASE(1), 0);
    desk_native(&passed, desk.socket, NATIVE_WATCH_HOLDER, "a", NULL, LEASE(2), 0);
    assert_has(desk_answer(ask(NATIVE_MOVE, TO(2))),
               "\"to\":{\"name\":\"a\",\"value\":\"\",\"lease\":\"1\"");
    assert_string_equal(line_text(), "1234");

    (void)ask(NATIVE_MOVE, TO(3));
    assert_has(answer_with(3), "\"to\":{\"name\":\"a\",\"value\":\"\",\"lease\":\"3\"");
    assert_string_equal(line_text(), "1!3*4");
    desk_until(holder.messages == 2 && passed.messages == 2);
    assert_int_equal(desk_failure(ask(NATIVE_HOLD, LEASE(2))), -RD_ENO_LEASE);
    assert_has(desk_answer(ask(NATIVE_HOLD, LEASE(1))), "\"stopping\":true");
    assert_has(c.text, "\"holds\":true");
    assert_has(desk_answer(ask(NATIVE_REVOKE, LEASE(1))), "\"deleted\":1,");

    assert_has(desk_answer(ask(NATIVE_HOLD, LEASE(3))), "\"starting\":true");
    (void)desk_answer(ask(
        NATIVE_HOLD,
        (struct admin_request){.lease = 3, .yields_when_asked = true, .work_is_running = true}));
    desk_until(strcmp(line_text(), "34") == 0);
    assert_int_equal(state_key_count(state_now()), 2);
}

static void a_move_without_a_suitable_contestant_changes_nothing(void **state)
{
    desk_open(state, 3, 2);
    assert_refused(TO(0), -RD_ENOT_FOUND, "no holder");
    enter(1, 1, true, LONG_S);
    assert_refused(TO(0), -RD_ENO_TARGET, "no other candidate waits, so");
    enter(2, 2, false, LONG_S);
    assert_refused(TO(3), -RD_ENO_TARGET, "no other candidate waits on ");
    assert_refused(TO(9), -RD_ENOT_FOUND, "node 9 is not a member");
    assert_refused((struct admin_request){.text_argument = "web9"}, -RD_ENOT_FOUND,
                   "no member has the name 'web9'");
    assert_refused((struct admin_request){.has_fence = true, .fence = 999}, -RD_ESTALE_FENCE,
                   "999");
    enter(3, 3, true, LONG_S);
    assert_refused(TO(3), -RD_ENO_TARGET, "cannot be asked to give up its place");
    enter(2, 2, true, 0);
    evict(2);
    assert_refused(TO(3), -RD_ENO_TARGET, "is evicted, and keeps its place");
    assert_refused(TO(2), -RD_ENO_TARGET, "is evicted, so");
    enter(1, 1, false, 0);
    assert_refused(TO(3), -RD_ETRANSFER_FAILED, "raftctl evict");
}

static void a_step_down_passes_contestants_that_cannot_take_over(void **state)
{
    desk_open(state, 3, 2);
    enter(1, 1, true, LONG_S);
    enter(2, 2, true, 20);
    enter(3, 3, true, LONG_S);
    rig_cut(desk.rig, 3, true);
    desk_run(11000);
    assert_refused(TO(2), -RD_ENO_TARGET, "has stopped renewing");
    assert_refused(TO(3), -RD_ENO_TARGET, "does not answer");
    enter(4, 3, false, LONG_S); /* it may use any member */
    (void)desk_answer(ask(NATIVE_MOVE, TO(0)));
    assert_string_equal(line_text(), "1!4");
}

static void a_contestant_has_to_confirm_before_the_holder_is_asked(void **state)
{
    desk_open(state, 3, 2);
    for (raft_id id = 1; id <= 3; id++) {
        enter(id, id, true, LONG_S);
    }
    desk_run(100);
    assert_int_equal(desk_failure(ask(NATIVE_MOVE, TO(2))), -RD_ENO_TARGET);
    assert_string_equal(line_text(), "12*3");
    (void)ask(NATIVE_MOVE, TO(0));
    (void)answer_with(3);
    assert_string_equal(line_text(), "1!3*");
}

/* Its renewal would wait behind the move, because they share a connection. */
static void a_contestant_that_asks_for_the_move_need_not_confirm(void **state)
{
    desk_open(state, 3, 2);
    for (raft_id id = 1; id <= 3; id++) {
        enter(id, id, true, LONG_S);
    }
    desk_run(100);
    assert_int_equal(
        desk_failure(ask(NATIVE_MOVE, (struct admin_request){.member_id = 2, .lease = 3})),
        -RD_ENO_TARGET);
    (void)desk_answer(ask(NATIVE_MOVE, (struct admin_request){.member_id = 3, .lease = 3}));
    assert_string_equal(line_text(), "1!3*");
}

/* Returns the choice in the answer. */
static uint64_t hold_consulting(uint64_t lease, uint64_t confirms)
{
    const struct admin_request hold = {.lease = lease,
                                       .yields_when_asked = true,
                                       .status_record_flags = CANDIDATE_RETESTS,
                                       .confirmed_choice = confirms};
    struct client renewal;

    desk_native(&renewal, desk.socket, NATIVE_HOLD, "a", NULL, hold, 0);
    const char *choice = strstr(desk_answer(&renewal), "\"choice\":");
    assert_non_null(choice);
    return strtoull(strchr(choice, ':') + 1, NULL, 10);
}

/* All are on this member, except the holder. */
static void line_up_consulting(void **state, uint64_t last)
{
    desk_open(state, 3, 2);
    enter(1, 1, true, LONG_S);
    for (uint64_t lease = 2; lease <= last; lease++) {
        enter(lease, 2, true, LONG_S);
        assert_int_equal(hold_consulting(lease, 0), 0);
    }
    desk_run(100);
}

static struct client *ask_for_10_s(enum native_op op, struct admin_request request)
{
    request.timeout_ms = 10000;
    return ask(op, request);
}

/* It shows that it is alive, and confirms nothing new. */
static uint64_t await_choice(uint64_t lease, uint64_t confirmed)
{
    desk_until(candidate_flags_find(state_now(), lease).chosen_revision > confirmed);
    return hold_consulting(lease, confirmed);
}

static void each_move_waits_for_a_fresh_answer_of_the_provider(void **state)
{
    line_up_consulting(state, 2);
    (void)ask_for_10_s(NATIVE_DRAIN, (struct admin_request){.replaced_member_id = 1});
    const uint64_t first = await_choice(2, 0);
    (void)hold_consulting(2, first);
    (void)desk_answer(&c);

    (void)ask_for_10_s(NATIVE_MOVE, TO(0));
    const uint64_t second = await_choice(2, first);
    desk_run(7000);
    assert_string_equal(line_text(), "12*");
    (void)hold_consulting(2, second);
    (void)desk_answer(&c);
    assert_string_equal(line_text(), "1!2*");
}

static void a_provider_that_hangs_is_named_before_the_timeout(void **state)
{
    line_up_consulting(state, 2);
    (void)ask_for_10_s(NATIVE_MOVE, TO(0));
    (void)await_choice(2, 0);
    assert_int_equal(desk_failure(&c), -RD_ENO_TARGET);
    assert_has(c.why, "still waits for an answer of its provider");
    assert_string_equal(line_text(), "12*");
}

static void a_refusal_has_the_reason_of_a_contestant_that_has_left(void **state)
{
    struct client note;

    line_up_consulting(state, 2);
    (void)ask_for_10_s(NATIVE_MOVE, TO(0));
    (void)await_choice(2, 0);
    apply(revocation_of(2));
    desk_run(3000);
    (void)grant(desk.rig, 9);
    desk_native(&note, desk.socket, NATIVE_NOTE, "a", "403 Forbidden", LEASE(9), 0);
    assert_int_equal(desk_failure(&c), -RD_ENO_TARGET);
    assert_has(c.why, "is outside the queue: 403 Forbidden");
}

static void the_first_of_two_slow_providers_decides(void **state)
{
    line_up_consulting(state, 3);
    (void)ask_for_10_s(NATIVE_MOVE, TO(0));
    const uint64_t choice = await_choice(2, 0);
    (void)await_choice(3, 0);
    (void)hold_consulting(2, choice);
    (void)desk_answer(&c);
    assert_string_equal(line_text(), "1!2*3*");
}

/* The holder would stop by itself meanwhile, and the first one in the queue would follow it. */
static void a_drained_holder_relies_on_the_check_before_the_drain(void **state)
{
    line_up_consulting(state, 3);
    (void)ask_for_10_s(NATIVE_DRAIN, (struct admin_request){.replaced_member_id = 1});
    (void)await_choice(2, 0);
    const uint64_t choice = await_choice(3, 0);
    (void)hold_consulting(3, choice);
    (void)desk_answer(&c);

    (void)grant(desk.rig, 9);
    (void)ask_for_10_s(NATIVE_DRAIN, (struct admin_request){.replaced_member_id = 1, .lease = 9});
    (void)await_choice(3, choice);
    (void)desk_answer(&c);
    assert_string_equal(line_text(), "1!3*");
}

/* After a reload. A choice would run --ready as for a planned move. */
static void a_second_entry_stores_the_note_and_is_no_choice(void **state)
{
    struct admin_request entry = {
        .lease = 2, .yields_when_asked = true, .status_record_flags = CANDIDATE_STARTS};

    line_up_consulting(state, 1);
    (void)grant(desk.rig, 2);
    (void)desk_answer(ask(NATIVE_ENTER, entry));
    entry.status_record_flags |= CANDIDATE_RETESTS;
    (void)desk_answer(ask(NATIVE_ENTER, entry));
    assert_int_equal(status_record_find(state_now(), cursor_over("a", 1), 2).flags,
                     entry.status_record_flags);
    assert_int_equal(hold_consulting(2, 0), 0);
    assert_string_equal(line_text(), "12*");
}

static void a_contestant_that_asks_for_the_move_has_consulted_already(void **state)
{
    line_up_consulting(state, 2);
    (void)desk_answer(ask(NATIVE_MOVE, (struct admin_request){.member_id = 2, .lease = 2}));
    assert_string_equal(line_text(), "1!2*");
}

/* ---- Choices, late moves and releases ---- */

static void a_step_down_prefers_another_member_with_a_program(void **state)
{
    desk_open(state, 3, 2);
    enter(1, 1, true, LONG_S);
    enter(2, 1, true, LONG_S);
    enter(3, 2, true, LONG_S);
    enter(4, 3, true, LONG_S);
    (void)desk_answer(
        ask(NATIVE_HOLD,
            (struct admin_request){.lease = 3, .yields_when_asked = true, .host_is_unfit = true}));
    desk_until(candidate_flags_find(state_now(), 3).is_unfit);
    assert_refused(TO(2), -RD_ENO_TARGET, "cannot run its program");
    (void)ask(NATIVE_MOVE, TO(0));
    (void)answer_with(4);
    assert_string_equal(line_text(), "1!4*");
}

/* The holder leaves after each number of steps of a move, and the next one cannot be asked. */
static void a_late_move_neither_passes_nor_asks_another_holder(void **state)
{
    desk_open(state, 3, 2);
    for (uint64_t steps = 1, lease = 10; steps < 6; steps++, lease += 10) {
        apply(state_txn_encode_single(NULL, &(struct state_op){.type = STATE_OP_DELETE,
                                                               .key = (const uint8_t *)"a",
                                                               .key_size = 1,
                                                               .end = (const uint8_t *)"b",
                                                               .end_size = 1}));
        enter(lease, 1, true, LONG_S);
        enter(lease + 1, 2, steps > 2, LONG_S);
        enter(lease + 2, 3, false, LONG_S);
        (void)ask(NATIVE_MOVE, TO(3));
        desk_until(!c.call || c.call->steps_taken >= (steps > 2 ? steps - 2 : steps));
        apply(state_txn_encode_single(NULL,
                                      &(struct state_op){.type = STATE_OP_REVOKE, .lease = lease}));
        desk_until(!c.call);
        assert_int_equal(strtoul(line_text(), NULL, 10) / (steps > 2 ? 1 : 100), lease + 1);
        assert_int_equal(candidate_flags_find(state_now(), lease + 1).is_asked_to_yield, steps > 2);
    }
}

static void a_step_down_asks_only_the_holder_that_it_has_found(void **state)
{
    desk_open(state, 3, 2);
    for (raft_id id = 1; id <= 3; id++) {
        enter(id, id, true, LONG_S);
    }
    desk_run(100);
    (void)ask(NATIVE_MOVE, TO(0));
    desk_until(candidate_flags_find(state_now(), 2).is_starting);
    apply(state_txn_encode_single(NULL, &(struct state_op){.type = STATE_OP_REVOKE, .lease = 1}));
    assert_int_equal(desk_failure(&c), -RD_ETRANSFER);
    assert_string_equal(line_text(), "2*3");
}

static void a_move_looks_at_100_contestants(void **state)
{
    desk_open(state, 3, 2);
    for (uint64_t lease = 1; lease <= 102; lease++) {
        enter(lease, lease < 102 ? 1 : 3, lease < 102, LONG_S);
    }
    assert_refused(TO(3), -RD_ENO_TARGET, "none of the first 100");
    apply(state_txn_encode_single(NULL, &(struct state_op){.type = STATE_OP_REVOKE, .lease = 2}));
    (void)desk_answer(ask(NATIVE_MOVE, TO(3)));
    assert_string_equal(line_text(), "1!102");
}

static void a_second_lock_of_a_lease_changes_nothing_for_the_first(void **state)
{
    desk_open(state, 3, 2);
    enter(1, 1, true, LONG_S);
    desk_native(&c, desk.port, NATIVE_LOCK, "b", "v", (struct admin_request){.lease = 1}, 0);
    (void)desk_answer(&c);
    assert_true(candidate_flags_find(state_now(), 1).member == 1 &&
                candidate_flags_find(state_now(), 1).yields_when_asked);
    desk_native(&c, desk.port, NATIVE_MOVE, "b", NULL, TO(0), 0);
    assert_int_equal(desk_failure(&c), -RD_ETRANSFER_FAILED);
}

static void a_release_is_repeated_until_the_quorum_is_back(void **state)
{
    desk_open(state, 3, 2);
    enter(1, 2, true, LONG_S);
    enter(2, 2, true, LONG_S);
    rig_cut(desk.rig, 2, true);
    desk_run(5000);
    assert_int_not_equal(desk_failure(ask(NATIVE_REVOKE, LEASE(1))), 0);
    assert_int_not_equal(desk_failure(ask(NATIVE_REVOKE, (struct admin_request){.lease = 2})), 0);
    desk_run(20000);
    rig_cut(desk.rig, 2, false);
    desk_until(!state_find_lease(state_now(), 1));
    desk_run(1000);
    assert_string_equal(line_text(), "2");
}

/* Node 2 follows, so the leader's report still says that node 3 answers. */
static void a_release_passes_a_contestant_whose_member_has_just_failed(void **state)
{
    desk_open(state, 3, 2);
    enter(1, 2, true, LONG_S);
    enter(2, 3, true, LONG_S);
    enter(3, 3, true, LONG_S);
    enter(4, 1, true, LONG_S);
    enter(5, 3, true, LONG_S);
    desk_run(100);
    rig_kill(desk.rig, 3);
    assert_has(desk_answer(ask(NATIVE_REVOKE, LEASE(1))), "\"deleted\":1,");
    assert_has(c.text, "\"released\":\"a\"");
    desk_run(100);
    assert_string_equal(line_text(), "45");
    assert_non_null(state_find_lease(state_now(), 2));
}

static void assert_release_leaves(uint64_t lease, const char *line)
{
    (void)desk_answer(ask(NATIVE_REVOKE, LEASE(lease)));
    desk_run(100);
    assert_string_equal(line_text(), line);
}

static void a_release_passes_only_contestants_that_yield(void **state)
{
    desk_open(state, 3, 2);
    for (uint64_t lease = 1; lease <= 9; lease++) {
        enter(lease, lease == 2 || lease == 7 ? 1 : 3, lease != 4, LONG_S);
    }
    evict(5);
    rig_cut(desk.rig, 3, true);
    desk_run(11000);
    assert_release_leaves(1, "23456789"); /* the next one is able */
    assert_release_leaves(2, "456789");   /* 4 may use any member */
    assert_release_leaves(4, "56789");    /* 5 may have held the lock in lost entries */
    assert_release_leaves(5, "789");
}

/* The next one to enter, such as the holder after a restart, would wait for its TTL. */
static void a_release_passes_the_last_contestant(void **state)
{
    desk_open(state, 3, 2);
    enter(1, 2, true, LONG_S);
    enter(2, 3, true, LONG_S);
    rig_cut(desk.rig, 3, true);
    desk_run(11000);
    (void)desk_answer(ask(NATIVE_REVOKE, LEASE(1)));
    enter(3, 2, true, LONG_S);
    assert_string_equal(line_text(), "3");
}

/* The next one becomes the holder by an entry that this node has not applied yet. */
static void a_late_release_passes_no_holder(void **state)
{
    struct client other;

    desk_open(state, 3, 2);
    enter(1, 2, true, LONG_S);
    enter(2, 3, true, LONG_S);
    enter(3, 1, true, LONG_S);
    rig_cut(desk.rig, 3, true);
    desk_run(11000);
    desk_native(&other, desk.socket, NATIVE_REVOKE, NULL, NULL, (struct admin_request){.lease = 1},
                0);
    assert_int_equal(desk_failure(ask(NATIVE_REVOKE, LEASE(1))), -RD_ENO_LEASE);
    desk_run(100);
    assert_string_equal(line_text(), "23");
}

static void a_removal_passes_the_contestants_of_its_member_and_keeps_them_out(void **state)
{
    const struct admin_request entry = {
        .lease = 2, .yields_when_asked = true, .status_record_flags = CANDIDATE_DRAINABLE};

    desk_open(state, 3, 2);
    enter(1, 1, true, LONG_S);
    enter(2, 2, true, LONG_S);
    enter(3, 3, true, LONG_S);
    enter(4, 2, true, LONG_S);
    (void)grant(desk.rig, 9);
    (void)desk_answer(ask(NATIVE_DRAIN, (struct admin_request){.replaced_member_id = 2}));
    assert_string_equal(line_text(), "1234");
    (void)desk_answer(
        ask(NATIVE_DRAIN, (struct admin_request){.replaced_member_id = 2, .lease = 9}));
    assert_string_equal(line_text(), "13");
    assert_has(desk_answer(ask(NATIVE_ENTER, entry)), "\"drained\":true");
    enter(5, 2, true, LONG_S); /* without the check for a drain */
    assert_refused(TO(2), -RD_ENO_TARGET, "is being removed");
    apply(revocation_of(9));
    (void)desk_answer(ask(NATIVE_ENTER, entry));
    assert_string_equal(line_text(), "1352");
}

static void a_removal_passes_no_contestant_that_has_to_keep_its_place(void **state)
{
    desk_open(state, 3, 2);
    for (uint64_t lease = 1; lease <= 4; lease++) {
        enter(lease, lease == 1 ? 1 : 3, lease != 2, LONG_S);
    }
    evict(3);
    (void)grant(desk.rig, 9);
    (void)ask(NATIVE_DRAIN, (struct admin_request){.replaced_member_id = 3, .lease = 9});
    assert_int_equal(desk_failure(&c), -RD_ENO_TARGET);
    assert_string_equal(line_text(), "123");
}

static void a_renewal_gives_a_contestant_its_missing_member(void **state)
{
    struct client other;

    desk_open(state, 3, 2);
    enter(1, 0, false, LONG_S);
    assert_has(desk_answer(ask(NATIVE_HOLDER, TO(0))), "\"member\":null");
    uint64_t revision = state_revision(state_now()) + 1;
    desk_native(&other, desk.port, NATIVE_HOLD, "a", NULL, LEASE(1), 0);
    (void)desk_answer(ask(NATIVE_HOLD, LEASE(1)));
    desk_until(candidate_flags_find(state_now(), 1).yields_when_asked);
    assert_has(desk_answer(ask(NATIVE_HOLDER, TO(0))), "\"member\":2");
    (void)desk_answer(ask(NATIVE_HOLD, LEASE(1)));
    desk_run(100);
    assert_int_equal(state_revision(state_now()), revision);
}

static void a_revocation_carries_its_reason(void **state)
{
    desk_open(state, 1, 1);
    for (enum lock_end reason = 0; reason < LOCK_END_EXPIRED; reason++) {
        struct blob *txn =
            lock_end_revoke_txn(&(struct state_op){.type = STATE_OP_REVOKE, .lease = 1}, reason);
        struct state_command command = {
            .request_id.origin_node = 1, .txn = txn->data, .txn_size = txn->size};

        assert_int_equal(lock_end_from_entry(&command), reason);
        command.request_id.origin_node = 0;
        assert_int_equal(lock_end_from_entry(&command), LOCK_END_EXPIRED);
        enter(1, 1, true, LONG_S);
        apply(txn);
        assert_int_equal(state_bytes(state_now()), 0);
    }
}

/* ---- Contestants that differ from the holder ---- */

enum { USUAL = 7, TYPO = 8 }; /* values of `setup` */

static struct admin_request with_setup(uint64_t lease, uint64_t setup)
{
    return (struct admin_request){.lease = lease,
                                  .yields_when_asked = true,
                                  .status_record_flags = CANDIDATE_SERVICE,
                                  .setup_hash = setup};
}

/* It sends no request, so the queue keeps this order. */
static void enter_noted(uint64_t lease, uint64_t setup, uint32_t flags)
{
    const struct status_record n = {.lease = lease,
                                    .flags = CANDIDATE_SERVICE | flags,
                                    .member = (raft_id)lease,
                                    .setup_hash = setup,
                                    .lock_name = cursor_over("a", 1)};
    struct buf memory = BUF_INIT;
    struct state_txn txn;

    enter(lease, n.member, true, LONG_S);
    state_txn_init(&txn);
    status_record_put(state_now(), &n, &memory, &txn);
    apply(state_txn_to_blob(&txn));
    buf_done(&memory);
}

/* Lease 2 is on this member. */
static void line_up_with_a_typo(void **state, uint32_t flags_of_last)
{
    desk_open(state, 3, 2);
    enter_noted(1, USUAL, 0);
    enter_noted(2, TYPO, 0);
    enter_noted(3, USUAL, flags_of_last);
}

/* The first renewals write the note and the member, if they have changed. */
static const char *line_after_renewals(void)
{
    for (int i = 0; i < 3; i++) {
        (void)desk_answer(ask(NATIVE_HOLD, with_setup(1, USUAL)));
        desk_run(100);
    }
    return line_text();
}

/* What raftd tells a holder whose check has failed, if these two wait. */
static void expect_rank(void **state, uint32_t flags, uint64_t setup, uint32_t flags_of_last,
                        const char *rank)
{
    struct admin_request failed = with_setup(1, USUAL);

    desk_open(state, 3, 2);
    enter_noted(1, USUAL, CANDIDATE_PROVEN);
    enter_noted(2, setup, flags);
    enter_noted(3, TYPO, flags_of_last);
    failed.status_record_flags |= CANDIDATE_STARTS | CANDIDATE_TRIED;
    const char *answer = desk_answer(ask(NATIVE_HOLD, failed));
    assert_non_null(strstr(answer, rank));
    assert_true(!strstr(answer, "outdone") != !strstr(answer, "last_resort"));
}

static void a_failed_holder_is_outdone_by_an_untried_contestant(void **state)
{
    expect_rank(state, CANDIDATE_UNCONFIRMED, USUAL, CANDIDATE_TRIED, "outdone");
}

static void a_tried_contestant_outdoes_no_holder(void **state)
{
    expect_rank(state, CANDIDATE_PROVEN | CANDIDATE_TRIED, USUAL, CANDIDATE_TRIED, "last_resort");
}

static void a_contestant_that_differs_is_not_tried_beside_others(void **state)
{
    expect_rank(state, CANDIDATE_TRIED, USUAL, CANDIDATE_UNCONFIRMED, "last_resort");
}

static void a_contestant_that_differs_is_tried_if_all_differ(void **state)
{
    expect_rank(state, CANDIDATE_TRIED, TYPO, CANDIDATE_UNCONFIRMED, "outdone");
}

static void a_renewal_skips_a_contestant_that_differs(void **state)
{
    line_up_with_a_typo(state, 0);
    assert_string_equal(line_after_renewals(), "13");
    enter(2, 2, true, 0);
    assert_string_equal(line_after_renewals(), "132");
}

static void only_a_better_contestant_passes_one_that_differs(void **state)
{
    line_up_with_a_typo(state, 0);
    evict(3);
    enter(4, 3, true, LONG_S); /* it has no note */
    assert_string_equal(line_after_renewals(), "1234");
}

static void an_evicted_contestant_that_differs_keeps_its_place(void **state)
{
    line_up_with_a_typo(state, 0);
    evict(2);
    assert_string_equal(line_after_renewals(), "123");
}

static void a_step_down_passes_a_contestant_that_differs(void **state)
{
    line_up_with_a_typo(state, 0);
    (void)ask(NATIVE_MOVE, TO(0));
    (void)answer_with(3);
    assert_string_equal(line_text(), "1!3*");
}

static void a_contestant_that_differs_is_the_last_resort(void **state)
{
    line_up_with_a_typo(state, 0);
    evict(3);
    (void)ask(NATIVE_MOVE, TO(0));
    (void)answer_with(2);
    assert_string_equal(line_text(), "1!2*3");
}

static void a_slow_provider_is_no_reason_for_the_last_resort(void **state)
{
    struct client renewal;

    line_up_with_a_typo(state, CANDIDATE_RETESTS);
    (void)ask_for_10_s(NATIVE_MOVE, TO(0));
    desk_until(candidate_flags_find(state_now(), 3).is_starting);
    desk_native(&renewal, desk.socket, NATIVE_RENEW, NULL, NULL, LEASE(3), 0);
    (void)desk_answer(&renewal);
    desk_run(5000);
    assert_string_equal(line_text(), "123*");
}

/* The second transaction was made before the holder was asked. */
static void a_transfer_reaches_a_contestant_that_differs(void **state)
{
    line_up_with_a_typo(state, 0);
    struct blob *late =
        skip_mismatched_waiters_txn(&(struct call){.calls = &desk.calls}, cursor_over("a", 1));
    (void)ask(NATIVE_MOVE, TO(2));
    (void)answer_with(2);
    assert_string_equal(line_after_renewals(), "1!2*3");
    (void)transact(desk.rig, desk.id, late);
    desk_run(100);
    assert_string_equal(line_text(), "1!2*3");
}

static void a_preferred_contestant_that_differs_needs_a_majority(void **state)
{
    struct admin_request prefers = with_setup(2, TYPO);

    prefers.member_id = 2;
    desk_open(state, 3, 2);
    enter_noted(1, USUAL, 0);
    enter_noted(2, TYPO, 0);
    assert_has(desk_answer(ask(NATIVE_HOLD, prefers)), "\"preferred\":false");
    enter_noted(3, TYPO, 0);
    assert_has(desk_answer(ask(NATIVE_HOLD, prefers)), "\"preferred\":true");
}

static void the_difference_is_named(void **state)
{
    static const char *const cases[][3] = {
        {"a b", "b c", "it has a, and the holder has c"},
        {"a ab b", "ab", "it has a b, which the holder lacks"},
        {NULL, "a", "it lacks a, which the holder has"},
        {"a", "", "it has other addresses or units than the holder"}};

    desk_open(state, 3, 2);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *own = cases[i][0] ? cases[i][0] : "";
        const struct status_record notes[] = {
            {.setup_hash = cases[i][0] != NULL, .setup_description = cursor_over(own, strlen(own))},
            {.setup_hash = USUAL,
             .setup_description = cursor_over(cases[i][1], strlen(cases[i][1]))}};
        struct buf text = BUF_INIT;
        struct jw json = jw_begin_object(&text);

        lock_put_setup_difference(&json, "why", &notes[0], &notes[1]);
        assert_has(buf_str(&text), cases[i][2]);
        buf_done(&text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        desk_test(a_transfer_passes_the_contestants_in_between),
        desk_test(a_move_without_a_suitable_contestant_changes_nothing),
        desk_test(a_step_down_passes_contestants_that_cannot_take_over),
        desk_test(a_contestant_has_to_confirm_before_the_holder_is_asked),
        desk_test(a_contestant_that_asks_for_the_move_need_not_confirm),
        desk_test(each_move_waits_for_a_fresh_answer_of_the_provider),
        desk_test(a_provider_that_hangs_is_named_before_the_timeout),
        desk_test(a_refusal_has_the_reason_of_a_contestant_that_has_left),
        desk_test(the_first_of_two_slow_providers_decides),
        desk_test(a_drained_holder_relies_on_the_check_before_the_drain),
        desk_test(a_second_entry_stores_the_note_and_is_no_choice),
        desk_test(a_contestant_that_asks_for_the_move_has_consulted_already),
        desk_test(a_step_down_prefers_another_member_with_a_program),
        desk_test(a_late_move_neither_passes_nor_asks_another_holder),
        desk_test(a_step_down_asks_only_the_holder_that_it_has_found),
        desk_test(a_move_looks_at_100_contestants),
        desk_test(a_second_lock_of_a_lease_changes_nothing_for_the_first),
        desk_test(a_release_is_repeated_until_the_quorum_is_back),
        desk_test(a_release_passes_a_contestant_whose_member_has_just_failed),
        desk_test(a_release_passes_only_contestants_that_yield),
        desk_test(a_release_passes_the_last_contestant),
        desk_test(a_late_release_passes_no_holder),
        desk_test(a_removal_passes_the_contestants_of_its_member_and_keeps_them_out),
        desk_test(a_removal_passes_no_contestant_that_has_to_keep_its_place),
        desk_test(a_renewal_gives_a_contestant_its_missing_member),
        desk_test(a_revocation_carries_its_reason),
        desk_test(a_failed_holder_is_outdone_by_an_untried_contestant),
        desk_test(a_tried_contestant_outdoes_no_holder),
        desk_test(a_contestant_that_differs_is_not_tried_beside_others),
        desk_test(a_contestant_that_differs_is_tried_if_all_differ),
        desk_test(a_renewal_skips_a_contestant_that_differs),
        desk_test(only_a_better_contestant_passes_one_that_differs),
        desk_test(an_evicted_contestant_that_differs_keeps_its_place),
        desk_test(a_step_down_passes_a_contestant_that_differs),
        desk_test(a_contestant_that_differs_is_the_last_resort),
        desk_test(a_slow_provider_is_no_reason_for_the_last_resort),
        desk_test(a_transfer_reaches_a_contestant_that_differs),
        desk_test(a_preferred_contestant_that_differs_needs_a_majority),
        desk_test(the_difference_is_named),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
