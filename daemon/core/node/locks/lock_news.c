#include "core/node/locks/lock_news.h"

#include "base/minmax.h"
#include "core/node/locks/lock_analysis.h"

/* Returns the earliest time at which a rate limit allows another log line. `until` is the limit's
 * state: the time until which the lines so far are paid for. */
static mono_ms next_allowed_line_at(mono_ms until, uint32_t burst, uint32_t every_ms)
{
    mono_ms credit = (mono_ms)(burst - 1) * every_ms;

    return until > credit ? until - credit : 0;
}

static void charge_rate_limit(mono_ms *until, mono_ms now, uint32_t every_ms)
{
    *until = mono_later(*until, now) + every_ms;
}

static bool has_failures_or_waiters(const struct lock_record *r)
{
    return r->had_waiter || r->log->is_abandoned || r->log->failure_count > 0;
}

/* Logs the pending changes of one lock, as far as the rate limits allow. Returns when the rest can
 * be logged, or UINT64_MAX if none is left. */
static mono_ms log_lock_changes(struct lock_change_logger *news, const struct lock_record *r,
                                mono_ms now, lock_news_cb *cb, void *arg)
{
    struct lock_log *log = r->log;
    mono_ms *all = &news->rate_limit_until[has_failures_or_waiters(r)];

    while (log->unreported_changes > 0) {
        mono_ms own_at =
            next_allowed_line_at(log->rate_limit_until, LOCK_NEWS_BURST, LOCK_NEWS_EVERY_MS);
        mono_ms all_at = next_allowed_line_at(*all, LOCK_NEWS_ALL_BURST, LOCK_NEWS_ALL_EVERY_MS);

        if (own_at > now || all_at > now) {
            return mono_later(own_at, all_at);
        }
        charge_rate_limit(&log->rate_limit_until, now, LOCK_NEWS_EVERY_MS);
        charge_rate_limit(all, now, LOCK_NEWS_ALL_EVERY_MS);
        bool is_last =
            next_allowed_line_at(log->rate_limit_until, LOCK_NEWS_BURST, LOCK_NEWS_EVERY_MS) >
                now ||
            next_allowed_line_at(*all, LOCK_NEWS_ALL_BURST, LOCK_NEWS_ALL_EVERY_MS) > now;
        uint32_t back = is_last ? 1 : min_u32(log->unreported_changes, log->count);

        cb(arg, r, &log->changes[log->count - back], log->unreported_changes - back);
        log->unreported_changes = back - 1;
    }
    return UINT64_MAX;
}

void lock_news_log_changes(struct lock_change_logger *news, struct lock_history *h, mono_ms now,
                           lock_news_cb *cb, void *arg)
{
    uint32_t first = news->next_lock_index;
    mono_ms due = UINT64_MAX;

    if (news->seen_history_edits == h->edit_count &&
        (news->next_line_at == 0 || now < news->next_line_at)) {
        return;
    }
    for (uint32_t i = 0; i < h->log_count; i++) {
        const struct lock_record *r = h->records_with_log[(first + i) % h->log_count];
        uint32_t unlogged = r->log->unreported_changes;

        if (unlogged > 0) {
            due = mono_earlier(due, log_lock_changes(news, r, now, cb, arg));
            news->next_lock_index = r->log->unreported_changes < unlogged
                                        ? (first + i + 1) % h->log_count
                                        : news->next_lock_index;
        }
    }
    news->seen_history_edits = h->edit_count;
    news->next_line_at = due == UINT64_MAX ? 0 : due;
}

uint64_t lock_news_take_skip_count(struct lock_change_logger *news, struct lock_history *h,
                                   mono_ms now)
{
    uint64_t count = now >= news->next_skip_report_at ? h->unreported_changes : 0;

    if (count > 0) {
        h->unreported_changes = 0;
        news->next_skip_report_at = now + LOCK_NEWS_EVERY_MS;
    }
    return count;
}

mono_ms lock_news_deadline(const struct lock_change_logger *news, const struct lock_history *h)
{
    return mono_earlier(news->next_line_at ? news->next_line_at : UINT64_MAX,
                        h->unreported_changes ? news->next_skip_report_at : UINT64_MAX);
}
