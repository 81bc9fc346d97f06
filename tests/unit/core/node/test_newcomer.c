/* A server that is to be added: how long the leader waits for it, and which timing it needs. */
#include "asking.h"

static void a_slow_lookup_may_use_the_timeout_of_the_request(void **state)
{
    (void)state;
    struct rig g;
    const struct peer_change c = rig_add(3);

    rig_grow(&g, 3, 2);
    rig_cut(&g, 3, true);
    for (uint64_t token = 1; token <= 2; token++) {
        const mono_ms since = g.now;

        rig_change(&g, 2, token, &c, 10000);
        rig_run(&g, 3000);
        node_begin_turn(g.nodes[1], g.now, 0);
        node_unreachable(g.nodes[1], 3, -RD_EUNREACHABLE, "no name server answers",
                         (struct peer_dial_failure){.is_unresolved = true, .is_resolving = true});
        (void)node_end_turn(g.nodes[1]);
        node_out_clear(g.nodes[1]);
        rig_run(&g, 5000);
        assert_null(rig_answer(&g, token));
        if (token == 1) {
            assert_says(rig_wait(&g, token), "the lookup of h3:7400 is slow");
            assert_in_range(g.now, since + 9000, since + 10000);
        }
    }
    rig_cut(&g, 3, false);
    assert_code(rig_wait(&g, 2), 0);
    rig_done(&g);
}

static void a_node_with_a_shorter_election_timeout_is_not_added(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change replacement = rig_add(3);

    rig_grow(&g, 3, 2);
    const raft_index index = committed(&g, 1);
    g.timeout_ms[3] = 499;
    rig_empty(&g, 3);
    const struct node_answer *a = add_learner(&g, 2, 3);
    assert_code(a, -RD_EINVALID);
    assert_says(a, "(499ms)");
    assert_says(a,
                "Write \"election_timeout = 500ms\" in [raft] of its raftd.conf, and restart it");
    replacement.replaces = 2;
    assert_code(rig_do(&g, 1, &replacement), -RD_EINVALID);
    assert_int_equal(committed(&g, 1), index);
    g.timeout_ms[3] = 501;
    rig_empty(&g, 3);
    assert_code(add(&g, 1, 3), 0);
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_slow_lookup_may_use_the_timeout_of_the_request),
        cmocka_unit_test(a_node_with_a_shorter_election_timeout_is_not_added),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
