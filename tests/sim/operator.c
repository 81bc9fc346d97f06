/* The operator: asks random hosts for random changes. The cluster keeps between one and nine
 * voters and can always continue, because the operator knows from the model which data
 * directories are lost. */
#include "operator.h"

#include <stdio.h>
#include <string.h>

#include "core/raft/membership.h"
#include "recovery.h"

typedef unsigned long long ull;

static const char *const kind_names[] = {
    [PEER_CHANGE_ADD] = "add",           [PEER_CHANGE_PROMOTE] = "promote",
    [PEER_CHANGE_DEMOTE] = "demote",     [PEER_CHANGE_REMOVE] = "remove",
    [PEER_CHANGE_TRANSFER] = "transfer", [PEER_CHANGE_ADDRESS] = "set the address of",
    [PEER_CHANGE_INVITE] = "invite",
};

/* ---- What is under way ---- */

static bool may_shrink(const struct sim *s, const struct sim_change *c)
{
    bool shrinks = c->want.kind == PEER_CHANGE_DEMOTE || c->want.kind == PEER_CHANGE_REMOVE ||
                   c->want.replaces != 0;
    /* The leader may continue a change for some time after the request has ended. */
    bool over = c->over_at != SIM_NEVER && s->now > c->over_at + sim_timeouts(s, 12);

    return shrinks && c->may_act && !over;
}

uint32_t operator_shrinks(const struct sim *s)
{
    uint32_t n = s->has_swaps; /* a swap begins with a demotion */

    for (uint32_t i = s->changes_count; i > 0 && s->changes_count - i < 64; i--) {
        n += may_shrink(s, &s->changes[i - 1]);
    }
    return n;
}

/* May the operator ask for the removal or demotion of one more voter? A majority of the
 * remaining voters must always have its data. */
static bool shrink_is_safe(const struct sim *s, raft_id id)
{
    const struct sim_members *now = members_now(s);
    uint32_t voters, dead = 0;

    if (!now) {
        return false;
    }
    voters = now->voters;
    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        dead += now->of[i].role != 0 && now->of[i].store->gone && i != id - 1;
    }
    return dead == 0 || voters >= operator_shrinks(s) + 1 + 2 * dead + 1;
}

static bool any_is_gone(const struct sim *s)
{
    const struct sim_members *now = members_now(s);

    for (uint32_t i = 0; now && i < s->knobs.hosts; i++) {
        if (now->of[i].role != 0 && now->of[i].store->gone) {
            return true;
        }
    }
    return false;
}

/* ---- The choice of a node ---- */

static raft_id pick(struct sim *s, enum raft_role role)
{
    const struct sim_members *now = members_now(s);
    uint32_t start = (uint32_t)sim_range(s, 0, s->knobs.hosts);

    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        uint32_t at = (start + i) % s->knobs.hosts;
        if (now && now->of[at].role == role) {
            return at + 1;
        }
    }
    return start + 1;
}

static raft_id leader_id(const struct sim *s)
{
    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        if (host_is_up(&s->hosts[i]) && s->hosts[i].view.state == RAFT_LEADER) {
            return i + 1;
        }
    }
    return 1;
}

static raft_id pick_any(struct sim *s)
{
    return (raft_id)sim_range(s, 1, s->knobs.hosts + 1);
}

static void address_of(const struct sim *s, struct peer_change *c, raft_id id)
{
    (void)snprintf(c->address, sizeof c->address, "10.0.%u.%u:7400", s->hosts[id - 1].place, id);
}

/* ---- What ---- */

static bool want_add(struct sim *s, struct peer_change *c)
{
    c->id = sim_chance(s, 850000) ? pick(s, (enum raft_role)0) : pick_any(s);
    struct sim_host *h = &s->hosts[c->id - 1];

    address_of(s, c, sim_chance(s, s->is_dense ? 800000 : 950000) ? c->id : pick_any(s));
    c->learner = sim_chance(s, 250000);
    c->no_wait = sim_chance(s, 200000);
    if (!vdisk_is_pristine(&h->store->disk) && sim_chance(s, 800000) && disk_can_go(s, h)) {
        disk_wipe(s, h, sim_chance(s, 500000)); /* as an operator has to do */
    }
    if (sim_chance(s, 150000)) {
        c->replaces = sim_chance(s, 800000) ? pick(s, RAFT_VOTER) : pick_any(s);
    }
    if (c->replaces && c->learner) { /* a replacement keeps the role, so ask for one by a learner */
        c->id = pick(s, RAFT_LEARNER);
        address_of(s, c, c->id);
    }
    if (c->replaces && !shrink_is_safe(s, c->replaces)) {
        c->replaces = 0;
    }
    if (!c->replaces && sim_chance(s, 300000)) {
        c->kind = PEER_CHANGE_INVITE;
        c->no_wait = true;
    }
    return true;
}

static bool want_role(struct sim *s, struct peer_change *c)
{
    bool up = c->kind == PEER_CHANGE_PROMOTE;

    c->id = sim_chance(s, 850000) ? pick(s, up ? RAFT_LEARNER : RAFT_VOTER) : pick_any(s);
    if (!up && sim_chance(s, 200000)) {
        c->id = leader_id(s);
    }
    c->force = sim_chance(s, 250000) && !any_is_gone(s);
    return up || shrink_is_safe(s, c->id);
}

static raft_id pick_gone(const struct sim *s)
{
    const struct sim_members *now = members_now(s);

    for (uint32_t i = 0; now && i < s->knobs.hosts; i++) {
        if (now->of[i].role != 0 && now->of[i].store->gone) {
            return i + 1;
        }
    }
    return 0;
}

static bool want_remove(struct sim *s, struct peer_change *c)
{
    uint64_t dice = sim_range(s, 0, 10);
    raft_id gone = pick_gone(s);

    c->id = dice < 5 ? pick(s, RAFT_VOTER) : dice < 8 ? leader_id(s) : pick_any(s);
    c->id = gone && sim_chance(s, 700000) ? gone : c->id;
    c->force = sim_chance(s, 200000) && !any_is_gone(s);
    return shrink_is_safe(s, c->id);
}

static bool want_transfer(struct sim *s, struct peer_change *c)
{
    uint64_t dice = sim_range(s, 0, 10);

    c->id = dice < 4 ? 0 : dice < 8 ? pick(s, RAFT_VOTER) : pick_any(s);
    c->no_wait = sim_chance(s, 200000);
    return true;
}

static bool want_something(struct sim *s, struct peer_change *c)
{
    const struct sim_members *now = members_now(s);
    uint32_t voters = now ? now->voters : 0;
    uint64_t dice = sim_range(s, 0, 100);
    uint64_t add = voters < 3 ? 45 : voters < 6 ? 30 : 15;
    uint64_t remove = voters < 3 ? 8 : voters < 5 ? 18 : 30;

    if (dice < add) {
        c->kind = PEER_CHANGE_ADD;
        return want_add(s, c);
    }
    if (dice < add + remove) {
        c->kind = PEER_CHANGE_REMOVE;
        return want_remove(s, c);
    }
    if (dice < add + remove + 16) {
        c->kind = sim_chance(s, 550000) ? PEER_CHANGE_PROMOTE : PEER_CHANGE_DEMOTE;
        return want_role(s, c);
    }
    c->kind = PEER_CHANGE_TRANSFER;
    return want_transfer(s, c);
}

/* ---- Asking ---- */

static struct sim_host *pick_host(struct sim *s)
{
    struct sim_host *h = &s->hosts[sim_range(s, 0, s->knobs.hosts)];

    if (sim_chance(s, 300000)) {
        h = &s->hosts[leader_id(s) - 1];
    } else if (sim_chance(s, 500000)) {
        h = &s->hosts[pick(s, RAFT_VOTER) - 1];
    }
    return host_is_up(h) && h->paused_until <= s->now && !h->retiring ? h : NULL;
}

/* Note the request before it is sent, because its effect may come before its answer. */
static struct sim_change *change_new(struct sim *s, const struct peer_change *want, uint64_t op)
{
    if (s->changes_count == s->changes_capacity) {
        s->changes_capacity = s->changes_capacity ? s->changes_capacity * 2 : 32;
        s->changes = mem_realloc(s->changes, s->changes_capacity * sizeof *s->changes);
    }
    struct sim_change *c = &s->changes[s->changes_count++];
    *c = (struct sim_change){.want = *want,
                             .op = op,
                             .asked_at = s->now,
                             .committed_before = s->committed_count,
                             .over_at = SIM_NEVER,
                             .may_act = true};
    return c;
}

static void ask(struct sim *s, struct sim_host *h, const struct peer_change *want,
                uint64_t patience_ms, int client)
{
    uint64_t op = client_change(s, h, client);

    (void)change_new(s, want, op);
    s->ops[op].change = s->changes_count - 1;
    sim_trace(s, h, "is asked: operation %llu, %s %u%s%s%s, replaces %u", (ull)op,
              kind_names[want->kind], want->id, want->force ? " by force" : "",
              want->learner ? " as a learner" : "", want->no_wait ? " without waiting" : "",
              want->replaces);
    client_change_start(s, h, op, want, patience_ms);
}

void operator_act(struct sim *s)
{
    struct peer_change want = {0};
    uint64_t patience = sim_range(s, 1, sim_timeouts(s, sim_chance(s, 200000) ? 30 : 6) / 1000);

    if (s->open_count + 8 > SIM_OPEN_MAX || !want_something(s, &want)) {
        return;
    }
    struct sim_host *h = pick_host(s);
    if (!h) {
        return;
    }
    if (sim_chance(s, 60000)) {
        sim_push(s, SIM_EV_CANCEL, s->now + sim_range(s, 100, sim_timeouts(s, 3)), 0)->number =
            s->ops_count;
    }
    if (nemesis_aims(s) && sim_chance(s, 400000)) {
        raft_id at = want.id && sim_chance(s, 500000) ? want.id : leader_id(s);
        sim_push(s, SIM_EV_AIM, s->now + sim_range(s, 0, sim_timeouts(s, 0.7)), (uint8_t)(at - 1));
    }
    s->stats.changes++;
    ask(s, h, &want, patience, SIM_BY_OPERATOR);
}

void operator_hand_over(struct sim *s)
{
    struct sim_host *h = s->open_count + 8 > SIM_OPEN_MAX ? NULL : pick_host(s);

    if (h) {
        ask(s, h, &(struct peer_change){.kind = PEER_CHANGE_TRANSFER},
            (sim_timeouts(s, 2) + 16 * sim_slowness(s)) / 1000, SIM_BY_OPERATOR);
    }
}

bool operator_correct_timeout(struct sim *s, struct sim_host *h)
{
    if (!host_is_up(h) || h->timeout_ms >= s->knobs.timeout_ms) {
        return false;
    }
    h->has_corrected_timeout = true;
    h->restart_in = 1000;
    host_crash(s, h, "the operator corrects its election timeout");
    return true;
}

void operator_ask(struct sim *s, struct sim_host *h, struct peer_change want, sim_us t)
{
    if (want.kind == PEER_CHANGE_ADD) {
        address_of(s, &want, want.id);
    }
    if (host_is_up(h)) {
        ask(s, h, &want, t / 1000, SIM_BY_OPERATOR);
    }
}

/* ---- After the faults ---- */

static struct sim_host *pick_member(struct sim *s)
{
    const struct sim_members *now = members_now(s);
    uint32_t start = (uint32_t)sim_range(s, 0, s->knobs.hosts);

    for (uint32_t i = 0; now && i < s->knobs.hosts; i++) {
        struct sim_host *h = &s->hosts[(start + i) % s->knobs.hosts];
        if (host_is_up(h) && members_has(now, h) && h->view.state != RAFT_UNCONFIGURED) {
            return h;
        }
    }
    return NULL;
}

/* The host cannot be added with its data directory: that has data, or was removed before it got
 * any. */
static bool has_to_be_emptied(const struct sim_host *by, const struct sim_host *h)
{
    return !vdisk_is_pristine(&h->store->disk) ||
           membership_find_tombstone(raft_membership_committed(node_raft(by->node)), h->id,
                                     &h->store->id);
}

/* The cluster has to let such a host in without the operator. */
static bool takes_up(struct sim *s, const struct sim_host *by, const struct sim_host *h)
{
    const struct raft_member *m = membership_find(raft_membership(node_raft(by->node)), h->id);

    return members_now(s)->of[h->id - 1].store == &members_invited && m &&
           network_host_at(s, m->address) == h && !has_to_be_emptied(by, h);
}

/* Repeat an addition where a member asks for it. Until then there may be no leader for a repair. */
static bool want_repeat(struct sim *s, const struct sim_host *by, struct peer_change *want)
{
    for (raft_id id = 1; id <= s->knobs.hosts; id++) {
        if (members_has(members_now(s), &s->hosts[id - 1]) && recovery_asks_to_add(s, by, id)) {
            *want = (struct peer_change){.kind = PEER_CHANGE_ADD, .id = id};
            address_of(s, want, id);
            return true;
        }
    }
    return false;
}

/* Remove a member whose data directory is lost. Set the address of a member that moved, if the
 * only node that knew the new address has left. */
static bool want_repair(struct sim *s, const struct sim_host *by, struct peer_change *want)
{
    const struct sim_members *now = members_now(s);

    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        const struct sim_host *h = &s->hosts[i];
        if (members_has(now, h) && host_is_up(h) && now->of[i].place != h->place &&
            recovery_is_out_of_sight(s, h)) {
            *want = (struct peer_change){.kind = PEER_CHANGE_ADDRESS, .id = h->id};
            address_of(s, want, h->id);
            return true;
        }
        if (now->of[i].role != 0 && now->of[i].store != h->store && !takes_up(s, by, h)) {
            *want = (struct peer_change){.kind = PEER_CHANGE_REMOVE, .id = i + 1};
            return true;
        }
    }
    return false;
}

/* Remove a voter, or a learner if there is only one voter. */
static bool want_final_remove(struct sim *s, struct peer_change *want)
{
    const struct sim_members *now = members_now(s);
    raft_id id = pick(s, now->voters > 1 ? RAFT_VOTER : RAFT_LEARNER);
    bool can = now->voters > 1 || now->of[id - 1].role == RAFT_LEARNER;

    if (!can) {
        s->final_steps = 0; /* one member, and no other host in this simulation */
    }
    *want = (struct peer_change){.kind = PEER_CHANGE_REMOVE, .id = id};
    return can;
}

/* A change that needs no data: add a spare host, or remove a member. */
static bool want_final(struct sim *s, const struct sim_host *by, struct peer_change *want)
{
    const struct sim_members *now = members_now(s);
    raft_id spare = pick(s, (enum raft_role)0);
    struct sim_host *h = &s->hosts[spare - 1];

    if (s->final_steps == 1) {
        *want = (struct peer_change){.kind = PEER_CHANGE_TRANSFER};
        return true;
    }
    if (now->of[spare - 1].role != 0 || (now->voters > 1 && sim_chance(s, 300000))) {
        return want_final_remove(s, want);
    }
    if (!host_is_up(h)) {
        return false;
    }
    if (has_to_be_emptied(by, h)) {
        if (h->stores_count < SIM_STORES_MAX) {
            disk_wipe(s, h, false);
        } else {
            s->final_steps = 0;
        }
        return false;
    }
    if (operator_correct_timeout(s, h)) {
        return false;
    }
    *want = (struct peer_change){.kind = PEER_CHANGE_ADD, .id = spare};
    address_of(s, want, spare);
    return true;
}

void operator_recover(struct sim *s)
{
    struct sim_host *h = pick_member(s);
    struct peer_change want = {0};

    if (s->final_open || !h) {
        return;
    }
    bool repairs = want_repeat(s, h, &want) || want_repair(s, h, &want);
    if (!repairs) {
        if (s->final_steps == 0) {
            return;
        }
        if (!recovery_agreed(s, false)) {
            return;
        }
        if (s->final_steps == 1 && members_now(s)->voters == 1) {
            s->final_steps = 0;
            return;
        }
        if (!want_final(s, h, &want)) {
            return;
        }
    }
    s->final_open = true;
    ask(s, h, &want, (sim_timeouts(s, 6) + 16 * sim_slowness(s)) / 1000,
        repairs ? SIM_BY_REPAIR : SIM_BY_FINAL);
}
