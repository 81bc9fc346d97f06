/* Tests of problems.h and plugin.h, with answers that are written by hand. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "raftctl/cluster/health_check.h"
#include "raftctl/cluster/plugin.h"
#include "raftctl/cluster/status.h"

#define HEALTH(word, tolerates)                                                                    \
    "'health':{'status':'" word "','summary':'" word ": line; the worst','tolerates':" #tolerates  \
    ",'headline':'" word ": line'},"
#define PROBLEM(severity, summary, advice)                                                         \
    "{'severity':'" severity "','summary':'" summary "','advice':'" advice "','age_ms':285000}"
#define DOWN PROBLEM("critical", "billing is down", "Repair billing.")
#define SILENT(name) PROBLEM("warning", name " does not answer", "Start it.")

static struct buf out;

/* The fields of a status, with ' for ". */
static json_t *parse(const char *fields)
{
    out.size = 0;
    buf_printf(&out, "{%s}", fields);
    for (size_t i = 0; i < out.size; i++) {
        out.data[i] = out.data[i] == '\'' ? '"' : out.data[i];
    }
    json_t *status = json_loads(buf_str(&out), 0, NULL);

    assert_non_null(status);
    out.size = 0;
    return status;
}

static const char *status_text(const char *fields)
{
    json_t *status = parse(fields);

    render_status(&(struct command_result){.answer = status}, &out);
    json_decref(status);
    return buf_str(&out);
}

static void expect_in(const char *text, const char *part)
{
    if (!strstr(text, part)) {
        fail_msg("no '%s' in:\n%s", part, text);
    }
}

static int check(const char *fields, uint64_t tolerates)
{
    json_t *status = parse(fields);
    const int code = plugin_put_check_result(status, tolerates, &out);

    json_decref(status);
    return code;
}

static void status_says_each_sentence_once(void **state)
{
    (void)state;
    expect_in(status_text(HEALTH("degraded", 0) "'problems_left_out':1,'problems':[" DOWN
                                                "," SILENT("web2") "," SILENT("web3\\u001b") "]"),
              "\nhealth    degraded: line\n"
              "CRITICAL  for 4m45s: billing is down\n"
              "          Repair billing.\n"
              "warning   for 4m45s: web2 does not answer\n"
              "warning   for 4m45s: web3? does not answer\n"
              "          Start it.\n"
              "more      1 problem did not fit into the list\n"
              "node ");
    expect_in(
        status_text(HEALTH("not_member", 0) "'problems':[{'code':'not_member','summary':'line'}]"),
        "not_member: line\nwarning   for 0ms: this node is in no cluster\n");

    const char *text = status_text(HEALTH(
        "degraded", 1) "'node':{'name':'web1','drained':true},'applications':["
                       "{'label':'billing','summary':'fails'},{'label':'mail','summary':'runs'}],"
                       "'problems':[{'code':'application_down','subject':'billing'},"
                       "{'code':'member_drained','subject':'web1'}]");
    expect_in(text, "app       billing is down: see its problem\napp       mail runs\n");
    assert_null(strstr(text, "\ndrained"));
}

static enum severity_colour tone_of(const char *fields)
{
    json_t *status = parse(fields);
    const struct health h = health_from_status(status, &out);
    const enum severity_colour tone = health_severity_colour(status, &h);

    json_decref(status);
    return tone;
}

static void a_critical_problem_is_never_green(void **state)
{
    (void)state;
    assert_int_equal(tone_of(HEALTH("healthy", 1) "'problems':[" SILENT("a") "]"), TONE_GOOD);
    assert_int_equal(tone_of(HEALTH("healthy", 1) "'problems':[" DOWN "]"), TONE_BAD);
    assert_int_equal(tone_of(HEALTH("degraded", 1) "'problems':[" DOWN "]"), TONE_BAD);
}

static void the_plugin_has_a_line_for_each_problem(void **state)
{
    (void)state;
    assert_int_equal(
        check(HEALTH("healthy", 1) "'quorum':{'voters':3,'reachable':2},'problems':[" DOWN
                                   "," SILENT("web2") "]",
              0),
        2);
    assert_string_equal(buf_str(&out), "RAFTD CRITICAL - billing is down (and 1 more) | tolerates=1"
                                       " voters=3 reachable=2 critical=1 warnings=1\n"
                                       "CRITICAL  for 4m45s: billing is down. Repair billing.\n"
                                       "warning   for 4m45s: web2 does not answer. Start it.\n");
}

static void the_status_of_the_plugin(void **state)
{
    static const struct {
        const char *fields;
        uint64_t tolerates;
        int status;
    } cases[] = {
        {HEALTH("healthy", 1) "'problems':[]", 1, 0},
        {HEALTH("healthy", 1) "'problems':[]", 2, 1},
        {HEALTH("fragile", 0) "'problems':[]", 0, 0},
        {HEALTH("healthy", 1) "'problems':[" SILENT("a") "]", 0, 1},
        {HEALTH("degraded", 0) "'problems':[]", 0, 1},
        {HEALTH("no_leader", 0) "'problems':[" SILENT("a") "]", 0, 1},
        {HEALTH("no_quorum", 0) "'problems':[" SILENT("a") "]", 0, 2},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        if (check(cases[i].fields, cases[i].tolerates) != cases[i].status) {
            fail_msg("%s: %s", cases[i].fields, buf_str(&out));
        }
    }
}

static void the_first_line_ends_with_a_whole_word(void **state)
{
    struct buf fields = BUF_INIT;

    (void)state;
    buf_printf(
        &fields,
        HEALTH("healthy", 1) "'problems':[" PROBLEM("warning", "%0186d is down because", "") "]",
        0);
    assert_int_equal(check(buf_str(&fields), 0), 1);
    expect_in(buf_str(&out), "0 is down .. | ");
    buf_done(&fields);
}

static void a_name_cannot_pose_as_performance_data(void **state)
{
    struct buf fields = BUF_INIT;

    (void)state;
    buf_printf(&fields,
               HEALTH("healthy", 1) "'problems':[" PROBLEM("warning", "a|b=1\\n%2000s", "|") "]",
               "");
    assert_int_equal(check(buf_str(&fields), 0), 1);
    const char *text = buf_str(&out);

    expect_in(text, "RAFTD WARNING - a?b=1? ");
    assert_ptr_equal(strchr(text, '|'), strrchr(text, '|'));
    assert_in_range(strcspn(text, "\n"), strcspn(text, "|"), 1023);
    buf_done(&fields);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(status_says_each_sentence_once),
        cmocka_unit_test(a_critical_problem_is_never_green),
        cmocka_unit_test(the_plugin_has_a_line_for_each_problem),
        cmocka_unit_test(the_status_of_the_plugin),
        cmocka_unit_test(the_first_line_ends_with_a_whole_word),
        cmocka_unit_test(a_name_cannot_pose_as_performance_data),
    };
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);

    buf_done(&out);
    return failed;
}
