/* Snapshots between nodes: they arrive despite lost messages and crashes. Clients get answers for
 * writes in entries that this node never applied. */
#include "behind.h"

#include "base/minmax.h"

static bool is_word(const struct peer_msg *msg)
{
    return msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_SNAPSHOT_REPLY;
}

static uint32_t pieces; /* number of pieces sent */

static bool count_pieces(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    pieces += is_piece(msg);
    return false;
}

static void a_member_that_needs_trimmed_entries_gets_a_snapshot(void **state)
{
    (void)state;
    struct rig g;

    begin(&g, 3, 3);
    leave_behind(&g, 3);
    pieces = 0;
    g.drop = count_pieces;
    rig_cut(&g, 3, false);
    rig_run(&g, 1000);
    assert_same_state(&g, 1, 3);
    assert_true(rig_view(&g, 3).base_index > 0);
    assert_in_range(pieces, 10, 60); /* one after the other, none of them twice */
    assert_int_equal(g.disks[1].readers, 0);
    assert_int_equal(g.disks[3].base.index, rig_view(&g, 3).base_index);
    rig_write(&g, 3, 1, "after", "x", 2000);
    rig_run(&g, 300);
    assert_code(rig_answer(&g, 1), 0);
    rig_restart(&g, 3); /* its disk has a state and a log that fit together */
    assert_int_equal(rig_leader(&g), 1);
    rig_run(&g, 200);
    assert_same_state(&g, 1, 3);
    rig_done(&g);
}

static uint32_t nth;

static bool lose_every_seventh(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    return (is_piece(msg) || is_word(msg)) && ++nth % 7 == 0;
}

static void lost_pieces_are_sent_again(void **state)
{
    (void)state;
    struct rig g;

    begin(&g, 3, 3);
    leave_behind(&g, 3);
    g.drop = lose_every_seventh;
    rig_cut(&g, 3, false);
    rig_run(&g, 9000);
    assert_true(g.dropped > 5);
    assert_same_state(&g, 1, 3);
    rig_done(&g);
}

/* Pieces that were sent after later ones. The first piece does not count, because it is also a
 * question. */
static uint32_t twice;
static uint64_t sent_to;

static void note_piece(const struct peer_msg *msg)
{
    const struct raft_msg *m = &msg->raft;

    if (is_piece(msg) && m->offset > 0) {
        twice += m->offset < sent_to;
        sent_to = m->offset < sent_to ? sent_to : m->offset + m->data->size;
    }
}

static uint32_t lost; /* the piece that is lost, counted from 1 */

static bool lose_one(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    note_piece(msg);
    return is_piece(msg) && ++nth == lost;
}

static void run_until_installed(struct rig *g, raft_id id, mono_ms most)
{
    mono_ms end = g->now + most;

    while (rig_view(g, id).base_index == 0) {
        assert_true(g->now < end);
        rig_run(g, 1);
    }
}

/* It does not matter which piece is lost, and which earlier ones are acknowledged by then. */
static void one_lost_piece_costs_little(void **state)
{
    (void)state;
    struct rig g;

    for (lost = 1, nth = UINT32_MAX; lost <= nth; lost++) { /* until each piece was the lost one */
        begin(&g, 3, 3);
        leave_behind(&g, 3);
        g.drop = lose_one;
        nth = twice = 0;
        sent_to = 0;
        rig_cut(&g, 3, false);
        run_until_installed(
            &g, 3, 400); /* the loss of the last ones is noticed after two heartbeat intervals */
        assert_in_range(twice, 0, 1);
        assert_int_equal(g.disks[1].opened, 1);
        rig_run(&g, 500);
        assert_same_state(&g, 1, 3);
        rig_done(&g);
    }
    assert_true(lost > 30);
}

/* Every second piece is delayed until after all others. All pieces arrive twice. */
static struct rig_flight kept[64];
static uint32_t kept_count;

static bool keep_some(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g;
    if (!is_piece(msg) || kept_count == 64) {
        return false;
    }
    kept[kept_count] = (struct rig_flight){.from = from, .to = to, .msg = *msg};
    (void)blob_ref(kept[kept_count++].msg.raft.data);
    return kept_count % 2;
}

static void deliver_kept(struct rig *g)
{
    while (kept_count > 0) {
        assert_true(g->queue_count < RIG_QUEUE_MAX);
        g->queue[g->queue_count++] = kept[--kept_count];
    }
}

static void pieces_come_in_any_order_and_twice(void **state)
{
    (void)state;
    struct rig g;

    begin(&g, 3, 3);
    leave_behind(&g, 3);
    g.drop = keep_some;
    rig_cut(&g, 3, false);
    for (int i = 0; i < 200; i++) {
        rig_run(&g, 30);
        deliver_kept(&g);
    }
    g.drop = NULL;
    rig_run(&g, 2000);
    assert_same_state(&g, 1, 3);
    deliver_kept(&g); /* pieces of a transfer that ended long ago */
    rig_run(&g, 500);
    assert_same_state(&g, 1, 3);
    assert_int_equal(g.disks[1].readers, 0);
    rig_done(&g);
}

static uint32_t allowed;

static bool stop_after_some(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    return is_piece(msg) && (allowed == 0 || allowed-- == 0);
}

static void another_leader_starts_the_transfer_again(void **state)
{
    (void)state;
    struct rig g;

    begin(&g, 3, 3);
    leave_behind(&g, 3);
    g.drop = stop_after_some;
    allowed = 5;
    rig_cut(&g, 3, false);
    rig_run(&g, 300);
    assert_true(rig_view(&g, 3).commit < rig_view(&g, 1).base_index);
    rig_kill(&g, 1);
    allowed = UINT32_MAX;
    rig_run(&g, 2000);
    assert_int_equal(rig_leader(&g), 2);
    rig_run(&g, 2000);
    assert_same_state(&g, 2, 3);
    assert_true(rig_view(&g, 3).base_index > 0);
    rig_done(&g);
}

static void a_snapshot_that_does_not_fit_changes_nothing(void **state)
{
    (void)state;
    struct rig g;

    begin(&g, 3, 3);
    leave_behind(&g, 3);
    raft_index had = state_applied_index(node_state(g.nodes[3]));
    raft_index last = rig_view(&g, 3).last_index;
    g.checkpoint_fails[3] = true;
    rig_cut(&g, 3, false);
    rig_run(&g, 3000);
    assert_int_equal(state_applied_index(node_state(g.nodes[3])), had);
    assert_int_equal(rig_view(&g, 3).last_index, last);
    assert_int_equal(rig_view(&g, 3).base_index, g.disks[3].base.index);
    assert_in_range(g.disks[1].opened, 2, 3); /* after each refusal, the next attempt comes later */
    g.checkpoint_fails[3] = false;
    rig_run(&g, 8000);
    assert_same_state(&g, 1, 3);
    rig_done(&g);
}

static void several_members_get_a_snapshot_at_once(void **state)
{
    (void)state;
    struct rig g;

    begin(&g, 7, 7);
    for (raft_id id = 5; id <= 7; id++) {
        rig_cut(&g, id, true);
    }
    write_keys(&g, 1, KEYS);
    for (raft_id id = 5; id <= 7; id++) {
        rig_cut(&g, id, false);
    }
    rig_run(&g, 3000);
    for (raft_id id = 5; id <= 7; id++) {
        assert_same_state(&g, 1, id);
        assert_true(rig_view(&g, id).base_index > 0);
    }
    assert_int_equal(g.disks[1].readers, 0);
    rig_done(&g);
}

static bool no_word(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    return is_word(msg);
}

static void a_transfer_without_progress_ends_and_is_repeated(void **state)
{
    (void)state;
    struct rig g;

    begin(&g, 3, 3);
    leave_behind(&g, 3);
    g.drop = no_word;
    rig_cut(&g, 3, false);
    rig_run(&g, 25000);
    assert_int_equal(g.disks[1].readers, 1);
    rig_run(&g, 5100);
    assert_int_equal(g.disks[1].readers, 0); /* the pages of the snapshot are free for a while */
    rig_run(&g, 2000);
    assert_int_equal(g.disks[1].readers, 1);
    g.drop = NULL;
    rig_run(&g, 3000);
    assert_same_state(&g, 1, 3);
    rig_done(&g);
}

static void a_snapshot_that_cannot_be_read_is_started_again(void **state)
{
    (void)state;
    struct rig g;

    begin(&g, 3, 3);
    leave_behind(&g, 3);
    g.disks[1].reads_fail = true;
    rig_cut(&g, 3, false);
    rig_run(&g, 3000);
    assert_int_equal(g.disks[1].readers, 0);
    g.disks[1].reads_fail = false;
    rig_run(&g, 3000);
    assert_same_state(&g, 1, 3);
    rig_done(&g);
}

/* A slow link: pieces wait in a queue, in order. */
static struct rig_flight slow[256];
static uint32_t slow_count, slow_most;

static bool queue_pieces(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g;
    if (!is_piece(msg)) {
        return false;
    }
    assert_in_range(slow_count, 0, 255);
    slow[slow_count] = (struct rig_flight){.from = from, .to = to, .msg = *msg};
    (void)blob_ref(slow[slow_count++].msg.raft.data);
    slow_most = max_u32(slow_count, slow_most);
    return true;
}

static void slow_link_delivers_one(struct rig *g)
{
    if (slow_count > 0) {
        g->queue[g->queue_count++] = slow[0];
        memmove(&slow[0], &slow[1], --slow_count * sizeof slow[0]);
    }
}

static void a_slow_link_carries_few_repetitions(void **state)
{
    (void)state;
    struct rig g;
    uint32_t carried = 0;

    begin(&g, 3, 3);
    leave_behind(&g, 3);
    slow_count = slow_most = 0;
    g.drop = queue_pieces;
    rig_cut(&g, 3, false);
    for (int i = 0; i < 200 && rig_view(&g, 3).base_index == 0; i++, carried++) {
        rig_run(&g, 500);
        slow_link_delivers_one(&g);
    }
    assert_true(rig_view(&g, 3).base_index > 0);
    assert_in_range(slow_most, 1, 24);
    assert_in_range(carried, 10, 100); /* about fifty pieces */
    while (slow_count > 0) {
        peer_msg_done(&slow[--slow_count].msg);
    }
    rig_done(&g);
}

/* All messages to and from node 3 wait in a queue. */
static bool queue_all(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    note_piece(msg);
    if ((from != 3 && to != 3) || msg->type != PEER_RAFT) {
        return false;
    }
    (void)g;
    assert_in_range(slow_count, 0, 255);
    slow[slow_count] = (struct rig_flight){.from = from, .to = to, .msg = *msg};
    (void)blob_ref(slow[slow_count].msg.raft.data);
    if (msg->raft.entries_count) {
        slow[slow_count].msg.raft.entries =
            mem_dup(msg->raft.entries, msg->raft.entries_count * sizeof *msg->raft.entries);
        for (uint32_t i = 0; i < msg->raft.entries_count; i++) {
            (void)blob_ref(msg->raft.entries[i].data);
        }
    }
    slow_count++;
    return true;
}

/* The first message arrives after three election timeouts. */
static void a_receiver_whose_answers_are_late_keeps_its_pieces(void **state)
{
    (void)state;
    struct rig g;

    begin(&g, 3, 3);
    leave_behind(&g, 3);
    slow_count = twice = 0;
    sent_to = 0;
    rig_cut(&g, 3, false);
    while (g.disks[1].opened == 0) {
        rig_run(&g, 1);
    }
    g.drop = queue_all;
    for (int i = 0; i < 40 && rig_view(&g, 3).base_index == 0; i++) {
        rig_run(&g, 1500);
        while (slow_count > 0) {
            slow_link_delivers_one(&g);
        }
    }
    assert_true(rig_view(&g, 3).base_index > 0);
    assert_int_equal(g.disks[1].opened, 1);
    assert_int_equal(twice, 0);
    g.drop = NULL;
    rig_run(&g, 1000);
    assert_same_state(&g, 1, 3);
    rig_done(&g);
}

static void a_transfer_continues_when_the_link_is_up_again(void **state)
{
    (void)state;
    struct rig g;

    begin(&g, 3, 3);
    leave_behind(&g, 3);
    g.drop = stop_after_some;
    for (int i = 0; i < 20 && rig_view(&g, 3).base_index == 0; i++) {
        allowed = 5;
        rig_cut(&g, 3, false);
        rig_run(&g, 200);
        rig_cut(&g, 3, true);
        rig_run(&g, 1500);
    }
    assert_true(rig_view(&g, 3).base_index > 0);
    assert_int_equal(g.disks[1].opened, 1);
    rig_done(&g);
}

/* The earlier pieces are lost with the receiver's process. The next transfer starts without a
 * back-off. */
static void a_restarted_receiver_gets_another_snapshot_at_once(void **state)
{
    (void)state;
    struct rig g;

    begin(&g, 3, 3);
    leave_behind(&g, 3);
    g.drop = stop_after_some;
    allowed = 5;
    rig_cut(&g, 3, false);
    rig_run(&g, 300);
    allowed = UINT32_MAX;
    rig_restart(&g, 3);
    run_until_installed(&g, 3, 400);
    assert_same_state(&g, 1, 3);
    rig_done(&g);
}

/* Runs until the leader has begun another snapshot, of which node 3 gets only a part. Returns how
 * long the leader has waited. */
static mono_ms await_attempt(struct rig *g)
{
    const uint32_t opened = g->disks[1].opened;
    const mono_ms since = g->now;

    allowed = 5;
    while (g->disks[1].opened == opened) {
        assert_true(g->now < since + 70000);
        rig_step(g);
    }
    const mono_ms waited = g->now - since;
    rig_run(g, 50);
    return waited;
}

static void begin_first_attempt(struct rig *g)
{
    begin(g, 3, 3);
    leave_behind(g, 3);
    g->drop = stop_after_some;
    rig_cut(g, 3, false);
    (void)await_attempt(g);
}

static bool is_reported(const struct rig *g, raft_id by)
{
    return node_has_finding(g->nodes[by], 3, PROBLEM_SNAPSHOT_INTERRUPTED);
}

/* The second restart takes so long that the leader has given the transfer up. */
static void the_leader_backs_off_from_a_receiver_that_keeps_dying(void **state)
{
    (void)state;
    static const struct {
        mono_ms down, wait;
    } deaths[] = {{0, 0}, {8000, 2000}, {0, 4000}, {0, 8000}};
    struct rig g;

    begin_first_attempt(&g);
    for (size_t i = 0; i < sizeof deaths / sizeof *deaths; i++) {
        rig_kill(&g, 3);
        rig_run(&g, deaths[i].down);
        assert_true(node_deadline(g.nodes[1]) >= g.now);
        rig_restart(&g, 3);
        const mono_ms waited = await_attempt(&g);
        assert_in_range(waited, deaths[i].wait, deaths[i].wait + 1000);
        assert_int_equal(is_reported(&g, 1), i > 0);
        assert_int_equal(is_reported(&g, 2), i > 0);
    }
    allowed = UINT32_MAX;
    run_until_installed(&g, 3, 3000);
    rig_run(&g, 1500);
    assert_same_state(&g, 1, 3);
    assert_false(is_reported(&g, 1) || is_reported(&g, 2));
    rig_done(&g);
}

static void a_clean_stop_of_the_receiver_is_no_death(void **state)
{
    (void)state;
    struct rig g;

    begin_first_attempt(&g);
    for (int i = 0; i < 3; i++) {
        rig_retire(&g, 3, 1000);
        rig_run(&g, 20);
        rig_restart(&g, 3);
        const mono_ms waited = await_attempt(&g);
        assert_in_range(waited, 0, 1000);
    }
    assert_false(is_reported(&g, 1));
    rig_done(&g);
}

/* The receiver has all pieces, and its disk takes forty election timeouts to write them. */
static void the_leader_waits_for_a_slow_disk(void **state)
{
    (void)state;
    struct rig g;

    begin(&g, 3, 3);
    leave_behind(&g, 3);
    g.checkpoint_held[3] = true;
    rig_cut(&g, 3, false);
    rig_run(&g, 20000);
    g.checkpoint_held[3] = false;
    run_until_installed(&g, 3, 100);
    assert_int_equal(g.disks[1].opened, 1);
    rig_run(&g, 300);
    assert_same_state(&g, 1, 3);
    rig_done(&g);
}

static void the_next_leader_sends_its_own_snapshot_at_once(void **state)
{
    (void)state;
    const struct peer_change transfer = {.kind = PEER_CHANGE_TRANSFER, .id = 2};
    struct rig g;

    begin(&g, 3, 3);
    leave_behind(&g, 3);
    g.drop = stop_after_some;
    allowed = 5;
    rig_cut(&g, 3, false);
    rig_run(&g, 300);
    allowed = UINT32_MAX;
    assert_code(rig_do(&g, 1, &transfer), 0);
    run_until_installed(&g, 3, 200);
    assert_int_equal(g.disks[1].readers, 0);
    assert_int_equal(g.disks[2].opened, 1);
    rig_run(&g, 300);
    assert_same_state(&g, 2, 3);
    rig_done(&g);
}

/* ---- Crashes ---- */

static void run_until_checkpointing(struct rig *g, raft_id id)
{
    for (int i = 0; i < 5000; i++) {
        if (g->checkpointing[id] && g->checkpointing[id]->position.is_from_snapshot) {
            return;
        }
        rig_run(g, 1);
    }
    fail_msg("no snapshot came");
}

/* The snapshot is on disk, and the process ends before it knows that. */
static void a_crash_after_the_state_was_written(void **state)
{
    (void)state;
    struct rig g;

    begin(&g, 3, 3);
    leave_behind(&g, 3);
    g.checkpoint_held[3] = true;
    rig_cut(&g, 3, false);
    run_until_checkpointing(&g, 3);
    disk_checkpoint(&g.disks[3], g.checkpointing[3]);
    g.checkpoint_held[3] = false;
    rig_restart(&g, 3);
    assert_int_equal(rig_view(&g, 3).commit, g.disks[3].mark.log_point.index);
    assert_int_equal(rig_view(&g, 3).base_index, g.disks[3].mark.log_point.index);
    rig_run(&g, 1500);
    assert_same_state(&g, 1, 3);
    rig_done(&g);
}

/* The snapshot is being written, and the process ends before it is on disk. */
static void a_crash_before_the_state_was_written(void **state)
{
    (void)state;
    struct rig g;

    begin(&g, 3, 3);
    leave_behind(&g, 3);
    g.checkpoint_held[3] = true;
    rig_cut(&g, 3, false);
    run_until_checkpointing(&g, 3);
    raft_index had = rig_view(&g, 3).last_index;
    g.checkpoint_held[3] = false;
    rig_restart(&g, 3);
    assert_int_equal(rig_view(&g, 3).last_index, had);
    rig_run(&g, 1500);
    assert_same_state(&g, 1, 3);
    rig_done(&g);
}

/* The node has installed the snapshot, and the process ends before the new start of the log is on
 * disk. */
static void a_crash_before_the_log_was_reset(void **state)
{
    (void)state;
    struct rig g;

    begin(&g, 3, 3);
    leave_behind(&g, 3);
    g.checkpoint_held[3] = true;
    rig_cut(&g, 3, false);
    run_until_checkpointing(&g, 3);
    g.disk_held[3] = true;
    g.checkpoint_held[3] = false;
    rig_run(&g, 50);
    assert_true(rig_view(&g, 3).base_index > g.disks[3].base.index);
    g.disk_held[3] = false;
    rig_restart(&g, 3);
    rig_run(&g, 1500);
    assert_same_state(&g, 1, 3);
    rig_done(&g);
}

/* ---- Clients of the receiver ---- */

/* Node 3 gets no Raft messages and no answers. Its links are up. */
static bool deaf_3(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from;
    return to == 3 && (msg->type == PEER_FORWARD_REPLY || msg->type == PEER_RAFT);
}

/* A write of node 3 that is in all logs but its own. */
static void write_and_go_deaf(struct rig *g)
{
    struct state_kv kv;

    g->drop = deaf_3;
    rig_write(g, 3, 1, "mine", "x", 60000);
    rig_run(g, 20);
    assert_true(state_get(node_state(g->nodes[1]), "mine", 4, &kv));
    assert_null(rig_answer(g, 1));
}

static void clients_of_the_receiver_are_answered(void **state)
{
    (void)state;
    struct rig g;

    begin(&g, 3, 3);
    write_and_go_deaf(&g);
    raft_index mine = rig_view(&g, 1).commit;
    rig_cut(&g, 3, true);
    g.drop = NULL;
    leave_behind(&g, 3);
    rig_cut(&g, 3, false);
    rig_run(&g, 1000);
    assert_same_state(&g, 1, 3);
    assert_code(rig_answer(&g, 1), 0);
    assert_int_equal(rig_answer(&g, 1)->result.index, mine);
    rig_done(&g);
}

static bool drop_forwards(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    return msg->type == PEER_FORWARD;
}

/* No leader has to be asked again; it may have removed this node by then. */
static void the_snapshot_has_the_answer(void **state)
{
    (void)state;
    struct rig g;

    begin(&g, 3, 3);
    write_and_go_deaf(&g);
    raft_index mine = rig_view(&g, 1).commit;
    rig_cut(&g, 3, true);
    g.drop = NULL;
    leave_behind(&g, 3);
    g.drop = drop_forwards;
    rig_cut(&g, 3, false);
    rig_run(&g, 1000);
    assert_same_state(&g, 1, 3);
    assert_code(rig_answer(&g, 1), 0);
    assert_int_equal(rig_answer(&g, 1)->result.index, mine);
    rig_done(&g);
}

static void reads_wait_for_the_snapshot(void **state)
{
    (void)state;
    struct rig g;
    struct state_kv kv;

    begin(&g, 3, 3);
    leave_behind(&g, 3);
    g.checkpoint_held[3] = true;
    rig_cut(&g, 3, false);
    run_until_checkpointing(&g, 3);
    rig_read(&g, 3, 1, 10000);
    rig_run(&g, 500);
    assert_null(rig_answer(&g, 1)); /* this node's state is older than the request */
    g.checkpoint_held[3] = false;
    assert_code(rig_wait(&g, 1), 0);
    assert_true(state_get(node_state(g.nodes[3]), "key59", 5, &kv));
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest in_parts[] = {
        cmocka_unit_test(a_member_that_needs_trimmed_entries_gets_a_snapshot),
        cmocka_unit_test(lost_pieces_are_sent_again),
        cmocka_unit_test(pieces_come_in_any_order_and_twice),
        cmocka_unit_test(another_leader_starts_the_transfer_again),
        cmocka_unit_test(a_transfer_continues_when_the_link_is_up_again),
        cmocka_unit_test(the_next_leader_sends_its_own_snapshot_at_once),
        cmocka_unit_test(clients_of_the_receiver_are_answered),
    };
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_member_that_needs_trimmed_entries_gets_a_snapshot),
        cmocka_unit_test(lost_pieces_are_sent_again),
        cmocka_unit_test(one_lost_piece_costs_little),
        cmocka_unit_test(pieces_come_in_any_order_and_twice),
        cmocka_unit_test(another_leader_starts_the_transfer_again),
        cmocka_unit_test(a_snapshot_that_does_not_fit_changes_nothing),
        cmocka_unit_test(several_members_get_a_snapshot_at_once),
        cmocka_unit_test(a_transfer_without_progress_ends_and_is_repeated),
        cmocka_unit_test(a_snapshot_that_cannot_be_read_is_started_again),
        cmocka_unit_test(a_slow_link_carries_few_repetitions),
        cmocka_unit_test(a_receiver_whose_answers_are_late_keeps_its_pieces),
        cmocka_unit_test(a_transfer_continues_when_the_link_is_up_again),
        cmocka_unit_test(a_restarted_receiver_gets_another_snapshot_at_once),
        cmocka_unit_test(the_leader_backs_off_from_a_receiver_that_keeps_dying),
        cmocka_unit_test(a_clean_stop_of_the_receiver_is_no_death),
        cmocka_unit_test(the_leader_waits_for_a_slow_disk),
        cmocka_unit_test(the_next_leader_sends_its_own_snapshot_at_once),
        cmocka_unit_test(a_crash_after_the_state_was_written),
        cmocka_unit_test(a_crash_before_the_state_was_written),
        cmocka_unit_test(a_crash_before_the_log_was_reset),
        cmocka_unit_test(clients_of_the_receiver_are_answered),
        cmocka_unit_test(the_snapshot_has_the_answer),
        cmocka_unit_test(reads_wait_for_the_snapshot),
    };

    const int failed = cmocka_run_group_tests(tests, NULL, NULL);

    part_bytes = PART_BYTES;
    return failed + cmocka_run_group_tests(in_parts, NULL, NULL);
}
