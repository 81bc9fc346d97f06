/* Which absences make a voter unsteady. */
#include "asking.h"

#include <stdio.h>

typedef void absence_fn(struct rig *g, raft_id id);

static void grow(struct rig *g, uint32_t voters)
{
    rig_grow(g, voters, voters);
    rig_run(g, 1000);
}

static void freeze(struct rig *g, raft_id id)
{
    g->stopped[id] = true;
    rig_run(g, 5000);
    g->stopped[id] = false;
}

static void cut(struct rig *g, raft_id id)
{
    rig_cut(g, id, true);
    rig_run(g, 5000);
    rig_cut(g, id, false);
}

static void crash(struct rig *g, raft_id id)
{
    rig_kill(g, id);
    rig_run(g, 5000);
    rig_restart(g, id);
}

static void stop(struct rig *g, raft_id id)
{
    rig_retire(g, id, 1000);
    rig_run(g, 100);
    crash(g, id);
}

static void repeat(struct rig *g, absence_fn *absence, raft_id id, int times)
{
    for (int i = 0; i < times; i++) {
        absence(g, id);
        rig_run(g, 3000);
    }
}

/* All running members have to find that only this voter is unsteady; 0: that none is. */
static void assert_unsteady(const struct rig *g, raft_id unsteady)
{
    for (raft_id at = 1; at <= g->count; at++) {
        for (raft_id id = 1; id <= g->count && !g->dead[at]; id++) {
            assert_int_equal(node_voter_is_flapping(g->nodes[at], id), id == unsteady);
        }
    }
}

static void hand_over(struct rig *g, raft_id to)
{
    const struct peer_change change = change_of(PEER_CHANGE_TRANSFER, to);

    assert_code(rig_do(g, to, &change), 0);
    rig_run(g, 2000);
}

static void the_third_drop_of_any_kind_counts(void **state)
{
    static absence_fn *const kinds[] = {freeze, cut, crash};

    (void)state;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        struct rig g;

        grow(&g, 3);
        repeat(&g, kinds[i], 3, 2);
        assert_unsteady(&g, 0);
        repeat(&g, kinds[i], 3, 1);
        assert_unsteady(&g, 3);
        rig_done(&g);
    }
}

static void the_count_outlasts_leaders_and_ends_after_10_minutes(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3);
    repeat(&g, freeze, 3, 2);
    hand_over(&g, 2);
    repeat(&g, stop, 1, 1);
    repeat(&g, freeze, 3, 1);
    hand_over(&g, 1);
    assert_unsteady(&g, 3);
    hand_over(&g, 3);
    rig_run(&g, 550000);
    assert_unsteady(&g, 3);
    rig_run(&g, 20000);
    assert_unsteady(&g, 0);
    rig_done(&g);
}

static void one_long_absence_counts_once_under_all_leaders(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3);
    rig_kill(&g, 3);
    for (raft_id i = 1; i < 6; i++) {
        rig_run(&g, 2000);
        hand_over(&g, 1 + i % 2);
    }
    assert_unsteady(&g, 0);
    rig_done(&g);
}

static void clean_stops_do_not_count(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 5);
    repeat(&g, stop, 3, 3);
    for (int i = 0; i < 3; i++) {
        hand_over(&g, 1);
        repeat(&g, stop, 1, 1);
    }
    assert_unsteady(&g, 0);
    repeat(&g, freeze, 4, 3);
    assert_unsteady(&g, 4);
    rig_done(&g);
}

static void a_leader_that_drops_out_makes_no_other_voter_unsteady(void **state)
{
    static absence_fn *const kinds[] = {freeze, cut};

    (void)state;
    for (size_t k = 0; k < sizeof kinds / sizeof *kinds; k++) {
        struct rig g;

        grow(&g, 3);
        for (int i = 0; i < 3; i++) {
            assert_unsteady(&g, 0);
            hand_over(&g, 1);
            repeat(&g, kinds[k], 1, 1);
        }
        assert_unsteady(&g, 1);
        rig_done(&g);
    }
}

/* As on a host with all three virtual machines. Node 3 wakes up a moment after the others. */
static void freeze_all(struct rig *g, raft_id last)
{
    g->stopped[1] = g->stopped[2] = g->stopped[3] = true;
    rig_run(g, 5000);
    g->stopped[1] = g->stopped[2] = false;
    rig_run(g, 700);
    g->stopped[last] = false;
}

static void a_pause_of_the_leader_is_no_part_of_a_silence(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3);
    repeat(&g, freeze_all, 3, 4);
    assert_unsteady(&g, 0);
    rig_done(&g);
}

static bool spares_link(raft_id from, const char *address)
{
    return from * (raft_id)(address[1] - '0') != 3;
}

static void cut_from_node_1(struct rig *g, raft_id id)
{
    g->reaches = spares_link;
    rig_close_link(g, 1, id);
    rig_close_link(g, id, 1);
    rig_run(g, 1800);
    g->reaches = NULL;
}

static void a_link_that_only_the_leader_lacks_does_not_count(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3);
    repeat(&g, cut_from_node_1, 3, 4);
    assert_true(rig_public(&g, 1).is_leader);
    assert_unsteady(&g, 0);
    rig_done(&g);
}

static void a_learner_is_not_unsteady_and_a_new_member_inherits_nothing(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3);
    repeat(&g, freeze, 3, 3);
    assert_code(demote(&g, 1, 3), 0);
    rig_run(&g, 500);
    assert_unsteady(&g, 0);
    assert_code(remove_server(&g, 1, 3, false), 0);
    rig_empty(&g, 3);
    assert_code(add(&g, 1, 3), 0);
    rig_run(&g, 1000);
    assert_unsteady(&g, 0);
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_third_drop_of_any_kind_counts),
        cmocka_unit_test(the_count_outlasts_leaders_and_ends_after_10_minutes),
        cmocka_unit_test(one_long_absence_counts_once_under_all_leaders),
        cmocka_unit_test(clean_stops_do_not_count),
        cmocka_unit_test(a_leader_that_drops_out_makes_no_other_voter_unsteady),
        cmocka_unit_test(a_pause_of_the_leader_is_no_part_of_a_silence),
        cmocka_unit_test(a_link_that_only_the_leader_lacks_does_not_count),
        cmocka_unit_test(a_learner_is_not_unsteady_and_a_new_member_inherits_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
