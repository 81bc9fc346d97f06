#include "core/call/access.h"

#include <string.h>

#include "base/check.h"
#include "base/crc.h"
#include "base/err.h"
#include "core/state/internal_keys.h"
#include "core/state/walk.h"

bool user_has_key_prefix(const struct user *user)
{
    return user && user->key_prefix[0];
}

static struct key_span user_key_span(const struct user *user, uint8_t end[STATE_KEY_MAX])
{
    return span_of_prefix((const uint8_t *)user->key_prefix, (uint16_t)strlen(user->key_prefix),
                          end);
}

bool user_may_use_keys(const struct user *user, const struct key_span *keys)
{
    uint8_t end[STATE_KEY_MAX];

    if (!user_has_key_prefix(user)) {
        return !is_internal_key(keys->key, keys->key_size);
    }
    const struct key_span own = user_key_span(user, end);
    bool ends_within = span_is_endless(&own) ||
                       (!span_is_endless(keys) &&
                        key_compare(keys->end, keys->end_size, own.end, own.end_size) <= 0);

    return ends_within && span_has_key(&own, keys->key, keys->key_size);
}

/* ---- The id of a lease. The state stores no owner, so the id encodes the prefix of its user. From
 * the highest bit, it has ID_OF_USER, random bits, and a hash of those and the prefix ---- */

#define ID_OF_USER (STATE_LEASE_ID_RANDOM_LIMIT / 2)
#define ID_TAGS (UINT64_C(1) << 18U)

static uint64_t make_user_lease_id(const struct user *user, uint64_t random)
{
    random %= ID_OF_USER / ID_TAGS;
    return ID_OF_USER + random * ID_TAGS +
           hash64(random, user->key_prefix, strlen(user->key_prefix)) % ID_TAGS;
}

static bool is_lease_id_of_user(const struct user *user, uint64_t lease)
{
    return make_user_lease_id(user, lease / ID_TAGS) == lease;
}

/* Returns a random id for a new lease. An id that encodes a user has fewer random bits, so it is
 * drawn again if it is taken. */
uint64_t call_random_lease_id(struct call *call)
{
    const struct calls_config *config = &call->calls->config;
    uint64_t id;

    if (!call->user) {
        return (config->random_lease_id(config->arg) - 1) % (ID_OF_USER - 1) + 1;
    }
    do {
        id = make_user_lease_id(call->user, config->random_lease_id(config->arg));
    } while (state_find_lease(call_state(call), id));
    return id;
}

static bool is_lease_id_of_other_user(const struct call *call, uint64_t lease)
{
    const struct frontend *e = call->frontend;
    const char *own = call->user->key_prefix;

    if (is_lease_id_of_user(call->user, lease)) {
        return false;
    }
    for (uint32_t i = 0; i < e->users_count; i++) {
        if (strncmp(e->users[i].key_prefix, own, strlen(own)) != 0 &&
            is_lease_id_of_user(&e->users[i], lease)) {
            return true;
        }
    }
    return false;
}

/* ---- The keys of a lease ---- */

struct lease_key_scan {
    const struct user *user;
    bool has_keys,
        has_key_outside_prefix; /* has_key_outside_prefix: some key is outside the user's prefix */
};

static bool check_key_against_prefix(void *scan, const struct state_kv *kv)
{
    struct lease_key_scan *s = scan;

    s->has_keys = true;
    s->has_key_outside_prefix |=
        !user_may_use_keys(s->user, &(struct key_span){.key = kv->key, .key_size = kv->key_size});
    return false;
}

/* Finds out whether a lease has keys, and whether any is outside the user's prefix. The keys are
 * sorted, so it is enough to examine the first key and the first key after the prefix. */
static struct lease_key_scan scan_lease_keys(const struct call *call, uint64_t lease)
{
    uint8_t end[STATE_KEY_MAX];
    const struct key_span own = user_key_span(call->user, end);
    struct lease_key_scan s = {.user = call->user};

    state_each_key_of_lease(call_state(call), lease, check_key_against_prefix, &s);
    if (!span_is_endless(&own)) {
        state_each_lease_key_from(call_state(call), lease, own.end, own.end_size,
                                  check_key_against_prefix, &s);
    }
    return s;
}

static bool may_use_lease(const struct call *call, uint64_t lease)
{
    if (!user_has_key_prefix(call->user) || !state_find_lease(call_state(call), lease)) {
        return true;
    }
    const struct lease_key_scan s = scan_lease_keys(call, lease);
    return s.has_keys ? !s.has_key_outside_prefix : !is_lease_id_of_other_user(call, lease);
}

bool call_may_list_lease(const struct call *call, uint64_t lease)
{
    if (!user_has_key_prefix(call->user)) {
        return true;
    }
    const struct lease_key_scan s = scan_lease_keys(call, lease);
    return s.has_keys ? !s.has_key_outside_prefix : is_lease_id_of_user(call->user, lease);
}

/* ---- Calls ---- */

static bool fail_unless_allowed(struct call *call, bool allowed, const char *otherwise)
{
    if (!allowed) {
        call_fail(call, -RD_EPERMISSION, otherwise);
    }
    return allowed;
}

static const char lease_of_other[] =
    "the lease is another user's, or has a key outside the prefix of this user in [api] users";

bool call_require_key_access(struct call *call, const struct key_span *keys)
{
    return fail_unless_allowed(call, user_may_use_keys(call->user, keys),
                               is_internal_key(keys->key, keys->key_size)
                                   ? "keys that begin with a zero byte and raftd/ are raftd's own"
                                   : "a key is outside the prefix of this user in [api] users");
}

bool call_require_lease_access(struct call *call)
{
    return fail_unless_allowed(call, may_use_lease(call, call->lease), lease_of_other);
}

struct
    attached_leases { /* the existing leases to which a transaction attaches keys, in any branch */
    bool has_any, has_forbidden;
};

static struct attached_leases find_attached_leases(const struct call *call)
{
    struct attached_leases found = {0};
    struct txn_walk w = {0};
    const struct state_txn *txn;
    const struct state_op *op;
    uint64_t granted = 0;

    rd_assert(walk_enter_txn(&w, call->txn->data, call->txn->size, &txn) == 0);
    while ((op = walk_next_op(&w)) != NULL) {
        if (op->type == STATE_OP_TXN) {
            rd_assert(walk_enter_txn(&w, op->value, op->value_size, &txn) == 0);
        } else if (op->type == STATE_OP_GRANT) {
            granted = op->lease;
        } else if (op->type == STATE_OP_PUT && op->lease && op->lease != granted) {
            found.has_any = true;
            found.has_forbidden |= !may_use_lease(call, op->lease);
        }
    }
    walk_done(&w);
    return found;
}

static void continue_if_leases_allowed(struct call *call)
{
    if (fail_unless_allowed(call, !find_attached_leases(call).has_forbidden, lease_of_other)) {
        call->step_if_allowed(call);
    }
}

void call_authorize_txn_leases(struct call *call, call_step *next)
{
    if (user_has_key_prefix(call->user) && find_attached_leases(call).has_any) {
        call->step_if_allowed = next;
        call_read(call, continue_if_leases_allowed);
    } else {
        next(call);
    }
}

static void submit_authorized_write(struct call *call)
{
    call_write(call, blob_take(&call->txn), call->step_after_write);
}

void call_write_if_allowed(struct call *call, call_step *next)
{
    call->step_after_write = next;
    call_authorize_txn_leases(call, submit_authorized_write);
}

void call_revoke_lease(struct call *call, bool only_known, enum lock_end reason, call_step *next)
{
    struct state_op revoke = {
        .type = STATE_OP_REVOKE, .flags = STATE_IN_PARTS, .lease = call->lease};

    if (only_known || user_has_key_prefix(call->user)) {
        revoke.max_grant_index =
            state_applied_index(call_state(call)); /* not a later lease with this id */
    }
    if (call_require_lease_access(call)) {
        call_write(call, lock_end_revoke_txn(&revoke, reason), next);
    }
}
