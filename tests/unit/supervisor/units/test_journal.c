/* Tests of journal.h: which of systemd's messages is shown as the cause of a failure. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "supervisor/units/journal.h"

#define ENTRY(priority, text, more)                                                                \
    "{\"PRIORITY\":\"" #priority "\",\"MESSAGE\":\"" text "\"" more "}\n"
#define MESSAGE(priority, text) ENTRY(priority, text, "")
#define JOB_END(priority, text) ENTRY(priority, text, ",\"JOB_RESULT\":\"done\"")
#define FILE_WARNING(text) ENTRY(4, text, ",\"CONFIG_FILE\":\"db.service\"")

static void assert_cause(const char *entries, const char *expected)
{
    char text[80] = "unchanged";

    journal_choose_cause(entries, text, sizeof text);
    assert_string_equal(text, expected);
}

static void test_the_first_error_is_the_cause(void **state)
{
    (void)state;
    assert_cause(MESSAGE(4, "Found left-over process")
                     MESSAGE(3, "Failed to determine user credentials")
                         MESSAGE(3, "Failed at step USER spawning test")
                             JOB_END(6, "Condition check resulted in db.service being skipped."),
                 "Failed to determine user credentials");
}

static void test_the_end_of_a_job_counts_only_without_another_message(void **state)
{
    (void)state;
    assert_cause(MESSAGE(4, "Start request repeated too quickly.") JOB_END(3, "Failed to start"),
                 "Start request repeated too quickly.");
    assert_cause(JOB_END(6, "Started") MESSAGE(6, "Deactivated successfully."),
                 "Deactivated successfully.");
    assert_cause(JOB_END(6, "Stopped") JOB_END(6, "unmet condition") FILE_WARNING("Unknown key"),
                 "unmet condition");
}

static void test_entries_without_a_cause_are_skipped(void **state)
{
    (void)state;
    assert_cause("", "unchanged");
    assert_cause(FILE_WARNING("Unknown key") "{\"MESSAGE\":\"no priority\"}\n{\"MESS", "unchanged");
    assert_cause("no JSON\n{\"PRIORITY\":\"3\",\"MESSAGE\":[255]}\n" MESSAGE(4, "a\\nb"), "a?b");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_first_error_is_the_cause),
        cmocka_unit_test(test_the_end_of_a_job_counts_only_without_another_message),
        cmocka_unit_test(test_entries_without_a_cause_are_skipped)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
