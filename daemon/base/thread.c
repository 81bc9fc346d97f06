#include "base/thread.h"

#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/mono.h"

enum { LOOK_MS = 1 };

/* A fault has to reach its handler in the thread that caused it: if that thread blocks the signal,
 * the kernel kills the process. */
int thread_start(pthread_t *thread, const char *name, void *(*run)(void *), void *arg)
{
    sigset_t blocked;
    sigset_t before;

    (void)sigfillset(&blocked);
    (void)sigdelset(&blocked, SIGBUS);
    (void)sigdelset(&blocked, SIGSEGV);
    (void)sigdelset(&blocked, SIGFPE);
    (void)sigdelset(&blocked, SIGILL);
    (void)sigdelset(&blocked, SIGABRT);
    rd_assert(pthread_sigmask(SIG_SETMASK, &blocked, &before) == 0);
    const int error = pthread_create(thread, NULL, run, arg);
    rd_assert(pthread_sigmask(SIG_SETMASK, &before, NULL) == 0);
    if (error == 0) {
        (void)pthread_setname_np(*thread, name);
    }
    return -error;
}

struct timed_call {
    void (*work)(void *job);
    void *job;
    atomic_bool is_left; /* by the thread or by its caller. The second to leave frees the call */
};

static void timed_call_free(struct timed_call *call)
{
    mem_free(call->job);
    mem_free(call);
}

static void *timed_call_run(void *arg)
{
    struct timed_call *call = arg;

    call->work(call->job);
    if (atomic_exchange(&call->is_left, true)) {
        timed_call_free(call);
    }
    return NULL;
}

bool thread_call_within(uint32_t wait_ms, const char *name, void (*work)(void *job), void *job,
                        size_t job_size)
{
    const mono_ms until = mono_now_ms() + wait_ms;
    struct timed_call *call = mem_alloc(sizeof *call);
    pthread_t thread;

    *call = (struct timed_call){work, mem_dup(job, job_size), false};
    if (thread_start(&thread, name, timed_call_run, call)) {
        timed_call_free(call);
        return false;
    }
    (void)pthread_detach(thread);
    while (!atomic_load(&call->is_left) && mono_now_ms() < until) {
        (void)poll(NULL, 0, LOOK_MS);
    }
    if (!atomic_exchange(&call->is_left, true)) {
        return false;
    }
    memcpy(job, call->job, job_size);
    timed_call_free(call);
    return true;
}
