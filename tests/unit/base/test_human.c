/* Tests of human.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/human.h"

static void durations_and_sizes(void **state)
{
    struct buf out = BUF_INIT;
    static const uint64_t ms[] = {0, 999, 1000, 59949, 60000, 3599000, 3600000, 86399000, 90000000};
    static const uint64_t bytes[] = {0,       1023,       1024,       1536,
                                     1048576, 1ULL << 30, 1ULL << 40, 1ULL << 52};

    (void)state;
    for (size_t i = 0; i < sizeof ms / sizeof ms[0]; i++) {
        buf_printf(&out, "%s ", human_duration_text(ms[i]).text);
    }
    assert_string_equal(buf_str(&out), "0ms 999ms 1.0s 59.9s 1m00s 59m59s 1h00m 23h59m 1d01h ");
    out.size = 0;
    for (size_t i = 0; i < sizeof bytes / sizeof bytes[0]; i++) {
        human_size(&out, bytes[i]);
        buf_put_u8(&out, ',');
    }
    assert_string_equal(buf_str(&out),
                        "0 B,1023 B,1.0 KiB,1.5 KiB,1.0 MiB,1.0 GiB,1.0 TiB,4096.0 TiB,");
    buf_done(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(durations_and_sizes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
