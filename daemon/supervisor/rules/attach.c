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
    *a = (struct attach){.rules = *rules, .is_here = is_here};
}

/* Applies new settings after a reload. A shorter timeout starts anew, so that it does not fail a
 * holder for time that has passed under the longer timeout. */
void attach_set_rules(struct attach *a, const struct attach_rules *rules, mono_ms now)
{
    if (rules->timeout_ms < a->rules.timeout_ms) {
        a->away_since = now;
    }
    a->rules = *rules;
    a->ask.at = mono_earlier(a->ask.at, now + rules->interval_ms);
}

/* Returns how long a holder may wait for the address to arrive. The timeout doubles for each
 * consecutive earlier holder that has timed out (A12). */
uint64_t attach_timeout_ms(const struct attach *a)
{
    return a->rules.timeout_ms << min_u64(a->facts.timeouts, DOUBLINGS_MAX);
}

uint64_t attach_call_ms(const struct attach *a)
{
    return attach_timeout_ms(a) / 3;
}

static void schedule_where_call(struct attach *a, mono_ms now)
{
    (void)retry_later(&a->ask, now, PAUSE_MS_MIN, a->rules.interval_ms);
}

void attach_hold(struct attach *a, mono_ms now)
{
    a->holds = true;
    a->call = ATTACH_NO_CALL;
    a->ask = a->move = (struct retry){.at = now};
    a->is_move_next = !a->is_here;
    a->away_since = now;
}

/* Records that this host no longer holds the lock. Schedules a `where` call soon, because the next
 * holder is about to move the address. */
void attach_release(struct attach *a, mono_ms now)
{
    a->holds = a->is_move_next = false;
    a->call = ATTACH_NO_CALL;
    a->ask.last_ms = 0;
    schedule_where_call(a, now);
}

/* Schedules a `where` call for a planned move, as early as the rate limit allows (A10, A11). Does
 * nothing if a call is running, because its answer is fresh enough. */
static void schedule_consultation(struct attach *a, mono_ms now)
{
    if (!a->call) {
        const bool has_budget = a->budget_at <= now + CONSULT_BURST_MS;

        a->ask.at = mono_earlier(a->ask.at, has_budget ? now : a->budget_at - CONSULT_BURST_MS);
        a->budget_at = mono_later(a->budget_at, now) + CONSULT_MS;
    }
}

enum attach_call attach_step(struct attach *a, const struct attach_facts *facts, mono_ms now)
{
    if (a->facts.is_paused && !facts->is_paused) {
        a->away_since = now;
    }
    if (facts->consultation != a->facts.consultation && a->consulted == a->facts.consultation) {
        schedule_consultation(a, now);
    }
    a->facts = *facts;
    if (!a->holds && facts->is_served_elsewhere) { /* A7 */
        a->is_here = false;
    }
    if (a->call || now < a->ask.at) {
        return ATTACH_NO_CALL;
    }
    a->call = a->is_move_next && now < facts->claim_until ? ATTACH_MOVE : ATTACH_WHERE; /* A6 */
    a->is_move_next = false;
    return a->call;
}

/* Schedules the next call of a holder whose address has not arrived (A3). Polling adds at most an
 * eighth to the time since the wait began. A `move` follows only an answered `where`, so that an
 * outage of the provider's API does not lengthen the back-off between moves. */
static void await_arrival(struct attach *a, mono_ms now)
{
    const uint64_t pause_ms = max_u64((now - a->away_since) / 8, PAUSE_MS_MIN);

    a->ask = (struct retry){.at = now + min_u64(pause_ms, a->rules.interval_ms)};
    if (a->is_answered) {
        a->is_move_next = now >= a->move.at;
        a->ask.at = mono_earlier(a->ask.at, a->move.at);
    }
}

static void record_where_answer(struct attach *a, enum attach_answer answer, mono_ms now)
{
    const bool was_here = a->is_here, was_heard = a->is_answered;

    a->has_asked = true;
    a->consulted = a->facts.consultation;
    a->is_answered = answer != ATTACH_NO_ANSWER;
    a->is_here = a->is_answered ? answer == ATTACH_HERE : was_here; /* A2 */
    if (was_here) {
        a->away_since = now;
    }
    if (a->is_answered != was_heard) {
        a->ask.last_ms = 0;
    }
    if (a->holds && !a->is_here) {
        await_arrival(a, now);
    } else if (!a->is_answered || a->holds || (was_here && a->is_here)) { /* A1, A4 */
        schedule_where_call(a, now);
    } else {
        a->ask.at = now + a->rules.interval_ms;
    }
    if (was_here && now >= a->move.at + a->rules.interval_ms) {
        a->move.last_ms = 0;
    }
}

void attach_record_answer(struct attach *a, enum attach_answer answer, mono_ms now)
{
    rd_assert(a->call);
    if (a->call == ATTACH_WHERE) {
        record_where_answer(a, answer, now);
    } else {
        (void)retry_later(&a->move, now, PAUSE_MS_MIN, max_u64(attach_call_ms(a), PAUSE_MS_MIN));
    }
    a->call = ATTACH_NO_CALL;
}

/* Returns the time at which a holder fails because its address has not arrived, or UINT64_MAX if no
 * timeout is running (A5). */
static mono_ms fails_at(const struct attach *a)
{
    const bool is_timed = a->holds && !a->is_here && !a->facts.is_paused;

    return is_timed ? a->away_since + attach_timeout_ms(a) : UINT64_MAX;
}

enum attach_status attach_evaluate(const struct attach *a, mono_ms now)
{
    if (a->holds) {
        return a->is_here ? ATTACH_ARRIVED : now < fails_at(a) ? ATTACH_AWAY : ATTACH_FAILED;
    }
    if (a->is_answered || a->is_here) { /* A1, A2 */
        return ATTACH_FIT;
    }
    return a->has_asked ? ATTACH_UNFIT : ATTACH_UNKNOWN;
}

mono_ms attach_due(const struct attach *a)
{
    return mono_earlier(a->call ? UINT64_MAX : a->ask.at, fails_at(a));
}
