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
                                      .node_certificate = {NOW - YEAR, NOW + left},
                                      .first_expiring_ca = {NOW - YEAR, NOW + YEAR},
                                      .last_expiring_ca = {NOW - YEAR, NOW + YEAR}};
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
    EXPECT(with_left(14 * DAY), .expires_soon = false);
    EXPECT(with_left(14 * DAY - 1), .expires_soon = true);
    EXPECT(with_left(DAY), .expires_soon = true);
    EXPECT(with_left(DAY - 1), .is_last_day = true, .should_seek_replacement = true);
    EXPECT(with_left(-DAY), .is_last_day = true, .should_seek_replacement = true);
}

static void test_the_thresholds_scale_with_a_short_lifetime(void **state)
{
    struct certificate_facts f = with_left(6 * HOUR);

    (void)state;
    f.node_certificate.valid_from = f.node_certificate.valid_until - DAY;
    EXPECT(f, .should_seek_replacement = true);
    f.now++;
    EXPECT(f, .expires_soon = true, .should_seek_replacement = true);
    f.now = f.node_certificate.valid_until - 2 * HOUR;
    EXPECT(f, .expires_soon = true, .should_seek_replacement = true);
    f.now++;
    EXPECT(f, .is_last_day = true, .should_seek_replacement = true);
    f.now = f.node_certificate.valid_from = f.node_certificate.valid_until;
    EXPECT(f, .is_last_day = true, .should_seek_replacement = true);
}

static void test_a_short_lived_ca_hides_no_renewal(void **state)
{
    struct certificate_facts f = with_left(5 * DAY);

    (void)state;
    f.first_expiring_ca = f.last_expiring_ca =
        (struct certificate_dates){NOW - 18 * HOUR, NOW + 6 * HOUR};
    EXPECT(f, .expires_soon = true);
    f.now++;
    EXPECT(f, .ca_expires_soon = true);
    f.now += 4 * HOUR;
    EXPECT(f, .ca_expires_soon = true, .is_last_day = true);
}

static void test_no_renewal_is_advised_beside_a_later_certificate(void **state)
{
    struct certificate_facts f = with_left(5 * DAY);

    (void)state;
    f.expiry_after_reload = f.node_certificate.valid_until;
    EXPECT(f, .expires_soon = true);
    f.expiry_after_reload++;
    EXPECT(f, .expires_soon = false);
}

static void test_authorities(void **state)
{
    struct certificate_facts f = with_left(5 * DAY);

    (void)state;
    f.first_expiring_ca.valid_until = NOW + 30 * DAY;
    EXPECT(f, .expires_soon = true);
    f.first_expiring_ca.valid_until--;
    EXPECT(f, .expires_soon = true, .ca_expires_soon = true);
    f.first_expiring_ca.valid_until = NOW + HOUR;
    EXPECT(f, .ca_expires_soon = true);
    f.last_expiring_ca.valid_until = NOW + HOUR;
    EXPECT(f, .ca_expires_soon = true, .is_last_day = true);
}

static void test_successors(void **state)
{
    struct certificate_facts f = with_left(HOUR);
    struct certificate_successor next = {.valid_until = f.node_certificate.valid_until + 1,
                                         .has_same_signer = true};

    (void)state;
    assert_null(certificate_load_obstacle(&f, &next));
    next.lacks_host_names = true;
    assert_non_null(certificate_load_obstacle(&f, &next));
    f.now = f.node_certificate.valid_until;
    assert_null(certificate_load_obstacle(&f, &next));
    next.has_same_signer = false;
    assert_non_null(certificate_load_obstacle(&f, &next));
    next = (struct certificate_successor){.valid_until = f.node_certificate.valid_until,
                                          .has_same_signer = true};
    assert_non_null(certificate_load_obstacle(&f, &next));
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
