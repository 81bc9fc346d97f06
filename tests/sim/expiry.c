/* When a leader revokes a key lease: invariants 19 to 21 on the leader's own clock. So the bounds
 * are exact, and hold under all faults.
 *
 * A node's messages to itself are not in its output. So this file reads three things inside the
 * node: its new entries, whether it reaches the leader, and whether a request waits for a proof or
 * an entry. It never reads the node's times. */
#include "sim.h"

#include <string.h>

#include "base/minmax.h"
#include "core/node/internal.h"

typedef unsigned long long ull;

static mono_ms time_until(const struct sim_expiry *x, mono_ms at)
{
    return mono_later(at, x->ran) - x->ran;
}

static bool waits_for_proof(const struct sim_host *h)
{
    return h->node->leases.requests_count > 0;
}

/* The open operation with this position, if it is a keepalive through `h`; else NULL. */
static struct sim_op *keepalive_of(struct sim *s, const struct sim_host *h, uint32_t position)
{
    struct sim_op *op = &s->ops[s->open[position]];

    return op->kind == SIM_OP_RENEW && op->host == h->id - 1 ? op : NULL;
}

/* A proposal that a hand-over holds back is repeated after a heartbeat. */
static void note_hand_over(const struct sim *s, struct sim_host *h)
{
    if (h->view.transfer_phase >= TRANSFER_HOLD) {
        h->expiry.held_until = h->expiry.ran + s->config.raft.heartbeat_ms;
    }
}

static bool knows_leader(const struct sim_host *h)
{
    bool is_heard = h->expiry.turn_at < h->view.leader_contact + h->timeout_ms;

    return h->view.leader && (is_heard || h->view.state == RAFT_LEADER) &&
           state_term(node_state(h->node)) == h->view.term;
}

void expiry_turn_begins(const struct sim *s, struct sim_host *h)
{
    struct sim_expiry *x = &h->expiry;
    mono_ms gap = host_clock(s, h) - x->turn_at;

    x->turn_at += gap;
    gap = gap > h->timeout_ms ? 0 : gap;
    x->ran += gap;
    x->led += knows_leader(h) ? gap : 0;
    note_hand_over(s, h);
    x->members = h->force.index;
    x->waited = waits_for_proof(h);
    if (x->waited) { /* it is answered at the end of a turn */
        x->held_until = mono_later(x->held_until, x->ran);
    }
}

/* ---- Keepalives ---- */

static void arrives(struct sim_expiry *x, uint64_t id)
{
    struct sim_timer *t = &x->timers[id];

    t->is_asked = true;
    if (x->ran <= t->earliest) {
        t->earliest = x->ran + t->ttl_ms;
    }
}

static bool reaches_leader(const struct sim_host *h)
{
    return self_reaches_leader(h->node, &h->view) && !node_is_removed(h->node) &&
           !h->node->lag.is_behind;
}

void expiry_keepalive(struct sim_host *h, uint64_t id)
{
    if (reaches_leader(h)) {
        arrives(&h->expiry, id);
    }
}

/* `h` has sent this message, or has got it as a reply. */
static void note_asked(struct sim *s, const struct sim_host *h, const struct peer_leases *m)
{
    for (uint32_t i = 0; i < s->open_count; i++) {
        struct sim_op *op = keepalive_of(s, h, i);

        for (uint32_t k = 0; op && k < m->count; k++) {
            if (m->items[k].renews && m->items[k].id == op->lease) {
                op->asked_in = m->is_reply ? op->asked_in : h->view.term;
                op->asked_at = h->expiry.turn_at;
            }
        }
    }
}

void expiry_hears(struct sim *s, struct sim_host *h, raft_id from, const struct peer_leases *m)
{
    /* The keepalive of a node that is no member does not count, and gets no answer. No message
     * counts of a process that may be a copy. */
    if (s->outage || copies_is_peer_unverified(h->node, from) ||
        (!m->is_reply && !trust_accepts_peer(h->node, from))) {
        return;
    }
    if (m->is_reply) {
        note_asked(s, h, m);
        return;
    }
    for (uint32_t i = 0; i < m->count; i++) {
        if (m->items[i].renews) {
            arrives(&h->expiry, m->items[i].id);
        }
    }
}

/* A leader may ask itself in any turn. A follower gets two turns, because the leader may become
 * reachable late in the first one. A turn with answers may have ended the request. */
static void check_asking(struct sim *s, struct sim_host *h, const struct node_out *out)
{
    for (uint32_t i = 0; i < s->open_count; i++) {
        struct sim_op *op = keepalive_of(s, h, i);

        if (!op) {
            continue;
        }
        bool is_due =
            h->view.state != RAFT_LEADER && reaches_leader(h) &&
            (op->asked_in != h->view.term || h->expiry.turn_at > op->asked_at + h->timeout_ms);
        if (is_due && op->is_overdue && out->answers_count == 0) {
            sim_breaks(s, h, 20, "does not send keepalive %llu to the leader", (ull)s->open[i]);
        }
        op->is_overdue = is_due;
        h->expiry.timers[op->lease].is_asked = true;
    }
}

/* ---- Proposals ---- */

static void check_revocation(struct sim *s, struct sim_host *h, const struct raft_entry *e,
                             const struct state_txn *txn)
{
    struct sim_expiry *x = &h->expiry;
    uint64_t id = txn->ops[0].lease;

    rd_assert(id <= SIM_LEASE_IDS);
    struct sim_timer *t = &x->timers[id];
    sim_trace(s, h, "proposes at index %llu that lease %llu expires", (ull)e->index, (ull)id);
    if (x->term != e->term || t->granted == 0 || t->is_revoked) {
        sim_breaks(s, h, 19, "revokes lease %llu, whose time it does not count", (ull)id);
    }
    if (x->ran <= t->earliest) { /* equal is too early, because the clock is rounded down */
        sim_breaks(s, h, 19, "revokes lease %llu with %llu ms left", (ull)id,
                   (ull)time_until(x, t->earliest));
    }
    if (txn->compares_count != 1 || txn->compares[0].operand != e->term) {
        sim_breaks(s, h, 19, "the revocation of lease %llu is not bound to its term", (ull)id);
    }
    t->is_revoked = true;
}

/* `wrote`: a put that a client gave to this node in this turn is in the log. Forwarded writes have
 * the order of their arrival, and the simulated network changes that. */
static void check_entry(struct sim *s, struct sim_host *h, const struct raft_entry *e, bool *wrote)
{
    static struct state_txn txn;
    struct state_command c;

    if (e->type != RAFT_ENTRY_COMMAND || state_command_decode(e->data->data, e->data->size, &c) ||
        state_txn_version(c.txn, c.txn_size) < 2) {
        return;
    }
    rd_assert(state_txn_decode(c.txn, c.txn_size, &txn) == 0);
    if (c.request_id.origin_node == 0) {
        check_revocation(s, h, e, &txn);
        return;
    }
    const struct sim_op *op = model_op(s, h, &txn, e->index);
    if (op->host != h->id - 1 || op->sent_at != s->now || h->view.state != RAFT_LEADER) {
        return;
    }
    if (op->kind == SIM_OP_REVOKE && *wrote) {
        sim_breaks(s, h, 20, "proposes a revocation after a put of the same turn");
    }
    *wrote = *wrote || op->kind == SIM_OP_ATTACH;
}

void expiry_proposals(struct sim *s, struct sim_host *h, const struct raft_view *v)
{
    /* A candidate may win and step down within one turn. */
    bool led =
        h->view.state == RAFT_LEADER || (h->view.vote == h->id && s->leader_of[h->view.term] == 0);
    bool wrote = false;

    for (raft_index i = max_u64(h->view.last_index, v->base_index) + 1; i <= v->last_index; i++) {
        raft_term term = raft_term_at(node_raft(h->node), i);
        struct raft_entry e;

        if ((led && term == h->view.term) || (v->state == RAFT_LEADER && term == v->term)) {
            rd_assert(raft_read_entries(h->node->raft, i, 1, UINT64_MAX, &e) == 1);
            check_entry(s, h, &e, &wrote);
            h->expiry.read_at = expiry_read_noop(&e).as_of ? h->expiry.ran : h->expiry.read_at;
            blob_unref(e.data);
        }
    }
}

/* ---- Stopwatches ---- */

struct sim_noop expiry_read_noop(const struct raft_entry *e)
{
    struct sim_noop noop = {0};

    if (e->type != RAFT_ENTRY_NOOP) {
        return noop;
    }
    uint8_t note = e->data ? e->data->data[0] : 0;
    noop.starts = note == STOPWATCH_START;
    noop.clears = noop.starts || note == STOPWATCH_RENEWED ? 0 : UINT8_MAX;
    for (uint32_t at = 1; note == STOPWATCH_RENEWED && at < e->data->size; at += 8) {
        struct cursor id = cursor_over(e->data->data + at, e->data->size - at);
        uint64_t word = cursor_u64(&id);

        if (word <= STATE_LEASE_ID_MAX) {
            noop.clears |= (uint8_t)(1U << word);
        } else if (at == 1) {
            noop.as_of = word & STATE_LEASE_ID_MAX;
        } else {
            rd_assert((word & STATE_LEASE_ID_MAX) <= SIM_LEASE_IDS);
            noop.idle[word & STATE_LEASE_ID_MAX] = cursor_u64(&id) & STATE_LEASE_ID_MAX;
            at += 8;
        }
    }
    return noop;
}

static mono_ms time_read(const struct sim_expiry *x, const struct sim_lease *lease)
{
    const struct sim_reading *r = &x->readings[lease->id];

    return r->granted == lease->granted ? r->idle + (x->led - r->at) * 4 / 5 : 0;
}

static void read_entry(const struct sim *s, struct sim_expiry *x, raft_index index)
{
    const struct sim_noop *noop = &s->commits[index - 1].noop;

    for (uint64_t id = 1; id <= SIM_LEASE_IDS && (noop->as_of || noop->clears); id++) {
        const struct sim_lease *lease = grants_at(s, id, index);

        if (!lease || noop->clears >> id & 1U) {
            x->readings[id].granted = 0;
        } else if (lease->granted <= noop->as_of && noop->idle[id] > time_read(x, lease)) {
            x->readings[id] = (struct sim_reading){lease->granted, noop->idle[id], x->led};
        }
    }
}

/* A process knows the readings that its log still has. */
void expiry_host_up(const struct sim *s, struct sim_host *h)
{
    struct sim_expiry *x = &h->expiry;
    struct raft_view view;

    *x = (struct sim_expiry){.turn_at = host_clock(s, h),
                             .watched = state_applied_index(node_state(h->node))};
    raft_view_get(node_raft(h->node), &view);
    for (raft_index i = view.base_index + 1; i <= x->watched && !s->outage; i++) {
        read_entry(s, x, i);
    }
}

static void watch_entry(const struct sim *s, struct sim_expiry *x, raft_index index)
{
    const struct sim_noop *noop = &s->commits[index - 1].noop;

    for (uint64_t id = 1; id <= SIM_LEASE_IDS && (noop->starts || noop->clears); id++) {
        const struct sim_lease *lease = grants_at(s, id, index);
        struct sim_stopwatch *w = &x->stopwatches[id];

        if (!lease || noop->clears >> id & 1U) {
            w->since = 0;
        } else if (noop->starts && w->since < lease->granted) {
            *w = (struct sim_stopwatch){index, x->led};
        }
    }
}

static void update_stopwatches(const struct sim *s, struct sim_host *h)
{
    struct sim_expiry *x = &h->expiry;

    if (x->snapshot != h->told_state) {
        x->watched = x->snapshot = h->told_state;
        memset(x->stopwatches, 0, sizeof x->stopwatches);
        memset(x->readings, 0, sizeof x->readings);
    }
    while (x->watched < h->applied) {
        watch_entry(s, x, ++x->watched);
        read_entry(s, x, x->watched);
    }
}

/* What a new leader gives the lease: two election timeouts of its stopwatch do not count. */
static mono_ms time_given(const struct sim_host *h, const struct sim_lease *lease)
{
    const struct sim_stopwatch *w = &h->expiry.stopwatches[lease->id];
    mono_ms seen = w->since > lease->granted ? h->expiry.led - w->at : 0;
    mono_ms idle = max_u64(seen, time_read(&h->expiry, lease));
    mono_ms ttl = lease->ttl_s * 1000;

    return min_u64(ttl, max_u64(ttl + 2 * (mono_ms)h->timeout_ms, idle) - idle);
}

/* ---- The end of a turn ---- */

static void update_timers(struct sim *s, struct sim_host *h)
{
    struct sim_expiry *x = &h->expiry;

    for (uint64_t id = 1; id <= SIM_LEASE_IDS; id++) {
        const struct sim_lease *lease = grants_at(s, id, h->applied);
        struct sim_timer *t = &x->timers[id];

        if (!lease) {
            *t = (struct sim_timer){.is_asked = t->is_asked};
        } else if (t->granted != lease->granted || x->term != h->view.term) {
            *t = (struct sim_timer){
                .granted = lease->granted, .ttl_ms = lease->ttl_s * 1000, .is_asked = t->is_asked};
            t->earliest = x->ran + time_given(h, lease);
            t->latest = t->is_asked ? x->ran + t->ttl_ms : t->earliest;
        } else if (t->is_asked) {
            t->latest = x->ran + t->ttl_ms;
        }
    }
    if (x->term != h->view.term) {
        x->began = x->read_at = x->ran;
        x->was_free = false;
    }
    x->term = h->view.term;
}

/* A crash of the leader may take only a small part of its term off a stopwatch. */
static void check_readings(struct sim *s, struct sim_host *h)
{
    struct sim_expiry *x = &h->expiry;
    mono_ms most = max_u64(s->config.raft.heartbeat_ms, (x->ran - x->began) / 4);
    bool is_free = h->view.last_index == h->applied;

    x->read_at = h->view.transfer_target ? x->ran : x->read_at;
    for (uint64_t id = 1; id <= SIM_LEASE_IDS && is_free && x->was_free; id++) {
        if (x->timers[id].granted && x->stopwatches[id].since > x->timers[id].granted &&
            x->ran - x->read_at > most) {
            sim_breaks(s, h, 21, "has not logged the stopwatch of lease %llu for %llu ms", (ull)id,
                       (ull)(x->ran - x->read_at));
        }
    }
    x->was_free = is_free;
}

static void check_reply(struct sim *s, struct sim_host *h, const struct peer_leases *m)
{
    struct sim_expiry *x = &h->expiry;

    if (x->term == 0) {
        sim_breaks(s, h, 20, "answers about leases, and does not lead with an applied entry");
    }
    /* A hand-over or a promotion may have ended the leader's lease after the proof. */
    if (!x->waited && h->force.voters > 1 && !h->view.transfer_target &&
        x->members == h->force.index &&
        raft_read_lease_remaining(node_raft(h->node), x->turn_at) == 0) {
        sim_breaks(s, h, 20, "answers about leases at once, without a proof that it leads");
    }
    for (const struct peer_lease *item = m->items; item < m->items + m->count; item++) {
        struct sim_timer *t = &x->timers[item->id];
        mono_ms least = t->is_asked ? 0 : time_until(x, t->earliest);
        mono_ms most = t->is_revoked ? 0 : time_until(x, t->latest);

        if (item->ttl_s * 1000 != t->ttl_ms || item->is_being_revoked != t->is_revoked ||
            item->remaining_ms < least || item->remaining_ms > most) {
            sim_breaks(s, h, 20,
                       "says of lease %llu: %llu ms of %llu s, ending %d; true is %llu to %llu of "
                       "%llu ms, ending %d",
                       (ull)item->id, (ull)item->remaining_ms, (ull)item->ttl_s,
                       item->is_being_revoked, (ull)least, (ull)most, (ull)t->ttl_ms,
                       t->is_revoked);
        }
        if ((item->renews || item->must_hold_after_failover) && item->remaining_ms > 0 &&
            x->stopwatches[item->id].since > t->granted) {
            sim_breaks(s, h, 19, "promises time for the inherited lease %llu without an entry",
                       (ull)item->id);
        }
        if (item->remaining_ms > 0) {
            t->earliest = mono_later(t->earliest, x->ran + item->remaining_ms);
        }
    }
}

/* The leader also has to ask for a turn at the expiry, and before its sleep counts as a pause. */
static void check_overdue(struct sim *s, struct sim_host *h)
{
    struct sim_expiry *x = &h->expiry;
    mono_ms due = UINT64_MAX;

    note_hand_over(s, h);
    for (uint64_t id = 1; id <= SIM_LEASE_IDS && !waits_for_proof(h); id++) {
        struct sim_timer *t = &x->timers[id];

        t->is_asked = false;
        if (t->granted && !t->is_revoked) {
            due = mono_earlier(due, mono_later(t->latest + 1, x->held_until));
        }
    }
    if (x->ran > due) {
        sim_breaks(s, h, 21, "a lease has expired %llu ms ago, and is not revoked",
                   (ull)(x->ran - due));
    }
    if (due != UINT64_MAX &&
        node_deadline(h->node) > x->turn_at + min_u64(due - x->ran, h->timeout_ms)) {
        sim_breaks(s, h, 21, "sleeps for %llu ms, and a lease expires in %llu ms",
                   (ull)(node_deadline(h->node) - x->turn_at), (ull)(due - x->ran));
    }
}

static void check_sends(struct sim *s, struct sim_host *h, const struct node_out *out, bool replies)
{
    for (uint32_t i = 0; i < out->sends_count; i++) {
        const struct peer_msg *msg = &out->sends[i].msg;

        if (msg->type != PEER_LEASES || msg->leases->is_reply != replies) {
            continue;
        }
        if (replies) {
            check_reply(s, h, msg->leases);
        } else {
            note_asked(s, h, msg->leases);
        }
    }
}

void expiry_turn(struct sim *s, struct sim_host *h, const struct node_out *out)
{
    if (s->outage) {
        return;
    }
    check_sends(s, h, out, false);
    check_asking(s, h, out);
    update_stopwatches(s, h);
    if (h->view.state == RAFT_LEADER && state_term(node_state(h->node)) == h->view.term) {
        update_timers(s, h);
    } else {
        h->expiry.term = 0;
    }
    check_sends(s, h, out, true);
    if (h->expiry.term) {
        check_overdue(s, h);
        check_readings(s, h);
    }
}
