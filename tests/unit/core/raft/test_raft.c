/* The core through its header: refused events, saves, restarts, and limits for messages. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/err.h"
#include "core/raft/membership.h"
#include "core/raft/raft.h"
#include "rig.h"

static void proposals_are_appended_by_leaders_only(void **state)
{
    (void)state;
    struct blob *data = blob_copy("x", 1);
    struct raft_event propose = {.type = RAFT_EV_PROPOSE, .propose = {.data = data}};
    struct raft_view v;
    struct rig g;

    rig_found(&g, 1);
    rig_step(&g, &propose);
    assert_int_equal(g.fx.propose_code, -RD_ENOT_LEADER);
    rig_done(&g);
    rig_lead_alone(&g);
    raft_view_get(g.r, &v);
    assert_true(v.leader_has_committed);
    rig_step(&g, &propose);
    assert_int_equal(g.fx.propose_code, 0);
    assert_int_equal(g.fx.propose_index, 3);
    assert_int_equal(g.fx.propose_term, 2);
    blob_unref(data);
    rig_done(&g);
}

static void invalid_events_change_nothing(void **state)
{
    (void)state;
    struct raft_view before;
    struct raft_view after;
    struct rig g;

    rig_lead_alone(&g);
    raft_view_get(g.r, &before);
    struct blob *huge = blob_new(RAFT_PAYLOAD_MAX + 1);
    const struct raft_event bad[] = {
        {.type = (enum raft_event_type)0},
        {.type = RAFT_EV_COUNT},
        {.type = RAFT_EV_MESSAGE},
        {.type = RAFT_EV_PROPOSE},
        {.type = RAFT_EV_PROPOSE, .propose = {.data = huge}},
        {.type = RAFT_EV_PERSISTED},
        {.type = RAFT_EV_FOUND, .founding = {.cluster = &rig_cluster}},
        {.type = RAFT_EV_ADOPT, .founding = {.cluster = &rig_cluster}},
        {.type = RAFT_EV_CHANGE},
    };
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_int_equal(raft_step(g.r, g.now, &bad[i], &g.fx), -RD_EINVALID);
    }
    raft_view_get(g.r, &after);
    assert_int_equal(after.state, before.state);
    assert_int_equal(after.term, before.term);
    assert_int_equal(after.last_index, before.last_index);
    assert_int_equal(after.commit, before.commit);
    assert_int_equal(after.durable_index, before.durable_index);
    blob_unref(huge);
    rig_done(&g);
}

static void saves_come_in_bounded_parts(void **state)
{
    (void)state;
    struct raft_save save;
    struct rig g;

    rig_lead_alone(&g);
    for (int i = 0; i < 5; i++) {
        struct blob *data = blob_new(100);
        memset(data->data, i, 100);
        rig_step(&g, &(struct raft_event){.type = RAFT_EV_PROPOSE, .propose = {.data = data}});
        blob_unref(data);
    }
    assert_true(raft_take_next_save(g.r, 250, &save));
    assert_int_equal(save.entries_count, 2);
    assert_int_equal(save.first_index, 3);
    assert_int_equal(save.last_index, 4);
    assert_false(save.has_new_hard_state);
    raft_save_done(&save);
    assert_true(raft_save_wanted(g.r));
    rig_done(&g);
}

static struct raft_msg append(raft_term term, raft_index prev, raft_term prev_term)
{
    return (struct raft_msg){.type = RAFT_MSG_APPEND,
                             .cluster = rig_cluster,
                             .from = 2,
                             .to = 1,
                             .term = term,
                             .index = prev,
                             .log_term = prev_term};
}

static void messages_of_strangers_are_ignored(void **state)
{
    (void)state;
    struct raft_view v;
    struct rig g;

    rig_found(&g, 3);
    rig_save(&g);
    struct raft_msg m = append(9, 50, 3);
    const struct raft_event e = {.type = RAFT_EV_MESSAGE, .message = &m};
    m.cluster.bytes[0] ^= 1; /* another cluster */
    rig_step(&g, &e);
    m.cluster = rig_cluster;
    m.to = 2; /* to another node */
    rig_step(&g, &e);
    m.to = 1;
    m.from = 1; /* from this node */
    rig_step(&g, &e);
    m.from = 77; /* not a member, so it must not raise the term */
    m.type = RAFT_MSG_APPEND_REPLY;
    rig_step(&g, &e);
    raft_view_get(g.r, &v);
    assert_int_equal(v.term, 1);
    assert_int_equal(g.fx.msgs_count, 0);
    struct raft_entry wild = {.index = 7, .term = 12, .type = RAFT_ENTRY_NOOP};
    m = append(9, 1, 1);
    m.entries = &wild; /* a gap, and a higher term than the leader's */
    m.entries_count = 1;
    rig_step(&g, &e);
    raft_view_get(g.r, &v);
    assert_int_equal(v.last_index, 1);
    rig_done(&g);
}

/* Node 3 asks for a vote in this term: refused until `time` has passed, then granted. */
static void assert_refuses_votes_for(struct rig *g, raft_term term, mono_ms time)
{
    const struct raft_msg request = {
        .type = RAFT_MSG_VOTE, .from = 3, .term = term, .index = 100, .log_term = term - 1};

    g->now += time - 1;
    rig_hear(g, request);
    assert_int_equal(g->fx.msgs_count, 1);
    assert_true(g->fx.msgs[0].msg.reject);
    g->now += 1;
    rig_hear(g, request);
    assert_false(g->fx.msgs[0].msg.reject);
    assert_true(g->fx.msgs[0].after_save); /* term and vote first (trap 28) */
}

/* The log is empty, but the node has a term, so it may have granted a lease (trap 52). The lease
 * may rest on a longer election timeout than the current 500 ms. */
static void a_restarted_voter_keeps_the_lease_it_granted(void **state)
{
    (void)state;
    static const uint32_t timeouts[] = {500, 2000};

    for (size_t i = 0; i < sizeof timeouts / sizeof timeouts[0]; i++) {
        struct raft_save save;
        struct rig g = {.r = rig_core(1), .now = 1000};

        raft_restore_hard_state(g.r, &rig_cluster, 7, 3, timeouts[i]);
        raft_start(g.r, g.now);
        assert_refuses_votes_for(&g, 9, timeouts[i]);
        assert_true(raft_take_next_save(g.r, UINT64_MAX, &save));
        assert_int_equal(save.restart_no_vote_ms, 500); /* the earlier lease has expired */
        raft_save_done(&save);
        rig_done(&g);
    }
}

static void a_longer_timeout_is_durable_before_it_is_acknowledged(void **state)
{
    (void)state;
    struct raft_msg heartbeat = {.type = RAFT_MSG_APPEND, .from = 2, .term = 7, .session = 1};
    struct raft_save save;
    struct rig g = {.r = rig_core(1), .now = 1000};

    raft_restore_hard_state(g.r, &rig_cluster, 7, 0, 300);
    raft_start(g.r, g.now);
    rig_hear(&g, heartbeat);
    assert_true(g.fx.msgs[0].after_save);
    assert_true(raft_take_next_save(g.r, UINT64_MAX, &save));
    assert_int_equal(save.restart_no_vote_ms, 500);
    raft_save_done(&save);
    rig_done(&g);
}

/* Its claims may outlast its leadership, so it votes only when its lease has expired. */
static void a_deposed_leader_is_bound_by_its_own_lease(void **state)
{
    (void)state;
    struct rig g;

    rig_lead(&g);
    rig_hear(
        &g, (struct raft_msg){
                .type = RAFT_MSG_APPEND_REPLY, .from = 3, .term = 5, .session = 1, .reject = true});
    assert_int_equal(raft_claim_remaining(g.r, g.now), 0);
    rig_save(&g);
    assert_refuses_votes_for(&g, 6, 400);
    rig_done(&g);
}

/* The lease that this voter granted does not end when it learns a new term. */
static void a_new_term_does_not_end_a_lease(void **state)
{
    (void)state;
    struct raft_msg heartbeat = {.type = RAFT_MSG_APPEND, .from = 2, .term = 3, .session = 1};
    struct rig g;

    rig_found(&g, 3);
    rig_save(&g);
    rig_hear(&g, heartbeat);
    rig_save(&g);
    rig_hear(&g, (struct raft_msg){.type = RAFT_MSG_READ_INDEX, .from = 3, .term = 7});
    rig_save(&g);
    assert_refuses_votes_for(&g, 7, 500);
    rig_done(&g);
}

/* The requests leave when the candidate's own vote is durable. Until then no answer counts. */
static void an_answer_to_a_request_that_was_not_sent_does_not_count(void **state)
{
    (void)state;
    struct raft_view v;
    struct rig g;

    rig_found(&g, 3);
    rig_save(&g);
    g.now = raft_deadline(g.r);
    rig_step(&g, &(struct raft_event){.type = RAFT_EV_TICK});
    rig_hear(&g, (struct raft_msg){.type = RAFT_MSG_PRE_VOTE_REPLY,
                                   .from = 2,
                                   .term = 2,
                                   .seq = g.fx.msgs[0].msg.seq});
    uint64_t seq = g.fx.msgs[0].msg.seq;
    for (raft_id from = 2; from <= 3; from++) {
        rig_hear(&g,
                 (struct raft_msg){
                     .type = RAFT_MSG_VOTE_REPLY, .from = from, .term = 2, .seq = seq + from - 2});
    }
    raft_view_get(g.r, &v);
    assert_int_equal(v.state, RAFT_CANDIDATE);
    rig_done(&g);
}

/* A vote needs two commits in a row, so it has at least T. Otherwise slow disks never elect a
 * leader. */
static void a_vote_has_time_for_two_commits(void **state)
{
    (void)state;
    struct rig g;

    for (int i = 0; i < 50; i++) {
        rig_found(&g, 3);
        rig_save(&g);
        g.now = raft_deadline(g.r) + (mono_ms)i;
        rig_step(&g, &(struct raft_event){.type = RAFT_EV_TICK});
        rig_hear(&g, (struct raft_msg){.type = RAFT_MSG_PRE_VOTE_REPLY,
                                       .from = 2,
                                       .term = 2,
                                       .seq = g.fx.msgs[0].msg.seq});
        assert_in_range(raft_deadline(g.r) - g.now, 500, 750);
        rig_done(&g);
    }
}

/* Within milliseconds, not with the next heartbeat. */
static void a_slow_follower_learns_the_commit_index_at_once(void **state)
{
    (void)state;
    struct rig g;

    rig_lead(&g);
    rig_step(&g, &(struct raft_event){.type = RAFT_EV_FLUSH});
    g.now += 20; /* node 3 answers later than node 2 */
    rig_step(&g, &(struct raft_event){.type = RAFT_EV_TICK});
    rig_step(&g, &(struct raft_event){.type = RAFT_EV_FLUSH});
    rig_hear(&g, (struct raft_msg){.type = RAFT_MSG_APPEND_REPLY,
                                   .from = 3,
                                   .term = 2,
                                   .stamp = g.now,
                                   .session = 1,
                                   .index = 2});
    rig_step(&g, &(struct raft_event){.type = RAFT_EV_FLUSH});
    assert_in_range(raft_deadline(g.r) - g.now, 1, 5);
    g.now = raft_deadline(g.r);
    rig_step(&g, &(struct raft_event){.type = RAFT_EV_FLUSH});
    assert_int_equal(g.fx.msgs_count, 1);
    assert_int_equal(g.fx.msgs[0].msg.to, 3);
    assert_int_equal(g.fx.msgs[0].msg.commit, 2);
    rig_done(&g);
}

static void implausible_numbers_are_ignored(void **state)
{
    (void)state;
    struct raft_view v;
    struct rig g;

    rig_found(&g, 3);
    rig_save(&g);
    rig_hear(&g, append(RAFT_NUMBER_MAX + 1, 1, 1));
    rig_hear(&g, append(9, RAFT_NUMBER_MAX + 1, 1));
    rig_hear(&g, append(1 + RAFT_AHEAD_MAX + 1, 1, 1));
    for (int bit = 40; bit < 64; bit++) { /* a flipped bit */
        rig_hear(&g, append(1 | UINT64_C(1) << bit, 1, 1));
    }
    raft_view_get(g.r, &v);
    assert_int_equal(v.term, 1);
    rig_hear(&g, append(1 + RAFT_AHEAD_MAX, 1, 1));
    raft_view_get(g.r, &v);
    assert_int_equal(v.term, 1 + RAFT_AHEAD_MAX);
    rig_done(&g);
}

/* A new node, or one that was reset, joins an old cluster. */
static void a_node_without_data_accepts_any_term(void **state)
{
    (void)state;
    const raft_index there = RAFT_AHEAD_MAX + 9;
    struct rig g = {.r = rig_core(1), .now = 1000};
    struct raft_view v;

    raft_start(g.r, g.now);
    rig_step(&g,
             &(struct raft_event){.type = RAFT_EV_ADOPT, .founding = {.cluster = &rig_cluster}});
    rig_save(&g);
    rig_hear(&g, append(RAFT_NUMBER_MAX + 1, there, there));
    rig_hear(&g, append(there, RAFT_NUMBER_MAX + 1, there));
    raft_view_get(g.r, &v);
    assert_int_equal(v.term, 0);
    rig_hear(&g, append(there, there, there));
    raft_view_get(g.r, &v);
    assert_int_equal(v.term, there);
    rig_save(&g);
    struct raft_msg piece = {.type = RAFT_MSG_SNAPSHOT,
                             .cluster = rig_cluster,
                             .from = 2,
                             .to = 1,
                             .term = there,
                             .index = there,
                             .log_term = there};
    rig_step(&g, &(struct raft_event){.type = RAFT_EV_MESSAGE, .message = &piece});
    assert_ptr_equal(g.fx.snapshot_msg, &piece);
    rig_hear(&g, append(there + RAFT_AHEAD_MAX + 1, there,
                        there)); /* now it has a term to compare with */
    raft_view_get(g.r, &v);
    assert_int_equal(v.term, there);
    rig_done(&g);
}

static void a_second_leader_in_one_term_stops_the_node(void **state)
{
    (void)state;
    struct rig g;

    rig_lead(&g);
    rig_hear(&g, append(2, 1, 1));
    assert_true(g.fx.has_log_diverged);
    assert_int_equal(g.fx.msgs_count, 0);
    rig_done(&g);
}

/* Both followers answer heartbeats. Node 2 has the entries up to `stored`, node 3 only the first
 * two. */
static void beat(struct rig *g, raft_index stored)
{
    g->now += 100;
    rig_step(g, &(struct raft_event){.type = RAFT_EV_TICK});
    rig_step(g, &(struct raft_event){.type = RAFT_EV_FLUSH});
    for (raft_id from = 2; from <= 3; from++) {
        rig_hear(g, (struct raft_msg){.type = RAFT_MSG_APPEND_REPLY,
                                      .from = from,
                                      .term = 2,
                                      .stamp = g->now,
                                      .session = 1,
                                      .index = from == 2 ? stored : 2});
    }
}

static void propose(struct rig *g, size_t size)
{
    uint8_t *value = mem_zalloc(size);
    struct blob *data = blob_copy(value, size);

    rig_step(g, &(struct raft_event){.type = RAFT_EV_PROPOSE, .propose = {.data = data}});
    blob_unref(data);
    mem_free(value);
}

static enum raft_state state_after(struct rig *g, raft_index stored, int beats)
{
    struct raft_view v;

    for (int i = 0; i < beats; i++) {
        beat(g, stored);
    }
    raft_view_get(g->r, &v);
    return v.state;
}

/* No other leader could commit the entry either. */
static void a_leader_stays_if_no_voter_stores_entries(void **state)
{
    (void)state;
    struct rig g;

    rig_lead(&g);
    raft_set_stall_timeout(g.r, 2000);
    propose(&g, 10);
    assert_int_equal(state_after(&g, 2, 500), RAFT_LEADER);
    rig_done(&g);
}

/* 1.5 MB take 6 s at 2 Mbit/s. */
static void a_leader_waits_for_a_large_entry_on_a_slow_uplink(void **state)
{
    (void)state;
    struct rig g;

    rig_lead(&g);
    beat(&g, 2);
    raft_set_stall_timeout(g.r, 2000);
    propose(&g, 10); /* node 2 stores it before the leader does */
    beat(&g, 3);
    propose(&g, 1536000);
    assert_int_equal(state_after(&g, 3, 58), RAFT_LEADER);
    /* It takes too long even for a slow link. */
    assert_int_not_equal(state_after(&g, 3, 30), RAFT_LEADER);
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(proposals_are_appended_by_leaders_only),
        cmocka_unit_test(invalid_events_change_nothing),
        cmocka_unit_test(saves_come_in_bounded_parts),
        cmocka_unit_test(messages_of_strangers_are_ignored),
        cmocka_unit_test(a_restarted_voter_keeps_the_lease_it_granted),
        cmocka_unit_test(a_longer_timeout_is_durable_before_it_is_acknowledged),
        cmocka_unit_test(a_deposed_leader_is_bound_by_its_own_lease),
        cmocka_unit_test(a_new_term_does_not_end_a_lease),
        cmocka_unit_test(an_answer_to_a_request_that_was_not_sent_does_not_count),
        cmocka_unit_test(a_vote_has_time_for_two_commits),
        cmocka_unit_test(a_slow_follower_learns_the_commit_index_at_once),
        cmocka_unit_test(implausible_numbers_are_ignored),
        cmocka_unit_test(a_node_without_data_accepts_any_term),
        cmocka_unit_test(a_second_leader_in_one_term_stops_the_node),
        cmocka_unit_test(a_leader_stays_if_no_voter_stores_entries),
        cmocka_unit_test(a_leader_waits_for_a_large_entry_on_a_slow_uplink),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
