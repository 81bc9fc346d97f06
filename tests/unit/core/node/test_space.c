/* Low disks: a voter with space leads; if there is none, writes that need space are refused, and
 * everything else works. */
#include "fixture.h"

#include "base/mem.h"

enum { MIB = 1 << 20, KEPT = MIB / 2 };

static void set_room(struct rig *g, raft_id id, bool low, uint64_t log_reserve)
{
    const struct node_disk_space room = {.low = low,
                                         .path = "/data/log",
                                         .free_bytes = 4321,
                                         .reserve_bytes = log_reserve + MIB,
                                         .log_reserve_bytes = log_reserve,
                                         .log_emergency_bytes = KEPT};

    node_begin_turn(g->nodes[id], g->now, 0);
    node_set_space(g->nodes[id], &room);
    rig_run(g, 1);
}

static void set_low(struct rig *g, raft_id id, bool low)
{
    set_room(g, id, low, low ? MIB : 64 * MIB);
}

static struct blob *txn_of(const struct state_op *ops, uint32_t count, bool as_else)
{
    struct state_txn *txn = mem_zalloc(sizeof *txn);
    struct buf bytes = BUF_INIT;

    if (as_else) {
        txn->compares_count = 1;
        txn->compares[0] = (struct state_compare){.type = STATE_COMPARE_TERM, .operand = 1};
        txn->else_count = count;
        memcpy(txn->else_ops, ops, count * sizeof *ops);
    } else {
        txn->ops_count = count;
        memcpy(txn->ops, ops, count * sizeof *ops);
    }
    assert_int_equal(state_txn_encode(txn, &bytes), 0);
    struct blob *blob = blob_copy(bytes.data, bytes.size);
    buf_done(&bytes);
    mem_free(txn);
    return blob;
}

static void write_txn(struct rig *g, raft_id id, uint64_t token, struct blob *txn)
{
    node_begin_turn(g->nodes[id], g->now, 0);
    node_write(g->nodes[id], token, txn, g->now + 5000);
    rig_run(g, 1);
}

static const struct state_op del = {
    .type = STATE_OP_DELETE, .key = (const uint8_t *)"k", .key_size = 1};
static const struct state_op put = {.type = STATE_OP_PUT,
                                    .key = (const uint8_t *)"k",
                                    .key_size = 1,
                                    .value = (const uint8_t *)"v",
                                    .value_size = 1};

static raft_id next_of(raft_id id)
{
    return id % 3 + 1;
}

static void all_low(struct rig *g, bool low)
{
    for (raft_id id = 1; id <= g->count; id++) {
        set_low(g, id, low);
    }
}

static void a_full_cluster_refuses_writes_that_need_space(void **state)
{
    (void)state;
    struct rig g;

    rig_init(&g, 3, 3);
    raft_id leader = rig_leader(&g);
    rig_run(&g, 300);
    for (raft_id id = 1; id <= 3;
         id++) { /* the leader is the last one, so it finds no voter with space */
        if (id != leader) {
            set_low(&g, id, true);
        }
    }
    set_low(&g, leader, true);
    rig_write(&g, leader, 1, "k", "v", 5000);
    rig_write(&g, next_of(leader), 2, "k", "v", 5000);
    rig_run(&g, 50);
    assert_code(rig_answer(&g, 1), -RD_ENO_SPACE);
    assert_says(rig_answer(&g, 1),
                "the disk is low, and no reachable voter has space: 4321 bytes are "
                "free at /data/log, 2097152 in reserve");
    assert_says(rig_answer(&g, 1), "deletes still work");
    assert_code(rig_answer(&g, 2), -RD_ENO_SPACE);
    assert_says(rig_answer(&g, 2),
                "its disk is low, and no voter that it reaches has space: 4321 bytes");
    assert_says(rig_answer(&g, 2), "2097152 in reserve: free space there; deletes still work");
    write_txn(&g, leader, 3, txn_of(&del, 1, false));
    write_txn(&g, next_of(leader), 4, txn_of(&del, 1, false));
    write_txn(&g, leader, 5, txn_of((const struct state_op[]){del, put}, 2, false));
    write_txn(&g, leader, 6, txn_of(&put, 1, true)); /* perhaps it would */
    rig_run(&g, 50);
    assert_code(rig_answer(&g, 3), 0);
    assert_code(rig_answer(&g, 4), 0);
    assert_code(rig_answer(&g, 5), -RD_ENO_SPACE);
    assert_code(rig_answer(&g, 6), -RD_ENO_SPACE);
    rig_run(&g, 10000);
    assert_int_equal(rig_leader(&g), leader); /* no other voter is better */
    all_low(&g, false);
    rig_write(&g, next_of(leader), 7, "k", "v", 5000);
    rig_run(&g, 50);
    assert_code(rig_answer(&g, 7), 0);
    rig_done(&g);
}

static void a_leader_without_space_hands_over_to_a_voter_with_space(void **state)
{
    (void)state;
    struct rig g;

    rig_init(&g, 3, 3);
    raft_id leader = rig_leader(&g);
    raft_id other = next_of(leader), roomy = next_of(other);
    rig_run(&g, 300);
    raft_term term = rig_view(&g, leader).term;
    set_low(&g, other, true);
    assert_int_equal(rig_view(&g, leader).term,
                     term); /* one full follower is no reason for a change */
    set_low(&g, leader, true);
    rig_write(&g, leader, 1, "a", "v", 5000);
    rig_write(&g, other, 2, "b", "v", 5000);
    rig_run(&g, 100);
    assert_int_equal(rig_leader(&g), roomy);
    assert_int_equal(rig_view(&g, roomy).term, term + 1);
    assert_code(rig_answer(&g, 1), 0);
    assert_code(rig_answer(&g, 2), 0);
    rig_done(&g);
}

/* The disk of the first voter with space has just hung. A low voter does not take its place. */
static void a_leader_without_space_tries_the_next_voter_with_space(void **state)
{
    (void)state;
    for (raft_id low = 4; low <= 5; low++) { /* the last voter with a low disk */
        struct rig g;

        rig_grow(&g, 5, 5);
        rig_run(&g, 300);
        raft_term term = rig_view(&g, 1).term;
        for (raft_id id = 3; id <= low; id++) {
            set_low(&g, id, true);
        }
        g.disk_held[2] = true;
        set_low(&g, 1, true);
        rig_run(&g, 1000);
        assert_int_equal(rig_view(&g, low == 4 ? 5 : 1).state, RAFT_LEADER);
        assert_int_equal(rig_view(&g, 1).term, term + 1);
        rig_done(&g);
    }
}

/* The successor notices at once that its disk is low, and hands over again. */
static void a_successor_that_is_low_hands_over_again(void **state)
{
    (void)state;
    struct rig g;

    rig_init(&g, 3, 3);
    raft_id leader = rig_leader(&g);
    raft_id other = next_of(leader), roomy = next_of(other);
    rig_run(&g, 300);
    set_low(&g, leader, true);
    rig_run(&g, 100);
    raft_id second = rig_leader(&g);
    assert_int_not_equal(second, leader);
    set_low(&g, second, true);
    rig_run(&g, 100);
    raft_id third = second == other ? roomy : other;
    assert_int_equal(rig_leader(&g), third);
    /* And without another voter with space: */
    raft_term term = rig_view(&g, third).term;
    set_low(&g, third, true);
    rig_run(&g, 10000);
    assert_int_equal(rig_leader(&g), third);
    assert_int_equal(rig_view(&g, third).term, term);
    rig_done(&g);
}

static void disks_that_are_low_in_turn_cause_few_hand_overs(void **state)
{
    (void)state;
    struct rig g;

    rig_init(&g, 3, 3);
    (void)rig_leader(&g);
    rig_run(&g, 300);
    raft_term term = rig_view(&g, 1).term;
    for (int i = 0; i < 100; i++) { /* for ten seconds, only the disk of the leader is low */
        raft_id leader = rig_leader(&g);
        for (raft_id id = 1; id <= 3; id++) {
            set_low(&g, id, id == leader);
        }
        rig_run(&g, 100);
    }
    assert_in_range(rig_view(&g, 1).term, term + 3,
                    term + 12); /* each one once in ten election timeouts */
    rig_done(&g);
}

/* Deletes cannot use the space that is kept for terms and votes. */
static void clients_cannot_use_the_last_part_of_the_reserve(void **state)
{
    (void)state;
    struct rig g;

    rig_init(&g, 1, 1);
    (void)rig_leader(&g);
    set_room(&g, 1, true, NODE_SPACE_KEPT_BYTES + 1000);
    write_txn(&g, 1, 1, txn_of(&del, 1, false));
    rig_run(&g, 10);
    assert_code(rig_answer(&g, 1), 0);
    set_room(&g, 1, true, NODE_SPACE_KEPT_BYTES);
    write_txn(&g, 1, 2, txn_of(&del, 1, false));
    rig_run(&g, 10);
    assert_code(rig_answer(&g, 2), -RD_ENO_SPACE);
    assert_says(rig_answer(&g, 2), "the rest is kept for elections");
    write_txn(&g, 1, 3,
              txn_of(&put, 1, false)); /* and the message does not say that deletes work */
    rig_run(&g, 10);
    assert_code(rig_answer(&g, 3), -RD_ENO_SPACE);
    assert_says(rig_answer(&g, 3), "the rest is kept for elections");
    rig_done(&g);
}

static void learners_and_unreachable_voters_do_not_count(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 2);
    struct peer_change learner = rig_add(3);
    learner.learner = true;
    assert_code(rig_do(&g, 1, &learner), 0);
    rig_run(&g, 300);
    rig_cut(&g, 2, true);
    rig_run(&g, 100);
    set_low(&g, 1, true);
    rig_write(&g, 1, 1, "k", "v", 300);
    rig_run(&g, 50);
    assert_code(rig_answer(&g, 1), -RD_ENO_SPACE);
    rig_done(&g);
}

static void membership_changes_still_work(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 2);
    all_low(&g, true);
    struct peer_change add = rig_add(3);
    assert_code(rig_do(&g, 1, &add), 0);
    rig_done(&g);
}

/* A write that waits for the hand-over is proposed again and again. It counts once, when it is
 * accepted. */
static void waiting_writes_are_counted_once(void **state)
{
    (void)state;
    enum { WRITES = 12, SIZE = 900 * 1000 };
    char *value = mem_alloc(SIZE + 1);
    struct peer_change to_2 = {.kind = PEER_CHANGE_TRANSFER, .id = 2};
    struct rig g;

    memset(value, 'x', SIZE);
    value[SIZE] = 0;
    rig_grow(&g, 3, 3);
    rig_run(&g, 300);
    g.stopped[2] = true;
    rig_write(&g, 1, 1, "k", "v", 1000); /* so the successor lacks an entry */
    rig_change(&g, 1, 2, &to_2, 5000);
    for (uint64_t i = 0; i < WRITES; i++) {
        rig_write(&g, 1, 10 + i, "k", value, 20000);
    }
    assert_code(rig_wait(&g, 2), -RD_EUNREACHABLE);
    g.stopped[2] = false;
    for (uint64_t i = 0; i < WRITES; i++) {
        assert_code(rig_wait(&g, 10 + i), 0);
    }
    assert_int_equal(rig_leader(&g), 1);
    rig_done(&g);
    mem_free(value);
}

/* Writes until a put has to wait, and returns its token. */
static uint64_t outrun_disk(struct rig *g, raft_id leader, uint64_t token)
{
    const uint64_t first = token;

    g->disk_held[leader] = true;
    do {
        assert_true(token < first + 10);
        write_txn(g, leader, ++token, txn_of(&put, 1, false));
        rig_run(g, 5);
    } while (rig_answer(g, token));
    assert_true(token > first + 2);
    return token;
}

static void puts_do_not_use_up_the_reserve_while_the_disk_of_the_leader_is_slow(void **state)
{
    (void)state;
    struct rig g;

    rig_init(&g, 3, 3);
    const raft_id leader = rig_leader(&g);
    rig_run(&g, 300);
    set_room(&g, leader, false, KEPT + 300);
    const uint64_t delayed = outrun_disk(&g, leader, 0);
    write_txn(&g, leader, 20, txn_of(&del, 1, false));
    rig_run(&g, 5);
    assert_code(rig_answer(&g, 20), 0);
    g.disk_held[leader] = false;
    assert_code(rig_wait(&g, delayed), 0);

    const uint64_t refused = outrun_disk(&g, leader, 30);
    all_low(&g, true);
    g.disk_held[leader] = false;
    assert_code(rig_wait(&g, refused), -RD_ENO_SPACE);
    rig_done(&g);
}

static void deletes_that_the_disk_of_the_leader_lacks_use_the_reserve(void **state)
{
    (void)state;
    struct rig g;
    uint64_t token = 0;

    rig_init(&g, 3, 3);
    all_low(&g, true);
    const raft_id leader = rig_leader(&g);
    rig_run(&g, 300);
    set_room(&g, leader, true, NODE_SPACE_KEPT_BYTES + 300);
    g.disk_held[leader] = true;
    do {
        assert_true(token < 10);
        write_txn(&g, leader, ++token, txn_of(&del, 1, false));
    } while (rig_wait(&g, token)->code == 0);
    assert_true(token > 2);
    assert_code(rig_answer(&g, token), -RD_ENO_SPACE);
    rig_done(&g);
}

enum { MAP = 100000, MAP_FULL = MAP / 100 * NODE_LOG_FULL_PERCENT };

static void puts_do_not_fill_the_map_while_the_disk_of_the_leader_is_slow(void **state)
{
    (void)state;
    struct rig g;

    rig_init(&g, 3, 3);
    const raft_id leader = rig_leader(&g);
    rig_run(&g, 300);
    node_set_log_use(g.nodes[leader], MAP_FULL - 500, MAP);
    const uint64_t delayed = outrun_disk(&g, leader, 0);
    g.disk_held[leader] = false;
    assert_code(rig_wait(&g, delayed), 0);

    const uint64_t refused = outrun_disk(&g, leader, 30);
    node_set_log_use(g.nodes[leader], MAP_FULL, MAP);
    g.disk_held[leader] = false;
    assert_code(rig_wait(&g, refused), -RD_ENO_SPACE);
    rig_done(&g);
}

static void a_put_waits_if_the_pages_of_the_tail_may_fill_the_map(void **state)
{
    (void)state;
    struct rig g;

    rig_init(&g, 1, 1);
    (void)rig_leader(&g);
    node_set_log_use(g.nodes[1], MAP_FULL - 5000, MAP);
    node_set_space(g.nodes[1], &(struct node_disk_space){.journal_only_bytes = 4000});
    write_txn(&g, 1, 1, txn_of(&put, 1, false));
    assert_code(rig_wait(&g, 1), 0);
    node_set_space(g.nodes[1], &(struct node_disk_space){.journal_only_bytes = 5000});
    write_txn(&g, 1, 2, txn_of(&put, 1, false));
    rig_run(&g, 1000);
    assert_null(rig_answer(&g, 2));
    node_set_space(g.nodes[1], &(struct node_disk_space){0});
    assert_code(rig_wait(&g, 2), 0);
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_full_cluster_refuses_writes_that_need_space),
        cmocka_unit_test(a_leader_without_space_hands_over_to_a_voter_with_space),
        cmocka_unit_test(a_leader_without_space_tries_the_next_voter_with_space),
        cmocka_unit_test(a_successor_that_is_low_hands_over_again),
        cmocka_unit_test(disks_that_are_low_in_turn_cause_few_hand_overs),
        cmocka_unit_test(clients_cannot_use_the_last_part_of_the_reserve),
        cmocka_unit_test(learners_and_unreachable_voters_do_not_count),
        cmocka_unit_test(membership_changes_still_work),
        cmocka_unit_test(waiting_writes_are_counted_once),
        cmocka_unit_test(puts_do_not_use_up_the_reserve_while_the_disk_of_the_leader_is_slow),
        cmocka_unit_test(deletes_that_the_disk_of_the_leader_lacks_use_the_reserve),
        cmocka_unit_test(puts_do_not_fill_the_map_while_the_disk_of_the_leader_is_slow),
        cmocka_unit_test(a_put_waits_if_the_pages_of_the_tail_may_fill_the_map),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
