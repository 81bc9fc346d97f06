/* requests.h - validates requests on the admin socket, and translates them for the node.
 *
 * A check returns NULL if the request is valid, and otherwise an error message. Threads: any. */
#ifndef RAFTD_RAFTD_COMMANDS_REQUESTS_H
#define RAFTD_RAFTD_COMMANDS_REQUESTS_H

#include "core/native/request.h"
#include "core/node/types.h"

const char *request_check_log_level(const struct admin_request *r);
/* Returns NULL if the request names a member by id or by name, and otherwise an error message. */
const char *request_check_member(const struct admin_request *r);
const char *request_check_address(const struct admin_request *r);
const char *request_check_add_server(const struct admin_request *r);
const char *request_check_set_address(const struct admin_request *r);
const char *request_check_replace(const struct admin_request *r);

/* The parts of a request that a change uses; it ignores the others. */
enum {
    REQUEST_MEMBER = 1,
    REQUEST_ADDRESS = 2,
    REQUEST_REPLACES = 4,
    REQUEST_LEARNER = 8,
    REQUEST_NO_WAIT = 16,
    REQUEST_FORCE = 32,
    REQUEST_TERM = 64, /* the request's `fence` is the term of the leadership that is to end */
    REQUEST_KEEPS_OLD = 128, /* `replaces` is optional, and only decides the role */
};
/* Fills `out` from the parts of the request that `uses` selects. `out->id` or `out->replaces` stays
 * 0 if the request gives that member by name. */
void request_to_peer_change(const struct admin_request *r, enum peer_change_kind kind,
                            unsigned uses, struct peer_change *out);

/* The answer if a node is asked to replace itself. */
extern const char request_replaces_itself[];

#endif
