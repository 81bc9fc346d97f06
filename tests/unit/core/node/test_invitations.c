/* Invitations: the first node that answers at the address takes one up, and no other. */
#include "asking.h"

static const struct node_answer *invite(struct rig *g, raft_id via, raft_id id)
{
    struct peer_change c = rig_add(id);

    c.kind = PEER_CHANGE_INVITE;
    return rig_do(g, via, &c);
}

static bool is_open(const struct rig *g, raft_id at, raft_id id)
{
    return membership_is_invitation(&rig_member(g, at, id)->store_id);
}

/* What raftctl join is told. */
static int asked(const struct rig *g, raft_id at, raft_id id)
{
    const struct peer_hello hello = {.id = id,
                                     .store = membership_invited,
                                     .empty = true,
                                     .protocol_min = PEER_PROTOCOL_MIN,
                                     .protocol_max = PEER_PROTOCOL_MAX};
    struct peer_refusal refusal;
    int code = node_hello_check(g->nodes[at], &hello, &refusal);

    assert_false(uuid_is_set(&refusal.cluster));
    return code;
}

/* Voters 1 to 3, and an invitation for node 4, which does not run. */
static void begin(struct rig *g)
{
    rig_grow(g, 5, 3);
    rig_kill(g, 4);
    assert_code(invite(g, 2, 4), 0);
    rig_run(g, 300);
}

static void a_node_that_starts_later_becomes_a_voter(void **state)
{
    (void)state;
    struct rig g;

    begin(&g);
    assert_true(is_open(&g, 3, 4));
    assert_int_equal(asked(&g, 3, 4), -RD_ENOT_READY);
    assert_int_equal(asked(&g, 3, 5), -RD_ENOT_FOUND);
    raft_index index = committed(&g, 1);
    assert_code(invite(&g, 3, 4), 0);
    assert_int_equal(committed(&g, 1), index);
    rig_kill(&g, 1); /* the next leader lets it in */
    rig_empty(&g, 4);
    rig_run(&g, 3000);
    assert_int_equal(rig_member(&g, 2, 4)->role, RAFT_VOTER);
    assert_int_equal(asked(&g, 3, 4), -RD_EALREADY_MEMBER);
    rig_write(&g, 4, 1, "k", "v", 1000);
    assert_code(rig_wait(&g, 1), 0);
    rig_done(&g);
}

static void omit_name(raft_id id, struct node_config *c)
{
    (void)id;
    c->name[0] = '\0';
}

/* A follower can get the entry that takes up the invitation before any hello with the new member's
 * name. Here, that name never arrives. */
static void the_invited_name_stays_until_the_member_reports_its_own(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(4);

    rig_grow(&g, 5, 3);
    rig_kill(&g, 4);
    c.kind = PEER_CHANGE_INVITE;
    memcpy(c.name, "web4", sizeof "web4");
    assert_code(rig_do(&g, 3, &c), 0);
    g.configure = omit_name;
    rig_empty(&g, 4);
    rig_run(&g, 3000);
    assert_false(is_open(&g, 3, 4));
    assert_string_equal(node_member_name(g.nodes[3], 4), "web4");
    g.configure = nullptr;
    rig_restart(&g, 4);
    rig_run(&g, 3000);
    assert_string_equal(node_member_name(g.nodes[3], 4), "n4");
    rig_done(&g);
}

static void an_invited_learner_stays_one(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(2);

    rig_grow(&g, 2, 1);
    c.kind = PEER_CHANGE_INVITE;
    c.learner = true;
    assert_code(rig_do(&g, 1, &c), 0);
    rig_run(&g, 2000);
    assert_int_equal(rig_public(&g, 2).state, NODE_LEARNER);
    rig_done(&g);
}

static void a_second_data_directory_is_refused(void **state)
{
    (void)state;
    struct rig g;

    begin(&g);
    rig_empty(&g, 4);
    rig_run(&g, 2000);
    const struct uuid first = rig_member(&g, 1, 4)->store_id;
    assert_false(is_open(&g, 1, 4));
    rig_empty(&g, 4);
    rig_run(&g, 3000);
    assert_true(uuid_equal(&rig_member(&g, 1, 4)->store_id, &first));
    assert_int_equal(rig_view(&g, 4).last_index, 0);
    rig_done(&g);
}

static void a_withdrawn_invitation_lets_no_node_in(void **state)
{
    (void)state;
    struct rig g;

    begin(&g);
    assert_code(remove_server(&g, 3, 4, false), 0);
    rig_run(&g, 300);
    assert_int_equal(asked(&g, 2, 4), -RD_EREMOVED);
    rig_empty(&g, 4);
    rig_run(&g, 3000);
    assert_null(rig_member(&g, 1, 4));
    const struct raft_view view = rig_view(&g, 4);
    assert_false(uuid_is_set(&view.cluster));
    assert_code(invite(&g, 1, 4), 0); /* the id is free again */
    rig_run(&g, 2000);
    assert_int_equal(rig_member(&g, 1, 4)->role, RAFT_VOTER);
    rig_done(&g);
}

static void a_node_with_other_data_does_not_take_it_up(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 4, 4);
    rig_kill(&g, 4);
    assert_code(remove_server(&g, 1, 4, false), 0);
    assert_code(invite(&g, 1, 4), 0);
    rig_restart(&g, 4);
    rig_run(&g, 3000);
    assert_true(is_open(&g, 1, 4));
    rig_empty(&g, 4);
    rig_run(&g, 3000);
    assert_int_equal(rig_member(&g, 1, 4)->role, RAFT_VOTER);
    rig_done(&g);
}

static bool drop_appends_to_voters(struct rig *g, raft_id from, raft_id to,
                                   const struct peer_msg *msg)
{
    return to != 4 && drop_all_appends(g, from, to, msg);
}

/* Only the leader and node 4 get the entry that lets node 4 in. Then that leader dies. */
static void lose_the_entry(struct rig *g)
{
    begin(g);
    g->drop = drop_appends_to_voters;
    rig_empty(g, 4);
    for (int i = 0; i < 1000 && rig_view(g, 4).last_index <= committed(g, 1); i++) {
        g->links[1][4].dial_at = 0;
        rig_run(g, 1);
    }
    assert_false(is_open(g, 4, 4));
    assert_true(is_open(g, 2, 4));
    rig_kill(g, 1);
    g->drop = NULL;
}

static void a_node_whose_entry_was_lost_takes_it_up_again(void **state)
{
    (void)state;
    struct rig g;

    lose_the_entry(&g);
    rig_run(&g, 4000);
    assert_int_equal(rig_member(&g, 2, 4)->role, RAFT_VOTER);
    assert_int_equal(rig_public(&g, 4).role, RAFT_VOTER);
    rig_done(&g);
}

static void four_has_moved(raft_id id, struct node_config *c)
{
    if (id == 4) {
        memcpy(c->address, "h4:7401", sizeof "h4:7401");
    }
}

static bool not_its_old_address(raft_id from, const char *address)
{
    (void)from;
    return address[1] != '4' || strcmp(address, "h4:7401") == 0;
}

/* The log of node 3 still has the invitation, with the old address. */
static void a_member_that_was_away_finds_it_after_it_has_moved(void **state)
{
    (void)state;
    struct rig g;
    const struct peer_change to_four = change_of(PEER_CHANGE_TRANSFER, 4);

    begin(&g);
    rig_kill(&g, 3);
    rig_empty(&g, 4);
    rig_run(&g, 2000);
    g.configure = four_has_moved;
    g.reaches = not_its_old_address;
    rig_restart(&g, 4);
    rig_run(&g, 5000);
    assert_code(rig_do(&g, 1, &to_four), 0);
    rig_restart(&g, 3);
    rig_run(&g, 5000);
    assert_int_equal(committed(&g, 3), committed(&g, 4));
    rig_done(&g);
}

static void it_does_not_undo_the_address_of_a_single_node(void **state)
{
    (void)state;
    struct rig g;
    const struct peer_change c = {.kind = PEER_CHANGE_ADDRESS, .id = 1, .address = "h1:7401"};

    rig_grow(&g, 2, 1);
    rig_kill(&g, 2);
    assert_code(rig_do(&g, 1, &c), 0);
    assert_code(invite(&g, 1, 2), 0);
    rig_run(&g, 1000);
    assert_string_equal(rig_member(&g, 1, 1)->address, "h1:7401");
    rig_done(&g);
}

static bool four_dials_in_vain(raft_id from, const char *address)
{
    return from != 4 || address[1] != '1';
}

static void a_node_that_cannot_connect_back_says_so(void **state)
{
    (void)state;
    struct rig g;
    struct node_health health;

    begin(&g);
    rig_run(&g, 10000);
    g.reaches = four_dials_in_vain;
    rig_empty(&g, 4);
    rig_run(&g, 2000);
    assert_non_null(strstr(rig_public(&g, 4).reason, "cannot connect to it at h1:7400"));
    node_health_get(g.nodes[1], g.now, &health);
    assert_in_range(health.members[3].silent_ms, 1, 2000);
    rig_done(&g);
}

static bool four_dials_nothing(raft_id from, const char *address)
{
    (void)address;
    return from != 4;
}

static void a_node_that_reaches_no_member_names_an_address(void **state)
{
    (void)state;
    struct rig g;

    begin(&g);
    g.reaches = four_dials_nothing;
    rig_empty(&g, 4);
    rig_run(&g, 5000);
    assert_non_null(strstr(rig_public(&g, 4).reason, "was added, but cannot connect back to n"));
    assert_non_null(strstr(rig_public(&g, 4).reason, ":7400: check listen"));
    rig_done(&g);
}

static void it_is_no_fault_and_no_voter(void **state)
{
    (void)state;
    struct rig g;
    struct node_health health;
    struct peer_change c = rig_add(4);

    begin(&g);
    node_health_get(g.nodes[1], g.now, &health);
    assert_int_equal(health.count, 3);
    const struct node_answer *a = promote(&g, 2, 4, true);
    assert_code(a, -RD_ENOT_CAUGHT_UP);
    assert_says(a, "raftctl join");
    c.id = 5;
    assert_says(rig_do(&g, 2, &c), "node 4 is invited at");
    c.kind = PEER_CHANGE_INVITE;
    assert_says(rig_do(&g, 2, &c), "node 4 is invited at");
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_that_starts_later_becomes_a_voter),
        cmocka_unit_test(the_invited_name_stays_until_the_member_reports_its_own),
        cmocka_unit_test(an_invited_learner_stays_one),
        cmocka_unit_test(a_second_data_directory_is_refused),
        cmocka_unit_test(a_withdrawn_invitation_lets_no_node_in),
        cmocka_unit_test(a_node_with_other_data_does_not_take_it_up),
        cmocka_unit_test(a_node_whose_entry_was_lost_takes_it_up_again),
        cmocka_unit_test(a_member_that_was_away_finds_it_after_it_has_moved),
        cmocka_unit_test(it_does_not_undo_the_address_of_a_single_node),
        cmocka_unit_test(a_node_that_cannot_connect_back_says_so),
        cmocka_unit_test(a_node_that_reaches_no_member_names_an_address),
        cmocka_unit_test(it_is_no_fault_and_no_voter),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
