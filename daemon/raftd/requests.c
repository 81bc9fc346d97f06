#include "raftd/requests.h"

#include <string.h>

#include "base/log.h"
#include "base/units.h"

/* ---- Checks ---- */

const char *request_check_key(const struct admin_request *r)
{
    if (!r->key || r->key->size == 0 || r->key->size > STATE_KEY_MAX) {
        return "a key is required: 1 to 480 bytes";
    }
    return NULL;
}

const char *request_check_prefix(const struct admin_request *r)
{
    return r->key && r->key->size > STATE_KEY_MAX ? "a prefix has at most 480 bytes" : NULL;
}

static const char *check_value(const struct admin_request *r)
{
    const char *wrong = request_check_key(r);

    if (!wrong && !r->value) {
        wrong = "put needs a value; it may be empty";
    }
    return wrong;
}

const char *request_check_put(const struct admin_request *r)
{
    return r->lease || r->ttl_ms ? "lease and ttl_ms need the command put-leased" : check_value(r);
}

const char *request_check_lease(const struct admin_request *r)
{
    return r->lease > 0 && r->lease <= STATE_LEASE_ID_MAX
               ? NULL
               : "lease: the id of a lease is required, 1 to 2^63-1";
}

const char *request_check_ttl(const struct admin_request *r)
{
    if (r->lease) {
        return "lease: raftd chooses the id of a new lease; give only ttl_ms";
    }
    return r->ttl_ms > 0 && r->ttl_ms <= STATE_TTL_MAX_S * 1000
               ? NULL
               : "ttl_ms: a TTL is required, at most 9000000000 seconds";
}

const char *request_check_put_leased(const struct admin_request *r)
{
    const char *wrong = r->ttl_ms ? request_check_ttl(r) : request_check_lease(r);

    return wrong ? wrong : check_value(r);
}

const char *request_check_after(const struct admin_request *r)
{
    return r->after > INT64_MAX ? "after: the limit is 2^63-1" : NULL;
}

const char *request_check_watch(const struct admin_request *r)
{
    const char *wrong = r->prefix ? request_check_prefix(r) : request_check_key(r);

    return wrong ? wrong : request_check_after(r);
}

const char *request_check_level(const struct admin_request *r)
{
    enum log_level level;

    return log_level_by_name(r->text, &level) ? NULL
                                              : "the level is one of error, warning, notice, info, "
                                                "debug";
}

/* Ids have 32 bits on the wire, so 0 is the only wrong one. */
static const char *check_id(const struct admin_request *r)
{
    return r->member_id ? NULL : "member_id: the id of a node is required, 1 to 4294967295";
}

/* The request has the member's id or its name. */
const char *request_check_member(const struct admin_request *r)
{
    return r->text[0] ? NULL : check_id(r);
}

static const char *check_address(const struct admin_request *r)
{
    struct host_port address;

    if (units_parse_host_port(r->address, &address)) {
        return "address: the address that the other members dial is required, HOST:PORT as in "
               "10.0.0.4:7400 or [fd00::4]:7400";
    }
    if (units_is_wildcard(&address)) {
        return "address: 0.0.0.0 and [::] are only for listening; give the address that the other "
               "members dial";
    }
    return NULL;
}

const char *request_check_add(const struct admin_request *r)
{
    const char *wrong = check_id(r);

    return wrong ? wrong : check_address(r);
}

const char *request_check_moved(const struct admin_request *r)
{
    const char *wrong = request_check_member(r);

    return wrong ? wrong : check_address(r);
}

const char request_replaces_itself[] =
    "replaces: a node cannot replace itself; give another id in member_id, or remove-server this "
    "one and add-server it on empty data";

const char *request_check_replace(const struct admin_request *r)
{
    if (r->replaces == 0 && !r->text[0]) {
        return "replaces: the id of the member that leaves is required, 1 to 4294967295";
    }
    if (r->replaces == r->member_id) {
        return request_replaces_itself;
    }
    return request_check_add(r);
}

/* ---- What they ask of the node ---- */

struct state_op request_grant(const struct admin_request *r)
{
    return (struct state_op){.type = STATE_OP_GRANT, .lease = r->lease, .ttl_s = r->ttl_ms / 1000};
}

int request_txn(const struct admin_request *r, enum state_op_type type, struct buf *out)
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
        txn.ops[txn.ops_count++] = request_grant(r);
    }
    txn.ops[txn.ops_count++] = op;
    if (r->if_revision_set) {
        txn.compares[txn.compares_count++] =
            (struct state_compare){.type = STATE_COMPARE_MOD_REVISION,
                                   .key = op.key,
                                   .key_size = op.key_size,
                                   .number = r->if_revision};
    }
    if (r->fence_set) {
        txn.compares[txn.compares_count++] =
            (struct state_compare){.type = STATE_COMPARE_TERM, .number = r->fence};
    }
    out->size = 0;
    return state_txn_encode(&txn, out);
}

void request_change(const struct admin_request *r, enum peer_change_kind kind, unsigned uses,
                    struct peer_change *out)
{
    _Static_assert(sizeof out->address == sizeof r->address, "an address of one fits the other");
    *out = (struct peer_change){
        .kind = kind,
        .id = uses & REQUEST_MEMBER ? r->member_id : 0,
        .replaces = uses & REQUEST_REPLACES ? r->replaces : 0,
        .learner = uses & REQUEST_LEARNER && r->learner,
        .no_wait = uses & REQUEST_NO_WAIT && r->no_wait,
        .force = uses & REQUEST_FORCE && r->force,
    };
    if (uses & REQUEST_ADDRESS) {
        memcpy(out->address, r->address, sizeof out->address);
    }
}
