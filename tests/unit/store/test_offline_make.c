/* Tests of offline_make.c, through offline.h: creating directories with data, and emptying them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "fixture.h"
#include "store/offline.h"
#include "store/unfinished.h"

static bool exists(const char *dir, const char *name)
{
    char path[PATH_MAX];
    struct stat st;

    fixture_path(path, sizeof path, dir, name);
    return lstat(path, &st) == 0;
}

/* ---- Make ---- */

static struct blob *membership_of(const void *arg, const struct uuid *store)
{
    (void)arg;
    return blob_copy(store->bytes, sizeof store->bytes);
}

/* Gives one row in each part. */
static bool next_row(void *given, struct store_checkpoint *part)
{
    static const struct store_row rows[] = {
        {.key = "a", .key_size = 1, .value = "1", .value_size = 1},
        {.key = "b", .key_size = 1, .value = "2", .value_size = 1}};
    uint32_t *count = given;

    part->rows = &rows[(*count)++];
    part->rows_count = 1;
    return *count < 2;
}

static int make(const char *dir)
{
    uint32_t given = 0;
    const struct store_initial_data b = {
        .id = FIXTURE_NODE,
        .cluster = {{1, 2, 3}},
        .applied = {.last_entry = {.index = 40, .term = 6, .chain_hash = 5, .membership_index = 40},
                    .revision = 30,
                    .digest = 4},
        .make_membership = membership_of,
        .next_rows = next_row,
        .arg = &given};

    return store_offline_make(dir, &b);
}

static int count_row(void *arg, const void *key, size_t key_size, const void *value,
                     size_t value_size)
{
    (void)key;
    (void)key_size;
    (void)value;
    (void)value_size;
    ++*(uint32_t *)arg;
    return 0;
}

static void assert_made(const char *dir)
{
    struct store_offline *o;
    uint32_t rows = 0;

    assert_false(exists(dir, "UNFINISHED"));
    assert_int_equal(store_offline_open(dir, false, &o), 0);
    const struct store_offline_info *f = store_offline_get_info(o);
    assert_int_equal(f->id, FIXTURE_NODE);
    assert_int_equal(f->cluster_id.bytes[1], 2);
    assert_int_equal(f->term, 6);
    assert_int_equal(f->vote, FIXTURE_NODE);
    assert_int_equal(f->log_base.index, 40);
    assert_int_equal(f->log_base.term, 6);
    assert_int_equal(f->log_base.chain_hash, 5);
    assert_int_equal(f->last_index, 40);
    assert_int_equal(f->first_index, 0);
    assert_int_equal(f->membership_index, 40);
    assert_memory_equal(f->membership->data, f->store_id.bytes, sizeof f->store_id.bytes);
    assert_int_equal(f->state_error, 0);
    assert_int_equal(f->applied.revision, 30);
    assert_int_equal(f->applied.digest, 4);
    assert_int_equal(store_offline_each_row(o, count_row, &rows), 0);
    assert_int_equal(rows, 2);
    store_offline_close(o);
    struct store_info info;
    struct store *s = fixture_open(dir, &info); /* raftd accepts it */
    assert_int_equal(info.log_base.index, 40);
    store_close(s);
}

static void a_missing_directory_is_made(void **state)
{
    char path[PATH_MAX];

    fixture_path(path, sizeof path, *state, "new");
    assert_int_equal(make(path), 0);
    assert_made(path);
}

static void an_empty_directory_is_accepted(void **state)
{
    assert_int_equal(make(*state), 0);
    assert_made(*state);
}

static void assert_not_empty(const char *dir, const char *found)
{
    fixture_capture_begin();
    assert_int_equal(make(dir), -RD_ENOT_EMPTY);
    const char *text = fixture_capture_end();
    assert_non_null(strstr(text, "the data directory is not empty"));
    assert_non_null(strstr(text, found));
}

static void a_directory_with_files_is_refused_and_unchanged(void **state)
{
    char path[PATH_MAX];

    fixture_path(path, sizeof path, *state, "diary");
    assert_int_equal(mkdir(path, 0700), 0);
    fixture_capture_begin();
    assert_int_equal(make(*state), -RD_ECONFIG); /* files of another program */
    assert_non_null(strstr(fixture_capture_end(), "diary"));
    assert_true(exists(*state, "diary"));
    assert_false(exists(*state, "log"));
    assert_int_equal(rmdir(path), 0);
    fixture_fill(*state);
    assert_not_empty(*state, "found=");
    struct store_info info;
    struct store *s = fixture_open(*state, &info);
    assert_int_equal(info.last_index, 1);
    store_close(s);
}

/* What an interrupted command leaves. */
static void leave_unfinished(const char *dir, const char *what)
{
    struct store_dir d;

    assert_int_equal(store_dir_open(dir, &d), 0);
    assert_int_equal(store_unfinished_set_flag(&d, what, FIXTURE_NODE), 0);
    store_dir_close(&d);
}

static void assert_raftd_refuses(const char *dir, const char *what)
{
    const struct store_config config = fixture_config(dir);

    fixture_capture_begin();
    assert_int_equal(fixture_open_code(&config), -RD_ECONFIG);
    const char *text = fixture_capture_end();
    assert_non_null(strstr(text, "was interrupted"));
    assert_non_null(strstr(text, what));
}

static void an_interrupted_restore_is_repeated(void **state)
{
    fixture_fill(*state); /* the data written so far */
    leave_unfinished(*state, "restore");
    assert_raftd_refuses(*state, "unfinished=restore");
    assert_int_equal(make(*state), 0);
    assert_made(*state);
}

static void an_interrupted_reset_is_not_empty(void **state)
{
    fixture_fill(*state);
    leave_unfinished(*state, "reset");
    assert_not_empty(*state, "found=");
    assert_raftd_refuses(*state, "unfinished=reset");
}

static void block_rows(const char *dir)
{
    char path[PATH_MAX];

    fixture_path(path, sizeof path, dir, "state");
    /* A file where a directory has to be. */
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    assert_true(fd >= 0);
    (void)close(fd);
}

static void a_failure_changes_nothing(void **state)
{
    leave_unfinished(*state, "restore");
    block_rows(*state);
    fixture_capture_begin();
    assert_int_not_equal(make(*state), 0);
    assert_non_null(strstr(fixture_capture_end(), "cannot be changed"));
    assert_false(exists(*state, "log"));
}

/* ---- Reset ---- */

static struct uuid store_of(const char *dir)
{
    struct store_offline *o;

    assert_int_equal(store_offline_open(dir, false, &o), 0);
    const struct store_offline_info *f = store_offline_get_info(o);
    struct uuid store = f->store_id;
    assert_int_equal(f->id, FIXTURE_NODE);
    store_offline_close(o);
    return store;
}

static void assert_reset(const char *dir, const struct uuid *before)
{
    raft_id id = 0;

    assert_int_equal(store_offline_reset(dir, &id), 0);
    assert_int_equal(id, FIXTURE_NODE);
    assert_false(exists(dir, "UNFINISHED"));
    struct uuid after = store_of(dir);
    assert_false(uuid_equal(&after, before));
    struct store_info info;
    struct store *s = fixture_open(dir, &info);
    assert_int_equal(info.term, 0);
    assert_int_equal(info.last_index, 0);
    store_close(s);
}

static void a_reset_keeps_the_node_only(void **state)
{
    fixture_fill(*state);
    const struct uuid before = store_of(*state);

    assert_false(store_offline_is_half_reset(*state));
    assert_reset(*state, &before);
}

/* It may be interrupted at each step. */
static void an_interrupted_reset_is_completed(void **state)
{
    static const char *const gone[] = {"",
                                       "state/data.mdb",
                                       "state/lock.mdb",
                                       "state",
                                       "log/data.mdb",
                                       "log/lock.mdb",
                                       "log/journal",
                                       "log"};
    const char *dir = *state;
    char path[PATH_MAX];

    for (size_t steps = 0; steps < sizeof gone / sizeof gone[0]; steps++) {
        fixture_fill(dir);
        const struct uuid before = store_of(dir);
        leave_unfinished(dir, "reset");
        for (size_t i = 1; i <= steps; i++) {
            fixture_path(path, sizeof path, dir, gone[i]);
            assert_true(unlink(path) == 0 || rmdir(path) == 0 || errno == ENOENT);
        }
        assert_true(store_offline_is_half_reset(dir));
        assert_raftd_refuses(dir, "unfinished=reset");
        assert_reset(dir, &before);
    }
}

static void half_a_store_is_enough_for_the_identity(void **state)
{
    char path[PATH_MAX];

    fixture_fill(*state);
    const struct uuid before = store_of(*state);
    fixture_path(path, sizeof path, *state, "log/data.mdb");
    assert_int_equal(unlink(path), 0);
    fixture_capture_begin();
    assert_reset(*state, &before);
    (void)fixture_capture_end();
}

static void a_reset_needs_a_store(void **state)
{
    char path[PATH_MAX];
    raft_id id;

    fixture_capture_begin();
    assert_int_equal(store_offline_reset(*state, &id), -RD_ECONFIG);
    assert_non_null(strstr(fixture_capture_end(), "there is no raftd store here"));
    fixture_path(path, sizeof path, *state, "nothing");
    fixture_capture_begin();
    assert_int_equal(store_offline_reset(path, &id), -RD_ECONFIG);
    (void)fixture_capture_end();
    assert_false(exists(*state, "nothing"));
}

static void a_store_in_use_is_not_reset(void **state)
{
    struct store_info info;
    struct store *s = fixture_open(*state, &info);
    raft_id id;

    fixture_capture_begin();
    assert_int_equal(store_offline_reset(*state, &id), -RD_ECONFIG);
    assert_non_null(strstr(fixture_capture_end(), "another process uses the data directory"));
    store_close(s);
}

#define MAKE_TEST(f) cmocka_unit_test_setup_teardown(f, fixture_setup, fixture_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        MAKE_TEST(a_missing_directory_is_made),
        MAKE_TEST(an_empty_directory_is_accepted),
        MAKE_TEST(a_directory_with_files_is_refused_and_unchanged),
        MAKE_TEST(an_interrupted_restore_is_repeated),
        MAKE_TEST(an_interrupted_reset_is_not_empty),
        MAKE_TEST(a_failure_changes_nothing),
        MAKE_TEST(a_reset_keeps_the_node_only),
        MAKE_TEST(an_interrupted_reset_is_completed),
        MAKE_TEST(half_a_store_is_enough_for_the_identity),
        MAKE_TEST(a_reset_needs_a_store),
        MAKE_TEST(a_store_in_use_is_not_reset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
