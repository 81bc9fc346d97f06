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

static uint64_t beyond(uint64_t end, uint64_t used)
{
    return end > used ? end - used : 0;
}

uint64_t store_reserve_step(uint64_t file_system_bytes)
{
    return min_u64(file_system_bytes / STEP_PART / BLOCK * BLOCK, STEP_MAX_MIB * MIB);
}

uint64_t store_reserve_target(uint64_t used, uint64_t end, uint64_t step, uint64_t limit, bool low)
{
    uint64_t target = min_u64(used + step, limit);
    uint64_t enough = low ? target : min_u64(used + step / 2, limit);

    return end >= enough ? 0 : target;
}

void store_need_add_record(uint64_t key_and_value, uint32_t page, struct store_space_need *need)
{
    uint64_t bytes = key_and_value + OVERHEAD;

    if (bytes <= (uint64_t)RECORD_MAX * page / BLOCK) {
        need->pages_bytes += 2 * bytes; /* pages are half full after a split */
    } else {
        need->bytes += (bytes + page - 1) / page * page;
        need->pages_bytes += OVERHEAD; /* the reference to them */
    }
}

/* ---- The file system ---- */

/* Fills `fs`, and returns true if the file system reports a size. ramfs, a tmpfs without a limit
 * and some FUSE file systems report 0. */
static bool has_size(const char *path, struct statvfs *fs)
{
    return statvfs(path, fs) == 0 && fs->f_blocks != 0;
}

/* Uses f_bavail even for root, because on a full btrfs f_bfree counts the space for metadata. */
uint64_t store_free_bytes(const char *path)
{
    struct statvfs fs;

    return has_size(path, &fs) ? (uint64_t)fs.f_frsize * fs.f_bavail : UINT64_MAX;
}

uint64_t store_file_system_bytes(const char *path)
{
    struct statvfs fs;

    return has_size(path, &fs) ? (uint64_t)fs.f_frsize * fs.f_blocks : UINT64_MAX;
}

struct map_usage {
    uint64_t used;  /* where the pages end that LMDB has ever used */
    uint64_t limit; /* of the map */
};

static struct map_usage measure(const struct store_reserve *r)
{
    MDB_envinfo info = {0};

    if (mdb_env_info(r->env->mdb, &info) != 0) {
        return (struct map_usage){0, 0};
    }
    return (struct map_usage){((uint64_t)info.me_last_pgno + 1) * r->env->page, info.me_mapsize};
}

/* Allocates the data file's blocks up to the offset `to`. Returns 0 or -errno. It starts at offset
 * 0, which fills holes and costs nothing for existing blocks. */
static int allocate(const struct store_reserve *r, uint64_t to)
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
static uint64_t allocated_before(const struct store_reserve *r)
{
    struct stat file;

    return fstat(store_env_fd(r->env), &file) == 0 ? (uint64_t)file.st_blocks * STAT_BLOCK : 0;
}

/* ---- Keeping the reservation ---- */

void store_reserve_init(struct store_reserve *r, const struct store_env *env)
{
    *r = (struct store_reserve){.env = env, .free = UINT64_MAX};
}

uint64_t store_reserve_measure_free(struct store_reserve *r)
{
    const uint64_t free_bytes = store_free_bytes(r->env->path);

    atomic_store(&r->free, free_bytes);
    return free_bytes;
}

int store_reserve_unshare(const struct store_reserve *r)
{
    return store_blocks_unshare(store_env_fd(r->env), store_free_bytes(r->env->path) / 2);
}

/* Returns the reserved bytes that must remain for the time in which the disk is low: a quarter of
 * the step, because only a commit detects that state. Returns 0 if the reservation covers the whole
 * map, since it then cannot become low. */
static uint64_t kept_bytes(const struct store_reserve *r, const struct map_usage *m)
{
    return r->end >= m->limit ? 0 : r->step / 4;
}

static void publish(struct store_reserve *r, const struct map_usage *m, bool low, bool *news)
{
    *news = *news || low != atomic_load(&r->low);
    atomic_store(&r->ahead, beyond(r->end, m->used));
    atomic_store(&r->kept, kept_bytes(r, m));
    atomic_store(&r->low, low);
}

/* Sets the end of the reservation from the free space, without allocating. Each of the two
 * environments counts half of that space. */
static void estimate_from_free_space(struct store_reserve *r, uint64_t used, uint64_t target)
{
    r->end = min_u64(used + store_reserve_measure_free(r) / 2, target);
}

/* Tries to extend the reservation to the offset `target`, and returns true if it reaches that
 * far. */
static bool extend(struct store_reserve *r, uint64_t used, uint64_t target)
{
    int code = r->only_measures ? -EOPNOTSUPP : allocate(r, target);

    if (code == 0) {
        r->end = target;
    } else if (code != -ENOSPC && code != -EDQUOT) {
        r->only_measures = true;
        estimate_from_free_space(r, used, target);
    } else if (r->end == 0) {
        r->end = min_u64(allocated_before(r), target);
    }
    (void)store_reserve_measure_free(r);
    return r->end >= target;
}

/* Returns the environment's used size and limit. The first call also examines the file system.
 * Where blocks cannot be allocated ahead, each call measures the free space again. */
static struct map_usage refresh_measures(struct store_reserve *r)
{
    struct map_usage m = measure(r);

    if (r->step == 0) {
        r->step = store_reserve_step(store_file_system_bytes(r->env->path));
        atomic_store(&r->wanted, r->step);
        r->only_measures = store_blocks_are_copied_on_write(store_env_fd(r->env)) ||
                           store_blocks_are_shared(store_env_fd(r->env));
    }
    if (r->only_measures) {
        estimate_from_free_space(r, m.used, m.used + r->step);
    }
    return m;
}

uint32_t store_reserve_refill(struct store_reserve *r, bool *news)
{
    struct map_usage m = refresh_measures(r);
    bool low = atomic_load(&r->low);
    uint64_t target = store_reserve_target(m.used, r->end, r->step, m.limit, low);
    low = target != 0 && !extend(r, m.used, target);
    publish(r, &m, low, news);
    return low ? STORE_RESERVE_AGAIN_MS : 0;
}

/* Returns how many pages in a record of LMDB's free list can be reused. The record has a count,
 * then the page numbers. LMDB does not yet reuse the pages of the last two commits. */
static uint64_t reusable_in(const MDB_val *key, const MDB_val *freed, size_t last_commit)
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
            pages += reusable_in(&key, &freed, info.me_last_txnid);
        }
        mdb_cursor_close(cursor);
    }
    mdb_txn_abort(txn);
    return pages * r->env->page;
}

/* Returns the file offset up to which a commit may write. It is capped at the map size, because a
 * full map is a different error. */
static uint64_t end_needed(const struct map_usage *m, const struct store_space_need *need,
                           uint64_t reusable)
{
    return min_u64(m->used + need->bytes + beyond(need->pages_bytes, reusable), m->limit);
}

bool store_reserve_covers(struct store_reserve *r, const struct store_space_need *need, bool *news)
{
    struct map_usage m = refresh_measures(r);

    if (r->end >= end_needed(&m, need, 0)) {
        return true;
    }
    uint64_t target = end_needed(&m, need, reusable_bytes(r));
    if (r->end >= target) {
        return true;
    }
    bool covered = extend(r, m.used, target);
    publish(r, &m, !covered || atomic_load(&r->low), news);
    return covered;
}

uint64_t store_reserve_available(const struct store_reserve *r)
{
    const struct map_usage m = measure(r);

    return beyond(min_u64(r->end, m.limit), m.used + kept_bytes(r, &m));
}

void store_reserve_get(const struct store_reserve *r, struct store_reserve_state *out)
{
    *out = (struct store_reserve_state){.low = atomic_load(&r->low),
                                        .ahead_bytes = atomic_load(&r->ahead),
                                        .wanted_bytes = atomic_load(&r->wanted),
                                        .kept_bytes = atomic_load(&r->kept),
                                        .free_bytes = atomic_load(&r->free)};
}
