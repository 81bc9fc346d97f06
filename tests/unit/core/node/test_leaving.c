/* A member stays drained while a node asks for its removal. */
#include "core/state/internal_keys.h"
#include "leasing.h"

enum { MARK = 7, TOKEN = 900000 };

/* Returns the removal of node 3, which needs this drain. */
static struct peer_change drain_for(struct rig *g, uint32_t ttl_s)
{
    struct peer_change c = change_of(PEER_CHANGE_REMOVE, 3);
    struct internal_key key;
    const struct state_op put =
        leaving_flag_put_op(3, node_member_store(g->nodes[2], 3), MARK, &key);

    (void)succeeds(g,
                   submit(g, 1,
                          state_txn_encode_single(NULL, &(struct state_op){.type = STATE_OP_GRANT,
                                                                           .lease = MARK,
                                                                           .ttl_s = ttl_s})));
    (void)succeeds(g, transact(g, 2, state_txn_encode_single(NULL, &put)));
    c.drain_revision = leaving_flag_revision(state_at(g, 2), 3);
    assert_true(c.drain_revision);
    return c;
}

static struct peer_change drain(struct rig *g)
{
    return drain_for(g, TTL_MS / 1000);
}

static void undrain(struct rig *g, raft_id via)
{
    (void)succeeds(g, transact(g, via, revocation_of(MARK)));
}

static bool drop_removals(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from, (void)to;
    return msg->type == PEER_CHANGE && msg->change->kind == PEER_CHANGE_REMOVE;
}

static void ask_in_vain(struct rig *g, const struct peer_change *c)
{
    g->drop = drop_removals;
    rig_change(g, 2, TOKEN, c, (mono_ms)10 * TTL_MS);
    rig_run(g, (mono_ms)2 * TTL_MS);
    assert_int_equal(leaving_flag_lease(state_at(g, 1), 3), MARK);
}

static void the_drain_lasts_as_long_as_the_removal(void **state)
{
    struct rig *g = cluster(state, 4, 4);
    const struct peer_change c = drain(g);

    ask_in_vain(g, &c);
    (void)hand_over(g, 4);
    rig_run(g, (mono_ms)2 * TTL_MS);
    g->drop = NULL;
    (void)succeeds(g, TOKEN);
    run_until(g, !state_find_lease(state_at(g, 2), MARK));
    assert_code(rig_do(g, 2, &c), 0); /* a removed member needs no drain */
}

static void a_removal_without_the_condition_keeps_the_drain_too(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    struct peer_change c = drain(g);

    c.drain_revision = 0;
    ask_in_vain(g, &c);
}

static void a_later_drain_does_not_count(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    const struct peer_change c = drain(g);

    undrain(g, 2);
    assert_code(rig_do(g, 2, &c), -RD_ENO_LEASE);
    (void)drain(g);
    assert_code(rig_do(g, 2, &c), -RD_ENO_LEASE);
}

static void a_node_that_has_missed_the_end_of_the_drain_asks_no_leader(void **state)
{
    struct rig *g = cluster(state, 4, 4);
    const struct peer_change c = drain(g);

    starved = 2;
    g->drop = drop_appends;
    undrain(g, 1);
    rig_change(g, 2, TOKEN, &c, PATIENCE_MS);
    rig_run(g, 200);
    g->drop = NULL;
    assert_code(rig_wait(g, TOKEN), -RD_ENO_LEASE);
    assert_non_null(rig_member(g, 1, 3));
}

static void a_replacement_ends_with_its_drain(void **state)
{
    struct rig *g = cluster(state, 4, 3);
    struct peer_change c = rig_add(4);

    c.replaces = 3;
    c.drain_revision = drain(g).drain_revision;
    ask_in_vain(g, &c);
    undrain(g, 2);
    g->drop = NULL;
    assert_code(rig_wait(g, TOKEN), -RD_EUNKNOWN_OUTCOME);
    assert_non_null(rig_member(g, 1, 3));
}

static void the_next_member_with_that_id_is_not_drained(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    const struct peer_change c = drain(g), add = rig_add(3);

    assert_true(node_is_leaving(g->nodes[1], 3));
    assert_code(rig_do(g, 2, &c), 0);
    rig_empty(g, 3);
    assert_code(rig_do(g, 2, &add), 0);
    assert_int_equal(leaving_flag_lease(state_at(g, 1), 3), MARK);
    assert_false(node_is_leaving(g->nodes[1], 3));
}

/* Each answer is that to the renewal before. */
static bool answer_late(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    static uint64_t before;

    (void)g, (void)from, (void)to;
    if (msg->type == PEER_LEASES && msg->leases->is_reply) {
        const uint64_t seq = msg->leases->items[0].seq;

        msg->leases->items[0].seq = before;
        before = seq;
    }
    return false;
}

static void a_renewal_may_take_longer_than_an_election_timeout(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    const struct peer_change c = drain_for(g, 10);

    g->drop = answer_late;
    assert_code(rig_do(g, 2, &c), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        rig_test(the_drain_lasts_as_long_as_the_removal),
        rig_test(a_removal_without_the_condition_keeps_the_drain_too),
        rig_test(a_later_drain_does_not_count),
        rig_test(a_node_that_has_missed_the_end_of_the_drain_asks_no_leader),
        rig_test(a_replacement_ends_with_its_drain),
        rig_test(the_next_member_with_that_id_is_not_drained),
        rig_test(a_renewal_may_take_longer_than_an_election_timeout),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
