/* stream.h - a whole state as a stream of bytes: a snapshot for a member, or a backup.
 *
 * The stream consists of pieces. The first is the head, the last the tail, the others are whole
 * rows:
 *   head   u8 format, u64 index, u64 term, u64 chain, u64 revision, u64 digest,
 *          u64 membership index, u32 size, membership, u32 crc32c of the head
 *   row    u16 key size, u32 value size, key, value
 *   tail   u64 bytes of the head and of all rows
 * All numbers are little-endian. Rows and digest are those of state.h. The membership is opaque
 * here. Members of different versions exchange this layout, and backups contain it, so it may only
 * change with a new format number.
 *
 * In a snapshot for a member, rows with the key STREAM_HISTORY follow the others. Their
 * values together are the sender's summary and its history, without an owner (saved_history.h).
 *
 * A backup has one more piece, the origin, before the head:
 *   origin u8 format, u32 node id, 16 bytes cluster id, u64 created (ms since 1970),
 *          version of raftd
 * In a backup, one byte before each piece says which kind it is (enum stream_piece_kind).
 *
 * Threads: any. Errors: -RD_ECORRUPT: not a valid piece of that kind. */
#ifndef RAFTD_CORE_STATE_STREAM_H
#define RAFTD_CORE_STATE_STREAM_H

#include "base/buf.h"
#include "base/uuid.h"

enum stream_piece_kind { /* of a piece in a backup, in this order */
                         STREAM_ORIGIN = 1,
                         STREAM_HEAD,
                         STREAM_ROWS,
                         STREAM_TAIL,
};

enum { STREAM_VERSION_SIZE = 32, STREAM_HISTORY = 'h', STREAM_HISTORY_MAX = 16 << 20 };

struct backup_origin { /* where a backup comes from; for information, except `node` */
    uint32_t node;
    struct uuid cluster;
    uint64_t created_ms; /* wall clock */
    char version[STREAM_VERSION_SIZE];
};

void stream_put_backup_origin(struct buf *out, const struct backup_origin *origin);
int stream_parse_backup_origin(const void *data, size_t size, struct backup_origin *out);

struct stream_head { /* the state's position in the log, and its revision and digest */
    uint64_t index, term, chain_hash;
    uint64_t revision, digest;
    uint64_t membership_index;
    const void *membership; /* borrowed */
    size_t membership_size;
};

void stream_put_head(struct buf *out, const struct stream_head *head);
/* `out` borrows from `data` */
int stream_parse_head(const void *data, size_t size, struct stream_head *out);

void stream_put_row(struct buf *out, const void *key, size_t key_size, const void *value,
                    size_t value_size);

/* Calls cb for every row of a piece, in order. If cb returns a negative code, the function stops
 * and returns it. */
typedef int stream_row_cb(void *arg, const void *key, size_t key_size, const void *value,
                          size_t value_size);
int stream_each_row(const void *data, size_t size, stream_row_cb *cb, void *arg);

void stream_put_tail(struct buf *out, uint64_t bytes);
int stream_check_tail(const void *data, size_t size, uint64_t bytes);

#endif
