/* The history over a stop (saved_history.h), and watches that pass a gap in it (watch.h). */
#include "core/state/internal_keys.h"
#include "core/state/summary.h"
#include "watching.h"

enum { EMPTY_SUMMARY_SIZE = 18 };

/* ---- The saved history ---- */

static const char STORY[] = "a=1 b=1 a=2<1 -b<1 c=1 c=2<1 -c<2 c=3 b=2 -a<2 ";

static void tell_story(void)
{
    change("a=1 b=1");
    change("a=2");
    change("-b c=1 c=2 -c c=3");
    change("b=2 -a");
}

static void the_history_survives_stops(void **unused)
{
    (void)unused;
    restart();
    tell_story();
    const struct state_history_stats before = state_get_history_stats(world.state);
    for (unsigned i = 0; i < 2; i++) {
        restart();
        const struct state_history_stats after = state_get_history_stats(world.state);

        assert_memory_equal(&before, &after, sizeof before);
        expect("", 1, STORY);
    }
    assert_true(file.size < before.bytes);
    expect("", change("b=3"), "b=3<2 ");
}

static void a_revision_that_a_crash_left_is_saved_as_it_is(void **unused)
{
    (void)unused;
    change("a=1 b=1 c=1");
    uint64_t rebuilt = change("a=2 -b -c c=2");
    crash();
    change("a=3");
    restart();
    expect("", rebuilt, "-b -c a=2 c=2 a=3<2 ");
    expect("", rebuilt - 1, "compacted");
}

static void a_state_behind_the_file_takes_its_own_revisions(void **unused)
{
    (void)unused;
    tell_story();
    struct state *behind = from_rows();
    change("b=3 d=1");
    change("-b -c d=2");
    save(SIZE_MAX);
    replace(behind);
    assert_true(load());
    expect("", 1, STORY);
    expect("", change("b=3 d=1"), "b=3<2 d=1 ");
}

static void a_file_with_a_gap_is_refused(void **unused)
{
    (void)unused;
    change("a=1");
    save(SIZE_MAX);
    change("b=1");
    change("-b"); /* the keys are the same again */
    crash();
    assert_false(load());

    struct state *behind = from_rows();
    change("b=1");
    state_compact_history(world.state, revision());
    save(SIZE_MAX);
    replace(behind);
    assert_false(load());
    expect("", revision(), "-b ");
}

static void a_file_of_other_data_is_refused(void **unused)
{
    const struct saved_history_owner others[] = {{.cluster_id = OWNER.cluster_id},
                                                 {.store_id = OWNER.store_id}};

    change("a=1");
    state_compact_history(world.state, change("b=1"));
    save(SIZE_MAX);
    crash();
    assert_non_null(saved_history_load(world.state, &others[0], file.data, file.size));
    assert_non_null(saved_history_load(world.state, &others[1], file.data, file.size));
    world_done(&world);
    (void)setup(unused);
    change("a=other");
    change("b=1");
    crash();
    assert_false(load());
}

/* Returns the oldest revision. What is there has to be the end of the story. */
static uint64_t load_a_part(void)
{
    crash();
    if (!load()) {
        expect("", revision(), "-a b=2 ");
        return revision() + 1;
    }
    uint64_t oldest = state_get_history_stats(world.state).oldest_revision;
    const char *from[] = {"a=1", "a=1", "a=2", "-b", "b=2"};
    const uint64_t changes[] = {10, 10, 8, 7, 2};

    assert_int_equal(state_get_history_stats(world.state).changes_count, changes[oldest - 1]);
    expect("", oldest, strstr(STORY, from[oldest - 1]));
    return oldest;
}

static void a_cut_or_damaged_file_gives_a_shorter_history(void **unused)
{
    (void)unused;
    tell_story();
    save(SIZE_MAX);
    const size_t size = file.size - EMPTY_SUMMARY_SIZE;
    uint64_t last = UINT64_MAX;
    for (size_t at = 0; at < size; at++) {
        file.size = at;
        uint64_t oldest = load_a_part();

        assert_true(oldest > 1 && oldest <= last);
        last = oldest;
        file.size = size;
        file.data[at] ^= (uint8_t)(1 << at % 8);
        assert_int_equal(load_a_part(), oldest);
        file.data[at] ^= (uint8_t)(1 << at % 8);
    }
    assert_int_equal(load_a_part(), 1);
    save(size - 1);
    assert_int_equal(load_a_part(), 2);
    save(80);
    assert_int_equal(file.size, 0);
}

static void level_1_saves_nothing(void **unused)
{
    (void)unused;
    change("a=1");
    save(SIZE_MAX);
    assert_int_equal(file.size, 0);
    struct state *behind = from_rows();
    raise_level();
    save(SIZE_MAX);
    replace(behind);
    assert_false(load());
}

/* ---- Gaps ---- */

static void an_unchanged_key_needs_no_history(void **unused)
{
    (void)unused;
    uint64_t put = change("a=1 b=1 c=1 d=1");
    change("x=1");
    change("x=2");
    crash();
    change("x=3 b=2 -c b=3");
    change("c=2");
    expect("a", put + 1, "");
    expect("b", put + 1, "b=2<1 b=3<2 ");
    expect("c", put + 1, "-c<1 c=2 ");
    expect("a", put, "compacted");
    expect("b", put, "compacted");
    expect("", put + 1, "compacted");
    struct watch *w = watch_from("d", put + 1, false);
    assert_int_equal(watch_progress_revision(w), put);
    assert_string_equal(read_all(w), "");
    assert_int_equal(watch_progress_revision(w), revision());
    change("-d");
    assert_string_equal(read_all(w), "-d<1 ");
}

static void a_key_that_may_have_changed_is_compacted(void **unused)
{
    (void)unused;
    uint64_t start = change("a=1 b=1 c=1 d=1 e=1 f=1") + 1;
    change("a=0 d=0");
    change("a=2 -b -c d=2");
    change("c=2 e=2 -f");
    crash(); /* the versions before the newest revision are unknown */
    change("d=3 g=1");
    for (const char *key = "a\0b\0c\0d\0e\0f\0g\0h\0"; *key; key += 2) {
        expect(key, start, "compacted");
    }
}

static void without_puts_only_a_deletion_counts(void **unused)
{
    (void)unused;
    uint64_t start = change("a=1 b=1 c=1") + 1;
    change("a=2 b=2 -c c=2");
    change("x=1");
    crash();
    change("b=3 -b");
    expect_filtered("a", start, true, "");
    expect_filtered("b", start, true, "-b<3 ");
    expect_filtered("c", start, true, "compacted");
}

static void an_open_watch_passes_a_snapshot(void **unused)
{
    (void)unused;
    change("a=1 b=1");
    struct state *old = from_rows();
    change("b=0");
    change("b=2");
    change("x=1");
    struct state *snapshot = from_rows();
    replace(old);
    struct watch *a = watch_from("a", 0, false), *b = watch_from("b", 0, false);
    struct watch *future = watch_from("b", revision() + 5, false);
    state_replace(snapshot, old);
    world.state = snapshot;
    change("a=2 b=3");
    change("b=4");
    assert_string_equal(read_all(a), "a=2<1 ");
    assert_string_equal(read_all(b), "compacted");
    assert_string_equal(read_all(future), "b=4<3 ");
}

static void an_event_is_not_repeated_when_its_revision_is_dropped(void **unused)
{
    (void)unused;
    struct watch *w = watch_from("a", change("a=1") + 1, false);
    change("a=2 b=1");
    change("a=3");
    expect_event(w, 'a');
    assert_int_equal(watch_progress_revision(w), revision() - 1);
    while (state_get_history_stats(world.state).oldest_revision < revision()) {
        state_set_history_limit(world.state, state_get_history_stats(world.state).bytes - 1);
    }
    assert_string_equal(read_all(w), "a=3<2 ");
}

static void a_snapshot_keeps_the_place_inside_a_revision(void **unused)
{
    (void)unused;
    struct watch *w = watch_from("", 0, false);
    change("a=1 b=1 c=1");
    expect_event(w, 'a');
    struct state *old = world.state;
    world.state = from_rows();
    change("d=1");
    state_replace(world.state, old);
    assert_string_equal(read_all(w), "b=1 c=1 d=1 ");
}

/* A revision that is rebuilt from the rows has its changes in the order of the keys. */
static void a_snapshot_with_another_order_hides_no_event(void **unused)
{
    (void)unused;
    struct watch *partial = watch_from("", 0, false), *unread = watch_from("a", 0, false);
    change("c=1 a=1 b=1");
    expect_event(partial, 'c');
    struct state *old = world.state;
    world.state = from_rows();
    change("d=1");
    state_replace(world.state, old);
    assert_string_equal(read_all(unread), "a=1 ");
    assert_string_equal(read_all(partial), "compacted");
}

static void the_history_overflows_during_the_search(void **unused)
{
    struct watch_event e;

    (void)unused;
    uint64_t start = change("a=1 b=1") + 1;
    change("x=1");
    change("x=2");
    crash();
    change("x=3 a=0 a=2");
    change("x=4 b=2");
    struct watch *a = watch_from("a", start, false), *b = watch_from("b", start, false);
    assert_int_equal(watch_read(a, &(uint64_t){1}, &e), WATCH_LATER);
    assert_int_equal(watch_read(b, &(uint64_t){1}, &e), WATCH_LATER);
    state_set_history_limit(world.state, 0);
    assert_string_equal(read_all(a), "compacted");
    assert_string_equal(read_all(b), "b=2<1 ");
}

/* The keys with capital letters are outside the range "". */
static void a_quiet_range_needs_no_history(void **unused)
{
    (void)unused;
    uint64_t start = change("a=1") + 1;
    change("X=1");
    struct watch *open = watch_from("", start, false);
    change("X=2");
    change("X=3");
    state_set_history_limit(world.state, 0);
    assert_string_equal(read_all(open), "");
    watch_close(open);
    state_set_history_limit(world.state, 1 << 20);
    change("b=1");
    for (unsigned i = 0; i < 3; i++) {
        expect("", start, "b=1 ");
        expect("absent", 1, "");
        expect("", start - 1, "a=1 b=1 ");
        expect("", start - 2, "compacted");
        restart();
    }
    state_set_history_limit(world.state, 0);
    change("-b");
    change("X=4");
    expect("", revision() - 2, "compacted");
    expect("b", start, "compacted");
    crash();
    expect("absent", start, "compacted");
}

/* The offset in the file after the summary that begins here, and after its checksum. */
static size_t end_of_summary(const uint8_t *at)
{
    struct cursor in = cursor_over(at, file.size - (size_t)(at - file.data));
    struct change_summary summary = summary_decode(&in);

    summary_done(&summary);
    return file.size - in.left + sizeof(uint32_t);
}

static void the_summary_joins_the_file_or_is_dropped(void **unused)
{
    (void)unused;
    change("a=1");
    state_set_history_limit(world.state, 0);
    change("b=1");
    state_set_history_limit(world.state, 1 << 20);
    change("-a -b");
    uint64_t start = change("c=1") + 1;
    change("X=1");
    change("X=2");
    struct state *behind = from_rows();
    change("d=1");
    save(150); /* the last two revisions */
    replace(behind);
    assert_true(load());
    assert_int_equal(state_get_history_stats(world.state).oldest_revision, revision());
    expect("", start, "");
    expect("", start - 2, "compacted");
    expect("a", 1, "compacted");
    expect("d", 1, "");
    const size_t end =
        end_of_summary((uint8_t *)memmem(file.data, file.size, "\xff\xff\xff\xff", 4) + 4);
    for (size_t at = 0; at < file.size; at++) {
        file.data[at] ^= 1;
        crash();
        (void)load();
        expect("", start, at < end ? "compacted" : "");
        file.data[at] ^= 1;
    }
}

/* A checkpoint that a snapshot has written can reach further back than a truncated file. */
static void a_cut_file_hides_no_change_of_a_longer_history(void **unused)
{
    (void)unused;
    struct buf snapshot = BUF_INIT;
    const uint64_t start = change("a=1");

    change("b=1");
    change("c=1");
    saved_encode_for_snapshot(world.state, 1 << 20, &snapshot);
    save(SIZE_MAX);
    for (size_t size = 0; size <= file.size; size++) {
        crash();
        saved_history_restore(world.state, snapshot.data, snapshot.size, false);
        (void)saved_history_load(world.state, &OWNER, file.data, size);
        const bool has_b = state_get_history_stats(world.state).oldest_revision <= start + 1;

        expect("", start + 1, "b=1 c=1 ");
        expect("", start, has_b ? "a=1 b=1 c=1 " : "compacted");
    }
    buf_done(&snapshot);
}

static void a_quiet_range_outlasts_crashes(void **unused)
{
    (void)unused;
    uint64_t last = change("a=1");
    for (int i = 0; i < 3; i++) {
        change("1=1");
        change("2=1");
        crash_after_checkpoint();
    }
    change("b=1");
    expect("", last + 1, "b=1 ");
    expect("", last, "a=1 b=1 ");
    expect("", last - 1, "compacted");
    change("1=2");
    crash_after_checkpoint();
    expect("", last + 1, "compacted");
}

static void an_outdated_or_damaged_summary_is_not_used(void **unused)
{
    (void)unused;
    uint64_t start = change("1=1");
    change("1=2");
    crash_after_checkpoint();
    for (size_t i = 0, end = end_of_summary(file.data + 2 * sizeof(uint64_t)); i < end; i++) {
        file.data[i] ^= 1;
        crash();
        saved_history_restore(world.state, file.data, file.size, true);
        expect("", start, "compacted");
        file.data[i] ^= 1;
    }
    change("a=1");
    change("1=3");
    crash();
    saved_history_restore(world.state, file.data, file.size, true);
    expect("", start, "compacted");
}

static void a_single_missed_put_is_made_up_for(void **unused)
{
    (void)unused;
    uint64_t start = change("a=1 b=1 c=1 d=1") + 1;
    change("a=2 b=2 c=2");
    change("c=3 d=2");
    change("x=1");
    crash();
    change("-b");
    expect("a", start, "a=2 ");
    expect("b", start, "b=2 -b<2 ");
    expect("c", start, "compacted");
    expect("d", start, "d=2 ");
    expect("a", start - 1, "compacted");
}

static void no_watch_starts_below_a_compaction(void **unused)
{
    (void)unused;
    change("a=1");
    change("x=1");
    uint64_t compacted = change("x=2");
    change("x=3");
    state_compact_history(world.state, compacted);
    state_compact_history(world.state, compacted - 1);
    expect("a", compacted - 1, "compacted");
    restart();
    expect("a", compacted - 1, "compacted");
    struct state *old = from_rows();
    assert_null(saved_history_load(old, &OWNER, file.data, file.size));
    change("x=4");
    crash();
    state_replace(world.state, old);
    expect("a", compacted - 1, "compacted");
    expect("a", compacted, "");
}

/* The client may know a version of the key that is lost. */
static void no_watch_passes_a_loss_of_entries(void **unused)
{
    (void)unused;
    uint64_t start = change("a=1") + 1;
    state_skip_entry(world.state, world.index = 5000, 1);
    internal_record_data_loss(world.state, 1000, NULL);
    state_skip_revisions(world.state, 1000 - revision(), NULL);
    change("x=1");
    change("x=2");
    crash();
    expect("a", start, "compacted");
    expect("a", 999, "compacted");
    expect("a", 1000, ""); /* Go resumes here if its watch began before the first write */
}

static void no_watch_passes_a_loss_at_level_1(void **unused)
{
    (void)unused;
    change("a=1");
    state_skip_revisions(world.state, 1000, NULL);
    raise_level();
    expect("a", 20, "compacted");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_history_survives_stops),
        TEST(a_revision_that_a_crash_left_is_saved_as_it_is),
        TEST(a_state_behind_the_file_takes_its_own_revisions),
        TEST(a_file_with_a_gap_is_refused),
        TEST(a_file_of_other_data_is_refused),
        TEST(a_cut_or_damaged_file_gives_a_shorter_history),
        cmocka_unit_test_setup_teardown(level_1_saves_nothing, setup_level_1, teardown),
        TEST(an_unchanged_key_needs_no_history),
        TEST(a_key_that_may_have_changed_is_compacted),
        TEST(without_puts_only_a_deletion_counts),
        TEST(an_open_watch_passes_a_snapshot),
        TEST(an_event_is_not_repeated_when_its_revision_is_dropped),
        TEST(a_snapshot_keeps_the_place_inside_a_revision),
        TEST(a_snapshot_with_another_order_hides_no_event),
        TEST(the_history_overflows_during_the_search),
        TEST(a_quiet_range_needs_no_history),
        TEST(the_summary_joins_the_file_or_is_dropped),
        TEST(a_cut_file_hides_no_change_of_a_longer_history),
        TEST(a_quiet_range_outlasts_crashes),
        TEST(an_outdated_or_damaged_summary_is_not_used),
        TEST(a_single_missed_put_is_made_up_for),
        TEST(no_watch_starts_below_a_compaction),
        TEST(no_watch_passes_a_loss_of_entries),
        cmocka_unit_test_setup_teardown(no_watch_passes_a_loss_at_level_1, setup_level_1, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
