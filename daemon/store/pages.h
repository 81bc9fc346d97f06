/* pages.h - checks the pages of an LMDB file before LMDB uses them.
 *
 * LMDB trusts what its pages say. One flipped bit may end the process by a signal, bring back an
 * older state, or let the next commit overwrite pages in use. So before an environment is
 * opened, everything that leads from page to page is verified:
 *   - the two meta pages, and that they are from consecutive commits
 *   - all page headers, nodes and sizes, the order of keys, and the counts of each database
 *   - that no page is used twice, or is both used and free
 * The content of records is verified by their readers, because each record has its own checksum
 * (record.h).
 *
 * First, the part of the file that is in use is read sequentially (preload.h), so the pages are in
 * memory afterwards. Of overflow pages only the header is verified.
 *
 * Threads:   any. store_pages_check() needs a file to which no process writes. */
#ifndef RAFTD_STORE_PAGES_H
#define RAFTD_STORE_PAGES_H

#include "base/buf.h"

/* Verifies all pages of the environment in the directory `path`. A missing or empty file is valid.
 * Returns 0; -RD_ECORRUPT or a disk error, after logging file, page and reason; or, without
 * logging, the code of store_long_work_report(). */
int store_pages_check(const char *path);

/* Returns the number of the last commit in an open data.mdb, or 0 if its meta pages are unreadable
 * or inconsistent at the moment. */
uint64_t store_pages_last_commit(int fd);

enum { STORE_KEY_MAX = 511 };
enum {
    STORE_DIRECT_BLOCK = 4096
}; /* O_DIRECT needs offsets, sizes and addresses that are multiples of it */

/* Returns an address for O_DIRECT within memory that has STORE_DIRECT_BLOCK spare bytes. */
static inline uint8_t *store_direct_align(uint8_t *memory)
{
    return memory + (STORE_DIRECT_BLOCK - (uintptr_t)memory % STORE_DIRECT_BLOCK);
}

/* Checks one record. Returns NULL, or why the record is damaged. */
typedef const char *store_record_check(void *arg, struct cursor key, struct cursor value);

struct store_partial_check { /* one step in the check of a file that is checked piece by piece */
    uint64_t bytes_per_step; /* how much of its database to read at once */
    uint64_t txn_id; /* the id of a read transaction, which has to stay open during the check */
    /* called for each named record, and for each record of the part */
    store_record_check *check_named, *check_record;
    void *arg;
    uint8_t last_key[STORE_KEY_MAX]; /* the last record that has passed. The part begins after it */
    size_t key_size;                 /* 0: none yet */
    /* Results: */
    bool is_last_part;
    uint64_t damaged_page; /* of the damage */
    int read_errno;        /* the errno of a read that has failed */
};

/* Checks the meta pages, the named records, the list of free pages, and the next part of the
 * database. `fd` may have O_DIRECT. Logs nothing. Returns NULL, or why the check has ended. */
const char *store_pages_check_part(int fd, struct store_partial_check *part);

#endif
