/* A claim is an answer to a client that this node leads, with the time for which the client may
 * rely on it. Leases ensure that no two nodes have a valid claim. A handover ends the lease early,
 * so the old leader reports how long its claims are valid, and the new leader waits for them to
 * expire (trap 51). The wait is shortened if clients report that they no longer act on their
 * claims. The winner of an early election waits as long as its voters demand. */
#include "base/minmax.h"
#include "core/raft/internal.h"

/* ---- The leader ---- */

uint32_t raft_claim_remaining(const struct raft *r, mono_ms now)
{
    bool may_claim = r->commit >= r->term_start_index && now >= claims_allowed_from(r);

    return may_claim ? raft_lease_remaining(r, now) : 0;
}

uint32_t raft_issuable_claim_ms(const struct raft *r, mono_ms now)
{
    const uint32_t whole = raft_claim_remaining(r, now);
    const mono_ms end = r->transfer.phase != TRANSFER_NONE ? r->transfer.claims_end_at : 0;

    return end ? (uint32_t)min_u64(whole, end - mono_earlier(now, end)) : whole;
}

void raft_record_issued_claim(struct raft *r, mono_ms until)
{
    r->claim_issued_until = mono_later(r->claim_issued_until, until);
}

void raft_record_holder_claim(struct raft *r, mono_ms until)
{
    r->claim_held_until = mono_later(r->claim_held_until, until);
}

/* ---- The node that hands over ---- */

/* Returns the milliseconds, on another node's clock, for which our own claims and those passed on
 * to us may still be valid. Our own are scaled by 10/8, because the other clock may run faster.
 * Those passed on were scaled before, and no clock in the chain is faster than that. Each step
 * rounds up. The result also covers the rounding of the receiver's clock, to which it is simply
 * added. */
static uint32_t claims_hold_ms_for_successor(const struct raft *r)
{
    mono_ms youngest = mono_later(r->claim_issued_until, r->claim_held_until);
    mono_ms ours = (ms_left_until(r, youngest) * 10 + 7) / 8;
    mono_ms handed = ms_left_until(r, claims_allowed_from(r));
    mono_ms longest = max_u64(ours, handed);

    return longest ? (uint32_t)mono_deadline_after(0, longest) : 0;
}

uint32_t claims_remaining_ms(const struct raft *r)
{
    mono_ms ours = mono_later(r->claim_issued_until, r->claim_held_until);

    return (uint32_t)ms_left_until(r, mono_later(ours, claims_allowed_from(r)));
}

void claims_hand_over(struct raft *r, struct raft_msg *m)
{
    m->hold_ms = claims_hold_ms_for_successor(r);
    r->claims_given = (struct handed_over_claims){.peer = m->to,
                                                  .term = m->term,
                                                  .timeout_now_seq = m->seq,
                                                  .expires_at = r->now + m->hold_ms};
}

/* Notifies the successor that this node's holders have released their claims, so that it can wait
 * less. The message is sent once: if it is lost, the claims just expire. This node may know or lead
 * a later term by now, so the message names the term that was given up. It concerns only its
 * receiver. */
void claims_announce_release(struct raft *r)
{
    struct handed_over_claims *given = &r->claims_given;
    bool were_held = r->claim_held_until > 0;

    r->claim_held_until = 0;
    uint32_t left = claims_hold_ms_for_successor(r);
    if (!were_held || r->now + left >= given->expires_at) {
        return; /* the message would not shorten the receiver's wait */
    }
    struct raft_msg *m = effects_begin_message(r, RAFT_MSG_CLAIMS_LEFT, given->peer);
    m->term = given->term;
    m->seq = given->timeout_now_seq;
    m->hold_ms = left;
    given->expires_at = r->now + left;
    effects_send(r, false);
}

/* ---- Its successor ---- */

mono_ms claims_allowed_from(const struct raft *r)
{
    return mono_later(r->claims_received.expires_at, r->earlier_claims_end);
}

static bool matches_received_claims(const struct raft *r, const struct raft_msg *m)
{
    const struct handed_over_claims *last = &r->claims_received;

    return m->from == last->peer && m->term == last->term && m->seq == last->timeout_now_seq;
}

void claims_receive(struct raft *r, const struct raft_msg *m)
{
    if (matches_received_claims(r, m)) {
        return; /* received twice: the first one counts */
    }
    r->earlier_claims_end = claims_allowed_from(r);
    r->claims_received = (struct handed_over_claims){.peer = m->from,
                                                     .term = m->term,
                                                     .timeout_now_seq = m->seq,
                                                     .expires_at = r->now + m->hold_ms};
}

void claims_delay_own(struct raft *r, uint32_t ms)
{
    if (ms) {
        r->earlier_claims_end = mono_later(r->earlier_claims_end, r->now + ms);
    }
}

/* Handles CLAIMS_LEFT, by which the former leader shortens the claims that it passed on. Only their
 * sender may do so. Its term and membership are not checked, because it was the leader when it sent
 * them. */
void claims_on_shortened(struct raft *r, const struct raft_msg *m)
{
    mono_ms until = r->now + m->hold_ms;

    if (matches_received_claims(r, m) && until < r->claims_received.expires_at) {
        r->claims_received.expires_at = until;
    }
}
