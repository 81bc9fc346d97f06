/* Memory that is not locked may be on a disk that hangs. Here it is made inaccessible instead. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "supervisor/process/family.h"
#include "supervisor/process/guard.h"
#include "supervisor/process/pin.h"
#include "supervisor/units/gate.h"

enum { MAPPINGS_MAX = 1024, ENFORCER_STACK_BYTES = 32 * 1024 };

static struct family family;
static pid_t victim;

/* The kernel's own mappings, such as [vdso], are never paged out. */
static void forbid_unlocked_memory(void)
{
    static struct {
        char *start, *end;
    } unlocked[MAPPINGS_MAX];
    FILE *file = fopen("/proc/self/smaps", "re");
    char line[4096];
    size_t count = 0;
    bool is_kernels = false;

    while (count < MAPPINGS_MAX && fgets(line, sizeof line, file)) {
        void *start, *end;

        if (sscanf(line, "%p-%p", &start, &end) == 2) {
            unlocked[count].start = start;
            unlocked[count].end = end;
            is_kernels = strstr(line, " [v");
        } else if (strstr(line, "VmFlags:") && !strstr(line, " lo ") && !is_kernels) {
            count++;
        }
    }
    (void)fclose(file);
    for (size_t i = 0; i < count; i++) {
        (void)mprotect(unlocked[i].start, (size_t)(unlocked[i].end - unlocked[i].start), PROT_NONE);
    }
}

/* The first call starts a process. The guardian's loop runs again before the second one kills
 * it. */
static bool enforce(void *unused)
{
    volatile char stack[ENFORCER_STACK_BYTES];

    (void)unused;
    if (!victim) {
        victim = family_open(&family) ? -1 : fork();
        if (victim == 0) {
            _exit(poll(NULL, 0, 30000));
        }
        forbid_unlocked_memory();
        return true;
    }
    for (size_t i = 0; i < sizeof stack; i++) {
        stack[i] = 1;
    }
    family_signal(&family, SIGKILL, 0);
    if (family_reap(&family, 0) == 0) {
        _exit(victim > 0 ? 0 : 1);
    }
    return true;
}

static char dir[] = "/tmp/raftd-pin-XXXXXX";

/* The directory stands for a control group, too. */
static bool enforce_units(void *unused)
{
    (void)unused;
    forbid_unlocked_memory();
    _exit(gate_close_and_kill_units(dir) ? 0 : 1);
}

static void run_guardian(bool (*enforcer)(void *arg))
{
    const struct spawn command = {.kill_at_deadline = enforcer};
    struct guard guard;
    int status;

    if (!pin_memory()) {
        skip();
    }
    assert_int_equal(guard_start(&command, &(struct guard_times){0}, 0, &guard), 0);
    assert_int_equal(waitpid(guard.pid, &status, 0), guard.pid);
    assert_int_equal(status, 0);
    assert_int_equal(close(guard.fd), 0);
}

static void a_guardian_kills_with_only_its_locked_memory(void **state)
{
    (void)state;
    run_guardian(enforce);
}

static void so_does_the_guardian_of_units(void **state)
{
    struct buf text = BUF_INIT, killed = BUF_INIT;

    (void)state;
    if (!pin_memory()) {
        skip();
    }
    assert_non_null(mkdtemp(dir));
    assert_int_equal(gate_write_file(dir, "cgroup.kill", &text), 0);
    buf_printf(&text, "/none\n%s\n", dir);
    assert_int_equal(gate_write_cgroup_list(dir, &text), 0);
    run_guardian(enforce_units);
    assert_int_equal(gate_read_file(dir, "cgroup.kill", &killed), 0);
    assert_string_equal(buf_str(&killed), "1");
    gate_remove_file(dir, "cgroup.kill");
    gate_remove_file(dir, "groups");
    assert_int_equal(rmdir(dir), 0);
    buf_done(&text);
    buf_done(&killed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_guardian_kills_with_only_its_locked_memory),
        cmocka_unit_test(so_does_the_guardian_of_units),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
