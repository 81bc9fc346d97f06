/* journal.h - the file log/journal, which makes a batch durable with one sync.
 *
 * Threads:   the loop thread; store_journal_write() on the journal thread.
 * Errors:    0, or a negative code after one log line. */
#ifndef RAFTD_STORE_JOURNAL_H
#define RAFTD_STORE_JOURNAL_H

#include "store/dir.h"
#include "store/ring.h"

#define STORE_JOURNAL_NAME "log/journal"

struct store_journal {
    int fd; /* -1: there is no journal */
    struct uuid store_id;
    struct buf path; /* for messages */
    struct buf write_buffer;
};

bool store_journal_exists(const struct store_dir *dir);
/* Reads and verifies the whole journal, and changes nothing. If the identity's format says that a
 * replay is needed, `r` gets the batches. Sets `r->is_intact` if the file can be reused as it
 * is. */
int store_journal_read(const struct store_dir *dir, const struct store_identity *identity,
                       struct store_replay *r);

void store_journal_init(struct store_journal *j, const struct store_dir *dir,
                        const struct uuid *store);
/* Opens the journal for writing, or creates a new one and sets `at` to its first page. LMDB must
 * already have all batches of the old file. If a new journal does not fit, or `has_space` is false,
 * the store runs without one, which is no error. */
int store_journal_open(struct store_journal *j, const struct store_dir *dir, bool is_intact,
                       bool has_space, struct store_journal_position *at);
/* Writes a batch to the journal at position `at`, and syncs it. A failure ends the process. */
void store_journal_write(struct store_journal *j, const struct store_journal_position *at,
                         const struct store_batch *batch);
void store_journal_done(struct store_journal *j);

#endif
