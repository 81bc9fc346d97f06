#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "ports/dns/internal.h"

static const char *found(const char *value, const char *address, const char *ip, bool is_leader)
{
    static char text[300];
    const struct dns_holder holder = {.lock_value = cursor_over(value, strlen(value)),
                                      .member_name = "n1",
                                      .member_address = address,
                                      .member_ip = ip};
    const struct dns_host host = dns_host_of_holder(&holder, is_leader);

    (void)snprintf(text, sizeof text, "%s %u %u", host.text, host.port, host.ip_size);
    return text;
}

static void test_a_value_that_is_an_address(void **state)
{
    static const char *const rows[][2] = {
        {"10.0.0.1:8025", "10.0.0.1 8025 4"},
        {"10.0.0.1:8025\n", "10.0.0.1 8025 4"},
        {"10.0.0.1", "10.0.0.1 0 4"},
        {"10.0.0.100/24", "10.0.0.100 0 4"},
        {"[::1]:80", "::1 80 16"},
        {"[::1]", "::1 0 16"},
        {"2001:db8::1", "2001:db8::1 0 16"},
        {"http://10.0.0.1:81/x", "10.0.0.1 81 4"},
        {"HTTPS://[::1]?a=b:1", "::1 443 16"},
        {"http://web", "web 80 0"},
        {"amqp://user:se@cret@mq.example.org.:5672/a@b", "mq.example.org 5672 0"},
        {"db.example.org:5432", "db.example.org 5432 0"},
        /* These name the member. */
        {":8025", "10.9.9.9 8025 4"},
        {"0.0.0.0:8025", "10.9.9.9 8025 4"},
        {"http://[::]:8025/", "10.9.9.9 8025 4"},
        {"N1:8025", "10.9.9.9 8025 4"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_string_equal(found(rows[i][0], "10.9.9.9:7400", "", false), rows[i][1]);
    }
}

static void test_any_other_value_gives_the_member(void **state)
{
    static const char *const values[] = {
        "",
        "host",
        "host.example.org",
        "1.2.3",
        "10.0.0.256:1",
        "10.0.0.1:65536",
        "a..b:1",
        "a b:1",
        "{\"port\":1}",
        "10.0.0.1:",
        "[::1",
        "[::1]x",
        "12:30",
        "/a/b",
        "unix:///run/s",
        ":",
        "[",
        "[]",
        ".:1",
        "://",
        "a234567890123456789012345678901234567890123456789012345678901234:1"};

    (void)state;
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        assert_string_equal(found(values[i], "10.9.9.9:7400", "", false), "10.9.9.9 0 4");
        assert_string_equal(found(values[i], "[::9]:7400", "", true), "::9 7400 16");
    }
}

static void test_a_member_with_a_name_or_without_an_address(void **state)
{
    (void)state;
    assert_string_equal(found("x", "a.example:7400", "", false), "a.example 0 0");
    assert_string_equal(found("x", "a.example:7400", "10.0.0.7", false), "10.0.0.7 0 4");
    assert_string_equal(found("A.example:1", "a.example:7400", "10.0.0.7", true), "10.0.0.7 1 4");
    assert_string_equal(found("x", "10.9.9.9:7400", "10.0.0.7", false), "10.9.9.9 0 4");
    assert_string_equal(found("x", "", "", false), " 0 0");
    assert_string_equal(found("x.example", "", "", false), "x.example 0 0");
    assert_string_equal(found("n1:1", "", "", false), "n1 1 0");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_value_that_is_an_address),
        cmocka_unit_test(test_any_other_value_gives_the_member),
        cmocka_unit_test(test_a_member_with_a_name_or_without_an_address),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
