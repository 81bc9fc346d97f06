/* errand.h - work that the loop thread must not do, because it may wait for a file or a directory
 * server. Each errand has its own thread, so one that hangs delays no other. Its end brings a turn.
 *
 * If the system has no thread for it, the loop thread does the work in errand_begin().
 *
 * Threads:   all functions on the loop thread.
 * Ownership: the job belongs to the errand's thread from errand_begin() until errand_take(). */
#ifndef RAFTD_RAFTD_SERVER_ERRAND_H
#define RAFTD_RAFTD_SERVER_ERRAND_H

#include <event2/event.h>
#include <stdint.h>

enum { ERRAND_HANGS_MS = 500 }; /* no request waits longer for a result that it can do without */

struct errand;
typedef void errand_fn(void *job);

struct errand *errand_open(struct event_base *base, const char *thread, errand_fn *run, void *job);
void errand_begin(struct errand *e);         /* it must not be busy */
bool errand_is_busy(const struct errand *e); /* it has begun, and its end was not taken */
/* True, once: it has ended. Waits at most `wait_ms` for that. Call it in each turn. */
bool errand_take(struct errand *e, uint32_t wait_ms);
/* False: the thread still works after `wait_ms`, and keeps the job until the process ends. */
bool errand_close(struct errand *e, uint32_t wait_ms);

#endif
