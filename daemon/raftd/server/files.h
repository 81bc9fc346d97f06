/* files.h - checks that this node's data files are intact, and reacts if they are not.
 *
 * One background job checks each second that the files still exist. Another one, the scrub, reads
 * them once a day. The store also checks the names of the files after each batch. A check that
 * fails or is late is only a warning.
 *
 * Threads: loop thread, except `server_auditor`. */
#ifndef RAFTD_RAFTD_SERVER_FILES_H
#define RAFTD_RAFTD_SERVER_FILES_H

#include "base/mono.h"
#include "store/store.h"

struct server;
struct node_out;

struct data_files_check {
    struct background_job *background_job; /* NULL before the first such check */
    mono_ms run_starts_at;                 /* start of the job's next run, or of the current one */
    struct store_finding last_result;      /* the result of the last finished check */
    struct files_check_job {
        struct store *store;
        struct store_finding result;
        bool is_scrub_complete;
        uint64_t took_us;
    } job_data;
};

struct server_file_integrity {
    struct data_files_check existence_check, scrub;
    bool is_check_result_stale; /* a batch has found a loss since the running check began */
    mono_ms scrub_every_ms;
    mono_ms next_scrub_at;             /* when the next scrub begins */
    mono_ms scrub_began;               /* start of the latest scrub */
    mono_ms fast_scrub_from;           /* from then on, the scrub has short pauses */
    mono_ms suspect_scrub_not_before;  /* the earliest time at which a suspicion starts a scrub */
    bool is_scrubbing;                 /* a scrub has begun, and not ended yet */
    bool suspects_damage;              /* a scrub has to begin soon */
    struct store_finding worst_damage; /* the worst damage so far; kept until the process ends */
};

extern const struct store_digest_checker server_auditor; /* lets the store use core/state/audit.h */

void server_files_open(struct server *s);
/* Collects the results of the file checks, starts those that are due, and updates the problems.
 * Call it before the node learns of a completed batch. */
void server_files_turn(struct server *s);
/* Reports to the node if the store found a data file missing after the last batch. The node then
 * holds the batch back until a later check finds all files again. Call it between the completion of
 * a batch and node_persisted(). */
void server_files_report_if_lost(struct server *s);
/* Schedules a scrub if another member has refused a snapshot from this node. */
void server_files_scrub_if_refused(struct server *s, const struct node_out *out);
mono_ms server_files_due(const struct server *s);
/* Logs an error and exits the process, because a read from the disk hangs during a stop. */
[[noreturn]] void server_exit_on_hung_read(const struct server *s);
/* Ends the background checks of the files. Call it before the store is closed. */
void server_files_close(struct server *s);

/* Schedules a scrub, because a snapshot or a backup has met possible damage. `is_certain` means
 * that its rows did not match their digest. */
void server_files_suspect_damage(struct server *s, bool is_certain);

/* Returns the worst known status of the data files. A check that has failed (STORE_UNCHECKED)
 * counts as STORE_INTACT. */
enum store_file_status server_files_status(const struct server *s);

#endif
