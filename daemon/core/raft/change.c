/* Membership changes (thesis 4). They affect one server at a time, and need a leader that has
 * committed an entry in its term. */

#include "base/err.h"
#include "core/raft/internal.h"

int change_check_allowed(const struct raft *r, struct raft_reason *why)
{
    const struct raft_membership *m = membership_in_force(r);

    if (r->state != RAFT_LEADER) {
        return raft_refuse(why, -RD_ENOT_LEADER, "this node does not lead", 0, 0, 0);
    }
    /* Until the leader has committed in its term, an entry of an earlier leader may still replace
     * ours, and two changes of the same membership could both take effect (Ongaro's correction of
     * 2015, trap 1). */
    if (r->commit < r->term_start_index) {
        return raft_refuse(why, -RD_ENOT_READY, "the leader has not committed in its term # yet",
                           r->term, 0, 0);
    }
    if (m->index > r->commit) {
        return raft_refuse(
            why, -RD_ECHANGE_PENDING,
            "the change at index # is not committed yet, the commit index is #: try again",
            m->index, r->commit, 0);
    }
    if (r->transfer.phase) {
        return raft_refuse(why, -RD_ETRANSFER, "leadership is being handed over to @: try again",
                           r->transfer.target, 0, 0);
    }
    return 0;
}

/* Returns true if the member has all entries that this leader had one election timeout ago (thesis
 * 4.2.1). If all disks and links are slow, the time that a vote takes is allowed instead. */
static bool has_caught_up(const struct raft *r, const struct progress *p)
{
    return p && p->caught_up_as_of && r->now < p->caught_up_as_of + timing_replication_wait(r);
}

/* Returns true if the member's current catch-up round can still end in time. In that case it is too
 * early to call the member slow, for example just after it was added, after a snapshot or in a new
 * term. */
static bool catch_up_round_is_open(const struct raft *r, const struct progress *p)
{
    bool is_down = p->last_reply_at && !progress_is_responsive(p);

    return !is_down && r->now < p->catch_up_began_at + timing_replication_wait(r);
}

static int check_caught_up(const struct raft *r, const struct raft_change *c,
                           struct raft_reason *why)
{
    const struct progress *p = peers_find(r, c->id);

    if (c->kind != RAFT_CHANGE_PROMOTE || c->force || has_caught_up(r, p)) {
        return 0;
    }
    bool has_all = p && p->match == r->log.last;
    if (p && catch_up_round_is_open(r, p)) {
        return raft_refuse(why, -RD_ENOT_READY,
                           has_all ? "@ has all # entries, but its last answer was late: try "
                                     "again"
                                   : "@ has # of # entries, and may catch up within this round",
                           c->id, p->match, r->log.last);
    }
    /* any answer would have begun a new round, so it is silent and check_learner_reachable()
     * refuses */
    if (has_all) {
        return 0;
    }
    return raft_refuse(why, -RD_ENOT_CAUGHT_UP,
                       "@ has # of # entries, and has not caught up in time", c->id,
                       p ? p->match : 0, r->log.last);
}

/* Refuses a promotion while an existing claim to lead lasts longer than the current lease. Claims
 * that were made before the leader knew a member may be longer than that member's election timeout
 * allows. As voters, two such members could elect another leader meanwhile (trap 53). */
static int check_claims_fit_lease(const struct raft *r, const struct raft_change *c,
                                  struct raft_reason *why)
{
    uint32_t live = claims_remaining_ms(r), lease = lease_length_ms(r);

    if (c->kind != RAFT_CHANGE_PROMOTE || live <= lease) {
        return 0;
    }
    return raft_refuse(
        why, -RD_ENOT_READY,
        "claims to lead that were granted last for # ms, and a lease by the shortest "
        "election timeout of a member for # ms: try again",
        live, lease, 0);
}

/* Refuses to promote a member that does not answer, even by force, because that would only raise
 * the number of votes that are needed. */
static int check_learner_reachable(const struct raft *r, const struct raft_change *c,
                                   struct raft_reason *why)
{
    const struct progress *p = peers_find(r, c->id);

    if (c->kind != RAFT_CHANGE_PROMOTE || !p ||
        progress_heard_within(p, r->config.election_timeout_ms, r->now)) {
        return 0;
    }
    if (p->last_reply_at == 0 && catch_up_round_is_open(r, p)) {
        return raft_refuse(why, -RD_ENOT_READY, "@ has not been heard yet in term #", c->id,
                           r->term, 0);
    }
    if (p->last_reply_at && !progress_is_responsive(p)) {
        return raft_refuse(why, -RD_EUNREACHABLE,
                           "the link to @ is down, it was last heard # ms ago", c->id,
                           r->now - p->last_reply_at, 0);
    }
    return p->last_reply_at ? raft_refuse(why, -RD_EUNREACHABLE, "@ has not been heard for # ms",
                                          c->id, r->now - p->last_reply_at, 0)
                            : raft_refuse(why, -RD_EUNREACHABLE,
                                          "@ has not been heard in this term", c->id, 0, 0);
}

/* Refuses to hand a demoted voter's vote to a learner (c->successor) that could not be promoted
 * now. */
static int check_successor_promotable(const struct raft *r, const struct raft_change *c,
                                      struct raft_reason *why)
{
    const struct raft_change promote = {.kind = RAFT_CHANGE_PROMOTE, .id = c->learner_to_promote};
    const int code = c->learner_to_promote ? check_caught_up(r, &promote, why) : 0;

    return code || !c->learner_to_promote ? code : check_learner_reachable(r, &promote, why);
}

/* Counts the voters that have not answered this leader yet. Returns 0 once it has led for an
 * election timeout, because they then count as silent. */
static uint32_t count_unheard_voters(const struct raft *r, const struct raft_membership *m)
{
    bool young = r->now < r->leader_since + r->config.election_timeout_ms;
    uint32_t unheard = 0;

    for (uint32_t i = 0; i < m->members_count && young; i++) {
        const struct progress *p = peers_find(r, m->members[i].id);
        unheard += p && p->last_reply_at == 0 && m->members[i].role == RAFT_VOTER;
    }
    return unheard;
}

static int check_majority_reachable(const struct raft *r, const struct raft_change *c,
                                    const struct raft_membership *next, struct raft_reason *why)
{
    uint32_t live = ability_count_voters(r, next).reachable;
    uint32_t need = membership_quorum(next);
    bool shrinks = c->kind == RAFT_CHANGE_DEMOTE || c->kind == RAFT_CHANGE_REMOVE;

    if (live >= need || (c->force && c->kind != RAFT_CHANGE_PROMOTE)) {
        return 0;
    }
    if (live + count_unheard_voters(r, next) >= need) {
        return raft_refuse(why, -RD_ENOT_READY, "only # of # voters have been heard yet in term #",
                           live, membership_voter_count(next), r->term);
    }
    return raft_refuse(
        why, -RD_EWOULD_LOSE_QUORUM,
        shrinks ? "# of the # voters left would answer, # are needed: --force does it all "
                  "the same"
                : "# of then # voters would answer, # are needed",
        live, membership_voter_count(next), need);
}

void raft_set_in_maintenance(struct raft *r, raft_id id)
{
    r->member_in_maintenance = id;
}

/* Returns the voter in maintenance if this change has to count it as down, or else 0. Such a voter
 * may still answer but can stop at any time, so the new voters must manage without it. If the
 * present voters cannot, adding another voter does no harm. */
static raft_id voter_counted_as_down(const struct raft *r, const struct raft_change *c,
                                     const struct raft_membership *next)
{
    const struct raft_membership *now = membership_in_force(r);

    if (!membership_is_voter(next, r->member_in_maintenance) || c->force ||
        membership_voter_count(next) == membership_voter_count(now)) {
        return 0;
    }
    const bool adds_another = c->kind == RAFT_CHANGE_PROMOTE && c->id != r->member_in_maintenance;
    return adds_another && !reach_can_elect_without(r, MESH_LASTING, now, r->member_in_maintenance)
               ? 0
               : r->member_in_maintenance;
}

static int check_quorum_in_maintenance(const struct raft *r, const struct raft_change *c,
                                       const struct raft_membership *next, struct raft_reason *why)
{
    const raft_id absent = voter_counted_as_down(r, c, next);

    if (!absent || reach_can_elect_without(r, MESH_NOW, next, absent)) {
        return 0;
    }
    const uint32_t others =
        ability_count_voters(r, next).writable - raft_can_write(ability_of_member(r, absent));
    if (others < membership_quorum(next)) {
        return raft_refuse(why, -RD_EWOULD_LOSE_QUORUM,
                           "@ is in maintenance, so only # of the # voters that a write needs "
                           "would remain: wait for the end of that maintenance",
                           absent, others, membership_quorum(next));
    }
    const bool is_lasting = !reach_can_elect_without(r, MESH_LASTING, next, absent);
    return raft_refuse(why, is_lasting ? -RD_EWOULD_LOSE_QUORUM : -RD_ENOT_READY,
                       "@ is in maintenance, and the other voters lack a link that they would "
                       "need to elect a leader: wait for the end of that maintenance",
                       absent, 0, 0);
}

/* Refuses a change unless a majority of the new voters can write. This also applies to a change
 * that keeps the voters, because while it is uncommitted it blocks the change that would help. The
 * exception is a new address for a silent member, which may bring that member back. */
static int check_new_quorum_can_write(const struct raft *r, const struct raft_change *c,
                                      const struct raft_membership *next, struct raft_reason *why)
{
    const struct progress *p = peers_find(r, c->id);

    if (c->kind == RAFT_CHANGE_ADDRESS && p &&
        !progress_heard_within(p, r->config.election_timeout_ms, r->now)) {
        return 0;
    }
    int code = check_majority_reachable(r, c, next, why);
    if (code || c->force) {
        return code;
    }
    code = ability_check_write_quorum(r, next, why);
    code = code ? code : ability_check_low_disks(r, next, why);
    return code ? code : reach_check_change(r, c, next, why);
}

/* Refuses a change of the voters until a majority of the new voters has stored the trial entry. A
 * hanging disk shows only when it is written to, and most clusters are idle. */
static int check_trial_entry_stored(const struct raft *r, const struct raft_change *c,
                                    const struct raft_membership *next, struct raft_reason *why)
{
    const raft_id absent = voter_counted_as_down(r, c, next);
    uint32_t stored = 0, need = membership_quorum(next);

    for (uint32_t i = 0; i < next->members_count; i++) {
        struct raft_peer_view view = {0};

        (void)raft_get_peer_view(r, next->members[i].id, &view);
        stored += next->members[i].role == RAFT_VOTER && next->members[i].id != absent &&
                  view.match >= c->trial_entry_index;
    }
    if (stored >= need || c->force ||
        membership_voter_count(next) == membership_voter_count(membership_in_force(r))) {
        return 0;
    }
    r->fx->needs_trial_entry = true;
    return raft_refuse(why, -RD_ENOT_READY, "# voters have stored a trial entry, # are needed",
                       stored, need, 0);
}

/* Refuses to remove or demote the leader itself, because its successor has to do that (trap 10). */
static int check_not_leader(const struct raft *r, const struct raft_change *c,
                            struct raft_reason *why)
{
    if (c->id != r->config.id || c->kind == RAFT_CHANGE_ADDRESS) {
        return 0;
    }
    return raft_refuse(why, -RD_EHAND_OVER, "@ leads: it has to hand over first", c->id, 0, 0);
}

static void append_membership(struct raft *r, const struct raft_membership *next)
{
    struct blob *data = membership_encode(next);

    rd_assert(r->log.last + 1 == next->index);
    replication_append(r, RAFT_ENTRY_MEMBERSHIP, data);
    blob_unref(data);
}

static int check_and_append_change(struct raft *r, const struct raft_change *c,
                                   struct raft_reason *why)
{
    struct raft_membership *next = mem_dup(membership_in_force(r), sizeof *next);
    int code = membership_check_change(next, c, why);

    if (code == 0) {
        membership_apply(next, c, r->log.last + 1);
        code = check_caught_up(r, c, why);
        code = code ? code : check_learner_reachable(r, c, why);
        code = code ? code : check_successor_promotable(r, c, why);
        code = code ? code : check_quorum_in_maintenance(r, c, next, why);
        code = code ? code : check_new_quorum_can_write(r, c, next, why);
        code = code ? code : check_not_leader(r, c, why);
        code = code ? code : check_claims_fit_lease(r, c, why);
        code = code ? code : check_trial_entry_stored(r, c, next, why);
    }
    if (code == 0) {
        append_membership(r, next);
        r->fx->change_index = next->index;
    }
    mem_free(next);
    return code;
}

void change_request(struct raft *r, const struct raft_change *c)
{
    struct raft_reason why = {0};
    int code = change_check_allowed(r, &why);

    r->fx->needs_trial_entry = false;
    code = code ? code : check_and_append_change(r, c, &why);
    effects_set_request_result(r, code, &why);
}

/* Promotes one learner that has `auto_promote` set and has caught up. The flag is part of the
 * membership entry, so any later leader also acts on it. */
void change_auto_promote(struct raft *r)
{
    const struct raft_membership *m = membership_in_force(r);
    struct raft_reason why;

    for (uint32_t i = 0; i < m->members_count; i++) {
        const struct raft_member *member = &m->members[i];
        if (member->auto_promote && has_caught_up(r, peers_find(r, member->id)) &&
            change_check_allowed(r, &why) == 0) {
            const struct raft_change promote = {.kind = RAFT_CHANGE_PROMOTE, .id = member->id};
            if (check_and_append_change(r, &promote, &why) == 0) {
                return; /* one change at a time; `m` is no longer valid */
            }
        }
    }
}
