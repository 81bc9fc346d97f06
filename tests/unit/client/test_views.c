/* The answers of each release to `raftctl --json status` and `locks`, asked at the leader n1. n3 has
 * been stopped. n1 has held the lock m for some seconds, and n2 waits for it. 0.1.0 has no locks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "client/cluster_view.h"
#include "client/lock_view.h"

enum { LAST_RELEASE = 8 }; /* the N of 0.N.0 */

static json_t *answer_of(int release, const char *command)
{
    char path[512];

    (void)snprintf(path, sizeof path, ANSWERS "/0.%d.0.json", release);
    json_t *all = json_load_file(path, 0, NULL),
           *answer = json_incref(json_object_get(all, command));

    assert_non_null(answer);
    json_decref(all);
    return answer;
}

static void each_release_shows_its_voters_and_the_dead_one(void **state)
{
    struct cluster_view v = {0};

    (void)state;
    for (int release = 1; release <= LAST_RELEASE; release++) {
        cluster_view_take(&v, answer_of(release, "status"));
        const struct member_view *alive = cluster_view_find(&v, 2),
                                 *dead = cluster_view_find(&v, 3);

        assert_true(v.self == 1 && v.leader == 1 && v.is_voter && v.voters == 3);
        assert_true(alive->can_write && !alive->lacks && dead->match < alive->match);
        assert_int_equal(v.is_settled && alive->answers && dead->is_silent, release >= 2);
        assert_int_equal(dead->can_write, release < 4);
        assert_int_equal(v.can_drain, release >= 4);
        assert_int_equal(v.can_drain_others, release >= 5);
        assert_int_equal(v.compares_hosts && alive->reports_exec, release >= 6);
        assert_int_equal(alive->added_at > 0, release >= 7);
    }
    cluster_view_take(&v, NULL);
}

static void each_release_shows_a_holder_and_its_standby(void **state)
{
    struct locks_view v = {0};

    (void)state;
    for (int release = 2; release <= LAST_RELEASE; release++) {
        locks_view_take(&v, answer_of(release, "locks"));
        const struct listed_lock *m = locks_view_find(&v, "m");

        assert_true(m->fence && m->standbys == 1 && !m->is_stopping);
        assert_int_equal(m->holder, release >= 3);
        assert_int_equal(listed_standbys_on(m, 2), release >= 3);
        assert_true(release >= 3 ? m->age_ms > 5000 && m->age_ms < 60000 : m->age_ms == UINT64_MAX);
        assert_int_equal(locks_view_find(&v, "other")->fence, 0);
    }
    locks_view_take(&v, NULL);
}

static void the_age_of_a_holder_counts_on_one_clock(void **state)
{
    struct locks_view v = {0};

    (void)state;
    locks_view_take(&v, json_pack("{s:i,s:[{s:s,s:i,s:i,s:i}]}", "now_ms", 90000, "locks", "name",
                                  "m", "fence", 2, "since_ms", 1000, "seen_ms", 89000));
    assert_int_equal(locks_view_find(&v, "m")->age_ms, 1000);
    locks_view_take(&v, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_release_shows_its_voters_and_the_dead_one),
        cmocka_unit_test(each_release_shows_a_holder_and_its_standby),
        cmocka_unit_test(the_age_of_a_holder_counts_on_one_clock),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
