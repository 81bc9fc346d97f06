/* background_job.h - background jobs: work that the loop thread must not do, because it may wait
 * for a file or a directory server. Each job has its own thread, so a job that hangs delays no
 * other. The end of a job causes a turn.
 *
 * If no thread can be created, the loop thread does the work in background_job_begin().
 *
 * Threads: all functions on the loop thread.
 * Ownership: the job's data belongs to its thread from background_job_begin() until
 * background_job_collect(). */
#ifndef RAFTD_RAFTD_SERVER_BACKGROUND_JOB_H
#define RAFTD_RAFTD_SERVER_BACKGROUND_JOB_H

#include <event2/event.h>
#include <stdint.h>

/* the longest that a request waits for a result that it can do without */
enum { BACKGROUND_JOB_HANGS_MS = 500 };

struct background_job;
typedef void background_job_fn(void *job);

struct background_job *background_job_open(struct event_base *base, const char *thread,
                                           background_job_fn *run, void *job);
/* Runs the job once on its thread. The job must not be busy. */
void background_job_begin(struct background_job *e);
/* Returns true if the job has begun, and background_job_collect() has not reported its end yet. */
bool background_job_is_busy(const struct background_job *e);
/* Returns true, once per run, if the job has ended, and waits at most `wait_ms` for that. Call it
 * in each turn. */
bool background_job_collect(struct background_job *e, uint32_t wait_ms);
/* Stops the thread and frees `e`. Returns false if the job is still running after `wait_ms`; the
 * thread then keeps the job's data until the process ends. */
bool background_job_close(struct background_job *e, uint32_t wait_ms);

#endif
