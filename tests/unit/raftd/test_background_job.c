/* Tests of background_job.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <semaphore.h>
#include <signal.h>
#include <sys/time.h>

#include "raftd/server/background_job.h"

enum { SIGNALS = 5, PATIENCE_MS = 60000 };

static sem_t signals;

static void count_signal(int number)
{
    (void)number;
    (void)sem_post(&signals);
}

static void await_signals(void *unused)
{
    (void)unused;
    for (int i = 0; i < SIGNALS; i++) {
        (void)sem_wait(&signals);
    }
}

/* At a stop, a wait that ends early would be taken for a disk that hangs. */
static void test_a_signal_does_not_end_the_wait(void **state)
{
    const struct itimerval often = {{0, 5000}, {0, 5000}}, never = {{0, 0}, {0, 0}};
    struct event_base *base = event_base_new();
    struct background_job *e = background_job_open(base, "test", await_signals, NULL);

    (void)state;
    assert_int_equal(sem_init(&signals, 0, 0), 0);
    assert_true(signal(SIGALRM, count_signal) != SIG_ERR);
    background_job_begin(e);
    assert_int_equal(setitimer(ITIMER_REAL, &often, NULL), 0);
    const bool has_ended = background_job_collect(e, PATIENCE_MS);
    assert_int_equal(setitimer(ITIMER_REAL, &never, NULL), 0);
    assert_true(has_ended);
    assert_true(background_job_close(e, 0));
    event_base_free(base);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_signal_does_not_end_the_wait)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
