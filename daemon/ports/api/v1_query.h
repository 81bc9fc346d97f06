/* v1_query.h - reads the parameters of a path under /v1/. For this directory only.
 *
 * Each function that returns an int returns 0, or -RD_EINVALID or -RD_ETOO_LARGE with the reason in
 * `out->error_text`. */
#ifndef RAFTD_PORTS_API_V1_QUERY_H
#define RAFTD_PORTS_API_V1_QUERY_H

#include "core/native/native.h"
#include "ports/http/operation.h"

struct v1_query {
    struct admin_request request;
    struct native_options options;
    bool is_watch;
    char error_text[NODE_MESSAGE_SIZE];
};

enum v1_parameter {
    V1_KEY,
    V1_PREFIX,
    V1_FROM,
    V1_LOCK,
    V1_LIMIT,
    V1_IF_REVISION,
    V1_FENCE,
    V1_AFTER,
    V1_REVISION,
    V1_LEASE,
    V1_AFTER_LEASE,
    V1_TTL,
    V1_WAIT,
    V1_STALE,
    V1_KEYS_ONLY,
    V1_RAW,
    V1_WATCH,
    V1_FORCE,
    V1_PARAMETERS,
};

struct http_parameter v1_query_parameter_doc(enum v1_parameter parameter);
int v1_query_set_parameter(enum v1_parameter parameter, struct buf *text, struct v1_query *out);
/* Parses a query string into `out`. `allowed` has a bit for each parameter that the path takes. Any
 * other parameter is refused, because it may be a misspelt condition. */
int v1_query_read(const char *query, unsigned allowed, struct v1_query *out);
/* Returns the name of an allowed parameter that appears in `body` as a form field or JSON member,
 * with a value that is neither null nor the same as in the query. Returns NULL if there is none. */
const char *v1_query_find_body_param(const char *body, const char *query, unsigned allowed);
int v1_query_refuse(struct v1_query *out, int code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
