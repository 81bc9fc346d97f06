/* job.h with real processes: what raftctl does if the guardian hangs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <poll.h>
#include <signal.h>
#include <string.h>

#include "base/mono.h"
#include "supervisor/process/job.h"

enum { LONG_MS = 600000, GIVE_UP_MS = 30000 };

/* `exec` then ends with 75 (leadership was lost), and not with 125, after which systemd would not
 * start it again. */
static void a_lease_that_ends_is_lost_although_the_guardian_hangs(void **state)
{
    static char sleep[] = "sleep", time[] = "1000";
    char *argv[] = {sleep, time, NULL};
    struct spawn command = {.argv = argv};
    const struct deadline_answer leads = {.is_leader = true, .fence = 7, .remaining_ms = LONG_MS};
    uint64_t now = mono_now_ms();
    struct deadline deadline;
    struct job job = {0};

    (void)state;
    (void)sigemptyset(&command.signal_mask);
    deadline_init(&deadline, 1000);
    deadline_record_request(&deadline, now);
    assert_int_equal(deadline_apply_answer(&deadline, &leads, now), DEADLINE_BEGINS);
    assert_int_equal(job_start(&job, &command, &deadline), 0);
    assert_int_equal(kill(job.guard.pid, SIGSTOP), 0);
    job_poll_guardian(&job, now);
    assert_false(job.has_expired || job.all_processes_gone);
    while (!job.all_processes_gone) {
        assert_true(mono_now_ms() < now + GIVE_UP_MS);
        job_poll_guardian(&job, deadline.ends_at);
        (void)poll(NULL, 0, 2);
    }
    assert_true(job.has_expired && job.guardian_died);
    job_end(&job);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lease_that_ends_is_lost_although_the_guardian_hangs),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
