/* Snapshots of the rows, through store.h: they do not change with later checkpoints, and may not
 * stay open for ever. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include <poll.h>

#include "base/err.h"
#include "base/mem.h"
#include "fixture.h"

enum { ROWS = 300, VALUE_SIZE = 3000 };

static char keys[ROWS][16];
static char values[ROWS][VALUE_SIZE];
static struct store_row rows[ROWS];

/* Every value contains the number of its checkpoint. */
static void checkpoint(struct store *s, raft_index index, uint32_t from, uint32_t count, bool anew)
{
    struct pollfd ready = {.fd = store_state_event_fd(s), .events = POLLIN};
    struct store_checkpoint f = {
        .replaces_all_rows = anew, .rows = rows + from, .rows_count = count};
    int code;

    f.applied.last_entry =
        (struct raft_log_point){.index = index, .term = 2, .chain_hash = 7, .membership_index = 1};
    f.applied.last_entry.membership = blob_copy("members", 7);
    f.applied.revision = index;
    f.applied.is_from_snapshot = index % 2;
    for (uint32_t i = 0; i < ROWS; i++) {
        (void)snprintf(keys[i], sizeof keys[i], "key%05u", i);
        memset(values[i], 0, VALUE_SIZE);
        memcpy(values[i], &index, sizeof index);
        rows[i] = (struct store_row){keys[i], strlen(keys[i]), values[i], VALUE_SIZE, false};
    }
    store_state_submit(s, &f);
    assert_int_equal(poll(&ready, 1, 10000), 1);
    assert_true(store_state_take_result(s, &code));
    assert_int_equal(code, 0);
    raft_point_done(&f.applied.last_entry);
}

/* About 28 MB, all rows replaced. */
static void checkpoint_large(struct store *s, raft_index index)
{
    static uint8_t value[90000];
    struct pollfd ready = {.fd = store_state_event_fd(s), .events = POLLIN};
    struct store_checkpoint f = {.rows = rows, .rows_count = ROWS, .applied = {.revision = index}};
    int code;

    f.applied.last_entry = (struct raft_log_point){.index = index, .term = 2, .chain_hash = 7};
    for (uint32_t i = 0; i < ROWS; i++) {
        (void)snprintf(keys[i], sizeof keys[i], "key%05u", i);
        rows[i] = (struct store_row){keys[i], strlen(keys[i]), value, sizeof value, false};
    }
    store_state_submit(s, &f);
    assert_int_equal(poll(&ready, 1, 60000), 1);
    assert_true(store_state_take_result(s, &code));
    assert_int_equal(code, 0);
}

static struct store *start(const char *dir)
{
    struct store_info info;
    struct store *s = fixture_open(dir, &info);

    assert_int_equal(store_start(s), 0);
    return s;
}

static void no_snapshot_without_a_checkpoint(void **state)
{
    struct store *s = start(*state);
    struct store_applied mark;

    assert_null(store_snapshot_open(s, &mark));
    assert_int_equal(mark.last_entry.index, 0);
    store_close(s);
}

static void a_snapshot_does_not_change(void **state)
{
    struct store *s = start(*state);
    struct store_snapshot *snapshots[3];
    struct store_applied mark;
    struct store_row row;

    checkpoint(s, 10, 0, ROWS, true);
    for (uint32_t i = 0; i < 3; i++) { /* several at once, of different moments */
        snapshots[i] = store_snapshot_open(s, &mark);
        assert_non_null(snapshots[i]);
        assert_int_equal(mark.last_entry.index, 10 + i);
        assert_int_equal(mark.last_entry.term, 2);
        assert_true(mark.last_entry.chain_hash == 7);
        assert_int_equal(mark.last_entry.membership_index, 1);
        assert_memory_equal(mark.last_entry.membership->data, "members", 7);
        assert_int_equal(mark.revision, 10 + i);
        assert_int_equal(mark.is_from_snapshot, (10 + i) % 2);
        raft_point_done(&mark.last_entry);
        checkpoint(s, 11 + i, 0, ROWS, false);
    }
    checkpoint(s, 20, 0, 5, true); /* nearly all rows are deleted */
    for (uint32_t i = 0; i < 3; i++) {
        uint32_t count = 0;
        int code;
        while ((code = store_snapshot_next(snapshots[i], &row)) == 1) {
            raft_index checkpointed_in;
            assert_int_equal(row.key_size, strlen(keys[count]));
            /* In order, and none is missing. */
            assert_memory_equal(row.key, keys[count], row.key_size);
            assert_int_equal(row.value_size, VALUE_SIZE);
            memcpy(&checkpointed_in, row.value, sizeof checkpointed_in);
            assert_int_equal(checkpointed_in, 10 + i);
            count++;
            if (count == ROWS / 2) {
                checkpoint(s, 21 + i, 0, 7, false); /* while they are read */
            }
        }
        assert_int_equal(code, 0);
        assert_int_equal(count, ROWS);
        /* The end is reported again. */
        assert_int_equal(store_snapshot_next(snapshots[i], &row), 0);
        store_snapshot_close(snapshots[i]);
    }
    store_close(s);
}

/* While it is open, its pages are not reused, so the file grows, and it has to be closed. */
static void a_snapshot_has_to_be_closed_when_the_file_grows(void **state)
{
    struct store *s = start(*state);
    struct store_applied mark;
    struct store_row row;
    raft_index index = 2;
    int code = 1;

    checkpoint(s, 1, 0, ROWS, true);
    struct store_snapshot *snapshot = store_snapshot_open(s, &mark);
    assert_non_null(snapshot);
    raft_point_done(&mark.last_entry);
    while (code == 1 && index < 250) {
        code = store_snapshot_next(snapshot, &row);
        checkpoint(s, index++, 0, ROWS, false);
    }
    assert_int_equal(code, -RD_ENOT_READY);
    assert_int_equal(store_snapshot_next(snapshot, &row), -RD_ENOT_READY);
    assert_in_range(index * ROWS * VALUE_SIZE, 40U << 20, 150U << 20); /* about 64 MiB */
    store_snapshot_close(snapshot);
    snapshot = store_snapshot_open(s, &mark); /* a new one can begin at once */
    assert_int_equal(mark.last_entry.index, index - 1);
    raft_point_done(&mark.last_entry);
    assert_int_equal(store_snapshot_next(snapshot, &row), 1);
    store_snapshot_close(snapshot);
    store_close(s);
}

/* Over a slow link a snapshot is open during several checkpoints, and each may replace all rows. */
static void a_large_state_may_be_read_for_longer(void **state)
{
    struct store *s = start(*state);
    struct store_applied mark;
    struct store_row row;

    checkpoint_large(s, 1);
    struct store_snapshot *snapshot = store_snapshot_open(s, &mark);
    assert_non_null(snapshot);
    for (raft_index index = 2; index < 5; index++) {
        assert_int_equal(store_snapshot_next(snapshot, &row), 1);
        checkpoint_large(s, index);
    }
    assert_int_equal(store_snapshot_next(snapshot, &row), 1);
    store_snapshot_close(snapshot);
    store_close(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(no_snapshot_without_a_checkpoint, fixture_setup,
                                        fixture_teardown),
        cmocka_unit_test_setup_teardown(a_snapshot_does_not_change, fixture_setup,
                                        fixture_teardown),
        cmocka_unit_test_setup_teardown(a_snapshot_has_to_be_closed_when_the_file_grows,
                                        fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(a_large_state_may_be_read_for_longer, fixture_setup,
                                        fixture_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
