/* Tests of stall.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "raftd/server/stall.h"

static void a_fast_disk_hangs_after_the_timeout(void **state)
{
    (void)state;
    struct stall_commit_times s = {0};

    assert_int_equal(stall_limit_ms(&s, 2000), 2000);
    for (int i = 0; i < 10; i++) {
        stall_record_commit(&s, 0);
        assert_int_equal(stall_limit_ms(&s, 2000), 2000);
    }
}

static void a_disk_that_is_always_slow_gets_more(void **state)
{
    (void)state;
    struct stall_commit_times s = {0};

    stall_record_commit(&s, 1);
    for (int i = 0; i < STALL_KEPT - 1; i++) {
        stall_record_commit(&s, 3000);
        assert_int_equal(stall_limit_ms(&s, 2000), 2000); /* it was fast a moment ago */
    }
    stall_record_commit(&s, 3000);
    assert_true(stall_limit_ms(&s, 2000) >= 9000);
    stall_record_commit(&s, 10);
    assert_int_equal(stall_limit_ms(&s, 2000), 2000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_fast_disk_hangs_after_the_timeout),
        cmocka_unit_test(a_disk_that_is_always_slow_gets_more),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
