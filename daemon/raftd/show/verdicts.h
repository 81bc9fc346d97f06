/* verdicts.h - writes the leader's verdict on a member, which says why the leadership does or does
 * not move there, as text and as JSON. Threads: any. Ownership: text is appended. */
#ifndef RAFTD_RAFTD_SHOW_VERDICTS_H
#define RAFTD_RAFTD_SHOW_VERDICTS_H

#include "raftd/show/report.h"

/* Appends why the leadership does not move to member `m` now, and what would change that. The text
 * is worded to follow "because" or "but". Returns false and appends nothing if the verdict has no
 * such reason. */
bool verdict_put_reason(const struct report_members *all, const struct report_member *m,
                        struct buf *out);
/* Writes the member's JSON field `verdict`, which is null if there is no verdict. */
void verdict_put_json(struct jw *j, const struct report_members *all,
                      const struct report_member *m);

#endif
