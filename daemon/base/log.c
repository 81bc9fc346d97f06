#include "base/log.h"

#include <limits.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/fd.h"
#include "base/jw.h"
#include "base/last_words.h"
#include "base/log_file.h"
#include "base/mono.h"
#include "base/utf8.h"

/* A pipe that is ready for writing takes this many bytes at once (pipe(7)). The reserve is for
 * the parts of a line that are not fields. */
enum { LINE_MAX_SIZE = PIPE_BUF, LINE_RESERVE = 64 };
enum { FLUSH_MS = 2000 };

static struct {
    enum log_level level;
    enum log_format format;
    bool is_journald;
    last_words_put *write_fn;
    log_receiver *receiver;
} log_state = {.level = LOG_INFO, .write_fn = last_words_write_stderr};

static struct {
    pthread_mutex_t mutex;     /* no other thread may fill the pipe between poll() and write() */
    uint64_t dropped_lines;    /* lines dropped since the last one that was written */
    bool is_last_line_partial; /* only a part of the last line was written */
} sink = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static const struct {
    const char *name;
    int priority; /* syslog(3) */
} levels[] = {[LOG_ERROR] = {"error", 3},
              [LOG_WARNING] = {"warning", 4},
              [LOG_NOTICE] = {"notice", 5},
              [LOG_INFO] = {"info", 6},
              [LOG_DEBUG] = {"debug", 7}};

/* Returns true if stderr is systemd's journal, by comparing its device and inode with
 * JOURNAL_STREAM (systemd.exec(5)). */
bool log_stderr_is_journal(void)
{
    const char *stream = getenv("JOURNAL_STREAM"); /* NOLINT(concurrency-mt-unsafe): at start */
    unsigned long long device;
    unsigned long long inode;
    struct stat st;

    return stream && sscanf(stream, "%llu:%llu", &device, &inode) == 2 && fstat(2, &st) == 0 &&
           st.st_dev == (dev_t)device && st.st_ino == (ino_t)inode;
}

static ssize_t write_stderr_nonblocking(const void *text, size_t size)
{
    return stdfd_write_nonblocking(STDERR_FILENO, text, size);
}

/* Chooses how to write to stderr without blocking. If possible, stderr is replaced by a private
 * non-blocking descriptor, so that libc and other libraries do not block either. */
static void choose_stderr_writer(void)
{
    const int own = stdfd_reopen_nonblocking(STDERR_FILENO);

    if (own >= 0) {
        (void)dup2(own, STDERR_FILENO);
        (void)close(own);
    }
    log_state.write_fn = own >= 0 ? last_words_write_stderr : write_stderr_nonblocking;
}

void log_init(enum log_level level, enum log_format format)
{
    log_state.level = level;
    log_state.format = format;
    log_state.is_journald = log_stderr_is_journal();
    choose_stderr_writer();
    last_words_init(log_state.is_journald, format == LOG_FORMAT_JSON, log_state.write_fn);
}

void log_start_writer_thread(uint32_t wait_ms)
{
    if (log_file_start(wait_ms)) {
        log_state.write_fn = log_file_put;
    }
}

void log_flush(void)
{
    log_file_flush(FLUSH_MS);
}

[[noreturn]] void log_exit(int status)
{
    log_flush();
    _exit(status);
}

void log_set_level(enum log_level level)
{
    log_state.level = level;
}

void log_divert_to_callback(log_receiver *receiver)
{
    log_state.receiver = receiver;
}

bool log_level_by_name(const char *name, enum log_level *out)
{
    for (size_t i = 0; i < sizeof levels / sizeof levels[0]; i++) {
        /* Short forms such as "WARN" and "err" are accepted. */
        if (strlen(name) >= 3 && strncasecmp(levels[i].name, name, strlen(name)) == 0) {
            *out = (enum log_level)i;
            return true;
        }
    }
    return false;
}

const char *log_level_name(enum log_level level)
{
    return levels[level].name;
}

static void time_text(char *text, size_t size)
{
    uint64_t wall_ms = mono_wall_ms();
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm tm;
    char date[32];

    if (!gmtime_r(&seconds, &tm) || strftime(date, sizeof date, "%Y-%m-%dT%H:%M:%S", &tm) == 0) {
        date[0] = 0;
    }
    (void)snprintf(text, size, "%s.%03uZ", date, (unsigned)(wall_ms % 1000));
}

/* Returns true if a log value needs no quotes: it has nothing that could end the value or the line,
 * or control a terminal. */
static bool needs_no_quotes(const char *text)
{
    for (const char *p = text; *p; p++) {
        if ((unsigned char)*p <= ' ' || *p == 0x7f || *p == '"' || *p == '\\' || *p == '=') {
            return false;
        }
    }
    return *text && utf8_is_valid(text, strlen(text));
}

static void put_value(struct jw *j, const char *key, const struct log_field *f)
{
    if (f->kind == LOG_KIND_U64) {
        jw_u64(j, key, f->number);
    } else if (f->kind == LOG_KIND_I64) {
        jw_i64(j, key, (int64_t)f->number);
    } else {
        jw_str(j, key, f->text ? f->text : "");
    }
}

/* Appends a field as " key=value". Values with blanks, quotes or control bytes are quoted so that a
 * line stays one line, because names and addresses may come from unknown clients. */
static void put_field_text(struct buf *out, const struct log_field *f)
{
    struct jw j = jw_begin(out);

    if (f->kind == LOG_KIND_STR && !(f->text && f->text[0])) {
        return; /* only in text; in JSON every field is present */
    }
    buf_printf(out, " %s=", f->key);
    if (f->kind == LOG_KIND_STR && needs_no_quotes(f->text)) {
        buf_put_str(out, f->text);
    } else {
        put_value(&j, NULL, f);
    }
}

/* Appends one field to a log line, as JSON, or as text if `json` is NULL. */
static void put_field(struct buf *line, struct jw *json, const struct log_field *f)
{
    struct buf field = BUF_INIT;
    size_t begin = line->size;

    if (json) {
        put_value(json, f->key, f);
    } else {
        put_field_text(line, f);
    }
    buf_put_escaping_controls(&field, line->data + begin, line->size - begin);
    line->size = begin;
    buf_put(line, buf_str(&field), field.size);
    buf_done(&field);
}

static void put_fields(struct buf *line, struct jw *json, va_list args)
{
    uint64_t left_out = 0;

    for (struct log_field f = va_arg(args, struct log_field); f.kind != LOG_KIND_END;
         f = va_arg(args, struct log_field)) {
        size_t before = line->size;
        put_field(line, json, &f);
        if (line->size > LINE_MAX_SIZE - LINE_RESERVE) {
            line->size = before;
            left_out++;
        }
    }
    if (left_out) {
        put_field(line, json, &LOG_U64("left_out", left_out));
    }
}

static void format_line(struct buf *line, enum log_level level, const char *module,
                        const char *message, va_list args)
{
    struct jw j = jw_begin(line);
    char when[64];

    time_text(when, sizeof when);
    if (log_state.is_journald) {
        buf_printf(line, "<%d>", levels[level].priority);
    }
    if (log_state.format == LOG_FORMAT_JSON) {
        jw_object(&j, NULL);
        jw_str(&j, "time", when);
        jw_str(&j, "level", levels[level].name);
        jw_str(&j, "room", module);
        jw_str(&j, "message", message);
        put_fields(line, &j, args);
        jw_object_end(&j);
    } else {
        if (!log_state.is_journald) {
            buf_printf(line, "%s %-7s ", when, levels[level].name);
        }
        buf_printf(line, "%s: %s", module, message);
        put_fields(line, NULL, args);
    }
    buf_put_u8(line, '\n');
}

/* Writes a line to stderr, and returns true if all of it was written. The caller holds the
 * mutex. */
static bool write_line_to_stderr(const struct buf *line)
{
    ssize_t n = log_state.write_fn(line->data, line->size);

    if (n > 0) {
        sink.is_last_line_partial = (size_t)n < line->size;
    }
    return n == (ssize_t)line->size;
}

/* Logs that lines were dropped, and returns true if that succeeded. It ignores the log level,
 * because lines of any level may be missing. The caller holds the mutex. */
static bool report_dropped(const char *message, ...)
{
    struct buf line = BUF_INIT;
    va_list args;

    if (sink.is_last_line_partial) {
        buf_put_u8(&line, '\n');
    }
    va_start(args, message);
    format_line(&line, LOG_WARNING, "log", message, args);
    va_end(args);
    bool is_written = write_line_to_stderr(&line);
    buf_done(&line);
    return is_written;
}

void log_write(enum log_level level, const char *module, const char *message, ...)
{
    struct buf line = BUF_INIT;
    va_list args;

    if (level > log_state.level) {
        return;
    }
    va_start(args, message);
    if (log_state.receiver) {
        log_state.receiver(message, args);
        va_end(args);
        return;
    }
    format_line(&line, level, module, message, args);
    va_end(args);
    (void)pthread_mutex_lock(&sink.mutex);
    if (sink.dropped_lines && report_dropped("lines are missing here: stderr did not accept them",
                                             LOG_U64("dropped", sink.dropped_lines), LOG_END)) {
        sink.dropped_lines = 0;
    }
    if (sink.dropped_lines || !write_line_to_stderr(&line)) {
        sink.dropped_lines++;
    }
    (void)pthread_mutex_unlock(&sink.mutex);
    buf_done(&line);
}
