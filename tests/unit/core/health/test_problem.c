/* The list of problems, and their onsets. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "core/health/problem.h"

static void add(struct problem_list *list, enum problem_code code, const char *subject,
                bool is_minor)
{
    const struct problem_draft draft = {
        .code = code, .subject = problem_subject_of_name(subject), .is_minor = is_minor};

    problem_add(list, &draft, "%s is wrong", subject);
}

/* One look that finds only this problem. */
static const struct problem *look(struct start_times *onsets, uint64_t now, enum problem_code code)
{
    static struct problem_list list;

    list = (struct problem_list){.start_times = onsets};
    start_times_begin_scan(onsets, now);
    add(&list, code, "a", false);
    start_times_end_scan(onsets, true);
    return list.count ? list.items : NULL;
}

static void tell(const struct start_times *from, uint64_t sent, struct start_times *to,
                 uint64_t now, bool is_of_leader)
{
    struct blob *told = start_times_export_blob(from, sent);

    start_times_merge(to, told, now, is_of_leader);
    blob_unref(told);
}

static void a_problem_has_its_severity_after_its_delay(void **state)
{
    struct start_times o = {0};

    (void)state;
    assert_null(look(&o, 1000, PROBLEM_LOCK_DOWN));
    assert_null(look(&o, 10999, PROBLEM_LOCK_DOWN));
    assert_int_equal(look(&o, 11000, PROBLEM_LOCK_DOWN)->severity, SEVERITY_CRITICAL);
    /* One that degrades is listed at once. */
    assert_int_equal(look(&o, 12000, PROBLEM_APPLICATION_DOWN)->severity, SEVERITY_WARNING);
    assert_int_equal(look(&o, 22000, PROBLEM_APPLICATION_DOWN)->severity, SEVERITY_CRITICAL);
    assert_null(look(&o, 23000, PROBLEM_LOCK_DOWN)); /* it had ended */
    start_times_done(&o);
}

static void a_look_without_a_leader_ends_only_local_conditions(void **state)
{
    struct start_times o = {0};
    uint64_t age_ms;

    (void)state;
    start_times_begin_scan(&o, 1000);
    (void)start_times_record(&o, 1, 5000, false); /* from before this clock began */
    (void)start_times_record(&o, 2, 0, true);
    start_times_end_scan(&o, true);
    start_times_begin_scan(&o, 2000);
    start_times_end_scan(&o, false);
    assert_true(start_times_find(&o, 1, &age_ms));
    assert_int_equal(age_ms, 6000);
    assert_false(start_times_find(&o, 2, &age_ms));
    start_times_done(&o);
}

static void the_time_of_the_leader_counts(void **state)
{
    struct start_times leader = {0}, cut_off = {0}, restarted = {0};

    (void)state;
    (void)look(&cut_off, 1000, PROBLEM_JOB_FAILED);
    (void)look(&leader, 500, PROBLEM_LOCK_PAUSED);
    (void)look(&leader, 60000, PROBLEM_JOB_FAILED);
    tell(&cut_off, 70000, &leader, 70000, false);
    assert_int_equal(look(&leader, 70000, PROBLEM_JOB_FAILED)->age_ms, 10000);
    tell(&leader, 70000, &cut_off, 70000, true);
    assert_int_equal(look(&cut_off, 70000, PROBLEM_JOB_FAILED)->age_ms, 10000);

    /* A leader learns what began before its own start. */
    (void)look(&restarted, 100, PROBLEM_JOB_FAILED);
    tell(&cut_off, 80000, &restarted, 200, false);
    assert_int_equal(look(&restarted, 200, PROBLEM_JOB_FAILED)->age_ms, 20000);
    start_times_done(&leader);
    start_times_done(&cut_off);
    start_times_done(&restarted);
}

static void names_without_rights_push_nothing_out(void **state)
{
    static struct problem_list list;
    const struct problem_draft minor = {
        .code = PROBLEM_APPLICATION_DOWN, .age_ms = 60000, .is_minor = true};

    (void)state;
    add(&list, PROBLEM_JOB_FAILED, "first", false);
    for (int i = 0; i < 2 * PROBLEMS_MAX; i++) {
        problem_add(&list, &minor, "down");
    }
    add(&list, PROBLEM_LOCK_PAUSED, "last", false);
    assert_int_equal(list.count, PROBLEMS_MAX);
    assert_int_equal(list.omitted_count, PROBLEMS_MAX + 2);
    assert_int_equal(list.items[0].severity, SEVERITY_CRITICAL);
    assert_string_equal(list.items[PROBLEMS_MAX - 2].subject, "first");
    assert_string_equal(list.items[PROBLEMS_MAX - 1].subject, "last");
}

static void subjects_are_escaped_or_hidden(void **state)
{
    static struct problem_list list;
    char name[600];

    (void)state;
    add(&list, PROBLEM_LOCK_PAUSED, "a%\n\xff\xc3\xa4", false);
    assert_string_equal(list.items[0].subject, "a%25%0A%FF\xc3\xa4");
    assert_non_null(strstr(list.items[0].advice, "raftctl resume $'a%\\012\\377\xc3\xa4'."));
    list.hides_lock_names = true;
    add(&list, PROBLEM_LOCK_PAUSED, "secret", false);
    assert_string_equal(list.items[1].subject, "");
    assert_string_equal(list.items[1].text, "a lock is paused, so no other host takes over");
    assert_null(strstr(list.items[1].advice, "secret"));
    memset(name, 1, sizeof name);
    assert_in_range(strlen(problem_escape_name(cursor_over(name, sizeof name)).text), 250, 255);
}

static void the_advice_can_be_pasted(void **state)
{
    static struct problem_list list;
    char name[PROBLEM_ADVICE_SIZE] = "";

    (void)state;
    add(&list, PROBLEM_LOCK_FLAPS, "-a b", false);
    add(&list, PROBLEM_LOCK_PAUSED, "-a b", false);
    assert_non_null(strstr(list.items[0].advice, "raftctl history --lock '-a b' shows"));
    assert_non_null(strstr(list.items[1].advice, "raftctl resume -- '-a b'."));
    memset(name, 'a', sizeof name - 1);
    add(&list, PROBLEM_LOCK_PAUSED, name, false);
    assert_non_null(strstr(list.items[2].advice, "raftctl resume NAME."));
}

/* Otherwise a member that was down gets the outages of a lost quorum before it learns of that
 * loss. */
static void a_new_leader_passes_on_the_times_of_a_follower_before_its_next_look(void **state)
{
    struct start_times survivor = {}, leader = {}, follower = {};

    (void)state;
    (void)look(&survivor, 1000, PROBLEM_LOCK_DOWN);
    tell(&survivor, 21000, &leader, 21000, false);
    tell(&leader, 21000, &follower, 21000, true);
    assert_int_equal(look(&follower, 21000, PROBLEM_LOCK_DOWN)->age_ms, 20000);
    start_times_done(&survivor);
    start_times_done(&leader);
    start_times_done(&follower);
}

static void a_maintenance_hides_only_what_it_causes(void **state)
{
    static struct problem_list list;
    const struct {
        struct problem_draft draft;
        bool is_listed;
    } cases[] = {
        {{.code = PROBLEM_MEMBER_DRAINED, .member = 2, .age_ms = 20000}, false},
        {{.code = PROBLEM_MEMBER_SILENT, .member = 2, .age_ms = 20000}, false},
        {{.code = PROBLEM_LOCK_NO_STANDBY, .age_ms = 20000}, false},
        {{.code = PROBLEM_MEMBER_DRAINED, .member = 2, .age_ms = 40000}, true},
        {{.code = PROBLEM_LOCK_NO_STANDBY, .age_ms = 40000}, true},
        {{.code = PROBLEM_MEMBER_SILENT, .member = 3, .age_ms = 20000}, true},
        {{.code = PROBLEM_LINK_MISSING, .member = 3, .link_peer = 2}, false},
        {{.code = PROBLEM_LINK_MISSING, .member = 3, .link_peer = 1}, true},
        {{.code = PROBLEM_DISK_LOW, .member = 2, .age_ms = 20000}, true},
        {{.code = PROBLEM_LOCK_DOWN, .age_ms = 20000}, true},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        problem_list_clear(&list);
        list.context =
            (struct problem_context){.member_in_maintenance = 2, .maintenance_age_ms = 30000};
        problem_add(&list, &cases[i].draft, "it is wrong");
        assert_int_equal(list.count, cases[i].is_listed);
    }
}

static void an_explained_outage_is_only_a_warning(void **state)
{
    static struct problem_list list;
    const struct problem_draft stopped = {
        .code = PROBLEM_LOCK_DOWN, .age_ms = 20000, .follows_quorum_loss = true};
    const struct problem_draft missing = {
        .code = PROBLEM_LOCK_DOWN, .age_ms = 20000, .has_never_run = true};

    (void)state;
    list.context.has_regained_quorum = true;
    problem_add(&list, &stopped, "it is down");
    problem_add(&list, &missing, "it is down");
    assert_true(list.items[0].severity == SEVERITY_CRITICAL && !list.items[0].is_from_quorum_loss);
    assert_true(list.items[1].severity == SEVERITY_WARNING && list.items[1].is_from_quorum_loss);

    problem_list_clear(&list);
    list.context.is_new_cluster = true;
    problem_add(&list, &stopped, "it is down");
    problem_add(&list, &missing, "it is down");
    assert_true(list.items[0].severity == SEVERITY_CRITICAL && !list.items[0].is_from_quorum_loss);
    assert_true(list.items[1].severity == SEVERITY_WARNING && !list.items[1].is_past_delay);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_problem_has_its_severity_after_its_delay),
        cmocka_unit_test(a_look_without_a_leader_ends_only_local_conditions),
        cmocka_unit_test(the_time_of_the_leader_counts),
        cmocka_unit_test(names_without_rights_push_nothing_out),
        cmocka_unit_test(subjects_are_escaped_or_hidden),
        cmocka_unit_test(the_advice_can_be_pasted),
        cmocka_unit_test(a_new_leader_passes_on_the_times_of_a_follower_before_its_next_look),
        cmocka_unit_test(a_maintenance_hides_only_what_it_causes),
        cmocka_unit_test(an_explained_outage_is_only_a_warning),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
