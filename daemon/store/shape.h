/* shape.h - what the next batch has to fit: the saved term and vote, and both ends of the log.
 * Pure. Threads: any. */
#ifndef RAFTD_STORE_SHAPE_H
#define RAFTD_STORE_SHAPE_H

#include "store/record.h"

struct store_log_shape {
    struct store_hard_state hard_state;
    raft_index base_index;
    raft_index last_index; /* `base_index` if the log is empty */
};

/* Updates the tracked term, vote and log bounds for a batch. Returns NULL, or which Raft guarantee
 * the batch would violate; `shape` is then unchanged. */
const char *store_shape_advance(struct store_log_shape *shape, const struct store_batch *batch);

struct store_hard_state store_batch_hard_state(const struct store_batch *batch);
void store_batch_set_hard_state(struct store_batch *batch, struct store_hard_state hard);

#endif
