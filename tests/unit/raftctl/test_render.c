#include <pty.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "client/answer.h"
#include "client/ctl.h"
#include "client/state_text.h"
#include "client/terminal.h"
#include "raftctl/cluster/changes.h"
#include "raftctl/cluster/status.h"
#include "raftctl/cluster/watch.h"
#include "raftctl/keys/keys.h"

static const struct ctl quiet = {.quiet = true};
static const struct invocation none;

static json_t *parse(const char *text)
{
    json_t *value = json_loads(text, 0, NULL);

    assert_non_null(value);
    return value;
}

static void expect(render_fn *render, const char *json, const char *expected)
{
    struct buf out = BUF_INIT;
    json_t *value = parse(json);

    render(&(struct command_result){&quiet, &none, value}, &out);
    assert_string_equal(buf_str(&out), expected);
    json_decref(value);
    buf_done(&out);
}

/* The second line of status. */
static void expect_health(const char *json, const char *expected)
{
    struct buf out = BUF_INIT;
    json_t *value = parse(json);

    render_status(&(struct command_result){&quiet, &none, value}, &out);
    const char *line = strchr(buf_str(&out), '\n') + 1;
    char health[256] = "";
    assert_in_range(strcspn(line, "\n"), 1, sizeof health - 1);
    memcpy(health, line, strcspn(line, "\n"));
    assert_string_equal(health, expected);
    json_decref(value);
    buf_done(&out);
}

static const char status_json[] =
    "{\"cluster\":{\"id\":\"00112233445566778899aabbccddeeff\",\"name\":\"prod\"},"
    "\"node\":{\"id\":2,\"name\":\"n2\",\"address\":\"10.0.0.2:7400\",\"http\":[\"127.0.0.1:7480\","
    "\"unix:/run/raftd/http.sock\"],\"api\":[\"0.0.0.0:2379\"],"
    "\"api_url\":\"http://10.0.0.2:2379\",\"dns\":[\"127.0.0.1:53\"]},\"state\":\"follower\","
    "\"is_leader\":false,\"role\":\"voter\",\"reason\":null,\"term\":7,\"fence\":7,"
    "\"leader\":{\"id\":10,\"address\":\"10.0.0.10:7400\",\"uri\":null},\"lease_remaining_ms\":0,"
    "\"leader_contact_ms\":41,\"commit_index\":18231,\"applied_index\":18230,\"first_index\":8231,"
    "\"last_index\":18232,\"revision\":9120,\"membership\":{\"index\":18102,\"pending\":true},"
    "\"quorum\":{\"voters\":2,\"need\":2,\"reachable\":2,\"failure_tolerance\":0},"
    "\"members\":[{\"id\":2,\"name\":\"n2\",\"address\":\"10.0.0.2:7400\",\"role\":\"voter\","
    "\"match_index\":null,\"lag\":null,\"contact_ms\":null,\"connected\":true,\"version\":\"0.9."
    "0\",\"answers\":true,\"silent_ms\":0,\"disk\":\"ok\"},"
    "{\"id\":10,\"name\":\"gr\\u00fcn\",\"address\":\"10.0.0.10:7400\",\"role\":\"voter\","
    "\"lag\":0,\"contact_ms\":41,\"connected\":true,\"version\":\"0.9.0\",\"trouble\":null,"
    "\"answers\":true,\"silent_ms\":0,\"disk\":\"stalled\"},"
    "{\"id\":11,\"name\":\"evil\\u001b[2J\",\"address\":\"10.0.0.11:7400\",\"role\":\"learner\","
    "\"lag\":512,\"contact_ms\":9000,\"connected\":false,\"version\":null,"
    "\"answers\":false,\"silent_ms\":9000,\"disk\":null,\"trouble\":\"refused: it \\u001b[2J has "
    "another store, 4 tries\"}],"
    "\"tls\":{\"cert_expires_in_s\":86400,\"ca_expires_in_s\":-1,\"https\":true},"
    "\"disk\":{\"state\":\"ok\",\"log_commit_p99_us\":1410,\"log_bytes\":512,"
    "\"state_bytes\":3221225472,\"log_commit_p50_us\":380,\"free_bytes\":5368709120,"
    "\"reserve_bytes\":1572864,\"state_used_bytes\":3072,\"state_max_bytes\":2097152},"
    "\"health\":{\"status\":\"degraded\",\"summary\":\"degraded: 2 voters, tolerates no failure; "
    "evil\\u001b[2J has not answered for 9.0s; gr\\u00fcn: disk stalled\"},"
    "\"process\":{\"uptime_ms\":90061000}}";

static void status_is_one_screen(void **state)
{
    (void)state;
    expect(
        render_status, status_json,
        "cluster   prod  00112233445566778899aabbccddeeff\n"
        "health    degraded: 2 voters, tolerates no failure; evil?[2J has not answered "
        "for 9.0s; gr\xc3\xbcn: disk stalled\n"
        "node      n2 (node 2)  10.0.0.2:7400  follower, voter, up 1d01h\n"
        "leader    gr\xc3\xbcn  10.0.0.10:7400  term 7, heard 41ms ago\n"
        "log       committed 18231, applied 18230, holds 8231..18232, revision 9120\n"
        "disk      ok, commit p50 0.4ms, p99 1.4ms, free 5.0 GiB, reserved 1.5 MiB\n"
        "data      3.0 KiB of 2.0 MiB, log 512 B, state 3.0 GiB\n"
        "tls       on, certificate expires in 1 day, CA EXPIRED\n"
        "http      https://127.0.0.1:7480, unix:/run/raftd/http.sock\n"
        "api       0.0.0.0:2379  for clients http://10.0.0.2:2379\n"
        "dns       127.0.0.1:53\n"
        "change    a membership change is not committed yet\n"
        "\n"
        "   NAME      ID  ROLE     ADDRESS         LAG  CONTACT  ANSWERS       DISK     VERSION\n"
        "   evil?[2J  11  learner  10.0.0.11:7400  512     9.0s  NO, for 9.0s  -        -\n"
        "   gr\xc3\xbcn      10  leader   10.0.0.10:7400    0     41ms  yes           stalled  "
        "0.9.0\n"
        "*  n2         2  voter    10.0.0.2:7400     -        -  yes           ok       0.9.0\n"
        "evil?[2J: refused: it ?[2J has another store, 4 tries\n");
}

static void lines_fit_a_terminal(void **state)
{
    static const char text[] = "table\n"
                               "health    \x1b[33mdegraded: node 3 has not answered for 5s\x1b[0m\n"
                               "disk      ok, a-word-that-is-longer-than-the-line 1\n"
                               "\n";
    struct buf out = BUF_INIT;

    (void)state;
    buf_put_str(&out, text);
    terminal_wrap(&out, 6, 10, 0);
    assert_string_equal(buf_str(&out), text);
    terminal_wrap(&out, 6, 10, 34);
    assert_string_equal(buf_str(&out), "table\n"
                                       "health    \x1b[33mdegraded: node 3 has not\n"
                                       "          answered for 5s\x1b[0m\n"
                                       "disk      ok,\n"
                                       "          a-word-that-is-longer-than-the-line\n"
                                       "          1\n"
                                       "\n");
    buf_done(&out);
}

static void status_of_a_node_in_no_cluster(void **state)
{
    (void)state;
    expect(
        render_status,
        "{\"cluster\":{\"id\":null,\"name\":null},\"node\":{\"id\":1,\"name\":\"n1\",\"address\":"
        "\"10.0.0.1:7400\"},\"state\":\"unconfigured\",\"role\":null,\"leader\":null,\"term\":0,"
        "\"health\":{\"status\":\"not_member\",\"summary\":"
        "\"unconfigured: this node is in no cluster yet\"}}",
        "cluster   none\n"
        "health    unconfigured: this node is in no cluster yet\n"
        "node      n1 (node 1)  10.0.0.1:7400  unconfigured\n"
        "leader    none  term 0\n"
        "log       committed 0, applied 0, holds 0..0, revision 0\n");
}

/* The daemon's reason says what to do, and is said once. */
static void status_of_a_removed_node(void **state)
{
    (void)state;
    expect(render_status,
           "{\"cluster\":{\"id\":\"00112233445566778899aabbccddeeff\",\"name\":null},\"node\":{"
           "\"id\":3,\"name\":\"n3\",\"address\":\"10.0.0.3:7400\"},\"state\":\"removed\","
           "\"role\":null,\"reason\":\"removed from the cluster: stop it, or reset and add it "
           "again\",\"leader\":null,\"term\":7,\"commit_index\":40,\"applied_index\":40,"
           "\"first_index\":1,\"last_index\":41,\"revision\":9,\"members\":[],"
           "\"health\":{\"status\":\"not_member\",\"summary\":"
           "\"removed from the cluster: stop it, or reset and add it again\"}}",
           "cluster   00112233445566778899aabbccddeeff\n"
           "health    removed from the cluster: stop it, or reset and add it again\n"
           "node      n3 (node 3)  10.0.0.3:7400  removed\n"
           "leader    none  term 7\n"
           "log       committed 40, applied 40, holds 1..41, revision 9\n");
}

static void status_while_leadership_moves(void **state)
{
    (void)state;
    expect(render_status,
           "{\"cluster\":{\"id\":\"c\",\"name\":\"prod\"},\"node\":{\"id\":1,\"name\":\"n1\","
           "\"address\":\"a:1\"},\"state\":\"handing_over\",\"role\":\"voter\",\"leader\":{"
           "\"id\":1,\"address\":\"a:1\"},\"term\":7,\"leader_contact_ms\":0,\"quorum\":{"
           "\"voters\":2,\"need\":2,\"reachable\":2},\"members\":["
           "{\"id\":1,\"address\":\"a:1\",\"role\":\"voter\"},"
           "{\"id\":2,\"address\":\"b:1\",\"role\":\"learner\",\"auto_promote\":true},"
           "{\"id\":3,\"address\":\"c:1\",\"role\":\"learner\",\"auto_promote\":false},"
           "{\"id\":4,\"address\":\"d:1\",\"role\":\"voter\",\"auto_promote\":true}],"
           "\"health\":{\"status\":\"fragile\",\"summary\":"
           "\"2 voters, tolerates no failure\"}}",
           "cluster   prod  c\n"
           "health    2 voters, tolerates no failure\n"
           "node      n1 (node 1)  a:1  handing over, voter\n"
           "leader    node 1  a:1  term 7\n"
           "log       committed 0, applied 0, holds 0..0, revision 0\n"
           "\n"
           "   NAME  ID  ROLE             ADDRESS  LAG  CONTACT  ANSWERS  DISK  VERSION\n"
           "*  -      1  leader           a:1        -        -  -        -     -\n"
           "   -      2  learner (joins)  b:1        -        -  -        -     -\n"
           "   -      3  learner          c:1        -        -  -        -     -\n"
           "   -      4  voter            d:1        -        -  -        -     -\n");
}

static void members_are_sorted_by_name_and_then_by_id(void **state)
{
    static const uint64_t ids[] = {5, 4, 6, 2, 1, 3};
    json_t *members = parse("[{\"id\":3,\"name\":null},{\"id\":2,\"name\":\"web10\"},{\"id\":1},"
                            "{\"id\":6,\"name\":\"web2\"},{\"id\":4,\"name\":\"web2\"},"
                            "{\"id\":5,\"name\":\"db\"}]");
    json_t *sorted = status_sort_members(members);

    (void)state;
    assert_int_equal(json_array_size(sorted), sizeof ids / sizeof *ids);
    for (size_t i = 0; i < sizeof ids / sizeof *ids; i++) {
        assert_int_equal(json_integer_value(json_object_get(json_array_get(sorted, i), "id")),
                         ids[i]);
    }
    json_decref(sorted);
    json_decref(members);
}

static void status_survives_nonsense(void **state)
{
    struct buf out = BUF_INIT;
    static const char *const values[] = {
        "{}", "[]", "{\"members\":[1,null,{}],\"leader\":{}}",
        "{\"state\":3,\"node\":{\"http\":[1]},\"disk\":{},\"members\":{}}"};

    (void)state;
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        json_t *value = parse(values[i]);
        render_status(&(struct command_result){&quiet, &none, value}, &out);
        render_members(&(struct command_result){&quiet, &none, value}, &out);
        render_leader(&(struct command_result){&quiet, &none, value}, &out);
        render_list(&(struct command_result){&quiet, &none, value}, &out);
        render_member_role(&(struct command_result){&quiet, &none, value}, &out);
        render_removed_member(&(struct command_result){&quiet, &none, value}, &out);
        render_replaced_member(&(struct command_result){&quiet, &none, value}, &out);
        render_handover(&(struct command_result){&quiet, &none, value}, &out);
        render_watch_line(value, &out);
        state_put_summary(value, &out);
        json_decref(value);
    }
    render_watch_line(NULL, &out);
    assert_non_null(strstr(buf_str(&out), "no leader"));
    buf_done(&out);
}

#define LED "\"state\":\"follower\",\"leader\":{\"id\":1}"
#define QUORUM(v, n, r) "\"quorum\":{\"voters\":" #v ",\"need\":" #n ",\"reachable\":" #r "}"

static void expect_where(const char *json, const char *text)
{
    struct buf out = BUF_INIT;
    json_t *value = parse(json);

    state_put_summary(value, &out);
    assert_string_equal(buf_str(&out), text);
    json_decref(value);
    buf_done(&out);
}

static void the_state_after_a_wait_has_the_reason(void **state)
{
    (void)state;
    expect_where("{\"state\":\"forming\",\"term\":0,\"leader\":null,\"reason\":\"forming: no\"}",
                 "this node is forming in term 0, no leader is known: forming: no");
    expect_where("{\"state\":\"follower\",\"term\":3,\"reason\":\"electing for 5 ms\"}",
                 "this node is follower in term 3, no leader is known");
    expect_where("{\"state\":\"handing_over\",\"term\":3,\"leader\":null}",
                 "this node is handing over in term 3, no leader is known");
    expect_where("{\"state\":\"follower\",\"term\":3,\"leader\":{\"id\":2}}",
                 "this node is follower in term 3, node 2 leads");
}

static void the_verdict_of_raftd_is_shown_as_it_is(void **state)
{
    (void)state;
    expect_health("{" LED "," QUORUM(3, 2, 1) ",\"health\":{\"status\":\"healthy\",\"summary\":"
                                              "\"all is \\u001b well\",\"tolerates\":1}}",
                  "health    all is ? well");
    expect_health("{" LED "," QUORUM(3, 2, 3) ",\"health\":{\"status\":\"not known here\"}}",
                  "health    degraded");
}

static void watch_says_states_as_words(void **state)
{
    struct buf out = BUF_INIT;
    json_t *value = parse("{\"state\":\"handing_over\",\"term\":3,\"leader\":null}");

    (void)state;
    render_watch_line(value, &out);
    assert_string_equal(buf_str(&out), "term 3  no leader  this node: handing over\n");
    json_decref(value);
    buf_done(&out);
}

static void changes(void **state)
{
    (void)state;
    expect(render_member_role, "{\"id\":4,\"role\":\"voter\",\"index\":12}",
           "node 4 is a voter (index 12)\n");
    expect(render_member_role, "{\"id\":4,\"role\":null}", "node 4 is a member\n");
    expect(render_member_role, "{\"id\":4,\"role\":\"\\u001b[2J\"}", "node 4 is a ?[2J\n");
    expect(render_member_role, "{}", "node - is a member\n");
    expect(render_removed_member, "{\"id\":3,\"index\":15}", "node 3 removed (index 15)\n");
    expect(render_removed_member, "{\"id\":3}", "node 3 removed\n");
    expect(render_replaced_member, "{\"added\":5,\"removed\":3,\"index\":20}",
           "node 5 replaces node 3 (index 20)\n");
    expect(render_replaced_member, "{}", "node - replaces node -\n");
    expect(render_handover, "{\"from\":1,\"to\":2,\"term\":8,\"gap_ms\":4}",
           "node 1 handed over to node 2, term 8, writes waited 4ms\n");
    expect(render_handover, "{\"from\":1,\"to\":2,\"term\":8,\"gap_ms\":1250}",
           "node 1 handed over to node 2, term 8, writes waited 1.2s\n");
    expect(render_handover, "{\"from\":1,\"to\":2,\"term\":8,\"gap_ms\":null}",
           "node 1 handed over to node 2, term 8\n");
    expect(render_handover, "{\"from\":1,\"to\":2,\"term\":null,\"gap_ms\":null}",
           "node 1 is handing over to node 2\n");
    expect(render_handover, "{\"from\":1,\"to\":null,\"term\":null}", "node 1 is handing over\n");
    expect(render_handover, "{\"from\":2,\"to\":2,\"term\":8,\"gap_ms\":0}",
           "node 2 leads already\n");
    expect(render_handover, "{}", "node - is handing over\n");
}

static void small_answers(void **state)
{
    (void)state;
    expect(render_put, "{\"revision\":12,\"index\":40,\"term\":7}", "revision 12\n");
    expect(render_del, "{\"deleted\":1,\"revision\":13}", "deleted 1, revision 13\n");
    expect(render_is_leader, "{\"is_leader\":true,\"fence\":7,\"lease_remaining_ms\":790}",
           "yes, fence 7, for another 790ms\n");
    expect(render_is_leader, "{\"is_leader\":false}", "no\n");
    expect(render_leader,
           "{\"leader\":{\"id\":1,\"address\":\"a:1\",\"uri\":\"amqp://x\"},\"term\":7}",
           "leader 1  a:1  amqp://x  term 7\n");
    expect(render_leader, "{\"leader\":{\"id\":1,\"address\":\"a:1\",\"uri\":\"\"},\"term\":7}",
           "leader 1  a:1  term 7\n");
    expect(render_members, "{\"members\":[]}", "");
    expect(render_members,
           "{\"pending\":true,\"members\":[{\"id\":1,\"name\":\"n1\",\"role\":\"voter\","
           "\"address\":\"a:1\",\"uri\":\"\"}]}",
           "ID  NAME  ROLE   ADDRESS  URI  ANSWERS  DISK\n 1  n1    voter  a:1      -    -        "
           "-\n");
}

static void list_shows_any_bytes_on_one_line(void **state)
{
    (void)state;
    expect(render_list, "{\"kvs\":[]}", "");
    expect(render_list,
           "{\"kvs\":[{\"key\":\"a\",\"value\":\"x\\ny\\tz\\\\\\u0007\\u00fc\"},"
           "{\"key_base64\":\"/w==\",\"value_base64\":\"AP9h\"},{\"key\":\"z\",\"value\":\"\"}]}",
           "a\tx\\ny\\tz\\\\\\x07\xc3\xbc\n\\xff\t\\x00\\xffa\nz\t\n");
}

static void values_come_out_as_they_went_in(void **state)
{
    static const char *const cases[][3] = {
        {"{\"value\":\"\"}", "", "0"},
        {"{\"value\":\"a\\u0000b\"}", "a\0b", "3"},
        {"{\"value_base64\":\"\"}", "", "0"},
        {"{\"value_base64\":\"/w==\"}", "\xff", "1"},
        {"{\"value_base64\":\"//4=\"}", "\xff\xfe", "2"},
        {"{\"value_base64\":\"+/8A\"}", "\xfb\xff\0", "3"},
        {"{\"value_base64\":\"+/8AYQ==\"}", "\xfb\xff\0a", "4"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct buf out = BUF_INIT;
        json_t *value = json_loads(cases[i][0], JSON_ALLOW_NUL, NULL);
        assert_true(answer_put_bytes(value, "value", &out));
        assert_int_equal(out.size, cases[i][2][0] - '0');
        if (out.size) {
            assert_memory_equal(out.data, cases[i][1], out.size);
        }
        json_decref(value);
        buf_done(&out);
    }
}

static void invalid_bytes(void **state)
{
    static const char *const cases[] = {"{}", "{\"value\":3}", "{\"value_base64\":\"a*bc\"}",
                                        "{\"value_base64\":7}"};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct buf out = BUF_INIT;
        json_t *value = parse(cases[i]);
        assert_false(answer_put_bytes(value, "value", &out));
        assert_int_equal(out.size, 0);
        json_decref(value);
        buf_done(&out);
    }
}

static bool met(enum wait_condition what, const char *json)
{
    json_t *value = parse(json);
    bool result = wait_condition_is_met(what, value);

    json_decref(value);
    return result;
}

static void wait_conditions(void **state)
{
    (void)state;
    assert_true(met(WAIT_HAS_LEADER, "{\"leader\":{\"id\":1}}"));
    assert_false(met(WAIT_HAS_LEADER, "{\"leader\":null}"));
    assert_false(met(WAIT_HAS_LEADER, "{}"));
    assert_true(met(WAIT_LEADER, "{\"state\":\"leader\",\"lease_remaining_ms\":5}"));
    assert_false(met(WAIT_LEADER, "{\"state\":\"leader\",\"lease_remaining_ms\":0}"));
    assert_false(met(WAIT_LEADER, "{\"state\":\"follower\",\"lease_remaining_ms\":5}"));
    assert_false(met(WAIT_LEADER, "{}"));
    assert_true(met(WAIT_LEADER, "{\"is_leader\":true}"));
    assert_false(
        met(WAIT_LEADER, "{\"is_leader\":false,\"state\":\"leader\",\"lease_remaining_ms\":5}"));
    assert_true(met(WAIT_VOTER, "{\"state\":\"follower\"}"));
    assert_true(met(WAIT_VOTER, "{\"state\":\"handing_over\"}"));
    assert_false(met(WAIT_VOTER, "{\"state\":\"learner\"}"));
    assert_false(met(WAIT_VOTER, "{}"));
    assert_true(met(WAIT_VOTER, "{\"state\":\"x\",\"role\":\"voter\"}"));
    assert_false(met(WAIT_VOTER, "{\"state\":\"follower\",\"role\":\"learner\"}"));
    assert_false(met(WAIT_CAUGHT_UP, "{\"leader\":{\"id\":1}}"));
}

static uint64_t target(const char *json)
{
    json_t *value = parse(json);
    uint64_t result = wait_catch_up_index(value);

    json_decref(value);
    return result;
}

static void wait_targets(void **state)
{
    (void)state;
    assert_int_equal(target("{\"leader\":null,\"commit_index\":9}"), 0);
    assert_int_equal(target("{\"leader\":{},\"commit_index\":9}"), 9);
    assert_int_equal(target("{\"leader\":{},\"commit_index\":9,\"node\":{\"id\":2},\"members\":["
                            "{\"id\":1,\"match_index\":50,\"lag\":0},"
                            "{\"id\":2,\"match_index\":8,\"lag\":12}]}"),
                     20);
    assert_int_equal(target("{\"leader\":{},\"commit_index\":9,\"node\":{\"id\":2},\"members\":["
                            "{\"id\":2,\"match_index\":null,\"lag\":null}]}"),
                     9);
}

static void status_shows_the_bound_address(void **state)
{
    static const char *const cases[][2] = {
        {"{\"node\":{\"address\":\"n1:1\",\"listen\":\"10.0.0.1:1\"}}",
         "  n1:1  -; listens on 10.0.0.1:1\n"},
        {"{\"node\":{\"address\":\"10.0.0.1:1\",\"listen\":\"10.0.0.1:1\"}}", "  10.0.0.1:1  -\n"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct buf out = BUF_INIT;
        json_t *value = parse(cases[i][0]);
        render_status(&(struct command_result){&quiet, &none, value}, &out);
        assert_non_null(strstr(buf_str(&out), cases[i][1]));
        json_decref(value);
        buf_done(&out);
    }
}

static void the_member_table_fits_a_terminal(void **state)
{
    struct buf out = BUF_INIT;
    json_t *value = parse(status_json);
    json_t *member = json_array_get(json_object_get(value, "members"), 0);
    int saved = dup(STDOUT_FILENO);
    int ends[2];

    (void)state;
    json_object_set_new(member, "address", json_string("192.168.100.101:17400"));
    assert_int_equal(openpty(&ends[0], &ends[1], NULL, NULL, NULL), 0);
    assert_int_equal(dup2(ends[1], STDOUT_FILENO), STDOUT_FILENO);
    render_status(&(struct command_result){&quiet, &none, value}, &out);
    assert_int_equal(dup2(saved, STDOUT_FILENO), STDOUT_FILENO);
    assert_int_equal(close(saved) | close(ends[0]) | close(ends[1]), 0);
    assert_non_null(
        strstr(buf_str(&out),
               "\n  NAME     ID ROLE    ADDRESS               LAG ANSWERS      DISK    VERSION\n"));
    assert_non_null(
        strstr(buf_str(&out),
               "\n* n2        2 voter   192.168.100.101:17400   - yes          ok      0.9.0\n"));
    json_decref(value);
    buf_done(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_member_table_fits_a_terminal),
        cmocka_unit_test(status_shows_the_bound_address),
        cmocka_unit_test(status_is_one_screen),
        cmocka_unit_test(lines_fit_a_terminal),
        cmocka_unit_test(status_of_a_node_in_no_cluster),
        cmocka_unit_test(status_of_a_removed_node),
        cmocka_unit_test(status_while_leadership_moves),
        cmocka_unit_test(members_are_sorted_by_name_and_then_by_id),
        cmocka_unit_test(status_survives_nonsense),
        cmocka_unit_test(the_verdict_of_raftd_is_shown_as_it_is),
        cmocka_unit_test(the_state_after_a_wait_has_the_reason),
        cmocka_unit_test(watch_says_states_as_words),
        cmocka_unit_test(changes),
        cmocka_unit_test(small_answers),
        cmocka_unit_test(list_shows_any_bytes_on_one_line),
        cmocka_unit_test(values_come_out_as_they_went_in),
        cmocka_unit_test(invalid_bytes),
        cmocka_unit_test(wait_conditions),
        cmocka_unit_test(wait_targets),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
