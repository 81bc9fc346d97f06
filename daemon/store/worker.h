/* worker.h - a thread that runs one job at a time. After each job it runs its chore: work that no
 * caller waits for, such as reserving disk space.
 *
 * A mutex guards the slot for the job. The eventfd tells the loop thread that there is a result,
 * or that the chore has changed something. Each LMDB environment has one worker, and only the
 * worker writes to the environment.
 *
 * Threads:   all functions on the loop thread, except store_worker_pause(); `run` and `chore`
 *            run on the worker's thread.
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

/* Returns 0, or a code that store_worker_take() passes on. After an error that must stop
 * everything it ends the process. */
typedef int store_job(void *arg, const void *job);
/* Runs at the start, and after the result of each job was reported, so that nothing waits for
 * it. Returns in how many milliseconds it wants to run again if no job comes first; 0: only
 * after the next job. `news`: the loop thread has to look at what the chore did. */
typedef uint32_t store_chore(void *arg, bool *news);

struct store_worker {
    const char *name; /* of the thread */
    const char *path; /* the environment it writes to, for messages */
    store_job *run;
    store_chore *chore; /* NULL: none */
    void *arg;
    int event_fd;
    bool started;
    pthread_t thread;
    pthread_mutex_t mutex; /* guards everything below */
    pthread_cond_t wake;   /* for the thread; at the end for the loop thread, see `ended` */
    bool stopping;
    bool finishing; /* the loop thread waits for the job, which must not pause any more */
    bool ended;
    uint64_t signals; /* for the eventfd, and not read yet */
    bool poked;       /* the eventfd is readable because of news, not of a result */
    uint32_t chore_in_ms;
    enum store_phase phase;
    const void *job;
    uint64_t took_us;
    int code;
};

int store_worker_init(struct store_worker *w, const char *name, const char *path, store_job *run,
                      store_chore *chore, void *arg); /* 0, -errno */
/* Finishes the running job. If the disk does not answer for 5 s, the process ends with one log
 * line and status 81. */
void store_worker_done(struct store_worker *w);
/* The same, but the result can be taken, and further jobs submitted. None of them pauses. */
void store_worker_finish(struct store_worker *w);
int store_worker_start(struct store_worker *w); /* 0, -errno */

/* Asserts that the slot is free: then no thread reads the last job any more. */
void store_worker_check_free(struct store_worker *w);
void store_worker_submit(struct store_worker *w, const void *job); /* asserts the same */
/* For a job that cannot go on yet: waits, on the worker's thread. `news` as in store_chore.
 * false: the worker was told to stop. */
bool store_worker_pause(struct store_worker *w, uint32_t ms, bool news);
/* false: there is no result yet. Clears the eventfd and frees the slot. */
bool store_worker_take(struct store_worker *w, int *code, uint64_t *took_us);
bool store_worker_is_idle(struct store_worker *w);

#endif
