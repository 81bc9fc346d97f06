/* locks.h - locks as text: their states, their table, and the details and history of one.
 *
 * `answer` is an overview, or the answer to `locks` or `lock-history`. Threads: any. */
#ifndef RAFTD_RAFTCTL_TOP_LOCKS_H
#define RAFTD_RAFTCTL_TOP_LOCKS_H

#include <jansson.h>

#include "client/terminal.h"
#include "raftctl/top/picture.h"

/* A new array of the locks with and without a holder. Each row gains the field "state", a number
 * that is lower for a lock that needs more attention. */
json_t *locks_rows(const json_t *answer);

/* Of the abandoned locks in such an array, only the newest one stays before the held ones. */
void locks_yield_to_held(json_t *rows);

/* All but the free ones, such as those of jobs. */
uint32_t locks_count_in_use(const json_t *rows);

enum style lock_style(const json_t *row);

/* Append "LABELpaused on web1 for 12m. raftctl resume db ends that" as a line, or nothing. */
void lock_put_pause_line(const json_t *answer, const json_t *row, const char *label,
                         struct buf *out);

/* Append a line for each pause, and for each host that is stuck, out or not ready:
 * "db: web2 is out: REASON". */
void locks_put_hosts(const json_t *answer, const json_t *rows, struct buf *out);

/* Append "mail has no holder; db, web and 3 more are flapping", or nothing. */
void locks_put_troubles(const json_t *answer, struct buf *out);

/* Append lines with labels. `row` is one of locks_rows(). */
void lock_put_details(const json_t *answer, const json_t *row, struct buf *out);

/* Fill an empty table. Scripts cut columns, so for them new columns are at the end. */
void locks_fill(const json_t *answer, const json_t *rows, struct table *t);
void locks_fill_for_scripts(const json_t *answer, const json_t *rows, struct table *t);
void lock_fill_history(const json_t *answer, const json_t *changes, struct table *t);

#endif
