/* A hand-over as the application sees it: when it begins, and on which host it ends. */
#include "asking.h"
#include "leasing.h"

enum { GRACE_MS = 5000 };

/* A letter for each node: e has an exec, d is drained, b is both, - is neither, and ? does not tell. */
static void set_hosts(struct rig *g, const char *letters)
{
    for (raft_id id = 1; *letters; id++, letters++) {
        if (*letters != '?') {
            node_set_host(g->nodes[id], strchr("db", *letters), strchr("eb", *letters));
            g->woken[id] = true;
        }
    }
    rig_run(g, 5);
}

static raft_id transfer(struct rig *g, raft_id to)
{
    const struct peer_change c = change_of(PEER_CHANGE_TRANSFER, to);
    const struct node_answer *a = rig_do(g, 3, &c);

    assert_code(a, 0);
    return a->change->to;
}

/* ---- When ---- */

/* A sidecar on each node asks every millisecond, for a second. Returns the time without a claim. */
static uint32_t gap_of_sidecars(struct rig *g)
{
    uint32_t gap_ms = 0;

    for (int ms = 0; ms < 1000; ms++) {
        uint32_t claims = 0;

        for (raft_id id = 1; id <= g->count; id++) {
            claims += rig_public(g, id).is_leader;
            node_claim_told(g->nodes[id]);
        }
        assert_in_range(claims, 0, 1);
        gap_ms += claims == 0;
        rig_run(g, 1);
    }
    return gap_ms;
}

static void sidecars_notice_no_planned_hand_over(void **state)
{
    static const enum peer_change_kind kinds[] = {PEER_CHANGE_TRANSFER, PEER_CHANGE_DEMOTE,
                                                  PEER_CHANGE_REMOVE};
    struct rig *g = cluster(state, 5, 5);

    for (size_t i = 0; i <= sizeof kinds / sizeof *kinds; i++) {
        const raft_id leader = rig_leader(g);

        assert_int_equal(gap_of_sidecars(g), 0);
        if (i < sizeof kinds / sizeof *kinds) {
            const struct peer_change c = change_of(kinds[i], i ? leader : 0);

            rig_change(g, 5, 900 + i, &c, 10000);
        } else {
            rig_retire(g, leader, 5000);
        }
        assert_in_range(gap_of_sidecars(g), 1, 15);
        assert_int_not_equal(rig_leader(g), leader);
    }
}

static void begin_to_wait(struct rig *g, mono_ms timeout)
{
    const struct peer_change c = change_of(PEER_CHANGE_TRANSFER, 2);

    node_claim_told(g->nodes[1]);
    rig_change(g, 3, 900, &c, timeout);
    rig_run(g, 50);
}

static void a_holder_gets_whole_claims_meanwhile(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    struct node_public holder;

    begin_to_wait(g, 10000);
    rig_run(g, 200);
    node_public_for_holder(g->nodes[1], g->now, &holder);
    assert_in_range(rig_public(g, 1).lease_remaining_ms, 1, 150);
    assert_in_range(holder.lease_remaining_ms, 290, 400);
}

static void a_change_of_the_members_outlasts_the_wait(void **state)
{
    struct rig *g = cluster(state, 4, 3);

    begin_to_wait(g, 10000);
    assert_true(node_waits_to_hand_over(g->nodes[1]));
    assert_code(add(g, 3, 4), 0);
    assert_code(rig_wait(g, 900), 0);
}

static void the_leader_does_not_promise_to_stay_meanwhile(void **state)
{
    const struct peer_change stay = change_of(PEER_CHANGE_TRANSFER, 1);
    struct rig *g = cluster(state, 3, 3);

    begin_to_wait(g, 10000);
    assert_code(rig_do(g, 3, &stay), -RD_ETRANSFER);
}

static void a_short_timeout_on_a_follower_ends_the_wait(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    begin_to_wait(g, 100);
    assert_code(rig_answer(g, 900), 0);
}

static void a_hasty_stop_ends_the_wait(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    begin_to_wait(g, 10000);
    rig_retire(g, 1, 100);
    rig_run(g, 50);
    assert_code(rig_answer(g, 900), 0);
}

/* ---- Where ---- */

static void the_successor_suits_the_application(void **state)
{
    static const char *const cases[] = {"e-e", "ebe", "e-b", "ed-", "-d-",
                                        "--e", "-b-", "e?e", "e-?", "eb?"};
    static struct rig g;

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        rig_grow(&g, 3, 3);
        rig_run(&g, 300);
        set_hosts(&g, cases[i]);
        assert_string_equal(transfer(&g, 0) == 3 ? cases[i] : "node 2 leads", cases[i]);
        rig_done(&g);
    }
}

static void all_members_know_the_hosts(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    set_hosts(g, "ed-");
    rig_run(g, 600);
    assert_true(node_member_host(g->nodes[3], 1).has_exec);
    assert_true(node_member_host(g->nodes[3], 2).is_drained);
    rig_restart(g, 2); /* as an earlier release */
    rig_run(g, 600);
    assert_false(node_member_host(g->nodes[1], 2).is_told);
}

/* Node 2 has just begun to lead, and no request has named it. */
static struct rig *elected(void **state, const char *hosts)
{
    struct rig *g = cluster(state, 3, 3);

    assert_int_equal(transfer(g, 0), 2);
    set_hosts(g, hosts);
    return g;
}

static void assert_stays(struct rig *g, raft_id leader)
{
    const raft_term term = rig_view(g, leader).term;

    rig_run(g, (mono_ms)3 * GRACE_MS);
    assert_int_equal(rig_leader(g), leader);
    assert_int_equal(rig_view(g, leader).term, term);
}

static void a_leader_without_an_exec_hands_over_once(void **state)
{
    struct rig *g = elected(state, "b-e");

    rig_run(g, GRACE_MS - 200);
    assert_int_equal(rig_leader(g), 2);
    rig_run(g, 400);
    assert_stays(g, 3);
}

static bool is_append_of_2(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g;
    (void)to;
    return from == 2 && msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_APPEND;
}

/* On a slow disk, the former leader would get the leadership back before it has seen its hand-over
 * succeed, and each step-down would fail. */
static void the_grace_begins_with_the_first_commit(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    const struct peer_change c = change_of(PEER_CHANGE_TRANSFER, 0);

    set_hosts(g, "e--");
    rig_change(g, 1, 1, &c, PATIENCE_MS);
    g->drop = is_append_of_2;
    rig_run(g, 300);
    assert_int_equal(rig_view(g, 2).state, RAFT_LEADER);
    g->drop = NULL;
    rig_run(g, GRACE_MS - 100);
    assert_int_equal(rig_leader(g), 2);
    rig_run(g, 400);
    assert_stays(g, 1);
}

static bool is_raft_for_3(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g;
    (void)from;
    return to == 3 && msg->type == PEER_RAFT;
}

static void a_voter_that_is_being_removed_does_not_get_it(void **state)
{
    struct rig *g = elected(state, "e--");
    const struct peer_change removal = change_of(PEER_CHANGE_REMOVE, 1);
    const raft_term term = rig_view(g, 2).term;

    rig_run(g, GRACE_MS - 100);
    g->drop = is_raft_for_3; /* so the trial of the removal takes long */
    rig_change(g, 2, 1, &removal, PATIENCE_MS);
    rig_run(g, 250);
    g->drop = NULL;
    assert_code(rig_wait(g, 1), 0);
    assert_int_equal(rig_view(g, 2).term, term);
}

static void a_drained_voter_gets_it_after_its_maintenance(void **state)
{
    struct rig *g = elected(state, "--b");

    assert_stays(g, 2);
    set_hosts(g, "--e");
    rig_run(g, 400);
    assert_stays(g, 3);
}

static bool drop_timeout_now(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    return msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_TIMEOUT_NOW;
}

static void that_hand_over_is_not_repeated_if_it_fails(void **state)
{
    struct rig *g = elected(state, "--e");

    g->drop = drop_timeout_now;
    rig_run(g, GRACE_MS + 1500);
    assert_int_equal(g->dropped, 1);
    assert_stays(g, 2);
}

static void an_exec_that_has_ended_moves_nothing(void **state)
{
    struct rig *g = elected(state, "eee");

    set_hosts(g, "e-e");
    assert_stays(g, 2);
}

static void an_exec_long_after_the_election_moves_nothing(void **state)
{
    struct rig *g = elected(state, "---");

    rig_run(g, GRACE_MS + 200);
    set_hosts(g, "--e");
    assert_stays(g, 2);
}

static void a_named_leader_stays(void **state)
{
    struct rig *g = elected(state, "e--");

    assert_int_equal(transfer(g, 2), 2);
    assert_stays(g, 2);
    assert_int_equal(transfer(g, 3), 3);
    assert_stays(g, 3);
}

/* ---- The voters that remain ---- */

static void the_member_in_maintenance_counts_as_down(void **state)
{
    struct rig *g = elected(state, "---");
    struct peer_change demote = change_of(PEER_CHANGE_DEMOTE, 3);
    const struct peer_change remove = change_of(PEER_CHANGE_REMOVE, 3),
                             own = change_of(PEER_CHANGE_REMOVE, 2);

    give_permit(g, 2, 3);
    assert_int_equal(node_in_maintenance(g->nodes[1], &(struct permit){0}), 0);
    give_permit(g, 2, 2);
    assert_code(rig_do(g, 1, &remove), -RD_EWOULD_LOSE_QUORUM);
    assert_code(rig_do(g, 1, &demote), -RD_EWOULD_LOSE_QUORUM);
    demote.force = true;
    assert_code(rig_do(g, 1, &demote), 0);
    assert_code(rig_do(g, 1, &remove), 0); /* a learner */
    assert_code(rig_do(g, 1, &own), 0);
}

static void a_learner_in_maintenance_becomes_no_voter_that_writes_need(void **state)
{
    struct rig *g = cluster(state, 2, 2);

    assert_code(demote(g, 1, 2), 0);
    give_permit(g, 2, 2);
    assert_code(promote(g, 1, 2, false), -RD_EWOULD_LOSE_QUORUM);
    assert_code(promote(g, 1, 2, true), 0);
}

static void a_cluster_that_needs_the_member_in_maintenance_can_grow(void **state)
{
    struct rig *g = cluster(state, 4, 3);

    give_permit(g, 2, 2);
    rig_kill(g, 3);
    assert_code(add(g, 1, 4), 0);
}

static void the_trial_entry_of_the_member_in_maintenance_does_not_count(void **state)
{
    struct rig *g = cluster(state, 4, 4);

    give_permit(g, 2, 2);
    g->disk_held[3] = true;
    assert_code(demote(g, 1, 4), -RD_EWOULD_LOSE_QUORUM);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        rig_test(sidecars_notice_no_planned_hand_over),
        rig_test(a_holder_gets_whole_claims_meanwhile),
        rig_test(a_change_of_the_members_outlasts_the_wait),
        rig_test(a_short_timeout_on_a_follower_ends_the_wait),
        rig_test(a_hasty_stop_ends_the_wait),
        rig_test(the_leader_does_not_promise_to_stay_meanwhile),
        cmocka_unit_test(the_successor_suits_the_application),
        rig_test(all_members_know_the_hosts),
        rig_test(a_leader_without_an_exec_hands_over_once),
        rig_test(the_grace_begins_with_the_first_commit),
        rig_test(a_voter_that_is_being_removed_does_not_get_it),
        rig_test(a_drained_voter_gets_it_after_its_maintenance),
        rig_test(that_hand_over_is_not_repeated_if_it_fails),
        rig_test(an_exec_that_has_ended_moves_nothing),
        rig_test(an_exec_long_after_the_election_moves_nothing),
        rig_test(a_named_leader_stays),
        rig_test(the_member_in_maintenance_counts_as_down),
        rig_test(a_learner_in_maintenance_becomes_no_voter_that_writes_need),
        rig_test(a_cluster_that_needs_the_member_in_maintenance_can_grow),
        rig_test(the_trial_entry_of_the_member_in_maintenance_does_not_count),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
