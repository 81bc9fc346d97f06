/* Locks and leases have a reserve above the quota. */
#include <stdio.h>

#include "core/node/locks/eviction.h"
#include "core/node/locks/lock_queue.h"
#include "core/state/runs.h"
#include "leasing.h"

enum { QUOTA = 4096, RESERVE = 65536 };

static void small_quota(raft_id id, struct node_config *c)
{
    c->state_bytes_max = id == 1 ? QUOTA : 1000 * QUOTA;
}

static struct rig *cluster_with_small_quota(void **state)
{
    struct rig *g = cluster(state, 2, 1);

    g->configure = small_quota;
    rig_restart(g, 1);
    rig_restart(g, 2);
    assert_int_equal(rig_leader(g), 1);
    assert_code(add(g, 1, 2), 0);
    return g;
}

static struct blob *grant_for(uint32_t id, uint64_t ttl_s)
{
    return state_txn_encode_single(
        NULL, &(struct state_op){.type = STATE_OP_GRANT, .lease = id, .ttl_s = ttl_s});
}

static struct blob *session(uint32_t number)
{
    return grant_for(number, 600);
}

static struct blob *long_lease(uint32_t number)
{
    return grant_for(number, 601);
}

static struct blob *registration(uint32_t number)
{
    char key[32];

    (void)snprintf(key, sizeof key, "s%u/1", number);
    return put_of(key, 1);
}

static struct blob *record(uint32_t number)
{
    const struct job_run_record r = {.job_name = (const uint8_t *)&number,
                                     .name_size = sizeof number};
    struct state_txn txn;

    state_txn_init(&txn);
    return runs_encode_record_txn(&r, STATE_OP_PUT, &txn);
}

static struct blob *entry_with(uint32_t lease, size_t value_size)
{
    static const char value[4097];
    struct lock_queue_entry c;

    lock_queue_init(&c, "m", 1, lease);
    return lock_queue_enter_txn(&c, value, value_size, 1000);
}

static struct blob *contestant(uint32_t number)
{
    return entry_with(number, 0);
}

/* Through the follower, until one is refused. */
static void assert_fills(struct rig *g, struct blob *(*make)(uint32_t number), uint64_t limit)
{
    static uint32_t number = 1;
    const struct node_answer *a;

    do {
        rig_forget_answers(g);
        a = rig_wait(g, submit(g, 2, make(++number)));
    } while (a->code == 0 && state_bytes(state_at(g, 1)) <= limit);
    assert_code(a, -RD_ENO_SPACE);
    assert_in_range(limit, state_bytes(state_at(g, 1)), a->result.actual - 1);
}

static void each_kind_of_write_has_its_part_of_the_reserve(void **state)
{
    struct rig *g = cluster_with_small_quota(state);

    succeeds(g, submit(g, 1, contestant(1)));
    assert_fills(g, registration, QUOTA);
    assert_code(rig_wait(g, submit(g, 1, entry_with(9999, 4097))), -RD_ENO_SPACE);
    succeeds(g, submit(g, 1, entry_with(9999, 4096)));
    succeeds(g, submit(g, 1, record(0)));
    assert_fills(g, record, QUOTA + RESERVE / 4);
    assert_fills(g, long_lease, QUOTA + RESERVE / 4);
    assert_fills(g, session, QUOTA + RESERVE / 2);
    assert_fills(g, contestant, QUOTA + RESERVE);
    struct job_run_record run =
        runs_find_last_run(state_at(g, 1), &(uint32_t){0}, sizeof(uint32_t));
    struct state_txn txn;

    run.host = (const uint8_t *)"h";
    run.host_size = 1;
    state_txn_init(&txn);
    succeeds(g, submit(g, 1, runs_encode_record_txn(&run, STATE_OP_PUT, &txn)));
    for (struct state_kv kv = state_lock_queue(state_at(g, 1), "m", 1).holder;
         state_bytes(state_at(g, 1)) <= QUOTA + RESERVE;) {
        succeeds(g, submit(g, 1, eviction_txn(&kv)));
        assert_true(state_candidate_after(state_at(g, 1), kv.key, kv.key_size, &kv));
    }
}

static bool reports(struct rig *g, raft_id id, const char *words)
{
    struct buf why = BUF_INIT;

    rig_run(g, 200);
    bool does = node_quota_is_full(g->nodes[id], &why) && strstr(buf_str(&why), words);
    buf_done(&why);
    return does;
}

static void a_follower_reports_the_quota_of_its_leader(void **state)
{
    struct rig *g = cluster_with_small_quota(state);

    succeeds(g, submit(g, 1, contestant(1)));
    assert_false(reports(g, 1, ""));
    assert_fills(g, registration, QUOTA);
    assert_true(reports(g, 2, " of 4.0 KiB), so new keys are refused"));
    assert_fills(g, session, QUOTA + RESERVE / 2);
    assert_true(reports(g, 2, " of 4.0 KiB), so new keys and leases are refused"));
    assert_fills(g, contestant, QUOTA + RESERVE);
    assert_true(reports(g, 2, " of 4.0 KiB), so new keys, leases and locks are refused"));
    hand_over(g, 2);
    assert_false(reports(g, 2, ""));
    succeeds(g, submit(g, 1, registration(0)));
    assert_false(reports(g, 1, ""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        rig_test(each_kind_of_write_has_its_part_of_the_reserve),
        rig_test(a_follower_reports_the_quota_of_its_leader),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
