/* Reads and writes of keys. */
#include "base/check.h"
#include "base/err.h"
#include "core/call/access.h"
#include "core/call/contestant.h"
#include "core/native/handlers.h"
#include "core/native/lock.h"
#include "core/native/report.h"
#include "core/native/request.h"

static bool may_use_keys(struct call *call, bool is_prefix)
{
    uint8_t end[STATE_KEY_MAX];
    const struct span keys = native_span(native_request(call)->key, is_prefix, end);

    return call_may_use(call, &keys);
}

/* ---- Reads ---- */

static void read_then(struct call *call, bool is_prefix, call_step *next)
{
    if (may_use_keys(call, is_prefix)) {
        if (native_request(call)->stale) {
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
    if (native_of(call)->options.is_raw) {
        buf_put(call_text(call), kv.value, kv.value_size);
    } else {
        native_report_get(call_text(call), &kv);
    }
    native_reply(call);
}

void native_get(struct call *call)
{
    read_then(call, false, reply_key);
}

static void reply_list(struct call *call)
{
    if (native_report_list(call_text(call), call_state(call), native_request(call))) {
        call_fail(call, -RD_ETOO_LARGE,
                  "the list does not fit into one reply (7 MiB): give a prefix, --limit or "
                  "--keys-only (under /v1/: limit or keys_only)");
    } else {
        native_reply(call);
    }
}

void native_list(struct call *call)
{
    read_then(call, true, reply_list);
}

/* ---- Writes ---- */

static bool is_put(const struct call *call)
{
    return call->method->run == native_put;
}

static bool has_stale_fence(struct call *call)
{
    const struct admin_request *r = native_request(call);

    if (!r->lock || lock_admits(call_state(call), r->lock, r->fence, call->why, sizeof call->why)) {
        return false;
    }
    call->code = -RD_ESTALE_FENCE;
    return true;
}

static bool objects(struct call *call)
{
    const struct admin_request *r = native_request(call);

    return has_stale_fence(call) || (r->lease && !r->ttl_ms && native_lacks_leases(call));
}

static void written(struct call *call)
{
    if (call->code == -RD_ECONFLICT) {
        (void)has_stale_fence(call); /* the holder is a condition of the transaction, too */
    }
    if (call_failed(call)) {
        return;
    }
    if (is_put(call)) {
        native_report_put(call_text(call), call_state(call), native_request(call)->lease,
                          native_of(call)->previous_lease, &call->result);
    } else {
        native_report_del(call_text(call), &call->result);
    }
    native_reply_released(call);
}

static void write_now(struct call *call)
{
    struct admin_request *r = native_request(call);
    struct buf *txn = call_text(call);
    struct state_kv kv;

    if (state_get(call_state(call), r->key->data, r->key->size, &kv) && kv.lease != r->lease) {
        native_of(call)->previous_lease = kv.lease;
        (void)native_note_release(call, &kv);
    }
    rd_assert(native_txn(r, is_put(call) ? STATE_OP_PUT : STATE_OP_DELETE, call_state(call), txn) ==
              0);
    blob_unref(blob_take(&r->value));
    call->txn = blob_copy(txn->data, txn->size);
    call_write_if_allowed(call, written);
}

static void write_if_admitted(struct call *call)
{
    native_write_unless(call, objects, write_now);
}

/* The state chooses among several revisions of If-Match, so it must not lag. */
static void write_key(struct call *call)
{
    const struct blob *lock = native_request(call)->lock;
    const struct admin_conditions *conditions = native_request(call)->conditions;

    if (may_use_keys(call, false) && (!lock || contestant_begin(call, lock->data, lock->size))) {
        if (conditions && conditions->match.count > 1) {
            call_read(call, write_if_admitted);
        } else {
            write_if_admitted(call);
        }
    }
}

void native_put(struct call *call)
{
    native_draw_lease(call);
    call->grants = false; /* a key with a TTL is meant to outlive its writer */
    write_key(call);
}

void native_delete(struct call *call)
{
    native_request(call)->lease = 0;
    write_key(call);
}
