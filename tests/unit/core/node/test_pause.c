/* A process that was paused for long notices it, and counts no other node or disk as slow. */
#include "fixture.h"

static void a_late_turn_is_a_pause(void **state)
{
    (void)state;
    struct rig g;

    rig_init(&g, 1, 1);
    (void)rig_leader(&g);
    struct node *n = g.nodes[1];
    assert_false(node_begin_turn(n, g.now, 0));
    (void)node_end_turn(n);
    mono_ms due = node_deadline(n);
    assert_false(node_begin_turn(n, due + 100, 0)); /* a busy machine */
    (void)node_end_turn(n);
    assert_true(node_begin_turn(n, node_deadline(n) + 5000, 0));
    (void)node_end_turn(n);
    rig_done(&g);
}

/* The client leaves after the turn, so the node does not wake up for its request. */
static void a_cancelled_request_is_no_pause(void **state)
{
    const uint32_t timeout_ms = rig_config(1, 3).raft.election_timeout_ms;
    const struct peer_change change = {.kind = PEER_CHANGE_TRANSFER};
    struct rig g;

    (void)state;
    rig_init(&g, 3, 3);
    struct node *n = g.nodes[rig_leader(&g) % 3 + 1]; /* a follower */
    (void)node_begin_turn(n, g.now, 0);
    node_request_change(n, 7, &change, g.now + 1);
    (void)node_end_turn(n);
    node_out_clear(n);
    assert_int_equal(node_deadline(n), g.now + 1);
    node_cancel(n, 7);
    mono_ms due = node_deadline(n);
    assert_true(due > g.now + 1);
    assert_false(node_begin_turn(n, due + timeout_ms, 0));
    (void)node_end_turn(n);
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_late_turn_is_a_pause),
        cmocka_unit_test(a_cancelled_request_is_no_pause),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
