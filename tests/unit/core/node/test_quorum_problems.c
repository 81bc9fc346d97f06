/* The problems of core/scan/quorum.c, as each member lists them. */
#include "asking.h"

#include <stdio.h>

#include "core/scan/problem_scan.h"

/* Returns the subjects of that code at this member, or else their advice. */
static const char *listed(struct rig *g, raft_id at, enum problem_code code, bool wants_advice)
{
    static const struct lock_scan no_locks;
    static struct scan_result result;
    static char text[1024];
    struct buf line = BUF_INIT;

    problem_scan_run(&(struct problem_scan){0}, g->nodes[at],
                     &(struct scan_input){.now = g->now, .locks = &no_locks}, &result, &line);
    line.size = 0;
    for (uint32_t i = 0; i < result.problems.count; i++) {
        const struct problem *p = &result.problems.items[i];

        if (p->code == code) {
            buf_put_str(&line, wants_advice ? p->advice : p->subject);
        }
    }
    (void)snprintf(text, sizeof text, "%s", buf_str(&line));
    buf_done(&line);
    return text;
}

static void only_a_cluster_at_several_sites_has_one_that_it_cannot_lose(void **state)
{
    /* A letter is the site of a voter, and a dot stands for none. */
    static const char *const cases[][2] = {
        {"a", ""},    {"aaa", ""},    {"...", ""},   {"aa.", ""},   {"a..", ""},    {"ab.", ""},
        {"abc", ""},  {"aabbc", ""},  {"aab..", ""}, {"aab", "a"},  {"baa", "a"},   {"aaabb", "a"},
        {"ab", "ab"}, {"abba", "ab"}, {"aabc", "a"}, {"aab.", "a"}, {"aaab.", "a"}, {"aaabc", "a"}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const uint32_t count = (uint32_t)strlen(cases[i][0]);
        struct rig g;

        rig_grow(&g, count + 1, count);
        assert_code(add_learner(&g, 1, count + 1), 0);
        node_set_site(g.nodes[count + 1], "z");
        for (raft_id id = 1; id <= count; id++) {
            const char site[] = {cases[i][0][id - 1], 0};

            node_set_site(g.nodes[id], site[0] == '.' ? "" : site);
        }
        rig_run(&g, 1000);
        assert_string_equal(listed(&g, 1, PROBLEM_SITE_HOLDS_QUORUM, false), "");
        rig_run(&g, 11000);
        assert_string_equal(listed(&g, 1, PROBLEM_SITE_HOLDS_QUORUM, false), cases[i][1]);
        rig_done(&g);
    }
}

static void grow_with_learners(struct rig *g, uint32_t voters, uint32_t learners)
{
    rig_grow(g, voters + learners, voters);
    for (raft_id id = voters + 1; id <= voters + learners; id++) {
        assert_code(add_learner(g, 1, id), 0);
    }
    rig_run(g, 1000);
}

static void assert_replaceable(struct rig *g, mono_ms after, const char *voters)
{
    rig_run(g, after);
    assert_string_equal(listed(g, 1, PROBLEM_LEARNER_CAN_VOTE, false), voters);
    assert_string_equal(listed(g, 2, PROBLEM_LEARNER_CAN_VOTE, false), voters);
}

static void a_voter_that_has_stopped_cleanly_has_the_time_of_a_reboot(void **state)
{
    (void)state;
    struct rig g;

    grow_with_learners(&g, 3, 1);
    rig_kill(&g, 3);
    assert_replaceable(&g, 28000, "");
    assert_replaceable(&g, 4000, "n3");
    rig_restart(&g, 3);
    assert_replaceable(&g, 2000, "");
    rig_retire(&g, 3, 1000);
    rig_run(&g, 100);
    rig_kill(&g, 3);
    assert_replaceable(&g, 298000, "");
    assert_replaceable(&g, 4000, "n3");
    give_permit(&g, 3, 3);
    assert_replaceable(&g, 1000, "");
    rig_done(&g);
}

static void each_dead_voter_gets_another_learner_that_has_caught_up(void **state)
{
    (void)state;
    struct rig g;

    grow_with_learners(&g, 5, 4);
    rig_kill(&g, 4);
    rig_kill(&g, 5);
    rig_kill(&g, 6);
    starved = 7;
    g.drop = drop_appends;
    fill(&g, 1, 10);
    assert_replaceable(&g, 32000, "n4n5");
    const char *advice = listed(&g, 2, PROBLEM_LEARNER_CAN_VOTE, true);
    assert_non_null(strstr(advice, "raftctl replace-server n4 n8."));
    assert_non_null(strstr(advice, "raftctl replace-server n5 n9."));
    rig_kill(&g, 8);
    rig_kill(&g, 9);
    assert_replaceable(&g, 2000, "");
    rig_done(&g);
}

static void switch_swaps_on(struct rig *g)
{
    for (raft_id id = 1; id <= g->count; id++) {
        node_set_replace_after(g->nodes[id], 5000);
        node_set_drained(g->nodes[id], false); /* a node reports on its host only after this call */
    }
}

static void a_warning_stands_until_the_chosen_learner_votes(void **state)
{
    (void)state;
    struct rig g;

    grow_with_learners(&g, 3, 1);
    switch_swaps_on(&g);
    rig_kill(&g, 3);
    rig_run(&g, 4500);
    held_above = rig_view(&g, 1).last_index + 1; /* the trial passes, and the swap waits */
    g.drop = drop_memberships;
    for (int i = 0; i < 1000 && !rig_member(&g, 1, 4)->auto_promote; i++) {
        rig_step(&g);
    }
    rig_kill(&g, 4);
    rig_run(&g, 10);
    g.drop = NULL;
    rig_run(&g, 1000);
    assert_string_equal(listed(&g, 2, PROBLEM_PROMOTION_PENDING, false), "");
    rig_run(&g, 6000);
    assert_string_equal(listed(&g, 2, PROBLEM_PROMOTION_PENDING, false), "n4");
    rig_restart(&g, 4);
    rig_run(&g, 2000);
    assert_true(rig_member(&g, 1, 4)->role == RAFT_VOTER);
    assert_string_equal(listed(&g, 2, PROBLEM_PROMOTION_PENDING, false), "");
    rig_done(&g);
}

static void the_advice_for_a_silent_voter_names_the_learner(void **state)
{
    (void)state;
    struct rig g;

    grow_with_learners(&g, 3, 1);
    rig_kill(&g, 3);
    rig_run(&g, 3000);
    assert_string_equal(listed(&g, 2, PROBLEM_MEMBER_SILENT, true),
                        "Start raftd on n3, or repair the network. If that host is lost for good, "
                        "run raftctl replace-server n3 n4.");
    switch_swaps_on(&g);
    rig_run(&g, 1500);
    assert_string_equal(listed(&g, 2, PROBLEM_MEMBER_SILENT, true),
                        "Start raftd on n3, or repair the network. Otherwise the learner n4 takes "
                        "its vote after 5.0s.");
    node_set_drained(g.nodes[4], true);
    rig_run(&g, 30000);
    assert_string_equal(
        listed(&g, 2, PROBLEM_LEARNER_CAN_VOTE, true),
        "Remove that obstacle. Or, to accept it, run raftctl replace-server n3 n4.");
    rig_done(&g);
}

static void leave_and_return(struct rig *g, bool is_clean)
{
    if (is_clean) {
        rig_retire(g, 3, 1000);
        rig_run(g, 100);
    }
    rig_kill(g, 3);
    rig_run(g, 3000);
    rig_restart(g, 3);
    rig_run(g, 3000);
}

static void the_network_is_not_blamed_for_a_member_that_keeps_crashing(void **state)
{
    static const enum problem_code codes[] = {PROBLEM_MEMBER_SILENT, PROBLEM_VOTER_UNSTEADY};
    struct rig g;

    (void)state;
    rig_grow(&g, 3, 3);
    rig_run(&g, 1000);
    leave_and_return(&g, true);
    leave_and_return(&g, false);
    assert_false(node_peer_keeps_crashing(g.nodes[1], 3));
    leave_and_return(&g, false);
    rig_kill(&g, 3);
    rig_run(&g, 3000);
    for (raft_id at = 1; at <= 2; at++) {
        for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
            assert_non_null(strstr(listed(&g, at, codes[i], true), "out of memory"));
            assert_null(strstr(listed(&g, at, codes[i], true), "network"));
        }
    }
    rig_run(&g, PEER_DROPS_MS);
    assert_non_null(strstr(listed(&g, 1, PROBLEM_MEMBER_SILENT, true), "network"));
    rig_done(&g);
}

static void no_warning_advises_a_removal_while_a_change_is_due(void **state)
{
    (void)state;
    for (uint32_t learners = 0; learners < 2; learners++) {
        struct rig g;

        grow_with_learners(&g, 4 - learners, learners);
        switch_swaps_on(&g);
        for (raft_id id = 1; id <= 4; id++) {
            node_set_replace_after(g.nodes[id], 60000);
        }
        rig_kill(&g, 3);
        assert_replaceable(&g, 40000, "");
        assert_non_null(strstr(listed(&g, 2, PROBLEM_MEMBER_SILENT, true),
                               learners ? "Otherwise the learner n4 takes its vote after 1m00s."
                                        : "Otherwise it becomes a learner after 1m00s."));
        rig_done(&g);
    }
}

static void a_blocked_swap_is_a_warning_whatever_the_voter_lacks(void **state)
{
    (void)state;
    struct rig g;

    grow_with_learners(&g, 3, 1);
    switch_swaps_on(&g);
    node_set_drained(g.nodes[4], true);
    node_set_disk_state(g.nodes[3], PEER_DISK_STALLED);
    assert_replaceable(&g, 2000, "");
    assert_replaceable(&g, 31000, "n3");
    rig_done(&g);
}

static void give_odd_names(raft_id id, struct node_config *c)
{
    (void)snprintf(c->name, sizeof c->name, "%s", id == 4 ? "a;reboot" : "twin");
}

static void the_commands_have_ids_if_the_names_would_not_work(void **state)
{
    (void)state;
    struct rig g;

    rig_grow_with(&g, 4, 3, give_odd_names);
    assert_code(add_learner(&g, 1, 4), 0);
    rig_kill(&g, 3);
    rig_run(&g, 32000);
    assert_non_null(
        strstr(listed(&g, 1, PROBLEM_LEARNER_CAN_VOTE, true), "raftctl replace-server 3 4."));
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_network_is_not_blamed_for_a_member_that_keeps_crashing),
        cmocka_unit_test(only_a_cluster_at_several_sites_has_one_that_it_cannot_lose),
        cmocka_unit_test(a_voter_that_has_stopped_cleanly_has_the_time_of_a_reboot),
        cmocka_unit_test(each_dead_voter_gets_another_learner_that_has_caught_up),
        cmocka_unit_test(a_warning_stands_until_the_chosen_learner_votes),
        cmocka_unit_test(the_advice_for_a_silent_voter_names_the_learner),
        cmocka_unit_test(no_warning_advises_a_removal_while_a_change_is_due),
        cmocka_unit_test(a_blocked_swap_is_a_warning_whatever_the_voter_lacks),
        cmocka_unit_test(the_commands_have_ids_if_the_names_would_not_work),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
