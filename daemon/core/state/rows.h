/* rows.h - the state as rows of the store: one for each key, lease and remembered request.
 *
 *   row key                         row value (little-endian)
 *   'k', the key                    u8 format, u64 create_revision, u64 mod_revision, u64 version,
 *                                   in format 2 a u64 lease, the value
 *   'r', node (u32, big-endian),    u8 format, u8 succeeded, i32 code, u32 deleted, u64
 *        slot (u16, big-endian)     incarnation, u64 seq, u64 floor (of the window at that time),
 *                                   u64 revision, u64 index, u64 term, u64 actual
 *   'm'                             u8 level
 *   'l', id (u64, big-endian)       u8 format, u8 ended, u64 TTL in seconds, u64 index of its grant
 *   'd', the key                    u8 format. The newest revision deleted this key
 *
 * A state at level 1 has only 'r' rows, and 'k' rows in format 1. Only level 3 has long keys.
 *
 * The slot is seq modulo STATE_WINDOW_MAX. So the row of a request replaces one that its origin no
 * longer needs: no row has to be deleted, and an origin has a limited number of them. Rows below
 * the floor or of an earlier incarnation may remain, and are ignored when the state is loaded.
 * Index, term, revision and digest of the whole state are not rows: state_finish_load() gets them.
 *
 * Only for this directory. The layout is stored on disk, so it may only change with a new format
 * number. */
#ifndef RAFTD_CORE_STATE_ROWS_H
#define RAFTD_CORE_STATE_ROWS_H

#include "core/state/kv.h"
#include "core/state/state.h"

enum row_kind {
    ROW_KEY = 'k',
    ROW_REQUEST = 'r',
    ROW_LEVEL = 'm',
    ROW_LEASE = 'l',
    ROW_DELETED = 'd',
};

void rows_put_key(struct state_rows *rows, const struct kv_item *item);
void rows_delete_key(struct state_rows *rows, const void *key, uint16_t key_size);
void rows_put_level(struct state_rows *rows, unsigned level);
/* a TTL of 0 deletes the row */
void rows_set_lease(struct state_rows *rows, const struct state_lease *lease);
/* Puts or deletes the 'd' rows of all keys in `names`. */
void rows_update_tombstones(struct state_rows *rows, const struct kv_map *names, bool put);
/* Appends the row that remembers a request's result. `floor` is the floor of the origin's window
 * after the request. */
void rows_put_request_result(struct state_rows *rows, const struct request_id *id, uint64_t floor,
                             const struct state_result *result);

/* Appends deletes for all request rows that this node can have, including those of earlier
 * requests. */
void rows_delete_requests(struct state_rows *rows, uint32_t node);

/* Each of these functions decodes a row of its kind, and returns 0, or -RD_ECORRUPT if it is not
 * such a row. The results borrow from the row. */
int rows_parse_key(const void *key, size_t key_size, const void *value, size_t value_size,
                   struct state_kv *out);
int rows_parse_tombstone(const void *key, size_t key_size, const void *value, size_t value_size,
                         struct state_kv *out);
int rows_parse_lease(const void *key, size_t key_size, const void *value, size_t value_size,
                     struct state_lease *out);
int rows_parse_level(const void *key, size_t key_size, const void *value, size_t value_size,
                     unsigned *level);
int rows_parse_request(const void *key, size_t key_size, const void *value, size_t value_size,
                       struct request_id *id, struct state_result *result);

#endif
