#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/node/leadership/leader_history.h"

enum { T = 500, SELF = 3, EPOCH = 1000000 };

static const struct uuid cluster = {{1}};
static struct leader_history c;
static struct leader_history_facts f;

static const struct leader_history_change *newest(void)
{
    return leader_history_get(&c, c.count - 1);
}

/* A turn, `ms` after the last one. Returns the newest cause. */
static enum leader_history_cause turn(mono_ms ms, raft_id leader, raft_term term)
{
    f.now += ms;
    f.wall_ms += ms;
    f.leader = leader;
    f.term = term;
    f.leader_heard_at = leader && leader != SELF ? f.now : f.leader_heard_at;
    leader_history_record(&c, &f);
    f.turn_delay_ms = 0;
    return newest()->cause;
}

/* This leader has led term 5 for a while. */
static void begin(raft_id leader)
{
    c = (struct leader_history){0};
    f = (struct leader_history_facts){
        .wall_ms = EPOCH, .election_timeout_ms = T, .self = SELF, .has_link_to_leader = true};
    assert_int_equal(turn(1, 0, 5), LEADER_HISTORY_STARTED);
    turn(9, leader, 5);
    turn(90, leader, 5);
}

static void restart(void)
{
    struct buf bytes = BUF_INIT;

    leader_history_encode(&c, &cluster, &bytes);
    buf_put_str(&bytes, "old bytes");
    c = (struct leader_history){0};
    assert_true(leader_history_decode(&c, &cluster, bytes.data, bytes.size));
    buf_done(&bytes);
}

static void test_a_loss_counts_from_the_last_heartbeat(void **state)
{
    (void)state;
    for (int is_linked = 0; is_linked <= 1; is_linked++) {
        begin(1);
        f.has_link_to_leader = is_linked;
        turn(T, 0, 5);
        assert_int_equal(turn(0, 0, 5), is_linked ? LEADER_HISTORY_SILENT : LEADER_HISTORY_LOST);
        assert_int_equal(newest()->at_ms, EPOCH + 100);
        turn(50, 0, 6);
        assert_int_equal(turn(50, 2, 6), LEADER_HISTORY_ELECTED);
        assert_int_equal(newest()->leaderless_ms, T + 100);
        assert_int_equal(newest()->previous_leader, 1);
        assert_int_equal(c.count, 4);
    }
}

/* A learner sees no time without a leader. */
static void test_an_early_election_has_its_cause(void **state)
{
    (void)state;
    for (int is_voter = 0; is_voter <= 1; is_voter++) {
        begin(1);
        f.is_leader_down = true;
        turn(21, is_voter ? 0 : 2, 6);
        assert_int_equal(turn(0, 2, 6), LEADER_HISTORY_ELECTED);
        assert_int_equal(newest()->leaderless_ms, 21);
        assert_int_equal(leader_history_get(&c, c.count - 2)->cause, LEADER_HISTORY_GONE);
    }
}

static void test_only_the_offered_election_is_a_hand_over(void **state)
{
    static const struct {
        raft_id from, leader;
        raft_term offered, term;
        enum peer_disk disk;
        enum leader_history_cause cause;
    } cases[] = {
        {1, 2, 5, 6, PEER_DISK_OK, LEADER_HISTORY_HANDED},
        {SELF, 2, 5, 6, PEER_DISK_OK, LEADER_HISTORY_HANDED_TO_STOP},
        {1, 2, 5, 6, PEER_DISK_LOW, LEADER_HISTORY_HANDED_LOW},
        {1, 2, 5, 6, PEER_DISK_STALLED, LEADER_HISTORY_HANDED_STALLED},
        {1, 1, 5, 6, PEER_DISK_OK, LEADER_HISTORY_NOT_HANDED},
        {1, 4, 5, 6, PEER_DISK_OK, LEADER_HISTORY_REPLACED},
        {1, 2, 5, 7, PEER_DISK_OK, LEADER_HISTORY_REPLACED},
        {1, 2, 4, 6, PEER_DISK_OK, LEADER_HISTORY_REPLACED},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        begin(cases[i].from);
        f.handover_offer = (struct leader_handover_offer){.term = cases[i].offered, .successor = 2};
        f.leader_disk = cases[i].disk;
        f.is_stopping = true;
        turn(80, 0, 6);
        assert_int_equal(turn(7, cases[i].leader, cases[i].term), cases[i].cause);
        assert_int_equal(newest()->leaderless_ms, cases[i].offered == 5 ? 7 : 87);
        assert_int_equal(c.count, 3);
    }
}

static void test_a_slow_hand_over_and_a_leader_that_leaves(void **state)
{
    (void)state;
    for (mono_ms late = 0; late <= 1; late++) {
        mono_ms wait = LEADER_HISTORY_LEAVE_MS - 1 + late;

        begin(1);
        f.handover_offer = (struct leader_handover_offer){.term = 5, .successor = 2};
        turn(1, 0, 6);
        assert_int_equal(turn(T, 0, 6), LEADER_HISTORY_ELECTING);
        assert_int_equal(turn(T, 2, 6), LEADER_HISTORY_HANDED);
        assert_int_equal(leader_history_watched_node(&c, f.now + wait, 2), late ? 2 : 1);
        assert_int_equal(leader_history_watched_node(&c, f.now + wait, 0), 2);
        f.has_link_to_leader = false;
        assert_int_equal(turn(wait, 2, 6),
                         late ? LEADER_HISTORY_HANDED : LEADER_HISTORY_HANDED_AND_LEFT);
    }
}

static void test_a_leader_is_cut_off(void **state)
{
    (void)state;
    for (int has_voted = 0; has_voted <= 1; has_voted++) {
        begin(SELF);
        f.has_lease_expired = true;
        assert_int_equal(turn(10, 0, 5), LEADER_HISTORY_EXPIRED);
        f.lacks_quorum = true;
        turn(10, 0, 5);
        assert_int_equal(turn(10, 0, 5), LEADER_HISTORY_NO_QUORUM);
        assert_int_equal(c.count, 4);
        f.has_voted = has_voted;
        assert_int_equal(turn(10, 1, 6), has_voted ? LEADER_HISTORY_ELECTED : LEADER_HISTORY_FOUND);
    }
}

static void test_a_pause_does_not_blame_the_leader(void **state)
{
    (void)state;
    begin(1);
    f.turn_delay_ms = T / 2;
    turn(T + f.turn_delay_ms, 0, 5);
    turn(0, 1, 5);
    assert_int_equal(c.count, 2);
    begin(1);
    f.turn_delay_ms = T / 2 + 1;
    f.lacks_quorum = true;
    assert_int_equal(turn(T + f.turn_delay_ms, 0, 5), LEADER_HISTORY_PAUSED);
    assert_int_equal(newest()->at_ms, EPOCH + 100);
    assert_int_equal(turn(10, 1, 5), LEADER_HISTORY_RESUMED);
    assert_true(newest()->leaderless_ms == LEADER_HISTORY_NO_GAP);
    f.is_removed = true;
    turn(T, 0, 5);
    assert_int_equal(turn(T, 0, 5), LEADER_HISTORY_REMOVED);
    assert_int_equal(c.count, 5);
}

static void test_restarts(void **state)
{
    (void)state;
    begin(1);
    leader_history_record_stop(&c, f.wall_ms);
    restart();
    f.lacks_quorum = true;
    assert_int_equal(turn(T, 0, 5), LEADER_HISTORY_STARTED);
    assert_int_equal(turn(3 * T - 1, 0, 5), LEADER_HISTORY_STARTED);
    assert_int_equal(turn(1, 0, 5), LEADER_HISTORY_NO_QUORUM);
    restart();
    assert_int_equal(turn(T, 0, 5), LEADER_HISTORY_STARTED_UNCLEAN);
    assert_int_equal(turn(1, 2, 6), LEADER_HISTORY_FOUND);
    assert_int_equal(newest()->previous_leader, 1);
    assert_true(newest()->leaderless_ms == LEADER_HISTORY_NO_GAP);
}

static void test_the_newest_changes_are_kept(void **state)
{
    (void)state;
    begin(1);
    for (raft_term term = 6; term < 1000; term++) {
        turn(1, 1, term);
    }
    restart();
    assert_int_equal(c.count, LEADER_HISTORY_MAX);
    for (uint32_t i = 0; i < c.count; i++) {
        assert_int_equal(leader_history_get(&c, i)->term, 1000 - LEADER_HISTORY_MAX + i);
    }
}

static void test_wrong_bytes_are_refused(void **state)
{
    struct buf bytes = BUF_INIT;
    struct buf later = BUF_INIT;

    (void)state;
    begin(1);
    leader_history_encode(&c, &cluster, &bytes);
    bytes.size -= c.count + sizeof(uint32_t); /* the motives, which are optional */
    c.ring[1].cause = LEADER_HISTORY_CAUSES;
    leader_history_encode(&c, &cluster, &later);
    c = (struct leader_history){0};
    assert_false(leader_history_decode(&c, &cluster, later.data, later.size));
    assert_false(leader_history_decode(&c, &(struct uuid){{2}}, bytes.data, bytes.size));
    for (size_t i = 0; i < bytes.size; i++) {
        assert_false(leader_history_decode(&c, &cluster, bytes.data, i));
        bytes.data[i] ^= 2;
        assert_false(leader_history_decode(&c, &cluster, bytes.data, bytes.size));
        bytes.data[i] ^= 2;
    }
    assert_int_equal(c.count, 0);
    buf_done(&bytes);
    buf_done(&later);
}

static void test_the_changes_outlast_wrong_motives(void **state)
{
    struct buf bytes = BUF_INIT;

    (void)state;
    begin(1);
    c.ring[1].reason = HANDOVER_REASON_FAILED;
    leader_history_encode(&c, &cluster, &bytes);
    const uint32_t count = c.count;
    for (size_t i = bytes.size - count - sizeof(uint32_t); i < bytes.size; i++) {
        for (int is_cut = 0; is_cut < 2; is_cut++) {
            c = (struct leader_history){0};
            bytes.data[i] ^= 1;
            assert_true(leader_history_decode(&c, &cluster, bytes.data, is_cut ? i : bytes.size));
            bytes.data[i] ^= 1;
            assert_int_equal(c.count, count);
            assert_int_equal(c.ring[1].reason, HANDOVER_REASON_NONE);
        }
    }
    buf_done(&bytes);
}

static void test_the_newest_names_are_stored(void **state)
{
    static struct application_table table = {.columns_count = 2, .columns[0].key.name = "other"};
    char *name = memset(table.columns[1].key.name, 'x', APPLICATION_NAME_SIZE - 1);
    struct buf bytes = BUF_INIT;

    (void)state;
    begin(1);
    for (raft_term term = 5; term < 300; term++) {
        f.handover_offer = (struct leader_handover_offer){
            term, 1 + term % 2, HANDOVER_REASON_FAILED, leader_history_name_hash(name)};
        turn(1, f.handover_offer.successor, term + 1);
        leader_history_resolve_names(&c, &table);
    }
    restart();
    assert_string_equal(newest()->application, name);
    assert_string_equal(leader_history_get(&c, 0)->application, "");
    leader_history_encode(&c, &cluster, &bytes);
    assert_in_range(bytes.size, 1, LEADER_HISTORY_FILE_MAX);
    *(char *)memmem(bytes.data, bytes.size, name, strlen(name)) = 'y';
    c = (struct leader_history){0};
    assert_true(leader_history_decode(&c, &cluster, bytes.data, bytes.size));
    assert_string_equal(newest()->application, "");
    buf_done(&bytes);
}

static void test_each_cause_has_words(void **state)
{
    (void)state;
    for (struct leader_history_change change = {0}; change.cause < LEADER_HISTORY_CAUSES;
         change.cause++) {
        struct buf reason = BUF_INIT;

        leader_history_put_reason(&change, "", &reason);
        assert_in_range(reason.size, 1, 45);
        assert_non_null(leader_history_cause_word(&change));
        buf_done(&reason);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_loss_counts_from_the_last_heartbeat),
        cmocka_unit_test(test_an_early_election_has_its_cause),
        cmocka_unit_test(test_only_the_offered_election_is_a_hand_over),
        cmocka_unit_test(test_a_slow_hand_over_and_a_leader_that_leaves),
        cmocka_unit_test(test_a_leader_is_cut_off),
        cmocka_unit_test(test_a_pause_does_not_blame_the_leader),
        cmocka_unit_test(test_restarts),
        cmocka_unit_test(test_the_newest_changes_are_kept),
        cmocka_unit_test(test_wrong_bytes_are_refused),
        cmocka_unit_test(test_the_changes_outlast_wrong_motives),
        cmocka_unit_test(test_the_newest_names_are_stored),
        cmocka_unit_test(test_each_cause_has_words),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
