/* request.h - requests about keys, leases and locks: their checks and their transactions.
 *
 * A check returns NULL if the request is correct, else what is wrong. Threads: any. */
#ifndef RAFTD_CORE_NATIVE_REQUEST_H
#define RAFTD_CORE_NATIVE_REQUEST_H

#include "core/state/state.h"
#include "core/wire/admin.h"

const char *native_check_key(const struct admin_request *r);
const char *native_check_prefix(const struct admin_request *r);
const char *native_check_put(const struct admin_request *r);
const char *native_check_put_leased(const struct admin_request *r);
const char *native_check_lease(const struct admin_request *r);
const char *native_check_ttl(const struct admin_request *r);
const char *native_check_start_revision(const struct admin_request *r);
const char *native_check_watch(const struct admin_request *r);
/* Checks a put with or without a lease. Returns NULL, or what is wrong. */
const char *native_check_write(const struct admin_request *r);
/* Checks that the request's `key` is a valid lock name. Returns NULL, or what is wrong. */
const char *native_check_lock_name(const struct admin_request *r);
/* Checks that the request has a valid lock name and a lease. Returns NULL, or what is wrong. */
const char *native_check_candidate(const struct admin_request *r);
/* Checks that the request's `key` is absent or a valid lock name. Returns NULL, or what is
 * wrong. */
const char *native_check_optional_name(const struct admin_request *r);
const char *native_check_job_run(const struct admin_request *r);

/* Returns the span of one key, or of all keys with a prefix, which may be NULL. The span borrows
 * `key` and `end`. */
struct key_span native_key_span(const struct blob *key, bool is_prefix, uint8_t end[STATE_KEY_MAX]);
/* Returns the operation that grants the request's `lease` with its `ttl_ms`. */
struct state_op native_lease_grant_op(const struct admin_request *r);
/* Encodes the transaction of a put or delete into `out`, replacing its contents: the conditions, a
 * grant if a put has a TTL, and then the operation. If the request names a lock,
 * lock_fence_matches() must be true for this state. Returns 0 or -RD_ETOO_LARGE. */
int native_encode_write_txn(const struct admin_request *r, enum state_op_type type,
                            const struct state *state, struct buf *out);

#endif
