/* Hand-over of claims, and how a hand-over ends. The traces rule-hand-over-* show the rest. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/err.h"
#include "core/raft/raft.h"
#include "rig.h"

static int ask(struct rig *g, raft_id target)
{
    rig_step(g, &(struct raft_event){.type = RAFT_EV_TRANSFER, .transfer = {.target = target}});
    int code = g->fx.request_error;
    assert_int_equal(raft_step(g->r, g->now, &(struct raft_event){.type = RAFT_EV_FLUSH}, &g->fx),
                     0);
    return code;
}

/* The first message of this type that was sent. */
static struct raft_msg sent(const struct rig *g, enum raft_msg_type type)
{
    for (uint32_t i = 0; i < g->fx.msgs_count; i++) {
        if (g->fx.msgs[i].msg.type == type) {
            return g->fx.msgs[i].msg;
        }
    }
    return (struct raft_msg){0};
}

static void a_target_that_never_answered_is_refused(void **state)
{
    (void)state;
    struct rig g;

    rig_lead(&g);
    assert_int_equal(ask(&g, 3), -RD_ENOT_READY); /* it had no time to answer */
    for (int i = 0; i < 3; i++) {
        g.now += 100;
        rig_step(&g, &(struct raft_event){.type = RAFT_EV_TICK});
    }
    assert_int_equal(ask(&g, 3), -RD_EUNREACHABLE);
    assert_false(g.fx.transfer_ended); /* it never began */
    rig_done(&g);
}

/* The target waits for the rest of the claim. Its clock may run faster than ours by 5/4. */
static void the_remaining_time_of_claims_is_passed_on(void **state)
{
    (void)state;
    static const struct {
        mono_ms told, later;
        uint32_t hold;
    } table[] = {{400, 0, 501}, {400, 100, 376}, {100, 94, 9},
                 {100, 99, 3},  {100, 100, 0},   {1, 2, 0}};

    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        struct rig g;

        rig_lead(&g);
        raft_record_issued_claim(g.r, g.now + table[i].told);
        raft_record_issued_claim(g.r,
                                 g.now + table[i].told / 2); /* an earlier end changes nothing */
        g.now += table[i].later;
        assert_int_equal(ask(&g, 2), 0);
        assert_int_equal(sent(&g, RAFT_MSG_TIMEOUT_NOW).hold_ms, table[i].hold);
        rig_done(&g);
    }
}

static struct raft_msg timeout_now(raft_term term, raft_index last, uint32_t hold_ms)
{
    return (struct raft_msg){.type = RAFT_MSG_TIMEOUT_NOW,
                             .from = 2,
                             .term = term,
                             .seq = 7,
                             .index = last,
                             .log_term = 1,
                             .hold_ms = hold_ms};
}

static mono_ms claims_after(const struct rig *g)
{
    struct raft_view v;

    raft_view_get(g->r, &v);
    return v.claims_allowed_at;
}

/* Only the old leader can shorten the wait, and only for this hand-over. It cannot prolong it. */
static void only_the_old_leader_shortens_the_wait(void **state)
{
    (void)state;
    static const struct {
        raft_id from;
        raft_term term;
        uint64_t seq;
        uint32_t hold, left;
    } table[] = {{3, 1, 7, 0, 300},   {9, 1, 7, 0, 300}, {2, 1, 8, 0, 300},
                 {2, 1, 6, 0, 300},   {2, 0, 7, 0, 300}, {2, 2, 7, 0, 300},
                 {2, 1, 7, 400, 300}, {2, 1, 7, 20, 20}, {2, 1, 7, 0, 0}};

    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        struct raft_view before, after;
        struct rig g;

        rig_found(&g, 3);
        rig_save(&g);
        rig_hear(&g, timeout_now(1, 1, 300));
        raft_view_get(g.r, &before);
        for (int twice = 0; twice < 2; twice++) {
            rig_hear(&g, (struct raft_msg){.type = RAFT_MSG_CLAIMS_LEFT,
                                           .from = table[i].from,
                                           .term = table[i].term,
                                           .seq = table[i].seq,
                                           .hold_ms = table[i].hold});
            assert_int_equal(g.fx.msgs_count, 0);
            raft_view_get(g.r, &after);
            assert_int_equal(after.claims_allowed_at, g.now + table[i].left);
            assert_int_equal(after.term, before.term);
            assert_int_equal(after.state, before.state);
        }
        rig_done(&g);
    }
}

/* If the message comes before its TimeoutNow, it has no effect. If the TimeoutNow comes twice, the
 * second one has none. */
static void messages_about_claims_may_come_in_any_order(void **state)
{
    (void)state;
    struct raft_msg left = {
        .type = RAFT_MSG_CLAIMS_LEFT, .from = 2, .term = 1, .seq = 7, .hold_ms = 0};
    struct rig g;

    rig_found(&g, 3);
    rig_save(&g);
    rig_hear(&g, left);
    assert_int_equal(claims_after(&g), 0);
    rig_hear(&g, timeout_now(1, 5, 300)); /* declined, so the term stays 1 */
    assert_int_equal(claims_after(&g), g.now + 300);
    rig_hear(&g, left);
    assert_int_equal(claims_after(&g), g.now);
    rig_hear(&g, timeout_now(1, 5, 300));
    assert_int_equal(claims_after(&g), g.now);
    rig_done(&g);
}

static void release(struct rig *g)
{
    rig_step(g, &(struct raft_event){.type = RAFT_EV_CLAIMS_RELEASED});
}

/* The old leader reports it once, for the leadership that it gave up, and only if the wait gets
 * shorter. */
static void released_claims_shorten_the_wait(void **state)
{
    (void)state;
    static const struct {
        mono_ms told, held, later;
        uint32_t hold, left;
        bool news;
    } table[] = {{0, 400, 100, 501, 0, true},     {200, 400, 100, 501, 126, true},
                 {400, 200, 100, 501, 376, true}, {0, 400, 450, 501, 0, true},
                 {0, 0, 100, 0, 0, false},        {0, 400, 501, 501, 0, false},
                 {400, 0, 100, 501, 0, false}};

    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        struct rig g;

        rig_lead(&g);
        raft_record_issued_claim(g.r, table[i].told ? g.now + table[i].told : 0);
        raft_record_holder_claim(g.r, table[i].held ? g.now + table[i].held : 0);
        assert_int_equal(ask(&g, 2), 0);
        struct raft_msg given = sent(&g, RAFT_MSG_TIMEOUT_NOW);
        assert_int_equal(given.hold_ms, table[i].hold);
        rig_hear(&g, (struct raft_msg){.type = RAFT_MSG_VOTE, /* a later term, not durable yet */
                                       .from = 2,
                                       .term = 7,
                                       .seq = 1,
                                       .index = 9,
                                       .log_term = 2,
                                       .transfer = true});
        g.now += table[i].later;
        release(&g);
        struct raft_msg left = sent(&g, RAFT_MSG_CLAIMS_LEFT);
        assert_int_equal(left.to, table[i].news ? 2 : 0);
        assert_int_equal(left.term, table[i].news ? 2 : 0);
        assert_int_equal(left.seq, table[i].news ? given.seq : 0);
        assert_int_equal(left.hold_ms, table[i].left);
        assert_false(table[i].news && g.fx.msgs[0].after_save);
        g.now += 1;
        release(&g);
        assert_int_equal(g.fx.msgs_count, 0);
        rig_done(&g);
    }
}

static void claims_released_before_a_hand_over_are_not_passed_on(void **state)
{
    (void)state;
    struct rig g;

    rig_lead(&g);
    release(&g); /* nothing was held */
    raft_record_holder_claim(g.r, g.now + 400);
    raft_record_holder_claim(g.r, g.now + 200); /* an earlier end changes nothing */
    raft_record_issued_claim(g.r, g.now + 100);
    release(&g);
    assert_int_equal(g.fx.msgs_count, 0);
    assert_int_equal(ask(&g, 2), 0);
    assert_int_equal(sent(&g, RAFT_MSG_TIMEOUT_NOW).hold_ms, 126);
    rig_done(&g);
}

static void a_hand_over_ends_once(void **state)
{
    (void)state;
    struct raft_view v;
    struct rig g;

    rig_lead(&g);
    assert_int_equal(ask(&g, 2), 0);
    uint64_t seq = sent(&g, RAFT_MSG_TIMEOUT_NOW).seq;
    rig_hear(&g, (struct raft_msg){.type = RAFT_MSG_TIMEOUT_NOW_REPLY,
                                   .from = 2,
                                   .term = 2,
                                   .seq = seq,
                                   .reject = true,
                                   .hint = RAFT_DECLINE_COUNT +
                                           5}); /* unknown reason, of a later version */
    assert_true(g.fx.transfer_ended);
    assert_int_equal(g.fx.transfer_code, -RD_ETRANSFER_FAILED);
    assert_string_equal(g.fx.transfer_why.text, "@ declined");
    raft_view_get(g.r, &v);
    assert_int_equal(v.state, RAFT_CANDIDATE);
    assert_int_equal(v.term, 3);
    assert_int_equal(v.transfer_target, 0);
    rig_save(&g);
    assert_false(g.fx.transfer_ended);
    assert_int_equal(ask(&g, 2), -RD_ENOT_LEADER);
    assert_int_equal(g.fx.transfer_target, 0);
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_target_that_never_answered_is_refused),
        cmocka_unit_test(the_remaining_time_of_claims_is_passed_on),
        cmocka_unit_test(only_the_old_leader_shortens_the_wait),
        cmocka_unit_test(messages_about_claims_may_come_in_any_order),
        cmocka_unit_test(released_claims_shorten_the_wait),
        cmocka_unit_test(claims_released_before_a_hand_over_are_not_passed_on),
        cmocka_unit_test(a_hand_over_ends_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
