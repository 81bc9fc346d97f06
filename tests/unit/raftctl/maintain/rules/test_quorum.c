#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <jansson.h>

#include "raftctl/maintain/rules/obstacle.h"
#include "raftctl/maintain/rules/quorum.h"

/* Node 1 leads, and node 2 cannot reach node 3. */
static struct cluster_view view_of(int voters)
{
    struct cluster_view v = {0};
    json_t *members = json_array();

    for (int id = 1; id <= voters; id++) {
        (void)json_array_append_new(
            members, json_pack("{s:i,s:s,s:o}", "id", id, "role", "voter", "cannot_reach",
                               id == 2 ? json_pack("[i]", 3) : json_array()));
    }
    cluster_view_set_status(&v, json_pack("{s:{s:i},s:o}", "leader", "id", 1, "members", members));
    return v;
}

static void only_the_member_between_two_others_is_needed(void **state)
{
    struct cluster_view v = view_of(3);

    (void)state;
    assert_false(quorum_simulate(&v, (struct quorum_scenario){.stopped_id = 1}).can_write);
    assert_true(quorum_simulate(&v, (struct quorum_scenario){.stopped_id = 2}).can_write &&
                quorum_simulate(&v, (struct quorum_scenario){.stopped_id = 3}).can_write);
    cluster_view_set_status(&v, NULL);
}

static void a_stop_does_not_count_on_the_present_leader(void **state)
{
    struct cluster_view v = view_of(4);

    (void)state;
    assert_false(quorum_simulate(&v, (struct quorum_scenario){.stopped_id = 4}).can_write);
    assert_true(quorum_simulate(&v, (struct quorum_scenario){.stopped_id = 3}).can_write);
    cluster_view_set_status(&v, NULL);
}

static void a_stopped_member_counts_for_the_majority_and_a_removed_one_does_not(void **state)
{
    struct cluster_view v = view_of(2);

    (void)state;
    assert_false(quorum_simulate(&v, (struct quorum_scenario){.stopped_id = 2}).can_write);
    assert_true(quorum_simulate(&v, (struct quorum_scenario){.removed_id = 2}).can_write);
    cluster_view_set_status(&v, NULL);
}

static void a_removal_can_leave_the_missing_link_or_take_it_away(void **state)
{
    struct cluster_view v = view_of(5);
    const struct quorum_forecast kept =
        quorum_simulate(&v, (struct quorum_scenario){.removed_id = 5});

    (void)state;
    assert_true(kept.can_write && kept.failures_tolerated == 0 &&
                kept.tolerated_with_all_links == 1);
    assert_int_equal(
        quorum_simulate(&v, (struct quorum_scenario){.removed_id = 2}).failures_tolerated, 1);
    cluster_view_set_status(&v, NULL);
}

static void the_member_in_maintenance_counts_as_stopped(void **state)
{
    struct cluster_view v = view_of(3);

    (void)state;
    v.member_in_maintenance = 2;
    assert_int_equal(quorum_removal_obstacles(&v, 3), obstacle_bit_if(true, OBSTACLE_NEEDS_ABSENT));
    assert_int_equal(quorum_removal_obstacles(&v, 2), 0);
    cluster_view_set_status(&v, NULL);
}

/* Node 1 answers and leads. All links are up, and `member` has the problem. */
static struct cluster_view view_with(int voters, int member, const char *code)
{
    struct cluster_view v = {0};
    json_t *members = json_array();

    for (int id = 1; id <= voters; id++) {
        (void)json_array_append_new(members, json_pack("{s:i,s:s}", "id", id, "role", "voter"));
    }
    cluster_view_set_status(&v, json_pack("{s:{s:i},s:{s:i},s:o,s:[{s:s,s:i}]}", "node", "id", 1,
                                          "leader", "id", 1, "members", members, "problems", "code",
                                          code, "member", member));
    return v;
}

static void the_problems_of_members_are_risks_for_a_stop(void **state)
{
    static const struct {
        int voters, member;
        const char *code;
        enum obstacle risk;
        bool is_needed;
    } cases[] = {
        {3, 3, "voter_unsteady", OBSTACLE_UNSTEADY, false},
        {5, 3, "voter_unsteady", OBSTACLE_NONE, false}, /* the other three are a quorum */
        {3, 1, "voter_unsteady", OBSTACLE_SELF_UNSTEADY, false},
        {3, 1, "files_lost", OBSTACLE_FILES, false},
        {3, 1, "files_damaged", OBSTACLE_FILES, false},
        {3, 3, "files_lost", OBSTACLE_NONE, true},
        {3, 3, "files_damaged", OBSTACLE_NONE, true},
        {5, 3, "files_damaged", OBSTACLE_NONE, false},
        {3, 3, "files_unchecked", OBSTACLE_NONE, false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct cluster_view v = view_with(cases[i].voters, cases[i].member, cases[i].code);

        assert_int_equal(quorum_risks_of_stop(&v), obstacle_bit_if(true, cases[i].risk));
        assert_int_equal(quorum_without_self(&v, 0) == MAINTENANCE_NEEDED, cases[i].is_needed);
        cluster_view_set_status(&v, NULL);
    }
}

static void a_removal_only_warns_of_an_unsteady_voter_that_stays(void **state)
{
    struct cluster_view v = view_with(3, 3, "voter_unsteady");

    (void)state;
    assert_int_equal(quorum_removal_obstacles(&v, 2), obstacle_bit_if(true, OBSTACLE_UNSTEADY));
    assert_int_equal(
        obstacle_first_blocking(quorum_removal_obstacles(&v, 2), PLANNED_REMOVE, false),
        OBSTACLE_NONE);
    assert_int_equal(quorum_removal_obstacles(&v, 3), 0);
    v.members[2].can_write = false; /* it is away just now */
    assert_true(obstacle_is_in_set(quorum_risks_of_stop(&v), OBSTACLE_UNSTEADY));
    cluster_view_set_status(&v, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_member_between_two_others_is_needed),
        cmocka_unit_test(a_stop_does_not_count_on_the_present_leader),
        cmocka_unit_test(a_stopped_member_counts_for_the_majority_and_a_removed_one_does_not),
        cmocka_unit_test(a_removal_can_leave_the_missing_link_or_take_it_away),
        cmocka_unit_test(the_member_in_maintenance_counts_as_stopped),
        cmocka_unit_test(the_problems_of_members_are_risks_for_a_stop),
        cmocka_unit_test(a_removal_only_warns_of_an_unsteady_voter_that_stays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
