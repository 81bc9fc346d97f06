#include "contestants.h"
#include "copies.h"
#include "core/raft/membership.h"

static void request(struct sim *s, struct sim_host *h, uint32_t limit_ms, bool is_shutdown)
{
    if (!host_is_up(h) || h->paused_until > s->now || h->retiring || h->stop.limit) {
        return;
    }
    h->stop.limit = host_clock(s, h) + limit_ms;
    h->stop.is_host_shutting_down = is_shutdown;
    sim_trace(s, h, "is asked to stop%s", is_shutdown ? ", and its host shuts down" : "");
    host_begin(s, h);
    if (is_shutdown) {
        node_set_host_shutting_down(h->node);
    }
    node_request_stop(h->node, limit_ms - limit_ms / 4);
    host_end(s, h);
}

void stops_request(struct sim *s, struct sim_host *first, uint32_t limit_ms)
{
    const bool is_shutdown = sim_chance(s, 500000), are_many = sim_chance(s, 400000);

    request(s, first, limit_ms, is_shutdown);
    for (struct sim_host *h = s->hosts; are_many && h < s->hosts + s->knobs.hosts; h++) {
        if (sim_chance(s, 700000)) {
            request(s, h, limit_ms, is_shutdown);
        }
    }
}

void stops_continue(struct sim *s, struct sim_host *h)
{
    if (!h->stop.limit || h->retiring || node_stop_get(h->node).phase != STOP_PHASE_GOES) {
        return;
    }
    h->retiring = true;
    h->retire_deadline = h->stop.limit;
    sim_trace(s, h, "goes%s", node_stop_get(h->node).is_agreed ? "" : " without an agreement");
    host_begin(s, h);
    node_begin_shutdown(h->node, h->retire_deadline);
    if (!s->outage) { /* the calls of an outage end with the process */
        engine_drain(h);
    }
    host_end(s, h);
}

/* ---- Invariant 40 ---- */

static raft_term term_of(const struct sim_host *h)
{
    struct raft_view view;

    raft_view_get(node_raft(h->node), &view);
    return view.term;
}

void stops_note(struct sim_host *h)
{
    if (h->stop.limit && !h->stop.accepted_in && node_stop_get(h->node).is_agreed) {
        h->stop.accepted_in = term_of(h);
    }
}

/* Returns true if this turn of `leader` is the first that lets `h` go. */
static bool is_let_go(const struct sim_host *leader, const struct sim_host *h,
                      const struct node_out *out)
{
    if (!host_is_up(h) || !h->stop.limit || h->stop.accepted_in) {
        return false;
    }
    if (h == leader) {
        return node_stop_get(h->node).is_agreed;
    }
    for (const struct node_send *x = out->sends; x < out->sends + out->sends_count; x++) {
        if (x->to == h->id && x->msg.type == PEER_PROGRESS &&
            x->msg.progress->stop_phase == STOP_PHASE_GOES) {
            return h->stop.let_go_in < term_of(leader) && !h->retiring &&
                   node_peer_hello(leader->node, h->id)->process == h->process;
        }
    }
    return false;
}

static bool keeps_quorum(const struct sim *s, const struct sim_host *leader)
{
    const struct raft_membership *m = raft_membership(node_raft(leader->node));
    const raft_term term = term_of(leader);
    uint32_t left = 0;

    for (const struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        left += membership_is_voter(m, h->id) && h->stop.let_go_in != term &&
                !(h->stop.accepted_in && h->stop.accepted_in <= term);
    }
    return left >= membership_quorum(m);
}

static bool answers(const struct sim *s, const struct sim_host *leader, raft_id id)
{
    struct node_health health;

    node_health_get(leader->node, host_clock(s, leader), &health);
    for (uint32_t i = 0; i < health.count; i++) {
        if (health.members[i].id == id) {
            return health.members[i].is_reachable;
        }
    }
    return false;
}

/* Returns a copy that works under the lock, and that the leader could have stopped, or NULL. */
static const struct copy *find_working_holder(const struct sim *s, const struct sim_host *leader)
{
    const struct copies *copies = s->outage ? s->outage->copies : nullptr;

    for (uint32_t i = 0; copies && i < copies->count; i++) {
        const struct copy *c = &copies->all[i];
        const struct tenure *t = &c->supervisor.tenure;
        const uint64_t holder =
            state_lock_queue(node_state(leader->node), c->name, strlen(c->name)).holder.lease;

        if (c->kind == &claim_of_lock && holder && t->lease == holder && !t->stuck_text[0] &&
            (c->supervisor.phase == PHASE_ACTIVE || c->supervisor.phase == PHASE_STOPPING) &&
            answers(s, leader, c->host->id)) {
            return c;
        }
    }
    return nullptr;
}

void stops_check_turn(struct sim *s, struct sim_host *h, const struct node_out *out)
{
    bool lets_go = false, are_all_shutting_down = true;

    for (struct sim_host *other = s->hosts; other < s->hosts + s->knobs.hosts; other++) {
        if (is_let_go(h, other, out)) {
            sim_trace(s, h, "lets node %u go", other->id);
            other->stop.let_go_in = term_of(h);
            lets_go = true;
            are_all_shutting_down &= other->stop.is_host_shutting_down;
        }
    }
    stops_note(h);
    if (!lets_go || keeps_quorum(s, h)) {
        return;
    }
    s->stats.quorum_stops++;
    if (holders_max_grace_ms(&h->holders, host_clock(s, h))) {
        sim_breaks(s, h, 40, "ends the quorum while a program runs under exec");
    }
    const struct copy *holder = are_all_shutting_down ? find_working_holder(s, h) : nullptr;
    if (holder) {
        sim_breaks(s, h, 40, "ends the quorum while host %u works under the lock",
                   holder->host->id);
    }
}
