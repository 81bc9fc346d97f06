/* Hand-overs of leadership: on request, before the process stops, when the disk has no space,
 * when another voter reaches more members, and when only other voters have an exec. */
#include <inttypes.h>
#include <stdio.h>

#include "base/minmax.h"
#include "core/node/internal.h"

/* Election timeouts between two hand-overs for lack of disk space, so that two low disks do not
 * pass the leadership back and forth. */
enum { SPACE_TIMEOUTS = 10 };

/* One election for the successor, and another one if it does not win. */
static mono_ms patience(const struct node *n)
{
    mono_ms timeout = n->config.raft.election_timeout_ms;
    const struct raft_view view = view_of(n);

    return timeout + max_u64(view.takeover_ms, timeout);
}

static void follow(struct node *n, raft_term term, raft_id target)
{
    if (n->handover.current.phase != NODE_HANDOVER_UNDER_WAY) {
        n->handover.current = (struct node_handover){
            .phase = NODE_HANDOVER_UNDER_WAY, .term = term, .had_exec = n->host.has_exec};
    }
    n->handover.current.target = target;
}

static int begin(struct node *n, struct raft_transfer request)
{
    const struct raft_view view = view_of(n);

    core_step(n, &(struct raft_event){.type = RAFT_EV_TRANSFER, .transfer = request});
    if (n->fx.request_code == 0) {
        follow(n, view.term, n->fx.transfer_target);
    }
    return n->fx.request_code;
}

static uint32_t left_until(const struct node *n, mono_ms deadline)
{
    return (uint32_t)min_u64(deadline - mono_earlier(n->now, deadline), UINT32_MAX);
}

int handover_begin(struct node *n, raft_id *target, mono_ms deadline, char why[PEER_WHY_SIZE])
{
    int code =
        begin(n, (struct raft_transfer){.target = *target, .patience_ms = left_until(n, deadline)});

    if (code) {
        core_reason_text(n, &n->fx.refusal, why, PEER_WHY_SIZE);
        return code;
    }
    *target = n->handover.current.target;
    return 0;
}

bool handover_delays(const struct node *n, const struct raft_change *c, mono_ms at_most_until)
{
    return c->kind == RAFT_CHANGE_REMOVE && c->id == view_of(n).claims_from &&
           n->now < at_most_until;
}

void handover_notice(struct node *n)
{
    const struct raft_view view = view_of(n);

    if (view.transfer) {
        follow(n, view.term, view.transfer);
    }
}

static void tell(struct node *n, int code, raft_id to, raft_term term, const char *why)
{
    n->out.handover.over = true;
    n->out.handover.code = code;
    n->out.handover.to = to;
    n->out.handover.term = term;
    n->out.handover.had_exec = n->handover.current.had_exec;
    (void)snprintf(n->out.handover.why, sizeof n->out.handover.why, "%s", code ? why : "");
}

static void end(struct node *n, int code, raft_id to, raft_term term, const char *why)
{
    struct handover *h = &n->handover;
    const struct raft_view view = view_of(n);

    h->end = (struct handover_end){
        .code = code,
        .to = to,
        .term = term,
        .gap_ms = h->current.held_since ? (uint32_t)(n->now - h->current.held_since) : 0,
        /* If the successor did not take over, this node stands for election again at once. */
        .leads_still = h->current.phase == NODE_HANDOVER_UNDER_WAY &&
                       (view.state == RAFT_LEADER || view.state == RAFT_CANDIDATE)};
    (void)snprintf(h->end.why, sizeof h->end.why, "%s", why);
    h->ended = true;
    h->current.phase = NODE_HANDOVER_NONE;
    h->retry_at = n->now + n->config.raft.heartbeat_ms;
}

bool handover_take_end(struct node *n, struct handover_end *out)
{
    bool ended = n->handover.ended;

    if (ended) {
        *out = n->handover.end;
        n->handover.ended = false;
    }
    return ended;
}

static void over(struct node *n, int code, raft_id to, raft_term term, const char *why)
{
    tell(n, code, to, term, why);
    end(n, code, to, term, why);
}

void handover_ended(struct node *n, int code, const struct raft_reason *why)
{
    char text[PEER_WHY_SIZE];

    if (n->handover.current.phase != NODE_HANDOVER_UNDER_WAY) {
        return;
    }
    if (code == 0) {
        n->handover.current.phase = NODE_HANDOVER_GIVEN;
        n->handover.current.given_until = n->now + patience(n);
        return;
    }
    core_reason_text(n, why, text, sizeof text);
    over(n, code, 0, 0, text);
}

/* The leader of a later term that has committed an entry in it; 0: not known. */
static raft_id successor(const struct node *n, const struct raft_view *view)
{
    if (view->term <= n->handover.current.term) {
        return 0;
    }
    return node_is_removed(n) ? view->leader : self_known_leader(n, n->now);
}

/* Only a successor can have removed this node. It is not known which one if another member
 * reported the removal. */
static void removed_meanwhile(struct node *n, raft_term term)
{
    static const char why[] = "this node was removed before it learned which node leads";

    tell(n, 0, 0, term, why);
    end(n, -RD_EUNKNOWN_OUTCOME, 0, term, why);
}

static void turn_given(struct node *n)
{
    char why[PEER_WHY_SIZE];
    const struct raft_view view = view_of(n);

    raft_id leader = successor(n, &view);
    if (leader) {
        bool again = leader == n->config.raft.id;
        over(n, again ? -RD_ETRANSFER_FAILED : 0, leader, view.term, "this node was elected again");
    } else if (node_is_removed(n) && view.term > n->handover.current.term) {
        removed_meanwhile(n, view.term);
    } else if (n->now >= n->handover.current.given_until) {
        (void)snprintf(
            why, sizeof why,
            "node %" PRIu32
            " was told to take over, but no leader has committed an entry within %" PRIu64 " ms",
            n->handover.current.target, patience(n));
        over(n, -RD_ETRANSFER_FAILED, 0, 0, why);
    }
}

/* ---- About to stop ---- */

void node_retire(struct node *n, mono_ms deadline)
{
    n->handover.retiring = true;
    n->handover.retire_deadline = deadline;
    n->handover.retry_at = n->now;
    core_step(n, &(struct raft_event){.type = RAFT_EV_RETIRE});
    if (view_of(n).transfer_waits) { /* that wait may be too long now */
        (void)begin(n, (struct raft_transfer){.patience_ms = left_until(n, deadline)});
    }
}

bool node_waits_to_hand_over(const struct node *n)
{
    return view_of(n).transfer_waits;
}

/* Does this node lead, and is there another voter? */
static bool leads_voters(const struct node *n)
{
    return view_of(n).state == RAFT_LEADER && membership_voters(raft_membership(n->raft)) > 1;
}

bool handover_is_idle(const struct node *n)
{
    return !leads_voters(n) && n->handover.current.phase == NODE_HANDOVER_NONE;
}

/* The process stops without a hand-over. Earlier refusals were not reported, because the next
 * attempt could succeed. */
static void refusal_explain(struct node *n)
{
    const struct raft_view view = view_of(n);

    if (n->handover.refused && view.leader != 0 && view.leader != n->config.raft.id) {
        n->handover.refused = 0; /* another node leads */
    }
    if (n->handover.refused) {
        tell(n, n->handover.refused, 0, 0, n->handover.why);
        n->handover.refused = 0;
    }
}

void handover_retire_turn(struct node *n)
{
    if (!n->handover.retiring || n->handover.current.phase != NODE_HANDOVER_NONE) {
        return;
    }
    if (!leads_voters(n) || n->now >= n->handover.retire_deadline) {
        refusal_explain(n);
    } else if (n->now >= n->handover.retry_at) {
        n->handover.retry_at = n->now + n->config.raft.heartbeat_ms / 2 + 1;
        raft_id target = 0;
        n->handover.refused =
            handover_begin(n, &target, n->handover.retire_deadline, n->handover.why);
    }
}

/* ---- Low on space ---- */

static bool has_space(const struct node *n, const struct raft_member *m)
{
    const struct node_peer *peer = known_find(n, m->id);

    return m->role == RAFT_VOTER && m->id != n->config.raft.id && peer && peer->up &&
           !peer->hello.disk_low;
}

static bool can_write(const struct node *n, raft_id id, struct raft_peer_view *out)
{
    return raft_peer_view(n->raft, id, out) && out->contact &&
           n->now < out->contact + n->config.raft.election_timeout_ms &&
           raft_can_write(raft_ability_to_store(n->raft, id, n->now));
}

/* Only voters that can write count. `young`: also those that have not answered this leader yet. */
static bool has_voter_with_space(const struct node *n, bool young)
{
    const struct raft_membership *m = raft_membership(n->raft);

    for (uint32_t i = 0; i < m->members_count; i++) {
        struct raft_peer_view view = {0};
        if (has_space(n, &m->members[i]) &&
            (can_write(n, m->members[i].id, &view) || (young && view.contact == 0))) {
            return true;
        }
    }
    return false;
}

bool handover_finds_space(const struct node *n)
{
    if (n->handover.current.phase != NODE_HANDOVER_NONE) {
        return true;
    }
    const struct raft_view view = view_of(n);
    bool soon = n->now + n->config.raft.heartbeat_ms >= n->handover.space_retry_at;
    return soon && !n->handover.retiring && has_voter_with_space(n, !view.leader_committed) &&
           !node_is_unwritable(n, n->now);
}

void handover_space_turn(struct node *n)
{
    mono_ms timeout = n->config.raft.election_timeout_ms;

    if (!n->disk.space.low || n->handover.retiring || n->now < n->handover.space_retry_at ||
        n->handover.current.phase != NODE_HANDOVER_NONE || !leads_voters(n)) {
        return;
    }
    if (has_voter_with_space(n, false)) {
        int code = begin(n, (struct raft_transfer){.needs_space = true});
        bool soon = code == -RD_ENOT_READY || code == -RD_ECHANGE_PENDING;
        n->handover.space_retry_at = n->now + (soon   ? n->config.raft.heartbeat_ms
                                               : code ? timeout
                                                      : SPACE_TIMEOUTS * timeout);
    }
}

/* ---- A member without a link to this leader ---- */

/* The pause after each such hand-over doubles, because another rule may bring the leadership back,
 * or the hand-over may fail. It is short again after CALM_LIMITS times raft_lag_limit(). */
enum { DOUBLINGS_MAX = 8, CALM_LIMITS = 30 };

/* A voter with a low disk would hand over again. */
static struct link_gain find_better_leader(const struct node *n)
{
    const struct raft_membership *m = raft_membership(n->raft);
    struct link_gain best = {0};

    for (uint32_t i = 0; i < m->members_count; i++) {
        const raft_id id = m->members[i].id;
        struct raft_peer_view view;

        if (has_space(n, &m->members[i]) && can_write(n, id, &view)) {
            const struct link_gain gain = link_reports_gain(n, id);

            best = gain.count > best.count ? gain : best;
        }
    }
    return best;
}

static void give_way(struct node *n, const struct link_gain *gain, mono_ms limit)
{
    struct handover_links *h = &n->handover.links;

    if (begin(n, (struct raft_transfer){.target = gain->voter}) == 0) {
        h->doublings = n->now < h->retry_at + CALM_LIMITS * limit
                           ? min_u32(h->doublings + (h->retry_at != 0), DOUBLINGS_MAX)
                           : 0;
        h->retry_at = n->now + (limit << h->doublings);
        n->out.stranded.member = gain->member;
        n->out.stranded.successor = gain->voter;
    }
}

/* It has no deadline: each heartbeat brings a turn. */
void handover_links_turn(struct node *n)
{
    const mono_ms limit = raft_lag_limit(n->config.raft.election_timeout_ms);
    struct handover_links *h = &n->handover.links;

    if (n->handover.retiring || n->handover.current.phase != NODE_HANDOVER_NONE ||
        !leads_voters(n)) {
        h->member = 0;
        return;
    }
    if (n->now < h->look_at) {
        return;
    }
    const struct link_gain gain = find_better_leader(n);
    h->look_at = n->now + n->config.raft.heartbeat_ms / 2;
    h->since = gain.member == h->member ? h->since : n->now;
    h->member = gain.member;
    if (gain.member && n->now >= h->since + limit && n->now >= h->retry_at) {
        give_way(n, &gain, limit);
    }
}

/* ---- A leader without an exec ---- */

/* An exec that has lost its raftd or the leadership is usually back within 2 s. The time counts from
 * the first commit of the term, because the former leader has to see that its hand-over worked. */
enum { EXEC_GRACE_MS = 5000 };

/* No other rule may move the leadership away from that voter again. 0: there is none. */
static raft_id find_voter_with_exec(const struct node *n, bool is_drained)
{
    const struct raft_membership *m = raft_membership(n->raft);

    for (uint32_t i = 0; i < m->members_count; i++) {
        const raft_id id = m->members[i].id;
        const struct peer_host host = node_member_host(n, id);
        struct raft_peer_view view;

        if (host.has_exec && host.is_drained == is_drained && has_space(n, &m->members[i]) &&
            can_write(n, id, &view) && link_reports_gain(n, id).voter) {
            return id;
        }
    }
    return 0;
}

void handover_note_named(struct node *n, raft_term term)
{
    n->handover.stays_in = max_u64(n->handover.stays_in, term);
}

/* On slow disks or links, the removal of the former leader can outlast the grace. If that node
 * got the leadership back, it would have to hand over again. */
static bool takes_a_voter_out(const struct node *n)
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

/* Only the start of a term counts. An exec that ends later may have finished a job, which must not
 * run on each other host as well. It has no deadline: each heartbeat brings a turn. */
void handover_exec_turn(struct node *n)
{
    struct handover *h = &n->handover;
    const struct raft_view view = view_of(n);
    const raft_term term = view.term;

    if (view.state != RAFT_LEADER || !view.leader_committed) {
        h->grace_until = n->now + EXEC_GRACE_MS;
    }
    if (term <= h->stays_in || h->retiring || h->current.phase != NODE_HANDOVER_NONE ||
        !leads_voters(n)) {
        return;
    }
    if (!n->host.has_exec && (n->now < h->grace_until || takes_a_voter_out(n))) {
        return;
    }
    const raft_id voter = n->host.has_exec ? 0 : find_voter_with_exec(n, false);
    if (!voter && !n->host.has_exec && find_voter_with_exec(n, true)) {
        return; /* until that voter is no longer drained */
    }
    if (!voter) {
        h->stays_in = term;
    } else if (begin(n, (struct raft_transfer){.target = voter, .patience_ms = UINT32_MAX}) == 0) {
        h->stays_in = term + 1; /* if the hand-over fails, this node leads that term */
        n->out.exec_successor = voter;
    }
}

/* ---- Time ---- */

void handover_turn(struct node *n)
{
    if (n->handover.current.phase == NODE_HANDOVER_UNDER_WAY) {
        handover_notice(n); /* the target may have declined */
        bool begins = view_of(n).transfer_holds && n->handover.current.held_since == 0;
        n->handover.current.held_since = begins ? n->now : n->handover.current.held_since;
    } else if (n->handover.current.phase == NODE_HANDOVER_GIVEN) {
        turn_given(n);
    }
}

mono_ms handover_deadline(const struct node *n)
{
    mono_ms given = n->handover.current.phase == NODE_HANDOVER_GIVEN
                        ? n->handover.current.given_until
                        : UINT64_MAX;
    mono_ms retiring = UINT64_MAX;

    if (n->handover.retiring && n->now < n->handover.retire_deadline) {
        bool tries = leads_voters(n) && n->handover.current.phase == NODE_HANDOVER_NONE;
        retiring = tries ? n->handover.retry_at : n->handover.retire_deadline;
    }
    mono_ms deadline = mono_earlier(given, retiring);
    bool waits = n->disk.space.low && n->now < n->handover.space_retry_at && leads_voters(n);
    return waits && n->handover.space_retry_at < deadline ? n->handover.space_retry_at : deadline;
}
