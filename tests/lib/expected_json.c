#include "expected_json.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/buf.h"

#define VERSION_STRING "\"" RAFTD_VERSION "\""
#define VERSION_PLACEHOLDER "\"@VERSION@\""

static void put_line_break(struct buf *out, int depth)
{
    buf_printf(out, "\n%*s", 2 * depth, "");
}

/* Returns the size of the JSON string that starts at `text`, with its quotes. */
static size_t string_size(const char *text)
{
    size_t size = 1;

    while (text[size] && text[size] != '"') {
        size += text[size] == '\\' && text[size + 1] ? 2 : 1;
    }
    return size + (text[size] == '"');
}

/* Appends the JSON with one value on each line. It keeps every byte, and does not parse the text,
 * so that a change of order, escaping or white space still changes the result. */
static void put_indented(struct buf *out, const char *json)
{
    int depth = 0;

    assert_null(strstr(json, VERSION_PLACEHOLDER));
    for (size_t size; *json; json += size) {
        size = *json == '"' ? string_size(json) : 1;
        if (strncmp(json, VERSION_STRING, strlen(VERSION_STRING)) == 0) {
            buf_put_str(out, VERSION_PLACEHOLDER);
        } else if (strncmp(json, "{}", 2) == 0 || strncmp(json, "[]", 2) == 0) {
            size = 2;
            buf_put(out, json, size);
        } else {
            if (*json == '}' || *json == ']') {
                put_line_break(out, --depth);
            }
            buf_put(out, json, size);
            if (*json == '{' || *json == '[' || *json == ',') {
                depth += *json != ',';
                put_line_break(out, depth);
            } else if (*json == ':') {
                buf_put_u8(out, ' ');
            }
        }
    }
    buf_put_u8(out, '\n');
}

static bool file_equals(const char *path, const char *text)
{
    FILE *file = fopen(path, "re");

    if (!file) {
        return false;
    }
    while (*text && fgetc(file) == (unsigned char)*text) {
        text++;
    }
    const bool is_equal = !*text && fgetc(file) == EOF;
    (void)fclose(file);
    return is_equal;
}

static void write_file(const char *path, const char *text)
{
    FILE *file = fopen(path, "we");

    if (!file || fputs(text, file) < 0 || fclose(file) != 0) {
        fail_msg("cannot write %s: %s", path, strerror(errno));
    }
}

static void print_difference(const char *path, const char *text)
{
    assert_int_equal(setenv("EXPECTED", path, 1), 0);
    FILE *diff = popen("diff -uN -L \"$EXPECTED\" -L actual \"$EXPECTED\" - >&2", "we");

    assert_non_null(diff);
    (void)fputs(text, diff);
    (void)pclose(diff);
}

void assert_json_matches_file(const char *json, const char *file)
{
    const char *renew = getenv("RAFTD_TEST_RENEW");
    struct buf path = BUF_INIT, text = BUF_INIT;

    buf_printf(&path, "%s/%s", UNIT_TESTS_DIR, file);
    put_indented(&text, json);
    if (renew && strcmp(renew, "1") == 0) {
        write_file(buf_str(&path), buf_str(&text));
    }
    const bool is_equal = file_equals(buf_str(&path), buf_str(&text));
    if (!is_equal) {
        print_difference(buf_str(&path), buf_str(&text));
    }
    buf_done(&path);
    buf_done(&text);
    if (!is_equal) {
        fail_msg("the JSON differs from tests/unit/%s. If the change is intended, run: "
                 "RAFTD_TEST_RENEW=1 meson test -C build --suite unit",
                 file);
    }
}
