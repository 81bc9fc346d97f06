#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "supervisor/rules/deadline.h"

static struct deadline d;

static int begin(void **state)
{
    (void)state;
    deadline_init(&d, 2000);
    return 0;
}

/* Asked at one time, answered at another. */
static enum deadline_decision ask(uint64_t asked, uint64_t answered, bool leads, uint64_t fence,
                                  uint64_t remaining)
{
    struct deadline_answer a = {.is_leader = leads, .fence = fence, .remaining_ms = remaining};

    deadline_record_request(&d, asked);
    return deadline_apply_answer(&d, &a, answered);
}

static void counts_from_when_it_was_asked(void **state)
{
    (void)state;
    assert_int_equal(ask(1000, 1090, true, 7, 400), DEADLINE_BEGINS);
    assert_int_equal(d.ends_at, 1400);
    assert_int_equal(deadline_kill_at(&d), 1360);
    assert_int_equal(deadline_term_at(&d), 1260);
    assert_int_equal(deadline_next_request_at(&d), 1100);
}

static void asks_only_when_woken_while_it_does_not_lead(void **state)
{
    (void)state;
    assert_true(deadline_next_request_at(&d) == UINT64_MAX);
    deadline_renew_now(&d);
    assert_int_equal(deadline_next_request_at(&d), 0);
    assert_int_equal(ask(1000, 1001, false, 6, 0), DEADLINE_NONE);
    assert_true(deadline_next_request_at(&d) == UINT64_MAX);
    assert_int_equal(ask(1000, 1001, true, 0, 300), DEADLINE_NONE); /* no fence, no leadership */
    assert_true(deadline_next_request_at(&d) == UINT64_MAX);
}

/* The program would get SIGTERM as soon as it starts. */
static void does_not_start_with_a_short_rest_of_a_lease(void **state)
{
    (void)state;
    assert_int_equal(ask(1000, 1300, true, 7, 400), DEADLINE_NONE);
    assert_int_equal(deadline_next_request_at(&d), 1305);
    assert_int_equal(d.fence, 0);
    assert_int_equal(ask(1305, 1306, true, 7, 8), DEADLINE_NONE);
    assert_int_equal(ask(1400, 1401, true, 7, 200), DEADLINE_BEGINS);
    assert_int_equal(d.ends_at, 1600);
    assert_int_equal(deadline_margin_ms(&d), 20); /* nothing of the tries before counts */
}

static void waits_for_a_claim_that_leaves_time_for_an_address(void **state)
{
    (void)state;
    d.min_claim_ms = 2500;
    assert_int_equal(ask(1000, 1501, true, 7, 3000), DEADLINE_NONE);
    assert_int_equal(deadline_next_request_at(&d), 1750);
    assert_int_equal(ask(1750, 1760, true, 7, 3000), DEADLINE_BEGINS);
}

static void continues_with_each_answer(void **state)
{
    (void)state;
    assert_int_equal(ask(1000, 1001, true, 7, 300), DEADLINE_BEGINS);
    assert_int_equal(ask(1075, 1076, true, 7, 400), DEADLINE_CONTINUES);
    assert_int_equal(d.ends_at, 1475);
    assert_int_equal(deadline_kill_at(&d), 1435);
    assert_int_equal(ask(1175, 1176, true, 7, 100), DEADLINE_CONTINUES);
    assert_int_equal(d.ends_at, 1475); /* an earlier claim stays valid */
    assert_int_equal(deadline_margin_ms(&d), 40);
    assert_int_equal(deadline_next_request_at(&d), 1200);
}

static void asks_at_intervals(void **state)
{
    (void)state;
    assert_int_equal(ask(1000, 1001, true, 7, 400), DEADLINE_BEGINS);
    assert_int_equal(ask(1100, 1390, true, 7, 400), DEADLINE_CONTINUES);
    assert_int_equal(deadline_next_request_at(&d), 1395);
    assert_int_equal(ask(1395, 1396, true, 7, 4), DEADLINE_CONTINUES);
    assert_int_equal(deadline_next_request_at(&d), 1401);
}

/* Only one question is open at a time. If something changes meanwhile, the next one follows at
 * once. */
static void is_woken_while_a_question_is_open(void **state)
{
    (void)state;
    assert_int_equal(ask(1000, 1001, true, 7, 400), DEADLINE_BEGINS);
    deadline_record_request(&d, 1100);
    assert_true(deadline_next_request_at(&d) == UINT64_MAX);
    deadline_renew_now(&d);
    assert_true(deadline_next_request_at(&d) == UINT64_MAX);
    assert_int_equal(deadline_apply_answer(&d, &(struct deadline_answer){true, 7, 400}, 1101),
                     DEADLINE_CONTINUES);
    assert_int_equal(deadline_next_request_at(&d), 0);
}

static void is_lost(void **state)
{
    static const struct deadline_answer bad[] = {{false, 7, 0}, {true, 8, 400}, {true, 0, 400}};

    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        (void)begin(state);
        assert_int_equal(ask(1000, 1001, true, 7, 400), DEADLINE_BEGINS);
        deadline_record_request(&d, 1100);
        assert_int_equal(deadline_apply_answer(&d, &bad[i], 1101), DEADLINE_LOST);
        assert_true(deadline_next_request_at(&d) == UINT64_MAX);
        assert_int_equal(d.ends_at, 1400); /* until then it may stop */
        assert_int_equal(ask(1200, 1201, true, 7, 400), DEADLINE_LOST);
    }
    (void)begin(state);
    assert_int_equal(ask(1000, 1001, true, 7, 400), DEADLINE_BEGINS);
    deadline_mark_claim_lost(&d);
    deadline_renew_now(&d);
    assert_true(deadline_next_request_at(&d) == UINT64_MAX);
}

static void small_and_large_leases(void **state)
{
    (void)state;
    assert_int_equal(ask(1000, 1001, true, 7, 24), DEADLINE_BEGINS);
    assert_int_equal(deadline_kill_at(&d), 1000 + 24 - DEADLINE_MARGIN_MIN_MS);
    assert_int_equal(deadline_term_at(&d), 1000 + 24 - DEADLINE_MARGIN_MIN_MS - 6);
    (void)begin(state);
    assert_int_equal(ask(0, 1, true, 7, 80000), DEADLINE_BEGINS);
    assert_int_equal(deadline_kill_at(&d), 72000);
    assert_int_equal(deadline_term_at(&d), 70000); /* it wants no more than its grace */
    (void)begin(state);
    assert_int_equal(ask(0, 0, true, 7, 3), DEADLINE_NONE); /* nothing is left below zero */
    assert_int_equal(deadline_kill_at(&d), 0);
}

static void a_new_question_is_no_silence(void **state)
{
    (void)state;
    assert_int_equal(ask(1000, 1001, true, 7, 400), DEADLINE_BEGINS);
    assert_int_equal(deadline_unanswered_ms(&d, 1260), 0);
    deadline_record_request(&d, 1254);
    assert_int_equal(deadline_unanswered_ms(&d, 1260), 0);
    assert_int_equal(deadline_unanswered_ms(&d, 1354), 100);
}

static void a_skipped_answer_extends_nothing(void **state)
{
    (void)state;
    assert_int_equal(ask(1000, 1001, true, 7, 400), DEADLINE_BEGINS);
    deadline_record_request(&d, 1100);
    deadline_skip_answer(&d);
    assert_int_equal(deadline_next_request_at(&d), 0);
    assert_int_equal(d.ends_at, 1400);
    assert_int_equal(ask(1200, 1201, true, 7, 400), DEADLINE_CONTINUES);
}

static void a_contestant_renews_while_it_waits(void **state)
{
    (void)state;
    assert_int_equal(ask(1000, 1001, false, 7, 400), DEADLINE_NONE);
    deadline_schedule_renewal(&d, 400, 1001);
    deadline_renew_by(&d, 1101);
    assert_int_equal(deadline_next_request_at(&d), 1100);
    deadline_renew_by(&d, 1050);
    assert_int_equal(deadline_next_request_at(&d), 1050);
    assert_int_equal(d.ends_at, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(counts_from_when_it_was_asked, begin),
        cmocka_unit_test_setup(asks_only_when_woken_while_it_does_not_lead, begin),
        cmocka_unit_test_setup(does_not_start_with_a_short_rest_of_a_lease, begin),
        cmocka_unit_test_setup(waits_for_a_claim_that_leaves_time_for_an_address, begin),
        cmocka_unit_test_setup(continues_with_each_answer, begin),
        cmocka_unit_test_setup(asks_at_intervals, begin),
        cmocka_unit_test_setup(is_woken_while_a_question_is_open, begin),
        cmocka_unit_test_setup(is_lost, begin),
        cmocka_unit_test_setup(small_and_large_leases, begin),
        cmocka_unit_test_setup(a_new_question_is_no_silence, begin),
        cmocka_unit_test_setup(a_skipped_answer_extends_nothing, begin),
        cmocka_unit_test_setup(a_contestant_renews_while_it_waits, begin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
