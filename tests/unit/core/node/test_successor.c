/* A hand-over as the application sees it: when it begins, and how long its programs may take. */
#include "asking.h"
#include "leasing.h"

/* ---- When ---- */

/* A sidecar on each node asks every millisecond, for a second. Returns the time without a claim. */
static uint32_t gap_of_sidecars(struct rig *g)
{
    uint32_t gap_ms = 0;

    for (int ms = 0; ms < 1000; ms++) {
        uint32_t claims = 0;

        for (raft_id id = 1; id <= g->count; id++) {
            claims += rig_public(g, id).is_leader;
            node_record_issued_claim(g->nodes[id]);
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

    node_record_issued_claim(g->nodes[1]);
    rig_change(g, 3, 900, &c, timeout);
    rig_run(g, 50);
}

static void a_holder_gets_whole_claims_meanwhile(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    struct node_status holder;

    begin_to_wait(g, 10000);
    rig_run(g, 200);
    node_status_for_holder(g->nodes[1], g->now, &holder);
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

/* ---- The programs of holders ---- */

/* Node 3 asks for a step-down, while a holder on node 1 needs 20 s to stop. */
static struct rig *begin_to_stop(void **state, mono_ms timeout, uint32_t grace_ms)
{
    struct rig *g = cluster(state, 3, 3);
    const struct peer_change c = {.kind = PEER_CHANGE_TRANSFER, .grace_ms = grace_ms};

    node_set_holder_grace(g->nodes[1], 20000);
    rig_change(g, 3, 900, &c, timeout);
    rig_run(g, 10);
    assert_true(node_holder_stop_request(g->nodes[1]).is_requested);
    return g;
}

static void the_command_waits_beyond_its_timeout_for_a_program(void **state)
{
    struct rig *g = begin_to_stop(state, 2000, 90000);
    struct node_status holder;

    rig_run(g, 15000);
    node_status_for_holder(g->nodes[1], g->now, &holder);
    assert_true(holder.is_leader);
    rig_write(g, 2, 901, "k", "v", 100);
    assert_code(rig_wait(g, 901), 0);
    node_set_holder_grace(g->nodes[1], 0);
    g->woken[1] = true;
    rig_run(g, 20);
    assert_code(rig_answer(g, 900), 0);
}

static void check_for(struct rig *g, struct application *app, int ms)
{
    for (; ms > 0; ms -= 10) {
        rig_run(g, 10);
        node_application_end_if_hung(g->nodes[1], app);
    }
}

static void a_copy_that_waits_during_a_slow_stop_does_not_hang(void **state)
{
    struct rig *g = begin_to_stop(state, 2000, 90000);
    struct application waiting = {.is_exec = true,
                                  .name = "a",
                                  .stop_grace_ms = 1,
                                  .claim_requested_at = g->now},
                       holder = waiting;

    holder.name = "b";
    holder.has_claim = true;
    assert_int_equal(node_application_begin(g->nodes[1], &waiting), 0);
    assert_int_equal(node_application_begin(g->nodes[1], &holder), 0);
    check_for(g, &holder, 600);
    assert_false(holder.is_connected);
    check_for(g, &waiting, 4000);
    assert_true(waiting.is_connected);
}

static void a_copy_that_has_waited_gets_its_time_after_a_failed_hand_over(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    const struct peer_change c = {.kind = PEER_CHANGE_TRANSFER, .id = 2, .grace_ms = 90000};
    struct application waiting = {
        .is_exec = true, .stop_grace_ms = 1, .claim_requested_at = g->now};

    node_set_holder_grace(g->nodes[1], 20000);
    rig_change(g, 3, 900, &c, 2000);
    assert_int_equal(node_application_begin(g->nodes[1], &waiting), 0);
    check_for(g, &waiting, 1000);
    rig_kill(g, 2);
    for (int i = 0; i < 3000 && rig_view(g, 1).transfer_target; i++) {
        check_for(g, &waiting, 10);
    }
    check_for(g, &waiting, 400);
    assert_true(rig_public(g, 1).is_leader && waiting.is_connected);
    check_for(g, &waiting, 200);
    assert_false(waiting.is_connected);
}

static void sidecars_work_during_a_slow_stop(void **state)
{
    struct rig *g = begin_to_stop(state, 2000, 90000);

    assert_in_range(gap_of_sidecars(g), 380, 500);
    assert_int_equal(gap_of_sidecars(g), 0);
    node_set_holder_grace(g->nodes[1], 0);
    g->woken[1] = true;
    assert_in_range(gap_of_sidecars(g), 1, 15);
    assert_code(rig_answer(g, 900), 0);
}

static void a_holder_gets_nearly_whole_claims(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    node_set_holder_grace(g->nodes[1], 2000);
    for (int i = 0; i < 50; i++) {
        node_record_holder_claim(g->nodes[1]);
        g->woken[1] = true;
        rig_run(g, 19);
        assert_in_range(rig_public(g, 1).lease_remaining_ms, 375, 400);
    }
}

/* Node 1 hands over. A privileged user runs the application "a" on node 2, if there is one. */
static void a_hand_over_waits_for_applications_and_privileged_users(void **state)
{
    static const struct application_list list = {
        .is_configured = true, .count = 2, .names = {"a", "b"}};
    static const struct {
        const char *name;
        bool is_privileged, has_list, has_application, gets_grace;
    } table[] = {
        {"b", .has_list = true, .has_application = true, .gets_grace = true},
        {"c", .has_list = true, .has_application = true, .gets_grace = false},
        {"c", .has_list = true, .gets_grace = false},
        {"c", true, .has_list = true, .has_application = true, .gets_grace = true},
        {"", true, .has_application = true, .gets_grace = true},
        {"a", .has_application = true, .gets_grace = false},
        {"", .has_application = true, .gets_grace = false},
        {"a", .gets_grace = true},
        {"", .gets_grace = true},
    };
    const struct peer_change c = change_of(PEER_CHANGE_TRANSFER, 2);

    for (size_t i = 0; i < sizeof table / sizeof *table; i++) {
        struct application own = {
            .is_exec = true, .is_privileged = table[i].is_privileged, .name = table[i].name};
        struct application other = {
            .is_exec = true, .is_privileged = true, .name = table[i].has_application ? "a" : ""};
        static struct rig rig;
        struct rig *g = &rig;

        (void)state;
        rig_grow(g, 3, 3);
        for (raft_id id = 1; id <= g->count; id++) {
            node_set_drained(g->nodes[id], false);
            node_set_expected_apps(g->nodes[id],
                                   table[i].has_list ? &list : &(struct application_list){});
            g->woken[id] = true;
        }
        assert_int_equal(node_application_begin(g->nodes[1], &own), 0);
        assert_int_equal(node_application_begin(g->nodes[2], &other), 0);
        node_set_holder_grace(g->nodes[1], 20000);
        node_record_issued_claim(g->nodes[1]);
        rig_change(g, 1, 900, &c, 10000);
        rig_run(g, 450);
        assert_int_equal(node_handover_skips_grace(g->nodes[1], &own), !table[i].gets_grace);
        assert_int_equal(node_application_gets_grace(g->nodes[1], &own), table[i].gets_grace);
        rig_done(g);
    }
}

static void another_change_waits_for_that_program_too(void **state)
{
    struct rig *g = begin_to_stop(state, 2000, 90000);
    const struct peer_change c = {.kind = PEER_CHANGE_DEMOTE, .id = 1, .grace_ms = 90000};

    rig_change(g, 2, 901, &c, 2000);
    rig_run(g, 5000);
    assert_code(rig_wait(g, 901), 0);
}

static void a_timeout_cuts_the_grace_short(void **state)
{
    struct rig *g = begin_to_stop(state, 4000, 0);

    assert_in_range(node_holder_stop_request(g->nodes[1]).time_limit_ms, 2900, 3000);
    assert_code(rig_wait(g, 900), 0);
}

static void a_stop_of_raftd_cuts_it_short(void **state)
{
    struct rig *g = begin_to_stop(state, 2000, 90000);

    rig_retire(g, 1, 5000);
    rig_run(g, 3900);
    assert_true(node_waits_to_hand_over(g->nodes[1]));
    assert_true(node_holder_stop_request(g->nodes[1]).is_shutdown);
    rig_run(g, 200);
    assert_code(rig_answer(g, 900), 0);
}

static void a_low_disk_does_not_wait_for_a_program(void **state)
{
    struct rig *g = begin_to_stop(state, 2000, 90000);

    node_set_space(g->nodes[1], &(struct node_disk_space){.low = true, .path = "/"});
    rig_run(g, 200);
    assert_code(rig_answer(g, 900), 0);
}

static void a_refused_hand_over_stops_nothing(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    const struct peer_change c = change_of(PEER_CHANGE_TRANSFER, 2);

    node_set_holder_grace(g->nodes[1], 20000);
    rig_kill(g, 2);
    rig_change(g, 1, 900, &c, 10000);
    while (!rig_answer(g, 900)) {
        rig_run(g, 1);
        assert_false(node_holder_stop_request(g->nodes[1]).is_requested);
    }
    assert_code(rig_answer(g, 900), -RD_EUNREACHABLE);
}

static void a_stop_without_a_successor_waits_for_the_program(void **state)
{
    struct rig *g = cluster(state, 1, 1);

    node_set_holder_grace(g->nodes[1], 20000);
    rig_retire(g, 1, 5000);
    rig_run(g, 4400);
    assert_true(node_holder_stop_request(g->nodes[1]).is_requested);
    assert_true(node_waits_to_hand_over(g->nodes[1]));
    rig_run(g, 200);
    assert_false(node_waits_to_hand_over(g->nodes[1]));
}

/* ---- Two requests ---- */

static bool is_commit_for_1(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    return from == 2 && to == 1 && msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_APPEND &&
           msg->raft.commit == rig_view(g, 2).last_index;
}

static void a_second_hand_over_does_not_fail_the_first(void **state)
{
    for (raft_id next = 1; next <= 3; next += 2) {
        static struct rig rig;
        struct rig *g = &rig;
        const struct peer_change first = change_of(PEER_CHANGE_TRANSFER, 2),
                                 second = change_of(PEER_CHANGE_TRANSFER, next);

        (void)state;
        rig_grow(g, 3, 3);
        g->drop = is_commit_for_1;
        rig_change(g, 1, 900, &first, 10000);
        rig_run(g, 20);
        assert_null(rig_answer(g, 900));
        assert_code(rig_do(g, 2, &second), 0);
        assert_code(rig_wait(g, 900), 0);
        assert_int_equal(rig_answer(g, 900)->change_reply->to, 2);
        rig_done(g);
    }
}

static void a_step_down_for_one_term_ends_no_other(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    const struct peer_change own = {.kind = PEER_CHANGE_TRANSFER, .term = rig_view(g, 1).term};

    assert_code(rig_do(g, 1, &own), 0);
    assert_code(rig_do(g, 1, &own), 0);
    assert_int_equal(rig_view(g, 1).term, own.term + 1);
}

/* ---- The voters that remain ---- */

static void the_member_in_maintenance_counts_as_down(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    const struct peer_change move = change_of(PEER_CHANGE_TRANSFER, 2);
    struct peer_change demote = change_of(PEER_CHANGE_DEMOTE, 3);
    const struct peer_change remove = change_of(PEER_CHANGE_REMOVE, 3),
                             own = change_of(PEER_CHANGE_REMOVE, 2);

    assert_code(rig_do(g, 1, &move), 0);
    give_permit(g, 2, 3);
    assert_int_equal(node_maintenance_member(g->nodes[1], &(struct permit){0}), 0);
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
        rig_test(the_leader_does_not_promise_to_stay_meanwhile),
        rig_test(a_short_timeout_on_a_follower_ends_the_wait),
        rig_test(a_hasty_stop_ends_the_wait),
        rig_test(the_command_waits_beyond_its_timeout_for_a_program),
        rig_test(a_copy_that_waits_during_a_slow_stop_does_not_hang),
        rig_test(a_copy_that_has_waited_gets_its_time_after_a_failed_hand_over),
        rig_test(sidecars_work_during_a_slow_stop),
        rig_test(a_holder_gets_nearly_whole_claims),
        cmocka_unit_test(a_hand_over_waits_for_applications_and_privileged_users),
        rig_test(another_change_waits_for_that_program_too),
        rig_test(a_timeout_cuts_the_grace_short),
        rig_test(a_stop_of_raftd_cuts_it_short),
        rig_test(a_low_disk_does_not_wait_for_a_program),
        rig_test(a_refused_hand_over_stops_nothing),
        rig_test(a_stop_without_a_successor_waits_for_the_program),
        cmocka_unit_test(a_second_hand_over_does_not_fail_the_first),
        rig_test(a_step_down_for_one_term_ends_no_other),
        rig_test(the_member_in_maintenance_counts_as_down),
        rig_test(a_learner_in_maintenance_becomes_no_voter_that_writes_need),
        rig_test(a_cluster_that_needs_the_member_in_maintenance_can_grow),
        rig_test(the_trial_entry_of_the_member_in_maintenance_does_not_count),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
