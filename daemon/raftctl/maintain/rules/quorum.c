#include "raftctl/maintain/rules/quorum.h"

#include "base/minmax.h"
#include "core/raft/mesh.h"

static_assert((int)CLUSTER_VIEW_MEMBERS_MAX == (int)RAFT_MEMBERS_MAX, "a view has all members");

static struct mesh link_mesh_from_view(const struct cluster_view *v)
{
    struct mesh m = {.count = v->member_count};

    for (uint32_t i = 0; i < v->member_count; i++) {
        m.ids[i] = v->members[i].id;
        m.missing_links[MESH_LASTING][i] = v->members[i].unreachable_members;
    }
    return m;
}

struct quorum_forecast quorum_simulate(const struct cluster_view *v, struct quorum_scenario c)
{
    static const struct mesh whole;
    const struct mesh mesh = link_mesh_from_view(v);
    struct mesh_voters left = {0};
    uint32_t voters = 0, with_space = 0;
    uint64_t last = 0;

    for (const struct member_view *m = v->members; m < v->members + v->member_count; m++) {
        const bool votes = m->is_voter && m->id != c.removed_id;
        const bool is_reserve = !c.stopped_id || !m->has_bad_data_files;

        voters += votes;
        if (votes && is_reserve && m->id != c.stopped_id && m->can_write &&
            m->match_index >= c.min_log_index && left.count < RAFT_VOTERS_MAX) {
            left.ids[left.count++] = m->id;
            with_space += !m->has_low_disk_space;
            last = max_u64(last, m->match_index);
        }
    }
    left.quorum_size = voters / 2 + 1;
    /* The leadership may move until a member stops, also to that member. */
    const uint32_t leader = c.stopped_id ? 0 : v->leader;
    return (struct quorum_forecast){
        .can_write = mesh_can_write(&mesh, MESH_LASTING, &left, leader),
        .failures_tolerated = mesh_failures_tolerated(&mesh, MESH_LASTING, &left, v->leader),
        .tolerated_with_all_links = mesh_failures_tolerated(&whole, MESH_LASTING, &left, v->leader),
        .writable_voters = left.count,
        .voters_short_of_space = left.quorum_size - min_u32(with_space, left.quorum_size),
        .highest_log_index = last};
}

enum quorum_without_member quorum_without_self(const struct cluster_view *v, uint64_t trial)
{
    if (v->is_learner) {
        return MAINTENANCE_SPARE;
    }
    if (!quorum_simulate(v, (struct quorum_scenario){.stopped_id = v->self_id}).can_write) {
        return MAINTENANCE_NEEDED;
    }
    const bool has_stored = quorum_simulate(v, (struct quorum_scenario){.stopped_id = v->self_id,
                                                                        .min_log_index = trial})
                                .can_write;
    return v->is_health_settled && has_stored ? MAINTENANCE_SPARE : MAINTENANCE_UNCONFIRMED;
}

/* Returns true if the voters of case `c` could write, assuming that the unsteady voters are all
 * present or all absent. */
static bool can_write_assuming_unsteady(struct cluster_view v, struct quorum_scenario c,
                                        bool are_present)
{
    for (struct member_view *m = v.members; m < v.members + v.member_count; m++) {
        m->can_write = m->is_unsteady_voter ? are_present : m->can_write;
    }
    return quorum_simulate(&v, c).can_write;
}

/* Returns true if the voters of case `c` could write with the unsteady voters, but not without
 * them. */
static bool depends_on_unsteady(const struct cluster_view *v, struct quorum_scenario c)
{
    return can_write_assuming_unsteady(*v, c, true) && !can_write_assuming_unsteady(*v, c, false);
}

uint32_t quorum_risks_of_stop(const struct cluster_view *v)
{
    const struct member_view *self = cluster_view_find_member(v, v->self_id);

    if (!self) {
        return 0;
    }
    const bool needs_unsteady =
        self->is_voter &&
        depends_on_unsteady(v, (struct quorum_scenario){.stopped_id = v->self_id});
    return obstacle_bit_if(self->has_bad_data_files, OBSTACLE_FILES) |
           obstacle_bit_if(self->is_unsteady_voter, OBSTACLE_SELF_UNSTEADY) |
           obstacle_bit_if(needs_unsteady, OBSTACLE_UNSTEADY);
}

static bool is_voter(const struct cluster_view *v, uint32_t id)
{
    const struct member_view *m = cluster_view_find_member(v, id);

    return m && m->is_voter;
}

uint32_t quorum_removal_obstacles(const struct cluster_view *v, uint32_t removed)
{
    const uint32_t absent = v->member_in_maintenance;
    const struct quorum_forecast now = quorum_simulate(v, (struct quorum_scenario){0});
    const struct quorum_forecast next =
        quorum_simulate(v, (struct quorum_scenario){.removed_id = removed});
    const bool needs_absent =
        absent != removed && is_voter(v, absent) && is_voter(v, removed) &&
        !quorum_simulate(v, (struct quorum_scenario){.stopped_id = absent, .removed_id = removed})
             .can_write;
    const bool needs_unsteady =
        is_voter(v, removed) &&
        depends_on_unsteady(v, (struct quorum_scenario){.removed_id = removed});

    return obstacle_bit_if(!next.can_write ||
                               next.voters_short_of_space > now.voters_short_of_space,
                           OBSTACLE_QUORUM) |
           obstacle_bit_if(needs_absent, OBSTACLE_NEEDS_ABSENT) |
           obstacle_bit_if(needs_unsteady, OBSTACLE_UNSTEADY);
}
