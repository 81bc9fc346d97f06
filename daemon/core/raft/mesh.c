#include "core/raft/mesh.h"

#include "base/minmax.h"

#define BIT(number) (1U << (number))

static uint32_t place_of(const struct mesh *m, raft_id id)
{
    uint32_t i = 0;

    while (i < m->count && m->ids[i] != id) {
        i++;
    }
    return i;
}

bool mesh_lacks(const struct mesh *m, enum mesh_age age, raft_id from, raft_id to)
{
    const uint32_t at = place_of(m, from);

    return at < m->count && m->lacks[age][at] & BIT(place_of(m, to));
}

/* Returns the bit set of the voters that have links in both directions with `id`. Both are needed,
 * because each member sends only on the link that it has dialed. */
static uint32_t neighbours(const struct mesh *m, enum mesh_age age, const struct mesh_voters *v,
                           raft_id id)
{
    uint32_t found = 0;

    for (uint32_t i = 0; i < v->count; i++) {
        const bool is_cut = mesh_lacks(m, age, id, v->ids[i]) || mesh_lacks(m, age, v->ids[i], id);

        found |= is_cut ? 0 : BIT(i);
    }
    return found;
}

static uint32_t size_of(uint32_t set)
{
    uint32_t size = 0;

    for (; set; set &= set - 1) {
        size++;
    }
    return size;
}

uint32_t mesh_reach(const struct mesh *m, enum mesh_age age, const struct mesh_voters *v,
                    raft_id id)
{
    return size_of(neighbours(m, age, v, id));
}

/* Returns true if the voters in the bit set `left` are certain to be able to elect a leader. It is
 * not enough that one voter reaches a majority, because a voter with a longer log refuses its vote.
 * So voters that reach no majority are removed repeatedly. If any remain, the one with the longest
 * log wins. */
static bool elects(const uint32_t *neighbours_of, const struct mesh_voters *v, uint32_t left)
{
    for (uint32_t before = 0; left != before;) {
        before = left;
        for (uint32_t i = 0; i < v->count; i++) {
            left &= size_of(neighbours_of[i] & left) < v->need ? ~BIT(i) : ~0U;
        }
    }
    return left != 0;
}

bool mesh_writes(const struct mesh *m, enum mesh_age age, const struct mesh_voters *v,
                 raft_id leader)
{
    uint32_t neighbours_of[RAFT_VOTERS_MAX];
    bool has_leader = false;

    for (uint32_t i = 0; i < v->count; i++) {
        neighbours_of[i] = neighbours(m, age, v, v->ids[i]);
        has_leader |= v->ids[i] == leader;
    }
    return has_leader ? v->count >= v->need : elects(neighbours_of, v, BIT(v->count) - 1);
}

uint32_t mesh_tolerates(const struct mesh *m, enum mesh_age age, const struct mesh_voters *v,
                        raft_id leader)
{
    uint32_t neighbours_of[RAFT_VOTERS_MAX], of_leader = 0;
    uint32_t tolerates = v->count > v->need ? v->count - v->need : 0;

    for (uint32_t i = 0; i < v->count; i++) {
        neighbours_of[i] = neighbours(m, age, v, v->ids[i]);
        of_leader |= v->ids[i] == leader ? BIT(i) : 0;
    }
    for (uint32_t left = 0; left < BIT(v->count); left++) {
        const uint32_t failed = v->count - size_of(left);

        if (failed <= tolerates && !(left & of_leader) && !elects(neighbours_of, v, left)) {
            tolerates = max_u32(failed, 1) - 1;
        }
    }
    return tolerates;
}
