/* A node that is asked to stop: what it waits for, and how a leader hands over. */
#include "fixture.h"

#include <string.h>

static void a_leader_hands_over_before_it_stops(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 3);
    rig_run(&g, 300);
    rig_write(&g, 1, 1, "k", "v", 5000);
    rig_write(&g, 2, 2, "k", "v", 5000);
    rig_retire(&g, 1, 5000);
    mono_ms since = g.now;
    while (!node_is_ready_to_exit(g.nodes[1])) {
        rig_run(&g, 1);
        assert_true(g.now < since + 200);
    }
    assert_code(rig_answer(&g, 1), 0);
    assert_int_not_equal(rig_leader(&g), 1);
    assert_code(rig_wait(&g, 2), 0);
    rig_kill(&g, 1);
    rig_run(&g, 100);
    assert_int_not_equal(rig_leader(&g), 1);
    rig_done(&g);
}

static void a_follower_waits_for_its_open_requests(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 3);
    rig_run(&g, 300);
    g.disk_held[1] = g.disk_held[3] = true;
    rig_write(&g, 2, 1, "k", "v", 5000);
    rig_retire(&g, 2, 3000);
    rig_run(&g, 300);
    assert_false(node_is_ready_to_exit(g.nodes[2]));
    g.disk_held[1] = g.disk_held[3] = false;
    rig_run(&g, 20);
    assert_code(rig_answer(&g, 1), 0);
    assert_true(node_is_ready_to_exit(g.nodes[2]));
    rig_kill(&g, 1);
    rig_run(&g, 3000);
    assert_int_equal(rig_view(&g, 2).state, RAFT_FOLLOWER); /* it no longer stands for election */
    rig_done(&g);
}

static void a_pending_change_delays_the_hand_over(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change demote = {.kind = PEER_CHANGE_DEMOTE, .id = 3};

    rig_grow(&g, 3, 3);
    rig_run(&g, 300);
    g.disk_held[2] = g.disk_held[3] = true;
    rig_change(&g, 2, 1, &demote, 10000);
    rig_run(&g, 10);
    rig_retire(&g, 1, 5000);
    rig_run(&g, 100);
    assert_false(node_is_ready_to_exit(g.nodes[1]));
    g.disk_held[2] = g.disk_held[3] = false;
    rig_run(&g, 200);
    assert_true(node_is_ready_to_exit(g.nodes[1]));
    assert_int_equal(rig_leader(&g), 2);
    assert_int_equal(g.handovers[1].failed,
                     0); /* a temporary refusal is not reported as a failure */
    rig_done(&g);
}

static void a_stopping_leader_reports_once_that_no_voter_takes_over(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 3);
    rig_run(&g, 300);
    g.stopped[2] = g.stopped[3] = true;
    rig_run(&g, 350);
    rig_retire(&g, 1, 2000);
    rig_run(&g, 2100);
    assert_int_equal(g.handovers[1].failed, 1);
    rig_done(&g);
}

static void the_last_voter_stops_at_once(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change learner = rig_add(2);

    rig_grow(&g, 2, 1);
    rig_run(&g, 300);
    learner.learner = true;
    assert_code(rig_do(&g, 1, &learner), 0);
    rig_retire(&g, 1, 5000);
    assert_true(node_is_ready_to_exit(g.nodes[1]));
    rig_done(&g);
    rig_init(&g, 1, 0); /* in no cluster */
    rig_retire(&g, 1, 5000);
    assert_true(node_is_ready_to_exit(g.nodes[1]));
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_leader_hands_over_before_it_stops),
        cmocka_unit_test(a_follower_waits_for_its_open_requests),
        cmocka_unit_test(a_pending_change_delays_the_hand_over),
        cmocka_unit_test(a_stopping_leader_reports_once_that_no_voter_takes_over),
        cmocka_unit_test(the_last_voter_stops_at_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
