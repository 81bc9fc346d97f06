/* The guardian with real processes: its orders, its reports, and the processes that are left. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/mono.h"
#include "supervisor/process/family.h"
#include "supervisor/process/guard.h"

enum { LONG_MS = 60000, GIVE_UP_MS = 20000 };

static struct guard guard;
static struct family family;
static bool on_terminal; /* the command then shares the process group of this test */
static int lines[2];     /* what the command writes to its standard output */

static void start(const char *script, uint64_t term_ms, uint64_t kill_ms, uint64_t grace_ms)
{
    static char sh[] = "sh", c[] = "-c";
    char text[512];
    char *argv[] = {sh, c, text, NULL};
    struct spawn command = {.argv = argv, .has_terminal = on_terminal};
    uint64_t now = mono_now_ms();
    struct guard_times times = {.term_at = now + term_ms, .kill_at = now + kill_ms};
    int output = dup(STDOUT_FILENO);

    (void)snprintf(text, sizeof text, "%s", script);
    assert_int_equal(pipe2(lines, O_CLOEXEC), 0);
    (void)fflush(stdout);
    assert_int_equal(dup2(lines[1], STDOUT_FILENO), STDOUT_FILENO);
    (void)sigemptyset(&command.signal_mask);
    assert_int_equal(guard_start(&command, &times, grace_ms, &guard), 0);
    assert_int_equal(dup2(output, STDOUT_FILENO), STDOUT_FILENO);
    (void)close(output);
    (void)close(lines[1]);
}

/* Up to this piece of news; its value. The test fails when there are others. */
static int until(enum guard_report_type wanted)
{
    struct guard_report r;
    uint64_t deadline = mono_now_ms() + GIVE_UP_MS;

    for (;;) {
        int code = guard_next_report(&guard, &r);
        if (code == 1 && r.type == wanted) {
            return r.value;
        }
        assert_true(code == 0 || (code == 1 && (r.type == GUARD_STARTED || r.type == GUARD_ENDED)));
        assert_true(mono_now_ms() < deadline);
        (void)poll(&(struct pollfd){.fd = guard.fd, .events = POLLIN}, 1, 100);
    }
}

/* The program's output is closed, so all its processes have ended. */
static void expect_nothing_left(void)
{
    char c;

    assert_int_equal(poll(&(struct pollfd){.fd = lines[0]}, 1, GIVE_UP_MS), 1);
    while (read(lines[0], &c, 1) > 0) {
    }
    (void)close(lines[0]);
    (void)close(guard.fd);
    uint64_t deadline = mono_now_ms() + GIVE_UP_MS;
    while (family_reap(&family, 0) > 0) { /* the guardian, and what it left to us */
        assert_true(mono_now_ms() < deadline);
        (void)poll(NULL, 0, 1);
    }
}

/* The command has got to where it says so. */
static void expect_ready(void)
{
    char c = 0;

    assert_int_equal(poll(&(struct pollfd){.fd = lines[0], .events = POLLIN}, 1, GIVE_UP_MS), 1);
    assert_int_equal(read(lines[0], &c, 1), 1);
}

static void keeps_its_status(void **state)
{
    static const struct {
        const char *script;
        int status;
    } cases[] = {{"exit 0", 0}, {"exit 3", 3}, {"exit 255", 255}, {"kill -USR1 $$", 128 + SIGUSR1}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        start(cases[i].script, LONG_MS, LONG_MS, LONG_MS);
        assert_int_equal(until(GUARD_GONE), cases[i].status);
        expect_nothing_left();
    }
}

static void reports_a_program_that_cannot_run(void **state)
{
    static const struct {
        const char *name;
        int error, status;
    } cases[] = {{"/no/such/program", ENOENT, 127}, {"/etc", EACCES, 126}, {"", ENOENT, 127}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char name[64];
        char *argv[] = {name, NULL};
        struct spawn command = {.argv = argv};
        struct guard_times times = {.term_at = UINT64_MAX, .kill_at = UINT64_MAX};
        (void)snprintf(name, sizeof name, "%s", cases[i].name);
        (void)sigemptyset(&command.signal_mask);
        assert_int_equal(pipe2(lines, O_CLOEXEC), 0);
        (void)close(lines[1]);
        assert_int_equal(guard_start(&command, &times, LONG_MS, &guard), 0);
        assert_int_equal(until(GUARD_NOT_RUN), cases[i].error);
        assert_int_equal(until(GUARD_GONE), cases[i].status);
        expect_nothing_left();
    }
}

/* If the guardian ends without reading an order, the kernel reports a reset before its reports. */
static void last_reports_are_received(void **state)
{
    const struct guard_times times = {.term_at = UINT64_MAX, .kill_at = UINT64_MAX};
    const struct guard_report said = {.type = GUARD_GONE, .value = 3};
    struct guard_report heard = {0};
    int ends[2];

    (void)state;
    assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends), 0);
    guard = (struct guard){.fd = ends[0]};
    guard_renew(&guard, &times);
    assert_int_equal(send(ends[1], &said, sizeof said, 0), sizeof said);
    assert_int_equal(close(ends[1]), 0);
    assert_int_equal(guard_next_report(&guard, &heard), 1);
    assert_int_equal(heard.type, GUARD_GONE);
    assert_int_equal(heard.value, 3);
    assert_int_equal(guard_next_report(&guard, &heard), -EPIPE);
    assert_int_equal(close(ends[0]), 0);
}

/* Whatever it has to say; the last of it. */
static struct guard_report until_gone(void)
{
    struct guard_report r = {0};
    uint64_t deadline = mono_now_ms() + GIVE_UP_MS;

    while (guard_next_report(&guard, &r) >= 0) {
        assert_true(r.type != GUARD_NOT_RUN);
        assert_true(mono_now_ms() < deadline);
        (void)poll(&(struct pollfd){.fd = guard.fd, .events = POLLIN}, 1, 100);
    }
    return r;
}

static void runs_nothing_after_the_deadline(void **state)
{
    (void)state;
    start("echo x", 0, 0, LONG_MS);
    struct guard_report r = until_gone();
    assert_int_equal(r.type, GUARD_GONE);
    assert_int_equal(poll(&(struct pollfd){.fd = lines[0], .events = POLLIN}, 1, GIVE_UP_MS), 1);
    char c;
    assert_int_equal(read(lines[0], &c, 1), 0); /* nothing was written */
    expect_nothing_left();
}

#define STUBBORN "trap '' TERM; (setsid sh -c 'echo r; sleep 1000' &) ; sleep 1000 & sleep 1000"

static void ends_the_program_at_the_deadline(void **state)
{
    uint64_t began = mono_now_ms();

    (void)state;
    start(STUBBORN, 300, 400, LONG_MS);
    (void)until(GUARD_EXPIRED);
    assert_true(mono_now_ms() - began >= 300);
    (void)until(GUARD_KILLING);
    assert_true(mono_now_ms() - began >= 400);
    assert_int_equal(until(GUARD_GONE), 128 + SIGKILL);
    expect_nothing_left();
}

/* In time; on a busy machine perhaps only when it is tried again with more of it. */
static void continues_after_a_renewal(void **state)
{
    (void)state;
    for (uint32_t ms = 200;; ms *= 2) {
        char script[64];
        uint64_t began = mono_now_ms();
        (void)snprintf(script, sizeof script, "sleep %g; exit 5", 2 * ms / 1000.0);
        start(script, ms, ms, LONG_MS);
        guard_renew(&guard,
                    &(struct guard_times){.term_at = began + LONG_MS, .kill_at = began + LONG_MS});
        bool late = mono_now_ms() >= began + ms / 2;
        if (!late) {
            assert_int_equal(until(GUARD_GONE), 5);
        } else {
            (void)until_gone();
        }
        expect_nothing_left();
        if (!late) {
            return;
        }
    }
}

static void stops_with_grace(void **state)
{
    (void)state;
    start("trap 'exit 9' TERM; echo r; while :; do sleep 0.01; done", LONG_MS, LONG_MS, LONG_MS);
    expect_ready();
    guard_stop_program(&guard);
    assert_int_equal(until(GUARD_GONE), 9);
    expect_nothing_left();

    start(STUBBORN, LONG_MS, LONG_MS, 50);
    expect_ready();
    guard_stop_program(&guard);
    (void)until(GUARD_KILLING);
    assert_int_equal(until(GUARD_GONE), 128 + SIGKILL);
    expect_nothing_left();
}

static void ends_stopped_processes(void **state)
{
    (void)state;
    start("trap 'exit 9' TERM; (until grep -q stopped /proc/$$/status; do :; done; echo r) & "
          "kill -STOP $$; sleep 1000",
          LONG_MS, LONG_MS, LONG_MS);
    expect_ready();
    guard_stop_program(&guard);
    assert_int_equal(until(GUARD_GONE), 9);
    expect_nothing_left();
}

static void ends_processes_left_behind(void **state)
{
    (void)state;
    start("sleep 1000 & setsid sleep 1000 & exit 4", LONG_MS, LONG_MS, LONG_MS);
    assert_int_equal(until(GUARD_GONE), 4); /* they hear SIGTERM */
    expect_nothing_left();
    start("trap '' TERM; sleep 1000 & setsid sleep 1000 & exit 4", LONG_MS, LONG_MS, 50);
    (void)until(GUARD_KILLING);
    assert_int_equal(until(GUARD_GONE), 4);
    expect_nothing_left();
}

/* The parent outlasts SIGTERM, so the guardian does not inherit the child. */
static void terminates_descendants_outside_the_group(void **state)
{
    (void)state;
    start("trap : TERM; setsid sh -c 'echo r; exec sleep 1000'; exit 8", LONG_MS, LONG_MS, LONG_MS);
    expect_ready();
    guard_stop_program(&guard);
    assert_int_equal(until(GUARD_GONE), 8);
    expect_nothing_left();
}

/* Each of these processes lives only until it has started the next. */
static void kills_a_chain_of_forks(void **state)
{
    (void)state;
    start("trap '' TERM; next() { [ $1 = 5000 ] && exec sleep 1000; [ $1 = 20 ] && echo r; "
          "next $(($1 + 1)) & }; next 0; sleep 1000",
          LONG_MS, LONG_MS, 1);
    expect_ready();
    guard_stop_program(&guard);
    assert_int_equal(until_gone().type, GUARD_GONE);
    expect_nothing_left();
}

/* A process becomes a child of the guardian when its parent ends, at any moment. */
static void finds_every_generation(void **state)
{
    enum { TIMES = 100 };

    (void)state;
    for (int i = 0; i < TIMES; i++) {
        start("trap '' TERM; d='[ $1 = 0 ] && { echo r; exec sleep 1000; }; "
              "setsid sh -c \"$d\" sh $(($1 - 1)); :'; export d; sh -c \"$d\" sh 8; :",
              LONG_MS, LONG_MS, 1);
        expect_ready();
        guard_stop_program(&guard);
        (void)until_gone();
        expect_nothing_left();
    }
}

#define BUSY "echo r; while :; do sleep 0.01; done"

static void passes_signals_on(void **state)
{
    (void)state;
    start(on_terminal ? "trap 'exit 6' USR2; " BUSY : "trap : USR1; trap 'exit 6' USR2; " BUSY,
          LONG_MS, LONG_MS, LONG_MS);
    expect_ready();
    guard_signal(&guard, SIGUSR1, on_terminal); /* the command would have it already */
    guard_signal(&guard, SIGUSR2, false);
    assert_int_equal(until(GUARD_GONE), 6);
    expect_nothing_left();
}

static void ends_with_raftctl_or_the_guardian(void **state)
{
    (void)state;
    start(STUBBORN, LONG_MS, LONG_MS, LONG_MS); /* the process that gave the orders has ended */
    expect_ready();
    (void)close(guard.fd);
    guard.fd = -1;
    expect_nothing_left();

    start("echo r; exec sleep 1000", LONG_MS, LONG_MS, LONG_MS); /* the guardian is */
    expect_ready();
    assert_int_equal(kill(guard.pid, SIGKILL), 0);
    expect_nothing_left();
}

static int open_family(void **state)
{
    (void)state;
    return family_open(&family);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keeps_its_status),
        cmocka_unit_test(reports_a_program_that_cannot_run),
        cmocka_unit_test(last_reports_are_received),
        cmocka_unit_test(runs_nothing_after_the_deadline),
        cmocka_unit_test(ends_the_program_at_the_deadline),
        cmocka_unit_test(continues_after_a_renewal),
        cmocka_unit_test(stops_with_grace),
        cmocka_unit_test(ends_stopped_processes),
        cmocka_unit_test(ends_processes_left_behind),
        cmocka_unit_test(terminates_descendants_outside_the_group),
        cmocka_unit_test(kills_a_chain_of_forks),
        cmocka_unit_test(finds_every_generation),
        cmocka_unit_test(passes_signals_on),
        cmocka_unit_test(ends_with_raftctl_or_the_guardian),
    };
    int failed = cmocka_run_group_tests_name("own group", tests, open_family, NULL);

    on_terminal = true;
    return failed + cmocka_run_group_tests_name("shared group", tests, NULL, NULL);
}
