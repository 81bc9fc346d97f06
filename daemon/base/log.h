/* log.h - one line for each decision, with key=value fields, on stderr.
 *
 * The module that decides writes the line, once. As text it is "<time> <level> <module>: message
 * key=value ...", where the module is the directory of daemon/ that the line is about. If stderr is
 * the journal, a "<N>" priority replaces the time and the level. As JSON it is one object per line.
 * The pure directories (raft, state, health, node) never log.
 *
 * After log_init() a log line never blocks the process. If stderr is a pipe, socket or terminal and
 * is full, the line is dropped. A later line says how many were dropped. Libraries write to stderr,
 * too. A full pipe or terminal does not block them either, if log_init() could open it again with
 * O_NONBLOCK. Before log_init(), and in raftctl, which does not call it, a line waits while stderr
 * is full. A file needs log_start_writer_thread().
 *
 * A line has at most PIPE_BUF bytes. Fields that do not fit are left out, and `left_out` is their
 * number.
 *
 * Example: log_notice("raft", "became leader", LOG_U64("term", term), LOG_STR("reason", why));
 *
 * Threads: any (each line is one write). */
#ifndef RAFTD_BASE_LOG_H
#define RAFTD_BASE_LOG_H

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

enum log_level { LOG_ERROR, LOG_WARNING, LOG_NOTICE, LOG_INFO, LOG_DEBUG };
enum log_format { LOG_FORMAT_TEXT, LOG_FORMAT_JSON };

enum log_field_kind { LOG_KIND_END, LOG_KIND_U64, LOG_KIND_I64, LOG_KIND_STR };
struct log_field {
    enum log_field_kind kind;
    const char *key;
    uint64_t number;  /* U64, or I64 by cast */
    const char *text; /* borrowed; NULL is written as empty */
};

#define LOG_U64(k, v) ((struct log_field){LOG_KIND_U64, (k), (uint64_t)(v), 0})
#define LOG_I64(k, v) ((struct log_field){LOG_KIND_I64, (k), (uint64_t)(int64_t)(v), 0})
#define LOG_STR(k, v) ((struct log_field){LOG_KIND_STR, (k), 0, (v)})
#define LOG_ERR(code) LOG_STR("error", err_text(code)) /* needs base/err.h */
#define LOG_END ((struct log_field){LOG_KIND_END, 0, 0, 0})

bool log_stderr_is_journal(void);
/* Sets the log's level and format, and prepares stderr for non-blocking writes, depending on
 * whether it is the journal, a pipe, a socket or a terminal. */
void log_init(enum log_level level, enum log_format format);
/* If stderr is a file, starts a thread that writes it, so that a log call waits at most `wait_ms`
 * (log_file.h). Call it after log_init(), and before there is a second thread. A forked child must
 * not log afterwards. */
void log_start_writer_thread(uint32_t wait_ms);
/* Waits up to 2 s for lines that the log's thread has not written yet. Call it before the process
 * ends. */
void log_flush(void);
[[noreturn]] void log_exit(int status); /* log_flush(), then _exit() */
void log_set_level(enum log_level level);
/* After log_divert_to_callback(), `receiver` gets the message and the fields (up to LOG_END) of
 * each line, and nothing is written. Call it before there is a second thread. */
typedef void log_receiver(const char *message, va_list fields);
void log_divert_to_callback(log_receiver *receiver);
bool log_level_by_name(const char *name, enum log_level *out); /* "info", "WARN" */
const char *log_level_name(enum log_level level);

/* Writes one log line. After the module name and the message come any number of struct log_field,
 * and LOG_END. Use the macros below. */
void log_write(enum log_level level, const char *module, const char *message, ...);

#define log_error(...) log_write(LOG_ERROR, __VA_ARGS__, LOG_END)
#define log_warning(...) log_write(LOG_WARNING, __VA_ARGS__, LOG_END)
#define log_notice(...) log_write(LOG_NOTICE, __VA_ARGS__, LOG_END)
#define log_info(...) log_write(LOG_INFO, __VA_ARGS__, LOG_END)
#define log_debug(...) log_write(LOG_DEBUG, __VA_ARGS__, LOG_END)

#endif
