/* The checkpointed state: the content of a checkpoint, and a node that starts with it. */
#include "fixture.h"

#include <inttypes.h>
#include <stdio.h>

static void write_some(struct rig *g, int from, int to)
{
    static uint64_t token = 1000;
    char key[16];

    for (int i = from; i < to; i++) {
        (void)snprintf(key, sizeof key, "k%d", i);
        rig_write(g, 1, ++token, key, "v", 1000);
    }
    rig_run(g, 50);
}

static struct node *born(void)
{
    struct node_config c = rig_config(1, 0);

    return node_new(&c, rig_no_load, NULL);
}

static int restore(struct rig *g, struct node *n, const struct node_checkpoint *f, raft_index last)
{
    const struct rig_disk *disk = &g->disks[1];

    node_restore_hard_state(n, &disk->cluster, disk->term, disk->vote, disk->loyal_ms);
    for (uint32_t i = 0; i < f->rows.count; i++) {
        const struct state_row *row = &f->rows.rows[i];
        assert_int_equal(node_restore_row(n, f->rows.bytes.data + row->key_offset, row->key_size,
                                          f->rows.bytes.data + row->value_offset, row->value_size),
                         0);
    }
    for (raft_index i = 0; i < last; i++) {
        assert_int_equal(node_restore_entry(n, &disk->entries[i]), 0);
    }
    return node_restore_applied(n, &f->position);
}

static void a_node_with_a_checkpointed_state_replays_nothing(void **state)
{
    (void)state;
    struct rig g;
    struct raft_view view;
    const struct uuid fresh = {{1}};

    rig_grow(&g, 1, 1);
    write_some(&g, 0, 10);
    assert_true(node_checkpoint_wanted(g.nodes[1]));
    assert_true(node_unsaved_state_bytes(g.nodes[1]) > 0);
    const struct node_checkpoint *f = node_checkpoint_take(g.nodes[1]);
    assert_true(f->replaces_all);
    assert_false(node_checkpoint_wanted(g.nodes[1]));
    struct node *n = born();
    assert_int_equal(restore(&g, n, f, g.disks[1].entries_count), 0);
    node_start(n, g.now, &fresh);
    raft_view_get(node_raft(n), &view);
    assert_int_equal(view.commit, f->position.log_point.index);
    assert_int_equal(state_applied_index(node_state(n)), f->position.log_point.index);
    assert_true(state_digest(node_state(n)) == state_digest(node_state(g.nodes[1])));
    assert_false(node_checkpoint_wanted(n)); /* it is on disk already */
    assert_int_equal(raft_membership_committed(node_raft(n))->members_count, 1);
    node_free(n);
    rig_done(&g);
}

static void a_checkpoint_that_is_not_of_this_log_is_refused(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 1, 1);
    write_some(&g, 0, 10);
    struct node_checkpoint f = *node_checkpoint_take(g.nodes[1]);
    struct node *n = born();
    assert_int_equal(restore(&g, n, &f, f.position.log_point.index - 1),
                     -RD_ECORRUPT); /* the log is shorter */
    node_free(n);
    n = born();
    f.position.digest++;
    assert_int_equal(restore(&g, n, &f, f.position.log_point.index), -RD_ECORRUPT);
    node_restore_empty_state(n);
    assert_int_equal(state_applied_index(node_state(n)), 0);
    node_free(n);
    rig_done(&g);
}

/* Runs turns of a node that is a cluster of its own, with a disk that always works, until it
 * stops. */
static const struct node_out *run_alone(const struct rig *g, struct node *n)
{
    const struct uuid fresh = {{1}};
    struct node_out *out;
    mono_ms at = g->now;

    node_start(n, at, &fresh);
    do {
        at += 100;
        node_out_clear(n);
        node_begin_turn(n, at, 0);
        out = node_end_turn(n);
        if (out->batch) {
            node_persisted(n, out->batch->seq);
        }
    } while (out->fatal == 0 && at < g->now + 5000);
    return out;
}

static void a_command_of_a_later_version_is_not_skipped(void **state)
{
    (void)state;
    struct rig g;
    char words[64];

    rig_grow(&g, 1, 1);
    write_some(&g, 0, 10);
    const struct node_checkpoint f = *node_checkpoint_take(g.nodes[1]);
    raft_index known = f.position.log_point.index + 1;
    write_some(&g, 10, 13);
    const struct rig_disk *disk = &g.disks[1];
    struct node *n = born();
    assert_int_equal(restore(&g, n, &f, disk->entries_count), 0);
    disk->entries[known].data->data[0]++; /* of the one after it: the version */
    const struct node_out *out = run_alone(&g, n);
    assert_int_equal(out->fatal, -RD_EFORMAT);
    (void)snprintf(words, sizeof words,
                   "entry %" PRIu64 " is a command that this raftd does not know", known + 1);
    assert_non_null(strstr(out->fatal_why, words));
    assert_int_equal(state_applied_index(node_state(n)), known);
    node_free(n);
    rig_done(&g);
}

static void entries_that_the_own_log_lacks_are_not_checkpointed(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 3);
    rig_run(&g, 300);
    (void)node_checkpoint_take(g.nodes[1]);
    node_checkpointed(g.nodes[1]);
    g.disk_held[1] = true; /* the others commit without this node */
    rig_write(&g, 1, 1, "k", "v", 3000);
    rig_run(&g, 50);
    assert_int_equal(rig_answer(&g, 1)->code, 0);
    assert_false(node_checkpoint_wanted(g.nodes[1]));
    g.disk_held[1] = false;
    rig_run(&g, 50);
    assert_true(node_checkpoint_wanted(g.nodes[1]));
    const struct node_checkpoint *f = node_checkpoint_take(g.nodes[1]);
    assert_false(f->replaces_all);
    assert_in_range(f->rows.count, 2, 3); /* the key, the request */
    rig_done(&g);
}

static void the_next_checkpoint_has_what_a_failed_one_had(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 1, 1);
    write_some(&g, 0, 5);
    (void)node_checkpoint_take(g.nodes[1]);
    write_some(&g, 3, 8);
    node_checkpoint_failed(g.nodes[1]);
    struct node *n = born();
    const struct node_checkpoint *f = node_checkpoint_take(g.nodes[1]);
    assert_true(f->replaces_all);
    assert_int_equal(restore(&g, n, f, g.disks[1].entries_count),
                     0); /* each key once, with its current value */
    assert_true(state_digest(node_state(n)) == state_digest(node_state(g.nodes[1])));
    node_free(n);
    rig_done(&g);
}

enum { LARGE_VALUE = 100000, MIB = 1 << 20 };

/* Writes `count` large values to `keys` different keys. */
static void write_large(struct rig *g, int count, int keys)
{
    static char value[LARGE_VALUE + 1];
    char key[16];

    memset(value, 'v', LARGE_VALUE);
    for (int i = 0; i < count; i++) {
        (void)snprintf(key, sizeof key, "k%d", i % keys);
        rig_write(g, 1, (uint64_t)i + 1, key, value, 1000);
        rig_run(g, 10);
    }
}

static void overwritten_rows_do_not_wait_for_a_checkpoint(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 1, 1);
    write_large(&g, 40, 5);
    assert_in_range(node_unsaved_state_bytes(g.nodes[1]), 5 * LARGE_VALUE, 2 * MIB + LARGE_VALUE);
    (void)node_checkpoint_take(g.nodes[1]);
    node_checkpoint_failed(g.nodes[1]); /* restore() needs each key only once */
    struct node *n = born();
    const struct node_checkpoint *f = node_checkpoint_take(g.nodes[1]);
    assert_int_equal(restore(&g, n, f, g.disks[1].entries_count), 0); /* it checks the digest */
    node_free(n);
    rig_done(&g);
}

static void raise_quota(raft_id id, struct node_config *c)
{
    (void)id;
    c->state_bytes_max = (uint64_t)8 * MIB;
}

static void a_follower_with_many_unsaved_rows_applies_only_durable_entries(void **state)
{
    (void)state;
    struct rig g;

    rig_grow_with(&g, 3, 3, raise_quota);
    write_large(&g, 45, 45);
    rig_run(&g, 50);
    g.disk_held[2] = true;
    write_some(&g, 0, 1);
    write_some(&g, 1, 2); /* this append says that the first one is committed */
    assert_true(rig_view(&g, 2).commit > rig_view(&g, 2).durable_index);
    assert_true(node_checkpoint_wanted(g.nodes[2]));
    g.disk_held[2] = false;
    g.disk_held[1] = true;
    write_some(&g, 2, 3); /* the leader does not wait for its disk */
    for (raft_id id = 1; id <= 3; id++) {
        assert_int_equal(state_applied_index(node_state(g.nodes[id])), rig_view(&g, 1).last_index);
    }
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_with_a_checkpointed_state_replays_nothing),
        cmocka_unit_test(a_checkpoint_that_is_not_of_this_log_is_refused),
        cmocka_unit_test(a_command_of_a_later_version_is_not_skipped),
        cmocka_unit_test(entries_that_the_own_log_lacks_are_not_checkpointed),
        cmocka_unit_test(the_next_checkpoint_has_what_a_failed_one_had),
        cmocka_unit_test(overwritten_rows_do_not_wait_for_a_checkpoint),
        cmocka_unit_test(a_follower_with_many_unsaved_rows_applies_only_durable_entries),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
