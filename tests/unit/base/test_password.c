#include "base/password.h"
#include "fixture.h"

static void a_password_is_found_and_hidden(void **state)
{
    static const char *const rows[][2] = {
        {"amqp://u:secret@h:5672/a", "amqp://u:***@h:5672/a"},
        {"redis://:secret@h", "redis://:***@h"},
        {"amqp://u:1234@h", "amqp://u:***@h"},
        {"amqp://a@b.org:se@c/r#et@h", "amqp://a@b.org:***@h"},
        {"u:secret@tcp(h)/db", "u:***@tcp(h)/db"},
        {"sip:u:secret@h", "sip:***@h"},
        {"jdbc:pg://h/db?Password=secret&a=1", "jdbc:pg://h/db?Password=***&a=1"},
        {"host=h password=secret user=u", "host=h password=*** user=u"},
        {"pg://u:a@h,pg://u:b@i", "pg://u:***@h,pg://u:***@i"},
        {"{\"url\":\"pg://u:secret@h\"}", "{\"url\":\"pg://u:***@h\"}"}};

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct buf out = BUF_INIT;

        password_put_redacted(&out, cursor_over(rows[i][0], strlen(rows[i][0])));
        assert_string_equal(buf_str(&out), rows[i][1]);
        assert_int_equal(password_offset(rows[i][0], strlen(rows[i][0])), strcspn(rows[i][1], "*"));
        buf_done(&out);
    }
}

static void other_values_have_none(void **state)
{
    static const char *const values[] = {"",
                                         ":",
                                         "@",
                                         ":@",
                                         "://",
                                         "10.0.0.1:80",
                                         "u@h:22",
                                         "ssh://git@h:22/a@b",
                                         "http://h:80/a@b",
                                         "http://h/a:b@c",
                                         "http://[::1]:80/@a",
                                         "amqp://u:@h",
                                         "mailto:a@b",
                                         "sip:a@b:5060",
                                         "10.0.0.1:80@eu",
                                         "db:15@sha256:ab",
                                         "jdbc:oracle:thin:@h",
                                         "{\"a\":\"b@c\"}",
                                         "password="};

    (void)state;
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        if (password_is_in(values[i])) {
            fail_msg("%s", values[i]);
        }
    }
    assert_int_equal(password_offset(NULL, 0), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_password_is_found_and_hidden),
        cmocka_unit_test(other_values_have_none),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
