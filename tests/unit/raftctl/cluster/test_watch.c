#include "harness.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static void prints_the_state_now(void **state)
{
    struct child c;
    struct run r;
    char line[256];

    (void)state;
    fake_start("leader");
    child_start(&c, "watch --timeout 100ms");
    child_read_line(&c, line, sizeof line);
    assert_memory_equal(line + 8, "  term", 6); /* after the time of day */
    assert_string_equal(line + 10, "term 7  leader 1  10.0.0.1:7400  amqp://1  this node: leader, "
                                   "lease 790ms");
    assert_int_equal(kill(c.pid, SIGINT), 0);
    child_wait(&c, &r);
    assert_int_equal(r.status, 128 + SIGINT);
    assert_int_equal(r.err.size, 0);
    run_done(&r);
}

/* raftctl watch | head -1: ends with its reader, not with the next change. */
static void ends_with_its_reader(void **state)
{
    struct child c;
    char line[256];
    int status;

    (void)state;
    fake_start("leader");
    child_start(&c, "watch");
    child_read_line(&c, line, sizeof line);
    (void)close(c.out);
    assert_int_equal(waitpid(c.pid, &status, 0), c.pid); /* the test's timeout ends it otherwise */
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGPIPE);
    (void)close(c.in);
    (void)close(c.err);
}

/* The second line comes later than --timeout: silence means that nothing changed. */
static void prints_each_change_as_json(void **state)
{
    struct child c;
    struct run r;
    char line[256];

    (void)state;
    fake_start("late");
    child_start(&c, "watch --json --timeout 10ms");
    child_read_line(&c, line, sizeof line);
    assert_string_equal(line, "{\"state\":\"candidate\",\"term\":6,\"leader\":null,\"fence\":0,"
                              "\"lease_remaining_ms\":0}");
    child_read_line(&c, line, sizeof line);
    assert_non_null(strstr(line, "\"leader\":{\"id\":1,"));
    fake_kill();
    child_wait(&c, &r);
    assert_int_equal(r.status, 3);
    assert_non_null(strstr(buf_str(&r.out), "{\"error\":{\"code\":\"unreachable\""));
    run_done(&r);
}

static void watch_fails(void **state)
{
    (void)state;
    fake_start("mute");
    expect("watch --timeout 50ms", 5, "", "timeout: raftd at ");
    fake_start("refusing");
    expect("watch", 8, "", "permission_denied");
    fake_start("degraded");
    expect("watch", 3, NULL, "ended the stream: it is stopping");
    fake_start("foreign");
    expect("watch", 3, "", "does not speak");
}

static void waits_are_over_at_once(void **state)
{
    struct run r;
    unsigned ms;
    char unit[3];

    (void)state;
    fake_start("leader");
    ctl_run(&r, "wait --for has-leader --json");
    assert_int_equal(r.status, 0);
    assert_int_equal(sscanf(buf_str(&r.out), "{\"waited_ms\":%u}\n", &ms), 1);
    run_done(&r);
    ctl_run(&r, "wait --for leader");
    assert_int_equal(r.status, 0);
    assert_int_equal(sscanf(buf_str(&r.out), "leader after %u%2s\n", &ms, unit), 2);
    run_done(&r);
    expect("wait --for voter", 0, NULL, NULL);
    expect("wait --for caught-up", 0, NULL, NULL);
}

static void waits_until_the_condition_is_true(void **state)
{
    struct run r;
    unsigned ms = 0;

    (void)state;
    fake_start("late");
    ctl_run(&r, "wait --for leader --json");
    assert_int_equal(r.status, 0);
    assert_int_equal(sscanf(buf_str(&r.out), "{\"waited_ms\":%u}\n", &ms), 1);
    assert_in_range(ms, 100, 10000);
    run_done(&r);
    ctl_run(&r, "wait --for caught-up --json"); /* applied grows from 70 to 100, 10 per look */
    assert_int_equal(r.status, 0);
    assert_int_equal(sscanf(buf_str(&r.out), "{\"waited_ms\":%u}\n", &ms), 1);
    assert_in_range(ms, 200, 10000);
    run_done(&r);
}

/* The time is over before it holds, and after raftd has answered: with more of it, until that is
 * so. */
static void expect_waited(const char *wait, const char *why)
{
    struct run r;
    char line[128];

    for (unsigned ms = 50;; ms *= 2) {
        (void)snprintf(line, sizeof line, "%s --timeout %ums", wait, ms);
        ctl_run(&r, line);
        assert_int_equal(r.status, 5);
        if (ms > 10000 || !strstr(buf_str(&r.err), "did not answer in time")) {
            break;
        }
        run_done(&r);
    }
    assert_non_null(strstr(buf_str(&r.err), why));
    run_done(&r);
}

static void ends_at_the_timeout(void **state)
{
    struct run r;

    (void)state;
    fake_start("follower");
    ctl_run(&r, "wait --for leader --timeout 500ms");
    assert_int_equal(r.status, 5);
    assert_in_range(r.took_ms, 500, 10000);
    run_done(&r);
    expect_waited("wait --for leader", "raftctl: wait: timeout: waited for leader for ");
    expect_waited("wait --for leader", "this node is follower in term 7, node 1 leads");
    fake_start("alone");
    expect_waited("wait --for has-leader", "no leader is known");
    expect_waited("wait --for caught-up", "this node is candidate");
    fake_start("behind");
    expect_waited("wait --for caught-up", "applied 70 of 100");
    fake_start("mute");
    expect("wait --for caught-up --timeout 50ms", 5, "", "did not answer in time");
    expect("wait --for voter --timeout 50ms", 5, "", "did not answer in time");
}

#define BLANKS "                                           "

static void a_terminal_shows_a_long_wait(void **state)
{
    static const char line[] = "wait --for leader --timeout 4s";

    (void)state;
    fake_start("alone");
    expect_terminal(line, "", 5,
                    "\rwaiting for leader (see raftctl status) ..."
                    "\r" BLANKS "\rraftctl: wait: ");
    fake_start("leader");
    expect_terminal(line, "", 0, "");
    fake_kill();
    expect_terminal(line, "", 3,
                    "\rwaiting for raftd, which does not answer (systemctl status raftd) ..."
                    "\r" BLANKS "                          \rraftctl: wait: ");
}

static void waits_for_raftd_to_start(void **state)
{
    struct child c;
    struct run r;

    (void)state;
    fake_start("closing");
    child_start(&c, "wait --for leader --timeout 20s");
    (void)poll(NULL, 0, 200);
    fake_kill();
    (void)poll(NULL, 0, 200);
    fake_start("leader");
    child_wait(&c, &r);
    assert_int_equal(r.status, 0);
    assert_in_range(r.took_ms, 400, 15000);
    run_done(&r);
}

static void continues_when_raftd_stops(void **state)
{
    static const char *const targets[] = {"leader", "caught-up"};
    struct child c;
    struct run r;
    char line[64];

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        (void)snprintf(line, sizeof line, "wait --for %s --timeout 20s", targets[i]);
        fake_start("alone");
        child_start(&c, line);
        (void)poll(NULL, 0, 300);
        fake_start("leader"); /* ends the one before */
        child_wait(&c, &r);
        assert_int_equal(r.status, 0);
        run_done(&r);
    }
}

/* What the exit status says is how things stand when the time is up. */
static void the_end_of_a_wait_without_raftd(void **state)
{
    struct run r;

    (void)state;
    fake_kill();
    ctl_run(&r, "wait --for voter --timeout 300ms");
    assert_int_equal(r.status, 3);
    assert_in_range(r.took_ms, 300, 5000);
    assert_non_null(strstr(buf_str(&r.err), "raftctl: wait: waited for voter for "));
    assert_non_null(strstr(buf_str(&r.err), "ms: no raftd at "));
    run_done(&r);
    fake_start("closing");
    expect("wait --for voter --timeout 300ms", 3, "", "lost raftd");
    fake_start("full");
    expect("wait --for voter --timeout 300ms", 1, "", "connections are open");
    fake_start("degraded"); /* a follower, and the stream ends */
    expect("wait --for leader --timeout 300ms", 3, "", "ended the stream");
    fake_start("crowded");
    ctl_run(&r, "wait --for voter --timeout 1s");
    assert_int_equal(r.status, 1);
    const char *why = strstr(buf_str(&r.err), "waited for voter for ");
    assert_non_null(why);
    assert_null(strstr(why + 1, "waited for")); /* it is said once */
    assert_non_null(strstr(why, "connections are open"));
    run_done(&r);
}

/* Trying again would not help. */
static void wait_fails_at_once(void **state)
{
    (void)state;
    fake_start("refusing");
    expect("wait --for voter --timeout 60s", 8, "", "permission_denied");
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(prints_the_state_now),
        cmocka_unit_test(ends_with_its_reader),
        cmocka_unit_test(prints_each_change_as_json),
        cmocka_unit_test(watch_fails),
        cmocka_unit_test(waits_are_over_at_once),
        cmocka_unit_test(waits_until_the_condition_is_true),
        cmocka_unit_test(ends_at_the_timeout),
        cmocka_unit_test(waits_for_raftd_to_start),
        cmocka_unit_test(continues_when_raftd_stops),
        cmocka_unit_test(the_end_of_a_wait_without_raftd),
        cmocka_unit_test(wait_fails_at_once),
        cmocka_unit_test(a_terminal_shows_a_long_wait),
    };
    harness_init(argc, argv);
    return cmocka_run_group_tests(tests, NULL, harness_done);
}
