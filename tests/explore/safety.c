/* What has to hold after each step. The numbers are those of docs/rules.md. */
#include <stdio.h>

#include "explore.h"

/* The step goes on, so that its trace is whole. */
static void require(bool holds, const char *otherwise)
{
    w.broken = w.broken || holds ? w.broken : otherwise;
}

/* In place of base/check.c. */
void check_fail(const char *expr, const char *file, int line, const char *function)
{
    static char text[512];

    (void)snprintf(text, sizeof text, "assertion: %s at %s:%d in %s", expr, file, line, function);
    violation(w.broken = text);
}

static bool has_committed(const struct rlog *l, raft_index index)
{
    return index < l->base.index ||
           (index <= l->last && rlog_chain_hash_at(l, index) == w.chain[index]);
}

/* The token of a read is the commit index at its start. */
void safety_observe(const host *h)
{
    const struct raft *r = h->raft;

    rd_assert(r->log.last < NUMBERS_MAX && r->term < NUMBERS_MAX);
    w.is_refused |= h->fx.request_error || h->fx.propose_code;
    if (LEADS(h)) {
        require(!w.leader_of[r->term] || w.leader_of[r->term] == h->id,
                "invariant 1: a term has two leaders");
        w.leader_of[r->term] = (uint8_t)h->id;
        w.newest_led = max_u64(w.newest_led, r->term);
    }
    require(!h->fx.has_log_diverged, "diverged: a node has to stop");
    require(has_committed(&r->log, min_u64(r->commit, w.commit)),
            "invariant 10: two entries are committed at one index");
    while (w.commit < r->commit) {
        w.commit++;
        w.chain[w.commit] = rlog_chain_hash_at(&r->log, w.commit);
        w.committed_in[w.commit] = (uint8_t)r->term;
    }
    if (raft_membership_committed(r)->index > w.members.index) {
        w.members = *raft_membership_committed(r);
    }
    for (const struct raft_read_result *x = h->fx.reads; x < h->fx.reads + h->fx.reads_count; x++) {
        require(x->code || x->index >= x->token, "invariant 14: a read misses a committed entry");
    }
}

static bool logs_match(const struct rlog *a, const struct rlog *b)
{
    const raft_index base = max_u64(a->base.index, b->base.index);
    raft_index at = min_u64(a->last, b->last);

    while (at > base && rlog_term(a, at) != rlog_term(b, at)) {
        at--;
    }
    return at < base || rlog_term(a, at) != rlog_term(b, at) ||
           rlog_chain_hash_at(a, at) == rlog_chain_hash_at(b, at);
}

static void check_claim(const host *h, mono_ms at)
{
    EACH (x) {
        require(x == h || w.of[x->id].claim_until <= at || !raft_claim_remaining(h->raft, at),
                "claims: those of two nodes overlap (invariant 15)");
    }
}

/* For the claims, it also looks ahead to the end of the leader's wait. */
static void check_leader(const host *h)
{
    const struct raft *r = h->raft;
    raft_index owed = w.commit;

    while (owed && w.committed_in[owed] > r->term) {
        owed--;
    }
    require(has_committed(&r->log, owed), "invariant 7: a leader lacks a committed entry");
    require(r->term == w.newest_led || !raft_read_lease_remaining(r, w.g.now),
            "lease: reads are served after a later election (invariant 15)");
    check_claim(h, w.g.now);
    check_claim(h, mono_later(w.g.now, claims_allowed_from(r)));
}

void safety_check(const host *changed)
{
    EACH (h) {
        require(h == changed || !changed->started || logs_match(&h->raft->log, &changed->raft->log),
                "invariant 6: two logs differ before an entry that both have");
        if (LEADS(h)) {
            check_leader(h);
        }
    }
    if (w.broken) {
        violation(w.broken);
    }
}
