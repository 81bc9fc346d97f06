/* Which problem a certificate has at which time, and which successor raftd loads by itself. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/health/certificate.h"

enum { HOUR = 3600, DAY = 24 * HOUR, YEAR = 365 * DAY, NOW = 50 * YEAR };

static struct certificate_facts with_left(int64_t left)
{
    return (struct certificate_facts){.now = NOW,
                                      .own = {NOW - YEAR, NOW + left},
                                      .first_ca = {NOW - YEAR, NOW + YEAR},
                                      .last_ca = {NOW - YEAR, NOW + YEAR}};
}

static void expect(struct certificate_facts f, struct certificate_status wanted)
{
    const struct certificate_status v = certificate_evaluate(&f);

    assert_memory_equal(&v, &wanted, sizeof v);
}

#define EXPECT(f, ...) expect(f, (struct certificate_status){__VA_ARGS__})

static void test_the_days_before_the_end(void **state)
{
    (void)state;
    EXPECT(with_left(14 * DAY), .expires = false);
    EXPECT(with_left(14 * DAY - 1), .expires = true);
    EXPECT(with_left(DAY), .expires = true);
    EXPECT(with_left(DAY - 1), .is_last_day = true, .wants_successor = true);
    EXPECT(with_left(-DAY), .is_last_day = true, .wants_successor = true);
}

static void test_the_thresholds_scale_with_a_short_lifetime(void **state)
{
    struct certificate_facts f = with_left(6 * HOUR);

    (void)state;
    f.own.from = f.own.until - DAY;
    EXPECT(f, .wants_successor = true);
    f.now++;
    EXPECT(f, .expires = true, .wants_successor = true);
    f.now = f.own.until - 2 * HOUR;
    EXPECT(f, .expires = true, .wants_successor = true);
    f.now++;
    EXPECT(f, .is_last_day = true, .wants_successor = true);
    f.now = f.own.from = f.own.until;
    EXPECT(f, .is_last_day = true, .wants_successor = true);
}

static void test_a_short_lived_ca_hides_no_renewal(void **state)
{
    struct certificate_facts f = with_left(5 * DAY);

    (void)state;
    f.first_ca = f.last_ca = (struct certificate_dates){NOW - 18 * HOUR, NOW + 6 * HOUR};
    EXPECT(f, .expires = true);
    f.now++;
    EXPECT(f, .ca_expires = true);
    f.now += 4 * HOUR;
    EXPECT(f, .ca_expires = true, .is_last_day = true);
}

static void test_no_renewal_is_advised_beside_a_later_certificate(void **state)
{
    struct certificate_facts f = with_left(5 * DAY);

    (void)state;
    f.reloaded_until = f.own.until;
    EXPECT(f, .expires = true);
    f.reloaded_until++;
    EXPECT(f, .expires = false);
}

static void test_authorities(void **state)
{
    struct certificate_facts f = with_left(5 * DAY);

    (void)state;
    f.first_ca.until = NOW + 30 * DAY;
    EXPECT(f, .expires = true);
    f.first_ca.until--;
    EXPECT(f, .expires = true, .ca_expires = true);
    f.first_ca.until = NOW + HOUR;
    EXPECT(f, .ca_expires = true);
    f.last_ca.until = NOW + HOUR;
    EXPECT(f, .ca_expires = true, .is_last_day = true);
}

static void test_successors(void **state)
{
    struct certificate_facts f = with_left(HOUR);
    struct certificate_successor next = {.until = f.own.until + 1, .has_same_signer = true};

    (void)state;
    assert_null(certificate_obstacle(&f, &next));
    next.lacks_hosts = true;
    assert_non_null(certificate_obstacle(&f, &next));
    f.now = f.own.until;
    assert_null(certificate_obstacle(&f, &next));
    next.has_same_signer = false;
    assert_non_null(certificate_obstacle(&f, &next));
    next = (struct certificate_successor){.until = f.own.until, .has_same_signer = true};
    assert_non_null(certificate_obstacle(&f, &next));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_days_before_the_end),
        cmocka_unit_test(test_the_thresholds_scale_with_a_short_lifetime),
        cmocka_unit_test(test_a_short_lived_ca_hides_no_renewal),
        cmocka_unit_test(test_no_renewal_is_advised_beside_a_later_certificate),
        cmocka_unit_test(test_authorities),
        cmocka_unit_test(test_successors),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
