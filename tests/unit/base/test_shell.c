#include "base/shell.h"
#include "fixture.h"

static void a_name_is_quoted_if_it_needs_that(void **state)
{
    static const char *const rows[][2] = {{"web/eu-1.a@b", "web/eu-1.a@b"},
                                          {"", "''"},
                                          {"db; touch x", "'db; touch x'"},
                                          {"$(x)", "'$(x)'"},
                                          {"~", "'~'"},
                                          {"a\\x2db", "'a\\x2db'"},
                                          {"caf\xc3\xa9", "'caf\xc3\xa9'"},
                                          {"it's\\", "$'it\\047s\\134'"},
                                          {"a\n1\xff", "$'a\\0121\\377'"}};

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_string_equal(shell_quote_word(rows[i][0]).text, rows[i][1]);
    }
}

static void a_name_is_not_taken_for_an_option(void **state)
{
    (void)state;
    assert_string_equal(shell_quote_word("-x").text, "-x");
    assert_string_equal(shell_quote_operand("-x y").text, "-- '-x y'");
    assert_string_equal(shell_quote_path("-x").text, "./-x");
    assert_string_equal(shell_quote_path("-it's").text, "./'-it'\\''s'");
    assert_string_equal(shell_quote_path("it's\n").text, "$'it\\047s\\012'");
}

static void a_long_name_is_left_out_and_not_cut(void **state)
{
    char name[SHELL_WORD_SIZE] = "";

    (void)state;
    memset(name, 'a', sizeof name - 1);
    assert_string_equal(shell_quote_word(name).text, name);
    name[0] = ' ';
    assert_string_equal(shell_quote_word(name).text, "...");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_name_is_quoted_if_it_needs_that),
        cmocka_unit_test(a_name_is_not_taken_for_an_option),
        cmocka_unit_test(a_long_name_is_left_out_and_not_cut),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
