/* Whose messages count: not those of a node that only its own word makes a member. */
#include "fixture.h"

enum { REMOVED = 4, UNKNOWN = 7, LONG_MS = 5000, AS_IT_IS = -1 };

static void (*setting)(raft_id id, struct node_config *c); /* of all nodes; NULL: with TLS */

static void without_tls(raft_id id, struct node_config *c)
{
    (void)id;
    c->has_no_tls = true;
}

/* Nodes 1 to 3 are voters, and node 1 leads. Node 4 was removed, and has ended. */
static void start(struct rig *g)
{
    rig_grow_with(g, 4, 4, setting);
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
    hello.store_bindings[hello.bindings_count++] =
        (struct peer_store_binding){.id = id, .store = hello.store};
    return hello;
}

static void greet(struct rig *g, raft_id to, const struct peer_hello *hello)
{
    struct peer_refusal refusal;

    node_begin_turn(g->nodes[to], g->now, 0);
    assert_int_equal(node_hello_check(g->nodes[to], hello, &refusal), 0);
    node_on_hello(g->nodes[to], hello);
}

/* The hello of `by` lists the outsider `id`, or no longer does. */
static void vouch(struct rig *g, raft_id to, struct peer_hello by, raft_id id, bool lists)
{
    by.store_bindings[by.bindings_count] =
        (struct peer_store_binding){.id = id, .store = outsider(g, id).store};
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
                                    .index = before.last_index,
                                    .log_term = before.last_term,
                                    .transfer = type == RAFT_MSG_VOTE}};

    greet(g, to, &hello);
    assert_true(node_on_message(g->nodes[to], from, &msg));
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
    assert_non_null(strstr(rig_public(&g, 2).reason, " was removed and is ignored"));
    rig_change(&g, 2, 1, &add, LONG_MS);
    assert_true(changes_term(&g, 2, REMOVED, RAFT_MSG_APPEND));
    rig_done(&g);
}

/* ---- An id that is added again while a voter is away ---- */

static void change(struct rig *g, enum peer_change_kind kind, raft_id id)
{
    assert_code(rig_do(g, 1, &(struct peer_change){.kind = kind, .id = id}), 0);
    rig_run(g, LONG_MS);
}

static void add_again(struct rig *g, raft_id id)
{
    const struct peer_change add = rig_add(id);

    rig_empty(g, id);
    assert_code(rig_do(g, 1, &add), 0);
}

/* Node 2 comes back, and the voters 2 and 4 have to do without node 1. */
static void lose_the_witnesses(struct rig *g)
{
    change(g, PEER_CHANGE_REMOVE, 3);
    rig_kill(g, 3);
    rig_kill(g, 1);
    rig_restart(g, 2);
}

static void assert_recovers(struct rig *g)
{
    assert_int_equal(rig_leader(g), REMOVED);
    rig_run(g, LONG_MS);
    rig_write(g, 2, 1, "k", "v", LONG_MS);
    assert_code(rig_wait(g, 1), 0);
    rig_done(g);
}

static void a_voter_that_missed_the_addition_elects_the_new_member(void **state)
{
    (void)state;
    struct rig g;

    start(&g);
    rig_kill(&g, 2);
    add_again(&g, REMOVED);
    lose_the_witnesses(&g);
    assert_recovers(&g);
}

static void a_voter_that_missed_the_removal_too_elects_the_new_member(void **state)
{
    (void)state;
    struct rig g;

    rig_grow_with(&g, 4, 4, setting);
    rig_kill(&g, 2);
    change(&g, PEER_CHANGE_REMOVE, REMOVED);
    add_again(&g, REMOVED);
    lose_the_witnesses(&g);
    assert_recovers(&g);
}

/* The voters 2 and 3 reach each other, but are no majority of the five in their logs. */
static void two_voters_that_missed_the_addition_elect_the_new_member(void **state)
{
    (void)state;
    struct rig g;

    rig_grow_with(&g, 6, 6, setting);
    change(&g, PEER_CHANGE_REMOVE, REMOVED);
    rig_kill(&g, 2);
    rig_kill(&g, 3);
    add_again(&g, REMOVED);
    change(&g, PEER_CHANGE_REMOVE, 6);
    rig_kill(&g, 6);
    rig_kill(&g, 5);
    rig_kill(&g, 1);
    rig_restart(&g, 2);
    rig_restart(&g, 3);
    assert_recovers(&g);
}

/* Node 4 is all that is left of the cluster, and needs no vote. */
static void a_learner_that_missed_the_addition_follows_the_new_member(void **state)
{
    (void)state;
    struct rig g;

    start(&g);
    change(&g, PEER_CHANGE_DEMOTE, 2);
    rig_kill(&g, 2);
    add_again(&g, REMOVED);
    change(&g, PEER_CHANGE_REMOVE, 3);
    change(&g, PEER_CHANGE_REMOVE, 1);
    rig_kill(&g, 3);
    rig_kill(&g, 1);
    rig_restart(&g, 2);
    assert_recovers(&g);
}

static bool drop_entries_of_2(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g;
    (void)to;
    return from == 2 && msg->type == PEER_RAFT && msg->raft.entries_count > 0;
}

/* Node 2 leads and adds node 4 after some writes, but no other log gets these entries. */
static void add_in_vain(struct rig *g)
{
    const struct peer_change add = rig_add(REMOVED);

    rig_grow_with(g, 4, 3, setting);
    change(g, PEER_CHANGE_TRANSFER, 2);
    g->drop = drop_entries_of_2;
    for (uint64_t token = 10; token < 20; token++) {
        rig_write(g, 2, token, "k", "v", LONG_MS);
    }
    rig_change(g, 2, 20, &add, LONG_MS);
    rig_run(g, 50);
    assert_non_null(rig_member(g, 2, REMOVED));
    g->drop = NULL;
}

static void a_voter_whose_own_addition_was_lost_elects_the_new_member(void **state)
{
    (void)state;
    struct rig g;

    add_in_vain(&g);
    raft_index lost = rig_member(&g, 2, REMOVED)->added_at_index;
    rig_kill(&g, 2);
    rig_kill(&g, REMOVED);
    rig_run(&g, LONG_MS);
    change(&g, PEER_CHANGE_TRANSFER, 1);
    add_again(&g, REMOVED);
    assert_true(rig_member(&g, 1, REMOVED)->added_at_index < lost);
    lose_the_witnesses(&g);
    assert_recovers(&g);
}

static int check_at_2(const struct rig *g, const struct peer_hello *hello)
{
    struct peer_refusal refusal;

    return node_hello_check(g->nodes[2], hello, &refusal);
}

static void only_a_committed_addition_replaces_an_uncommitted_one(void **state)
{
    (void)state;
    struct rig g;

    add_in_vain(&g);
    struct peer_hello hello = outsider(&g, REMOVED);
    hello.session = hello.membership_index = rig_view(&g, 2).commit + 1;
    assert_int_equal(check_at_2(&g, &hello), -RD_EINVALID);
    hello.membership_index++;
    assert_int_equal(check_at_2(&g, &hello), 0);
    hello.session--;
    assert_int_equal(check_at_2(&g, &hello), -RD_EINVALID);
    rig_done(&g);
}

/* After a restart, node 2 does not know which of its entries are committed. */
static void an_earlier_data_directory_replaces_no_addition(void **state)
{
    (void)state;
    struct peer_change add = rig_add(REMOVED);
    struct peer_hello hello;
    struct rig g;

    rig_grow_with(&g, 4, 4, setting);
    node_hello_get(g.nodes[REMOVED], &hello);
    change(&g, PEER_CHANGE_REMOVE, REMOVED);
    rig_empty(&g, REMOVED);
    add.learner = true;
    assert_code(rig_do(&g, 1, &add), 0);
    rig_run(&g, LONG_MS);
    rig_cut(&g, 2, true);
    rig_restart(&g, 2);
    assert_true(rig_view(&g, 2).commit < hello.session);
    assert_int_equal(check_at_2(&g, &hello), -RD_EINVALID);
    hello = outsider(&g, 3); /* a voter, whose addition is committed */
    hello.store_bindings[2].store = hello.store;
    hello.session = rig_member(&g, 2, 3)->added_at_index;
    assert_int_equal(check_at_2(&g, &hello), -RD_EINVALID);
    rig_done(&g);
}

/* The hello of a node 4 that a leader added after all that node 2 knows. */
static struct peer_hello added_again(const struct rig *g)
{
    struct peer_hello hello = outsider(g, REMOVED);

    hello.session = rig_view(g, 2).commit + 1;
    hello.membership_index = 0;
    return hello;
}

static void a_removed_id_counts_only_with_a_later_addition_and_without_a_leader(void **state)
{
    (void)state;
    struct peer_hello hello;
    struct rig g;

    start(&g);
    rig_cut(&g, 2, true);
    assert_false(is_heard(&g, 2, added_again(&g), RAFT_MSG_APPEND));
    rig_run(&g, LONG_MS);
    hello = added_again(&g);
    hello.session--;
    assert_false(is_heard(&g, 2, hello, RAFT_MSG_APPEND));
    hello = added_again(&g);
    hello.bindings_count--; /* it does not list itself */
    assert_false(is_heard(&g, 2, hello, RAFT_MSG_APPEND));
    hello = added_again(&g);
    hello.store_bindings[1].id = UNKNOWN; /* it does not list node 2 */
    assert_false(is_heard(&g, 2, hello, RAFT_MSG_APPEND));
    assert_true(is_heard(&g, 2, added_again(&g), RAFT_MSG_APPEND));
    rig_done(&g);
}

/* The hello would be enough without TLS. Node 2 is cut off, also after a restart. */
static void a_removed_host_cannot_claim_that_it_was_added_again(void **state)
{
    (void)state;
    struct rig g;

    start(&g);
    rig_cut(&g, 2, true);
    for (int life = 0; life < 2; life++) {
        rig_run(&g, LONG_MS);
        struct peer_hello forged = added_again(&g);
        assert_false(is_heard(&g, 2, forged, RAFT_MSG_APPEND));
        forged.session += 1000;
        forged.membership_index = forged.session + 1;
        assert_false(is_heard(&g, 2, forged, RAFT_MSG_APPEND));
        assert_false(is_heard(&g, 2, forged, RAFT_MSG_VOTE));
        assert_false(is_heard(&g, 2, forged, RAFT_MSG_SNAPSHOT));
        rig_restart(&g, 2);
    }
    rig_done(&g);
}

static void the_operator_is_not_asked_to_vouch(void **state)
{
    (void)state;
    struct rig g;

    start(&g);
    struct peer_hello hello = outsider(&g, REMOVED);
    rig_cut(&g, 2, true);
    rig_run(&g, LONG_MS);
    greet(&g, 2, &hello);
    node_link_up(g.nodes[2], REMOVED, hello.address);
    assert_null(strstr(rig_public(&g, 2).reason, "add-server"));
    rig_done(&g);
}

static bool drop_pre_vote_replies(struct rig *g, raft_id from, raft_id to,
                                  const struct peer_msg *msg)
{
    (void)g;
    (void)from;
    (void)to;
    return msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_PRE_VOTE_REPLY;
}

/* Nodes 2 and 3 have a link, but no leader. Node 3 reports the membership at `index`. */
static bool is_heard_beside(int index)
{
    struct peer_hello voter;
    struct rig g;

    start(&g);
    rig_kill(&g, 1);
    g.drop = drop_pre_vote_replies;
    rig_run(&g, LONG_MS);
    node_hello_get(g.nodes[3], &voter);
    voter.membership_index = index == AS_IT_IS ? voter.membership_index : (raft_index)index;
    greet(&g, 2, &voter);
    bool heard = is_heard(&g, 2, added_again(&g), RAFT_MSG_APPEND);
    rig_done(&g);
    return heard;
}

static void a_frozen_voter_refutes_no_addition(void **state)
{
    (void)state;
    struct rig g;

    start(&g);
    g.stopped[1] = g.stopped[3] = true;
    rig_run(&g, LONG_MS);
    assert_true(is_heard(&g, 2, added_again(&g), RAFT_MSG_APPEND));
    rig_done(&g);
}

static void a_majority_without_a_later_change_refutes_an_addition(void **state)
{
    (void)state;
    assert_false(is_heard_beside(AS_IT_IS));
    assert_true(is_heard_beside(1000));
    assert_true(is_heard_beside(0)); /* the voter has no membership */
}

static void an_outsider_cannot_report_a_removal(void **state)
{
    (void)state;
    struct rig g;

    start(&g);
    struct peer_hello hello = outsider(&g, REMOVED);
    struct peer_refusal refusal = {
        .code = -RD_EREMOVED, .cluster = hello.cluster, .removal_index = 99};
    rig_cut(&g, 2, true);
    rig_run(&g, LONG_MS);
    greet(&g, 2, &hello);
    node_on_peer_refusal(g.nodes[2], REMOVED, &refusal);
    assert_false(node_is_removed(g.nodes[2]));
    node_on_peer_refusal(g.nodes[2], 3, &refusal);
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
    assert_int_equal(hello.store_bindings[2].id, 3);
    hello.store_bindings[2].name.incarnation += 5;
    hello.store_bindings[2].name.text[0] = 'x';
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
    assert_int_equal(hello.store_bindings[1].id, 2);
    hello.store_bindings[1].promises = (struct peer_promises){.process_nonce = 1, .term = 50};
    greet(&g, 2, &hello);
    assert_int_equal(node_end_turn(g.nodes[2])->fatal, 0);
    node_out_clear(g.nodes[2]);
    node_hello_get(g.nodes[3], &member);
    vouch(&g, 2, member, REMOVED, true);
    assert_int_equal(node_end_turn(g.nodes[2])->fatal, -RD_ECORRUPT);
    rig_done(&g);
}

/* Its data may be an older copy, from before that id was added again. */
static void a_node_that_starts_believes_any_memory(void **state)
{
    (void)state;
    struct rig g;

    start(&g);
    struct peer_hello hello = outsider(&g, REMOVED);
    hello.store_bindings[1].promises = (struct peer_promises){.process_nonce = 1, .term = 50};
    rig_cut(&g, 2, true);
    rig_restart(&g, 2);
    greet(&g, 2, &hello);
    assert_int_equal(node_end_turn(g.nodes[2])->fatal, -RD_ECORRUPT);
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest both[] = {
        cmocka_unit_test(an_outsider_changes_no_term),
        cmocka_unit_test(a_leader_that_a_member_lists_is_followed),
        cmocka_unit_test(a_node_without_a_leader_follows_an_id_that_was_never_removed),
        cmocka_unit_test(a_voter_that_missed_the_removal_too_elects_the_new_member),
        cmocka_unit_test(a_voter_whose_own_addition_was_lost_elects_the_new_member),
        cmocka_unit_test(only_a_committed_addition_replaces_an_uncommitted_one),
        cmocka_unit_test(an_earlier_data_directory_replaces_no_addition),
        cmocka_unit_test(an_outsider_cannot_report_a_removal),
        cmocka_unit_test(an_outsider_renames_no_member),
        cmocka_unit_test(a_memory_of_promises_counts_when_a_member_lists_its_sender),
        cmocka_unit_test(a_node_that_starts_believes_any_memory),
    };
    const struct CMUnitTest tls[] = {
        cmocka_unit_test(a_removed_host_cannot_claim_that_it_was_added_again),
        cmocka_unit_test(the_operator_vouches_for_an_id_that_was_added_again),
    };
    const struct CMUnitTest plain[] = {
        cmocka_unit_test(a_voter_that_missed_the_addition_elects_the_new_member),
        cmocka_unit_test(two_voters_that_missed_the_addition_elect_the_new_member),
        cmocka_unit_test(a_learner_that_missed_the_addition_follows_the_new_member),
        cmocka_unit_test(a_removed_id_counts_only_with_a_later_addition_and_without_a_leader),
        cmocka_unit_test(a_frozen_voter_refutes_no_addition),
        cmocka_unit_test(a_majority_without_a_later_change_refutes_an_addition),
        cmocka_unit_test(the_operator_is_not_asked_to_vouch),
    };

    int failed = cmocka_run_group_tests_name("with TLS", both, NULL, NULL);
    failed += cmocka_run_group_tests_name("only with TLS", tls, NULL, NULL);
    setting = without_tls;
    failed += cmocka_run_group_tests_name("without TLS", both, NULL, NULL);
    return failed + cmocka_run_group_tests_name("only without TLS", plain, NULL, NULL);
}
