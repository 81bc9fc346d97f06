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
    struct uuid store;
    struct buf path; /* for messages */
    struct buf pages;
};

bool store_journal_exists(const struct store_dir *dir);
/* Reads the file once from end to end, and changes nothing. If the format says that it is needed,
 * `r` gets its batches. `r->is_sound`: it can be used again as it is. */
int store_journal_read(const struct store_dir *dir, const struct store_identity *identity,
                       struct store_replay *r);

void store_journal_init(struct store_journal *j, const struct store_dir *dir,
                        const struct uuid *store);
/* LMDB must have all of the old file. Opens it, or writes a new one and sets `at` to its first page.
 * If a new one does not fit, or `has_space` is false, it is not made, and that is no error. */
int store_journal_open(struct store_journal *j, const struct store_dir *dir, bool is_sound,
                       bool has_space, struct store_position *at);
/* The batch is durable when this returns. A failure ends the process. */
void store_journal_write(struct store_journal *j, const struct store_position *at,
                         const struct store_batch *batch);
void store_journal_done(struct store_journal *j);

#endif
