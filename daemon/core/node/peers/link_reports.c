#include <string.h>

#include "core/node/internal.h"

static uint32_t find_report_index(const struct link_reports *all, raft_id id)
{
    uint32_t i = 0;

    while (i < all->count && all->rows[i].id != id) {
        i++;
    }
    return i;
}

/* Returns the member's row, and creates it if needed, possibly in place of a former member's.
 * Returns NULL if `id` is not a member. */
static struct link_report *find_or_add_report(struct node *n, raft_id id)
{
    const struct raft_membership *m = raft_membership(n->raft);
    struct link_reports *all = &n->link_reports;
    const struct raft_member *member = membership_find(m, id);
    uint32_t at = find_report_index(all, id);

    if (!member) {
        return NULL;
    }
    if (at == all->count) {
        for (at = 0; at < all->count && membership_find(m, all->rows[at].id); at++) {
        }
        all->count += at == all->count;
    }
    if (all->rows[at].id != id || all->rows[at].member_session != member->added_at_index) {
        all->rows[at] = (struct link_report){.id = id, .member_session = member->added_at_index};
    }
    return &all->rows[at];
}

struct peer_missing_links link_reports_of_member(const struct node *n, raft_id id)
{
    const struct raft_member *member = membership_find(raft_membership(n->raft), id);
    const struct link_reports *all = &n->link_reports;
    const uint32_t at = find_report_index(all, id);
    const bool is_reported =
        member && at < all->count && all->rows[at].member_session == member->added_at_index;

    return is_reported ? all->rows[at].missing_links : (struct peer_missing_links){0};
}

void link_reports_store(struct node *n, raft_id id, const struct peer_missing_links *links)
{
    struct link_report *row = find_or_add_report(n, id);

    if (row && memcmp(&row->missing_links, links, sizeof *links) != 0) {
        row->missing_links = *links;
        n->link_reports.mesh_membership_index = 0;
    }
}

/* ---- The links of this node ---- */

bool link_reports_confirm_state(const struct node *n, raft_id from, raft_id to, bool is_up)
{
    const struct raft_membership *m = raft_membership(n->raft);
    const struct raft_member *member = membership_find(m, to);
    const struct peer_missing_links links = link_reports_of_member(n, from);
    bool lacks = false;

    for (uint32_t i = 0; i < links.count; i++) {
        lacks = lacks || links.ids[i] == to;
    }
    return links.is_reported && member->added_at_index <= links.membership_index &&
           lacks != is_up && (member->role == RAFT_VOTER || membership_is_voter(m, from));
}

void link_reports_on_link_up(struct node *n, raft_id id)
{
    struct link_report *row = find_or_add_report(n, id);

    if (row) {
        row->link_missing_since = 0;
    }
}

static bool is_silent(const struct peer_progress *reported, raft_id id)
{
    for (uint32_t i = 0; i < reported->members_count; i++) {
        if (reported->members[i].id == id) {
            return reported->members[i].silent_ms != 0;
        }
    }
    return true;
}

/* Returns true if this node needs a link to `other`. Two learners need none, because a learner
 * never leads. */
static bool needs_link_to(const struct node *n, const struct raft_member *other)
{
    return other->id != n->config.raft.id && !membership_is_invitation(&other->store_id) &&
           (other->role == RAFT_VOTER ||
            membership_is_voter(raft_membership(n->raft), n->config.raft.id));
}

/* Returns true if the link to the member has been missing for raft_lag_limit(), and updates its
 * start time. Time in which the member was down does not count. */
static bool track_long_missing_link(struct node *n, const struct peer_progress *reported,
                                    raft_id id)
{
    struct link_report *row = find_or_add_report(n, id);

    if (reported) {
        const mono_ms since = row->link_missing_since ? row->link_missing_since : n->now;

        row->link_missing_since = is_silent(reported, id) ? 0 : since;
    }
    return row->link_missing_since &&
           n->now >= row->link_missing_since + raft_lag_limit(n->config.raft.election_timeout_ms);
}

struct peer_missing_links link_reports_update_own(struct node *n,
                                                  const struct peer_progress *reported)
{
    const struct raft_membership *m = raft_membership(n->raft);
    struct peer_missing_links links = {.is_reported = true, .membership_index = m->index};

    for (uint32_t i = 0; i < m->members_count && links.count < PEER_LINKS_MAX; i++) {
        const raft_id id = m->members[i].id;
        const struct node_peer *peer = known_find_peer(n, id);

        if (needs_link_to(n, &m->members[i]) && !(peer && peer->is_link_up)) {
            links.long_missing_mask |= (uint32_t)track_long_missing_link(n, reported, id)
                                       << links.count;
            links.ids[links.count++] = id;
        }
    }
    link_reports_store(n, n->config.raft.id, &links);
    return links;
}

/* ---- The mesh ---- */

/* Enters one member's missing links into the mesh. A member that was added after the reporter's
 * membership counts as not linked yet, because the report cannot cover it. */
static void add_missing_links_to_mesh(const struct raft_membership *m,
                                      const struct peer_missing_links *links, uint32_t from,
                                      struct mesh *out)
{
    for (uint32_t to = 0; links->is_reported && to < m->members_count; to++) {
        bool lacks = to != from && m->members[to].added_at_index > links->membership_index,
             lasts = false;

        for (uint32_t i = 0; !lacks && to != from && i < links->count; i++) {
            lacks = links->ids[i] == m->members[to].id;
            lasts = lacks && links->long_missing_mask >> i & 1;
        }
        out->missing_links[MESH_NOW][from] |= (uint32_t)lacks << to;
        out->missing_links[MESH_LASTING][from] |= (uint32_t)lasts << to;
    }
}

static void mesh_as_reported(const struct node *n, struct mesh *out)
{
    const struct raft_membership *m = raft_membership(n->raft);

    *out = (struct mesh){.count = m->members_count};
    for (uint32_t i = 0; i < m->members_count; i++) {
        const struct peer_missing_links links = link_reports_of_member(n, m->members[i].id);

        out->ids[i] = m->members[i].id;
        add_missing_links_to_mesh(m, &links, i, out);
    }
}

/* Builds the mesh of missing links from the members' reports. The leader's links are left out,
 * because they already show in which members answer it. */
void link_reports_build_mesh(const struct node *n, struct mesh *out)
{
    const struct raft_membership *m = raft_membership(n->raft);
    const raft_id leader = core_view(n).leader;

    mesh_as_reported(n, out);
    for (uint32_t at = 0; at < m->members_count; at++) {
        for (uint32_t age = 0; out->ids[at] == leader && age < MESH_AGES; age++) {
            for (uint32_t other = 0; other < m->members_count; other++) {
                out->missing_links[age][other] &= other == at ? 0 : ~(1U << at);
            }
        }
    }
}

void link_reports_turn(struct node *n)
{
    const raft_index index =
        core_view(n).state == RAFT_LEADER ? raft_membership(n->raft)->index : 0;
    struct mesh mesh;

    if (index && index != n->link_reports.mesh_membership_index) {
        link_reports_build_mesh(n, &mesh);
        raft_set_missing_links(n->raft, &mesh);
    }
    n->link_reports.mesh_membership_index = index;
}

/* ---- Members that are cut off from the leader ---- */

/* Returns true if the member is silent because a link between it and this leader is missing.
 * Silence alone is not enough, because a frozen process is silent while all its links stay up. */
static bool is_cut_off_from_leader(const struct node *n, const struct mesh *reported, raft_id id)
{
    const struct node_peer *peer = known_find_peer(n, id);

    return contact_silent_ms(n, id, n->now) &&
           (!(peer && peer->is_link_up) ||
            mesh_lacks_link(reported, MESH_LASTING, id, n->config.raft.id));
}

/* Compares the voter's links with this leader's. The last report of a cut-off member is old, so
 * only its long-missing links count. */
struct handover_link_gain link_reports_handover_gain(const struct node *n, raft_id voter)
{
    const struct raft_membership *m = raft_membership(n->raft);
    struct handover_link_gain gain = {.voter = voter};
    struct mesh reported;

    mesh_as_reported(n, &reported);
    for (uint32_t i = 0; i < m->members_count; i++) {
        const raft_id id = m->members[i].id;

        if (id == n->config.raft.id || membership_is_invitation(&m->members[i].store_id)) {
            continue;
        }
        const bool is_lost = is_cut_off_from_leader(n, &reported, id);
        const bool is_linked =
            !mesh_lacks_link(&reported, MESH_NOW, voter, id) &&
            !mesh_lacks_link(&reported, is_lost ? MESH_LASTING : MESH_NOW, id, voter);
        if (!is_lost && !is_linked) {
            return (struct handover_link_gain){.cuts_off_a_member = true};
        }
        if (is_lost && is_linked) {
            gain.regained_count++;
            gain.regained_member = id;
        }
    }
    return gain;
}
