/* ring.h - the bytes of log/journal: a ring of pages. Pure: batches to pages, and a file to a tail.
 *
 * A batch fills whole pages, so no write touches an acknowledged batch. After a power cut each
 * sector is old or new, so each block of 512 bytes says by itself where it belongs. Little-endian:
 *
 *   block    u32 CRC32C of the store id and the rest, u16 position in its batch, u16 blocks of the
 *            batch, u64 number of the batch, 496 bytes of content
 *   content  u32 flags (1: the record `hs` follows), u64 first index, u32 entries, and for each
 *            u32 size and its record (record.h). Zeros fill the rest
 *
 * Trims are not in it: without them the log only begins earlier. Threads: any. */
#ifndef RAFTD_STORE_RING_H
#define RAFTD_STORE_RING_H

#include "store/tail.h"

enum {
    STORE_RING_BLOCK = 512,
    STORE_RING_PAGE = 4096,
    STORE_RING_PAGES_MIN = 256,
    STORE_RING_PAGES_MAX = 4096,
    /* A replay and a start each skip this many numbers. So the rest of a torn batch never completes
     * a later one, and a data.mdb from before a start never fits a later journal. */
    STORE_RING_GAP = 1000,
};

uint32_t store_ring_size_in_pages(uint64_t file_system_bytes); /* in pages */
uint64_t store_ring_pages_for_batch(const struct store_batch *batch);
/* Encodes a batch as journal pages in `out`. It takes 1 to STORE_RING_PAGES_MAX pages. */
void store_ring_encode(const struct uuid *store, uint64_t number, const struct store_batch *batch,
                       struct buf *out);

struct store_ring { /* a whole file; borrowed */
    struct uuid store_id;
    const uint8_t *bytes;
    uint32_t page_count;
};

struct store_replay {
    struct store_journal_position
        position;                     /* in: the record `jrn`. Out: after the last whole batch */
    struct store_log_shape log_shape; /* in: of LMDB. Out: with the tail */
    struct store_tail tail;           /* out; the caller frees it, also after a refusal */
    bool is_intact;                   /* out: no block has a wrong checksum */
    uint64_t bad_block_offset;        /* out: of the block that was refused */
};

/* store_ring_replay() reads the batches that LMDB lacks into `r`. store_ring_check_no_replay()
 * checks a journal that needs no replay. Both return NULL, or why the file is damaged or does not
 * belong to data.mdb. */
const char *store_ring_replay(const struct store_ring *ring, struct store_replay *r);
const char *store_ring_check_no_replay(const struct store_ring *ring, struct store_replay *r);

#endif
