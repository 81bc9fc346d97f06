/* What the members say if a link to or from the leader is missing. Node 1 leads. */
#include <stdlib.h>

#include "asking.h"
#include "leasing.h"

enum { LASTING_MS = 2000, SLACK_MS = 1200 };

static bool is_blocked[RIG_NODES_MAX + 1][RIG_NODES_MAX + 1];

static bool reaches(raft_id from, const char *address)
{
    return !is_blocked[from][strtoul(address + 1, NULL, 10)];
}

static struct rig *linked(void **state, uint32_t count, uint32_t voters)
{
    struct rig *g = cluster(state, count, voters);

    memset(is_blocked, 0, sizeof is_blocked);
    g->reaches = reaches;
    rig_run(g, SLACK_MS);
    return g;
}

static void block(struct rig *g, raft_id from, raft_id to)
{
    is_blocked[from][to] = true;
    rig_close_link(g, from, to);
}

static struct node_health health_at(const struct rig *g, raft_id id)
{
    struct node_health health;

    node_health_get(g->nodes[id], g->now, &health);
    return health;
}

static bool names_pair(const struct rig *g, raft_id at, raft_id from, raft_id to)
{
    const struct node_health health = health_at(g, at);
    struct node_links links;

    node_links_get(g->nodes[at], &health, &links);
    return mesh_lacks_link(&links.mesh, MESH_LASTING, from, to);
}

static void a_follower_says_that_it_cannot_reach_its_leader(void **state)
{
    struct rig *g = linked(state, 3, 3);

    for (uint32_t round = 0; round < 2; round++) {
        block(g, 2, 1);
        rig_run(g, LASTING_MS - 100);
        assert_string_equal(rig_public(g, 2).reason, "");
        rig_run(g, SLACK_MS);
        assert_non_null(strstr(rig_public(g, 2).reason, "n2 cannot reach n1"));
        assert_true(names_pair(g, 2, 2, 1));
        rig_write(g, 2, 900 + round, "k", "v", 100);
        assert_says(rig_wait(g, 900 + round), "cannot connect");
        is_blocked[2][1] = false;
        rig_run(g, 100);
        assert_string_equal(rig_public(g, 2).reason, "");
    }
}

static void a_message_without_a_link_back_is_no_answer(void **state)
{
    struct rig *g = linked(state, 3, 3);

    block(g, 2, 1);
    rig_run(g, 5000);
    assert_in_range(health_at(g, 2).members[0].silent_ms, 5000, 5000 + SLACK_MS);
}

/* Each voter lacks one link, so no voter would be a better leader. */
static void all_name_the_link_that_the_leader_lacks(void **state)
{
    struct rig *g = linked(state, 4, 4);

    block(g, 2, 4);
    block(g, 1, 3);
    rig_run(g, LASTING_MS / 2);
    assert_false(names_pair(g, 1, 1, 3));
    rig_run(g, LASTING_MS + SLACK_MS);
    assert_true(names_pair(g, 1, 1, 3) && names_pair(g, 2, 1, 3));
    assert_true(health_at(g, 1).members[2].silent_ms > LASTING_MS + SLACK_MS);
}

static void a_member_that_hangs_or_is_down_lacks_no_link(void **state)
{
    struct rig *g = linked(state, 3, 3);

    g->stopped[3] = true;
    rig_run(g, LASTING_MS + SLACK_MS);
    assert_false(names_pair(g, 1, 1, 3) || names_pair(g, 2, 1, 3));
    g->stopped[3] = false;
    rig_kill(g, 3);
    rig_run(g, LASTING_MS + SLACK_MS);
    assert_false(names_pair(g, 1, 1, 3) || names_pair(g, 2, 1, 3));
}

static void a_learner_that_is_cut_off_advises_no_recovery(void **state)
{
    struct rig *g = linked(state, 4, 3);
    struct peer_change add = rig_add(4);

    add.learner = true;
    assert_code(rig_do(g, 1, &add), 0);
    rig_run(g, SLACK_MS);
    for (raft_id id = 1; id <= 2; id++) {
        block(g, id, 4);
        block(g, 4, id);
    }
    block(g, 3, 4); /* or node 3 would become the leader */
    rig_run(g, 5000);
    assert_int_equal(health_at(g, 4).voter_counts.reachable, 1);
    assert_null(strstr(rig_public(g, 4).reason, "recovery"));
    assert_non_null(strstr(rig_public(g, 4).reason, "raftctl health on a voter"));
    rig_write(g, 4, 900, "k", "v", 100);
    assert_says(rig_wait(g, 900), "raftctl health on a voter");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        rig_test(a_follower_says_that_it_cannot_reach_its_leader),
        rig_test(a_message_without_a_link_back_is_no_answer),
        rig_test(all_name_the_link_that_the_leader_lacks),
        rig_test(a_member_that_hangs_or_is_down_lacks_no_link),
        rig_test(a_learner_that_is_cut_off_advises_no_recovery),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
