/* What a voter promises a leader that it hears. It votes for no other node for R, which protects
 * reads. For T it votes only for a node that delays its claims, which protects claims. It uses this
 * freedom only after a hint that the leader is gone, and nothing here assumes that the hint is
 * true. */
#include "raft/internal.h"

enum { R_PER_T = 25, R_MIN_MS = 2 }; /* with less, a lease for reads would have no length */

uint32_t loyalty_short_ms(uint32_t timeout_ms)
{
    return timeout_ms / R_PER_T > R_MIN_MS ? timeout_ms / R_PER_T : R_MIN_MS;
}

void loyalty_heard(struct raft *r, const struct raft_msg *m)
{
    r->heard = (struct heard){.at = r->now, .leader = m->from, .term = m->term, .early = m->early};
    if (r->gone == m->from) {
        r->gone = 0;
    }
}

/* The leader of an earlier version serves reads for 0.8 T. */
static bool is_released(const struct raft *r)
{
    return r->gone == r->heard.leader && r->heard.early;
}

/* No hint shortens the refusals after a restart and after leading (trap 52). */
static mono_ms short_end(const struct raft *r)
{
    mono_ms end = mono_after(r->heard.at, loyalty_short_ms(r->config.election_timeout_ms));

    return mono_later(end, r->refuse_until);
}

/* It refuses for T, not for its random timeout (trap 24). */
static mono_ms long_end(const struct raft *r)
{
    mono_ms end = r->heard.at ? r->heard.at + r->config.election_timeout_ms : 0;

    return mono_later(end, r->refuse_until);
}

/* A candidate of an earlier version would not delay its claims. */
bool loyalty_refuses(const struct raft *r, const struct raft_msg *m)
{
    mono_ms end = is_released(r) && m->early ? short_end(r) : long_end(r);

    return !m->transfer && (r->state == RAFT_LEADER || r->now < end);
}

/* The receiver only adds this to its clock, so it includes the rounding of that clock. A vote
 * that is repeated after a restart has to carry it, too. */
uint32_t loyalty_rest(const struct raft *r)
{
    mono_ms rest = left_until(r, long_end(r));

    return rest ? (uint32_t)mono_after(0, rest) : 0;
}

/* ---- Standing early ---- */

/* In a later term an election is under way, or a hand-over. */
bool loyalty_hurries(const struct raft *r)
{
    return is_released(r) && r->term == r->heard.term &&
           r->now < r->heard.at + r->config.election_timeout_ms;
}

static uint32_t voters_before(const struct raft *r)
{
    const struct raft_membership *m = raft_in_force(r);
    uint32_t count = 0;

    for (uint32_t i = 0; i < m->members_count && m->members[i].id < r->config.id; i++) {
        count += m->members[i].role == RAFT_VOTER && m->members[i].id != r->gone;
    }
    return count;
}

/* All voters get their hints at about the same time, so they take turns. */
void loyalty_on_gone(struct raft *r, raft_id peer)
{
    if (peer != r->heard.leader || peer == r->gone) {
        return;
    }
    r->gone = peer;
    if (loyalty_hurries(r)) {
        mono_ms turn = voters_before(r) * loyalty_short_ms(r->config.election_timeout_ms) / 2;

        r->election_deadline =
            mono_earlier(r->election_deadline, mono_later(r->now, short_end(r)) + turn);
    }
}

/* The other voter may get its hint a moment later. */
void loyalty_on_refusal(struct raft *r)
{
    if (loyalty_hurries(r)) {
        mono_ms again = r->now + loyalty_short_ms(r->config.election_timeout_ms);

        r->election_deadline = mono_earlier(r->election_deadline, again);
    }
}
