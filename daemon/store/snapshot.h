/* snapshot.h - reads all rows of the state as they are at one moment, while checkpoints go on.
 *
 * An open read transaction keeps old pages in use, so each checkpoint makes the file grow. This
 * file watches the growth and limits it.
 *
 * Threads:   loop thread. */
#ifndef RAFTD_STORE_SNAPSHOT_H
#define RAFTD_STORE_SNAPSHOT_H

#include "store/rows.h"

struct store_snapshot *store_snapshot_of(const struct store_rows *rows, struct store_mark *mark);

#endif
