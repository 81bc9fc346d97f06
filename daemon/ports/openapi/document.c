/* raftd-openapi: prints the OpenAPI document of each port, as C source that defines the variables
 * of documents.h.
 *
 * In the formats of json_pack(), a value with `*` is left out if it is NULL. */
#include <ctype.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "ports/http/server.h"
#include "ports/openapi/schema.h"

static void object_set(json_t *object, const char *key, json_t *value)
{
    rd_assert(json_object_set_new(object, key, value) == 0);
}

static void append_to_array(json_t *array, json_t *value)
{
    rd_assert(json_array_append_new(array, value) == 0);
}

/* Adds the members of the JSON object `more` to `object`, frees `more`, and returns `object`. */
static json_t *merge_objects(json_t *object, json_t *more)
{
    rd_assert(json_object_update(object, more) == 0);
    json_decref(more);
    return object;
}

/* Returns the array or object. If it is empty, frees it and returns NULL. */
static json_t *null_if_empty(json_t *value)
{
    if (json_array_size(value) + json_object_size(value) > 0) {
        return value;
    }
    json_decref(value);
    return NULL;
}

static json_t *true_or_absent(bool is_set)
{
    return is_set ? json_true() : NULL;
}

/* ---- Schemas, in the dialect of OpenAPI 3.0 ---- */

static json_t *component_reference(const char *section, const char *name)
{
    return json_pack("{s:s+++}", "$ref", "#/components/", section, "/", name);
}

/* Returns the field's name relative to the object `parent`, which is "" for the top level. Returns
 * NULL if the field is not directly in that object. */
static const char *relative_name(const char *parent, const struct flat_field *f)
{
    size_t size = strlen(parent);

    if (size && (strncmp(f->name, parent, size) != 0 || f->name[size] != '.')) {
        return NULL;
    }
    const char *name = f->name + size + (size > 0);
    return strchr(name, '.') ? NULL : name;
}

/* NOLINTBEGIN(misc-no-recursion): as deep as the names in the tables have dots */
static json_t *build_object_schema(const struct flat_fields *all, const char *parent);

static json_t *build_field_schema(const struct flat_fields *all, const struct flat_field *f)
{
    static const char *const fixed[] = {
        [F_INTEGER] = "{\"type\":\"integer\",\"format\":\"int64\"}",
        [F_STRING] = "{\"type\":\"string\"}",
        [F_BOOLEAN] = "{\"type\":\"boolean\"}",
        [F_BYTES] = "{\"type\":\"string\",\"format\":\"byte\"}",
        [F_KEY] =
            ("{\"oneOf\":[{\"type\":\"string\"},{\"type\":\"object\",\"required\":[\"key_base64\"],"
             "\"properties\":{\"key_base64\":{\"type\":\"string\",\"format\":\"byte\","
             "\"description\":\"A key that is not UTF-8.\"}}}]}"),
        [F_NAMES] = "{\"type\":\"object\",\"additionalProperties\":{\"type\":\"string\"}}"};
    unsigned type = f->type & F_TYPE;
    char value[SCHEMA_WORD_SIZE];

    if (type == F_OBJECT) { /* $ref allows no description, and allOf allows no null */
        rd_assert(!f->schema_or_values || !(f->type & F_NULL));
        return f->schema_or_values ? json_pack("{s:[o]}", "allOf",
                                               component_reference("schemas", f->schema_or_values))
                                   : build_object_schema(all, f->name);
    }
    json_t *values = json_array();
    for (const char *words = f->schema_or_values; schema_next_word(&words, value);) {
        append_to_array(values, json_string(value));
    }
    return merge_objects(json_loads(fixed[type], 0, NULL),
                         json_pack("{s:o*}", "enum", null_if_empty(values)));
}

static json_t *mark_nullable_if(json_t *type, bool is_nullable)
{
    return merge_objects(type, json_pack("{s:o*}", "nullable", true_or_absent(is_nullable)));
}

static json_t *build_array_schema(const struct flat_fields *all, const struct flat_field *f)
{
    return json_pack("{s:s, s:o}", "type", "array", "items",
                     (f->type & F_TYPE) == F_OBJECT && f->schema_or_values
                         ? component_reference("schemas", f->schema_or_values)
                         : mark_nullable_if(build_field_schema(all, f), f->type & F_NULL_ITEMS));
}

static json_t *build_object_schema(const struct flat_fields *all, const char *parent)
{
    json_t *required = json_array(), *properties = json_object();

    for (const struct flat_field *f = all->items; f < all->items + all->count; f++) {
        const char *name = relative_name(parent, f);

        if (name && !(f->type & F_ABSENT)) {
            append_to_array(required, json_string(name));
        }
        if (name) {
            json_t *type = mark_nullable_if(f->type & F_LIST ? build_array_schema(all, f)
                                                             : build_field_schema(all, f),
                                            f->type & F_NULL);

            object_set(properties, name,
                       merge_objects(json_pack("{s:s}", "description", f->help), type));
        }
    }
    return json_pack("{s:s, s:o*, s:o}", "type", "object", "required", null_if_empty(required),
                     "properties", properties);
}
/* NOLINTEND(misc-no-recursion) */

static json_t *build_port_schemas(const struct http_port_description *port)
{
    const struct schema_set used = port_used_schemas(port);
    json_t *schemas = json_object();
    struct flat_fields all;

    for (size_t i = 0; i < used.count; i++) {
        json_t *schema = json_pack("{s:s}", "description", used.items[i]->help);

        schema_flatten_fields(used.items[i], &all);
        object_set(schemas, used.items[i]->name,
                   merge_objects(merge_objects(schema, build_object_schema(&all, "")),
                                 json_pack("{s:o*}", "additionalProperties",
                                           true_or_absent(all.count == 0))));
    }
    return schemas;
}

/* ---- Bodies ---- */

static void add_plain_content(json_t *content, const char *type, json_t *help)
{
    bool is_text = strncmp(type, "text/", strlen("text/")) == 0;

    object_set(content, type,
               json_pack("{s:{s:s, s:s*, s:o*}}", "schema", "type", "string", "format",
                         is_text ? NULL : "binary", "description", help));
}

/* Adds the media type `type` to `content`, with the schemas that are named in the space-separated
 * `forms`. Adds nothing if they name no schema. */
static void add_json_content(json_t *content, const char *type, const char *forms)
{
    char form[SCHEMA_WORD_SIZE];
    json_t *found = json_array();

    while (schema_next_word(&forms, form)) {
        if (port_find_body_schema(form)) {
            append_to_array(found, component_reference("schemas", form));
        }
    }
    if (json_array_size(found) == 1) {
        object_set(content, type, json_pack("{s:O}", "schema", json_array_get(found, 0)));
    } else if (json_array_size(found) > 1) { /* not oneOf: an answer may fit several open objects */
        object_set(content, type, json_pack("{s:{s:O}}", "schema", "anyOf", found));
    }
    json_decref(found);
}

static json_t *build_response_content(const struct http_port_description *port,
                                      const struct http_response_doc *outcome)
{
    char form[SCHEMA_WORD_SIZE];
    json_t *content = json_object();

    add_json_content(content, HTTP_TYPE_JSON, outcome->body_schemas);
    for (const char *forms = outcome->body_schemas; schema_next_word(&forms, form);) {
        if (!port_find_body_schema(form)) {
            add_plain_content(content, form, NULL);
        }
    }
    if (outcome->stream_schemas) {
        add_json_content(content, HTTP_TYPE_NDJSON, outcome->stream_schemas);
        add_plain_content(
            content, HTTP_TYPE_EVENTS,
            json_sprintf("Server-Sent Events, unless Accept has " HTTP_TYPE_NDJSON
                         ". The schema of that type describes each of its lines, and the "
                         "data of each event. %s",
                         port->events_help));
    }
    return null_if_empty(content);
}

/* Returns the OpenAPI description of a request body that contains `what`. text/plain comes first,
 * because client generators take the first type and text is the easiest to use. */
static json_t *build_request_body(const char *what)
{
    json_t *content = json_object();

    add_plain_content(content, "text/plain", NULL);
    add_plain_content(content, "application/octet-stream", NULL);
    return json_pack("{s:s++, s:o}", "description", "The body is ", what,
                     ": up to 1 MiB, stored as it is. raftd ignores the Content-Type.", "content",
                     content);
}

/* ---- Answers ---- */

static json_t *build_response(const struct http_port_description *port,
                              const struct http_response_doc *outcome, bool has_etag)
{
    json_t *headers = has_etag ? json_pack("{s:{s:s, s:{s:s}}}", "ETag", "description",
                                           port->etag_help, "schema", "type", "string")
                               : NULL;

    return json_pack("{s:s, s:o*, s:o*}", "description", outcome->help, "headers", headers,
                     "content", build_response_content(port, outcome));
}

static json_t *build_operation_responses(const struct http_port_description *port,
                                         const struct http_operation *o)
{
    json_t *responses = json_object();
    char shared[32];

    for (const struct http_response_doc *outcome = o->responses; outcome->status; outcome++) {
        (void)snprintf(shared, sizeof shared, "Error%d", outcome->status);
        object_set(responses, shared + strlen("Error"),
                   outcome->help
                       ? build_response(port, outcome, o->has_etag && outcome->status < 400)
                       : component_reference("responses", shared));
    }
    object_set(responses, "default", component_reference("responses", "OtherError"));
    return responses;
}

static bool port_uses_http_status(const struct http_port_description *port, int status)
{
    struct http_operation o;

    for (size_t i = 0; port->get_operation(i, &o); i++) {
        for (const struct http_response_doc *outcome = o.responses; outcome->status; outcome++) {
            if (outcome->status == status) {
                return true;
            }
        }
    }
    return false;
}

/* Returns the port's shared error responses: one for each HTTP status, whose description has a line
 * for each error code. Each further code of a status replaces that response with a longer one. */
static json_t *build_error_responses(const struct http_port_description *port)
{
    struct http_response_doc outcome = {.body_schemas = port->error_schema,
                                        .help = port->other_errors_help};
    json_t *responses = json_pack("{s:o}", "OtherError", build_response(port, &outcome, false));
    struct http_error error;
    struct buf help = BUF_INIT;
    char name[32];

    for (size_t i = 0; port->get_error && port->get_error(i, &error); i++) {
        (void)snprintf(name, sizeof name, "Error%d", error.status);
        help.size = json_object_get(responses, name) ? help.size : 0;
        buf_printf(&help, "%s- `%s`: %s", help.size ? "\n" : "", error.code, error.help);
        outcome.help = buf_str(&help);
        if (port_uses_http_status(port, error.status)) {
            object_set(responses, name, build_response(port, &outcome, false));
        }
    }
    buf_done(&help);
    return responses;
}

/* ---- Operations ---- */

static json_t *build_parameter(const struct http_parameter *p)
{
    static const char *const places[] = {
        [HTTP_IN_QUERY] = "query", [HTTP_IN_PATH] = "path", [HTTP_IN_HEADER] = "header"};
    static const char *const schemas[] = {
        [HTTP_STRING] = "{\"type\":\"string\"}",
        [HTTP_INTEGER] = "{\"type\":\"integer\",\"format\":\"int64\",\"minimum\":0}",
        [HTTP_FLAG] = "{\"type\":\"boolean\"}"};

    return json_pack("{s:s, s:s, s:s, s:o*, s:o}", "name", p->name, "in", places[p->location],
                     "description", p->help, "required", true_or_absent(p->is_required), "schema",
                     json_loads(schemas[p->type], 0, NULL));
}

static json_t *build_operation(const struct http_port_description *port,
                               const struct http_operation *o)
{
    const char *more = strstr(o->help, ". ");
    size_t summary = more ? (size_t)(more - o->help) : strlen(o->help) - 1;
    json_t *parameters = json_array();

    for (const struct http_parameter *p = o->parameters; p->name; p++) {
        append_to_array(parameters, build_parameter(p));
    }
    return json_pack("{s:s, s:s%, s:s, s:o*, s:o, s:o*, s:o}", "operationId", o->id, "summary",
                     o->help, summary, "description", o->help, "security",
                     o->needs_no_auth ? json_array() : NULL, "parameters", parameters,
                     "requestBody",
                     o->request_body_help ? build_request_body(o->request_body_help) : NULL,
                     "responses", build_operation_responses(port, o));
}

static json_t *build_port_paths(const struct http_port_description *port)
{
    json_t *paths = json_object();
    struct http_operation o;

    for (size_t i = 0; port->get_operation(i, &o); i++) {
        char verb[8] = "";

        for (size_t k = 0; o.verb[k]; k++) {
            verb[k] = (char)tolower(o.verb[k]);
        }
        if (o.parameters->location == HTTP_IN_PATH) {
            char *last = strrchr(o.path, '/');

            (void)snprintf(last, sizeof o.path - (size_t)(last - o.path), "/{%s}",
                           o.parameters->name);
        }
        if (!json_object_get(paths, o.path)) {
            object_set(paths, o.path, json_object());
        }
        object_set(json_object_get(paths, o.path), verb, build_operation(port, &o));
    }
    return paths;
}

/* ---- The document ---- */

static json_t *security_schemes(void)
{
    return json_pack(
        "{s:{s:s, s:s, s:s}, s:{s:s, s:s, s:s}}", "basic", "type", "http", "scheme", "basic",
        "description", "The name of a user, and the secret that `raftctl new-user` has printed.",
        "token", "type", "http", "scheme", "bearer", "description",
        "The `token` that POST /v3/auth/authenticate returns for a JSON object with `name` and "
        "`password`. It is valid on every member until the user's secret changes.");
}

static json_t *build_openapi_document(const struct http_port_description *port)
{
    json_t *info = json_pack("{s:s, s:s, s:s}", "title", port->title, "version", RAFTD_VERSION,
                             "description", port->help);
    json_t *servers = json_pack("[{s:s, s:s}]", "url", "/", "description",
                                "The port that has served this document.");
    /* `{}` makes authentication optional, because a port may have no users configured. */
    json_t *security =
        json_pack(port->has_authentication ? "[{s:[]}, {s:[]}, {}]" : "[]", "basic", "token");
    json_t *components = json_pack("{s:o, s:o, s:o*}", "schemas", build_port_schemas(port),
                                   "responses", build_error_responses(port), "securitySchemes",
                                   port->has_authentication ? security_schemes() : NULL);

    return json_pack("{s:s, s:o, s:o, s:o, s:o, s:o}", "openapi", "3.0.3", "info", info, "servers",
                     servers, "security", security, "paths", build_port_paths(port), "components",
                     components);
}

static int append_to_buf(const char *text, size_t size, void *buf)
{
    buf_put(buf, text, size);
    return 0;
}

int main(void)
{
    (void)puts("#include \"ports/openapi/documents.h\"");
    for (const struct http_port_description *port = ports; port->name; port++) {
        struct buf json = BUF_INIT;
        json_t *document = build_openapi_document(port);

        rd_assert(json_dump_callback(document, append_to_buf, &json, JSON_COMPACT) == 0);
        json_decref(document);
        buf_put_u8(&json, '\n');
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
