#include "store/reserve.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "base/minmax.h"
#include "store/blocks.h"

#define MIB (UINT64_C(1) << 20)

enum {
    STEP_MAX_MIB = 64,
    STEP_PART = 16, /* on a small file system, the reservation is 1/STEP_PART of its size */
    BLOCK = 4096,
    OVERHEAD = 128,    /* of a record: its headers, and its share of the branches */
    RECORD_MAX = 1100, /* per BLOCK of a page. Larger records count with pages of their own. */
    STAT_BLOCK = 512,
};

/* ---- Arithmetic ---- */

static uint64_t subtract_or_zero(uint64_t end, uint64_t used)
{
    return end > used ? end - used : 0;
}

uint64_t store_reserve_step_bytes(uint64_t file_system_bytes)
{
    return min_u64(file_system_bytes / STEP_PART / BLOCK * BLOCK, STEP_MAX_MIB * MIB);
}

uint64_t store_reserve_target_end(uint64_t used, uint64_t end, uint64_t step, uint64_t limit,
                                  bool low)
{
    uint64_t target = min_u64(used + step, limit);
    uint64_t enough = low ? target : min_u64(used + step / 2, limit);

    return end >= enough ? 0 : target;
}

void store_need_add_record(uint64_t key_and_value, uint32_t page, struct store_space_need *need)
{
    uint64_t bytes = key_and_value + OVERHEAD;

    if (bytes <= (uint64_t)RECORD_MAX * page / BLOCK) {
        need->single_page_bytes += 2 * bytes; /* pages are half full after a split */
    } else {
        need->contiguous_bytes += (bytes + page - 1) / page * page;
        need->single_page_bytes += OVERHEAD; /* the reference to them */
    }
}

/* ---- The file system ---- */

/* Fills `fs`, and returns true if the file system reports a size. ramfs, a tmpfs without a limit
 * and some FUSE file systems report 0. */
static bool stat_sized_file_system(const char *path, struct statvfs *fs)
{
    return statvfs(path, fs) == 0 && fs->f_blocks != 0;
}

/* Uses f_bavail even for root, because on a full btrfs f_bfree counts the space for metadata. */
uint64_t store_free_bytes(const char *path)
{
    struct statvfs fs;

    return stat_sized_file_system(path, &fs) ? (uint64_t)fs.f_frsize * fs.f_bavail : UINT64_MAX;
}

uint64_t store_file_system_bytes(const char *path)
{
    struct statvfs fs;

    return stat_sized_file_system(path, &fs) ? (uint64_t)fs.f_frsize * fs.f_blocks : UINT64_MAX;
}

struct map_usage {
    uint64_t used_bytes; /* where the pages end that LMDB has ever used */
    uint64_t map_size;   /* of the map */
};

static struct map_usage measure_map_usage(const struct store_reserve *r)
{
    MDB_envinfo info = {0};

    if (mdb_env_info(r->env->mdb, &info) != 0) {
        return (struct map_usage){0, 0};
    }
    return (struct map_usage){((uint64_t)info.me_last_pgno + 1) * r->env->page_size,
                              info.me_mapsize};
}

/* Allocates the data file's blocks up to the offset `to`. Returns 0 or -errno. It starts at offset
 * 0, which fills holes and costs nothing for existing blocks. */
static int allocate_file_blocks(const struct store_reserve *r, uint64_t to)
{
    while (fallocate(store_env_fd(r->env), FALLOC_FL_KEEP_SIZE, 0, (off_t)to) != 0) {
        if (errno != EINTR) {
            return -errno;
        }
    }
    return 0;
}

/* Returns the bytes already allocated to the data file. After a restart on a full file system, this
 * is what remains of the earlier reservation. */
static uint64_t allocated_file_bytes(const struct store_reserve *r)
{
    struct stat file;

    return fstat(store_env_fd(r->env), &file) == 0 ? (uint64_t)file.st_blocks * STAT_BLOCK : 0;
}

/* ---- Keeping the reservation ---- */

void store_reserve_init(struct store_reserve *r, const struct store_env *env)
{
    *r = (struct store_reserve){.env = env, .disk_free_bytes = UINT64_MAX};
}

uint64_t store_reserve_measure_free(struct store_reserve *r)
{
    const uint64_t free_bytes = store_free_bytes(r->env->path);

    atomic_store(&r->disk_free_bytes, free_bytes);
    return free_bytes;
}

int store_reserve_unshare_blocks(const struct store_reserve *r)
{
    return store_blocks_unshare(store_env_fd(r->env), store_free_bytes(r->env->path) / 2);
}

/* Returns the reserved bytes that must remain for the time in which the disk is low: a quarter of
 * the step, because only a commit detects that state. Returns 0 if the reservation covers the whole
 * map, since it then cannot become low. */
static uint64_t emergency_reserve_bytes(const struct store_reserve *r, const struct map_usage *m)
{
    return r->reserved_end >= m->map_size ? 0 : r->step_bytes / 4;
}

static void publish_reserve_state(struct store_reserve *r, const struct map_usage *m, bool low,
                                  bool *news)
{
    *news = *news || low != atomic_load(&r->is_space_low);
    atomic_store(&r->reserved_ahead_bytes, subtract_or_zero(r->reserved_end, m->used_bytes));
    atomic_store(&r->emergency_bytes, emergency_reserve_bytes(r, m));
    atomic_store(&r->is_space_low, low);
}

/* Sets the end of the reservation from the free space, without allocating. Each of the two
 * environments counts half of that space. */
static void estimate_from_free_space(struct store_reserve *r, uint64_t used, uint64_t target)
{
    r->reserved_end = min_u64(used + store_reserve_measure_free(r) / 2, target);
}

/* Tries to extend the reservation to the offset `target`, and returns true if it reaches that
 * far. */
static bool extend_reservation(struct store_reserve *r, uint64_t used, uint64_t target)
{
    int code = r->cannot_preallocate ? -EOPNOTSUPP : allocate_file_blocks(r, target);

    if (code == 0) {
        r->reserved_end = target;
    } else if (code != -ENOSPC && code != -EDQUOT) {
        r->cannot_preallocate = true;
        estimate_from_free_space(r, used, target);
    } else if (r->reserved_end == 0) {
        r->reserved_end = min_u64(allocated_file_bytes(r), target);
    }
    (void)store_reserve_measure_free(r);
    return r->reserved_end >= target;
}

/* Returns the environment's used size and limit. The first call also examines the file system.
 * Where blocks cannot be allocated ahead, each call measures the free space again. */
static struct map_usage refresh_usage_and_free_space(struct store_reserve *r)
{
    struct map_usage m = measure_map_usage(r);

    if (r->step_bytes == 0) {
        r->step_bytes = store_reserve_step_bytes(store_file_system_bytes(r->env->path));
        atomic_store(&r->wanted_bytes, r->step_bytes);
        r->cannot_preallocate = store_blocks_are_copied_on_write(store_env_fd(r->env)) ||
                                store_blocks_are_shared(store_env_fd(r->env));
    }
    if (r->cannot_preallocate) {
        estimate_from_free_space(r, m.used_bytes, m.used_bytes + r->step_bytes);
    }
    return m;
}

uint32_t store_reserve_refill(struct store_reserve *r, bool *news)
{
    struct map_usage m = refresh_usage_and_free_space(r);
    bool low = atomic_load(&r->is_space_low);
    uint64_t target =
        store_reserve_target_end(m.used_bytes, r->reserved_end, r->step_bytes, m.map_size, low);
    low = target != 0 && !extend_reservation(r, m.used_bytes, target);
    publish_reserve_state(r, &m, low, news);
    return low ? STORE_RESERVE_AGAIN_MS : 0;
}

/* Returns how many pages in a record of LMDB's free list can be reused. The record has a count,
 * then the page numbers. LMDB does not yet reuse the pages of the last two commits. */
static uint64_t reusable_pages_in_record(const MDB_val *key, const MDB_val *freed,
                                         size_t last_commit)
{
    size_t commit;
    size_t pages;

    memcpy(&commit, key->mv_data, sizeof commit);
    memcpy(&pages, freed->mv_data, sizeof pages);
    return commit + 2 <= last_commit ? pages : 0;
}

/* Returns the bytes in free pages that the next commit may reuse. They need not be adjacent. */
static uint64_t reusable_bytes(const struct store_reserve *r)
{
    enum { FREE_PAGES_DBI = 0 }; /* LMDB allows reading it */
    MDB_envinfo info = {0};
    MDB_cursor *cursor;
    MDB_txn *txn;
    MDB_val key;
    MDB_val freed;
    uint64_t pages = 0;

    if (mdb_env_info(r->env->mdb, &info) != 0 ||
        mdb_txn_begin(r->env->mdb, NULL, MDB_RDONLY, &txn) != 0) {
        return 0;
    }
    if (mdb_cursor_open(txn, FREE_PAGES_DBI, &cursor) == 0) {
        while (mdb_cursor_get(cursor, &key, &freed, MDB_NEXT) == 0) {
            pages += reusable_pages_in_record(&key, &freed, info.me_last_txnid);
        }
        mdb_cursor_close(cursor);
    }
    mdb_txn_abort(txn);
    return pages * r->env->page_size;
}

/* Returns the file offset up to which a commit may write. It is capped at the map size, because a
 * full map is a different error. */
static uint64_t file_end_needed(const struct map_usage *m, const struct store_space_need *need,
                                uint64_t reusable)
{
    return min_u64(m->used_bytes + need->contiguous_bytes +
                       subtract_or_zero(need->single_page_bytes, reusable),
                   m->map_size);
}

bool store_reserve_ensure_space(struct store_reserve *r, const struct store_space_need *need,
                                bool *news)
{
    struct map_usage m = refresh_usage_and_free_space(r);

    if (r->reserved_end >= file_end_needed(&m, need, 0)) {
        return true;
    }
    uint64_t target = file_end_needed(&m, need, reusable_bytes(r));
    if (r->reserved_end >= target) {
        return true;
    }
    bool covered = extend_reservation(r, m.used_bytes, target);
    publish_reserve_state(r, &m, !covered || atomic_load(&r->is_space_low), news);
    return covered;
}

uint64_t store_reserve_available(const struct store_reserve *r)
{
    const struct map_usage m = measure_map_usage(r);

    return subtract_or_zero(min_u64(r->reserved_end, m.map_size),
                            m.used_bytes + emergency_reserve_bytes(r, &m));
}

void store_reserve_get_state(const struct store_reserve *r, struct store_reserve_state *out)
{
    *out =
        (struct store_reserve_state){.is_space_low = atomic_load(&r->is_space_low),
                                     .reserved_ahead_bytes = atomic_load(&r->reserved_ahead_bytes),
                                     .wanted_bytes = atomic_load(&r->wanted_bytes),
                                     .emergency_bytes = atomic_load(&r->emergency_bytes),
                                     .free_bytes = atomic_load(&r->disk_free_bytes)};
}
