/* rig.h - one store, with a disk and a clock that the test controls.
 *
 * A sync of the journal and a commit of LMDB each wait until the test ends them. The clock stands
 * still. A crash leaves only what was synced. The journal has 1 MiB. */
#ifndef RAFTD_TESTS_STORE_RIG_H
#define RAFTD_TESTS_STORE_RIG_H

#include <limits.h>

#include "fixture.h"
#include "store/commit.h"

extern struct rig {
    char dir[PATH_MAX]; /* the data directory */
    struct store_config config;
    uint64_t journal_bytes, reserve_bytes; /* at the next start */
    int fsync_error;                       /* for the next call */
    _Atomic mono_ms now;
    struct store *store;
    const struct store_committer *committer;
    struct store_info info;
    struct fixture_story story; /* what the store has to contain */
} rig;

int rig_setup(void **state);
int rig_teardown(void **state);
const char *rig_path(const char *name); /* in the data directory; valid until the next call */
void rig_copy(const char *from, const char *to); /* a file within the data directory */

void rig_open(void);  /* asserts that the store has the story */
void rig_start(void); /* opens it first */
void rig_stop(void);
void rig_crash(void);

/* Batches that continue the story. */
struct store_batch rig_entry(size_t payload_size); /* in a new term */
struct store_batch rig_trim(raft_index base);

void rig_submit(struct store_batch batch);
void rig_end_sync(void);
int rig_end_commit(void); /* the code of store_take_completed_batch() */
bool rig_complete(void);  /* ends what the batch waits for. true: it took the journal */
bool rig_write(struct store_batch batch); /* submits and completes it */
void rig_pass(uint64_t ms);
void rig_commit_tail(void); /* lets it become due, and ends its commit */

#endif
