/* Processes of earlier versions, their upgrade, and the gate to level 2: invariant 24.
 *
 * An old process is this raftd with a lower protocol in its hello. A member may restart as an old
 * process before the leader notices that its link is down. So the gate is judged by the hellos and
 * link events that the leader has received. */
#include "sim.h"

#include <string.h>

#include "base/minmax.h"
#include "core/node/internal.h"

/* ---- Versions ---- */

void gate_start(struct sim *s, struct sim_host *h)
{
    bool may_be_old = network_is_mixed(s) && s->now < s->upgrade_at && s->version_2_term == 0;
    uint64_t dice = (h->process >> 8) % 8;

    h->protocol = PEER_PROTOCOL_MAX;
    if (may_be_old && dice % 4 == 0) {
        h->protocol = PEER_PROTOCOL_MIN;
    } else if (may_be_old && dice == 1) {
        h->protocol = PEER_PROTOCOL_LEVEL_2 - 1;
    }
    memset(h->offers, 0, sizeof h->offers);
}

bool gate_is_old(const struct sim_host *h)
{
    return h->protocol < PEER_PROTOCOL_LEVEL_2;
}

bool gate_founds_at_level_1(const struct sim *s, const struct sim_host *h)
{
    return s->is_founded_earlier || gate_is_old(h);
}

/* As 0.2.0, which has level 2, and so may run at any time. */
bool gate_logs_no_renewals(const struct sim *s, const struct sim_host *h)
{
    return s->level_1 || gate_is_old(h) || (network_is_mixed(s) && (h->process >> 16) % 3 == 0);
}

/* One host at each call. After the faults all at once, because old processes that the others refuse
 * would use up the time for the recovery. */
void gate_upgrade(struct sim *s)
{
    bool is_due = s->now >= s->upgrade_at || (s->recovering && s->version_2_term);

    for (uint32_t i = 0; is_due && i < s->knobs.hosts; i++) {
        struct sim_host *h = &s->hosts[i];

        if (host_is_up(h) && gate_is_old(h)) {
            s->knobs.moves = s->knobs.moves && !s->recovering; /* a move is a fault */
            h->restart_in = 1000;
            host_crash(s, h, "it is upgraded");
            is_due = s->recovering;
        }
    }
}

/* ---- Hellos ---- */

void gate_hello_given(struct sim_host *h, const struct peer_hello *hello, bool dialled)
{
    struct sim_offer *offer = &h->offers[hello->id - 1];

    offer->is_linked = dialled || (offer->is_linked && offer->process == hello->process);
    offer->process = hello->process;
    offer->protocol = hello->protocol_max;
}

/* In its state, or in its log up to `last`. */
static bool has_version_2(const struct sim *s, const struct sim_host *h, raft_index last)
{
    bool has = state_level(node_state(h->node)) > 1;

    for (raft_term term = s->version_2_term; term > 0 && !has; term--) {
        raft_index index = s->version_2_at[term];

        has = index > h->view.base && index <= last &&
              raft_term_at(node_raft(h->node), index) == term;
    }
    return has;
}

/* A follower notices an entry when it begins to save it. */
void gate_check_hello(struct sim *s, const struct sim_host *h, const struct peer_hello *own)
{
    if (s->outage) {
        return;
    }
    bool insists = own->protocol_min >= PEER_PROTOCOL_LEVEL_2;
    bool proposed = h->view.state == RAFT_LEADER && s->version_2_at[h->view.term];

    if (insists != has_version_2(s, h, insists || proposed ? h->view.last : h->view.saved)) {
        sim_breaks(s, h, 24, "offers protocols from %u on, and has %s entry of version 2",
                   own->protocol_min, insists ? "no" : "an");
    }
}

/* Old processes are rare at level 2, so each hello that passes is also tried as an old one. */
void gate_check_passed(struct sim *s, const struct sim_host *h, const struct peer_hello *hello)
{
    if (s->outage) {
        return;
    }
    if (!has_version_2(s, h, h->view.saved)) {
        return;
    }
    struct peer_hello old = *hello;
    struct peer_refusal refusal;

    old.protocol_min = PEER_PROTOCOL_MIN;
    old.protocol_max = PEER_PROTOCOL_LEVEL_2 - 1;
    if (node_hello_check(h->node, &old, &refusal) == 0) {
        sim_breaks(s, h, 24, "has an entry of version 2, and accepts protocol %u",
                   old.protocol_max);
    }
}

/* ---- Requests and entries ---- */

bool gate_needs_level_2(const struct peer_msg *msg)
{
    if (msg->type == PEER_FORWARD) {
        return state_txn_version(msg->forward.txn->data, msg->forward.txn->size) > 1;
    }
    return msg->type == PEER_LEASES && !msg->leases->is_reply;
}

void gate_check_send(struct sim *s, const struct sim_host *h, const struct node_send *send)
{
    if (gate_needs_level_2(&send->msg) &&
        h->offers[send->to - 1].protocol < PEER_PROTOCOL_LEVEL_2) {
        sim_breaks(s, h, 24, "sends a request of level 2 to node %u, which offers protocol %u",
                   send->to, h->offers[send->to - 1].protocol);
    }
}

static bool offers_level_2(const struct sim_offer *offer)
{
    return offer->is_linked && offer->protocol >= PEER_PROTOCOL_LEVEL_2;
}

static void note_version_2(struct sim *s, raft_index index, raft_term term)
{
    if (s->version_2_at[term] == 0) {
        s->version_2_at[term] = index;
    }
    s->version_2_term = max_u64(term, s->version_2_term);
    if (s->upgrade_at > s->now + sim_timeouts(s, 4)) { /* the operator notices the refusals */
        s->upgrade_at = s->now + sim_timeouts(s, 4);
    }
}

void gate_check_founding(struct sim *s, const struct sim_host *h, const struct raft_view *v)
{
    if (h->view.last > 0 || v->last == 0 || !uuid_equal(&v->cluster, &h->node->formation.cluster)) {
        return;
    }
    raft_term term = raft_term_at(node_raft(h->node), 1);
    bool raises = v->last > 1 && raft_term_at(node_raft(h->node), 2) == term;
    bool has_to = !gate_founds_at_level_1(s, h);

    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        has_to =
            has_to && (i == h->id - 1 || !h->force.of[i].role || offers_level_2(&h->offers[i]));
    }
    if (raises != has_to) {
        sim_breaks(s, h, 24, "founds a cluster at level %d", raises ? 2 : 1);
    }
    if (raises) {
        note_version_2(s, 2, term);
    }
}

void gate_proposed(struct sim *s, const struct sim_host *h, const struct raft_entry *e,
                   const struct sim_members *before)
{
    for (uint32_t i = 0; s->level_revision == 0 && i < s->knobs.hosts; i++) {
        const struct sim_offer *offer = &h->offers[i];
        bool counts = before->of[i].role && h->force.of[i].role &&
                      before->of[i].store != &members_invited &&
                      h->force.of[i].store != &members_invited;

        if (i != h->id - 1 && counts && !offers_level_2(offer)) {
            sim_breaks(s, h, 24,
                       "proposes version 2; node %u offered protocol %u, and its link is %s", i + 1,
                       offer->protocol, offer->is_linked ? "up" : "down");
        }
    }
    note_version_2(s, e->index, e->term);
}
