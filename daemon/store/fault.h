/* fault.h - what an error of LMDB or of a system call means for raftd, and its log line.
 *
 * Threads:   any. `rc` is a return code of LMDB: a positive errno or a negative MDB_... code. */
#ifndef RAFTD_STORE_FAULT_H
#define RAFTD_STORE_FAULT_H

#include <stdint.h>

#include "base/err.h"

/* Advice if pages or records were changed by something other than raftd. */
#define STORE_FAULT_DAMAGED "check the disk; " RD_REBUILD_NODE

/* Translates an LMDB or errno code to a negative RD_E... code, while a store is being opened.
 * Causes that an operator can correct (permissions, a read-only or unsuitable file system, no
 * memory for the map) become -RD_ECONFIG. `free_bytes` is the file system's free space: LMDB
 * reports EIO if a full file system cut a write short, so EIO without free space means "full". */
int store_fault_code_at_open(int rc, uint64_t free_bytes);
/* Like store_fault_code_at_open(), for a store that is already open: returns -RD_EDISK instead of
 * -RD_ECONFIG. */
int store_fault_code_running(int rc, uint64_t free_bytes);

/* Logs that `what` failed on `path`, with the cause and advice. Returns the RD_E... code for
 * `rc`. */
int store_fault_report(const char *what, const char *path, int rc);
int store_fault_report_running(const char *what, const char *path, int rc);

/* Declares that this process is a raftctl command and not raftd. From now on, the advice in log
 * lines is for a command, and missing permission is -RD_EPERMISSION. */
void store_fault_set_offline(void);

/* Logs the error as store_fault_report_running() does, and exits with the matching status. So
 * nothing that depended on the failed operation is sent, and nothing is retried. */
[[noreturn]] void store_fault_die(const char *what, const char *path, int rc);

/* Handles the result `rc` of a commit. Returns 0, or -RD_EMAP_FULL because a full map is known to
 * have changed nothing. Any other error ends the process: the disk's content is then unknown, and
 * the next sync would report success for pages that the kernel dropped. */
int store_fault_exit_if_fatal(const char *what, const char *path, int rc);

/* Installs a SIGBUS handler, so that a mapped page that cannot be read (truncated file, bad sector)
 * or written ends the process with one line that names `data_dir` (of the last call). The exit
 * status is 81, or 80 for a write to a full file system. Call it on the loop thread before the
 * files are mapped. */
void store_fault_catch_sigbus(const char *data_dir);

#endif
