#include "base/log_file.h"

#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/mono.h"
#include "base/thread.h"

enum { GATHERED_MAX = 1 << 20 };

static struct {
    uint32_t wait_ms;
    pthread_mutex_t mutex; /* guards everything below */
    pthread_cond_t has_lines_cond, idle_cond;
    struct buf pending_lines;
    bool is_busy;              /* lines are gathered or being written */
    ssize_t last_write_result; /* of the last write */
} file = {.mutex = PTHREAD_MUTEX_INITIALIZER,
          .has_lines_cond = PTHREAD_COND_INITIALIZER,
          .idle_cond = PTHREAD_COND_INITIALIZER};

/* Writes the buffered lines to stderr. The caller holds the mutex, which is released during the
 * write. */
static void write_pending_lines(void)
{
    struct buf lines = file.pending_lines;

    file.pending_lines = (struct buf)BUF_INIT;
    (void)pthread_mutex_unlock(&file.mutex);
    const ssize_t result = write(STDERR_FILENO, lines.data, lines.size);
    buf_done(&lines);
    (void)pthread_mutex_lock(&file.mutex);
    file.last_write_result = result;
}

[[noreturn]] static void *writer_thread_main(void *unused)
{
    (void)unused;
    (void)pthread_mutex_lock(&file.mutex);
    for (;;) {
        while (file.pending_lines.size) {
            write_pending_lines();
        }
        file.is_busy = false;
        (void)pthread_cond_broadcast(&file.idle_cond);
        (void)pthread_cond_wait(&file.has_lines_cond, &file.mutex);
    }
}

bool log_file_start(uint32_t wait_ms)
{
    pthread_t thread;
    struct stat st;

    if (fstat(STDERR_FILENO, &st) || !S_ISREG(st.st_mode)) {
        return false;
    }
    file.wait_ms = wait_ms;
    return thread_start(&thread, "raftd-stderr", writer_thread_main, NULL) == 0 &&
           pthread_detach(thread) == 0;
}

/* Waits at most `wait_ms` for the writing thread to become idle, and returns true if it has. The
 * caller holds the mutex. */
static bool wait_until_writer_idle(uint32_t wait_ms)
{
    const struct timespec until = mono_timespec_after(wait_ms);
    int error = 0;

    while (file.is_busy && error == 0) {
        error = pthread_cond_clockwait(&file.idle_cond, &file.mutex, CLOCK_MONOTONIC, &until);
    }
    return !file.is_busy;
}

ssize_t log_file_put(const void *text, size_t size)
{
    ssize_t result = -1;

    (void)pthread_mutex_lock(&file.mutex);
    if (file.pending_lines.size + size <= GATHERED_MAX) {
        const bool is_late = file.is_busy;

        buf_put(&file.pending_lines, text, size);
        file.is_busy = true;
        (void)pthread_cond_signal(&file.has_lines_cond);
        result = !is_late && wait_until_writer_idle(file.wait_ms) ? file.last_write_result
                                                                  : (ssize_t)size;
    }
    (void)pthread_mutex_unlock(&file.mutex);
    return result;
}

void log_file_flush(uint32_t wait_ms)
{
    (void)pthread_mutex_lock(&file.mutex);
    (void)wait_until_writer_idle(wait_ms);
    (void)pthread_mutex_unlock(&file.mutex);
}
