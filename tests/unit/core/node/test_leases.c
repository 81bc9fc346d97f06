/* Key leases expire on time and never early. */
#include "core/node/internal.h"
#include "leasing.h"

/* The length of the log, without the readings of stopwatches. */
static raft_index logged(struct rig *g, raft_id id)
{
    struct raft_view view = rig_view(g, id);
    raft_index count = view.last_index;

    for (raft_index i = view.base_index + 1; i <= view.last_index; i++) {
        struct raft_entry e;

        assert_int_equal(raft_read_entries(g->nodes[id]->raft, i, 1, UINT64_MAX, &e), 1);
        count -= e.type == RAFT_ENTRY_NOOP && e.data && e.data->size > 16 &&
                 (e.data->data[8] & e.data->data[16] & 0x80U);
        blob_unref(e.data);
    }
    return count;
}

/* The leader proposes nothing for one TTL from `start`, and revokes lease 1 a millisecond later. */
static void assert_expires(struct rig *g, raft_id leader, mono_ms start)
{
    raft_index last = logged(g, leader);

    assert_true(g->now <= start + TTL_MS);
    rig_run(g, start + TTL_MS - g->now);
    assert_non_null(state_find_lease(state_at(g, leader), 1));
    assert_int_equal(logged(g, leader), last);
    rig_run(g, 1);
    assert_int_equal(logged(g, leader), last + 1);
    rig_run(g, 20);
    assert_null(state_find_lease(state_at(g, leader), 1));
}

static struct peer_lease item_of(struct rig *g, uint64_t token)
{
    return succeeds(g, token)->leases->items[0];
}

/* Runs until a successor of node 1 has applied the first entry of its term. */
static raft_id successor(struct rig *g)
{
    raft_term term = state_term(state_at(g, 1));

    run_until(g, state_term(state_at(g, 2)) > term || state_term(state_at(g, 3)) > term);
    return rig_view(g, 2).leader;
}

static uint32_t asks, items_asked;

static bool count_asks(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    if (msg->type == PEER_LEASES && !msg->leases->is_reply) {
        asks++;
        items_asked += msg->leases->count;
    }
    return false;
}

static bool drop_leases(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    return msg->type == PEER_LEASES;
}

static bool drop_acks(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    return msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_APPEND_REPLY;
}

/* ---- Expiry ---- */

static void a_lease_expires_with_its_keys(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    mono_ms start = grant(g, 1);

    succeeds(g, submit(g, 2, put_of("leased", 1)));
    succeeds(g, submit(g, 2, put_of("other", 0)));
    assert_expires(g, 1, start);
    assert_int_equal(state_key_count(state_at(g, 3)), 1);
    assert_int_equal(item_of(g, renew(g, 2, 1)).ttl_s, 0);
}

/* These members have no [api] port, so they hear of no renewals. */
static void an_inherited_lease_is_idle_since_the_change_of_the_leader(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    grant(g, 1);
    (void)hand_over(g, 2);
    rig_run(g, TTL_MS / 2);
    assert_in_range(node_lease_idle_ms(g->nodes[3], state_find_lease(state_at(g, 3), 1)),
                    TTL_MS / 4, TTL_MS);
}

static void a_single_voter_renews_and_revokes(void **state)
{
    struct rig *g = cluster(state, 1, 1);

    grant(g, 1);
    rig_run(g, TTL_MS - 1);
    assert_int_equal(item_of(g, renew(g, 1, 1)).remaining_ms, TTL_MS);
    assert_expires(g, 1, g->now);
}

static void beat_faster(raft_id id, struct node_config *c)
{
    (void)id;
    c->raft.heartbeat_ms = 50;
}

static void a_ttl_is_at_least_four_timeouts(void **state)
{
    struct rig *g = cluster(state, 2, 2);

    g->configure = beat_faster;
    g->timeout_ms[1] = 200;
    g->timeout_ms[2] = 250;
    rig_restart(g, 1);
    rig_restart(g, 2);
    rig_run(g, 1000);
    assert_int_equal(node_round_lease_ttl_s(g->nodes[1], 0), 1);
    assert_int_equal(node_round_lease_ttl_s(g->nodes[1], 2000), 2);
    assert_int_equal(node_round_lease_ttl_s(g->nodes[1], 2001), 3);
    g->timeout_ms[2] = 1001;
    rig_restart(g, 2);
    rig_run(g, 1000);
    assert_int_equal(node_round_lease_ttl_s(g->nodes[2], 3000), 5);
    assert_int_equal(node_round_lease_ttl_s(g->nodes[1], 1000), 5); /* by the slowest member */
    assert_int_equal(node_round_lease_ttl_s(g->nodes[1], 3000), 3);
}

static void expiry_spares_an_id_that_was_granted_again(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    grant(g, 1);
    rig_run(g, TTL_MS);
    submit(g, 1, revocation_of(1));
    raft_index granted = succeeds(g, submit(g, 1, grant_of(1)))->result.index;
    assert_int_equal(rig_view(g, 1).last_index, granted + 1); /* the leader's own revocation */
    assert_expires(g, 1, g->now);
}

/* ---- Keepalives ---- */

static void each_member_renews_without_an_entry(void **state)
{
    struct rig *g = cluster(state, 4, 3);

    assert_code(add_learner(g, 1, 4), 0);
    grant(g, 1);
    raft_index last = rig_view(g, 1).last_index;
    for (raft_id via = 1; via <= 4; via++) {
        rig_run(g, TTL_MS - 2);
        assert_int_equal(item_of(g, renew(g, via, 1)).remaining_ms, TTL_MS);
    }
    assert_int_equal(rig_view(g, 1).last_index, last);
    assert_expires(g, 1, g->now);
}

static void a_question_for_the_time_does_not_renew(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    mono_ms start = grant(g, 1);

    rig_run(g, 700);
    const struct peer_leases *l = succeeds(g, ask_times(g, 2, 2))->leases;
    assert_int_equal(l->count, 2);
    assert_int_equal(l->items[0].ttl_s, 2);
    assert_int_equal(l->items[0].remaining_ms, start + TTL_MS - g->now);
    assert_int_equal(l->items[1].ttl_s, 0);
    assert_expires(g, 1, start);
}

static void a_turn_sends_one_message_for_1024_items(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    grant(g, 1);
    g->drop = count_asks;
    for (uint32_t more = 0; more <= 1; more++) {
        asks = items_asked = 0;
        uint64_t known = renew(g, 2, 1);
        uint64_t many = ask_times(g, 2, 1022 + more);
        assert_int_equal(item_of(g, renew(g, 2, 9)).ttl_s, 0);
        assert_int_equal(item_of(g, known).ttl_s, 2);
        assert_int_equal(succeeds(g, many)->leases->items[1021].id, 1022);
        assert_int_equal(asks, 1 + more);
        assert_int_equal(items_asked, 1024 + more);
    }
}

static void at_most_65536_requests_are_open(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    uint64_t token = 0;

    g->drop = drop_leases;
    rig_forget_answers(g);
    for (int i = 0; i < 65537; i++) {
        token = renew(g, 2, 1);
    }
    assert_code(rig_wait(g, token), -RD_ENOT_READY);
    assert_says(rig_answer(g, token), "65536 requests");
    assert_int_equal(g->dropped, 64);
    node_cancel(g->nodes[2], token - 1);
    renew(g, 2, 1);
    rig_run(g, 10);
    assert_int_equal(g->answers_count, 1);
    assert_int_equal(g->dropped, 65);
}

static void a_keepalive_is_repeated_until_its_deadline(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    mono_ms start = g->now;

    g->drop = drop_leases;
    assert_code(rig_wait(g, renew(g, 2, 1)), -RD_ETIMEOUT);
    assert_int_equal(g->now, start + PATIENCE_MS);
    assert_int_equal(g->dropped, PATIENCE_MS / 500);
    uint64_t token = renew(g, 2, 1);
    rig_run(g, 1);
    g->drop = NULL;
    node_messages_lost(g->nodes[2], 1);
    rig_run(g, 4); /* with the leader's round of heartbeats */
    assert_code(rig_answer(g, token), 0);
}

static void a_reply_to_an_earlier_process_is_ignored(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    uint64_t token = renew(g, 2, 1);
    struct peer_msg msg = {.type = PEER_LEASES, .leases = mem_zalloc(peer_leases_size(1))};

    *msg.leases = (struct peer_leases){
        .requester_process = rig_process(g, 2) - 2, .is_reply = true, .count = 1};
    msg.leases->items[0] = (struct peer_lease){.seq = 1, .id = 1, .renews = true, .ttl_s = 2};
    node_on_message(g->nodes[2], 1, &msg);
    assert_int_equal(item_of(g, token).ttl_s, 0);
}

static void a_keepalive_that_waits_for_its_proof_delays_expiry(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    grant(g, 1);
    raft_index last = rig_view(g, 1).last_index;
    rig_run(g, TTL_MS - 420);
    succeeds(g, submit(g, 1, put_of("k", 1))); /* the last acknowledgements */
    g->drop = drop_acks;
    rig_run(g, 410);
    uint64_t token = renew(g, 2, 1);
    rig_run(g, 30);
    assert_null(rig_answer(g, token));
    assert_int_equal(rig_view(g, 1).last_index, last + 1);
    g->drop = NULL;
    ask_times(g, 1, 1); /* begins another round */
    assert_int_equal(item_of(g, token).remaining_ms, TTL_MS);
    assert_expires(g, 1, g->now);
}

static bool drop_read_replies(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    return msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_READ_INDEX_REPLY;
}

/* The core refuses the oldest read if 4,096 more wait for a round. */
static void a_refused_proof_is_retried(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    grant(g, 1);
    g->drop = drop_acks;
    rig_run(g, 410);
    uint64_t token = renew(g, 2, 1);
    rig_run(g, 5);
    for (uint64_t seq = 1; seq <= 4096; seq++) {
        struct peer_msg read = {.type = PEER_RAFT,
                                .raft = {.type = RAFT_MSG_READ_INDEX,
                                         .from = 3,
                                         .to = 1,
                                         .term = rig_view(g, 1).term,
                                         .seq = seq}};
        read.raft.cluster = rig_view(g, 1).cluster;
        node_on_message(g->nodes[1], 3, &read);
    }
    rig_run(g, 5);
    assert_null(rig_answer(g, token));
    g->drop = drop_read_replies;
    submit(g, 1, put_of("k", 1));
    rig_run(g, 20); /* node 2 has not asked again yet */
    assert_code(rig_answer(g, token), 0);
}

static uint64_t renew_during_revocation(struct rig *g)
{
    grant(g, 1);
    g->drop = drop_all_appends;
    rig_run(g, TTL_MS + 1);
    uint64_t token = renew(g, 2, 1);
    assert_true(item_of(g, ask_times(g, 2, 1)).is_being_revoked);
    rig_run(g, 250);
    assert_null(rig_answer(g, token));
    g->drop = NULL;
    return token;
}

static void a_keepalive_fails_if_the_revocation_is_committed(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    assert_int_equal(item_of(g, renew_during_revocation(g)).ttl_s, 0);
}

static void a_keepalive_succeeds_if_the_revocation_is_lost(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    uint64_t token = renew_during_revocation(g);

    rig_cut(g, 1, true);
    assert_int_equal(item_of(g, token).remaining_ms, TTL_MS);
    rig_cut(g, 1, false);
    rig_run(g, TTL_MS - 10);
    assert_non_null(state_find_lease(state_at(g, 1), 1));
}

/* ---- Interruptions ---- */

static void a_new_leader_gives_the_full_ttl(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    grant(g, 1);
    rig_run(g, TTL_MS - 10);
    rig_kill(g, 1);
    raft_id leader = successor(g);
    assert_expires(g, leader, g->now);
}

static void a_leader_forgets_its_times_at_a_hand_over(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    struct peer_change change = change_of(PEER_CHANGE_TRANSFER, 2);

    grant(g, 1);
    rig_run(g, TTL_MS - 3); /* the hand-over begins with a round of heartbeats */
    assert_code(rig_do(g, 1, &change), 0);
    rig_run(g, 900); /* less than the grace */
    raft_term term = rig_view(g, 2).term;
    change.id = 1;
    rig_change(g, 2, 1, &change, PATIENCE_MS);
    run_until(g, state_term(state_at(g, 1)) > term);
    assert_expires(g, 1, g->now);
}

static void only_a_gap_above_the_timeout_extends_a_lease(void **state)
{
    struct rig *g = cluster(state, 1, 1);
    mono_ms start = grant(g, 1);
    const mono_ms gaps[] = {500, 501, 60000};

    for (size_t i = 0; i < sizeof gaps / sizeof *gaps; i++) {
        g->now += gaps[i] - 1;
        rig_run(g, 1);
    }
    assert_expires(g, 1, start + 501 + 60000);
}

static void a_paused_leader_does_not_answer_from_its_old_state(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    grant(g, 1);
    g->stopped[1] = true;
    raft_id leader = successor(g);
    assert_expires(g, leader, g->now);
    g->stopped[1] = false;
    assert_int_equal(item_of(g, renew(g, 1, 1)).ttl_s, 0);
}

static void a_slow_disk_takes_no_time_from_a_lease(void **state)
{
    struct rig *g = cluster(state, 1, 1);

    g->disk_held[1] = true;
    uint64_t token = submit(g, 1, grant_of(1));
    rig_run(g, 2 * TTL_MS);
    g->disk_held[1] = false;
    succeeds(g, token);
    assert_expires(g, 1, g->now);
}

static void a_lease_is_renewed_while_all_disks_are_slow(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    grant(g, 1);
    memset(g->disk_held, true, sizeof g->disk_held);
    submit(g, 1, put_of("k", 1));
    rig_run(g, TTL_MS - 100);
    uint64_t token = renew(g, 2, 1);
    rig_run(g, 1000);
    memset(g->disk_held, false, sizeof g->disk_held);
    assert_int_equal(item_of(g, token).remaining_ms, TTL_MS);
    rig_run(g, 900);
    assert_non_null(state_find_lease(state_at(g, 2), 1));
}

static void a_low_disk_allows_revocations_and_refuses_grants(void **state)
{
    struct rig *g = cluster(state, 1, 1);
    const struct node_disk_space low = {.low = true, .path = "/d", .log_reserve_bytes = 1 << 20};
    mono_ms start = grant(g, 1);

    grant(g, 2);
    node_set_space(g->nodes[1], &low);
    assert_code(rig_wait(g, transact(g, 1, grant_of(3))), -RD_ENO_SPACE);
    succeeds(g, transact(g, 1, revocation_of(2)));
    assert_expires(g, 1, start);
}

static void a_refused_revocation_is_proposed_again(void **state)
{
    struct rig *g = cluster(state, 1, 1);

    grant(g, 1);
    node_set_log_use(g->nodes[1], 99, 100);
    rig_run(g, 2 * TTL_MS);
    assert_int_equal(state_lease_count(state_at(g, 1)), 1);
    node_set_log_use(g->nodes[1], 0, 0);
    rig_run(g, 101);
    assert_int_equal(state_lease_count(state_at(g, 1)), 0);
}

static void a_new_leader_times_more_than_8192_leases(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    repeat_op(g, (struct state_op){.type = STATE_OP_GRANT, .ttl_s = 2}, 8200);
    rig_kill(g, 1);
    raft_id leader = successor(g);
    raft_index last = logged(g, leader);
    mono_ms start = g->now;
    rig_run(g, TTL_MS - 20);
    succeeds(g, renew(g, leader, 8199));
    rig_run(g, start + TTL_MS - g->now);
    assert_int_equal(logged(g, leader), ++last);
    rig_run(g, 1);
    assert_int_equal(logged(g, leader), last + 1024);
    rig_run(g, 100);
    assert_int_equal(logged(g, leader), last + 8199);
    assert_int_equal(state_lease_count(state_at(g, leader)), 1);
    assert_non_null(state_find_lease(state_at(g, leader), 8199));
}

/* ---- Leaders that change again and again ---- */

enum { GRACE_MS = 1000 };

/* Node 2 leads, and has inherited the leases 1 and 2. */
static struct rig *cluster_with_heir(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    grant(g, 1);
    grant(g, 2);
    hand_over(g, 2);
    return g;
}

static mono_ms time_left(struct rig *g)
{
    return item_of(g, ask_times(g, 1, 1)).remaining_ms;
}

static void only_a_renewed_lease_outlasts_frequent_hand_overs(void **state)
{
    struct rig *g = cluster_with_heir(state);
    mono_ms ends = g->now + TTL_MS + GRACE_MS;

    for (raft_id turn = 2; g->now < ends + 500; turn++) {
        assert_true(g->now > ends || state_find_lease(state_at(g, 1), 1));
        rig_run(g, 200);
        assert_int_equal(item_of(g, renew(g, 1, 2)).remaining_ms, TTL_MS);
        hand_over(g, 1 + turn % 3);
    }
    assert_null(state_find_lease(state_at(g, 1), 1));
}

static void a_lease_that_had_not_expired_gets_the_grace(void **state)
{
    struct rig *g = cluster_with_heir(state);

    rig_run(g, TTL_MS - 20);
    assert_in_range(time_left(g), 1, 20);
    hand_over(g, 3);
    assert_in_range(time_left(g), GRACE_MS, GRACE_MS + 30);
}

static void only_the_first_renewal_of_a_term_is_logged(void **state)
{
    struct rig *g = cluster_with_heir(state);
    raft_index last = rig_view(g, 2).last_index;

    for (int i = 0; i < 2; i++) {
        renew(g, 1, 1);
        succeeds(g, renew(g, 1, 2));
        assert_int_equal(rig_view(g, 2).last_index, last + 1);
        assert_int_equal(rig_view(g, 2).commit, last + 1);
        rig_run(g, TTL_MS - 100);
    }
    succeeds(g, renew(g, 1, 1));
    hand_over(g, 3);
    assert_in_range(time_left(g), TTL_MS - 10, TTL_MS);
}

static void a_confirmed_time_holds_under_the_next_leader(void **state)
{
    struct rig *g = cluster_with_heir(state);
    raft_index last = logged(g, 2);

    rig_run(g, 1500);
    node_begin_turn(g->nodes[1], g->now, 0);
    node_confirm_lease_time(g->nodes[1], 9999, 1, g->now + PATIENCE_MS);
    assert_in_range(item_of(g, 9999).remaining_ms, 1, TTL_MS - 1500);
    assert_int_equal(logged(g, 2), last + 1);
    assert_int_equal(rig_view(g, 2).commit, rig_view(g, 2).last_index);
    assert_in_range(time_left(g), 1, TTL_MS - 1500); /* it was not renewed */
    hand_over(g, 3);
    assert_in_range(time_left(g), TTL_MS - 10, TTL_MS);
}

static void an_entry_has_at_most_8192_renewals(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    repeat_op(g, (struct state_op){.type = STATE_OP_GRANT, .ttl_s = 2}, 8193);
    hand_over(g, 2);
    raft_index last = rig_view(g, 2).last_index;
    for (uint64_t id = 1; id <= 8193;) {
        struct peer_msg msg = {.type = PEER_LEASES, .leases = mem_zalloc(peer_leases_size(1024))};

        for (; id <= 8193 && msg.leases->count < 1024; id++) {
            msg.leases->items[msg.leases->count++] = (struct peer_lease){.id = id, .renews = true};
        }
        node_on_message(g->nodes[2], 1, &msg);
    }
    rig_run(g, 20);
    assert_int_equal(rig_view(g, 2).commit, last + 2);
}

static void renewals_that_wait_for_an_entry_delay_no_others(void **state)
{
    struct rig *g = cluster_with_heir(state);
    uint64_t token = 0;

    succeeds(g, renew(g, 1, 2));
    raft_index last = rig_view(g, 2).last_index;
    g->disk_held[1] = g->disk_held[3] = true;
    for (int i = 0; i < 1100; i++) {
        rig_forget_answers(g);
        token = renew(g, 2, 1);
        succeeds(g, renew(g, 2, 2));
        assert_null(rig_answer(g, token));
    }
    assert_int_equal(rig_view(g, 2).last_index, last + 1);
}

static void without_space_one_short_entry_serves_all_renewals(void **state)
{
    struct rig *g = cluster_with_heir(state);
    raft_index last = rig_view(g, 2).last_index;

    node_set_log_use(g->nodes[2], 99, 100);
    rig_run(g, TTL_MS - 100);
    succeeds(g, renew(g, 1, 2));
    succeeds(g, renew(g, 1, 1));
    assert_int_equal(rig_view(g, 2).last_index, last + 1);
    hand_over(g, 3);
    assert_in_range(time_left(g), TTL_MS - 10, TTL_MS);
}

static void a_time_without_a_leader_does_not_count(void **state)
{
    struct rig *g = cluster_with_heir(state);

    rig_run(g, 10);
    rig_kill(g, 2);
    rig_cut(g, 1, true);
    rig_run(g, 10 * TTL_MS);
    rig_cut(g, 1, false);
    assert_in_range(time_left(g), TTL_MS - 10, TTL_MS);
}

static void an_old_stopwatch_outlasts_hundreds_of_terms(void **state)
{
    struct rig *g = cluster_with_heir(state);
    const struct state_op op = {.type = STATE_OP_GRANT, .lease = 3, .ttl_s = 1000};

    succeeds(g, submit(g, 1, state_txn_encode_single(NULL, &op)));
    for (raft_id turn = 2; turn < 602; turn++) {
        hand_over(g, 1 + turn % 3);
        rig_run(g, 100);
    }
    mono_ms left = succeeds(g, ask_times(g, 1, 3))->leases->items[2].remaining_ms;
    assert_in_range(1000000 + GRACE_MS - left, 55000, 65000);
}

/* ---- Members with an [api] port ---- */

static void open_port(raft_id id, struct node_config *c)
{
    c->api_url[0] = id == 4 ? 0 : 'u';
}

/* Node 4 has no port. The leases 1 and 2 exist. */
static struct rig *cluster_with_ports(void **state)
{
    struct rig *g = cluster(state, 4, 1);

    g->configure = open_port;
    for (raft_id id = 1; id <= 4; id++) {
        rig_restart(g, id);
    }
    for (raft_id id = 2; id <= 4; id++) {
        assert_code(add(g, 1, id), 0);
    }
    grant(g, 1);
    grant(g, 2);
    rig_run(g, 500);
    return g;
}

static void with_a_port_all_members_apply_without_delay(void **state)
{
    struct rig *g = cluster_with_ports(state);

    grant(g, 3);
    rig_run(g, 2);
    for (raft_id id = 1; id <= 4; id++) {
        assert_non_null(state_find_lease(node_state(g->nodes[id]), 3));
    }
}

/* Has node 2 learned of the commit together with the leader? */
static bool commit_is_sent_at_once(struct rig *g)
{
    rig_forget_answers(g);
    succeeds(g, transact(g, 1, put_of("k", 0)));
    return rig_view(g, 2).commit == rig_view(g, 1).commit;
}

static void under_steady_writes_the_next_append_carries_the_commit(void **state)
{
    struct rig *g = cluster_with_ports(state);

    for (int run = 0; run < 2; run++) {
        for (int i = 0; i < 140; i++) {
            assert_int_equal(commit_is_sent_at_once(g), i < 128);
        }
        rig_run(g, 5);
        assert_int_equal(rig_view(g, 2).commit, rig_view(g, 1).commit);
    }
}

static void members_with_a_port_hear_of_each_renewal(void **state)
{
    struct rig *g = cluster_with_ports(state);

    for (raft_id via = 1; via <= 4; via++) {
        mono_ms asked = g->now;

        succeeds(g, renew(g, via, 1));
        rig_run(g, 10);
        for (raft_id id = 1; id <= 3; id++) {
            assert_in_range(node_lease_lasts_until(g->nodes[id], 1), asked + TTL_MS,
                            g->now + TTL_MS);
            assert_int_equal(node_lease_lasts_until(g->nodes[id], 2), 0);
        }
        assert_int_equal(node_lease_lasts_until(g->nodes[4], 1), 0);
    }
    succeeds(g, submit(g, 2, revocation_of(1)));
    assert_int_equal(node_lease_lasts_until(g->nodes[2], 1), 0);
}

static bool drop_copies(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    return to > 2 && drop_leases(g, from, to, msg);
}

static void only_renewals_are_shared(void **state)
{
    struct rig *g = cluster_with_ports(state);

    g->drop = drop_copies;
    succeeds(g, ask_times(g, 2, 2));
    assert_int_equal(g->dropped, 0);
    succeeds(g, renew(g, 2, 1));
    assert_int_equal(g->dropped, 1);
}

/* Both requests are the first of their node, so they have the same number. */
static void a_shared_reply_answers_no_request(void **state)
{
    struct rig *g = cluster_with_ports(state);
    uint64_t first = renew(g, 2, 1), second = renew(g, 3, 2);

    assert_int_equal(item_of(g, first).id, 1);
    assert_int_equal(item_of(g, second).id, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        rig_test(a_lease_expires_with_its_keys),
        rig_test(an_inherited_lease_is_idle_since_the_change_of_the_leader),
        rig_test(a_single_voter_renews_and_revokes),
        rig_test(a_ttl_is_at_least_four_timeouts),
        rig_test(expiry_spares_an_id_that_was_granted_again),
        rig_test(each_member_renews_without_an_entry),
        rig_test(a_question_for_the_time_does_not_renew),
        rig_test(a_turn_sends_one_message_for_1024_items),
        rig_test(at_most_65536_requests_are_open),
        rig_test(a_keepalive_is_repeated_until_its_deadline),
        rig_test(a_reply_to_an_earlier_process_is_ignored),
        rig_test(a_keepalive_that_waits_for_its_proof_delays_expiry),
        rig_test(a_refused_proof_is_retried),
        rig_test(a_keepalive_fails_if_the_revocation_is_committed),
        rig_test(a_keepalive_succeeds_if_the_revocation_is_lost),
        rig_test(a_new_leader_gives_the_full_ttl),
        rig_test(a_leader_forgets_its_times_at_a_hand_over),
        rig_test(only_a_gap_above_the_timeout_extends_a_lease),
        rig_test(a_paused_leader_does_not_answer_from_its_old_state),
        rig_test(a_slow_disk_takes_no_time_from_a_lease),
        rig_test(a_lease_is_renewed_while_all_disks_are_slow),
        rig_test(a_low_disk_allows_revocations_and_refuses_grants),
        rig_test(a_refused_revocation_is_proposed_again),
        rig_test(a_new_leader_times_more_than_8192_leases),
        rig_test(only_a_renewed_lease_outlasts_frequent_hand_overs),
        rig_test(a_lease_that_had_not_expired_gets_the_grace),
        rig_test(only_the_first_renewal_of_a_term_is_logged),
        rig_test(a_confirmed_time_holds_under_the_next_leader),
        rig_test(an_entry_has_at_most_8192_renewals),
        rig_test(renewals_that_wait_for_an_entry_delay_no_others),
        rig_test(without_space_one_short_entry_serves_all_renewals),
        rig_test(a_time_without_a_leader_does_not_count),
        rig_test(an_old_stopwatch_outlasts_hundreds_of_terms),
        rig_test(with_a_port_all_members_apply_without_delay),
        rig_test(under_steady_writes_the_next_append_carries_the_commit),
        rig_test(members_with_a_port_hear_of_each_renewal),
        rig_test(only_renewals_are_shared),
        rig_test(a_shared_reply_answers_no_request),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
