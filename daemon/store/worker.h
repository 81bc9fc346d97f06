/* worker.h - a thread that runs one job at a time. After each job it runs its upkeep: work that no
 * caller waits for, such as reserving disk space.
 *
 * A mutex guards the slot for the job. The eventfd notifies the loop thread that there is a result,
 * or that the upkeep has changed something. Each LMDB environment has one worker, and only the
 * worker writes to the environment.
 *
 * Threads: all functions on the loop thread, except store_worker_pause(). Both callbacks run on the
 * worker's thread.
 * Ownership: a job stays the caller's, and unchanged until its result is taken. */
#ifndef RAFTD_STORE_WORKER_H
#define RAFTD_STORE_WORKER_H

#include <pthread.h>
#include <stdint.h>

#include "base/mono.h"

enum store_phase {
    STORE_IDLE, /* the slot is free */
    STORE_BUSY, /* the thread has the job */
    STORE_DONE, /* the result waits for the loop thread */
};

/* Runs one job. Returns 0, or a code that store_worker_take_result() passes on. After a fatal
 * error it ends the process. */
typedef int store_job(void *arg, const void *job);
/* Does the upkeep, at the start and after the result of each job was reported, so that nothing
 * waits for it. Returns the milliseconds until it should run again if no job comes first, or 0 for
 * only after the next job. Sets `news` to wake the loop thread. */
typedef uint32_t store_upkeep(void *arg, bool *news);

struct store_worker {
    const char *name;     /* of the thread */
    const char *env_path; /* the environment it writes to, for messages */
    store_job *run;
    store_upkeep *upkeep_callback; /* NULL: none */
    void *arg;
    int event_fd;
    bool started;
    pthread_t thread;
    pthread_mutex_t mutex;    /* guards everything below */
    pthread_cond_t wake_cond; /* wakes the thread; at shutdown it also wakes the loop thread */
    bool stopping;
    bool must_not_pause; /* the loop thread waits for the job, which must not pause any more */
    bool has_thread_ended;
    uint64_t unread_signals; /* eventfd signals that were not read yet */
    bool has_upkeep_signal; /* the eventfd is readable because of the upkeep, and not of a result */
    uint32_t upkeep_in_ms;
    enum store_phase phase;
    const void *job;
    uint64_t job_duration_us;
    int job_result;
};

int store_worker_init(struct store_worker *w, const char *name, const char *path, store_job *run,
                      store_upkeep *upkeep, void *arg); /* returns 0 or -errno */
/* Waits for the running job, stops the thread and frees its resources. If the disk does not answer
 * for 5 s, the process logs an error and exits with status 81. */
void store_worker_done(struct store_worker *w);
/* Waits for the running job as store_worker_done() does, but keeps the thread, so that the result
 * can be taken and further jobs submitted. From now on, no job pauses. */
void store_worker_wait_for_job(struct store_worker *w);
int store_worker_start(struct store_worker *w); /* returns 0 or -errno */

/* Asserts that the worker has no job and no uncollected result, so that no thread reads the last
 * job any more. */
void store_worker_assert_idle(struct store_worker *w);
void store_worker_submit(struct store_worker *w, const void *job); /* the worker must be idle */
/* Sleeps for up to `ms` on the worker's thread, for a job that cannot continue yet. With `news`, it
 * first wakes the loop thread. Returns false if the worker is being stopped. */
bool store_worker_pause(struct store_worker *w, uint32_t ms, bool news);
/* Collects the result of the last job, frees the slot and clears the eventfd. Returns false if
 * there is no result yet. */
bool store_worker_take_result(struct store_worker *w, int *code, uint64_t *took_us);
bool store_worker_is_idle(struct store_worker *w);

#endif
