/* locks.h - locks as text: their states, their table, and the details and history of a single lock.
 *
 * `answer` is an overview, or the answer to `locks` or `lock-history`. Threads: any. */
#ifndef RAFTD_RAFTCTL_TOP_LOCKS_H
#define RAFTD_RAFTCTL_TOP_LOCKS_H

#include <jansson.h>

#include "client/terminal.h"
#include "raftctl/top/picture.h"

/* Returns a new array of all locks, with and without a holder. Each row gains the field "state", a
 * number that is lower for a lock that needs more attention. */
json_t *locks_collect_rows(const json_t *answer);

/* Changes the "state" in an array from locks_collect_rows(), so that all abandoned locks but the
 * newest sort after the held locks. */
void locks_rank_abandoned_lower(json_t *rows);

/* Returns the number of locks that are not simply free, as those of finished jobs are. */
uint32_t locks_count_in_use(const json_t *rows);

enum line_style lock_row_style(const json_t *row);

/* If the lock is paused, appends `label` and a line such as "paused on web1 for 12m. raftctl resume
 * db ends that". */
void lock_put_pause_line(const json_t *answer, const json_t *row, const char *label,
                         struct buf *out);

/* Appends a line for each paused lock, and for each host that is stuck, out or not ready: "db: web2
 * is out: REASON". */
void locks_put_host_notes(const json_t *answer, const json_t *rows, struct buf *out);

/* Appends a summary of the locks in trouble, if any: "mail has no holder; db, web and 3 more are
 * flapping". */
void locks_put_problem_overview(const json_t *answer, struct buf *out);

/* Appends the details of one lock as labelled lines. `row` is an item of locks_collect_rows(). */
void lock_put_details(const json_t *answer, const json_t *row, struct buf *out);

/* These three fill an empty table with the locks, or with one lock's history. Scripts cut columns
 * by position, so for them new columns are at the end. */
void locks_fill_table(const json_t *answer, const json_t *rows, struct table *t);
void locks_fill_script_table(const json_t *answer, const json_t *rows, struct table *t);
void lock_fill_history_table(const json_t *answer, const json_t *changes, struct table *t);

#endif
