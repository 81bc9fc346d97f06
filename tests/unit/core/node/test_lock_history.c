/* Tests of lock_history.h, lock_history_file.h, lock_analysis.h and lock_news.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "core/node/locks/lock_analysis.h"
#include "core/node/locks/lock_history_file.h"
#include "core/node/locks/lock_news.h"
#include "core/node/locks/lock_queue.h"
#include "core/state/forgotten.h"
#include "core/state/internal_keys.h"

enum { SECOND = 1000, MINUTE = 60 * SECOND, HOUR = 60 * MINUTE, DAY = 24 * HOUR, TTL_S = 10 };

static const struct uuid cluster = {{1}};
static struct state *s;
static struct lock_history h;
static struct buf text;
static struct leader_history leaders;
static uint64_t now, requests, term;
static bool is_seen, is_new, yields;

static void begin_state(void)
{
    state_free(s);
    s = state_new();
    now = requests = 0;
    term = 1;
    leaders = (struct leader_history){0};
}

static int setup(void **state)
{
    (void)state;
    begin_state();
    is_seen = is_new = yields = true;
    lock_history_catch_up(&h, s, now);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    lock_history_done(&h);
    state_free(s);
    s = NULL;
    buf_done(&text);
    return 0;
}

/* ---- Entries ---- */

static int apply(struct blob *txn, bool by_leader)
{
    struct state_command command = {
        .time_ms = now, .quota_bytes = 1 << 30, .txn = txn->data, .txn_size = txn->size};
    struct buf entry = BUF_INIT;
    struct state_result result;

    requests++;
    command.request_id = (struct request_id){!by_leader, 1, requests, requests};
    state_command_encode(&command, &entry);
    state_apply(s, state_applied_index(s) + 1, term, entry.data, entry.size, &result, NULL, NULL);
    if (is_seen) {
        lock_history_on_entry(&h, s, &command, is_new ? now + 1 : 0);
    }
    buf_done(&entry);
    blob_unref(txn);
    return result.code;
}

/* Its member is the last digit of the lease. */
static void enter(const char *name, uint64_t lease)
{
    struct lock_queue_entry c;

    lock_queue_init(&c, name, strlen(name), lease);
    c.member = (raft_id)(lease % 10);
    c.yields_when_asked = yields;
    assert_int_equal(
        apply(lock_queue_enter_txn(&c, "v", 1, state_find_lease(s, lease) ? 0 : TTL_S), false), 0);
}

static void leave(uint64_t lease, enum lock_end end)
{
    const struct state_op revoke = {.type = STATE_OP_REVOKE, .lease = lease};

    assert_int_equal(apply(lock_end_revoke_txn(&revoke, end), end == LOCK_END_EXPIRED), 0);
}

static void mark(uint64_t lease, enum candidate_flag which)
{
    struct internal_key memory;
    const struct state_op put = candidate_flag_op(STATE_OP_PUT, which, lease, &memory);

    assert_int_equal(apply(state_txn_encode_single(NULL, &put), false), 0);
}

static void run_for(const char *name, uint64_t ms, enum lock_end end)
{
    enter(name, 1);
    now += ms;
    leave(1, end);
}

static const char *numbered(unsigned number)
{
    static char name[16];

    (void)snprintf(name, sizeof name, "job-%u", number);
    return name;
}

/* ---- What the history says ---- */

static const struct lock_record *record(const char *name)
{
    return lock_history_find(&h, name, strlen(name));
}

/* For each change: time, member or -, cause, gap, and what may add to it. */
static const char *changes(const char *name)
{
    const struct lock_log *log = record(name)->log;

    text.size = 0;
    for (uint32_t i = 0; i < log->count; i++) {
        const struct lock_change *c = &log->changes[i];

        buf_printf(&text, "%s%d %c %s", i ? ", " : "", (int)c->at_ms,
                   c->fence ? (char)('0' + c->member) : '-', lock_analysis_cause_word(c));
        uint64_t most = lock_analysis_max_downtime(log, c, &leaders);
        if (most != LOCK_HISTORY_NO_GAP) {
            buf_printf(&text, " %d+%d", (int)c->free_before_ms, (int)(most - c->free_before_ms));
        }
    }
    return buf_str(&text);
}

static bool is_abandoned(const char *name)
{
    return lock_analysis_is_abandoned(record(name), now);
}

static void restart_with(const struct buf *file)
{
    lock_history_done(&h);
    assert_true(lock_history_decode(&h, &cluster, file->data, file->size));
    lock_history_catch_up(&h, s, now);
}

static void test_each_cause_and_gap(void **state)
{
    (void)state;
    for (uint64_t lease = 1; lease <= 7; lease++) {
        enter("m", lease);
    }
    now = 10;
    leave(1, LOCK_END_RELEASED);
    now = 20;
    leave(2, LOCK_END_DIED);
    now = 30;
    leave(3, LOCK_END_CHECK_FAILED);
    mark(4, CANDIDATE_FLAG_ASKED);
    now = 40;
    leave(4, LOCK_END_RELEASED);
    mark(5, CANDIDATE_FLAG_EVICTED);
    now = 50;
    leave(5, LOCK_END_EXPIRED);
    mark(6, CANDIDATE_FLAG_ASKED);
    now = 60;
    leave(6, LOCK_END_DIED);
    now = 20070;
    leave(7, LOCK_END_EXPIRED);
    now = 20095;
    enter("m", 8);
    assert_string_equal(changes("m"),
                        "0 1 acquired, 10 2 released 0+0, 20 3 died 0+0, 30 4 check_failed 0+0, "
                        "40 5 moved 0+0, 50 6 evicted 0+10000, 60 7 died 0+0, 20070 - expired, "
                        "20095 8 acquired 25+10000");
    assert_int_equal(record("m")->log->holder_count, 8);
    assert_int_equal(record("m")->log->failure_count, 4);
    text.size = 0;
    lock_analysis_put_reason(&record("m")->log->changes[2], "", &text);
    lock_analysis_put_reason(&record("m")->log->changes[4], "web", &text);
    assert_string_equal(buf_str(&text), "the holder died on node 2the lock was moved from web");
}

static void test_an_evicted_waiter_does_not_run(void **state)
{
    (void)state;
    for (uint64_t lease = 1; lease <= 3; lease++) {
        enter("m", lease);
    }
    mark(1, CANDIDATE_FLAG_EVICTED);
    mark(2, CANDIDATE_FLAG_EVICTED);
    leave(1, LOCK_END_EXPIRED);
    leave(2, LOCK_END_RELEASED);
    assert_string_equal(changes("m"), "0 1 acquired, 0 2 evicted, 0 3 evicted");
    lock_analysis_put_reason(&record("m")->log->changes[1], "", &text);
    assert_non_null(strstr(buf_str(&text), "does not run"));
}

static void see(uint64_t at_ms, raft_id leader, enum leader_history_cause cause)
{
    now = at_ms;
    term += leader != 0;
    leaders.ring[leaders.count++] = (struct leader_history_change){
        .at_ms = at_ms, .term = term, .leader = leader, .cause = cause};
}

static void test_the_gap_includes_a_time_without_a_leader(void **state)
{
    (void)state;
    see(0, 1, LEADER_HISTORY_FORMED);
    for (uint64_t lease = 1; lease <= 6; lease++) {
        enter(lease <= 4 ? "m" : "late", lease);
    }
    see(50000, 0, LEADER_HISTORY_NO_QUORUM);
    see(68000, 1, LEADER_HISTORY_ELECTED);
    now = 68500;
    leave(5, LOCK_END_STOPPED);
    assert_string_equal(changes("late"), "0 5 acquired, 68500 6 released 0+18500");
    now = 79000;
    leave(1, LOCK_END_EXPIRED);
    see(90000, 2, LEADER_HISTORY_HANDED);
    leave(2, LOCK_END_DIED);
    see(200000, 0, LEADER_HISTORY_STARTED_UNCLEAN);
    see(201000, 1, LEADER_HISTORY_ELECTED);
    leave(3, LOCK_END_DIED);
    assert_string_equal(changes("m"), "0 1 acquired, 79000 2 expired 0+39000, 90000 3 died 0+0, "
                                      "201000 4 died");
}

/* All hosts lose their power at 20 s, and have a leader again at 44 s. */
static void cut_the_power(void)
{
    see(0, 1, LEADER_HISTORY_FORMED);
    for (uint64_t lease = 1; lease <= 3; lease++) {
        enter("m", lease);
    }
    see(43000, 0, LEADER_HISTORY_STARTED_UNCLEAN);
    see(44000, 1, LEADER_HISTORY_ELECTED);
    enter("m", 4);
}

static void expire_at(uint64_t at_ms, uint64_t lease)
{
    now = at_ms;
    leave(lease, LOCK_END_EXPIRED);
}

static void test_a_power_cut_leaves_no_bound_and_no_idle_holder(void **state)
{
    (void)state;
    cut_the_power();
    for (uint64_t lease = 1; lease <= 3; lease++) {
        expire_at(54000 + lease, lease);
    }
    assert_string_equal(changes("m"),
                        "0 1 acquired, 54001 - expired, 54002 - expired, 54003 4 expired");
    text.size = 0;
    lock_analysis_put_reason(&record("m")->log->changes[2], "web", &text);
    assert_string_equal(buf_str(&text),
                        "the lease expired on web; that client was next, and never ran");
}

static void test_another_client_may_have_run_without_a_renewal(void **state)
{
    (void)state;
    yields = false;
    cut_the_power();
    for (uint64_t lease = 1; lease <= 3; lease++) {
        expire_at(54000 + lease, lease);
    }
    assert_string_equal(changes("m"),
                        "0 1 acquired, 54001 2 expired, 54002 3 expired, 54003 4 expired");
}

static void test_the_grace_of_a_new_leader_is_no_proof_of_a_run(void **state)
{
    (void)state;
    cut_the_power();
    now = 44100;
    leave(1, LOCK_END_DIED);
    expire_at(55000, 2);
    assert_string_equal(changes("m"), "0 1 acquired, 44100 2 died, 55000 3 expired");
}

static void test_the_gap_includes_standbys_that_were_dead(void **state)
{
    (void)state;
    see(0, 1, LEADER_HISTORY_FORMED);
    for (uint64_t lease = 1; lease <= 5; lease++) {
        enter("m", lease);
    }
    expire_at(60000, 1);
    expire_at(63000, 2);
    expire_at(65000, 3);
    expire_at(75000, 4);
    expire_at(76000, 5);
    now = 80000;
    enter("m", 6);
    assert_string_equal(changes("m"), "0 1 acquired, 60000 - expired, 63000 - expired, "
                                      "65000 4 expired 5000+10000, 75000 - expired, "
                                      "76000 - expired, 80000 6 acquired 4000+11000");
}

static void test_only_a_new_holder_is_a_change(void **state)
{
    const struct state_op detach = {
        .type = STATE_OP_PUT, .key = (const uint8_t *)"m/1", .key_size = 3};

    (void)state;
    enter("m", 1);
    now = 10;
    enter("m", 1);
    enter("m", 2);
    enter("m/inner", 1);
    leave(2, LOCK_END_DIED);
    assert_string_equal(changes("m"), "0 1 acquired");
    assert_int_equal(apply(state_txn_encode_single(NULL, &detach), false), 0);
    assert_string_equal(changes("m"), "0 1 acquired, 10 - released");
    assert_string_equal(changes("m/inner"), "10 1 acquired");
}

static void test_timeouts_of_a_provider_count_in_a_row(void **state)
{
    (void)state;
    assert_int_equal(lock_analysis_attach_timeouts(record("m")), 0);
    run_for("m", 0, LOCK_END_ATTACH_TIMEOUT);
    run_for("m", 0, LOCK_END_ATTACH_TIMEOUT);
    enter("m", 2);
    assert_int_equal(lock_analysis_attach_timeouts(record("m")), 2);
    assert_int_equal(record("m")->log->failure_count, 2);
    leave(2, LOCK_END_STOPPED);
    assert_int_equal(lock_analysis_attach_timeouts(record("m")), 0);
}

/* ---- Service or job ---- */

static void test_a_job_is_not_abandoned(void **state)
{
    (void)state;
    run_for("short", SECOND, LOCK_END_DIED);
    assert_false(is_abandoned("short"));
    enter("queued", 2);
    enter("queued", 3);
    now += DAY / 2;
    leave(2, LOCK_END_RELEASED);
    leave(3, LOCK_END_RELEASED);
    assert_false(is_abandoned("queued"));
    for (int night = 0; night < 4; night++, now += DAY) {
        run_for("nightly", HOUR, night < 2 ? LOCK_END_RELEASED : LOCK_END_DIED);
        assert_true(is_abandoned("nightly") == (night == 3)); /* the second failure in a row */
    }
    assert_false(lock_analysis_is_visible(record("nightly"), now));
}

static void test_a_service_is_abandoned_for_a_day(void **state)
{
    (void)state;
    run_for("stopped", SECOND, LOCK_END_STOPPED);
    assert_true(is_abandoned("stopped"));
    run_for("sick", SECOND, LOCK_END_CHECK_FAILED);
    assert_true(is_abandoned("sick"));
    run_for("sick", SECOND, LOCK_END_DIED);
    assert_true(is_abandoned("sick"));
    run_for("sick", 0, LOCK_END_RELEASED);
    assert_false(is_abandoned("sick"));
    run_for("sick", 0, LOCK_END_RELEASED);
    now += DAY;
    run_for("sick", MINUTE, LOCK_END_DIED);
    assert_true(is_abandoned("sick"));
    enter("pair", 2);
    enter("pair", 3);
    leave(3, LOCK_END_EXPIRED);
    leave(2, LOCK_END_EXPIRED);
    assert_true(is_abandoned("pair"));
    yields = false;
    enter("etcd", 2);
    enter("etcd", 3);
    now += HOUR;
    leave(2, LOCK_END_RELEASED);
    leave(3, LOCK_END_RELEASED);
    assert_true(is_abandoned("etcd"));
    run_for("alone", MINUTE, LOCK_END_DIED);
    now += DAY - 1;
    assert_true(is_abandoned("alone") && lock_analysis_is_visible(record("alone"), now));
    now++;
    assert_false(is_abandoned("alone") || lock_analysis_is_visible(record("alone"), now));
}

static void test_a_service_that_fails_at_its_start_is_abandoned(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++) {
        run_for("m", 0, LOCK_END_RELEASED);
    }
    for (uint64_t i = 0; i < 4; i++) {
        now += i * HOUR;
        run_for("m", SECOND, LOCK_END_DIED);
        assert_true(is_abandoned("m") == (i > 0));
    }
    run_for("m", SECOND, LOCK_END_RELEASED);
    run_for("m", SECOND, LOCK_END_DIED);
    assert_false(is_abandoned("m"));
    run_for("cut off", TTL_S * (uint64_t)SECOND, LOCK_END_EXPIRED);
    assert_true(is_abandoned("cut off"));
    yields = false;
    run_for("other client", TTL_S * (uint64_t)SECOND, LOCK_END_EXPIRED);
    assert_false(is_abandoned("other client"));
}

static void test_flapping_ends_by_itself(void **state)
{
    (void)state;
    for (int i = 0; i < LOCK_FLAP_HOLDERS; i++) {
        assert_false(i > 0 && lock_analysis_flaps(record("busy"), now).is_flapping);
        run_for("busy", 1, LOCK_END_RELEASED);
    }
    for (int i = 0; i < LOCK_FLAP_FAILURES; i++) {
        assert_false(i > 0 && lock_analysis_flaps(record("sick"), now).is_flapping);
        run_for("sick", 1, LOCK_END_DIED);
    }
    assert_true(lock_analysis_flaps(record("busy"), now).is_flapping);
    assert_true(lock_analysis_flaps(record("sick"), now).is_flapping);
    assert_false(lock_analysis_flaps(record("sick"), now + LOCK_FLAP_MS).is_flapping);
}

/* ---- Bounds ---- */

static void test_many_locks_do_not_push_out_a_service(void **state)
{
    (void)state;
    enter("alone", 2);
    run_for("gone", MINUTE, LOCK_END_DIED);
    for (unsigned i = 0; i < 5000; i++) {
        run_for(numbered(i), i % 50, i % 2 ? LOCK_END_RELEASED : LOCK_END_DIED);
        run_for("flaps", 1, LOCK_END_DIED);
    }
    assert_null(record("job-100"));
    assert_non_null(record("job-4999"));
    for (unsigned i = 0; i < 100000; i++, now++) {
        enter(numbered(i), 1);
    }
    assert_null(record("job-99999")->log);
    assert_int_equal(record("job-99999")->changed_at_ms, now - 1);
    assert_int_equal(record("flaps")->log->count, LOCK_HISTORY_CHANGES);
    assert_true(record("flaps")->log->is_truncated);
    now += DAY / 2;
    enter("late", 3);
    enter("late", 4);
    assert_non_null(record("late")->log);
    assert_string_equal(changes("alone"), "0 2 acquired");
    assert_true(is_abandoned("gone"));
    assert_int_equal(h.log_count, LOCK_HISTORY_NAMES);
}

static void test_new_locks_do_not_push_out_one_that_flaps(void **state)
{
    (void)state;
    for (int i = 0; i < LOCK_FLAP_FAILURES; i++) {
        run_for("flaps", 1, LOCK_END_DIED);
    }
    for (unsigned i = 0; i < 2 * LOCK_HISTORY_NAMES; i++) {
        enter(numbered(i), 1);
    }
    assert_non_null(record("flaps"));
}

static void test_a_lock_in_trouble_wins_a_place(void **state)
{
    (void)state;
    for (unsigned i = 0; i < LOCK_HISTORY_NAMES; i++) {
        enter(numbered(i), 2);
        enter(numbered(i), 3);
    }
    now += 10 * (uint64_t)DAY;
    for (unsigned i = 0; i < 100 * LOCK_FLAP_FAILURES; i++) {
        if (i % 100 == 0) {
            run_for("a", 1, LOCK_END_DIED);
            run_for("b", 1, LOCK_END_DIED);
        }
        run_for(numbered(1000 + i), 1, LOCK_END_RELEASED);
    }
    assert_true(record("a") && lock_analysis_flaps(record("a"), now).is_flapping);
    assert_true(record("b") && is_abandoned("b"));
    for (unsigned i = 0; i < 500; i++) {
        run_for(numbered(2000 + i), 1, LOCK_END_DIED);
    }
    assert_true(record("a") && record("b"));
    uint32_t held = 0;
    for (uint32_t i = 0; i < h.log_count; i++) {
        held += h.records_with_log[i]->fence != 0;
    }
    assert_int_equal(held, LOCK_HISTORY_NAMES - LOCK_HISTORY_LATEST - 2);
}

/* ---- Restarts and snapshots ---- */

static void three_changes(void)
{
    now = 10;
    enter("m", 1);
    enter("m", 2);
    now = 20;
    leave(1, LOCK_END_DIED);
    now = 30;
    leave(2, LOCK_END_DIED);
}

static void test_entries_that_are_applied_again_count_once(void **state)
{
    struct buf file = BUF_INIT;

    (void)state;
    three_changes();
    lock_history_encode(&h, &cluster, &file);
    begin_state(); /* the last checkpoint had none of them */
    restart_with(&file);
    is_new = false;
    three_changes();
    now = 45;
    enter("m", 3); /* after the file was written */
    assert_string_equal(changes("m"),
                        "10 1 acquired, 20 2 died 0+0, 30 - died, 45 3 acquired 15+0");
    assert_int_equal(record("m")->log->holder_count + record("m")->log->unreported_changes, 0);
    buf_done(&file);
}

static void test_a_restart_keeps_the_verdict(void **state)
{
    struct buf file = BUF_INIT;

    (void)state;
    three_changes();
    enter("pair", 3);
    enter("pair", 4);
    leave(4, LOCK_END_DIED);
    lock_history_encode(&h, &cluster, &file);
    now = 99;
    restart_with(&file);
    assert_true(is_abandoned("m"));
    leave(3, LOCK_END_DIED);
    assert_string_equal(changes("pair"), "30 3 acquired, 99 - died");
    assert_true(is_abandoned("pair"));
    buf_done(&file);
}

static void forget(const char *name)
{
    struct buf memory = BUF_INIT;
    struct state_txn txn;

    state_txn_init(&txn);
    forgotten_add_to_txn(s, cursor_over(name, strlen(name)), &memory, &txn);
    assert_int_equal(apply(state_txn_to_blob(&txn), false), 0);
    buf_done(&memory);
}

static void test_a_forgotten_lock_begins_anew(void **state)
{
    (void)state;
    run_for("m", 10, LOCK_END_STOPPED);
    enter("raced", 2);
    forget("m");
    forget("raced");
    assert_null(lock_history_find(&h, "m", 1));
    assert_string_equal(changes("raced"), "10 2 acquired");
    run_for("m", 10, LOCK_END_STOPPED);
    forget("other");
    assert_string_equal(changes("m"), "10 1 acquired, 20 - released");
}

static void test_a_lock_is_forgotten_by_a_snapshot(void **state)
{
    (void)state;
    run_for("free", 10, LOCK_END_STOPPED);
    enter("held", 2);
    is_seen = false;
    leave(2, LOCK_END_STOPPED);
    forget("free");
    forget("held");
    lock_history_catch_up(&h, s, now);
    assert_int_equal(h.log_count, 0);
}

static void test_forgotten_locks_are_bounded(void **state)
{
    (void)state;
    forget("first");
    forget("second");
    forget("first");
    for (unsigned i = 0; i < FORGOTTEN_MAX - 1; i++) {
        forget(numbered(i));
    }
    assert_int_equal(forgotten_lock_revision(s, cursor_over("second", 6)), 0);
    assert_int_not_equal(forgotten_lock_revision(s, cursor_over("first", 5)), 0);
}

static void test_a_snapshot_gives_only_bounds(void **state)
{
    (void)state;
    three_changes();
    enter("same", 3);
    enter("other", 4);
    enter("gone", 5);
    is_seen = false;
    enter("other", 6);
    leave(4, LOCK_END_DIED);
    leave(5, LOCK_END_DIED);
    enter("new", 7);
    is_seen = true;
    lock_history_catch_up(&h, s, 90);
    now = 80;
    leave(7, LOCK_END_RELEASED);
    enter("m", 8);
    assert_string_equal(changes("same"), "30 3 acquired");
    assert_string_equal(changes("other"), "30 4 acquired, 90 6 unseen");
    assert_string_equal(changes("gone"), "30 5 acquired, 90 - unseen");
    assert_string_equal(changes("new"), "80 7 unseen, 80 - released");
    assert_string_equal(changes("m"), "10 1 acquired, 20 2 died 0+0, 30 - died, 80 8 acquired");
}

static void test_many_locks_are_found_in_steps(void **state)
{
    (void)state;
    is_seen = false;
    for (unsigned i = 0; i < LOCK_HISTORY_SEARCH_STEP; i++) {
        enter(numbered(i), 1);
    }
    enter("y", 1);
    enter("z", 1);
    is_seen = true;
    lock_history_catch_up(&h, s, 10);
    assert_null(record("y"));
    now = 20;
    enter("z", 2);
    lock_history_catch_up(&h, s, 30);
    assert_string_equal(changes("z"), "20 1 unseen");
    assert_int_equal(record("y")->changed_at_ms, 30);
}

static void test_the_file_is_bounded_and_checked(void **state)
{
    struct buf file = BUF_INIT;

    (void)state;
    three_changes();
    lock_history_encode(&h, &cluster, &file);
    lock_history_done(&h);
    assert_false(lock_history_decode(&h, &(struct uuid){{2}}, file.data, file.size));
    for (size_t i = 0; i < file.size; i++) {
        assert_false(lock_history_decode(&h, &cluster, file.data, i));
        file.data[i] ^= 1;
        assert_false(lock_history_decode(&h, &cluster, file.data, file.size));
        file.data[i] ^= 1;
    }
    restart_with(&file);
    for (unsigned i = 0; i < 20 * LOCK_HISTORY_NAMES; i++) {
        run_for(numbered(i % (LOCK_HISTORY_NAMES - 1)), 1, LOCK_END_RELEASED);
    }
    file.size = 0;
    lock_history_encode(&h, &cluster, &file);
    assert_true(file.size <= LOCK_HISTORY_FILE_MAX);
    restart_with(&file);
    assert_true(record("job-0")->log->is_truncated);
    assert_string_equal(changes("m"), "10 1 acquired, 20 2 died 0+0, 30 - died");
    buf_done(&file);
}

/* ---- Lines of the log ---- */

struct told {
    const char *name;
    unsigned lines, changes; /* of that lock */
    unsigned all_lines, all_changes;
    uint64_t last_ms;
};

static void count_line(void *arg, const struct lock_record *r, const struct lock_change *change,
                       uint32_t left_out)
{
    struct told *t = arg;

    t->all_lines++;
    t->all_changes += 1 + left_out;
    if (r == record(t->name)) {
        t->lines++;
        t->changes += 1 + left_out;
        t->last_ms = change->at_ms;
    }
}

static void test_a_flapping_lock_ends_with_its_last_change(void **state)
{
    struct lock_change_logger news = {0};
    struct told t = {.name = "flaps"};

    (void)state;
    for (int i = 0; i < 500; i++) {
        run_for("flaps", 1, LOCK_END_DIED);
        lock_news_log_changes(&news, &h, now, count_line, &t);
    }
    run_for("other", 1, LOCK_END_DIED);
    lock_news_log_changes(&news, &h, now, count_line, &t);
    assert_int_equal(t.lines, LOCK_NEWS_BURST);
    assert_int_equal(t.all_lines, LOCK_NEWS_BURST + 2);
    lock_news_log_changes(&news, &h, lock_news_deadline(&news, &h), count_line, &t);
    assert_int_equal(t.changes, 1000);
    assert_int_equal(t.last_ms, 500);
    assert_true(lock_news_deadline(&news, &h) == UINT64_MAX);
}

static void test_busy_scripts_do_not_hide_a_service(void **state)
{
    struct lock_change_logger news = {0};
    struct told t = {.name = "m"};
    uint64_t left_out = 0;

    (void)state;
    for (unsigned i = 0; i < 2000; i++) {
        run_for(numbered(i), 0, LOCK_END_RELEASED);
        lock_news_log_changes(&news, &h, now, count_line, &t);
    }
    assert_int_equal(t.all_lines, LOCK_NEWS_ALL_BURST);
    three_changes();
    lock_news_log_changes(&news, &h, now, count_line, &t);
    assert_int_equal(t.lines, 3);
    while (lock_news_deadline(&news, &h) != UINT64_MAX) {
        now = mono_later(lock_news_deadline(&news, &h), now);
        lock_news_log_changes(&news, &h, now, count_line, &t);
        left_out += lock_news_take_skip_count(&news, &h, now);
    }
    assert_int_equal(t.all_changes + left_out, 2 * 2000 + 3);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_each_cause_and_gap),
        TEST(test_a_power_cut_leaves_no_bound_and_no_idle_holder),
        TEST(test_another_client_may_have_run_without_a_renewal),
        TEST(test_the_grace_of_a_new_leader_is_no_proof_of_a_run),
        TEST(test_the_gap_includes_standbys_that_were_dead),
        TEST(test_timeouts_of_a_provider_count_in_a_row),
        TEST(test_the_gap_includes_a_time_without_a_leader),
        TEST(test_an_evicted_waiter_does_not_run),
        TEST(test_only_a_new_holder_is_a_change),
        TEST(test_a_job_is_not_abandoned),
        TEST(test_a_service_is_abandoned_for_a_day),
        TEST(test_a_service_that_fails_at_its_start_is_abandoned),
        TEST(test_flapping_ends_by_itself),
        TEST(test_many_locks_do_not_push_out_a_service),
        TEST(test_new_locks_do_not_push_out_one_that_flaps),
        TEST(test_a_lock_in_trouble_wins_a_place),
        TEST(test_entries_that_are_applied_again_count_once),
        TEST(test_a_restart_keeps_the_verdict),
        TEST(test_a_forgotten_lock_begins_anew),
        TEST(test_a_lock_is_forgotten_by_a_snapshot),
        TEST(test_forgotten_locks_are_bounded),
        TEST(test_a_snapshot_gives_only_bounds),
        TEST(test_many_locks_are_found_in_steps),
        TEST(test_the_file_is_bounded_and_checked),
        TEST(test_a_flapping_lock_ends_with_its_last_change),
        TEST(test_busy_scripts_do_not_hide_a_service),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
