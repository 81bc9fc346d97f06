/* application_list.h - one row for each application, as sentences and as JSON, from plain data.
 * Threads: any. Ownership: the rows borrow the table; text is appended. */
#ifndef RAFTD_RAFTD_SHOW_APPLICATION_LIST_H
#define RAFTD_RAFTD_SHOW_APPLICATION_LIST_H

#include "raftd/show/report.h"

#define APPLICATION_ROW_EACH(r, s)                                                                 \
    for (const struct application_row *(r) = (s)->application.rows;                                \
         (r) < (s)->application.rows + (s)->application.rows_count; (r)++)

enum application_loss { LOSS_NONE, LOSS_STOPPED, LOSS_FAILED, LOSS_MAJORITY };

struct application_copy { /* an application on one member */
    bool runs, waits;
    enum application_loss loss;
    uint32_t loss_ms; /* its age */
};
struct application_copy application_copy(const struct report_status *s,
                                         const struct application_row *r, raft_id member);

/* Completes s->application. Needs the members. */
void application_list_fill(struct report_status *s);
/* Appends the sentences on an application that is down, with its label. NULL: those on all. */
void application_list_put_down(const struct report_status *s, const struct table_column *column,
                               const struct service_record *record, struct buf *out);
/* Gives each row its record. `down` has a bit for each column that is listed as a problem. */
void application_list_add_records(struct report_status *s, const struct service_table *records,
                                  uint64_t down);
void application_list_put(struct jw *j, const struct report_status *s);

#endif
