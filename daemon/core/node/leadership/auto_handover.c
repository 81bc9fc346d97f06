/* The three reasons for a handover cannot undo each other, so the leadership comes to rest. A move
 * by the placement rules needs a target with as much disk space. A move for links needs a target
 * with space and as many applications, unless it leads on to a member with more. */
#include "base/minmax.h"
#include "core/node/internal.h"

enum {
    /* Election timeouts between two hand-overs for lack of disk space, so that two low disks do not
     * pass the leadership back and forth. */
    SPACE_TIMEOUTS = 10,
    /* For this time, a member that has stepped down is not chosen, because it may be about to
     * restart. The time counts from the first commit of the term, because that member has to see
     * that its handover has worked. */
    SPARED_MS = 5000,
    /* Any local user can start and stop an application, so such moves are rate-limited: a node may
     * make four at once, and earns another after this time. */
    MOVE_MS = 10000,
    MOVES_AHEAD = 3,
    REST_MS = 3600 * 1000, /* time without a move after which the back-off is reset */
    DOUBLINGS_MAX = 8,
    BACKOFF_RESET_LIMITS = 30, /* a pause is reset after this many times raft_lag_limit() */
};

#define VETO(name, is_true) ((is_true) ? 1U << VOTER_##name : 0)

/* ---- The voters ---- */

typedef bool voter_test(const struct node *n, raft_id id);

/* Returns true if this node has a link to member `id`. */
static bool is_up(const struct node *n, raft_id id)
{
    const struct node_peer *peer = known_find(n, id);

    return peer && peer->up;
}

/* Returns true if a member has more free disk space than its reserve. The member must have a
 * link. */
static bool has_space(const struct node *n, raft_id id)
{
    return !known_find(n, id)->hello.disk_low;
}

static bool is_damaged(const struct node *n, raft_id id)
{
    return node_has_finding(n, id, PROBLEM_FILES_DAMAGED);
}

/* Returns true if a member has answered this leader within an election timeout. */
static bool answers(const struct node *n, raft_id id)
{
    struct raft_peer_view view;

    return raft_peer_view(n->raft, id, &view) && view.contact &&
           n->now < view.contact + n->config.raft.election_timeout_ms;
}

/* Returns whether a member could acknowledge a write now, as this leader sees it. */
static enum raft_ability member_ability(const struct node *n, raft_id id)
{
    return is_up(n, id) && answers(n, id) ? raft_ability_to_store(n->raft, id, n->now)
                                          : RAFT_SILENT;
}

/* Lists the other voters that have a link and pass the test. Returns their number. */
static uint32_t list_voters(const struct node *n, voter_test *test, raft_id *out)
{
    const struct raft_membership *m = raft_membership(n->raft);
    uint32_t count = 0;

    for (const struct raft_member *v = m->members; v < m->members + m->members_count; v++) {
        if (v->role == RAFT_VOTER && v->id != n->config.raft.id && is_up(n, v->id) &&
            test(n, v->id)) {
            out[count++] = v->id;
        }
    }
    return count;
}

/* Begins a back-off pause of at most `at_most`. It is twice as long as the last pause, unless that
 * one ended long ago. */
static void extend_backoff(const struct node *n, struct handover_backoff *p, mono_ms at_most)
{
    const mono_ms limit = raft_lag_limit(n->config.raft.election_timeout_ms);
    const bool goes_on = p->until && n->now < p->until + BACKOFF_RESET_LIMITS * limit;

    p->doublings = goes_on ? min_u32(p->doublings + 1, DOUBLINGS_MAX) : 0;
    p->until = n->now + min_u64(limit << p->doublings, max_u64(at_most, limit));
}

/* Returns the number of consecutive automatic moves that led to this leadership, which determines
 * the back-off. An election or an hour without a move resets the count. */
static uint32_t moves_in_a_row(const struct node *n)
{
    const bool goes_on =
        n->auto_handover.backoff.term == core_view(n).term && n->now < n->led_since + REST_MS;

    return goes_on ? n->auto_handover.backoff.moves : 0;
}

/* Begins an automatic handover, and passes the count of consecutive moves on to the successor. A
 * handover on request passes on no count. */
static int hand_over(struct node *n, enum handover_reason reason,
                     const struct raft_transfer *request)
{
    const int code = handover_try(n, reason, request);

    if (code == 0 && n->handover.current.reason == reason) {
        n->handover.current.moves = moves_in_a_row(n) + (reason == HANDOVER_REASON_ABSENT ||
                                                         reason == HANDOVER_REASON_PRIORITY);
    }
    return code;
}

/* ---- Low on space, or damaged ---- */

/* Returns true if a voter has free disk space, can write and has intact files, so that it could
 * store what this leader cannot. */
static bool offers_space(const struct node *n, raft_id id)
{
    return has_space(n, id) && raft_can_write(member_ability(n, id)) && !is_damaged(n, id);
}

/* Like offers_space(), but also accepts a voter with free space that has not answered a new leader
 * yet. */
static bool may_offer_space(const struct node *n, raft_id id)
{
    struct raft_peer_view view = {0};

    (void)raft_peer_view(n->raft, id, &view);
    return offers_space(n, id) ||
           (has_space(n, id) && view.contact == 0 && !core_view(n).leader_committed);
}

bool auto_handover_expects_space(const struct node *n)
{
    raft_id voters[RAFT_VOTERS_MAX];

    if (n->handover.current.phase != NODE_HANDOVER_NONE) {
        return true;
    }
    bool soon = n->now + n->config.raft.heartbeat_ms >= n->auto_handover.space_retry_at;
    return soon && !n->handover.retiring && list_voters(n, may_offer_space, voters) &&
           !node_is_unwritable(n, n->now);
}

/* Returns true if this leader's applications would keep running on voter `id`. A drained voter does
 * not qualify unless this leader is drained too, because it would hand the leadership back. */
static bool keeps_applications(const struct node *n, raft_id id)
{
    const struct application_table *t = &n->hosts.table;

    return !placement_lacking(t, table_index_of(t, id), true) &&
           (!node_member_host(n, id).is_drained || n->applications.is_drained);
}

/* Returns true if a voter can replace a leader that has damaged files. The damage harms no client,
 * so the move must not stop an application. */
static bool offers_intact_files(const struct node *n, raft_id id)
{
    return offers_space(n, id) && keeps_applications(n, id);
}

/* Returns a handover request that gives the programs NODE_GRACE_MS_MAX to stop. It adds extra time,
 * because the Raft core reserves two elections, and a program learns of the stop with a short
 * delay. */
static struct raft_transfer planned_request(const struct node *n)
{
    return (struct raft_transfer){.timeout_ms = NODE_GRACE_MS_MAX,
                                  .grace_ms = 4 * n->config.raft.election_timeout_ms};
}

/* Hands over if this leader is low on disk space or has damaged files. Returns true if a suitable
 * voter exists, in which case the caller must not consider other reasons for a handover. */
static bool hand_over_for_disk(struct node *n)
{
    const mono_ms timeout = n->config.raft.election_timeout_ms;
    const bool is_low = n->disk.space.low;
    const struct raft_transfer at_once = {0};
    struct raft_transfer request = is_low ? at_once : planned_request(n);

    if ((!is_low && !is_damaged(n, n->config.raft.id)) ||
        !list_voters(n, is_low ? offers_space : offers_intact_files, request.among)) {
        return false;
    }
    if (n->now >= n->auto_handover.space_retry_at) {
        const int code =
            hand_over(n, is_low ? HANDOVER_REASON_SPACE : HANDOVER_REASON_DAMAGED, &request);
        const bool soon = code == -RD_ENOT_READY || code == -RD_ECHANGE_PENDING;

        n->auto_handover.space_retry_at = n->now + (soon   ? n->config.raft.heartbeat_ms
                                                    : code ? timeout
                                                           : SPACE_TIMEOUTS * timeout);
    }
    return true;
}

/* ---- Placement ---- */

/* Returns true if a member is being removed or demoted. If that member is the former leader, it
 * must not get the leadership back, and on slow disks or links such a change takes longer than
 * SPARED_MS. */
static bool is_removing_voter(const struct node *n)
{
    for (uint32_t i = 0; i < n->tasks.count; i++) {
        const struct node_task *t = &n->tasks.items[i];

        if (t->state != NODE_TASK_OVER && n->now < t->alive_until &&
            (t->change.kind == PEER_CHANGE_REMOVE || t->change.kind == PEER_CHANGE_DEMOTE)) {
            return true;
        }
    }
    return false;
}

/* Collects the facts about this leader that the placement rules need. The vetoes in the result
 * apply to every voter. */
static struct placement_facts own_facts(const struct node *n)
{
    const struct auto_handover *m = &n->auto_handover;
    const raft_term term = core_view(n).term;
    const raft_id absent = node_in_maintenance(n, &(struct permit){0});
    const bool is_maintained = absent == n->config.raft.id && m->undrained_in_term == term;
    const bool is_passing = applications_withhold_claims(n);

    return (struct placement_facts){
        .led_ms = n->now - n->led_since,
        .moves = moves_in_a_row(n),
        .was_placed = m->placed_in_term == term,
        .withholds_claims = is_passing,
        .retry_ms = mono_left(n->now, m->application.until),
        .pace_ms = mono_left(n->now + (mono_ms)MOVES_AHEAD * MOVE_MS, m->moves_until),
        .vetoes = VETO(TRANSFER, n->applications.requested_in_term == term) |
                  VETO(REMOVAL, is_removing_voter(n)) | VETO(MAINTAINED, is_maintained) |
                  VETO(MAINTENANCE, absent && !is_passing)};
}

/* Evaluates whether the leadership should move to the member at this index of the table. What the
 * member reported to an earlier leader is not trusted, because that leader may just have lost its
 * application. */
static struct placement evaluate_member(const struct node *n, uint32_t member,
                                        struct placement_facts f)
{
    const struct table_member *m = &n->hosts.table.members[member];
    const struct reported_host reported = hosts_reported(n, m->id);
    const raft_term term = core_view(n).term;
    const bool is_linked = is_up(n, m->id);
    const bool is_spared = m->id == n->auto_handover.predecessor.id &&
                           term == n->auto_handover.predecessor.term &&
                           n->now < n->auto_handover.committed_at + SPARED_MS;

    f.steady_ms = reported.term == term ? n->now - reported.steady_since : 0;
    f.obstacle = table_obstacle(&n->hosts.table, NULL, member, member_ability(n, m->id));
    f.vetoes |= VETO(STEPPED_DOWN, is_spared) | VETO(UNHEARD, reported.term != term) |
                VETO(UNSTEADY, m->is_unsteady);
    struct placement p = placement_evaluate(&n->hosts.table, member, &f);

    if (is_damaged(n, m->id) && !handover_reason_is_application(p.reason)) {
        f.obstacle = f.obstacle ? f.obstacle : VOTER_UNABLE; /* it would hand over again */
        p = placement_evaluate(&n->hosts.table, member, &f);
    }
    if (p.reason == HANDOVER_REASON_PRIORITY && is_linked &&
        link_reports_gain(n, m->id).loses_one) {
        f.vetoes |= VETO(FEWER_LINKS, true); /* expensive, so only computed here */
        p = placement_evaluate(&n->hosts.table, member, &f);
    }
    return p;
}

/* Returns this node's verdict on whether the leadership should move to member `id`. The verdict is
 * empty unless this node leads. */
static struct peer_verdict own_verdict(const struct node *n, raft_id id)
{
    const struct application_table *t = &n->hosts.table;
    const uint32_t member = table_index_of(t, id);

    if (t->leader == t->members_count || t->members[t->leader].id != n->config.raft.id ||
        member == t->members_count || member == t->leader) {
        return (struct peer_verdict){0};
    }
    const struct placement p = evaluate_member(n, member, own_facts(n));
    return (struct peer_verdict){p.verdict,
                                 p.application ? application_key_hash(&p.application->key) : 0,
                                 (uint32_t)p.wait_ms};
}

void auto_handover_add_verdicts(const struct node *n, struct peer_progress *report)
{
    for (uint32_t i = 0; report && i < report->members_count; i++) {
        report->members[i].verdict = own_verdict(n, report->members[i].id);
    }
}

struct peer_verdict node_member_verdict(const struct node *n, raft_id id)
{
    const struct peer_progress *report = report_from_leader(n, n->now);

    for (uint32_t i = 0; report && i < report->members_count; i++) {
        if (report->members[i].id == id) {
            return report->members[i].verdict;
        }
    }
    return own_verdict(n, id);
}

/* Begins the handover that the placement `p` calls for, to one of the voters in the request. */
static int move(struct node *n, const struct placement *p, const struct raft_transfer *request)
{
    const int code = hand_over(n, p->reason, request);

    if (code == 0 && p->application) {
        memcpy(n->out.began.application, p->application->key.name, APPLICATION_NAME_SIZE);
        n->handover.current.subject = leader_history_hash(p->application->key.name);
    }
    if (code == 0 && handover_reason_is_application(p->reason)) {
        n->auto_handover.moves_until =
            min_u64(mono_later(n->auto_handover.moves_until, n->now) + MOVE_MS,
                    n->now + (mono_ms)(MOVES_AHEAD + 1) * MOVE_MS);
    }
    return code;
}

/* Hands over to one of the voters with the best verdict and score, and clears their verdicts in
 * `all`. Returns -RD_ENOT_READY if no move is due. */
static int move_to_best(struct node *n, struct placement *all)
{
    const struct application_table *t = &n->hosts.table;
    struct raft_transfer request = planned_request(n);
    struct placement best = {0};
    uint32_t count = 0;

    for (const struct placement *p = all; p < all + t->members_count; p++) {
        if (p->verdict > best.verdict || (p->verdict == best.verdict && p->score > best.score)) {
            best = *p;
        }
    }
    if (best.verdict < VOTER_PREFERRED) {
        return -RD_ENOT_READY;
    }
    for (uint32_t i = 0; i < t->members_count; i++) {
        if (all[i].verdict == best.verdict && all[i].score == best.score) {
            request.among[count++] = t->members[i].id;
            all[i].verdict = VOTER_NONE;
        }
    }
    return move(n, &best, &request);
}

/* Returns true if the placement rules could find a better leader at all. This is a shortcut,
 * because most clusters have no applications and no priorities. */
static bool has_choice(const struct application_table *t)
{
    const struct peer_host own = t->members[t->leader].host;
    bool has_one = t->count || own.is_drained;

    for (const struct table_member *m = t->members; m < t->members + t->members_count; m++) {
        has_one |= peer_host_priority(m->host) > peer_host_priority(own);
    }
    return has_one;
}

/* Hands over if the placement rules find a better voter, and returns true if it did. If the best
 * voters cannot be elected, it tries the next best. */
static bool hand_over_for_placement(struct node *n)
{
    const struct application_table *t = &n->hosts.table;
    const struct placement none = {0};
    struct placement all[RAFT_MEMBERS_MAX];
    int code = -RD_ENO_TARGET;

    if (!has_choice(t)) {
        return false;
    }
    const struct placement_facts facts = own_facts(n);
    for (uint32_t i = 0; i < t->members_count; i++) {
        all[i] = i == t->leader ? none : evaluate_member(n, i, facts);
    }
    while (code && code != -RD_ENOT_READY) {
        code = move_to_best(n, all);
    }
    return code == 0;
}

/* Lets a leader with priority 0 give out claims once it is sure to stay. That is when each voter
 * with a link has reported its instances, or an election timeout has passed. */
static void allow_claims_if_staying(struct node *n, const struct raft_view *view)
{
    const struct application_table *t = &n->hosts.table;
    bool awaits_one = !view->leader_committed;

    for (const struct table_member *m = t->members; m < t->members + t->members_count; m++) {
        awaits_one |= m->is_voter && is_up(n, m->id) &&
                      hosts_reported(n, m->id).term != view->term &&
                      n->now < n->auto_handover.committed_at + n->config.raft.election_timeout_ms;
    }
    if (!awaits_one && n->handover.current.phase == NODE_HANDOVER_NONE) {
        n->applications.stays_in_term = view->term;
    }
}

void auto_handover_record_offer(struct node *n, const struct raft_msg *m)
{
    struct auto_handover *own = &n->auto_handover;
    const raft_term term = m->term + 1;

    if (!m->transfer) {
        applications_record_named(n, term);
    }
    if (handover_reason_is_application(m->handover_reason) ||
        m->handover_reason == HANDOVER_REASON_PRIORITY) {
        own->placed_in_term = term;
    } else {
        own->predecessor.id = m->from;
        own->predecessor.term = term;
    }
    own->preferred_in_term = m->handover_reason == HANDOVER_REASON_PRIORITY ? term : 0;
    own->backoff.moves = m->moves;
    own->backoff.term = term;
}

void auto_handover_ended(struct node *n, const struct handover_end *end)
{
    if (end->code && end->reason >= HANDOVER_REASON_ABSENT &&
        end->reason <= HANDOVER_REASON_PRIORITY) {
        extend_backoff(n, &n->auto_handover.application, PLACEMENT_STAY_MS_MAX);
    }
}

/* ---- A member without a link to this leader ---- */

/* Returns true if member `id`, which the leader cannot reach, is the better host for a lost
 * application. The leadership then has to move there by way of a voter that reaches it. */
static bool justifies_detour(const struct node *n, raft_id id)
{
    const struct application_table *t = &n->hosts.table;
    const struct table_member *m = &t->members[table_index_of(t, id)];
    const struct placement_facts facts = own_facts(n);

    return id && m->is_voter && !m->host.is_drained &&
           placement_evaluate(t, table_index_of(t, id), &facts).verdict == VOTER_BETTER;
}

/* Lists in `out` the voters that would reach the most members as leader. Returns one of the members
 * that would gain a leader, or 0 if there is none. A voter that also reaches a second cluster must
 * not lead, because the logs differ. */
static raft_id list_better_linked(const struct node *n, raft_id *out)
{
    raft_id voters[RAFT_VOTERS_MAX];
    const uint32_t count = list_voters(n, offers_space, voters);
    struct link_gain best = {0};
    uint32_t listed = 0;

    for (uint32_t i = 0; i < count && !refusals_survivor(n, n->now); i++) {
        const struct link_gain gain = link_reports_gain(n, voters[i]);

        if (!keeps_applications(n, voters[i]) && !justifies_detour(n, gain.member)) {
            continue;
        }
        if (gain.count > best.count) {
            best = gain;
            listed = 0;
        }
        if (gain.count && gain.count == best.count) {
            out[listed++] = voters[i];
            out[listed] = 0;
        }
    }
    return best.member;
}

/* Hands over to a voter that reaches more members than this leader. The pause after each such
 * handover doubles, because the handover may fail, or a request may bring the leadership back. */
static void hand_over_for_links(struct node *n)
{
    const mono_ms limit = raft_lag_limit(n->config.raft.election_timeout_ms);
    struct auto_handover *m = &n->auto_handover;
    struct raft_transfer request = {0};

    if (n->now < m->links.check_at) {
        return;
    }
    const raft_id member = list_better_linked(n, request.among);
    m->links.check_at = n->now + n->config.raft.heartbeat_ms / 2;
    m->links.since = member == m->links.member ? m->links.since : n->now;
    m->links.member = member;
    if (member && n->now >= m->links.since + limit && n->now >= m->links.pause.until &&
        hand_over(n, HANDOVER_REASON_LINKS, &request) == 0) {
        extend_backoff(n, &m->links.pause, UINT64_MAX);
        n->out.began.member = member;
    }
}

/* ---- The turn ---- */

void auto_handover_turn(struct node *n)
{
    const struct raft_view view = core_view(n);

    if (view.state != RAFT_LEADER || !view.leader_committed) {
        n->auto_handover.committed_at = n->now;
    }
    if (view.state == RAFT_LEADER && !n->applications.is_drained) {
        n->auto_handover.undrained_in_term = view.term;
    }
    if (view.phase == TRANSFER_STOP && n->disk.space.low) { /* writes cannot wait for a program */
        (void)handover_try(n, HANDOVER_REASON_SPACE, &(struct raft_transfer){0});
    }
    if (!handover_may_begin(n) || n->handover.retiring) {
        n->auto_handover.links.member = 0;
    } else {
        hosts_turn(n); /* this turn may have changed the members */
        if (!hand_over_for_disk(n) && !hand_over_for_placement(n)) {
            hand_over_for_links(n);
        }
    }
    if (view.state == RAFT_LEADER && n->applications.stays_in_term != view.term) {
        allow_claims_if_staying(n, &view);
    }
}

/* Returns when the next handover for disk space may begin. The other reasons need no deadline,
 * because each heartbeat causes a turn. */
mono_ms auto_handover_deadline(const struct node *n)
{
    const bool waits = n->disk.space.low && n->now < n->auto_handover.space_retry_at;

    return waits && handover_may_begin(n) ? n->auto_handover.space_retry_at : UINT64_MAX;
}
