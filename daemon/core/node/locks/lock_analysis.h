/* lock_analysis.h - draws conclusions from the history of a lock (lock_history.h): whether the lock
 * is abandoned or flapping, and how long its service was down.
 *
 * docs/design/views.md has these rules in a table. Times are on the wall clock. Threads: any. */
#ifndef RAFTD_CORE_NODE_LOCKS_LOCK_ANALYSIS_H
#define RAFTD_CORE_NODE_LOCKS_LOCK_ANALYSIS_H

#include "core/node/leadership/leader_history.h"
#include "core/node/locks/lock_history.h"

enum { /* conf/prometheus/raftd.rules.yml has the same numbers */
       LOCK_FLAP_MS = 10 * 60 * 1000,
       LOCK_FLAP_FAILURES = 5,
       LOCK_FLAP_HOLDERS = 60,
};

struct lock_flaps { /* counts within the last LOCK_FLAP_MS */
    uint32_t recent_holder_count, recent_failure_count;
    bool is_flapping;
};

bool lock_analysis_is_failure(const struct lock_change *change);
/* Returns how many of the most recent holders in a row ended with an attach timeout. `r` may be
 * NULL. */
uint32_t lock_analysis_attach_timeouts(const struct lock_record *r);
/* Returns true if the lock counts as abandoned when its holder leaves with this change and no other
 * holder follows. That is so if the lock seems to belong to a service and not to a job. The record
 * must have a log. */
bool lock_analysis_end_abandons(const struct lock_record *r, const struct lock_change *change);

/* Returns the score of a record's log. The log with the lowest score is dropped to make space for a
 * new one. This function and the next four need a record with a log. */
uint64_t lock_analysis_keep_score(const struct lock_record *r, uint64_t now_ms);
/* Returns the record's rank for the LOCK_HISTORY_LATEST reserved logs, which give problems time to
 * show. A higher value wins, and 0 means that the record does not qualify. */
uint64_t lock_analysis_last_loss_rank(const struct lock_record *r);
bool lock_analysis_is_abandoned(const struct lock_record *r, uint64_t now_ms);
/* Returns true if the lock is held, was held within the last hour, or is abandoned. */
bool lock_analysis_is_visible(const struct lock_record *r, uint64_t now_ms);
struct lock_flaps lock_analysis_flaps(const struct lock_record *r, uint64_t now_ms);

/* Returns the longest time for which no program may have run before this change, or
 * LOCK_HISTORY_NO_GAP if that is not known. */
uint64_t lock_analysis_max_downtime(const struct lock_log *log, const struct lock_change *change,
                                    const struct leader_history *leaders);
/* Returns how long the previous holder may have been gone before this change, for example because
 * its host was off. Returns LOCK_HISTORY_NO_GAP if that is not known. */
uint64_t lock_analysis_undetected_ms(const struct lock_log *log, const struct lock_change *change,
                                     const struct leader_history *leaders);
/* Returns true if this change is an expiry, and this node lost the quorum in the time in which the
 * holder should have renewed its lease. */
bool lock_analysis_expired_without_quorum(const struct lock_log *log,
                                          const struct lock_change *change,
                                          const struct leader_history *leaders);

/* Returns the machine-readable word for the cause of a change. */
const char *lock_analysis_cause_word(const struct lock_change *change);
/* Appends a sentence that explains a change. `name` is the name of the member `change->previous`,
 * or "". */
void lock_analysis_put_reason(const struct lock_change *change, const char *name, struct buf *out);

#endif
