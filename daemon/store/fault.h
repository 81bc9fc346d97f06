/* fault.h - what an error of LMDB or of a system call means for raftd, and its log line.
 *
 * Threads:   any. `rc` is a return code of LMDB: a positive errno or a negative MDB_... code. */
#ifndef RAFTD_STORE_FAULT_H
#define RAFTD_STORE_FAULT_H

#include <stdint.h>

#include "base/err.h"

/* Advice if pages or records were changed by something other than raftd. */
#define STORE_FAULT_DAMAGED "check the disk; " RD_REBUILD_NODE

/* The negative RD_E... code for `rc` while a store is being opened. Causes that an operator can
 * correct (permissions, a read-only or unsuitable file system, no memory for the map) are
 * -RD_ECONFIG.
 * `free_bytes` is the free space of the file system. LMDB reports EIO if a full file system cut
 * a write short, so EIO without free space means "full". */
int store_fault_code(int rc, uint64_t free_bytes);
/* The same for a store that is open: -RD_EDISK instead of -RD_ECONFIG. */
int store_fault_code_running(int rc, uint64_t free_bytes);

/* Logs one error line: `what` failed on `path`, the cause, what to do. Returns the code for rc. */
int store_fault_report(const char *what, const char *path, int rc);
int store_fault_report_running(const char *what, const char *path, int rc);

/* From now on this process is a raftctl command, not raftd: the advice in log lines is for a
 * command, and missing permission is -RD_EPERMISSION. */
void store_fault_offline(void);

/* Reports the error as store_fault_report_running() does, and ends the process with the exit
 * status of the code. So nothing that depended on the operation can leave, and nothing is tried
 * again. */
[[noreturn]] void store_fault_die(const char *what, const char *path, int rc);

/* After a failed write or sync it is unknown what the disk has, and the next sync would report
 * success for pages that the kernel dropped. So this ends the process in the same way. Only a full
 * map is known to have changed nothing. Returns 0 or -RD_EMAP_FULL. */
int store_fault_of_commit(const char *what, const char *path, int rc);

/* From now on a page of the mapped files that cannot be read (truncated file, bad sector) or
 * written ends the process with one line that names the directory. The exit status is 81, or 80
 * for a write to a full file system. Call it on the loop thread before the files are mapped. The
 * line names the directory of the last call. */
void store_fault_guard(const char *data_dir);

#endif
