/* The level of a new cluster, and the gate from level 1 to level 2. */
#include "leasing.h"

static void restart_with(struct rig *g, raft_id id, uint16_t protocol)
{
    g->protocol[id] = protocol;
    rig_restart(g, id);
    rig_run(g, 200);
}

static uint16_t protocol_min(const struct rig *g, raft_id id)
{
    struct peer_hello hello;

    node_hello_get(g->nodes[id], &hello);
    return hello.protocol_min;
}

/* The refusal comes after two election timeouts, and version 1 still works. */
static void assert_gate_names(struct rig *g, raft_id via, const char *words)
{
    raft_index last = rig_view(g, 1).last;
    mono_ms start = g->now;
    const struct node_answer *a = rig_wait(g, submit(g, via, grant_of(1)));

    assert_code(a, -RD_ENOT_READY);
    assert_says(a, words);
    assert_in_range(g->now - start, 1000, 1100);
    assert_int_equal(rig_view(g, 1).last, last);
    succeeds(g, submit(g, via, rig_put("k", "v")));
    assert_int_equal(protocol_min(g, via), 2);
}

static bool drop_level_2(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    return msg->type == PEER_LEASES ||
           (msg->type == PEER_FORWARD && msg->forward.txn->data[0] == 2);
}

/* ---- New clusters ---- */

static void assert_levels(const struct rig *g, unsigned level)
{
    for (raft_id id = 1; id <= g->count; id++) {
        assert_int_equal(state_level(state_at(g, id)), level);
    }
}

static struct rig *three_founders(void **state)
{
    rig_init(*state, 3, 3);
    return *state;
}

static void a_formed_cluster_is_at_level_2(void **state)
{
    struct rig *g = three_founders(state);

    rig_run(g, 2000);
    assert_levels(g, 2);
    assert_int_equal(state_revision(state_at(g, 2)), 1);
    assert_int_equal(succeeds(g, submit(g, 2, rig_put("k", "v")))->result.revision, 2);
}

static void a_bootstrapped_cluster_is_at_level_2(void **state)
{
    struct rig *g = *state;

    rig_grow(g, 1, 1);
    assert_levels(g, 2);
}

static void the_founder_refuses_an_old_hello_at_once(void **state)
{
    struct rig *g = three_founders(state);

    g->disk_held[1] = true;
    run_until(g, rig_view(g, 1).last > 0);
    assert_int_equal(protocol_min(g, 1), 4);
}

/* The entries have the same indexes and term as before, so nothing else may differ. */
static void a_founder_that_crashed_writes_the_same_entries(void **state)
{
    struct rig *g = three_founders(state);

    g->disk_held[1] = true;
    run_until(g, rig_view(g, 1).last > 0);
    const struct raft_view first = rig_view(g, 1);
    struct node_config config = rig_config(1, 3);
    config.state_bytes_max *= 2;
    config.incarnation++;
    rig_replace(g, 1, &config);
    assert_int_equal(rig_view(g, 1).last, 0);
    run_until(g, rig_view(g, 1).last > 0);
    assert_int_equal(rig_view(g, 1).last_chain, first.last_chain);
}

/* Each node, at each moment from the first entry on a second disk until after the first commit. */
static void the_first_lease_needs_only_a_majority(void **state)
{
    for (raft_id victim = 1; victim <= 3; victim++) {
        for (mono_ms delay = 0; delay < 20; delay++) {
            struct rig *g = three_founders(state);

            run_until(g, g->disks[2].entries_count > 0 || g->disks[3].entries_count > 0);
            rig_run(g, delay);
            rig_kill(g, victim);
            uint64_t first = submit(g, victim % 3 + 1, grant_of(1));
            succeeds(g, submit(g, (victim + 1) % 3 + 1, grant_of(2)));
            succeeds(g, first);
            rig_done(g);
        }
    }
    (void)three_founders(state); /* for the teardown */
}

static void an_old_founder_keeps_level_1(void **state)
{
    struct rig *g = three_founders(state);

    g->protocol[3] = 2;
    rig_run(g, 2000);
    assert_int_equal(succeeds(g, submit(g, 3, rig_put("k", "v")))->result.revision, 1);
    assert_levels(g, 1);
}

static void an_old_node_cannot_join_a_new_cluster(void **state)
{
    struct rig *g = cluster(state, 2, 1);

    g->protocol[2] = 2;
    assert_says(add(g, 1, 2), "protocol");
    assert_null(rig_member(g, 1, 2));
}

/* ---- Upgraded clusters ---- */

static void an_upgrade_does_not_raise_the_level(void **state)
{
    struct rig *g = upgraded_cluster(state, 3, 3);

    for (raft_id id = 1; id <= 3; id++) {
        rig_restart(g, id);
        rig_run(g, 3000);
    }
    succeeds(g, submit(g, 2, rig_put("k", "v")));
    assert_levels(g, 1);
    assert_int_equal(protocol_min(g, rig_leader(g)), 2);
}

static void raising_the_level_takes_one_revision(void **state)
{
    struct rig *g = upgraded_cluster(state, 3, 3);

    assert_int_equal(succeeds(g, transact(g, 2, rig_put("k", "v")))->result.revision, 1);
    assert_int_equal(state_level(state_at(g, 2)), 1);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(succeeds(g, submit(g, 2, state_txn_of(NULL, NULL)))->result.revision, 2);
        assert_int_equal(state_level(state_at(g, 2)), 2);
    }
}

static void an_old_voter_and_an_absent_learner_are_named(void **state)
{
    struct rig *g = upgraded_cluster(state, 4, 3);

    assert_code(add_learner(g, 1, 4), 0);
    restart_with(g, 3, 3);
    assert_gate_names(g, 1, "node 3 is down or runs an earlier raftd");
    assert_gate_names(g, 2, "node 3 is down or runs an earlier raftd");
    rig_kill(g, 4);
    assert_gate_names(g, 1, "nodes 3, 4 are down");
    assert_gate_names(g, 2, "nodes 3, 4 are down");
}

static void an_absent_voter_and_an_old_learner_are_named(void **state)
{
    struct rig *g = upgraded_cluster(state, 4, 3);

    assert_code(add_learner(g, 1, 4), 0);
    restart_with(g, 4, 3);
    rig_kill(g, 3);
    assert_gate_names(g, 1, "nodes 3, 4 are down");
    assert_gate_names(g, 2, "nodes 3, 4 are down");
}

static void a_write_with_a_short_deadline_names_the_member(void **state)
{
    struct rig *g = upgraded_cluster(state, 3, 3);

    rig_kill(g, 3);
    for (raft_id via = 1; via <= 2; via++) {
        node_begin(g->nodes[via], g->now, 0);
        node_write(g->nodes[via], via, grant_of(1), g->now + 100);
        assert_says(rig_wait(g, via), "node 3 is down");
    }
}

static void a_write_waits_for_a_member_that_restarts(void **state)
{
    struct rig *g = upgraded_cluster(state, 3, 3);

    rig_kill(g, 3);
    uint64_t own = submit(g, 1, grant_of(1));
    uint64_t forwarded = submit(g, 2, grant_of(2));
    rig_run(g, 700);
    rig_restart(g, 3);
    succeeds(g, own);
    succeeds(g, forwarded);
}

static void an_old_leader_gets_nothing_of_level_2(void **state)
{
    struct rig *g = upgraded_cluster(state, 3, 3);

    g->protocol[1] = 3;
    restart_with(g, 2, 0);
    g->drop = drop_level_2;
    assert_gate_names(g, 2, "node 1 is down or runs an earlier raftd");
    assert_says(rig_wait(g, renew(g, 2, 1)), "node 1 is down or runs an earlier raftd");
    assert_int_equal(g->dropped, 0);
}

static void the_protocol_rises_with_the_entry_in_the_log(void **state)
{
    struct rig *g = upgraded_cluster(state, 3, 3);

    memset(g->disk_held, true, sizeof g->disk_held);
    submit(g, 1, rig_put("k", "v")); /* the next entry cannot go to a disk yet */
    rig_run(g, 5);
    submit(g, 1, grant_of(1));
    assert_int_equal(protocol_min(g, 1), 4);
    assert_int_equal(protocol_min(g, 2), 2);
    rig_run(g, 5);
    assert_int_equal(rig_view(g, 2).last, rig_view(g, 1).last);
    assert_int_equal(state_level(state_at(g, 2)), 1);
    assert_int_equal(protocol_min(g, 2), 4);
}

static void the_protocol_falls_when_the_entry_is_replaced(void **state)
{
    struct rig *g = upgraded_cluster(state, 3, 3);

    submit(g, 1, grant_of(1));
    submit(g, 1, grant_of(2));
    rig_cut(g, 1, true);
    rig_run(g, 5);
    rig_restart(g, 1);
    assert_int_equal(protocol_min(g, 1), 4);
    rig_run(g, 3000);
    rig_cut(g, 1, false);
    rig_run(g, 500);
    assert_int_equal(protocol_min(g, 1), 2);
    raft_id leader = rig_leader(g);
    memset(g->disk_held, true, sizeof g->disk_held);
    submit(g, leader, grant_of(1));
    rig_run(g, 5);
    assert_int_equal(protocol_min(g, 1), 4);
}

static void the_protocol_rises_with_a_snapshot(void **state)
{
    struct rig *g = upgraded_cluster(state, 3, 3);
    uint64_t token = submit(g, 1, state_txn_of(NULL, NULL));

    rig_cut(g, 3, true);
    succeeds(g, token);
    trim_log(g);
    rig_run(g, 200);
    assert_int_equal(protocol_min(g, 3), 2);
    rig_cut(g, 3, false);
    run_until(g, g->checkpointing[3]);
    assert_int_equal(g->checkpointing[3]->level, 2);
    rig_run(g, 100);
    assert_int_equal(g->disks[3].entries_count, 0);
    assert_int_equal(protocol_min(g, 3), 4);
    rig_restart(g, 3);
    assert_int_equal(protocol_min(g, 3), 4);
}

static void an_old_hello_is_refused_by_name(void **state)
{
    struct rig *g = upgraded_cluster(state, 4, 3);

    grant(g, 1);
    g->protocol[4] = 3;
    assert_says(add(g, 1, 4), "protocol");
    assert_null(rig_member(g, 1, 4));

    struct peer_hello hello;
    struct peer_refusal refusal;
    node_hello_get(g->nodes[3], &hello);
    hello.protocol_min = 2;
    assert_int_equal(node_hello_check(g->nodes[1], &hello, &refusal), 0);
    hello.protocol_max = 3;
    assert_int_equal(node_hello_check(g->nodes[1], &hello, &refusal), -RD_EINVALID);
    assert_string_equal(refusal.why, "the cluster is at level 2, which needs protocol 4, but node "
                                     "3 (raftd test) speaks 2 to 3: upgrade it");
}

static void members_may_be_away_at_level_2(void **state)
{
    struct rig *g = upgraded_cluster(state, 3, 3);

    grant(g, 1);
    rig_kill(g, 1); /* before the others know of the commit */
    uint64_t token = submit(g, 2, grant_of(2));
    succeeds(g, submit(g, 3, grant_of(3)));
    succeeds(g, token);
}

/* The writes have waited long when the new leader gets them, and its state is still at level 1. */
static void a_restarted_cluster_does_not_close_the_gate(void **state)
{
    struct rig *g = upgraded_cluster(state, 3, 3);

    grant(g, 1);
    rig_kill(g, 1);
    rig_restart(g, 2);
    rig_restart(g, 3);
    rig_cut(g, 3, true);
    uint64_t first = submit(g, 2, grant_of(2));
    uint64_t second = submit(g, 3, grant_of(3));
    rig_run(g, 1500);
    rig_cut(g, 3, false);
    succeeds(g, first);
    succeeds(g, second);
}

/* ---- Level 3 ---- */

static struct blob *long_put(void)
{
    static const uint8_t key[STATE_SHORT_KEY_MAX + 1];

    return state_txn_of(
        NULL, &(struct state_op){.type = STATE_OP_PUT, .key = key, .key_size = sizeof key});
}

static void a_long_key_needs_all_members_at_protocol_5(void **state)
{
    struct rig *g = *state;

    rig_grow(g, 3, 3);
    restart_with(g, 3, PEER_PROTOCOL_LEVEL_2);
    for (raft_id via = 1; via <= 2; via++) {
        const struct node_answer *a = rig_wait(g, submit(g, via, long_put()));

        assert_code(a, -RD_ETOO_LARGE);
        assert_says(a,
                    "the key is too long: keys above 480 bytes need level 3, but node 3 is down");
    }
    restart_with(g, 3, 0);
    assert_levels(g, 2);
    assert_int_equal(protocol_min(g, 1), 4);
    assert_int_equal(succeeds(g, submit(g, 2, long_put()))->result.revision, 2);
    rig_run(g, 200);
    assert_levels(g, 3);
    assert_int_equal(protocol_min(g, 3), 5);
}

/* Its shortened bounds would miss the long key. */
static void a_write_for_short_keys_fails_at_level_3(void **state)
{
    struct rig *g = *state;

    rig_grow(g, 1, 1);
    succeeds(g, submit(g, 1, state_txn_of(&STATE_KEYS_ARE_SHORT, NULL)));
    succeeds(g, submit(g, 1, long_put()));
    assert_code(rig_wait(g, submit(g, 1, state_txn_of(&STATE_KEYS_ARE_SHORT, NULL))),
                -RD_ETOO_LARGE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        rig_test(a_formed_cluster_is_at_level_2),
        rig_test(a_bootstrapped_cluster_is_at_level_2),
        rig_test(the_founder_refuses_an_old_hello_at_once),
        rig_test(the_first_lease_needs_only_a_majority),
        rig_test(a_founder_that_crashed_writes_the_same_entries),
        rig_test(an_old_founder_keeps_level_1),
        rig_test(an_old_node_cannot_join_a_new_cluster),
        rig_test(an_upgrade_does_not_raise_the_level),
        rig_test(raising_the_level_takes_one_revision),
        rig_test(an_old_voter_and_an_absent_learner_are_named),
        rig_test(an_absent_voter_and_an_old_learner_are_named),
        rig_test(a_write_with_a_short_deadline_names_the_member),
        rig_test(a_write_waits_for_a_member_that_restarts),
        rig_test(an_old_leader_gets_nothing_of_level_2),
        rig_test(the_protocol_rises_with_the_entry_in_the_log),
        rig_test(the_protocol_falls_when_the_entry_is_replaced),
        rig_test(the_protocol_rises_with_a_snapshot),
        rig_test(an_old_hello_is_refused_by_name),
        rig_test(members_may_be_away_at_level_2),
        rig_test(a_long_key_needs_all_members_at_protocol_5),
        rig_test(a_write_for_short_keys_fails_at_level_3),
        rig_test(a_restarted_cluster_does_not_close_the_gate),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
