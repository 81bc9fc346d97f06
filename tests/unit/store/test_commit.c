/* Tests of commit.h, through store.h: the way of each batch, and what a crash leaves. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <poll.h>

#include "../../lib/scale.h"
#include "base/err.h"
#include "rig.h"

enum { QUARTER = 64 * 3968 - 80 }; /* this payload fills a quarter of the journal exactly */

static void write_by_journal(int batches, size_t payload_size)
{
    for (int i = 0; i < batches; i++) {
        assert_true(rig_write(rig_entry(payload_size)));
    }
}

static void assert_survives_a_crash(void)
{
    fixture_assert_loads(rig.store, &rig.story.log, rig.story.base.index);
    rig_crash();
    rig_start();
}

/* Takes the last rig_entry() out of the story. */
static void forget_entry(void)
{
    fixture_log_cut(&rig.story.log, rig.story.log.count);
    rig.story.term--;
}

/* ---- By the journal ---- */

static void a_batch_is_durable_without_a_commit(void **state)
{
    (void)state;
    rig_start();
    uint64_t bytes = store_log_bytes(rig.store);
    write_by_journal(3, 100);
    assert_false(rig.committer->is_committing);
    assert_int_equal(store_log_bytes(rig.store), bytes + 3 * (STORE_ENTRY_HEADER_SIZE + 100));
    assert_survives_a_crash();
}

static void the_timer_makes_a_tail_due(void **state)
{
    (void)state;
    rig_start();
    struct pollfd event = {store_event_fd(rig.store), POLLIN, 0};
    write_by_journal(1, 10);
    rig_pass(STORE_TAIL_MS - 1);
    write_by_journal(1, 10);
    assert_false(rig.committer->is_committing);
    assert_int_equal(poll(&event, 1, 60000), 1);
    rig_pass(1);
    assert_int_equal(rig_end_commit(), 0);
    assert_int_equal(poll(&event, 1, 0), 0);
}

static void a_large_tail_is_due(void **state)
{
    (void)state;
    rig.journal_bytes = 4 << 20;
    rig_start();
    write_by_journal(4, QUARTER);
    assert_false(rig.committer->is_committing);
    write_by_journal(1, QUARTER);
    assert_true(rig.committer->is_committing);
}

static void a_commit_leaves_the_batch_in_flight_to_the_journal(void **state)
{
    (void)state;
    rig_start();
    write_by_journal(1, 10);
    rig_submit(rig_entry(10));
    rig_commit_tail();
    rig_end_sync();
    assert_survives_a_crash();
}

static void a_batch_wraps_around_the_end_of_the_file(void **state)
{
    (void)state;
    rig_start();
    write_by_journal(1, 10);
    write_by_journal(2, QUARTER);
    assert_int_equal(rig_end_commit(), 0);
    write_by_journal(2, QUARTER);
    assert_survives_a_crash();
}

static void a_trim_that_empties_the_tail_keeps_its_cut(void **state)
{
    (void)state;
    rig_start();
    write_by_journal(5, 10);
    rig_commit_tail();
    fixture_log_cut(&rig.story.log, 3);
    write_by_journal(1, 10);
    assert_true(rig_write(rig_trim(3)));
    rig_commit_tail();
    assert_survives_a_crash();
    assert_int_equal(rig.info.log_base.index, 3);
}

/* LMDB has 1 to 3, the tail that is written 4 to 6, and the other one 7 to 11. The first two also
 * have outdated entries. */
static void loads_cross_lmdb_and_both_tails(void **state)
{
    struct raft_entry out[16];

    (void)state;
    rig_start();
    write_by_journal(5, 100);
    rig_commit_tail();
    fixture_log_cut(&rig.story.log, 4);
    write_by_journal(5, 100);
    rig_pass(STORE_TAIL_MS);
    fixture_log_cut(&rig.story.log, 7);
    write_by_journal(5, 100);
    for (uint64_t bytes = 0; bytes < 1200; bytes++) {
        uint32_t count = store_load_entries(rig.store, 1, 16, bytes, out);

        assert_int_equal(count, bytes < 100 ? 1 : bytes / 100);
        for (uint32_t i = 0; i < count; i++) {
            fixture_assert_entry(&rig.story.log, i + 1, &out[i]);
            blob_unref(out[i].data);
        }
    }
    fixture_log_cut(&rig.story.log, 2);
    write_by_journal(1, 100);
    assert_survives_a_crash();
}

static void assert_waits_for_the_disk(void)
{
    rig_pass(2000); /* asserts that nothing completes */
    (void)rig_complete();
}

static void a_batch_waits_for_a_hanging_sync(void **state)
{
    (void)state;
    rig_start();
    rig_submit(rig_entry(10));
    assert_waits_for_the_disk();
}

/* ---- Direct ---- */

static void a_batch_above_a_quarter_is_direct(void **state)
{
    (void)state;
    rig_start();
    write_by_journal(1, QUARTER);
    assert_false(rig_write(rig_entry(QUARTER + 1)));
    write_by_journal(1, 10);
    assert_survives_a_crash();
}

static void pages_are_free_only_after_their_commit(void **state)
{
    (void)state;
    rig_start();
    write_by_journal(4, QUARTER);
    rig_submit(rig_entry(10));
    assert_int_equal(rig.committer->batch_route, STORE_DIRECT_WAITS);
    rig_crash();
    forget_entry();
    rig_start();
    write_by_journal(4, QUARTER);
    rig_submit(rig_entry(10));
    assert_waits_for_the_disk();
    write_by_journal(1, QUARTER);
    assert_survives_a_crash();
}

static void a_snapshot_is_direct(void **state)
{
    (void)state;
    rig_start();
    write_by_journal(5, 10);
    fixture_log_cut(&rig.story.log, 3);
    struct store_batch batch = rig_trim(2);
    batch.clears_log = true;
    assert_false(rig_write(batch));
    assert_survives_a_crash();
}

static void a_trim_beyond_the_log_is_direct(void **state)
{
    (void)state;
    rig_start();
    write_by_journal(1, 10);
    fixture_log_add(&rig.story.log, 1, 10, 1);
    assert_false(rig_write(rig_trim(2)));
    write_by_journal(1, 10);
    assert_survives_a_crash();
}

static void a_trim_that_entries_depend_on_is_direct(void **state)
{
    (void)state;
    rig_start();
    write_by_journal(2, 10);
    fixture_log_cut(&rig.story.log, 2);
    (void)rig_entry(20); /* it is trimmed before it was written */
    struct store_batch batch = rig_entry(10);
    fixture_story_trim(&rig.story, 2, &batch);
    assert_false(rig_write(batch));
    assert_survives_a_crash();
}

static void a_stop_writes_both_tails_and_the_batch_that_waits(void **state)
{
    (void)state;
    rig_start();
    write_by_journal(4, QUARTER);
    rig_submit(rig_entry(10));
    rig_stop();
    fixture_remove(rig_path(STORE_JOURNAL_NAME));
    rig_open();
}

/* ---- Little space ---- */

/* Leaves the first direct batch in flight. Returns the payload of the batches before it. */
static uint64_t write_until_direct(void)
{
    enum { PAYLOAD = 19000 };

    for (uint64_t bytes = 0;; bytes += PAYLOAD) {
        rig_submit(rig_entry(PAYLOAD));
        if (rig.committer->batch_route != STORE_BY_JOURNAL) {
            return bytes;
        }
        rig_end_sync();
    }
}

/* The node learns only after a commit that the disk is low, and then needs space for deletes. */
static void tails_leave_a_part_of_the_reserve(void **state)
{
    (void)state;
    rig.reserve_bytes = 1 << 20;
    rig_start();
    assert_in_range(write_until_direct(), rig.reserve_bytes / 2, rig.reserve_bytes / 4 * 3);
    assert_false(rig_complete());
    assert_survives_a_crash();
}

static void tails_count_as_used_reserve(void **state)
{
    struct store_space space;

    (void)state;
    rig_start();
    write_by_journal(2, QUARTER);
    store_space_get(rig.store, &space);
    assert_in_range(space.log_reserved_bytes, rig.reserve_bytes - 3 * QUARTER,
                    rig.reserve_bytes - 2 * QUARTER);
    assert_int_equal(space.journal_only_bytes, 2 * (STORE_ENTRY_HEADER_SIZE + QUARTER));
}

static void a_replay_fits_into_the_map(void **state)
{
    (void)state;
    rig.config.map_size = 512 << 10;
    rig_start();
    assert_true(write_until_direct() > 0);
    rig_crash();
    forget_entry();
    rig_start();
}

static void a_full_map_loses_only_the_batch_that_does_not_fit(void **state)
{
    (void)state;
    rig.config.map_size = 512 << 10;
    rig_start();
    write_by_journal(1, QUARTER);
    rig_submit(rig_entry(QUARTER));
    assert_int_equal(rig_end_commit(), 0); /* the tail goes first */
    assert_int_equal(rig_end_commit(), -RD_EMAP_FULL);
    rig_stop();
    forget_entry();
    rig_start();
}

/* ---- Everything at random ---- */

static bool one_in(uint64_t n)
{
    return prng_range(&rig.story.prng, 0, n) == 0;
}

static void move_lmdb_at_random(void)
{
    if (one_in(15)) {
        rig_pass(STORE_TAIL_MS);
    }
    if (one_in(8) && rig.committer->is_committing) {
        assert_int_equal(rig_end_commit(), 0);
    }
}

static void random_batches_survive_crashes(void **state)
{
    (void)state;
    prng_seed(&rig.story.prng, fixture_seed());
    rig_start();
    for (uint32_t step = 0; step < scaled(500); step++) {
        struct store_batch batch = fixture_story_next(&rig.story, one_in(15) ? QUARTER / 2 : 3000);

        batch.clears_log =
            batch.trim_to && batch.trim_to->index == rig.story.log.count && one_in(2);
        rig_submit(batch);
        move_lmdb_at_random();
        (void)rig_complete();
        move_lmdb_at_random();
        fixture_assert_loads(rig.store, &rig.story.log, rig.story.base.index);
        if (one_in(20)) {
            (one_in(5) ? rig_stop : rig_crash)();
            rig_start();
        }
    }
}

#define WITH_RIG(test) cmocka_unit_test_setup_teardown(test, rig_setup, rig_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_RIG(a_batch_is_durable_without_a_commit),
        WITH_RIG(the_timer_makes_a_tail_due),
        WITH_RIG(a_large_tail_is_due),
        WITH_RIG(a_commit_leaves_the_batch_in_flight_to_the_journal),
        WITH_RIG(a_batch_wraps_around_the_end_of_the_file),
        WITH_RIG(a_trim_that_empties_the_tail_keeps_its_cut),
        WITH_RIG(loads_cross_lmdb_and_both_tails),
        WITH_RIG(a_batch_waits_for_a_hanging_sync),
        WITH_RIG(a_batch_above_a_quarter_is_direct),
        WITH_RIG(pages_are_free_only_after_their_commit),
        WITH_RIG(a_snapshot_is_direct),
        WITH_RIG(a_trim_beyond_the_log_is_direct),
        WITH_RIG(a_trim_that_entries_depend_on_is_direct),
        WITH_RIG(a_stop_writes_both_tails_and_the_batch_that_waits),
        WITH_RIG(tails_leave_a_part_of_the_reserve),
        WITH_RIG(tails_count_as_used_reserve),
        WITH_RIG(a_replay_fits_into_the_map),
        WITH_RIG(a_full_map_loses_only_the_batch_that_does_not_fit),
        WITH_RIG(random_batches_survive_crashes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
