#include "client/output.h"
#include "base/fd.h"
#include "base/utf8.h"
#include "client/ctl.h"
#include "client/error.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { REPORT_WAIT_MS = 2000 };

static struct {
    bool never_blocks;
    uint64_t dropped_lines;    /* lines dropped since the last one that was written */
    bool is_last_line_partial; /* only a part of the last line was written */
} stderr_state;

void ctl_set_stderr_nonblocking(void)
{
    stderr_state.never_blocks = true;
}

/* Writes as much of `text` as the descriptor accepts before `until`, and returns the number of
 * bytes written. SIGPIPE is suppressed, so a pipe without a reader does not end raftctl. */
static size_t write_until_deadline(int fd, const struct buf *text, mono_ms until)
{
    const sigset_t broken_pipe = ctl_signal_set((const int[]){SIGPIPE, 0});
    sigset_t mask;
    size_t done = 0;

    (void)pthread_sigmask(SIG_BLOCK, &broken_pipe, &mask);
    while (done < text->size) {
        const ssize_t n = stdfd_write_nonblocking(fd, text->data + done, text->size - done);
        const bool is_full = n < 0 && errno == EAGAIN;
        const mono_ms now = mono_now_ms();

        if (n > 0) {
            done += (size_t)n;
        } else if (is_full && now < until) {
            (void)poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, (int)(until - now));
        } else {
            break;
        }
    }
    (void)sigtimedwait(&broken_pipe, NULL, &(struct timespec){0});
    (void)pthread_sigmask(SIG_SETMASK, &mask, NULL);
    return done;
}

/* Writes a line to stderr, or counts it as dropped if stderr stays full for `wait_ms`. If earlier
 * lines were dropped, a line with their number comes first. */
static void write_or_drop_line(const char *line, uint64_t wait_ms)
{
    struct buf text = BUF_INIT;

    if (stderr_state.dropped_lines) {
        buf_printf(&text,
                   "%sraftctl: lines are missing here, because stderr was full: %" PRIu64 "\n",
                   stderr_state.is_last_line_partial ? "\n" : "", stderr_state.dropped_lines);
    }
    buf_printf(&text, "%s\n", line);
    const size_t done = write_until_deadline(STDERR_FILENO, &text, ctl_deadline_in(wait_ms));
    stderr_state.dropped_lines = done == text.size ? 0 : stderr_state.dropped_lines + 1;
    stderr_state.is_last_line_partial =
        done ? text.data[done - 1] != '\n' : stderr_state.is_last_line_partial;
    buf_done(&text);
}

/* Writes a line to stderr, and frees it. `wait_ms` counts only after
 * ctl_set_stderr_nonblocking(). */
static void print_stderr_line(struct buf *line, uint64_t wait_ms)
{
    if (stderr_state.never_blocks) {
        write_or_drop_line(buf_str(line), wait_ms);
    } else {
        (void)fprintf(stderr, "%s\n", buf_str(line));
    }
    buf_done(line);
}

static int append_json_chunk(const char *piece, size_t size, void *out)
{
    buf_put(out, piece, size);
    return 0;
}

json_t *ctl_json_number(uint64_t number)
{
    return json_integer((json_int_t)number);
}

void ctl_put_json(const json_t *value, struct buf *out)
{
    (void)json_dump_callback(value, append_json_chunk, out, JSON_COMPACT | JSON_REAL_PRECISION(12));
}

void ctl_put_json_and_free(json_t *value, struct buf *out)
{
    ctl_put_json(value, out);
    json_decref(value);
}

void ctl_put_error_json(const struct ctl_error *e, struct buf *out)
{
    json_t *leader = e->leader_id ? json_integer(e->leader_id) : NULL;
    json_t *line = e->input_line ? ctl_json_number(e->input_line) : NULL;
    ctl_put_json_and_free(json_pack("{s:{s:s, s:s, s:o?, s:o*}}", "error", "code",
                                    ctl_error_code_name(e->code), "message", e->message, "leader",
                                    leader, "line", line),
                          out);
}

static void report_error_as_json(const struct ctl *ctl, const struct ctl_error *e)
{
    struct buf out = BUF_INIT;

    ctl_put_error_json(e, &out);
    if (stderr_state.never_blocks && !isatty(STDOUT_FILENO)) {
        buf_put_u8(&out, '\n');
        (void)write_until_deadline(STDOUT_FILENO, &out, ctl_deadline_in(REPORT_WAIT_MS));
        buf_done(&out);
    } else {
        (void)ctl_print_result(ctl, &out, &(struct ctl_error){0});
    }
}

int ctl_report_error(const struct ctl *ctl, const char *command, const struct ctl_error *e)
{
    /* A bad command line, and a raftd that does not answer, need no code. */
    const bool has_code = e->code != -RD_EUSAGE && e->code != -RD_EDAEMON && !e->hides_code;
    struct buf out = BUF_INIT;

    if (ctl->prints_json) {
        report_error_as_json(ctl, e);
    } else {
        buf_printf(&out, "raftctl: %s%s%s%s%s", command ? command : "", command ? ": " : "",
                   has_code ? ctl_error_code_name(e->code) : "", has_code ? ": " : "", e->message);
        if (e->leader_id && e->code == -RD_ENOT_LEADER) {
            buf_printf(&out, " (the leader is node %u)", e->leader_id);
        }
        print_stderr_line(&out, REPORT_WAIT_MS);
    }
    return e->exit_status ? e->exit_status : err_raftctl_exit_status(e->code);
}

__attribute__((format(printf, 2, 0))) static void
vprint_stderr_line(struct buf *text, const char *format, va_list args)
{
    buf_vprintf(text, format, args);
    size_t size = strlen(buf_str(text));
    utf8_make_printable(text->data, size);
    print_stderr_line(text, 0);
}

void ctl_note(const struct ctl *ctl, const char *format, ...)
{
    struct buf text = BUF_INIT;
    va_list args;

    if (ctl->quiet) {
        return;
    }
    va_start(args, format);
    vprint_stderr_line(&text, format, args);
    va_end(args);
}

void ctl_print_stderr(struct buf *words)
{
    if (words->size) { /* an empty buffer may have no data */
        (void)fwrite(words->data, 1, words->size, stderr);
    }
    buf_done(words);
}

void ctl_warn(const char *command, const char *format, ...)
{
    struct buf text = BUF_INIT;
    va_list args;

    buf_printf(&text, "raftctl: %s: ", command);
    va_start(args, format);
    vprint_stderr_line(&text, format, args);
    va_end(args);
}

/* On a terminal, control characters are made visible, because JSON escapes only those of ASCII. */
int ctl_write_stdout(const struct buf *out, struct ctl_error *e)
{
    struct buf safe = BUF_INIT;

    if (isatty(STDOUT_FILENO)) {
        buf_put_escaping_controls(&safe, out->data, out->size);
        out = &safe;
    }
    int code = fd_write_all(STDOUT_FILENO, out->data, out->size);
    buf_done(&safe);
    return code
               ? ctl_fail(e, code, "cannot write the result to standard output: %s", err_text(code))
               : 0;
}

int ctl_write_line(struct buf *out, struct ctl_error *e)
{
    buf_put_u8(out, '\n');
    return ctl_write_stdout(out, e);
}

int ctl_print_result(const struct ctl *ctl, struct buf *out, struct ctl_error *e)
{
    if (!ctl->stdout_carries_backup) {
        return ctl_print_line_and_free(out, e);
    }
    (void)fprintf(stderr, "%s\n", buf_str(out));
    buf_done(out);
    return 0;
}

int ctl_print_and_free(struct buf *out, struct ctl_error *e)
{
    int code = ctl_write_stdout(out, e);

    buf_done(out);
    return code;
}

int ctl_print_line_and_free(struct buf *out, struct ctl_error *e)
{
    buf_put_u8(out, '\n');
    return ctl_print_and_free(out, e);
}

int ctl_print_json(json_t *value, struct ctl_error *e)
{
    struct buf out = BUF_INIT;

    ctl_put_json_and_free(value, &out);
    return ctl_print_line_and_free(&out, e);
}

int ctl_printf(struct ctl_error *e, const char *format, ...)
{
    struct buf out = BUF_INIT;
    va_list args;

    va_start(args, format);
    buf_vprintf(&out, format, args);
    va_end(args);
    return ctl_print_and_free(&out, e);
}

int ctl_read_stdin(struct buf *in, size_t size)
{
    enum { READ_SIZE = 64 * 1024 };

    while (in->size < size) {
        buf_reserve(in, READ_SIZE);
        ssize_t n = read(STDIN_FILENO, in->data + in->size, READ_SIZE);
        if (n == 0 || (n < 0 && errno != EINTR)) {
            return n ? -errno : 0;
        }
        in->size += n > 0 ? (size_t)n : 0;
    }
    return 1;
}

void ctl_make_stdout_private(const char *command)
{
    struct stat st;

    if (fstat(STDOUT_FILENO, &st) == 0 && S_ISREG(st.st_mode) && st.st_mode & S_IRWXO &&
        fchmod(STDOUT_FILENO, st.st_mode & S_IRWXU) != 0) {
        ctl_warn(command,
                 "all users can access the output file, and its mode %04o cannot be changed: %s. "
                 "Run umask 077 before you create the file",
                 (unsigned)(st.st_mode & ACCESSPERMS), err_text(-errno));
    }
}
