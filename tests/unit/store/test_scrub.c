/* The checks of a running store: the look at its files, and the scrub. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/crc.h"
#include "base/mem.h"
#include "fixture.h"

enum { ROWS = 600, KEY_MAX = 600, VALUE_MAX = 9000, ENTRIES = 300, PAGE = 4096 };

static struct {
    const char *dir;
    struct store *store;
    struct prng prng;
    char keys[ROWS][KEY_MAX];
    uint64_t hashes[ROWS]; /* 0: there is no such row */
    uint64_t digest;
    raft_index index;
} t;

/* ---- An auditor whose digest is the sum of the rows' hashes ---- */

static uint64_t hash_of(const struct store_row *row)
{
    return hash64(hash64(1, row->key, row->key_size), row->value, row->value_size);
}

static void *sum_open(void)
{
    return mem_zalloc(sizeof(uint64_t));
}

static void sum_count(void *sum, const struct store_row *row)
{
    *(uint64_t *)sum += row->deleted ? 0 - hash_of(row) : hash_of(row);
}

static bool sum_matches(void *sum, const struct store_applied *mark)
{
    return *(uint64_t *)sum == mark->digest;
}

static const struct store_digest_checker auditor = {sum_open, sum_count, sum_matches, mem_free};

/* ---- A store with short and long keys, and small and large values ---- */

static void submit(const struct store_checkpoint *c)
{
    struct pollfd ready = {.fd = store_state_event_fd(t.store), .events = POLLIN};
    int code;

    store_state_submit(t.store, c);
    do {
        assert_int_equal(poll(&ready, 1, 60000), 1);
    } while (!store_state_take_result(t.store, &code));
    assert_int_equal(code, 0);
}

/* Changes each `every`-th row, or deletes it. */
static void checkpoint(uint32_t every, bool anew)
{
    static uint8_t bytes[2 * VALUE_MAX];
    static struct store_row rows[ROWS];
    struct store_checkpoint c = {.replaces_all_rows = anew, .rows = rows};

    for (size_t i = 0; i < sizeof bytes; i++) {
        bytes[i] = (uint8_t)prng_range(&t.prng, 0, 255);
    }
    for (uint64_t i = prng_range(&t.prng, 0, ROWS) % every; i < ROWS; i += every) {
        struct store_row *row = &rows[c.rows_count++];

        (void)snprintf(t.keys[i], KEY_MAX, "key%05u", (unsigned)i);
        *row = (struct store_row){t.keys[i], i % 7 ? 8 : KEY_MAX, bytes + i,
                                  prng_range(&t.prng, 1, i % 2 ? VALUE_MAX : 900),
                                  every > 1 && prng_range(&t.prng, 0, 3) == 0};
        t.digest -= t.hashes[i];
        t.hashes[i] = row->deleted ? 0 : hash_of(row);
        t.digest += t.hashes[i];
    }
    c.applied =
        (struct store_applied){.last_entry = {.index = ++t.index, .term = 1}, .digest = t.digest};
    submit(&c);
}

static void start(void)
{
    struct store_info info;

    t.store = fixture_open(t.dir, &info);
    assert_int_equal(store_start(t.store), 0);
}

/* The restart brings all entries into LMDB. */
static int setup(void **state)
{
    struct fixture_log log = {0};

    (void)fixture_setup(state);
    memset(&t, 0, sizeof t);
    t.dir = *state;
    prng_seed(&t.prng, fixture_seed());
    start();
    for (uint32_t i = 0; i < ENTRIES; i++) {
        fixture_log_add(&log, 1, i % 2 ? 6000 : 100, i);
    }
    struct store_batch batch = fixture_batch(&log, 1, 1);
    batch.has_hard_state = true;
    batch.term = 1;
    fixture_write(t.store, &batch);
    store_close(t.store);
    fixture_log_done(&log);
    start();
    checkpoint(1, true);
    return 0;
}

static int teardown(void **state)
{
    store_close(t.store);
    return fixture_teardown(state);
}

static const char *path_of(const char *name)
{
    static char paths[2][PATH_MAX];
    static unsigned turn;

    turn = !turn;
    fixture_path(paths[turn], PATH_MAX, t.dir, name);
    return paths[turn];
}

static enum store_file_status scrub(void)
{
    struct store_finding found;

    store_scrub_begin(t.store, &auditor);
    while (!store_scrub_step(t.store, &found)) {
    }
    return found.status;
}

static void flip(const char *name, uint64_t offset, unsigned bit)
{
    const int fd = open(path_of(name), O_RDWR);
    uint8_t byte;

    assert_int_equal(pread(fd, &byte, 1, (off_t)offset), 1);
    byte ^= (uint8_t)(1U << bit);
    assert_int_equal(pwrite(fd, &byte, 1, (off_t)offset), 1);
    assert_int_equal(close(fd), 0);
}

static uint64_t size_of(const char *name)
{
    struct stat st;

    assert_int_equal(stat(path_of(name), &st), 0);
    return (uint64_t)st.st_size;
}

/* ---- The scrub ---- */

/* The parts arrive between its steps, and so does the switch. */
static void a_scrub_counts_staged_rows_only_after_the_switch(void **state)
{
    const struct store_row row = {"key00000", 8, "staged", 6, false};
    const struct store_checkpoint part = {
        .is_staged = true, .replaces_all_rows = true, .rows = &row, .rows_count = 1};
    struct store_finding found;

    (void)state;
    store_scrub_begin(t.store, &auditor);
    uint32_t steps = 0;
    for (; !store_scrub_step(t.store, &found); steps++) {
        submit(&part);
    }
    assert_int_equal(found.status, STORE_INTACT);
    store_scrub_begin(t.store, &auditor);
    for (uint32_t i = 0; i + 2 < steps; i++) {
        assert_false(store_scrub_step(t.store, &found));
    }
    submit(&(struct store_checkpoint){
        .promotes_staged_rows = true,
        .applied = {.last_entry = {.index = ++t.index, .term = 1}, .digest = hash_of(&row)}});
    while (!store_scrub_step(t.store, &found)) {
    }
    assert_int_equal(found.status, STORE_INTACT);
}

static void a_scrub_follows_the_checkpoints_between_its_steps(void **state)
{
    struct store_finding found;
    uint32_t steps = 0;

    (void)state;
    for (uint32_t round = 0; round < 5; round++) {
        store_scrub_begin(t.store, &auditor);
        for (uint32_t step = 0; !store_scrub_step(t.store, &found); step++, steps++) {
            const bool anew = round == 1 && step == 5;

            checkpoint(anew ? 1 : 3, anew);
        }
        assert_string_equal(found.text, "");
    }
    assert_true(steps > 5 * 5);
}

static enum store_file_status scrub_with_flip(const char *name, uint64_t offset, unsigned bit)
{
    flip(name, offset, bit);
    const enum store_file_status verdict = scrub();
    flip(name, offset, bit);
    return verdict;
}

/* Is this offset among the records of a leaf? The gap before them may have a copy from a split. */
static bool is_in_record(const uint8_t *file, size_t at)
{
    enum { FLAGS = 10, UPPER = 14, LEAF = 2 };
    const uint8_t *page = file + at / PAGE * PAGE;
    uint16_t flags, upper;

    memcpy(&flags, page + FLAGS, sizeof flags);
    memcpy(&upper, page + UPPER, sizeof upper);
    return flags == LEAF && at % PAGE >= upper;
}

/* Returns the offset of the last place in a record with these bytes. */
static uint64_t find(const char *name, const void *needle, size_t size)
{
    const size_t file_size = size_of(name);
    uint8_t *bytes = mem_alloc(file_size);
    const int fd = open(path_of(name), O_RDONLY);
    size_t at = file_size - size;

    assert_int_equal(pread(fd, bytes, file_size, 0), file_size);
    while (memcmp(bytes + at, needle, size) != 0 || !is_in_record(bytes, at)) {
        assert_true(at-- > 0);
    }
    mem_free(bytes);
    assert_int_equal(close(fd), 0);
    return at;
}

static void each_kind_of_damage_has_its_verdict(void **state)
{
    const char *const rows = "state/data.mdb", *const log = "log/data.mdb";
    const uint64_t row = find(rows, "key00598", 8);

    (void)state;
    assert_int_equal(scrub_with_flip(rows, row + 8, 0), STORE_ROWS_DAMAGED);
    assert_int_equal(scrub_with_flip(rows, row / PAGE * PAGE, 0), STORE_STATE_DAMAGED);
    assert_int_equal(scrub_with_flip(rows, PAGE + 16, 0), STORE_STATE_DAMAGED);
    assert_int_equal(scrub_with_flip(rows, find(rows, "applied", 7) + 20, 0), STORE_STATE_DAMAGED);
    assert_int_equal(scrub_with_flip(log, size_of(log) / 2 / PAGE * PAGE + 4, 0),
                     STORE_LOG_DAMAGED);
    assert_int_equal(scrub(), STORE_INTACT);
}

/* Changes a byte in the payload of this entry, which has to be a small one. */
static void damage_entry(raft_index index)
{
    struct raft_entry entry;

    assert_int_equal(store_load_entries(t.store, index, 1, 0, &entry), 1);
    flip("log/data.mdb", find("log/data.mdb", entry.data->data, entry.data->size), 0);
    blob_unref(entry.data);
}

static void checkpoint_at(raft_index index)
{
    t.index = index - 1;
    checkpoint(3, false);
}

static void damaged_entries_are_dropped_only_if_the_state_has_them_all(void **state)
{
    (void)state;
    checkpoint_at(200);
    damage_entry(11);
    assert_int_equal(scrub(), STORE_INTACT);
    assert_int_equal(store_scrub_entry_to_drop(t.store), 11);
    damage_entry(201);
    assert_int_equal(scrub(), STORE_LOG_DAMAGED);
    checkpoint_at(201);
    assert_int_equal(scrub(), STORE_INTACT);
    assert_int_equal(store_scrub_entry_to_drop(t.store), 201);
}

static void a_damaged_state_replaces_no_entry(void **state)
{
    (void)state;
    t.digest++;
    checkpoint_at(200);
    damage_entry(11);
    assert_int_equal(scrub(), STORE_LOG_DAMAGED);
}

/* Many flips hit free pages or the gaps in a page. */
static void no_flip_ends_the_process(void **state)
{
    uint32_t found = 0;

    (void)state;
    for (uint32_t i = 0; i < 60; i++) {
        const char *name = i % 2 ? "state/data.mdb" : "log/data.mdb";
        const uint64_t page = prng_range(&t.prng, 0, size_of(name) / PAGE - 1);
        const uint64_t offset = page * PAGE + prng_range(&t.prng, 0, i % 3 ? 40 : PAGE - 1);

        found += scrub_with_flip(name, offset, i % 8) > STORE_UNCHECKED;
    }
    assert_true(found > 20);
}

/* ---- The look ---- */

static void assert_look(enum store_file_status verdict, const char *words)
{
    const struct store_finding found = store_check_files(t.store);

    assert_int_equal(found.status, verdict);
    assert_non_null(strstr(found.text, words));
}

static void move(const char *from, const char *to)
{
    assert_int_equal(rename(path_of(from), path_of(to)), 0);
}

static void a_file_is_lost_while_its_name_leads_elsewhere(void **state)
{
    static const char *const names[] = {"log/data.mdb", "log/journal", "state/data.mdb"};

    (void)state;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        move(names[i], "away");
        assert_look(STORE_LOST, names[i]);
        fixture_copy_file(path_of("away"), path_of(names[i]));
        assert_look(STORE_LOST, "replaced");
        move("away", names[i]);
        assert_look(STORE_INTACT, "");
    }
}

static void a_look_that_fails_finds_no_loss(void **state)
{
    (void)state;
    move("state", "away");
    assert_int_equal(symlink("away", path_of("state")), 0);
    assert_look(STORE_INTACT, "");
    assert_int_equal(unlink(path_of("state")), 0);
    assert_int_equal(symlink("state", path_of("state")), 0);
    assert_look(STORE_UNCHECKED, "cannot be checked");
    assert_int_equal(scrub(), STORE_UNCHECKED);
    assert_int_equal(unlink(path_of("state")), 0);
    assert_int_equal(symlink("away", path_of("state")), 0);
    assert_look(STORE_INTACT, "");
}

static void a_moved_file_is_lost_although_its_path_cannot_be_followed(void **state)
{
    (void)state;
    move("state", "away");
    assert_int_equal(symlink("state", path_of("state")), 0);
    assert_look(STORE_LOST, "moved");
    assert_int_equal(unlink(path_of("state")), 0);
    move("away", "state");
    assert_look(STORE_INTACT, "");
}

static void a_file_that_was_cut_short_stays_lost(void **state)
{
    const uint64_t size = size_of("log/journal");

    (void)state;
    assert_int_equal(truncate(path_of("log/journal"), PAGE), 0);
    assert_look(STORE_LOST, "cut short");
    assert_int_equal(truncate(path_of("log/journal"), (off_t)size), 0);
    assert_look(STORE_LOST, "cut short");
}

static void an_older_copy_in_the_same_inode_is_a_loss(void **state)
{
    uint8_t metas[2 * PAGE];
    const int fd = open(path_of("state/data.mdb"), O_RDWR);

    (void)state;
    assert_int_equal(pread(fd, metas, sizeof metas, 0), sizeof metas);
    checkpoint(3, false);
    assert_look(STORE_INTACT, "");
    assert_int_equal(pwrite(fd, metas, sizeof metas, 0), sizeof metas);
    assert_look(STORE_LOST, "older copy");
    assert_int_equal(close(fd), 0);
}

#define store_test(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_scrub_counts_staged_rows_only_after_the_switch, setup,
                                        teardown),
        store_test(a_scrub_follows_the_checkpoints_between_its_steps),
        store_test(each_kind_of_damage_has_its_verdict),
        store_test(damaged_entries_are_dropped_only_if_the_state_has_them_all),
        store_test(a_damaged_state_replaces_no_entry),
        store_test(no_flip_ends_the_process),
        store_test(a_file_is_lost_while_its_name_leads_elsewhere),
        store_test(a_look_that_fails_finds_no_loss),
        store_test(a_moved_file_is_lost_although_its_path_cannot_be_followed),
        store_test(a_file_that_was_cut_short_stays_lost),
        store_test(an_older_copy_in_the_same_inode_is_a_loss),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
