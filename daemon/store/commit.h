/* commit.h - takes each batch to the disk, by the journal or directly to LMDB.
 *
 *   submit ──▶ journal thread: one sync ──▶ completed; the batch joins the gathering tail
 *                                            about once a second ──▶ log thread: one LMDB commit
 *
 * A batch that cannot take this way is direct: it goes to LMDB after the tail, and completes then.
 *
 * Threads, ownership and errors: as store.h says for batches. */
#ifndef RAFTD_STORE_COMMIT_H
#define RAFTD_STORE_COMMIT_H

#include "store/files.h"
#include "store/journal.h"
#include "store/presence.h"
#include "store/writer.h"

enum { STORE_TAIL_BYTES = 1 << 20, STORE_TAIL_MS = 1000 }; /* a tail is due at each of them */

struct store_backlog { /* a tail, and what it occupies until its commit has completed */
    struct store_tail tail;
    uint32_t pages; /* of the journal */
    uint64_t need;  /* bytes in LMDB. Trims do not lower it, because a replay has none */
};

enum store_way { STORE_NO_BATCH, STORE_BY_JOURNAL, STORE_DIRECT_WAITS, STORE_DIRECT };

struct store_committer {
    struct store_writer writer;
    struct store_worker syncer; /* the journal thread */
    struct store_journal journal;
    int event_fd, timer_fd; /* the first is readable while a thread has news, or the timer is */
    struct store_identity identity; /* of log/ */
    bool is_sound;                  /* the file of the journal, as it was found */
    struct store_shape shape;       /* with the batch in flight */
    struct store_position next;     /* after the gathering tail */
    struct store_backlog gathering, writing;
    bool is_committing;
    mono_ms due; /* of the gathering tail; UINT64_MAX: it is empty. 0: the timer has fired */
    int failure; /* of a commit */

    enum store_way way;
    struct store_batch batch;
    uint64_t pages, need;           /* of the batch */
    struct store_presence presence; /* belongs to the thread that writes the batch in flight */
};

struct store_result {
    uint64_t seq; /* 0: no batch has completed */
    uint64_t commit_us;
};

/* 0, -errno. It must not move afterwards. */
int store_committer_init(struct store_committer *r, const struct store_files *files,
                         const struct store_contents *c);
int store_committer_write_now(struct store_committer *r,
                              const struct store_batch *batch); /* before the start */
/* Makes the journal ready, and records that it is needed. 0, or a code after one log line. */
int store_committer_open_journal(struct store_committer *r, const struct store_dir *dir);
int store_committer_start(struct store_committer *r); /* the threads. 0, -errno */
void store_committer_done(struct store_committer *r); /* LMDB gets everything, if it can take it */

void store_committer_submit(struct store_committer *r, const struct store_batch *batch);
int store_committer_take(struct store_committer *r,
                         struct store_result *out); /* as store_completed() */

/* LMDB's entries are outdated from this index on; UINT64_MAX: none is. */
raft_index store_committer_first(const struct store_committer *r);
const struct raft_entry *store_committer_entry(const struct store_committer *r,
                                               raft_index index); /* or NULL */
uint64_t store_committer_bytes(const struct store_committer *r);  /* of the tails */

#endif
