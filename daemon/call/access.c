#include "call/access.h"

#include <string.h>

#include "base/err.h"

bool user_is_confined(const struct user *user)
{
    return user && user->prefix[0];
}

bool user_may_use(const struct user *user, const struct span *keys)
{
    uint8_t end[STATE_KEY_MAX];

    if (!user_is_confined(user)) {
        return true;
    }
    const struct span own =
        span_of_prefix((const uint8_t *)user->prefix, (uint16_t)strlen(user->prefix), end);
    bool ends_within = span_is_endless(&own) ||
                       (!span_is_endless(keys) &&
                        span_order(keys->end, keys->end_size, own.end, own.end_size) <= 0);

    return ends_within && span_has(&own, keys->key, keys->key_size);
}

struct survey {
    const struct user *user;
    uint32_t keys;
    int code;
};

static bool examine(void *survey, const struct state_kv *kv)
{
    struct survey *s = survey;

    if (!user_may_use(s->user, &(struct span){.key = kv->key, .key_size = kv->key_size})) {
        s->code = -RD_EPERMISSION;
    } else if (++s->keys > STATE_EXAMINED_MAX) {
        s->code = -RD_ETOO_LARGE;
    }
    return s->code == 0;
}

int user_lease_access(const struct user *user, const struct state *state, uint64_t lease)
{
    struct survey s = {.user = user};

    if (user_is_confined(user)) {
        state_each_leased(state, lease, examine, &s);
    }
    return s.code;
}

/* ---- Calls ---- */

static bool is_allowed(struct call *call, int code)
{
    if (code) {
        call_fail(call, code,
                  code == -RD_EPERMISSION
                      ? "a key is outside the prefix of this user in [api] users"
                      : "the lease has more than 100000 keys");
    }
    return code == 0;
}

bool call_may_use(struct call *call, const struct span *keys)
{
    return is_allowed(call, user_may_use(call->user, keys) ? 0 : -RD_EPERMISSION);
}

bool call_may_use_lease(struct call *call)
{
    return is_allowed(call, user_lease_access(call->user, call_state(call), call->lease));
}

void call_revoke(struct call *call, call_step *next)
{
    struct state_op revoke = {
        .type = STATE_OP_REVOKE, .flags = STATE_IN_PARTS, .lease = call->lease};

    if (user_is_confined(call->user)) {
        revoke.granted_by = state_index(call_state(call)); /* not a later lease with this id */
    }
    if (call_may_use_lease(call)) {
        call_write(call, state_txn_of(NULL, &revoke), next);
    }
}
