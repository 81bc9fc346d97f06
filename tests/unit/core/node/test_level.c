/* The level of a new cluster, and how it rises. */
#include "leasing.h"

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

/* The entries have the same indexes and term as before, so nothing else may differ. */
static void a_founder_that_crashed_writes_the_same_entries(void **state)
{
    struct rig *g = three_founders(state);

    g->disk_held[1] = true;
    run_until(g, rig_view(g, 1).last_index > 0);
    const struct raft_view first = rig_view(g, 1);
    struct node_config config = rig_config(1, 3);
    config.state_bytes_max *= 2;
    config.incarnation++;
    rig_replace(g, 1, &config);
    assert_int_equal(rig_view(g, 1).last_index, 0);
    run_until(g, rig_view(g, 1).last_index > 0);
    assert_int_equal(rig_view(g, 1).last_chain_hash, first.last_chain_hash);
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
}

static void raising_the_level_takes_one_revision(void **state)
{
    struct rig *g = upgraded_cluster(state, 3, 3);

    assert_int_equal(succeeds(g, transact(g, 2, rig_put("k", "v")))->result.revision, 1);
    assert_int_equal(state_level(state_at(g, 2)), 1);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(
            succeeds(g, submit(g, 2, state_txn_encode_single(NULL, NULL)))->result.revision, 2);
        assert_int_equal(state_level(state_at(g, 2)), 2);
    }
}

static void a_lease_raises_the_level_while_a_member_is_down(void **state)
{
    struct rig *g = upgraded_cluster(state, 3, 3);

    rig_kill(g, 3);
    succeeds(g, submit(g, 2, grant_of(1)));
    rig_restart(g, 3);
    rig_run(g, 1000);
    assert_levels(g, 2);
}

static void the_level_rises_with_a_snapshot(void **state)
{
    struct rig *g = upgraded_cluster(state, 3, 3);

    rig_cut(g, 3, true);
    succeeds(g, submit(g, 1, state_txn_encode_single(NULL, NULL)));
    trim_log(g);
    rig_run(g, 200);
    assert_int_equal(state_level(state_at(g, 3)), 1);
    rig_cut(g, 3, false);
    run_until(g, g->checkpointing[3]);
    rig_run(g, 100);
    assert_int_equal(g->disks[3].entries_count, 0);
    rig_restart(g, 3);
    assert_levels(g, 2);
}

/* ---- Level 3 ---- */

static struct blob *long_put(void)
{
    static const uint8_t key[STATE_SHORT_KEY_MAX + 1];

    return state_txn_encode_single(
        NULL, &(struct state_op){.type = STATE_OP_PUT, .key = key, .key_size = sizeof key});
}

static void a_long_key_raises_the_level_while_a_member_is_down(void **state)
{
    struct rig *g = *state;

    rig_grow(g, 3, 3);
    rig_kill(g, 3);
    assert_int_equal(succeeds(g, submit(g, 2, long_put()))->result.revision, 2);
    rig_restart(g, 3);
    rig_run(g, 1000);
    assert_levels(g, 3);
}

/* Its shortened bounds would miss the long key. */
static void a_write_for_short_keys_fails_at_level_3(void **state)
{
    struct rig *g = *state;

    rig_grow(g, 1, 1);
    succeeds(g, submit(g, 1, state_txn_encode_single(&STATE_KEYS_ARE_SHORT, NULL)));
    succeeds(g, submit(g, 1, long_put()));
    assert_code(rig_wait(g, submit(g, 1, state_txn_encode_single(&STATE_KEYS_ARE_SHORT, NULL))),
                -RD_ETOO_LARGE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        rig_test(a_formed_cluster_is_at_level_2),
        rig_test(a_bootstrapped_cluster_is_at_level_2),
        rig_test(the_first_lease_needs_only_a_majority),
        rig_test(a_founder_that_crashed_writes_the_same_entries),
        rig_test(an_upgrade_does_not_raise_the_level),
        rig_test(raising_the_level_takes_one_revision),
        rig_test(a_lease_raises_the_level_while_a_member_is_down),
        rig_test(the_level_rises_with_a_snapshot),
        rig_test(a_long_key_raises_the_level_while_a_member_is_down),
        rig_test(a_write_for_short_keys_fails_at_level_3),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
