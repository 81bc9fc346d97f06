/* Changes of the membership: each one that is asked of any node happens once, or the answer has the
 * reason why not. */
#include "asking.h"

#include <stdio.h>
#include <string.h>

#include "core/node/peers/known.h"

/* ---- Adding ---- */

static void one_becomes_three_through_each_kind_of_node(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 4, 1);
    const struct node_answer *a = add(&g, 1, 2); /* the leader, alone */
    assert_code(a, 0);
    assert_int_equal(a->change_reply->step, PEER_CHANGE_DONE);
    assert_int_equal(a->change_reply->role, RAFT_VOTER);
    assert_int_equal(a->change_reply->index, committed(&g, 1));
    assert_code(add_learner(&g, 1, 4), 0);
    assert_int_equal(rig_member(&g, 1, 4)->role, RAFT_LEARNER);
    rig_run(&g, 300);
    a = add(&g, 4, 3); /* a learner */
    assert_code(a, 0);
    assert_int_equal(a->change_reply->role, RAFT_VOTER);
    a = promote(&g, 2, 4, false); /* a follower */
    assert_code(a, 0);
    assert_int_equal(a->change_reply->index, committed(&g, 1));
    rig_run(&g, 300);
    for (raft_id at = 1; at <= 4; at++) {
        assert_int_equal(raft_membership(node_raft(g.nodes[at]))->members_count, 4);
        assert_int_equal(membership_voter_count(raft_membership(node_raft(g.nodes[at]))), 4);
        assert_int_equal(rig_public(&g, at).leader, 1);
    }
    rig_write(&g, 3, 1, "k", "v", 1000);
    assert_code(rig_wait(&g, 1), 0);
    rig_done(&g);
}

/* The new node drops the first entries that it is sent, because it has not joined yet. */
static void an_addition_waits_for_no_heartbeat(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 4, 3);
    rig_run(&g, 1000);
    const mono_ms began = g.now;
    assert_code(add(&g, 1, 4), 0);
    assert_int_equal(rig_member(&g, 1, 4)->role, RAFT_VOTER);
    assert_in_range(g.now - began, 0, rig_config(1, 0).raft.heartbeat_ms / 2);
    rig_done(&g);
}

static void without_waiting_the_answer_comes_for_the_learner(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(2);

    rig_grow(&g, 2, 1);
    fill(&g, 1, 20);
    c.no_wait = true;
    starved = 2;
    g.drop = drop_appends;
    const struct node_answer *a = rig_do(&g, 1, &c);
    assert_code(a, 0);
    assert_int_equal(a->change_reply->role, RAFT_LEARNER);
    assert_true(rig_member(&g, 1, 2)->auto_promote);
    assert_code(rig_do(&g, 1, &c), 0); /* the same again */
    g.drop = NULL;
    rig_run(&g, 1000);
    assert_int_equal(rig_member(&g, 1, 2)->role, RAFT_VOTER); /* without another request */
    rig_done(&g);
}

static void a_learner_stays_one_until_it_is_promoted(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 2, 1);
    const struct node_answer *a = add_learner(&g, 1, 2);
    assert_code(a, 0);
    assert_int_equal(a->change_reply->role, RAFT_LEARNER);
    assert_int_equal(a->change_reply->index, committed(&g, 1));
    rig_run(&g, 2000);
    assert_int_equal(rig_member(&g, 1, 2)->role, RAFT_LEARNER);
    assert_int_equal(rig_public(&g, 2).role, RAFT_LEARNER);
    assert_int_equal(rig_public(&g, 2).state, NODE_LEARNER);
    assert_code(promote(&g, 2, 2, false), 0); /* asked through itself */
    assert_int_equal(rig_member(&g, 1, 2)->role, RAFT_VOTER);
    assert_code(promote(&g, 1, 2, false), 0); /* it is one already */
    a = demote(&g, 2, 2);
    assert_code(a, 0);
    assert_int_equal(a->change_reply->role, RAFT_LEARNER);
    rig_run(&g, 2000);
    assert_int_equal(rig_member(&g, 1, 2)->role,
                     RAFT_LEARNER); /* demoted, so it is not promoted again */
    assert_code(demote(&g, 1, 2), 0);
    rig_done(&g);
}

static void progress_is_reported_but_not_too_often(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(3);

    rig_grow(&g, 3, 2);
    fill(&g, 1, 60);
    starved = 3;
    g.drop = drop_appends;
    rig_kill(&g, 3);
    rig_change(&g, 2, 1, &c, 20000);
    rig_run(&g, 300);
    assert_int_equal(rig_told(&g, 1, PEER_CHANGE_DIALLING), 1);
    rig_empty(&g, 3);
    rig_wait_step(&g, 1, PEER_CHANGE_CATCHING_UP);
    assert_in_range(rig_told(&g, 1, PEER_CHANGE_COMMITTING), 0, 1);
    rig_run(&g, 2000); /* there is no progress to report */
    assert_int_equal(rig_told(&g, 1, PEER_CHANGE_CATCHING_UP), 1);
    assert_null(rig_answer(&g, 1));
    g.drop = NULL;
    const struct node_answer *a = rig_wait(&g, 1);
    assert_code(a, 0);
    assert_int_equal(a->change_reply->role, RAFT_VOTER);
    assert_in_range(rig_told(&g, 1, (enum peer_change_step)0), 2, 8);
    for (uint32_t i = 0; i < g.answers_count; i++) {
        const struct peer_change_reply *r = g.answers[i].change_reply;
        if (g.answers[i].token == 1 && r->step == PEER_CHANGE_CATCHING_UP) {
            assert_true(r->match <= r->last && r->last > 60);
        }
    }
    rig_done(&g);
}

static void a_request_that_times_out_has_the_progress(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(3);

    rig_grow(&g, 3, 2);
    fill(&g, 1, 60);
    starved = 3;
    g.drop = drop_appends;
    rig_change(&g, 2, 1, &c, 1000);
    const struct node_answer *a = rig_wait(&g, 1);
    assert_code(a, -RD_ETIMEOUT);
    assert_says(a, "n3 is a learner and has 0 of ");
    g.drop = NULL;
    assert_code(rig_do(&g, 2, &c), 0); /* as the message says */
    rig_done(&g);
}

static bool four_misses_one(raft_id from, const char *address)
{
    return from != 4 || address[1] != '1';
}

static bool four_misses_two(raft_id from, const char *address)
{
    return from != 4 || address[1] != '2';
}

static void the_address_that_a_new_node_cannot_reach_is_named(void **state)
{
    (void)state;
    static const char words[] = "node 4 is a learner, and cannot connect back to n1 at h1:7400";
    const struct peer_change add = rig_add(4), promote = {.kind = PEER_CHANGE_PROMOTE, .id = 4};
    struct peer_change replace = add;
    struct rig g;

    replace.replaces = 3;
    rig_grow(&g, 4, 3);
    g.reaches = four_misses_one;
    for (raft_id via = 1; via <= 2; via++) {
        rig_change(&g, via, via, via == 1 ? &add : &replace, 3000);
        assert_code(rig_wait(&g, via), -RD_ETIMEOUT);
        assert_says(rig_answer(&g, via), words);
    }
    const struct node_answer *a = rig_do(&g, 2, &promote);
    assert_code(a, -RD_ENOT_CAUGHT_UP);
    assert_says(a, words);
    g.reaches = NULL;
    assert_code(rig_do(&g, 2, &add), 0); /* as the message says */
    rig_done(&g);
}

static bool drop_from_four(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)to, (void)msg;
    return from == 4;
}

/* The learner's process has not dialed this leader, but it has acknowledged entries. */
static void a_frozen_learner_is_not_blamed_on_the_firewall(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 4, 3);
    assert_code(add_learner(&g, 1, 4), 0);
    rig_run(&g, 300);
    known_find_peer(g.nodes[1], 4)->has_dialed_us = false;
    g.drop = drop_from_four;
    fill(&g, 1, 20);
    rig_run(&g, 3000);
    const struct node_answer *a = promote(&g, 1, 4, false);
    assert_code(a, -RD_ENOT_CAUGHT_UP);
    assert_null(strstr(a->message, "cannot connect back"));
    rig_done(&g);
}

static void the_address_of_a_follower_that_it_cannot_reach_is_named(void **state)
{
    (void)state;
    const struct peer_change add = rig_add(4), promote = {.kind = PEER_CHANGE_PROMOTE, .id = 4};
    struct rig g;

    rig_grow(&g, 4, 3);
    g.reaches = four_misses_two;
    assert_says(rig_do(&g, 1, &add), "check the connection to h2:7400");
    assert_says(rig_do(&g, 1, &promote), "check the connection to h2:7400");
    rig_done(&g);
}

/* Writes continue, so the numbers grow. They are reported at most five times a second. */
static void growing_numbers_are_reported_now_and_then(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(3);

    rig_grow(&g, 3, 2);
    fill(&g, 1, 150);
    g.disk_held[3] = true;
    rig_change(&g, 1, 1, &c, 20000);
    rig_wait_step(&g, 1, PEER_CHANGE_CATCHING_UP);
    mono_ms since = g.now;
    for (int i = 0; i < 1000 && !rig_answer(&g, 1); i++) { /* a disk that takes 50 ms */
        g.disk_held[3] = i % 50 != 0;
        rig_run(&g, 1);
    }
    g.disk_held[3] = false;
    assert_in_range(rig_told(&g, 1, PEER_CHANGE_CATCHING_UP), 1, (g.now - since) / 200 + 2);
    assert_code(rig_wait(&g, 1), 0);
    rig_done(&g);
}

static void a_member_is_not_added_twice(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change elsewhere = rig_add(2);
    struct peer_change own = rig_add(1);

    rig_grow(&g, 4, 2);
    raft_index index = committed(&g, 1);
    assert_code(add(&g, 2, 2), 0); /* it is one already */
    assert_code(rig_do(&g, 2, &own), 0);
    (void)snprintf(elsewhere.address, sizeof elsewhere.address, "h4:7400");
    const struct node_answer *a = rig_do(&g, 1, &elsewhere);
    assert_code(a, -RD_EALREADY_MEMBER);
    assert_says(a, "node 2 is a member already, at h2:7400: use another id, or set-address "
                   "if it has moved");
    (void)snprintf(own.address, sizeof own.address, "h4:7400");
    assert_code(rig_do(&g, 2, &own), -RD_EALREADY_MEMBER);
    a = add_learner(&g, 1, 2);
    assert_code(a, -RD_EALREADY_MEMBER);
    assert_says(a, "as a voter: demote it");
    assert_int_equal(committed(&g, 1), index); /* nothing was logged */

    assert_code(add_learner(&g, 1, 3), 0);
    assert_code(add_learner(&g, 1, 3), 0);
    a = add(&g, 1, 3);
    assert_code(a, -RD_EALREADY_MEMBER);
    assert_says(a, "as a learner: promote it");

    struct peer_change soon = rig_add(4);
    soon.no_wait = true;
    starved = 4;
    g.drop = drop_appends;
    assert_code(rig_do(&g, 1, &soon), 0);
    a = add_learner(&g, 1, 4);
    assert_code(a, -RD_EALREADY_MEMBER);
    assert_says(a, "becomes a voter once it has caught up: demote it to keep it a learner");
    assert_code(demote(&g, 1, 4), 0);
    assert_code(add_learner(&g, 1, 4), 0); /* now it stays a learner */
    rig_done(&g);
}

static void two_additions_of_one_id_are_kept_apart(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change here = rig_add(3);
    struct peer_change there = rig_add(3);

    rig_grow(&g, 4, 2);
    (void)snprintf(there.address, sizeof there.address, "h4:7400");
    rig_kill(&g, 3);
    rig_change(&g, 1, 1, &here, 20000);
    rig_run(&g, 10);
    rig_change(&g, 1, 2, &there, 20000);
    rig_run(&g, 10);
    rig_empty(&g, 3);
    assert_code(rig_wait(&g, 1), 0);
    assert_string_equal(rig_member(&g, 1, 3)->address, "h3:7400");
    assert_code(rig_wait(&g, 2), -RD_EALREADY_MEMBER);
    rig_done(&g);
}

/* ---- Dialling ---- */

/* A host was rebuilt with another id. The message names the way out, also for `replace-server`. */
static void the_address_of_a_dead_member_can_be_used_again(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(4);

    rig_grow(&g, 4, 3);
    memcpy(c.address, rig_member(&g, 1, 3)->address, sizeof c.address);
    const struct node_answer *a = rig_do(&g, 1, &c);
    assert_code(a, -RD_EINVALID);
    assert_non_null(strstr(a->message, "is the address of node 3, not of node 4"));
    rig_kill(&g, 3);
    rig_run(&g, 2000);
    c.replaces = 3;
    a = rig_do(&g, 1, &c);
    assert_code(a, -RD_EINVALID);
    assert_non_null(strstr(a->message, "raftctl remove-server 3"));
    rig_done(&g);
}

static void a_refused_connection_is_tried_for_a_second(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(3);

    rig_grow(&g, 3, 2);
    raft_index index = committed(&g, 1);
    rig_kill(&g, 3);
    mono_ms since = g.now;
    rig_change(&g, 2, 1, &c, 20000);
    const struct node_answer *a = rig_wait(&g, 1);
    assert_code(a, -RD_EUNREACHABLE);
    assert_says(a, "node 3 cannot be added: connection refused by h3:7400");
    assert_in_range(g.now, since + 1000, since + 1100);
    rig_run(&g, 500);
    assert_int_equal(g.targets_count[1], 1); /* it is no longer dialled */
    rig_change(&g, 2, 2, &c, 20000);
    rig_run(&g, 500);
    rig_empty(&g, 3); /* it starts late, but in time */
    assert_code(rig_wait(&g, 2), 0);
    assert_true(committed(&g, 1) > index);
    rig_done(&g);
}

static void a_silent_address_is_dialled_for_a_limited_time(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(3);

    rig_grow(&g, 3, 2);
    rig_cut(&g, 3, true);
    mono_ms since = g.now;
    rig_change(&g, 1, 1, &c, 20000);
    const struct node_answer *a = rig_wait(&g, 1);
    assert_code(a, -RD_EUNREACHABLE);
    assert_says(a, "node 3 does not answer at h3:7400 within 3500 ms");
    assert_in_range(g.now, since + 3500, since + 3510);
    rig_done(&g);
}

static void a_node_with_another_id_is_not_added(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(3);
    mono_ms since;

    rig_grow(&g, 4, 2);
    since = g.now;
    (void)snprintf(c.address, sizeof c.address, "h4:7400");
    const struct node_answer *a = rig_do(&g, 1, &c);
    assert_code(a, -RD_EINVALID);
    assert_says(a, "node 3 cannot be added: h4:7400 answers as node 4, not as node 3");
    (void)snprintf(c.address, sizeof c.address, "h2:7400"); /* a member's address */
    assert_code(rig_do(&g, 1, &c), -RD_EINVALID);
    assert_in_range(g.now, since, since + 200); /* at once */
    rig_done(&g);
}

static void a_member_of_another_cluster_is_not_added(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 2);
    node_begin_turn(g.nodes[3], g.now, 0);
    node_bootstrap(g.nodes[3], 5, g.now + 1000);
    assert_code(rig_wait(&g, 5), 0);
    raft_index index = committed(&g, 1);
    const struct node_answer *a = add(&g, 1, 3);
    assert_code(a, -RD_EWRONG_CLUSTER);
    assert_int_equal(committed(&g, 1), index);
    rig_done(&g);
}

static void a_removed_members_data_are_not_added(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 3);
    assert_code(remove_server(&g, 1, 3, false), 0);
    raft_index index = committed(&g, 1);
    const struct node_answer *a = add(&g, 1, 3); /* at once, because its link is still up */
    assert_code(a, -RD_ENOT_EMPTY);
    assert_says(a, "node 3 at h3:7400 has the data of a removed member");
    rig_run(&g, 8000);
    a = add(&g, 2, 3);
    assert_code(a, -RD_ENOT_EMPTY);
    assert_says(a, "empty its data directory (raftctl reset), start it");
    assert_int_equal(committed(&g, 1), index);
    rig_empty(&g, 3);
    assert_code(add(&g, 2, 3), 0);
    assert_int_equal(rig_member(&g, 1, 3)->role, RAFT_VOTER);
    rig_done(&g);
}

/* The node is removed, emptied and added again while the leader still reports the removal to its
 * old process. */
static void a_hello_from_before_the_removal_does_not_count(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 3);
    rig_write(&g, 3, 1, "k", "v", 1000);
    assert_code(rig_wait(&g, 1), 0);
    assert_code(remove_server(&g, 1, 3, false), 0);
    rig_empty(&g, 3);
    assert_code(add(&g, 1, 3), 0);
    const struct uuid now = {.bytes = {0x50, 3, g.stores[3]}};
    assert_true(uuid_equal(&rig_member(&g, 1, 3)->store_id, &now));
    rig_write(&g, 3, 2, "k", "v", 1000); /* its first request has a number that was used before */
    assert_code(rig_wait(&g, 2), 0);
    assert_false(rig_answer(&g, 2)->result.is_duplicate);
    rig_run(&g, 200);
    assert_int_equal(state_revision(node_state(g.nodes[1])), RIG_FIRST_REVISION + 2);
    for (raft_id id = 1; id <= 3; id++) {
        assert_true(state_digest(node_state(g.nodes[id])) == state_digest(node_state(g.nodes[1])));
    }
    rig_done(&g);
}

/* ---- Refused because of the other members ---- */

static void a_learner_that_has_just_restarted_is_promoted(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 2);
    assert_code(add_learner(&g, 1, 3), 0);
    for (mono_ms away = 100; away <= 1300; away += 300) {
        rig_run(&g, 300);
        rig_kill(&g, 3);
        rig_run(&g, away);
        rig_restart(&g, 3);
        assert_code(promote(&g, 1, 3, false), 0);
        assert_code(demote(&g, 1, 3), 0);
    }
    rig_done(&g);
}

static void a_learner_that_lags_is_promoted_only_by_force(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 2);
    assert_code(add_learner(&g, 1, 3), 0);
    rig_run(&g, 300);
    starved = 3;
    g.drop = drop_appends;
    fill(&g, 1, 3);
    rig_run(&g, 1000);
    const struct node_answer *a = promote(&g, 2, 3, false);
    assert_code(a, -RD_ENOT_CAUGHT_UP);
    assert_says(a, "entries, and has not caught up in time");
    assert_code(promote(&g, 2, 3, true), 0);
    assert_int_equal(rig_member(&g, 1, 3)->role, RAFT_VOTER);
    assert_code(promote(&g, 2, 9, false), -RD_ENOT_FOUND);
    assert_code(demote(&g, 2, 9), -RD_ENOT_FOUND);
    assert_code(remove_server(&g, 2, 9, true), -RD_ENOT_FOUND);
    rig_done(&g);
}

static void a_leader_that_was_replaced_early_does_not_answer(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change removal = change_of(PEER_CHANGE_REMOVE, 4);

    rig_grow(&g, 4, 3);
    rig_run(&g, 600);
    rig_cut(&g, 1, true);
    for (raft_id id = 2; id <= 3; id++) {
        node_begin_turn(g.nodes[id], g.now, 0);
        node_peer_gone(g.nodes[id], 1);
    }
    assert_code(add_learner(&g, 2, 4), 0);
    assert_true(rig_public(&g, 1).is_leader); /* its claim is still valid */
    rig_change(&g, 1, 7, &removal, 3000);
    rig_run(&g, 20);
    assert_null(rig_answer(&g, 7)); /* it would say that 4 is no member */
    rig_done(&g);
}

static void a_change_does_not_wait_for_a_heartbeat(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 3);
    for (int i = 0; i < 4; i++) {
        rig_run(&g, 130);
        mono_ms asked = g.now;
        assert_code(promote(&g, 1, 9, false), -RD_ENOT_FOUND);
        assert_in_range(g.now - asked, 0, 5);
    }
    rig_done(&g);
}

static void too_few_live_voters_need_force(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 3);
    rig_kill(&g, 3);
    rig_run(&g, 1000);
    const struct node_answer *a = remove_server(&g, 1, 2, false);
    assert_code(a, -RD_EWOULD_LOSE_QUORUM);
    assert_says(a, "1 of the 2 voters left would answer, 2 are needed");
    assert_code(demote(&g, 2, 2), -RD_EWOULD_LOSE_QUORUM);
    assert_code(remove_server(&g, 2, 3, false), 0); /* the dead one may be removed */
    assert_code(remove_server(&g, 2, 3, false), 0); /* once more: it is removed already */
    assert_null(rig_member(&g, 1, 3));
    rig_kill(&g, 2);
    rig_run(&g, 100);
    struct peer_change c = change_of(PEER_CHANGE_REMOVE, 2);
    c.force = true;
    rig_change(&g, 1, 7, &c, 3000); /* a single voter needs no other */
    assert_code(rig_wait(&g, 7), 0);
    a = remove_server(&g, 1, 1, true);
    assert_code(a, -RD_ELAST_VOTER);
    assert_says(a, "n1 is the last voter");
    assert_code(demote(&g, 1, 1), -RD_ELAST_VOTER);
    rig_done(&g);
}

static void one_change_at_a_time(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change first = change_of(PEER_CHANGE_DEMOTE, 3);
    struct peer_change second = rig_add(4);

    rig_grow(&g, 4, 3);
    rig_run(&g, 300);
    g.drop = drop_all_appends;
    first.force = true; /* so that it is appended without a trial */
    rig_change(&g, 1, 1, &first, 20000);
    rig_run(&g, 10);
    rig_change(&g, 2, 2, &second, 20000);
    assert_code(rig_wait(&g, 2), -RD_ECHANGE_PENDING);
    assert_says(rig_answer(&g, 2), "is not committed yet, the commit index is");
    struct peer_change third = change_of(PEER_CHANGE_REMOVE, 3);
    rig_change(&g, 1, 3, &third, 20000);
    assert_code(rig_wait(&g, 3), -RD_ECHANGE_PENDING);
    rig_change(&g, 3, 4, &first,
               20000); /* a second request for the same change waits for the same entry */
    rig_run(&g, 100);
    assert_null(rig_answer(&g, 4));
    g.drop = NULL;
    assert_code(rig_wait(&g, 1), 0);
    assert_code(rig_wait(&g, 4), 0);
    assert_int_equal(rig_answer(&g, 1)->change_reply->index,
                     rig_answer(&g, 4)->change_reply->index);
    rig_done(&g);
}

/* ---- Refused before the leader is asked ---- */

static void a_node_without_a_cluster_refuses(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 2);
    const struct node_answer *a = add(&g, 3, 3);
    assert_code(a, -RD_EUNCONFIGURED);
    assert_says(a, "bootstrap it, or add it from a member");
    rig_done(&g);
}

static void incomplete_changes_are_refused(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change nowhere = rig_add(3);
    struct peer_change nobody = change_of(PEER_CHANGE_REMOVE, 0);
    struct peer_change unknown = change_of((enum peer_change_kind)17, 2);

    rig_grow(&g, 3, 2);
    nowhere.address[0] = 0;
    assert_code(rig_do(&g, 1, &nowhere), -RD_EINVALID);
    assert_code(rig_do(&g, 2, &nobody), -RD_EINVALID);
    assert_code(rig_do(&g, 2, &unknown), -RD_EINVALID);
    for (int i = 0; i < 3; i++) { /* and if another node of any version sends them */
        struct peer_change *c = mem_dup(i == 0 ? &nowhere : i == 1 ? &nobody : &unknown, sizeof *c);
        struct peer_msg msg = {.type = PEER_CHANGE, .change = c};
        c->incarnation = 1;
        c->seq = (uint64_t)(100 + i);
        node_begin_turn(g.nodes[1], g.now, 0);
        node_on_message(g.nodes[1], 2, &msg);
        rig_run(&g, 5);
    }
    assert_int_equal(rig_leader(&g), 1);
    rig_done(&g);
}

static void open_changes_are_limited(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = change_of(PEER_CHANGE_DEMOTE, 3);

    rig_grow(&g, 3, 3);
    rig_run(&g, 300);
    g.drop = drop_all_appends;
    for (uint64_t token = 1; token <= 64; token++) {
        rig_change(&g, 2, token, &c, 60000);
    }
    rig_run(&g, 5);
    rig_change(&g, 2, 65, &c, 60000);
    assert_code(rig_answer(&g, 65), -RD_ENOT_READY);
    assert_says(rig_answer(&g, 65), "64 changes are open on this node");
    node_cancel(g.nodes[2], 7);
    rig_change(&g, 2, 66, &c, 60000);
    for (uint64_t token = 101; token <= 164;
         token++) { /* more than the leader works on at the same time */
        rig_change(&g, 3, token, &c, 60000);
        rig_change(&g, 1, 100 + token, &c, 60000);
    }
    rig_run(&g, 300);
    g.drop = NULL;
    rig_run(&g, 1500);
    for (uint64_t token = 1; token <= 64; token++) {
        if (token != 7) {
            assert_code(rig_answer(&g, token), 0);
        }
        assert_code(rig_answer(&g, 100 + token), 0);
        assert_code(rig_answer(&g, 200 + token), 0);
    }
    assert_null(rig_answer(&g, 7));
    assert_code(rig_answer(&g, 66), 0);
    rig_done(&g);
}

static void a_former_leader_does_not_answer_for_the_membership(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(4), to_1 = {.kind = PEER_CHANGE_TRANSFER, .id = 1};

    rig_grow(&g, 4, 4);
    g.timeout_ms[1] = 10000; /* it notices late that no other node answers */
    rig_restart(&g, 1);
    (void)rig_leader(&g);
    assert_code(rig_do(&g, 2, &to_1), 0);
    rig_cut(&g, 1, true);
    rig_run(&g, 3000);
    assert_code(remove_server(&g, 2, 4, false), 0);
    assert_int_equal(rig_view(&g, 1).state, RAFT_LEADER);
    assert_non_null(rig_member(&g, 1, 4));
    rig_change(&g, 1, 1, &c, 10000);
    rig_run(&g, 100);
    assert_null(rig_answer(&g, 1));
    rig_cut(&g, 1, false);
    assert_code(rig_wait(&g, 1), -RD_ENOT_EMPTY);
    rig_done(&g);
}

static void no_refusal_rests_on_an_addition_that_may_be_undone(void **state)
{
    (void)state;
    struct rig g;
    const struct peer_change first = rig_add(4);
    struct peer_change elsewhere = rig_add(5);

    elsewhere.id = 4;
    rig_grow(&g, 4, 3);
    held_above = committed(&g, 1);
    g.drop = drop_memberships;
    rig_change(&g, 2, 1, &first, 10000);
    (void)rig_wait_step(&g, 1, PEER_CHANGE_COMMITTING);
    rig_change(&g, 2, 2, &elsewhere, 10000);
    rig_run(&g, 200);
    assert_null(rig_answer(&g, 2));
    g.drop = NULL;
    assert_code(rig_wait(&g, 2), -RD_EALREADY_MEMBER);
    rig_done(&g);
}

static void advertise_only_on_1(raft_id id, struct node_config *c)
{
    if (id != 1) {
        c->address[0] = 0;
    }
}

static void a_leader_that_advertises_nothing_adds_a_node(void **state)
{
    (void)state;
    struct rig g;
    const struct peer_change transfer = change_of(PEER_CHANGE_TRANSFER, 2);

    rig_grow_with(&g, 3, 2, advertise_only_on_1);
    assert_code(rig_do(&g, 1, &transfer), 0);
    assert_code(add(&g, 1, 3), 0);
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_becomes_three_through_each_kind_of_node),
        cmocka_unit_test(an_addition_waits_for_no_heartbeat),
        cmocka_unit_test(without_waiting_the_answer_comes_for_the_learner),
        cmocka_unit_test(a_learner_stays_one_until_it_is_promoted),
        cmocka_unit_test(progress_is_reported_but_not_too_often),
        cmocka_unit_test(a_request_that_times_out_has_the_progress),
        cmocka_unit_test(the_address_that_a_new_node_cannot_reach_is_named),
        cmocka_unit_test(a_frozen_learner_is_not_blamed_on_the_firewall),
        cmocka_unit_test(the_address_of_a_follower_that_it_cannot_reach_is_named),
        cmocka_unit_test(growing_numbers_are_reported_now_and_then),
        cmocka_unit_test(a_member_is_not_added_twice),
        cmocka_unit_test(two_additions_of_one_id_are_kept_apart),
        cmocka_unit_test(the_address_of_a_dead_member_can_be_used_again),
        cmocka_unit_test(a_refused_connection_is_tried_for_a_second),
        cmocka_unit_test(a_silent_address_is_dialled_for_a_limited_time),
        cmocka_unit_test(a_node_with_another_id_is_not_added),
        cmocka_unit_test(a_member_of_another_cluster_is_not_added),
        cmocka_unit_test(a_removed_members_data_are_not_added),
        cmocka_unit_test(a_hello_from_before_the_removal_does_not_count),
        cmocka_unit_test(a_learner_that_has_just_restarted_is_promoted),
        cmocka_unit_test(a_learner_that_lags_is_promoted_only_by_force),
        cmocka_unit_test(a_leader_that_was_replaced_early_does_not_answer),
        cmocka_unit_test(a_change_does_not_wait_for_a_heartbeat),
        cmocka_unit_test(too_few_live_voters_need_force),
        cmocka_unit_test(one_change_at_a_time),
        cmocka_unit_test(a_node_without_a_cluster_refuses),
        cmocka_unit_test(incomplete_changes_are_refused),
        cmocka_unit_test(open_changes_are_limited),
        cmocka_unit_test(a_former_leader_does_not_answer_for_the_membership),
        cmocka_unit_test(no_refusal_rests_on_an_addition_that_may_be_undone),
        cmocka_unit_test(a_leader_that_advertises_nothing_adds_a_node),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
