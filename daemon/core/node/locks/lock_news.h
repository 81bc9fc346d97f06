/* lock_news.h - chooses the changes of locks (lock_history.h) that get a line in the log.
 *
 * Each lock has its own rate limit. Above it, only the lock's newest change is logged, as soon as
 * the limit allows. All locks share two more limits: one for locks with failures or a waiting
 * candidate, and one for the rest. Busy scripts therefore cannot hide a service.
 *
 * Threads: that of the history. Ownership: all zeros is the initial state. */
#ifndef RAFTD_CORE_NODE_LOCKS_LOCK_NEWS_H
#define RAFTD_CORE_NODE_LOCKS_LOCK_NEWS_H

#include "core/node/locks/lock_history.h"

enum {
    LOCK_NEWS_BURST = 20,       /* log lines that one lock may get at once */
    LOCK_NEWS_EVERY_MS = 10000, /* after the burst, one line per this interval */
    LOCK_NEWS_ALL_BURST = 200,
    LOCK_NEWS_ALL_EVERY_MS = 1000,
};

struct lock_change_logger {
    mono_ms rate_limit_until[2]; /* the shared limits: ordinary locks, then important ones */
    mono_ms next_skip_report_at; /* the rate limit of lock_news_take_skip_count() */
    mono_ms next_line_at;        /* when a pending change can be logged; 0 if none is pending */
    uint64_t seen_history_edits; /* the history's `seen_history_edits` at the last call */
    uint32_t next_lock_index;    /* the lock that is first in the next call */
};

/* Logs one change of a lock. `left_out` is the number of changes of this lock directly before it
 * that were not logged. */
typedef void lock_news_cb(void *arg, const struct lock_record *r, const struct lock_change *change,
                          uint32_t left_out);
void lock_news_log_changes(struct lock_change_logger *news, struct lock_history *h, mono_ms now,
                           lock_news_cb *cb, void *arg);
/* Returns and resets the number of changes that could not be logged because their lock's log was
 * dropped. Returns a nonzero count at most once per LOCK_NEWS_EVERY_MS. */
uint64_t lock_news_take_skip_count(struct lock_change_logger *news, struct lock_history *h,
                                   mono_ms now);
/* Returns when the rate limits next allow pending changes to be logged, or UINT64_MAX if none is
 * pending. */
mono_ms lock_news_deadline(const struct lock_change_logger *news, const struct lock_history *h);

#endif
