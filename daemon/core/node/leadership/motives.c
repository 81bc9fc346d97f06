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
    /* For an application to come back, if a move would stop others. A unit restarts it after 1 s. */
    RETURN_MS = 2000,
    STAY_MS_MIN = 500, /* of a leader whose application fails, like those of all better voters */
    STAY_MS_MAX = 60000,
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

/* May a better voter draw the leadership? Never from a leader whose applications all run. */
static bool misses_application(const struct node *n, raft_term term)
{
    const struct applications *a = &n->applications;
    const bool lacks = !peer_host_count(applications_of_host(n), APPLICATION_RANKS) ||
                       (a->tenure.missing && n->now >= a->tenure.lost_at + RETURN_MS);

    return lacks && a->named_in != term && n->now >= n->motives.application.until &&
           !takes_a_voter_out(n);
}

/* How long a leader with a failure in this term stays before it tries a host that had one, too.
 * That doubles with each move that did not help. */
static mono_ms stay_ms(const struct node *n)
{
    const struct raft_membership *m = raft_membership(n->raft);
    uint64_t failures = 0;

    for (uint32_t i = 0; i < m->members_count; i++) {
        failures += node_member_host(n, m->members[i].id).failures;
    }
    return failures < 2
               ? 0
               : min_u64((mono_ms)STAY_MS_MIN << min_u64(failures - 2, DOUBLINGS_MAX), STAY_MS_MAX);
}

/* False: the application has failed lately on that host, and here in this term. One that has drawn
 * the leadership, and was gone before that came, has failed, too. */
static bool needs_no_pause(const struct node *n, struct peer_host host)
{
    const raft_term term = view_of(n).term;
    const bool came_in_vain = n->motives.drawn_in == term && !n->applications.tenure.had_one;

    return !host.failures || (n->applications.failed_in != term && !came_in_vain);
}

static bool has_more(const struct node *n, struct peer_host host)
{
    const enum application_rank ranks = hosts_counted_ranks(n, host);

    return peer_host_weight(host, ranks) > peer_host_weight(applications_of_host(n), ranks);
}

/* What a voter has told an earlier leader may be outdated, so it does not count. */
static bool offers_application(const struct node *n, raft_id id)
{
    const struct peer_host host = node_member_host(n, id);

    if (!has_more(n, host)) {
        return false;
    }
    const raft_term term = view_of(n).term;
    const bool is_spared = id == n->motives.predecessor.id && term == n->motives.predecessor.term &&
                           n->now < n->motives.predecessor.spared_until;
    const bool is_due = needs_no_pause(n, host) || n->now >= n->led_since + stay_ms(n);

    return known_find(n, id)->host_term == term && !host.is_drained && !is_spared && is_due &&
           (has_space(n, id) || n->disk.space.low) && can_write(n, id);
}

/* True: a hand-over has begun. */
static bool mind_application(struct node *n)
{
    const enum handover_motive lost = n->applications.tenure.motive;
    struct raft_transfer request = {.patience_ms = NODE_GRACE_MS_MAX};

    return misses_application(n, view_of(n).term) &&
           list_voters(n, offers_application, request.among) &&
           handover_try(n, lost ? lost : MOTIVE_ABSENT, &request) == 0;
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
    if (end->code && motive_is_application(end->motive)) {
        pause_longer(n, &n->motives.application, STAY_MS_MAX);
    }
}

/* ---- A member without a link to this leader ---- */

/* Would the applications of this leader run as well on that voter? */
static bool keeps_application(const struct node *n, raft_id id)
{
    const struct peer_host host = node_member_host(n, id);
    const uint64_t own = peer_host_weight(applications_of_host(n), APPLICATION_RANKS);

    return !own || (!host.failures && peer_host_weight(host, APPLICATION_RANKS) >= own);
}

/* Is this member, which the leader cannot reach, the better host for a lost application? Then the
 * way to it leads through a voter that reaches it. */
static bool is_worth_a_detour(const struct node *n, raft_id id)
{
    const struct peer_host host = node_member_host(n, id);

    return misses_application(n, view_of(n).term) && has_more(n, host) && needs_no_pause(n, host) &&
           !host.is_drained && membership_is_voter(raft_membership(n->raft), id);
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
    if (view.phase == TRANSFER_STOP && n->disk.space.low) { /* writes cannot wait for a program */
        (void)handover_try(n, MOTIVE_SPACE, &(struct raft_transfer){0});
    }
    if (!handover_may_begin(n) || n->handover.retiring) {
        n->motives.links.member = 0;
    } else if (!mind_space(n) && !mind_application(n)) {
        mind_links(n);
    }
}

/* The other times need no deadline, because each heartbeat brings a turn. */
mono_ms motives_deadline(const struct node *n)
{
    const bool waits = n->disk.space.low && n->now < n->motives.space_retry_at;

    return waits && handover_may_begin(n) ? n->motives.space_retry_at : UINT64_MAX;
}
