/* Decodes what the previous release answers to `raftctl --json status` and `locks` on the leader
 * n1. n3 has been stopped. n1 has held the lock m for some seconds, and n2 waits for it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/releases.h"
#include "client/cluster_view.h"
#include "client/lock_view.h"

static json_t *answer_of(const char *command)
{
    json_t *all = json_load_file(ANSWERS "/" RELEASE_PREVIOUS ".json", 0, NULL),
           *answer = json_incref(json_object_get(all, command));

    assert_non_null(answer);
    json_decref(all);
    return answer;
}

static void the_status_has_the_voters_and_the_dead_one(void **state)
{
    struct cluster_view v = {0};

    (void)state;
    cluster_view_set_status(&v, answer_of("status"));
    const struct member_view *alive = cluster_view_find_member(&v, 2),
                             *dead = cluster_view_find_member(&v, 3);

    assert_true(v.self_id == 1 && v.leader == 1 && v.is_voter && v.voter_count == 3 &&
                v.is_health_settled);
    assert_true(alive->is_answering && alive->can_write && !alive->unreachable_members &&
                alive->added_index > 0);
    assert_true(dead->is_silent && !dead->can_write && dead->match_index < alive->match_index);
    cluster_view_set_status(&v, NULL);
}

static void the_locks_have_a_holder_and_its_standby(void **state)
{
    struct locks_view v = {0};

    (void)state;
    locks_view_set_answer(&v, answer_of("locks"));
    const struct listed_lock *m = locks_view_find(&v, "m");

    assert_true(m->fence && m->holder_member == 1 && m->standby_count == 1 && !m->is_stopping);
    assert_int_equal(listed_count_standbys_on(m, 2), 1);
    assert_in_range(m->held_for_ms, 5000, 60000);
    assert_int_equal(locks_view_find(&v, "other")->fence, 0);
    locks_view_set_answer(&v, NULL);
}

static void the_age_of_a_holder_counts_on_one_clock(void **state)
{
    struct locks_view v = {0};

    (void)state;
    locks_view_set_answer(&v,
                          json_pack("{s:i,s:[{s:s,s:i,s:i,s:i}]}", "now_ms", 90000, "locks", "name",
                                    "m", "fence", 2, "since_ms", 1000, "seen_ms", 89000));
    assert_int_equal(locks_view_find(&v, "m")->held_for_ms, 1000);
    locks_view_set_answer(&v, NULL);
}

static void a_failed_standby_of_the_record_counts_without_a_loss(void **state)
{
    struct cluster_view v = {0};
    json_t *status = answer_of("status");

    (void)state;
    json_object_set_new(status, "applications",
                        json_pack("[{s:s,s:s,s:{s:[i]}}]", "name", "billing", "label", "billing",
                                  "record", "failed_standbys", 2));
    cluster_view_set_status(&v, status);
    const struct applications_view view = applications_view_decode(&v);

    assert_int_equal(view.all[0].failed_members, cluster_view_member_bit(&v, 2));
    assert_int_equal(view.all[0].failure_age_ms[1], UINT64_MAX);
    cluster_view_set_status(&v, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_status_has_the_voters_and_the_dead_one),
        cmocka_unit_test(the_locks_have_a_holder_and_its_standby),
        cmocka_unit_test(the_age_of_a_holder_counts_on_one_clock),
        cmocka_unit_test(a_failed_standby_of_the_record_counts_without_a_loss),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
