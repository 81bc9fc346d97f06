/* commit.h - writes each batch to disk, through the journal or directly to LMDB.
 *
 * The journal thread makes a batch durable with one sync. The batch has then completed, and joins
 * the tail: the batches that LMDB does not have yet. About once a second, the log thread writes the
 * tail in one LMDB commit.
 *
 * A batch that cannot use the journal is "direct": it goes to LMDB after the tail, and only then
 * completes.
 *
 * Threads, ownership and errors: as store.h says for batches. */
#ifndef RAFTD_STORE_COMMIT_H
#define RAFTD_STORE_COMMIT_H

#include "store/files.h"
#include "store/journal.h"
#include "store/presence.h"
#include "store/writer.h"

/* a tail is committed at this size or age */
enum { STORE_TAIL_BYTES = 1 << 20, STORE_TAIL_MS = 1000 };

struct store_backlog { /* a tail, and what it occupies until its commit has completed */
    struct store_tail tail;
    uint32_t journal_pages; /* of the journal */
    uint64_t
        lmdb_bytes_needed; /* bytes in LMDB. Trims do not lower it, because a replay has none */
};

enum store_batch_route { STORE_NO_BATCH, STORE_BY_JOURNAL, STORE_DIRECT_WAITS, STORE_DIRECT };

struct store_committer {
    struct store_writer writer;
    struct store_worker journal_worker; /* the journal thread */
    struct store_journal journal;
    /* event_fd is readable while a thread has something to report, or the timer has fired */
    int event_fd, timer_fd;
    struct store_identity identity;   /* of log/ */
    bool is_journal_intact;           /* the journal file was intact when the store was opened */
    struct store_log_shape log_shape; /* includes the batch in flight */
    struct store_journal_position next_position; /* the journal position after the gathering tail */
    struct store_backlog gathering_tail, committing_tail;
    bool is_committing;
    /* when the gathering tail is committed; UINT64_MAX if it is empty, 0 if the timer has fired */
    mono_ms commit_due_at;
    int commit_error; /* the error code of a failed commit, or 0 */

    enum store_batch_route batch_route;
    struct store_batch batch;
    uint64_t batch_pages, batch_lmdb_bytes; /* journal pages and LMDB bytes that the batch needs */
    struct store_file_presence
        file_presence; /* belongs to the thread that writes the batch in flight */
};

struct store_batch_result {
    uint64_t batch_seq; /* 0: no batch has completed */
    uint64_t commit_us;
};

/* Initializes the committer, which must not be moved afterwards. Returns 0 or -errno. */
int store_committer_init(struct store_committer *r, const struct store_files *files,
                         const struct store_contents *c);
/* Writes a batch to LMDB on the calling thread. Use it only before store_committer_start(). */
int store_committer_write_now(struct store_committer *r, const struct store_batch *batch);
/* Opens or creates the journal, and records in LMDB that the next start has to replay it. Returns
 * 0, or a negative code after logging the error. */
int store_committer_open_journal(struct store_committer *r, const struct store_dir *dir);
/* starts the journal and log threads; returns 0 or -errno */
int store_committer_start(struct store_committer *r);
/* Writes the remaining batches to LMDB if they fit, stops the threads and frees all resources. */
void store_committer_done(struct store_committer *r);

void store_committer_submit(struct store_committer *r, const struct store_batch *batch);
/* Collects the threads' results and starts a commit that is due. `out` gets the batch that has
 * completed, if any. Errors are those of store_take_completed_batch(). */
int store_committer_take_result(struct store_committer *r, struct store_batch_result *out);

/* Returns the first log index at which the tails supersede LMDB's entries, or UINT64_MAX if they
 * supersede none. */
raft_index store_committer_first_in_tail(const struct store_committer *r);
/* Returns that entry from the batches that LMDB does not have yet, or NULL if none has it. */
const struct raft_entry *store_committer_tail_entry(const struct store_committer *r,
                                                    raft_index index);
/* size of the entries in both tails */
uint64_t store_committer_tail_bytes(const struct store_committer *r);

#endif
