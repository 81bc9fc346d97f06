/* thread.h - threads beside the loop thread.
 *
 * Threads:   any. */
#ifndef RAFTD_BASE_THREAD_H
#define RAFTD_BASE_THREAD_H

#include <pthread.h>
#include <stdint.h>

/* Starts a thread that leaves the signals to the loop thread. 0, or -errno. */
int thread_start(pthread_t *thread, const char *name, void *(*run)(void *), void *arg);

/* Calls a function that may block, and waits for it for at most `wait_ms`. The function works on a
 * copy of the job, which replaces the job if it ends in time. False: it has not, and ends by itself. */
bool thread_call_within(uint32_t wait_ms, const char *name, void (*work)(void *job), void *job,
                        size_t job_size);

#endif
