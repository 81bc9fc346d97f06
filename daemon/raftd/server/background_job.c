#include "raftd/server/background_job.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/mono.h"
#include "store/worker.h"

struct background_job {
    background_job_fn *run;
    void *run_arg;
    struct store_worker worker;
    struct event *done_event;
    bool has_thread, is_busy;
};

static int run_job(void *arg, const void *unused)
{
    const struct background_job *e = arg;

    (void)unused;
    e->run(e->run_arg);
    return 0;
}

/* Does nothing: the event only has to wake up the loop, which then runs a turn. */
static void ended_cb(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    (void)arg;
}

static bool start_thread(struct background_job *e, const char *name)
{
    if (store_worker_init(&e->worker, name, "", run_job, NULL, e)) {
        return false;
    }
    if (store_worker_start(&e->worker)) {
        store_worker_done(&e->worker);
        return false;
    }
    return true;
}

struct background_job *background_job_open(struct event_base *base, const char *thread,
                                           background_job_fn *run, void *job)
{
    struct background_job *e = mem_zalloc(sizeof *e);

    e->run = run;
    e->run_arg = job;
    e->has_thread = start_thread(e, thread);
    e->done_event =
        event_new(base, e->has_thread ? e->worker.event_fd : -1, EV_READ, ended_cb, NULL);
    rd_assert(e->done_event);
    return e;
}

void background_job_begin(struct background_job *e)
{
    rd_assert(!e->is_busy);
    e->is_busy = true;
    if (e->has_thread) {
        rd_assert(event_add(e->done_event, NULL) == 0);
        store_worker_submit(&e->worker, e);
    } else {
        e->run(e->run_arg);
        event_active(e->done_event, EV_READ, 0);
    }
}

bool background_job_is_busy(const struct background_job *e)
{
    return e->is_busy;
}

/* Waits up to `wait_ms` for the job to end, also if a signal interrupts poll(). */
static void await_end(const struct background_job *e, uint32_t wait_ms)
{
    const mono_ms until = mono_now_ms() + wait_ms;
    struct pollfd end = {.fd = e->worker.event_fd, .events = POLLIN};

    (void)TEMP_FAILURE_RETRY(poll(&end, 1, (int)mono_ms_left(mono_now_ms(), until)));
}

static bool has_ended(struct background_job *e, uint32_t wait_ms)
{
    uint64_t took_us;
    int code;

    if (wait_ms) {
        await_end(e, wait_ms);
    }
    return store_worker_take_result(&e->worker, &code, &took_us);
}

bool background_job_collect(struct background_job *e, uint32_t wait_ms)
{
    if (!e->is_busy || (e->has_thread && !has_ended(e, wait_ms))) {
        return false;
    }
    e->is_busy = false;
    return true;
}

[[noreturn]] static void exit_at_once(int status, void *unused)
{
    (void)unused;
    _exit(status);
}

/* Frees the job, or returns false if its thread hangs. Such a thread may wake up at any time, so
 * the exit handlers of libraries must not free what it uses. They are skipped by registering
 * exit_at_once(), because the handler that is registered last runs first. */
bool background_job_close(struct background_job *e, uint32_t wait_ms)
{
    event_free(e->done_event);
    if (e->is_busy && !background_job_collect(e, wait_ms)) {
        (void)on_exit(exit_at_once, NULL);
        return false;
    }
    if (e->has_thread) {
        store_worker_done(&e->worker);
    }
    mem_free(e);
    return true;
}
