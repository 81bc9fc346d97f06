/* output.h - stdin, results on stdout, and notes and errors on stderr. Threads: one. */
#ifndef RAFTD_CLIENT_OUTPUT_H
#define RAFTD_CLIENT_OUTPUT_H

#include <jansson.h>

#include "base/buf.h"
#include "client/ctl.h"
#include "client/error.h"

/* Writes all of `out` to stdout. Returns 0, or -errno with `e` filled in. */
int ctl_write_stdout(const struct buf *out, struct ctl_error *e);

/* Appends a newline to `out`, and writes it as ctl_write_stdout() does. */
int ctl_write_line(struct buf *out, struct ctl_error *e);

/* Writes `out` to stdout as ctl_write_stdout() does, and frees it. */
int ctl_print_and_free(struct buf *out, struct ctl_error *e);
/* ctl_print_and_free() with a newline at the end */
int ctl_print_line_and_free(struct buf *out, struct ctl_error *e);
/* Prints `out` as a line and frees it. The line goes to stderr if stdout carries a stream of data,
 * such as a backup. */
int ctl_print_result(const struct ctl *ctl, struct buf *out, struct ctl_error *e);
/* prints one line; takes over the reference */
int ctl_print_json(json_t *value, struct ctl_error *e);

/* Makes stdout private to its owner if it is a file that all users can access. Call this before a
 * command writes secret data. If the change fails, as it does for another user's file, the command
 * continues after a warning. */
void ctl_make_stdout_private(const char *command);

/* Writes a formatted text to stdout, as ctl_write_stdout() does. */
int ctl_printf(struct ctl_error *e, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Reads stdin into `in` until that has at least `size` bytes. Returns 1, 0 if stdin ends earlier,
 * or -errno. */
int ctl_read_stdin(struct buf *in, size_t size);

json_t *ctl_json_number(uint64_t number); /* returns a new JSON integer */

/* Appends a value as compact JSON. */
void ctl_put_json(const json_t *value, struct buf *out);
void ctl_put_json_and_free(json_t *value,
                           struct buf *out); /* the same, and takes over the reference */

/* Appends the error as {"error":{...}}, without a newline. */
void ctl_put_error_json(const struct ctl_error *e, struct buf *out);

/* Prints the error of a command, as text or JSON, and returns the exit status. `command` is NULL if
 * the command line named no valid command. */
int ctl_report_error(const struct ctl *ctl, const char *command, const struct ctl_error *e);

/* Makes output to stderr non-blocking, for a command on which a service depends, and for the
 * processes that it forks. A note or a warning is then dropped if stderr is full, and a later line
 * says how many were dropped. ctl_report_error() waits for at most two seconds. */
void ctl_set_stderr_nonblocking(void);

/* Prints a note on stderr, unless -q is given. */
void ctl_note(const struct ctl *ctl, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Prints the warning "raftctl: COMMAND: ..." on stderr, even with -q. This is for a problem after
 * which the command continues. */
void ctl_warn(const char *command, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Writes a text to stderr unchanged, and frees it. */
void ctl_print_stderr(struct buf *text);

#endif
