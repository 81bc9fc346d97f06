/* Hand-overs whose target has a disk that hangs. */
#include "fixture.h"

#include <stdio.h>
#include <string.h>

static const struct peer_change step_down = {.kind = PEER_CHANGE_TRANSFER};
static const struct peer_change transfer_to_2 = {.kind = PEER_CHANGE_TRANSFER, .id = 2};

static void form(struct rig *g, uint32_t voters)
{
    rig_grow(g, voters, voters);
    rig_run(g, 300);
}

/* No member knows of the disk, and its node has all entries. */
static void a_step_down_passes_over_a_disk_that_has_just_hung(void **state)
{
    (void)state;
    for (raft_id via = 1; via <= 3; via++) {
        struct rig g;

        form(&g, 3);
        raft_term term = rig_view(&g, 1).term;
        g.disk_held[2] = true;
        const struct node_answer *a = rig_do(&g, via, &step_down);
        assert_code(a, 0);
        assert_int_equal(a->change_reply->to, 3);
        assert_int_equal(a->change_reply->term, term + 1);
        assert_int_equal(g.handovers[1].failed, 0);
        rig_done(&g);
    }
}

static void a_transfer_to_a_disk_that_has_just_hung_goes_nowhere_else(void **state)
{
    (void)state;
    struct rig g;

    form(&g, 3);
    g.disk_held[2] = true;
    assert_code(rig_do(&g, 1, &transfer_to_2), -RD_ETRANSFER_FAILED);
    rig_run(&g, 300);
    assert_int_equal(rig_view(&g, 1).state, RAFT_LEADER);
    rig_done(&g);
}

static void a_leader_that_stops_passes_over_a_disk_that_has_just_hung(void **state)
{
    (void)state;
    struct rig g;

    form(&g, 3);
    g.disk_held[2] = true;
    rig_retire(&g, 1, 10000);
    rig_run(&g, 1000);
    assert_int_equal(rig_view(&g, 3).state, RAFT_LEADER);
    assert_int_equal(g.handovers[1].failed, 0);
    rig_done(&g);
}

static void the_removal_of_a_leader_passes_over_a_disk_that_has_just_hung(void **state)
{
    (void)state;
    struct rig g;

    form(&g, 5);
    g.disk_held[2] = true;
    assert_code(rig_do(&g, 3, &(struct peer_change){.kind = PEER_CHANGE_REMOVE, .id = 1}), 0);
    rig_done(&g);
}

/* The last answer of the target comes before the deadline, in its turn, or after it. */
static void a_target_with_all_entries_is_never_too_late(void **state)
{
    (void)state;
    for (mono_ms held = 490; held < 510; held++) {
        struct rig g;

        form(&g, 3);
        g.disk_held[2] = true;
        rig_write(&g, 1, 1, "k", "v", 1000);
        rig_run(&g, 10);
        rig_change(&g, 1, 2, &transfer_to_2, 3000);
        rig_run(&g, held);
        g.disk_held[2] = false;
        const struct node_answer *a = rig_wait(&g, 2);
        if (a->code) {
            char text[64];
            unsigned last = (unsigned)rig_view(&g, 1).last_index;

            (void)snprintf(text, sizeof text, "has %u of %u entries", last - 1, last);
            assert_says(a, text);
        }
        rig_done(&g);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_step_down_passes_over_a_disk_that_has_just_hung),
        cmocka_unit_test(a_transfer_to_a_disk_that_has_just_hung_goes_nowhere_else),
        cmocka_unit_test(a_leader_that_stops_passes_over_a_disk_that_has_just_hung),
        cmocka_unit_test(the_removal_of_a_leader_passes_over_a_disk_that_has_just_hung),
        cmocka_unit_test(a_target_with_all_entries_is_never_too_late),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
