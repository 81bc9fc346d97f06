/* Invariant 15: leases, and the claims that nodes give to sidecars. A lease counts at the moment
 * of the check. A claim stays valid until it expires, even if the node that gave it stops. */
#include "hints.h"
#include "sim.h"

#include <string.h>

typedef unsigned long long ull;

static uint32_t read_lease_of(const struct sim *s, const struct sim_host *h)
{
    return raft_read_lease_remaining(node_raft(h->node), host_clock(s, h));
}

/* A lease for reads has ended before the next leader is elected. */
static void check_leases(struct sim *s, struct sim_host *h, const struct raft_view *v)
{
    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        const struct sim_host *other = &s->hosts[i];

        if (other != h && host_is_up(other) && other->view.state == RAFT_LEADER &&
            read_lease_of(s, other->view.term < v->term ? other : h) > 0) {
            sim_breaks(s, h, 15, "leads term %llu, node %u leads %llu, and the first has a lease",
                       (ull)v->term, other->id, (ull)other->view.term);
        }
    }
}

/* A lease counts from a message that this node has sent as the leader of its term. A lease without
 * that basis rarely meets the next leader, because a lease for reads is shorter than most
 * elections. */
static void check_basis(struct sim *s, struct sim_host *h, const struct raft_view *v)
{
    const mono_ms now = host_clock(s, h),
                  basis = now - raft_quorum_contact_age(node_raft(h->node), now);

    if (h->view.state != RAFT_LEADER || h->view.term != v->term) {
        h->elected_at = now;
    }
    if (basis > 0 && basis < h->elected_at) {
        sim_breaks(s, h, 15, "its lease in term %llu counts from %llu ms before its election",
                   (ull)v->term, (ull)(h->elected_at - basis));
    }
}

/* Until when a client may act on a claim of this host. A registered holder acts until it has
 * stopped. */
static sim_us alive_until(const struct sim_host *h)
{
    sim_us until = h->claim_until;

    for (uint32_t i = 0; i < SIM_EXECS; i++) {
        until = mono_later(h->execs[i].until, until);
    }
    return until;
}

static void check_claim(struct sim *s, struct sim_host *h, raft_term fence)
{
    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        const struct sim_host *other = &s->hosts[i];

        if (other != h && alive_until(other) > s->now) {
            sim_breaks(s, h, 15,
                       "claims to lead term %llu while a claim of node %u lives "
                       "for another %llu us",
                       (ull)fence, other->id, (ull)(alive_until(other) - s->now));
        }
    }
    if (fence < s->fence_told) {
        sim_breaks(s, h, 15, "a claim with fence %llu after one with %llu", (ull)fence,
                   (ull)s->fence_told);
    }
}

sim_us claims_tell(struct sim *s, struct sim_host *h, const struct node_status *p)
{
    if (s->knobs.bounded_clocks) {
        check_claim(s, h, p->fence);
        s->fence_told = p->fence;
        s->stats.claims++;
    }
    return s->now + (sim_us)((double)p->lease_remaining_ms * 1000.0 / h->rate);
}

static void tell(struct sim *s, struct sim_host *h, const struct node_status *p)
{
    sim_us until = claims_tell(s, h, p);

    node_record_issued_claim(h->node);
    h->claim_until = mono_later(until, h->claim_until);
}

/* A sidecar or HAProxy asks whether this host leads. */
void claims_ask(struct sim *s, struct sim_host *h)
{
    struct node_status p;

    host_begin(s, h);
    node_status_get(h->node, host_clock(s, h), &p);
    if (p.is_leader) {
        sim_trace(s, h, "tells that it leads, fence %llu, for %u ms", (ull)p.fence,
                  p.lease_remaining_ms);
        tell(s, h, &p);
    }
    host_end(s, h);
}

/* The number of leaders that may have passed a claim on to the leader of this term. */
static uint32_t hand_overs_before(const struct sim *s, raft_term term)
{
    uint32_t count = 1;

    while (count + 1 < term && s->handed_over[term - count - 1]) {
        count++;
    }
    return count;
}

/* The batch under way is empty, and nothing waits behind it: without the probe, the leader would
 * not know of its disk. */
static bool only_probes(const struct sim_host *h, const struct raft_view *v)
{
    const struct raft_save *save = &h->batch->save;

    return !save->has_new_hard_state && !save->first_index && !save->has_new_base &&
           v->is_hard_state_durable && v->durable_index == v->last_index;
}

static void check_numbers(struct sim *s, struct sim_host *h, const struct raft_view *v,
                          uint32_t claim, uint32_t lease)
{
    if (claim > lease || (lease > 0 && v->state != RAFT_LEADER) ||
        lease > s->knobs.timeout_ms * 8 / 10) {
        sim_breaks(s, h, 15, "claim %u ms, lease %u ms, as %s", claim, lease,
                   msgs_state_name(v->state));
    }
    if (claim > 0 && raft_term_at(node_raft(h->node), v->commit) != v->term) {
        sim_breaks(s, h, 15, "claims to lead term %llu, commit index %llu is of term %llu",
                   (ull)v->term, (ull)v->commit, (ull)raft_term_at(node_raft(h->node), v->commit));
    }
    /* A claim lasts 0.8 T, and 10/8 of that on a slower clock. Each leader that passes it on adds
     * only the rounding of its successor's clock. */
    mono_ms now = host_clock(s, h);
    if (v->claims_allowed_at > now + s->knobs.timeout_ms + hand_overs_before(s, v->term)) {
        sim_violation(s, h, "trap 51: may not claim for %llu ms",
                      (ull)(v->claims_allowed_at - now));
    }
    if (lease > 0 && h->stalled && !only_probes(h, v)) {
        sim_violation(s, h, "trap 44: a lease of %u ms while its disk hangs", lease);
    }
    if (lease > 0 && (v->transfer_phase == TRANSFER_SENT || s->handed_over[v->term])) {
        sim_violation(s, h, "trap 50: a lease of %u ms in term %llu, which was handed over", lease,
                      (ull)v->term);
    }
}

void claims_check(struct sim *s, struct sim_host *h, const struct raft_view *v)
{
    mono_ms now = host_clock(s, h);

    if (v->state != RAFT_LEADER) {
        return;
    }
    uint32_t claim = raft_claim_remaining(node_raft(h->node), now);
    uint32_t lease = raft_lease_remaining(node_raft(h->node), now);
    check_numbers(s, h, v, claim, lease);
    check_basis(s, h, v);
    if (s->knobs.bounded_clocks) {
        check_leases(s, h, v);
    }
    /* If leaders hand over only because their disks hang, they pass on every claim. */
    claim = raft_issuable_claim_ms(node_raft(h->node), now);
    if (claim > 0 && s->knobs.bounded_clocks && !s->knobs.churn) {
        const struct node_status p = {
            .fence = v->term, .lease_remaining_ms = (uint32_t)mono_ms_left(now, now + claim)};
        tell(s, h, &p);
    }
}

void claims_sent(struct sim *s, struct sim_host *h, const struct raft_msg *m)
{
    sim_trace(s, h, "tells node %u to stand", m->to);
    s->handed_over[m->term] = true;
    s->stats.handovers++;
}

void claims_left_sent(struct sim *s, struct sim_host *h, const struct raft_msg *m)
{
    if (s->leader_of[m->term] != h->id || !s->handed_over[m->term]) {
        sim_violation(s, h,
                      "trap 51: tells node %u of claims in term %llu, which it did not give up",
                      m->to, (ull)m->term);
    }
}

void claims_left_heard(struct sim *s, struct sim_host *h, const struct raft_view *before)
{
    struct raft_view v;

    raft_view_get(node_raft(h->node), &v);
    if (v.claims_allowed_at > before->claims_allowed_at || v.term != before->term ||
        v.state != before->state) {
        sim_violation(s, h, "trap 51: hears that claims are gone, and does more than wait less");
    }
    bool waits = before->claims_allowed_at > host_clock(s, h);
    s->stats.shortened += waits && v.claims_allowed_at < before->claims_allowed_at;
}
