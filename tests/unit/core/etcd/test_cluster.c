/* The status, the members, and the move of the leadership. */
#include <stdio.h>

#include "ask.h"

#define MOVE "maintenance/transfer-leadership"

static void the_status_has_what_etcdctl_prints(void **state)
{
    desk_open(state, 1, 1);
    const char *status = ask("maintenance/status", "{}");
    assert_has(status, "\"version\":\"3.6.0\",\"dbSize\":\"1\",\"leader\":\"1\"");
    assert_has(status, "\"dbSizeInUse\":\"1\",\"storageVersion\":\"3.6.0\","
                       "\"dbSizeQuota\":\"67108864\",\"downgradeInfo\":{}}");
    assert_has(ask("maintenance/alarm", "{'action':'ACTIVATE'}"), "\"raft_term\":\"2\"}}");
}

/* Node 2 has a loopback URL. */
static bool lists_url_of_peer_at(const char *address)
{
    struct peer_hello hello = *node_peer_hello(desk.calls.config.node, 2);
    struct raft_member *member = (struct raft_member *)(uintptr_t)rig_member(desk.rig, 1, 2);

    (void)snprintf(member->address, sizeof member->address, "%s", address);
    (void)snprintf(hello.api_url, sizeof hello.api_url, "http://127.0.0.1:2379");
    node_on_hello(desk.calls.config.node, &hello);
    return strstr(ask("cluster/member/list", "{}"), hello.api_url);
}

static void a_loopback_url_is_listed_for_a_member_on_this_host(void **state)
{
    desk_open(state, 2, 1);
    assert_true(lists_url_of_peer_at("localhost:7400"));
    assert_false(lists_url_of_peer_at("192.0.2.2:7400"));
}

static void a_linearizable_list_needs_a_leader(void **state)
{
    desk_open(state, 2, 2);
    assert_has(ask("cluster/member/list", "{'linearizable':true}"), "\"ID\":\"2\"");
    rig_kill(desk.rig, 1);
    assert_has(ask("cluster/member/list", "{}"), "\"ID\":\"2\"");
    assert_null(strstr(ask("cluster/member/list", "{'linearizable':true}"), "members"));
}

/* The second request goes to a follower. */
static void a_move_is_answered_when_the_target_leads(void **state)
{
    desk_open(state, 3, 1);
    assert_has(ask(MOVE, "{'targetID':3}"), "header");
    assert_int_equal(rig_leader(desk.rig), 3);
    assert_has(ask(MOVE, "{'targetID':2}"), "header");
    assert_int_equal(rig_leader(desk.rig), 2);
    assert_has(ask(MOVE, "{'targetID':2}"), "header");
}

static void a_move_needs_a_voter_that_answers(void **state)
{
    static const char bad[] = "etcdserver: bad leader transferee";

    desk_open(state, 4, 1);
    assert_code(rig_do(desk.rig, 1, &(struct peer_change){.kind = PEER_CHANGE_DEMOTE, .id = 4}), 0);
    assert_string_equal(ask(MOVE, "{}"), bad);
    assert_string_equal(ask(MOVE, "{'targetID':4}"), bad);
    assert_string_equal(ask(MOVE, "{'targetID':5}"), bad);
    assert_string_equal(ask(MOVE, "{'targetID':4294967298}"), bad);
    rig_kill(desk.rig, 3);
    desk_run(1000);
    assert_has(ask(MOVE, "{'targetID':3}"), "raftd: the link to n3 is down");
    assert_int_equal(rig_leader(desk.rig), 1);
}

static void a_user_with_a_prefix_may_not_move_the_leader(void **state)
{
    static const struct user user = {.name = "a", .key_prefix = "a/"};
    struct client c;

    desk_open(state, 3, 1);
    struct call *call = call_of(&c, MOVE, "{'targetID':2}", note_json);
    call->user = &user;
    desk_start(&c, call);
    assert_int_equal(desk_failure(&c), -RD_EPERMISSION);
}

static void a_client_may_leave_during_a_move(void **state)
{
    struct client c;

    desk_open(state, 3, 1);
    desk_start(&c, call_of(&c, MOVE, "{'targetID':2}", note_json));
    desk_run(1);
    calls_mark_client_left(c.call);
    desk_run(1000);
    assert_true(c.is_cut);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        desk_test(the_status_has_what_etcdctl_prints),
        desk_test(a_loopback_url_is_listed_for_a_member_on_this_host),
        desk_test(a_linearizable_list_needs_a_leader),
        desk_test(a_move_is_answered_when_the_target_leads),
        desk_test(a_move_needs_a_voter_that_answers),
        desk_test(a_user_with_a_prefix_may_not_move_the_leader),
        desk_test(a_client_may_leave_during_a_move),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
