/* backup_file.h - the format of backup files: "raftd backup", u32 format, then pieces until the
 * end:
 *
 *   u32 size, u32 crc (CRC32C of size and piece), the piece: a byte (enum stream_kind), its bytes
 *
 * core/state/stream.h describes the pieces: origin, head, any number of rows, tail. All numbers are
 * little-endian. The format is the level of the state, 1 to 3. Another layout needs a new
 * format number.
 *
 * A file is written under a temporary name. It gets its final name when it is complete, verified
 * and synced. If something fails before, the temporary file is removed, also on SIGINT, SIGTERM and
 * SIGHUP. A backup for standard output is written to memory first. So only a verified one leaves,
 * and a slow reader does not run into the time limits of raftd.
 *
 * Threads: one. Ownership: stated per call. */
#ifndef RAFTD_RAFTCTL_DATA_BACKUP_FILE_H
#define RAFTD_RAFTCTL_DATA_BACKUP_FILE_H

#include <jansson.h>

#include "client/error.h"
#include "core/state/state.h"
#include "core/state/stream.h"

/* ---- Reading ---- */

struct backup { /* complete and verified */
    struct stream_origin origin;
    struct stream_head head; /* its membership is in `membership` */
    struct blob *membership;
    uint64_t keys;
    unsigned level;
    struct state *state; /* only after backup_load_file() */
    uint64_t bytes;      /* size of the file */
};

/* Read and verify a whole file: checksums, order and length of the pieces, and the digest of the
 * rows. `name` is the name of the file in errors, which also give the offset. 0; or a negative
 * code, and there is nothing to free. It needs memory for only one piece, because it often runs beside
 * a raftd that has the same data. */
int backup_check(const char *path, const char *name, struct backup *out, struct ctl_error *e);
void backup_done(struct backup *b);

/* For a FILE of the command line, where - is standard input: its name in messages, backup_check(),
 * and the same with the rows in `out->state`. -RD_EUSAGE: the name is empty, or standard input is a terminal. */
const char *backup_file_name(const char *file);
int backup_check_file(const char *file, struct backup *out, struct ctl_error *e);
int backup_load_file(const char *file, struct backup *out, struct ctl_error *e);

/* Append what a backup is: "812 bytes, 3 keys, as of entry ...". */
void backup_put_text(const struct backup *b, struct buf *out);
json_t *backup_json(const struct backup *b); /* the caller owns it */

/* ---- Writing ---- */

struct backup_writer {
    const char *path; /* the name in errors; borrowed */
    char *temporary;  /* the name of the file until it is committed */
    int fd;
    uint64_t bytes;
};

/* Begin a file beside `path`. NULL: in memory, for backup_send(). */
int backup_create(struct backup_writer *w, const char *path, struct ctl_error *e);
int backup_add(struct backup_writer *w, const void *piece, size_t size, struct ctl_error *e);
/* Verify the file as backup_check() does, and sync it. The caller frees `out`. */
int backup_verify(struct backup_writer *w, struct backup *out, struct ctl_error *e);
/* Give a verified file its final name, in the same directory. */
int backup_commit(struct backup_writer *w, const char *path, struct ctl_error *e);
/* Copy a verified file to standard output. */
int backup_send(struct backup_writer *w, struct ctl_error *e);
/* Close the file. If it was not committed, it is removed. Allowed after a failed backup_create(). */
void backup_close(struct backup_writer *w);

#endif
