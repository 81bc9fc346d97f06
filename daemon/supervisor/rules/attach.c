#include "supervisor/rules/attach.h"

#include "base/check.h"

enum {
    PAUSE_MS_MIN = 1000,
    DOUBLINGS_MAX = 4,
    CONSULT_MS = 3000,                 /* the cost of one consultation in the rate limit */
    CONSULT_BURST_MS = 9 * CONSULT_MS, /* allows a burst of ten consultations */
};

const struct attach_rules attach_rules_default = {.interval_ms = 30000, .timeout_ms = 60000};

void attach_init(struct attach *a, const struct attach_rules *rules, bool is_here)
{
    *a = (struct attach){.rules = *rules, .is_routed_here = is_here};
}

/* Applies new settings after a reload. A shorter timeout starts anew, so that it does not fail a
 * holder for time that has passed under the longer timeout. */
void attach_set_rules(struct attach *a, const struct attach_rules *rules, mono_ms now)
{
    if (rules->timeout_ms < a->rules.timeout_ms) {
        a->address_away_since = now;
    }
    a->rules = *rules;
    a->call_schedule.at = mono_earlier(a->call_schedule.at, now + rules->interval_ms);
}

/* Returns how long a holder may wait for the address to arrive. The timeout doubles for each
 * consecutive earlier holder that has timed out (A12). */
uint64_t attach_timeout_ms(const struct attach *a)
{
    return a->rules.timeout_ms << min_u64(a->facts.earlier_timeout_count, DOUBLINGS_MAX);
}

uint64_t attach_call_timeout_ms(const struct attach *a)
{
    return attach_timeout_ms(a) / 3;
}

static void schedule_where_call(struct attach *a, mono_ms now)
{
    (void)retry_later(&a->call_schedule, now, PAUSE_MS_MIN, a->rules.interval_ms);
}

void attach_on_lock_acquired(struct attach *a, mono_ms now)
{
    a->holds_lock = true;
    a->running_call = ATTACH_NO_CALL;
    a->call_schedule = a->move_backoff = (struct retry){.at = now};
    a->is_move_next = !a->is_routed_here;
    a->address_away_since = now;
}

/* Records that this host no longer holds the lock. Schedules a `where` call soon, because the next
 * holder is about to move the address. */
void attach_on_lock_released(struct attach *a, mono_ms now)
{
    a->holds_lock = a->is_move_next = false;
    a->running_call = ATTACH_NO_CALL;
    a->call_schedule.last_delay_ms = 0;
    schedule_where_call(a, now);
}

/* Schedules a `where` call for a planned move, as early as the rate limit allows (A10, A11). Does
 * nothing if a call is running, because its answer is fresh enough. */
static void schedule_consultation(struct attach *a, mono_ms now)
{
    if (!a->running_call) {
        const bool has_budget = a->rate_limit_full_until <= now + CONSULT_BURST_MS;

        a->call_schedule.at = mono_earlier(
            a->call_schedule.at, has_budget ? now : a->rate_limit_full_until - CONSULT_BURST_MS);
        a->rate_limit_full_until = mono_later(a->rate_limit_full_until, now) + CONSULT_MS;
    }
}

enum attach_script_call attach_pick_next_call(struct attach *a, const struct attach_facts *facts,
                                              mono_ms now)
{
    if (a->facts.is_paused && !facts->is_paused) {
        a->address_away_since = now;
    }
    if (facts->consultation_number != a->facts.consultation_number &&
        a->answered_consultation == a->facts.consultation_number) {
        schedule_consultation(a, now);
    }
    a->facts = *facts;
    if (!a->holds_lock && facts->is_served_elsewhere) { /* A7 */
        a->is_routed_here = false;
    }
    if (a->running_call || now < a->call_schedule.at) {
        return ATTACH_NO_CALL;
    }
    a->running_call =
        a->is_move_next && now < facts->claim_until ? ATTACH_MOVE : ATTACH_WHERE; /* A6 */
    a->is_move_next = false;
    return a->running_call;
}

/* Schedules the next call of a holder whose address has not arrived (A3). Polling adds at most an
 * eighth to the time since the wait began. A `move_backoff` follows only an answered `where`, so
 * that an outage of the provider's API does not lengthen the back-off between moves. */
static void schedule_arrival_poll(struct attach *a, mono_ms now)
{
    const uint64_t pause_ms = max_u64((now - a->address_away_since) / 8, PAUSE_MS_MIN);

    a->call_schedule = (struct retry){.at = now + min_u64(pause_ms, a->rules.interval_ms)};
    if (a->is_where_answered) {
        a->is_move_next = now >= a->move_backoff.at;
        a->call_schedule.at = mono_earlier(a->call_schedule.at, a->move_backoff.at);
    }
}

static void record_where_answer(struct attach *a, enum attach_answer answer, mono_ms now)
{
    const bool was_here = a->is_routed_here, was_heard = a->is_where_answered;

    a->has_where_call_ended = true;
    a->answered_consultation = a->facts.consultation_number;
    a->is_where_answered = answer != ATTACH_NO_ANSWER;
    a->is_routed_here = a->is_where_answered ? answer == ATTACH_HERE : was_here; /* A2 */
    if (was_here) {
        a->address_away_since = now;
    }
    if (a->is_where_answered != was_heard) {
        a->call_schedule.last_delay_ms = 0;
    }
    if (a->holds_lock && !a->is_routed_here) {
        schedule_arrival_poll(a, now);
    } else if (!a->is_where_answered || a->holds_lock ||
               (was_here && a->is_routed_here)) { /* A1, A4 */
        schedule_where_call(a, now);
    } else {
        a->call_schedule.at = now + a->rules.interval_ms;
    }
    if (was_here && now >= a->move_backoff.at + a->rules.interval_ms) {
        a->move_backoff.last_delay_ms = 0;
    }
}

void attach_record_answer(struct attach *a, enum attach_answer answer, mono_ms now)
{
    rd_assert(a->running_call);
    if (a->running_call == ATTACH_WHERE) {
        record_where_answer(a, answer, now);
    } else {
        (void)retry_later(&a->move_backoff, now, PAUSE_MS_MIN,
                          max_u64(attach_call_timeout_ms(a), PAUSE_MS_MIN));
    }
    a->running_call = ATTACH_NO_CALL;
}

/* Returns the time at which a holder fails because its address has not arrived, or UINT64_MAX if no
 * timeout is running (A5). */
static mono_ms arrival_deadline(const struct attach *a)
{
    const bool is_timed = a->holds_lock && !a->is_routed_here && !a->facts.is_paused;

    return is_timed ? a->address_away_since + attach_timeout_ms(a) : UINT64_MAX;
}

enum attach_status attach_evaluate(const struct attach *a, mono_ms now)
{
    if (a->holds_lock) {
        return a->is_routed_here           ? ATTACH_ARRIVED
               : now < arrival_deadline(a) ? ATTACH_AWAY
                                           : ATTACH_FAILED;
    }
    if (a->is_where_answered || a->is_routed_here) { /* A1, A2 */
        return ATTACH_FIT;
    }
    return a->has_where_call_ended ? ATTACH_UNFIT : ATTACH_UNKNOWN;
}

mono_ms attach_next_step_at(const struct attach *a)
{
    return mono_earlier(a->running_call ? UINT64_MAX : a->call_schedule.at, arrival_deadline(a));
}
