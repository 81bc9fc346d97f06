/* backup_file.h - the format of backup files: "raftd backup", u32 format, then pieces until the
 * end:
 *
 *   u32 size, u32 crc (CRC32C of size and piece), the piece: a byte (enum stream_piece_kind),
 *   its bytes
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

struct backup_info { /* complete and verified */
    struct backup_origin origin;
    struct stream_head head; /* without its membership, which is in `membership` */
    struct blob *membership;
    uint64_t key_count;
    unsigned state_level;
    struct state *state; /* only after backup_load_file() */
    uint64_t file_size;  /* size of the file */
};

/* Reads and verifies a whole backup file: the checksums, the order and length of the pieces, and
 * the digest of the rows. Errors call the file `name`, and give the offset. Returns 0, or a
 * negative code with nothing to free. It needs memory for only one piece, because it often runs
 * beside a raftd that has the same data. */
int backup_check(const char *path, const char *name, struct backup_info *out, struct ctl_error *e);
void backup_done(struct backup_info *b);

/* These three take a FILE argument, where - is standard input. They return its name for messages,
 * verify it like backup_check(), and also load its rows into `out->state`. An empty name, or a
 * terminal as standard input, gives -RD_EUSAGE. */
const char *backup_display_name(const char *file);
int backup_check_file(const char *file, struct backup_info *out, struct ctl_error *e);
int backup_load_file(const char *file, struct backup_info *out, struct ctl_error *e);

/* Appends a description of the backup: "812 bytes, 3 keys, as of entry ...". */
void backup_describe(const struct backup_info *b, struct buf *out);
/* Returns a description of the backup as a JSON object, which the caller owns. */
json_t *backup_json(const struct backup_info *b);

/* ---- Writing ---- */

struct backup_writer {
    const char *path;     /* the name in errors; borrowed */
    char *temporary_path; /* the name of the file until it is committed */
    int fd;
    uint64_t bytes_written;
};

/* Begins a backup in a temporary file beside `path`. If `path` is NULL, it is kept in memory, for
 * backup_write_stdout(). */
int backup_create(struct backup_writer *w, const char *path, struct ctl_error *e);
int backup_append_piece(struct backup_writer *w, const void *piece, size_t size,
                        struct ctl_error *e);
/* Verifies the written file as backup_check() does, writes its format field, and syncs it. The
 * caller frees `out`. */
int backup_verify(struct backup_writer *w, struct backup_info *out, struct ctl_error *e);
/* Gives a verified file its final name, in the same directory. */
int backup_commit(struct backup_writer *w, const char *path, struct ctl_error *e);
/* Copies a verified backup to standard output. */
int backup_write_stdout(struct backup_writer *w, struct ctl_error *e);
/* Closes the file, and removes it if it was not committed. This may be called after a failed
 * backup_create(). */
void backup_close(struct backup_writer *w);

#endif
