/* Snapshots in parts, for a receiver whose own state is large. */
#include "behind.h"

static void leave_behind_with_keys(struct rig *g)
{
    begin(g, 3, 3);
    write_keys(g, 1, KEYS);
    rig_write(g, 1, 1, "old", "x", 5000);
    rig_run(g, 200);
    leave_behind(g, 3);
}

static uint64_t digest_of(const struct rig *g, raft_id id)
{
    return state_digest(node_state(g->nodes[id]));
}

/* Lets the checkpoints of node 3 end one by one, and returns when the one with this number is under
 * way. False: the snapshot has fewer. */
static bool run_until_step(struct rig *g, uint32_t step)
{
    g->checkpoint_held[3] = true;
    rig_cut(g, 3, false);
    for (uint32_t i = 0;; i++) {
        for (const mono_ms end = g->now + 2000; !g->checkpointing[3]; rig_run(g, 1)) {
            assert_true(g->now < end);
        }
        if (i == step || g->checkpointing[3]->position.is_from_snapshot) {
            return i == step;
        }
        disk_checkpoint(&g->disks[3], g->checkpointing[3]);
        g->checkpointing[3] = NULL;
        node_checkpointed(g->nodes[3]);
    }
}

static void assert_caught_up(struct rig *g)
{
    g->checkpoint_held[3] = g->checkpoint_fails[3] = false;
    rig_run(g, 8000);
    assert_same_state(g, 1, 3);
    assert_int_equal(g->disks[3].staged.count, 0);
    assert_int_equal(g->disks[3].readers, 0);
    rig_restart(g, 3);
    assert_true(digest_of(g, 3) == digest_of(g, 1));
    rig_done(g);
}

static void a_crash_at_each_step_leaves_the_old_or_the_new_state(void **state)
{
    (void)state;
    struct rig g;
    uint32_t run = 0;

    for (bool has_step = true; has_step; run++) {
        const bool is_written = run % 2;

        leave_behind_with_keys(&g);
        const uint64_t old = digest_of(&g, 3);
        has_step = run_until_step(&g, run / 2);
        const bool is_new = is_written && g.checkpointing[3]->position.is_from_snapshot;
        if (is_written) {
            disk_checkpoint(&g.disks[3], g.checkpointing[3]);
        }
        if (!is_new) { /* the next snapshot must not take it over */
            state_rows_put(&g.disks[3].staged, "left", 4, "over", 4);
        }
        rig_restart(&g, 3);
        assert_true(digest_of(&g, 3) == (is_new ? digest_of(&g, 1) : old));
        assert_caught_up(&g);
    }
    assert_true(run > 10);
}

static void a_full_disk_at_each_step_leaves_the_old_state_and_no_parts(void **state)
{
    (void)state;
    struct rig g;
    bool has_step = true;

    for (uint32_t step = 0; has_step; step++) {
        leave_behind_with_keys(&g);
        const uint64_t old = digest_of(&g, 3);
        has_step = run_until_step(&g, step);
        g.checkpointing[3] = NULL;
        node_checkpoint_failed(g.nodes[3]);
        g.checkpoint_held[3] = false;
        rig_run(&g, 200);
        assert_true(node_keys_are_loaded(g.nodes[3]) && digest_of(&g, 3) == old);
        assert_int_equal(g.disks[3].staged.count, 0);
        assert_caught_up(&g);
    }
}

static uint64_t sent_to;
static uint32_t twice; /* pieces, except the first one, which is also the sender's question */

static bool note_piece(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    if (is_piece(msg) && msg->raft.offset > 0) {
        twice += msg->raft.offset <= sent_to;
        sent_to = msg->raft.offset;
    }
    return false;
}

static void the_sender_waits_for_the_receivers_disk(void **state)
{
    (void)state;
    struct rig g;

    leave_behind_with_keys(&g);
    g.drop = note_piece;
    assert_true(run_until_step(&g, 0));
    rig_run(&g, 5000);
    assert_in_range(sent_to, 1, 2 * PART_BYTES + 8 * 300); /* two parts, and a window */
    assert_false(node_checkpoint_wanted(g.nodes[3]));
    g.checkpoint_held[3] = false;
    const raft_index base = rig_view(&g, 3).base_index;
    rig_run(&g, 100); /* less than the pause between the sender's questions */
    assert_true(rig_view(&g, 3).base_index > base);
    assert_int_equal(twice, 0);
    assert_int_equal(g.disks[1].opened, 1);
    assert_caught_up(&g);
}

/* Returns when the new rows are on disk, and node 3 has freed its keys but cannot read those
 * rows. */
static void run_until_loading(struct rig *g)
{
    assert_false(run_until_step(g, UINT32_MAX));
    assert_true(node_keys_are_loaded(g->nodes[3]));
    g->disks[3].reads_fail = true;
    g->checkpoint_held[3] = false;
    rig_run(g, 300);
    assert_false(node_keys_are_loaded(g->nodes[3]));
}

static void the_old_keys_are_freed_before_the_new_ones_are_loaded(void **state)
{
    (void)state;
    struct rig g;
    struct state_kv kv;

    leave_behind_with_keys(&g);
    const uint64_t old = digest_of(&g, 3);
    const raft_index last = rig_view(&g, 3).last_index;
    run_until_loading(&g);
    assert_false(state_get(node_state(g.nodes[3]), "old", 3, &kv));
    assert_true(digest_of(&g, 3) == old);
    assert_int_equal(rig_view(&g, 3).last_index, last);
    rig_read(&g, 3, 2, 10000);
    rig_run(&g, 500);
    assert_null(rig_answer(&g, 2));
    g.disks[3].reads_fail = false;
    assert_code(rig_wait(&g, 2), 0);
    assert_true(state_get(node_state(g.nodes[3]), "old", 3, &kv));
    assert_caught_up(&g);
}

static void a_crash_while_the_snapshot_is_loaded_leaves_the_new_state(void **state)
{
    (void)state;
    struct rig g;

    leave_behind_with_keys(&g);
    run_until_loading(&g);
    g.disks[3].reads_fail = false;
    rig_restart(&g, 3);
    assert_true(digest_of(&g, 3) == digest_of(&g, 1));
    assert_caught_up(&g);
}

/* A value differs from that which the digest has. */
static void wrong_rows_never_replace_a_large_state(void **state)
{
    (void)state;
    struct rig g;

    leave_behind_with_keys(&g);
    const uint64_t old = g.disks[3].mark.digest;
    const struct disk_row *row = g.disks[1].rows;
    while (row->key->data[0] != 'k') {
        row++;
    }
    row->value->data[row->value->size - 1] ^= 1;
    rig_cut(&g, 3, false);
    rig_run(&g, 500);
    assert_int_equal(g.disks[1].opened, 1);
    assert_true(node_keys_are_loaded(g.nodes[3]) && g.disks[3].mark.digest == old);
    assert_int_equal(g.disks[3].staged.count, 0);
    row->value->data[row->value->size - 1] ^= 1;
    assert_caught_up(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_crash_at_each_step_leaves_the_old_or_the_new_state),
        cmocka_unit_test(a_full_disk_at_each_step_leaves_the_old_state_and_no_parts),
        cmocka_unit_test(the_sender_waits_for_the_receivers_disk),
        cmocka_unit_test(the_old_keys_are_freed_before_the_new_ones_are_loaded),
        cmocka_unit_test(a_crash_while_the_snapshot_is_loaded_leaves_the_new_state),
        cmocka_unit_test(wrong_rows_never_replace_a_large_state),
    };

    part_bytes = PART_BYTES;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
