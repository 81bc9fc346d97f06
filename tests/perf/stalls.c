/* A preloaded library for scripts/test --only stalled. Each thread of raftd and raftctl stands still
 * at moments of its own, as on a busy machine. That makes rare races frequent. A stall is much shorter
 * than the default election timeout. */
#include <errno.h>
#include <poll.h>
#include <stdint.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { PERIOD_MS = 300, STALL_MAX_MS = 150 };

/* Each period begins with a stall, whose length depends on the period and the thread. */
static int stalled(int result)
{
    const int error = errno;
    const uint64_t thread = (uint64_t)gettid();
    struct timespec t;

    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    uint64_t now = (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000 + thread * 173;
    uint64_t dice = (now / PERIOD_MS + (thread << 32)) * 0x9E3779B97F4A7C15U;
    uint64_t length = (dice >> 32) % STALL_MAX_MS, passed = now % PERIOD_MS;

    if (passed < length && strncmp(program_invocation_short_name, "raft", 4) == 0) {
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

static int wait_for_disk(int fd)
{
    return stalled((int)syscall(SYS_fdatasync, fd));
}

#define REPLACE(name, by) __typeof__(by) as_##name __asm__(#name) __attribute__((alias(#by)))
REPLACE(epoll_wait, wait_for_events);
REPLACE(poll, wait_for_descriptors);
REPLACE(fdatasync, wait_for_disk);
