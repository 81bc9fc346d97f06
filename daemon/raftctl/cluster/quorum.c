#include "raftctl/cluster/quorum.h"

#include "client/answer.h"
#include "core/raft/mesh.h"

bool quorum_can_write(const json_t *member)
{
    return !answer_text(member, "ability") || answer_is(member, "ability", "sound") ||
           answer_is(member, "ability", "low");
}

static uint32_t lacks_of(const struct mesh *m, const json_t *member)
{
    uint32_t lacks = 0;

    ANSWER_FOREACH (id, json_object_get(member, "cannot_reach")) {
        for (uint32_t i = 0; i < m->count; i++) {
            lacks |= (uint32_t)(m->ids[i] == json_integer_value(id)) << i;
        }
    }
    return lacks;
}

static struct mesh mesh_of(const json_t *members)
{
    struct mesh m = {0};

    for (; m.count < json_array_size(members) && m.count < RAFT_MEMBERS_MAX; m.count++) {
        m.ids[m.count] = (raft_id)answer_number(json_array_get(members, m.count), "id", 0);
    }
    for (uint32_t i = 0; i < m.count; i++) {
        m.lacks[MESH_LASTING][i] = lacks_of(&m, json_array_get(members, i));
    }
    return m;
}

static struct quorum quorum_without(const json_t *status, uint64_t member, bool is_removed,
                                    uint64_t index)
{
    static const struct mesh whole;
    const json_t *members = json_object_get(status, "members");
    const raft_id leader = (raft_id)answer_number(json_object_get(status, "leader"), "id", 0);
    const struct mesh mesh = mesh_of(members);
    struct mesh_voters left = {0};
    uint32_t voters = 0;

    ANSWER_FOREACH (m, members) {
        const bool votes = answer_is(m, "role", "voter"),
                   goes = answer_number(m, "id", 0) == member;

        voters += votes && !(goes && is_removed);
        if (votes && !goes && quorum_can_write(m) && answer_number(m, "match_index", 0) >= index &&
            left.count < RAFT_VOTERS_MAX) {
            left.ids[left.count++] = (raft_id)answer_number(m, "id", 0);
        }
    }
    left.need = voters / 2 + 1;
    return (struct quorum){.writes = mesh_writes(&mesh, MESH_LASTING, &left, leader),
                           .tolerates = mesh_tolerates(&mesh, MESH_LASTING, &left, leader),
                           .with_all_links = mesh_tolerates(&whole, MESH_LASTING, &left, leader)};
}

struct quorum quorum_after_stop(const json_t *status, uint64_t member)
{
    return quorum_without(status, member, false, 0);
}

struct quorum quorum_after_removal(const json_t *status, uint64_t member)
{
    return quorum_without(status, member, true, 0);
}

bool quorum_has_stored(const json_t *status, uint64_t member, uint64_t index)
{
    return quorum_without(status, member, false, index).writes;
}
