/* raftd-openapi: prints the OpenAPI document of each port, as the C source behind documents.h. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "http/server.h"
#include "openapi/port.h"
#include "openapi/schema_json.h"

/* ---- Bodies ---- */

static void put_plain(struct jw *j, const char *type, const char *help)
{
    jw_object(j, type);
    jw_object(j, "schema");
    jw_str(j, "type", "string");
    if (strncmp(type, "text/", strlen("text/")) != 0) {
        jw_str(j, "format", "binary");
    }
    if (help) {
        jw_str(j, "description", help);
    }
    jw_object_end(j);
    jw_object_end(j);
}

/* Writes nothing if the forms name no schema. */
static void put_json(struct jw *j, const char *type, const char *forms)
{
    char form[SCHEMA_WORD_SIZE];
    struct schemas found = {0};

    while (schema_next_word(&forms, form)) {
        found.items[found.count] = port_schema(form);
        found.count += port_schema(form) != NULL;
    }
    if (found.count == 0) {
        return;
    }
    jw_object(j, type);
    if (found.count == 1) {
        schema_put_reference(j, "schema", "schemas", found.items[0]->name);
    } else { /* not oneOf: objects are open, so an answer may fit several */
        jw_object(j, "schema");
        jw_array(j, "anyOf");
        for (size_t i = 0; i < found.count; i++) {
            schema_put_reference(j, NULL, "schemas", found.items[i]->name);
        }
        jw_array_end(j);
        jw_object_end(j);
    }
    jw_object_end(j);
}

static void put_content(struct jw *j, const struct port *port, const struct http_outcome *outcome)
{
    char form[SCHEMA_WORD_SIZE];

    if (!outcome->forms[0] && !outcome->lines) {
        return;
    }
    jw_object(j, "content");
    put_json(j, HTTP_TYPE_JSON, outcome->forms);
    for (const char *forms = outcome->forms; schema_next_word(&forms, form);) {
        if (!port_schema(form)) {
            put_plain(j, form, NULL);
        }
    }
    if (outcome->lines) {
        struct buf help = BUF_INIT;

        buf_printf(&help,
                   "Server-Sent Events, unless Accept has " HTTP_TYPE_NDJSON ". The schema of that "
                   "type describes each of its lines, and the data of each event. %s",
                   port->events);
        put_json(j, HTTP_TYPE_NDJSON, outcome->lines);
        put_plain(j, HTTP_TYPE_EVENTS, buf_str(&help));
        buf_done(&help);
    }
    jw_object_end(j);
}

/* Generators take the first type, and text is the easiest one to use. */
static void put_request_body(struct jw *j, const char *what)
{
    struct buf help = BUF_INIT;

    buf_printf(&help,
               "The body is %s: up to 1 MiB, stored as it is. raftd ignores the Content-Type.",
               what);
    jw_object(j, "requestBody");
    jw_str(j, "description", buf_str(&help));
    jw_object(j, "content");
    put_plain(j, "text/plain", NULL);
    put_plain(j, "application/octet-stream", NULL);
    jw_object_end(j);
    jw_object_end(j);
    buf_done(&help);
}

/* ---- Answers ---- */

static void put_response(struct jw *j, const struct port *port, const char *key,
                         const struct http_outcome *outcome, bool has_etag)
{
    jw_object(j, key);
    jw_str(j, "description", outcome->help);
    if (has_etag) {
        jw_object(j, "headers");
        jw_object(j, "ETag");
        jw_str(j, "description", port->etag);
        jw_object(j, "schema");
        jw_str(j, "type", "string");
        jw_object_end(j);
        jw_object_end(j);
        jw_object_end(j);
    }
    put_content(j, port, outcome);
    jw_object_end(j);
}

static void put_responses(struct jw *j, const struct port *port, const struct http_operation *o)
{
    char status[16], shared[32];

    jw_object(j, "responses");
    for (const struct http_outcome *outcome = o->outcomes; outcome->status; outcome++) {
        (void)snprintf(status, sizeof status, "%d", outcome->status);
        (void)snprintf(shared, sizeof shared, "Error%s", status);
        if (outcome->help) {
            put_response(j, port, status, outcome, o->has_etag && outcome->status < 400);
        } else {
            schema_put_reference(j, status, "responses", shared);
        }
    }
    schema_put_reference(j, "default", "responses", "OtherError");
    jw_object_end(j);
}

static bool has_status(const struct port *port, int status)
{
    struct http_operation o;

    for (size_t i = 0; port->operation_at(i, &o); i++) {
        for (const struct http_outcome *outcome = o.outcomes; outcome->status; outcome++) {
            if (outcome->status == status) {
                return true;
            }
        }
    }
    return false;
}

/* One response for each status, with a line for each of its codes. */
static void put_errors(struct jw *j, const struct port *port)
{
    struct http_outcome outcome = {.forms = port->failure, .help = port->other_errors};
    struct http_error error, next;
    struct buf help = BUF_INIT;
    char name[32];

    jw_object(j, "responses");
    put_response(j, port, "OtherError", &outcome, false);
    for (size_t i = 0; port->error_at && port->error_at(i, &error); i++) {
        if (!has_status(port, error.status)) {
            continue;
        }
        buf_printf(&help, "%s- `%s`: %s", help.size ? "\n" : "", error.code, error.help);
        if (!port->error_at(i + 1, &next) || next.status != error.status) {
            (void)snprintf(name, sizeof name, "Error%d", error.status);
            outcome.help = buf_str(&help);
            put_response(j, port, name, &outcome, false);
            help.size = 0;
        }
    }
    jw_object_end(j);
    buf_done(&help);
}

/* ---- Operations ---- */

static void put_parameter(struct jw *j, const struct http_parameter *p)
{
    static const char *const places[] = {
        [HTTP_IN_QUERY] = "query", [HTTP_IN_PATH] = "path", [HTTP_IN_HEADER] = "header"};
    static const char *const types[] = {
        [HTTP_STRING] = "string", [HTTP_INTEGER] = "integer", [HTTP_FLAG] = "boolean"};

    jw_object(j, NULL);
    jw_str(j, "name", p->name);
    jw_str(j, "in", places[p->place]);
    jw_str(j, "description", p->help);
    jw_flag(j, "required", p->is_required);
    jw_object(j, "schema");
    jw_str(j, "type", types[p->type]);
    if (p->type == HTTP_INTEGER) {
        jw_str(j, "format", "int64");
        jw_u64(j, "minimum", 0);
    }
    jw_object_end(j);
    jw_object_end(j);
}

static void put_operation(struct jw *j, const struct port *port, const struct http_operation *o)
{
    const char *more = strstr(o->help, ". ");
    char verb[8] = "";

    for (size_t i = 0; o->verb[i]; i++) {
        verb[i] = (char)tolower(o->verb[i]);
    }
    jw_object(j, verb);
    jw_str(j, "operationId", o->id);
    jw_strn(j, "summary", o->help, more ? (size_t)(more - o->help) : strlen(o->help) - 1);
    jw_str(j, "description", o->help);
    if (o->is_public) {
        jw_array(j, "security");
        jw_array_end(j);
    }
    jw_array(j, "parameters");
    for (const struct http_parameter *p = o->parameters; p->name; p++) {
        put_parameter(j, p);
    }
    jw_array_end(j);
    if (o->body) {
        put_request_body(j, o->body);
    }
    put_responses(j, port, o);
    jw_object_end(j);
}

/* The index of the first operation with this path. */
static size_t first_with(const struct port *port, const char *path)
{
    struct http_operation o;
    size_t index = 0;

    while (port->operation_at(index, &o) && strcmp(o.path, path) != 0) {
        index++;
    }
    return index;
}

static void put_path(struct jw *j, const struct port *port, const struct http_operation *first)
{
    const struct http_parameter *argument = first->parameters;
    struct buf path = BUF_INIT;
    struct http_operation o;

    if (argument->place == HTTP_IN_PATH) {
        buf_printf(&path, "%.*s/{%s}", (int)(strrchr(first->path, '/') - first->path), first->path,
                   argument->name);
    } else {
        buf_put_str(&path, first->path);
    }
    jw_object(j, buf_str(&path));
    for (size_t i = 0; port->operation_at(i, &o); i++) {
        if (strcmp(o.path, first->path) == 0) {
            put_operation(j, port, &o);
        }
    }
    jw_object_end(j);
    buf_done(&path);
}

/* ---- The document ---- */

/* `{}` says that a port may have no users. */
#define SECURITY "{\"basic\":[]},{\"token\":[]},{}"
#define SECURITY_SCHEMES                                                                           \
    "\"securitySchemes\":{"                                                                        \
    "\"basic\":{\"type\":\"http\",\"scheme\":\"basic\",\"description\":"                           \
    "\"The name of a user, and the secret that `raftctl new-user` has printed.\"},"                \
    "\"token\":{\"type\":\"http\",\"scheme\":\"bearer\",\"description\":"                          \
    "\"The `token` that POST /v3/auth/authenticate returns for a JSON object with `name` and "     \
    "`password`. It is valid on every member until the user's secret changes.\"}}"

static void put_components(struct jw *j, const struct port *port)
{
    const struct schemas schemas = port_schemas(port);

    jw_object(j, "components");
    jw_object(j, "schemas");
    for (size_t i = 0; i < schemas.count; i++) {
        schema_put(j, schemas.items[i]);
    }
    jw_object_end(j);
    put_errors(j, port);
    buf_put_str(j->out, port->has_users ? "," SECURITY_SCHEMES : "");
    jw_object_end(j);
}

static void put_document(struct buf *out, const struct port *port)
{
    struct jw j = jw_begin(out);
    struct http_operation o;

    jw_object(&j, NULL);
    jw_str(&j, "openapi", "3.0.3");
    jw_object(&j, "info");
    jw_str(&j, "title", port->title);
    jw_str(&j, "version", RAFTD_VERSION);
    jw_str(&j, "description", port->help);
    jw_object_end(&j);
    buf_put_str(out, ",\"servers\":[{\"url\":\"/\",\"description\":\"The port that has served this "
                     "document.\"}]");
    buf_printf(out, ",\"security\":[%s]", port->has_users ? SECURITY : "");
    jw_object(&j, "paths");
    for (size_t i = 0; port->operation_at(i, &o); i++) {
        if (first_with(port, o.path) == i) {
            put_path(&j, port, &o);
        }
    }
    jw_object_end(&j);
    put_components(&j, port);
    jw_object_end(&j);
    buf_put_u8(out, '\n');
}

int main(void)
{
    (void)puts("#include \"openapi/documents.h\"");
    for (const struct port *port = ports; port->name; port++) {
        struct buf json = BUF_INIT;

        put_document(&json, port);
        (void)printf("static const uint8_t %s[] = {", port->name);
        for (size_t i = 0; i < json.size; i++) {
            (void)printf("%s%u,", i % 32 ? "" : "\n", json.data[i]);
        }
        (void)printf("};\nconst struct cursor openapi_document_%s = {.data = %s, .left = %zu};\n",
                     port->name, port->name, json.size);
        buf_done(&json);
    }
    return fflush(stdout) || ferror(stdout);
}
