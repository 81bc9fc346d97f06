/* backup_file.h - the format of backup files: "raftd backup", u32 format, then pieces until the
 * end:
 *
 *   u32 size, u32 crc (CRC32C of size and piece), the piece: a byte (enum stream_kind), its bytes
 *
 * state/stream.h describes the pieces: origin, head, any number of rows, tail. All numbers are
 * little-endian. The format is the level of the state, 1 or 2. Another layout needs a new
 * format number.
 *
 * A file is written under a temporary name. It gets its final name when it is complete, verified
 * and synced. If something fails before, the temporary file is removed, also on SIGINT, SIGTERM and
 * SIGHUP.
 *
 * Threads: one. Ownership: stated per call. */
#ifndef RAFTD_RAFTCTL_DATA_BACKUP_FILE_H
#define RAFTD_RAFTCTL_DATA_BACKUP_FILE_H

#include "raftctl/client/error.h"
#include "state/state.h"
#include "state/stream.h"

/* ---- Reading ---- */

struct backup { /* complete and verified */
    struct stream_origin origin;
    struct stream_head head; /* its membership is in `membership` */
    struct blob *membership;
    struct state *state;
    uint64_t bytes; /* size of the file */
};

/* Read and verify a whole file: checksums, order and length of the pieces, and the digest of the
 * rows. `name` is the name of the file in errors, which also give the offset. 0; or a negative
 * code, and there is nothing to free. */
int backup_load(const char *path, const char *name, struct backup *out, struct ctl_error *e);
void backup_done(struct backup *b);

/* ---- Writing ---- */

struct backup_writer {
    const char *path; /* the final name; borrowed */
    char *temporary;  /* the name until then */
    int fd;
    uint64_t bytes;
};

int backup_create(struct backup_writer *w, const char *path, struct ctl_error *e);
int backup_add(struct backup_writer *w, const void *piece, size_t size, struct ctl_error *e);
/* Sync the file, verify it by backup_load(), and give it its final name. The caller frees `out`. */
int backup_commit(struct backup_writer *w, struct backup *out, struct ctl_error *e);
/* Close the file. If it was not committed, it is removed. */
void backup_close(struct backup_writer *w);

#endif
