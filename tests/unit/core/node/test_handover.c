/* Hand-overs: one leadership ends, the next begins, writes wait for a moment, and never may two
 * leaders act at once. */
#include "fixture.h"

#include <stdlib.h>
#include <string.h>

static struct peer_change transfer(raft_id to)
{
    return (struct peer_change){.kind = PEER_CHANGE_TRANSFER, .id = to};
}

static const struct node_answer *hand_over(struct rig *g, raft_id via, raft_id to)
{
    struct peer_change c = transfer(to);

    return rig_do(g, via, &c);
}

/* Its timeout leaves no time to wait for the claims. */
static const struct node_answer *hand_over_at_once(struct rig *g, raft_id via, raft_id to)
{
    static uint64_t token = 900;
    struct peer_change c = transfer(to);

    rig_change(g, via, ++token, &c, 400);
    return rig_wait(g, token);
}

static void settle(struct rig *g, uint32_t count, uint32_t voters)
{
    rig_grow(g, count, voters);
    rig_run(g, 300);
}

static bool drop_timeout_now(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    return msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_TIMEOUT_NOW;
}

static bool drop_change_replies(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    return msg->type == PEER_CHANGE_REPLY;
}

static bool drop_both(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    return drop_change_replies(g, from, to, msg) || drop_timeout_now(g, from, to, msg);
}

static bool drop_appends_to_2(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    return drop_timeout_now(g, from, to, msg) ||
           (to == 2 && msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_APPEND &&
            msg->raft.entries_count > 0);
}

/* ---- Hand-overs that succeed ---- */

static void the_best_voter_takes_over(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 3, 3);
    raft_term term = rig_view(&g, 1).term;
    rig_write(&g, 2, 1, "k", "v", 1000);
    const struct node_answer *a = hand_over(&g, 1, 0);
    assert_code(a, 0);
    assert_int_equal(a->change_reply->from, 1);
    assert_in_range(a->change_reply->to, 2, 3);
    assert_int_equal(a->change_reply->term, term + 1);
    assert_in_range(a->change_reply->gap_ms, 0, 50);
    assert_int_equal(rig_leader(&g), a->change_reply->to);
    assert_int_equal(rig_view(&g, 1).term, term + 1);
    assert_code(rig_wait(&g, 1), 0);
    rig_done(&g);
}

static void a_named_voter_takes_over_by_a_request_to_any_node(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 4, 4);
    assert_code(hand_over(&g, 1, 3), 0);
    assert_int_equal(rig_leader(&g), 3);
    rig_run(&g, 300);
    const struct node_answer *a = hand_over(&g, 2, 4); /* a follower is asked */
    assert_code(a, 0);
    assert_int_equal(a->change_reply->from, 3);
    assert_int_equal(a->change_reply->to, 4);
    assert_int_equal(rig_leader(&g), 4);
    rig_run(&g, 300);
    assert_code(hand_over(&g, 2, 2), 0); /* the successor itself is asked */
    assert_int_equal(rig_leader(&g), 2);
    a = hand_over(&g, 1, 2); /* it already leads */
    assert_code(a, 0);
    assert_int_equal(a->change_reply->to, 2);
    rig_done(&g);
}

static void without_waiting_the_answer_comes_at_the_start(void **state)
{
    (void)state;
    struct peer_change c = transfer(2);
    struct rig g;

    settle(&g, 3, 3);
    c.no_wait = true;
    g.disk_held[2] = true; /* it cannot vote for itself yet */
    const struct node_answer *a = rig_do(&g, 3, &c);
    assert_code(a, 0);
    assert_int_equal(a->change_reply->from, 1);
    assert_int_equal(a->change_reply->to, 2);
    assert_int_equal(a->change_reply->term, 0);
    assert_int_equal(rig_public(&g, 1).state, NODE_HANDING_OVER);
    g.disk_held[2] = false;
    assert_int_equal(rig_leader(&g), 2);
    rig_done(&g);
}

static void writes_wait_and_are_not_lost(void **state)
{
    (void)state;
    struct rig g;
    uint64_t token = 0;

    settle(&g, 3, 3);
    struct peer_change c = transfer(0);
    for (int i = 0; i < 20; i++) {
        rig_write(&g, (raft_id)(i % 3 + 1), ++token, "k", "v", 2000);
        if (i == 5) {
            rig_change(&g, 2, 1000, &c, 2000);
        }
        rig_run(&g, 1);
    }
    assert_code(rig_wait(&g, 1000), 0);
    rig_run(&g, 500);
    for (uint64_t t = 1; t <= token; t++) {
        assert_code(rig_answer(&g, t), 0);
    }
    for (raft_id id = 1; id <= 3; id++) {
        assert_int_equal(state_revision(node_state(g.nodes[id])), RIG_FIRST_REVISION + token);
    }
    rig_done(&g);
}

static bool drop_read_indexes(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)to;
    return from == 1 && msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_READ_INDEX_REPLY;
}

/* A read index that the old leader promised is lost. The new leader is asked at once, not after
 * T. */
static void reads_are_asked_again_when_the_leader_changes(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 3, 3);
    g.drop = drop_read_indexes;
    rig_read(&g, 3, 2, 3000);
    rig_run(&g, 50);
    assert_null(rig_answer(&g, 2));
    assert_code(hand_over(&g, 1, 2), 0);
    rig_run(&g, 20);
    assert_code(rig_answer(&g, 2), 0);
    rig_done(&g);
}

/* ---- What users see ---- */

static void a_leader_that_hands_over_says_so(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 3, 3);
    g.disk_held[2] = true;
    struct peer_change c = transfer(2);
    rig_change(&g, 1, 1, &c, 3000);
    rig_run(&g, 10);
    struct node_status p = rig_public(&g, 1);
    assert_int_equal(p.state, NODE_HANDING_OVER);
    assert_string_equal(node_state_text(p.state), "handing_over");
    assert_string_equal(p.reason, "hands over to n2");
    assert_false(p.is_leader); /* the successor may be elected at any moment */
    assert_int_equal(rig_told(&g, 1, PEER_CHANGE_HANDING_OVER), 1);
    g.disk_held[2] = false;
    assert_code(rig_wait(&g, 1), 0);
    assert_int_equal(rig_public(&g, 1).state, NODE_FOLLOWER);
    rig_done(&g);
}

static void claims_of_clients_delay_the_successors_claim(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 3, 3);
    struct node_status p = rig_public(&g, 1);
    assert_true(p.is_leader);
    mono_ms until = g.now + p.lease_remaining_ms;
    node_record_issued_claim(g.nodes[1]);
    assert_code(hand_over_at_once(&g, 1, 2), 0);
    mono_ms took = g.now;
    p = rig_public(&g, 2);
    assert_int_equal(p.state, NODE_LEADER);
    assert_false(p.is_leader);
    assert_int_equal(p.leader, 2); /* it accepts requests */
    assert_non_null(strstr(p.reason, "the previous leader's claim expires in "));
    unsigned left = (unsigned)strtoul(strstr(p.reason, "expires in ") + 11, NULL, 10);
    assert_in_range(g.now + left, until, until + 101); /* measured with a clock that is 25 % fast */
    rig_run(&g, 20);
    assert_int_equal(rig_public(&g, 3).leader, 2);
    rig_write(&g, 3, 1, "k", "v", 1000);
    assert_code(rig_wait(&g, 1), 0);
    while (g.now < took + left - 1) {
        rig_run(&g, 1);
        assert_false(rig_public(&g, 2).is_leader);
    }
    rig_run(&g, 2);
    assert_true(rig_public(&g, 2).is_leader);
    assert_true(g.now >= until);
    rig_done(&g);
}

static void without_claims_of_clients_the_successor_claims_at_once(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 3, 3);
    assert_code(hand_over(&g, 1, 2), 0);
    assert_true(rig_public(&g, 2).is_leader);
    assert_string_equal(rig_public(&g, 2).reason, "");
    rig_done(&g);
}

static void release(struct rig *g, raft_id id)
{
    node_begin_turn(g->nodes[id], g->now, 0);
    node_claims_released(g->nodes[id]);
    rig_run(g, 1);
}

static void claims_of_stopped_holders_delay_nothing(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 3, 3);
    node_record_holder_claim(g.nodes[1]);
    release(&g, 1);
    assert_code(hand_over(&g, 1, 2), 0);
    assert_true(rig_public(&g, 2).is_leader);
    node_record_holder_claim(g.nodes[1]); /* it has no claim, so there is none to hold */
    assert_code(hand_over(&g, 1, 1), 0);
    assert_true(rig_public(&g, 1).is_leader);
    rig_done(&g);
}

/* The new leader waits as long as the holder of the old one takes to stop, and no longer. */
static void holders_that_stop_end_the_wait(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 3, 3);
    node_record_holder_claim(g.nodes[1]);
    assert_code(hand_over(&g, 1, 2), 0);
    rig_run(&g, 30);
    assert_int_equal(rig_public(&g, 2).state, NODE_LEADER);
    assert_false(rig_public(&g, 2).is_leader);
    release(&g, 1);
    rig_run(&g, 2);
    assert_true(rig_public(&g, 2).is_leader);
    assert_string_equal(rig_public(&g, 2).reason, "");
    assert_int_equal(rig_view(&g, 1).term, rig_view(&g, 2).term);
    rig_done(&g);
}

static void remove_leader_with_holder(struct rig *g, uint32_t timeout_ms)
{
    settle(g, 3, 3);
    node_record_holder_claim(g->nodes[1]);
    rig_change(g, 3, 1, &(struct peer_change){.kind = PEER_CHANGE_REMOVE, .id = 1}, timeout_ms);
    rig_run(g, 100);
    assert_int_equal(rig_public(g, 2).state, NODE_LEADER);
}

/* A removed node has no link over which it could report that its holder has stopped. */
static void a_removal_waits_for_the_holders_of_the_former_leader(void **state)
{
    (void)state;
    struct rig g;

    remove_leader_with_holder(&g, 10000);
    release(&g, 1);
    rig_run(&g, 2);
    assert_true(rig_public(&g, 2).is_leader);
    rig_run(&g, 50);
    assert_code(rig_answer(&g, 1), 0);
    rig_done(&g);

    remove_leader_with_holder(&g, 400); /* the wait must not make it fail */
    assert_code(rig_wait(&g, 1), 0);
    rig_done(&g);
}

static void other_claims_still_delay_the_successor(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 3, 3);
    mono_ms until = g.now + rig_public(&g, 1).lease_remaining_ms;
    node_record_issued_claim(g.nodes[1]);
    node_record_holder_claim(g.nodes[1]);
    assert_code(hand_over_at_once(&g, 1, 2), 0);
    release(&g, 1);
    while (g.now < until) {
        assert_false(rig_public(&g, 2).is_leader);
        rig_run(&g, 1);
    }
    rig_run(&g, 150);
    assert_true(rig_public(&g, 2).is_leader);
    rig_done(&g);
}

/* When the holder stops, both processes may be new ones. */
static void a_release_after_a_restart_ends_no_wait(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 3, 3);
    node_record_holder_claim(g.nodes[1]);
    assert_code(hand_over(&g, 1, 2), 0);
    rig_kill(&g, 1);
    rig_restart(&g, 1);
    rig_run(&g, 20);
    release(&g, 1);
    rig_run(&g, 2);
    assert_false(rig_public(&g, 2).is_leader);
    rig_run(&g, 600);
    assert_true(rig_public(&g, 2).is_leader);
    rig_done(&g);
}

/* Valid claims are passed on with each hand-over until they expire. */
static void claims_are_passed_on(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 3, 3);
    mono_ms until = g.now + rig_public(&g, 1).lease_remaining_ms;
    node_record_issued_claim(g.nodes[1]);
    assert_code(hand_over_at_once(&g, 1, 2), 0);
    assert_code(hand_over(&g, 1, 3), 0);
    assert_true(g.now < until);
    while (g.now < until) {
        assert_false(rig_public(&g, 2).is_leader || rig_public(&g, 3).is_leader);
        rig_run(&g, 1);
    }
    rig_run(&g, 300);
    assert_true(rig_public(&g, 3).is_leader);
    rig_done(&g);
}

/* There is one claim, and leadership goes round before it expires. */
static void claims_that_are_passed_on_do_not_get_longer(void **state)
{
    (void)state;
    struct rig g;
    raft_id leader = 1;

    settle(&g, 3, 3);
    mono_ms claim = raft_claim_remaining(node_raft(g.nodes[1]), g.now);
    mono_ms until = g.now + (claim * 10 + 7) / 8;
    node_record_issued_claim(g.nodes[1]);
    for (int i = 0; i < 20; i++) {
        raft_id next = leader % 3 + 1;
        assert_code(hand_over_at_once(&g, leader, next), 0);
        leader = next;
        assert_true(rig_view(&g, leader).claims_allowed_at <=
                    until + 2 * (mono_ms)(i + 1)); /* time of the messages, and the rounding */
    }
    rig_run(&g, until + 100 - g.now);
    assert_true(rig_public(&g, leader).is_leader);
    rig_done(&g);
}

/* The answer may be made at the very end of the millisecond that the clock shows. The claim still
 * has to end with the lease, because the node may vote for another one then. */
static void a_claim_ends_with_the_lease_in_any_phase_of_the_clock(void **state)
{
    (void)state;
    struct rig g;
    struct node_status p;

    settle(&g, 3, 3);
    mono_ms end = g.now + raft_lease_remaining(node_raft(g.nodes[1]), g.now);
    for (mono_ms now = g.now; now < end; now++) {
        node_status_get(g.nodes[1], now, &p);
        assert_int_equal(now + 1 + p.lease_remaining_ms, end);
        assert_int_equal(p.is_leader, p.lease_remaining_ms > 0);
        assert_int_equal(p.is_leader, p.reason[0] == 0);
    }
    rig_done(&g);
}

/* ---- Refused ---- */

static void a_successor_has_to_be_a_voter_that_answers(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change learner = rig_add(4);

    settle(&g, 4, 3);
    learner.learner = true;
    assert_code(rig_do(&g, 1, &learner), 0);
    const struct node_answer *a = hand_over(&g, 2, 4);
    assert_code(a, -RD_ENO_TARGET);
    assert_says(a, "n4 is a learner: only voters can lead");
    a = hand_over(&g, 2, 9);
    assert_code(a, -RD_ENOT_FOUND);
    assert_says(a, "node 9 is no member");
    rig_kill(&g, 3);
    rig_run(&g, 400);
    a = hand_over(&g, 2, 3);
    assert_code(a, -RD_EUNREACHABLE);
    assert_says(a, "the link to n3 is down, it was last heard ");
    g.stopped[2] = true;
    rig_run(&g, 310);
    a = hand_over(&g, 1, 0);
    assert_code(a, -RD_ENO_TARGET);
    assert_says(a, "0 of 2 other voters were heard within 300 ms");
    assert_int_equal(rig_view(&g, 1).state, RAFT_LEADER);
    rig_done(&g);
}

static void a_voter_that_has_just_restarted_takes_over(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 3, 3);
    rig_kill(&g, 3);
    rig_run(&g, 400);
    rig_restart(&g, 3);
    assert_code(hand_over(&g, 1, 3), 0);
    assert_int_equal(rig_leader(&g), 3);
    rig_done(&g);
}

static void one_hand_over_at_a_time(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 3, 3);
    g.disk_held[2] = true;
    struct peer_change c = transfer(2);
    struct peer_change any = transfer(0);
    struct peer_change other = transfer(3);
    struct peer_change demote = {.kind = PEER_CHANGE_DEMOTE, .id = 3};
    rig_change(&g, 1, 1, &c, 3000);
    rig_run(&g, 10);
    rig_change(&g, 3, 2, &other, 3000);
    assert_code(rig_wait(&g, 2), -RD_ETRANSFER);
    assert_says(rig_answer(&g, 2), "leadership is being handed over to n2: try again");
    rig_change(&g, 3, 3, &any, 3000);     /* joins the one under way */
    rig_change(&g, 3, 4, &demote, 10000); /* waits for the next leader */
    rig_run(&g, 50);
    assert_null(rig_answer(&g, 3));
    assert_null(rig_answer(&g, 4));
    g.disk_held[2] = false;
    assert_code(rig_wait(&g, 1), 0);
    assert_code(rig_wait(&g, 3), 0);
    assert_int_equal(rig_answer(&g, 3)->change_reply->to, 2);
    assert_code(rig_wait(&g, 4), 0);
    rig_done(&g);
}

static void a_membership_that_is_not_committed_comes_first(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 3, 3);
    g.disk_held[2] = g.disk_held[3] = true;
    struct peer_change demote = {.kind = PEER_CHANGE_DEMOTE, .id = 3, .force = true};
    rig_change(&g, 1, 1, &demote, 10000);
    rig_run(&g, 5);
    assert_code(hand_over(&g, 1, 2), -RD_ECHANGE_PENDING);
    g.disk_held[2] = g.disk_held[3] = false;
    assert_code(rig_wait(&g, 1), 0);
    rig_done(&g);
}

/* ---- Hand-overs that fail ---- */

static void a_successor_that_never_stands_is_a_failure(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 3, 3);
    g.drop = drop_timeout_now;
    mono_ms since = g.now;
    const struct node_answer *a = hand_over(&g, 3, 2);
    assert_code(a, -RD_ETRANSFER_FAILED);
    assert_says(a, "n2 did not take over within 500 ms");
    assert_in_range(g.now, since + 500, since + 520);
    g.drop = NULL;
    raft_id leader = rig_leader(&g);
    assert_code(hand_over(&g, 3, leader % 3 + 1), 0);
    rig_done(&g);
}

static void a_successor_that_is_stopping_refuses(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 3, 3);
    rig_retire(&g, 2, 10000);
    assert_true(node_is_ready_to_exit(g.nodes[2])); /* it has no open requests */
    mono_ms since = g.now;
    const struct node_answer *a = hand_over(&g, 1, 2);
    assert_code(a, -RD_ETRANSFER_FAILED);
    assert_says(a, "n2 declined: it is about to stop");
    assert_in_range(g.now, since, since + 50);
    assert_int_equal(rig_leader(&g), 1); /* in a new term */
    rig_done(&g);
}

static void if_the_successor_does_not_catch_up_the_leader_stays(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 3, 3);
    raft_term term = rig_view(&g, 1).term;
    g.drop = drop_appends_to_2;
    rig_write(&g, 1, 1, "k", "v", 1000);
    rig_run(&g, 50);
    const struct node_answer *a = hand_over(&g, 3, 2);
    assert_code(a, -RD_ENOT_CAUGHT_UP);
    assert_says(a, "entries, and did not catch up in time");
    assert_int_equal(rig_view(&g, 1).state, RAFT_LEADER);
    assert_int_equal(rig_view(&g, 1).term, term);
    assert_true(rig_public(&g, 1).is_leader);
    rig_done(&g);
}

/* The answer of the old leader is lost. The asking node sees that another node leads. */
static void a_lost_answer_is_replaced_by_the_view_of_the_asking_node(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 3, 3);
    g.drop = drop_change_replies;
    mono_ms since = g.now;
    const struct node_answer *a = hand_over(&g, 3, 2);
    assert_code(a, 0);
    assert_true(g.dropped > 0);
    assert_int_equal(a->change_reply->from, 1);
    assert_int_equal(a->change_reply->to, 2);
    assert_int_equal(a->change_reply->term, rig_view(&g, 2).term);
    assert_in_range(g.now, since, since + 300);
    rig_done(&g);
}

static void the_old_leader_crashes_meanwhile(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = transfer(0);

    settle(&g, 3, 3);
    g.drop = drop_timeout_now;
    rig_change(&g, 3, 1, &c, 10000);
    rig_wait_step(&g, 1, PEER_CHANGE_HANDING_OVER);
    rig_kill(&g, 1);
    const struct node_answer *a = rig_wait(&g, 1);
    assert_code(a, 0); /* its leadership is over, and another node leads */
    assert_int_equal(a->change_reply->from, 1);
    assert_int_equal(a->change_reply->to, rig_leader(&g));
    rig_done(&g);
}

static void another_voter_than_the_named_one_wins(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = transfer(2);

    settle(&g, 5, 5);
    g.drop = drop_timeout_now;
    rig_change(&g, 3, 1, &c, 10000);
    rig_wait_step(&g, 1, PEER_CHANGE_HANDING_OVER);
    rig_kill(&g, 1);
    g.stopped[2] = true;
    const struct node_answer *a = rig_wait(&g, 1);
    assert_code(a, -RD_ETRANSFER_FAILED);
    assert_says(a, " leads now, in term ");
    assert_in_range(rig_leader(&g), 3, 5);
    rig_done(&g);
}

/* The old leader was elected again, so the hand-over has failed although its earlier leadership
 * ended. */
static void the_same_leader_again_is_a_failure(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = transfer(0);

    settle(&g, 3, 3);
    raft_term term = rig_view(&g, 1).term;
    g.drop = drop_both;
    rig_change(&g, 3, 1, &c, 10000);
    rig_run(&g, 510);
    assert_int_equal(rig_leader(&g), 1);
    assert_true(rig_view(&g, 1).term > term);
    const struct node_answer *a = rig_wait(&g, 1);
    assert_code(a, -RD_ETRANSFER_FAILED);
    assert_says(a, "n1 leads again, in term ");
    rig_done(&g);
}

static void a_deadline_that_passes_says_what_is_known(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = transfer(2);

    settle(&g, 3, 3);
    g.drop = drop_change_replies;
    for (uint64_t token = 1; token <= 40;
         token++) { /* before the hand-over, while it is visible, and after it */
        rig_change(&g, 3, token, &c, 5 * token);
    }
    rig_run(&g, 300);
    bool known = false;
    for (uint64_t token = 1; token <= 40; token++) {
        const struct node_answer *a = rig_answer(&g, token);
        known = known || a->code == 0; /* from then on, all nodes know it */
        assert_code(a, known ? 0 : -RD_EUNKNOWN_OUTCOME);
    }
    assert_true(known && rig_answer(&g, 1)->code != 0);
    rig_done(&g);
}

/* Another node leads, and its answer is expected. Then it is gone again. The node must not repeat
 * turns without a pause. */
static void waiting_for_a_lost_successor_causes_no_busy_loop(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = transfer(2);
    struct peer_change back = transfer(1);

    settle(&g, 3, 3);
    g.drop = drop_change_replies;
    rig_change(&g, 3, 1, &c, 4000);
    while (rig_public(&g, 3).leader != 2) {
        rig_run(&g, 1);
    }
    rig_change(&g, 2, 2, &back, 4000);
    while (rig_view(&g, 3).leader != 0) {
        rig_run(&g, 1);
    }
    assert_null(rig_answer(&g, 1));
    rig_cut(&g, 3, true);
    rig_run(&g, 1000); /* the fixture fails if there are too many turns */
    assert_null(rig_answer(&g, 1));
    rig_cut(&g, 3, false);
    assert_non_null(rig_wait(&g, 1));
    rig_done(&g);
}

/* The asking client is gone, and the hand-over takes longer than that client would have waited. */
static void a_task_without_a_client_causes_no_busy_loop(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = transfer(2);

    settle(&g, 3, 3);
    g.drop = drop_appends_to_2;
    rig_write(&g, 1, 1, "k", "v", 1000);
    rig_change(&g, 1, 2, &c, 10000);
    node_cancel(g.nodes[1], 2);
    rig_run(&g, 400);
    g.drop = drop_timeout_now;
    rig_run(&g, 40);
    assert_int_equal(rig_public(&g, 1).state, NODE_HANDING_OVER);
    rig_cut(&g, 1, true);
    rig_run(&g, 3000); /* the fixture fails if there are too many turns */
    rig_cut(&g, 1, false);
    g.drop = NULL;
    (void)rig_leader(&g);
    assert_null(rig_answer(&g, 2));
    rig_done(&g);
}

static void a_process_may_end_during_a_hand_over(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 3, 3);
    g.disk_held[2] = true;
    struct peer_change c = transfer(2);
    rig_change(&g, 1, 1, &c, 3000);
    rig_run(&g, 10);
    assert_int_equal(rig_public(&g, 1).state, NODE_HANDING_OVER);
    rig_done(&g);
}

/* Three of five disks hang. The core hands over by itself, and that is reported like any other
 * hand-over. */
static void a_leader_that_commits_nothing_reports_its_successor(void **state)
{
    (void)state;
    struct rig g;

    settle(&g, 5, 5);
    node_set_stall_timeout(g.nodes[1], 1000);
    g.disk_held[3] = g.disk_held[4] = g.disk_held[5] = true;
    rig_write(&g, 1, 1, "k", "v", 20000);
    for (int i = 0; i < 300 && rig_public(&g, 1).state != NODE_HANDING_OVER; i++) {
        rig_run(&g, 10);
    }
    assert_int_equal(rig_public(&g, 1).state, NODE_HANDING_OVER);
    g.disk_held[3] = g.disk_held[4] = g.disk_held[5] = false;
    assert_int_equal(rig_leader(&g), 2);
    assert_code(rig_wait(&g, 1), 0);
    assert_int_equal(g.handovers[1].done, 1);
    assert_int_equal(g.handovers[1].failed, 0);
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_best_voter_takes_over),
        cmocka_unit_test(a_named_voter_takes_over_by_a_request_to_any_node),
        cmocka_unit_test(without_waiting_the_answer_comes_at_the_start),
        cmocka_unit_test(writes_wait_and_are_not_lost),
        cmocka_unit_test(reads_are_asked_again_when_the_leader_changes),
        cmocka_unit_test(a_leader_that_hands_over_says_so),
        cmocka_unit_test(claims_of_clients_delay_the_successors_claim),
        cmocka_unit_test(without_claims_of_clients_the_successor_claims_at_once),
        cmocka_unit_test(claims_of_stopped_holders_delay_nothing),
        cmocka_unit_test(holders_that_stop_end_the_wait),
        cmocka_unit_test(a_removal_waits_for_the_holders_of_the_former_leader),
        cmocka_unit_test(other_claims_still_delay_the_successor),
        cmocka_unit_test(a_release_after_a_restart_ends_no_wait),
        cmocka_unit_test(claims_are_passed_on),
        cmocka_unit_test(claims_that_are_passed_on_do_not_get_longer),
        cmocka_unit_test(a_claim_ends_with_the_lease_in_any_phase_of_the_clock),
        cmocka_unit_test(a_successor_has_to_be_a_voter_that_answers),
        cmocka_unit_test(a_voter_that_has_just_restarted_takes_over),
        cmocka_unit_test(one_hand_over_at_a_time),
        cmocka_unit_test(a_membership_that_is_not_committed_comes_first),
        cmocka_unit_test(a_successor_that_never_stands_is_a_failure),
        cmocka_unit_test(a_successor_that_is_stopping_refuses),
        cmocka_unit_test(if_the_successor_does_not_catch_up_the_leader_stays),
        cmocka_unit_test(a_lost_answer_is_replaced_by_the_view_of_the_asking_node),
        cmocka_unit_test(the_old_leader_crashes_meanwhile),
        cmocka_unit_test(another_voter_than_the_named_one_wins),
        cmocka_unit_test(the_same_leader_again_is_a_failure),
        cmocka_unit_test(a_deadline_that_passes_says_what_is_known),
        cmocka_unit_test(waiting_for_a_lost_successor_causes_no_busy_loop),
        cmocka_unit_test(a_task_without_a_client_causes_no_busy_loop),
        cmocka_unit_test(a_process_may_end_during_a_hand_over),
        cmocka_unit_test(a_leader_that_commits_nothing_reports_its_successor),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
