/* Transactions with answers, deletes in parts, and watches across a snapshot. */
#include "leasing.h"

#include "core/state/watch.h"

static bool drop_commit(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    (void)g, (void)from;
    return to == 2 && msg->type == PEER_RAFT;
}

static void a_follower_answers_after_its_own_apply(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    succeeds(g, transact(g, 2, rig_put("k", "old")));
    g->drop = drop_commit;
    const uint64_t tokens[] = {transact(g, 2, put_of("k", 0)), transact(g, 2, rig_put("a", "v")),
                               submit(g, 2, put_of("b", 0))};
    succeeds(g, submit(g, 2, rig_put("c", "v"))); /* by the leader's reply */
    rig_run(g, 100);
    assert_int_equal(state_key_count(state_at(g, 1)), 4);
    for (size_t i = 0; i < 3; i++) {
        assert_null(rig_answer(g, tokens[i]));
    }
    g->drop = NULL;
    const struct state_answer *found = succeeds(g, tokens[0])->op_results;
    assert_int_equal(found->keys_count, 1);
    assert_memory_equal(answer_key_at(found, 0).value, "old", 3);
    assert_int_equal(succeeds(g, tokens[1])->op_results->steps_count, 1);
    assert_null(succeeds(g, tokens[2])->op_results);
}

static void only_the_origin_gets_the_commit_index_at_once(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    for (int version = 2; version >= 1; version--) {
        raft_index index = rig_view(g, 1).last_index + 1;
        uint64_t token = transact(g, 2, version == 2 ? put_of("k", 0) : rig_put("k", "v"));
        run_until(g, rig_view(g, 1).commit == index);
        assert_code(rig_answer(g, token), 0);
        assert_int_equal(rig_view(g, 3).commit, index - 1);
        rig_run(g, 10);
    }
}

static void assert_revocation_is_first(struct rig *g, raft_id via)
{
    uint64_t put = transact(g, via, put_of("k", 1));

    succeeds(g, transact(g, via, revocation_of(1)));
    assert_code(rig_wait(g, put), -RD_ENO_LEASE);
}

static void revocations_are_proposed_first(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    for (raft_id via = 1; via <= 2; via++) {
        grant(g, 1);
        assert_revocation_is_first(g, via);
    }
}

static void revocations_are_first_at_a_new_leader(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    grant(g, 1);
    rig_run(g, 10);
    rig_kill(g, 1);
    assert_revocation_is_first(g, 2);
}

/* The first forward arrives after the second. */
static bool swap_forwards(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    static struct peer_msg first;

    if (msg->type != PEER_FORWARD) {
        return false;
    }
    struct peer_msg copy = *msg;
    copy.forward.txn = blob_ref(msg->forward.txn);
    if (g->dropped == 0) {
        first = copy;
        return true;
    }
    g->queue[g->queue_count++] = (struct rig_flight){from, to, copy};
    g->queue[g->queue_count++] = (struct rig_flight){from, to, first};
    g->drop = NULL;
    return true;
}

/* The leader cannot know that two forwards are of one turn. Either order is valid. */
static void a_put_that_overtakes_a_revocation_ends_with_the_lease(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    grant(g, 1);
    g->drop = swap_forwards;
    uint64_t put = transact(g, 2, put_of("k", 1));
    assert_int_equal(succeeds(g, transact(g, 2, revocation_of(1)))->result.deleted, 1);
    succeeds(g, put);
    assert_int_equal(state_key_count(state_at(g, 1)), 0);
}

/* As a leader does during a hand-over. */
static bool refuse_forwards(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg)
{
    if (msg->type != PEER_FORWARD) {
        return false;
    }
    const struct peer_forward_reply reply = {.incarnation = msg->forward.request.incarnation,
                                             .seq = msg->forward.request.seq,
                                             .result.code = -RD_ETRANSFER};
    g->queue[g->queue_count++] =
        (struct rig_flight){to, from, {.type = PEER_FORWARD_REPLY, .forward_reply = reply}};
    g->woken[from] = true;
    return true;
}

static void a_transaction_does_not_overtake_a_refused_revocation(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    grant(g, 1);
    g->drop = refuse_forwards;
    uint64_t revocation = transact(g, 2, revocation_of(1));
    rig_run(g, 10);
    g->drop = NULL;
    assert_int_equal(g->dropped, 1);
    assert_null(rig_answer(g, revocation));
    assert_code(rig_wait(g, transact(g, 2, put_of("k", 1))), -RD_ENO_LEASE);
}

/* ---- Parts ---- */

static void put_keys(struct rig *g, uint32_t count)
{
    grant(g, 1);
    repeat_op(g, (struct state_op){.type = STATE_OP_PUT, .lease = 1}, count);
}

static struct blob *delete_of(uint8_t flags)
{
    const struct state_op op = {.type = STATE_OP_DELETE,
                                .flags = flags,
                                .key = (const uint8_t *)"k",
                                .key_size = 1,
                                .end = (const uint8_t *)"l",
                                .end_size = 1};

    return state_txn_encode_single(NULL, &op);
}

static void a_large_delete_has_parts_and_one_answer(void **state)
{
    struct rig *g = cluster(state, 2, 2);

    put_keys(g, 20001);
    uint64_t revision = state_revision(state_at(g, 1));
    assert_code(rig_wait(g, transact(g, 2, delete_of(0))), -RD_ETOO_LARGE);
    const struct node_answer *a =
        succeeds(g, transact(g, 2, delete_of(STATE_IN_PARTS | STATE_PREVIOUS)));
    assert_int_equal(a->result.deleted, 20001);
    assert_int_equal(a->result.revision, revision + 3);
    assert_int_equal(a->op_results->steps_count, 3);
    assert_int_equal(a->op_results->keys_count, 20001);
    assert_int_equal(state_key_count(state_at(g, 2)), 0);
}

/* Node 1 ends when it has applied the first part. */
static uint64_t interrupt(struct rig *g, raft_id via, struct blob *txn)
{
    put_keys(g, 10001);
    raft_index first = rig_view(g, 1).last_index + 1;
    uint64_t token = submit(g, via, txn);
    run_until(g, rig_view(g, 3).last_index == first);
    g->drop = drop_all_appends;
    run_until(g, state_key_count(state_at(g, 1)) == 1);
    rig_kill(g, 1);
    g->drop = NULL;
    return token;
}

static void a_delete_continues_with_the_next_leader(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    uint64_t token = interrupt(g, 2, delete_of(STATE_IN_PARTS));

    assert_int_equal(succeeds(g, token)->result.deleted, 10001);
}

static void a_partial_delete_has_an_unknown_outcome(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    uint64_t token = interrupt(g, 2, delete_of(STATE_IN_PARTS));

    rig_kill(g, 3);
    assert_code(rig_wait(g, token), -RD_EUNKNOWN_OUTCOME);
}

static void a_delete_whose_second_part_is_refused_has_an_unknown_outcome(void **state)
{
    struct rig *g = cluster(state, 1, 1);

    put_keys(g, 10001);
    uint64_t token = submit(g, 1, delete_of(STATE_IN_PARTS));
    node_set_log_use(g->nodes[1], 99, 100);
    assert_code(rig_wait(g, token), -RD_EUNKNOWN_OUTCOME);
}

static void the_next_leader_completes_a_revocation_at_once(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    interrupt(g, 1, revocation_of(1));
    uint64_t token = renew(g, 2, 1);
    assert_int_equal(succeeds(g, token)->leases->items[0].ttl_s, 0);
    rig_run(g, 20);
    assert_int_equal(state_bytes(state_at(g, 2)), 0);
}

static void a_large_revocation_is_answered_after_its_last_part(void **state)
{
    struct rig *g = cluster(state, 2, 2);

    put_keys(g, 30001);
    assert_int_equal(succeeds(g, transact(g, 2, revocation_of(1)))->result.deleted, 30001);
    assert_int_equal(state_bytes(state_at(g, 2)), 0);
}

static void a_late_part_spares_an_id_that_was_granted_again(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    put_keys(g, 10001);
    g->drop = drop_commit;
    uint64_t token = submit(g, 2, revocation_of(1));
    run_until(g, state_lease_count(state_at(g, 1)) == 0);
    grant(g, 1);
    g->drop = NULL;
    succeeds(g, token);
    assert_int_equal(state_lease_count(state_at(g, 2)), 1);
}

static void a_large_lease_expires_in_parts(void **state)
{
    struct rig *g = cluster(state, 1, 1);

    put_keys(g, 20001);
    raft_index last = rig_view(g, 1).last_index;
    rig_run(g, TTL_MS);
    assert_int_equal(state_bytes(state_at(g, 1)), 0);
    assert_int_equal(rig_view(g, 1).last_index, last + 3);
}

/* ---- Snapshots ---- */

/* Node 2 is cut off, and then gets a snapshot. */
static void catch_up(struct rig *g)
{
    raft_index last = rig_view(g, 2).last_index;

    trim_log(g);
    rig_cut(g, 2, false);
    run_until(g, state_applied_index(state_at(g, 2)) == state_applied_index(state_at(g, 1)));
    assert_true(rig_view(g, 2).base_index > last);
}

static void a_snapshot_has_the_result_but_not_the_answer(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    uint64_t with_answer = transact(g, 2, put_of("a", 0));
    uint64_t plain = submit(g, 2, put_of("b", 0));

    g->drop = drop_commit;
    rig_run(g, 10);
    g->drop = NULL;
    rig_cut(g, 2, true);
    catch_up(g);
    assert_code(rig_answer(g, plain), 0);
    assert_code(rig_answer(g, with_answer), -RD_EUNKNOWN_OUTCOME);
    assert_says(rig_answer(g, with_answer), "snapshot");
    assert_int_equal(state_revision(state_at(g, 2)), 3);
}

/* The watch finds these revisions, and is then idle. */
static void assert_events(struct watch *w, uint64_t first, uint64_t last)
{
    struct watch_event event;
    uint64_t budget = 100;

    for (uint64_t revision = first; revision <= last; revision++) {
        assert_int_equal(watch_read(w, &budget, &event), WATCH_EVENT);
        assert_int_equal(event.kv.mod_revision, revision);
    }
    assert_int_equal(watch_read(w, &budget, &event), WATCH_IDLE);
}

static void miss_puts(struct rig *g, int count)
{
    rig_cut(g, 2, true);
    for (int i = 0; i < count; i++) {
        succeeds(g, submit(g, 1, put_of("k", 0)));
    }
    catch_up(g);
}

static void a_watch_survives_a_snapshot_unless_it_misses_a_change(void **state)
{
    struct rig *g = cluster(state, 3, 3);
    const struct watch_options wish = {.span = {.key = (const uint8_t *)"k", .key_size = 1}};
    struct watch_event event;
    uint64_t token, budget = 100;

    succeeds(g, submit(g, 2, state_txn_encode_single(NULL, NULL)));
    struct watch_set *set = state_watches(state_at(g, 2));
    struct watch *w = watch_open(set, &wish);
    miss_puts(g, 0);
    miss_puts(g, 1);
    assert_ptr_equal(state_watches(state_at(g, 2)), set);
    assert_true(watch_take_ready(set, &token));
    assert_events(w, 2, 2);
    succeeds(g, submit(g, 2, put_of("k", 0)));
    succeeds(g, submit(g, 2, put_of("k", 0)));
    assert_true(watch_take_ready(set, &token));
    assert_events(w, 3, 4); /* the history has kept its limit */
    miss_puts(g, 2);
    assert_true(watch_take_ready(set, &token));
    assert_events(w, 5, 6); /* from the history of the sender */
    rig_cut(g, 2, true);
    succeeds(g, submit(g, 1, put_of("k", 0)));
    succeeds(g, submit(g, 1, put_of("k", 0)));
    node_compact_history(g->nodes[1], 8);
    catch_up(g);
    assert_true(watch_take_ready(set, &token));
    assert_int_equal(watch_read(w, &budget, &event), WATCH_CANCELLED);
    assert_int_equal(state_get_history_stats(state_at(g, 2)).oldest_revision, 8);
    watch_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        rig_test(a_follower_answers_after_its_own_apply),
        rig_test(only_the_origin_gets_the_commit_index_at_once),
        rig_test(revocations_are_proposed_first),
        rig_test(revocations_are_first_at_a_new_leader),
        rig_test(a_put_that_overtakes_a_revocation_ends_with_the_lease),
        rig_test(a_transaction_does_not_overtake_a_refused_revocation),
        rig_test(a_large_delete_has_parts_and_one_answer),
        rig_test(a_delete_continues_with_the_next_leader),
        rig_test(a_partial_delete_has_an_unknown_outcome),
        rig_test(a_delete_whose_second_part_is_refused_has_an_unknown_outcome),
        rig_test(the_next_leader_completes_a_revocation_at_once),
        rig_test(a_large_revocation_is_answered_after_its_last_part),
        rig_test(a_late_part_spares_an_id_that_was_granted_again),
        rig_test(a_large_lease_expires_in_parts),
        rig_test(a_snapshot_has_the_result_but_not_the_answer),
        rig_test(a_watch_survives_a_snapshot_unless_it_misses_a_change),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
