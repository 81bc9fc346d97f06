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
        memcpy(c->own.bytes, name, name_size);
    }
    int rest = snprintf((char *)c->own.bytes + name_size, sizeof c->own.bytes - name_size,
                        "/%" PRIx64, lease);
    c->own.size = (uint16_t)(name_size + (size_t)rest);
}

/* ---- Entering and leaving ---- */

static struct state_op own_op(const struct lock_queue_entry *c, enum state_op_type type)
{
    return (struct state_op){
        .type = type, .key = c->own.bytes, .key_size = c->own.size, .lease = c->lease};
}

static struct state_compare compare_of(const struct lock_queue_key *key,
                                       enum state_compare_type type, uint64_t number)
{
    return (struct state_compare){
        .type = type, .key = key->bytes, .key_size = key->size, .number = number};
}

static struct blob *delete_if(const struct lock_queue_entry *c, struct state_compare compare)
{
    const struct state_op delete = own_op(c, STATE_OP_DELETE);

    return state_txn_of(&compare, &delete);
}

/* Returns a transaction that deletes the candidate's key if the key has lost its lease. Such a key
 * has left the queue, and with its old create revision it would return ahead of the holder. */
static struct blob *delete_if_detached(const struct lock_queue_entry *c)
{
    struct state_compare is_detached = compare_of(&c->own, STATE_COMPARE_LEASE, c->lease);

    is_detached.relation = STATE_NOT_EQUAL;
    return delete_if(c, is_detached);
}

static struct state_op member_put(const struct lock_queue_entry *c,
                                  struct member_flag_memory *memory)
{
    const struct candidate_flags says = {.member = c->member,
                                         .key = cursor_over(c->own.bytes, c->own.size),
                                         .yields = c->yields,
                                         .is_unfit = c->is_unfit,
                                         .is_drainable = c->is_aware,
                                         .is_pausable = c->is_pausable};

    return candidate_member_put(c->lease, &says, memory);
}

struct blob *lock_queue_enter(const struct lock_queue_entry *c, const void *value,
                              size_t value_size, uint64_t grant_ttl_s)
{
    struct state_op put = own_op(c, STATE_OP_PUT);
    struct blob *first = c->only_candidates ? delete_if_detached(c) : NULL;
    struct state_txn txn;
    struct member_flag_memory flag;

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
    txn.ops[txn.ops_count++] = own_op(c, STATE_OP_RANGE);
    if (c->member) {
        txn.ops[txn.ops_count++] = member_put(c, &flag);
    }
    for (uint32_t i = 0; c->extra_ops && i < c->extra_ops->ops_count; i++) {
        txn.ops[txn.ops_count++] = c->extra_ops->ops[i];
    }
    struct blob *whole = state_txn_blob(&txn);
    blob_unref(first);
    return whole;
}

struct blob *lock_queue_update_flag(const struct lock_queue_entry *c, const struct state *state)
{
    const struct candidate_flags known = candidate_flags_find(state, c->lease);
    struct member_flag_memory flag;
    struct state_txn txn;
    const struct state_op put = member_put(c, &flag);

    if (!c->member ||
        (known.member == c->member && known.yields == c->yields && known.is_unfit == c->is_unfit &&
         known.is_drainable == c->is_aware && known.is_pausable == c->is_pausable &&
         candidate_flags_set_by(&known, c->own.bytes, c->own.size))) {
        return NULL;
    }
    state_txn_init(&txn);
    txn.compares[txn.compares_count++] = compare_of(&c->own, STATE_COMPARE_LEASE, c->lease);
    txn.compares[txn.compares_count++] = (struct state_compare){.type = STATE_COMPARE_MOD_REVISION,
                                                                .key = put.key,
                                                                .key_size = put.key_size,
                                                                .number = known.named_at};
    txn.ops[txn.ops_count++] = put;
    return state_txn_blob(&txn);
}

void lock_queue_entered(struct lock_queue_entry *c, const struct state_answer *found)
{
    c->own.fence = answer_key(found, 0).create_revision;
}

struct blob *lock_queue_leave(const struct lock_queue_entry *c)
{
    return delete_if(c, compare_of(&c->own, STATE_COMPARE_MOD_REVISION, c->own.fence));
}

void lock_queue_require(const struct state_kv *key, struct state_txn *txn)
{
    struct state_compare is_same = {.type = STATE_COMPARE_CREATE_REVISION,
                                    .key = key->key,
                                    .key_size = key->key_size,
                                    .number = key->create_revision};

    txn->compares[txn->compares_count++] = is_same;
    is_same.type = STATE_COMPARE_LEASE;
    is_same.number = key->lease;
    txn->compares[txn->compares_count++] = is_same;
}

struct blob *lock_queue_give_up(const struct lock_queue_entry *c)
{
    struct state_txn txn;

    state_txn_init(&txn);
    lock_queue_require(&(struct state_kv){.key = c->ahead.bytes,
                                          .key_size = c->ahead.size,
                                          .create_revision = c->ahead.fence,
                                          .lease = c->ahead_lease},
                       &txn);
    txn.ops[txn.ops_count++] = own_op(c, STATE_OP_DELETE);
    return state_txn_blob(&txn);
}

struct blob *lock_queue_resign(const struct lock_queue_entry *c)
{
    return delete_if(c, compare_of(&c->own, STATE_COMPARE_LEASE, c->lease));
}

/* ---- The queue ---- */

bool lock_queue_own_key(const struct lock_queue_entry *c, const struct state *state,
                        struct state_kv *out)
{
    return state_get(state, c->own.bytes, c->own.size, out) && out->lease == c->lease;
}

static int first_candidate(const struct lock_queue_entry *c, const struct state *state,
                           struct state_kv *out)
{
    size_t name_size = c->prefix_size - 1U;
    struct state_lock_queue line;

    if (!state_lock_queue_from(state, c->own.bytes, name_size, &line) ||
        key_compare(line.first.key, line.name_size, c->own.bytes, name_size) != 0) {
        return -RD_ENOT_FOUND;
    }
    *out = line.first;
    return 0;
}

static int first_key(const struct lock_queue_entry *c, const struct state *state, uint64_t revision,
                     struct state_kv *out)
{
    uint8_t end[STATE_KEY_MAX];
    const struct span span = span_of_prefix(c->own.bytes, c->prefix_size, end);
    const struct state_op range = {
        .type = STATE_OP_RANGE,
        .key = span.key,
        .key_size = span.key_size,
        .end = span.end,
        .end_size = span.end_size,
        .query = {.sort = STATE_BY_CREATE, .limit = 1, .revision = revision}};
    struct state_answer *found = mem_zalloc(sizeof *found);
    struct blob *txn = state_txn_of(NULL, &range);
    struct state_result result;

    state_read(state, txn->data, txn->size, &result, found);
    int code = result.code || found->keys_count ? result.code : -RD_ENOT_FOUND;
    if (code == 0) {
        *out = answer_key(found, 0);
    }
    blob_unref(txn);
    answer_free(found);
    return code;
}

int lock_queue_holder(const struct lock_queue_entry *c, const struct state *state,
                      uint64_t revision, struct state_kv *out)
{
    return c->only_candidates ? first_candidate(c, state, out) : first_key(c, state, revision, out);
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
static int find_ahead(const struct lock_queue_entry *c, const struct state *state,
                      struct state_kv *out)
{
    return state_candidate_before(state, c->own.bytes, c->own.size, out)
               ? 0
               : lock_queue_holder(c, state, 0, out);
}

int lock_queue_check(struct lock_queue_entry *c, const struct state *state)
{
    const struct state_lease *lease = state_lease(state, c->lease);
    struct state_kv own, ahead;

    if (!is_in_queue(&c->own, state, &own) || own.lease != c->lease || (lease && lease->ended)) {
        return -RD_ENO_LEASE;
    }
    if (is_in_queue(&c->ahead, state, &ahead) && ahead.lease == c->ahead_lease) {
        return LOCK_QUEUE_WAITS;
    }
    int code = find_ahead(c, state, &ahead);
    if (code) {
        return code;
    }
    if (key_compare(ahead.key, ahead.key_size, own.key, own.key_size) == 0) {
        return LOCK_QUEUE_HOLDS;
    }
    c->ahead.fence = ahead.create_revision;
    c->ahead_lease = ahead.lease;
    c->ahead.size = ahead.key_size < sizeof c->ahead.bytes ? ahead.key_size : 0;
    memcpy(c->ahead.bytes, ahead.key, c->ahead.size);
    return LOCK_QUEUE_WAITS;
}

struct watch *lock_queue_watch(const struct lock_queue_entry *c, const struct state *state,
                               uint64_t token)
{
    uint8_t end[STATE_KEY_MAX];
    struct watch_options wish = {.span = span_of_prefix(c->own.bytes, c->prefix_size, end),
                                 .no_puts = c->lease != 0,
                                 .is_lock_queue = c->only_candidates,
                                 .token = token};

    wish.span.end_size = wish.is_lock_queue ? 0 : wish.span.end_size;
    return watch_open(state_watches(state), &wish);
}
