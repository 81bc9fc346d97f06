#include "raftctl/data/child.h"

#include <errno.h>
#include <grp.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/last_words.h"
#include "base/log.h"
#include "client/error.h"
#include "store/offline.h"

enum { REASON_SIZE = 4096 };

struct child_result {      /* memory that the child writes and the parent reads */
    bool has_job_returned; /* the job has returned */
    int code;
    char reason[REASON_SIZE]; /* the first error that the child has logged */
    uint8_t answer[];
};

/* ---- The child ---- */

static char *logged_reason; /* for capture_first_logged_error(), which gets no argument */

static void put_log_field(const struct log_field *f, struct buf *out)
{
    if (f->kind == LOG_KIND_STR) {
        buf_printf(out, "%s %s", f->key, f->text);
    } else if (f->kind == LOG_KIND_I64) {
        buf_printf(out, "%s %" PRId64, f->key, (int64_t)f->number);
    } else {
        buf_printf(out, "%s %" PRIu64, f->key, f->number);
    }
}

/* Log handler that stores the first error as "message (key value, key value): advice". It skips the
 * fields `error` and `free_bytes`, because `cause` already explains them. */
static void capture_first_logged_error(const char *message, va_list args)
{
    struct buf details = BUF_INIT;
    const char *advice = "";

    for (struct log_field f = va_arg(args, struct log_field); f.kind != LOG_KIND_END;
         f = va_arg(args, struct log_field)) {
        if ((f.kind == LOG_KIND_STR && !(f.text && f.text[0])) || strcmp(f.key, "error") == 0 ||
            strcmp(f.key, "free_bytes") == 0) {
            continue;
        }
        if (strcmp(f.key, "do") == 0) {
            advice = f.text;
        } else {
            buf_put_str(&details, details.size ? ", " : " (");
            put_log_field(&f, &details);
        }
    }
    if (!logged_reason[0]) {
        (void)snprintf(logged_reason, REASON_SIZE, "%s%s%s%s%s", message, buf_str(&details),
                       details.size ? ")" : "", advice[0] ? ": " : "", advice);
    }
    buf_done(&details);
}

static void switch_to_data_dir_owner(const char *data_dir)
{
    struct stat st;

    if (geteuid() != 0 || stat(data_dir, &st) != 0 || st.st_uid == 0) {
        return;
    }
    if (setgroups(0, NULL) != 0 || setegid(st.st_gid) != 0 || seteuid(st.st_uid) != 0) {
        _exit(1);
    }
}

[[noreturn]] static void run_job_and_exit(const char *data_dir, child_job *job, const void *arg,
                                          struct child_result *shared, int stderr_fd)
{
    if (dup2(stderr_fd, STDERR_FILENO) < 0) {
        _exit(1);
    }
    switch_to_data_dir_owner(data_dir);
    log_set_level(LOG_ERROR); /* a warning is not the reason of a failure */
    logged_reason = shared->reason;
    log_divert_to_callback(capture_first_logged_error);
    last_words_set_program("");
    store_offline_set_cli_mode();
    shared->code = job(arg, shared->answer);
    shared->has_job_returned = true;
    _exit(0);
}

/* ---- The parent ---- */

/* Appends the first error that the child has logged, or else how it has ended. A child that exits
 * from a signal handler cannot log, and writes its last words to stderr. */
static void read_failure_reason(int stderr_fd, const struct child_result *shared, int status,
                                struct buf *out)
{
    char words[REASON_SIZE] = "";

    if (shared->reason[0] || shared->has_job_returned) {
        buf_printf(out, "%.*s", REASON_SIZE, shared->reason);
    } else if (WIFSIGNALED(status)) {
        buf_printf(out, "the files are damaged: signal %d ended the process that read them",
                   WTERMSIG(status));
    } else if (pread(stderr_fd, words, sizeof words - 1, 0) > 0) {
        buf_put(out, words, strcspn(words, "\n"));
    } else {
        buf_printf(out, "the process that read the files ended with status %d",
                   WEXITSTATUS(status));
    }
}

int child_run(const char *data_dir, child_job *job, const void *arg, void *answer,
              size_t answer_size, struct buf *reason)
{
    size_t size = sizeof(struct child_result) + answer_size;
    int stderr_fd = memfd_create("raftctl-child", MFD_CLOEXEC);
    struct child_result *shared =
        mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

    if (stderr_fd < 0 || shared == MAP_FAILED) {
        return -errno;
    }
    pid_t pid = fork();
    if (pid < 0) {
        return -errno;
    }
    if (pid == 0) {
        run_job_and_exit(data_dir, job, arg, shared, stderr_fd);
    }
    int status = 0;
    (void)TEMP_FAILURE_RETRY(waitpid(pid, &status, 0));
    bool is_full = WIFEXITED(status) && WEXITSTATUS(status) == RD_EXIT_DISK_FULL;
    int code = shared->has_job_returned ? shared->code : is_full ? -RD_EDISK_FULL : -RD_ECORRUPT;
    read_failure_reason(stderr_fd, shared, status, reason);
    if (answer_size) {
        memcpy(answer, shared->answer, answer_size);
    }
    (void)munmap(shared, size);
    (void)close(stderr_fd);
    return code;
}

int child_set_error(struct ctl_error *e, int code, struct buf *reason)
{
    static const struct {
        int code, reported_code;
    } shown[] = {{-RD_ECONFIG, -RD_EINVALID},     {-RD_ECORRUPT, -RD_EINVALID},
                 {-RD_EFORMAT, -RD_EINVALID},     {-RD_EDISK, -RD_EINVALID},
                 {-RD_EDISK_FULL, -RD_ENO_SPACE}, {-RD_EMAP_FULL, -RD_ENO_SPACE}};

    for (size_t i = 0; i < sizeof shown / sizeof shown[0]; i++) {
        code = code == shown[i].code ? shown[i].reported_code : code;
    }
    return ctl_fail(e, code, "%s", reason->size ? buf_str(reason) : err_text(code));
}
