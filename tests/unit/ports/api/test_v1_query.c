#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "base/err.h"
#include "ports/api/v1_query.h"
#include "ports/http/server.h"

#define ALL (~0U)

static void a_query_is_split_and_then_unescaped(void **state)
{
    static const char *const cases[][2] = {
        {"", ""},
        {"&&", ""},
        {"a", "[a|]"},
        {"&a=&&b=1&", "[a|][b|1]"},
        {"=1&a=b=c", "[|1][a|b=c]"},
        {"a%3db=%26+%2B%2541", "[a=b|& +%41]"},
        {"a=%&b=%4&c=%zz%", "[a|%][b|%4][c|%zz%]"},
    };
    struct buf name = BUF_INIT, value = BUF_INIT, seen = BUF_INIT;

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        for (const char *query = cases[i][0]; http_query_next(&query, &name, &value);) {
            buf_printf(&seen, "[%s|%s]", buf_str(&name), buf_str(&value));
        }
        assert_string_equal(buf_str(&seen), cases[i][1]);
        buf_done(&seen);
    }
    buf_done(&name);
    buf_done(&value);
}

static void values_reach_their_fields(void **state)
{
    struct v1_query v1 = {0};
    const struct admin_request *r = &v1.request;

    (void)state;
    assert_int_equal(
        v1_query_read("prefix=a%00b&if_revision=0&after=10&ttl=2m&wait=5ms&raw&stale=no", ALL, &v1),
        0);
    assert_int_equal(r->key->size, 3);
    assert_memory_equal(r->key->data, "a\0b", 3);
    assert_true(r->is_prefix_watch && r->has_if_revision && r->has_start_after &&
                v1.options.wants_raw_value);
    assert_false(r->has_fence || r->allow_stale_read);
    assert_int_equal(r->start_after, 10);
    assert_int_equal(r->ttl_ms, 120000);
    assert_int_equal(v1.options.lock_wait_ms, 5);
    assert_int_equal(v1_query_read("after=10", 1U << V1_AFTER_LEASE, &v1), 0);
    assert_int_equal(r->start_after, 16);
    admin_request_done(&v1.request);
}

static void expect(const char *query, unsigned allowed, int code, const char *why)
{
    struct v1_query v1 = {0};

    if (v1_query_read(query, allowed, &v1) != code || !strstr(v1.error_text, why)) {
        fail_msg("%s: '%s'", query, v1.error_text);
    }
    admin_request_done(&v1.request);
}

static void mistakes_are_named(void **state)
{
    static const char *const cases[][2] = {
        {"key=a&key=b", "key is given twice"},
        {"prefix=a&key=b", "give key or prefix"},
        {"ttl=1s&lease=1", "give ttl or lease"},
        {"fence=", "fence: '' is not a number"},
        {"fence=-1", "not a number"},
        {"fence=1%002", "not a number"},
        {"after=9223372036854775808", "not a number"},
        {"lease=", "hexadecimal"},
        {"lease=8000000000000000", "hexadecimal"},
        {"ttl=30", "with a unit"},
        {"ttl=0s", "above 0"},
        {"wait=9000000001s", "wait: "},
        {"raw=maybe", "yes or no"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        expect(cases[i][0], ALL, -RD_EINVALID, cases[i][1]);
    }
    expect("raw", 0, -RD_EINVALID, "no parameter 'raw'; this request takes none");
    expect("tll=1s", 1U << V1_TTL | 1U << V1_WAIT, -RD_EINVALID, "takes ttl, wait");
}

static void the_limit_counts_unescaped_bytes(void **state)
{
    struct buf query = BUF_INIT;

    (void)state;
    buf_put_str(&query, "key=");
    for (int i = 0; i < STATE_KEY_MAX; i++) {
        buf_put_str(&query, "%ff");
    }
    expect(buf_str(&query), ALL, 0, "");
    buf_put_u8(&query, 'x');
    expect(buf_str(&query), ALL, -RD_ETOO_LARGE, "key has 4097 bytes");
    buf_done(&query);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_query_is_split_and_then_unescaped),
        cmocka_unit_test(values_reach_their_fields),
        cmocka_unit_test(mistakes_are_named),
        cmocka_unit_test(the_limit_counts_unescaped_bytes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
