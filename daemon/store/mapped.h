/* mapped.h - keeps a long read from mapping a whole data file into the process.
 *
 * Each page that LMDB has read counts as resident memory until it is unmapped, so a start or a
 * snapshot would double that figure. An unmapped page stays in the kernel's cache, and pointers to
 * it stay valid.
 *
 * Threads: that of the reader. */
#ifndef RAFTD_STORE_MAPPED_H
#define RAFTD_STORE_MAPPED_H

#include <lmdb.h>
#include <stdint.h>

struct store_mapped_pages {       /* of one read-only transaction. All zeros: it has read nothing */
    char *start, *end;            /* all values so far lie between these */
    uintptr_t last_window_number; /* the number of the window in which the last value ended */
    size_t resident_bytes;        /* an estimate of what is mapped */
};

/* Accounts for a value that was just read, and unmaps the pages of earlier values once they exceed
 * a limit. The transaction has to be read-only, because the values of a write transaction may lie
 * in the heap. */
void store_mapped_track_value(struct store_mapped_pages *m, MDB_val value);

#endif
