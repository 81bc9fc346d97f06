/* Space reserved beyond what LMDB uses: the arithmetic, and a reservation on a real file system. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fixture.h"
#include "store/reserve.h"

#define MIB (UINT64_C(1) << 20)

static void the_step_is_a_part_of_a_small_file_system(void **state)
{
    (void)state;
    assert_int_equal(store_reserve_step_bytes(UINT64_MAX), 64 * MIB);
    assert_int_equal(store_reserve_step_bytes(1024 * MIB), 64 * MIB);
    assert_int_equal(store_reserve_step_bytes(512 * MIB), 32 * MIB);
    assert_int_equal(store_reserve_step_bytes(32 * MIB), 2 * MIB);
    assert_int_equal(store_reserve_step_bytes(100000), 4096);
    assert_int_equal(store_reserve_step_bytes(0), 0);
}

static void it_is_extended_when_half_is_used(void **state)
{
    (void)state;
    const uint64_t step = 64 * MIB, limit = 1024 * MIB;

    assert_int_equal(store_reserve_target_end(0, 0, step, limit, false), step);
    assert_int_equal(store_reserve_target_end(1 * MIB, 65 * MIB, step, limit, false), 0);
    assert_int_equal(store_reserve_target_end(33 * MIB, 65 * MIB, step, limit, false), 0);
    assert_int_equal(store_reserve_target_end(33 * MIB + 1, 65 * MIB, step, limit, false),
                     97 * MIB + 1);
    /* A low reservation needs the whole step to recover. */
    assert_int_equal(store_reserve_target_end(33 * MIB, 65 * MIB, step, limit, true), 97 * MIB);
    assert_int_equal(store_reserve_target_end(33 * MIB, 97 * MIB, step, limit, true), 0);
}

static void nothing_is_reserved_beyond_the_map(void **state)
{
    (void)state;
    const uint64_t step = 64 * MIB;

    assert_int_equal(store_reserve_target_end(0, 0, step, 16 * MIB, false), 16 * MIB);
    assert_int_equal(store_reserve_target_end(10 * MIB, 16 * MIB, step, 16 * MIB, false), 0);
    assert_int_equal(store_reserve_target_end(10 * MIB, 16 * MIB, step, 16 * MIB, true), 0);
    assert_int_equal(store_reserve_target_end(16 * MIB, 16 * MIB, step, 16 * MIB, true), 0);
}

static struct store_space_need need_of(uint64_t size)
{
    struct store_space_need need = {0};

    store_need_add_record(size, 4096, &need);
    return need;
}

static void large_records_take_whole_pages(void **state)
{
    (void)state;
    assert_in_range(need_of(0).single_page_bytes, 1, 512);
    assert_in_range(need_of(900).single_page_bytes, 900, 2 * 1100);
    assert_int_equal(need_of(900).contiguous_bytes, 0);
    for (uint64_t size = 1000; size < 20000; size += 7) {
        assert_in_range(need_of(size).contiguous_bytes, size + 16, size + 2 * 4096);
        assert_in_range(need_of(size).single_page_bytes, 1, 256);
    }
    /* An overflow page also has a header. */
    assert_true(need_of(4096 - 16).contiguous_bytes >= 4096);
    assert_true(need_of(4096).contiguous_bytes >= 2 * 4096);
}

static uint64_t allocated(const char *dir)
{
    struct stat file;
    char path[4096];

    fixture_path(path, sizeof path, dir, "log/data.mdb");
    assert_int_equal(stat(path, &file), 0);
    assert_true(file.st_size < 1024 * 1024); /* the mapped file does not grow */
    return (uint64_t)file.st_blocks * 512;
}

static void blocks_are_allocated_ahead_of_the_file(void **state)
{
    struct store_reserve r;
    struct store_reserve_state now;
    struct store_env env;
    bool news = false;

    fixture_fill(*state);
    assert_int_equal(store_env_open(*state, "log", FIXTURE_MAP_SIZE, &env), 0);
    store_reserve_init(&r, &env);
    store_reserve_get_state(&r, &now);
    assert_false(now.is_space_low);
    assert_int_equal(store_reserve_refill(&r, &news), 0);
    store_reserve_get_state(&r, &now);
    assert_false(now.is_space_low || news);
    assert_true(now.wanted_bytes > 0 && now.wanted_bytes <= 64 * MIB);
    assert_true(now.reserved_ahead_bytes == now.wanted_bytes && now.free_bytes > 0);
    if (!r.cannot_preallocate) {
        assert_true(allocated(*state) >= now.wanted_bytes);
    }
    /* A large need at once. */
    const struct store_space_need much = {.contiguous_bytes = now.wanted_bytes,
                                          .single_page_bytes = MIB};
    assert_true(store_reserve_ensure_space(&r, &much, &news));
    store_reserve_get_state(&r, &now);
    assert_in_range(now.reserved_ahead_bytes, now.wanted_bytes + MIB / 2, now.wanted_bytes + MIB);
    /* A need above the size of the map is not a matter of the file system. */
    const struct store_space_need too_much = {.contiguous_bytes = 10 * (uint64_t)FIXTURE_MAP_SIZE};
    assert_true(store_reserve_ensure_space(&r, &too_much, &news));
    assert_false(news);
    store_env_close(&env);
}

static void rewrite(MDB_txn *txn, MDB_dbi named, void *arg)
{
    static char bytes[900];
    MDB_val value = {sizeof bytes, bytes};
    const uint32_t *rows = arg;

    for (uint32_t i = 0; i < *rows; i++) {
        MDB_val key = {sizeof i, &i};
        assert_int_equal(mdb_put(txn, named, &key, &value, 0), 0);
    }
}

static void use_free_pages(void *arg)
{
    const char *dir = arg;
    const struct store_space_need pages = {.single_page_bytes = MIB / 2};
    const struct store_space_need row = {.contiguous_bytes = 3 * MIB};
    struct store_reserve r;
    struct store_reserve_state now;
    struct store_env env;
    bool news = false;

    fixture_small_disk(dir, "size=16m");
    fixture_fill(dir);
    uint32_t rows = 1000;
    for (int i = 0; i < 6; i++) {
        fixture_edit(dir, "state", rewrite, &rows);
    }
    for (rows = 1; rows < 4; rows++) { /* pages that were freed just now are not reused at once */
        fixture_edit(dir, "state", rewrite, &rows);
    }
    fixture_fill_disk(dir);
    assert_int_equal(store_env_open(dir, "state", FIXTURE_MAP_SIZE, &env), 0);
    store_reserve_init(&r, &env);
    assert_int_equal(store_reserve_refill(&r, &news), STORE_RESERVE_AGAIN_MS);
    assert_true(news);
    store_reserve_get_state(&r, &now);
    assert_true(now.is_space_low && now.reserved_ahead_bytes < MIB / 2 && now.wanted_bytes == MIB);
    assert_true(store_reserve_ensure_space(&r, &pages, &news));
    assert_false(store_reserve_ensure_space(&r, &row, &news));
    store_env_close(&env);
}

/* Pages freed by earlier commits count for data that fits single pages. */
static void reusable_pages_count(void **state)
{
    int status = fixture_child(use_free_pages, *state);

    if (status == FIXTURE_NO_NAMESPACE) {
        skip(); /* no user namespaces on this machine */
    }
    assert_int_equal(status, 0);
}

static long page_size; /* 0: the real one */

long real_sysconf(int name) __asm__("__sysconf");

/* LMDB gives a new file the page size that this returns. A sanitizer calls it before it is
 * ready. */
__attribute__((no_sanitize("thread"))) long sysconf(int name)
{
    return name == _SC_PAGESIZE && page_size ? page_size : real_sysconf(name);
}

static uint64_t used_by(const struct store_env *env)
{
    MDB_envinfo info;

    assert_int_equal(mdb_env_info(env->mdb, &info), 0);
    return (info.me_last_pgno + 1) * env->page_size;
}

static void append_within_estimate(const struct store_env *env, uint8_t round, size_t size)
{
    struct store_space_need need = {.contiguous_bytes =
                                        (uint64_t)STORE_RESERVE_COMMIT_PAGES * env->page_size};
    const uint64_t before = used_by(env);
    MDB_txn *txn;

    assert_int_equal(mdb_txn_begin(env->mdb, NULL, 0, &txn), 0);
    for (uint8_t i = 0; i < 100; i++) {
        uint8_t name[] = {round, i};
        MDB_val key = {sizeof name, name}, value = {size, NULL};
        assert_int_equal(mdb_put(txn, env->named_records_dbi, &key, &value, MDB_RESERVE), 0);
        store_need_add_record(sizeof name + size, env->page_size, &need);
    }
    assert_int_equal(store_env_end_txn(&txn, 0), 0);
    assert_in_range(used_by(env) - before, 0, need.contiguous_bytes + need.single_page_bytes);
}

/* Each file is made with one page size, and opened on a system with another. */
static void the_estimate_covers_commits_with_any_page_size(void **state)
{
    static const char *const names[] = {"4096", "16384", "32768"};
    struct store_env env;
    char path[4096];

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        const size_t page = strtoul(names[i], NULL, 10);
        const size_t sizes[] = {10, 900, page / 4, page / 3, page / 2, page, page + 1};

        fixture_path(path, sizeof path, *state, names[i]);
        assert_int_equal(mkdir(path, 0700), 0);
        page_size = (long)page;
        assert_int_equal(store_env_open(*state, names[i], 64 * MIB, &env), 0);
        append_within_estimate(&env, 0, 0);
        store_env_close(&env);
        page_size = 0;
        assert_int_equal(store_env_open(*state, names[i], 64 * MIB, &env), 0);
        assert_int_equal(env.page_size, page);
        for (size_t s = 0; s < sizeof sizes / sizeof sizes[0]; s++) {
            append_within_estimate(&env, (uint8_t)(s + 1), sizes[s]);
        }
        store_env_close(&env);
    }
}

#define WITH_DIR(test) cmocka_unit_test_setup_teardown(test, fixture_setup, fixture_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_step_is_a_part_of_a_small_file_system),
        cmocka_unit_test(it_is_extended_when_half_is_used),
        cmocka_unit_test(nothing_is_reserved_beyond_the_map),
        cmocka_unit_test(large_records_take_whole_pages),
        WITH_DIR(blocks_are_allocated_ahead_of_the_file),
        WITH_DIR(reusable_pages_count),
        WITH_DIR(the_estimate_covers_commits_with_any_page_size),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
