#include "raftctl/maintain/rules/quorum.h"

#include "base/minmax.h"
#include "core/raft/mesh.h"

static_assert((int)CLUSTER_VIEW_MEMBERS_MAX == (int)RAFT_MEMBERS_MAX, "a view has all members");

static struct mesh mesh_of(const struct cluster_view *v)
{
    struct mesh m = {.count = v->count};

    for (uint32_t i = 0; i < v->count; i++) {
        m.ids[i] = v->members[i].id;
        m.missing_links[MESH_LASTING][i] = v->members[i].cannot_reach;
    }
    return m;
}

struct quorum quorum_in(const struct cluster_view *v, struct quorum_case c)
{
    static const struct mesh whole;
    const struct mesh mesh = mesh_of(v);
    struct mesh_voters left = {0};
    uint32_t voters = 0, with_space = 0;
    uint64_t last = 0;

    for (const struct member_view *m = v->members; m < v->members + v->count; m++) {
        const bool votes = m->is_voter && m->id != c.removed;
        const bool is_reserve = !c.stopped || !m->has_bad_files;

        voters += votes;
        if (votes && is_reserve && m->id != c.stopped && m->can_write &&
            m->match_index >= c.index && left.count < RAFT_VOTERS_MAX) {
            left.ids[left.count++] = m->id;
            with_space += !m->has_low_disk;
            last = max_u64(last, m->match_index);
        }
    }
    left.need = voters / 2 + 1;
    /* The leadership may move until a member stops, also to that member. */
    const uint32_t leader = c.stopped ? 0 : v->leader;
    return (struct quorum){
        .writes = mesh_can_write(&mesh, MESH_LASTING, &left, leader),
        .tolerates = mesh_failures_tolerated(&mesh, MESH_LASTING, &left, v->leader),
        .with_all_links = mesh_failures_tolerated(&whole, MESH_LASTING, &left, v->leader),
        .able = left.count,
        .lacks_space = left.need - min_u32(with_space, left.need),
        .last = last};
}

enum maintenance_quorum quorum_without_self(const struct cluster_view *v, uint64_t trial)
{
    if (v->is_learner) {
        return MAINTENANCE_SPARE;
    }
    if (!quorum_in(v, (struct quorum_case){.stopped = v->self}).writes) {
        return MAINTENANCE_NEEDED;
    }
    const bool has_stored =
        quorum_in(v, (struct quorum_case){.stopped = v->self, .index = trial}).writes;
    return v->is_settled && has_stored ? MAINTENANCE_SPARE : MAINTENANCE_UNCONFIRMED;
}

/* Returns true if the voters of case `c` could write, assuming that the unsteady voters are all
 * present or all absent. */
static bool writes_with_unsteady(struct cluster_view v, struct quorum_case c, bool are_present)
{
    for (struct member_view *m = v.members; m < v.members + v.count; m++) {
        m->can_write = m->is_unsteady ? are_present : m->can_write;
    }
    return quorum_in(&v, c).writes;
}

/* Returns true if the voters of case `c` could write with the unsteady voters, but not without
 * them. */
static bool depends_on_unsteady(const struct cluster_view *v, struct quorum_case c)
{
    return writes_with_unsteady(*v, c, true) && !writes_with_unsteady(*v, c, false);
}

uint32_t quorum_risks_of_stop(const struct cluster_view *v)
{
    const struct member_view *self = cluster_view_find(v, v->self);

    if (!self) {
        return 0;
    }
    const bool needs_unsteady =
        self->is_voter && depends_on_unsteady(v, (struct quorum_case){.stopped = v->self});
    return obstacle_if(self->has_bad_files, OBSTACLE_FILES) |
           obstacle_if(self->is_unsteady, OBSTACLE_SELF_UNSTEADY) |
           obstacle_if(needs_unsteady, OBSTACLE_UNSTEADY);
}

static bool is_voter(const struct cluster_view *v, uint32_t id)
{
    const struct member_view *m = cluster_view_find(v, id);

    return m && m->is_voter;
}

uint32_t quorum_obstacles(const struct cluster_view *v, uint32_t removed)
{
    const uint32_t absent = v->in_maintenance;
    const struct quorum now = quorum_in(v, (struct quorum_case){0});
    const struct quorum next = quorum_in(v, (struct quorum_case){.removed = removed});
    const bool needs_absent =
        absent != removed && is_voter(v, absent) && is_voter(v, removed) &&
        !quorum_in(v, (struct quorum_case){.stopped = absent, .removed = removed}).writes;
    const bool needs_unsteady =
        is_voter(v, removed) && depends_on_unsteady(v, (struct quorum_case){.removed = removed});

    return obstacle_if(!next.writes || next.lacks_space > now.lacks_space, OBSTACLE_QUORUM) |
           obstacle_if(needs_absent, OBSTACLE_NEEDS_ABSENT) |
           obstacle_if(needs_unsteady, OBSTACLE_UNSTEADY);
}
