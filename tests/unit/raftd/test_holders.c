/* Tests of holders.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "raftd/server/holders.h"

static void test_the_last_one_releases_all(void **state)
{
    struct holders h = {0};

    (void)state;
    assert_true(holders_record_claim(&h, 1, 100, 500, 0));
    assert_true(holders_record_claim(&h, 2, 100, 500, 0));
    assert_false(holders_release(&h, 1, 200));
    assert_true(holders_release(&h, 2, 200));
    holders_done(&h);
}

/* A stranger's word says nothing of what others hold. */
static void test_who_holds_nothing_releases_nothing(void **state)
{
    struct holders h = {0};

    (void)state;
    assert_true(holders_record_claim(&h, 1, 100, 500, 0));
    assert_false(holders_release(&h, 7, 200));
    assert_false(holders_release(&h, 7, 499));
    assert_false(holders_release(&h, 7, 500));
    assert_true(holders_release(&h, 7, 501)); /* it has lapsed */
    holders_done(&h);
}

/* Each answer counts until it lapses, whatever the next one says. */
static void test_the_youngest_claim_counts(void **state)
{
    struct holders h = {0};

    (void)state;
    assert_true(holders_record_claim(&h, 1, 100, 500, 0));
    assert_true(holders_record_claim(&h, 1, 150, 400, 0));
    assert_false(holders_release(&h, 2, 450));
    assert_true(holders_record_claim(&h, 1, 300, 600, 0));
    assert_false(holders_release(&h, 2, 599));
    holders_done(&h);
}

static void test_too_many_are_told_apart_from_holders(void **state)
{
    struct holders h = {0};

    (void)state;
    for (uint64_t i = 1; i <= HOLDERS_MAX; i++) {
        assert_true(holders_record_claim(&h, i, 100, 500, 0));
    }
    assert_false(holders_record_claim(&h, HOLDERS_MAX + 1, 499, 800, 0));
    assert_true(holders_record_claim(&h, 3, 499, 800, 0)); /* a known one goes on */
    assert_false(
        holders_record_claim(&h, HOLDERS_MAX + 1, 500, 800, 0)); /* within the last millisecond */
    assert_true(
        holders_record_claim(&h, HOLDERS_MAX + 1, 501, 800, 0)); /* the others have lapsed */
    assert_int_equal(h.count, 2);
    holders_done(&h);
}

static void test_until_the_last_millisecond(void **state)
{
    struct holders h = {0};

    (void)state;
    assert_int_equal(holders_next_expiry(&h, 100), UINT64_MAX);
    assert_true(holders_record_claim(&h, 1, 100, 500, 0));
    assert_true(holders_record_claim(&h, 2, 100, 300, 0));
    assert_true(holders_has_valid_claim(&h, 2, 300));
    assert_int_equal(holders_next_expiry(&h, 300), 301);
    assert_int_equal(holders_count_valid(&h, 300), 2);
    assert_int_equal(holders_count_valid(&h, 301), 1);
    assert_false(holders_has_valid_claim(&h, 2, 301));
    assert_int_equal(holders_next_expiry(&h, 301), 501);
    assert_false(holders_release(&h, 2, 301));
    assert_true(holders_has_valid_claim(&h, 1, 500));
    assert_false(holders_has_valid_claim(&h, 2, 100));
    assert_true(holders_release(&h, 1, 400));
    assert_int_equal(holders_next_expiry(&h, 400), UINT64_MAX);
    holders_done(&h);
}

static void test_a_grace_can_end_before_its_claim(void **state)
{
    struct holders h = {0};

    (void)state;
    assert_true(holders_record_claim(&h, 1, 100, 500, 9000));
    assert_true(holders_record_claim(&h, 2, 100, 500, 2000));
    assert_int_equal(holders_max_grace_ms(&h, 100), 9000);
    assert_true(holders_record_claim(&h, 1, 120, 520, 0));
    assert_int_equal(holders_max_grace_ms(&h, 120), 2000);
    assert_false(holders_release(&h, 2, 130));
    holders_done(&h);
}

static bool enters(struct holders *h, uint64_t client, uint32_t uid, mono_ms now)
{
    holders_add_exec(h, &(struct named_exec){.client_id = client, .uid = uid, .name = "app"});
    return holders_acquire_exec_name(h, client, now);
}

static void test_a_name_is_free_only_after_the_claim_of_its_exec(void **state)
{
    struct holders h = {0};

    (void)state;
    assert_true(enters(&h, 1, 0, 100));
    assert_true(holders_record_claim(&h, 1, 100, 500, 9000));
    assert_false(enters(&h, 2, 0, 110));
    assert_true(enters(&h, 3, 1000, 110));
    holders_end_exec(&h, 1, 200);
    assert_false(holders_acquire_exec_name(&h, 2, 500));
    assert_true(holders_acquire_exec_name(&h, 2, 501));
    assert_false(holders_have_duplicate_exec(&h));
    holders_end_exec(&h, 2, 600);
    assert_int_equal(h.execs_count, 1);
    holders_done(&h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_last_one_releases_all),
        cmocka_unit_test(test_who_holds_nothing_releases_nothing),
        cmocka_unit_test(test_the_youngest_claim_counts),
        cmocka_unit_test(test_a_grace_can_end_before_its_claim),
        cmocka_unit_test(test_a_name_is_free_only_after_the_claim_of_its_exec),
        cmocka_unit_test(test_until_the_last_millisecond),
        cmocka_unit_test(test_too_many_are_told_apart_from_holders),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
