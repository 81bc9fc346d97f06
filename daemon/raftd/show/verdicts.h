/* verdicts.h - the leader's verdict on a member, in words and as JSON, from plain data.
 * Threads: any. Ownership: text is appended. */
#ifndef RAFTD_RAFTD_SHOW_VERDICTS_H
#define RAFTD_RAFTD_SHOW_VERDICTS_H

#include "raftd/show/report.h"

/* Appends why the leadership does not go to that member now, and what ends that. The text follows
 * "because" or "but". False: the verdict has no such reason, and nothing is appended. */
bool verdict_put_reason(const struct report_members *all, const struct report_member *m,
                        struct buf *out);
void verdict_put(struct jw *j, const struct report_members *all, const struct report_member *m);

#endif
