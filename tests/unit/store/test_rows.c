/* Tests of rows.h, through store.h: rows and mark are written together, or not at all. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "base/err.h"
#include "fixture.h"
#include "store/files.h"
#include "store/record.h"
#include "store/rows.h"

struct seen { /* "key=value " for each row */
    char text[4096];
    size_t size;
};

static int see(void *arg, const void *key, size_t key_size, const void *value, size_t value_size)
{
    struct seen *s = arg;

    s->size +=
        (size_t)snprintf(s->text + s->size, sizeof s->text - s->size, "%.*s=%.*s ", (int)key_size,
                         (const char *)key, (int)value_size, (const char *)value);
    return 0;
}

static struct store_row row(const char *key, const char *value)
{
    return (struct store_row){.key = key,
                              .key_size = strlen(key),
                              .value = value,
                              .value_size = value ? strlen(value) : 0,
                              .deleted = !value};
}

static void wait_checkpoint(struct store *s)
{
    struct pollfd ready = {.fd = store_state_event_fd(s), .events = POLLIN};
    int code;

    assert_int_equal(poll(&ready, 1, 10000), 1);
    assert_true(store_state_take_result(s, &code));
    assert_int_equal(code, 0);
    assert_false(store_state_take_result(s, &code));
}

static void checkpoint(struct store *s, bool anew, const struct store_row *rows, uint32_t count,
                       raft_index index)
{
    const struct store_checkpoint f = {
        .replaces_all_rows = anew,
        .rows = rows,
        .rows_count = count,
        .applied = {.last_entry = {.index = index, .term = 3}, .revision = 4, .digest = 5}};

    assert_true(store_state_is_idle(s));
    store_state_submit(s, &f);
    wait_checkpoint(s);
}

static raft_index load(const char *dir, struct seen *seen)
{
    struct store_info info;
    struct store_applied mark;
    struct store *s = fixture_open(dir, &info);

    *seen = (struct seen){0};
    assert_int_equal(store_state_load(s, see, seen, &mark), 0);
    store_close(s);
    if (mark.last_entry.index) {
        assert_int_equal(mark.last_entry.term, 3);
        assert_int_equal(mark.revision, 4);
        assert_int_equal(mark.digest, 5);
    }
    raft_index index = mark.last_entry.index;
    raft_point_done(&mark.last_entry);
    return index;
}

static void rows_are_kept_changed_and_deleted(void **state)
{
    struct store_info info;
    struct seen seen;
    const struct store_row first[] = {row("b", "1"), row("a", "2"), row("c", "3")};
    const struct store_row second[] = {row("a", NULL), row("b", "4"), row("b", "5"),
                                       row("gone", NULL)};

    assert_int_equal(load(*state, &seen), 0);
    assert_string_equal(seen.text, "");
    struct store *s = fixture_open(*state, &info);
    assert_int_equal(store_start(s), 0);
    checkpoint(s, true, first, 3, 7);
    checkpoint(s, false, second, 4, 9);
    store_close(s);
    assert_int_equal(load(*state, &seen), 9);
    assert_string_equal(seen.text, "b=5 c=3 ");
}

/* The place of the key gets another row, as if its key had the same hash. */
static void collide(MDB_txn *txn, MDB_dbi dbi)
{
    static char other[] = "\3\0\xff"
                          "ab"
                          "1";
    MDB_cursor *cursor;
    MDB_val name, value;

    assert_int_equal(mdb_cursor_open(txn, dbi, &cursor), 0);
    assert_int_equal(mdb_cursor_get(cursor, &name, &value, MDB_LAST), 0);
    assert_int_equal(
        mdb_cursor_put(cursor, &name, &(MDB_val){sizeof other - 1, other}, MDB_CURRENT), 0);
    mdb_cursor_close(cursor);
}

static void long_keys_with_one_hash_stay_apart(void **state)
{
    char key[601] = "", expected[700];
    struct store_info info;
    struct store_env env;
    struct seen seen;
    MDB_txn *txn;
    MDB_dbi dbi;

    memset(key, 'k', sizeof key - 1);
    const struct store_row rows[] = {row(key, "2"), row(key, "3"), row(key, NULL)};
    struct store *s = fixture_open(*state, &info);
    assert_int_equal(store_start(s), 0);
    checkpoint(s, true, rows, 1, 7);
    store_close(s);
    assert_int_equal(store_env_open(*state, STORE_ENV_STATE, 1 << 24, &env), 0);
    assert_int_equal(store_env_open_database(env.mdb, STORE_NAME_ROWS, 0, &dbi), 0);
    assert_int_equal(mdb_txn_begin(env.mdb, NULL, 0, &txn), 0);
    collide(txn, dbi);
    assert_int_equal(store_env_end_txn(&txn, 0), 0);
    store_env_close(&env);
    for (uint32_t i = 0; i < 3; i++) {
        s = fixture_open(*state, &info);
        assert_int_equal(store_start(s), 0);
        checkpoint(s, false, &rows[i], 1, 8);
        store_close(s);
        (void)load(*state, &seen);
        (void)snprintf(expected, i < 2 ? sizeof expected : sizeof "-ab=1 ", "%cab=1 %s=%u ", 0xff,
                       key, i + 2);
        assert_string_equal(seen.text, expected);
    }
}

static void a_complete_checkpoint_replaces_all_rows(void **state)
{
    struct store_info info;
    struct seen seen;
    const struct store_row rows[] = {row("a", "1"), row("b", "2")};

    struct store *s = fixture_open(*state, &info);
    assert_int_equal(store_start(s), 0);
    checkpoint(s, true, rows, 2, 7);
    checkpoint(s, true, rows + 1, 1, 8);
    checkpoint(s, false, NULL, 0, 9); /* only the mark changes */
    store_close(s);
    assert_int_equal(load(*state, &seen), 9);
    assert_string_equal(seen.text, "b=2 ");
}

static void the_running_checkpoint_is_finished_at_the_end(void **state)
{
    struct store_info info;
    struct seen seen;
    const struct store_row rows[] = {row("a", "1")};
    const struct store_checkpoint f = {
        .replaces_all_rows = true,
        .rows = rows,
        .rows_count = 1,
        .applied = {.last_entry = {.index = 7, .term = 3}, .revision = 4, .digest = 5}};

    struct store *s = fixture_open(*state, &info);
    assert_int_equal(store_start(s), 0);
    store_state_submit(s, &f);
    assert_false(store_state_is_idle(s)); /* not idle before the result was taken */
    store_close(s);
    assert_int_equal(load(*state, &seen), 7);
    assert_string_equal(seen.text, "a=1 ");
}

static void a_checkpoint_that_does_not_fit_changes_nothing(void **state)
{
    struct store_info info;
    struct seen seen;
    static char big[3 * 1024 * 1024];
    const struct store_row small[] = {row("a", "1")};
    struct store_row large[] = {
        {.key = "a", .key_size = 1, .deleted = true},
        {.key = "b", .key_size = 1, .value = big, .value_size = sizeof big}};
    const struct store_checkpoint f = {
        .rows = large, .rows_count = 2, .applied = {.last_entry = {.index = 9}}};
    struct store_config config = fixture_config(*state);
    struct store *s;
    int code = 0;

    config.map_size = 1024 * 1024;
    assert_int_equal(store_open(&config, &s, &info), 0);
    assert_int_equal(store_start(s), 0);
    checkpoint(s, true, small, 1, 7);
    fixture_capture_begin();
    store_state_submit(s, &f);
    struct pollfd ready = {.fd = store_state_event_fd(s), .events = POLLIN};
    assert_int_equal(poll(&ready, 1, 10000), 1);
    assert_true(store_state_take_result(s, &code));
    assert_int_equal(code, -RD_EMAP_FULL);
    assert_non_null(strstr(fixture_capture_end(), "the state does not fit into map_size"));
    checkpoint(s, false, NULL, 0, 8); /* later checkpoints work */
    store_close(s);
    assert_int_equal(load(*state, &seen), 8);
    assert_string_equal(seen.text, "a=1 ");
}

/* ---- Snapshots in parts ---- */

static void stage(struct store *s, bool anew, const struct store_row *rows, uint32_t count)
{
    store_state_submit(
        s, &(struct store_checkpoint){
               .is_staged = true, .replaces_all_rows = anew, .rows = rows, .rows_count = count});
    wait_checkpoint(s);
}

static void take_staged(struct store *s, const struct store_row *last, raft_index index)
{
    store_state_submit(
        s, &(struct store_checkpoint){
               .promotes_staged_rows = true,
               .rows = last,
               .rows_count = 1,
               .applied = {.last_entry = {.index = index, .term = 3}, .revision = 4, .digest = 5}});
    wait_checkpoint(s);
}

static size_t staged_count(const char *dir)
{
    struct store_env env;
    MDB_txn *txn;
    MDB_dbi dbi;
    MDB_stat stat;

    assert_int_equal(store_env_open_read_only(dir, STORE_ENV_STATE, &env),
                     0); /* checks all pages */
    assert_int_equal(store_env_open_database(env.mdb, STORE_NAME_STAGED, 0, &dbi), 0);
    assert_int_equal(mdb_txn_begin(env.mdb, NULL, MDB_RDONLY, &txn), 0);
    assert_int_equal(mdb_stat(txn, dbi, &stat), 0);
    mdb_txn_abort(txn);
    store_env_close(&env);
    return stat.ms_entries;
}

static void staged_rows_replace_the_old_ones_at_once(void **state)
{
    static char large[20000];
    struct store_info info;
    struct store_applied mark;
    struct store_row read;
    struct seen seen;
    const struct store_row old[] = {row("a", "1"), {"b", 1, large, sizeof large, false}};
    const struct store_row parts[] = {row("dropped", "2"), row("c", "3"), row("d", "4"),
                                      row("e", "5"), row("f", "6")};

    struct store *s = fixture_open(*state, &info);
    assert_int_equal(store_start(s), 0);
    checkpoint(s, true, old, 2, 7);
    stage(s, true, parts, 1);
    stage(s, true, parts + 1, 1);
    checkpoint(s, false, parts, 1, 8);
    stage(s, false, parts + 2, 1);
    struct store_snapshot *before = store_snapshot_open(s, &mark);
    assert_int_equal(mark.last_entry.index, 8);
    take_staged(s, parts + 3, 20);
    checkpoint(s, false, parts + 4, 1, 21);
    assert_int_equal(store_snapshot_next(before, &read), 1);
    assert_memory_equal(read.key, "a", 1);
    store_snapshot_close(before);
    store_close(s);
    assert_int_equal(staged_count(*state), 0);
    assert_int_equal(load(*state, &seen), 21);
    assert_string_equal(seen.text, "c=3 d=4 e=5 f=6 ");
}

/* The last row is out of order, like that of a long key, which is stored under a hash. */
static void the_rows_of_a_snapshot_fill_their_pages(void **state)
{
    enum { COUNT = 1200, VALUE_SIZE = 1024 };
    static const char value[VALUE_SIZE];
    static char keys[COUNT][8];
    static struct store_row rows[COUNT];
    const struct store_row early = row("a", "1");
    struct store_info info;
    struct store_stats stats;
    struct store_applied mark;
    struct store_row read;

    for (unsigned i = 0; i < COUNT; i++) {
        (void)snprintf(keys[i], sizeof keys[i], "k%04u", i);
        rows[i] = (struct store_row){keys[i], strlen(keys[i]), value, sizeof value, false};
    }
    struct store *s = fixture_open(*state, &info);
    assert_int_equal(store_start(s), 0);
    stage(s, true, rows, COUNT / 2);
    stage(s, false, rows + COUNT / 2, COUNT / 2);
    take_staged(s, &early, 20);
    store_stats_get(s, &stats);
    assert_in_range(stats.state_bytes, COUNT * VALUE_SIZE, COUNT * VALUE_SIZE * 3 / 2);
    struct store_snapshot *stored = store_snapshot_open(s, &mark);
    for (unsigned i = 0; i <= COUNT; i++) {
        assert_int_equal(store_snapshot_next(stored, &read), 1);
        assert_memory_equal(read.key, i ? keys[i - 1] : "a", read.key_size);
    }
    assert_int_equal(store_snapshot_next(stored, &read), 0);
    store_snapshot_close(stored);
    store_close(s);
}

static void a_start_deletes_staged_rows(void **state)
{
    struct store_info info;
    struct seen seen;
    const struct store_row rows[] = {row("a", "1"), row("b", "2")};

    struct store *s = fixture_open(*state, &info);
    assert_int_equal(store_start(s), 0);
    checkpoint(s, true, rows, 1, 7);
    stage(s, true, rows + 1, 1);
    store_close(s);
    assert_int_equal(load(*state, &seen), 7);
    assert_string_equal(seen.text, "a=1 ");
    assert_int_equal(staged_count(*state), 1);
    s = fixture_open(*state, &info);
    assert_int_equal(store_start(s), 0);
    store_close(s);
    assert_int_equal(staged_count(*state), 0);
    assert_int_equal(load(*state, &seen), 7);
    assert_string_equal(seen.text, "a=1 ");
}

/* ---- Damage ---- */

static void flip_record(MDB_txn *txn, MDB_dbi named, void *name)
{
    MDB_val key = {strlen(name), name};
    MDB_val value;
    uint8_t copy[256];

    assert_int_equal(mdb_get(txn, named, &key, &value), 0);
    assert_true(value.mv_size < sizeof copy);
    memcpy(copy, value.mv_data, value.mv_size);
    copy[20] ^= 1;
    value.mv_data = copy;
    assert_int_equal(mdb_put(txn, named, &key, &value, 0), 0);
}

static void drop_record(MDB_txn *txn, MDB_dbi named, void *name)
{
    MDB_val key = {strlen(name), name};

    assert_int_equal(mdb_del(txn, named, &key, NULL), 0);
}

static void damage_is_found_out(const char *dir, fixture_edit_cb *damage)
{
    struct store_info info;
    struct store_applied mark;
    struct seen seen = {0};
    const struct store_row rows[] = {row("a", "1")};

    struct store *s = fixture_open(dir, &info);
    assert_int_equal(store_start(s), 0);
    checkpoint(s, true, rows, 1, 7);
    store_close(s);
    fixture_edit(dir, "state", damage, (char[]){STORE_NAME_APPLIED});
    s = fixture_open(dir, &info);
    fixture_capture_begin();
    assert_int_equal(store_state_load(s, see, &seen, &mark), -RD_ECORRUPT);
    assert_non_null(strstr(fixture_capture_end(), "the state cannot be read"));
    store_close(s);
}

static void a_damaged_mark_is_found(void **state)
{
    damage_is_found_out(*state, flip_record);
}

static void a_lost_mark_is_found(void **state)
{
    damage_is_found_out(*state, drop_record);
}

/* It opens state/ alone, because a store would refuse the directory. */
static void checkpoint_in_format_2(void *dir)
{
    const struct store_row one = row("a", "1");
    const struct store_checkpoint f = {
        .format = 2, .rows = &one, .rows_count = 1, .applied.last_entry.index = 7};
    struct store_env env;

    assert_int_equal(store_env_open(dir, STORE_ENV_STATE, FIXTURE_MAP_SIZE, &env), 0);
    _exit(err_raftd_exit_status(store_rows_write_offline(&env, &f)));
}

static void assert_format_is_not_raised(char *dir, fixture_edit_cb *damage)
{
    fixture_edit(dir, STORE_ENV_STATE, damage, (char[]){STORE_NAME_FMT});
    fixture_capture_begin();
    int status = fixture_child(checkpoint_in_format_2, dir);
    assert_non_null(strstr(fixture_capture_end(), "the state cannot be written"));
    assert_int_equal(status, err_raftd_exit_status(-RD_ECORRUPT));
}

static void no_row_is_written_if_the_format_cannot_be_raised(void **state)
{
    struct seen seen;

    assert_int_equal(load(*state, &seen), 0);
    assert_format_is_not_raised(*state, flip_record);
    fixture_edit(*state, STORE_ENV_STATE, flip_record, (char[]){STORE_NAME_FMT}); /* repairs it */
    assert_int_equal(load(*state, &seen), 0);
    assert_string_equal(seen.text, "");
    assert_format_is_not_raised(*state, drop_record);
}

/* ---- A kill at any moment ---- */

static void write_until_killed(void *arg)
{
    struct store_info info;
    char a[24];
    char b[24];
    struct store *s = fixture_open(arg, &info);

    assert_int_equal(store_start(s), 0);
    for (raft_index i = 1;; i++) { /* both rows contain the index of the mark */
        (void)snprintf(a, sizeof a, "%llu", (unsigned long long)i);
        (void)snprintf(b, sizeof b, "%llu", (unsigned long long)i);
        const struct store_row rows[] = {row("x", a), row("y", b)};
        checkpoint(s, i == 1, rows, 2, i);
        if (i == 20) {
            (void)raise(SIGKILL);
        }
    }
}

static void rows_and_mark_survive_a_kill_together(void **state)
{
    struct seen seen;
    char want[64];

    assert_int_equal(fixture_child(write_until_killed, *state), 1000 + SIGKILL);
    raft_index index = load(*state, &seen);
    assert_int_equal(index, 20);
    (void)snprintf(want, sizeof want, "x=%llu y=%llu ", (unsigned long long)index,
                   (unsigned long long)index);
    assert_string_equal(seen.text, want);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(staged_rows_replace_the_old_ones_at_once, fixture_setup,
                                        fixture_teardown),
        cmocka_unit_test_setup_teardown(the_rows_of_a_snapshot_fill_their_pages, fixture_setup,
                                        fixture_teardown),
        cmocka_unit_test_setup_teardown(a_start_deletes_staged_rows, fixture_setup,
                                        fixture_teardown),
        cmocka_unit_test_setup_teardown(rows_are_kept_changed_and_deleted, fixture_setup,
                                        fixture_teardown),
        cmocka_unit_test_setup_teardown(long_keys_with_one_hash_stay_apart, fixture_setup,
                                        fixture_teardown),
        cmocka_unit_test_setup_teardown(a_complete_checkpoint_replaces_all_rows, fixture_setup,
                                        fixture_teardown),
        cmocka_unit_test_setup_teardown(the_running_checkpoint_is_finished_at_the_end,
                                        fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(a_checkpoint_that_does_not_fit_changes_nothing,
                                        fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(a_lost_mark_is_found, fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(a_damaged_mark_is_found, fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(no_row_is_written_if_the_format_cannot_be_raised,
                                        fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(rows_and_mark_survive_a_kill_together, fixture_setup,
                                        fixture_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
