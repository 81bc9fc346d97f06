/* The orders of operators: members that exchange them end with the same ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "core/health/audit_log.h"

#define NOON UINT64_C(1800000000000)

static void count(void *news, const struct audit_record *order)
{
    (void)order;
    *(uint32_t *)news += 1;
}

/* Returns the number of orders that are news to the receiver. */
static uint32_t send(const struct audit_log *from, uint64_t from_ms, struct audit_log *to,
                     uint64_t to_ms)
{
    struct buf bytes = BUF_INIT;
    uint32_t news = 0;

    audit_log_encode(from, from_ms, &bytes);
    assert_in_range(bytes.size, 1, AUDIT_LOG_BYTES_MAX);
    struct cursor in = cursor_over(bytes.data, bytes.size);
    audit_log_merge(to, &in, to_ms, count, &news);
    assert_false(in.has_overrun);
    buf_done(&bytes);
    return news;
}

static void a_result_spreads_once_and_is_never_lost(void **state)
{
    (void)state;
    static struct audit_log a, b, late;
    struct audit_record o = {
        .id = 7, .at_ms = NOON, .member = 2, .pid = 99, .user = "alice as root"};

    assert_non_null(audit_log_record(&a, o));
    assert_true(audit_log_has_open_command(&a, 2, 99) && !audit_log_has_open_command(&a, 1, 99));
    assert_int_equal(send(&a, NOON, &b, NOON), 1);
    assert_int_equal(send(&a, NOON, &late, NOON), 1);
    o.has_ended = true;
    o.exit_status = 6;
    assert_non_null(audit_log_record(&a, o));
    assert_null(audit_log_record(&a, o));
    assert_int_equal(send(&a, NOON, &b, NOON), 1);
    assert_int_equal(send(&a, NOON, &b, NOON) + send(&late, NOON, &b, NOON), 0);
    assert_true(b.count == 1 && b.items[0].exit_status == 6 &&
                !audit_log_has_open_command(&b, 2, 99));
    assert_string_equal(b.items[0].user, "alice as root");
}

static void two_full_sets_agree_and_fall_silent(void **state)
{
    (void)state;
    static struct audit_log a, b;
    struct audit_record o = {0};

    memset(o.arguments, 'x', sizeof o.arguments - 1);
    for (o.id = 1; o.id <= 4 * (uint64_t)AUDIT_LOG_MAX; o.id++) {
        o.at_ms = NOON - o.id; /* the clocks run backwards */
        assert_non_null(audit_log_record(o.id % 2 ? &a : &b, o));
    }
    assert_true(send(&a, NOON, &b, NOON) > 0 && send(&b, NOON, &a, NOON) > 0);
    assert_int_equal(send(&a, NOON, &b, NOON) + send(&b, NOON, &a, NOON), 0);
    for (uint32_t i = 0; i < AUDIT_LOG_MAX; i++) {
        assert_int_equal(a.items[i].id, 3 * AUDIT_LOG_MAX + 1 + i);
        assert_int_equal(b.items[i].id, a.items[i].id);
    }
}

static void times_follow_the_clock_of_the_receiver(void **state)
{
    (void)state;
    static struct audit_log a, behind, near;

    (void)audit_log_record(&a, (struct audit_record){.id = 1, .at_ms = NOON - 5000});
    (void)send(&a, NOON, &behind, NOON - 3600000);
    (void)send(&a, NOON, &near, NOON + 300);
    assert_int_equal(behind.items[0].at_ms, NOON - 3605000);
    assert_int_equal(near.items[0].at_ms, NOON - 5000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_result_spreads_once_and_is_never_lost),
        cmocka_unit_test(two_full_sets_agree_and_fall_silent),
        cmocka_unit_test(times_follow_the_clock_of_the_receiver),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
