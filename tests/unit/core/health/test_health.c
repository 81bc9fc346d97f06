/* The verdict for each situation: its word, its line, and the number of failures it tolerates. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "core/health/differences.h"
#include "core/health/health.h"

enum { MEMBERS = 5 };

struct situation {
    struct health_facts facts;
    struct health_member members[MEMBERS];
};

/* The facts of node 1 in a healthy cluster. */
static struct situation well(uint32_t voters)
{
    struct situation s = {.facts = {.self = 1,
                                    .state = "follower",
                                    .leader_known = true,
                                    .voters = voters,
                                    .quorum_size = voters / 2 + 1,
                                    .reachable_voters = voters,
                                    .disk_state = "ok",
                                    .free_bytes = HEALTH_UNKNOWN,
                                    .reserve_bytes = HEALTH_UNKNOWN,
                                    .members_count = voters}};

    for (uint32_t i = 0; i < voters; i++) {
        s.members[i] = (struct health_member){
            .id = i + 1, .name = "", .is_responsive = true, .disk_state = "ok"};
    }
    return s;
}

static void silence(struct situation *s, uint32_t id, uint64_t ms)
{
    s->members[id - 1].is_responsive = false;
    s->members[id - 1].silent_ms = ms;
    s->facts.reachable_voters--;
}

static struct health judge(const struct health_facts *facts, struct buf *line)
{
    struct problem_list problems = {0};

    health_find_problems(facts, &problems);
    return health_evaluate(facts, &problems, line);
}

static void expect(struct situation *s, enum health_status status, uint64_t tolerates,
                   const char *line)
{
    struct buf out = BUF_INIT;

    s->facts.members = s->members;
    struct health h = judge(&s->facts, &out);
    assert_string_equal(buf_str(&out), line);
    assert_string_equal(health_status_name(h.status), health_status_name(status));
    assert_int_equal(h.tolerated_failures, tolerates);
    buf_done(&out);
}

static void a_healthy_cluster_reports_what_it_tolerates(void **state)
{
    struct situation three = well(3);
    struct situation five = well(5);

    (void)state;
    expect(&three, HEALTH_HEALTHY, 1, "healthy: 3 voters, tolerates 1 failure");
    expect(&five, HEALTH_HEALTHY, 2, "healthy: 5 voters, tolerates 2 failures");
}

static void one_or_two_voters_are_fragile(void **state)
{
    struct situation one = well(1);
    struct situation two = well(2);

    (void)state;
    expect(&one, HEALTH_FRAGILE, 0, "1 voter, tolerates no failure");
    expect(&two, HEALTH_FRAGILE, 0, "2 voters, tolerates no failure");
}

static void a_silent_member_is_named_with_its_time(void **state)
{
    struct situation s = well(3);
    struct situation five = well(5);
    struct situation learner = well(3);

    (void)state;
    silence(&s, 3, 125000);
    s.members[2].name = "c";
    expect(&s, HEALTH_DEGRADED, 0,
           "degraded: 2 of 3 voters reachable, tolerates no failure; c has not answered "
           "for 2m05s");
    silence(&five, 2, HEALTH_UNKNOWN);
    expect(&five, HEALTH_DEGRADED, 1,
           "degraded: 4 of 5 voters reachable, tolerates 1 failure; node 2 does not answer");
    silence(&learner, 3, 700);
    learner.facts.reachable_voters = 3; /* it has no vote */
    expect(&learner, HEALTH_DEGRADED, 1,
           "degraded: 3 voters, tolerates 1 failure; node 3 has not answered for 700ms");
}

static void all_members_report_a_disk_that_does_not_work(void **state)
{
    struct situation own = well(3);
    struct situation others = well(3);

    (void)state;
    own.facts.disk_state = own.members[0].disk_state = "low";
    own.facts.free_bytes = 1024;
    own.facts.reserve_bytes = 1 << 20;
    expect(&own, HEALTH_DEGRADED, 1,
           "degraded: 3 voters, tolerates 1 failure; node 1: disk low (1.0 KiB free, 1.0 MiB in "
           "reserve)");
    own.facts.disk_state = "stalled";
    own.facts.reason = "disk: a log commit is overdue";
    own.facts.disk_reason = "a log commit is overdue";
    expect(
        &own, HEALTH_DEGRADED, 1,
        "degraded: 3 voters, tolerates 1 failure; node 1: disk stalled: a log commit is overdue");
    own.facts.reason = "late";
    own.facts.disk_reason = NULL;
    expect(&own, HEALTH_DEGRADED, 1,
           "degraded: 3 voters, tolerates 1 failure; node 1: disk stalled; late");
    others.members[1].disk_state = "stalled";
    others.members[2].disk_state = NULL; /* not reported */
    expect(&others, HEALTH_DEGRADED, 1,
           "degraded: 3 voters, tolerates 1 failure; node 2: disk stalled");
    silence(&others, 2, 700);
    others.members[1].disk_state = "stalled";
    expect(&others, HEALTH_DEGRADED, 0,
           "degraded: 2 of 3 voters reachable, tolerates no failure; node 2 has not answered for "
           "700ms, and last reported a stalled disk");
}

static void a_cluster_with_unknown_numbers_is_not_healthy(void **state)
{
    struct situation s = well(3);

    (void)state;
    s.facts.reachable_voters = HEALTH_UNKNOWN;
    expect(&s, HEALTH_DEGRADED, 0,
           "degraded: a leader is known, but has not reported on the members yet");
}

static void a_missing_link_is_named(void **state)
{
    struct situation s = well(3);

    (void)state;
    s.members[2].name = "web3";
    s.members[1].missing_links = 4;
    s.facts.tolerance_lost_to_links = 1;
    expect(&s, HEALTH_DEGRADED, 0,
           "degraded: 3 voters, tolerates no failure; node 2 cannot reach web3");
    s = well(5);
    s.members[1].missing_links = 4 | 8 | 16;
    s.members[2].missing_links = 2 | 8 | 16;
    s.facts.tolerance_lost_to_links = 1;
    expect(&s, HEALTH_DEGRADED, 1,
           "degraded: 5 voters, tolerates 1 failure; node 2 and node 3 cannot reach each other; "
           "node 2 cannot reach node 4; node 2 cannot reach node 5; node 3 cannot reach node 4; "
           "node 3 cannot reach node 5");
}

static void a_hand_over_is_no_fault(void **state)
{
    struct situation s = well(3);

    (void)state;
    s.facts.state = "handing_over";
    s.facts.leader_known = false;
    s.facts.is_leadership_moving = true;
    s.facts.reason = "hands over to node 2";
    expect(&s, HEALTH_HEALTHY, 1, "healthy: 3 voters, tolerates 1 failure; hands over to node 2");
    silence(&s, 2, 1000);
    silence(&s, 3, 1000);
    expect(&s, HEALTH_NO_QUORUM, 0,
           "NO QUORUM: 1 of 3 voters reachable, 2 needed; node 2 has not answered for 1.0s; node 3 "
           "has not answered for 1.0s; hands over to node 2");
}

static void a_cluster_without_a_leader(void **state)
{
    struct situation s = well(3);

    (void)state;
    s.facts.leader_known = false;
    s.facts.reason = "electing";
    expect(&s, HEALTH_NO_LEADER, 0, "NO LEADER: 3 of 3 voters reachable; electing");
    s.facts.reachable_voters = HEALTH_UNKNOWN;
    s.facts.reason = NULL;
    expect(&s, HEALTH_NO_LEADER, 0, "NO LEADER");
    s = well(3);
    s.facts.is_behind = true;
    s.facts.reason = "cannot apply";
    expect(&s, HEALTH_NO_LEADER, 0, "BEHIND: 3 of 3 voters reachable; cannot apply");
    s.facts.is_cut_off = true;
    s.facts.reason = "node 1 cannot reach node 2";
    expect(&s, HEALTH_NO_LEADER, 0, "CUT OFF: node 1 cannot reach node 2");
    s = well(3);
    s.facts.state = "learner";
    s.facts.leader_known = false;
    s.facts.reachable_voters = 1;
    expect(&s, HEALTH_NO_QUORUM, 0, "CUT OFF: 1 of 3 voters reachable, 2 needed");
}

static void a_node_that_is_in_no_cluster(void **state)
{
    static const struct {
        const char *state, *reason, *line;
    } cases[] = {
        {"unconfigured", "", "unconfigured: this node is in no cluster yet"},
        {"forming", NULL, "forming: a new cluster waits for its members"},
        {"forming", "forming: node 2 refused this node", "forming: node 2 refused this node"},
        {"joining", "", "joining: this node waits for the membership"},
        {"removed", "removed from x: stop it", "removed from x: stop it"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct situation s = {.facts = {.state = cases[i].state, .reason = cases[i].reason}};
        expect(&s, HEALTH_NOT_MEMBER, 0, cases[i].line);
    }
}

static bool advises(struct situation *s, enum problem_code code, const char *words)
{
    struct problem_list problems = {0};

    s->facts.members = s->members;
    health_find_problems(&s->facts, &problems);
    PROBLEM_EACH (p, &problems) {
        if (p->code == code) {
            return strstr(p->advice, words) != NULL;
        }
    }
    fail_msg("%s is not listed", problem_table[code].code_name);
    return false;
}

static void no_change_of_the_members_is_advised_without_a_quorum(void **state)
{
    struct situation s = well(3);

    (void)state;
    silence(&s, 2, 60000);
    assert_true(advises(&s, PROBLEM_MEMBER_SILENT, "remove-server"));
    silence(&s, 3, 60000);
    assert_false(advises(&s, PROBLEM_MEMBER_SILENT, "remove-server"));
    (void)snprintf(s.members[1].silence_advice, PROBLEM_ADVICE_SIZE, "Run raftctl replace-server.");
    assert_true(advises(&s, PROBLEM_MEMBER_SILENT, "Start raftd on"));
}

static void a_node_that_waits_for_its_cluster_is_not_advised_to_found_one(void **state)
{
    struct situation s = {.facts.state = "unconfigured"};

    (void)state;
    assert_true(advises(&s, PROBLEM_NOT_MEMBER, "raftctl init"));
    s.facts.state = "joining";
    assert_false(advises(&s, PROBLEM_NOT_MEMBER, "raftctl init"));
    s.facts.state = "forming";
    assert_false(advises(&s, PROBLEM_NOT_MEMBER, "raftctl init"));
    assert_true(advises(&s, PROBLEM_NOT_MEMBER, "Start raftd on all founding members"));
}

static void a_member_that_could_not_return_is_named(void **state)
{
    struct situation s = well(3);

    (void)state;
    s.facts.tolerance_lost_to_links = 1;
    s.members[1].tls_fault = "it is late";
    expect(&s, HEALTH_DEGRADED, 0,
           "degraded: 3 voters, tolerates no failure; node 2 cannot make a new connection: it is "
           "late");
    s.members[0].tls_fault = s.members[2].tls_fault = "it is late";
    s.facts.leader_known = false;
    expect(&s, HEALTH_NO_LEADER, 0,
           "NO LEADER: 3 of 3 voters reachable; no member can make a new connection: on each, it "
           "is late");
}

static void a_setting_differs_only_between_members_that_tell_it(void **state)
{
    struct health_settings members[] = {{1, "a", {{0}}, false},   {2, "b", {{500}}, false},
                                        {3, "c", {{500}}, false}, {4, "d", {{500}}, false},
                                        {5, "e", {{500}}, false}, {6, NULL, {{500}}, false}};
    struct buf text = BUF_INIT;

    (void)state;
    health_put_setting_mismatch(members, 6, SHARED_ELECTION_TIMEOUT, &text);
    assert_int_equal(text.size, 0);
    members[5].reported.values[SHARED_ELECTION_TIMEOUT] = 2000;
    health_put_setting_mismatch(members, 6, SHARED_ELECTION_TIMEOUT, &text);
    assert_string_equal(buf_str(&text),
                        "raft.election_timeout has to be the same on all members, but "
                        "is 500ms on b, c, d and 1 more, and 2s on node 6");
    buf_done(&text);
}

static void a_new_copy_is_awaited_only_if_it_decides(void **state)
{
    struct situation all[] = {well(3), well(1), well(5)};
    struct buf line = BUF_INIT;

    (void)state;
    all[2].members[1].disk_state = "slow";
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        all[i].facts.members = all[i].members;
        all[i].facts.probation_left_ms = 7;
        assert_int_equal(judge(&all[i].facts, &line).probation_left_ms, i ? 0 : 7);
    }
    buf_done(&line);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_healthy_cluster_reports_what_it_tolerates),
        cmocka_unit_test(one_or_two_voters_are_fragile),
        cmocka_unit_test(a_silent_member_is_named_with_its_time),
        cmocka_unit_test(all_members_report_a_disk_that_does_not_work),
        cmocka_unit_test(a_cluster_with_unknown_numbers_is_not_healthy),
        cmocka_unit_test(a_missing_link_is_named),
        cmocka_unit_test(a_member_that_could_not_return_is_named),
        cmocka_unit_test(a_new_copy_is_awaited_only_if_it_decides),
        cmocka_unit_test(a_hand_over_is_no_fault),
        cmocka_unit_test(a_cluster_without_a_leader),
        cmocka_unit_test(a_node_that_is_in_no_cluster),
        cmocka_unit_test(no_change_of_the_members_is_advised_without_a_quorum),
        cmocka_unit_test(a_node_that_waits_for_its_cluster_is_not_advised_to_found_one),
        cmocka_unit_test(a_setting_differs_only_between_members_that_tell_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
