/* Which protocol two nodes of different versions speak. */
#include "fixture.h"

#include <stdio.h>

#include "base/releases.h"

static struct peer_hello offering(uint16_t min, uint16_t max)
{
    return (struct peer_hello){.protocol_min = min, .protocol_max = max};
}

static void the_highest_that_both_speak(void **state)
{
    static const struct {
        uint16_t min, max, both;
    } cases[] = {
        {1, 1, 0},
        {1, PEER_PROTOCOL_MIN, PEER_PROTOCOL_MIN},
        {1, PEER_PROTOCOL_MAX, PEER_PROTOCOL_MAX},
        {1, UINT16_MAX, PEER_PROTOCOL_MAX},
        {PEER_PROTOCOL_MAX, PEER_PROTOCOL_MAX + 1, PEER_PROTOCOL_MAX},
        {PEER_PROTOCOL_MAX + 1, PEER_PROTOCOL_MAX + 1, 0},
        {PEER_PROTOCOL_MAX + 1, UINT16_MAX, 0},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct peer_hello theirs = offering(cases[i].min, cases[i].max);
        assert_int_equal(peer_negotiate_protocol(&theirs), cases[i].both);
    }
}

static void a_refusal_names_both_versions(void **state)
{
    struct peer_hello hello;
    struct peer_refusal refusal;
    struct rig g;

    (void)state;
    rig_init(&g, 3, 3);
    (void)rig_leader(&g);
    node_hello_get(g.nodes[2], &hello);
    hello.protocol_min = PEER_PROTOCOL_MAX + 1;
    hello.protocol_max = PEER_PROTOCOL_MAX + 2;
    (void)snprintf(hello.version, sizeof hello.version, "9.9");
    assert_int_equal(node_hello_check(g.nodes[1], &hello, &refusal), -RD_EINVALID);
    assert_string_equal(refusal.why,
                        "node 2 (raftd 9.9) speaks protocol 6 to 7, node 1 (raftd test) 5 to 5: "
                        "upgrade the older one (see upgrading.md)");
    hello.protocol_min = PEER_PROTOCOL_MAX;
    assert_int_equal(node_hello_check(g.nodes[1], &hello, &refusal), 0);
    rig_done(&g);
}

/* 0.9.0 speaks the same protocol, and 0.10.0 would sort before 0.9.0 as text. */
static void a_member_before_the_previous_release_is_refused(void **state)
{
    static const struct {
        const char *version;
        int code;
    } cases[] = {{RELEASE_PREVIOUS, 0}, {RAFTD_VERSION, 0},      {"0.100.0", 0},
                 {"1.0.0", 0},          {"0.1.0", -RD_EINVALID}, {"0.9.0", -RD_EINVALID}};
    struct peer_hello hello;
    struct peer_refusal refusal;
    struct rig g;

    (void)state;
    rig_init(&g, 3, 3);
    (void)rig_leader(&g);
    node_hello_get(g.nodes[2], &hello);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        (void)snprintf(hello.version, sizeof hello.version, "%s", cases[i].version);
        assert_int_equal(node_hello_check(g.nodes[1], &hello, &refusal), cases[i].code);
    }
    assert_string_equal(
        refusal.why,
        "node 2 runs raftd 0.9.0, but raftd test on node 1 needs " RELEASE_PREVIOUS
        " or later: upgrade that node. If other members are as old, stop them all first (see "
        "upgrading.md)");
    rig_done(&g);
}

static void hellos_of_strangers_do_not_displace_those_of_members(void **state)
{
    struct peer_hello hello = offering(PEER_PROTOCOL_MIN, PEER_PROTOCOL_MAX);
    uint32_t known = 0;
    struct rig g;

    (void)state;
    rig_init(&g, 3, 3);
    (void)rig_leader(&g);
    for (hello.id = 100; hello.id < 200; hello.id++) {
        node_on_hello(g.nodes[1], &hello);
        assert_non_null(node_peer_hello(g.nodes[1], hello.id));
    }
    for (raft_id id = 1; id < 200; id++) {
        known += node_peer_hello(g.nodes[1], id) != NULL;
    }
    assert_int_equal(known, RAFT_MEMBERS_MAX + RAFT_VOTERS_MAX);
    assert_true(node_peer_hello(g.nodes[1], 2) && node_peer_hello(g.nodes[1], 3));
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_highest_that_both_speak),
        cmocka_unit_test(a_refusal_names_both_versions),
        cmocka_unit_test(a_member_before_the_previous_release_is_refused),
        cmocka_unit_test(hellos_of_strangers_do_not_displace_those_of_members),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
