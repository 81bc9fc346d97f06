/* many_keys.h - the commands about many keys: export, del --prefix.
 *
 * They send many requests. Other clients may write between them. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLIENT_MANY_KEYS_H
#define RAFTD_RAFTCTL_CLIENT_MANY_KEYS_H

#include "raftctl/client/command.h"

run_fn export_run;

/* Delete all keys that begin with the argument. Appends an answer like that of `del` to `out`. 0,
 * or a negative code. */
int keys_delete(struct ctl *ctl, const struct invocation *inv, struct buf *out,
                struct ctl_error *e);

#endif
