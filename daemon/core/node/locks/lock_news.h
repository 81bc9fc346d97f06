/* lock_news.h - chooses the changes of locks (lock_history.h) that get a line in the log.
 *
 * Each lock has a limit of its own. Above it, only its newest change is told, as soon as the limit
 * allows. All locks together have two more limits: one for troubles and for locks with a waiting
 * contestant, and one for the rest. So busy scripts cannot hide a service.
 *
 * Threads: that of the history. Ownership: all zeros is the state at the start. */
#ifndef RAFTD_CORE_NODE_LOCKS_LOCK_NEWS_H
#define RAFTD_CORE_NODE_LOCKS_LOCK_NEWS_H

#include "core/node/locks/lock_history.h"

enum {
    LOCK_NEWS_BURST = 20,       /* lines of one lock at once, */
    LOCK_NEWS_EVERY_MS = 10000, /* and then one in this time */
    LOCK_NEWS_ALL_BURST = 200,
    LOCK_NEWS_ALL_EVERY_MS = 1000,
};

struct lock_news {
    mono_ms told_until[2]; /* the limits for the rest, and for troubles */
    mono_ms counted_until; /* the limit of lock_news_left_out() */
    mono_ms due;           /* when a change that waits can be told; 0: none waits */
    uint64_t edits;        /* of the history, as of the last call */
    uint32_t next;         /* the lock that is first in the next call */
};

/* `left_out`: the changes of this lock right before this one that were not told. */
typedef void lock_news_cb(void *arg, const struct lock_record *r, const struct lock_change *change,
                          uint32_t left_out);
void lock_news_tell(struct lock_news *news, struct lock_history *h, mono_ms now, lock_news_cb *cb,
                    void *arg);
/* The number of other changes that were not told, at most once in LOCK_NEWS_EVERY_MS; else 0. */
uint64_t lock_news_left_out(struct lock_news *news, struct lock_history *h, mono_ms now);
mono_ms lock_news_due(const struct lock_news *news,
                      const struct lock_history *h); /* or UINT64_MAX */

#endif
