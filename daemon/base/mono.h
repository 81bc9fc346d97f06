/* mono.h - the only place that reads a clock.
 *
 * CLOCK_BOOTTIME is never set back. It also counts while the machine is suspended, so a lease
 * expires then, too. Threads: any. */
#ifndef RAFTD_BASE_MONO_H
#define RAFTD_BASE_MONO_H

#include <stdint.h>
#include <time.h>

typedef uint64_t mono_ms; /* milliseconds since boot */

mono_ms mono_now_ms(void);
/* The earlier of two deadlines; UINT64_MAX: never. */
static inline mono_ms mono_earlier(mono_ms a, mono_ms b)
{
    return a < b ? a : b;
}
static inline mono_ms mono_later(mono_ms a, mono_ms b)
{
    return a > b ? a : b;
}
/* The clock is rounded down: the true time is up to 1 ms after `now`. Use these two for each
 * duration that another process relies on. The first time at which `ms` have surely passed: */
static inline mono_ms mono_after(mono_ms now, mono_ms ms)
{
    return now + ms + 1;
}
/* The time that surely remains until the clock shows `until`. */
static inline mono_ms mono_left(mono_ms now, mono_ms until)
{
    return until > now ? until - now - 1 : 0;
}
uint64_t mono_thread_us(void); /* the processor time that this thread has used */
uint64_t mono_now_us(void);    /* microseconds since boot */
uint64_t mono_wall_ms(void);   /* milliseconds since 1970; for information, never for Raft */
/* The time in `ms` milliseconds by CLOCK_MONOTONIC, for waits of pthreads, which do not support
 * the clock above. It is never set back either, but stops while the machine is suspended. */
struct timespec mono_wait_until(uint32_t ms);
/* A duration for libevent. `ms` is evaluated twice. */
#define MONO_TIMEVAL(ms)                                                                           \
    (&(const struct timeval){(time_t)((ms) / 1000), (long)((ms) % 1000) * 1000})

#endif
