/* Copies of a data directory. Node 1 judges hellos of node 3, which the tests change. */
#include "asking.h"

#include <stdio.h>

static const char HOME[] = "h3:7400", AWAY[] = "h3.copy:7400";
static const struct peer_refusal AS_COPY = {.code = -RD_EINVALID, .is_copied_store = true};

static struct rig g;

static int begin(void **state)
{
    (void)state;
    rig_grow(&g, 4, 3);
    rig_run(&g, 100);
    return 0;
}

static int end(void **state)
{
    (void)state;
    rig_done(&g);
    return 0;
}

/* Of another process, whose directory was started this many times more. */
static struct peer_hello other(raft_id id, const char *address, uint64_t starts)
{
    struct peer_hello h;

    node_hello_get(g.nodes[id], &h);
    h.process ^= 0x5555;
    h.incarnation += starts;
    (void)snprintf(h.address, sizeof h.address, "%s", address);
    return h;
}

static bool is_refused(const struct peer_hello *h, const char *reached)
{
    struct peer_refusal refusal = {0};
    const int code = node_check_copied_store(g.nodes[1], h, reached, &refusal);

    assert_int_equal(code, refusal.is_copied_store ? -RD_EINVALID : 0);
    return refusal.is_copied_store;
}

static bool says_copy(raft_id id)
{
    return other(id, "", 0).is_copy;
}

static void restart_with_memo(raft_id id)
{
    struct buf memo = BUF_INIT;

    node_save_copy_facts(g.nodes[id], &memo);
    buf_put_str(&memo, "older bytes");
    rig_restart(&g, id);
    assert_true(node_restore_copy_facts(g.nodes[id], memo.data, memo.size));
    buf_done(&memo);
}

static void says_away(raft_id id, struct node_config *c)
{
    if (id == 3) {
        (void)snprintf(c->address, sizeof c->address, "%s", AWAY);
    }
}

static bool all_but_home(raft_id from, const char *address)
{
    (void)from;
    return strcmp(address, HOME) != 0;
}

static void restart_saying_away(void)
{
    g.configure = says_away;
    rig_restart(&g, 3);
    rig_run(&g, 5000);
}

/* Node 2 is down, so the membership keeps the old address. */
static void move_unrecorded(void)
{
    rig_kill(&g, 2);
    g.reaches = all_but_home;
    restart_saying_away();
    assert_true(g.links[1][3].up);
}

static void a_copy_has_missed_a_start(void **state)
{
    const struct peer_hello copy = other(3, AWAY, 0), moved = other(3, AWAY, 1);

    (void)state;
    rig_kill(&g, 3);
    for (int i = 0; i < 2; i++) {
        rig_run(&g, 3000);
        assert_true(is_refused(&copy, "") && is_refused(&copy, AWAY));
        assert_false(is_refused(&copy, HOME) || is_refused(&moved, ""));
        restart_with_memo(1);
    }
}

/* It has to get the hello with its promises. */
static void a_directory_that_was_put_back_is_no_copy(void **state)
{
    (void)state;
    restart_saying_away();
    const struct peer_hello listed = other(3, HOME, 0), as_before = other(3, AWAY, 0);
    assert_false(is_refused(&listed, "") || is_refused(&as_before, ""));
}

static void a_later_membership_may_list_the_copy(void **state)
{
    struct peer_hello copy = other(3, AWAY, 0);

    (void)state;
    copy.membership_index++;
    assert_false(is_refused(&copy, ""));
}

static void the_starts_of_another_store_do_not_count(void **state)
{
    const struct peer_hello moved = other(3, AWAY, 1);
    struct peer_hello earlier = other(3, HOME, 9);

    (void)state;
    earlier.process++;
    earlier.store.bytes[5] ^= 1;
    node_on_hello(g.nodes[1], &earlier);
    node_link_up(g.nodes[1], 3, HOME);
    assert_false(is_refused(&moved, ""));
}

static void a_refused_copy_tells_all_until_it_is_dialled(void **state)
{
    (void)state;
    rig_cut(&g, 3, true);
    rig_run(&g, 2000);
    node_on_peer_refusal(g.nodes[3], 2, &AS_COPY);
    restart_with_memo(3);
    const struct peer_hello copy = other(3, AWAY, 5), clone = other(3, HOME, 5);
    assert_true(is_refused(&copy, "") && is_refused(&copy, AWAY) && is_refused(&clone, ""));
    assert_false(is_refused(&copy, HOME));
    rig_cut(&g, 3, false);
    rig_run(&g, 3000);
    assert_false(says_copy(3));
}

static void the_original_ignores_such_a_refusal(void **state)
{
    (void)state;
    node_on_peer_refusal(g.nodes[3], 2, &AS_COPY);
    assert_false(says_copy(3));
}

static void only_a_member_calls_a_node_a_copy(void **state)
{
    (void)state;
    move_unrecorded();
    node_on_peer_refusal(g.nodes[3], 4, &AS_COPY);
    assert_false(says_copy(3));
}

static void a_link_to_another_address_confirms_nothing(void **state)
{
    (void)state;
    move_unrecorded();
    node_on_peer_refusal(g.nodes[3], 2, &AS_COPY);
    rig_run(&g, 1000);
    assert_true(says_copy(3));
}

/* Node 1 has refused the original while its link went to the copy. */
static void the_original_is_dialled_when_the_copy_has_ended(void **state)
{
    struct peer_hello original = other(3, HOME, 1);

    (void)state;
    original.is_copy = true;
    move_unrecorded();
    rig_kill(&g, 3);
    rig_run(&g, 100);
    assert_false(is_refused(&original, ""));
}

static void an_original_that_stands_still_keeps_its_place(void **state)
{
    (void)state;
    g.reaches = all_but_home;
    g.configure = says_away;
    rig_restart(&g, 3);
    for (int i = 0; i < 20; i++) {
        rig_run(&g, 500);
        node_on_dial_unanswered(g.nodes[1], 3);
        assert_false(g.links[1][3].up);
    }
    rig_run(&g, 3000);
    assert_true(g.links[1][3].up);
}

/* Does node 2 take a higher term from this process of node 1? */
static bool takes_term(const struct peer_hello *h)
{
    const raft_term term = rig_view(&g, 2).term + 1;
    struct peer_msg msg = {.type = PEER_RAFT, .sender_process = h->process};

    msg.raft = (struct raft_msg){
        .type = RAFT_MSG_APPEND, .cluster = h->cluster, .from = 1, .to = 2, .term = term};
    node_on_hello(g.nodes[2], h);
    assert_true(node_on_message(g.nodes[2], 1, &msg));
    return rig_view(&g, 2).term == term;
}

static void counts_only_with_a_link(const char *address)
{
    const struct peer_hello h = other(1, address, 1);

    assert_false(takes_term(&h));
    node_link_up(g.nodes[2], 1, "h1:7400");
    assert_true(takes_term(&h));
}

static void a_voter_with_a_new_address_needs_a_link(void **state)
{
    (void)state;
    counts_only_with_a_link("h1.copy:7400");
}

static void the_only_voter_needs_a_link(void **state)
{
    (void)state;
    for (raft_id id = 2; id <= 3; id++) {
        const struct peer_change c = {.kind = PEER_CHANGE_DEMOTE, .id = id};
        assert_code(rig_do(&g, 1, &c), 0);
    }
    rig_run(&g, 100);
    counts_only_with_a_link("h1:7400");
}

static void a_damaged_memo_is_ignored(void **state)
{
    const struct peer_hello copy = other(3, AWAY, 0);
    struct buf memo = BUF_INIT;

    (void)state;
    node_save_copy_facts(g.nodes[1], &memo);
    assert_false(node_restore_copy_facts(g.nodes[2], memo.data, memo.size));
    for (size_t i = 0; i < memo.size; i++) {
        assert_false(node_restore_copy_facts(g.nodes[1], memo.data, i));
        memo.data[i] ^= 0x80;
        assert_false(node_restore_copy_facts(g.nodes[1], memo.data, memo.size));
        assert_false(is_refused(&copy, "") || says_copy(1));
        memo.data[i] ^= 0x80;
    }
    buf_done(&memo);
}

static void a_full_table_keeps_the_members(void **state)
{
    const struct peer_hello copy = other(3, AWAY, 0);
    struct peer_hello h = other(2, "h9:7400", 0);
    const uint64_t edits = node_copy_facts_edit_count(g.nodes[1]);

    (void)state;
    for (raft_id id = 100; id < 200; id++) {
        h.process = h.id = h.store_bindings[1].id = id;
        node_on_hello(g.nodes[1], &h);
        node_link_up(g.nodes[1], id, h.address);
    }
    assert_true(node_copy_facts_edit_count(g.nodes[1]) >
                edits + RAFT_MEMBERS_MAX + RAFT_VOTERS_MAX);
    assert_true(is_refused(&copy, ""));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_copy_has_missed_a_start),
        TEST(a_directory_that_was_put_back_is_no_copy),
        TEST(a_later_membership_may_list_the_copy),
        TEST(the_starts_of_another_store_do_not_count),
        TEST(a_refused_copy_tells_all_until_it_is_dialled),
        TEST(the_original_ignores_such_a_refusal),
        TEST(only_a_member_calls_a_node_a_copy),
        TEST(a_link_to_another_address_confirms_nothing),
        TEST(the_original_is_dialled_when_the_copy_has_ended),
        TEST(an_original_that_stands_still_keeps_its_place),
        TEST(a_voter_with_a_new_address_needs_a_link),
        TEST(the_only_voter_needs_a_link),
        TEST(a_damaged_memo_is_ignored),
        TEST(a_full_table_keeps_the_members),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
