#include "store/worker.h"

#include <errno.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"

enum { CLOSE_WAIT_MS = 5000 }; /* for a disk that may never answer */

/* ---- The thread ---- */

static void wake_loop_thread(const struct store_worker *w)
{
    uint64_t one = 1;

    rd_assert(write(w->event_fd, &one, sizeof one) == (ssize_t)sizeof one);
}

static void wake_loop_if_changed(struct store_worker *w, bool news)
{
    if (news && !w->has_upkeep_signal) {
        w->has_upkeep_signal = true;
        w->unread_signals++;
        wake_loop_thread(w);
    }
}

/* Runs the upkeep callback, if there is one. The caller holds the mutex, which is released
 * meanwhile, as in run_job(). */
static void run_upkeep(struct store_worker *w)
{
    bool news = false;

    if (!w->upkeep_callback) {
        return;
    }
    (void)pthread_mutex_unlock(&w->mutex);
    uint32_t upkeep_in_ms = w->upkeep_callback(w->arg, &news);
    (void)pthread_mutex_lock(&w->mutex);
    w->upkeep_in_ms = upkeep_in_ms;
    wake_loop_if_changed(w, news);
}

static void run_job(struct store_worker *w)
{
    const void *job = w->job;

    (void)pthread_mutex_unlock(&w->mutex);
    uint64_t begun_us = mono_now_us();
    int code = w->run(w->arg, job);
    uint64_t took_us = mono_now_us() - begun_us;

    (void)pthread_mutex_lock(&w->mutex);
    w->job_result = code;
    w->job_duration_us = took_us;
    w->phase = STORE_DONE;
    (void)pthread_cond_signal(&w->wake_cond);
    w->unread_signals++;
    /* otherwise the loop thread wakes only to wait for the mutex */
    (void)pthread_mutex_unlock(&w->mutex);
    wake_loop_thread(w);
    (void)pthread_mutex_lock(&w->mutex);
}

/* Waits on the worker's condition variable. Returns false if `ms` pass without a wake-up. */
static bool wait_for_wake(struct store_worker *w, uint32_t ms)
{
    const struct timespec until = mono_timespec_after(ms);

    return pthread_cond_timedwait(&w->wake_cond, &w->mutex, &until) != ETIMEDOUT;
}

/* Waits for the next job, and runs the upkeep when it is due. Returns false if the worker has to
 * stop and there is no job. */
static bool wait_for_job(struct store_worker *w)
{
    while (w->phase != STORE_BUSY && !w->stopping) {
        if (w->upkeep_in_ms == 0) {
            (void)pthread_cond_wait(&w->wake_cond, &w->mutex);
        } else if (!wait_for_wake(w, w->upkeep_in_ms)) {
            run_upkeep(w);
        }
    }
    return w->phase == STORE_BUSY;
}

static void *worker_main(void *arg)
{
    struct store_worker *w = arg;

    /* glibc reserves 64 MiB of address space at a thread's first allocation: now, not under
     * load. */
    mem_free(mem_alloc(1));
    (void)pthread_mutex_lock(&w->mutex);
    run_upkeep(w);
    while (wait_for_job(w)) {
        run_job(w);
        run_upkeep(w);
    }
    w->has_thread_ended = true;
    (void)pthread_cond_signal(&w->wake_cond);
    (void)pthread_mutex_unlock(&w->mutex);
    return NULL;
}

bool store_worker_pause(struct store_worker *w, uint32_t ms, bool news)
{
    (void)pthread_mutex_lock(&w->mutex);
    wake_loop_if_changed(w, news);
    if (!w->must_not_pause) {
        (void)wait_for_wake(w, ms);
    }
    bool finishing = w->must_not_pause;
    (void)pthread_mutex_unlock(&w->mutex);
    return !finishing;
}

/* ---- Loop thread ---- */

int store_worker_init(struct store_worker *w, const char *name, const char *path, store_job *run,
                      store_upkeep *upkeep, void *arg)
{
    pthread_condattr_t clock;
    int event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);

    if (event_fd < 0) {
        return -errno;
    }
    *w = (struct store_worker){.name = name,
                               .env_path = path,
                               .run = run,
                               .upkeep_callback = upkeep,
                               .arg = arg,
                               .event_fd = event_fd,
                               .phase = STORE_IDLE};
    rd_assert(pthread_mutex_init(&w->mutex, NULL) == 0);
    rd_assert(pthread_condattr_init(&clock) == 0);
    rd_assert(pthread_condattr_setclock(&clock, CLOCK_MONOTONIC) == 0);
    rd_assert(pthread_cond_init(&w->wake_cond, &clock) == 0);
    (void)pthread_condattr_destroy(&clock);
    return 0;
}

int store_worker_start(struct store_worker *w)
{
    const int code = thread_start(&w->thread, w->name, worker_main, w);

    w->started = code == 0;
    return code;
}

/* Waits for the current job to end, or with `of_thread` for the thread. Returns false after
 * CLOSE_WAIT_MS. pthread_timedjoin_np() is unsuitable, because its wait ends at once if the wall
 * clock is set forward. */
static bool wait_for_job_or_thread_end(struct store_worker *w, bool of_thread)
{
    const struct timespec until = mono_timespec_after(CLOSE_WAIT_MS);
    bool ended;
    int error = 0;

    (void)pthread_mutex_lock(&w->mutex);
    w->must_not_pause = true;
    w->stopping = of_thread;
    (void)pthread_cond_signal(&w->wake_cond);
    while (!(ended = of_thread ? w->has_thread_ended : w->phase != STORE_BUSY) && error == 0) {
        error = pthread_cond_timedwait(&w->wake_cond, &w->mutex, &until);
    }
    (void)pthread_mutex_unlock(&w->mutex);
    return ended;
}

/* Waits for the job or the thread to end, and exits the process after a timeout. The file is valid
 * without the running job, so a hung disk must not keep the process from ending. */
static void wait_or_exit(struct store_worker *w, bool of_thread)
{
    if (!wait_for_job_or_thread_end(w, of_thread)) {
        log_error("store", "the disk hangs: a commit is outstanding, raftd ends without it",
                  LOG_STR("path", w->env_path), LOG_U64("waited_ms", CLOSE_WAIT_MS),
                  LOG_STR("do", "check the disk and the kernel log"));
        log_exit(RD_EXIT_IO);
    }
}

void store_worker_wait_for_job(struct store_worker *w)
{
    wait_or_exit(w, false);
}

void store_worker_done(struct store_worker *w)
{
    if (w->started) {
        wait_or_exit(w, true);
        rd_assert(pthread_join(w->thread, NULL) == 0);
    }
    (void)pthread_cond_destroy(&w->wake_cond);
    (void)pthread_mutex_destroy(&w->mutex);
    (void)close(w->event_fd);
}

void store_worker_assert_idle(struct store_worker *w)
{
    (void)pthread_mutex_lock(&w->mutex);
    rd_assert(w->started && w->phase == STORE_IDLE);
    (void)pthread_mutex_unlock(&w->mutex);
}

void store_worker_submit(struct store_worker *w, const void *job)
{
    store_worker_assert_idle(w); /* it stays free, because only this thread submits jobs */
    (void)pthread_mutex_lock(&w->mutex);
    w->job = job;
    w->phase = STORE_BUSY;
    (void)pthread_mutex_unlock(&w->mutex);
    (void)pthread_cond_signal(&w->wake_cond);
}

/* Reads all pending signals from the eventfd. It may wait briefly, because the thread writes the
 * last signal after it has released the mutex. */
static void drain_eventfd(struct store_worker *w)
{
    uint64_t count;

    while (w->unread_signals > 0) {
        if (read(w->event_fd, &count, sizeof count) == (ssize_t)sizeof count) {
            w->unread_signals -= count;
        } else {
            rd_assert(errno == EAGAIN);
            (void)poll(&(struct pollfd){.fd = w->event_fd, .events = POLLIN}, 1, -1);
        }
    }
    w->has_upkeep_signal = false;
}

bool store_worker_take_result(struct store_worker *w, int *code, uint64_t *took_us)
{
    bool taken = false;

    (void)pthread_mutex_lock(&w->mutex);
    drain_eventfd(w);
    if (w->phase == STORE_DONE) {
        *code = w->job_result;
        *took_us = w->job_duration_us;
        w->phase = STORE_IDLE;
        taken = true;
    }
    (void)pthread_mutex_unlock(&w->mutex);
    return taken;
}

bool store_worker_is_idle(struct store_worker *w)
{
    (void)pthread_mutex_lock(&w->mutex);
    bool is_idle = w->phase == STORE_IDLE;
    (void)pthread_mutex_unlock(&w->mutex);
    return is_idle;
}
