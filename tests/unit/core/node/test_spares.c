/* When a learner takes the vote of a dead voter by itself. docs/design/membership.md has the
 * rules. */
#include "core/state/internal_keys.h"
#include "leasing.h"

enum { AFTER_MS = 10000, SOON_MS = 2000, LONG_MS = 3 * AFTER_MS };

static void set_everywhere(struct rig *g)
{
    for (raft_id id = 1; id <= g->count; id++) {
        node_set_replace_after(g->nodes[id], AFTER_MS);
        node_set_drained(g->nodes[id], false); /* a node reports on its host only after this call */
    }
}

/* Node 1 leads, and the last nodes are the learners. */
static void grow(struct rig *g, uint32_t voters, uint32_t learners)
{
    rig_grow(g, voters + learners, voters);
    for (raft_id id = voters + 1; id <= voters + learners; id++) {
        assert_code(add_learner(g, 1, id), 0);
    }
    set_everywhere(g);
    rig_run(g, 1000);
}

static void restart(struct rig *g, raft_id id)
{
    rig_restart(g, id);
    set_everywhere(g);
}

/* `roles` has a letter for each node: v is a voter, l a learner, and p a learner with
 * auto_promote. */
static void assert_roles(struct rig *g, mono_ms after, const char *roles)
{
    char found[RIG_NODES_MAX + 1] = "";

    rig_run(g, after);
    for (raft_id id = 1; id <= g->count; id++) {
        const struct raft_member *m = rig_member(g, 2, id);

        found[id - 1] = (char)(!m                      ? '-'
                               : m->role == RAFT_VOTER ? 'v'
                               : m->auto_promote       ? 'p'
                                                       : 'l');
    }
    assert_string_equal(found, roles);
}

static void set_sites(struct rig *g, const char *sites)
{
    for (raft_id id = 1; id <= g->count; id++) {
        node_set_site(g->nodes[id], (char[]){(char)(sites[id - 1] == '.' ? 0 : sites[id - 1]), 0});
    }
    rig_run(g, 1000);
}

/* ---- The voter ---- */

static void nothing_happens_by_default(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    node_set_replace_after(g.nodes[1], 0);
    rig_kill(&g, 3);
    assert_roles(&g, 400000, "vvvl");
    rig_done(&g);
}

static void the_dead_voter_returns_as_the_next_spare(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    rig_kill(&g, 3);
    assert_roles(&g, AFTER_MS - 1000, "vvvl");
    assert_roles(&g, SOON_MS, "vvlv");
    restart(&g, 3);
    assert_roles(&g, SOON_MS, "vvlv");
    rig_kill(&g, 1);
    assert_roles(&g, AFTER_MS - 1000, "vvlv");
    assert_roles(&g, SOON_MS, "lvvv");
    rig_done(&g);
}

static void two_dead_voters_are_replaced_one_after_the_other(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 5, 2);
    rig_kill(&g, 4);
    rig_kill(&g, 5);
    assert_roles(&g, AFTER_MS + SOON_MS, "vvvllvv");
    rig_done(&g);
}

static void a_clean_stop_gets_the_time_of_a_reboot(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    rig_retire(&g, 3, 1000);
    rig_run(&g, 100);
    rig_kill(&g, 3);
    assert_roles(&g, 298000, "vvvl");
    assert_roles(&g, 4000, "vvlv");
    rig_done(&g);
}

static void a_voter_in_maintenance_keeps_its_vote(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    give_permit(&g, 3, 3);
    rig_kill(&g, 3);
    assert_roles(&g, LONG_MS, "vvvl");
    rig_done(&g);
}

/* If a voter reached node 3, the leader would hand over to that voter. */
static bool only_4_reaches_3(raft_id from, const char *address)
{
    return from == 4 || address[1] == '4' || (from != 3 && address[1] != '3');
}

static void a_voter_that_another_member_reaches_keeps_its_vote(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    rig_kill(&g, 3);
    rig_run(&g, 3000);
    g.reaches = only_4_reaches_3;
    restart(&g, 3);
    assert_roles(&g, 400000, "vvvl");
    rig_done(&g);
}

static void a_voter_that_hangs_is_replaced(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    g.stopped[3] = true;
    assert_roles(&g, AFTER_MS + SOON_MS, "vvlv");
    rig_done(&g);
}

/* The leader's link has broken under its load, and the idle links of the others have not. */
static void a_voter_that_hangs_and_accepts_connections_is_replaced(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    g.stopped[3] = true;
    rig_run(&g, 3000);
    g.reaches = only_4_reaches_3;
    rig_close_link(&g, 1, 3);
    rig_close_link(&g, 2, 3);
    assert_roles(&g, LONG_MS, "vvvl");
    g.links[1][3].dial_at = UINT64_MAX;
    node_unreachable(g.nodes[1], 3, -RD_EUNREACHABLE, "no hello",
                     (struct peer_dial_failure){.accepted_but_silent = true});
    assert_roles(&g, SOON_MS, "vvlv");
    rig_done(&g);
}

/* The voters return one after the other, as after a partition of all. */
static void a_new_majority_waits_for_the_other_voters(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    rig_cut(&g, 3, true);
    rig_run(&g, 3000);
    rig_cut(&g, 2, true);
    rig_run(&g, LONG_MS);
    rig_cut(&g, 2, false);
    for (int i = 0; i < 1000 && !rig_public(&g, 2).leader; i++) {
        rig_run(&g, 10);
    }
    assert_roles(&g, SOON_MS, "vvvl");
    assert_roles(&g, 5000, "vvlv");
    rig_done(&g);
}

/* ---- The learner ---- */

static void a_learner_that_is_drained_or_behind_is_passed_over(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 3);
    node_set_drained(g.nodes[4], true);
    starved = 5;
    g.drop = drop_appends;
    fill(&g, 1, 10);
    rig_kill(&g, 3);
    assert_roles(&g, AFTER_MS + SOON_MS, "vvlllv");
    rig_kill(&g, 6);
    assert_roles(&g, LONG_MS, "vvlllv");
    rig_done(&g);
}

static void priority_0_replaces_only_priority_0(void **state)
{
    (void)state;
    for (uint32_t priority = 0; priority < 2; priority++) {
        struct rig g;

        grow(&g, 3, 1);
        node_set_priority(g.nodes[3], priority);
        node_set_priority(g.nodes[4], 0);
        rig_run(&g, 1000);
        rig_kill(&g, 3);
        assert_roles(&g, LONG_MS, priority ? "vvvl" : "vvlv");
        rig_done(&g);
    }
}

static void the_sites_choose_the_learner(void **state)
{
    static const char *const cases[][2] = {
        {"abcdc", "vvllv"}, /* the same site */
        {"abcad", "vvllv"}, /* one that does not get the quorum */
        {"abcab", "vvvll"}, {"a.ba.", "vvllv"},
        {"a.baa", "vvvll"}, {"aabaa", "vvlvl"}, /* that site had it before */
        {"aaaaa", "vvlvl"}, {".....", "vvlvl"}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct rig g;

        grow(&g, 3, 2);
        set_sites(&g, cases[i][0]);
        rig_kill(&g, 3);
        assert_roles(&g, LONG_MS, cases[i][1]);
        rig_done(&g);
    }
}

static void start_instance(struct rig *g, raft_id id, struct application *app)
{
    *app = (struct application){.is_exec = true, .is_privileged = true, .name = "billing"};
    assert_int_equal(node_application_begin(g->nodes[id], app), 0);
}

static void the_learner_needs_the_applications_of_the_voter(void **state)
{
    (void)state;
    for (int is_stopped_first = 0; is_stopped_first < 2; is_stopped_first++) {
        struct application apps[3];
        struct rig g;

        grow(&g, 3, 1);
        start_instance(&g, 1, &apps[0]);
        start_instance(&g, 3, &apps[1]);
        rig_run(&g, 20000);
        if (is_stopped_first) {
            node_application_end(g.nodes[3], &apps[1], APPLICATION_STOPPED);
            rig_run(&g, 1000);
        }
        rig_kill(&g, 3);
        assert_roles(&g, LONG_MS, "vvvl");
        start_instance(&g, 4, &apps[2]);
        assert_roles(&g, SOON_MS, "vvlv");
        rig_done(&g);
    }
}

static void an_application_that_the_voter_lacked_does_not_matter(void **state)
{
    (void)state;
    struct application apps[2];
    struct rig g;

    grow(&g, 3, 1);
    start_instance(&g, 1, &apps[0]);
    start_instance(&g, 2, &apps[1]);
    rig_run(&g, 1000);
    rig_kill(&g, 3);
    assert_roles(&g, AFTER_MS + SOON_MS, "vvlv");
    rig_done(&g);
}

static bool all_but_2_and_4(raft_id from, const char *address)
{
    return !(from == 2 && address[1] == '4') && !(from == 4 && address[1] == '2');
}

static void a_learner_without_a_link_to_a_voter_would_tolerate_less(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    g.reaches = all_but_2_and_4;
    rig_close_link(&g, 2, 4);
    rig_close_link(&g, 4, 2);
    rig_kill(&g, 3);
    assert_roles(&g, LONG_MS, "vvvl");
    g.reaches = NULL;
    assert_roles(&g, SOON_MS, "vvlv");
    rig_done(&g);
}

/* Nodes 3 and 4 die in turns, each for longer than the setting. */
static void hosts_that_flap_cause_only_a_few_swaps(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    raft_index last = raft_membership(node_raft(g.nodes[1]))->index;
    uint32_t swaps = 0;

    for (int i = 0; i < 30; i++) {
        const raft_id id = 3 + (raft_id)i % 2;

        rig_kill(&g, id);
        rig_run(&g, AFTER_MS + SOON_MS);
        restart(&g, id);
        rig_run(&g, SOON_MS);
        swaps += raft_membership(node_raft(g.nodes[1]))->index != last;
        last = raft_membership(node_raft(g.nodes[1]))->index;
    }
    assert_int_equal(swaps, 5);
    rig_done(&g);
}

static void a_learner_that_flaps_is_not_chosen(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    for (int i = 0; i < PEER_DROPS_MAX; i++) {
        rig_kill(&g, 4);
        rig_run(&g, 3000);
        restart(&g, 4);
        rig_run(&g, 3000);
    }
    rig_kill(&g, 3);
    assert_roles(&g, LONG_MS, "vvvl");
    assert_roles(&g, PEER_DROPS_MS, "vvlv");
    rig_done(&g);
}

/* ---- The swap ---- */

static void a_change_of_an_operator_comes_first(void **state)
{
    (void)state;
    struct peer_change addition = rig_add(5);
    struct rig g;

    rig_grow(&g, 5, 3);
    assert_code(add_learner(&g, 1, 4), 0);
    set_everywhere(&g);
    rig_kill(&g, 3);
    rig_cut(&g, 5, true);
    rig_run(&g, AFTER_MS - 1000);
    rig_change(&g, 1, 1000, &addition, 20000); /* the leader dials for some seconds */
    assert_roles(&g, 3000, "vvvl-");
    assert_roles(&g, 3000, "vvlv-");
    rig_done(&g);
}

static bool drop_entries_to_5(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from;
    return to == 5 && msg->type == PEER_RAFT && msg->raft.entries_count;
}

static void a_new_voter_that_catches_up_comes_first(void **state)
{
    (void)state;
    struct peer_change addition = rig_add(5);
    struct rig g;

    rig_grow(&g, 5, 3);
    assert_code(add_learner(&g, 1, 4), 0);
    set_everywhere(&g);
    g.drop = drop_entries_to_5;
    addition.no_wait = true;
    assert_code(rig_do(&g, 1, &addition), 0);
    rig_kill(&g, 3);
    assert_roles(&g, LONG_MS, "vvvlp");
    rig_kill(&g, 5);
    assert_roles(&g, SOON_MS, "vvlvp");
    rig_done(&g);
}

static void a_removal_that_moves_locks_comes_first(void **state)
{
    (void)state;
    const struct state_op grant = {.type = STATE_OP_GRANT, .lease = 7, .ttl_s = 3600};
    struct internal_key key;
    struct rig g;

    grow(&g, 3, 2);
    const struct state_op flag = leaving_flag_put_op(4, node_member_store(g.nodes[1], 4), 7, &key);
    (void)succeeds(&g, submit(&g, 1, state_txn_encode_single(NULL, &grant)));
    (void)succeeds(&g, transact(&g, 1, state_txn_encode_single(NULL, &flag)));
    rig_kill(&g, 3);
    assert_roles(&g, LONG_MS, "vvvll");
    rig_done(&g);
}

/* Without the trial, the swap could never be committed, and node 3 could not help any more. */
static void a_disk_that_hangs_unnoticed_prevents_the_swap(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    rig_kill(&g, 3);
    rig_run(&g, AFTER_MS - 500);
    g.disk_held[2] = true;
    rig_run(&g, 1500);
    assert_true(rig_member(&g, 1, 3)->role == RAFT_VOTER);
    rig_done(&g);
}

static void the_next_leader_finishes_the_swap(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 5, 1);
    rig_kill(&g, 5);
    rig_run(&g, AFTER_MS - 500);
    held_above = rig_view(&g, 1).last_index +
                 2; /* the trial and the swap pass, and the promotion does not */
    g.drop = drop_memberships;
    assert_roles(&g, 1000, "vvvvlp");
    rig_kill(&g, 1);
    g.drop = NULL;
    assert_roles(&g, 3000, "vvvvlv");
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_happens_by_default),
        cmocka_unit_test(the_dead_voter_returns_as_the_next_spare),
        cmocka_unit_test(two_dead_voters_are_replaced_one_after_the_other),
        cmocka_unit_test(a_clean_stop_gets_the_time_of_a_reboot),
        cmocka_unit_test(a_voter_in_maintenance_keeps_its_vote),
        cmocka_unit_test(a_voter_that_another_member_reaches_keeps_its_vote),
        cmocka_unit_test(a_voter_that_hangs_is_replaced),
        cmocka_unit_test(a_voter_that_hangs_and_accepts_connections_is_replaced),
        cmocka_unit_test(a_new_majority_waits_for_the_other_voters),
        cmocka_unit_test(a_learner_that_is_drained_or_behind_is_passed_over),
        cmocka_unit_test(priority_0_replaces_only_priority_0),
        cmocka_unit_test(the_sites_choose_the_learner),
        cmocka_unit_test(the_learner_needs_the_applications_of_the_voter),
        cmocka_unit_test(an_application_that_the_voter_lacked_does_not_matter),
        cmocka_unit_test(a_learner_without_a_link_to_a_voter_would_tolerate_less),
        cmocka_unit_test(hosts_that_flap_cause_only_a_few_swaps),
        cmocka_unit_test(a_learner_that_flaps_is_not_chosen),
        cmocka_unit_test(a_change_of_an_operator_comes_first),
        cmocka_unit_test(a_new_voter_that_catches_up_comes_first),
        cmocka_unit_test(a_removal_that_moves_locks_comes_first),
        cmocka_unit_test(a_disk_that_hangs_unnoticed_prevents_the_swap),
        cmocka_unit_test(the_next_leader_finishes_the_swap),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
