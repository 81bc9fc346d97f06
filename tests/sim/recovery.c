/* After the faults, the cluster of that moment has to work again. */
#include "recovery.h"

#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "core/raft/membership.h"

typedef unsigned long long ull;

static const struct sim_host *leader(const struct sim *s)
{
    const struct sim_host *found = NULL;

    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        const struct sim_host *h = &s->hosts[i];

        if (host_is_up(h) && h->view.state == RAFT_LEADER) {
            found = !found || h->view.term > found->view.term ? h : found;
        }
    }
    return found;
}

/* What is wrong with this member; NULL: nothing. */
static const char *member_trouble(const struct sim *s, const struct sim_members *now,
                                  const struct sim_host *h)
{
    if (!host_is_up(h)) {
        return "it is down";
    }
    if (h->applied != s->commits_count || h->force.index != now->index) {
        return "it has not applied everything";
    }
    if (now->of[h->id - 1].auto_promote) {
        return "it is still to be promoted";
    }
    return h->recovered ? NULL : "writes fail";
}

static bool all_follow(const struct sim *s, const struct sim_members *now)
{
    const struct sim_host *first = leader(s);

    for (uint32_t i = 0; first && i < s->knobs.hosts; i++) {
        const struct sim_host *h = &s->hosts[i];

        if (members_has(now, h) &&
            (h->view.leader != first->id || h->view.term != first->view.term ||
             state_digest(node_state(h->node)) != state_digest(node_state(first->node)))) {
            return false;
        }
    }
    return first;
}

bool recovery_agreed(struct sim *s, bool complain)
{
    const struct sim_members *now = members_now(s);

    if (!now) {
        if (complain) {
            sim_violation(s, NULL, "no recovery: no cluster was founded");
        }
        return false;
    }
    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        const struct sim_host *h = &s->hosts[i];
        const char *trouble = members_has(now, h) ? member_trouble(s, now, h) : NULL;

        trouble = now->of[i].store == &members_invited ? "it is still invited" : trouble;
        if (trouble && complain) {
            sim_violation(s, h,
                          "no recovery: %s; applied %llu of %llu, state %s, term %llu, leader %u",
                          trouble, (ull)h->applied, (ull)s->commits_count,
                          msgs_state_name(h->view.state), (ull)h->view.term, h->view.leader);
        }
        if (trouble) {
            return false;
        }
    }
    if (!all_follow(s, now)) {
        if (complain) {
            sim_violation(s, NULL, "no recovery: no leader that all follow, or states differ");
        }
        return false;
    }
    return true;
}

/* ---- Which hosts find each other ---- */

/* A host uses the addresses that it knows, so it does not reach a member that has moved since. */
static bool dials(struct sim *s, const struct sim_host *from, const struct sim_host *to)
{
    struct node_link_target targets[NODE_TARGETS_MAX];
    uint32_t n = host_is_up(from) ? node_list_link_targets(from->node, targets) : 0;

    for (uint32_t i = 0; i < n; i++) {
        if (targets[i].id == to->id && network_host_at(s, targets[i].address) == to) {
            return true;
        }
    }
    return false;
}

static bool reaches_a_member(struct sim *s, const struct sim_host *h)
{
    const struct sim_members *now = members_now(s);

    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        if (members_has(now, &s->hosts[i]) && dials(s, h, &s->hosts[i])) {
            return true;
        }
    }
    return false;
}

bool recovery_is_out_of_sight(struct sim *s, const struct sim_host *h)
{
    const struct sim_members *now = members_now(s);
    bool is_alone = true;

    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        const struct sim_host *other = &s->hosts[i];

        if (members_has(now, other) && other != h) {
            is_alone = false;
            if (dials(s, other, h) || dials(s, h, other)) {
                return false;
            }
        }
    }
    return !is_alone;
}

/* Does its log list another member that still has its data? */
static bool knows_a_member(const struct sim *s, const struct sim_host *h)
{
    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        if (i != h->id - 1 && h->force.of[i].role && members_has(members_now(s), &s->hosts[i])) {
            return true;
        }
    }
    return false;
}

/* If it has moved and knows no member, neither side has stored an address of the other. */
static bool is_stranded(struct sim *s, const struct sim_members *now, const struct sim_host *h)
{
    return !knows_a_member(s, h) && now->of[h->id - 1].place != h->place &&
           recovery_is_out_of_sight(s, h);
}

/* Does its log list a member whose own log has the store that this id has now? */
static bool knows_a_witness(const struct sim *s, const struct sim_host *h, raft_id id)
{
    const struct sim_members *now = members_now(s);

    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        const struct sim_host *other = &s->hosts[i];

        if (h->force.of[i].role && members_has(now, other) &&
            members_has(&other->force, &s->hosts[id - 1])) {
            return true;
        }
    }
    return false;
}

bool recovery_names_ignored(struct sim *s, const struct sim_host *h, raft_id id)
{
    struct node_status p;
    char advice[160];

    node_status_get(h->node, host_clock(s, h), &p);
    (void)snprintf(advice, sizeof advice, "%s was removed and is ignored",
                   node_label(h->node, id).text);
    return strstr(p.reason, advice) != NULL;
}

/* Does the member ask for `add-server` of an id that was added again while it was away? That is
 * allowed only with TLS, and if it knows no witness (docs/design/membership.md). */
bool recovery_asks_to_add(struct sim *s, const struct sim_host *h, raft_id id)
{
    return !s->config.has_no_tls && !knows_a_witness(s, h, id) && recovery_names_ignored(s, h, id);
}

bool recovery_moves_back(struct sim *s)
{
    const struct sim_members *now = members_now(s);

    for (uint32_t i = 0; now && !leader(s) && i < s->knobs.hosts; i++) {
        struct sim_host *h = &s->hosts[i];

        if (host_is_up(h) && members_has(now, h) && is_stranded(s, now, h)) {
            h->restart_in = 1000;
            host_crash(s, h, "it moves back to its address in the membership");
            h->place = now->of[i].place;
            return true;
        }
    }
    return false;
}

/* ---- Removed hosts ---- */

static bool removed_know(struct sim *s, bool complain)
{
    const struct sim_members *now = members_now(s);
    const struct sim_host *first = leader(s);
    struct node_status p;

    for (uint32_t i = 0; first && i < s->knobs.hosts; i++) {
        const struct sim_host *h = &s->hosts[i];
        const struct raft_membership *m = raft_membership_committed(node_raft(first->node));

        if (!host_is_up(h) || members_has(now, h) || !uuid_is_set(&h->view.cluster) ||
            !membership_find_tombstone(m, h->id, &h->store->id)) {
            continue;
        }
        node_status_get(h->node, host_clock(s, h), &p);
        if (p.state == NODE_REMOVED || !reaches_a_member(s, h)) {
            continue;
        }
        if (complain) {
            sim_violation(s, h, "was removed, reaches a member, and says: %s, %s",
                          node_state_text(p.state), p.reason);
        }
        return false;
    }
    return true;
}

static bool none_is_lost(struct sim *s, bool complain)
{
    const struct sim_members *now = members_now(s);

    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        if (now->of[i].role != 0 && !members_has(now, &s->hosts[i])) {
            if (complain) {
                sim_violation(s, &s->hosts[i], "no recovery: lost its data and is still a member");
            }
            return false;
        }
    }
    return true;
}

uint64_t recovery_left(const struct sim *s)
{
    const struct sim_members *now = members_now(s);
    uint64_t changes = s->final_steps, missing = 0;

    for (uint32_t i = 0; now && i < s->knobs.hosts; i++) {
        const struct sim_host *h = &s->hosts[i];
        bool is_lost = now->of[i].role != 0 && !members_has(now, h);

        changes += is_lost;
        missing += members_has(now, h) ? s->commits_count - h->applied : 0;
    }
    return 2 * changes * s->commits_count + missing;
}

bool recovery_is_done(struct sim *s, bool complain)
{
    if (!recovery_agreed(s, complain) || !none_is_lost(s, complain)) {
        return false;
    }
    if (s->final_steps > 0) {
        if (complain) {
            sim_violation(s, NULL, "no recovery: %u last changes did not succeed", s->final_steps);
        }
        return false;
    }
    return removed_know(s, complain);
}
