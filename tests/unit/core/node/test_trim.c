/* How many entries stay in the log: about as many as configured, and more for members that lag, up
 * to a limit. */
#include "asking.h"

#include <stdio.h>

static void write_some(struct rig *g, int count, size_t size)
{
    static uint64_t token = 7000;
    char value[4096];

    memset(value, 'v', size);
    value[size] = '\0';
    for (int i = 0; i < count; i++) {
        rig_write(g, 1, ++token, "k", value, 5000);
        rig_run(g, 2);
    }
    rig_run(g, 200);
    assert_code(rig_answer(g, token), 0);
}

static uint64_t entries_left(const struct rig *g, raft_id id)
{
    struct raft_view v = rig_view(g, id);

    return v.last_index - v.base_index;
}

static void the_configured_number_of_entries_stays(void **state)
{
    (void)state;
    struct rig g;

    rig_keep(64, 1 << 30, 1 << 30, 1000);
    rig_grow(&g, 1, 1);
    write_some(&g, 500, 10);
    assert_int_equal(rig_view(&g, 1).base_index,
                     0); /* nothing is checkpointed, so nothing is deleted */
    g.checkpoints = true;
    rig_run(&g, 200);
    assert_in_range(entries_left(&g, 1), 64, 64 + 4);
    write_some(&g, 200, 10);
    assert_in_range(entries_left(&g, 1), 64,
                    64 + 4 + 30); /* and the entries after the last checkpoint */
    assert_int_equal(g.disks[1].base.index, rig_view(&g, 1).base_index);
    rig_done(&g);
}

static void the_configured_size_of_entries_stays(void **state)
{
    (void)state;
    struct rig g;

    rig_keep(1000000, 64 * 1024, 1 << 30, 1000);
    rig_grow(&g, 1, 1);
    g.checkpoints = true;
    write_some(&g, 200, 1000);
    /* Each entry takes a little more than its value. */
    assert_in_range(entries_left(&g, 1), 64 * 1024 / 1200, 64 * 1024 / 1000 + 4 + 30);
    rig_done(&g);
}

static void entries_that_are_not_checkpointed_stay(void **state)
{
    (void)state;
    struct rig g;

    rig_keep(16, 1 << 30, 1 << 30, 1000);
    rig_grow(&g, 1, 1);
    g.checkpoints = true;
    write_some(&g, 50, 10);
    raft_index checkpointed = g.disks[1].mark.log_point.index;
    g.checkpoint_fails[1] = true;
    write_some(&g, 100, 10);
    assert_in_range(rig_view(&g, 1).base_index, 1, checkpointed);
    assert_true(entries_left(&g, 1) >= 100);
    rig_done(&g);
}

static void a_damaged_entry_is_dropped_once_it_is_checkpointed(void **state)
{
    (void)state;
    struct rig g;

    rig_keep(1000000, 1 << 30, 1 << 30, 1000);
    rig_grow(&g, 1, 1);
    for (int i = 0; i < 5; i++) { /* more entries than an ordinary trim deletes in one batch */
        write_some(&g, 500, 10);
        rig_forget_answers(&g);
    }
    node_report_damaged_entry(g.nodes[1], 2000);
    write_some(&g, 1, 10);
    assert_int_equal(rig_view(&g, 1).base_index, 0);
    g.checkpoints = true;
    while (rig_view(&g, 1).base_index == 0 && g.now < 1000000) {
        rig_run(&g, 1);
    }
    assert_true(rig_view(&g, 1).base_index > 2500);
    assert_int_equal(rig_view(&g, 1).base_index, g.disks[1].mark.log_point.index);
    write_some(&g, 10, 10);
    assert_true(entries_left(&g, 1) >= 10);
    rig_done(&g);
}

static bool no_appends_to_3(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from;
    return to == 3 && msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_APPEND &&
           msg->raft.entries_count > 0;
}

/* Node 3 answers heartbeats, and gets no entries. */
static void more_entries_stay_for_a_member_that_lags(void **state)
{
    (void)state;
    struct rig g;

    rig_keep(16, 1 << 30, 30 * 1024, 1000);
    rig_grow(&g, 3, 3);
    g.checkpoints = true;
    write_some(&g, 50, 10);
    g.drop = no_appends_to_3;
    raft_index had = rig_view(&g, 3).last_index;
    write_some(&g, 100, 10);
    assert_in_range(rig_view(&g, 1).base_index, 1, had); /* the leader keeps them for node 3 */
    assert_in_range(entries_left(&g, 2), 16, 16 + 30);   /* a follower does not */
    assert_false(node_log_is_long(g.nodes[1]));
    write_some(&g, 200, 100);
    assert_true(rig_view(&g, 1).base_index > had); /* above the limit */
    assert_in_range(entries_left(&g, 1), 16, 30 * 1024 / 164 + 30);
    g.drop = NULL;
    rig_run(&g, 3000);
    assert_int_equal(rig_view(&g, 3).last_index, rig_view(&g, 1).last_index);
    rig_done(&g);
}

static void a_limited_number_stays_for_a_member_that_is_down(void **state)
{
    (void)state;
    struct rig g;

    rig_keep(16, 1 << 30, 1 << 30, 1000);
    rig_keep_for_away(100);
    rig_grow(&g, 3, 3);
    g.checkpoints = true;
    write_some(&g, 100, 10);
    assert_in_range(entries_left(&g, 1), 16, 16 + 30);
    rig_cut(&g, 3, true);
    write_some(&g, 100, 10);
    assert_in_range(rig_view(&g, 1).base_index, 1, rig_view(&g, 3).last_index);
    write_some(&g, 100, 10);
    assert_in_range(entries_left(&g, 1), 116, 116 + 30);
    assert_in_range(entries_left(&g, 2), 16, 16 + 30);
    node_set_log_use(g.nodes[1], 600000, 1000000);
    rig_run(&g, 200);
    assert_in_range(entries_left(&g, 1), 16, 16 + 30);
    rig_done(&g);
}

/* If the log fills half of its limit, no more is kept for members that lag. */
static void a_log_near_its_limit_keeps_nothing_for_others(void **state)
{
    (void)state;
    struct rig g;

    rig_keep(16, 1 << 30, 1 << 30, 1000);
    rig_grow(&g, 3, 3);
    g.checkpoints = true;
    g.drop = no_appends_to_3;
    node_set_log_use(g.nodes[1], 600, 1000000);
    raft_index had = rig_view(&g, 3).last_index;
    write_some(&g, 100, 10);
    assert_in_range(rig_view(&g, 1).base_index, 0, had);
    node_set_log_use(g.nodes[1], 600000, 1000000);
    rig_run(&g, 300);
    assert_in_range(entries_left(&g, 1), 16, 16 + 30);
    rig_done(&g);
}

static void a_restart_counts_the_entries_of_the_log(void **state)
{
    (void)state;
    struct rig g;

    rig_keep(64, 1 << 30, 1 << 30, 1000);
    rig_grow(&g, 1, 1);
    g.checkpoints = true;
    write_some(&g, 300, 10);
    for (int i = 0; i < 3; i++) {
        rig_restart(&g, 1);
        assert_int_equal(rig_leader(&g), 1);
        rig_run(&g, 300);
        assert_in_range(entries_left(&g, 1), 64, 64 + 4 + 30);
        write_some(&g, 3, 10);
    }
    write_some(&g, 200, 10);
    assert_in_range(entries_left(&g, 1), 64, 64 + 4 + 30);
    rig_done(&g);
}

static void the_log_may_be_empty(void **state)
{
    (void)state;
    struct rig g;

    rig_keep(0, 0, 1 << 20, 1000);
    rig_grow(&g, 1, 1);
    g.checkpoints = true;
    write_some(&g, 100, 10);
    assert_in_range(entries_left(&g, 1), 0, 1);
    rig_restart(&g, 1);
    assert_int_equal(rig_leader(&g), 1);
    write_some(&g, 100, 10);
    assert_in_range(entries_left(&g, 1), 0, 1);
    rig_done(&g);
}

static void a_low_disk_keeps_nothing(void **state)
{
    (void)state;
    struct rig g;

    rig_keep(1000, 1 << 20, 1 << 20, 1000);
    rig_grow(&g, 1, 1);
    g.checkpoints = true;
    write_some(&g, 100, 10);
    assert_true(entries_left(&g, 1) > 90);
    node_set_space(g.nodes[1], &(struct node_disk_space){.low = true, .path = "/"});
    rig_run(&g, 100);
    assert_in_range(entries_left(&g, 1), 0, 40); /* entries of the segment that is not full yet */
    rig_done(&g);
}

/* ---- Deleting many entries ---- */

static struct {
    raft_index wanted; /* node 2 acknowledges this entry */
    raft_index base;   /* where its log began at that time; 0: it has not acknowledged it yet */
} late;

static bool note_acknowledgement(struct rig *g, raft_id from, raft_id to,
                                 const struct peer_msg *msg)
{
    (void)to;
    bool acks = from == 2 && msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_APPEND_REPLY &&
                !msg->raft.reject && msg->raft.index >= late.wanted;

    if (acks && late.base == 0) {
        late.base = rig_view(g, 2).base_index;
    }
    return false;
}

/* Entries are deleted in steps, so no message has to wait for all of them: an acknowledgement
 * leaves with the batch that holds its entry, even if more entries are still to be deleted. */
static void an_acknowledgement_does_not_wait_for_deletions(void **state)
{
    (void)state;
    struct rig g;

    rig_keep(16, 1 << 30, 1 << 30, 1000);
    rig_grow(&g, 3, 3);
    for (int i = 0; i < 500; i++) {
        for (int k = 0; k < 20; k++) {
            rig_write(&g, 1, (uint64_t)(100000 + 20 * i + k), "k", "v", 5000);
        }
        rig_run(&g, 2);
        rig_forget_answers(&g);
    }
    rig_run(&g, 300);
    g.disk_held[2] = true;
    g.checkpoints = true;
    rig_run(&g, 100); /* the first step is being written */
    assert_in_range(rig_view(&g, 2).base_index, 1, 3000);
    late.wanted = rig_view(&g, 1).last_index + 1;
    late.base = 0;
    g.drop = note_acknowledgement;
    rig_write(&g, 1, 999999, "k", "v", 5000);
    rig_run(&g, 20);
    assert_int_equal(late.base, 0);
    g.disk_held[2] = false;
    rig_run(&g, 100);
    assert_in_range(late.base, 1, 7000); /* of about 10,000 */
    assert_in_range(entries_left(&g, 2), 16, 16 + 30);
    g.drop = NULL;
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_configured_number_of_entries_stays),
        cmocka_unit_test(the_configured_size_of_entries_stays),
        cmocka_unit_test(entries_that_are_not_checkpointed_stay),
        cmocka_unit_test(a_damaged_entry_is_dropped_once_it_is_checkpointed),
        cmocka_unit_test(more_entries_stay_for_a_member_that_lags),
        cmocka_unit_test(a_limited_number_stays_for_a_member_that_is_down),
        cmocka_unit_test(a_log_near_its_limit_keeps_nothing_for_others),
        cmocka_unit_test(a_restart_counts_the_entries_of_the_log),
        cmocka_unit_test(the_log_may_be_empty),
        cmocka_unit_test(a_low_disk_keeps_nothing),
        cmocka_unit_test(an_acknowledgement_does_not_wait_for_deletions),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
