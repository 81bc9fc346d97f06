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
    pthread_cond_t has_lines, is_done;
    struct buf gathered;
    bool is_busy;   /* lines are gathered or being written */
    ssize_t result; /* of the last write */
} file = {.mutex = PTHREAD_MUTEX_INITIALIZER,
          .has_lines = PTHREAD_COND_INITIALIZER,
          .is_done = PTHREAD_COND_INITIALIZER};

/* Writes the buffered lines to stderr. The caller holds the mutex, which is released during the
 * write. */
static void write_gathered(void)
{
    struct buf lines = file.gathered;

    file.gathered = (struct buf)BUF_INIT;
    (void)pthread_mutex_unlock(&file.mutex);
    const ssize_t result = write(STDERR_FILENO, lines.data, lines.size);
    buf_done(&lines);
    (void)pthread_mutex_lock(&file.mutex);
    file.result = result;
}

[[noreturn]] static void *write_for_ever(void *unused)
{
    (void)unused;
    (void)pthread_mutex_lock(&file.mutex);
    for (;;) {
        while (file.gathered.size) {
            write_gathered();
        }
        file.is_busy = false;
        (void)pthread_cond_broadcast(&file.is_done);
        (void)pthread_cond_wait(&file.has_lines, &file.mutex);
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
    return thread_start(&thread, "raftd-stderr", write_for_ever, NULL) == 0 &&
           pthread_detach(thread) == 0;
}

/* Waits at most `wait_ms` for the writing thread to become idle, and returns true if it has. The
 * caller holds the mutex. */
static bool await_thread(uint32_t wait_ms)
{
    const struct timespec until = mono_wait_until(wait_ms);
    int error = 0;

    while (file.is_busy && error == 0) {
        error = pthread_cond_clockwait(&file.is_done, &file.mutex, CLOCK_MONOTONIC, &until);
    }
    return !file.is_busy;
}

ssize_t log_file_put(const void *text, size_t size)
{
    ssize_t result = -1;

    (void)pthread_mutex_lock(&file.mutex);
    if (file.gathered.size + size <= GATHERED_MAX) {
        const bool is_late = file.is_busy;

        buf_put(&file.gathered, text, size);
        file.is_busy = true;
        (void)pthread_cond_signal(&file.has_lines);
        result = !is_late && await_thread(file.wait_ms) ? file.result : (ssize_t)size;
    }
    (void)pthread_mutex_unlock(&file.mutex);
    return result;
}

void log_file_flush(uint32_t wait_ms)
{
    (void)pthread_mutex_lock(&file.mutex);
    (void)await_thread(wait_ms);
    (void)pthread_mutex_unlock(&file.mutex);
}
