/* The store on file systems that share blocks, copy on write, or allocate nothing ahead. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "fixture.h"
#include "store/reserve.h"

#define MIB (UINT64_C(1) << 20)
#define STEP (2 * MIB)

enum { EXTENTS = 1000 }; /* of every file. The last one may be shared */

static struct fake {
    uint64_t size, available;
    bool is_btrfs, cannot_allocate;
    int attributes;
    _Atomic int shared;   /* so many files share blocks: each is one less when it is unshared */
    _Atomic int unshared; /* calls */
} fs;

/* ---- These replace the functions of libc ---- */

int statvfs(const char *path, struct statvfs *out)
{
    (void)path;
    *out = (struct statvfs){
        .f_frsize = 1, .f_blocks = fs.size, .f_bfree = fs.size, .f_bavail = fs.available};
    return 0;
}

int fstatfs(int fd, struct statfs *out)
{
    (void)fd;
    *out = (struct statfs){.f_type = fs.is_btrfs ? BTRFS_SUPER_MAGIC : XFS_SUPER_MAGIC};
    return 0;
}

int fallocate(int fd, int mode, off_t offset, off_t size)
{
    (void)fd, (void)offset, (void)size;
    if (mode & FALLOC_FL_UNSHARE_RANGE) {
        fs.shared--;
        fs.unshared++;
    }
    errno = EOPNOTSUPP;
    return fs.cannot_allocate ? -1 : 0;
}

static void map_extents(struct fiemap *map)
{
    map->fm_mapped_extents = 0;
    for (uint64_t at = map->fm_start; at < EXTENTS && map->fm_mapped_extents < map->fm_extent_count;
         at++) {
        uint32_t last = FIEMAP_EXTENT_LAST | (fs.shared > 0 ? FIEMAP_EXTENT_SHARED : 0);

        map->fm_extents[map->fm_mapped_extents++] = (struct fiemap_extent){
            .fe_logical = at, .fe_length = 1, .fe_flags = at == EXTENTS - 1 ? last : 0};
    }
}

int ioctl(int fd, unsigned long request, ...)
{
    va_list args;

    (void)fd;
    va_start(args, request);
    void *out = va_arg(args, void *);
    va_end(args);
    if (request == FS_IOC_FIEMAP) {
        map_extents(out);
    } else if (request == FS_IOC_GETFLAGS) {
        *(int *)out = fs.attributes;
    } else {
        errno = ENOTTY;
        return -1;
    }
    return 0;
}

/* ---- Tests ---- */

static int setup(void **state)
{
    fs = (struct fake){.size = 16 * STEP, .available = 8 * STEP};
    if (fixture_setup(state) != 0) {
        return -1;
    }
    fixture_fill(*state);
    return 0;
}

static bool covers(const char *dir, uint64_t bytes)
{
    const struct store_space_need need = {.contiguous_bytes = bytes};
    struct store_reserve r;
    struct store_env env;
    bool news = false;

    assert_int_equal(store_env_open(dir, "log", FIXTURE_MAP_SIZE, &env), 0);
    store_reserve_init(&r, &env);
    (void)store_reserve_refill(&r, &news);
    bool covered = store_reserve_ensure_space(&r, &need, &news);
    store_env_close(&env);
    return covered;
}

static void a_file_system_without_a_size_is_not_full(void **state)
{
    fs = (struct fake){.cannot_allocate = true};
    assert_true(covers(*state, MIB));
    assert_int_equal(store_free_bytes(*state), UINT64_MAX);
}

static void free_space_covers_more_than_a_step(void **state)
{
    fs.cannot_allocate = true;
    assert_true(covers(*state, 3 * STEP));
    assert_false(covers(*state, 5 * STEP));
}

static void blocks_that_a_write_replaces_are_no_reserve(void **state)
{
    fs.available = 0;
    assert_true(covers(*state, MIB));
    fs.shared = 1;
    assert_false(covers(*state, MIB));
    fs.shared = 0;
    fs.is_btrfs = true;
    assert_false(covers(*state, MIB));
    fs.attributes = FS_NOCOW_FL;
    assert_true(covers(*state, MIB));
}

static void start_and_stop(const char *dir)
{
    struct store_info info;
    struct store *s = fixture_open(dir, &info);

    assert_int_equal(store_start(s), 0);
    store_close(s);
}

static void a_start_unshares_both_files_if_there_is_space(void **state)
{
    start_and_stop(*state);
    assert_int_equal(fs.unshared, 0);
    fs.shared = 2;
    fs.available = 4096;
    start_and_stop(*state);
    assert_int_equal(fs.unshared, 0);
    fs.available = 8 * STEP;
    start_and_stop(*state);
    assert_int_equal(fs.unshared, 2);
}

static bool start_writes_the_journal(const char *dir)
{
    const struct timespec long_ago[2] = {{0, 0}, {0, 0}};
    char path[4096];
    struct stat file;

    fixture_path(path, sizeof path, dir, "log/journal");
    assert_int_equal(utimensat(AT_FDCWD, path, long_ago, 0), 0);
    start_and_stop(dir);
    assert_int_equal(stat(path, &file), 0);
    return file.st_mtime != 0;
}

static void a_shared_journal_is_written_again(void **state)
{
    assert_false(start_writes_the_journal(*state));
    fs.shared = 3;
    assert_true(start_writes_the_journal(*state));
}

#define WITH_STORE(test) cmocka_unit_test_setup_teardown(test, setup, fixture_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_STORE(a_file_system_without_a_size_is_not_full),
        WITH_STORE(free_space_covers_more_than_a_step),
        WITH_STORE(blocks_that_a_write_replaces_are_no_reserve),
        WITH_STORE(a_start_unshares_both_files_if_there_is_space),
        WITH_STORE(a_shared_journal_is_written_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
