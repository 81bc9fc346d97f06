#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/prng.h"
#include "raftctl/keys/key_text.h"

static struct buf key, value, line;

static int read_line(const char *text)
{
    const char *why = NULL;
    int found = key_text_parse_line(text, strlen(text), &key, &value, &why);

    assert_true((found < 0) == (why != NULL));
    return found;
}

static void assert_pair(const char *text, const char *its_key, const char *its_value)
{
    assert_int_equal(read_line(text), 1);
    assert_string_equal(buf_str(&key), its_key);
    assert_string_equal(buf_str(&value), its_value);
}

static void lines_that_people_edit(void **state)
{
    (void)state;
    assert_pair("app/limit\t20", "app/limit", "20");
    assert_pair("  app/limit \t\t 20 ", "app/limit", "20");
    assert_pair("a b\tc d", "a b", "c d");
    assert_pair("k\tone\ttwo", "k", "one\ttwo");
    assert_pair("k\t\"quoted\" # no comment", "k", "\"quoted\" # no comment");
    assert_pair("k\t\"\"", "k", "");
    assert_pair("k\t \"a\" and \"b\" ", "k", "\"a\" and \"b\"");
    assert_pair("k\t\"", "k", "\"");
    assert_pair("k\t", "k", "");
    assert_pair("\\x23k\\x20\t\\x20v\\x20", "#k ", " v ");
    assert_pair("k\ta\\nb\\tc\\\\d\\xC3\\xa4", "k", "a\nb\tc\\d\xc3\xa4");
}

/* Quotes around a text with quotes, and those doubled. */
static void lines_that_spreadsheets_save(void **state)
{
    (void)state;
    assert_pair("\"app/a\"\t\"one\"", "app/a", "one");
    assert_pair("k\t\"{\"\"limit\"\": 20}\"", "k", "{\"limit\": 20}");
    assert_pair("k\t\" a \"", "k", " a ");
    assert_pair("k\t\"\"\"\"", "k", "\"");
    assert_pair("k\t\"\"\"", "k", "\"\"\"");
    assert_pair("k\t\"a\\n\"", "k", "a\n");
}

static void lines_without_a_key(void **state)
{
    static const char *const none[] = {"", "  ", "\t", "# KEY\tVALUE", "  # k\tv"};

    (void)state;
    for (size_t i = 0; i < sizeof none / sizeof none[0]; i++) {
        assert_int_equal(read_line(none[i]), 0);
    }
    for (const char *at = key_text_head; *at; at += strcspn(at, "\n") + 1) {
        assert_int_equal(read_line(at), 0);
    }
}

/* What could be meant in two ways is not guessed. */
static void mistakes(void **state)
{
    static const char *const bad[] = {"key value", "KEY=value",   "k\tC:\\dir", "k\t\\",
                                      "k\t\\x4",   "k\\q\tvalue", "k\t\\xzz"};

    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_true(read_line(bad[i]) < 0);
    }
}

static void assert_survives(const struct buf *its_key, const struct buf *its_value)
{
    const char *why = NULL;

    line.size = 0;
    key_text_put_line(its_key, its_value, &line);
    assert_int_equal(line.data[line.size - 1], '\n');
    assert_null(memchr(line.data, '\n', line.size - 1));
    /* An editor that cuts or puts blanks at the ends changes nothing. */
    assert_true(line.data[0] != ' ' && line.data[line.size - 2] != ' ');
    assert_int_equal(
        key_text_parse_line((const char *)line.data, line.size - 1, &key, &value, &why), 1);
    assert_int_equal(key.size, its_key->size);
    assert_memory_equal(key.data, its_key->data, key.size);
    assert_int_equal(value.size, its_value->size);
    if (value.size) {
        assert_memory_equal(value.data, its_value->data, value.size);
    }
}

static void any_bytes_survive(void **state)
{
    static const char bytes[] = " \t\r\n\\#\"x0\0\x7f\xff\xc3\xa4\xef\xbb\xbf";
    struct prng random;
    struct buf texts[2] = {BUF_INIT, BUF_INIT};

    (void)state;
    prng_seed(&random, 7);
    for (int i = 0; i < 20000; i++) {
        for (int t = 0; t < 2; t++) {
            texts[t].size = 0;
            for (uint64_t left = prng_range(&random, t == 0, 5); left; left--) {
                buf_put_u8(&texts[t], (uint8_t)bytes[prng_range(&random, 0, sizeof bytes - 1)]);
            }
        }
        assert_survives(&texts[0], &texts[1]);
    }
    buf_done(&texts[0]);
    buf_done(&texts[1]);
}

static int done(void **state)
{
    (void)state;
    buf_done(&key);
    buf_done(&value);
    buf_done(&line);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lines_that_people_edit), cmocka_unit_test(lines_that_spreadsheets_save),
        cmocka_unit_test(lines_without_a_key),    cmocka_unit_test(mistakes),
        cmocka_unit_test(any_bytes_survive),
    };
    return cmocka_run_group_tests(tests, NULL, done);
}
