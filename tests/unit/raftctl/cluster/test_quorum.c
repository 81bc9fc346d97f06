#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "raftctl/cluster/quorum.h"

/* Node 1 leads, and node 2 cannot reach node 3. */
static json_t *status_of(int voters)
{
    json_t *members = json_array();

    for (int id = 1; id <= voters; id++) {
        (void)json_array_append_new(
            members, json_pack("{s:i,s:s,s:o}", "id", id, "role", "voter", "cannot_reach",
                               id == 2 ? json_pack("[i]", 3) : json_array()));
    }
    return json_pack("{s:{s:i},s:o}", "leader", "id", 1, "members", members);
}

static void only_the_member_between_two_others_is_needed(void **state)
{
    json_t *status = status_of(3);

    (void)state;
    assert_false(quorum_after_stop(status, 1).writes);
    assert_true(quorum_after_stop(status, 2).writes && quorum_after_stop(status, 3).writes);
    json_decref(status);
}

static void a_stopped_member_counts_for_the_majority_and_a_removed_one_does_not(void **state)
{
    json_t *status = status_of(2);

    (void)state;
    assert_false(quorum_after_stop(status, 2).writes);
    assert_true(quorum_after_removal(status, 2).writes);
    json_decref(status);
}

static void a_removal_can_leave_the_missing_link_or_take_it_away(void **state)
{
    json_t *status = status_of(5);
    const struct quorum kept = quorum_after_removal(status, 5);

    (void)state;
    assert_true(kept.writes && kept.tolerates == 0 && kept.with_all_links == 1);
    assert_int_equal(quorum_after_removal(status, 2).tolerates, 1);
    json_decref(status);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_member_between_two_others_is_needed),
        cmocka_unit_test(a_stopped_member_counts_for_the_majority_and_a_removed_one_does_not),
        cmocka_unit_test(a_removal_can_leave_the_missing_link_or_take_it_away),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
