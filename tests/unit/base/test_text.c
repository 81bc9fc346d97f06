#include "fixture.h"

#include "base/minmax.h"
#include "base/text.h"

#define BOM "\xef\xbb\xbf"

enum { SIZE_LIMIT = 8 };

/* Appends the line in brackets, or "[long]", or the first words of its error. */
static void describe(const struct text_line *line, struct buf *out)
{
    if (line->error) {
        buf_printf(out, "<%.*s>", (int)strcspn(line->error, ",;("), line->error);
    } else if (line->is_too_long) {
        buf_put_str(out, "[long]");
    } else {
        buf_printf(out, "[%.*s]", (int)line->size, line->text);
    }
}

/* The lines must not depend on the size of the pieces in which the input arrives. */
static void assert_lines(const char *input, size_t size, const char *expected)
{
    for (size_t step = 1; step <= size + 1; step++) {
        struct buf in = BUF_INIT, out = BUF_INIT;
        struct text_reader r = {.input = &in, .line_max = SIZE_LIMIT};
        struct text_line line;
        uint64_t count = 0;

        for (size_t at = 0; !r.has_input_ended; at += step) {
            text_drop_read_lines(&r, &in);
            assert_true(in.size <= SIZE_LIMIT);
            r.has_input_ended = at >= size;
            if (!r.has_input_ended) {
                buf_put(&in, input + at, min_u64(step, size - at));
            }
            while (text_next_line(&r, &line)) {
                assert_int_equal(r.line_number, ++count);
                describe(&line, &out);
            }
        }
        assert_string_equal(buf_str(&out), expected);
        buf_done(&in);
        buf_done(&out);
    }
}

#define LINES(input, expected) assert_lines(input, sizeof(input) - 1, expected)

static void utf8_is_split_at_lf_and_crlf(void **state)
{
    (void)state;
    LINES("", "");
    LINES("\n", "[]");
    LINES("a\n\nb\r\n\r\nc", "[a][][b][][c]");
    LINES("a\r\nb\r", "[a][b]");
    LINES("caf\xc3\xa9\n", "[caf\xc3\xa9]");
}

static void only_the_first_bom_is_removed(void **state)
{
    (void)state;
    LINES(BOM, "[]");
    LINES(BOM "x\r\n" BOM "y", "[x][" BOM "y]");
}

static void other_text_is_an_error_of_its_line(void **state)
{
    (void)state;
    LINES("a\nb\0\nc", "[a]<found a NUL byte>[c]");
    LINES("a\rb\nc\r\r\n", "<found a carriage return ><found a carriage return >");
    LINES("caf\xe9\nb\xc3", "<found bytes that are not UTF-8><found bytes that are not UTF-8>");
}

static void utf16_is_one_error(void **state)
{
    (void)state;
    LINES("\xff\xfex\0\n\0y\0", "<the text is UTF-16>");
    LINES("\xfe\xff\0x\0\n\0y", "<the text is UTF-16>");
    LINES("x\0\n\0y\0", "<the text is UTF-16>");
    LINES("\0x\0\n\0y", "<the text is UTF-16>");
}

static void a_long_line_is_reported_once_and_not_stored(void **state)
{
    (void)state;
    LINES("12345678\n123456789\nx", "[12345678][long][x]");
    LINES("12345678\xc3\xa9 and much more\r\nx\n1234567890", "[long][x][long]");
    LINES("a\rb\rc\rd\re\rf\r", "<found a carriage return >");
}

static void a_whole_file_is_checked_up_to_its_first_error(void **state)
{
    struct buf file = BUF_INIT;
    uint64_t number;

    (void)state;
    assert_null(text_check_encoding(&file, &number));
    buf_put_str(&file, "a\r\n\n");
    assert_null(text_check_encoding(&file, &number));
    buf_put_str(&file, "\xe9\n\r\r");
    assert_non_null(strstr(text_check_encoding(&file, &number), "not UTF-8"));
    assert_int_equal(number, 3);
    buf_done(&file);
}

static void lookalikes_are_named(void **state)
{
    static const char text[] = "\xc3\xa9\xe2\x80\x99s\xc2\xa0";

    (void)state;
    assert_null(text_find_lookalike(text, 2));
    assert_non_null(strstr(text_find_lookalike(text, strlen(text)), "curly quote"));
    assert_non_null(strstr(text_find_invisible(text, strlen(text)), "no-break space"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(utf8_is_split_at_lf_and_crlf),
        cmocka_unit_test(only_the_first_bom_is_removed),
        cmocka_unit_test(other_text_is_an_error_of_its_line),
        cmocka_unit_test(utf16_is_one_error),
        cmocka_unit_test(a_long_line_is_reported_once_and_not_stored),
        cmocka_unit_test(a_whole_file_is_checked_up_to_its_first_error),
        cmocka_unit_test(lookalikes_are_named),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
