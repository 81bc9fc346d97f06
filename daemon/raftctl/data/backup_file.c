#include "raftctl/data/backup_file.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/crc.h"
#include "base/fd.h"
#include "base/mem.h"
#include "core/state/audit.h"

static const char magic[] = {'r', 'a', 'f', 't', 'd', ' ', 'b', 'a', 'c', 'k', 'u', 'p'};

enum {
    FORMAT_MIN = 1,
    FORMAT_MAX = STATE_LEVEL_MAX,
    MAGIC_SIZE = sizeof magic + 4,
    FRAME_SIZE = 8,
    PIECE_MAX = 8 * 1024 * 1024, /* larger than any piece */
    WRITEBACK_BYTES = 4 * 1024 * 1024,
};

static uint32_t piece_checksum(uint32_t size, const void *piece)
{
    uint32_t bytes = htole32(size);

    return crc32c(crc32c(0, &bytes, sizeof bytes), piece, size);
}

/* ---- Reading ---- */

struct backup_reader {
    const char *display_name;
    int fd;
    uint64_t offset;        /* bytes read */
    uint64_t piece_offset;  /* where the current piece begins */
    uint64_t payload_bytes; /* bytes of all earlier pieces, as the tail counts them */
    struct buf buf;
    enum stream_piece_kind last_piece_kind; /* of the last piece; 0: none yet */
    struct backup_info *backup;
    struct digest_audit *row_digest; /* of the rows so far */
    struct ctl_error *error;
};

static int fail_damaged(struct backup_reader *r, const char *why)
{
    return ctl_fail(r->error, -RD_EINVALID,
                    "%s is damaged at byte %" PRIu64 ": %s. Use another backup", r->display_name,
                    r->piece_offset, why);
}

/* Reads `size` bytes, or fewer at the end of the file. Returns their number, or a negative code. */
static ssize_t read_up_to(struct backup_reader *r, void *out, size_t size)
{
    size_t done = 0;

    while (done < size) {
        ssize_t n = TEMP_FAILURE_RETRY(read(r->fd, (uint8_t *)out + done, size - done));
        if (n < 0) {
            return ctl_fail(r->error, -RD_EINVALID, "cannot read %s at byte %" PRIu64 ": %s",
                            r->display_name, r->offset, err_text(-errno));
        }
        if (n == 0) {
            break;
        }
        done += (size_t)n;
        r->offset += (uint64_t)n;
    }
    return (ssize_t)done;
}

static int read_exactly(struct backup_reader *r, void *out, size_t size)
{
    ssize_t n = read_up_to(r, out, size);

    if (n >= 0 && (size_t)n < size) {
        return ctl_fail(r->error, -RD_EINVALID,
                        "%s ends too early, at byte %" PRIu64
                        ": it was not copied completely. Use another "
                        "backup",
                        r->display_name, r->offset);
    }
    return n < 0 ? (int)n : 0;
}

/* Returns true if the file begins with the magic number of gzip, zstd, xz or bzip2. */
static bool is_compressed(const uint8_t *head)
{
    static const char *const signatures[] = {"\037\213", "\050\265\057\375", "\3757zXZ", "BZh"};

    for (size_t i = 0; i < sizeof signatures / sizeof signatures[0]; i++) {
        if (memcmp(head, signatures[i], strlen(signatures[i])) == 0) {
            return true;
        }
    }
    return false;
}

static int read_magic(struct backup_reader *r, uint32_t *format)
{
    uint8_t head[MAGIC_SIZE] = {0};
    ssize_t n = read_up_to(r, head, sizeof head);

    if (n < 0) {
        return (int)n;
    }
    if ((size_t)n < sizeof head || memcmp(head, magic, sizeof magic) != 0) {
        return ctl_fail(r->error, -RD_EINVALID, "%s is not a backup of raftd%s", r->display_name,
                        n == 0 ? ": it is empty"
                        : is_compressed(head)
                            ? ": it is compressed. Unpack it, as in zcat FILE | raftctl check -"
                            : "");
    }
    struct cursor c = cursor_over(head + sizeof magic, 4);
    *format = cursor_u32(&c);
    if (*format < FORMAT_MIN || *format > FORMAT_MAX) {
        return ctl_fail(
            r->error, -RD_EINVALID,
            "%s has the format %" PRIu32
            ", and this raftctl reads formats up to %d: use the version of raftctl that "
            "made it, or a newer one",
            r->display_name, *format, FORMAT_MAX);
    }
    return 0;
}

/* Reads the next piece into the buffer and verifies its checksum. Returns 1, 0 at the end of the
 * file, or a negative code. */
static int read_piece(struct backup_reader *r)
{
    uint8_t frame[FRAME_SIZE];

    r->piece_offset = r->offset;
    ssize_t n = read_up_to(r, frame, sizeof frame);
    if (n <= 0) {
        return (int)n;
    }
    struct cursor c = cursor_over(frame, sizeof frame);
    uint32_t size = cursor_u32(&c);
    uint32_t sum = cursor_u32(&c);
    if ((size_t)n < sizeof frame) {
        return read_exactly(r, frame, 1); /* fails: the file is too short */
    }
    if (size == 0 || size > PIECE_MAX) {
        return fail_damaged(r, "the piece there has an impossible size");
    }
    r->buf.size = 0;
    buf_reserve(&r->buf, size);
    int code = read_exactly(r, r->buf.data, size);
    if (code) {
        return code;
    }
    r->buf.size = size;
    return piece_checksum(size, r->buf.data) == sum
               ? 1
               : fail_damaged(r, "the checksum of the piece there differs");
}

static int count_and_load_row(void *reader, const void *key, size_t key_size, const void *value,
                              size_t value_size)
{
    const struct backup_reader *r = reader;

    audit_count_row(r->row_digest, key, key_size, value, value_size, false);
    return r->backup->state ? state_load_row(r->backup->state, key, key_size, value, value_size)
                            : 0;
}

static int parse_piece(struct backup_reader *r)
{
    struct backup_info *b = r->backup;
    enum stream_piece_kind kind = r->buf.data[0];
    const uint8_t *data = r->buf.data + 1;
    size_t size = r->buf.size - 1;
    bool in_order = kind == STREAM_ROWS || kind == STREAM_TAIL
                        ? r->last_piece_kind == STREAM_HEAD || r->last_piece_kind == STREAM_ROWS
                        : (unsigned)kind == (unsigned)r->last_piece_kind + 1;
    int code = -RD_ECORRUPT;

    if (!in_order) {
        return fail_damaged(r, "the piece there is out of order");
    }
    switch (kind) {
    case STREAM_ORIGIN:
        code = stream_parse_backup_origin(data, size, &b->origin);
        break;
    case STREAM_HEAD:
        code = stream_parse_head(data, size, &b->head);
        b->membership = code ? NULL : blob_copy(b->head.membership, b->head.membership_size);
        b->head.membership = NULL;
        break;
    case STREAM_ROWS:
        code = stream_each_row(data, size, count_and_load_row, r);
        break;
    case STREAM_TAIL:
        code = stream_check_tail(data, size, r->payload_bytes);
        break;
    }
    r->payload_bytes += kind == STREAM_ORIGIN ? 0 : size;
    r->last_piece_kind = kind;
    return code ? fail_damaged(r, "the piece there is invalid") : 0;
}

static int verify_end_of_backup(struct backup_reader *r)
{
    struct backup_info *b = r->backup;
    const struct stream_head *h = &b->head;

    b->file_size = r->offset;
    if (r->last_piece_kind != STREAM_TAIL) {
        return read_exactly(r, r->buf.data, 1); /* fails: the file is too short */
    }
    if (!audit_matches_digest(r->row_digest, h->revision, h->digest) ||
        (b->state && state_finish_load(b->state, h->index, h->term, h->revision, h->digest))) {
        return ctl_fail(r->error, -RD_EINVALID,
                        "%s is damaged: its rows do not have the digest %016" PRIx64
                        ". Use another backup",
                        r->display_name, h->digest);
    }
    b->key_count = audit_key_count(r->row_digest);
    b->state_level = audit_state_level(r->row_digest);
    return 0;
}

static int read_backup(int fd, const char *name, bool keeps_rows, struct backup_info *out,
                       struct ctl_error *e)
{
    struct backup_reader r = {
        .display_name = name, .fd = fd, .backup = out, .row_digest = audit_new(), .error = e};

    *out = (struct backup_info){.state = keeps_rows ? state_new() : NULL};
    buf_reserve(&r.buf, 1);
    uint32_t format = 0;
    int code = read_magic(&r, &format);
    while (code == 0 && (code = read_piece(&r)) > 0) {
        code = parse_piece(&r);
    }
    code = code ? code : verify_end_of_backup(&r);
    if (code == 0 && format > 2 &&
        format != out->state_level) { /* the format field has no checksum */
        code = ctl_fail(e, -RD_EINVALID, "%s is damaged: its format does not fit its data", name);
    }
    buf_done(&r.buf);
    audit_free(r.row_digest);
    if (code) {
        backup_done(out);
    }
    return code;
}

static int read_backup_at_path(const char *path, const char *name, bool keeps_rows,
                               struct backup_info *out, struct ctl_error *e)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return ctl_fail(e, errno == EACCES ? -RD_EPERMISSION : -RD_EINVALID, "cannot open %s: %s",
                        name, err_text(-errno));
    }
    int code = read_backup(fd, name, keeps_rows, out, e);
    (void)close(fd);
    return code;
}

int backup_check(const char *path, const char *name, struct backup_info *out, struct ctl_error *e)
{
    return read_backup_at_path(path, name, false, out, e);
}

const char *backup_display_name(const char *file)
{
    return strcmp(file, "-") == 0 ? "standard input" : file;
}

static int read_file_or_stdin(const char *file, bool keeps_rows, struct backup_info *out,
                              struct ctl_error *e)
{
    if (!file[0]) {
        return ctl_fail(e, -RD_EUSAGE, "the name of the FILE is empty");
    }
    if (strcmp(file, "-") != 0) {
        return read_backup_at_path(file, file, keeps_rows, out, e);
    }
    if (isatty(STDIN_FILENO)) {
        return ctl_fail(e, -RD_EUSAGE,
                        "standard input is a terminal: give a FILE, or a backup through a pipe");
    }
    return read_backup(STDIN_FILENO, backup_display_name(file), keeps_rows, out, e);
}

int backup_check_file(const char *file, struct backup_info *out, struct ctl_error *e)
{
    return read_file_or_stdin(file, false, out, e);
}

int backup_load_file(const char *file, struct backup_info *out, struct ctl_error *e)
{
    return read_file_or_stdin(file, true, out, e);
}

void backup_done(struct backup_info *b)
{
    state_free(b->state);
    blob_unref(b->membership);
    *b = (struct backup_info){0};
}

void backup_describe(const struct backup_info *b, struct buf *out)
{
    buf_printf(out,
               "%" PRIu64 " bytes, %" PRIu64 " key%s, as of entry %" PRIu64 ", revision %" PRIu64
               ", of cluster %s",
               b->file_size, b->key_count, b->key_count == 1 ? "" : "s", b->head.index,
               b->head.revision, UUID_TEXT(&b->origin.cluster));
}

json_t *backup_json(const struct backup_info *b)
{
    return json_pack("{s:I, s:I, s:I, s:I, s:s}", "index", (json_int_t)b->head.index, "revision",
                     (json_int_t)b->head.revision, "bytes", (json_int_t)b->file_size, "node_id",
                     (json_int_t)b->origin.node, "cluster_id", UUID_TEXT(&b->origin.cluster));
}

/* ---- Writing ---- */

/* The file that the signal handler removes. */
static const char *volatile unfinished;

static void delete_temporary_on_signal(int number)
{
    const char *path = unfinished;

    if (path) {
        (void)unlink(path);
    }
    (void)raise(number);
}

static int fail_to_write(const struct backup_writer *w, int error, struct ctl_error *e)
{
    int code = error == EACCES || error == EPERM    ? -RD_EPERMISSION
               : error == ENOSPC || error == EDQUOT ? -RD_ENO_SPACE
                                                    : -RD_EINVALID;

    return ctl_fail(e, code, "cannot write %s: %s. There is no new backup", w->path,
                    err_text(-error));
}

static int write_all(struct backup_writer *w, const void *data, size_t size, struct ctl_error *e)
{
    int code = fd_write_all(w->fd, data, size);

    if (code) {
        return fail_to_write(w, -code, e);
    }
    w->bytes_written += size;
    return 0;
}

/* Fails if `path` exists and is not a regular file, because a device, a link or a directory must
 * not be replaced. */
static int check_target_is_regular(const char *path, struct ctl_error *e)
{
    struct stat st;

    if (lstat(path, &st) == 0 && !S_ISREG(st.st_mode)) {
        return ctl_fail(e, -RD_EINVALID,
                        "%s exists and is not a regular file: give another FILE, %s", path,
                        S_ISDIR(st.st_mode) ? "or --keep N for dated files in a directory"
                                            : "or - for standard output");
    }
    return 0;
}

/* Creates the temporary file, and installs handlers that remove it before a signal ends the
 * process. Ignored signals stay ignored. The signals are blocked until their handler knows the
 * file's name. */
static int create_temporary_file(struct backup_writer *w, struct ctl_error *e)
{
    static const int termination_signals[] = {SIGINT, SIGTERM, SIGHUP};
    const struct sigaction removes = {.sa_handler = delete_temporary_on_signal,
                                      .sa_flags = (int)(SA_RESETHAND | SA_NODEFER)};
    struct buf name = BUF_INIT;
    struct sigaction now;
    sigset_t ours, before;

    (void)sigemptyset(&ours);
    for (size_t i = 0; i < sizeof termination_signals / sizeof termination_signals[0]; i++) {
        (void)sigaddset(&ours, termination_signals[i]);
        if (sigaction(termination_signals[i], NULL, &now) == 0 && now.sa_handler == SIG_DFL) {
            (void)sigaction(termination_signals[i], &removes, NULL);
        }
    }
    buf_printf(&name, "%s.XXXXXX.tmp", w->path);
    (void)buf_str(&name);
    (void)pthread_sigmask(SIG_BLOCK, &ours, &before);
    w->fd = mkostemps((char *)name.data, 4, O_CLOEXEC); /* 0600 */
    const int error = errno;
    unfinished = w->temporary_path = w->fd < 0 ? NULL : mem_strdup(buf_str(&name));
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    buf_done(&name);
    return w->fd < 0 ? fail_to_write(w, error, e) : 0;
}

int backup_create(struct backup_writer *w, const char *path, struct ctl_error *e)
{
    const uint32_t format = htole32(FORMAT_MIN);
    int code;

    *w = (struct backup_writer){.path = path ? path : "to memory", .fd = -1};
    if (path) {
        code = check_target_is_regular(path, e) ? e->code : create_temporary_file(w, e);
    } else {
        w->fd = memfd_create("backup", MFD_CLOEXEC);
        code = w->fd < 0 ? fail_to_write(w, errno, e) : 0;
    }
    code = code ? code : write_all(w, magic, sizeof magic, e);
    code = code ? code : write_all(w, &format, sizeof format, e);
    if (code) {
        backup_close(w);
    }
    return code;
}

int backup_append_piece(struct backup_writer *w, const void *piece, size_t size,
                        struct ctl_error *e)
{
    uint32_t frame[2] = {htole32((uint32_t)size), htole32(piece_checksum((uint32_t)size, piece))};

    static_assert(sizeof frame == FRAME_SIZE, "a size and a sum");
    const uint64_t before = w->bytes_written;
    int code = write_all(w, frame, sizeof frame, e);

    code = code ? code : write_all(w, piece, size, e);
    if (w->bytes_written / WRITEBACK_BYTES != before / WRITEBACK_BYTES) {
        /* The disk works while the rest arrives. The final fsync() reports its errors. */
        (void)sync_file_range(w->fd, 0, 0, SYNC_FILE_RANGE_WRITE);
    }
    return code;
}

static int sync_directory(const struct backup_writer *w, struct ctl_error *e)
{
    const char *slash = strrchr(w->path, '/');
    struct buf directory = BUF_INIT;

    buf_printf(&directory, "%.*s.", slash ? (int)(slash - w->path) + 1 : 0, w->path);
    int code = fd_sync_dir(AT_FDCWD, buf_str(&directory));
    buf_done(&directory);
    return code
               ? ctl_fail(e, -RD_EINVALID,
                          "%s is written and whole, but its directory cannot be synced: %s. It may "
                          "be gone after a power cut",
                          w->path, err_text(code))
               : 0;
}

/* Writes the state's level into the file's format field, which is possible only after all rows are
 * read. Returns false with errno on failure. */
static bool write_format_field(const struct backup_writer *w, unsigned level)
{
    uint32_t format = htole32(level);

    return pwrite(w->fd, &format, sizeof format, sizeof magic) == sizeof format;
}

int backup_verify(struct backup_writer *w, struct backup_info *out, struct ctl_error *e)
{
    if (lseek(w->fd, 0, SEEK_SET) != 0) {
        return fail_to_write(w, errno, e);
    }
    int code = read_backup(w->fd, "what raftd sent", false, out, e);
    /* The file is synced also after a failed check, which a disk error would explain. */
    if ((code == 0 && !write_format_field(w, out->state_level)) || fsync(w->fd) != 0) {
        code = fail_to_write(w, errno, e);
        backup_done(out);
    }
    return code;
}

int backup_commit(struct backup_writer *w, const char *path, struct ctl_error *e)
{
    w->path = path;
    if (rename(w->temporary_path, path) != 0) {
        return fail_to_write(w, errno, e);
    }
    unfinished = NULL;
    mem_free(w->temporary_path);
    w->temporary_path = NULL;
    return sync_directory(w, e);
}

int backup_write_stdout(struct backup_writer *w, struct ctl_error *e)
{
    struct backup_writer out = {.path = "to standard output", .fd = STDOUT_FILENO};
    void *data = mmap(NULL, w->bytes_written, PROT_READ, MAP_SHARED, w->fd, 0);

    if (data == MAP_FAILED) {
        return fail_to_write(&out, errno, e);
    }
    (void)signal(SIGPIPE, SIG_IGN); /* a backup must not fail without a message */
    int code = write_all(&out, data, w->bytes_written, e);
    (void)munmap(data, w->bytes_written);
    /* EINVAL: standard output is not a file */
    if (code == 0 && fsync(out.fd) != 0 && errno != EINVAL) {
        code = fail_to_write(&out, errno, e);
    }
    return code;
}

void backup_close(struct backup_writer *w)
{
    if (w->temporary_path) {
        (void)unlink(w->temporary_path);
        unfinished = NULL;
        mem_free(w->temporary_path);
        w->temporary_path = NULL;
    }
    fd_close(w->fd);
    w->fd = -1;
}
