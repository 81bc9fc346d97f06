/* store.h - durable Raft state in LMDB: identity, term, vote, log entries, and the rows of the
 * state.
 *
 * The data directory has LOCK (for flock()), log/ and state/ (one LMDB environment each).
 * A batch usually becomes durable in log/journal, and reaches LMDB later (commit.h).
 *
 * Threads:   all functions on the loop thread. The store has three threads of its own, which only
 *            write: one for the journal, one for log/, one for state/. Each meets the loop thread
 *            in a queue with an eventfd.
 * Ownership: a batch, its entries and their bytes stay the caller's, and unchanged until the
 *            batch completes.
 * Errors:    0 or a negative code of base/err.h, never a code of LMDB. A failed commit ends the
 *            process with one log line and status 81 (80 if the file system is full), so nothing
 *            that depended on it can leave. */
#ifndef RAFTD_STORE_STORE_H
#define RAFTD_STORE_STORE_H

#include "base/buf.h"
#include "core/raft/types.h"
#include "store/finding.h"

struct store;

struct store_config {
    const char *data_dir;
    raft_id id;          /* must match the directory's, unless the directory has no data yet */
    uint64_t map_size;   /* bytes of address space per environment */
    const char *version; /* of this raftd: the directory keeps it */
};

enum { STORE_VERSION_SIZE = 33 }; /* NUL included */

struct store_info { /* what store_open() found or created */
    struct uuid store_id;
    uint64_t incarnation; /* counts the starts of this store, this one included; durable */
    struct uuid cluster;  /* not set: the node is in no cluster */
    raft_term term;
    raft_id vote;
    uint32_t loyal_ms; /* see raft_save */
    struct raft_log_point
        log_base; /* the log begins after it; index 0 if it was never trimmed. Owned by the store */
    raft_index first_index; /* of the log; 0: empty */
    raft_index last_index;  /* the index of base if the log is empty */
    bool is_new_store;      /* the store is new */
    uint32_t format;        /* of the directory */
    char last_raftd_version
        [STORE_VERSION_SIZE]; /* the version of raftd that started before; "": unknown */
};

struct store_progress {   /* progress of long work: reading and verifying a directory */
    const char *activity; /* "verifying the log" */
    const char *unit;     /* "entries" */
    uint64_t done, total;
};
/* Sets the process-wide callback for the progress of long work, or none if `cb` is NULL. Call this
 * before store_open(). `cb` is called thousands of times a second, and returns 0 or a negative
 * code. A negative code stops the work at once, and the function that did the work returns it
 * without logging. */
typedef int store_progress_cb(void *arg, const struct store_progress *step);
void store_set_progress_callback(store_progress_cb *cb, void *arg);

/* Opens, locks and identifies the directory. A missing or empty directory becomes a new store
 * with a random store id (0700, synced). After one log line that says what is wrong and what to
 * do:
 *   -RD_ECONFIG   another raftd uses the directory; it belongs to another node id; a network file
 *                 system; not a directory; no permission (exit status 78)
 *   -RD_ECORRUPT  an identity, or the term and vote, cannot be read; log/ and state/ differ;
 *                 the journal is damaged or does not match (79)
 *   -RD_EFORMAT   the format is for another version (79)
 *   -RD_EDISK, -RD_EDISK_FULL */
int store_open(const struct store_config *config, struct store **out, struct store_info *info);

/* Reads and verifies the whole log (no gaps, CRC, chain, terms), and passes every entry to cb in
 * order (borrowed). Call this before store_start(). Returns 0, a negative code of cb, or
 * -RD_ECORRUPT after logging index and reason.
 *
 * Returns 1 if a damaged entry is not needed, because the state on disk, which is as of `applied`,
 * contains it. The log then durably begins after `applied`, and `info` says so. Discard what cb
 * made of the entries, and begin again. */
typedef int store_entry_cb(void *arg, const struct raft_entry *entry);
int store_verify_log(struct store *s, const struct raft_log_point *applied, store_entry_cb *cb,
                     void *arg, struct store_info *info);

/* Opens the journal and starts the threads. Whenever store_event_fd() is readable, call
 * store_take_completed_batch(), even if no batch is in flight. */
int store_start(struct store *s);
/* Finishes the batch in flight, writes everything to LMDB and joins the threads. If the disk does
 * not answer for 5 s, the process ends with one log line and status 81. */
void store_close(struct store *s);
int store_event_fd(const struct store *s);

/* Hands the history of keys to the store, which takes ownership of the bytes. store_close() writes
 * them last, when everything else is durable (saved_history.h). */
void store_save_history_at_close(struct store *s, struct buf *history);
/* false if there is none */
bool store_read_history(const struct store *s, size_t size_max, struct buf *out);
void store_remove_history(const struct store *s);

/* One group commit. A crash may undo a `base` without `clears_log`: then the log begins earlier. */
struct store_batch {
    uint64_t seq;        /* counts up from 1; returned when the batch completes */
    bool has_hard_state; /* save cluster, term and vote */
    struct uuid cluster;
    raft_term term;    /* never below the saved term */
    raft_id vote;      /* 0: no vote in this term */
    uint32_t loyal_ms; /* see raft_save */
    const struct raft_log_point
        *trim_to;    /* first delete the entries up to this point; NULL for no trim */
    bool clears_log; /* with base: delete all other entries, too */
    raft_index
        first_index; /* index of entries[0]; old entries from there on are cut. 0: no entries */
    const struct raft_entry *entries; /* contiguous indexes */
    uint32_t entries_count;
};

/* Submits one batch. Only one may be in flight, and its completion must have been taken
 * (asserted). It is also asserted, before anything reaches the disk, that a batch does not lower
 * the saved term, change the vote within a term, leave a gap in the log, or have an entry with a
 * term above the saved one. */
void store_submit(struct store *s, const struct store_batch *batch);
/* Sets `seq` to the batch that has completed since the last call, or to 0, and clears
 * store_event_fd(). A batch that lacks disk space stays in flight until there is space.
 *
 * Returns 0, or -RD_EMAP_FULL (logged) if the map is full. Completed batches then stay durable, but
 * nothing that depends on the batch in flight may be sent, and the process must end with that code.
 * Any other failure has already ended the process. */
int store_take_completed_batch(struct store *s, uint64_t *seq);
/* Returns whether the data files still had their names after the sync of the batch that has just
 * completed. With STORE_LOST, the next start would not find that batch. Valid until the next
 * store_submit(). */
const struct store_finding *store_batch_file_check(const struct store *s);

/* ---- The rows of the state, written later than the log ---- */

struct store_applied {                /* the log position that the rows reflect */
    struct raft_log_point last_entry; /* index 0: nothing was applied and there are no rows */
    uint64_t revision;
    uint64_t digest;       /* of all rows */
    bool is_from_snapshot; /* the rows came as a snapshot, so the log may end earlier */
};

/* Passes every row of the state to cb (borrowed), and gives the caller a reference to their applied
 * position in `out`. Call this between store_open() and store_start(). Returns 0, -RD_ECORRUPT
 * after logging, or the negative code with which cb stopped the work. */
typedef int store_row_cb(void *arg, const void *key, size_t key_size, const void *value,
                         size_t value_size);
int store_state_load(struct store *s, store_row_cb *cb, void *arg, struct store_applied *out);
/* Appends the summary that was last stored with a checkpoint to `out`, if there is one. */
void store_state_summary(struct store *s, struct buf *out);

struct store_row {
    const void *key; /* 1..65535 bytes; above 511 only in format 4 */
    size_t key_size;
    const void *value;
    size_t value_size;
    bool deleted;
};

/* Returns the disk format that the rows of a state at this feature level need. Format 3 is skipped,
 * because it belongs to log/. */
static inline uint32_t store_format_for_level(unsigned level)
{
    return level < 3 ? level : level + 1;
}

struct store_checkpoint {
    uint32_t format;        /* the format that the rows need, from store_format_for_level() */
    bool replaces_all_rows; /* these are all rows: delete the old ones */
    /* The rows are a part of a snapshot. They and `replaces_all_rows` change only the staged rows,
     * which a restart deletes, and the other fields are not used. */
    bool is_staged;
    bool promotes_staged_rows; /* first, the staged rows replace the old ones */
    const struct store_row *rows;
    uint32_t rows_count;
    struct store_applied applied; /* the log must durably have every entry up to this position */
    struct cursor summary; /* for store_state_summary(); borrowed like the rows, and may be empty */
};

/* Submits one checkpoint. Only one may be in flight. Its rows stay the caller's, and unchanged
 * until it completes. */
void store_state_submit(struct store *s, const struct store_checkpoint *checkpoint);
bool store_state_is_idle(
    struct store *s); /* true if no checkpoint is in flight, and no result waits */
int store_state_event_fd(const struct store *s);
/* Returns true if the submitted checkpoint has completed since the last call. `code` is then 0, or
 * says why nothing was written: -RD_EMAP_FULL (logged) or -RD_EDISK_FULL. Any other failure has
 * ended the process. */
bool store_state_take_result(struct store *s, int *code);

/* ---- Snapshots of the rows. Any thread may use one, but only one thread at a time ---- */

struct store_snapshot;

/* Opens a snapshot of the rows as they are on disk now, which later checkpoints do not change. The
 * caller gets a reference to their applied position. Returns NULL if there are no rows, or after
 * logging an error. */
struct store_snapshot *store_snapshot_open(struct store *s, struct store_applied *applied);
/* Gets the next row of a snapshot, borrowed until the next call. Returns 1, or 0 at the end.
 * Returns -RD_ENOT_READY if the snapshot has been open so long that the file has grown too much,
 * and has to be closed; or -RD_ECORRUPT after logging. */
int store_snapshot_next(struct store_snapshot *snapshot, struct store_row *out);
void store_snapshot_close(struct store_snapshot *snapshot);

/* Reads entries of completed batches, from LMDB and the tails, on the loop thread. It can be
 * used as raft_load_cb; `arg` is the store. If an entry is damaged, the process ends with status
 * 81, and the next start decides what to do. */
uint32_t store_load_entries(void *arg, raft_index first, uint32_t count_max, uint64_t bytes_max,
                            struct raft_entry *out);

/* ---- Checks while raftd runs. They wait for the disk, so each needs a thread of its own ---- */

/* Checks that the open files are still those in the data directory (presence.h). Call it after
 * store_start(). */
struct store_finding store_check_files(struct store *s);

struct
    store_digest_checker { /* checks rows against their digest. Any thread may call it, one at a time */
    void *(*open)(void);
    /* removes the row again if it is `deleted` */
    void (*count_row)(void *audit, const struct store_row *row);
    bool (*matches_digest)(void *audit, const struct store_applied *applied);
    void (*close)(void *audit);
};

/* Prepares a scrub, which reads and verifies all data files (scrub.h). Call it on the loop thread,
 * after any earlier scrub is over. */
void store_scrub_begin(struct store *s, const struct store_digest_checker *auditor);
/* Scrubs the next part of the files. Returns true if the scrub is over and `out` has its result.
 * False with STORE_UNCHECKED means that a read has failed and the next step repeats it, so give the
 * disk some time. */
bool store_scrub_step(struct store *s, struct store_finding *out);

struct store_bad_entry {
    raft_index index; /* 0: none */
    const char *why;
    raft_index applied_index; /* the state on disk contains the entries up to this one */
};

/* Returns the index of the last damaged log entry that the state on disk contains, after logging a
 * warning, or 0 if there is none. The caller has to trim the log up to that entry. Call this on the
 * loop thread after a scrub that ended with STORE_INTACT. */
raft_index store_scrub_entry_to_drop(struct store *s);

/* ---- Space on the file system ---- */

struct store_space {
    bool is_low; /* one of the two environments could reserve no more space; it is tried again */
    const char *path;                                  /* of that environment, or of log/ */
    uint64_t free_bytes;                               /* of the file system at the last attempt */
    uint64_t log_reserved_bytes, state_reserved_bytes; /* reserved ahead, beyond what each uses */
    /* the part of log_bytes that is kept for the time in which the disk is low */
    uint64_t log_emergency_bytes;
    uint64_t journal_only_bytes;   /* of the records that only the journal has */
    uint64_t wanted_reserve_bytes; /* the target for each of the two */
};

/* Gets the state of the disk space reservations. It makes no system call, so it can be called in
 * every turn. When `is_low` changes, store_event_fd() or store_state_event_fd() becomes
 * readable. */
void store_space_get(const struct store *s, struct store_space *out);

struct store_stats {
    uint32_t commit_p50_us, commit_p99_us; /* of the last 1,000 commits */
    uint64_t log_bytes, state_bytes;       /* of pages in use, and of the tails */
    uint64_t free_bytes; /* of the file system, up to 1 s old; UINT64_MAX: unknown */
};
/* These three return statistics without touching a file, because the store's threads keep the
 * numbers up to date. */
void store_stats_get(struct store *s, struct store_stats *out); /* sorts the commit times */
uint64_t store_disk_free(const struct store *s);                /* free_bytes of the stats */
uint64_t store_log_bytes(struct store *s); /* as in the stats; cheap enough for every commit */

/* Returns the node id of a data directory, even while a raftd uses it, or 0 if it has none or is
 * unreadable. Sets `is_used` if the store has votes or entries, so that no other node can use it.
 * Changes and logs nothing. It forks, so call it before there is a second thread. */
raft_id store_node_id(const char *data_dir, bool *is_used);
/* Returns true if node `id` has already run as a member with this data directory. It forks, so call
 * it before there is a second thread. */
bool store_has_run_as_member(const char *data_dir, raft_id id);

#endif
