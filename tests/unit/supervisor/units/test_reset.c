/* The rules H1 to H6, with plain files in place of those of the kernel. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "supervisor/units/gate.h"
#include "supervisor/units/reset.h"

enum { AFTER_MS = 30000, KILL_AT = 1000000 };

static char root[64];
static struct host_reset r;

static void shell(const char *line)
{
    char command[400];

    (void)snprintf(command, sizeof command, "cd %s && %s", root, line);
    assert_int_equal(system(command), 0);
}

static bool has(const char *name, const char *text)
{
    struct buf content = BUF_INIT;

    assert_int_equal(gate_read_file(root, name, &content), 0);
    const bool is_there = strstr(buf_str(&content), text);
    buf_done(&content);
    return is_there;
}

static bool resets_at(const struct host_reset *reset, mono_ms now)
{
    shell(": >proc/sysrq-trigger");
    reset_reboot_host_if_due(reset, now);
    return has("proc/sysrq-trigger", "b");
}

static int set_up(void **state)
{
    (void)state;
    (void)snprintf(root, sizeof root, "/tmp/raftd-reset-XXXXXX");
    assert_non_null(mkdtemp(root));
    shell("mkdir -p dev proc/self/ns && touch dev/kmsg proc/sysrq-trigger");
    assert_int_equal(reset_open(&r, root, root, "db"), 0);
    assert_ptr_equal(strstr(r.sysrq_trigger_path, root), r.sysrq_trigger_path);
    r.timer->reset_delay_ms = AFTER_MS;
    reset_timer_arm(r.timer);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    shell("rm -r \"$PWD\"");
    return 0;
}

static void the_time_counts_from_the_first_kill(void **state)
{
    (void)state;
    assert_int_equal(reset_timer_due(r.timer, KILL_AT + 5), KILL_AT + 5 + AFTER_MS);
    assert_false(resets_at(&r, KILL_AT));
    assert_false(resets_at(&r, KILL_AT + AFTER_MS - 1));
    assert_false(has("dev/kmsg", "raftctl"));
    assert_int_equal(reset_timer_due(r.timer, KILL_AT + 5), KILL_AT + AFTER_MS);
    assert_true(resets_at(&r, KILL_AT + AFTER_MS));
    assert_true(has("dev/kmsg", "<2>raftctl: the units of the lock db do not stop"));
    assert_false(resets_at(&r, KILL_AT + AFTER_MS + 5)); /* a failed reset floods no log */
}

static void no_reset_follows_a_proof(void **state)
{
    (void)state;
    assert_false(resets_at(&r, KILL_AT));
    reset_timer_disarm(r.timer);
    assert_false(resets_at(&r, KILL_AT + AFTER_MS));
    reset_timer_arm(r.timer);
    assert_false(resets_at(&r, KILL_AT + 2 * AFTER_MS)); /* the next claim has its own time */
}

static void no_reset_comes_without_the_key(void **state)
{
    (void)state;
    r.timer->reset_delay_ms = 0;
    assert_false(resets_at(&r, KILL_AT));
    assert_false(resets_at(&r, KILL_AT + AFTER_MS));
    assert_int_equal(reset_timer_due(r.timer, KILL_AT), UINT64_MAX);
}

static void another_process_goes_on_with_the_time(void **state)
{
    struct host_reset later;

    (void)state;
    assert_false(resets_at(&r, KILL_AT));
    assert_int_equal(reset_open(&later, root, root, "db"), 0);
    assert_true(resets_at(&later, KILL_AT + AFTER_MS));
}

static void a_host_that_cannot_reset_refuses_the_key(void **state)
{
    static struct ctl_error e;
    struct host_reset other;

    (void)state;
    assert_int_equal(reset_check_host(root, &e), 0);
    shell("rm proc/sysrq-trigger");
    assert_int_equal(reset_check_host(root, &e), -RD_EINVALID);
    assert_non_null(strstr(e.message, "cannot write /proc/sysrq-trigger"));
    shell("touch proc/sysrq-trigger proc/self/ns/pid");
    assert_int_equal(reset_check_host(root, &e), -RD_EINVALID);
    assert_non_null(strstr(e.message, "in a container"));
    assert_int_equal(reset_open(&other, root, gate_join_path(root, "absent").text, "db"), -ENOENT);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(the_time_counts_from_the_first_kill), TEST(no_reset_follows_a_proof),
        TEST(no_reset_comes_without_the_key), TEST(another_process_goes_on_with_the_time),
        TEST(a_host_that_cannot_reset_refuses_the_key)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
