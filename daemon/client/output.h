/* output.h - stdin, results on stdout, and notes and errors on stderr. Threads: one. */
#ifndef RAFTD_CLIENT_OUTPUT_H
#define RAFTD_CLIENT_OUTPUT_H

#include <jansson.h>

#include "base/buf.h"
#include "client/ctl.h"
#include "client/error.h"

/* Write all of `out` to stdout. 0, or -errno with the error filled in. */
int ctl_write(const struct buf *out, struct ctl_error *e);

/* The same with a newline after it. */
int ctl_write_line(struct buf *out, struct ctl_error *e);

/* Write `out` as ctl_write() does, and free it. */
int ctl_print(struct buf *out, struct ctl_error *e);
int ctl_print_line(struct buf *out, struct ctl_error *e); /* with a newline after it */
/* The same, but to stderr if stdout is for a stream of data. */
int ctl_print_result(const struct ctl *ctl, struct buf *out, struct ctl_error *e);
int ctl_print_json(json_t *value, struct ctl_error *e); /* as a line; takes over the reference */

/* Call this before a command writes secret data to stdout. If stdout is a file that all users
 * can access, only its owner can do so afterwards. If that change fails, as it does for a file of
 * another user, the command continues after a warning. */
void ctl_protect_output(const char *command);

/* Write a formatted text as ctl_write() does. */
int ctl_printf(struct ctl_error *e, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Append stdin to `in` until it has `size` bytes or more. 1; 0: stdin has ended before; -errno. */
int ctl_read(struct buf *in, size_t size);

json_t *ctl_number(uint64_t number); /* a new JSON value */

/* Append a value as compact JSON. */
void ctl_put_json(const json_t *value, struct buf *out);
void ctl_put_new_json(json_t *value, struct buf *out); /* takes over the reference */

/* Append {"error":{...}} without a newline. */
void ctl_error_json(const struct ctl_error *e, struct buf *out);

/* Report the error of a command (NULL: of the command line). Returns the exit status. */
int ctl_report(const struct ctl *ctl, const char *command, const struct ctl_error *e);

/* From now on, a note or a warning is dropped if stderr is full, and a later line says how many
 * were. ctl_report() waits for two seconds at most. This is for a command on which a service
 * depends, and it also holds in the processes that the command forks. */
void ctl_never_block(void);

/* A note on stderr, unless -q is given. */
void ctl_note(const struct ctl *ctl, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* A problem in a command that continues: "raftctl: COMMAND: ..." on stderr, also with -q. */
void ctl_warn(const char *command, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Write a text to stderr as it is, and free it. */
void ctl_say(struct buf *text);

#endif
