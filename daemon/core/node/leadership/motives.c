/* The three motives cannot undo each other. A move for the application needs as much disk space,
 * and a move for links needs space and as many applications, unless it is the way to more. So the
 * leadership comes to rest. */
#include "base/minmax.h"
#include "core/node/internal.h"

enum {
    /* Election timeouts between two hand-overs for lack of disk space, so that two low disks do not
     * pass the leadership back and forth. */
    SPACE_TIMEOUTS = 10,
    /* A member that has just stepped down may be about to restart. The time counts from the first
     * commit of the term, because that member has to see that its hand-over has worked. */
    SPARED_MS = 5000,
    /* Any local user can start and stop an application. So a node has four such moves in hand, and
     * gets another one in this time. */
    MOVE_MS = 10000,
    MOVES_AHEAD = 3,
    DOUBLINGS_MAX = 8,
    CALM_LIMITS = 30, /* a pause is short again after so many times raft_lag_limit() */
};

/* ---- The voters ---- */

typedef bool voter_test(const struct node *n, raft_id id);

static bool has_space(const struct node *n, raft_id id)
{
    return !known_find(n, id)->hello.disk_low;
}

static bool can_write(const struct node *n, raft_id id)
{
    struct raft_peer_view view;

    return raft_peer_view(n->raft, id, &view) && view.contact &&
           n->now < view.contact + n->config.raft.election_timeout_ms &&
           raft_can_write(raft_ability_to_store(n->raft, id, n->now));
}

/* Lists the other voters that have a link and pass the test. Returns their number. */
static uint32_t list_voters(const struct node *n, voter_test *test, raft_id *out)
{
    const struct raft_membership *m = raft_membership(n->raft);
    uint32_t count = 0;

    for (const struct raft_member *v = m->members; v < m->members + m->members_count; v++) {
        const struct node_peer *peer = known_find(n, v->id);

        if (v->role == RAFT_VOTER && v->id != n->config.raft.id && peer && peer->up &&
            test(n, v->id)) {
            out[count++] = v->id;
        }
    }
    return count;
}

static void pause_longer(const struct node *n, struct motive_pause *p, mono_ms at_most)
{
    const mono_ms limit = raft_lag_limit(n->config.raft.election_timeout_ms);
    const bool goes_on = p->until && n->now < p->until + CALM_LIMITS * limit;

    p->doublings = goes_on ? min_u32(p->doublings + 1, DOUBLINGS_MAX) : 0;
    p->until = n->now + min_u64(limit << p->doublings, max_u64(at_most, limit));
}

/* ---- Low on space ---- */

static bool offers_space(const struct node *n, raft_id id)
{
    return has_space(n, id) && can_write(n, id);
}

/* A voter that has not answered a young leader yet is likely to. */
static bool may_offer_space(const struct node *n, raft_id id)
{
    struct raft_peer_view view = {0};

    (void)raft_peer_view(n->raft, id, &view);
    return offers_space(n, id) ||
           (has_space(n, id) && view.contact == 0 && !view_of(n).leader_committed);
}

bool motives_find_space(const struct node *n)
{
    raft_id voters[RAFT_VOTERS_MAX];

    if (n->handover.current.phase != NODE_HANDOVER_NONE) {
        return true;
    }
    bool soon = n->now + n->config.raft.heartbeat_ms >= n->motives.space_retry_at;
    return soon && !n->handover.retiring && list_voters(n, may_offer_space, voters) &&
           !node_is_unwritable(n, n->now);
}

/* True: a voter has the space that this leader lacks, so no other motive counts. */
static bool mind_space(struct node *n)
{
    const mono_ms timeout = n->config.raft.election_timeout_ms;
    struct raft_transfer request = {0};

    if (!n->disk.space.low || !list_voters(n, offers_space, request.among)) {
        return false;
    }
    if (n->now >= n->motives.space_retry_at) {
        const int code = handover_try(n, MOTIVE_SPACE, &request);
        const bool soon = code == -RD_ENOT_READY || code == -RD_ECHANGE_PENDING;

        n->motives.space_retry_at = n->now + (soon   ? n->config.raft.heartbeat_ms
                                              : code ? timeout
                                                     : SPACE_TIMEOUTS * timeout);
    }
    return true;
}

/* ---- The application ---- */

/* The former leader of a removal would have to hand over again, and on slow disks or links the
 * removal outlasts SPARED_MS. */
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

/* What a voter has told an earlier leader may be outdated, so it does not count. */
static bool could_take_over(const struct node *n, raft_id id, raft_term term)
{
    const struct node_peer *peer = known_find(n, id);
    const bool is_spared = id == n->motives.predecessor.id && term == n->motives.predecessor.term &&
                           n->now < n->motives.predecessor.spared_until;

    return peer && peer->up && hosts_told_in(n, id) == term && !is_spared &&
           (has_space(n, id) || n->disk.space.low) && can_write(n, id);
}

/* `raftctl maintain` has drained this leader. That command hands over itself when the locks have
 * moved, and then watches the next copy. */
static bool is_being_maintained(const struct node *n, raft_term term)
{
    return n->motives.undrained_in == term &&
           node_in_maintenance(n, &(struct permit){0}) == n->config.raft.id;
}

/* Returns the better ones of these members of the table, unless the leadership has to stay. */
static struct placement place(const struct node *n, uint32_t voters)
{
    const struct motives *m = &n->motives;
    const raft_term term = view_of(n).term;
    const struct placement p = placement_decide(
        &n->hosts.table, (struct placement_facts){.voters = voters,
                                                  .led_ms = n->now - n->led_since,
                                                  .was_drawn = m->drawn_in == term});
    const bool is_too_often = p.application && p.application->rank != APPLICATION_TRUSTED &&
                              m->moves_until > n->now + (mono_ms)MOVES_AHEAD * MOVE_MS;
    const bool stays = n->applications.named_in == term || n->now < m->application.until ||
                       is_too_often || takes_a_voter_out(n) ||
                       (p.motive == MOTIVE_DRAINED && is_being_maintained(n, term));

    if (stays) {
        return (struct placement){0};
    }
    return p;
}

static int move(struct node *n, const struct placement *p)
{
    const struct application_table *t = &n->hosts.table;
    struct raft_transfer request = {.patience_ms = NODE_GRACE_MS_MAX};
    uint32_t count = 0;

    for (uint32_t i = 0; i < t->members_count; i++) {
        if (p->voters >> i & 1) {
            request.among[count++] = t->members[i].id;
        }
    }
    const int code = handover_try(n, p->motive, &request);
    if (code == 0 && p->application) {
        memcpy(n->out.began.application, p->application->key.name, APPLICATION_NAME_SIZE);
        n->handover.current.subject = leader_history_hash(p->application->key.name);
        n->motives.moves_until = min_u64(mono_later(n->motives.moves_until, n->now) + MOVE_MS,
                                         n->now + (mono_ms)(MOVES_AHEAD + 1) * MOVE_MS);
    }
    return code;
}

/* True: a hand-over has begun. If the best voters cannot be elected, the next ones are tried. */
static bool mind_application(struct node *n, raft_term term)
{
    const struct application_table *t = &n->hosts.table;
    uint32_t voters = 0;
    int code = -RD_ENO_TARGET;

    for (uint32_t i = 0; i < t->members_count && (t->count || n->applications.is_drained); i++) {
        voters |= (uint32_t)(i != t->leader && could_take_over(n, t->members[i].id, term)) << i;
    }
    while (voters && code && code != -RD_ENOT_READY) {
        const struct placement p = place(n, voters);

        code = p.voters ? move(n, &p) : -RD_ENOT_READY;
        voters &= ~p.voters;
    }
    return code == 0;
}

void motives_note_offer(struct node *n, const struct raft_msg *m)
{
    if (!m->transfer) {
        applications_note_named(n, m->term + 1);
    }
    if (!motive_is_application(m->motive)) {
        n->motives.predecessor.id = m->from;
        n->motives.predecessor.term = m->term + 1;
    } else {
        n->motives.drawn_in = m->term + 1;
    }
}

void motives_handed_over(struct node *n, const struct handover_end *end)
{
    if (end->code && (motive_is_application(end->motive) || end->motive == MOTIVE_DRAINED)) {
        pause_longer(n, &n->motives.application, PLACEMENT_STAY_MS_MAX);
    }
}

/* ---- A member without a link to this leader ---- */

static uint32_t place_in_table(const struct node *n, raft_id id)
{
    const struct raft_membership *m = raft_membership(n->raft);

    return (uint32_t)(membership_find(m, id) - m->members);
}

/* Would the applications of this leader run as well on that voter? A drained one would hand back. */
static bool keeps_application(const struct node *n, raft_id id)
{
    return placement_keeps_all(&n->hosts.table, place_in_table(n, id)) &&
           (!node_member_host(n, id).is_drained || n->applications.is_drained);
}

/* Is this member, which the leader cannot reach, the better host for a lost application? Then the
 * way to it leads through a voter that reaches it. */
static bool is_worth_a_detour(const struct node *n, raft_id id)
{
    const struct placement p = place(n, id ? 1U << place_in_table(n, id) : 0);

    return p.application && !p.is_a_try;
}

/* Lists the voters that would give the most members a leader. Returns one of those members; 0:
 * there is none. */
static raft_id list_better_linked(const struct node *n, raft_id *out)
{
    raft_id voters[RAFT_VOTERS_MAX];
    const uint32_t count = list_voters(n, offers_space, voters);
    struct link_gain best = {0};
    uint32_t listed = 0;

    for (uint32_t i = 0; i < count; i++) {
        const struct link_gain gain = link_reports_gain(n, voters[i]);

        if (!keeps_application(n, voters[i]) && !is_worth_a_detour(n, gain.member)) {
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

/* The pause after each such hand-over doubles, because it may fail, or a request may bring the
 * leadership back. */
static void mind_links(struct node *n)
{
    const mono_ms limit = raft_lag_limit(n->config.raft.election_timeout_ms);
    struct motives *m = &n->motives;
    struct raft_transfer request = {0};

    if (n->now < m->links.look_at) {
        return;
    }
    const raft_id member = list_better_linked(n, request.among);
    m->links.look_at = n->now + n->config.raft.heartbeat_ms / 2;
    m->links.since = member == m->links.member ? m->links.since : n->now;
    m->links.member = member;
    if (member && n->now >= m->links.since + limit && n->now >= m->links.pause.until &&
        handover_try(n, MOTIVE_LINKS, &request) == 0) {
        pause_longer(n, &m->links.pause, UINT64_MAX);
        n->out.began.member = member;
    }
}

/* ---- The turn ---- */

void motives_turn(struct node *n)
{
    const struct raft_view view = view_of(n);

    if (view.state != RAFT_LEADER || !view.leader_committed) {
        n->motives.predecessor.spared_until = n->now + SPARED_MS;
    }
    if (view.state == RAFT_LEADER && !n->applications.is_drained) {
        n->motives.undrained_in = view.term;
    }
    if (view.phase == TRANSFER_STOP && n->disk.space.low) { /* writes cannot wait for a program */
        (void)handover_try(n, MOTIVE_SPACE, &(struct raft_transfer){0});
    }
    if (!handover_may_begin(n) || n->handover.retiring) {
        n->motives.links.member = 0;
        return;
    }
    hosts_turn(n); /* this turn may have changed the members */
    if (!mind_space(n) && !mind_application(n, view.term)) {
        mind_links(n);
    }
}

/* The other times need no deadline, because each heartbeat brings a turn. */
mono_ms motives_deadline(const struct node *n)
{
    const bool waits = n->disk.space.low && n->now < n->motives.space_retry_at;

    return waits && handover_may_begin(n) ? n->motives.space_retry_at : UINT64_MAX;
}
