/* Checks whether missing links between followers prevent a handover or a change of the voters. */
#include "base/err.h"
#include "base/minmax.h"
#include "core/raft/internal.h"

void raft_set_missing_links(struct raft *r, const struct mesh *mesh)
{
    r->mesh = *mesh;
}

static struct mesh_voters writable_voters(const struct raft *r, const struct raft_membership *m)
{
    struct mesh_voters v = {.quorum_size = membership_quorum(m)};

    for (uint32_t i = 0; i < m->members_count; i++) {
        if (m->members[i].role == RAFT_VOTER &&
            raft_can_write(ability_of_member(r, m->members[i].id))) {
            v.ids[v.count++] = m->members[i].id;
        }
    }
    return v;
}

uint32_t reach_count_linked_voters(const struct raft *r, raft_id id)
{
    const struct mesh_voters v = writable_voters(r, membership_in_force(r));

    return mesh_reachable_voters(&r->mesh, MESH_NOW, &v, id);
}

/* Returns true if the voters other than `id` could elect a leader. It is not enough that this
 * leader reaches them, because it may hand over before `id` stops. */
bool reach_can_elect_without(const struct raft *r, enum mesh_outage_age age,
                             const struct raft_membership *m, raft_id id)
{
    const struct mesh_voters able = writable_voters(r, m);
    struct mesh_voters others = {.quorum_size = able.quorum_size};

    for (uint32_t i = 0; i < able.count; i++) {
        if (able.ids[i] != id) {
            others.ids[others.count++] = able.ids[i];
        }
    }
    return mesh_can_write(&r->mesh, age, &others, 0);
}

uint32_t reach_cut_off_weight(const struct raft *r, raft_id id)
{
    const struct raft_membership *m = membership_in_force(r);
    uint32_t weight = 0;

    for (uint32_t i = 0; i < m->members_count; i++) {
        const raft_id other = m->members[i].id;

        if (ability_of_member(r, other) != RAFT_SILENT &&
            (mesh_lacks_link(&r->mesh, MESH_NOW, id, other) ||
             mesh_lacks_link(&r->mesh, MESH_NOW, other, id))) {
            weight += m->members[i].role == RAFT_VOTER ? RAFT_MEMBERS_MAX : 1;
        }
    }
    return weight;
}

/* Refuses with a reason that names a missing link of the member `id`, or returns 0 if it lacks
 * none. Unless `is_lasting`, the code is -RD_ENOT_READY, because the link may be back at the next
 * attempt. */
static int refuse_for_missing_link(const struct raft *r, const struct mesh_voters *v, raft_id id,
                                   bool is_lasting, const char *text, struct raft_reason *why)
{
    const enum mesh_outage_age age = is_lasting ? MESH_LASTING : MESH_NOW;
    const int code = is_lasting ? -RD_EWOULD_LOSE_QUORUM : -RD_ENOT_READY;

    for (uint32_t i = 0; i < v->count; i++) {
        if (mesh_lacks_link(&r->mesh, age, id, v->ids[i])) {
            return raft_refuse(why, code, text, id, v->ids[i], id);
        }
        if (mesh_lacks_link(&r->mesh, age, v->ids[i], id)) {
            return raft_refuse(why, code, text, v->ids[i], id, id);
        }
    }
    return 0;
}

/* Returns true if the voter `id` reaches enough voters to be elected. A handover target has all
 * entries when it stands, so it needs only a majority. */
static bool reaches_enough_voters(const struct raft *r, enum mesh_outage_age age,
                                  const struct mesh_voters *v, raft_id id)
{
    return mesh_reachable_voters(&r->mesh, age, v, id) >= min_u32(v->quorum_size, v->count);
}

int reach_check_successor(const struct raft *r, raft_id id, struct raft_reason *why)
{
    const struct mesh_voters v = writable_voters(r, membership_in_force(r));

    return reaches_enough_voters(r, MESH_NOW, &v, id)
               ? 0
               : refuse_for_missing_link(
                     r, &v, id, !reaches_enough_voters(r, MESH_LASTING, &v, id),
                     "@ cannot reach @, so the new leader would have no majority: "
                     "repair that link first",
                     why);
}

/* Returns the first voter that reaches enough voters to be elected, or 0 if there is none. */
static raft_id find_successor(const struct raft *r, enum mesh_outage_age age,
                              const struct mesh_voters *v)
{
    for (uint32_t i = 0; i < v->count; i++) {
        if (reaches_enough_voters(r, age, v, v->ids[i])) {
            return v->ids[i];
        }
    }
    return 0;
}

static bool tolerates_fewer_failures(const struct raft *r, enum mesh_outage_age age,
                                     const struct mesh_voters *next)
{
    static const struct mesh whole;
    const struct mesh_voters now = writable_voters(r, membership_in_force(r));

    return mesh_failures_tolerated(&r->mesh, age, next, r->config.id) <
           min_u32(mesh_failures_tolerated(&r->mesh, age, &now, r->config.id),
                   mesh_failures_tolerated(&whole, age, next, r->config.id));
}

/* Checks that promoting the learner, which raises the number of votes needed, is safe with the
 * missing links. It refuses only if the cluster would tolerate fewer failures than now, so that a
 * cluster with a missing link can still grow. */
int raft_check_links_of_learner(const struct raft *r, raft_id id, struct raft_reason *why)
{
    struct mesh_voters v = writable_voters(r, membership_in_force(r));

    if (v.count == RAFT_VOTERS_MAX) {
        return 0;
    }
    v.ids[v.count++] = id;
    v.quorum_size = (membership_voter_count(membership_in_force(r)) + 1) / 2 + 1;
    return tolerates_fewer_failures(r, MESH_NOW, &v)
               ? refuse_for_missing_link(
                     r, &v, id, tolerates_fewer_failures(r, MESH_LASTING, &v),
                     "@ cannot reach @, so the cluster would tolerate fewer failures "
                     "with "
                     "a new voter. Node # is a learner until that link is repaired",
                     why)
               : 0;
}

int reach_check_change(const struct raft *r, const struct raft_change *c,
                       const struct raft_membership *next, struct raft_reason *why)
{
    const struct mesh_voters v = writable_voters(r, next);

    if (c->kind == RAFT_CHANGE_PROMOTE) {
        return raft_check_links_of_learner(r, c->id, why);
    }
    if (!membership_is_voter(next, r->config.id) && v.count && !find_successor(r, MESH_NOW, &v)) {
        return refuse_for_missing_link(
            r, &v, v.ids[0], !find_successor(r, MESH_LASTING, &v),
            "@ cannot reach @, so no voter would have a majority without this "
            "leader: repair that link first",
            why);
    }
    return 0;
}
