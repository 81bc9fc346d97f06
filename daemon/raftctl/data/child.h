/* child.h - works on a data directory in a child process.
 *
 * LMDB may end the process (by a signal or an assertion) when it reads a damaged file. In a child,
 * that only becomes an error. The reason shown is the first error that the store logged. Threads:
 * one. */
#ifndef RAFTD_RAFTCTL_DATA_CHILD_H
#define RAFTD_RAFTCTL_DATA_CHILD_H

#include <stddef.h>

#include "base/buf.h"
#include "client/error.h"

/* A function that runs in the child process. `answer` is plain data, and all that the parent gets
 * back. A negative code is explained by the store's log or in the answer. */
typedef int child_job(const void *arg, void *answer);

/* Runs the job in a child process. Returns 0 or the job's code, and -RD_ECORRUPT if the child died.
 * `reason` gets the first error that the store logged, or "". If raftctl runs as root, the child
 * runs as the owner of the directory, so that raftd can open the files that it creates. */
int child_run(const char *data_dir, child_job *job, const void *arg, void *answer,
              size_t answer_size, struct buf *reason);

/* Sets the error from the code and the reason of child_run(), mapping the code to one that
 * raftctl(1) documents. Returns the mapped code. */
int child_set_error(struct ctl_error *e, int code, struct buf *reason);

#endif
