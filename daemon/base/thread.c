#include "base/thread.h"

#include <signal.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/mono.h"

/* Leaves the signals of faults unblocked, because they have to reach their handler in the thread
 * that caused them. Otherwise the kernel kills the process. */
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
    pthread_mutex_t mutex;
    pthread_cond_t ended_cond;
    bool
        has_one_side_left; /* the thread or its caller has left. The second to leave frees the call */
};

static void timed_call_free(struct timed_call *call)
{
    (void)pthread_cond_destroy(&call->ended_cond);
    (void)pthread_mutex_destroy(&call->mutex);
    mem_free(call->job);
    mem_free(call);
}

/* Gives up one side's use of a timed call, and unlocks its mutex. Returns true if the other side
 * has already left, so that the caller has to free it. */
static bool timed_call_leave(struct timed_call *call)
{
    const bool is_last = call->has_one_side_left;

    call->has_one_side_left = true;
    rd_assert(pthread_cond_signal(&call->ended_cond) == 0);
    rd_assert(pthread_mutex_unlock(&call->mutex) == 0);
    return is_last;
}

static void *timed_call_run(void *arg)
{
    struct timed_call *call = arg;

    call->work(call->job);
    rd_assert(pthread_mutex_lock(&call->mutex) == 0);
    if (timed_call_leave(call)) {
        timed_call_free(call);
    }
    return NULL;
}

bool thread_call_with_timeout(uint32_t wait_ms, const char *name, void (*work)(void *job),
                              void *job, size_t job_size)
{
    const struct timespec until = mono_timespec_after(wait_ms);
    struct timed_call *call = mem_alloc(sizeof *call);
    pthread_t thread;
    int error = 0;

    *call = (struct timed_call){.work = work, .job = mem_dup(job, job_size)};
    rd_assert(pthread_mutex_init(&call->mutex, NULL) == 0);
    rd_assert(pthread_cond_init(&call->ended_cond, NULL) == 0);
    if (thread_start(&thread, name, timed_call_run, call)) {
        timed_call_free(call);
        return false;
    }
    (void)pthread_detach(thread);
    rd_assert(pthread_mutex_lock(&call->mutex) == 0);
    while (!call->has_one_side_left && error == 0) {
        error = pthread_cond_clockwait(&call->ended_cond, &call->mutex, CLOCK_MONOTONIC, &until);
    }
    if (!timed_call_leave(call)) {
        return false;
    }
    memcpy(job, call->job, job_size);
    timed_call_free(call);
    return true;
}
