#include "ports/openapi/schema.h"

#include <string.h>

#include "ports/api/api.h"
#include "ports/monitor/monitor.h"

#define IN_GENERAL                                                                                 \
    "Later versions may add fields, and words to fields such as `code`. Each GET also takes HEAD"

/* clang-format off */
const struct http_port_description ports[] = {
    {.name = "api",
     .title = "raftd: keys, leases and locks",
     .help = "The paths under /v1/ of the [api] port. Every member answers every request. The port also "
             "has etcd's calls, which raftd-api(7) lists. The leader and the status are on the [http] port, "
             "which has its own /v1/openapi.json.\n\n"
             "Keys, names and values are bytes. A request has its value as the body, without JSON or base64. "
             "In an answer, bytes that are not UTF-8 are in a field that ends with `_base64`. "
             "A key in a path may have slashes, also at its beginning: /v1/keys//a/b and "
             "/v1/keys/%2Fa%2Fb are both the key `/a/b`. An unknown parameter is refused.\n\n"
             "Credentials are needed only if `users` is set in raftd.conf. With `client_ca`, each connection "
             "needs a TLS certificate, too. The file api.md of raftd's documentation has the rules for "
             "holding a lock safely.\n\n" IN_GENERAL ", except for a stream.",
     .get_operation = api_operation_at,
     .get_error = api_error_at,
     .other_errors_help = "Each request can also get 405, 408, 413 or 429, or a status for invalid HTTP.",
     .events_help = "The events are `put`, `delete`, `holder` and `error`, and a heartbeat is a comment. To "
               "resume, send the last id as Last-Event-ID.",
     .etag_help = "The mod_revision of the key, in quotes.",
     .has_authentication = true,
     .error_schema = "Failure"},
    {.name = "http",
     .title = "raftd: leader, status and health",
     .help = "The paths of the [http] port. It is read-only and has no authentication. Each node answers "
             "for itself, and a value that it does not know is null. Keys, leases and locks are on the "
             "[api] port, which has its own /v1/openapi.json.\n\n"
             "If an application acts as the leader, it reads its clock before it sends the request. It may "
             "act until that time plus `lease_remaining_ms`.\n\n" IN_GENERAL " and OPTIONS.",
     .get_operation = monitor_operation_at,
     .other_errors_help = "Each request can also get 400 for a `lock` that the path does not take, 405, 408, "
                     "413 for a body, 503 for too many connections, or a status for invalid HTTP.",
     .events_help = "The events are `state`, with the etag as its id, `overview` and `hb`, whose data is {}.",
     .etag_help = "The etag of the state, in quotes.",
     .is_read_only = true,
     .error_schema = "Refusal"},
    {0},
};
/* clang-format on */

const struct http_port_description *port_find(const char *name)
{
    const struct http_port_description *port = ports;

    while (port->name && strcmp(port->name, name) != 0) {
        port++;
    }
    return port->name ? port : NULL;
}

const struct schema *port_find_body_schema(const char *form)
{
    return strchr(form, '/') ? NULL : schema_find(form);
}

static void add_body_schemas(struct schema_set *set, const char *forms)
{
    char form[SCHEMA_WORD_SIZE];

    while (schema_next_word(&forms, form)) {
        if (port_find_body_schema(form)) {
            schema_set_add(set, port_find_body_schema(form));
        }
    }
}

struct schema_set port_used_schemas(const struct http_port_description *port)
{
    struct schema_set set = {0};
    struct http_operation operation;

    for (size_t i = 0; port->get_operation(i, &operation); i++) {
        add_body_schemas(&set, operation.responses[0].body_schemas);
        add_body_schemas(&set, operation.responses[0].stream_schemas);
    }
    add_body_schemas(&set, port->error_schema);
    return set;
}
