/* reserve.h - disk space that an environment gets before it needs it.
 *
 * Blocks are allocated beyond what LMDB uses (with fallocate(), the file's size stays), so
 * LMDB's writes there cannot meet a full file system. If no more blocks can be allocated, the
 * reservation is `low`: a quarter to a half of it is left for writes that must go on. The
 * allocation is repeated until it succeeds.
 *
 * If the file system cannot allocate ahead, or a write needs new blocks anyway (blocks.h), the
 * free space is checked instead. Other programs can take that space. Then a commit may fail and
 * end the process, as any failed write does.
 *
 * Threads:   the environment's worker, or the thread that opens the environment before there is
 *            a worker; store_reserve_get_state() and store_reserve_measure_free() any. */
#ifndef RAFTD_STORE_RESERVE_H
#define RAFTD_STORE_RESERVE_H

#include <stdatomic.h>
#include <stdint.h>

#include "store/env.h"

enum { STORE_RESERVE_AGAIN_MS = 1000 }; /* time between attempts while the reservation is low */

struct store_reserve {
    const struct store_env *env;
    uint64_t reserved_end;   /* the file has blocks up to here; 0: not known yet */
    uint64_t step_bytes;     /* bytes to reserve; 0: not known yet */
    bool cannot_preallocate; /* nothing is allocated, and `end` is derived from the free space */
    _Atomic uint64_t reserved_ahead_bytes, wanted_bytes, emergency_bytes,
        disk_free_bytes; /* see store_reserve_state */
    _Atomic bool is_space_low;
};

struct store_reserve_state {
    bool is_space_low;
    uint64_t reserved_ahead_bytes; /* beyond what LMDB uses */
    uint64_t wanted_bytes;         /* the target for reserved_ahead_bytes */
    /* the part of reserved_ahead_bytes that has to remain when the reservation becomes low */
    uint64_t emergency_bytes;
    uint64_t free_bytes; /* of the file system, as last measured; UINT64_MAX: unknown */
};

void store_reserve_init(struct store_reserve *r, const struct store_env *env);
/* Returns the file system's free bytes, and saves them for store_reserve_get_state(). */
uint64_t store_reserve_measure_free(struct store_reserve *r);
/* Copies the blocks that the data file shares with another file, if there is space. Call it at
 * startup, before the functions below. Returns 0, or the progress callback's negative code
 * (long_work.h). */
int store_reserve_unshare_blocks(const struct store_reserve *r);
/* Extends the reservation if half of it is used. Call it after each commit. Returns the
 * milliseconds until it has to be called again, or 0 for after the next commit. Sets `news` if
 * `low` has changed. */
uint32_t store_reserve_refill(struct store_reserve *r, bool *news);
struct store_space_need {       /* the most space that a commit takes */
    uint64_t contiguous_bytes;  /* at the end of the file: large records need adjacent pages */
    uint64_t single_page_bytes; /* in single pages, which may be reused ones */
};
/* Returns true if the reservation has space for a commit that takes `need`. Tries to reserve more
 * if necessary. */
bool store_reserve_ensure_space(struct store_reserve *r, const struct store_space_need *need,
                                bool *news);
/* Returns the bytes available for entries that are acknowledged before their LMDB commit: space
 * that is both reserved and within the map. */
uint64_t store_reserve_available(const struct store_reserve *r);
void store_reserve_get_state(const struct store_reserve *r, struct store_reserve_state *out);

/* Returns the available bytes of the file system, as df(1) shows them, or UINT64_MAX if unknown. */
uint64_t store_free_bytes(const char *path);
uint64_t store_file_system_bytes(const char *path); /* total size, or UINT64_MAX */

/* ---- Arithmetic. Pure. ---- */

/* Returns how many bytes to reserve on a file system of this size. */
uint64_t store_reserve_step_bytes(uint64_t file_system_bytes);
/* Returns the file offset to which the reservation has to be extended, or 0 if the present `end` is
 * enough. It is extended if less than half of `step` is left, or less than all of it while it is
 * `low`. LMDB writes nothing beyond `limit`. */
uint64_t store_reserve_target_end(uint64_t used, uint64_t end, uint64_t step, uint64_t limit,
                                  bool low);
/* Adds the space for a record of this size to `need`. Large records have pages of their own. */
void store_need_add_record(uint64_t key_and_value, uint32_t page, struct store_space_need *need);

enum { STORE_RESERVE_COMMIT_PAGES = 16 }; /* pages that a commit writes besides its records */

#endif
