#include <string.h>

#include "base/minmax.h"
#include "core/node/internal.h"
#include "core/state/internal_keys.h"
#include "core/state/status_record.h"

enum {
    SILENCE_TIMEOUTS = 2, /* a stopping voter waits this long for a leader's decision */
    EXPIRY_TIMEOUTS = 3,  /* a leader reports once per election timeout */
};

static mono_ms timeouts_from_now(const struct node *n, uint32_t count)
{
    return n->now + (mono_ms)count * n->config.raft.election_timeout_ms;
}

static bool is_pending(enum stop_phase phase)
{
    return phase == STOP_PHASE_ASKS || phase == STOP_PHASE_WAITS;
}

static bool affects_programs(struct cluster_stop c)
{
    return c.bars_starts || c.stops_execs || c.stops_locks;
}

/* ---- This node ---- */

struct node_stop node_stop_get(const struct node *n)
{
    const struct quorum_stop *q = &n->quorum_stop;
    struct node_stop stop = {.phase = n->handover.is_shutting_down ? STOP_PHASE_GOES
                                      : q->phase                   ? q->phase
                                                                   : STOP_PHASE_STAYS,
                             .is_agreed = q->is_agreed,
                             .cluster = q->cluster};

    stop.cluster.bars_starts |= n->applications.is_host_shutting_down;
    return stop;
}

void node_request_stop(struct node *n, uint32_t wait_ms)
{
    struct quorum_stop *q = &n->quorum_stop;

    rd_assert(q->phase == STOP_PHASE_UNKNOWN);
    q->phase = STOP_PHASE_ASKS;
    q->wait_ms = wait_ms;
    q->wait_deadline = n->now + wait_ms;
    q->silence_deadline = timeouts_from_now(n, SILENCE_TIMEOUTS);
}

enum stop_phase quorum_stop_phase_to_report(const struct node *n)
{
    const enum stop_phase phase = node_stop_get(n).phase;

    return is_pending(phase) ? STOP_PHASE_ASKS : phase; /* each leader decides for itself */
}

static void adopt_own_phase(struct node *n, enum stop_phase decided)
{
    struct quorum_stop *q = &n->quorum_stop;

    if (is_pending(node_stop_get(n).phase) && decided >= STOP_PHASE_WAITS) {
        q->phase = decided;
        q->is_agreed = decided == STOP_PHASE_GOES;
        q->silence_deadline = timeouts_from_now(n, SILENCE_TIMEOUTS);
    }
}

static void adopt_cluster_stop(struct node *n, struct cluster_stop cluster)
{
    n->quorum_stop.cluster = cluster;
    n->quorum_stop.cluster_expires_at = timeouts_from_now(n, EXPIRY_TIMEOUTS);
}

void quorum_stop_on_report(struct node *n, const struct peer_progress *report)
{
    adopt_own_phase(n, report->stop_phase);
    adopt_cluster_stop(n, report->cluster_stop);
}

/* Returns true if there is no quorum that this node's stop could end: it knows no leader, and has
 * links to too few voters. */
static bool is_quorum_gone(const struct node *n)
{
    const struct raft_membership *m = raft_membership(n->raft);
    uint32_t linked = 0;

    for (const struct raft_member *v = m->members; v < m->members + m->members_count; v++) {
        const struct node_peer *peer = known_find_peer(n, v->id);

        linked +=
            v->role == RAFT_VOTER && (v->id == n->config.raft.id || (peer && peer->is_link_up));
    }
    return linked < membership_quorum(m) && !self_known_leader(n, n->now);
}

/* Lets this node go without a leader's decision, if it needs none or cannot expect one. */
static void end_own_wait_if_futile(struct node *n)
{
    struct quorum_stop *q = &n->quorum_stop;

    if (is_pending(q->phase) &&
        (!self_member(n) || self_is_learner(n) || node_is_removed(n) || is_quorum_gone(n) ||
         n->now >= mono_earlier(q->wait_deadline, q->silence_deadline))) {
        q->phase = STOP_PHASE_GOES;
    }
}

/* ---- What the leader knows of the members ---- */

/* Returns the index of the member's record, or RAFT_MEMBERS_MAX if its current process has not
 * reported in this term. */
static uint32_t find_record(const struct node *n, raft_id id)
{
    const struct node_peer *peer = known_find_peer(n, id);
    const raft_term term = core_view(n).term;
    uint32_t at = 0;

    for (; at < RAFT_MEMBERS_MAX; at++) {
        const struct member_stop *r = &n->quorum_stop.members[at];

        if (peer && r->id == id && r->term == term && r->process == peer->hello.process) {
            break;
        }
    }
    return at;
}

/* Returns a new record for the member. A slot is always available, because those of former members
 * are reused. */
static struct member_stop *add_record(struct node *n, const struct node_peer *peer)
{
    struct member_stop *all = n->quorum_stop.members, *r = all;

    for (uint32_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        if (all[i].id == peer->hello.id || !membership_find(raft_membership(n->raft), all[i].id)) {
            r = &all[i];
            *r = (struct member_stop){};
        }
    }
    rd_assert(r->id == 0);
    *r = (struct member_stop){
        .id = peer->hello.id, .term = core_view(n).term, .process = peer->hello.process};
    return r;
}

void quorum_stop_on_request(struct node *n, raft_id from, const struct peer_progress_ask *ask)
{
    const struct node_peer *peer = known_find_peer(n, from);

    if (!peer || core_view(n).state != RAFT_LEADER ||
        !membership_find(raft_membership(n->raft), from)) {
        return;
    }
    const uint32_t at = find_record(n, from);
    struct member_stop *r =
        at < RAFT_MEMBERS_MAX ? &n->quorum_stop.members[at] : add_record(n, peer);

    /* A process never takes its stop back, so a late request changes nothing. */
    r->phase = ask->stop_phase > r->phase ? ask->stop_phase : r->phase;
    r->is_host_shutting_down |= ask->host.is_shutting_down;
    r->request_seq = max_u64(r->request_seq, ask->seq);
}

void quorum_stop_fill_report(struct node *n, raft_id to, struct peer_progress *report)
{
    const uint32_t at = find_record(n, to);

    report->cluster_stop = n->quorum_stop.cluster;
    report->stop_phase =
        at < RAFT_MEMBERS_MAX ? n->quorum_stop.members[at].phase : STOP_PHASE_UNKNOWN;
}

const struct member_stop *quorum_stop_take_uninformed(struct node *n)
{
    for (uint32_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        struct member_stop *r = &n->quorum_stop.members[i];

        if (r->needs_report) {
            r->needs_report = false;
            return r;
        }
    }
    return nullptr;
}

struct answering_voter {
    struct member_stop *record; /* NULL for the leader, and for a voter that has not reported */
    enum stop_phase phase;
    bool is_self, is_host_shutting_down;
};

struct answering_voters {
    struct answering_voter items[RAFT_MEMBERS_MAX];
    uint32_t count, quorum;
};

#define VOTER_EACH(v, all)                                                                         \
    for (typeof (&*(all)->items)(v) = (all)->items; (v) < (all)->items + (all)->count; (v)++)

/* Lists the voters that answer this leader. The leader comes last, so that it stays if it can. */
static void list_voters(struct node *n, struct answering_voters *out)
{
    const struct raft_membership *m = raft_membership(n->raft);

    *out = (struct answering_voters){.quorum = membership_quorum(m)};
    for (const struct raft_member *v = m->members; v < m->members + m->members_count; v++) {
        if (v->role != RAFT_VOTER || v->id == n->config.raft.id ||
            contact_silent_ms(n, v->id, n->now)) {
            continue;
        }
        const uint32_t at = find_record(n, v->id);
        struct member_stop *r = at < RAFT_MEMBERS_MAX ? &n->quorum_stop.members[at] : nullptr;
        const enum stop_phase reported = r ? r->phase : STOP_PHASE_UNKNOWN;

        out->items[out->count++] = (struct answering_voter){
            .record = r,
            .phase = known_find_peer(n, v->id)->hello.is_stopping ? STOP_PHASE_GOES : reported,
            .is_host_shutting_down = r && r->is_host_shutting_down};
    }
    if (membership_is_voter(m, n->config.raft.id)) {
        out->items[out->count++] = (struct answering_voter){
            .phase = node_stop_get(n).phase,
            .is_self = true,
            .is_host_shutting_down = n->applications.is_host_shutting_down};
    }
}

/* ---- The leader's decisions ---- */

/* A number of voters. One that has not reported in this term may have been let go by the previous
 * leader, so it counts only in `at_most`. */
struct voter_range {
    uint32_t at_least, at_most;
};

static bool has_not_gone(const struct answering_voter *v)
{
    return v->phase != STOP_PHASE_GOES;
}

static bool will_stay(const struct answering_voter *v)
{
    return v->phase <= STOP_PHASE_STAYS && !v->is_host_shutting_down;
}

static struct voter_range count_voters(const struct answering_voters *all,
                                       bool (*test)(const struct answering_voter *v))
{
    struct voter_range range = {};

    VOTER_EACH (v, all) {
        range.at_least += test(v) && (v->record || v->is_self);
        range.at_most += test(v);
    }
    return range;
}

static void decide_phase(struct node *n, struct answering_voter *v, enum stop_phase phase)
{
    v->phase = phase;
    if (v->is_self) {
        adopt_own_phase(n, phase);
    } else {
        v->record->needs_report |= v->record->phase != phase;
        v->record->phase = phase;
    }
}

/* Lets each stopping voter go if a quorum remains without it, and makes it wait if none does. */
static void decide_on_stopping_voters(struct node *n, struct answering_voters *all)
{
    VOTER_EACH (v, all) {
        const struct voter_range present = count_voters(all, has_not_gone);

        if (is_pending(v->phase) && present.at_least > all->quorum) {
            decide_phase(n, v, STOP_PHASE_GOES);
        } else if (is_pending(v->phase) && present.at_most <= all->quorum) {
            decide_phase(n, v, STOP_PHASE_WAITS);
        }
    }
}

/* Returns what the programs have to do. Each demand lasts until a quorum is sure to stay, because a
 * program that started after the last voter was let go would be killed. */
static struct cluster_stop decide_on_programs(struct cluster_stop before,
                                              const struct answering_voters *all)
{
    const struct voter_range staying = count_voters(all, will_stay);
    struct cluster_stop next = staying.at_least < all->quorum ? before : (struct cluster_stop){};

    VOTER_EACH (v, all) {
        next.bars_starts |= v->is_host_shutting_down && staying.at_most < all->quorum;
        next.stops_execs |= v->phase == STOP_PHASE_WAITS;
        next.stops_locks |= v->phase == STOP_PHASE_WAITS && v->is_host_shutting_down;
    }
    return next;
}

/* Returns true if this lock's holder is stopping, or will be asked to. Only raftctl can be asked,
 * and only through a member that answers and knows this rule. A stuck holder may never end. */
static bool is_holder_awaited(const struct node *n, const struct state_lock_queue *queue)
{
    const struct candidate_flags c = candidate_flags_find(n->state, queue->holder.lease);

    if (!c.is_drainable || contact_silent_ms(n, c.member, n->now)) {
        return false;
    }
    const uint32_t at = find_record(n, c.member);
    const bool can_be_asked = at == RAFT_MEMBERS_MAX || n->quorum_stop.members[at].phase;
    const uint32_t flags =
        status_record_find(n->state, cursor_over(queue->holder.key, queue->name_size),
                           queue->holder.lease)
            .flags;

    return !(flags & CANDIDATE_STUCK) && (flags & CANDIDATE_STOPPING || c.is_asked_to_yield ||
                                          (n->quorum_stop.cluster.stops_locks && can_be_asked));
}

static bool awaits_a_lock_holder(const struct node *n)
{
    uint8_t after[STATE_KEY_MAX + 1] = {};
    struct state_lock_queue queue;

    for (size_t size = 0; state_first_lock_queue_from(n->state, after, size, &queue);) {
        if (is_holder_awaited(n, &queue)) {
            return true;
        }
        memcpy(after, queue.holder.key, queue.name_size);
        after[queue.name_size] = 0;
        size = queue.name_size + 1U;
    }
    return false;
}

/* Returns true if all programs for which a voter waits have stopped. There may be many locks, so
 * they are not polled in each turn. */
static bool have_programs_stopped(struct node *n)
{
    if (n->applications.stop_grace_ms || n->now < n->quorum_stop.next_lock_poll_at) {
        return false;
    }
    n->quorum_stop.next_lock_poll_at = n->now + n->config.raft.heartbeat_ms / 2 + 1;
    return state_applied_index(n->state) >= core_view(n).commit && !awaits_a_lock_holder(n);
}

static void release_waiting_voters(struct node *n, struct answering_voters *all)
{
    bool has_waiting = false;

    VOTER_EACH (v, all) {
        has_waiting |= v->phase == STOP_PHASE_WAITS;
    }
    if (has_waiting && have_programs_stopped(n)) {
        VOTER_EACH (v, all) {
            if (v->phase == STOP_PHASE_WAITS) {
                decide_phase(n, v, STOP_PHASE_GOES);
            }
        }
    }
}

/* Returns true if the leader may have to decide something, which it does not in most turns. */
static bool is_any_stop_known(const struct node *n)
{
    const struct quorum_stop *q = &n->quorum_stop;
    bool is_known = q->phase || affects_programs(node_stop_get(n).cluster);

    for (const struct member_stop *r = q->members; r < q->members + RAFT_MEMBERS_MAX; r++) {
        is_known |= is_pending(r->phase) || r->is_host_shutting_down;
    }
    return is_known;
}

static void decide_as_leader(struct node *n)
{
    struct quorum_stop *q = &n->quorum_stop;
    const struct cluster_stop before = q->cluster;
    struct answering_voters all;

    list_voters(n, &all);
    decide_on_stopping_voters(n, &all);
    adopt_cluster_stop(n, decide_on_programs(before, &all));
    release_waiting_voters(n, &all);
    for (uint32_t i = 0; memcmp(&before, &q->cluster, sizeof before) != 0 && i < RAFT_MEMBERS_MAX;
         i++) {
        const raft_id id = q->members[i].id;

        q->members[i].needs_report =
            find_record(n, id) == i && membership_find(raft_membership(n->raft), id);
    }
}

/* ---- The turn ---- */

void quorum_stop_turn(struct node *n)
{
    if (is_any_stop_known(n) && self_known_leader(n, n->now) == n->config.raft.id) {
        decide_as_leader(n);
    }
    if (n->now >= n->quorum_stop.cluster_expires_at) {
        n->quorum_stop.cluster = (struct cluster_stop){};
    }
    end_own_wait_if_futile(n);
}

mono_ms quorum_stop_deadline(const struct node *n)
{
    const struct quorum_stop *q = &n->quorum_stop;
    mono_ms at = q->next_lock_poll_at > n->now ? q->next_lock_poll_at : UINT64_MAX;

    if (is_pending(q->phase)) {
        at = mono_earlier(at, mono_earlier(q->wait_deadline, q->silence_deadline));
    }
    return affects_programs(q->cluster) ? mono_earlier(at, q->cluster_expires_at) : at;
}
