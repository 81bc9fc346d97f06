/* port.h - the two HTTP ports, as their tables describe them. Only programs of the build use this. */
#ifndef RAFTD_OPENAPI_PORT_H
#define RAFTD_OPENAPI_PORT_H

#include "http/operation.h"
#include "openapi/schema.h"

struct port {
    const char *name; /* its section in raftd.conf */
    const char *title, *help;
    http_operation_at *operation_at;
    http_error_at *error_at;                  /* NULL: each outcome has its own help */
    const char *other_errors, *events, *etag; /* help on these */
    bool has_users, is_read_only;
    const char *failure; /* the schema of its errors */
};

extern const struct port ports[]; /* end at the name NULL */

const struct port *port_find(const char *name); /* NULL: there is none */
/* The schema of one of an outcome's forms. NULL: the form is a media type. */
const struct schema *port_schema(const char *form);
struct schemas port_schemas(const struct port *port); /* all that its answers use */

#endif
