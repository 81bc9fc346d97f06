/* When the leader changes the roles by itself. docs/design/membership.md has the rule. */
#include "core/node/roles.h"
#include "core/scan/problem_scan.h"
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

static void stop_cleanly(struct rig *g, raft_id id)
{
    rig_retire(g, id, 1000);
    rig_run(g, 100);
    rig_kill(g, id);
}

static void two_voters_that_stop_cleanly_leave_a_quorum(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 2);
    stop_cleanly(&g, 3);
    assert_roles(&g, AFTER_MS - 1000, "vvvll");
    assert_roles(&g, SOON_MS, "vvlvl");
    stop_cleanly(&g, 1);
    assert_roles(&g, AFTER_MS + SOON_MS, "lvlvv");
    rig_done(&g);
}

static void hang_disk(struct rig *g, raft_id id)
{
    g->disk_held[id] = true;
    node_set_disk_state(g->nodes[id], PEER_DISK_STALLED);
    node_set_disk_stalled(g->nodes[id], true);
}

static void a_voter_whose_disk_hangs_is_replaced(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    hang_disk(&g, 3);
    assert_roles(&g, AFTER_MS - 1000, "vvvl");
    assert_roles(&g, SOON_MS, "vvlv");
    rig_done(&g);
}

static void a_voter_that_could_not_connect_again_is_replaced(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 2);
    node_set_tls(g.nodes[3], &(struct peer_tls){.fault = PEER_TLS_EXPIRED});
    node_set_tls(g.nodes[4], &(struct peer_tls){.fault = PEER_TLS_EXPIRED});
    assert_roles(&g, AFTER_MS + SOON_MS, "vvllv");
    rig_done(&g);
}

static void the_time_begins_again_when_the_voter_has_counted(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    for (int i = 0; i < 3; i++) {
        node_set_disk_state(g.nodes[3], PEER_DISK_LOW);
        assert_roles(&g, AFTER_MS - 1000, "vvvl");
        node_set_disk_state(g.nodes[3], PEER_DISK_OK);
        assert_roles(&g, 1000, "vvvl");
    }
    rig_done(&g);
}

/* One swap leaves `tolerates` at 0, but the second one needs it. */
static void a_dead_voter_is_replaced_beside_a_low_disk(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    node_set_disk_state(g.nodes[2], PEER_DISK_LOW);
    rig_kill(&g, 3);
    assert_roles(&g, LONG_MS, "vvlv");
    rig_done(&g);
}

/* Runs like assert_roles(), with the leader's problem scans, which measure a maintenance. */
static void assert_roles_with_scans(struct rig *g, mono_ms after, const char *roles)
{
    static const struct lock_scan no_locks;
    static struct scan_result result;
    struct problem_scan scan = {};
    struct buf line = BUF_INIT;

    for (const mono_ms end = g->now + after; g->now < end; line.size = 0) {
        problem_scan_run(&scan, g->nodes[1],
                         &(struct scan_input){.now = g->now, .locks = &no_locks}, &result, &line);
        rig_run(g, SCAN_INTERVAL_MS);
    }
    buf_done(&line);
    assert_roles(g, 0, roles);
}

static void a_maintenance_excuses_a_voter_for_15_minutes(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    give_permit(&g, 3, 3);
    rig_kill(&g, 3);
    assert_roles_with_scans(&g, 15 * 60000 - SOON_MS, "vvvl");
    assert_roles_with_scans(&g, 2 * SOON_MS, "vvlv");
    rig_done(&g);
}

/* If a voter reached node 3, the leader would hand over to that voter. */
static bool only_4_reaches_3(raft_id from, const char *address)
{
    return from == 4 || address[1] == '4' || (from != 3 && address[1] != '3');
}

static void a_voter_that_only_a_learner_reaches_is_replaced(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    rig_kill(&g, 3);
    rig_run(&g, 3000);
    g.reaches = only_4_reaches_3;
    restart(&g, 3);
    assert_roles(&g, AFTER_MS, "vvlv");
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
    assert_roles(&g, AFTER_MS + SOON_MS, "vvlv");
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

/* ---- Promotions and demotions ---- */

static void a_spare_takes_the_place_of_a_removed_voter(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    rig_kill(&g, 3);
    rig_run(&g, AFTER_MS / 2);
    assert_code(remove_server(&g, 1, 3, false), 0);
    assert_roles(&g, AFTER_MS - 1000, "vv-l");
    assert_roles(&g, SOON_MS, "vv-v");
    rig_done(&g);
}

static void only_a_change_that_raises_the_tolerance_is_made(void **state)
{
    static const struct {
        uint32_t voters, learners;
        raft_id dead;
        const char *roles;
    } cases[] = {{3, 2, 0, "vvvll"}, {4, 2, 0, "vvvvvl"}, {3, 0, 3, "vvv"}, {4, 0, 3, "vvlv"},
                 {4, 1, 3, "vvlvv"}, {5, 0, 3, "vvvvv"},  {2, 1, 3, "vvl"}, {1, 2, 0, "vll"},
                 {4, 0, 0, "vvvv"},  {6, 1, 7, "vvvvvvl"}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct rig g;

        grow(&g, cases[i].voters, cases[i].learners);
        node_set_replace_after(g.nodes[1], 0); /* so that all changes become due together */
        if (cases[i].dead) {
            rig_kill(&g, cases[i].dead);
        }
        rig_run(&g, 1000);
        set_everywhere(&g);
        rig_run(&g, AFTER_MS + SOON_MS);
        const raft_index index = committed(&g, 1);

        assert_roles(&g, AFTER_MS + SOON_MS, cases[i].roles);
        assert_int_equal(committed(&g, 1), index);
        rig_done(&g);
    }
}

static void the_leader_never_changes_its_own_role(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 1);
    node_set_tls(g.nodes[1], &(struct peer_tls){.fault = PEER_TLS_EXPIRED});
    assert_roles(&g, LONG_MS, "vvvl");
    rig_done(&g);
}

static void a_promotion_needs_a_priority_and_the_applications_of_the_leader(void **state)
{
    (void)state;
    struct application apps[2];
    struct rig g;

    grow(&g, 2, 1);
    node_set_priority(g.nodes[1], 0);
    node_set_priority(g.nodes[2], 0);
    node_set_priority(g.nodes[3], 0);
    assert_roles(&g, LONG_MS, "vvl");
    start_instance(&g, 1, &apps[0]);
    rig_run(&g, 1000);
    node_set_priority(g.nodes[3], 1);
    assert_roles(&g, LONG_MS, "vvl");
    start_instance(&g, 3, &apps[1]);
    assert_roles(&g, SOON_MS, "vvv");
    rig_done(&g);
}

static void a_demotion_is_undone_only_without_another_learner(void **state)
{
    (void)state;
    for (uint32_t learners = 0; learners < 2; learners++) {
        struct rig g;

        grow(&g, 3, learners);
        assert_code(demote(&g, 2, 3), 0);
        for (raft_id id = 1; id <= 3; id++) {
            assert_int_equal(node_would_undo_demotion(g.nodes[id], 3), !learners);
        }
        assert_roles(&g, AFTER_MS - 1000, learners ? "vvll" : "vvl");
        assert_roles(&g, SOON_MS, learners ? "vvlv" : "vvv");
        rig_done(&g);
    }
}

static uint32_t cut_links; /* a bit for each pair of the nodes 1 to 4 */

static bool is_not_cut(raft_id from, const char *address)
{
    static const uint8_t bits[5][5] = {
        {}, {0, 0, 1, 2, 4}, {0, 1, 0, 8, 16}, {0, 2, 8, 0, 32}, {0, 4, 16, 32, 0}};

    return !(cut_links & bits[from][address[1] - '0']);
}

/* With missing links, `tolerates` depends on the leader, which also moves because of them. */
static void the_roles_come_to_rest_whichever_links_are_missing(void **state)
{
    (void)state;
    for (cut_links = 1; cut_links < 64; cut_links++) {
        struct rig g;

        if (__builtin_popcount(cut_links) > 2) {
            continue;
        }
        grow(&g, 3, 1);
        g.reaches = is_not_cut;
        for (raft_id i = 0; i < 16; i++) {
            if (!is_not_cut(1 + i / 4, (char[]){'n', (char)('1' + i % 4)})) {
                rig_close_link(&g, 1 + i / 4, 1 + i % 4);
            }
        }
        rig_run(&g, LONG_MS);
        const raft_index before[] = {committed(&g, 1), committed(&g, 2), committed(&g, 3)};

        if (cut_links == 8) { /* between the followers */
            assert_roles(&g, 0, "vlvv");
        }
        rig_run(&g, 2 * AFTER_MS);
        for (raft_id id = 1; id <= 3; id++) {
            assert_int_equal(committed(&g, id), before[id - 1]);
        }
        rig_done(&g);
    }
}

/* ---- The change ---- */

static void a_cluster_that_shuts_down_keeps_its_roles(void **state)
{
    (void)state;
    for (raft_id id = 2; id <= 4; id += 2) { /* a voter that the quorum needs, or the spare */
        struct rig g;

        grow(&g, 3, 1);
        stop_cleanly(&g, 3);
        node_set_host_shutting_down(g.nodes[id]);
        assert_roles(&g, LONG_MS, "vvvl");
        rig_done(&g);
    }
}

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
        cmocka_unit_test(two_voters_that_stop_cleanly_leave_a_quorum),
        cmocka_unit_test(a_voter_whose_disk_hangs_is_replaced),
        cmocka_unit_test(a_voter_that_could_not_connect_again_is_replaced),
        cmocka_unit_test(the_time_begins_again_when_the_voter_has_counted),
        cmocka_unit_test(a_dead_voter_is_replaced_beside_a_low_disk),
        cmocka_unit_test(a_maintenance_excuses_a_voter_for_15_minutes),
        cmocka_unit_test(a_voter_that_only_a_learner_reaches_is_replaced),
        cmocka_unit_test(a_voter_that_hangs_is_replaced),
        cmocka_unit_test(a_new_majority_waits_for_the_other_voters),
        cmocka_unit_test(a_learner_that_is_drained_or_behind_is_passed_over),
        cmocka_unit_test(priority_0_replaces_only_priority_0),
        cmocka_unit_test(the_sites_choose_the_learner),
        cmocka_unit_test(the_learner_needs_the_applications_of_the_voter),
        cmocka_unit_test(an_application_that_the_voter_lacked_does_not_matter),
        cmocka_unit_test(a_learner_without_a_link_to_a_voter_would_tolerate_less),
        cmocka_unit_test(hosts_that_flap_cause_only_a_few_swaps),
        cmocka_unit_test(a_learner_that_flaps_is_not_chosen),
        cmocka_unit_test(a_spare_takes_the_place_of_a_removed_voter),
        cmocka_unit_test(only_a_change_that_raises_the_tolerance_is_made),
        cmocka_unit_test(the_leader_never_changes_its_own_role),
        cmocka_unit_test(a_promotion_needs_a_priority_and_the_applications_of_the_leader),
        cmocka_unit_test(a_demotion_is_undone_only_without_another_learner),
        cmocka_unit_test(the_roles_come_to_rest_whichever_links_are_missing),
        cmocka_unit_test(a_cluster_that_shuts_down_keeps_its_roles),
        cmocka_unit_test(a_change_of_an_operator_comes_first),
        cmocka_unit_test(a_new_voter_that_catches_up_comes_first),
        cmocka_unit_test(a_removal_that_moves_locks_comes_first),
        cmocka_unit_test(a_disk_that_hangs_unnoticed_prevents_the_swap),
        cmocka_unit_test(the_next_leader_finishes_the_swap),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
