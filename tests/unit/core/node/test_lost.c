/* The members that `recover` has removed return, with a leader or without one. */
#include "asking.h"

static bool is_split; /* nodes 1 to 3 and the others do not reach each other */
static raft_id deaf;  /* the same, but only for this node */

static bool reaches(raft_id from, const char *address)
{
    const raft_id to = (raft_id)(address[1] - '0');

    return (from <= 3) == (to <= 3) || !(is_split || from == deaf || to == deaf);
}

/* Makes nodes 4 and 5 the only members, with one entry on the disk of node 4. */
static void recover(struct rig *g)
{
    struct raft_membership m = *raft_membership(node_raft(g->nodes[4]));
    struct rig_disk *disk = &g->disks[4];
    const struct raft_entry last = disk->entries[disk->entries_count - 1];
    struct raft_entry entry = {
        .index = last.index + 1, .term = 1000, .type = RAFT_ENTRY_MEMBERSHIP};

    for (raft_id id = 1; id <= 3; id++) {
        membership_apply(&m, &(struct raft_change){.kind = RAFT_CHANGE_REMOVE, .id = id},
                         entry.index);
    }
    entry.data = membership_encode(&m);
    entry.chain_hash = raft_next_chain_hash(last.chain_hash, &entry);
    disk_write(disk, &(struct raft_save){.cluster = disk->cluster,
                                         .has_new_hard_state = true,
                                         .term = entry.term,
                                         .entries = &entry,
                                         .entries_count = 1});
    blob_unref(entry.data);
}

static void split(struct rig *g)
{
    rig_grow(g, 5, 5);
    rig_run(g, 500);
    g->reaches = reaches;
    is_split = true;
    deaf = 0;
    rig_kill(g, 4);
    rig_kill(g, 5);
    recover(g);
    rig_restart(g, 4);
    rig_restart(g, 5);
    rig_run(g, 3000);
    assert_true(rig_public(g, 1).is_leader && rig_public(g, 4).is_leader);
}

/* Returns a bit for each running node that reports two clusters. */
static uint32_t reporting(const struct rig *g)
{
    uint32_t set = 0;

    for (raft_id id = 1; id <= g->count; id++) {
        set |= (uint32_t)(!g->dead[id] && rig_public(g, id).has_two_clusters) << id;
    }
    return set;
}

static void assert_reporting(struct rig *g, uint32_t set, mono_ms duration)
{
    for (mono_ms ms = 0; ms < duration; ms += 50) {
        rig_run(g, 50);
        assert_int_equal(reporting(g), set);
    }
}

static uint32_t lost_count(const struct rig *g)
{
    raft_id ids[RAFT_MEMBERS_MAX];

    const uint32_t count = node_running_lost_members(g->nodes[4], ids);
    assert_int_equal(node_running_lost_members(g->nodes[5], ids), count);
    return count;
}

static void all_members_of_both_sides_report_until_one_side_stops(void **state)
{
    (void)state;
    for (raft_id without_link = 0; without_link <= 5; without_link++) {
        struct rig g;

        split(&g);
        deaf = without_link;
        is_split = false;
        rig_run(&g, 4000);
        assert_reporting(&g, 0x3e, 10000);
        assert_non_null(strstr(rig_public(&g, 2).reason, "which raftctl recover has split"));
        assert_non_null(strstr(rig_public(&g, 5).reason, "runs with its old data and another"));
        assert_int_equal(lost_count(&g), 0);
        for (raft_id id = 1; id <= 3; id++) {
            rig_kill(&g, id);
        }
        rig_run(&g, 5000);
        assert_reporting(&g, 0, 1000);
        assert_int_equal(lost_count(&g), 0);
        rig_done(&g);
    }
}

/* The operator may have recovered the wrong side. */
static void the_old_side_keeps_its_writes_and_outlasts_an_election(void **state)
{
    (void)state;
    struct rig g;

    split(&g);
    is_split = false;
    rig_run(&g, 4000);
    g.disk_held[2] = g.disk_held[3] = true;
    rig_write(&g, 1, 7001, "k", "v", 5000);
    rig_run(&g, 300);
    g.disk_held[2] = g.disk_held[3] = false;
    assert_code(rig_wait(&g, 7001), 0);
    const raft_term term = rig_view(&g, 1).term;
    rig_cut(&g, 1, true);
    rig_run(&g, 1500);
    rig_cut(&g, 1, false);
    rig_run(&g, 2000);
    assert_true(rig_public(&g, 2).fence > term);
    assert_reporting(&g, 0x3e, 5000);
    rig_done(&g);
}

static bool refused_by_node_4(raft_id from, const char *address)
{
    const raft_id to = (raft_id)(address[1] - '0');

    return (from != 4 && to != 4) || from == 5 || to == 5;
}

/* Node 5 has not learned of the recovery, and has links to both sides. As their leader, it would
 * join two logs that differ. */
static void the_old_leader_does_not_hand_over_to_a_member_of_both_sides(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 5, 5);
    g.reaches = refused_by_node_4;
    for (raft_id id = 1; id <= 3; id++) {
        rig_close_link(&g, id, 4);
        rig_close_link(&g, 4, id);
    }
    for (int dial = 0; dial < 30; dial++) {
        node_on_peer_refusal(
            g.nodes[1], 4,
            &(struct peer_refusal){.code = -RD_EREMOVED, .cluster = rig_view(&g, 1).cluster});
        rig_run(&g, PEER_DIAL_MS);
    }
    assert_true(rig_public(&g, 1).is_leader && rig_public(&g, 1).has_two_clusters);
    rig_done(&g);
}

static void without_a_leader_they_are_listed_while_they_run(void **state)
{
    (void)state;
    struct rig g;

    split(&g);
    is_split = false;
    for (raft_id id = 1; id <= 3; id++) {
        rig_kill(&g, id);
    }
    for (raft_id id = 1; id <= 3; id++) {
        rig_restart(&g, id);
    }
    assert_reporting(&g, 0, 15000);
    assert_int_equal(rig_public(&g, 1).state, NODE_REMOVED);
    assert_int_equal(lost_count(&g), 3);
    for (raft_id id = 1; id <= 3; id++) {
        rig_kill(&g, id);
    }
    rig_run(&g, 7000);
    assert_int_equal(lost_count(&g), 0);
    rig_done(&g);
}

static void call_once(struct rig *g, uint64_t process)
{
    node_on_peer_refusal(g->nodes[4], 1,
                         &(struct peer_refusal){.code = -RD_EREMOVED,
                                                .removed_by_recovery = true,
                                                .removed_dialer = {true, true, process}});
}

static void one_call_for_each_start_shows_no_leader(void **state)
{
    (void)state;
    struct rig g;

    split(&g);
    for (uint64_t process = 1; process < 10; process++) {
        call_once(&g, process);
        assert_reporting(&g, 0, 1000);
    }
    assert_int_equal(lost_count(&g), 1);
    rig_run(&g, 20000);
    assert_int_equal(lost_count(&g), 0);
    rig_done(&g);
}

static bool starves_node_5(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g;
    (void)from;
    return to == 5 && msg->type == PEER_RAFT && msg->raft.entries_count > 0;
}

/* It follows the leader for long, and the followers refuse it all that time. */
static void a_member_that_is_slow_to_learn_of_its_removal_is_no_cluster(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 5, 5);
    g.drop = starves_node_5;
    assert_code(remove_server(&g, 1, 5, false), 0);
    assert_reporting(&g, 0, 15000);
    assert_int_equal(rig_public(&g, 5).state, NODE_REMOVED);
    assert_int_equal(g.targets_count[5] + lost_count(&g), 0);
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_members_of_both_sides_report_until_one_side_stops),
        cmocka_unit_test(the_old_side_keeps_its_writes_and_outlasts_an_election),
        cmocka_unit_test(the_old_leader_does_not_hand_over_to_a_member_of_both_sides),
        cmocka_unit_test(without_a_leader_they_are_listed_while_they_run),
        cmocka_unit_test(one_call_for_each_start_shows_no_leader),
        cmocka_unit_test(a_member_that_is_slow_to_learn_of_its_removal_is_no_cluster),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
