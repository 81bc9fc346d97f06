/* operation.h - the types with which both HTTP ports describe their paths and errors.
 *
 * The build makes /v1/openapi.json and the lists in the manual from them (openapi/). Each `help`
 * has whole sentences. */
#ifndef RAFTD_PORTS_HTTP_OPERATION_H
#define RAFTD_PORTS_HTTP_OPERATION_H

#include <stddef.h>

#define HTTP_DOCUMENT_PATH "/v1/openapi.json"

enum { HTTP_PARAMETERS_MAX = 10, HTTP_OUTCOMES_MAX = 12 };

enum http_parameter_location { HTTP_IN_QUERY, HTTP_IN_PATH, HTTP_IN_HEADER };
enum http_parameter_type { HTTP_STRING, HTTP_INTEGER, HTTP_FLAG };

struct http_parameter {
    const char *name;
    enum http_parameter_type type;
    const char *help;
    enum http_parameter_location location; /* a parameter in the path is its last part */
    bool is_required;
};

struct http_response_doc {
    int status;
    /* The forms of the body, with blanks between them: names of schemas (ports/openapi/schema.h),
     * and media types other than JSON. */
    const char *body_schemas;
    const char *help;           /* NULL to use the help of the port's errors with this status */
    const char *stream_schemas; /* if the body may be a stream: the schemas of its lines */
};

struct http_operation {
    const char *verb;
    char path[32];  /* as people read it: /v1/keys/KEY */
    const char *id; /* the name of a function in generated clients, so it never changes */
    const char *help;
    const char *request_body_help; /* describes the request's body; NULL if it has none */
    bool has_etag;
    bool needs_no_auth; /* needs no credentials, although the port has users */
    struct http_parameter parameters[HTTP_PARAMETERS_MAX + 1]; /* terminated by the name NULL */
    struct http_response_doc responses[HTTP_OUTCOMES_MAX + 1]; /* terminated by the status 0 */
};

struct http_error {
    int status;
    const char *code;
    const char *help;
};

/* Functions of these types fill `out` with row `index` of a table, or return false if there is no
 * such row. */
typedef bool http_operation_at(size_t index, struct http_operation *out);
typedef bool http_error_at(size_t index, struct http_error *out);

#endif
