/* lock_verdict.h - what the history of a lock (lock_history.h) says about it.
 *
 * docs/design/views.md has these rules in a table. Times are on the wall clock. Threads: any. */
#ifndef RAFTD_CORE_NODE_LOCKS_LOCK_VERDICT_H
#define RAFTD_CORE_NODE_LOCKS_LOCK_VERDICT_H

#include "core/node/leadership/leader_history.h"
#include "core/node/locks/lock_history.h"

enum { /* conf/prometheus/raftd.rules.yml has the same numbers */
       LOCK_FLAP_MS = 10 * 60 * 1000,
       LOCK_FLAP_FAILURES = 5,
       LOCK_FLAP_HOLDERS = 60,
};

struct lock_flaps { /* within LOCK_FLAP_MS */
    uint32_t holders, failures;
    bool is_flapping;
};

bool lock_verdict_is_failure(const struct lock_change *change);
/* The number of holders that have last ended in this way, in a row. `r` may be NULL. */
uint32_t lock_verdict_attach_timeouts(const struct lock_record *r);
/* Is the lock a service's, if its holder leaves by this change and no other one follows? The
 * record has a log. */
bool lock_verdict_abandons(const struct lock_record *r, const struct lock_change *change);

/* These five need a record with a log. The log with the lowest worth makes room for a new one. */
uint64_t lock_verdict_worth(const struct lock_record *r, uint64_t now_ms);
/* To one of the LOCK_HISTORY_LATEST places, in which trouble has time to show. 0: none. */
uint64_t lock_verdict_claim(const struct lock_record *r);
bool lock_verdict_is_abandoned(const struct lock_record *r, uint64_t now_ms);
bool lock_verdict_is_visible(const struct lock_record *r, uint64_t now_ms); /* held, or lately */
struct lock_flaps lock_verdict_flaps(const struct lock_record *r, uint64_t now_ms);

/* The longest time for which no program may have run before this change of the log, or
 * LOCK_HISTORY_NO_GAP if that is not known. */
uint64_t lock_verdict_gap_max(const struct lock_log *log, const struct lock_change *change,
                              const struct leader_history *leaders);
/* For how long before this change the previous holder may have been gone, for example because its
 * host was off. LOCK_HISTORY_NO_GAP if that is not known. */
uint64_t lock_verdict_lost(const struct lock_log *log, const struct lock_change *change,
                           const struct leader_history *leaders);

const char *lock_verdict_word(const struct lock_change *change); /* the cause, for programs */
/* `name`: of the member `previous`, or "". */
void lock_verdict_put_reason(const struct lock_change *change, const char *name, struct buf *out);

#endif
