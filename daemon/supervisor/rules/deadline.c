#include "supervisor/rules/deadline.h"

#include "base/minmax.h"
#include "base/mono.h"
#include "base/ttl.h"

void deadline_init(struct deadline *d, uint64_t grace_ms)
{
    *d = (struct deadline){.grace_ms = grace_ms, .next_request_at = UINT64_MAX};
}

uint64_t deadline_next_request_at(const struct deadline *d)
{
    return d->is_request_pending || d->is_claim_lost ? UINT64_MAX : d->next_request_at;
}

void deadline_renew_now(struct deadline *d)
{
    d->next_request_at = 0;
}

void deadline_renew_by(struct deadline *d, uint64_t at)
{
    d->next_request_at = mono_earlier(at, d->next_request_at);
}

void deadline_record_request(struct deadline *d, uint64_t now)
{
    d->is_request_pending = true;
    d->request_sent_at = now;
    d->stalled_ms[1] = d->stalled_ms[0];
    d->stalled_ms[0] = 0;
    d->next_request_at = UINT64_MAX; /* a later deadline_renew_now() schedules another request */
}

void deadline_mark_claim_lost(struct deadline *d)
{
    d->is_claim_lost = true;
}

void deadline_skip_answer(struct deadline *d)
{
    d->is_request_pending = false;
    deadline_renew_now(d);
}

void deadline_schedule_renewal(struct deadline *d, uint64_t remaining_ms, uint64_t now)
{
    uint64_t at = d->request_sent_at + ttl_renewal_interval_ms(remaining_ms, d->has_short_ttl) /
                                           (d->renews_twice_as_often ? 2 : 1);
    uint64_t earliest = now + DEADLINE_PACE_MS;

    deadline_renew_by(d, mono_later(at, earliest));
}

/* Extends the claim to `remaining_ms` after the request was sent. Never shortens it, because an
 * earlier claim stays valid. */
static void extend_claim(struct deadline *d, uint64_t remaining_ms)
{
    uint64_t ends_at = d->request_sent_at + remaining_ms;

    d->longest_claim_ms = max_u64(remaining_ms, d->longest_claim_ms);
    d->ends_at = mono_later(ends_at, d->ends_at);
}

static enum deadline_decision begin_claim(struct deadline *d, const struct deadline_answer *a,
                                          uint64_t now)
{
    d->longest_claim_ms = d->ends_at = 0;
    extend_claim(d, a->remaining_ms);
    deadline_schedule_renewal(d, a->remaining_ms, now);
    if (now >= deadline_term_at(d)) { /* the program would get SIGTERM as soon as it runs */
        return DEADLINE_NONE;
    }
    if (now + d->min_claim_ms > d->ends_at) {
        return DEADLINE_NONE;
    }
    d->fence = a->fence;
    return DEADLINE_BEGINS;
}

enum deadline_decision deadline_apply_answer(struct deadline *d, const struct deadline_answer *a,
                                             uint64_t now)
{
    bool leads = a->is_leader && a->fence != 0;

    d->is_request_pending = false;
    if (d->is_claim_lost) {
        return DEADLINE_LOST;
    }
    if (d->fence == 0) {
        return leads ? begin_claim(d, a, now) : DEADLINE_NONE;
    }
    if (!leads || a->fence != d->fence) {
        d->is_claim_lost = true;
        return DEADLINE_LOST;
    }
    extend_claim(d, a->remaining_ms);
    deadline_schedule_renewal(d, a->remaining_ms, now);
    return DEADLINE_CONTINUES;
}

static uint64_t subtract_or_zero(uint64_t at, uint64_t ms)
{
    return at > ms ? at - ms : 0;
}

uint64_t deadline_margin_ms(const struct deadline *d)
{
    uint64_t tenth = d->longest_claim_ms / 10;

    return max_u64(tenth, DEADLINE_MARGIN_MIN_MS);
}

uint64_t deadline_kill_at(const struct deadline *d)
{
    return subtract_or_zero(d->ends_at, deadline_margin_ms(d));
}

/* Returns the time at which the program gets SIGTERM unless the claim is renewed. Only a small part
 * of the claim is reserved for the stop, although many programs need longer, because raftd needs
 * the rest to answer. */
uint64_t deadline_term_at(const struct deadline *d)
{
    uint64_t pace_ms = ttl_renewal_interval_ms(d->longest_claim_ms, d->has_short_ttl);

    return subtract_or_zero(deadline_kill_at(d), min_u64(pace_ms, d->grace_ms));
}

uint64_t deadline_unanswered_ms(const struct deadline *d, uint64_t now)
{
    uint64_t open_ms = d->is_request_pending ? now - d->request_sent_at : 0;

    return open_ms >= ttl_renewal_interval_ms(d->longest_claim_ms, d->has_short_ttl) ? open_ms : 0;
}

/* Returns for how many ms raftctl was stalled if that explains a missed renewal, and otherwise 0. A
 * claim survives a stall of a quarter of its length. raftd is the cause instead if it was silent
 * for a quarter longer than the stall. */
uint64_t deadline_stalled_ms(const struct deadline *d, uint64_t now)
{
    const uint64_t ms = d->stalled_ms[0] + d->stalled_ms[1], quarter_ms = d->longest_claim_ms / 4;

    return ms >= quarter_ms && deadline_unanswered_ms(d, now) < ms + quarter_ms ? ms : 0;
}
