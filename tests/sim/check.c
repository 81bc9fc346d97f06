/* Checks invariants (invariants.c) after every turn, for every message that leaves a node, and for
 * every save. */
#include "sim.h"

#include <string.h>

#include "base/err.h"
#include "base/minmax.h"
#include "core/node/internal.h"
#include "core/raft/membership.h"

typedef unsigned long long ull;

/* ---- History of all entries ever seen: invariant 6 ---- */

static void slot_remember(struct sim *s, struct sim_host *h, const struct raft_entry *e,
                          const struct raft_save *save)
{
    while (e->index >= s->slots_count) {
        uint64_t count = s->slots_count ? s->slots_count * 2 : 256;

        s->slots = mem_realloc(s->slots, count * sizeof *s->slots);
        memset(s->slots + s->slots_count, 0, (count - s->slots_count) * sizeof *s->slots);
        s->slots_count = count;
    }
    struct sim_slot *slot = &s->slots[e->index];
    for (uint32_t i = 0; i < slot->count; i++) {
        if (slot->seen[i].term == e->term) {
            if (slot->seen[i].chain != e->chain_hash) {
                sim_breaks(s, h, 6, "two logs differ at or before index %llu term %llu",
                           (ull)e->index, (ull)e->term);
            }
            return;
        }
    }
    slot->seen = mem_realloc(slot->seen, (slot->count + 1) * sizeof *slot->seen);
    slot->seen[slot->count].term = e->term;
    slot->seen[slot->count].chain = e->chain_hash;
    slot->count++;
    if (e->type == RAFT_ENTRY_MEMBERSHIP) {
        members_proposed(s, h, e, save);
    }
}

/* ---- Start ---- */

static void view_get(const struct sim_host *h, struct raft_view *v)
{
    raft_view_get(node_raft(h->node), v);
}

void check_started(struct sim *s, struct sim_host *h)
{
    view_get(h, &h->view);
    h->loyal_until = h->store->disk.term ? host_clock(s, h) + h->store->disk.loyal_ms : 0;
    if (h->view.term < h->store->disk.term ||
        (h->view.term == h->store->disk.term && h->view.vote != h->store->disk.vote) ||
        h->view.last_index != states_durable(h->store)) {
        sim_breaks(s, h, 4,
                   "restarted with term %llu vote %u last %llu, its disk has %llu "
                   "%u %llu",
                   (ull)h->view.term, h->view.vote, (ull)h->view.last_index,
                   (ull)h->store->disk.term, h->store->disk.vote, (ull)states_durable(h->store));
    }
}

/* ---- Leaders: invariants 1, 5 and 7 ---- */

static void check_leader(struct sim *s, struct sim_host *h, const struct raft_view *v)
{
    const struct raft *r = node_raft(h->node);

    if (h->view.state == RAFT_LEADER && h->view.term == v->term) {
        if (v->last_index < h->view.last_index) {
            sim_breaks(s, h, 5, "a leader's log went from %llu back to %llu",
                       (ull)h->view.last_index, (ull)v->last_index);
        }
        return;
    }
    s->stats.elections++;
    sim_trace(s, h, "leads term %llu", (ull)v->term);
    if (s->leader_of[v->term] != 0) {
        sim_breaks(s, h, 1, "leads term %llu, which node %u has led", (ull)v->term,
                   s->leader_of[v->term]);
    }
    s->leader_of[v->term] = h->id;
    uint32_t votes = members_votes(&h->force, v->term, h->id);
    if (!membership_is_voter(raft_membership(r), h->id) || votes < h->force.voters / 2 + 1) {
        sim_breaks(s, h, 13, "leads term %llu by %u votes of %u voters", (ull)v->term, votes,
                   h->force.voters);
    }
    /* Entries that a later term committed do not count: this leader was elected before that, and
     * has not heard of the later term yet. */
    uint64_t last = s->commits_count;
    while (last > 0 && s->commits[last - 1].committed_in >= v->term) {
        last--;
    }
    if (last > 0 && (v->last_index < last || raft_term_at(r, last) != s->commits[last - 1].term)) {
        sim_breaks(s, h, 7, "leads term %llu without the committed entry %llu of term %llu",
                   (ull)v->term, (ull)last, (ull)s->commits[last - 1].term);
    }
}

static void check_terms(struct sim *s, struct sim_host *h, const struct raft_view *v)
{
    if (v->term >= SIM_TERMS_MAX) {
        sim_violation(s, h, "term %llu: elections without bound", (ull)v->term);
    }
    if (v->term < h->view.term ||
        (v->term == h->view.term && h->view.vote != 0 && v->vote != h->view.vote)) {
        sim_breaks(s, h, 4, "term %llu vote %u became term %llu vote %u", (ull)h->view.term,
                   h->view.vote, (ull)v->term, v->vote);
    }
    if (v->state == RAFT_LEADER) {
        check_leader(s, h, v);
    }
    if (v->leader != 0 && s->leader_of[v->term] != v->leader) {
        sim_violation(s, h, "trap 32: takes node %u for the leader of term %llu", v->leader,
                      (ull)v->term);
    }
}

/* ---- Commits: invariants 9 and 10 ---- */

/* `before`: the membership in force when the turn began, which may have counted. */
static void check_new_commits(struct sim *s, struct sim_host *h, const struct raft_view *v,
                              const struct sim_members *before)
{
    const struct raft *r = node_raft(h->node);
    raft_term leading = v->state == RAFT_LEADER ? v->term : 0;

    if (!leading && h->view.state == RAFT_LEADER) {
        leading = h->view.term; /* committed, then stepped down, in one turn */
    }
    if (!leading || raft_term_at(r, v->commit) != leading) {
        sim_breaks(s, h, 9,
                   "commits index %llu of term %llu as the first, not as the leader "
                   "of that term",
                   (ull)v->commit, (ull)raft_term_at(r, v->commit));
    }
    while (s->commits_count < v->commit) {
        raft_index index = s->commits_count + 1;
        const struct raft_entry *e = NULL;
        raft_term term = raft_term_at(r, index);
        uint32_t n = members_durable(&h->force, index, term, &e);
        uint32_t n_before = members_durable(before, index, term, &e);
        bool counts = n > h->force.voters / 2 || n_before > before->voters / 2;

        if (!counts || !e) {
            sim_breaks(s, h, 9, "commits index %llu of term %llu, durable on %u of %u voters",
                       (ull)index, (ull)term, n, h->force.voters);
        }
        model_commit(s, h, e, leading);
    }
}

/* The last index up to which the node's log equals the committed one. */
static raft_index agreed_to(const struct sim *s, const struct sim_host *h,
                            const struct raft_view *v)
{
    const struct raft *r = node_raft(h->node);
    raft_index i = min_u64(v->last_index, s->commits_count);

    while (i > v->base_index && raft_term_at(r, i) != s->commits[i - 1].term) {
        i--;
    }
    return i;
}

void check_turn_begins(const struct sim *s, struct sim_host *h)
{
    if (s->outage) {
        return;
    }
    struct raft_view v;

    view_get(h, &v);
    h->agreed = agreed_to(s, h, &v);
}

/* From the term that committed an entry on, every leader has the entry, so no follower cuts it. A
 * follower that is still in an earlier term may cut it: its copy did not count for the commit. Its
 * disk may carry out that cut at any later time. check_acknowledged() covers what the follower
 * acknowledges afterwards. */
static void check_cut(struct sim *s, struct sim_host *h, const struct raft_view *v)
{
    raft_index kept = agreed_to(s, h, v);
    raft_term term = s->knobs.batch_turns ? h->view.term : v->term; /* of the cut, at least */

    if (kept < h->agreed && s->commits[kept].committed_in <= term) {
        sim_breaks(s, h, 10, "the committed entry %llu of term %llu is cut", (ull)kept + 1,
                   (ull)s->commits[kept].term);
    }
}

static void check_commit(struct sim *s, struct sim_host *h, const struct raft_view *v,
                         const struct sim_members *before)
{
    const struct raft *r = node_raft(h->node);

    if (v->commit < h->view.commit || v->commit > v->last_index) {
        sim_breaks(s, h, 10, "commit went from %llu to %llu, last is %llu", (ull)h->view.commit,
                   (ull)v->commit, (ull)v->last_index);
    }
    if (v->commit > s->commits_count) {
        check_new_commits(s, h, v, before);
    }
    for (raft_index i = h->view.commit + 1; i <= v->commit; i++) {
        if (i < v->base_index) {
            continue; /* it came with a snapshot */
        }
        if (raft_term_at(r, i) != s->commits[i - 1].term) {
            sim_breaks(s, h, 10, "commits index %llu with term %llu, not %llu", (ull)i,
                       (ull)raft_term_at(r, i), (ull)s->commits[i - 1].term);
        }
    }
}

/* ---- The state: invariants 8 and 11 ---- */

static void check_state(struct sim *s, struct sim_host *h, const struct raft_view *v)
{
    const struct state *state = node_state(h->node);
    raft_index applied = state_applied_index(state);

    if (applied < h->applied || applied > v->commit) {
        sim_breaks(s, h, 11, "applied went from %llu to %llu, commit is %llu", (ull)h->applied,
                   (ull)applied, (ull)v->commit);
    }
    if (applied == h->applied || applied == 0) {
        return;
    }
    h->applied = applied;
    struct sim_commit *c = &s->commits[applied - 1];
    if (state_revision(state) != c->revision) {
        sim_breaks(s, h, 11, "revision %llu at index %llu, the model has %llu",
                   (ull)state_revision(state), (ull)applied, (ull)c->revision);
    }
    if (!c->digest_known) {
        c->digest = state_digest(state);
        c->digest_known = true;
        grants_check_state(s, h);
    } else if (c->digest != state_digest(state)) {
        sim_breaks(s, h, 8, "the digest at index %llu differs from another node's", (ull)applied);
    }
}

/* ---- What users see ---- */

/* The status for users has to agree with the core, without the millisecond that has begun. */
static void check_public(struct sim *s, struct sim_host *h, const struct raft_view *v)
{
    struct node_status p;

    node_status_get(h->node, host_clock(s, h), &p);
    uint32_t claim = raft_issuable_claim_ms(node_raft(h->node), host_clock(s, h));
    const bool may_pass_on = /* a leader with the priority 0 first looks for a successor */
        s->applications.has_priorities && !h->programs.priority &&
        (v->transfer_target || s->now < s->applications.led_since + sim_timeouts(s, 3) ||
         v->term > s->applications.term);
    if ((p.is_leader != (claim > 1) && (p.is_leader || !may_pass_on)) ||
        p.lease_remaining_ms + (claim > 0) > claim) {
        sim_violation(s, h, "says is_leader %d with %u ms left, the claim is %u ms", p.is_leader,
                      p.lease_remaining_ms, claim);
    }
    if (p.leader != 0 && (p.leader != v->leader || p.fence != v->term)) {
        sim_violation(s, h, "says that node %u leads with fence %llu in term %llu of node %u",
                      p.leader, (ull)p.fence, (ull)v->term, v->leader);
    }
    uint32_t open = h->node->writes.open_count + h->node->reads.count;
    if (open > SIM_OPEN_MAX * s->knobs.hosts) {
        sim_breaks(s, h, 17, "%u writes and reads open, %u were asked for", open, s->open_count);
    }
}

/* Does the node know that it was removed? */
static bool is_removed(const struct sim_host *h)
{
    struct raft_view v;

    view_get(h, &v);
    return v.removed ||
           (h->force.index != 0 && v.state == RAFT_FOLLOWER && h->force.of[h->id - 1].role == 0 &&
            membership_find_tombstone(raft_membership(node_raft(h->node)), h->id, &h->store->id));
}

/* Reads the membership in force again if it has changed. */
static void take_membership(struct sim *s, struct sim_host *h)
{
    const struct raft_membership *m = raft_membership(node_raft(h->node));
    raft_term term = raft_term_at(node_raft(h->node), m->index);

    if (m->index != h->force.index || term != h->force.term) {
        members_read(s, m, &h->force);
        h->force.term = term;
    }
}

static void check_founding(struct sim *s, const struct sim_host *h, const struct raft_view *v)
{
    if (h->view.last_index > 0 || v->last_index == 0 ||
        !uuid_equal(&v->cluster, &h->node->formation.new_cluster_id)) {
        return;
    }
    const struct raft *r = node_raft(h->node);
    const bool raises = v->last_index > 1 && raft_term_at(r, 2) == raft_term_at(r, 1);

    if (raises == s->is_founded_earlier) {
        sim_breaks(s, h, 24, "founds a cluster at level %d", raises ? 2 : 1);
    }
}

void check_turn(struct sim *s, struct sim_host *h)
{
    if (s->outage) {
        view_get(h, &h->view);
        return;
    }
    const struct sim_members before = h->force;
    struct raft_view v;

    view_get(h, &v);
    take_membership(s, h);
    check_terms(s, h, &v);
    check_founding(s, h, &v);
    expiry_proposals(s, h, &v);
    check_cut(s, h, &v);
    check_commit(s, h, &v, &before);
    check_state(s, h, &v);
    claims_check(s, h, &v);
    if (v.state != h->view.state) {
        sim_trace(s, h, "is %s in term %llu", msgs_state_name(v.state), (ull)v.term);
        check_public(s, h, &v);
    } else if (s->stats.turns % 16 == 0) {
        check_public(s, h, &v);
    }
    h->view = v;
    h->knew_removed = is_removed(h);
}

/* ---- Messages that leave: invariants 2 and 3 ---- */

static void check_vote(struct sim *s, struct sim_host *h, raft_term term, raft_id candidate)
{
    raft_id *vote = &h->store->votes[term];

    /* A later term on disk protects an earlier vote as well: the node never votes in that term
     * again. */
    if (h->told_term < term || (h->told_term == term && h->told_vote != candidate)) {
        sim_breaks(s, h, 3, "a vote for %u in term %llu leaves, durable is term %llu vote %u",
                   candidate, (ull)term, (ull)h->told_term, h->told_vote);
    }
    if (*vote != 0 && *vote != candidate) {
        sim_breaks(s, h, 2, "votes for %u in term %llu after it voted for %u", candidate, (ull)term,
                   *vote);
    }
    *vote = candidate;
}

static void check_append(struct sim *s, struct sim_host *h, const struct raft_msg *m)
{
    const struct raft_config *c = &s->config.raft;
    uint64_t bytes = 0;

    if (s->leader_of[m->term] == 0) {
        s->leader_of[m->term] = h->id; /* it led and gave up within one turn */
    }
    if (s->leader_of[m->term] != h->id) {
        sim_breaks(s, h, 1, "an append of term %llu by a node that does not lead it", (ull)m->term);
    }
    for (uint32_t i = 0; i < m->entries_count; i++) {
        bytes += m->entries[i].data ? m->entries[i].data->size : 0;
    }
    if (m->hint > host_durable(h)) {
        sim_breaks(s, h, 3, "says that index %llu is durable, %llu is", (ull)m->hint,
                   (ull)host_durable(h));
    }
    if (m->entries_count > c->append_entries_max ||
        (m->entries_count > 1 && bytes > c->append_bytes_max)) {
        sim_breaks(s, h, 17, "an append with %u entries and %llu bytes", m->entries_count,
                   (ull)bytes);
    }
}

/* The entries that an acknowledgement of this term covers are on the disk. They equal those of
 * the log, unless the log has forgotten them. */
static void check_acknowledged(struct sim *s, struct sim_host *h, const struct raft_msg *m)
{
    const struct raft_entry *e = vdisk_entry(&h->store->disk, m->index);
    struct raft_view v;

    if (m->index > host_durable(h)) {
        sim_breaks(s, h, 3, "acknowledges index %llu, durable is %llu", (ull)m->index,
                   (ull)host_durable(h));
    }
    view_get(h, &v);
    if (e && v.term == m->term && m->index > v.base_index &&
        e->term != raft_term_at(node_raft(h->node), m->index)) {
        sim_breaks(s, h, 3, "acknowledges index %llu, durable there is one of term %llu",
                   (ull)m->index, (ull)e->term);
    }
}

static void check_pre_vote(struct sim *s, struct sim_host *h, const struct raft_msg *m)
{
    /* Only pre-votes count: a request for votes from before the removal may still wait for the
     * disk. */
    if (m->type == RAFT_MSG_PRE_VOTE && h->knew_removed && is_removed(h)) {
        sim_violation(s, h, "trap 46: campaigns in term %llu and knows that it was removed",
                      (ull)m->term);
    }
    if (m->type == RAFT_MSG_PRE_VOTE_REPLY && !m->reject && host_clock(s, h) < h->loyal_until) {
        sim_breaks(s, h, 15, "grants a pre-vote %llu ms too early after its restart",
                   (ull)(h->loyal_until - host_clock(s, h)));
    }
}

void check_send(struct sim *s, struct sim_host *h, const struct node_send *send)
{
    if (s->outage) {
        return;
    }
    const struct raft_msg *m = &send->msg.raft;

    h->spoke_at = s->now;
    if (send->msg.type != PEER_RAFT) {
        return;
    }
    if (m->from != h->id || m->to != send->to || m->term >= SIM_TERMS_MAX) {
        sim_violation(s, h, "sends a message from %u to %u of term %llu to %u", m->from, m->to,
                      (ull)m->term, send->to);
    }
    bool asks = m->type == RAFT_MSG_PRE_VOTE || (m->type == RAFT_MSG_PRE_VOTE_REPLY && !m->reject);
    if (!asks && m->term > h->told_term) {
        sim_breaks(s, h, 3, "%s of term %llu leaves, durable is term %llu", msgs_type_name(m->type),
                   (ull)m->term, (ull)h->told_term);
    }
    check_pre_vote(s, h, m);
    switch (m->type) {
    case RAFT_MSG_TIMEOUT_NOW:
        claims_sent(s, h, m);
        break;
    case RAFT_MSG_VOTE:
        check_vote(s, h, m->term, h->id);
        break;
    case RAFT_MSG_VOTE_REPLY:
        if (!m->reject) {
            check_vote(s, h, m->term, m->to);
        }
        break;
    case RAFT_MSG_APPEND:
        check_append(s, h, m);
        break;
    case RAFT_MSG_APPEND_REPLY:
        /* An acknowledgement of an earlier term does no harm: the voters that elected the leader
         * of the later term had the entries or refused them, so no majority can result from it. */
        if (!m->reject && m->term == h->told_term) {
            check_acknowledged(s, h, m);
        }
        break;
    case RAFT_MSG_SNAPSHOT_REPLY:
        if (m->done && m->term == h->told_term && m->index > host_durable(h)) {
            sim_breaks(s, h, 3, "has a snapshot as of %llu, durable is %llu", (ull)m->index,
                       (ull)host_durable(h));
        }
        break;
    case RAFT_MSG_CLAIMS_LEFT:
        claims_left_sent(s, h, m);
        break;
    case RAFT_MSG_SNAPSHOT:
    case RAFT_MSG_PRE_VOTE:
    case RAFT_MSG_PRE_VOTE_REPLY:
    case RAFT_MSG_READ_INDEX:
    case RAFT_MSG_READ_INDEX_REPLY:
    case RAFT_MSG_TIMEOUT_NOW_REPLY:
    case RAFT_MSG_TYPE_COUNT:
    default:
        break;
    }
}

/* ---- Saves ---- */

void check_save_taken(struct sim *s, struct sim_host *h, const struct raft_save *save)
{
    if (s->outage) {
        return;
    }
    bool leading = h->view.state == RAFT_LEADER;

    if (save->first_index == 0) {
        return;
    }
    if (save->entries_count == 0) {
        sim_violation(s, h, "a save cuts at %llu and brings nothing", (ull)save->first_index);
    }
    if (leading && h->taken_term == h->view.term && save->first_index != h->taken_last + 1) {
        sim_breaks(s, h, 5, "the leader of term %llu saves from %llu after %llu", (ull)h->view.term,
                   (ull)save->first_index, (ull)h->taken_last);
    }
    h->taken_term = leading ? h->view.term : 0;
    h->taken_last = save->first_index + save->entries_count - 1;
    for (uint32_t i = 0; i < save->entries_count; i++) {
        const struct raft_entry *e = &save->entries[i];

        if (raft_term_at(node_raft(h->node), e->index) != e->term) {
            sim_violation(s, h, "a save of entry %llu with term %llu, which the log does not have",
                          (ull)e->index, (ull)e->term);
        }
        slot_remember(s, h, e, save);
    }
}

/* A node forgets only committed entries that the state on its disk contains (trap 45). */
static void check_base(struct sim *s, struct sim_host *h, const struct raft_save *save)
{
    const struct vdisk *d = &h->store->disk;
    const struct raft_log_point *base = &save->base;
    raft_index kept = base->index + 1;

    if (base->index > s->commits_count || base->term != s->commits[base->index - 1].term ||
        base->chain_hash != s->commits[base->index - 1].chain) {
        sim_breaks(s, h, 10, "the log begins after %llu of term %llu, not committed so",
                   (ull)base->index, (ull)base->term);
    }
    if (h->store->rows.mark.log_point.index < base->index) {
        sim_breaks(s, h, 11, "forgets entries up to %llu, its state is as of %llu",
                   (ull)base->index, (ull)h->store->rows.mark.log_point.index);
    }
    for (raft_index i = kept;
         save->discards_whole_log && i <= vdisk_last(d) && i <= s->commits_count; i++) {
        const struct raft_entry *e = vdisk_entry(d, i);

        if (e && e->chain_hash == s->commits[i - 1].chain) {
            sim_violation(s, h, "trap 39: a snapshot as of %llu drops the committed entry %llu",
                          (ull)base->index, (ull)i);
        }
    }
}

void check_before_write(struct sim *s, struct sim_host *h, const struct raft_save *save)
{
    if (s->outage) {
        return;
    }
    const struct vdisk *d = &h->store->disk;

    if (save->has_new_hard_state &&
        (save->term < d->term ||
         (save->term == d->term && d->vote != 0 && save->vote != d->vote))) {
        sim_breaks(s, h, 4, "term %llu vote %u is written over term %llu vote %u", (ull)save->term,
                   save->vote, (ull)d->term, d->vote);
    }
    raft_index last = vdisk_last(d);
    if (save->has_new_base) {
        check_base(s, h, save);
        last = save->discards_whole_log || save->base.index > last ? save->base.index : last;
    }
    if (save->first_index == 0) {
        return;
    }
    if (save->first_index > last + 1) {
        sim_violation(s, h, "a save from %llu leaves a gap after %llu", (ull)save->first_index,
                      (ull)last);
    }
}
