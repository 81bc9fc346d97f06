#include "store/saved_history.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "base/fd.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "store/files.h"
#include "store/reserve.h"
#include "store/worker.h"

#define FILE_FLAGS (O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)

enum {
    /* A process cannot end during a sync, so each sync gets only one piece. */
    PIECE_BYTES = 2 << 20,
    WRITE_MS = 1000, /* no piece is begun after this time */
    WAIT_MS = 3000,
    FREE_SHARE = 4, /* the file takes at most a quarter of the free space */
};

struct history_paths {
    struct buf dir, file, temporary;
};

static struct history_paths make_history_paths(const char *data_dir)
{
    struct history_paths p = {0};

    buf_printf(&p.dir, "%s/" STORE_ENV_LOG, data_dir);
    buf_printf(&p.file, "%s/history", buf_str(&p.dir));
    buf_printf(&p.temporary, "%s.new", buf_str(&p.file));
    return p;
}

static void paths_done(struct history_paths *p)
{
    buf_done(&p->dir);
    buf_done(&p->file);
    buf_done(&p->temporary);
}

/* ---- Writing ---- */

struct saved_history {
    struct store_worker worker;
    struct history_paths paths;
    struct buf content;
    size_t bytes_written;
};

static int write_and_sync_pieces(struct saved_history *p, int fd)
{
    uint64_t room = store_free_bytes(buf_str(&p->paths.dir)) / FREE_SHARE;
    size_t size = min_u64(p->content.size, room);
    mono_ms until = mono_now_ms() + WRITE_MS;

    do {
        size_t left = size - p->bytes_written;
        ssize_t done = write(fd, p->content.data + p->bytes_written, min_u64(left, PIECE_BYTES));

        if (done <= 0 || fsync(fd) != 0) {
            return done == 0 ? -ENOSPC : -errno;
        }
        p->bytes_written += (size_t)done;
    } while (p->bytes_written < size && mono_now_ms() < until);
    return 0;
}

static int rename_into_place(struct history_paths *p)
{
    if (rename(buf_str(&p->temporary), buf_str(&p->file)) != 0) {
        return -errno;
    }
    return fd_sync_dir(AT_FDCWD, buf_str(&p->dir));
}

static int write_file(void *saved_history, const void *job)
{
    struct saved_history *p = saved_history;
    const char *temporary = buf_str(&p->paths.temporary);
    int fd = open(temporary, O_WRONLY | O_CREAT | O_EXCL | FILE_FLAGS, 0600);

    (void)job;
    if (fd < 0) {
        return -errno;
    }
    int code = write_and_sync_pieces(p, fd);
    (void)close(fd);
    code = code ? code : rename_into_place(&p->paths);
    if (code) {
        (void)unlink(temporary);
    }
    return code;
}

/* Writes the file on a new thread, and waits at most WAIT_MS for the result in `code`. Returns
 * false if the thread still runs; it then keeps `p` until the process ends. */
static bool write_in_thread(struct saved_history *p, int *code)
{
    struct store_worker *w = &p->worker;
    uint64_t took_us;

    *code = store_worker_init(w, "raftd-history", buf_str(&p->paths.dir), write_file, NULL, p);
    if (*code) {
        return true;
    }
    *code = store_worker_start(w);
    if (*code == 0) {
        struct pollfd done = {.fd = w->event_fd, .events = POLLIN};
        mono_ms until = mono_now_ms() + WAIT_MS;

        store_worker_submit(w, p);
        for (mono_ms now; !store_worker_take_result(w, code, &took_us);) {
            now = mono_now_ms();
            if (now >= until) {
                *code = -ETIMEDOUT;
                return false;
            }
            (void)poll(&done, 1, (int)(until - now));
        }
    }
    store_worker_done(w);
    return true;
}

void store_saved_history_write(const char *data_dir, struct buf *content)
{
    struct saved_history *p = mem_zalloc(sizeof *p);
    int code;

    p->paths = make_history_paths(data_dir);
    p->content = *content;
    *content = (struct buf)BUF_INIT;
    bool has_ended = write_in_thread(p, &code);
    if (code) {
        log_warning("store", "the history of keys cannot be saved; raftd stops without it",
                    LOG_STR("path", data_dir), LOG_ERR(code));
    } else if (p->bytes_written < p->content.size) {
        log_warning("store", "the disk is slow or nearly full: only the newest history is saved",
                    LOG_STR("path", data_dir), LOG_U64("saved_bytes", p->bytes_written),
                    LOG_U64("bytes", p->content.size));
    }
    if (has_ended) {
        paths_done(&p->paths);
        buf_done(&p->content);
        mem_free(p);
    }
}

/* ---- The next start ---- */

static void read_up_to(int fd, size_t left, struct buf *out)
{
    buf_reserve(out, left);
    for (ssize_t done; left > 0 && (done = read(fd, out->data + out->size, left)) > 0;) {
        out->size += (size_t)done;
        left -= (size_t)done;
    }
}

bool store_saved_history_read(const char *data_dir, size_t size_max, struct buf *out)
{
    struct history_paths p = make_history_paths(data_dir);
    int fd = open(buf_str(&p.file), O_RDONLY | FILE_FLAGS);
    struct stat st;

    if (fd >= 0 && fstat(fd, &st) == 0) {
        read_up_to(fd, min_u64((uint64_t)st.st_size, size_max), out);
    } else if (errno != ENOENT) {
        log_warning("store", "the saved history of keys cannot be read; raftd starts without it",
                    LOG_STR("path", buf_str(&p.file)), LOG_ERR(-errno));
    }
    fd_close(fd);
    paths_done(&p);
    return fd >= 0;
}

/* Deletes the saved history without a sync. If the file reappears after a power cut, it is either
 * still correct or does not match the state. */
void store_saved_history_remove(const char *data_dir)
{
    struct history_paths p = make_history_paths(data_dir);

    (void)unlink(buf_str(&p.file));
    (void)unlink(buf_str(&p.temporary));
    paths_done(&p);
}
