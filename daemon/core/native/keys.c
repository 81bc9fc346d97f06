/* Reads and writes of keys. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/err.h"
#include "base/shell.h"
#include "core/call/access.h"
#include "core/call/lock_candidate.h"
#include "core/native/handlers.h"
#include "core/native/lock.h"
#include "core/native/report.h"
#include "core/native/request.h"

static bool may_use_keys(struct call *call, bool is_prefix)
{
    uint8_t end[STATE_KEY_MAX];
    const struct key_span keys = native_key_span(native_request(call)->key, is_prefix, end);

    return call_require_key_access(call, &keys);
}

/* ---- Reads ---- */

static void authorize_and_read(struct call *call, bool is_prefix, call_step *next)
{
    if (may_use_keys(call, is_prefix)) {
        if (native_request(call)->allow_stale_read) {
            call_yield(call, next);
        } else {
            call_read(call, next);
        }
    }
}

static void reply_key(struct call *call)
{
    const struct blob *key = native_request(call)->key;
    struct state_kv kv;

    if (!state_get(call_state(call), key->data, key->size, &kv)) {
        call_fail(call, -RD_ENOT_FOUND, "there is no such key");
        return;
    }
    call->result.revision = kv.mod_revision;
    if (native_state(call)->options.wants_raw_value) {
        buf_put(call_text_buffer(call), kv.value, kv.value_size);
    } else {
        native_report_get(call_text_buffer(call), &kv);
    }
    native_reply(call);
}

void native_get(struct call *call)
{
    authorize_and_read(call, false, reply_key);
}

static void reply_list(struct call *call)
{
    const int code =
        native_report_list(call_text_buffer(call), call_state(call), native_request(call));

    if (code == -RD_ETOO_LARGE) {
        call_fail(call, code,
                  "the list does not fit into one reply (7 MiB): give a prefix, --limit or "
                  "--keys-only (under /v1/: limit or keys_only)");
    } else if (code) {
        (void)snprintf(call->why, sizeof call->why,
                       "this node %s revision %" PRIu64 ": begin the list again without a revision",
                       code == -RD_EFUTURE ? "has not reached" : "no longer has",
                       native_request(call)->start_after);
        call_fail(call, code, call->why);
    } else {
        native_reply(call);
    }
}

void native_list(struct call *call)
{
    authorize_and_read(call, true, reply_list);
}

/* ---- Writes ---- */

void native_refuse_holder_removal(struct call *call)
{
    const struct blob *lock = native_state(call)->released_lock_name;
    struct buf why = BUF_INIT;

    buf_printf(&why,
               "this would remove the holder of a lock, and the next holder would start while it "
               "may still run. Nothing was changed. If you know that the holder has stopped, add "
               "%s. Otherwise take the lock from it with: raftctl evict %s",
               native_state(call)->options.is_http ? "force=yes" : "--force",
               shell_quote(cursor_over(lock->data, lock->size), "-- ").text);
    call_fail(call, -RD_EWOULD_LOSE_QUORUM, buf_str(&why));
    buf_done(&why);
}

static bool is_put(const struct call *call)
{
    return call->method->run == native_put;
}

static bool has_stale_fence(struct call *call)
{
    const struct admin_request *r = native_request(call);

    if (!r->fence_lock_name || lock_fence_matches(call_state(call), r->fence_lock_name, r->fence,
                                                  call->why, sizeof call->why)) {
        return false;
    }
    call->code = -RD_ESTALE_FENCE;
    return true;
}

static bool is_write_refused(struct call *call)
{
    const struct admin_request *r = native_request(call);

    return has_stale_fence(call) || (r->lease && !r->ttl_ms && native_leases_unsupported(call));
}

static void reply_after_write(struct call *call)
{
    if (call->code == -RD_ECONFLICT) {
        (void)has_stale_fence(call); /* the holder is a condition of the transaction, too */
    }
    if (call_end_if_failed(call)) {
        return;
    }
    if (is_put(call)) {
        native_report_put(call_text_buffer(call), call_state(call), native_request(call)->lease,
                          native_state(call)->previous_lease, &call->result);
    } else {
        native_report_del(call_text_buffer(call), &call->result);
    }
    native_reply_with_release(call);
}

static void submit_key_write(struct call *call)
{
    struct admin_request *r = native_request(call);
    struct buf *txn = call_text_buffer(call);
    struct state_kv kv;

    if (state_get(call_state(call), r->key->data, r->key->size, &kv) && kv.lease != r->lease) {
        native_state(call)->previous_lease = kv.lease;
        if (native_record_released_lock(call, &kv) && !r->force) {
            native_refuse_holder_removal(call);
            return;
        }
    }
    rd_assert(native_encode_write_txn(r, is_put(call) ? STATE_OP_PUT : STATE_OP_DELETE,
                                      call_state(call), txn) == 0);
    blob_unref(blob_take(&r->value));
    call->txn = blob_copy(txn->data, txn->size);
    call_write_if_allowed(call, reply_after_write);
}

static void write_if_admitted(struct call *call)
{
    native_write_unless_refused(call, is_write_refused, submit_key_write);
}

/* Returns true if the key has the form of a lock candidate's key, NAME/LEASE. */
static bool is_named_like_candidate(const struct blob *key)
{
    static const char digits[] = "0123456789abcdef";
    size_t at = key->size;

    while (at > 0 && memchr(digits, key->data[at - 1], sizeof digits - 1)) {
        at--;
    }
    return at > 0 && key->data[at - 1] == '/' && at < key->size && key->size - at <= 16;
}

/* Returns true if the write may take a key out of a lock's queue. A key that this node does not
 * know counts only for a delete, because a read before each new key such as jobs/17 would be too
 * slow. */
static bool may_remove_candidate(const struct call *call)
{
    const struct admin_request *r = native_request(call);
    struct state_kv kv;

    if (state_get(call_state(call), r->key->data, r->key->size, &kv)) {
        return kv.lease != r->lease && state_candidate_prefix_size(&kv) > 0;
    }
    return !is_put(call) && is_named_like_candidate(r->key);
}

/* Checks the user's access, and then does the put or delete. A read comes first if the outcome
 * depends on the state, because this node may lag. The state chooses among several revisions of
 * If-Match, and shows whether the key holds a lock. */
static void write_key(struct call *call)
{
    const struct admin_request *r = native_request(call);
    const struct blob *lock = r->fence_lock_name;

    if (may_use_keys(call, false) &&
        (!lock || lock_candidate_begin(call, lock->data, lock->size))) {
        if ((r->http_preconditions && r->http_preconditions->if_match.count > 1) ||
            (!r->force && may_remove_candidate(call))) {
            call_read(call, write_if_admitted);
        } else {
            write_if_admitted(call);
        }
    }
}

void native_put(struct call *call)
{
    native_assign_new_lease_id(call);
    call->write_grants_lease = false; /* a key with a TTL is meant to outlive its writer */
    write_key(call);
}

void native_delete(struct call *call)
{
    native_request(call)->lease = 0;
    write_key(call);
}
