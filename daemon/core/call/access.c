#include "core/call/access.h"

#include <string.h>

#include "base/check.h"
#include "base/crc.h"
#include "base/err.h"
#include "core/state/internal_keys.h"
#include "core/state/walk.h"

bool user_is_confined(const struct user *user)
{
    return user && user->prefix[0];
}

static struct span keys_of(const struct user *user, uint8_t end[STATE_KEY_MAX])
{
    return span_of_prefix((const uint8_t *)user->prefix, (uint16_t)strlen(user->prefix), end);
}

bool user_may_use(const struct user *user, const struct span *keys)
{
    uint8_t end[STATE_KEY_MAX];

    if (!user_is_confined(user)) {
        return !is_internal_key(keys->key, keys->key_size);
    }
    const struct span own = keys_of(user, end);
    bool ends_within = span_is_endless(&own) ||
                       (!span_is_endless(keys) &&
                        key_compare(keys->end, keys->end_size, own.end, own.end_size) <= 0);

    return ends_within && span_has(&own, keys->key, keys->key_size);
}

/* ---- The id of a lease. The state stores no owner, so the id encodes the prefix of its user. From
 * the highest bit, it has ID_OF_USER, random bits, and a hash of those and the prefix ---- */

#define ID_OF_USER (STATE_LEASE_ID_RANDOM_LIMIT / 2)
#define ID_TAGS (UINT64_C(1) << 18U)

static uint64_t id_for(const struct user *user, uint64_t random)
{
    random %= ID_OF_USER / ID_TAGS;
    return ID_OF_USER + random * ID_TAGS +
           hash64(random, user->prefix, strlen(user->prefix)) % ID_TAGS;
}

static bool is_drawn_for(const struct user *user, uint64_t lease)
{
    return id_for(user, lease / ID_TAGS) == lease;
}

/* Returns a random id for a new lease. An id that encodes a user has fewer random bits, so it is
 * drawn again if it is taken. */
uint64_t call_draw_lease(struct call *call)
{
    const struct calls_config *config = &call->calls->config;
    uint64_t id;

    if (!call->user) {
        return (config->draw_lease(config->arg) - 1) % (ID_OF_USER - 1) + 1;
    }
    do {
        id = id_for(call->user, config->draw_lease(config->arg));
    } while (state_lease(call_state(call), id));
    return id;
}

static bool is_drawn_for_other(const struct call *call, uint64_t lease)
{
    const struct frontend *e = call->frontend;
    const char *own = call->user->prefix;

    if (is_drawn_for(call->user, lease)) {
        return false;
    }
    for (uint32_t i = 0; i < e->users_count; i++) {
        if (strncmp(e->users[i].prefix, own, strlen(own)) != 0 &&
            is_drawn_for(&e->users[i], lease)) {
            return true;
        }
    }
    return false;
}

/* ---- The keys of a lease ---- */

struct lease_key_scan {
    const struct user *user;
    bool has_keys, has_others; /* has_others: some key is outside the user's prefix */
};

static bool examine_key(void *scan, const struct state_kv *kv)
{
    struct lease_key_scan *s = scan;

    s->has_keys = true;
    s->has_others |=
        !user_may_use(s->user, &(struct span){.key = kv->key, .key_size = kv->key_size});
    return false;
}

/* Finds out whether a lease has keys, and whether any is outside the user's prefix. The keys are
 * sorted, so it is enough to examine the first key and the first key after the prefix. */
static struct lease_key_scan scan_lease_keys(const struct call *call, uint64_t lease)
{
    uint8_t end[STATE_KEY_MAX];
    const struct span own = keys_of(call->user, end);
    struct lease_key_scan s = {.user = call->user};

    state_each_leased(call_state(call), lease, examine_key, &s);
    if (!span_is_endless(&own)) {
        state_each_leased_from(call_state(call), lease, own.end, own.end_size, examine_key, &s);
    }
    return s;
}

static bool may_use_lease(const struct call *call, uint64_t lease)
{
    if (!user_is_confined(call->user) || !state_lease(call_state(call), lease)) {
        return true;
    }
    const struct lease_key_scan s = scan_lease_keys(call, lease);
    return s.has_keys ? !s.has_others : !is_drawn_for_other(call, lease);
}

bool call_sees_lease(const struct call *call, uint64_t lease)
{
    if (!user_is_confined(call->user)) {
        return true;
    }
    const struct lease_key_scan s = scan_lease_keys(call, lease);
    return s.has_keys ? !s.has_others : is_drawn_for(call->user, lease);
}

/* ---- Calls ---- */

static bool is_allowed(struct call *call, bool allowed, const char *otherwise)
{
    if (!allowed) {
        call_fail(call, -RD_EPERMISSION, otherwise);
    }
    return allowed;
}

static const char lease_of_other[] =
    "the lease is another user's, or has a key outside the prefix of this user in [api] users";

bool call_may_use(struct call *call, const struct span *keys)
{
    return is_allowed(call, user_may_use(call->user, keys),
                      is_internal_key(keys->key, keys->key_size)
                          ? "keys that begin with a zero byte and raftd/ are raftd's own"
                          : "a key is outside the prefix of this user in [api] users");
}

bool call_may_use_lease(struct call *call)
{
    return is_allowed(call, may_use_lease(call, call->lease), lease_of_other);
}

struct attached { /* the existing leases to which a transaction attaches keys, in any branch */
    bool any, any_forbidden;
};

static struct attached attached_by(const struct call *call)
{
    struct attached found = {0};
    struct txn_walk w = {0};
    const struct state_txn *txn;
    const struct state_op *op;
    uint64_t granted = 0;

    rd_assert(walk_enter(&w, call->txn->data, call->txn->size, &txn) == 0);
    while ((op = walk_next(&w)) != NULL) {
        if (op->type == STATE_OP_TXN) {
            rd_assert(walk_enter(&w, op->value, op->value_size, &txn) == 0);
        } else if (op->type == STATE_OP_GRANT) {
            granted = op->lease;
        } else if (op->type == STATE_OP_PUT && op->lease && op->lease != granted) {
            found.any = true;
            found.any_forbidden |= !may_use_lease(call, op->lease);
        }
    }
    walk_done(&w);
    return found;
}

static void check_leases(struct call *call)
{
    if (is_allowed(call, !attached_by(call).any_forbidden, lease_of_other)) {
        call->if_allowed(call);
    }
}

void call_check_leases(struct call *call, call_step *next)
{
    if (user_is_confined(call->user) && attached_by(call).any) {
        call->if_allowed = next;
        call_read(call, check_leases);
    } else {
        next(call);
    }
}

static void write_allowed(struct call *call)
{
    call_write(call, blob_take(&call->txn), call->if_written);
}

void call_write_if_allowed(struct call *call, call_step *next)
{
    call->if_written = next;
    call_check_leases(call, write_allowed);
}

void call_revoke(struct call *call, bool only_known, enum lock_end reason, call_step *next)
{
    struct state_op revoke = {
        .type = STATE_OP_REVOKE, .flags = STATE_IN_PARTS, .lease = call->lease};

    if (only_known || user_is_confined(call->user)) {
        revoke.granted_by = state_index(call_state(call)); /* not a later lease with this id */
    }
    if (call_may_use_lease(call)) {
        call_write(call, lock_end_txn(&revoke, reason), next);
    }
}
