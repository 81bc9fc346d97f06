#include "core/native/request.h"

#include "core/native/lock.h"

/* ---- Checks ---- */

static const char *check_lock_name(const struct blob *name)
{
    return name && name->size > 0 && name->size <= STATE_NAME_MAX
               ? NULL
               : "the name of a lock has 1 to 463 bytes";
}

const char *native_check_key(const struct admin_request *r)
{
    if (!r->key || r->key->size == 0 || r->key->size > STATE_KEY_MAX) {
        return "a key is required: 1 to 4096 bytes";
    }
    if (r->fence_lock_name && !r->has_fence) {
        return "lock: the fence of its holder is required, too";
    }
    return r->fence_lock_name ? check_lock_name(r->fence_lock_name) : NULL;
}

const char *native_check_prefix(const struct admin_request *r)
{
    return r->key && r->key->size > STATE_KEY_MAX ? "a prefix has at most 4096 bytes" : NULL;
}

static const char *check_key_and_value(const struct admin_request *r)
{
    const char *wrong = native_check_key(r);

    if (!wrong && !r->value) {
        wrong = "put needs a value; it may be empty";
    }
    return wrong;
}

const char *native_check_put(const struct admin_request *r)
{
    return r->lease || r->ttl_ms ? "lease and ttl_ms need the command put-leased"
                                 : check_key_and_value(r);
}

const char *native_check_lease(const struct admin_request *r)
{
    return r->lease > 0 && r->lease <= STATE_LEASE_ID_MAX
               ? NULL
               : "lease: the id of a lease is required, 1 to 2^63-1";
}

const char *native_check_ttl(const struct admin_request *r)
{
    if (r->lease) {
        return "lease: raftd chooses the id of a new lease; give only ttl_ms";
    }
    return r->ttl_ms > 0 && r->ttl_ms <= STATE_TTL_MAX_S * 1000
               ? NULL
               : "ttl_ms: a TTL is required, at most 9000000000 seconds";
}

const char *native_check_put_leased(const struct admin_request *r)
{
    const char *wrong = r->ttl_ms ? native_check_ttl(r) : native_check_lease(r);

    return wrong ? wrong : check_key_and_value(r);
}

const char *native_check_start_revision(const struct admin_request *r)
{
    return r->start_after > INT64_MAX ? "after: the limit is 2^63-1" : NULL;
}

const char *native_check_watch(const struct admin_request *r)
{
    const char *wrong = r->is_prefix_watch ? native_check_prefix(r) : native_check_key(r);

    return wrong ? wrong : native_check_start_revision(r);
}

const char *native_check_write(const struct admin_request *r)
{
    return r->lease || r->ttl_ms ? native_check_put_leased(r) : check_key_and_value(r);
}

const char *native_check_lock_name(const struct admin_request *r)
{
    return check_lock_name(r->key);
}

const char *native_check_candidate(const struct admin_request *r)
{
    const char *wrong = check_lock_name(r->key);

    return wrong ? wrong : native_check_lease(r);
}

const char *native_check_optional_name(const struct admin_request *r)
{
    return r->key ? check_lock_name(r->key) : NULL;
}

static bool is_utc_offset(int32_t seconds)
{
    return seconds >= -26 * 3600 && seconds <= 26 * 3600;
}

const char *native_check_job_run(const struct admin_request *r)
{
    const uint64_t time_max = UINT64_C(1) << 52U;
    const uint64_t every = r->job_run.period_ms;

    if (r->job_run.monthly ? every != 0
                           : every < ADMIN_EVERY_MS_MIN || every > ADMIN_EVERY_MS_MAX) {
        return "run: every_ms has to be 1 second to 366 days, or 0 with monthly";
    }
    if (!r->job_run.id || r->job_run.timer_fired_ms > time_max ||
        r->job_run.elapsed_ms > time_max) {
        return "run: an id is required, and times are at most 2^52";
    }
    if (!is_utc_offset(r->job_run.zone.offset_s) ||
        !is_utc_offset(r->job_run.zone.earlier_offset_s)) {
        return "run: the offset of a time zone is at most 26 hours";
    }
    return check_lock_name(r->key);
}

/* ---- Transactions ---- */

struct key_span native_key_span(const struct blob *key, bool is_prefix, uint8_t end[STATE_KEY_MAX])
{
    const struct key_span one = {.key = key ? key->data : NULL,
                                 .key_size = key ? (uint16_t)key->size : 0};

    return is_prefix ? span_of_prefix(one.key, one.key_size, end) : one;
}

struct state_op native_lease_grant_op(const struct admin_request *r)
{
    return (struct state_op){.type = STATE_OP_GRANT, .lease = r->lease, .ttl_s = r->ttl_ms / 1000};
}

static void add_revision_compare(const struct blob *key, enum state_relation relation,
                                 uint64_t revision, struct state_txn *txn)
{
    txn->compares[txn->compares_count++] =
        (struct state_compare){.type = STATE_COMPARE_MOD_REVISION,
                               .key = key->data,
                               .key_size = (uint16_t)key->size,
                               .relation = relation,
                               .operand = revision};
}

/* Returns the one revision of If-Match that the transaction compares with: the key's present
 * revision, if it is listed. All compares have to hold, so only one can be used. The others are
 * older, and a key never gets such a revision again. */
static uint64_t revision_to_match(const struct admin_request *r, const struct state *state)
{
    const struct admin_etags *tags = &r->http_preconditions->if_match;
    struct state_kv kv;

    if (tags->count > 1 && state_get(state, r->key->data, r->key->size, &kv)) {
        for (size_t i = 0; i < tags->count; i++) {
            if (tags->revisions[i] == kv.mod_revision) {
                return kv.mod_revision;
            }
        }
    }
    return tags->count ? tags->revisions[0] : INT64_MAX; /* no key has INT64_MAX */
}

static void add_revision_conditions(const struct admin_request *r, const struct state *state,
                                    struct state_txn *txn)
{
    const struct admin_http_preconditions *c = r->http_preconditions;

    if (r->has_if_revision) {
        add_revision_compare(r->key, STATE_EQUAL, r->if_revision, txn);
    }
    if (!c) {
        return;
    }
    if (c->if_match.matches_any) {
        add_revision_compare(r->key, STATE_NOT_EQUAL, 0, txn);
    } else if (c->if_match.is_header_present) {
        add_revision_compare(r->key, STATE_EQUAL, revision_to_match(r, state), txn);
    }
    if (c->if_none_match.matches_any) {
        add_revision_compare(r->key, STATE_EQUAL, 0, txn);
    }
    for (size_t i = 0; i < c->if_none_match.count; i++) {
        add_revision_compare(r->key, STATE_NOT_EQUAL, c->if_none_match.revisions[i], txn);
    }
}

int native_encode_write_txn(const struct admin_request *r, enum state_op_type type,
                            const struct state *state, struct buf *out)
{
    struct state_txn txn; /* large: only what the counts cover is set */
    struct state_op op = {.type = type, .key = r->key->data, .key_size = (uint16_t)r->key->size};

    if (type == STATE_OP_PUT) {
        op.value = r->value->data;
        op.value_size = r->value->size;
        op.lease = r->lease;
    }
    state_txn_init(&txn);
    if (op.lease && r->ttl_ms) {
        txn.ops[txn.ops_count++] = native_lease_grant_op(r);
    }
    txn.ops[txn.ops_count++] = op;
    add_revision_conditions(r, state, &txn);
    if (r->fence_lock_name) { /* a key that holds a lock does so until it is deleted or loses its lease */
        const struct state_kv holder = lock_holder(state, r->fence_lock_name);

        lock_queue_require_key(&holder, &txn);
    } else if (r->has_fence) {
        txn.compares[txn.compares_count++] =
            (struct state_compare){.type = STATE_COMPARE_TERM, .operand = r->fence};
    }
    out->size = 0;
    return state_txn_encode(&txn, out);
}
