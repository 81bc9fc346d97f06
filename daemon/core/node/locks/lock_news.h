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

struct lock_news {
    mono_ms log_limit_until[2]; /* the shared limits: ordinary locks, then important ones */
    mono_ms counted_until;      /* the rate limit of lock_news_left_out() */
    mono_ms due;                /* when a pending change can be logged; 0 if none is pending */
    uint64_t edits;             /* the history's `edits` at the last call */
    uint32_t next;              /* the lock that is first in the next call */
};

/* Logs one change of a lock. `left_out` is the number of changes of this lock directly before it
 * that were not logged. */
typedef void lock_news_cb(void *arg, const struct lock_record *r, const struct lock_change *change,
                          uint32_t left_out);
void lock_news_log(struct lock_news *news, struct lock_history *h, mono_ms now, lock_news_cb *cb,
                   void *arg);
/* Returns and resets the number of changes that could not be logged because their lock's log was
 * dropped. Returns a nonzero count at most once per LOCK_NEWS_EVERY_MS. */
uint64_t lock_news_left_out(struct lock_news *news, struct lock_history *h, mono_ms now);
mono_ms lock_news_due(const struct lock_news *news,
                      /* Returns when the rate limits next allow pending changes to be logged, or
                       * UINT64_MAX if none is pending. */
                      const struct lock_history *h);

#endif
