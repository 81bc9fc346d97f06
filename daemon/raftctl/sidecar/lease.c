#include "raftctl/sidecar/lease.h"

void lease_init(struct lease *l, uint64_t grace_ms)
{
    *l = (struct lease){.grace_ms = grace_ms, .ask_at = UINT64_MAX};
}

uint64_t lease_due(const struct lease *l)
{
    return l->open || l->lost ? UINT64_MAX : l->ask_at;
}

void lease_wake(struct lease *l)
{
    l->ask_at = 0;
}

void lease_ask_by(struct lease *l, uint64_t at)
{
    l->ask_at = at < l->ask_at ? at : l->ask_at;
}

void lease_asked(struct lease *l, uint64_t now)
{
    l->open = true;
    l->asked_at = now;
    l->ask_at = UINT64_MAX; /* lease_wake() from now on asks for a newer answer */
}

void lease_lose(struct lease *l)
{
    l->lost = true;
}

void lease_skip_answer(struct lease *l)
{
    l->open = false;
    lease_wake(l);
}

void lease_keep_alive(struct lease *l, uint64_t remaining_ms, uint64_t now)
{
    uint64_t at = l->asked_at + remaining_ms / 4;
    uint64_t earliest = now + LEASE_PACE_MS;

    lease_ask_by(l, at > earliest ? at : earliest);
}

/* An earlier claim stays valid if the new one ends before it. */
static void extend(struct lease *l, uint64_t remaining_ms)
{
    uint64_t ends_at = l->asked_at + remaining_ms;

    l->longest_ms = remaining_ms > l->longest_ms ? remaining_ms : l->longest_ms;
    l->ends_at = ends_at > l->ends_at ? ends_at : l->ends_at;
}

static enum lease_verdict begin(struct lease *l, const struct lease_answer *a, uint64_t now)
{
    l->longest_ms = l->ends_at = 0;
    extend(l, a->remaining_ms);
    lease_keep_alive(l, a->remaining_ms, now);
    if (now >= lease_term_at(l)) { /* the program would get SIGTERM as soon as it runs */
        return LEASE_NONE;
    }
    l->fence = a->fence;
    return LEASE_BEGINS;
}

enum lease_verdict lease_answered(struct lease *l, const struct lease_answer *a, uint64_t now)
{
    bool leads = a->is_leader && a->fence != 0;

    l->open = false;
    if (l->lost) {
        return LEASE_LOST;
    }
    if (l->fence == 0) {
        return leads ? begin(l, a, now) : LEASE_NONE;
    }
    if (!leads || a->fence != l->fence) {
        l->lost = true;
        return LEASE_LOST;
    }
    extend(l, a->remaining_ms);
    lease_keep_alive(l, a->remaining_ms, now);
    return LEASE_GOES_ON;
}

static uint64_t before(uint64_t at, uint64_t ms)
{
    return at > ms ? at - ms : 0;
}

uint64_t lease_margin_ms(const struct lease *l)
{
    uint64_t tenth = l->longest_ms / 10;

    return tenth > LEASE_MARGIN_MIN_MS ? tenth : LEASE_MARGIN_MIN_MS;
}

uint64_t lease_kill_at(const struct lease *l)
{
    return before(l->ends_at, lease_margin_ms(l));
}

/* At most a quarter of the claim is used to stop, although many programs need longer: the rest is
 * the time in which raftd has to answer. */
uint64_t lease_term_at(const struct lease *l)
{
    uint64_t quarter = l->longest_ms / 4;

    return before(lease_kill_at(l), quarter < l->grace_ms ? quarter : l->grace_ms);
}

uint64_t lease_unanswered_ms(const struct lease *l, uint64_t now)
{
    uint64_t open_ms = l->open ? now - l->asked_at : 0;

    return open_ms >= l->longest_ms / 4 ? open_ms : 0;
}
