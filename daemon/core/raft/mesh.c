#include "core/raft/mesh.h"

#include "base/minmax.h"

#define BIT(number) (1U << (number))

static uint32_t mesh_member_index(const struct mesh *m, raft_id id)
{
    uint32_t i = 0;

    while (i < m->count && m->ids[i] != id) {
        i++;
    }
    return i;
}

bool mesh_lacks_link(const struct mesh *m, enum mesh_outage_age age, raft_id from, raft_id to)
{
    const uint32_t at = mesh_member_index(m, from);

    return at < m->count && m->missing_links[age][at] & BIT(mesh_member_index(m, to));
}

/* Returns the bit set of the voters that have links in both directions with `id`. Both are needed,
 * because each member sends only on the link that it has dialed. */
static uint32_t linked_voters_mask(const struct mesh *m, enum mesh_outage_age age,
                                   const struct mesh_voters *v, raft_id id)
{
    uint32_t found = 0;

    for (uint32_t i = 0; i < v->count; i++) {
        const bool is_cut =
            mesh_lacks_link(m, age, id, v->ids[i]) || mesh_lacks_link(m, age, v->ids[i], id);

        found |= is_cut ? 0 : BIT(i);
    }
    return found;
}

static uint32_t count_bits(uint32_t set)
{
    uint32_t size = 0;

    for (; set; set &= set - 1) {
        size++;
    }
    return size;
}

uint32_t mesh_reachable_voters(const struct mesh *m, enum mesh_outage_age age,
                               const struct mesh_voters *v, raft_id id)
{
    return count_bits(linked_voters_mask(m, age, v, id));
}

/* Returns true if the voters in the bit set `left` are certain to be able to elect a leader. It is
 * not enough that one voter reaches a majority, because a voter with a longer log refuses its vote.
 * So voters that reach no majority are removed repeatedly. If any remain, the one with the longest
 * log wins. */
static bool can_elect(const uint32_t *neighbours_of, const struct mesh_voters *v, uint32_t left)
{
    for (uint32_t before = 0; left != before;) {
        before = left;
        for (uint32_t i = 0; i < v->count; i++) {
            left &= count_bits(neighbours_of[i] & left) < v->quorum_size ? ~BIT(i) : ~0U;
        }
    }
    return left != 0;
}

bool mesh_can_write(const struct mesh *m, enum mesh_outage_age age, const struct mesh_voters *v,
                    raft_id leader)
{
    uint32_t neighbours_of[RAFT_VOTERS_MAX];
    bool has_leader = false;

    for (uint32_t i = 0; i < v->count; i++) {
        neighbours_of[i] = linked_voters_mask(m, age, v, v->ids[i]);
        has_leader |= v->ids[i] == leader;
    }
    return has_leader ? v->count >= v->quorum_size : can_elect(neighbours_of, v, BIT(v->count) - 1);
}

uint32_t mesh_failures_tolerated(const struct mesh *m, enum mesh_outage_age age,
                                 const struct mesh_voters *v, raft_id leader)
{
    uint32_t neighbours_of[RAFT_VOTERS_MAX], of_leader = 0;
    uint32_t tolerates = v->count > v->quorum_size ? v->count - v->quorum_size : 0;

    for (uint32_t i = 0; i < v->count; i++) {
        neighbours_of[i] = linked_voters_mask(m, age, v, v->ids[i]);
        of_leader |= v->ids[i] == leader ? BIT(i) : 0;
    }
    for (uint32_t left = 0; left < BIT(v->count); left++) {
        const uint32_t failed = v->count - count_bits(left);

        if (failed <= tolerates && !(left & of_leader) && !can_elect(neighbours_of, v, left)) {
            tolerates = max_u32(failed, 1) - 1;
        }
    }
    return tolerates;
}
