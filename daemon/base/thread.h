/* thread.h - threads beside the loop thread.
 *
 * Threads:   any. */
#ifndef RAFTD_BASE_THREAD_H
#define RAFTD_BASE_THREAD_H

#include <pthread.h>
#include <stdint.h>

/* Starts a named thread with signals blocked, so that the loop thread gets them. Returns 0 or
 * -errno. */
int thread_start(pthread_t *thread, const char *name, void *(*run)(void *), void *arg);

/* Runs a function that may block on a new thread, and waits at most `wait_ms` for it. The function
 * works on a copy of `job`, which is copied back if it ends in time. Returns false otherwise, and
 * the thread then ends by itself. */
bool thread_call_with_timeout(uint32_t wait_ms, const char *name, void (*work)(void *job),
                              void *job, size_t job_size);

#endif
