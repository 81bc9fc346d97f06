/* A name has one holder, and its contestants win in the order in which they entered. */
#include "leasing.h"

#include "core/node/locks/lock_queue.h"

/* With the leases 1 to 3. */
static struct rig *begin(void **state)
{
    struct rig *g = cluster(state, 3, 3);

    repeat_op(g, (struct state_op){.type = STATE_OP_GRANT, .ttl_s = 60}, 3);
    return g;
}

static struct lock_queue_entry contest_of(const char *name, uint64_t lease)
{
    struct lock_queue_entry c;

    lock_queue_init(&c, name, strlen(name), lease);
    return c;
}

static struct lock_queue_entry enter(struct rig *g, const char *name, uint64_t lease,
                                     const char *value)
{
    struct lock_queue_entry c = contest_of(name, lease);

    lock_queue_store_fence(
        &c,
        succeeds(g, transact(g, 1, lock_queue_enter_txn(&c, value, strlen(value), 0)))->op_results);
    return c;
}

static int look(const struct rig *g, struct lock_queue_entry *c)
{
    return lock_queue_check_position(c, state_at(g, 1));
}

static int leave(struct rig *g, const struct lock_queue_entry *c)
{
    return rig_wait(g, transact(g, 1, lock_queue_undo_enter_txn(c)))->code;
}

static void assert_holder(const struct rig *g, uint64_t revision, const char *value)
{
    const struct lock_queue_entry observer = contest_of("m", 0);
    struct state_kv kv;

    assert_int_equal(lock_queue_holder(&observer, state_at(g, 1), revision, &kv), 0);
    assert_int_equal(kv.value_size, strlen(value));
    assert_memory_equal(kv.value, value, kv.value_size);
}

static void contestants_win_in_order(void **state)
{
    struct rig *g = begin(state);
    struct lock_queue_entry a = enter(g, "m", 3, "a"), b = enter(g, "m", 1, "b"),
                            c = enter(g, "m", 2, "c");
    struct state_kv kv;

    assert_int_equal(look(g, &a), LOCK_QUEUE_HOLDS);
    assert_int_equal(look(g, &c), LOCK_QUEUE_WAITS);
    assert_int_equal(c.key_ahead.fence, b.own_key.fence);
    assert_int_equal(leave(g, &b), 0);
    assert_int_equal(look(g, &c), LOCK_QUEUE_WAITS);
    succeeds(g, transact(g, 1, revocation_of(3)));
    assert_int_equal(look(g, &b), -RD_ENO_LEASE);
    assert_int_equal(look(g, &c), LOCK_QUEUE_HOLDS);
    assert_holder(g, 0, "c");
    assert_holder(g, c.own_key.fence, "a");
    assert_int_equal(lock_queue_holder(&c, state_at(g, 1), a.own_key.fence - 1, &kv),
                     -RD_ENOT_FOUND);
}

static void names_are_independent(void **state)
{
    struct rig *g = begin(state);
    const char *names[] = {"m0", "m.", "mm", "m", "", "\xff"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        struct lock_queue_entry c = enter(g, names[i], 1, "");
        assert_int_equal(look(g, &c), LOCK_QUEUE_HOLDS);
    }
}

static void the_longest_name_fits_with_a_new_lease(void **state)
{
    struct rig *g = begin(state);
    const char name[STATE_NAME_MAX] = {0};
    struct lock_queue_entry c;

    lock_queue_init(&c, name, sizeof name, STATE_LEASE_ID_MAX);
    assert_string_equal((const char *)c.own_key.bytes + sizeof name, "/7fffffffffffffff");
    assert_code(rig_wait(g, transact(g, 1, lock_queue_enter_txn(&c, NULL, 0, 0))), -RD_ENO_LEASE);
    lock_queue_store_fence(
        &c, succeeds(g, transact(g, 1, lock_queue_enter_txn(&c, NULL, 0, 2)))->op_results);
    assert_int_equal(look(g, &c), LOCK_QUEUE_HOLDS);
    run_until(g, look(g, &c) == -RD_ENO_LEASE);
}

static void a_second_attempt_keeps_the_place_and_the_key(void **state)
{
    struct rig *g = begin(state);
    struct lock_queue_entry first = enter(g, "m", 1, "old");

    enter(g, "m", 2, "other");
    struct lock_queue_entry second = enter(g, "m", 1, "new");
    assert_int_equal(second.own_key.fence, first.own_key.fence);
    assert_int_equal(leave(g, &first), -RD_ECONFLICT);
    assert_int_equal(look(g, &second), LOCK_QUEUE_HOLDS);
    assert_holder(g, 0, "new");
}

static void an_overtaken_attempt_spares_the_key_of_the_winner(void **state)
{
    struct rig *g = begin(state);
    struct lock_queue_entry first = contest_of("m", 1);

    rig_cut(g, 3, true);
    uint64_t token = transact(g, 3, lock_queue_enter_txn(&first, NULL, 0, 0));
    struct lock_queue_entry second = enter(g, "m", 1, "");
    assert_int_equal(look(g, &second), LOCK_QUEUE_HOLDS);
    rig_cut(g, 3, false);
    lock_queue_store_fence(&first, succeeds(g, token)->op_results);
    assert_int_equal(leave(g, &first), -RD_ECONFLICT);
    assert_int_equal(look(g, &second), LOCK_QUEUE_HOLDS);
}

static void a_key_that_returns_is_last_in_line(void **state)
{
    struct rig *g = begin(state);
    struct lock_queue_entry a = enter(g, "m", 1, ""), b = enter(g, "m", 2, "");

    assert_int_equal(look(g, &b), LOCK_QUEUE_WAITS);
    assert_int_equal(leave(g, &a), 0);
    struct lock_queue_entry again = enter(g, "m", 1, "");
    assert_int_equal(leave(g, &a), -RD_ECONFLICT);
    assert_int_equal(look(g, &a), -RD_ENO_LEASE);
    assert_int_equal(look(g, &b), LOCK_QUEUE_HOLDS);
    assert_int_equal(look(g, &again), LOCK_QUEUE_WAITS);
}

static void keys_of_one_transaction_have_one_holder(void **state)
{
    struct rig *g = begin(state);
    static const struct state_txn both = {
        .ops_count = 2,
        .ops = {{.type = STATE_OP_PUT, .key = (const uint8_t *)"m/2", .key_size = 3},
                {.type = STATE_OP_PUT, .key = (const uint8_t *)"m/1", .key_size = 3}}};

    succeeds(g, transact(g, 1, state_txn_to_blob(&both)));
    struct lock_queue_entry b = enter(g, "m", 2, "b"), a = enter(g, "m", 1, "a");
    assert_int_equal(look(g, &a), LOCK_QUEUE_HOLDS);
    assert_int_equal(look(g, &b), LOCK_QUEUE_WAITS);
    assert_holder(g, 0, "a");
    succeeds(g, transact(g, 1, revocation_of(1)));
    assert_int_equal(look(g, &b), LOCK_QUEUE_HOLDS);
}

static void a_key_of_revision_1_wins(void **state)
{
    struct rig *g = upgraded_cluster(state, 1, 1);

    succeeds(g, submit(g, 1, rig_put("m/1", "")));
    grant(g, 1);
    struct lock_queue_entry c = enter(g, "m", 1, "");
    enter(g, "m/later", 1, "");
    assert_int_equal(c.own_key.fence, 1);
    assert_int_equal(look(g, &c), LOCK_QUEUE_HOLDS);
}

static void a_key_without_its_lease_does_not_win(void **state)
{
    struct rig *g = begin(state);
    struct lock_queue_entry c = enter(g, "m", 1, "");

    succeeds(g, transact(g, 1, put_of("m/1", 0)));
    assert_int_equal(look(g, &c), -RD_ENO_LEASE);
}

static void a_partly_revoked_lease_does_not_win(void **state)
{
    struct rig *g = begin(state);
    struct state_kv kv;

    repeat_op(g, (struct state_op){.type = STATE_OP_PUT, .lease = 1}, STATE_DELETES_MAX);
    struct lock_queue_entry c = enter(g, "m", 1, "");
    transact(g, 1, revocation_of(1));
    run_until(g, state_key_count(state_at(g, 1)) == 1);
    assert_true(state_get(state_at(g, 1), "m/1", 3, &kv));
    assert_int_equal(look(g, &c), -RD_ENO_LEASE);
}

static uint32_t events_of(struct watch *w)
{
    uint64_t budget = UINT64_MAX;
    struct watch_event event;
    uint32_t count = 0;

    while (watch_read(w, &budget, &event) == WATCH_EVENT) {
        count++;
    }
    return count;
}

static void only_an_observer_watches_puts(void **state)
{
    struct rig *g = begin(state);
    const struct lock_queue_entry observer = contest_of("m", 0), contestant = enter(g, "m", 1, "");
    struct watch *all = lock_queue_watch(&observer, state_at(g, 1), 1);
    struct watch *deletes = lock_queue_watch(&contestant, state_at(g, 1), 2);

    enter(g, "m", 2, "");
    enter(g, "mm", 2, "");
    succeeds(g, transact(g, 1, revocation_of(2)));
    assert_int_equal(events_of(all), 2);
    assert_int_equal(events_of(deletes), 1);
}

static void a_put_can_end_the_wait_for_a_lock(void **state)
{
    struct rig *g = begin(state);

    enter(g, "m", 1, "");
    struct lock_queue_entry c = enter(g, "m", 2, "");
    c.counts_only_candidates = true;
    struct watch *w = lock_queue_watch(&c, state_at(g, 1), 1);
    assert_int_equal(look(g, &c), LOCK_QUEUE_WAITS);
    succeeds(g, transact(g, 1, put_of("m/1", 0)));
    assert_int_equal(events_of(w), 1);
    assert_int_equal(look(g, &c), LOCK_QUEUE_HOLDS);
}

static void only_contestants_of_its_name_wake_a_lock(void **state)
{
    struct rig *g = begin(state);
    struct lock_queue_entry observer = contest_of("m", 0), c = enter(g, "m", 1, "");

    observer.counts_only_candidates = c.counts_only_candidates = true;
    struct watch *all = lock_queue_watch(&observer, state_at(g, 1), 1);
    struct watch *leaving = lock_queue_watch(&c, state_at(g, 1), 2);
    succeeds(g, transact(g, 1, put_of("m/data", 3)));
    succeeds(g, transact(g, 1, put_of("m/2", 3)));
    enter(g, "m/inner", 3, "");
    succeeds(g, transact(g, 1, revocation_of(3)));
    assert_false(watch_any_ready(state_watches(state_at(g, 1))));
    enter(g, "m", 2, "");
    succeeds(g, transact(g, 1, put_of("m/data", 2)));
    succeeds(g, transact(g, 1, revocation_of(2)));
    assert_int_equal(events_of(all), 2);
    assert_int_equal(events_of(leaving), 1);
}

static void an_election_waits_for_every_older_key(void **state)
{
    struct rig *g = begin(state);
    struct state_kv kv;

    succeeds(g, transact(g, 1, put_of("m/data", 3)));
    struct lock_queue_entry first = enter(g, "m", 1, ""), lock = contest_of("l", 0);
    assert_int_equal(look(g, &first), LOCK_QUEUE_WAITS);
    assert_true(state_examined_key_count(state_at(g, 1)) <= 1);
    succeeds(g, transact(g, 1, revocation_of(3)));
    assert_int_equal(look(g, &first), LOCK_QUEUE_HOLDS);
    lock.counts_only_candidates = true;
    assert_int_equal(lock_queue_holder(&lock, state_at(g, 1), 0, &kv), -RD_ENOT_FOUND);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        rig_test(contestants_win_in_order),
        rig_test(names_are_independent),
        rig_test(the_longest_name_fits_with_a_new_lease),
        rig_test(a_second_attempt_keeps_the_place_and_the_key),
        rig_test(an_overtaken_attempt_spares_the_key_of_the_winner),
        rig_test(a_key_that_returns_is_last_in_line),
        rig_test(keys_of_one_transaction_have_one_holder),
        rig_test(a_key_of_revision_1_wins),
        rig_test(a_key_without_its_lease_does_not_win),
        rig_test(a_partly_revoked_lease_does_not_win),
        rig_test(only_an_observer_watches_puts),
        rig_test(a_put_can_end_the_wait_for_a_lock),
        rig_test(only_contestants_of_its_name_wake_a_lock),
        rig_test(an_election_waits_for_every_older_key),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
