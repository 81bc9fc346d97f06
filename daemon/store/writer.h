/* writer.h - writes one batch at a time to the log. A batch becomes durable as a whole.
 *
 * Threads:   the loop thread calls these functions. The log thread writes a submitted batch.
 * Ownership: as store.h says for batches. */
#ifndef RAFTD_STORE_WRITER_H
#define RAFTD_STORE_WRITER_H

#include "store/env.h"
#include "store/reserve.h"
#include "store/store.h"
#include "store/worker.h"

struct store_writer {
    const struct store_env *env;
    MDB_dbi dbi;
    struct store_worker worker;
    struct store_reserve reserve;
    struct store_batch batch; /* being written */
};

struct store_result {
    uint64_t seq;
    uint32_t entries_count;
    uint64_t commit_us; /* from the beginning of the transaction until it was durable */
    int code;           /* 0 or -RD_EMAP_FULL: any other failure ends the process */
    /* If the thread is told to stop while it waits for space, it writes nothing, and the result
     * is not taken. */
};

int store_writer_init(struct store_writer *w, const struct store_env *env,
                      MDB_dbi dbi); /* 0, -errno */

/* Writes in this thread, before the log thread runs. 0, or the code. */
int store_writer_now(struct store_writer *w, const struct store_batch *batch);

/* Writes in this thread, for commands on a directory that no raftd uses. 0, or a code after one
 * log line. */
int store_writer_offline(const struct store_env *env, MDB_dbi dbi, const struct store_batch *batch);

void store_writer_submit(struct store_writer *w, const struct store_batch *batch);
/* false: no batch has completed. Clears the eventfd and frees the slot. */
bool store_writer_take(struct store_writer *w, struct store_result *out);

#endif
