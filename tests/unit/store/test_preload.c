/* Tests of preload.h and long_work.h: reading from a cold disk at the start, and stopping at any
 * point. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/err.h"
#include "fixture.h"
#include "store/pages.h"
#include "store/preload.h"

/* ---- A disk that counts accesses ---- */

enum { PAGE = 4096, PAGES = 1 << 16 };

static struct disk {
    bool in_memory[PAGES]; /* pages that were read before */
    unsigned accesses;     /* calls that had to go to the disk */
    uint64_t end;          /* end of the bytes that were read */
} disk;

/* Replaces that of libc: a cold disk, whose kernel never reads ahead. */
ssize_t pread(int fd, void *out, size_t size, off_t offset)
{
    ssize_t n = syscall(SYS_pread64, fd, out, size, offset);
    bool is_missing = false;

    for (off_t at = offset / PAGE; n > 0 && at <= (offset + n - 1) / PAGE && at < PAGES; at++) {
        is_missing |= !disk.in_memory[at];
        disk.in_memory[at] = true;
    }
    disk.accesses += is_missing;
    if (n > 0 && (uint64_t)(offset + n) > disk.end) {
        disk.end = (uint64_t)(offset + n);
    }
    return n;
}

static off_t size_of(const char *dir, const char *name)
{
    char path[PATH_MAX];
    struct stat st;

    (void)snprintf(path, sizeof path, "%s/%s/data.mdb", dir, name);
    assert_int_equal(stat(path, &st), 0);
    return st.st_size;
}

enum { ENTRIES = 3000, ENTRY_SIZE = 1500 };

/* Entries in the order of their index. Some are replaced, and LMDB puts those on pages that
 * became free. */
static void fill(const char *dir)
{
    struct fixture_log log = {0};
    struct store_info info;
    struct store *s = fixture_open(dir, &info);
    uint64_t seq = 0;

    assert_int_equal(store_start(s), 0);
    while (log.count < ENTRIES) {
        raft_index first = log.count + 1;
        for (unsigned i = 0; i < 100; i++) {
            fixture_log_add(&log, 1, ENTRY_SIZE, log.count);
        }
        struct store_batch batch = fixture_batch(&log, ++seq, first);
        fixture_write(s, &batch);
    }
    store_close(s);
    fixture_log_done(&log);
}

static void a_cold_file_costs_few_accesses(void **state)
{
    const char *dir = *state;
    char path[PATH_MAX];

    fill(dir);
    off_t size = size_of(dir, "log");
    assert_true(size > ENTRIES * ENTRY_SIZE);
    fixture_path(path, sizeof path, dir, "log");
    disk = (struct disk){0};
    assert_int_equal(store_pages_check(path), 0);
    /* Each MiB. Before that, the two meta pages and the path to the end of each free list. */
    assert_in_range(disk.accesses, size / STORE_PRELOAD_CHUNK, size / STORE_PRELOAD_CHUNK + 10);
    for (off_t page = 0; page < size / PAGE; page++) {
        assert_true(disk.in_memory[page]);
    }
}

/* The rest of the file is not read: reserved blocks, and pages of an aborted transaction. */
static void only_what_is_in_use_is_read(void **state)
{
    const char *dir = *state;
    char path[PATH_MAX];

    fixture_fill(dir);
    off_t size = size_of(dir, "log");
    (void)snprintf(path, sizeof path, "%s/log/data.mdb", dir);
    assert_int_equal(truncate(path, size + (64 << 20)), 0);
    fixture_path(path, sizeof path, dir, "log");
    disk = (struct disk){0};
    assert_int_equal(store_pages_check(path), 0);
    assert_in_range(disk.end, 1, size);
}

/* ---- Progress ---- */

struct told {
    unsigned calls, end_at; /* 0: never */
    char what[8][64];       /* each kind of work, in order */
    unsigned kinds;
};

static int take_step(void *arg, const struct store_progress *step)
{
    struct told *t = arg;

    assert_true(step->done <= step->total);
    if (t->kinds == 0 || strcmp(t->what[t->kinds - 1], step->activity) != 0) {
        assert_true(t->kinds < 8);
        (void)snprintf(t->what[t->kinds++], sizeof t->what[0], "%s", step->activity);
    }
    return ++t->calls == t->end_at ? -RD_EINVALID : 0;
}

static int ignore_entry(void *arg, const struct raft_entry *entry)
{
    (void)arg;
    (void)entry;
    return 0;
}

static int ignore_row(void *arg, const void *key, size_t key_size, const void *value,
                      size_t value_size)
{
    (void)arg;
    (void)key;
    (void)key_size;
    (void)value;
    (void)value_size;
    return 0;
}

/* Everything that a start reads. */
static int start(const char *dir)
{
    static const struct raft_log_point nothing;
    const struct store_config config = fixture_config(dir);
    struct store_info info;
    struct store_applied mark = {0};
    struct store *s = NULL;
    int code = store_open(&config, &s, &info);

    if (code) {
        return code;
    }
    code = store_state_load(s, ignore_row, NULL, &mark);
    if (code == 0) {
        code = store_verify_log(s, &nothing, ignore_entry, NULL, &info);
    }
    raft_point_done(&mark.last_entry);
    store_close(s);
    return code;
}

static void put_rows(const char *dir)
{
    static const struct store_row rows[] = {{"a", 1, "1", 1, false}, {"b", 1, "2", 1, false}};
    const struct store_checkpoint checkpoint = {
        .rows = rows, .rows_count = 2, .applied = {.last_entry = {.index = 1, .term = 1}}};
    struct store_info info;
    struct store *s = fixture_open(dir, &info);

    assert_int_equal(store_start(s), 0);
    store_state_submit(s, &checkpoint);
    store_close(s); /* waits for it */
}

static void a_start_can_be_stopped_at_each_step(void **state)
{
    struct told whole = {0};

    fixture_fill(*state);
    put_rows(*state);
    store_set_progress_callback(take_step, &whole);
    assert_int_equal(start(*state), 0);
    assert_string_equal(whole.what[0], "reading the data");
    assert_string_equal(whole.what[1], "verifying the pages of the data");
    assert_string_equal(whole.what[whole.kinds - 2], "loading the state");
    assert_string_equal(whole.what[whole.kinds - 1], "verifying the log");
    for (unsigned i = 1; i <= whole.calls; i++) {
        struct told t = {.end_at = i};
        store_set_progress_callback(take_step, &t);
        fixture_capture_begin();
        int code = start(*state);
        const char *text = fixture_capture_end();
        assert_int_equal(code, -RD_EINVALID);
        assert_null(strstr(text, " error "));
        assert_int_equal(t.calls, i); /* nothing was read afterwards */
    }
    store_set_progress_callback(NULL, NULL);
    assert_int_equal(start(*state), 0);
}

#define WITH_DIR(test) cmocka_unit_test_setup_teardown(test, fixture_setup, fixture_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_DIR(a_cold_file_costs_few_accesses),
        WITH_DIR(only_what_is_in_use_is_read),
        WITH_DIR(a_start_can_be_stopped_at_each_step),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
