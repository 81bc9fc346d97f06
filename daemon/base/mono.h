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
/* Returns the earlier of two deadlines, where UINT64_MAX means never. */
static inline mono_ms mono_earlier(mono_ms a, mono_ms b)
{
    return a < b ? a : b;
}
static inline mono_ms mono_later(mono_ms a, mono_ms b)
{
    return a > b ? a : b;
}
/* Returns the first clock value at which `ms` have certainly passed since `now`. The clock is
 * rounded down, so the true time is up to 1 ms after `now`. Use this and mono_ms_left() for each
 * duration that another process relies on. */
static inline mono_ms mono_deadline_after(mono_ms now, mono_ms ms)
{
    return now + ms + 1;
}
/* Returns the milliseconds that certainly remain until the clock shows `until`. */
static inline mono_ms mono_ms_left(mono_ms now, mono_ms until)
{
    return until > now ? until - now - 1 : 0;
}
uint64_t mono_thread_cpu_us(void); /* the processor time that this thread has used */
uint64_t mono_now_us(void);        /* microseconds since boot */
uint64_t mono_wall_ms(void);       /* milliseconds since 1970; for information, never for Raft */
/* Returns the CLOCK_MONOTONIC time `ms` milliseconds from now, for pthread waits, which do not
 * support CLOCK_BOOTTIME. That clock is never set back either, but stops while the machine is
 * suspended. */
struct timespec mono_timespec_after(uint32_t ms);
/* A duration for libevent. `ms` is evaluated twice. */
#define MONO_TIMEVAL(ms)                                                                           \
    (&(const struct timeval){(time_t)((ms) / 1000), (long)((ms) % 1000) * 1000})

#endif
