/* What a script gets, how it is ended, and how its end is described. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "client/ctl.h"
#include "supervisor/process/runner.h"

#define SHELL(script) .argv = ((const char *const[]){"/bin/sh", "-c", script, NULL})
#define TASK(...) (&(const struct runner_task){__VA_ARGS__})

static struct runner r;
static struct family family; /* adopts what a script leaves behind */
static struct buf words;

static const char *described(void)
{
    words.size = 0;
    runner_describe(&r, &words);
    return buf_str(&words);
}

static const char *run(const struct runner_task *task)
{
    runner_run(&r, task);
    return described();
}

static void start_until_it_speaks(const struct runner_task *task)
{
    runner_start(&r, task);
    while (!runner_step(&r) && !r.last_lines[RUNNER_OUT].is_complete) {
        runner_wait(&r, NULL, 0, UINT64_MAX);
    }
}

static void await_end(void)
{
    while (!runner_step(&r)) {
        runner_wait(&r, NULL, 0, UINT64_MAX);
    }
    runner_finish(&r);
}

/* Of the process whose id the script has printed. It is ended here. */
static bool has_survived(void)
{
    const pid_t pid = (pid_t)strtol(r.last_lines[RUNNER_OUT].text, NULL, 10);
    int status;

    assert_true(pid > 1);
    return waitpid(pid, &status, WNOHANG) == 0 && kill(pid, SIGUSR1) == 0 &&
           waitpid(pid, &status, 0) == pid && WTERMSIG(status) == SIGUSR1;
}

static void quotes_the_last_line_with_each_kind_of_output(void **state)
{
    (void)state;
    for (enum runner_output output = 0; output <= RUNNER_ONE_FILE; output++) {
        assert_string_equal(
            run(TASK(SHELL("echo first; echo ' last'; echo; exit 3"), .output = output)),
            "exit status 3, \"last\"");
        assert_string_equal(run(TASK(SHELL("seq 100000; kill $$"), .output = output)),
                            "it was killed by signal 15 (TERM), \"100000\"");
        assert_string_equal(run(TASK(SHELL("printf 'a\\033b\\n' >&2; echo c"), .output = output)),
                            output == RUNNER_TWO_PIPES ? "exit status 0, \"a?b\""
                                                       : "exit status 0, \"c\"");
    }
}

static void ends_a_line_that_was_cut_with_an_ellipsis(void **state)
{
    char expected[2 * LINE_SIZE];

    (void)state;
    (void)snprintf(expected, sizeof expected, "exit status 0, \"%0199d\"", 0);
    assert_string_equal(run(TASK(SHELL("printf '%0199d \\n' 0"))), expected);
    (void)snprintf(expected, sizeof expected, "exit status 0, \"%0196d...\"", 0);
    assert_string_equal(run(TASK(SHELL("printf '%0200d' 0"))), expected);
    (void)snprintf(expected, sizeof expected, "exit status 0, \"%0195d...\"", 0);
    assert_string_equal(run(TASK(SHELL("printf '%0195d\\303\\244 and more' 0"))), expected);
    assert_string_equal(run(TASK(SHELL("printf '%0300d\\nnext' 0"))), "exit status 0, \"next\"");
}

static void gives_input_and_environment_and_keeps_all_output(void **state)
{
    char variable[] = "A=b";
    struct buf text = BUF_INIT;

    (void)state;
    (void)run(TASK(SHELL("cat; echo $A$HOME >&2"), .input = "a\n", .captured_output = &text,
                   .environment = (char *[]){variable, NULL}));
    assert_string_equal(buf_str(&text), "a\nb\n");
    buf_done(&text);
}

static void says_why_it_cannot_start(void **state)
{
    struct rlimit usual;

    (void)state;
    assert_string_equal(run(TASK(SHELL(""), .program = "/nowhere")),
                        "it cannot be started: No such file or directory");
    (void)run(TASK(SHELL("echo too late"), .start_by = 1));
    assert_int_equal(r.result.error, -ETIME);

    assert_int_equal(getrlimit(RLIMIT_NOFILE, &usual), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){3, usual.rlim_max}), 0);
    runner_run(&r, TASK(SHELL("")));
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &usual), 0);
    assert_int_equal(r.result.error, -EMFILE);
    assert_int_equal(r.result.status, -1);
}

static void ends_a_script_at_its_limit(void **state)
{
    (void)state;
    for (enum runner_process_group group = 0; group <= RUNNER_SAME_GROUP; group++) {
        assert_string_equal(
            run(TASK(SHELL("exec yes ''"), .limit_ms = 20, .process_group_mode = group)),
            "it did not end within 20ms");
    }
    start_until_it_speaks(
        TASK(SHELL("trap 'exit 7' TERM; echo; while :; do :; done"), .sends_sigterm_first = true));
    runner_shorten_limit(&r, 0);
    await_end();
    assert_true(r.result.has_timed_out);
    assert_int_equal(r.result.status, 7);
}

static void kills_what_is_left_unless_it_is_spared(void **state)
{
    static const char daemon[] = "echo $(setsid sh -c 'echo $$; exec sleep 600 >&-' &)";

    (void)state;
    (void)run(TASK(SHELL("sleep 600 & echo $!")));
    assert_false(has_survived());
    (void)run(TASK(SHELL("sleep 600 & echo $!"), .keeps_process_group = true));
    assert_true(has_survived());
    start_until_it_speaks(TASK(SHELL("sleep 600 & echo $!; wait"), .keeps_process_group = true));
    runner_finish(&r);
    assert_false(has_survived());
    (void)run(TASK(SHELL(daemon)));
    assert_true(has_survived());
    (void)run(TASK(SHELL(daemon), .descendants_to_kill = &family));
    assert_false(has_survived());
}

static void sets_the_signals(void **state)
{
    const sigset_t one = ctl_signal_set((const int[]){SIGUSR2, 0});

    (void)state;
    assert_string_equal(run(TASK(SHELL("kill -USR2 $$"), .ignored_signals = one)), "exit status 0");
    (void)signal(SIGUSR2, SIG_IGN);
    (void)signal(SIGCHLD, SIG_IGN);
    (void)run(TASK(SHELL("kill -USR2 $$"), .default_signals = one));
    assert_int_equal(r.result.signal, SIGUSR2);
}

static void sees_the_end_without_a_pidfd(void **state)
{
    (void)state;
    runner_start(&r, TASK(SHELL("sleep 0.1; exit 4"), .output = RUNNER_INHERITED));
    (void)close(r.pidfd);
    r.pidfd = -1;
    await_end();
    assert_string_equal(described(), "exit status 4");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(quotes_the_last_line_with_each_kind_of_output),
        cmocka_unit_test(ends_a_line_that_was_cut_with_an_ellipsis),
        cmocka_unit_test(gives_input_and_environment_and_keeps_all_output),
        cmocka_unit_test(says_why_it_cannot_start),
        cmocka_unit_test(ends_a_script_at_its_limit),
        cmocka_unit_test(kills_what_is_left_unless_it_is_spared),
        cmocka_unit_test(sets_the_signals),
        cmocka_unit_test(sees_the_end_without_a_pidfd),
    };

    return family_open(&family) ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
