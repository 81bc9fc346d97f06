/* lock_file.h - the file of `lock --config`. Each key is a long option of the command, or `socket`.
 *
 * Threads: one. Ownership: the texts stay valid until the process ends. */
#ifndef RAFTD_SUPERVISOR_LOCKFILE_LOCK_FILE_H
#define RAFTD_SUPERVISOR_LOCKFILE_LOCK_FILE_H

#include "client/options.h"

/* Reads the lock file, and adds the options that `inv` does not have yet. Returns 0, or a negative
 * code with the first error in `e`, and the command's status for a bad command line. The message
 * for a missing file has several lines. */
int lock_file_read(const char *path, struct invocation *inv, struct ctl_error *e);

/* Puts "FILE:LINE: " before the error's message, unless `line` is 0. Returns e->code. */
int lock_file_add_error_location(const struct invocation *inv, uint32_t line, struct ctl_error *e);

/* Adds "FILE:LINE: KEY: text" to inv->warnings. A `line` of 0 means the command line. */
void lock_file_warn(struct invocation *inv, enum option_id id, uint32_t line, const char *text);

#endif
