#include "harness.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "client/ctl.h"
#include "core/state/command.h"
#include "expected_json.h"

static void expect_batch(const char *in, int status, const char *out)
{
    struct run r;

    ctl_run_input(&r, "batch", in, strlen(in));
    assert_string_equal(buf_str(&r.out), out);
    assert_string_equal(buf_str(&r.err), "");
    assert_int_equal(r.status, status);
    run_done(&r);
}

static void expect_batch_file(const char *in, int status, const char *file)
{
    struct run r;

    ctl_run_input(&r, "batch", in, strlen(in));
    assert_json_matches_file(buf_str(&r.out), file);
    assert_string_equal(buf_str(&r.err), "");
    assert_int_equal(r.status, status);
    run_done(&r);
}

#define BAD(line, message)                                                                         \
    "{\"error\":{\"code\":\"invalid\",\"message\":\"" message "\",\"leader\":null,\"line\":" line  \
    "}}\n"

static void each_line_is_answered_in_order(void **state)
{
    (void)state;
    fake_start("leader");
    expect_batch_file("put x 'a b'\n\n  # a comment\nget x --stale\nput x y --if-revision 9\n"
                      "list x --limit 1\ndel x\nget err/not_found\nis-leader\nlog-level debug\n"
                      "get err/no_quorum --json",
                      1, "raftctl/keys/expected/batch-in-order.json");
}

static void bad_lines_are_answered_too(void **state)
{
    (void)state;
    fake_start("leader");
    expect_batch(
        "get 'x\nfrob\nput a\nwatch\nbatch\nput a -\nget a -s /x\n--help\nlog-level x\n"
        "get ''\n",
        1,
        BAD("1", "a single quote is not closed on this line") BAD("2", "there is no command 'frob'")
            BAD("3", "an argument is missing: KEY VALUE") BAD("4", "watch cannot run in a batch")
                BAD("5", "batch cannot run in a batch")
                    BAD("6", "the value - means standard input, which holds the batch itself")
                        BAD("7", "--help, --version and --socket mean nothing in a batch")
                            BAD("8", "--help, --version and --socket mean nothing in a batch")
                                BAD("9", "'x' is not one of: error, warning, notice, info, debug")
                                    BAD("10", "the key is empty; a key has 1 to 4096 bytes"));
}

static void no_input(void **state)
{
    (void)state;
    fake_start("leader");
    expect_batch("", 0, "");
    expect_batch("\n\n# only words\n  ", 0, "");
}

static void a_nul_byte(void **state)
{
    struct run r;

    (void)state;
    fake_start("leader");
    ctl_run_input(&r, "batch", "get a\0b\nis-leader\n", 18);
    assert_non_null(strstr(buf_str(&r.out), "NUL byte"));
    assert_non_null(strstr(buf_str(&r.out), "\"is_leader\":true"));
    run_done(&r);
}

/* A program can read each answer before it writes the next line. */
static void answers_at_once(void **state)
{
    struct child c;
    struct run r;
    char line[256];

    (void)state;
    fake_start("leader");
    child_start(&c, "batch");
    for (int i = 1; i <= 3; i++) {
        char expected[64];
        assert_int_equal(write(c.in, "put k v\n", 8), 8);
        child_read_line(&c, line, sizeof line);
        (void)snprintf(expected, sizeof expected, "{\"revision\":%d,\"index\":40,\"term\":7}", i);
        assert_string_equal(line, expected);
    }
    child_wait(&c, &r);
    assert_int_equal(r.status, 0);
    run_done(&r);
}

static void continues_after_a_lost_connection(void **state)
{
    struct run r;
    static const char in[] = "put vanish v\nget vanish\nis-leader\nget nope\n";

    (void)state;
    fake_start("leader");
    ctl_run_input(&r, "batch", in, strlen(in));
    const char *at = strstr(buf_str(&r.out), "\"unknown_outcome\"");
    assert_non_null(at);
    at = strstr(at, "\"unreachable\"");
    assert_non_null(at);
    at = strstr(at, "\"is_leader\":true");
    assert_non_null(at);
    assert_non_null(strstr(at, "\"not_found\""));
    assert_int_equal(r.status, 3);
    run_done(&r);
}

static void answers_all_lines_without_raftd(void **state)
{
    struct run r;
    static const char in[] = "get exit\nget a\nput a b\nfrob\n";
    int lines = 0;

    (void)state;
    fake_start("leader");
    ctl_run_input(&r, "batch", in, strlen(in));
    for (const char *at = buf_str(&r.out); (at = strchr(at, '\n')) != NULL; at++) {
        lines++;
    }
    assert_int_equal(lines, 4);
    assert_null(strstr(buf_str(&r.out), "unknown_outcome")); /* put was never sent */
    assert_int_equal(r.status, 3);
    run_done(&r);
}

/* A late answer is not taken for the answer to the next request. */
static void late_answers_are_dropped(void **state)
{
    struct run r;
    static const char in[] = "get late --timeout 50ms\nget a\nis-leader\n";

    (void)state;
    fake_start("leader");
    expect("put a 1", 0, NULL, NULL);
    ctl_run_input(&r, "batch", in, strlen(in));
    assert_memory_equal(buf_str(&r.out), "{\"error\":{\"code\":\"timeout\"", 26);
    assert_non_null(strstr(buf_str(&r.out), "\n{\"key\":\"a\",\"value\":\"1\""));
    assert_null(strstr(buf_str(&r.out), "too late"));
    assert_int_equal(r.status, 1);
    run_done(&r);
}

/* A later raftd may say how far a write is. Its last reply is the answer. */
static void replies_that_more_follow(void **state)
{
    (void)state;
    fake_start("leader");
    expect_batch_file("put a 1\nput chatty 2\nput b 3\nput chatty 4 --timeout 5s\n", 0,
                      "raftctl/keys/expected/batch-with-progress.json");
    expect("put chatty 5", 0, "revision 5\n", NULL);
}

static void long_lines(void **state)
{
    enum { TOO_MANY = 2 * STATE_VALUE_MAX + 70000 };
    struct buf in = BUF_INIT;
    struct run r;

    (void)state;
    fake_start("leader");
    buf_put_str(&in, "put big ");
    for (size_t i = 0; i < STATE_VALUE_MAX; i++) {
        buf_put_str(&in, "\\v");
    }
    buf_put_str(&in, "\nput big ");
    for (size_t i = 0; i <= STATE_VALUE_MAX; i++) {
        buf_put_u8(&in, 'v');
    }
    buf_put_u8(&in, '\n');
    for (size_t i = 0; i < 2 * TOO_MANY; i++) {
        buf_put_u8(&in, 'x');
    }
    buf_put_str(&in, "\nis-leader\n");
    for (size_t i = 0; i < TOO_MANY; i++) {
        buf_put_u8(&in, 'y');
    }
    ctl_run_input(&r, "batch", in.data, in.size);
    assert_int_equal(r.status, 1);
    const char *at = buf_str(&r.out);
    assert_memory_equal(at, "{\"revision\":1,", 14);
    at = strstr(at, "the value has 1048577 bytes, the limit is 1048576");
    assert_non_null(at);
    at = strstr(at, "\"too_large\",\"message\":\"the line is longer than the limit");
    assert_non_null(at);
    at = strstr(at, "\"is_leader\":true");
    assert_non_null(at);
    assert_non_null(strstr(at, "the line is longer than the limit"));
    run_done(&r);
    buf_done(&in);
}

static void a_line_that_is_not_plain_utf8_is_refused(void **state)
{
    (void)state;
    fake_start("leader");
    expect_batch("\xef\xbb\xbf# c\r\nput a \xe9\r\nput\xc2\xa0"
                 "a 1\n# c\rput a 1\n",
                 1,
                 BAD("2", "found bytes that are not UTF-8; save the text as UTF-8")
                     BAD("3", "found a no-break space (U+00A0); replace it with an ordinary space")
                         BAD("4", "found a carriage return (CR) without a line feed; save the text "
                                  "with LF or CRLF line endings"));
}

static void utf16_is_one_error(void **state)
{
    static const char inputs[][11] = {"\xff\xfex\0\n\0y\0\n\0", "\xfe\xff\0x\0\n\0y\0\n",
                                      "x\0x\0\n\0y\0\n\0", "\0x\0x\0\n\0y\0\n"};
    struct run r;

    (void)state;
    fake_start("leader");
    for (size_t i = 0; i < sizeof inputs / sizeof inputs[0]; i++) {
        ctl_run_input(&r, "batch", inputs[i], sizeof inputs[i] - 1);
        assert_string_equal(buf_str(&r.out), BAD("1", "the text is UTF-16; save it as UTF-8"));
        assert_int_equal(r.status, 1);
        run_done(&r);
    }
}

static void a_semicolon_after_a_command_begins_a_comment(void **state)
{
    static const char *const cases[][2] = {
        {"put c 2 ; comment\nget c", "\"value\":\"2\""},
        {"put c 3 --timeout=5s ;it's a comment\nget c ;", "\"value\":\"3\""},
        {"put k ;\nget k", "\"value\":\";\""},
        {"put k ;v ; one ; two\nget k", "\"value\":\";v\""},
        {"put k 'a ; b' ; c\nget k", "\"value\":\"a ; b\""},
        {"put k ; comment", NULL},
        {"put a 1 ; put b 2", NULL},
        {"put a 1 ; put b 2 ; put c 3", NULL},
        {"put k v ';' x", NULL},
        {"put k v\\ ; x", NULL},
        {"list ;prefix --typo", NULL},
    };
    struct run r;

    (void)state;
    fake_start("leader");
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        ctl_run_input(&r, "batch", cases[i][0], strlen(cases[i][0]));
        assert_int_equal(r.status, cases[i][1] ? 0 : 1);
        assert_non_null(strstr(buf_str(&r.out), cases[i][1] ? cases[i][1] : "invalid"));
        run_done(&r);
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_semicolon_after_a_command_begins_a_comment),
        cmocka_unit_test(a_line_that_is_not_plain_utf8_is_refused),
        cmocka_unit_test(utf16_is_one_error),
        cmocka_unit_test(each_line_is_answered_in_order),
        cmocka_unit_test(bad_lines_are_answered_too),
        cmocka_unit_test(no_input),
        cmocka_unit_test(a_nul_byte),
        cmocka_unit_test(answers_at_once),
        cmocka_unit_test(continues_after_a_lost_connection),
        cmocka_unit_test(answers_all_lines_without_raftd),
        cmocka_unit_test(late_answers_are_dropped),
        cmocka_unit_test(replies_that_more_follow),
        cmocka_unit_test(long_lines),
    };
    harness_init(argc, argv);
    return cmocka_run_group_tests(tests, NULL, harness_done);
}
