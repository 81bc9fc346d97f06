#include "core/node/locks/lock_queue.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/err.h"
#include "core/state/internal_keys.h"

void lock_queue_init(struct lock_queue_entry *c, const void *name, size_t name_size, uint64_t lease)
{
    rd_assert(name_size <= STATE_NAME_MAX);
    *c = (struct lock_queue_entry){.lease = lease, .prefix_size = (uint16_t)(name_size + 1)};
    if (name_size > 0) {
        memcpy(c->own_key.bytes, name, name_size);
    }
    int rest = snprintf((char *)c->own_key.bytes + name_size, sizeof c->own_key.bytes - name_size,
                        "/%" PRIx64, lease);
    c->own_key.size = (uint16_t)(name_size + (size_t)rest);
}

/* ---- Entering and leaving ---- */

static struct state_op op_on_own_key(const struct lock_queue_entry *c, enum state_op_type type)
{
    return (struct state_op){
        .type = type, .key = c->own_key.bytes, .key_size = c->own_key.size, .lease = c->lease};
}

static struct state_compare make_key_compare(const struct lock_queue_key *key,
                                             enum state_compare_type type, uint64_t number)
{
    return (struct state_compare){
        .type = type, .key = key->bytes, .key_size = key->size, .operand = number};
}

static struct blob *conditional_delete_txn(const struct lock_queue_entry *c,
                                           struct state_compare compare)
{
    const struct state_op delete = op_on_own_key(c, STATE_OP_DELETE);

    return state_txn_encode_single(&compare, &delete);
}

/* Returns a transaction that deletes the candidate's key if the key has lost its lease. Such a key
 * has left the queue, and with its old create revision it would return ahead of the holder. */
static struct blob *delete_if_lease_lost_txn(const struct lock_queue_entry *c)
{
    struct state_compare is_detached = make_key_compare(&c->own_key, STATE_COMPARE_LEASE, c->lease);

    is_detached.relation = STATE_NOT_EQUAL;
    return conditional_delete_txn(c, is_detached);
}

static struct state_op member_flag_put_op(const struct lock_queue_entry *c,
                                          struct member_flag_buffer *memory)
{
    const struct candidate_flags says = {.member = c->member,
                                         .candidate_key =
                                             cursor_over(c->own_key.bytes, c->own_key.size),
                                         .yields_when_asked = c->yields_when_asked,
                                         .is_unfit = c->cannot_run,
                                         .is_drainable = c->is_drainable,
                                         .is_pausable = c->is_pausable};

    return candidate_member_flag_op(c->lease, &says, memory);
}

struct blob *lock_queue_enter_txn(const struct lock_queue_entry *c, const void *value,
                                  size_t value_size, uint64_t grant_ttl_s)
{
    struct state_op put = op_on_own_key(c, STATE_OP_PUT);
    struct blob *first = c->counts_only_candidates ? delete_if_lease_lost_txn(c) : NULL;
    struct state_txn txn;
    struct member_flag_buffer flag;

    put.value = value;
    put.value_size = (uint32_t)value_size;
    state_txn_init(&txn);
    if (first) {
        txn.ops[txn.ops_count++] = (struct state_op){
            .type = STATE_OP_TXN, .value = first->data, .value_size = first->size};
    }
    if (grant_ttl_s > 0) {
        txn.ops[txn.ops_count++] =
            (struct state_op){.type = STATE_OP_GRANT, .lease = c->lease, .ttl_s = grant_ttl_s};
    }
    txn.ops[txn.ops_count++] = put;
    txn.ops[txn.ops_count++] = op_on_own_key(c, STATE_OP_RANGE);
    if (c->member) {
        txn.ops[txn.ops_count++] = member_flag_put_op(c, &flag);
    }
    for (uint32_t i = 0; c->extra_ops && i < c->extra_ops->ops_count; i++) {
        txn.ops[txn.ops_count++] = c->extra_ops->ops[i];
    }
    struct blob *whole = state_txn_to_blob(&txn);
    blob_unref(first);
    return whole;
}

struct blob *lock_queue_flag_update_txn(const struct lock_queue_entry *c, const struct state *state)
{
    const struct candidate_flags known = candidate_flags_find(state, c->lease);
    struct member_flag_buffer flag;
    struct state_txn txn;
    const struct state_op put = member_flag_put_op(c, &flag);

    if (!c->member ||
        (known.member == c->member && known.yields_when_asked == c->yields_when_asked &&
         known.is_unfit == c->cannot_run && known.is_drainable == c->is_drainable &&
         known.is_pausable == c->is_pausable &&
         candidate_flags_match_key(&known, c->own_key.bytes, c->own_key.size))) {
        return NULL;
    }
    state_txn_init(&txn);
    txn.compares[txn.compares_count++] =
        make_key_compare(&c->own_key, STATE_COMPARE_LEASE, c->lease);
    txn.compares[txn.compares_count++] =
        (struct state_compare){.type = STATE_COMPARE_MOD_REVISION,
                               .key = put.key,
                               .key_size = put.key_size,
                               .operand = known.member_flag_revision};
    txn.ops[txn.ops_count++] = put;
    return state_txn_to_blob(&txn);
}

void lock_queue_store_fence(struct lock_queue_entry *c, const struct state_answer *found)
{
    c->own_key.fence = answer_key_at(found, 0).create_revision;
}

struct blob *lock_queue_undo_enter_txn(const struct lock_queue_entry *c)
{
    return conditional_delete_txn(
        c, make_key_compare(&c->own_key, STATE_COMPARE_MOD_REVISION, c->own_key.fence));
}

void lock_queue_require_key(const struct state_kv *key, struct state_txn *txn)
{
    struct state_compare is_same = {.type = STATE_COMPARE_CREATE_REVISION,
                                    .key = key->key,
                                    .key_size = key->key_size,
                                    .operand = key->create_revision};

    txn->compares[txn->compares_count++] = is_same;
    is_same.type = STATE_COMPARE_LEASE;
    is_same.operand = key->lease;
    txn->compares[txn->compares_count++] = is_same;
}

struct blob *lock_queue_stop_waiting_txn(const struct lock_queue_entry *c)
{
    struct state_txn txn;

    state_txn_init(&txn);
    lock_queue_require_key(&(struct state_kv){.key = c->key_ahead.bytes,
                                              .key_size = c->key_ahead.size,
                                              .create_revision = c->key_ahead.fence,
                                              .lease = c->ahead_lease},
                           &txn);
    txn.ops[txn.ops_count++] = op_on_own_key(c, STATE_OP_DELETE);
    return state_txn_to_blob(&txn);
}

struct blob *lock_queue_resign_txn(const struct lock_queue_entry *c)
{
    return conditional_delete_txn(c, make_key_compare(&c->own_key, STATE_COMPARE_LEASE, c->lease));
}

/* ---- The queue ---- */

bool lock_queue_own_key(const struct lock_queue_entry *c, const struct state *state,
                        struct state_kv *out)
{
    return state_get(state, c->own_key.bytes, c->own_key.size, out) && out->lease == c->lease;
}

static int first_candidate(const struct lock_queue_entry *c, const struct state *state,
                           struct state_kv *out)
{
    size_t name_size = c->prefix_size - 1U;
    struct state_lock_queue line;

    if (!state_first_lock_queue_from(state, c->own_key.bytes, name_size, &line) ||
        key_compare(line.holder.key, line.name_size, c->own_key.bytes, name_size) != 0) {
        return -RD_ENOT_FOUND;
    }
    *out = line.holder;
    return 0;
}

static int find_oldest_key(const struct lock_queue_entry *c, const struct state *state,
                           uint64_t revision, struct state_kv *out)
{
    uint8_t end[STATE_KEY_MAX];
    const struct key_span span = span_of_prefix(c->own_key.bytes, c->prefix_size, end);
    const struct state_op range = {
        .type = STATE_OP_RANGE,
        .key = span.key,
        .key_size = span.key_size,
        .end = span.end,
        .end_size = span.end_size,
        .query = {.sort = STATE_BY_CREATE, .limit = 1, .revision = revision}};
    struct state_answer *found = mem_zalloc(sizeof *found);
    struct blob *txn = state_txn_encode_single(NULL, &range);
    struct state_result result;

    state_run_read_txn(state, txn->data, txn->size, &result, found);
    int code = result.code || found->keys_count ? result.code : -RD_ENOT_FOUND;
    if (code == 0) {
        *out = answer_key_at(found, 0);
    }
    blob_unref(txn);
    answer_free(found);
    return code;
}

int lock_queue_holder(const struct lock_queue_entry *c, const struct state *state,
                      uint64_t revision, struct state_kv *out)
{
    return c->counts_only_candidates ? first_candidate(c, state, out)
                                     : find_oldest_key(c, state, revision, out);
}

/* Returns true if the key still has its place in the queue, and gets it in `kv`. A key that was
 * deleted and put again has lost its place. */
static bool is_in_queue(const struct lock_queue_key *key, const struct state *state,
                        struct state_kv *kv)
{
    return key->fence && state_get(state, key->bytes, key->size, kv) &&
           kv->create_revision == key->fence;
}

/* Gets the key to wait for: the candidate directly ahead, because that one changes rarely, or else
 * the holder. Returns 0 or an error of lock_queue_holder(). */
static int find_key_ahead(const struct lock_queue_entry *c, const struct state *state,
                          struct state_kv *out)
{
    return state_candidate_before(state, c->own_key.bytes, c->own_key.size, out)
               ? 0
               : lock_queue_holder(c, state, 0, out);
}

int lock_queue_check_position(struct lock_queue_entry *c, const struct state *state)
{
    const struct state_lease *lease = state_find_lease(state, c->lease);
    struct state_kv own, ahead;

    if (!is_in_queue(&c->own_key, state, &own) || own.lease != c->lease ||
        (lease && lease->is_revoked)) {
        return -RD_ENO_LEASE;
    }
    if (is_in_queue(&c->key_ahead, state, &ahead) && ahead.lease == c->ahead_lease) {
        return LOCK_QUEUE_WAITS;
    }
    int code = find_key_ahead(c, state, &ahead);
    if (code) {
        return code;
    }
    if (key_compare(ahead.key, ahead.key_size, own.key, own.key_size) == 0) {
        return LOCK_QUEUE_HOLDS;
    }
    c->key_ahead.fence = ahead.create_revision;
    c->ahead_lease = ahead.lease;
    c->key_ahead.size = ahead.key_size < sizeof c->key_ahead.bytes ? ahead.key_size : 0;
    memcpy(c->key_ahead.bytes, ahead.key, c->key_ahead.size);
    return LOCK_QUEUE_WAITS;
}

struct watch *lock_queue_watch(const struct lock_queue_entry *c, const struct state *state,
                               uint64_t token)
{
    uint8_t end[STATE_KEY_MAX];
    struct watch_options wish = {.span = span_of_prefix(c->own_key.bytes, c->prefix_size, end),
                                 .no_puts = c->lease != 0,
                                 .watches_lock_queue = c->counts_only_candidates,
                                 .owner_token = token};

    wish.span.end_size = wish.watches_lock_queue ? 0 : wish.span.end_size;
    return watch_open(state_watches(state), &wish);
}
