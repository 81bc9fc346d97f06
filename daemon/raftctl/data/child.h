/* child.h - work on a data directory in a child process.
 *
 * LMDB may end the process (by a signal or an assertion) when it reads a damaged file. In a child
 * this becomes an error here. The reason shown is the first error that the store logged. Threads:
 * one. */
#ifndef RAFTD_RAFTCTL_DATA_CHILD_H
#define RAFTD_RAFTCTL_DATA_CHILD_H

#include <stddef.h>

#include "base/buf.h"
#include "client/error.h"

/* Runs in the child. `answer` is plain data, and all that the caller gets. A negative code is
 * explained by the store's log or in the answer. */
typedef int child_job(const void *arg, void *answer);

/* Run the job. 0 or its code; -RD_ECORRUPT also if the child died. `reason` gets the first error
 * that the store logged, "" if there was none. If raftctl runs as root, the child becomes the owner
 * of the directory, so that raftd can open the files that it makes. */
int child_run(const char *data_dir, child_job *job, const void *arg, void *answer,
              size_t answer_size, struct buf *reason);

/* Make an error of such a code, with a name that is in raftctl(1). Returns the code of the
 * error. */
int child_fail(struct ctl_error *e, int code, struct buf *reason);

#endif
