/* A follower that cannot apply what its leader commits. */
#include "leasing.h"

enum { LAG_MS = 2000, WINDOW = 16, APPEND_ENTRIES = 64, SLACK_MS = 300 };

static bool is_behind(const struct rig *g)
{
    return node_is_behind(g->nodes[3], g->now);
}

/* Each one in a message of its own. */
static void write_some(struct rig *g, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        succeeds(g, submit(g, 1, put_of("k", 0)));
        rig_forget_answers(g);
    }
}

/* Node 3 applies from its memory until the leader's window is full. */
static void hang(struct rig *g)
{
    g->disk_held[3] = true;
    write_some(g, WINDOW + 2);
}

static void a_node_whose_disk_hangs_renews_no_lease(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    hang(g);
    rig_run(g, LAG_MS + SLACK_MS);
    assert_true(rig_public(g, 3).is_behind);
    assert_string_equal(rig_public(g, 3).reason, node_behind_text);
    grant(g, 1);
    uint64_t renewal = renew(g, 3, 1);
    assert_says(rig_wait(g, renewal), "cannot apply");
    assert_null(state_find_lease(state_at(g, 1), 1));

    grant(g, 2);
    renewal = renew(g, 3, 2);
    rig_run(g, SLACK_MS);
    g->disk_held[3] = false;
    assert_int_equal(succeeds(g, renewal)->leases->items[0].remaining_ms, TTL_MS);
    assert_false(is_behind(g));
}

static void a_node_that_misses_nothing_is_not_behind(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    g->disk_held[3] = true;
    write_some(g, 2);
    rig_run(g, 3 * (mono_ms)LAG_MS);
    assert_false(is_behind(g));
}

/* The node is never up to date for long, and never late by much. */
static void short_stalls_do_not_add_up(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    for (int round = 0; round < 5; round++) {
        hang(g);
        for (mono_ms end = g->now + LAG_MS - SLACK_MS; g->now < end; rig_run(g, 1)) {
            assert_false(is_behind(g));
        }
        g->disk_held[3] = false;
        run_until(g, state_applied_index(state_at(g, 3)) == state_applied_index(state_at(g, 1)));
    }
}

static raft_index received_max;

static bool drop_later_entries(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g;
    (void)from;
    return to == 3 && msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_APPEND &&
           msg->raft.index + msg->raft.entries_count > received_max;
}

static void starve(struct rig *g)
{
    received_max = rig_view(g, 3).last_index;
    g->drop = drop_later_entries;
}

static void heartbeats_alone_show_the_lag(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    starve(g);
    write_some(g, 1);
    rig_run(g, LAG_MS + SLACK_MS);
    assert_true(is_behind(g));
    g->drop = NULL;
    run_until(g, !is_behind(g));
    assert_int_equal(state_applied_index(state_at(g, 3)), state_applied_index(state_at(g, 1)));
}

/* Node 3 has missed entries, and now hears the leader without getting them. */
static void assert_catches_up(struct rig *g)
{
    run_until(g, rig_public(g, 3).leader);
    assert_true(node_is_catching_up(g->nodes[3]));
    rig_run(g, SLACK_MS);
    assert_true(node_is_catching_up(g->nodes[3]) && !is_behind(g));
    g->drop = NULL;
    run_until(g, !node_is_catching_up(g->nodes[3]));
    assert_int_equal(state_applied_index(state_at(g, 3)), state_applied_index(state_at(g, 1)));
}

static void a_node_catches_up_after_a_start_or_a_silence(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    starve(g);
    write_some(g, 3);
    assert_false(node_is_catching_up(g->nodes[3])); /* a short lag under load does not count */
    rig_restart(g, 3);
    assert_catches_up(g);

    starve(g);
    rig_cut(g, 3, true);
    write_some(g, 3);
    run_until(g, !rig_public(g, 3).leader);
    rig_cut(g, 3, false);
    assert_catches_up(g);
}

static void a_node_that_waits_for_a_snapshot_is_behind(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    rig_cut(g, 3, true);
    trim_log(g);
    g->checkpoint_held[3] = true;
    rig_cut(g, 3, false);
    run_until(g, is_behind(g));
    g->checkpoint_held[3] = false;
    run_until(g, !is_behind(g));
}

static void a_node_that_catches_up_too_slowly_stays_behind(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    starve(g);
    write_some(g, 1);
    raft_index first = rig_view(g, 1).last_index;
    run_until(g, is_behind(g));
    write_some(g, 2 * APPEND_ENTRIES);
    received_max += APPEND_ENTRIES;
    run_until(g, state_applied_index(state_at(g, 3)) >= first);
    rig_run(g, SLACK_MS);
    assert_true(is_behind(g));
}

static void apply_one_entry(raft_id id, struct node_config *c)
{
    (void)id;
    c->apply_entries_max = 1;
}

/* It has all entries, and its turns are rare. */
static void a_node_that_applies_slowly_is_behind(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    write_some(g, 100);
    g->configure = apply_one_entry;
    rig_restart(g, 3);
    const struct raft_view leader = rig_view(g, 1);
    for (mono_ms end = g->now + LAG_MS + SLACK_MS; g->now < end; g->now += 100) {
        struct peer_msg heartbeat = {.type = PEER_RAFT,
                                     .raft = {.type = RAFT_MSG_APPEND,
                                              .cluster = leader.cluster,
                                              .from = 1,
                                              .to = 3,
                                              .term = leader.term,
                                              .commit = leader.commit,
                                              .index = leader.last_index,
                                              .log_term = leader.last_term,
                                              .chain = leader.last_chain_hash}};

        node_begin_turn(g->nodes[3], g->now, 0);
        node_on_message(g->nodes[3], 1, &heartbeat);
        (void)node_end_turn(g->nodes[3]);
        node_out_clear(g->nodes[3]);
    }
    assert_int_equal(rig_view(g, 3).commit, leader.commit);
    assert_true(is_behind(g));
}

static void a_new_leader_does_not_end_the_lag(void **state)
{
    struct rig *g = cluster(state, 5, 5);

    hang(g);
    run_until(g, is_behind(g));
    starve(g);
    received_max = 0; /* only heartbeats arrive */
    rig_kill(g, 1);
    run_until(g, !rig_public(g, 3).leader);
    assert_false(is_behind(g)); /* it has no leader, which is another reason */
    run_until(g, rig_view(g, 3).leader > 1);
    rig_run(g, SLACK_MS);
    assert_true(is_behind(g));
}

static bool drop_entries(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g;
    (void)to;
    return from == 1 && msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_APPEND &&
           msg->raft.entries_count > 0;
}

static void entries_that_were_lost_with_their_leader_do_not_count(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    g->drop = drop_entries;
    for (int i = 0; i < 5; i++) {
        submit(g, 1, put_of("k", 0));
    }
    rig_run(g, SLACK_MS);
    rig_kill(g, 1);
    rig_run(g, 3 * (mono_ms)LAG_MS);
    assert_true(rig_public(g, 3).leader);
    assert_false(rig_public(g, 2).is_behind || rig_public(g, 3).is_behind);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        rig_test(a_node_whose_disk_hangs_renews_no_lease),
        rig_test(a_node_that_misses_nothing_is_not_behind),
        rig_test(short_stalls_do_not_add_up),
        rig_test(heartbeats_alone_show_the_lag),
        rig_test(a_node_catches_up_after_a_start_or_a_silence),
        rig_test(a_node_that_waits_for_a_snapshot_is_behind),
        rig_test(a_node_that_catches_up_too_slowly_stays_behind),
        rig_test(a_node_that_applies_slowly_is_behind),
        rig_test(a_new_leader_does_not_end_the_lag),
        rig_test(entries_that_were_lost_with_their_leader_do_not_count),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
