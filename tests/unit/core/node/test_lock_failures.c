/* The facts of a failed holder, on their way from its release to the history of locks and its
 * file. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "core/node/locks/lock_analysis.h"
#include "core/node/locks/lock_history_file.h"
#include "core/node/locks/lock_queue.h"

enum { LOCKS = 16, ROUNDS = LOCK_HISTORY_CHANGES };

static const struct uuid cluster = {{1}};
static struct state *s;
static struct lock_history h;

static void apply(struct blob *txn)
{
    const uint64_t index = state_applied_index(s) + 1;
    const struct state_command command = {.request_id = {1, 1, index, index},
                                          .time_ms = index,
                                          .quota_bytes = 1 << 30,
                                          .txn = txn->data,
                                          .txn_size = txn->size};
    struct buf entry = BUF_INIT;
    struct state_result result;

    state_command_encode(&command, &entry);
    state_apply(s, index, 1, entry.data, entry.size, &result, NULL, NULL);
    assert_int_equal(result.code, 0);
    lock_history_on_entry(&h, s, &command, index);
    buf_done(&entry);
    blob_unref(txn);
}

static void hold_and_fail(char name, uint32_t status)
{
    const struct state_op revoke = {.type = STATE_OP_REVOKE, .lease = 1};
    struct instance_facts facts = {.has_ended = true,
                                   .cause = {.code = CAUSE_EXIT, .status_or_timeout = status}};
    struct lock_queue_entry c;

    lock_queue_init(&c, &name, 1, revoke.lease);
    c.member = 1;
    apply(lock_queue_enter_txn(&c, "v", 1, 10));
    memset(facts.cause.last_output_line, 'x', sizeof facts.cause.last_output_line - 1);
    apply(lock_end_txn_with_facts(&revoke, LOCK_END_DIED, &facts));
}

static const struct lock_log *restored_log(const struct buf *file, char name)
{
    lock_history_done(&h);
    assert_true(lock_history_decode(&h, &cluster, file->data, file->size));
    return lock_history_find(&h, &name, 1)->log;
}

static void test_the_file_keeps_the_newest_causes_of_each_lock(void **state)
{
    struct buf file = BUF_INIT, text = BUF_INIT;

    (void)state;
    s = state_new();
    lock_history_catch_up(&h, s, 1);
    for (uint32_t i = 0; i < LOCKS * ROUNDS; i++) {
        hold_and_fail((char)('a' + i % LOCKS), i / LOCKS);
    }
    lock_history_encode(&h, &cluster, &file);
    assert_true(file.size <= LOCK_HISTORY_FILE_MAX);
    const struct lock_log *log = restored_log(&file, 'a' + LOCKS - 1);
    lock_analysis_put_reason(&log->changes[log->count - 1], "web", &text);
    assert_string_equal(buf_str(&text), "its program ended on web: exit 127");
    assert_null(log->changes[1].failure);

    file.data[file.size - 1] ^= 1; /* the changes survive damage to the causes */
    log = restored_log(&file, 'a');
    assert_null(log->changes[log->count - 1].failure);
    lock_history_done(&h);
    state_free(s);
    buf_done(&file);
    buf_done(&text);
}

/* The holders leave within their first TTL, so only their reports show that they have run. */
static void test_a_stop_for_a_lost_claim_is_an_expiry(void **state)
{
    static const enum lock_end ends[] = {LOCK_END_STOPPED, LOCK_END_STOPPED, LOCK_END_DIED};
    const struct instance_facts facts = {.has_ended = true, .cause.code = CAUSE_CLAIM_LOST};
    struct leader_history leaders = {
        .count = 3,
        .ring = {{.at_ms = 0, .term = 1, .leader = 1, .cause = LEADER_HISTORY_FORMED},
                 {.at_ms = 2, .term = 1, .cause = LEADER_HISTORY_NO_QUORUM},
                 {.at_ms = 3, .term = 1, .leader = 1, .cause = LEADER_HISTORY_RESUMED}}};
    struct lock_queue_entry c;

    (void)state;
    s = state_new();
    lock_history_catch_up(&h, s, 1);
    for (uint64_t lease = 1; lease <= 3; lease++) {
        lock_queue_init(&c, "m", 1, lease);
        c.member = 1;
        c.yields_when_asked = true;
        apply(lock_queue_enter_txn(&c, "v", 1, 10));
    }
    for (uint64_t lease = 1; lease <= 3; lease++) {
        const struct state_op revoke = {.type = STATE_OP_REVOKE, .lease = lease};

        apply(lock_end_txn_with_facts(&revoke, ends[lease - 1], &facts));
    }
    const struct lock_log *log = lock_history_find(&h, "m", 1)->log;
    for (uint32_t i = 1; i <= 3; i++) {
        const struct lock_change *end = &log->changes[i];

        assert_string_equal(lock_analysis_cause_word(end), i < 3 ? "expired" : "died");
        assert_true(end[-1].fence && !lock_change_is_unused_expiry(end));
        /* The second holder began after the quorum had returned. */
        assert_int_equal(lock_analysis_expired_without_quorum(log, end, &leaders), i == 1);
    }
    lock_history_done(&h);
    state_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_file_keeps_the_newest_causes_of_each_lock),
        cmocka_unit_test(test_a_stop_for_a_lost_claim_is_an_expiry),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
