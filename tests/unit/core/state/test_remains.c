/* Watches that resume at a revision with events, which the history has lost (remains.h). */
#include "core/state/internal.h"
#include "watching.h"

enum { SNAPSHOT_BYTES = 1 << 20 };

/* The keys with capital letters are outside the range "". */
static void overflow(void)
{
    change("X=1");
    change("X=2");
    state_set_history_limit(world.state, 0);
}

static uint64_t put_large(const char *key, int size)
{
    struct buf text = BUF_INIT;

    buf_printf(&text, "%s=%0*d", key, size, 0);
    change(buf_str(&text));
    buf_done(&text);
    return revision();
}

static struct state *snapshot_of(struct state *rows)
{
    buf_done(&file);
    saved_encode_for_snapshot(world.state, SNAPSHOT_BYTES, &file);
    saved_history_restore(rows, file.data, file.size, true);
    return rows;
}

static void snapshot(void)
{
    replace(snapshot_of(from_rows()));
}

/* The history of the sender begins after its last checkpoint. */
static void late_snapshot(void)
{
    struct state *rows = from_rows();

    overflow();
    replace(snapshot_of(rows));
    overflow();
}

static void restart_with_a_cut_file(void)
{
    struct buf saved = BUF_INIT;

    saved_history_encode(world.state, &OWNER, SIZE_MAX, &saved);
    crash_after_checkpoint();
    assert_null(saved_history_load(world.state, &OWNER, saved.data, saved.size - 1));
    buf_done(&saved);
}

static void crash_at_a_large_revision(void)
{
    put_large("X", 1000000);
    put_large("X", 1000000);
    crash_after_checkpoint();
    assert_true(file.size < SAVED_NEWEST_MAX);
}

static struct watch *strict_from(uint64_t start)
{
    const struct key_span all = {(const uint8_t *)"a", (const uint8_t *)"z", 1, 1};

    return watch_open(
        state_watches(world.state),
        &(struct watch_options){.span = all, .start_revision = start, .needs_deleted_value = true});
}

static void the_last_revision_of_a_range_outlasts_each_pair_of_losses(void **unused)
{
    void (*const losses[])(void) = {overflow,
                                    restart,
                                    crash_after_checkpoint,
                                    snapshot,
                                    late_snapshot,
                                    restart_with_a_cut_file,
                                    crash_at_a_large_revision};
    const size_t count = sizeof losses / sizeof *losses;

    (void)unused;
    for (size_t i = 0; i < count * count; i++) {
        change("a=1 b=1 -c X=1");
        uint64_t start = change("c=2 X=0 a=2 -b");
        change("Y=1");
        losses[i / count]();
        losses[i % count]();
        assert_string_equal(read_all(strict_from(start)), "c=2 a=2<1 -b<1 ");
        expect("b", start, "-b<1 ");
        expect_filtered("c", start, true, "");
        state_set_history_limit(world.state, 1 << 20);
    }
}

static void a_crash_keeps_the_newest_revision_as_it_was(void **unused)
{
    (void)unused;
    change("a=1 b=1 c=1");
    uint64_t start = change("c=2 a=2 -b");
    crash_after_checkpoint();
    expect("", start, "c=2<1 a=2<1 -b<1 ");
    change("a=3 -c");
    crash_after_checkpoint();
    expect("", start, "c=2<1 a=2<1 -b<1 a=3<2 -c<2 ");
}

static void a_later_change_in_the_gap_cancels_the_watch(void **unused)
{
    (void)unused;
    uint64_t start = change("a=1");
    change("b=1");
    overflow();
    expect("", start, "compacted");
    expect("a", start, "a=1 ");
    state_compact_history(world.state, start + 1);
    expect("a", start, "compacted");
}

static void a_version_that_is_lost_cancels_the_watch(void **unused)
{
    (void)unused;
    uint64_t start = put_large("a", SAVED_NEWEST_MAX);
    change("a=2");
    crash_after_checkpoint();
    expect("", start, "compacted");
}

static void no_delete_lacks_a_previous_value_that_was_asked_for(void **unused)
{
    (void)unused;
    put_large("b", SAVED_NEWEST_MAX);
    uint64_t start = change("a=1 -b");
    crash_after_checkpoint();
    struct watch *w = strict_from(start);
    assert_string_equal(read_all(w), "compacted");
    assert_int_equal(watch_restart_revision(w), start + 1);
    expect("", start, "-b a=1 ");

    put_large("b", SAVED_REMAINS_MAX);
    start = change("c=1 -b");
    overflow();
    restart();
    assert_string_equal(read_all(strict_from(start)), "compacted");
    expect("", start, "c=1 -b ");
}

static void a_watch_keeps_its_place_in_a_revision_that_leaves(void **unused)
{
    (void)unused;
    struct watch *w = watch_from("", 0, false), *moved = watch_from("", 0, false);
    uint64_t start = change("c=1 X=1 a=1 d=1 b=1");
    expect_event(w, 'c');
    overflow();
    expect_event(w, 'a');
    assert_int_equal(watch_progress_revision(w), start - 1);
    assert_string_equal(read_all(w), "d=1 b=1 ");

    expect_event(moved, 'c');
    struct state *old = world.state;
    world.state = snapshot_of(from_rows());
    change("X=3");
    state_replace(world.state, old);
    assert_string_equal(read_all(moved), "compacted");
}

static void busy_keys_take_bounded_space_and_displace_no_quiet_one(void **unused)
{
    char key[16];

    (void)unused;
    change("a=1");
    uint64_t start = change("a=2");
    state_set_history_limit(world.state, 0);
    for (unsigned i = 0; i < 6000; i++) {
        (void)snprintf(key, sizeof key, "X/%u", i % 1000);
        put_large(key, 1000);
    }
    assert_true(world.state->history->kept_old_revisions.count < 2 * SUMMARY_PARTS_MAX);
    crash_after_checkpoint();
    assert_true(file.size < SAVED_SUMMARY_MAX + SAVED_REMAINS_MAX);
    expect("", start, "a=2<1 ");
}

static void a_replaced_version_is_freed(void **unused)
{
    (void)unused;
    uint64_t start = change("X=0 a=1");
    state_set_history_limit(world.state, 0);
    for (unsigned i = 0; i < 4; i++) {
        put_large("X", 1000000);
    }
    assert_int_equal(world.state->history->kept_old_revisions.changes[0].after->value_size, 0);
    expect("", start, "a=1 ");
}

static void a_revision_is_kept_whole_or_not_at_all(void **unused)
{
    struct state_txn *txn = txn_new();
    char text[16];

    (void)unused;
    for (unsigned i = 0; i <= REMAINS_CHANGES_MAX; i++) {
        (void)snprintf(text, sizeof text, "k%03u=1", i);
        change(text);
    }
    struct state_op all = op_delete("k");
    all.end = (const uint8_t *)"l";
    all.end_size = 1;
    txn_then(txn, all);
    uint64_t start = world_apply(&world, NULL, txn).revision;
    overflow();
    restart();
    expect("", start, "compacted");
    mem_free(txn);
}

static void a_damaged_checkpoint_gives_no_wrong_event(void **unused)
{
    (void)unused;
    uint64_t start = change("c=1 a=1");
    overflow();
    crash_after_checkpoint();
    for (size_t i = 0; i < file.size; i++) {
        file.data[i] ^= 1;
        crash();
        saved_history_restore(world.state, file.data, file.size, false);
        expect("", start, "compacted");
        file.data[i] ^= 1;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_last_revision_of_a_range_outlasts_each_pair_of_losses),
        TEST(a_crash_keeps_the_newest_revision_as_it_was),
        TEST(a_later_change_in_the_gap_cancels_the_watch),
        TEST(a_version_that_is_lost_cancels_the_watch),
        TEST(no_delete_lacks_a_previous_value_that_was_asked_for),
        TEST(a_watch_keeps_its_place_in_a_revision_that_leaves),
        TEST(busy_keys_take_bounded_space_and_displace_no_quiet_one),
        TEST(a_replaced_version_is_freed),
        TEST(a_revision_is_kept_whole_or_not_at_all),
        TEST(a_damaged_checkpoint_gives_no_wrong_event),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
