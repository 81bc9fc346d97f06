/* A node that others refuse shows which ones, and their reasons. */
#include "fixture.h"

#include <stdio.h>
#include <string.h>

static const char *reason(const struct rig *g, raft_id id)
{
    static struct node_status p;

    node_status_get(g->nodes[id], g->now, &p);
    return p.reason;
}

static void refuse(struct rig *g, raft_id id, raft_id by, int code, const char *why)
{
    struct peer_refusal refusal = {.code = code};

    (void)snprintf(refusal.why, sizeof refusal.why, "%s", why);
    node_on_peer_refusal(g->nodes[id], by, &refusal);
}

static void a_forming_node_shows_refusals(void **state)
{
    (void)state;
    struct peer_hello hello;
    struct rig g;

    rig_init(&g, 3, 3);
    assert_string_equal(reason(&g, 3), "forming: node 1 at h1:7400 does not answer yet");
    refuse(&g, 3, 1, -RD_EINVALID, "node 3 is bound to store x: remove it");
    assert_string_equal(reason(&g, 3), "forming: node 1 at h1:7400 refused this node: node 3 is "
                                       "bound to store x: remove it");
    refuse(&g, 3, 2, -RD_EREMOVED, "");
    refuse(&g, 3, 1, -RD_EINVALID, "the same in other words"); /* one of the two texts stays */
    assert_non_null(strstr(reason(&g, 3), "node 3 is bound to store x: remove it"));
    refuse(&g, 3, 1, -RD_EWRONG_CLUSTER, "another reason");
    assert_string_equal(reason(&g, 3),
                        "forming: node 1 at h1:7400 refused this node: another reason");
    node_hello_get(g.nodes[1], &hello);
    node_on_hello(g.nodes[3], &hello); /* it accepts this node now */
    assert_non_null(strstr(reason(&g, 3), "forming: node 2 at h2:7400 refused this node: "));
    assert_true(strlen(strstr(reason(&g, 3), "this node: ")) > strlen("this node: "));
    node_hello_get(g.nodes[2], &hello);
    node_on_hello(g.nodes[3], &hello);
    assert_null(strstr(reason(&g, 3), "refused"));
    assert_in_range(rig_leader(&g), 1, 3); /* another text changes nothing */
    rig_done(&g);
}

static void other_nodes_without_a_cluster_show_refusals_too(void **state)
{
    (void)state;
    struct peer_hello hello;
    struct rig g;

    rig_init(&g, 3, 0);
    assert_string_equal(reason(&g, 1), "in no cluster: bootstrap it, or add it from a member");
    refuse(&g, 1, 7, -RD_EWRONG_CLUSTER, "cluster.name is 'a' here, 'b' there");
    assert_string_equal(reason(&g, 1), "in no cluster: node 7 refused this node: cluster.name is "
                                       "'a' here, 'b' there");
    /* A cluster that lists this node as a member, but not the refusing node. */
    node_hello_get(g.nodes[2], &hello);
    hello.cluster.bytes[0] = 1;
    hello.bindings_count = 1;
    hello.store_bindings[0].id = 3;
    hello.store_bindings[0].store = rig_config(3, 0).raft.store_id;
    node_begin_turn(g.nodes[3], g.now, 0);
    node_on_hello(g.nodes[3], &hello);
    node_link_up(g.nodes[3], 2, hello.address);
    (void)node_end_turn(g.nodes[3]);
    node_out_clear(g.nodes[3]);
    assert_string_equal(reason(&g, 3), "joining: waiting for the leader's log");
    refuse(&g, 3, 2, -RD_EINVALID, "no");
    assert_string_equal(reason(&g, 3), "joining: n2 at h2:7400 refused this node: no");
    rig_done(&g);
}

static void a_member_without_a_leader_shows_refusals(void **state)
{
    (void)state;
    struct rig g;

    rig_init(&g, 3, 3);
    raft_id leader = rig_leader(&g);
    raft_id follower = leader % 3 + 1;
    refuse(&g, follower, leader, -RD_EREMOVED, "node was removed at index 9");
    assert_string_equal(reason(&g, follower),
                        ""); /* it has a leader, so there is no reason to show */
    rig_cut(&g, follower, true);
    rig_run(&g, 2000);
    refuse(&g, follower, leader, -RD_EREMOVED, "node was removed at index 9");
    assert_non_null(strstr(reason(&g, follower), "electing: no leader heard for "));
    assert_non_null(
        strstr(reason(&g, follower), " refused this node: node was removed at index 9"));
    rig_done(&g);
}

static void the_longest_texts_fit_and_their_number_is_limited(void **state)
{
    (void)state;
    char why[PEER_WHY_SIZE];
    struct rig g;
    size_t size;

    memset(why, 'w', sizeof why - 1);
    why[sizeof why - 1] = 0;
    rig_init(&g, 1, 0);
    for (raft_id id = 1001; id <= 1040; id++) {
        refuse(&g, 1, id, -RD_EINVALID, why);
    }
    assert_non_null(strstr(reason(&g, 1), "node 1001 refused"));
    refuse(&g, 1, 1041, -RD_EINVALID, why); /* the oldest is dropped */
    assert_non_null(strstr(reason(&g, 1), "node 1002 refused"));
    size = strlen(reason(&g, 1));
    assert_string_equal(reason(&g, 1) + size - strlen(why), why);
    rig_done(&g);
}

/* A node was removed and added again with other data. A node that is behind knows the earlier or
 * the later data directory. */
static void only_a_later_data_directory_is_accepted(void **state)
{
    (void)state;
    struct rig g;
    struct peer_hello hello;
    struct peer_refusal why = {0};

    rig_grow(&g, 3, 3);
    rig_run(&g, 300);
    node_hello_get(g.nodes[3], &hello);
    assert_int_equal(hello.session, rig_member(&g, 1, 3)->added_at_index);
    assert_int_equal(node_hello_check(g.nodes[1], &hello, &why), 0);
    hello.store.bytes[15] ^= 1;
    for (uint32_t i = 0; i < hello.bindings_count; i++) {
        hello.store_bindings[i].store =
            hello.store_bindings[i].id == 3 ? hello.store : hello.store_bindings[i].store;
    }
    hello.session++;
    assert_int_equal(node_hello_check(g.nodes[1], &hello, &why), 0);
    hello.session -= 2;
    assert_int_equal(node_hello_check(g.nodes[1], &hello, &why), -RD_EINVALID);
    assert_non_null(strstr(why.why, "node 3's data directory was replaced"));
    hello.session++; /* one membership entry cannot have made both of them */
    assert_int_equal(node_hello_check(g.nodes[1], &hello, &why), -RD_EINVALID);
    rig_done(&g);
}

/* What raftd does when a node with this hello dials node 1. */
static void dial_first(struct rig *g, const struct peer_hello *hello)
{
    struct peer_refusal refusal;

    assert_int_equal(node_hello_check(g->nodes[1], hello, &refusal), -RD_EWRONG_CLUSTER);
    node_on_peer_refusal(g->nodes[1], hello->id, &refusal);
    rig_run(g, 500);
}

static void all_members_report_a_survivor_while_it_dials(void **state)
{
    (void)state;
    struct peer_hello hello;
    struct rig g;

    rig_grow(&g, 3, 3);
    node_hello_get(g.nodes[2], &hello);
    hello.cluster.bytes[0] ^= 1;
    hello.id = 4;
    hello.bindings_count = 0; /* a cluster that never had node 1 */
    dial_first(&g, &hello);
    assert_string_equal(reason(&g, 1), "");
    hello.bindings_count = 1;
    hello.store_bindings[0].store.bytes[0] ^= 1;
    dial_first(&g, &hello);
    for (raft_id id = 1; id <= 3; id++) {
        assert_non_null(strstr(reason(&g, id), "two clusters: node 4 is in an earlier cluster"));
    }
    rig_run(&g, 6000);
    for (raft_id id = 1; id <= 3; id++) {
        assert_string_equal(reason(&g, id), "");
    }
    rig_done(&g);
}

static void a_member_in_another_cluster_is_reported_while_it_answers(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 3);
    node_unreachable(g.nodes[1], 2, -RD_EUNREACHABLE, "no answer", (struct peer_dial_failure){0});
    node_unreachable(g.nodes[1], 4, -RD_EWRONG_CLUSTER, "no member", (struct peer_dial_failure){0});
    assert_string_equal(reason(&g, 1), "");
    node_unreachable(g.nodes[1], 2, -RD_EWRONG_CLUSTER, "another cluster",
                     (struct peer_dial_failure){0});
    assert_non_null(strstr(reason(&g, 1), "two clusters: n2 answers for another cluster"));
    rig_run(&g, 6000);
    assert_string_equal(reason(&g, 1), "");
    rig_done(&g);
}

static void an_unknown_authority_shows_another_cluster_only_with_another_id(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 3);
    node_unreachable(g.nodes[1], 2, -RD_EUNREACHABLE, "",
                     (struct peer_dial_failure){.unknown_ca_node_id = 2});
    assert_string_equal(reason(&g, 1), "");
    node_unreachable(g.nodes[1], 2, -RD_EUNREACHABLE, "",
                     (struct peer_dial_failure){.unknown_ca_node_id = 22});
    assert_non_null(strstr(reason(&g, 1), "two clusters: n2 answers for another cluster"));
    rig_done(&g);
}

static void only_a_lone_voter_reports_calls_that_go_on(void **state)
{
    (void)state;
    for (uint32_t voters = 1; voters <= 2; voters++) {
        struct rig g;

        rig_grow(&g, voters, voters);
        for (int call = 0; call < 5; call++) {
            rig_run(&g, 1); /* an idle node has not read the clock */
            node_dialed_by_stranger(g.nodes[1], "10.0.0.2");
            assert_int_equal(strstr(reason(&g, 1), "two clusters") != NULL,
                             voters == 1 && call > 2);
            rig_run(&g, PEER_DIAL_MS);
        }
        rig_run(&g, 6000);
        assert_string_equal(reason(&g, 1), "");
        rig_done(&g);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_later_data_directory_is_accepted),
        cmocka_unit_test(all_members_report_a_survivor_while_it_dials),
        cmocka_unit_test(a_member_in_another_cluster_is_reported_while_it_answers),
        cmocka_unit_test(an_unknown_authority_shows_another_cluster_only_with_another_id),
        cmocka_unit_test(only_a_lone_voter_reports_calls_that_go_on),
        cmocka_unit_test(a_forming_node_shows_refusals),
        cmocka_unit_test(other_nodes_without_a_cluster_show_refusals_too),
        cmocka_unit_test(a_member_without_a_leader_shows_refusals),
        cmocka_unit_test(the_longest_texts_fit_and_their_number_is_limited),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
