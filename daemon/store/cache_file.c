#include "store/cache_file.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include "base/err.h"
#include "base/fd.h"
#include "base/log.h"
#include "base/mem.h"
#include "store/files.h"
#include "store/worker.h"

#define FILE_FLAGS (O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)

enum { STEP = 16 << 10 }; /* bytes by which the file grows */

struct store_cache_file {
    struct store_worker worker;
    struct buf dir, path, content;
    bool is_writing, has_wait_timed_out;
    bool
        is_dir_entry_synced; /* the file's directory entry is durable. Only the writing thread uses this */
    int last_write_code; /* of the last write */
};

static void read_file(const char *path, size_t size_max, struct buf *out)
{
    int fd = open(path, O_RDONLY | FILE_FLAGS);

    if (fd >= 0) {
        buf_reserve(out, size_max);
        ssize_t size = read(fd, out->data + out->size, size_max);
        out->size += size > 0 ? (size_t)size : 0;
        (void)close(fd);
    }
}

/* Overwrites and syncs the cache file, on its thread. Space is allocated first, so that a full disk
 * leaves the old content intact. Returns 0 or -errno. */
static int write_file(void *cache_file, const void *job)
{
    struct store_cache_file *m = cache_file;
    const struct buf *content = job;
    int fd = open(m->worker.env_path, O_RDWR | O_CREAT | FILE_FLAGS, 0600);

    if (fd < 0) {
        return -errno;
    }
    int code = -posix_fallocate(fd, 0, (off_t)(content->size / STEP + 1) * STEP);
    if (code == 0) {
        ssize_t size = write(fd, content->data, content->size);
        code = size < 0 ? -errno : (size_t)size < content->size ? -ENOSPC : 0;
    }
    code = code || fdatasync(fd) == 0 ? code : -errno;
    (void)close(fd);
    code = code || m->is_dir_entry_synced ? code : fd_sync_dir(AT_FDCWD, (const char *)m->dir.data);
    m->is_dir_entry_synced = code == 0;
    return code;
}

static void record_write_result(struct store_cache_file *m, int code)
{
    if (code && code != m->last_write_code) {
        log_warning("store", "a file cannot be written; raftd continues without it",
                    LOG_STR("path", (const char *)m->path.data), LOG_ERR(code));
    }
    m->last_write_code = code;
}

static void cache_file_free(struct store_cache_file *m)
{
    buf_done(&m->dir);
    buf_done(&m->path);
    buf_done(&m->content);
    mem_free(m);
}

struct store_cache_file *store_cache_file_open(const char *data_dir, const char *name,
                                               size_t size_max, struct buf *found)
{
    struct store_cache_file *m = mem_zalloc(sizeof *m);

    buf_printf(&m->dir, "%s/" STORE_ENV_LOG, data_dir);
    buf_printf(&m->path, "%s/%s", buf_str(&m->dir), name);
    read_file(buf_str(&m->path), size_max, found);
    int code = store_worker_init(&m->worker, "raftd-memo", buf_str(&m->path), write_file, NULL, m);
    if (code == 0) {
        code = store_worker_start(&m->worker);
        if (code == 0) {
            return m;
        }
        store_worker_done(&m->worker);
    }
    record_write_result(m, code);
    cache_file_free(m);
    return NULL;
}

bool store_cache_file_is_idle(struct store_cache_file *m)
{
    uint64_t took_us;
    int code;

    if (m->is_writing && store_worker_take_result(&m->worker, &code, &took_us)) {
        m->is_writing = false;
        record_write_result(m, code);
    }
    return !m->is_writing;
}

bool store_cache_file_has_failed(const struct store_cache_file *m)
{
    return !m || m->last_write_code;
}

void store_cache_file_write(struct store_cache_file *m, const struct buf *content)
{
    store_worker_assert_idle(&m->worker);
    m->content.size = 0;
    buf_put(&m->content, content->data, content->size);
    m->is_writing = true;
    store_worker_submit(&m->worker, &m->content);
}

bool store_cache_file_wait(struct store_cache_file *m)
{
    struct pollfd done = {.fd = m->worker.event_fd, .events = POLLIN};

    if (m->is_writing && !m->has_wait_timed_out) {
        m->has_wait_timed_out = poll(&done, 1, STORE_CACHE_FILE_WAIT_MS) == 0;
    }
    return store_cache_file_is_idle(m);
}

void store_cache_file_close(struct store_cache_file *m)
{
    if (!store_cache_file_wait(m)) {
        record_write_result(m, -ETIMEDOUT); /* the thread keeps the memory until the process ends */
        return;
    }
    store_worker_done(&m->worker);
    cache_file_free(m);
}
