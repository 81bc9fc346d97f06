/* Whose messages count: not those of a node that only its own word makes a member. */
#include "fixture.h"

enum { REMOVED = 4, UNKNOWN = 7, LONG_MS = 5000 };

/* Nodes 1 to 3 are voters, and node 1 leads. Node 4 was removed, and has ended. */
static void start(struct rig *g)
{
    rig_grow(g, 4, 4);
    assert_code(rig_do(g, 1, &(struct peer_change){.kind = PEER_CHANGE_REMOVE, .id = REMOVED}), 0);
    rig_run(g, LONG_MS);
    rig_kill(g, REMOVED);
}

/* The hello of a node that has the cluster id, and lists itself with a new data directory. */
static struct peer_hello outsider(const struct rig *g, raft_id id)
{
    struct peer_hello hello;

    node_hello_get(g->nodes[1], &hello);
    hello.id = id;
    hello.store = (struct uuid){{0xab, (uint8_t)id}};
    hello.bindings[hello.bindings_count++] = (struct peer_binding){.id = id, .store = hello.store};
    return hello;
}

static void greet(struct rig *g, raft_id to, const struct peer_hello *hello)
{
    struct peer_refusal refusal;

    node_begin(g->nodes[to], g->now, 0);
    assert_int_equal(node_hello_check(g->nodes[to], hello, &refusal), 0);
    node_hello(g->nodes[to], hello);
}

/* The hello of `by` lists the outsider `id`, or no longer does. */
static void vouch(struct rig *g, raft_id to, struct peer_hello by, raft_id id, bool lists)
{
    by.bindings[by.bindings_count] =
        (struct peer_binding){.id = id, .store = outsider(g, id).store};
    by.bindings_count += lists;
    greet(g, to, &by);
}

static bool is_heard(struct rig *g, raft_id to, struct peer_hello hello, enum raft_msg_type type)
{
    raft_id from = hello.id;
    struct raft_view before = rig_view(g, to);
    struct peer_msg msg = {.type = PEER_RAFT,
                           .raft = {.type = type,
                                    .cluster = before.cluster,
                                    .from = from,
                                    .to = to,
                                    .term = before.term + 5,
                                    .seq = 1,
                                    .index = before.last,
                                    .log_term = before.last_term,
                                    .transfer = type == RAFT_MSG_VOTE}};

    greet(g, to, &hello);
    assert_true(node_message(g->nodes[to], from, &msg));
    return rig_view(g, to).term != before.term;
}

static bool changes_term(struct rig *g, raft_id to, raft_id from, enum raft_msg_type type)
{
    return is_heard(g, to, outsider(g, from), type);
}

static void an_outsider_changes_no_term(void **state)
{
    (void)state;
    static const enum raft_msg_type types[] = {RAFT_MSG_APPEND, RAFT_MSG_VOTE, RAFT_MSG_SNAPSHOT,
                                               RAFT_MSG_APPEND_REPLY, RAFT_MSG_TIMEOUT_NOW};
    struct rig g;

    start(&g);
    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        for (raft_id to = 1; to <= 2; to++) {
            assert_false(changes_term(&g, to, REMOVED, types[i]));
            assert_false(changes_term(&g, to, UNKNOWN, types[i]));
        }
    }
    vouch(&g, 2, outsider(&g, UNKNOWN), REMOVED, true); /* the word of another outsider */
    assert_false(changes_term(&g, 2, REMOVED, RAFT_MSG_APPEND));
    rig_done(&g);
}

static void a_leader_that_a_member_lists_is_followed(void **state)
{
    (void)state;
    struct peer_hello member;
    struct rig g;

    start(&g);
    node_hello_get(g.nodes[3], &member);
    vouch(&g, 2, member, REMOVED, true);
    assert_true(changes_term(&g, 2, REMOVED, RAFT_MSG_APPEND));
    vouch(&g, 2, member, REMOVED, false);
    struct peer_hello leaving = outsider(&g, REMOVED);
    leaving.bindings_count--; /* it no longer lists itself either */
    assert_true(is_heard(&g, 2, leaving, RAFT_MSG_APPEND));
    vouch(&g, 2, leaving, UNKNOWN, true); /* its successor */
    assert_true(changes_term(&g, 2, UNKNOWN, RAFT_MSG_APPEND));
    rig_done(&g);
}

static void a_node_without_a_leader_follows_an_id_that_was_never_removed(void **state)
{
    (void)state;
    struct rig g;

    start(&g);
    rig_cut(&g, 2, true);
    rig_run(&g, LONG_MS);
    assert_false(changes_term(&g, 2, REMOVED, RAFT_MSG_APPEND));
    assert_true(changes_term(&g, 2, UNKNOWN, RAFT_MSG_APPEND));
    rig_done(&g);
}

static void the_operator_vouches_for_an_id_that_was_added_again(void **state)
{
    (void)state;
    struct rig g;

    start(&g);
    struct peer_change add = rig_add(REMOVED);
    struct peer_hello hello = outsider(&g, REMOVED);
    rig_cut(&g, 2, true);
    rig_run(&g, LONG_MS);
    greet(&g, 2, &hello);
    node_link_up(g.nodes[2], REMOVED, hello.address);
    assert_non_null(strstr(rig_public(&g, 2).reason, "node 4 was removed and is ignored"));
    rig_change(&g, 2, 1, &add, LONG_MS);
    assert_true(changes_term(&g, 2, REMOVED, RAFT_MSG_APPEND));
    rig_done(&g);
}

static void an_outsider_cannot_report_a_removal(void **state)
{
    (void)state;
    struct rig g;

    start(&g);
    struct peer_hello hello = outsider(&g, REMOVED);
    struct peer_refusal refusal = {.code = -RD_EREMOVED, .cluster = hello.cluster, .index = 99};
    rig_cut(&g, 2, true);
    rig_run(&g, LONG_MS);
    greet(&g, 2, &hello);
    node_refused(g.nodes[2], REMOVED, &refusal);
    assert_false(node_is_removed(g.nodes[2]));
    node_refused(g.nodes[2], 3, &refusal);
    assert_true(node_is_removed(g.nodes[2]));
    rig_done(&g);
}

static void an_outsider_renames_no_member(void **state)
{
    (void)state;
    struct rig g;

    start(&g);
    rig_kill(&g, 3);
    rig_run(&g, LONG_MS);
    struct peer_hello hello = outsider(&g, REMOVED);
    assert_int_equal(hello.bindings[2].id, 3);
    hello.bindings[2].name.incarnation += 5;
    hello.bindings[2].name.text[0] = 'x';
    greet(&g, 2, &hello);
    rig_run(&g, LONG_MS);
    assert_string_equal(node_member_name(g.nodes[2], 3), "n3");
    rig_done(&g);
}

static void a_memory_of_promises_counts_when_a_member_lists_its_sender(void **state)
{
    (void)state;
    struct peer_hello member;
    struct rig g;

    start(&g);
    struct peer_hello hello = outsider(&g, REMOVED);
    assert_int_equal(hello.bindings[1].id, 2);
    hello.bindings[1].seen = (struct peer_memory){.process = 1, .term = 50};
    greet(&g, 2, &hello);
    assert_int_equal(node_end(g.nodes[2])->fatal, 0);
    node_out_clear(g.nodes[2]);
    node_hello_get(g.nodes[3], &member);
    vouch(&g, 2, member, REMOVED, true);
    assert_int_equal(node_end(g.nodes[2])->fatal, -RD_ECORRUPT);
    rig_done(&g);
}

/* Its data may be an older copy, from before that id was added again. */
static void a_node_that_starts_believes_any_memory(void **state)
{
    (void)state;
    struct rig g;

    start(&g);
    struct peer_hello hello = outsider(&g, REMOVED);
    hello.bindings[1].seen = (struct peer_memory){.process = 1, .term = 50};
    rig_cut(&g, 2, true);
    rig_restart(&g, 2);
    greet(&g, 2, &hello);
    assert_int_equal(node_end(g.nodes[2])->fatal, -RD_ECORRUPT);
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_outsider_changes_no_term),
        cmocka_unit_test(a_leader_that_a_member_lists_is_followed),
        cmocka_unit_test(a_node_without_a_leader_follows_an_id_that_was_never_removed),
        cmocka_unit_test(the_operator_vouches_for_an_id_that_was_added_again),
        cmocka_unit_test(an_outsider_cannot_report_a_removal),
        cmocka_unit_test(an_outsider_renames_no_member),
        cmocka_unit_test(a_memory_of_promises_counts_when_a_member_lists_its_sender),
        cmocka_unit_test(a_node_that_starts_believes_any_memory),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
