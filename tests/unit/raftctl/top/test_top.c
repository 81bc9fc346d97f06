#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/utf8.h"
#include "client/terminal.h"
#include "core/state/span.h"
#include "raftctl/top/layout.h"
#include "raftctl/top/locks.h"
#include "raftctl/top/top.h"

static_assert((int)VIEW_NAME_MAX >= (int)STATE_SHORT_KEY_MAX, "the cursor holds each name");

static json_t *overview;
static struct layout_input scene;
static struct view view;
static struct buf shown;

static const char frame[] =
    "{\"status\":{\"cluster\":{\"name\":\"prod\"},\"state\":\"leader\",\"term\":7,\"keys\":9,"
    "\"node\":{\"id\":1,\"name\":\"db1\",\"address\":\"10.0.0.1:7400\"},\"members\":[],"
    "\"leader\":{\"id\":1,\"address\":\"10.0.0.1:7400\"},"
    "\"health\":{\"status\":\"healthy\",\"summary\":\"healthy: all is well\"}},"
    "\"now_ms\":180000000,\"lease_ms\":380,\"locks\":[],\"leases_count\":1,"
    "\"leases\":[{\"lease\":\"a1\",\"ttl_ms\":10000,\"keys\":1}],\"history\":["
    "{\"at_ms\":90000000,\"term\":6,\"leader\":null,\"reason\":\"no quorum\"},"
    "{\"at_ms\":179999000,\"term\":7,\"leader\":1,\"leader_name\":\"db1\","
    "\"reason\":\"elected\",\"gap_ms\":600}]}";

static json_t *part(const char *name)
{
    json_t *found = json_object_get(overview, name);

    return found ? found : json_object_get(json_object_get(overview, "status"), name);
}

static void make(int members, int locks, const char *name)
{
    json_decref(overview);
    overview = json_loads(frame, 0, NULL);
    for (int i = 1; i <= members; i++) {
        json_array_append_new(part("members"),
                              json_pack("{si so ss so si si sb ss ss}", "id", i, "name",
                                        json_sprintf("%s%d", name, i), "role", "voter", "address",
                                        json_sprintf("10.0.0.%d:7400", i), "lag", i - 1,
                                        "contact_ms", 20, "answers", 1, "disk", "ok", "version",
                                        "0.9.0"));
    }
    for (int i = 1; i <= locks; i++) {
        json_array_append_new(
            part("locks"), json_pack("{so ss si si si so si si s[in]}", "name",
                                     json_sprintf("job%d", i), "value", name, "fence", i, "waiting",
                                     2, "ttl_ms", 10000, "lease", json_sprintf("a%x", (unsigned)i),
                                     "member", 1, "since_ms", 179940000, "waiting_members", 2));
    }
    scene = (struct layout_input){.overview = overview, .columns = 80, .rows = 24};
    view = (struct view){0};
}

/* Add the fields of a JSON text. */
static void add(json_t *object, const char *fields)
{
    assert_int_equal(json_object_update_new(object, json_loads(fields, 0, NULL)), 0);
}

/* Each picture has to fit its window, and to be free of control characters. */
static const char *after(const char *keys)
{
    for (; *keys; keys++) {
        view_handle_key(&view, *keys);
    }
    struct styled_lines p = layout_screen(&scene, &view);
    assert_true(scene.rows == 0 || p.count == scene.rows);
    for (uint32_t i = 0; i < p.count; i++) {
        assert_true(scene.columns == 0 || terminal_text_width(p.lines[i].text) <= scene.columns);
        assert_null(strpbrk(p.lines[i].text, "\x1b\r\n\t\x9b"));
    }
    shown.size = 0;
    picture_put_plain_text(&p, &shown);
    picture_done(&p);
    assert_true(utf8_is_valid(shown.data, shown.size));
    return buf_str(&shown);
}

static void expect(const char *keys, const char *text)
{
    if (!strstr(after(keys), text)) {
        fail_msg("no '%s' in:\n%s", text, buf_str(&shown));
    }
}

static enum line_style style_of(uint32_t line)
{
    struct styled_lines p = layout_screen(&scene, &view);
    enum line_style style = p.lines[line].style;

    picture_done(&p);
    return style;
}

static void expect_cursor(const char *keys, const char *name)
{
    after(keys);
    struct styled_lines p = layout_screen(&scene, &view);
    uint32_t found = 0;

    for (uint32_t i = 0; i < p.count; i++) {
        if (p.lines[i].style == STYLE_CURSOR) {
            assert_memory_equal(p.lines[i].text, name, strlen(name));
            found++;
        }
    }
    assert_int_equal(found, 1);
    picture_done(&p);
}

static void the_usual_window(void **state)
{
    (void)state;
    make(3, 2, "db");
    assert_string_equal(
        after(""),
        "cluster   prod                                                          02:00:00\n"
        "health    healthy: all is well\n"
        "leader    db1  10.0.0.1:7400  term 7, lease 380ms\n"
        "node      db1 (node 1)  10.0.0.1:7400  leader\n"
        "load      - writes/s, - reads/s on this node; keys 9, leases 1\n"
        "-- Members: 3, by name ---------------------------------------------------------\n"
        "   NAME  ID  ROLE    ADDRESS        LAG  CONTACT  ANSWERS  DISK  VERSION\n"
        "*  db1    1  leader  10.0.0.1:7400    0     20ms  yes      ok    0.9.0\n"
        "   db2    2  voter   10.0.0.2:7400    1     20ms  yes      ok    0.9.0\n"
        "   db3    3  voter   10.0.0.3:7400    2     20ms  yes      ok    0.9.0\n"
        "-- Locks: 2, by state ----------------------------------------------------------\n"
        "LOCK  STATE  MEMBER  HOLDER  SINCE     WAITING  NEXT   FENCE    TTL  LEASE\n"
        "job1  held   db1     db      01:59:00        2  db2,?      1  10.0s  a1\n"
        "job2  held   db1     db      01:59:00        2  db2,?      2  10.0s  a2\n"
        "-- Leases: 1, by id ------------------------------------------------------------\n"
        "LEASE    TTL  KEYS  LOCK  HOLDER\n"
        "a1     10.0s     1  job1  db\n"
        "-- History: 2, by time ---------------------------------------------------------\n"
        "TIME                 TERM  LEADER    GAP  REASON\n"
        "01:59:59                7  db1     600ms  elected\n"
        "1970-01-02 01:00:00     6  none        -  no quorum\n"
        "\n\n"
        "q quit  ? help  Enter details   [0 all] 1 members  2 locks  3 leases  4 history \n");
}

static void many_locks_hide_neither_members_nor_history(void **state)
{
    (void)state;
    for (int members = 3; members <= 9; members++) {
        make(members, 100, "a-host-with-a-long-name.example.org");
        assert_null(strstr(after(""), "Members: 1-"));
        expect("", "VERSION");
        expect("", "\njob2 ");
        expect("", "elected");
    }
}

static void each_size_is_filled_exactly(void **state)
{
    static const uint32_t sizes[] = {1, 2, 3, 5, 6, 9, 11, 24, 31, 32, 43, 80, 200};
    static const char odd[] =
        "日本語日本語日本語 e\xcc\x81 \x1b[2J\r\n\t\xc2\x9b and some more words";
    enum { SIZES = sizeof sizes / sizeof sizes[0] };

    (void)state;
    make(5, 6, odd);
    json_object_set_new(part("cluster"), "name", json_string(odd));
    json_object_set_new(part("health"), "summary", json_string(odd));
    json_object_set_new(json_array_get(part("members"), 1), "trouble", json_string(odd));
    json_object_set_new(json_array_get(part("history"), 1), "reason", json_string(odd));
    for (size_t i = 0; i < SIZES * SIZES; i++) {
        scene.columns = sizes[i % SIZES];
        scene.rows = sizes[i / SIZES];
        scene.overview_error = i % 3 ? NULL : odd;
        for (int page = 0; page < 5; page++) {
            after("\tsG");
        }
        after("?G");
        after("0\nG");
    }
}

static void wide_characters_keep_columns_aligned(void **state)
{
    (void)state;
    make(1, 1, "日本語日本");
    expect("", " LEASE\njob1 held  日本語日本1 日本語日本 01:59:00");
    shown.size = 0;
    terminal_put_truncated(&shown, "日本語日本", 7);
    assert_string_equal(buf_str(&shown), "日本...");
}

static void long_values_keep_both_ends(void **state)
{
    (void)state;
    make(1, 1, "postgres://a-host-with-a-long-name.example.org:5432/one");
    scene.columns = 60;
    expect("2", " postgres:..g:5432/one ");
}

static void a_value_that_raftd_has_cut_is_marked(void **state)
{
    (void)state;
    make(1, 1, "db");
    json_object_set_new(json_array_get(part("locks"), 0), "value_cut", json_true());
    expect("2", " db1     db.. ");
    expect("3", " job1  db..\n");
}

static void holders_may_be_old_without_a_leader(void **state)
{
    (void)state;
    make(3, 1, "db");
    json_object_set_new(part("status"), "leader", json_null());
    expect("", "Locks: 1, by state; may be out of date -");
    expect("", "Leases: 1, by id; may be out of date -");
    expect("", "History: 2, by time -");
}

static void keys_sort_and_scroll(void **state)
{
    (void)state;
    make(3, 50, "db");
    expect("2k", "Locks: 1-19 of 50, by state");
    expect_cursor("j", "job2 ");
    expect(" ", "3-21 of 50");
    expect("Gjj", "32-50 of 50");
    expect("b", "31-49 of 50");
    expect("\0332ssssss", "LEASE\njob50 ");
    expect("r", "LEASE\njob1 ");
    expect("ss", "LEASE\njob1 ");
    expect("<r", "VERSION\n   db3 ");
    expect("<<", "[4 history]");
    expect("?", "-- Help: lines 1-20 of ");
    expect("G", "  GAP ");
    expect("?x\xc3", "-- History");
    assert_false(view.should_quit);
}

static void the_cursor_stays_on_its_lock(void **state)
{
    (void)state;
    make(3, 50, "db");
    expect_cursor("jjj", "job3 ");
    add(json_array_get(part("locks"), 39), "{\"flapping\":true}");
    json_array_remove(part("locks"), 0);
    json_array_remove(part("locks"), 0);
    expect_cursor("", "job3 ");
    expect_cursor("r", "job3 ");
    expect_cursor("2r", "job3 ");
    json_array_remove(part("locks"), 0);
    expect_cursor("", "job4 ");
    expect("\n", "\nlock      job4\n");
    json_array_remove(part("locks"), 0);
    expect("", "\nlock      job4\nstate     not in the list any more\n");
    expect_cursor("\x1b", "job5 ");
    json_array_clear(part("locks"));
    expect("j", "Locks: 0");
    expect("\n", "Locks: 0");
}

static void locks_in_trouble_come_first(void **state)
{
    (void)state;
    make(3, 100, "db");
    add(json_array_get(part("locks"), 98), "{\"flapping\":true,\"starting\":true}");
    add(json_array_get(part("locks"), 97), "{\"evicted\":true,\"since_bound\":true}");
    add(overview, "{\"free_locks\":[{\"name\":\"a\"},{\"name\":\"mail\",\"abandoned\":true}],"
                  "\"free_locks_count\":2,\"locks_count\":200}");
    expect("2", "\n-- Locks: 1-19 of the first 102 of 202,");
    expect("", "\nmail   NO HOLDER         -      -      -               - -         -     - -\n"
               "job99  FLAPPING,starting db1    db     01:59:00        2 db2,?    99 10.0s a63\n"
               "job98  evicted           db1    db     <01:59:00 ");
    assert_int_equal(style_of(5), STYLE_FAULTY);
    assert_int_equal(style_of(6), STYLE_DOUBTFUL);
    assert_int_equal(style_of(7), STYLE_PLAIN);
    expect_cursor("G", "a      free ");
    shown.size = 0;
    locks_put_problem_overview(overview, &shown);
    assert_string_equal(buf_str(&shown), "mail has no holder; job99 is flapping");
}

static void nine_services_fit_the_usual_window(void **state)
{
    (void)state;
    make(3, 9, "db");
    add(json_array_get(part("locks"), 0), "{\"stuck\":true,\"stopping\":true,\"why\":\"busy\"}");
    add(json_array_get(part("locks"), 1), "{\"flapping\":true,\"stopping\":true}");
    add(json_array_get(part("locks"), 2),
        "{\"no_standby\":true,\"unready\":[{\"member\":2,\"state\":\"unfit\",\"place\":1},"
        "{\"member\":3,\"state\":\"out\",\"why\":\"no\\ncarrier\"}]}");
    expect("", "-- Locks: 9, by state");
    expect("", "\njob1 STUCK             db1 ");
    expect("", "\njob2 FLAPPING,stopping db1 ");
    expect("", "\njob3 NO STANDBY        db1    db     01:59:00       2 db2!,?     3 10.0s db3\n");
    add(overview, "{\"free_locks\":[{\"name\":\"a\"},{\"name\":\"b\"}],\"free_locks_count\":2}");
    expect("", "\njob9 held ");
    expect("2", "\njob1: db1 is stuck: busy\njob3: db2 is unfit\njob3: db3 is out: no?carrier\n");
    expect("jjj\n", "\nwaiting   2: db2!, ?\nhost      db2 is unfit\nhost      db3 is out: ");
}

static void add_problem(const char *severity, int number)
{
    json_array_append_new(part("problems"),
                          json_pack("{ss so so si}", "severity", severity, "summary",
                                    json_sprintf("job%d is in trouble", number), "advice",
                                    json_sprintf("Repair job%d.", number), "age_ms", 12000));
}

static void the_list_of_problems_replaces_the_line_about_locks(void **state)
{
    (void)state;
    make(3, 2, "db");
    add(json_array_get(part("locks"), 0), "{\"stuck\":true}");
    add(part("status"), "{\"problems\":[]}");
    add_problem("warning", 1);
    expect("",
           "all is well\nwarning   for 12.0s: job1 is in trouble\n          Repair job1.\nleader ");
    assert_int_equal(style_of(1), STYLE_GOOD);

    json_array_clear(part("problems"));
    for (int i = 1; i <= 30; i++) {
        add_problem("critical", i);
    }
    add(part("status"), "{\"problems_left_out\":5}");
    expect("", "Repair job2.\nmore      33 problems: see raftctl status\n");
    expect("", "\n   db3 ");
    assert_int_equal(style_of(1), STYLE_ALARM);
    scene.rows = 0;
    expect("", "Repair job30.\nmore      5 problems did not fit into the list\n");
}

static void a_holder_says_why_it_does_not_work(void **state)
{
    (void)state;
    make(3, 3, "db");
    add(json_array_get(part("locks"), 0), "{\"starting\":true,\"stopping\":true,\"why\":\"a\"}");
    add(json_array_get(part("locks"), 1), "{\"starting\":true,\"why\":\"b\"}");
    add(json_array_get(part("locks"), 2), "{\"stopping\":true}");
    expect("2", "\njob1: db1 is stopping: a\njob2: db1 is starting: b\n");
    assert_null(strstr(after("2"), "job3: "));
}

static void the_table_has_the_first_unit_and_the_details_all(void **state)
{
    (void)state;
    make(3, 2, "db");
    assert_null(strstr(after(""), "UNITS"));
    add(json_array_get(part("locks"), 0), "{\"units\":[\"a.mount\",\"b\\u001b.service\"]}");
    expect("", " UNITS\n");
    expect("", " a.mount,+1\n");
    expect("\n", "\nunits     a.mount b?.service\n");
}

static void old_locks_without_a_holder_leave_room(void **state)
{
    (void)state;
    make(3, 2, "db");
    add(overview, "{\"free_locks\":[{\"name\":\"a\",\"abandoned\":true,\"since_ms\":1},"
                  "{\"name\":\"b\",\"abandoned\":true,\"since_ms\":3},"
                  "{\"name\":\"c\",\"abandoned\":true,\"since_ms\":2}],\"free_locks_count\":3}");
    expect("", "\njob2 ");
    expect_cursor("j", "b ");
    expect_cursor("j", "job1 ");
}

static void the_details_of_a_lock(void **state)
{
    json_t *history =
        json_loads("{\"name\":\"job1\",\"member_names\":{\"1\":\"db1\"},\"changes\":["
                   "{\"at_ms\":179930000,\"held\":false,\"reason\":\"died\"},"
                   "{\"at_ms\":179940000,\"held\":true,\"member\":1,\"value\":\"db\",\"fence\":1,"
                   "\"reason\":\"expired\",\"gap_ms\":0,\"gap_max_ms\":10000}]}",
                   0, NULL);

    (void)state;
    make(3, 2, "db");
    add(json_array_get(part("locks"), 0), "{\"stopping\":true,\"waiting\":5}");
    scene.lock_history = history;
    expect("\n", "\nlock      job1\n"
                 "state     stopping: the holder ends its work, and then releases the lock\n"
                 "since     01:59:00, 1m00s ago\n"
                 "member    db1\n"
                 "holder    db\n"
                 "fence     1, lease a1, TTL 10.0s\n"
                 "waiting   5: db2, ?, +3\n\n"
                 "TIME      MEMBER  HOLDER  FENCE      GAP  REASON\n"
                 "01:59:00  db1     db          1  <=10.0s  expired\n"
                 "01:58:50  none    -           -        -  died\n");
    assert_null(strstr(after("\nj\n"), "REASON")); /* that history is of another lock */
    scene.lock_history_error = "raftd is older";
    expect("", "\nhistory   raftd is older\n");
    shown.size = 0;
    render_history(
        &(struct command_result){NULL, &(struct invocation){.given[OPT_LOCK] = true}, history},
        &shown);
    assert_non_null(strstr(buf_str(&shown), "died\n1970-01-03 01:59:00  db1 "));
    json_decref(history);
    make(1, 1, "postgres://a-host-with-a-long-name.example.org:5432/one");
    add(json_array_get(part("locks"), 0), "{\"name_base64\":\"Yf8=\"}");
    scene.columns = 60;
    expect("\n", "\nlock      a\\xff\n");
    expect("", ".example.org:543\n          2/one\n");
}

static void it_says_what_it_does_not_show(void **state)
{
    (void)state;
    make(3, 50, "db");
    json_object_set_new(overview, "locks_count", json_integer(70));
    json_object_set_new(overview, "leases", json_null());
    expect("", "Locks: 1-6 of the first 50 of 70,");
    expect("", "Leases: this user may not see them");
    scene.rows = scene.columns = 0;
    expect("", "\njob50 ");
    render_locks(&(struct command_result){&(struct ctl){0}, NULL, overview}, &shown);
    assert_non_null(strstr(buf_str(&shown), "\n(the first 50 of 70 locks; "));
    json_object_set_new(overview, "locks_partial", json_true());
    expect("", "of 70 or more,");
    json_object_set_new(json_array_get(part("history"), 0), "cause", json_string("paused"));
    expect("", " 6  unknown ");
    json_object_clear(overview);
    expect("", "Members: 0");
}

static void faults_and_old_data_are_marked(void **state)
{
    (void)state;
    make(3, 0, "db");
    json_object_set_new(json_array_get(part("members"), 2), "answers", json_false());
    assert_int_equal(style_of(1), STYLE_GOOD);
    assert_int_equal(style_of(8), STYLE_PLAIN);
    assert_int_equal(style_of(9), STYLE_FAULTY);
    scene.overview_error = "it hangs";
    scene.overview_age_ms = 2500;
    expect("", "\nOLD DATA  from 2.5s ago; it hangs\nleader ");
    assert_int_equal(style_of(1), STYLE_ALARM);
    assert_int_equal(style_of(9), STYLE_OLD);
    scene.overview = NULL;
    expect("", "\nNO DATA   it hangs\n\n");
}

static void expect_rates(int uptime_ms, int writes, int reads, const char *text)
{
    json_t *sample = json_pack("{s{s{si}} s{si si}}", "status", "process", "uptime_ms", uptime_ms,
                               "counts", "writes", writes, "reads", reads);

    rates_add_sample(&scene.rates, sample);
    json_decref(sample);
    expect("", text);
}

static void rates_cover_the_last_samples(void **state)
{
    (void)state;
    make(1, 0, "db");
    expect_rates(1000, 100, 5, " - writes/s, - reads/s");
    expect_rates(1000, 100, 5, " - writes/s");
    expect_rates(1500, 700, 6, " 1200 writes/s, 2.0 reads/s");
    expect_rates(2000, 700, 6, " 600 writes/s");
    expect_rates(2500, 700, 6, " 400 writes/s");
    expect_rates(3000, 700, 6, " 300 writes/s, 0.5 reads/s");
    expect_rates(3500, 700, 6, " 0 writes/s, 0 reads/s");
    expect_rates(4000, 700, 0, " - writes/s");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_usual_window),
        cmocka_unit_test(many_locks_hide_neither_members_nor_history),
        cmocka_unit_test(each_size_is_filled_exactly),
        cmocka_unit_test(wide_characters_keep_columns_aligned),
        cmocka_unit_test(long_values_keep_both_ends),
        cmocka_unit_test(a_value_that_raftd_has_cut_is_marked),
        cmocka_unit_test(holders_may_be_old_without_a_leader),
        cmocka_unit_test(keys_sort_and_scroll),
        cmocka_unit_test(the_cursor_stays_on_its_lock),
        cmocka_unit_test(locks_in_trouble_come_first),
        cmocka_unit_test(nine_services_fit_the_usual_window),
        cmocka_unit_test(the_list_of_problems_replaces_the_line_about_locks),
        cmocka_unit_test(a_holder_says_why_it_does_not_work),
        cmocka_unit_test(the_table_has_the_first_unit_and_the_details_all),
        cmocka_unit_test(old_locks_without_a_holder_leave_room),
        cmocka_unit_test(the_details_of_a_lock),
        cmocka_unit_test(it_says_what_it_does_not_show),
        cmocka_unit_test(faults_and_old_data_are_marked),
        cmocka_unit_test(rates_cover_the_last_samples),
    };

    setenv("TZ", "UTC", 1);
    setenv("LC_ALL", "C.UTF-8", 1);
    terminal_use_locale();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    json_decref(overview);
    buf_done(&shown);
    return failed;
}
