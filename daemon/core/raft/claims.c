/* Claims: answers to clients that this node leads, and for how long they may rely on it. Leases
 * ensure that no two nodes have a valid claim. A hand-over ends the lease early. So the old
 * leader tells the new one how long its claims are valid, and the new leader waits for them to
 * expire (trap 51). If clients report that they no longer act on their claims, the wait is
 * shortened. The winner of an early election waits as long as its votes demand. */
#include "base/minmax.h"
#include "core/raft/internal.h"

/* ---- The leader ---- */

uint32_t raft_claim_remaining(const struct raft *r, mono_ms now)
{
    bool may_claim = r->commit >= r->term_start && now >= claims_after(r);

    return may_claim ? raft_lease_remaining(r, now) : 0;
}

uint32_t raft_claim_to_tell(const struct raft *r, mono_ms now)
{
    const uint32_t whole = raft_claim_remaining(r, now);
    const mono_ms end = r->transfer.phase != TRANSFER_NONE ? r->transfer.claims_end : 0;

    return end ? (uint32_t)min_u64(whole, end - mono_earlier(now, end)) : whole;
}

void raft_claim_told(struct raft *r, mono_ms until)
{
    r->claim_told = mono_later(r->claim_told, until);
}

void raft_claim_held(struct raft *r, mono_ms until)
{
    r->claim_held = mono_later(r->claim_held, until);
}

/* ---- The node that hands over ---- */

/* How long claims may still be valid on the clock of another node: our own, and those that were
 * passed on to us. Our own are scaled by 10/8, because the other clock may run faster. Those
 * passed on to us were scaled before, and no clock in the chain is faster than that. Each step
 * rounds up. The receiver only adds the result to its clock, so the result includes the rounding
 * of that clock. */
static uint32_t claims_left(const struct raft *r)
{
    mono_ms youngest = mono_later(r->claim_told, r->claim_held);
    mono_ms ours = (left_until(r, youngest) * 10 + 7) / 8;
    mono_ms handed = left_until(r, claims_after(r));
    mono_ms longest = max_u64(ours, handed);

    return longest ? (uint32_t)mono_after(0, longest) : 0;
}

uint32_t claims_live(const struct raft *r)
{
    mono_ms ours = mono_later(r->claim_told, r->claim_held);

    return (uint32_t)left_until(r, mono_later(ours, claims_after(r)));
}

void claims_hand_over(struct raft *r, struct raft_msg *m)
{
    m->hold_ms = claims_left(r);
    r->claims_given = (struct claims_handed){
        .peer = m->to, .term = m->term, .seq = m->seq, .until = r->now + m->hold_ms};
}

/* Sent once. If the message is lost, the claims expire by themselves. This node may know a later
 * term by now, or lead one: the message names the leadership that was given up, and concerns
 * only its receiver. */
void claims_released(struct raft *r)
{
    struct claims_handed *given = &r->claims_given;
    bool were_held = r->claim_held > 0;

    r->claim_held = 0;
    uint32_t left = claims_left(r);
    if (!were_held || r->now + left >= given->until) {
        return; /* the receiver would not wait less */
    }
    struct raft_msg *m = effects_message(r, RAFT_MSG_CLAIMS_LEFT, given->peer);
    m->term = given->term;
    m->seq = given->seq;
    m->hold_ms = left;
    given->until = r->now + left;
    effects_send(r, false);
}

/* ---- Its successor ---- */

mono_ms claims_after(const struct raft *r)
{
    return mono_later(r->claims_received.until, r->claims_before);
}

static bool is_received(const struct raft *r, const struct raft_msg *m)
{
    const struct claims_handed *last = &r->claims_received;

    return m->from == last->peer && m->term == last->term && m->seq == last->seq;
}

void claims_receive(struct raft *r, const struct raft_msg *m)
{
    if (is_received(r, m)) {
        return; /* received twice: the first one counts */
    }
    r->claims_before = claims_after(r);
    r->claims_received = (struct claims_handed){
        .peer = m->from, .term = m->term, .seq = m->seq, .until = r->now + m->hold_ms};
}

void claims_delay(struct raft *r, uint32_t ms)
{
    if (ms) {
        r->claims_before = mono_later(r->claims_before, r->now + ms);
    }
}

/* Only the sender of the claims can shorten them, and only those that it sent. Its term and
 * membership are not checked, because it was the leader when it sent them. */
void claims_on_left(struct raft *r, const struct raft_msg *m)
{
    mono_ms until = r->now + m->hold_ms;

    if (is_received(r, m) && until < r->claims_received.until) {
        r->claims_received.until = until;
    }
}
