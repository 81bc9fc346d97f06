#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "raftctl/maintain/rules/absence.h"

enum { TTL_MS = 30000 };

/* The key of another host, and one with this lease, unless that is 0. */
static struct leased_key_tally with(uint64_t lease)
{
    struct leased_key_tally p = {0};

    presence_count_key(&p, 1, TTL_MS);
    if (lease) {
        presence_count_key(&p, lease, TTL_MS);
    }
    return p;
}

static void a_lease_counts_when_it_is_renewed(void **state)
{
    struct client_return_tracker a = {.before_work = with(2)};

    (void)state;
    assert_false(presence_lease_is_live(TTL_MS, TTL_MS - 1001, 1000));
    assert_true(presence_lease_is_live(TTL_MS, TTL_MS - 1000, 1000));
    assert_false(presence_lease_is_live(TTL_MS, 0, TTL_MS));
    assert_true(presence_lease_is_live(ABSENCE_LIMIT_MS + 1, 1, 0));
    assert_int_equal(absence_check_clients_back(&a, with(0), 0), ABSENCE_AWAY);
    assert_int_equal(absence_check_clients_back(&a, with(2), 1), ABSENCE_BACK);
}

static void each_new_lease_has_to_last(void **state)
{
    struct client_return_tracker a = {.before_work = with(2)};

    (void)state;
    assert_int_equal(absence_check_clients_back(&a, with(3), 0), ABSENCE_PROVING);
    assert_int_equal(absence_check_clients_back(&a, with(4), 10), ABSENCE_PROVING);
    assert_int_equal(absence_check_clients_back(&a, with(4), TTL_MS + 9), ABSENCE_PROVING);
    assert_int_equal(absence_check_clients_back(&a, with(4), TTL_MS + 10), ABSENCE_BACK);
}

static void each_wait_has_a_limit(void **state)
{
    struct client_return_tracker a = {.before_work = with(2)};
    struct leased_key_tally lasting = with(3);

    (void)state;
    lasting.max_ttl_ms = UINT32_MAX;
    assert_int_equal(absence_check_clients_back(&a, lasting, 0), ABSENCE_PROVING);
    assert_int_equal(absence_check_clients_back(&a, lasting, ABSENCE_PROOF_MS), ABSENCE_BACK);
    assert_int_equal(absence_check_clients_back(&a, with(0), ABSENCE_LIMIT_MS), ABSENCE_OVERDUE);
    assert_int_equal(absence_check_clients_back(&a, with(4), ABSENCE_LIMIT_MS), ABSENCE_OVERDUE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lease_counts_when_it_is_renewed),
        cmocka_unit_test(each_new_lease_has_to_last),
        cmocka_unit_test(each_wait_has_a_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
