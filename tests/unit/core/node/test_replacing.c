/* The role of a member's replacement, and a learner that takes the place of a voter. */
#include "asking.h"

static struct peer_change replacement(raft_id old, raft_id id)
{
    struct peer_change c = rig_add(id);

    c.replaces = old;
    return c;
}

static const struct node_answer *replace(struct rig *g, raft_id via, raft_id old, raft_id id)
{
    const struct peer_change c = replacement(old, id);

    return rig_do(g, via, &c);
}

/* Nodes 1 to 3 vote, node 4 is a learner, and node 5 is empty. */
static void grow_with_learner(struct rig *g)
{
    struct peer_change c = rig_add(4);

    c.learner = true;
    rig_grow(g, 5, 3);
    assert_code(rig_do(g, 1, &c), 0);
    rig_run(g, 300);
}

static void assert_stays_learner(struct rig *g, raft_id id)
{
    assert_int_equal(rig_member(g, 1, id)->role, RAFT_LEARNER);
    assert_false(rig_member(g, 1, id)->auto_promote);
}

/* VOTER_LEARNER leads to the advice to promote that member, which is wrong for a dead one. */
static void a_dead_learner_has_the_verdict_silent(void **state)
{
    (void)state;
    struct node_health health;
    struct rig g;

    grow_with_learner(&g);
    node_health_get(g.nodes[1], g.now, &health);
    assert_int_equal(node_takeover_obstacle(g.nodes[1], &health, NULL, 4), VOTER_LEARNER);
    rig_kill(&g, 4);
    rig_run(&g, 3000);
    node_health_get(g.nodes[1], g.now, &health);
    assert_int_equal(node_takeover_obstacle(g.nodes[1], &health, NULL, 4), VOTER_SILENT);
    rig_done(&g);
}

static uint32_t fewest_voters, most_voters;

static bool count_voters(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    const uint32_t voters = membership_voter_count(raft_membership(node_raft(g->nodes[1])));

    (void)from, (void)to, (void)msg;
    fewest_voters = voters < fewest_voters ? voters : fewest_voters;
    most_voters = voters > most_voters ? voters : most_voters;
    return false;
}

static void replace_voter_by_learner(struct rig *g)
{
    fewest_voters = most_voters = 3;
    g->drop = count_voters;
    for (int i = 0; i < 2; i++) {
        assert_code(replace(g, 2, 3, 4), 0);
        assert_null(rig_member(g, 1, 3));
        assert_int_equal(rig_member(g, 1, 4)->role, RAFT_VOTER);
    }
}

static void a_learner_is_replaced_by_a_learner(void **state)
{
    (void)state;
    struct rig g;

    grow_with_learner(&g);
    for (int i = 0; i < 2; i++) {
        assert_code(replace(&g, 2, 4, 5), 0);
        assert_null(rig_member(&g, 1, 4));
        assert_stays_learner(&g, 5);
    }
    rig_done(&g);
}

static bool drop_for_four(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from;
    return to == 4 && msg->type == PEER_RAFT;
}

static void a_learner_that_was_to_vote_is_replaced_by_a_voter(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(4);

    c.no_wait = true;
    rig_grow(&g, 5, 3);
    g.drop = drop_for_four;
    assert_code(rig_do(&g, 1, &c), 0);
    assert_int_equal(rig_member(&g, 1, 4)->role, RAFT_LEARNER);
    assert_code(replace(&g, 2, 4, 5), 0);
    assert_int_equal(rig_member(&g, 1, 5)->role, RAFT_VOTER);
    rig_done(&g);
}

static void the_role_of_a_removed_member_is_not_guessed(void **state)
{
    (void)state;
    struct rig g;

    grow_with_learner(&g);
    assert_code(rig_do(&g, 1, &(struct peer_change){.kind = PEER_CHANGE_REMOVE, .id = 4}), 0);
    const struct node_answer *a = replace(&g, 2, 4, 5);
    assert_code(a, -RD_ENOT_FOUND);
    assert_says(a, "raftctl add-server");
    assert_null(rig_member(&g, 1, 5));
    rig_done(&g);
}

static void a_learner_votes_before_a_live_voter_leaves(void **state)
{
    (void)state;
    struct rig g;

    grow_with_learner(&g);
    replace_voter_by_learner(&g);
    assert_int_equal(fewest_voters, 3);
    rig_done(&g);
}

static void the_voters_do_not_grow_beside_a_silent_one(void **state)
{
    (void)state;
    struct rig g;

    grow_with_learner(&g);
    rig_kill(&g, 3);
    rig_run(&g, 10);
    replace_voter_by_learner(&g);
    assert_int_equal(most_voters, 3);
    rig_done(&g);
}

/* Node 3 hangs with its links up, which a new leader does not know at first. */
static void a_new_leader_waits_to_hear_the_old_voter(void **state)
{
    (void)state;
    struct rig g;

    grow_with_learner(&g);
    g.stopped[3] = true;
    assert_code(rig_do(&g, 1, &(struct peer_change){.kind = PEER_CHANGE_TRANSFER, .id = 2}), 0);
    replace_voter_by_learner(&g);
    assert_int_equal(most_voters, 3);
    rig_done(&g);
}

static void a_silent_learner_replaces_no_voter(void **state)
{
    (void)state;
    struct rig g;

    grow_with_learner(&g);
    rig_kill(&g, 3);
    rig_kill(&g, 4);
    rig_run(&g, 2000);
    assert_int_not_equal(replace(&g, 2, 3, 4)->code, 0);
    assert_int_equal(rig_member(&g, 1, 3)->role, RAFT_VOTER);
    assert_stays_learner(&g, 4);
    rig_done(&g);
}

static void a_learner_at_another_address_is_not_promoted(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = replacement(3, 5);

    c.id = 4;
    grow_with_learner(&g);
    assert_code(rig_do(&g, 2, &c), -RD_EALREADY_MEMBER);
    assert_stays_learner(&g, 4);
    rig_done(&g);
}

static void the_first_half_can_be_asked_for_alone(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = replacement(3, 4);

    c.keeps_replaced_member = true;
    grow_with_learner(&g);
    rig_kill(&g, 3);
    rig_run(&g, 10);
    for (int i = 0; i < 2; i++) {
        assert_code(rig_do(&g, 2, &c), 0);
        assert_stays_learner(&g, 3);
        assert_int_equal(rig_member(&g, 1, 4)->role, RAFT_VOTER);
    }
    rig_done(&g);
}

static void a_demotion_ends_a_waiting_replacement(void **state)
{
    (void)state;
    struct rig g;
    const struct peer_change c = replacement(3, 4);

    rig_grow(&g, 4, 3);
    g.drop = drop_for_four;
    rig_change(&g, 1, 1, &c, 20000);
    rig_wait_step(&g, 1, PEER_CHANGE_CATCHING_UP);
    assert_code(rig_do(&g, 2, &(struct peer_change){.kind = PEER_CHANGE_DEMOTE, .id = 4}), 0);
    g.drop = NULL;
    assert_code(rig_wait(&g, 1), -RD_ECONFLICT);
    assert_stays_learner(&g, 4);
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_dead_learner_has_the_verdict_silent),
        cmocka_unit_test(a_learner_is_replaced_by_a_learner),
        cmocka_unit_test(a_learner_that_was_to_vote_is_replaced_by_a_voter),
        cmocka_unit_test(the_role_of_a_removed_member_is_not_guessed),
        cmocka_unit_test(a_learner_votes_before_a_live_voter_leaves),
        cmocka_unit_test(the_voters_do_not_grow_beside_a_silent_one),
        cmocka_unit_test(a_new_leader_waits_to_hear_the_old_voter),
        cmocka_unit_test(a_silent_learner_replaces_no_voter),
        cmocka_unit_test(a_learner_at_another_address_is_not_promoted),
        cmocka_unit_test(the_first_half_can_be_asked_for_alone),
        cmocka_unit_test(a_demotion_ends_a_waiting_replacement),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
