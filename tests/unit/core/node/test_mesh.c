/* Links between followers: what a cluster tolerates without them, successors, and changes. */
#include <stdlib.h>

#include "asking.h"
#include "core/node/internal.h"
#include "leasing.h"

enum { LASTING_MS = 2000, SLACK_MS = 1200 };

static bool is_blocked[RIG_NODES_MAX + 1][RIG_NODES_MAX + 1];

static bool reaches(raft_id from, const char *address)
{
    return !is_blocked[from][strtoul(address + 1, NULL, 10)];
}

static struct rig *meshed(void **state, uint32_t count, uint32_t voters)
{
    struct rig *g = cluster(state, count, voters);

    memset(is_blocked, 0, sizeof is_blocked);
    g->reaches = reaches;
    return g;
}

static void block(struct rig *g, raft_id from, raft_id to)
{
    is_blocked[from][to] = true;
    rig_close_link(g, from, to);
}

static struct node_links links_at(const struct rig *g, raft_id id)
{
    struct node_health health;
    struct node_links links;

    node_health_get(g->nodes[id], g->now, &health);
    node_links_get(g->nodes[id], &health, &links);
    return links;
}

static void assert_all_tolerate(const struct rig *g, uint32_t failures)
{
    for (raft_id id = 1; id <= g->count; id++) {
        assert_int_equal(links_at(g, id).failures_tolerated, failures);
    }
}

static void all_members_know_the_link_that_is_missing(void **state)
{
    struct rig *g = meshed(state, 3, 3);

    block(g, 2, 3);
    rig_run(g, 5);
    assert_true(links_at(g, 1).may_tolerate_fewer);
    rig_run(g, LASTING_MS - 100);
    assert_all_tolerate(g, 1);
    rig_run(g, SLACK_MS);
    assert_all_tolerate(g, 0);
    const struct node_links links = links_at(g, 3);
    assert_true(mesh_lacks_link(&links.mesh, MESH_LASTING, 2, 3) && !links.may_tolerate_fewer);
    assert_false(mesh_lacks_link(&links.mesh, MESH_NOW, 3, 2));
    is_blocked[2][3] = false;
    rig_run(g, 60);
    assert_int_equal(links_at(g, 1).failures_tolerated, 1);
}

static void short_losses_do_not_add_up(void **state)
{
    struct rig *g = meshed(state, 3, 3);

    for (uint32_t ms = 0; ms < 3 * LASTING_MS; ms++) {
        if (ms % 1000 == 0) {
            block(g, 2, 3);
        }
        is_blocked[2][3] &= ms % 1000 < 800;
        rig_step(g);
        assert_int_equal(links_at(g, 1).failures_tolerated, 1);
    }
}

static void the_time_in_which_a_member_was_down_does_not_count(void **state)
{
    struct rig *g = meshed(state, 5, 5);

    rig_kill(g, 3);
    rig_run(g, 2 * (mono_ms)LASTING_MS);
    struct node_links links = links_at(g, 1);
    assert_false(mesh_lacks_link(&links.mesh, MESH_NOW, 2, 3));
    is_blocked[2][3] = true;
    rig_restart(g, 3);
    rig_run(g, LASTING_MS / 2);
    links = links_at(g, 1);
    assert_true(mesh_lacks_link(&links.mesh, MESH_NOW, 2, 3) && links.failures_tolerated == 2);
}

/* Node 2 reaches a majority, but each of the others may have a longer log. */
static void one_voter_with_enough_links_is_not_enough(void **state)
{
    struct rig *g = meshed(state, 5, 5);

    block(g, 3, 4);
    rig_run(g, LASTING_MS + SLACK_MS);
    assert_all_tolerate(g, 1);
    block(g, 4, 5);
    block(g, 5, 3);
    rig_run(g, LASTING_MS + SLACK_MS);
    assert_all_tolerate(g, 0);
}

static void the_successor_has_the_most_links(void **state)
{
    struct rig *g = meshed(state, 5, 5);

    block(g, 2, 3);
    block(g, 4, 2);
    block(g, 2, 5);
    block(g, 3, 4);
    rig_run(g, LASTING_MS + SLACK_MS);
    const struct node_answer *a =
        rig_do(g, 1, &(struct peer_change){.kind = PEER_CHANGE_TRANSFER, .id = 2});
    assert_code(a, -RD_EWOULD_LOSE_QUORUM);
    assert_says(a, "n2 cannot reach n3");
    assert_int_equal(
        rig_do(g, 1, &(struct peer_change){.kind = PEER_CHANGE_TRANSFER})->change_reply->to, 5);
}

/* Each follower lacks one link. That of node 4 leads to a voter that stores nothing. */
static void a_link_to_a_stalled_voter_is_worth_less(void **state)
{
    struct rig *g = meshed(state, 5, 5);

    block(g, 2, 3);
    block(g, 4, 5);
    node_set_disk_state(g->nodes[5], PEER_DISK_STALLED);
    node_set_disk_stalled(g->nodes[5], true);
    g->woken[5] = true;
    rig_run(g, LASTING_MS + SLACK_MS);
    assert_int_equal(
        rig_do(g, 1, &(struct peer_change){.kind = PEER_CHANGE_TRANSFER})->change_reply->to, 4);
}

static void a_new_leader_knows_the_links_at_once(void **state)
{
    struct rig *g = meshed(state, 5, 5);

    block(g, 3, 4);
    rig_run(g, LASTING_MS + SLACK_MS);
    assert_code(rig_do(g, 1, &(struct peer_change){.kind = PEER_CHANGE_TRANSFER, .id = 2}), 0);
    for (uint32_t ms = 0; ms < LASTING_MS; ms++, rig_step(g)) {
        assert_true(links_at(g, 2).failures_tolerated <= 1);
    }
}

static void a_leader_that_all_need_is_not_taken_out(void **state)
{
    struct rig *g = meshed(state, 3, 3);

    block(g, 2, 3);
    rig_run(g, LASTING_MS + SLACK_MS);
    const raft_term term = rig_view(g, 1).term;
    assert_says(remove_server(g, 1, 1, false), "n2 cannot reach n3");
    assert_code(demote(g, 1, 1), -RD_EWOULD_LOSE_QUORUM);
    assert_int_equal(rig_view(g, 1).term, term);
    assert_code(remove_server(g, 1, 3, false), 0);
}

static void a_new_voter_must_not_weaken_the_cluster(void **state)
{
    struct rig *g = meshed(state, 4, 3);

    is_blocked[2][4] = true;
    const struct node_answer *a = add(g, 1, 4);
    assert_code(a, -RD_ENOT_CAUGHT_UP);
    assert_says(a, "n4 was added; n2 cannot reach n4");
    assert_code(promote(g, 1, 4, false), -RD_EWOULD_LOSE_QUORUM);
    assert_int_equal(links_at(g, 1).failures_tolerated, 1);
    is_blocked[2][4] = false;
    rig_run(g, SLACK_MS);
    assert_int_equal(rig_member(g, 1, 4)->role, RAFT_VOTER);
}

static void the_voters_have_to_elect_a_leader_without_the_member_in_maintenance(void **state)
{
    struct rig *g = meshed(state, 5, 5);

    block(g, 2, 3);
    rig_run(g, LASTING_MS + SLACK_MS);
    give_permit(g, 4, 4);
    const struct node_answer *a = demote(g, 1, 5);
    assert_code(a, -RD_EWOULD_LOSE_QUORUM);
    assert_says(a, "n4 is in maintenance, and the other voters lack a link");
    assert_code(demote(g, 1, 3), 0);
}

static bool drop_questions_of_2(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g;
    (void)to;
    return from == 2 && msg->type == PEER_PROGRESS_ASK;
}

static void a_promotion_waits_until_each_voter_has_told_its_links(void **state)
{
    struct rig *g = meshed(state, 4, 3);
    const struct peer_change change = rig_add(4);

    g->drop = drop_questions_of_2;
    rig_change(g, 1, 1, &change, 10000);
    rig_run(g, SLACK_MS);
    assert_int_equal(rig_member(g, 1, 4)->role, RAFT_LEARNER);
    g->drop = NULL;
    assert_code(rig_wait(g, 1), 0);
}

static void a_cluster_with_a_missing_link_can_grow(void **state)
{
    struct rig *g = meshed(state, 3, 2);

    is_blocked[2][3] = true;
    assert_code(add(g, 1, 3), 0);
}

static bool drop_answers_of_3(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g;
    return from == 3 && to == 2 && msg->type == PEER_RAFT;
}

/* In its first election timeout, a leader counts on what it knew as a follower. */
static void a_follower_agrees_with_a_new_leader_on_who_answers(void **state)
{
    struct rig *g = meshed(state, 3, 3);
    struct node_health health;

    node_set_disk_state(g->nodes[3], PEER_DISK_OK);
    g->woken[3] = true;
    rig_run(g, SLACK_MS);
    g->drop = drop_answers_of_3;
    assert_code(rig_do(g, 1, &(struct peer_change){.kind = PEER_CHANGE_TRANSFER, .id = 2}), 0);
    rig_run(g, 10);
    node_health_get(g->nodes[2], g->now, &health);
    assert_int_equal(health.voter_counts.reachable, 3);
    node_health_get(g->nodes[1], g->now, &health);
    assert_true(health.reported_by == 2 && health.voter_counts.reachable == 3);
}

/* ---- Members that a leader does not reach ---- */

static void cut(struct rig *g, raft_id one, raft_id other)
{
    block(g, one, other);
    block(g, other, one);
}

static void transfer(struct rig *g, raft_id from, raft_id to)
{
    assert_code(rig_do(g, from, &(struct peer_change){.kind = PEER_CHANGE_TRANSFER, .id = to}), 0);
}

static void assert_stays(struct rig *g, raft_id leader)
{
    const raft_term term = rig_view(g, leader).term;

    rig_run(g, 4 * (mono_ms)LASTING_MS);
    assert_int_equal(rig_view(g, leader).state, RAFT_LEADER);
    assert_int_equal(rig_view(g, leader).term, term);
}

static void the_successor_reaches_the_learners(void **state)
{
    struct rig *g = meshed(state, 4, 3);
    struct peer_change change = rig_add(4);

    change.learner = true;
    assert_code(rig_do(g, 1, &change), 0);
    block(g, 4, 2);
    rig_run(g, LASTING_MS + SLACK_MS);
    assert_int_equal(
        rig_do(g, 1, &(struct peer_change){.kind = PEER_CHANGE_TRANSFER})->change_reply->to, 3);
    transfer(g, 3, 2);
    rig_run(g, LASTING_MS + SLACK_MS);
    assert_int_equal(rig_view(g, 4).leader, 1);
    assert_stays(g, 1);
}

static void a_leader_gives_way_to_a_voter_that_reaches_more(void **state)
{
    struct rig *g = meshed(state, 3, 3);

    cut(g, 2, 3);
    for (int round = 0; round < 2; round++) {
        transfer(g, 1, 2);
        rig_run(g, LASTING_MS - 100);
        assert_int_equal(rig_view(g, 2).state, RAFT_LEADER);
        rig_run(g, 500);
        assert_int_equal(rig_view(g, 3).leader, 1);
    }
    assert_stays(g, 1);
}

static void a_leader_gives_way_ever_more_rarely(void **state)
{
    struct rig *g = meshed(state, 3, 3);
    uint32_t returns = 0;

    cut(g, 2, 3);
    for (int second = 0; second < 30; second++, rig_run(g, 1000)) {
        if (rig_view(g, 1).state == RAFT_LEADER) {
            returns += second > 0;
            transfer(g, 1, 2);
        }
    }
    assert_in_range(returns, 3, 4);
}

static void a_leader_stays_for_a_member_that_is_down(void **state)
{
    struct rig *g = meshed(state, 3, 3);
    const raft_term term = rig_view(g, 1).term;

    rig_kill(g, 3);
    assert_stays(g, 1);
    is_blocked[1][3] = true;
    rig_restart(g, 3);
    rig_run(g, LASTING_MS / 2);
    is_blocked[1][3] = false;
    assert_stays(g, 1);
    assert_int_equal(rig_view(g, 1).term, term);
}

static void a_leader_stays_if_each_voter_lacks_another_member(void **state)
{
    struct rig *g = meshed(state, 5, 5);

    block(g, 2, 3);
    block(g, 4, 3);
    cut(g, 1, 5);
    assert_stays(g, 1);
}

/* That voter would hand over again. */
static void a_leader_does_not_give_way_to_a_low_disk(void **state)
{
    struct rig *g = meshed(state, 3, 3);

    node_begin_turn(g->nodes[2], g->now, 0);
    node_set_space(g->nodes[2], &(struct node_disk_space){.low = true, .path = "/data/log"});
    rig_run(g, 1);
    cut(g, 1, 3);
    assert_stays(g, 1);
}

static void start_exec(struct rig *g, raft_id id)
{
    node_set_drained(g->nodes[id], false);
    node_application_begin(
        g->nodes[id], &(struct application){.is_exec = true, .is_privileged = true, .name = "a"});
    g->woken[id] = true;
}

static void an_exec_is_no_reason_for_a_leader_without_a_majority(void **state)
{
    struct rig *g = meshed(state, 5, 5);
    const struct peer_change step_down = change_of(PEER_CHANGE_TRANSFER, 0);

    for (raft_id id = 3; id <= 5; id++) {
        block(g, 2, id);
    }
    rig_run(g, 200);
    start_exec(g, 2);
    rig_run(g, 200);
    assert_code(rig_do(g, 1, &step_down), 0);
    assert_int_not_equal(rig_view(g, 3).leader, 2);
}

static void the_application_counts_before_a_stranded_member(void **state)
{
    struct rig *g = meshed(state, 3, 3);
    const raft_term term = rig_view(g, 1).term;

    block(g, 2, 3);
    start_exec(g, 2);
    rig_run(g, 20000);
    assert_int_equal(rig_view(g, 2).state, RAFT_LEADER);
    assert_int_equal(rig_view(g, 2).term, term + 1);
}

static void a_missing_link_takes_no_leadership_from_the_application(void **state)
{
    struct rig *g = meshed(state, 3, 3);
    const raft_term term = rig_view(g, 1).term;

    start_exec(g, 1);
    start_exec(g, 2);
    block(g, 1, 2);
    rig_run(g, 12000);
    assert_int_equal(rig_view(g, 1).term, term);
    start_exec(g, 3);
    rig_run(g, 4000);
    assert_int_equal(rig_view(g, 3).state, RAFT_LEADER);
}

static void nor_does_it_go_to_a_host_on_which_that_fails(void **state)
{
    struct rig *g = meshed(state, 3, 3);
    const raft_term term = rig_view(g, 1).term;
    struct application sidecar = {.name = "b"};
    static const struct application_list list = {
        .is_configured = true, .count = 2, .names = {"a", "b"}};

    for (raft_id id = 1; id <= 3; id++) {
        node_set_expected_apps(g->nodes[id], &list);
    }
    start_exec(g, 1);
    start_exec(g, 3);
    node_application_begin(g->nodes[1], &(struct application){.name = "b"});
    node_application_begin(g->nodes[3], &sidecar);
    node_application_end(g->nodes[3], &sidecar, APPLICATION_STOPPED);
    node_application_begin(g->nodes[3], &sidecar);
    block(g, 1, 2);
    rig_run(g, APPLICATION_LASTS_MS - 1000);
    assert_int_equal(rig_view(g, 1).term, term);
    rig_run(g, 4000); /* now the second sidecar has lasted */
    assert_int_equal(rig_view(g, 3).state, RAFT_LEADER);
}

static void a_lost_application_takes_a_detour(void **state)
{
    struct rig *g = meshed(state, 3, 3);
    struct application second = {.is_exec = true, .is_privileged = true, .name = "b"},
                       standby = second;

    start_exec(g, 1);
    node_application_begin(g->nodes[1], &second);
    start_exec(g, 2);
    node_application_begin(g->nodes[2], &standby);
    rig_run(g, 100);
    block(g, 1, 2);
    node_application_end(g->nodes[1], &second, APPLICATION_STOPPED);
    rig_run(g, 12000);
    assert_int_equal(rig_view(g, 2).state, RAFT_LEADER);
    assert_int_equal(rig_view(g, 3).leader, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        rig_test(all_members_know_the_link_that_is_missing),
        rig_test(short_losses_do_not_add_up),
        rig_test(the_time_in_which_a_member_was_down_does_not_count),
        rig_test(one_voter_with_enough_links_is_not_enough),
        rig_test(the_successor_has_the_most_links),
        rig_test(a_link_to_a_stalled_voter_is_worth_less),
        rig_test(a_new_leader_knows_the_links_at_once),
        rig_test(a_leader_that_all_need_is_not_taken_out),
        rig_test(a_new_voter_must_not_weaken_the_cluster),
        rig_test(the_voters_have_to_elect_a_leader_without_the_member_in_maintenance),
        rig_test(a_promotion_waits_until_each_voter_has_told_its_links),
        rig_test(a_cluster_with_a_missing_link_can_grow),
        rig_test(a_follower_agrees_with_a_new_leader_on_who_answers),
        rig_test(the_successor_reaches_the_learners),
        rig_test(a_leader_gives_way_to_a_voter_that_reaches_more),
        rig_test(a_leader_gives_way_ever_more_rarely),
        rig_test(a_leader_stays_for_a_member_that_is_down),
        rig_test(a_leader_stays_if_each_voter_lacks_another_member),
        rig_test(a_leader_does_not_give_way_to_a_low_disk),
        rig_test(an_exec_is_no_reason_for_a_leader_without_a_majority),
        rig_test(the_application_counts_before_a_stranded_member),
        rig_test(nor_does_it_go_to_a_host_on_which_that_fails),
        rig_test(a_lost_application_takes_a_detour),
        rig_test(a_missing_link_takes_no_leadership_from_the_application),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
