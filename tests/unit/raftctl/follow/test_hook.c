/* Tests of hook.h, hook_list.h and round.h: what a hook gets, which files are hooks, how
 * they end. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/mono.h"
#include "client/error.h"
#include "expected_json.h"
#include "raftctl/follow/follow.h"
#include "raftctl/follow/hook.h"
#include "raftctl/follow/hook_list.h"
#include "raftctl/follow/round.h"

enum { PATIENCE_MS = 30000 };

static char dir[64];
static char path[256], text[8192];
static struct ctl_error error;

static int setup(void **state)
{
    (void)state;
    (void)snprintf(dir, sizeof dir, "/tmp/raftctl-hook-XXXXXX");
    return mkdtemp(dir) ? 0 : -1;
}

static int teardown(void **state)
{
    char command[128];

    (void)state;
    (void)snprintf(command, sizeof command, "rm -rf %s", dir);
    return system(command);
}

static const char *in_dir(const char *name)
{
    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    return path;
}

static const char *make(const char *name, mode_t mode, const char *script)
{
    int fd = open(in_dir(name), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0700);

    assert_true(fd >= 0);
    assert_int_equal(dprintf(fd, "#!/bin/sh\ncd %s\n%s\n", dir, script) > 0, 1);
    (void)close(fd);
    assert_int_equal(chmod(path, mode), 0);
    return path;
}

static const char *read_text(const char *name)
{
    int fd = open(in_dir(name), O_RDONLY | O_CLOEXEC);
    ssize_t size = fd < 0 ? 0 : read(fd, text, sizeof text - 1);

    (void)close(fd);
    text[size > 0 ? size : 0] = 0;
    return text;
}

static bool has_line(const char *name, const char *line)
{
    const char *at = strstr(read_text(name), line);
    size_t size = strlen(line);

    return at && (at == text || at[-1] == '\n') && at[size] == '\n';
}

static void start(struct runner *hook, const char *script, const char *event, const json_t *state,
                  uint64_t timeout_ms)
{
    (void)unlink(in_dir("hook"));
    hook_start(hook, make("hook", 0755, script), event, state, timeout_ms);
}

static void wait_for_end(struct runner *hook, struct runner_result *end)
{
    uint64_t deadline = mono_now_ms() + PATIENCE_MS;

    while (!runner_step(hook)) {
        assert_true(mono_now_ms() < deadline);
        (void)poll(NULL, 0, 2);
    }
    runner_finish(hook);
    *end = hook->result;
    assert_false(hook->is_running);
    assert_false(runner_step(hook));
}

static void run(const char *script, const char *event, json_t *state, uint64_t timeout_ms,
                struct runner_result *end)
{
    struct runner hook = {0};

    start(&hook, script, event, state, timeout_ms);
    wait_for_end(&hook, end);
    json_decref(state);
}

/* ---- What it is told ---- */

static json_t *leads_in_7(void)
{
    return json_loads("{\"state\":\"follower\",\"is_leader\":false,\"term\":7,\"fence\":7,"
                      "\"leader\":{\"id\":2,\"address\":\"h:1\",\"uri\":\"amqp://a b\"}}",
                      0, NULL);
}

static void passes_the_state(void **state)
{
    struct runner_result end;

    (void)state;
    assert_int_equal(setenv("RAFTD_FENCE", "of the caller", 1), 0);
    assert_int_equal(setenv("KEPT", "yes", 1), 0);
    run("env > env; cat > in", "start", leads_in_7(), 0, &end);
    assert_int_equal(end.status, 0);
    assert_int_equal(end.signal, 0);
    assert_false(end.has_timed_out);
    assert_true(has_line("env", "RAFTD_EVENT=start"));
    assert_true(has_line("env", "RAFTD_STATE=follower"));
    assert_true(has_line("env", "RAFTD_IS_LEADER=0"));
    assert_true(has_line("env", "RAFTD_LEADER_ID=2"));
    assert_true(has_line("env", "RAFTD_LEADER_ADDRESS=h:1"));
    assert_true(has_line("env", "RAFTD_LEADER_URI=amqp://a b"));
    assert_true(has_line("env", "RAFTD_TERM=7"));
    assert_true(has_line("env", "RAFTD_FENCE=7"));
    assert_null(strstr(text, "of the caller"));
    assert_true(has_line("env", "KEPT=yes"));
    assert_json_matches_file(read_text("in"), "raftctl/follow/expected/follower.json");
}

static void unknown_values_are_empty(void **state)
{
    json_t *last = leads_in_7();
    struct runner_result end;

    (void)state;
    run("env > env; cat > in", "change", follow_unreachable_state(last, "gone"), 0, &end);
    json_decref(last);
    assert_true(has_line("env", "RAFTD_EVENT=change"));
    assert_true(has_line("env", "RAFTD_STATE=unreachable"));
    assert_true(has_line("env", "RAFTD_IS_LEADER=0"));
    assert_true(has_line("env", "RAFTD_LEADER_ID="));
    assert_true(has_line("env", "RAFTD_LEADER_ADDRESS="));
    assert_true(has_line("env", "RAFTD_LEADER_URI="));
    assert_true(has_line("env", "RAFTD_TERM=7"));
    assert_true(has_line("env", "RAFTD_FENCE="));
    assert_json_matches_file(read_text("in"), "raftctl/follow/expected/unreachable.json");
}

static void compares_states(void **state)
{
    json_t *a = leads_in_7();
    json_t *b = leads_in_7();

    (void)state;
    assert_true(follow_states_differ(NULL, a));
    assert_false(follow_states_differ(a, b));
    (void)json_object_set_new(b, "lease_remaining_ms", json_integer(12));
    (void)json_object_set_new(b, "reason", json_string("for another 12 ms"));
    assert_false(follow_states_differ(a, b));
    (void)json_object_set_new(b, "fence", json_null());
    assert_true(follow_states_differ(a, b));
    (void)json_object_set_new(b, "fence", json_integer(7));
    (void)json_object_set_new(json_object_get(b, "leader"), "uri", json_null());
    assert_true(follow_states_differ(a, b));
    json_decref(a);
    json_decref(b);
}

/* ---- How it ends ---- */

static void reports_the_end(void **state)
{
    struct runner_result end;

    (void)state;
    run("exit 3", "start", leads_in_7(), 0, &end);
    assert_int_equal(end.status, 3);
    run("kill -9 $$", "start", leads_in_7(), 0, &end);
    assert_int_equal(end.status, -1);
    assert_int_equal(end.signal, SIGKILL);
    assert_false(end.has_timed_out);
}

/* Whatever raftctl blocks or its caller ignores. */
static void starts_with_usual_signals(void **state)
{
    struct runner_result end;
    sigset_t set;

    (void)state;
    (void)sigfillset(&set);
    (void)sigprocmask(SIG_BLOCK, &set, NULL);
    run("kill -TERM $$; exit 4", "start", leads_in_7(), 0, &end);
    (void)sigprocmask(SIG_UNBLOCK, &set, NULL);
    assert_int_equal(end.signal, SIGTERM);
    run("ls -l /proc/self/fd | grep -c memfd > fds", "start", leads_in_7(), 0, &end);
    assert_string_equal(read_text("fds"), "1\n"); /* of what is ours it has its input only */
}

static void ends_a_slow_hook(void **state)
{
    struct runner_result end;

    (void)state;
    run("sleep 60", "start", leads_in_7(), 50, &end);
    assert_true(end.has_timed_out);
    assert_int_equal(end.signal, SIGTERM);
    assert_true(end.took_ms >= 50);
}

static void kills_a_hook_that_ignores_sigterm(void **state)
{
    struct runner hook = {0};
    struct runner_result end;
    json_t *told = leads_in_7();
    uint64_t deadline = mono_now_ms() + PATIENCE_MS;

    (void)state;
    start(&hook, "trap '' TERM; echo $$ > pid; sleep 60 & wait; while :; do sleep 1; done", "start",
          told, 0);
    while (!strchr(read_text("pid"), '\n')) { /* from then on it ignores SIGTERM */
        assert_true(mono_now_ms() < deadline);
        (void)poll(NULL, 0, 2);
    }
    runner_shorten_limit(&hook, 50);
    wait_for_end(&hook, &end);
    json_decref(told);
    assert_true(end.has_timed_out);
    assert_int_equal(end.signal, SIGKILL);
    assert_true(end.took_ms >= 50 + RUNNER_GRACE_MS);
    pid_t group = (pid_t)strtol(read_text("pid"), NULL, 10);
    deadline = mono_now_ms() + PATIENCE_MS;
    while (kill(-group, 0) == 0) { /* until the sleep is reaped */
        assert_true(mono_now_ms() < deadline);
        (void)poll(NULL, 0, 2);
    }
    assert_int_equal(errno, ESRCH);
}

static void shortens_a_limit(void **state)
{
    struct runner hook = {0};
    struct runner_result end;
    json_t *told = leads_in_7();

    (void)state;
    start(&hook, "exec sleep 60", "start", told, 0);
    assert_true(hook.timeout_at == UINT64_MAX);
    runner_shorten_limit(&hook, 10);
    runner_shorten_limit(&hook, 60000);
    assert_true(runner_next_step_at(&hook) <= mono_now_ms() + 10);
    wait_for_end(&hook, &end);
    assert_int_equal(end.signal, SIGTERM);
    json_decref(told);
}

static void reports_a_hook_that_cannot_run(void **state)
{
    struct runner_result end;
    struct runner hook = {0};
    json_t *told = leads_in_7();

    (void)state;
    hook_start(&hook, "true", "start", told, 0); /* PATH does not count */
    wait_for_end(&hook, &end);
    assert_int_equal(end.error, -ENOENT);
    (void)unlink(in_dir("hook"));
    hook_start(&hook, make("hook", 0644, ""), "start", told, 0);
    wait_for_end(&hook, &end);
    assert_int_equal(end.error, -EACCES);
    json_decref(told);
}

/* ---- Which files ---- */

static void checks_file_names(void **state)
{
    static const char *const good[] = {"a", "50-x", "a_b", "x.sh", "A1", "y.dpkg"};
    static const char *const bad[] = {"",           ".",         "..",         ".hidden",
                                      "a~",         "a b",       "a#",         "x.dpkg-old",
                                      "x.dpkg-new", "x.rpmsave", "y.ucf-dist", "\xc3\xa4"};

    (void)state;
    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++) {
        assert_true(hook_list_is_valid_name(good[i]));
    }
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_false(hook_list_is_valid_name(bad[i]));
    }
}

static void lists_a_directory(void **state)
{
    struct hook_list list = {0};
    char folder[sizeof path];

    (void)state;
    (void)snprintf(folder, sizeof folder, "%s", in_dir("d"));
    assert_int_equal(mkdir(folder, 0755), 0);
    assert_int_equal(hook_list_scan_path(folder, &list, &error), 0);
    assert_int_equal(list.count, 0);
    (void)make("d/b", 0755, "");
    (void)make("d/a.sh", 0755, "");
    (void)make("d/10", 0755, "");
    (void)make("d/B", 0755, "");
    (void)make("d/README", 0644, "");
    (void)make("d/a~", 0755, "");
    assert_int_equal(mkdir(in_dir("d/folder"), 0755), 0);
    assert_int_equal(symlink("b", in_dir("d/linked")), 0);
    assert_int_equal(symlink("nothing", in_dir("d/dangling")), 0);
    assert_int_equal(hook_list_scan_path(folder, &list, &error), 0);
    assert_int_equal(list.count, 5);
    static const char *const names[] = {"10", "B", "a.sh", "b", "linked"};
    for (uint32_t i = 0; i < list.count; i++) {
        assert_string_equal(strrchr(list.paths[i], '/') + 1, names[i]);
    }
    hook_list_done(&list);
}

static void refuses_other_paths(void **state)
{
    struct hook_list list = {0};

    (void)state;
    assert_int_equal(hook_list_scan_path(in_dir("none"), &list, &error), -RD_EUSAGE);
    assert_non_null(strstr(error.message, "No such file"));
    assert_int_equal(hook_list_scan_path("echo changed", &list, &error), -RD_EUSAGE);
    assert_non_null(strstr(error.message, "not a shell command"));
    assert_int_equal(hook_list_scan_path(make("plain", 0644, ""), &list, &error), -RD_EUSAGE);
    assert_non_null(strstr(error.message, "neither a directory nor an executable file: chmod +x"));
    assert_int_equal(hook_list_scan_path("/dev/null", &list, &error), -RD_EUSAGE);
    assert_non_null(strstr(error.message, "neither a directory nor an executable file"));
    assert_int_equal(hook_list_scan_path(make("program", 0755, ""), &list, &error), 0);
    assert_int_equal(list.count, 1);
    hook_list_done(&list);
}

/* ---- Rounds ---- */

static void step_until_closed(struct hook_round *r)
{
    uint64_t deadline = mono_now_ms() + PATIENCE_MS;

    do {
        assert_int_equal(round_step(r, &error), 0);
        assert_true(mono_now_ms() < deadline);
        (void)poll(NULL, 0, 2);
    } while (r->is_in_progress);
}

static void run_again(struct hook_round *r)
{
    assert_true(r->retry_at != UINT64_MAX && round_next_step_at(r) == r->retry_at);
    r->retry_at = mono_now_ms();
    step_until_closed(r);
}

static void repeats_failed_hooks(void **state)
{
    struct hook_round r;
    json_t *told = leads_in_7();
    char folder[sizeof path];

    (void)state;
    (void)snprintf(folder, sizeof folder, "%s", in_dir("r"));
    assert_int_equal(mkdir(folder, 0755), 0);
    (void)make("r/1", 0755, "echo 1 $RAFTD_EVENT >> ran");
    (void)make("r/2", 0755, "echo 2 $RAFTD_EVENT >> ran; test -e good");
    (void)make("r/3", 0755, "echo 3 $RAFTD_EVENT >> ran; test -e good");
    (void)make("r/4", 0755, "echo 4 $RAFTD_EVENT >> ran");
    round_init(&r, folder);
    round_begin(&r, told);
    step_until_closed(&r);
    assert_string_equal(read_text("ran"), "1 start\n2 start\n3 start\n4 start\n");
    assert_int_equal(r.retry_delay_ms, 1000);
    run_again(&r);
    assert_string_equal(read_text("ran"), "1 start\n2 start\n3 start\n4 start\n2 start\n3 start\n");
    assert_int_equal(r.retry_delay_ms, 2000);
    r.retry_delay_ms = 20000;
    (void)unlink(in_dir("r/2"));
    run_again(&r);
    assert_int_equal(r.retry_delay_ms, 30000);
    (void)unlink(in_dir("ran"));
    (void)make("good", 0644, "");
    run_again(&r);
    assert_string_equal(read_text("ran"), "3 start\n");
    assert_true(r.retry_at == UINT64_MAX && round_next_step_at(&r) == UINT64_MAX);
    round_begin(&r, told);
    step_until_closed(&r);
    assert_string_equal(read_text("ran"), "3 start\n1 change\n3 change\n4 change\n");
    round_done(&r);
    json_decref(told);
}

static void lists_again_after_an_error(void **state)
{
    struct hook_round r;
    json_t *told = leads_in_7();
    char file[sizeof path];

    (void)state;
    (void)snprintf(file, sizeof file, "%s", in_dir("late"));
    round_init(&r, file);
    round_begin(&r, told);
    step_until_closed(&r);
    assert_int_equal(r.retry_delay_ms, 1000);
    (void)make("late", 0755, "echo $RAFTD_EVENT > ran");
    run_again(&r);
    assert_string_equal(read_text("ran"), "start\n");
    assert_true(r.retry_at == UINT64_MAX);
    round_done(&r);
    json_decref(told);
}

static void stops_after_the_running_hook(void **state)
{
    struct hook_round r;
    json_t *told = leads_in_7();
    char folder[sizeof path];
    uint64_t deadline = mono_now_ms() + PATIENCE_MS;

    (void)state;
    (void)snprintf(folder, sizeof folder, "%s", in_dir("s"));
    assert_int_equal(mkdir(folder, 0755), 0);
    (void)make("s/1", 0755, "exec sleep 60");
    (void)make("s/2", 0755, "touch second");
    round_init(&r, folder);
    round_begin(&r, told);
    assert_int_equal(round_step(&r, &error), 0);
    assert_true(r.hook_runner.is_running);
    round_stop(&r, 20);
    while (r.hook_runner.is_running) {
        assert_true(mono_now_ms() < deadline);
        assert_int_equal(round_step(&r, &error), 0);
        (void)poll(NULL, 0, 2);
    }
    assert_int_not_equal(access(in_dir("second"), F_OK), 0);
    round_done(&r);
    json_decref(told);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(passes_the_state),
        cmocka_unit_test(unknown_values_are_empty),
        cmocka_unit_test(compares_states),
        cmocka_unit_test(reports_the_end),
        cmocka_unit_test(starts_with_usual_signals),
        cmocka_unit_test(ends_a_slow_hook),
        cmocka_unit_test(kills_a_hook_that_ignores_sigterm),
        cmocka_unit_test(shortens_a_limit),
        cmocka_unit_test(reports_a_hook_that_cannot_run),
        cmocka_unit_test(checks_file_names),
        cmocka_unit_test(lists_a_directory),
        cmocka_unit_test(refuses_other_paths),
        cmocka_unit_test(repeats_failed_hooks),
        cmocka_unit_test(lists_again_after_an_error),
        cmocka_unit_test(stops_after_the_running_hook),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
