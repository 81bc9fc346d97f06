/* scrub.h - reads all of log/ and state/ from the disk while raftd runs, in short steps.
 *
 * The scrub reads with O_DIRECT, and follows the pages itself (pages.h). So it sees what the next
 * boot would see, and no damage can end the process. A step ends at a key, and the next step
 * continues after that key in the newest commit.
 *
 * A log entry has its own checksum, but the rows only have one digest. So a checkpoint that changes
 * a row that was already scrubbed corrects the count (row.h), and checkpoints alternate with the
 * steps.
 *
 * Entries are verified by the same rules as at startup (rlog.h). A damaged entry is evaluated last,
 * because only a state that has passed the scrub can replace it.
 *
 * The journal only has to be readable, because a start reads all of it. Its content is not
 * verified, since LMDB has each of its batches after about a second.
 *
 * Threads: any, one at a time. */
#ifndef RAFTD_STORE_SCRUB_H
#define RAFTD_STORE_SCRUB_H

#include "store/files.h"
#include "store/pages.h"
#include "store/rlog.h"
#include "store/rows.h"

enum store_scrub_file { STORE_SCRUB_LOG, STORE_SCRUB_STATE, STORE_SCRUB_JOURNAL };

struct store_scrub {
    const struct store_files *files;
    struct store_rows *rows;
    const struct store_digest_checker *digest_checker;
    raft_index last_index_to_check; /* later entries were written after the scrub began */
    int journal_fd;                 /* -1: there is no journal */
    enum store_scrub_file current_file;
    struct store_partial_check partial_check; /* of the current file */
    uint32_t consecutive_failures;         /* steps in a row that have met damage or a read error */
    uint32_t rereads;                      /* of the current part, because it has a damaged entry */
    struct store_bad_entry last_bad_entry; /* the last damaged entry so far */
    struct store_scrub_tally row_tally;
    /* Of the current step: */
    struct store_log_walk log_walk;
    struct store_bad_entry
        suspect_entry; /* becomes `last_bad_entry` if each reread finds a damaged entry */
    bool has_seen_database;
    struct store_applied applied; /* without its membership */
};

void store_scrub_init(struct store_scrub *s, const struct store_files *files, int journal_fd,
                      struct store_rows *rows, const struct store_digest_checker *auditor,
                      raft_index last);
/* Runs one step of the scrub. Returns true if the scrub is over and `out` has its result; see
 * store_scrub_step(). */
bool store_scrub_run_step(struct store_scrub *s, struct store_finding *out);
void store_scrub_done(struct store_scrub *s); /* call it after the state thread has ended */

#endif
