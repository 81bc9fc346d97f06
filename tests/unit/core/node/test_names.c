/* The names of members: from their hellos, from other members, and from the last process. */
#include "asking.h"

#include <stdio.h>

static const char *names[RIG_NODES_MAX + 1]; /* from the next start on; NULL: n1, n2, ... */

static void configure(raft_id id, struct node_config *c)
{
    if (names[id]) {
        (void)snprintf(c->name, sizeof c->name, "%s", names[id]);
    }
}

static void grow(struct rig *g, uint32_t count, uint32_t voters)
{
    memset(names, 0, sizeof names);
    rig_grow(g, count, voters);
    g->configure = configure;
    rig_run(g, 500);
}

static void rename_node(struct rig *g, raft_id id, const char *name)
{
    names[id] = name;
    rig_restart(g, id);
    rig_run(g, 2000);
}

static void restart_with_names(struct rig *g, raft_id id)
{
    struct buf saved = BUF_INIT;

    node_save_names(g->nodes[id], &saved);
    buf_put_str(&saved, "the rest of a longer file");
    rig_restart(g, id);
    assert_true(node_restore_names(g->nodes[id], saved.data, saved.size));
    buf_done(&saved);
}

#define assert_name(g, at, id, name) assert_string_equal(node_member_name((g)->nodes[at], id), name)

static void a_name_outlasts_the_restart_of_all_others(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 3);
    rig_kill(&g, 2);
    restart_with_names(&g, 1);
    restart_with_names(&g, 3);
    assert_name(&g, 1, 2, "n2");
    rig_run(&g, 2000);
    assert_int_equal(node_member_named(g.nodes[3], "n2"), 2);
    rig_done(&g);
}

#define assert_site(g, at, id, site) assert_string_equal(node_member_site((g)->nodes[at], id), site)

static void set_site(struct rig *g, raft_id id, const char *site)
{
    node_set_site(g->nodes[id], site);
    rig_run(g, 500);
}

static void the_newest_site_is_told_and_kept_while_its_member_is_down(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 3);
    set_site(&g, 2, "west");
    assert_site(&g, 3, 2, "west");
    rig_cut(&g, 3, true);
    set_site(&g, 2, "east");
    rig_kill(&g, 2);
    rig_cut(&g, 3, false);
    rig_run(&g, 2000);
    restart_with_names(&g, 1);
    restart_with_names(&g, 3);
    assert_site(&g, 1, 2, "east");
    assert_site(&g, 3, 2, "east");
    rig_restart(&g, 2); /* without a site */
    rig_run(&g, 2000);
    assert_site(&g, 1, 2, "");
    rig_done(&g);
}

static void corrupt_sites_do_not_cost_the_names(void **state)
{
    (void)state;
    struct buf names_only = BUF_INIT, saved = BUF_INIT;
    struct rig g;

    grow(&g, 3, 3);
    node_save_names(g.nodes[1], &names_only);
    set_site(&g, 2, "west");
    node_save_names(g.nodes[1], &saved);
    assert_memory_equal(saved.data, names_only.data, names_only.size);
    rig_restart(&g, 1);
    for (size_t i = names_only.size; i < saved.size; i++) {
        assert_true(node_restore_names(g.nodes[1], saved.data, i));
        assert_site(&g, 1, 2, "");
        saved.data[i] ^= 0x81;
        assert_true(node_restore_names(g.nodes[1], saved.data, saved.size));
        saved.data[i] ^= 0x81;
        assert_site(&g, 1, 2, "");
        assert_name(&g, 1, 2, "n2");
    }
    buf_done(&names_only);
    buf_done(&saved);
    rig_done(&g);
}

static void others_tell_the_name_of_a_member_that_is_down(void **state)
{
    (void)state;
    struct peer_change add = rig_add(4);
    struct rig g;

    grow(&g, 4, 3);
    rig_kill(&g, 2);
    rig_restart(&g, 3);
    assert_name(&g, 3, 2, "");
    rig_run(&g, 2000);
    assert_name(&g, 3, 2, "n2");
    add.learner = true;
    assert_code(rig_do(&g, 1, &add), 0);
    rig_run(&g, 500);
    assert_name(&g, 4, 2, "n2");
    rig_done(&g);
}

static void an_old_name_does_not_come_back(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 3);
    rig_cut(&g, 3, true);
    rename_node(&g, 2, "new");
    rig_kill(&g, 2);
    restart_with_names(&g, 1);
    assert_name(&g, 3, 2, "n2");
    rig_cut(&g, 3, false);
    rig_run(&g, 2000);
    assert_name(&g, 1, 2, "new");
    assert_name(&g, 3, 2, "new");
    uint64_t edits = node_names_edit_count(g.nodes[1]) + node_names_edit_count(g.nodes[3]);
    rig_run(&g, 5000);
    assert_int_equal(node_names_edit_count(g.nodes[1]) + node_names_edit_count(g.nodes[3]), edits);
    rig_done(&g);
}

static void a_member_may_take_its_first_name_again(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 3);
    rig_cut(&g, 1, true);
    rename_node(&g, 2, "between");
    rig_cut(&g, 3, true);
    rig_kill(&g, 2);
    rig_cut(&g, 1, false);
    rename_node(&g, 2, "n2");
    rig_kill(&g, 2);
    rig_cut(&g, 3, false);
    rig_run(&g, 2000);
    assert_name(&g, 1, 2, "n2");
    assert_name(&g, 3, 2, "n2");
    rig_done(&g);
}

/* Node 1 gets a hello of node 3 that gives node 2 this name. */
static void tell(struct rig *g, const char *text, void (*change)(struct peer_hello *hello))
{
    struct peer_hello hello;

    node_hello_get(g->nodes[3], &hello);
    hello.store_bindings[1].name.incarnation += 100;
    (void)snprintf(hello.store_bindings[1].name.text, PEER_NAME_SIZE, "%s", text);
    if (change) {
        change(&hello);
    }
    node_on_hello(g->nodes[1], &hello);
    g->woken[1] = true;
    rig_run(g, 10);
}

static void of_another_session(struct peer_hello *hello)
{
    hello->store_bindings[1].name.member_session++;
}

static void of_another_store(struct peer_hello *hello)
{
    hello->store_bindings[1].store.bytes[9]++;
}

static void of_another_cluster(struct peer_hello *hello)
{
    hello->cluster.bytes[9]++;
}

static void what_others_tell_has_to_fit_and_the_member_wins(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 3);
    tell(&g, "told", NULL);
    assert_name(&g, 1, 2, "n2");
    rig_kill(&g, 2);
    tell(&g, "", NULL);
    tell(&g, "told", of_another_session);
    tell(&g, "told", of_another_store);
    tell(&g, "told", of_another_cluster);
    assert_name(&g, 1, 2, "n2");
    tell(&g, "told", NULL);
    assert_name(&g, 1, 2, "told");
    rename_node(&g, 2, "own");
    assert_name(&g, 1, 2, "own");
    assert_name(&g, 3, 2, "own");
    rig_done(&g);
}

static void remove_member(struct rig *g, raft_id id)
{
    assert_code(rig_do(g, 1, &(struct peer_change){.kind = PEER_CHANGE_REMOVE, .id = id}), 0);
}

static void an_id_that_is_used_again_inherits_no_name(void **state)
{
    (void)state;
    struct peer_change add = rig_add(2);
    struct buf saved = BUF_INIT;
    struct rig g;

    grow(&g, 4, 4);
    rename_node(&g, 2, "old"); /* its incarnation is above that of its successor */
    rig_cut(&g, 3, true);
    remove_member(&g, 2);
    names[2] = "new";
    rig_empty(&g, 2);
    assert_code(rig_do(&g, 1, &add), 0);
    rig_kill(&g, 2);
    node_save_names(g.nodes[3], &saved);
    rig_cut(&g, 3, false);
    rig_run(&g, 2000);
    assert_name(&g, 1, 2, "new");
    assert_name(&g, 3, 2, "new");
    rig_restart(&g, 3);
    assert_true(node_restore_names(g.nodes[3], saved.data, saved.size));
    assert_name(&g, 3, 2, "");
    buf_done(&saved);
    rig_done(&g);
}

static void a_removed_member_keeps_its_name_but_is_not_found_by_it(void **state)
{
    (void)state;
    struct node_former_list former;
    struct rig g;

    grow(&g, 4, 4);
    rig_kill(&g, 2);
    remove_member(&g, 2);
    rig_run(&g, 500);
    restart_with_names(&g, 3);
    rig_run(&g, 2000);
    assert_name(&g, 3, 2, "n2");
    assert_int_equal(node_member_named(g.nodes[3], "n2"), 0);
    node_former_members(g.nodes[3], &former);
    assert_int_equal(former.count, 1);
    assert_int_equal(former.rows[0].id, 2);
    assert_string_equal(former.rows[0].name, "n2");
    rig_done(&g);
}

static void a_label_has_the_id_only_where_the_name_is_not_enough(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 3);
    assert_string_equal(node_label(g.nodes[1], 2).text, "n2");
    assert_string_equal(node_short_label(g.nodes[1], 2).text, "n2");
    assert_string_equal(node_label(g.nodes[1], 9).text, "node 9");
    rig_done(&g);
}

static struct peer_change invitation(raft_id id, const char *name)
{
    struct peer_change change = rig_add(id);

    change.kind = PEER_CHANGE_INVITE;
    (void)snprintf(change.name, sizeof change.name, "%s", name);
    return change;
}

static const struct node_answer *try_invite(struct rig *g, raft_id via, raft_id id,
                                            const char *name)
{
    const struct peer_change change = invitation(id, name);

    return rig_do(g, via, &change);
}

static void invite(struct rig *g, raft_id via, const char *name)
{
    assert_code(try_invite(g, via, 4, name), 0);
}

static void an_invitation_has_a_name_until_the_node_brings_its_own(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 4, 3);
    rig_kill(&g, 4);
    rig_cut(&g, 3, true);
    invite(&g, 2, "withdrawn");
    assert_name(&g, 1, 4, "withdrawn");
    assert_name(&g, 2, 4, "withdrawn");
    rig_cut(&g, 3, false);
    rig_run(&g, 1000);
    restart_with_names(&g, 3);
    assert_int_equal(node_member_named(g.nodes[3], "withdrawn"), 4);
    assert_code(rig_do(&g, 1, &(struct peer_change){.kind = PEER_CHANGE_REMOVE, .id = 4}), 0);
    invite(&g, 1, "invited");
    rig_run(&g, 1000);
    assert_name(&g, 3, 4, "invited");
    rig_empty(&g, 4);
    rig_run(&g, 2000);
    assert_name(&g, 1, 4, "n4");
    assert_name(&g, 3, 4, "n4");
    rig_done(&g);
}

/* The leader and node 3 commit the invitation before node 2 has it. */
static void the_answer_waits_until_the_asked_node_knows_the_change(void **state)
{
    (void)state;
    struct rig g;
    const struct peer_change change = invitation(4, "web");

    grow(&g, 4, 3);
    rig_kill(&g, 4);
    starved = 2;
    g.drop = drop_appends;
    rig_change(&g, 2, 1, &change, 5000);
    rig_run(&g, 50);
    assert_non_null(rig_member(&g, 3, 4));
    assert_null(rig_answer(&g, 1));
    g.drop = NULL;
    const struct node_answer *a = rig_wait(&g, 1);
    assert_int_equal(a->change_reply->index, committed(&g, 2));
    assert_name(&g, 2, 4, "web");

    g.drop = drop_appends; /* it never learns of the next change, which is done all the same */
    rig_change(&g, 2, 2, &(struct peer_change){.kind = PEER_CHANGE_REMOVE, .id = 4}, 60000);
    assert_code(rig_wait(&g, 2), 0);
    assert_non_null(rig_member(&g, 2, 4));
    rig_done(&g);
}

static void grow_with_two_spare_hosts(struct rig *g)
{
    grow(g, 5, 3);
    rig_kill(g, 4);
    rig_kill(g, 5);
    rig_read(g, 1, 100, 1000); /* with its lease, the leader begins a change at once */
    assert_code(rig_wait(g, 100), 0);
}

static void of_two_invitations_with_one_name_one_is_refused(void **state)
{
    (void)state;
    struct peer_change first = invitation(4, "web"), second = invitation(5, "web");
    struct rig g;

    grow_with_two_spare_hosts(&g);
    rig_change(&g, 1, 101, &first, 5000);
    rig_change(&g, 2, 102, &second, 5000);
    assert_code(rig_wait(&g, 101), 0);
    assert_code(rig_wait(&g, 102), -RD_EALREADY_MEMBER);
    assert_says(rig_answer(&g, 102), "node 4 has the name 'web' already");
    assert_code(try_invite(&g, 3, 4, "web"), 0);
    assert_code(try_invite(&g, 3, 4, "other"), -RD_EALREADY_MEMBER);
    assert_code(try_invite(&g, 3, 5, "n1"), -RD_EALREADY_MEMBER);
    assert_code(try_invite(&g, 3, 5, "n2"), -RD_EALREADY_MEMBER);
    assert_null(rig_member(&g, 1, 5));
    rig_done(&g);
}

static void an_address_is_taken_in_each_spelling(void **state)
{
    (void)state;
    struct peer_change change = invitation(5, "other");
    struct rig g;

    grow_with_two_spare_hosts(&g);
    invite(&g, 1, "web");
    (void)snprintf(change.address, sizeof change.address, "H4:7400");
    assert_says(rig_do(&g, 1, &change), "node 4 is invited at h4:7400");
    change = invitation(4, "web");
    change.address[0] = 'H';
    assert_code(rig_do(&g, 1, &change), 0);
    rig_done(&g);
}

static void the_name_leaves_the_leader_before_the_entry(void **state)
{
    (void)state;
    const struct peer_change change = invitation(4, "web");
    struct rig g;

    grow_with_two_spare_hosts(&g);
    node_begin_turn(g.nodes[1], g.now, 0);
    node_request_change(g.nodes[1], 101, &change, g.now + 1000);
    const struct node_out *out = node_end_turn(g.nodes[1]);
    for (int turn = 0; turn < 3 && !rig_member(&g, 1, 4); turn++) {
        node_out_clear(g.nodes[1]);
        node_begin_turn(g.nodes[1], g.now, 0);
        out = node_end_turn(g.nodes[1]);
    }
    assert_name(&g, 1, 4, "web");
    assert_true(out->sends_hello_first);
    node_out_clear(g.nodes[1]);
    rig_done(&g);
}

/* No running member knows the name of node 3. */
static raft_id elect_without_a_name(struct rig *g)
{
    grow_with_two_spare_hosts(g);
    rig_kill(g, 3);
    rig_kill(g, 2);
    rig_restart(g, 1);
    rig_restart(g, 2);
    return rig_leader(g);
}

static void a_new_leader_waits_for_unknown_names_but_not_for_ever(void **state)
{
    (void)state;
    const struct peer_change change = invitation(4, "n3");
    struct rig g;

    rig_change(&g, elect_without_a_name(&g), 101, &change, 5000);
    rig_run(&g, 100);
    rig_restart(&g, 3);
    assert_code(rig_wait(&g, 101), -RD_EALREADY_MEMBER);
    rig_done(&g);

    assert_code(try_invite(&g, elect_without_a_name(&g), 4, "web"), 0);
    rig_done(&g);
}

static void corrupt_bytes_only_lose_the_names(void **state)
{
    (void)state;
    struct buf saved = BUF_INIT;
    struct rig g;

    grow(&g, 4, 3);
    node_save_names(g.nodes[1], &saved);
    assert_false(node_restore_names(g.nodes[4], saved.data, saved.size)); /* in no cluster */
    assert_int_not_equal(node_names_edit_count(g.nodes[4]), 0);
    rig_restart(&g, 1);
    for (size_t i = 0; i < saved.size; i++) {
        assert_false(node_restore_names(g.nodes[1], saved.data, i));
        saved.data[i] ^= 0x81;
        assert_false(node_restore_names(g.nodes[1], saved.data, saved.size));
        saved.data[i] ^= 0x81;
        assert_name(&g, 1, 2, "");
    }
    buf_done(&saved);
    rig_done(&g);
}

static void assert_refusal(const struct node *n, const char *name, const char *expected)
{
    char why[NODE_MESSAGE_SIZE];

    assert_int_equal(node_member_named(n, name), 0);
    assert_int_equal(node_explain_name_error(n, name, why),
                     strstr(expected, "give an id") ? -RD_EINVALID : -RD_ENOT_FOUND);
    assert_string_equal(why, expected);
}

static void a_refusal_says_what_is_wrong_with_the_name(void **state)
{
    (void)state;
    struct rig g;

    grow(&g, 3, 3);
    assert_refusal(g.nodes[1], "n9",
                   "no member has the name 'n9': raftctl members shows the names and ids");
    assert_int_equal(node_member_named(g.nodes[1], "h2"), 2);
    assert_int_equal(node_member_named(g.nodes[1], "h3:7400"), 3);
    assert_int_equal(node_member_named(g.nodes[1], "h3:7401"), 0);
    rename_node(&g, 3, "n2");
    assert_refusal(g.nodes[1], "n2",
                   "2 members have the name 'n2', nodes 2 and 3: give an id instead");
    rig_restart(&g, 1);
    assert_refusal(g.nodes[1], "n2",
                   "no member is known by the name 'n2', and the name of node 2 is not known "
                   "here: give an id instead (raftctl members)");
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_name_outlasts_the_restart_of_all_others),
        cmocka_unit_test(the_newest_site_is_told_and_kept_while_its_member_is_down),
        cmocka_unit_test(corrupt_sites_do_not_cost_the_names),
        cmocka_unit_test(others_tell_the_name_of_a_member_that_is_down),
        cmocka_unit_test(an_old_name_does_not_come_back),
        cmocka_unit_test(a_member_may_take_its_first_name_again),
        cmocka_unit_test(what_others_tell_has_to_fit_and_the_member_wins),
        cmocka_unit_test(an_id_that_is_used_again_inherits_no_name),
        cmocka_unit_test(a_removed_member_keeps_its_name_but_is_not_found_by_it),
        cmocka_unit_test(a_label_has_the_id_only_where_the_name_is_not_enough),
        cmocka_unit_test(an_invitation_has_a_name_until_the_node_brings_its_own),
        cmocka_unit_test(the_answer_waits_until_the_asked_node_knows_the_change),
        cmocka_unit_test(of_two_invitations_with_one_name_one_is_refused),
        cmocka_unit_test(an_address_is_taken_in_each_spelling),
        cmocka_unit_test(the_name_leaves_the_leader_before_the_entry),
        cmocka_unit_test(a_new_leader_waits_for_unknown_names_but_not_for_ever),
        cmocka_unit_test(corrupt_bytes_only_lose_the_names),
        cmocka_unit_test(a_refusal_says_what_is_wrong_with_the_name),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
