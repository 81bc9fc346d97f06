/* When a member's data comes close to its memory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/health/memory_need.h"

static void the_warning_depends_on_the_data_and_both_limits(void **state)
{
    static const struct {
        uint64_t data, host, group; /* MiB */
        bool was_low;
        const char *detail;
    } cases[] = {
        {0, 16, 16, false, ""},
        {7, 16, 16, true, ""},
        {4096, 0, 0, false, ""},
        {256, 1024, 512, false, ""}, /* the default quota fits into the advised sizes */
        {256, 1024, 512, true, ""},
        {256, 1024, UINT64_MAX >> 20, false, ""},
        {270, 1024, 512, false, ""},
        {270, 1024, 512, true,
         "its 270 MiB of data may need 455 MiB of memory, and its control group allows 512 MiB"},
        {280, 0, 512, false,
         "its 280 MiB of data may need 470 MiB of memory, and its control group allows 512 MiB"},
        {220, 512, 0, false, ""},
        {230, 512, 4096, false,
         "its 230 MiB of data may need 395 MiB of memory, and its host has 512 MiB"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct memory_facts facts = {cases[i].data << 20, cases[i].host << 20,
                                           cases[i].group << 20, cases[i].was_low};
        struct buf detail = BUF_INIT;
        const bool is_low = memory_is_low(&facts, &detail);

        assert_string_equal(buf_str(&detail), cases[i].detail);
        assert_int_equal(is_low, cases[i].detail[0] != 0);
        buf_done(&detail);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_warning_depends_on_the_data_and_both_limits),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
