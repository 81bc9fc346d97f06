#include "base/user_line.h"
#include "fixture.h"

#define HALF "000102030405060708090a0b0c0d0eff"
#define HASH "sha256:" HALF HALF

/* `expected`: the line as it is written again, "" without a user, or the error up to its advice. */
static void assert_reads(const char *text, const char *expected)
{
    struct buf out = BUF_INIT;
    struct user user;
    char line[256];

    (void)snprintf(line, sizeof line, "%s", text);
    const char *wrong = user_line_read(line, &user);
    if (wrong) {
        buf_put(&out, wrong, strcspn(wrong, ";"));
    } else if (user.name[0]) {
        user_line_write(&user, &out);
    }
    assert_string_equal(buf_str(&out), expected);
    buf_done(&out);
}

static void blanks_and_comments_are_ignored(void **state)
{
    (void)state;
    assert_reads(" \t", "");
    assert_reads("#a " HASH, "");
    assert_reads("\ta  " HASH "\t/p#/ ;note", "a " HASH " /p#/");
    assert_reads("a SHA256:000102030405060708090A0B0C0D0EFF" HALF " # all keys", "a " HASH);
}

static void other_lines_are_refused(void **state)
{
    static const char *const lines[] = {
        "a", "a secret", HASH, "a sha256:" HALF, "a " HASH "0", "a " HASH "/p", "a " HASH " /p /q"};

    (void)state;
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        assert_reads(lines[i], "the line is not NAME sha256:HEX [PREFIX]");
    }
    assert_reads("a: " HASH, "the name is not valid");
    assert_reads("a " HASH " #p", "the prefix is not valid");
    assert_reads("a " HASH " \"/p\"", "the prefix is not valid");
    assert_reads("a " HASH "  -", "the prefix is the \"-\" that sha256sum prints after the hash");
}

static void names_and_prefixes_have_limits(void **state)
{
    char name[USER_NAME_MAX + 2] = "", prefix[USER_PREFIX_MAX + 2] = "";
    struct user user;

    (void)state;
    memset(name, 'n', sizeof name - 1);
    memset(prefix, 'p', sizeof prefix - 1);
    assert_null(user_line_init(&user, name + 1, prefix + 1));
    assert_non_null(user_line_init(&user, name, prefix + 1));
    assert_non_null(user_line_init(&user, name + 1, prefix));
    assert_non_null(user_line_init(&user, "a", "p\nb"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(blanks_and_comments_are_ignored),
        cmocka_unit_test(other_lines_are_refused),
        cmocka_unit_test(names_and_prefixes_have_limits),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
