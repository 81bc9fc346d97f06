/* A preloaded library for scripts/test --only stalled. Each thread of raftd and raftctl stands still
 * at moments of its own, as on a busy machine. That makes rare races frequent. A stall is much shorter
 * than the default election timeout.
 *
 * Syncs also take up to 300 ms longer, as on a busy disk. If STALL_EACH_SYNC is set, each one does.
 * Otherwise a delay is followed by a time without delays, so that thousands of writes can end. */
#include <errno.h>
#include <poll.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { PERIOD_MS = 300, STALL_MAX_MS = 150, SYNC_MAX_MS = 300 };

static bool is_under_test(void)
{
    return strncmp(program_invocation_short_name, "raft", 4) == 0;
}

static uint64_t now_ms(void)
{
    struct timespec t;

    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

/* Below `limit`. It depends only on the number and the thread. */
static uint64_t draw(uint64_t number, uint64_t limit)
{
    return ((number + ((uint64_t)gettid() << 32)) * 0x9E3779B97F4A7C15U >> 32) % limit;
}

/* Each period begins with a stall, whose length depends on the period and the thread. */
static int stalled(int result)
{
    const int error = errno;
    const uint64_t now = now_ms() + (uint64_t)gettid() * 173;
    const uint64_t length = draw(now / PERIOD_MS, STALL_MAX_MS), passed = now % PERIOD_MS;

    if (passed < length && is_under_test()) {
        (void)usleep((useconds_t)(length - passed) * 1000);
    }
    errno = error;
    return result;
}

static int wait_for_events(int fd, struct epoll_event *events, int count, int ms)
{
    return stalled(epoll_pwait(fd, events, count, ms, NULL));
}

static int wait_for_descriptors(struct pollfd *fds, nfds_t count, int ms)
{
    const struct timespec limit = {ms / 1000, ms % 1000 * 1000000L};

    return stalled(ppoll(fds, count, ms < 0 ? NULL : &limit, NULL));
}

static int sync_slowly(long call, int fd)
{
    static thread_local uint64_t quick_until;
    const uint64_t now = now_ms(), length = draw(now, SYNC_MAX_MS + 1);

    if (is_under_test() && (now >= quick_until || getenv("STALL_EACH_SYNC"))) {
        (void)usleep((useconds_t)length * 1000);
        quick_until = now + 3 * length;
    }
    return (int)syscall(call, fd);
}

static int sync_data(int fd)
{
    return sync_slowly(SYS_fdatasync, fd);
}

static int sync_file(int fd)
{
    return sync_slowly(SYS_fsync, fd);
}

#define REPLACE(name, by) typeof(by) as_##name __asm__(#name) __attribute__((alias(#by)))
REPLACE(epoll_wait, wait_for_events);
REPLACE(poll, wait_for_descriptors);
REPLACE(fdatasync, sync_data);
REPLACE(fsync, sync_file);
