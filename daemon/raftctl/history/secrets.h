/* secrets.h - takes out of a report what may be a password: a node's `uri`, and the value of a key
 * or a lock. Threads: any. */
#ifndef RAFTD_RAFTCTL_HISTORY_SECRETS_H
#define RAFTD_RAFTCTL_HISTORY_SECRETS_H

#include "base/buf.h"

/* Appends the lines of `text` to `out`, with possible passwords replaced by "hidden". Zero bytes in
 * `text` are overwritten. */
void secrets_hide(struct buf *text, struct buf *out);

#endif
