/* Voters that answer, but cannot write: changes, successors, reports, and the probe of an idle
 * disk. */
#include "leasing.h"

enum { PROBE_MS = 10000, LAG_MS = 2000, SLACK_MS = 1000 };

static struct node_health health_at(const struct rig *g, raft_id id)
{
    struct node_health health;

    node_health_get(g->nodes[id], g->now, &health);
    return health;
}

static void say_disk(struct rig *g, raft_id id, enum peer_disk disk)
{
    node_set_disk_state(g->nodes[id], disk);
    node_set_disk_stalled(g->nodes[id], disk == PEER_DISK_STALLED);
    g->woken[id] = true;
    rig_run(g, SLACK_MS);
}

static const struct node_answer *ask(struct rig *g, enum peer_change_kind kind, raft_id id)
{
    return rig_do(g, 1, &(struct peer_change){.kind = kind, .id = id});
}

static void a_disk_that_hangs_unseen_stops_the_change(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    rig_run(g, SLACK_MS);
    g->disk_held[2] = true;
    const struct node_answer *a = ask(g, PEER_CHANGE_REMOVE, 3);
    assert_code(a, -RD_EWOULD_LOSE_QUORUM);
    assert_says(a, "n2 is far behind");
    succeeds(g, submit(g, 1, put_of("k", 0)));
    assert_code(ask(g, PEER_CHANGE_REMOVE, 2), 0);
}

static void a_learner_whose_disk_hangs_unseen_is_not_promoted(void **state)
{
    struct rig *g = cluster(state, 2, 2);

    assert_code(ask(g, PEER_CHANGE_DEMOTE, 2), 0);
    rig_run(g, SLACK_MS);
    g->disk_held[2] = true;
    assert_code(ask(g, PEER_CHANGE_PROMOTE, 2), -RD_ENOT_CAUGHT_UP);
    succeeds(g, submit(g, 1, put_of("k", 0)));
}

static void a_stalled_disk_is_refused_without_an_entry(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    say_disk(g, 2, PEER_DISK_STALLED);
    raft_index last = rig_view(g, 1).last_index;
    assert_says(ask(g, PEER_CHANGE_DEMOTE, 3), "the disk of n2 is stalled");
    assert_code(ask(g, PEER_CHANGE_REMOVE, 1), -RD_EWOULD_LOSE_QUORUM);
    assert_code(ask(g, PEER_CHANGE_TRANSFER, 2), -RD_ENOT_CAUGHT_UP);
    assert_int_equal(rig_view(g, 1).last_index, last);
    assert_int_equal(ask(g, PEER_CHANGE_TRANSFER, 0)->change_reply->to, 3);
}

static void all_members_count_alike(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    say_disk(g, 3, PEER_DISK_LOW);
    g->disk_held[2] = true;
    succeeds(g, submit(g, 1, put_of("k", 0)));
    rig_run(g, LAG_MS + SLACK_MS);
    for (raft_id id = 1; id <= 3; id++) {
        assert_memory_equal(
            &((struct raft_voter_counts){.reachable = 3, .writable = 2, .healthy = 1}),
            &((struct raft_voter_counts[]){health_at(g, id).voter_counts}),
            sizeof(struct raft_voter_counts));
        assert_false(node_is_unwritable(g->nodes[id], g->now));
    }
    say_disk(g, 3, PEER_DISK_STALLED);
    for (raft_id id = 1; id <= 3; id++) {
        assert_true(node_is_unwritable(g->nodes[id], g->now));
    }
    g->disk_held[2] = false;
    say_disk(g, 3, PEER_DISK_OK);
    assert_int_equal(health_at(g, 3).voter_counts.healthy, 3);
}

static void with_probes(raft_id id, struct node_config *c)
{
    (void)id;
    c->disk_probe_interval_ms = PROBE_MS;
}

/* All disks hang from then on, each with its probe. */
static struct rig *probing(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    g->configure = with_probes;
    for (raft_id id = 1; id <= 3; id++) {
        rig_restart(g, id);
    }
    (void)rig_leader(g);
    rig_run(g, SLACK_MS);
    g->disk_held[1] = g->disk_held[2] = g->disk_held[3] = true;
    rig_run(g, PROBE_MS / 2);
    assert_true(!g->batches[1] && !g->batches[2] && !g->batches[3]);
    rig_run(g, PROBE_MS / 2);
    assert_true(g->batches[1] && g->batches[2] && g->batches[3]);
    return g;
}

static void a_leader_gives_way_for_a_write_but_not_for_a_probe(void **state)
{
    struct rig *g = probing(state);
    raft_id leader = rig_leader(g);

    say_disk(g, leader, PEER_DISK_STALLED);
    assert_true(rig_public(g, leader).is_leader);
    assert_int_equal(health_at(g, leader % 3 + 1).voter_counts.writable, 2);
    g->disk_held[leader % 3 + 1] = g->disk_held[(leader + 1) % 3 + 1] = false;
    succeeds(g, submit(g, leader, put_of("k", 0)));
    assert_int_not_equal(rig_leader(g), leader);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        rig_test(a_disk_that_hangs_unseen_stops_the_change),
        rig_test(a_learner_whose_disk_hangs_unseen_is_not_promoted),
        rig_test(a_stalled_disk_is_refused_without_an_entry),
        rig_test(all_members_count_alike),
        rig_test(a_leader_gives_way_for_a_write_but_not_for_a_probe),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
