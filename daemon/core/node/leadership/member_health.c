/* Determines which members answer and can write, and the state of their disks. The source is the
 * leader's report, which all members get, or this node's own links if there is no leader. */
#include "base/minmax.h"
#include "core/node/internal.h"

/* ---- By the leader's report ---- */

/* Returns how long a member has been silent. Prefers `silent_ms`, the value from the leader's
 * report, so that all members show the same number. */
static uint64_t reported_silent_ms(const struct node *n, uint64_t silent_ms, raft_id id,
                                   mono_ms now)
{
    if (silent_ms || id == n->config.raft.id) { /* a node has no record of its own answers */
        return max_u64(1, silent_ms + (now - n->report.received_at));
    }
    return contact_since_answer(n, id, now);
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
        if (out->id == n->report.received_from) { /* the leader may have stopped since its report */
            answers = answers && known_find(n, out->id) && known_find(n, out->id)->up;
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
static bool silence_counts(const struct node *n, const struct raft_view *view, mono_ms now)
{
    mono_ms timeout = 3 * (mono_ms)n->config.raft.election_timeout_ms;

    return !self_is_learner(n) &&
           (view->leader_contact == 0 || now >= view->leader_contact + timeout);
}

/* Returns how long a member has not answered this node, or 0 if it answers. Used while there is no
 * leader. */
static uint64_t own_silent_ms(const struct node *n, const struct raft_view *view, raft_id id,
                              mono_ms now)
{
    const struct node_peer *peer = known_find(n, id);
    mono_ms silence_max = 2 * (mono_ms)n->config.raft.election_timeout_ms;

    if (id == n->config.raft.id) {
        return 0;
    }
    bool answers =
        peer && peer->up &&
        (!silence_counts(n, view, now) || (peer->heard && now < peer->heard + silence_max));
    return answers ? 0 : contact_since_answer(n, id, now);
}

/* ---- The combined view ---- */

/* Returns the lower of two abilities to write. */
static enum raft_ability worse_ability(enum raft_ability a, enum raft_ability b)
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
    *out = (struct node_health){.by = leads    ? n->config.raft.id
                                      : report ? n->report.received_from
                                               : 0,
                                .age_ms = report ? now - n->report.received_at : 0,
                                .voters = membership_voters(m),
                                .need = membership_quorum(m)};
    for (uint32_t i = 0; i < m->members_count; i++) {
        if (membership_is_invitation(&m->members[i].store)) {
            continue; /* it is no fault that it does not answer */
        }
        struct node_member_health *row = &out->members[out->count++];
        row->id = m->members[i].id;
        row->role = m->members[i].role;
        row->disk = contact_disk(n, row->id);
        if (report) {
            fill_from_report(n, report, now, row);
        } else {
            row->silent_ms =
                leads ? contact_silent_ms(n, row->id, now) : own_silent_ms(n, &view, row->id, now);
            row->ability = leads ? raft_ability_to_store(n->raft, row->id, now) : RAFT_HEALTHY;
        }
        row->answers = row->silent_ms == 0;
        row->ability = row->answers ? worse_ability(row->ability, contact_disk_ability(row->disk))
                                    : RAFT_SILENT;
        if (row->role == RAFT_VOTER) {
            raft_tally_add(&out->tally, row->ability);
        }
    }
}

/* ---- Missing links ---- */

/* Returns true if the leader reports that member `id` answers. */
static bool answers_leader(const struct node_health *health, raft_id id)
{
    for (uint32_t i = 0; i < health->count; i++) {
        if (health->members[i].id == id) {
            return health->by && health->members[i].answers;
        }
    }
    return false;
}

/* Returns true if a silent member is running and only the leader cannot reach it. In contrast, a
 * member that is down has no link from any member, and a member that hangs keeps its link from the
 * leader. */
static bool is_hidden_from_leader(const struct node *n, const struct node_health *health,
                                  const struct node_member_health *row)
{
    bool is_reached = false;

    if (row->silent_ms < raft_lag_limit(n->config.raft.election_timeout_ms) ||
        !link_reports_confirm(n, health->by, row->id, false)) {
        return false;
    }
    for (uint32_t i = 0; i < health->count; i++) {
        is_reached = is_reached || (health->members[i].answers &&
                                    link_reports_confirm(n, health->members[i].id, row->id, true));
    }
    return is_reached;
}

/* Marks the link from one member to another as missing, both now and persistently. */
static void add_missing(struct mesh *mesh, raft_id from, raft_id to)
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
static void add_links_of_leader(const struct node *n, const struct node_health *health,
                                struct mesh *mesh)
{
    if (node_is_cut_off(n, n->now)) {
        add_missing(mesh, n->config.raft.id, core_view(n).leader);
    }
    for (uint32_t i = 0; health->by && i < health->count; i++) {
        if (is_hidden_from_leader(n, health, &health->members[i])) {
            add_missing(mesh, health->by, health->members[i].id);
        }
    }
}

/* Collects the missing links between running members, and computes how many failures the voters
 * still tolerate without those links. */
void node_links_get(const struct node *n, const struct node_health *health, struct node_links *out)
{
    struct mesh_voters healthy = {.need = health->need};
    struct mesh *mesh = &out->mesh;
    uint32_t answering = 0;

    link_reports_mesh(n, mesh);
    for (uint32_t i = 0; i < mesh->count; i++) {
        answering |= (uint32_t)answers_leader(health, mesh->ids[i]) << i;
    }
    for (uint32_t i = 0; i < mesh->count; i++) {
        mesh->missing_links[MESH_NOW][i] &= answering >> i & 1 ? answering : 0;
        mesh->missing_links[MESH_LASTING][i] &= mesh->missing_links[MESH_NOW][i];
    }
    add_links_of_leader(n, health, mesh);
    for (uint32_t i = 0; i < health->count; i++) {
        if (health->members[i].role == RAFT_VOTER && health->members[i].ability == RAFT_HEALTHY) {
            healthy.ids[healthy.count++] = health->members[i].id;
        }
    }
    out->tolerates = mesh_failures_tolerated(mesh, MESH_LASTING, &healthy, health->by);
    out->is_unsettled =
        mesh_failures_tolerated(mesh, MESH_NOW, &healthy, health->by) < out->tolerates;
}

/* ---- Other queries ---- */

enum voter_verdict node_takeover_obstacle(const struct node *n, const struct node_health *health,
                                          const struct table_column *a, raft_id id)
{
    const struct application_table *t = &n->hosts.table;
    const struct node_member_health *m = health->members;

    while (m < health->members + health->count && m->id != id) {
        m++;
    }
    const enum raft_ability ability =
        m < health->members + health->count ? m->ability : RAFT_SILENT;
    return table_obstacle(t, a, table_index_of(t, id), ability);
}

/* Returns true if this node lost its link to member `id` so recently that the leader's report may
 * not show the loss yet. */
bool node_link_just_dropped(const struct node *n, raft_id id, mono_ms now)
{
    const struct node_peer *peer = known_find(n, id);

    return peer && !peer->up && peer->link_lost_at &&
           now < peer->link_lost_at + 2 * (mono_ms)n->config.raft.election_timeout_ms;
}

uint32_t node_voters_reachable(const struct node *n, mono_ms now)
{
    struct node_health health;

    node_health_get(n, now, &health);
    return health.tally.reachable;
}

const char node_unwritable_text[] =
    "too few voters can store a write: raftctl health names the voters that cannot";

bool node_is_unwritable(const struct node *n, mono_ms now)
{
    struct node_health health;

    node_health_get(n, now, &health);
    return health.tally.reachable >= health.need && health.tally.writable < health.need;
}

raft_id node_in_maintenance(const struct node *n, struct permit *out)
{
    const struct raft_membership *members = raft_membership(n->raft);
    const struct raft_member *m =
        permit_find(n->state, out) ? membership_find(members, out->member) : NULL;

    if (!m || membership_is_invitation(&m->store)) {
        return 0;
    }
    return permit_is_for_member(out, m->id, uuid_is_set(&m->store) ? UUID_TEXT(&m->store) : NULL)
               ? m->id
               : 0;
}
