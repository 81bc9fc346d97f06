/* Determines which members answer and can write, and the state of their disks. The source is the
 * leader's report, which all members get, or this node's own links if there is no leader. */
#include "base/minmax.h"
#include "core/node/internal.h"
#include "core/node/roles.h"

/* ---- By the leader's report ---- */

/* Returns how long a member has been silent. Prefers `silent_ms`, the value from the leader's
 * report, so that all members show the same number. */
static uint64_t reported_silent_ms(const struct node *n, uint64_t silent_ms, raft_id id,
                                   mono_ms now)
{
    if (silent_ms || id == n->config.raft.id) { /* a node has no record of its own answers */
        return max_u64(1, silent_ms + (now - n->leader_report.received_at));
    }
    return contact_ms_since_answer(n, id, now);
}

/* Fills in the health of one member from the leader's report. */
static void fill_from_report(const struct node *n, const struct peer_progress *report, mono_ms now,
                             struct node_member_health *out)
{
    for (uint32_t i = 0; i < report->members_count; i++) {
        if (report->members[i].id != out->id) {
            continue;
        }
        bool answers = report->members[i].silent_ms == 0;
        if (out->id ==
            n->leader_report.received_from) { /* the leader may have stopped since its report */
            answers =
                answers && known_find_peer(n, out->id) && known_find_peer(n, out->id)->is_link_up;
        }
        out->silent_ms =
            answers ? 0 : reported_silent_ms(n, report->members[i].silent_ms, out->id, now);
        out->ability = report->members[i].ability;
        if (report->members[i].disk != PEER_DISK_UNKNOWN) {
            out->disk = report->members[i].disk;
        }
    }
}

/* ---- Without a leader ---- */

/* Returns true if this node may treat a silent member as down. That requires having lacked a leader
 * for so long that this node has asked for votes. A learner never asks. */
static bool may_treat_silence_as_down(const struct node *n, const struct raft_view *view,
                                      mono_ms now)
{
    mono_ms timeout = 3 * (mono_ms)n->config.raft.election_timeout_ms;

    return !self_is_learner(n) &&
           (view->leader_contact == 0 || now >= view->leader_contact + timeout);
}

/* Returns how long a member has not answered this node, or 0 if it answers. Used while there is no
 * leader. */
static uint64_t locally_seen_silence_ms(const struct node *n, const struct raft_view *view,
                                        raft_id id, mono_ms now)
{
    const struct node_peer *peer = known_find_peer(n, id);
    mono_ms silence_max = 2 * (mono_ms)n->config.raft.election_timeout_ms;

    if (id == n->config.raft.id) {
        return 0;
    }
    bool answers = peer && peer->is_link_up &&
                   (!may_treat_silence_as_down(n, view, now) ||
                    (peer->last_heard_at && now < peer->last_heard_at + silence_max));
    return answers ? 0 : contact_ms_since_answer(n, id, now);
}

/* ---- The combined view ---- */

/* Returns the lower of two abilities to write. */
static enum raft_write_ability worse_ability(enum raft_write_ability a, enum raft_write_ability b)
{
    return a > b ? a : b;
}

/* Collects which members answer and can write, and counts the voters among them. */
void node_health_get(const struct node *n, mono_ms now, struct node_health *out)
{
    const struct raft_membership *m = raft_membership(n->raft);
    const struct peer_progress *report = report_from_leader(n, now);
    const struct raft_view view = core_view(n);

    bool leads = view.state == RAFT_LEADER;
    *out = (struct node_health){.reported_by = leads    ? n->config.raft.id
                                               : report ? n->leader_report.received_from
                                                        : 0,
                                .age_ms = report ? now - n->leader_report.received_at : 0,
                                .voters = membership_voter_count(m),
                                .quorum_size = membership_quorum(m)};
    for (uint32_t i = 0; i < m->members_count; i++) {
        if (membership_is_invitation(&m->members[i].store_id)) {
            continue; /* it is no fault that it does not answer */
        }
        struct node_member_health *row = &out->members[out->count++];
        row->id = m->members[i].id;
        row->role = m->members[i].role;
        row->disk = contact_member_disk_state(n, row->id);
        if (report) {
            fill_from_report(n, report, now, row);
        } else {
            row->silent_ms = leads ? contact_silent_ms(n, row->id, now)
                                   : locally_seen_silence_ms(n, &view, row->id, now);
            row->ability = leads ? raft_ability_to_store(n->raft, row->id, now) : RAFT_HEALTHY;
        }
        row->is_reachable = row->silent_ms == 0;
        row->ability = row->is_reachable
                           ? worse_ability(row->ability, contact_disk_ability(row->disk))
                           : RAFT_SILENT;
        if (row->role == RAFT_VOTER) {
            raft_count_voter(&out->voter_counts, row->ability);
        }
    }
}

/* ---- Missing links ---- */

/* Returns true if the leader reports that member `id` answers. */
static bool member_answers_leader(const struct node_health *health, raft_id id)
{
    for (uint32_t i = 0; i < health->count; i++) {
        if (health->members[i].id == id) {
            return health->reported_by && health->members[i].is_reachable;
        }
    }
    return false;
}

/* Returns true if a silent member is running and only the leader cannot reach it. In contrast, a
 * member that is down has no link from any member, and a member that hangs keeps its link from the
 * leader. */
static bool is_unreachable_by_leader(const struct node *n, const struct node_health *health,
                                     const struct node_member_health *row)
{
    bool is_reached = false;

    if (row->silent_ms < raft_lag_limit(n->config.raft.election_timeout_ms) ||
        !link_reports_confirm_state(n, health->reported_by, row->id, false)) {
        return false;
    }
    for (uint32_t i = 0; i < health->count; i++) {
        is_reached =
            is_reached || (health->members[i].is_reachable &&
                           link_reports_confirm_state(n, health->members[i].id, row->id, true));
    }
    return is_reached;
}

/* Marks the link from one member to another as missing, both now and persistently. */
static void mark_link_missing(struct mesh *mesh, raft_id from, raft_id to)
{
    for (uint32_t i = 0; i < mesh->count * mesh->count; i++) {
        const uint32_t row = i / mesh->count, bit = i % mesh->count;

        if (mesh->ids[row] == from && mesh->ids[bit] == to) {
            mesh->missing_links[MESH_NOW][row] |= 1U << bit;
            mesh->missing_links[MESH_LASTING][row] |= 1U << bit;
        }
    }
}

/* Adds the missing links to and from the leader to `mesh`. No report can carry them, because
 * reports travel over those links. */
static void add_missing_leader_links(const struct node *n, const struct node_health *health,
                                     struct mesh *mesh)
{
    if (node_is_cut_off(n, n->now)) {
        mark_link_missing(mesh, n->config.raft.id, core_view(n).leader);
    }
    for (uint32_t i = 0; health->reported_by && i < health->count; i++) {
        if (is_unreachable_by_leader(n, health, &health->members[i])) {
            mark_link_missing(mesh, health->reported_by, health->members[i].id);
        }
    }
}

bool node_member_counts(const struct node *n, const struct node_member_health *m)
{
    return m->ability == RAFT_HEALTHY && !node_member_tls(n, m->id).fault;
}

/* Returns how many voters may fail, given the missing links of this age. A voter with a TLS fault
 * is lost as soon as its links break, so it counts as one of those failures. */
static uint32_t count_tolerated_failures(const struct node *n, const struct node_health *health,
                                         const struct mesh *mesh, enum mesh_outage_age age)
{
    struct mesh_voters healthy = {.quorum_size = health->quorum_size};
    uint32_t with_tls_fault = 0;

    for (const struct node_member_health *m = health->members; m < health->members + health->count;
         m++) {
        if (m->role == RAFT_VOTER && m->ability == RAFT_HEALTHY) {
            healthy.ids[healthy.count++] = m->id;
            with_tls_fault += !node_member_counts(n, m);
        }
    }
    const uint32_t tolerated = mesh_failures_tolerated(mesh, age, &healthy, health->reported_by);

    return tolerated - min_u32(tolerated, with_tls_fault);
}

/* Collects the missing links between running members, and computes how many failures the voters
 * still tolerate without those links. */
void node_links_get(const struct node *n, const struct node_health *health, struct node_links *out)
{
    struct mesh *mesh = &out->mesh;
    uint32_t answering = 0;

    link_reports_build_mesh(n, mesh);
    for (uint32_t i = 0; i < mesh->count; i++) {
        answering |= (uint32_t)member_answers_leader(health, mesh->ids[i]) << i;
    }
    for (uint32_t i = 0; i < mesh->count; i++) {
        mesh->missing_links[MESH_NOW][i] &= answering >> i & 1 ? answering : 0;
        mesh->missing_links[MESH_LASTING][i] &= mesh->missing_links[MESH_NOW][i];
    }
    add_missing_leader_links(n, health, mesh);
    out->failures_tolerated = count_tolerated_failures(n, health, mesh, MESH_LASTING);
    out->may_tolerate_fewer =
        count_tolerated_failures(n, health, mesh, MESH_NOW) < out->failures_tolerated;
}

/* ---- Other queries ---- */

enum voter_verdict node_takeover_obstacle(const struct node *n, const struct node_health *health,
                                          const struct table_column *a, raft_id id)
{
    const struct application_table *t = &n->hosts.application_table;
    const struct node_member_health *m = health->members;

    while (m < health->members + health->count && m->id != id) {
        m++;
    }
    const enum raft_write_ability ability =
        m < health->members + health->count ? m->ability : RAFT_SILENT;
    return table_takeover_obstacle(t, a, table_member_index(t, id), ability);
}

/* Returns true if this node lost its link to member `id` so recently that the leader's report may
 * not show the loss yet. */
bool node_link_just_dropped(const struct node *n, raft_id id, mono_ms now)
{
    const struct node_peer *peer = known_find_peer(n, id);

    return peer && !peer->is_link_up && peer->link_lost_at &&
           now < peer->link_lost_at + 2 * (mono_ms)n->config.raft.election_timeout_ms;
}

uint32_t node_voters_reachable(const struct node *n, mono_ms now)
{
    struct node_health health;

    node_health_get(n, now, &health);
    return health.voter_counts.reachable;
}

const char node_unwritable_text[] =
    "too few voters can store a write: raftctl health names the voters that cannot";

bool node_is_unwritable(const struct node *n, mono_ms now)
{
    struct node_health health;

    node_health_get(n, now, &health);
    return health.voter_counts.reachable >= health.quorum_size &&
           health.voter_counts.writable < health.quorum_size;
}

raft_id node_maintenance_member(const struct node *n, struct permit *out)
{
    const struct raft_membership *members = raft_membership(n->raft);
    const struct raft_member *m =
        permit_find(n->state, out) ? membership_find(members, out->member) : NULL;

    if (!m || membership_is_invitation(&m->store_id)) {
        return 0;
    }
    return permit_is_for_member(out, m->id,
                                uuid_is_set(&m->store_id) ? UUID_TEXT(&m->store_id) : NULL)
               ? m->id
               : 0;
}
