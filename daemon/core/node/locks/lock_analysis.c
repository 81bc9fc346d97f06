#include "core/node/locks/lock_analysis.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/minmax.h"
#include "core/node/locks/lock_words.h"

enum {
    MINUTE_MS = 60 * 1000,
    HOUR_MS = 60 * MINUTE_MS,
    DAY_MS = 24 * HOUR_MS,
    WEEK_MS = 7 * DAY_MS,
    TROUBLE_SCORE = WEEK_MS + DAY_MS, /* above the score of any lock without problems */
    JOB_RELEASES = 2,
    REPEAT_MS = 3000, /* a release that waited for a leader arrives within this time */
};

/* Returns the time from `then_ms` to `now_ms`, or 0 if it is negative, because the clocks of two
 * leaders may differ. Unlike mono_ms_left(), it subtracts no margin. */
static uint64_t elapsed_ms(uint64_t then_ms, uint64_t now_ms)
{
    return now_ms - mono_earlier(then_ms, now_ms);
}

/* ---- Words ---- */

#define CAUSE(cause, word, reason, place) [cause] = {word, reason, place},
static const struct {
    const char *word, *reason, *preposition;
} causes[LOCK_CAUSES] = {LOCK_CAUSE_WORDS(CAUSE)};
#undef CAUSE

const char *lock_analysis_cause_word(const struct lock_change *change)
{
    return causes[change->cause].word;
}

void lock_analysis_put_reason(const struct lock_change *change, const char *name, struct buf *out)
{
    const char *place = change->previous_member ? causes[change->cause].preposition : NULL;
    char number[24];

    (void)snprintf(number, sizeof number, "node %" PRIu32, change->previous_member);
    name = name[0] ? name : number;
    if (change->failure &&
        (change->cause == LOCK_END_DIED || change->cause == LOCK_END_CHECK_FAILED)) {
        cause_put_text(&change->failure->cause, place ? name : NULL, out);
    } else if (place) {
        buf_printf(out, "%s %s %s", causes[change->cause].reason, place, name);
    } else {
        buf_put_str(out, causes[change->cause].reason);
    }
    if (change->was_killed) {
        buf_put_str(out, "; its program did not stop in time, and was killed");
    }
    if (lock_change_is_unused_expiry(change)) {
        buf_put_str(out, "; that client was next, and never ran");
    }
    if (change->is_evicted) {
        buf_put_str(out, "; this client was evicted while it waited, and does not run");
    }
}

/* ---- The gap ---- */

/* Returns the number of entries in the leader history up to the change `end`, or 0 if this node did
 * not see them. A node may record a new leader a little after that leader's first entries. */
static uint32_t count_leader_changes_until(const struct leader_history *leaders,
                                           const struct lock_change *end)
{
    uint32_t count = 0;

    while (count < leaders->count && leader_history_get(leaders, count)->at_ms <= end->at_ms) {
        count++;
    }
    const struct leader_history_change *last =
        count ? leader_history_get(leaders, count - 1) : NULL;
    if (!last || !last->leader || last->term >= end->term) {
        return count;
    }
    const struct leader_history_change *next = leader_history_get(leaders, count);
    return count < leaders->count && next->leader && next->term == end->term ? count + 1 : 0;
}

/* Returns how long after an election the end of a holder may still have been delayed by that
 * election. A release waits for a leader, and each new leader extends a lease by at most its TTL
 * and a grace period. */
static uint64_t max_election_delay_ms(const struct lock_change *end)
{
    return end->expired_ttl_ms ? end->expired_ttl_ms + end->expired_ttl_ms / 2 : REPEAT_MS;
}

/* Returns how long times without a leader may have delayed the end of a holder that began at
 * `begin_ms`, or LOCK_HISTORY_NO_GAP if that is not known. */
static uint64_t leaderless_delay_ms(const struct lock_change *end, uint64_t begin_ms,
                                    const struct leader_history *leaders)
{
    uint64_t reach_ms = max_election_delay_ms(end);
    uint64_t from_ms = end->at_ms;

    for (uint32_t i = count_leader_changes_until(leaders, end); i-- > 0;) {
        const struct leader_history_change *c = leader_history_get(leaders, i);

        if (c->leader && (c->at_ms <= begin_ms || elapsed_ms(c->at_ms, from_ms) >= reach_ms)) {
            return end->at_ms - from_ms;
        }
        if (c->cause == LEADER_HISTORY_STARTED_UNCLEAN) {
            break;
        }
        if (!c->leader || end->expired_ttl_ms) {
            from_ms = mono_earlier(from_ms, c->at_ms);
        }
    }
    return LOCK_HISTORY_NO_GAP;
}

/* Returns the change with which the holder began that `end` ends, or NULL if this node did not see
 * it. */
static const struct lock_change *find_holder_start(const struct lock_log *log,
                                                   const struct lock_change *end)
{
    return end > log->changes && end[-1].term ? end - 1 : NULL;
}

/* Returns how long before the change `end` the holder's program may already have stopped, or
 * LOCK_HISTORY_NO_GAP if that is not known. */
static uint64_t downtime_before_end_ms(const struct lock_change *end,
                                       const struct lock_change *begin,
                                       const struct leader_history *leaders)
{
    uint64_t begin_ms = begin ? begin->at_ms : 0;
    uint64_t delay_ms = leaderless_delay_ms(end, begin_ms, leaders);

    if (delay_ms == LOCK_HISTORY_NO_GAP) {
        return begin && begin->term == end->term ? end->expired_ttl_ms : delay_ms;
    }
    return max_u64(min_u64(delay_ms + end->expired_ttl_ms, elapsed_ms(begin_ms, end->at_ms)),
                   end->expired_ttl_ms);
}

uint64_t lock_analysis_undetected_ms(const struct lock_log *log, const struct lock_change *change,
                                     const struct leader_history *leaders)
{
    const bool ends_holder =
        lock_cause_is_end(change->cause) && change > log->changes && change[-1].fence;

    return ends_holder ? downtime_before_end_ms(change, find_holder_start(log, change), leaders)
                       : 0;
}

bool lock_analysis_expired_without_quorum(const struct lock_log *log,
                                          const struct lock_change *change,
                                          const struct leader_history *leaders)
{
    const uint64_t lost_ms = lock_analysis_undetected_ms(log, change, leaders);

    if (change->cause != LOCK_END_EXPIRED || !lost_ms || lost_ms == LOCK_HISTORY_NO_GAP) {
        return false;
    }
    for (uint32_t i = count_leader_changes_until(leaders, change); i-- > 0;) {
        const struct leader_history_change *c = leader_history_get(leaders, i);

        if (c->cause == LEADER_HISTORY_NO_QUORUM) {
            return c->at_ms >= change[-1].at_ms && elapsed_ms(c->at_ms, change->at_ms) < lost_ms;
        }
    }
    return false;
}

/* Returns true if a holder whose lease expired may never have run, because its last renewal may
 * date from when it was still waiting. That happens after a power cut of all hosts. */
static bool may_not_have_run(const struct lock_change *end, const struct lock_change *begin,
                             const struct leader_history *leaders)
{
    if (!begin || !lock_change_is_unreported_expiry(end) || !lock_cause_is_end(begin->cause)) {
        return false;
    }
    const uint64_t delay_ms = leaderless_delay_ms(end, 0, leaders);
    return !begin->fence || elapsed_ms(begin->at_ms, end->at_ms) <
                                (delay_ms == LOCK_HISTORY_NO_GAP ? max_election_delay_ms(end)
                                                                 : delay_ms + end->expired_ttl_ms);
}

uint64_t lock_analysis_max_downtime(const struct lock_log *log, const struct lock_change *change,
                                    const struct leader_history *leaders)
{
    bool was_free = change->cause == LOCK_CAUSE_ACQUIRED;

    if (change->free_before_ms == LOCK_HISTORY_NO_GAP || (was_free && change == log->changes)) {
        return LOCK_HISTORY_NO_GAP;
    }
    const struct lock_change *end = was_free ? change - 1 : change,
                             *begin = find_holder_start(log, end);

    while (may_not_have_run(end, begin, leaders) && !begin->is_evicted) {
        end = begin;
        begin = find_holder_start(log, end);
    }
    if (change->is_evicted || (begin && begin->is_evicted) || lock_change_is_unused_expiry(end)) {
        return LOCK_HISTORY_NO_GAP;
    }
    const uint64_t lost_ms = downtime_before_end_ms(end, begin, leaders);
    return lost_ms == LOCK_HISTORY_NO_GAP
               ? lost_ms
               : max_u64(change->free_before_ms, elapsed_ms(end->at_ms, change->at_ms)) + lost_ms;
}

/* ---- Service or job ---- */

bool lock_analysis_is_failure(const struct lock_change *change)
{
    return change->cause == LOCK_END_DIED || change->cause == LOCK_END_EXPIRED ||
           change->cause == LOCK_END_CHECK_FAILED || change->cause == LOCK_END_ADDRESS_TAKEN ||
           change->cause == LOCK_END_ATTACH_TIMEOUT;
}

uint32_t lock_analysis_attach_timeouts(const struct lock_record *r)
{
    uint32_t count = 0;

    for (uint32_t i = 0; r && r->log && i < r->log->count; i++) {
        const unsigned cause = r->log->changes[i].cause;

        if (lock_cause_is_end(cause)) {
            count = cause == LOCK_END_ATTACH_TIMEOUT ? count + 1 : 0;
        }
    }
    return count;
}

/* Returns true if a lock seems to belong to a job: its holders usually release it themselves, and
 * it was last free for longer than `busy_ms`, the time for which it has now been held. */
static bool is_lock_of_job(const struct lock_log *log, uint64_t busy_ms)
{
    uint32_t releases = 0, others = 0; /* changes that left the lock free */
    uint64_t gap_ms = 0;

    for (uint32_t i = 0; i < log->count; i++) {
        const struct lock_change *c = &log->changes[i];

        releases += !c->fence && c->cause == LOCK_END_RELEASED;
        others += !c->fence && c->cause != LOCK_END_RELEASED;
        gap_ms = c->cause == LOCK_CAUSE_ACQUIRED ? c->free_before_ms : gap_ms;
    }
    return releases >= JOB_RELEASES && releases > others && gap_ms > busy_ms;
}

/* Returns true if the holder before the present one ended with a failure. The log must end with the
 * present holder. */
static bool has_previous_holder_failed(const struct lock_log *log)
{
    return log->count > 1 && lock_analysis_is_failure(&log->changes[log->count - 2]);
}

bool lock_analysis_end_abandons(const struct lock_record *r, const struct lock_change *change)
{
    uint64_t busy_ms = elapsed_ms(r->busy_since_ms + change->expired_ttl_ms, change->at_ms);
    bool lost_its_lease = r->holder_reports_stops && change->cause != LOCK_END_DIED;

    switch (change->cause) {
    case LOCK_END_RELEASED:
        return !r->holder_reports_stops && r->had_waiter && busy_ms >= HOUR_MS;
    case LOCK_END_DIED:
    case LOCK_END_EXPIRED:
    case LOCK_END_EVICTED:
        return r->log->is_abandoned || has_previous_holder_failed(r->log) ||
               ((r->had_waiter || busy_ms >= MINUTE_MS || lost_its_lease) &&
                !is_lock_of_job(r->log, busy_ms));
    default:
        return change->cause != LOCK_CAUSE_UNSEEN;
    }
}

bool lock_analysis_is_abandoned(const struct lock_record *r, uint64_t now_ms)
{
    return !r->fence && r->log->is_abandoned && elapsed_ms(r->changed_at_ms, now_ms) < DAY_MS;
}

bool lock_analysis_is_visible(const struct lock_record *r, uint64_t now_ms)
{
    return r->fence || elapsed_ms(r->changed_at_ms, now_ms) < HOUR_MS ||
           lock_analysis_is_abandoned(r, now_ms);
}

/* Returns the score of a record's log, which is based on how long the lock's name has been in use.
 * The log of a single holder says little more than its record, so that time then counts only in
 * part. A lock in use scores higher than a short-lived lock that is over. */
uint64_t lock_analysis_keep_score(const struct lock_record *r, uint64_t now_ms)
{
    const struct lock_log *log = r->log;
    bool is_abandoned = lock_analysis_is_abandoned(r, now_ms);
    bool had_several = log->count > (r->fence ? 1U : 2U) || log->is_truncated;
    bool may_flap =
        log->count >= LOCK_FLAP_FAILURES && elapsed_ms(r->changed_at_ms, now_ms) < LOCK_FLAP_MS;

    if (is_abandoned || (may_flap && lock_analysis_flaps(r, now_ms).is_flapping)) {
        return TROUBLE_SCORE + min_u64(elapsed_ms(log->first_seen_ms, now_ms), WEEK_MS);
    }
    if (r->fence || may_flap) {
        bool is_wanted = may_flap || r->had_waiter;

        return min_u64(elapsed_ms(log->first_seen_ms, now_ms),
                       had_several || is_wanted ? WEEK_MS : HOUR_MS / 2) +
               (is_wanted ? HOUR_MS : MINUTE_MS);
    }
    if (elapsed_ms(r->changed_at_ms, now_ms) > WEEK_MS) {
        return 0;
    }
    return min_u64(elapsed_ms(log->first_seen_ms, r->changed_at_ms),
                   had_several ? WEEK_MS : MINUTE_MS - 1);
}

/* Returns when the lock last lost a holder, or 0, as its rank for the reserved logs. A failure
 * counts as an hour later. */
uint64_t lock_analysis_last_loss_rank(const struct lock_record *r)
{
    const struct lock_change *c = &r->log->changes[r->log->count - 1];

    if (c->cause == LOCK_CAUSE_ACQUIRED && r->log->count > 1) {
        c--;
    }
    return lock_cause_is_end(c->cause) ? c->at_ms + (lock_analysis_is_failure(c) ? HOUR_MS : 0) : 0;
}

struct lock_flaps lock_analysis_flaps(const struct lock_record *r, uint64_t now_ms)
{
    struct lock_flaps flaps = {0};

    for (uint32_t i = r->log->count; i-- > 0;) {
        const struct lock_change *c = &r->log->changes[i];

        if (max_u64(elapsed_ms(c->at_ms, now_ms), lock_change_age_ms(c, now_ms)) >= LOCK_FLAP_MS) {
            break;
        }
        flaps.recent_holder_count += c->fence != 0;
        flaps.recent_failure_count += lock_analysis_is_failure(c);
    }
    flaps.is_flapping = flaps.recent_holder_count >= LOCK_FLAP_HOLDERS ||
                        flaps.recent_failure_count >= LOCK_FLAP_FAILURES;
    return flaps;
}
