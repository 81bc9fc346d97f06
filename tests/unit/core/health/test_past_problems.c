/* The history of problems: their lengths, restarts, clocks, and which ones keep their places. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "core/health/past_problems.h"

enum { LOOK_MS = 500, SELF = 1 };
#define MIDNIGHT UINT64_C(1800000000000)

static struct world {
    struct past_problems h;
    struct problem_list list;
    mono_ms now;
    uint64_t wall_ms;
    uint32_t begun, ended; /* lines of the log */
} w;

static int reset(void **state)
{
    (void)state;
    past_problems_done(&w.h);
    memset(&w, 0, sizeof w);
    w.wall_ms = MIDNIGHT;
    return 0;
}

static void tell(void *arg, const struct past_problem *past, const struct problem *present)
{
    (void)arg;
    assert_int_equal(past->has_ended, present == NULL);
    *(present ? &w.begun : &w.ended) += 1;
}

static void look(void)
{
    past_problems_update(&w.h, &(struct past_scan){&w.list, SELF, w.now, w.wall_ms, tell, NULL});
}

static void pass(uint64_t ms)
{
    for (; ms; ms -= LOOK_MS) {
        w.now += LOOK_MS;
        w.wall_ms += LOOK_MS;
        look();
    }
}

/* Lists a problem that has lasted. The next look finds it. */
static struct problem *list(enum problem_code code, const char *subject, uint64_t age_ms)
{
    struct problem *p = &w.list.items[w.list.count++];

    *p = (struct problem){.code = code,
                          .severity = problem_table[code].severity,
                          .age_ms = age_ms,
                          .is_past_delay = true};
    (void)snprintf(p->subject, sizeof p->subject, "%s", subject);
    (void)snprintf(p->text, sizeof p->text, "%s is in trouble", subject);
    return p;
}

static void clear(void)
{
    w.list.count = 0;
    look();
}

/* A problem of this length, and a calm time after it. */
static void happen(enum problem_code code, const char *subject, uint64_t ms, bool is_minor)
{
    list(code, subject, ms)->is_minor = is_minor;
    look();
    clear();
    pass(20000);
}

/* Starts a new process with these bytes, a minute later. */
static void restart(const struct buf *saved, size_t size)
{
    struct cursor in = cursor_over(saved->data, size);

    past_problems_done(&w.h);
    past_problems_decode(&w.h, &in);
    w.list.count = 0;
    w.now = 0;
    w.wall_ms += 60000;
}

static void an_outage_lasts_from_its_onset(void **state)
{
    (void)state;
    struct problem *p = list(PROBLEM_APPLICATION_DOWN, "billing", 10000);

    p->is_past_delay = false;
    look();
    assert_int_equal(w.h.count, 0);
    p->is_past_delay = true;
    look();
    pass(275000);
    assert_false(w.h.items[0].has_ended);
    clear();
    assert_int_equal(w.h.items[0].began_at_ms, MIDNIGHT - 10000);
    assert_int_equal(w.h.items[0].duration_ms, 285000);
    assert_true(w.h.count == 1 && w.begun == 1 && w.ended == 1 && !w.h.items[0].is_end_unobserved);

    const uint64_t edits = w.h.edit_count;
    pass(3600000);
    assert_int_equal(w.h.edit_count, edits);
}

static void an_outage_ends_with_the_start_of_the_copy_that_lasts(void **state)
{
    (void)state;
    struct problem *p = list(PROBLEM_LOCK_DOWN, "db", 10000);

    look();
    pass(19500);
    p->probation_elapsed_ms = 9500;
    look();
    w.list.count = 0;
    pass(LOOK_MS);
    assert_int_equal(w.h.items[0].duration_ms, 20000);
}

static void a_partial_list_ends_only_what_this_node_knows(void **state)
{
    (void)state;
    list(PROBLEM_APPLICATION_DOWN, "billing", 10000);
    list(PROBLEM_DISK_LOW, "n2", 0)->member = 2;
    list(PROBLEM_DISK_LOW, "n1", 0)->member = SELF;
    list(PROBLEM_NO_QUORUM, "", 5000);
    look();
    w.list.lacks_leader_report = true;
    clear();
    pass(60000);
    assert_true(w.ended == 2 && w.h.items[2].has_ended && w.h.items[3].has_ended);

    w.list.lacks_leader_report = false;
    list(PROBLEM_APPLICATION_DOWN, "billing", 70000);
    look();
    assert_true(w.begun == 4 && !w.h.items[0].has_ended && w.h.items[0].duration_ms == 70000);
    assert_true(w.h.items[1].is_end_unobserved && w.h.items[1].duration_ms == 0);
}

/* Makes a list with this many critical problems of one code, which push any warning out. */
static void flood(uint32_t first, uint32_t count)
{
    static struct problem_overflow overflow;

    w.list.overflow = &overflow;
    problem_list_clear(&w.list);
    for (uint32_t i = first; i < first + count; i++) {
        char name[16];

        (void)snprintf(name, sizeof name, "db%u", i);
        problem_add(&w.list,
                    &(struct problem_draft){.code = PROBLEM_LOCK_STUCK,
                                            .subject = problem_subject_of_name(name)},
                    "it is stuck");
    }
}

static void the_history_has_what_a_full_list_leaves_out(void **state)
{
    const struct problem_draft drained = {
        .code = PROBLEM_MEMBER_DRAINED, .member = 2, .age_ms = 10000};
    const uint32_t recorded = PROBLEMS_MAX + PROBLEM_OVERFLOW_PER_CODE;

    (void)state;
    for (uint32_t i = 0; i < 2; i++) {
        flood(0, 100);
        problem_add(&w.list, &drained, "it is drained");
        pass(4000);
        flood(0, 100);
        pass(20000);
        assert_int_equal(w.h.count, recorded + i + 1);
        assert_true(w.h.items[recorded + i].has_ended);
        assert_int_equal(w.h.items[recorded + i].duration_ms, 14000);
    }
}

static void a_flood_ends_nothing_that_may_last_and_blocks_no_place(void **state)
{
    (void)state;
    for (uint32_t first = 0; first < 300; first += 100) {
        flood(first, 100);
        pass(1000);
    }
    assert_int_equal(w.ended, 0);
    assert_string_equal(w.h.items[w.h.count - 1].subject, "db239");
    flood(0, 0);
    look();
    assert_int_equal(w.ended, PAST_PROBLEMS_MAX);
}

static void the_first_cause_is_kept_and_stored(void **state)
{
    const struct cause refused = {
        .code = CAUSE_CHECK_EXIT, .status_or_timeout = 7, .last_output_line = "refused"};
    struct problem *p = list(PROBLEM_APPLICATION_DOWN, "billing", 10000);
    struct buf saved = BUF_INIT;

    (void)state;
    look();
    assert_null(w.h.items[0].cause);
    p->cause = refused;
    p->cause_member = 2;
    pass(1000);
    p->cause = (struct cause){.code = CAUSE_SIGNAL, .status_or_timeout = 9};
    pass(1000);
    past_problems_encode(&w.h, &saved);
    restart(&saved, saved.size);
    list(PROBLEM_APPLICATION_DOWN, "billing", 72000);
    look();
    assert_true(w.h.count == 1 && w.h.items[0].cause_member == 2);
    assert_memory_equal(w.h.items[0].cause, &refused, sizeof refused);
    buf_done(&saved);
}

static void the_largest_history_fits_its_file(void **state)
{
    struct buf saved = BUF_INIT;

    (void)state;
    for (uint32_t i = 0; i < 3 * PAST_PROBLEMS_MAX; i++) {
        struct problem *p = list(PROBLEM_APPLICATION_NO_STANDBY, "", 0);

        p->severity = i % 3 == 1 ? SEVERITY_CRITICAL : SEVERITY_WARNING;
        p->is_minor = i % 3 == 2;
        (void)snprintf(p->subject, sizeof p->subject, "%0*u", PROBLEM_SUBJECT_SIZE - 1, i);
        memset(p->text, 'a', sizeof p->text - 1);
        p->cause.code = CAUSE_UNIT_FAILED;
        memset(p->cause.unit_name, 'a', sizeof p->cause.unit_name - 1);
        memset(p->cause.systemd_result, 'a', sizeof p->cause.systemd_result - 1);
        memset(p->cause.last_output_line, 'a', sizeof p->cause.last_output_line - 1);
        look();
        clear();
    }
    past_problems_encode(&w.h, &saved);
    assert_int_equal(w.h.count, 2 * PAST_PROBLEMS_MAX + PAST_MINOR_MAX);
    assert_in_range(saved.size, 1, PAST_PROBLEMS_BYTES_MAX);
    buf_done(&saved);
}

static void a_power_cut_keeps_most_of_the_length(void **state)
{
    (void)state;
    struct buf saved = BUF_INIT;
    uint32_t writes = 0;

    list(PROBLEM_APPLICATION_DOWN, "billing", 10000);
    for (uint64_t edits = 0; w.now < 86400000; edits = w.h.edit_count, pass(LOOK_MS)) {
        if (w.h.edit_count != edits) {
            saved.size = 0;
            past_problems_encode(&w.h, &saved);
            writes++;
        }
    }
    restart(&saved, saved.size);
    look();
    assert_in_range(writes, 1, 50);
    assert_in_range(w.h.items[0].duration_ms, 86400000 / 5 * 4, 86410000);
    assert_true(w.h.items[0].has_ended && w.h.items[0].is_end_unobserved && w.ended == 0);
    assert_string_equal(w.h.items[0].text, "billing is in trouble");
    buf_done(&saved);
}

static void a_problem_that_outlasts_a_restart_is_one(void **state)
{
    (void)state;
    struct buf saved = BUF_INIT;

    list(PROBLEM_APPLICATION_DOWN, "billing", 10000);
    list(PROBLEM_LOCK_DOWN, "db", 10000);
    look();
    pass(5000);
    const uint64_t edits = w.h.edit_count;
    past_problems_before_stop(&w.h);
    assert_true(w.h.edit_count > edits);
    past_problems_encode(&w.h, &saved);
    restart(&saved, saved.size);
    list(PROBLEM_APPLICATION_DOWN, "billing", 75000);
    list(PROBLEM_LOCK_DOWN, "db", 10000); /* a new one */
    look();
    clear();
    assert_int_equal(w.h.count, 3);
    assert_true(w.h.items[0].duration_ms == 15000 && w.h.items[0].is_end_unobserved);
    assert_true(w.h.items[1].duration_ms == 75000 && !w.h.items[1].is_end_unobserved);
    buf_done(&saved);
}

static void an_unobserved_start_is_kept_when_the_outage_becomes_critical_and_is_saved(void **)
{
    struct buf saved = BUF_INIT;
    struct problem *p = list(PROBLEM_LOCK_DOWN, "db", 3000);

    p->severity = SEVERITY_WARNING;
    p->is_start_unobserved = true;
    look();
    pass(7000);
    clear();
    list(PROBLEM_LOCK_DOWN, "db", 10000);
    look();
    clear();
    past_problems_encode(&w.h, &saved);
    restart(&saved, saved.size);
    assert_true(w.h.count == 1 && w.h.items[0].severity == SEVERITY_CRITICAL);
    assert_true(w.h.items[0].is_start_unobserved && !w.h.items[0].is_end_unobserved);
    buf_done(&saved);
}

static void a_clock_that_jumps_changes_no_length(void **state)
{
    (void)state;
    static const int64_t jumps[] = {3600000, -7200000};

    for (size_t i = 0; i < 2; i++) {
        list(PROBLEM_LOCK_DOWN, "db", 10000);
        look();
        w.wall_ms += (uint64_t)jumps[i];
        pass(5000);
        clear();
        assert_int_equal(w.h.items[i].duration_ms, 15000);
        assert_int_equal(w.h.items[i].began_at_ms, w.wall_ms - 15000);
        pass(20000);
    }
    w.wall_ms -= 3600000;
    happen(PROBLEM_LOCK_DOWN, "db", 10000, false);
    assert_true(w.h.count == 3 && w.h.items[2].duration_ms == 10000);
}

static void a_pause_of_this_node_is_no_problem_of_another(void **state)
{
    (void)state;
    pass(5000);
    w.now += 2000;
    list(PROBLEM_MEMBER_SILENT, "n2", 2000)->member = 2;
    look();
    pass(LOOK_MS);
    assert_int_equal(w.begun, 0);
    w.now += 2000; /* slow looks do not hide it for good */
    look();
    assert_int_equal(w.begun, 1);
}

static void a_warning_that_becomes_critical_is_logged_again(void **state)
{
    (void)state;
    struct problem *p = list(PROBLEM_DISK_STALLED, "n2", 0);

    look();
    pass(5000);
    p->severity = SEVERITY_CRITICAL;
    look();
    p->severity = SEVERITY_WARNING;
    pass(5000);
    assert_true(w.h.count == 1 && w.begun == 2 && w.h.items[0].duration_ms == 10000);
    assert_int_equal(w.h.items[0].severity, SEVERITY_CRITICAL);
}

static void nothing_that_flaps_pushes_an_outage_out(void **state)
{
    (void)state;
    char name[16];

    happen(PROBLEM_APPLICATION_DOWN, "billing", 11000, false);
    happen(PROBLEM_LOCK_DOWN, "db", 285000, false);
    happen(PROBLEM_LOCK_PAUSED, "db", 0, false);
    for (uint32_t i = 0; i < 3 * PAST_PROBLEMS_MAX; i++) {
        (void)snprintf(name, sizeof name, "guest%u", i);
        happen(PROBLEM_APPLICATION_DOWN, name, 10000, true);
        happen(PROBLEM_DISK_SLOW, "n2", 1000, false);
        happen(PROBLEM_LOCK_DOWN, "db", 12000, false);
    }
    assert_int_equal(w.h.count, 2 * PAST_PROBLEMS_MAX + PAST_MINOR_MAX);
    assert_string_equal(w.h.items[0].subject, "billing");
    assert_int_equal(w.h.items[1].duration_ms, 285000);
    assert_int_equal(w.h.items[2].code, PROBLEM_LOCK_PAUSED);
}

static void the_oldest_goes_unless_it_lasts(void **state)
{
    (void)state;
    char name[16];

    list(PROBLEM_LOCK_PAUSED, "db", 0);
    for (uint32_t i = 0; i < PAST_PROBLEMS_MAX; i++) {
        (void)snprintf(name, sizeof name, "job%u", i);
        list(PROBLEM_JOB_FAILED, name, 0);
        look();
        w.list.count = 1;
        look();
    }
    assert_string_equal(w.h.items[0].subject, "db");
    assert_string_equal(w.h.items[1].subject, "job1");
}

static void a_damaged_file_keeps_its_beginning(void **state)
{
    (void)state;
    struct buf saved = BUF_INIT;

    happen(PROBLEM_LOCK_DOWN, "a", 11000, false);
    happen(PROBLEM_LOCK_DOWN, "b", 12000, false);
    past_problems_encode(&w.h, &saved);
    const size_t record = (saved.size - 6) / 2;
    for (size_t at = 0; at < 2 * record; at++) {
        restart(&saved, at);
        assert_int_equal(w.h.count, at / record);
        saved.data[at] ^= 1;
        restart(&saved, saved.size);
        assert_int_equal(w.h.count, at / record);
        saved.data[at] ^= 1;
    }
    buf_done(&saved);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, reset, reset)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_outage_lasts_from_its_onset),
        TEST(an_outage_ends_with_the_start_of_the_copy_that_lasts),
        TEST(a_partial_list_ends_only_what_this_node_knows),
        TEST(the_history_has_what_a_full_list_leaves_out),
        TEST(a_flood_ends_nothing_that_may_last_and_blocks_no_place),
        TEST(the_first_cause_is_kept_and_stored),
        TEST(the_largest_history_fits_its_file),
        TEST(a_power_cut_keeps_most_of_the_length),
        TEST(a_problem_that_outlasts_a_restart_is_one),
        TEST(an_unobserved_start_is_kept_when_the_outage_becomes_critical_and_is_saved),
        TEST(a_clock_that_jumps_changes_no_length),
        TEST(a_pause_of_this_node_is_no_problem_of_another),
        TEST(a_warning_that_becomes_critical_is_logged_again),
        TEST(nothing_that_flaps_pushes_an_outage_out),
        TEST(the_oldest_goes_unless_it_lasts),
        TEST(a_damaged_file_keeps_its_beginning),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
