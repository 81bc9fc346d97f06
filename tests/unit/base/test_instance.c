/* The facts of an instance and their cause: text, JSON and the encoding. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/instance.h"
#include "base/utf8.h"

static struct buf out;

static const struct instance_facts failed = {.state = INSTANCE_STOPPING,
                                             .has_health_check = true,
                                             .has_ended = true,
                                             .start_allowance_ms = 60000,
                                             .check_failed_for_ms = 5000,
                                             .cause = {.code = CAUSE_CHECK_EXIT,
                                                       .status_or_timeout = 7,
                                                       .last_output_line = "password \"x\""},
                                             .label = "1.2"};

static int reset(void **state)
{
    (void)state;
    buf_done(&out);
    return 0;
}

static const char *text_of(const struct cause *c, const char *member)
{
    out.size = 0;
    cause_put_text(c, member, &out);
    return buf_str(&out);
}

static const char *json_of(const struct cause *c, bool is_privileged)
{
    out.size = 0;
    struct jw j = jw_begin(&out);

    cause_put_json(&j, NULL, c, "web2", is_privileged);
    return buf_str(&out);
}

static struct instance_facts copy_of(const struct instance_facts *f)
{
    out.size = 0;
    instance_encode(f, &out);
    assert_true(out.size <= INSTANCE_ENCODED_MAX);
    return instance_decode(cursor_over(out.data, out.size));
}

static void test_the_result_of_a_unit_says_what_its_value_means(void **state)
{
    struct cause c = {.code = CAUSE_UNIT_FAILED, .status_or_timeout = 9, .unit_name = "db.service"};

    (void)state;
    assert_string_equal(text_of(&c, NULL), "its unit db.service failed");
    memcpy(c.systemd_result, "signal", sizeof "signal");
    assert_string_equal(text_of(&c, "web1"), "its unit db.service failed on web1: signal 9");
    memcpy(c.systemd_result, "oom-kill", sizeof "oom-kill");
    assert_string_equal(text_of(&c, ""), "its unit db.service failed: oom-kill");
    memcpy(c.systemd_result, "exit-code", sizeof "exit-code");
    assert_string_equal(text_of(&c, ""), "its unit db.service failed: exit 9");
    c.status_or_timeout = 203;
    assert_string_equal(
        text_of(&c, ""),
        "its unit db.service failed: exit 203 (systemd cannot execute the command)");
    c.status_or_timeout = 217;
    assert_string_equal(text_of(&c, ""),
                        "its unit db.service failed: exit 217 (systemd cannot set up User=)");
    c.status_or_timeout = 223;
    assert_string_equal(text_of(&c, ""), "its unit db.service failed: exit 223");
    c = (struct cause){.code = CAUSE_EXIT, .status_or_timeout = 203};
    assert_string_equal(text_of(&c, ""), "its program ended: exit 203");
}

static void test_only_the_json_for_privileged_users_has_the_output(void **state)
{
    struct cause c = failed.cause;

    (void)state;
    assert_string_equal(json_of(&c, true),
                        "{\"code\":\"check_exit\",\"text\":\"its check fails on web2: exit 7\","
                        "\"status\":7,\"output\":\"password \\\"x\\\"\"}");
    for (c.code = CAUSE_OTHER; c.code < CAUSE_CODES; c.code++) {
        assert_null(strstr(json_of(&c, false), "password"));
        assert_null(strstr(text_of(&c, "web2"), "password"));
    }
    assert_string_equal(json_of(NULL, true), "null");
}

static void test_the_encoding_is_whole_or_empty_and_can_grow(void **state)
{
    struct instance_facts f = copy_of(&failed);

    (void)state;
    assert_memory_equal(&f, &failed, sizeof f);
    for (size_t size = 0; size < out.size; size++) {
        f = instance_decode(cursor_over(out.data, size));
        assert_memory_equal(&f, &(struct instance_facts){0}, sizeof f);
    }
    buf_put_str(&out, "later");
    f = instance_decode(cursor_over(out.data, out.size));
    assert_memory_equal(&f, &failed, sizeof f);
}

static void test_decoded_facts_are_safe_to_show(void **state)
{
    struct instance_facts f = {.state = 99,
                               .cause = {.code = CAUSE_CODES,
                                         .unit_name = "db. Run this",
                                         .last_output_line = "a\033[2J\xff\xc3\xa4"}};

    (void)state;
    f = copy_of(&f);
    assert_int_equal(f.state, INSTANCE_UNKNOWN);
    assert_int_equal(f.cause.code, CAUSE_OTHER);
    assert_string_equal(f.cause.unit_name, "");
    assert_string_equal(f.cause.last_output_line, "a?[2J?\xc3\xa4");

    char text[2 * CAUSE_OUTPUT_SIZE];
    for (size_t i = 0; i < sizeof text; i += 2) {
        memcpy(text + i, (uint8_t[]){0xc3, 0xa4}, 2);
    }
    cause_copy_printable_text(f.cause.last_output_line, sizeof f.cause.last_output_line,
                              cursor_over(text, sizeof text));
    assert_int_equal(strlen(f.cause.last_output_line), CAUSE_OUTPUT_SIZE - 2);
    assert_true(utf8_is_valid(f.cause.last_output_line, CAUSE_OUTPUT_SIZE - 2));
    memset(f.cause.unit_name, 'u', sizeof f.cause.unit_name - 1);
    memset(f.cause.systemd_result, 'r', sizeof f.cause.systemd_result - 1);
    memset(f.label, 'l', sizeof f.label - 1);
    assert_string_equal(copy_of(&f).label, f.label);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_result_of_a_unit_says_what_its_value_means),
        cmocka_unit_test(test_only_the_json_for_privileged_users_has_the_output),
        cmocka_unit_test(test_the_encoding_is_whole_or_empty_and_can_grow),
        cmocka_unit_test(test_decoded_facts_are_safe_to_show),
    };

    return cmocka_run_group_tests(tests, NULL, reset);
}
