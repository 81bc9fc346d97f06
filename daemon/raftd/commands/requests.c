#include "raftd/commands/requests.h"

#include <string.h>

#include "base/log.h"
#include "base/minmax.h"
#include "base/units.h"

/* ---- Checks ---- */

const char *request_check_log_level(const struct admin_request *r)
{
    enum log_level level;

    return log_level_by_name(r->text_argument, &level)
               ? NULL
               : "the level is one of error, warning, notice, info, "
                 "debug";
}

/* Returns an error message if the request has no member id, and otherwise NULL. Ids have 32 bits on
 * the wire, so 0 is the only invalid one. */
static const char *check_member_id(const struct admin_request *r)
{
    return r->member_id ? NULL : "member_id: the id of a node is required, 1 to 4294967295";
}

const char *request_check_member(const struct admin_request *r)
{
    return r->text_argument[0] ? NULL : check_member_id(r);
}

const char *request_check_address(const struct admin_request *r)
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

const char *request_check_add_server(const struct admin_request *r)
{
    const char *wrong = check_member_id(r);

    return wrong ? wrong : request_check_address(r);
}

const char *request_check_set_address(const struct admin_request *r)
{
    const char *wrong = request_check_member(r);

    return wrong ? wrong : request_check_address(r);
}

const char request_replaces_itself[] =
    "replaces: a node cannot replace itself; give another id in member_id, or remove-server this "
    "one and add-server it on empty data";

const char *request_check_replace(const struct admin_request *r)
{
    if (r->replaced_member_id == 0 && !r->text_argument[0]) {
        return "replaces: the id of the member that leaves is required, 1 to 4294967295";
    }
    if (r->replaced_member_id == r->member_id) {
        return request_replaces_itself;
    }
    return request_check_add_server(r);
}

/* ---- Translation for the node ---- */

void request_to_peer_change(const struct admin_request *r, enum peer_change_kind kind,
                            unsigned uses, struct peer_change *out)
{
    static_assert(sizeof out->address == sizeof r->address, "an address of one fits the other");
    *out = (struct peer_change){
        .kind = kind,
        .id = uses & REQUEST_MEMBER ? r->member_id : 0,
        .replaces = uses & (REQUEST_REPLACES | REQUEST_KEEPS_OLD) ? r->replaced_member_id : 0,
        .term = uses & REQUEST_TERM && r->has_fence ? min_u64(r->fence, INT64_MAX) : 0,
        .grace_ms = r->grace_ms,
        .drain_revision = r->has_if_revision ? r->if_revision : 0,
        .keeps_replaced_member = uses & REQUEST_KEEPS_OLD,
        .learner = uses & REQUEST_LEARNER && r->learner,
        .no_wait = uses & REQUEST_NO_WAIT && r->no_wait,
        .force = uses & REQUEST_FORCE && r->force,
    };
    if (uses & REQUEST_ADDRESS) {
        memcpy(out->address, r->address, sizeof out->address);
    }
}
