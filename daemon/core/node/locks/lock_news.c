#include "core/node/locks/lock_news.h"

#include "base/minmax.h"
#include "core/node/locks/lock_analysis.h"

/* Returns the earliest time at which a rate limit allows another log line. `until` is the limit's
 * state: the time until which the lines so far are paid for. */
static mono_ms allows_at(mono_ms until, uint32_t burst, uint32_t every_ms)
{
    mono_ms credit = (mono_ms)(burst - 1) * every_ms;

    return until > credit ? until - credit : 0;
}

static void charge_limit(mono_ms *until, mono_ms now, uint32_t every_ms)
{
    *until = mono_later(*until, now) + every_ms;
}

static bool is_important(const struct lock_record *r)
{
    return r->had_waiter || r->log->is_abandoned || r->log->failures > 0;
}

/* Logs the pending changes of one lock, as far as the rate limits allow. Returns when the rest can
 * be logged, or UINT64_MAX if none is left. */
static mono_ms log_lock_changes(struct lock_news *news, const struct lock_record *r, mono_ms now,
                                lock_news_cb *cb, void *arg)
{
    struct lock_log *log = r->log;
    mono_ms *all = &news->log_limit_until[is_important(r)];

    while (log->unlogged > 0) {
        mono_ms own_at = allows_at(log->log_limit_until, LOCK_NEWS_BURST, LOCK_NEWS_EVERY_MS);
        mono_ms all_at = allows_at(*all, LOCK_NEWS_ALL_BURST, LOCK_NEWS_ALL_EVERY_MS);

        if (own_at > now || all_at > now) {
            return mono_later(own_at, all_at);
        }
        charge_limit(&log->log_limit_until, now, LOCK_NEWS_EVERY_MS);
        charge_limit(all, now, LOCK_NEWS_ALL_EVERY_MS);
        bool is_last = allows_at(log->log_limit_until, LOCK_NEWS_BURST, LOCK_NEWS_EVERY_MS) > now ||
                       allows_at(*all, LOCK_NEWS_ALL_BURST, LOCK_NEWS_ALL_EVERY_MS) > now;
        uint32_t back = is_last ? 1 : min_u32(log->unlogged, log->count);

        cb(arg, r, &log->changes[log->count - back], log->unlogged - back);
        log->unlogged = back - 1;
    }
    return UINT64_MAX;
}

void lock_news_log(struct lock_news *news, struct lock_history *h, mono_ms now, lock_news_cb *cb,
                   void *arg)
{
    uint32_t first = news->next;
    mono_ms due = UINT64_MAX;

    if (news->edits == h->edits && (news->due == 0 || now < news->due)) {
        return;
    }
    for (uint32_t i = 0; i < h->count; i++) {
        const struct lock_record *r = h->logged[(first + i) % h->count];
        uint32_t unlogged = r->log->unlogged;

        if (unlogged > 0) {
            due = mono_earlier(due, log_lock_changes(news, r, now, cb, arg));
            news->next = r->log->unlogged < unlogged ? (first + i + 1) % h->count : news->next;
        }
    }
    news->edits = h->edits;
    news->due = due == UINT64_MAX ? 0 : due;
}

uint64_t lock_news_left_out(struct lock_news *news, struct lock_history *h, mono_ms now)
{
    uint64_t count = now >= news->counted_until ? h->unlogged : 0;

    if (count > 0) {
        h->unlogged = 0;
        news->counted_until = now + LOCK_NEWS_EVERY_MS;
    }
    return count;
}

mono_ms lock_news_due(const struct lock_news *news, const struct lock_history *h)
{
    return mono_earlier(news->due ? news->due : UINT64_MAX,
                        h->unlogged ? news->counted_until : UINT64_MAX);
}
