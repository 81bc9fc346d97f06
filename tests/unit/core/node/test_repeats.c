/* Changes that are asked for again, because an answer was lost or the leader changed, happen once.
 * The answer has the real result. */
#include "asking.h"

#include <stdio.h>

/* ---- A final answer that is lost ---- */

static bool drop_change_replies(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    return msg->type == PEER_CHANGE_REPLY;
}

/* The change was made, and undone by another client before the first one got its answer. The answer
 * is sent again, and the change is not repeated. */
static void a_lost_answer_is_repeated_and_the_change_is_not(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(3);

    rig_grow(&g, 3, 2);
    c.learner = true;
    g.drop = drop_change_replies;
    rig_change(&g, 2, 1, &c, 20000);
    for (int i = 0; i < 1000 && !rig_member(&g, 1, 3); i++) {
        rig_run(&g, 1);
    }
    rig_run(&g, 20);
    raft_index added = committed(&g, 1);
    assert_int_equal(rig_member(&g, 1, 3)->role, RAFT_LEARNER);
    assert_code(remove_server(&g, 1, 3, false), 0);
    rig_empty(&g, 3);
    assert_null(rig_answer(&g, 1));
    g.drop = NULL;
    assert_code(rig_wait(&g, 1), 0);
    assert_int_equal(rig_answer(&g, 1)->change_reply->index, added);
    rig_run(&g, 2000);
    assert_null(rig_member(&g, 1, 3));
    rig_done(&g);
}

/* Each process numbers its own requests, so the process of a new data directory begins with 1
 * again. */
static void a_new_data_directory_gets_no_earlier_answers(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 4, 3);
    assert_code(add_learner(&g, 3, 4), 0);
    assert_code(remove_server(&g, 1, 3, false), 0);
    rig_empty(&g, 3);
    assert_code(add(&g, 1, 3), 0);
    assert_code(remove_server(&g, 3, 4, false), 0); /* also the first request of its process */
    assert_null(rig_member(&g, 1, 4));
    rig_done(&g);
}

/* ---- A server that is a member already ---- */

/* It might refuse this leader, so the leader waits for its answer, but not for long. */
static void a_member_that_is_down_is_still_a_member(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(3);

    rig_grow(&g, 3, 3);
    rig_kill(&g, 3);
    rig_run(&g, 2000);
    rig_change(&g, 2, 1, &c, 10000);
    assert_code(rig_wait(&g, 1), 0);
    rig_done(&g);
}

static void misspell(raft_id id, struct node_config *c)
{
    (void)snprintf(c->cluster_name, sizeof c->cluster_name, id == 3 ? "tset" : "test");
}

static void adding_a_member_that_refuses_fails(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(3);

    rig_grow(&g, 3, 3);
    rig_empty(&g, 3);
    rig_change(&g, 2, 1, &c, 10000); /* before the leader has dialled it again */
    assert_code(rig_wait(&g, 1), -RD_EALREADY_MEMBER);
    assert_says(rig_answer(&g, 1), "raftctl remove-server 3");
    rig_done(&g);

    rig_grow(&g, 3, 3);
    g.configure = misspell; /* the message does not advise to remove a node */
    for (raft_id id = 1; id <= 3; id++) {
        rig_restart(&g, id);
    }
    rig_run(&g, 3000);
    rig_change(&g, 2, 1, &c, 10000);
    assert_code(rig_wait(&g, 1), -RD_EALREADY_MEMBER);
    assert_says(rig_answer(&g, 1), "cluster.name of node ");
    assert_null(strstr(rig_answer(&g, 1)->message, "remove"));
    rig_done(&g);
}

/* ---- Answers that do not count ---- */

static bool drop_changes(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    return msg->type == PEER_CHANGE;
}

static void reply_to(struct rig *g, raft_id id, raft_id from, struct peer_change_reply reply)
{
    struct peer_msg m = {.type = PEER_CHANGE_REPLY, .change_reply = mem_dup(&reply, sizeof reply)};

    node_begin_turn(g->nodes[id], g->now, 0);
    node_on_message(g->nodes[id], from, &m);
    peer_msg_done(&m);
    rig_run(g, 1);
}

/* The answer of a leader of an earlier term may be outdated. */
static void an_answer_of_an_earlier_term_does_not_count(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(3);

    rig_grow(&g, 3, 2);
    g.drop = drop_changes;
    rig_change(&g, 2, 1, &c, 20000);
    rig_run(&g, 10);
    assert_int_equal(g.dropped, 1);
    raft_term term = rig_view(&g, 2).term;
    struct peer_change_reply reply = {.incarnation = rig_process(&g, 2) >> 1,
                                      .seq = 1,
                                      .step = PEER_CHANGE_DONE,
                                      .term = term - 1,
                                      .index = 1,
                                      .role = RAFT_VOTER};
    reply_to(&g, 2, 1, reply);
    assert_null(rig_answer(&g, 1));
    reply.term = term;
    reply_to(&g, 2, 1, reply);
    assert_code(rig_answer(&g, 1), 0);
    rig_done(&g);
}

/* An earlier leader may have begun the change. The refusal of the next leader does not undo that,
 * even if it was asked several times. */
static void a_change_that_an_earlier_leader_got_may_still_happen(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(4);
    struct peer_change transfer = change_of(PEER_CHANGE_TRANSFER, 2);

    rig_grow(&g, 4, 3);
    g.drop = drop_changes;
    rig_change(&g, 3, 1, &c, 20000);
    rig_run(&g, 10);
    assert_code(rig_do(&g, 1, &transfer), 0);
    rig_run(&g, 1100); /* the next leader is asked, several times */
    assert_in_range(g.dropped, 3, 4);
    struct peer_change_reply reply = {.incarnation = rig_process(&g, 3) >> 1,
                                      .seq = 1,
                                      .step = PEER_CHANGE_REFUSED,
                                      .code = -RD_EREMOVED,
                                      .term = rig_view(&g, 3).term};
    reply_to(&g, 3, 2, reply);
    assert_code(rig_answer(&g, 1), -RD_EUNKNOWN_OUTCOME);
    rig_done(&g);
}

/* ---- Begun, and then changed by another client ---- */

static void a_server_removed_while_catching_up_is_not_added_again(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(3);

    rig_grow(&g, 3, 2);
    fill(&g, 1, 60);
    starved = 3;
    g.drop = drop_appends;
    rig_change(&g, 2, 1, &c, 20000);
    rig_wait_step(&g, 1, PEER_CHANGE_CATCHING_UP);
    assert_code(remove_server(&g, 1, 3, false), 0);
    const struct node_answer *a = rig_wait(&g, 1);
    assert_code(a, -RD_ECONFLICT);
    assert_says(
        a, "it was begun, but undone or changed since: node 3 was added, and removed meanwhile");
    rig_run(&g, 2000);
    assert_null(rig_member(&g, 1, 3));
    rig_done(&g);
}

/* The change was begun, and a refusal for another reason does not undo it. Neither does a progress
 * report that arrives late. */
static void a_change_that_was_begun_is_not_reported_as_refused(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(3);

    rig_grow(&g, 3, 2);
    g.drop = drop_changes;
    rig_change(&g, 2, 1, &c, 20000);
    rig_run(&g, 10);
    struct peer_change_reply reply = {.incarnation = rig_process(&g, 2) >> 1,
                                      .seq = 1,
                                      .step = PEER_CHANGE_COMMITTING,
                                      .term = rig_view(&g, 2).term};
    reply_to(&g, 2, 1, reply);
    reply.step = PEER_CHANGE_DIALLING;
    reply_to(&g, 2, 1, reply);
    reply.step = PEER_CHANGE_REFUSED;
    reply.code = -RD_ECHANGE_PENDING;
    reply_to(&g, 2, 1, reply);
    assert_code(rig_answer(&g, 1), -RD_ECONFLICT);
    assert_says(rig_answer(&g, 1), "it was begun, but undone or changed since");
    rig_done(&g);
}

/* Drops appends to a learner, and the leader's progress reports. */
static bool drop_progress(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    bool is_progress =
        msg->type == PEER_CHANGE_REPLY && msg->change_reply->step != PEER_CHANGE_REFUSED;

    return is_progress || drop_appends(g, from, to, msg);
}

/* The asking node got no report that the change was begun: only the leader knows. */
static void the_leader_knows_that_a_change_was_begun(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(3);

    rig_grow(&g, 3, 2);
    fill(&g, 1, 60);
    starved = 3;
    g.drop = drop_progress;
    rig_change(&g, 2, 1, &c, 20000);
    rig_run(&g, 300);
    assert_int_equal(rig_member(&g, 1, 3)->role, RAFT_LEARNER);
    assert_int_equal(rig_told(&g, 1, (enum peer_change_step)0), 0);
    assert_code(demote(&g, 1, 3), 0);
    assert_code(rig_wait(&g, 1), -RD_ECONFLICT);
    assert_says(rig_answer(&g, 1), "it was begun, but undone or changed since: n3 is a member "
                                   "already, as a learner: promote it");
    rig_done(&g);
}

/* ---- An asking node that repeats its question rarely ---- */

static void a_task_lives_by_the_timeout_of_the_asking_node(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(4);

    rig_grow(&g, 4, 3);
    g.timeout_ms[2] = 6000;
    rig_restart(&g, 2);
    rig_cut(&g, 4, true);
    assert_code(rig_do(&g, 2, &c), -RD_EUNREACHABLE); /* after 7 of the leader's timeouts */
    rig_done(&g);
}

/* Answers to the leader are 4 election timeouts old, so it has no lease. */
static bool age_answers(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    if (msg->type != PEER_RAFT || msg->raft.type != RAFT_MSG_APPEND_REPLY) {
        return false;
    }
    struct rig_flight *late = &g->queue[g->queue_count++];
    *late = (struct rig_flight){.from = from, .to = to, .msg = *msg};
    late->msg.raft.stamp -= 2000;
    return true;
}

static bool age_answers_and_drop_changes(struct rig *g, raft_id from, raft_id to,
                                         const struct peer_msg *msg)
{
    return age_answers(g, from, to, msg) || drop_changes(g, from, to, msg);
}

static void a_late_proof_counts_for_the_next_question(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = change_of(PEER_CHANGE_REMOVE, 3);

    rig_grow(&g, 3, 3);
    rig_run(&g, 2000);
    g.drop = age_answers;
    rig_run(&g, 3000);
    rig_change(&g, 2, 1, &c, 20000);
    g.drop = age_answers_and_drop_changes;
    rig_run(&g, 2900);
    assert_non_null(rig_member(&g, 1, 3)); /* the client may have left */
    g.drop = age_answers;
    rig_run(&g, 600);
    assert_null(rig_member(&g, 1, 3));
    rig_done(&g);
}

static struct peer_msg late_reply;

static bool keep_reply(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    if (msg->type == PEER_FORWARD_REPLY) {
        late_reply = *msg;
    }
    return false;
}

/* Each data directory counts its processes and their requests from 1. A leader that applies slowly
 * sends a result when the id has its next directory. */
static void the_result_for_an_earlier_data_directory_ends_no_write(void **state)
{
    (void)state;
    const struct peer_change add = rig_add(3);
    struct peer_hello hello;
    struct rig g;

    rig_grow(&g, 3, 3);
    g.drop = keep_reply;
    rig_write(&g, 3, 1, "k", "old", 1000);
    assert_code(rig_wait(&g, 1), 0);
    assert_code(rig_do(&g, 1, &(struct peer_change){.kind = PEER_CHANGE_REMOVE, .id = 3}), 0);
    rig_empty(&g, 3);
    assert_code(rig_do(&g, 1, &add), 0);
    rig_run(&g, 1000);
    node_hello_get(g.nodes[3], &hello);
    late_reply.forward_reply.incarnation = hello.incarnation;

    g.links[3][1].held = true;
    rig_write(&g, 3, 2, "k", "new", 1000);
    node_on_message(g.nodes[3], 1, &late_reply);
    rig_run(&g, 50);
    assert_null(rig_answer(&g, 2));
    g.links[3][1].held = false;
    assert_code(rig_wait(&g, 2), 0);
    rig_done(&g);
}

/* Only node 1 can be elected, and it commits nothing. */
static bool drop_acknowledgements(struct rig *g, raft_id from, raft_id to,
                                  const struct peer_msg *msg)
{
    (void)keep_reply(g, from, to, msg);
    return msg->type == PEER_RAFT && (msg->raft.type == RAFT_MSG_APPEND_REPLY ||
                                      (msg->raft.type == RAFT_MSG_PRE_VOTE && from != 1));
}

/* The leader restarts from a checkpoint that precedes the removal of node 3. Its state then has the
 * result of an old write, whose number the new data directory of node 3 uses again. */
static void a_restarted_leader_uses_no_result_of_an_earlier_data_directory(void **)
{
    const struct peer_change add = rig_add(3);
    struct rig g;

    rig_grow(&g, 3, 3);
    g.checkpoints = true;
    rig_write(&g, 3, 1, "k", "old", 1000);
    assert_code(rig_wait(&g, 1), 0);
    rig_run(&g, 200);
    g.checkpoints = false;
    assert_code(remove_server(&g, 1, 3, false), 0);
    rig_empty(&g, 3);
    assert_code(rig_do(&g, 1, &add), 0);
    rig_run(&g, 1000);

    late_reply = (struct peer_msg){};
    g.drop = drop_acknowledgements;
    rig_restart(&g, 1);
    rig_write(&g, 3, 2, "k", "new", 20000);
    rig_run(&g, 3000);
    assert_int_equal(rig_view(&g, 3).leader, 1);
    assert_true(late_reply.type != PEER_FORWARD_REPLY || late_reply.forward_reply.result.code);
    g.drop = nullptr;
    assert_code(rig_wait(&g, 2), 0);
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lost_answer_is_repeated_and_the_change_is_not),
        cmocka_unit_test(a_new_data_directory_gets_no_earlier_answers),
        cmocka_unit_test(a_member_that_is_down_is_still_a_member),
        cmocka_unit_test(adding_a_member_that_refuses_fails),
        cmocka_unit_test(an_answer_of_an_earlier_term_does_not_count),
        cmocka_unit_test(a_change_that_an_earlier_leader_got_may_still_happen),
        cmocka_unit_test(a_server_removed_while_catching_up_is_not_added_again),
        cmocka_unit_test(a_change_that_was_begun_is_not_reported_as_refused),
        cmocka_unit_test(the_leader_knows_that_a_change_was_begun),
        cmocka_unit_test(a_task_lives_by_the_timeout_of_the_asking_node),
        cmocka_unit_test(a_late_proof_counts_for_the_next_question),
        cmocka_unit_test(the_result_for_an_earlier_data_directory_ends_no_write),
        cmocka_unit_test(a_restarted_leader_uses_no_result_of_an_earlier_data_directory),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
