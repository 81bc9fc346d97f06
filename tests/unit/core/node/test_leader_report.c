/* What each node shows of the members: the leader's report, fetched once for all clients that ask
 * together, or nothing. */
#include "fixture.h"

#include <string.h>

static void ask(struct rig *g, raft_id id, uint64_t token, mono_ms timeout)
{
    node_ask_progress(g->nodes[id], token, g->now + timeout);
}

static raft_id other_than(raft_id a)
{
    return a % 3 + 1;
}

static raft_id third(raft_id a, raft_id b)
{
    return 6 - a - b;
}

/* Runs a turn of one node. Returns how many questions it sends, and to which node. Nothing is
 * delivered. */
static uint32_t questions(struct rig *g, raft_id id, uint64_t *seq)
{
    node_begin_turn(g->nodes[id], g->now, 0);
    struct node_out *out = node_end_turn(g->nodes[id]);
    uint32_t count = 0;

    for (uint32_t i = 0; i < out->sends_count; i++) {
        if (out->sends[i].msg.type == PEER_PROGRESS_ASK) {
            count++;
            *seq = out->sends[i].msg.progress_ask.seq;
        }
    }
    for (uint32_t i = 0; i < out->answers_count; i++) {
        g->answers[g->answers_count++] = out->answers[i];
    }
    node_out_clear(g->nodes[id]);
    return count;
}

/* An answer of `from` with one row arrives at `to`. */
static void tell(struct rig *g, raft_id from, raft_id to, uint64_t seq, raft_term term,
                 uint32_t rows)
{
    struct peer_progress *p = mem_zalloc(sizeof *p);
    struct peer_msg msg = {.type = PEER_PROGRESS, .progress = p};

    *p = (struct peer_progress){.seq = seq, .term = term, .last_index = 12, .members_count = rows};
    p->members[0].id = from;
    p->members[0].match = 10;
    p->members[0].last_reply_ms_ago = UINT64_MAX;
    node_on_message(g->nodes[to], from, &msg);
}

static void every_node_shows_what_the_leader_knows(void **state)
{
    (void)state;
    struct raft_peer_view by_leader;
    struct raft_peer_view seen;
    struct raft_view view;
    struct rig g;

    rig_init(&g, 3, 3);
    raft_id leader = rig_leader(&g);
    rig_write(&g, leader, 1, "k", "v", 1000);
    rig_run(&g, 300);
    for (raft_id id = 1; id <= 3; id++) {
        ask(&g, id, 10 + id, 500);
    }
    rig_run(&g, 5);
    raft_view_get(node_raft(g.nodes[leader]), &view);
    for (raft_id id = 1; id <= 3; id++) {
        assert_int_equal(rig_answer(&g, 10 + id)->code, 0);
        assert_int_equal(node_leader_last_index(g.nodes[id]), view.last_index);
        for (raft_id of = 1; of <= 3; of++) {
            assert_true(node_member_progress(g.nodes[leader], of, &by_leader));
            assert_true(node_member_progress(g.nodes[id], of, &seen));
            assert_int_equal(seen.match, by_leader.match);
            assert_int_equal(seen.match, view.last_index);
            assert_in_range(seen.last_reply_at, g.now - 200, g.now);
        }
        assert_false(node_member_progress(g.nodes[id], 9, &seen));
    }
    rig_done(&g);
}

static void a_member_that_never_answered_has_no_numbers(void **state)
{
    (void)state;
    struct raft_peer_view seen;
    struct raft_view view;
    struct rig g;
    uint64_t seq = 0;

    rig_init(&g, 3, 3);
    raft_id leader = rig_leader(&g);
    raft_id follower = other_than(leader);
    ask(&g, follower, 1, 500);
    assert_int_equal(questions(&g, follower, &seq), 1);
    raft_view_get(node_raft(g.nodes[follower]), &view);
    tell(&g, leader, follower, seq, view.term, 1);
    assert_true(node_member_progress(g.nodes[follower], leader, &seen));
    assert_int_equal(seen.match, 10);
    assert_int_equal(seen.last_reply_at, 0);
    assert_int_equal(node_leader_last_index(g.nodes[follower]), 12);
    assert_false(node_member_progress(g.nodes[follower], follower, &seen)); /* there is no row */
    rig_done(&g);
}

static void requests_of_one_turn_share_a_question(void **state)
{
    (void)state;
    struct rig g;
    uint64_t seq = 0;
    uint64_t first = 0;

    rig_init(&g, 3, 3);
    raft_id leader = rig_leader(&g);
    raft_id follower = other_than(leader);
    for (uint64_t token = 1; token <= 50; token++) {
        ask(&g, follower, token, 500);
    }
    assert_int_equal(questions(&g, follower, &first), 1);
    assert_int_equal(questions(&g, follower, &seq), 0); /* the question is under way */
    ask(&g, follower, 51, 500); /* the first answer may be older than this request */
    assert_int_equal(questions(&g, follower, &seq), 1);
    assert_int_equal(seq, first + 1);
    struct raft_view view;
    raft_view_get(node_raft(g.nodes[follower]), &view);
    tell(&g, leader, follower, first, view.term, 1);
    (void)questions(&g, follower, &seq);
    assert_int_equal(rig_answer(&g, 50)->code, 0);
    assert_null(rig_answer(&g, 51));
    tell(&g, leader, follower, first + 1, view.term, 1);
    (void)questions(&g, follower, &seq);
    assert_int_equal(rig_answer(&g, 51)->code, 0);
    tell(&g, leader, follower, first + 1, view.term, 1); /* once more: no client waits */
    (void)questions(&g, follower, &seq);
    assert_int_equal(rig_answer(&g, 51)->code, 0);
    rig_done(&g);
}

static void a_lost_question_is_repeated(void **state)
{
    (void)state;
    struct rig g;
    uint64_t seq = 0;
    uint64_t first = 0;

    rig_init(&g, 3, 3);
    raft_id leader = rig_leader(&g);
    raft_id follower = other_than(leader);
    ask(&g, follower, 1, 500);
    assert_int_equal(questions(&g, follower, &first), 1);
    node_messages_lost(g.nodes[follower], leader);
    assert_int_equal(questions(&g, follower, &seq), 1); /* it is known to be lost, so at once */
    assert_int_equal(seq, first + 1);
    assert_int_equal(questions(&g, follower, &seq), 0);
    g.now += 100;
    assert_int_equal(questions(&g, follower, &seq), 1); /* or after a heartbeat interval */
    struct raft_view view;
    raft_view_get(node_raft(g.nodes[follower]), &view);
    tell(&g, leader, follower, first, view.term, 1); /* each of the answers counts */
    (void)questions(&g, follower, &seq);
    assert_int_equal(rig_answer(&g, 1)->code, 0);
    rig_done(&g);
}

static void without_a_leader_the_answer_comes_at_once(void **state)
{
    (void)state;
    struct raft_peer_view seen;
    struct rig g;

    rig_init(&g, 3, 3);
    ask(&g, 1, 1, 500);
    rig_run(&g, 1);
    assert_int_equal(rig_answer(&g, 1)->code, -RD_ENO_LEADER);
    assert_true(rig_answer(&g, 1)->message[0] != 0);
    raft_id leader = rig_leader(&g);
    raft_id follower = other_than(leader);
    ask(&g, follower, 2, 500);
    rig_run(&g, 5);
    assert_true(node_member_progress(g.nodes[follower], leader, &seen));
    rig_cut(&g, leader, true);
    rig_cut(&g, third(leader, follower), true);
    rig_run(&g, 600);
    assert_false(node_member_progress(g.nodes[follower], leader,
                                      &seen)); /* an outdated report is not shown */
    assert_int_equal(node_leader_last_index(g.nodes[follower]), 0);
    ask(&g, follower, 3, 500);
    rig_run(&g, 1);
    assert_int_equal(rig_answer(&g, 3)->code, -RD_ENO_LEADER);
    rig_done(&g);
}

static void a_silent_leader_is_waited_for_until_the_deadline(void **state)
{
    (void)state;
    struct raft_peer_view seen;
    struct rig g;
    uint64_t seq = 0;

    rig_init(&g, 3, 3);
    raft_id leader = rig_leader(&g);
    raft_id follower = other_than(leader);
    ask(&g, follower, 1, 300);
    rig_run(&g, 5);
    assert_true(node_member_progress(g.nodes[follower], leader, &seen));
    node_link_down(g.nodes[follower], leader); /* its heartbeats still come */
    ask(&g, follower, 2, 50);
    assert_int_equal(questions(&g, follower, &seq), 0); /* the question cannot be sent */
    assert_null(rig_answer(&g, 2));
    assert_in_range(node_deadline(g.nodes[follower]), g.now, g.now + 50);
    g.now += 50;
    assert_int_equal(questions(&g, follower, &seq), 0);
    assert_int_equal(rig_answer(&g, 2)->code, -RD_ETIMEOUT);
    assert_false(node_member_progress(g.nodes[follower], leader, &seen));
    rig_done(&g);
}

static void a_question_waits_for_the_link(void **state)
{
    (void)state;
    struct rig g;
    uint64_t seq = 0;

    rig_init(&g, 3, 3);
    raft_id leader = rig_leader(&g);
    raft_id follower = other_than(leader);
    node_link_down(g.nodes[follower], leader);
    ask(&g, follower, 1, 300);
    assert_int_equal(questions(&g, follower, &seq), 0);
    rig_run(&g, 5); /* the link comes up */
    assert_int_equal(rig_answer(&g, 1)->code, 0);
    rig_done(&g);
}

static void a_former_leader_says_that_it_does_not_lead(void **state)
{
    (void)state;
    struct raft_peer_view seen;
    struct raft_view view;
    struct rig g;
    uint64_t seq = 0;

    rig_init(&g, 3, 3);
    raft_id leader = rig_leader(&g);
    raft_id follower = other_than(leader);
    raft_view_get(node_raft(g.nodes[follower]), &view);
    ask(&g, follower, 1, 500);
    assert_int_equal(questions(&g, follower, &seq), 1);
    tell(&g, third(leader, follower), follower, seq, view.term,
         1); /* not from the node that was asked */
    assert_int_not_equal(node_leader_last_index(g.nodes[follower]), 12);
    tell(&g, leader, follower, seq, view.term, 0);
    (void)questions(&g, follower, &seq);
    assert_int_equal(rig_answer(&g, 1)->code, -RD_ENO_LEADER);
    ask(&g, follower, 2, 500);
    assert_int_equal(questions(&g, follower, &seq), 1);
    tell(&g, leader, follower, seq, view.term + 1, 1); /* for a term that this node does not know */
    (void)questions(&g, follower, &seq);
    assert_int_equal(rig_answer(&g, 2)->code, -RD_ENO_LEADER);
    assert_false(node_member_progress(g.nodes[follower], leader, &seen));
    rig_done(&g);
}

static void only_members_are_answered(void **state)
{
    (void)state;
    struct rig g;

    rig_init(&g, 3, 3);
    raft_id leader = rig_leader(&g);
    for (raft_id from = 1; from <= 9; from++) {
        if (from == leader) {
            continue; /* it sends no question to itself */
        }
        struct peer_msg msg = {.type = PEER_PROGRESS_ASK, .progress_ask = {.seq = 7}};
        uint32_t answers = 0;
        node_begin_turn(g.nodes[leader], g.now, 0);
        node_on_message(g.nodes[leader], from, &msg);
        struct node_out *out = node_end_turn(g.nodes[leader]);
        for (uint32_t i = 0; i < out->sends_count; i++) {
            if (out->sends[i].msg.type == PEER_PROGRESS) {
                assert_int_equal(out->sends[i].to, from);
                assert_int_equal(out->sends[i].msg.progress->seq, 7);
                assert_int_equal(out->sends[i].msg.progress->members_count, 3);
                answers++;
            }
        }
        assert_int_equal(answers, from <= 3);
        node_out_clear(g.nodes[leader]);
    }
    rig_done(&g);
}

static void a_client_that_is_gone_gets_no_answer(void **state)
{
    (void)state;
    struct rig g;

    rig_init(&g, 3, 3);
    raft_id follower = other_than(rig_leader(&g));
    ask(&g, follower, 1, 500);
    ask(&g, follower, 2, 500);
    node_cancel(g.nodes[follower], 1);
    node_cancel(g.nodes[follower], 99);
    rig_run(&g, 600);
    assert_null(rig_answer(&g, 1));
    assert_int_equal(rig_answer(&g, 2)->code, 0);
    rig_done(&g);
}

/* ---- Health of the members ---- */

static struct node_health health_of(const struct rig *g, raft_id id)
{
    struct node_health h;

    node_health_get(g->nodes[id], g->now, &h);
    return h;
}

static struct node_member_health row_of(const struct node_health *h, raft_id id)
{
    uint32_t at = 0;

    while (at < h->count && h->members[at].id != id) {
        at++;
    }
    assert_true(at < h->count);
    return h->members[at];
}

/* A stopped process keeps its links. The leader notices that it does not answer, and reports that
 * to the others. */
static void a_stopped_member_is_silent_on_every_node(void **state)
{
    (void)state;
    struct rig g;

    rig_init(&g, 3, 3);
    raft_id leader = rig_leader(&g);
    raft_id follower = other_than(leader);
    raft_id frozen = third(leader, follower);
    rig_run(&g, 1000);
    for (raft_id id = 1; id <= 3; id++) {
        struct node_health h = health_of(&g, id);
        assert_int_equal(h.reported_by, leader);
        assert_int_equal(h.voter_counts.reachable, 3);
        assert_in_range(h.age_ms, 0, 600);
    }
    g.stopped[frozen] = true;
    mono_ms since = g.now;
    rig_run(&g, 1200); /* after two election timeouts the leader reports it as silent */
    for (raft_id id = 1; id <= 3; id++) {
        if (id == frozen) {
            continue;
        }
        struct node_health h = health_of(&g, id);
        assert_int_equal(h.reported_by, leader);
        assert_int_equal(h.voter_counts.reachable, 2);
        assert_true(row_of(&h, leader).is_reachable && row_of(&h, follower).is_reachable);
        assert_false(row_of(&h, frozen).is_reachable);
        assert_in_range(row_of(&h, frozen).silent_ms, g.now - since, g.now - since + 150);
    }
    rig_kill(&g, follower); /* this node has forgotten what it heard itself */
    rig_restart(&g, follower);
    rig_run(&g, 1000);
    struct node_health told = health_of(&g, follower);
    assert_int_equal(told.reported_by, leader);
    assert_in_range(row_of(&told, frozen).silent_ms, g.now - since, g.now - since + 150);
    g.stopped[frozen] = false;
    rig_run(&g, 600);
    for (raft_id id = 1; id <= 3; id++) {
        assert_int_equal(health_of(&g, id).voter_counts.reachable, 3);
    }
    rig_done(&g);
}

static bool node_3_is_slow(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g;
    (void)to;
    return from == 3 && msg->type == PEER_RAFT;
}

/* The other members had no time to answer the new leader yet. */
static void a_new_leader_uses_its_earlier_knowledge(void **state)
{
    const struct peer_change to_2 = {.kind = PEER_CHANGE_TRANSFER, .id = 2};
    struct rig g;

    (void)state;
    rig_grow(&g, 3, 3); /* node 1 leads */
    rig_run(&g, 1000);
    g.drop = node_3_is_slow;
    assert_code(rig_do(&g, 1, &to_2), 0);
    assert_int_equal(rig_leader(&g), 2);
    struct node_health h = health_of(&g, 2);
    assert_int_equal(h.reported_by, 2);
    assert_int_equal(h.voter_counts.reachable, 3);
    rig_run(&g, 1200); /* two election timeouts */
    h = health_of(&g, 2);
    assert_int_equal(h.reported_by, 2);
    assert_int_equal(h.voter_counts.reachable, 2);
    assert_false(row_of(&h, 3).is_reachable);
    g.drop = NULL;
    rig_done(&g);
}

static void check_quorum_of_leader(struct rig *g, raft_id id)
{
    if (rig_view(g, id).state == RAFT_LEADER) {
        assert_int_equal(health_of(g, id).voter_counts.reachable, 2);
    }
}

static void a_leader_has_a_quorum_in_the_turn_of_its_election(void **state)
{
    struct rig g;

    (void)state;
    rig_grow(&g, 3, 3); /* node 1 leads */
    rig_run(&g, 1000);
    rig_kill(&g, 1);
    g.within_turn = check_quorum_of_leader;
    rig_run(&g, 2000);
    assert_int_not_equal(rig_leader(&g), 1);
    rig_done(&g);
}

/* The next leader knows from the last one's report, and from its own links, how long a member has
 * been silent. */
static void the_next_leader_knows_how_long_a_member_is_silent(void **state)
{
    (void)state;
    struct rig g;

    rig_init(&g, 5, 5);
    raft_id leader = rig_leader(&g);
    raft_id frozen = leader % 5 + 1;
    rig_run(&g, 1000);
    g.stopped[frozen] = true;
    mono_ms since = g.now;
    rig_run(&g, 3000);
    g.stopped[leader] = true;
    mono_ms second = g.now;
    rig_run(&g, 3000);
    raft_id next = leader % 5 + 2 > 5 ? leader % 5 + 2 - 5 : leader % 5 + 2;
    struct node_health h = health_of(&g, next);
    assert_int_not_equal(h.reported_by, leader);
    assert_int_not_equal(h.reported_by, 0);
    assert_int_equal(h.voter_counts.reachable, 3);
    assert_in_range(row_of(&h, frozen).silent_ms, g.now - since, g.now - since + 150);
    assert_in_range(row_of(&h, leader).silent_ms, g.now - second, g.now - second + 150);
    rig_done(&g);
}

static void every_node_knows_the_disks(void **state)
{
    (void)state;
    struct rig g;

    rig_init(&g, 3, 3);
    raft_id leader = rig_leader(&g);
    raft_id follower = other_than(leader);
    for (raft_id id = 1; id <= 3; id++) {
        node_set_disk_state(g.nodes[id], id == follower ? PEER_DISK_STALLED : PEER_DISK_OK);
        g.woken[id] = true;
    }
    rig_run(&g, 1200);
    for (raft_id id = 1; id <= 3; id++) {
        struct node_health h = health_of(&g, id);
        for (raft_id of = 1; of <= 3; of++) {
            assert_int_equal(row_of(&h, of).disk,
                             of == follower ? PEER_DISK_STALLED : PEER_DISK_OK);
        }
    }
    rig_done(&g);
}

static void an_answer_to_an_earlier_process_is_not_fresh(void **state)
{
    (void)state;
    struct rig g;
    uint64_t earlier = 0, seq = 0;

    rig_grow(&g, 3, 3);
    for (uint64_t token = 1; token < 16; token += 2) { /* its number may be lower or higher */
        rig_run(&g, 3000);
        ask(&g, 2, token, 500);
        assert_int_equal(questions(&g, 2, &earlier), 1);
        rig_restart(&g, 2);
        rig_run(&g, 1000);
        ask(&g, 2, token + 1, 500);
        assert_int_equal(questions(&g, 2, &seq), 1);
        tell(&g, 1, 2, earlier, rig_view(&g, 2).term, 1);
        (void)questions(&g, 2, &seq);
        assert_null(rig_answer(&g, token + 1));
        assert_int_equal(node_leader_last_index(g.nodes[2]), rig_view(&g, 1).last_index);
        assert_code(rig_wait(&g, token + 1), 0);
    }
    rig_done(&g);
}

static void expect_finding(const struct rig *g, raft_id member, enum problem_code code,
                           bool is_known)
{
    for (raft_id id = 1; id <= 3; id++) {
        assert_true(!g->nodes[id] || node_has_finding(g->nodes[id], member, code) == is_known);
    }
}

static void every_node_knows_the_findings_of_all(void **state)
{
    (void)state;
    struct rig g;

    rig_init(&g, 3, 3);
    const raft_id leader = rig_leader(&g), follower = other_than(leader);
    node_set_finding(g.nodes[follower], PROBLEM_BACKUP_FAILED, "no space");
    node_set_finding_on(g.nodes[leader], follower, PROBLEM_LINK_MISSING, "by the leader");
    rig_run(&g, 2000);
    expect_finding(&g, follower, PROBLEM_BACKUP_FAILED, true);
    expect_finding(&g, follower, PROBLEM_LINK_MISSING, true);

    rig_kill(&g, leader); /* what it has found on others ends with its term */
    rig_run(&g, 3000);
    rig_restart(&g, leader);
    rig_run(&g, 2000);
    expect_finding(&g, follower, PROBLEM_BACKUP_FAILED, true);
    expect_finding(&g, follower, PROBLEM_LINK_MISSING, false);
    node_set_finding(g.nodes[follower], PROBLEM_BACKUP_FAILED, NULL);
    rig_run(&g, 2000);
    expect_finding(&g, follower, PROBLEM_BACKUP_FAILED, false);
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_node_knows_the_findings_of_all),
        cmocka_unit_test(every_node_shows_what_the_leader_knows),
        cmocka_unit_test(a_member_that_never_answered_has_no_numbers),
        cmocka_unit_test(requests_of_one_turn_share_a_question),
        cmocka_unit_test(a_lost_question_is_repeated),
        cmocka_unit_test(without_a_leader_the_answer_comes_at_once),
        cmocka_unit_test(a_silent_leader_is_waited_for_until_the_deadline),
        cmocka_unit_test(a_question_waits_for_the_link),
        cmocka_unit_test(a_former_leader_says_that_it_does_not_lead),
        cmocka_unit_test(only_members_are_answered),
        cmocka_unit_test(a_client_that_is_gone_gets_no_answer),
        cmocka_unit_test(a_stopped_member_is_silent_on_every_node),
        cmocka_unit_test(a_new_leader_uses_its_earlier_knowledge),
        cmocka_unit_test(a_leader_has_a_quorum_in_the_turn_of_its_election),
        cmocka_unit_test(the_next_leader_knows_how_long_a_member_is_silent),
        cmocka_unit_test(every_node_knows_the_disks),
        cmocka_unit_test(an_answer_to_an_earlier_process_is_not_fresh),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
