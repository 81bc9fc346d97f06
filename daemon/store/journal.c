#include "store/journal.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/fd.h"
#include "base/log.h"
#include "base/minmax.h"
#include "store/blocks.h"
#include "store/fault.h"
#include "store/long_work.h"
#include "store/reserve.h"

enum { PIECE = 1 << 20, BUFFER_KEPT = 256 << 10 };
static const size_t FILE_MAX = (size_t)STORE_RING_PAGES_MAX * STORE_RING_PAGE;

static size_t pages_to_bytes(uint32_t pages)
{
    return (size_t)pages * STORE_RING_PAGE;
}

static const char *journal_path(const struct store_journal *j)
{
    return (const char *)j->path.data;
}

/* Returns zeroed memory for the largest journal file, or NULL. It is mapped, because the heap might
 * never return it to the system. */
static uint8_t *map_journal_buffer(void)
{
    void *memory =
        mmap(NULL, FILE_MAX + PIECE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    return memory == MAP_FAILED ? NULL : memory;
}

static void unmap_journal_buffer(uint8_t *memory)
{
    if (memory) {
        (void)munmap(memory, FILE_MAX + PIECE);
    }
}

bool store_journal_exists(const struct store_dir *dir)
{
    struct stat st;

    return fstatat(dir->fd, STORE_JOURNAL_NAME, &st, 0) == 0;
}

void store_journal_init(struct store_journal *j, const struct store_dir *dir,
                        const struct uuid *store)
{
    *j = (struct store_journal){.fd = -1, .store_id = *store};
    buf_printf(&j->path, "%s/" STORE_JOURNAL_NAME, dir->path);
    (void)buf_str(&j->path);
}

static void close_file(struct store_journal *j)
{
    fd_close(j->fd);
    j->fd = -1;
}

void store_journal_done(struct store_journal *j)
{
    close_file(j);
    buf_done(&j->path);
    buf_done(&j->write_buffer);
}

/* ---- Reading. Below, `rc` is 0, an errno, or the progress callback's negative code ---- */

/* Reads the journal file into `to`. A missing file counts as empty. Returns 0, an errno, or the
 * progress callback's negative code. */
static int read_file(struct store_journal *j, const struct store_dir *dir, uint8_t *to,
                     size_t *size)
{
    struct stat st;
    int rc = 0;

    j->fd = openat(dir->fd, STORE_JOURNAL_NAME, O_RDONLY | O_CLOEXEC);
    if (j->fd < 0 || fstat(j->fd, &st) != 0) {
        return errno == ENOENT ? 0 : errno;
    }
    (void)posix_fadvise(j->fd, 0, 0, POSIX_FADV_SEQUENTIAL);
    while (rc == 0 && *size < (size_t)st.st_size && *size <= FILE_MAX) {
        ssize_t got = pread(j->fd, to + *size, PIECE, (off_t)*size);

        if (got <= 0) {
            return got ? errno : EIO;
        }
        *size += (size_t)got;
        rc = store_long_work_report("reading the journal", "bytes", *size, (uint64_t)st.st_size);
    }
    return rc;
}

static int verify_journal(const struct store_journal *j, const uint8_t *bytes, size_t size,
                          bool is_needed, struct store_replay *r)
{
    bool has_size = size == pages_to_bytes(r->position.journal_pages);
    const struct store_ring ring = {
        j->store_id, bytes, is_needed && !has_size ? 0 : (uint32_t)(size / STORE_RING_PAGE)};
    const char *why =
        is_needed ? store_ring_replay(&ring, r) : store_ring_check_no_replay(&ring, r);

    r->is_intact = r->is_intact && has_size;
    if (why) {
        log_error("store", "the journal is damaged, or does not match the log",
                  LOG_STR("path", journal_path(j)), LOG_U64("offset", r->bad_block_offset),
                  LOG_STR("reason", why),
                  LOG_STR("do", "if single files were replaced, put back the whole directory as it "
                                "was; otherwise " STORE_FAULT_DAMAGED));
    }
    return why ? -RD_ECORRUPT : 0;
}

int store_journal_read(const struct store_dir *dir, const struct store_identity *identity,
                       struct store_replay *r)
{
    struct store_journal j;
    uint8_t *bytes = map_journal_buffer();
    size_t size = 0;

    store_journal_init(&j, dir, &identity->store_id);
    int rc = bytes ? read_file(&j, dir, bytes, &size) : ENOMEM;
    int code = rc > 0 ? store_fault_report("the journal cannot be read", journal_path(&j), rc) : rc;
    if (code == 0) {
        code = verify_journal(&j, bytes, size, identity->format == STORE_FORMAT_JOURNAL, r);
    }
    unmap_journal_buffer(bytes);
    store_journal_done(&j);
    return code;
}

/* ---- Writing ---- */

/* Writes all `size` bytes at `offset`. Returns 0 or an errno. */
static int write_at(int fd, const uint8_t *bytes, size_t size, size_t offset)
{
    for (size_t done = 0; done < size;) {
        ssize_t written = pwrite(fd, bytes + done, size - done, (off_t)(offset + done));

        if (written <= 0) {
            return written ? errno : EIO;
        }
        done += (size_t)written;
    }
    return 0;
}

/* Fills the file with `size` zero bytes, because a sync takes longer on blocks that are only
 * allocated, or in a file that grows. Returns 0, an errno, or the progress callback's negative
 * code. */
static int fill_with_zeros(int fd, size_t size)
{
    uint8_t *zeros = map_journal_buffer();
    int rc = zeros && ftruncate(fd, (off_t)size) == 0 ? 0 : errno;

    for (size_t at = 0; rc == 0 && at < size; at += PIECE) {
        rc = write_at(fd, zeros, min_u64(size - at, PIECE), at);
        rc = rc ? rc : store_long_work_report("making the journal", "bytes", at, size);
    }
    unmap_journal_buffer(zeros);
    return rc;
}

/* Returns true if a write to the file could run out of space, because the file has a hole (left by
 * a crash or a copy) or shares blocks with a copy. */
static bool has_holes_or_shared_blocks(int fd)
{
    struct stat st;

    return fstat(fd, &st) != 0 || st.st_blocks * 512 < st.st_size || store_blocks_are_shared(fd);
}

/* Opens the journal file, and refills it with zeros if it is damaged, has the wrong size or lacks
 * blocks. Returns 0, an errno, or the progress callback's negative code. */
static int prepare_file(struct store_journal *j, const struct store_dir *dir, bool is_intact,
                        bool has_space, struct store_journal_position *at)
{
    uint32_t pages = store_ring_size_in_pages(store_file_system_bytes(dir->path));
    int rc = 0;

    j->fd = openat(dir->fd, STORE_JOURNAL_NAME, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (j->fd < 0) {
        return errno;
    }
    if (!is_intact || pages != at->journal_pages || has_holes_or_shared_blocks(j->fd)) {
        at->journal_pages = pages;
        at->next_page = 0;
        rc = has_space ? fill_with_zeros(j->fd, pages_to_bytes(pages)) : ENOSPC;
    }
    return rc || fsync(j->fd) == 0 ? rc : errno;
}

int store_journal_open(struct store_journal *j, const struct store_dir *dir, bool is_intact,
                       bool has_space, struct store_journal_position *at)
{
    int rc = prepare_file(j, dir, is_intact, has_space, at);

    if (rc == 0) {
        /* Otherwise a write of one page into a large folio counts as 1 MiB of dirty memory. */
        (void)posix_fadvise(j->fd, 0, 0, POSIX_FADV_DONTNEED);
        return store_dir_sync_env(dir, "log");
    }
    close_file(j);
    if (rc != ENOSPC && rc != EDQUOT) {
        return rc < 0 ? rc : store_fault_report("the journal cannot be made", journal_path(j), rc);
    }
    (void)unlinkat(dir->fd, STORE_JOURNAL_NAME, 0);
    log_warning("store", "there is no space for the journal: writes are slower without it",
                LOG_STR("path", journal_path(j)), LOG_ERR(-rc),
                LOG_STR("do", "free space on this file system, then restart raftd"));
    return 0;
}

/* A failed write is never retried, because the next sync would report success for lost pages. */
void store_journal_write(struct store_journal *j, const struct store_journal_position *at,
                         const struct store_batch *batch)
{
    store_ring_encode(&j->store_id, at->next_batch, batch, &j->write_buffer);
    size_t to_end = pages_to_bytes(at->journal_pages - at->next_page);
    size_t first = min_u64(j->write_buffer.size, to_end);
    int rc = write_at(j->fd, j->write_buffer.data, first, pages_to_bytes(at->next_page));

    rc = rc ? rc : write_at(j->fd, j->write_buffer.data + first, j->write_buffer.size - first, 0);
    if (rc || fdatasync(j->fd) != 0) {
        store_fault_die("the log cannot be written, raftd ends", journal_path(j), rc ? rc : errno);
    }
    if (j->write_buffer.capacity > BUFFER_KEPT) {
        buf_done(&j->write_buffer);
    }
}
