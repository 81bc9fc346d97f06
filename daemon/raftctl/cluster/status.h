/* status.h - the answers that show the cluster, as text: status, members, leader, is-leader, watch.
 * Fields that raftd did not send are left out or shown as "-". Threads: any. */
#ifndef RAFTD_RAFTCTL_CLUSTER_STATUS_H
#define RAFTD_RAFTCTL_CLUSTER_STATUS_H

#include "client/command.h"
#include "client/terminal.h"

render_fn render_status, render_members, render_leader, render_is_leader;
int exit_status_of_leader(const json_t *answer, struct ctl_error *e);
int exit_status_of_is_leader(const json_t *answer, struct ctl_error *e);

/* Appends one line of the output of `watch`, with its newline. */
void render_watch_line(const json_t *answer, struct buf *out);

/* ---- The parts of `status` that `top` shows, too. Each appends whole lines. ---- */

enum { STATUS_INDENT = 10 }; /* the column in which the text behind a label begins */

void status_put_node(const json_t *status, struct buf *out);
void status_put_leader(const json_t *status, uint64_t lease_ms /* 0: unknown */, struct buf *out);
void status_put_applications(const json_t *status, size_t most, struct buf *out);
void status_put_disk(const json_t *disk, struct buf *out);

/* Returns a new JSON array with the members sorted by name, web2 before web10. Members without a
 * name follow, sorted by id. */
json_t *status_sort_members(const json_t *members);

/* Appends a line for each member that is not connected or has not joined, with the reason. These
 * sentences are too long for the table. */
void status_put_connection_errors(const json_t *members, struct buf *out);

/* The columns of the table that status_fill_member_table() fills. The caller passes an empty table,
 * and chooses which columns a narrow terminal may drop. */
enum {
    MEMBER_NAME = 1,
    MEMBER_ID,
    MEMBER_ROLE,
    MEMBER_ADDRESS,
    MEMBER_LAG,
    MEMBER_CONTACT,
    MEMBER_ANSWERS,
    MEMBER_DISK,
    MEMBER_VERSION,
};
void status_fill_member_table(const json_t *status, const json_t *members, struct table *t);

#endif
