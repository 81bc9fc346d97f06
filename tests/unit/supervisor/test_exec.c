#include "harness.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void runs_the_program(void **state)
{
    (void)state;
    fake_start("holder");
    expect("exec true", 0, "", NULL);
    expect("exec -- sh -c 'echo $RAFTD_FENCE $RAFTD_TERM $RAFTD_NODE_ID $RAFTD_CLUSTER_ID; exit 9'",
           9, "7 7 1 00112233445566778899aabbccddeeff\n", "only for a program with a --name");
    expect("exec -- sh -c 'kill -KILL $$'", 128 + SIGKILL, "", "only for a program with a --name");
}

/* `exec` with these words gives up waiting and says `piece`. On a busy machine raftd's answer may
 * come after the time-out: then it is tried again with a longer one. */
static void expect_waiting(const char *words, int status, const char *piece)
{
    static const char too_soon[] = "raftd has not answered";
    char line[128];

    for (unsigned ms = 50;; ms *= 2) {
        struct run r;
        (void)snprintf(line, sizeof line, "exec --wait-timeout %ums %s", ms, words);
        ctl_run(&r, line);
        bool said = strstr(buf_str(&r.err), piece) != NULL;
        assert_int_equal(r.status, said ? status : 125);
        if (!said && (ms > 20000 || !strstr(buf_str(&r.err), too_soon))) {
            fail_msg("%s: '%s' is not in: %s", line, piece, buf_str(&r.err));
        }
        run_done(&r);
        if (said) {
            return;
        }
    }
}

/* It may be installed before this node leads. */
static void a_missing_program(void **state)
{
    static const char warning[] = "exec: no-such-program cannot be run now: No such file";

    (void)state;
    fake_start("holder");
    expect("exec -- no-such-program", 127, "",
           "exec: not_found: cannot run no-such-program: No such file");
    expect("exec -- ''", 127, "", "cannot run : No such file");
    fake_start("follower");
    expect_waiting("-- no-such-program", 124, warning);
    expect("exec -- ''", 127, "", "cannot run : No such file");
}

/* 2 may be the exit status of the command that it was to run. */
static void a_bad_command_line_is_told_from_a_command_that_ends_with_2(void **state)
{
    struct run r;

    (void)state;
    fake_start("holder");
    expect("exec -- sh -c 'exit 2'", 2, "", "the program has failed");
    expect("exec", 125, "", "exec: an argument is missing: -- CMD...\nUsage: raftctl exec ");
    expect("exec --grace x -- true", 125, "", "--grace: 'x' is not a duration");
    expect("--frob exec true", 125, "", "unknown option '--frob'");
    ctl_run(&r, "exec --json --grace x -- true");
    assert_int_equal(r.status, 125);
    assert_non_null(strstr(buf_str(&r.out), "{\"code\":\"invalid\""));
    run_done(&r);
    ctl_run(&r, "exec --help");
    assert_int_equal(r.status, 0);
    assert_non_null(strstr(buf_str(&r.out), "Usage: raftctl exec "));
    assert_int_equal(r.err.size, 0);
    run_done(&r);
    expect("put", 2, "", "an argument is missing");
}

/* Whatever else than a yes comes is the end of it. */
static void leadership_is_lost(void **state)
{
    static const struct {
        const char *mode, *why;
    } cases[] = {
        {"usurped", "leadership with fence 7 is lost: this node leads with fence 9 now. "},
        {"deposed", "leadership with fence 7 is lost: this node: it told so. "},
        {"garbled", "leadership with fence 7 is lost: "},
        {"balking", "leadership with fence 7 is lost: no such command. sleep was "},
        {"falling-silent", "leadership with fence 7 is lost: raftd has not answered for "},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        fake_start(cases[i].mode);
        expect("exec sleep 1000", 75, "", cases[i].why);
    }
    fake_start("falling-silent");
    expect("exec -- sh -c \"trap '' TERM; sleep 1000\"", 75, "", "sh was killed within ");
}

/* A raftd that says what no waiting helps against. */
static void gives_up_at_the_timeout(void **state)
{
    (void)state;
    fake_start("never-holds");
    expect("exec true", 125, "", "exec: invalid: no such command");
    fake_start("refusing");
    expect("exec true", 125, "", "permission_denied");
}

/* 124 says that another node leads. */
static void waits_for_leadership(void **state)
{
    static const struct {
        const char *mode;
        int status;
        const char *last;
    } cases[] = {{"follower", 124, "this node is follower in term 7, node 1 leads"},
                 {"alone", 125, "this node is candidate in term 6, no leader is known"},
                 {"mute", 125, "raftd has not answered"},
                 {"closing", 125, "lost raftd"},
                 {"full", 125, "256 admin connections are open"},
                 {"foreign", 125, "does not speak"},
                 {"degraded", 125, "ended the stream: it is stopping"}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        fake_start(cases[i].mode);
        expect_waiting("-q true", cases[i].status, cases[i].last);
    }
    fake_start("alone");
    expect("exec --wait-timeout 0 --timeout 50ms true", 125, "", "does not lead after");
    fake_start("follower");
    expect("exec --wait-timeout 0 --timeout 1m true", 124, "", "node 1 leads");
    fake_kill();
    expect("exec --wait-timeout 50ms true", 125, "", "waiting for raftd: ");
    expect("lock m --wait-timeout 50ms true", 125, "", "waiting for raftd: ");
    expect("exec --wait-timeout 0 --timeout 50ms true", 125, "", "no raftd at ");
    expect("lock m --wait-timeout 0 --timeout 50ms true", 125, "", "no raftd at ");
}

static void not_in_a_batch(void **state)
{
    struct run r;

    (void)state;
    fake_start("holder");
    ctl_run_input(&r, "batch", "exec true\n", 10);
    assert_int_equal(r.status, 1);
    assert_non_null(strstr(buf_str(&r.out), "exec cannot run in a batch"));
    run_done(&r);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(runs_the_program),
        cmocka_unit_test(a_missing_program),
        cmocka_unit_test(a_bad_command_line_is_told_from_a_command_that_ends_with_2),
        cmocka_unit_test(leadership_is_lost),
        cmocka_unit_test(gives_up_at_the_timeout),
        cmocka_unit_test(waits_for_leadership),
        cmocka_unit_test(not_in_a_batch),
    };

    harness_init(argc, argv);
    return cmocka_run_group_tests(tests, NULL, harness_done);
}
