#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/latest.h"
#include "base/mem.h"

static struct cursor key_of(const void *list, uint32_t number)
{
    return cursor_over((const uint8_t *)list + number, 1 + number % 2);
}

/* Keys of one and two bytes, of which many are equal or begin alike. */
static void test_each_key_is_marked_at_its_last_place(void **state)
{
    uint8_t list[301];

    (void)state;
    for (uint32_t i = 0; i < sizeof list; i++) {
        list[i] = (uint8_t)(i * i % 53);
    }
    for (uint32_t count = 0; count < sizeof list; count++) {
        bool *is_latest = latest_flag_last_per_key(list, count, key_of);

        for (uint32_t i = 0; i < count; i++) {
            bool has_later = false;

            for (uint32_t later = i + 2; later < count; later += 2) {
                has_later |= memcmp(list + i, list + later, 1 + i % 2) == 0;
            }
            assert_int_equal(is_latest[i], !has_later);
        }
        mem_free(is_latest);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_key_is_marked_at_its_last_place)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
