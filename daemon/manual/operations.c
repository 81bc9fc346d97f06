#include "manual/manual.h"

#include "ports/openapi/schema.h"

/* ---- Paths ---- */

static void put_schema_names(struct buf *text, const char *begin, const char *forms)
{
    char form[SCHEMA_WORD_SIZE];
    size_t count = 0;

    while (schema_next_word(&forms, form)) {
        if (port_find_body_schema(form) && port_find_body_schema(form)->fields->name) {
            buf_printf(text, "%s%s", count++ ? ", " : begin, form);
        }
    }
    buf_put_str(text, count ? "." : "");
}

static void put_parameter(struct buf *out, const struct http_parameter *p)
{
    static const char *const values[] = {
        [HTTP_STRING] = "=...", [HTTP_INTEGER] = "=N", [HTTP_FLAG] = ""};

    buf_printf(out, ".It Cm %s%s\n", p->name,
               p->location == HTTP_IN_HEADER ? ": ..." : values[p->type]);
    roff_put_text(out, p->is_required ? "Required." : "");
    roff_put_text(out, p->help);
}

static void put_operation(struct buf *out, const struct http_port_description *port,
                          const struct http_operation *o)
{
    const struct http_parameter *p = o->parameters + (o->parameters->location == HTTP_IN_PATH);
    struct buf text = BUF_INIT;

    buf_printf(out, ".It Pa %s%s%s\n", port->is_read_only ? "" : o->verb,
               port->is_read_only ? "" : " ", o->path);
    buf_put_str(&text, o->help);
    if (o->request_body_help) {
        buf_printf(&text, " The body is %s.", o->request_body_help);
    }
    put_schema_names(&text, " JSON of the answer: ", o->responses->body_schemas);
    put_schema_names(&text, " Lines of the stream: ", o->responses->stream_schemas);
    roff_put_text(out, buf_str(&text));
    buf_done(&text);
    if (p->name) {
        buf_put_str(out, ".Bl -tag -width If-None-Match:_... -compact\n");
        for (; p->name; p++) {
            put_parameter(out, p);
        }
        buf_put_str(out, ".El\n");
    }
}

int operations_put_paths(const char *word, struct buf *out)
{
    const struct http_port_description *port = port_find(word);
    struct http_operation operation;

    buf_put_str(out, ".Bl -tag -width Ds\n");
    for (size_t i = 0; port && port->get_operation(i, &operation); i++) {
        put_operation(out, port, &operation);
    }
    buf_put_str(out, ".El\n");
    return port ? 0 : -1;
}

/* ---- Answers ---- */

static void put_field(struct buf *out, const struct flat_field *f)
{
    static const char *const types[] = {[F_INTEGER] = "number",  [F_STRING] = "string",
                                        [F_BOOLEAN] = "boolean", [F_BYTES] = "base64",
                                        [F_KEY] = "string",      [F_NAMES] = "object",
                                        [F_OBJECT] = "object"};
    unsigned type = f->type & F_TYPE;

    buf_printf(out, ".It Cm %s Pq %s%s%s%s\n", f->name, f->type & F_LIST ? "list of " : "",
               type == F_OBJECT && f->schema_or_values ? f->schema_or_values : types[type],
               f->type & F_NULL ? " or null" : "", f->type & F_ABSENT ? ", optional" : "");
    roff_put_text(out, f->help);
}

int operations_put_schemas(const char *word, struct buf *out)
{
    const struct http_port_description *port = port_find(word);
    struct flat_fields fields;

    if (!port) {
        return -1;
    }
    const struct schema_set schemas = port_used_schemas(port);
    for (size_t i = 0; i < schemas.count; i++) {
        schema_flatten_fields(schemas.items[i], &fields);
        if (fields.count == 0) {
            continue;
        }
        buf_printf(out, ".Ss %s\n", schemas.items[i]->name);
        roff_put_text(out, schemas.items[i]->help);
        buf_put_str(out, ".Pp\n.Bl -tag -width Ds -compact\n");
        for (size_t k = 0; k < fields.count; k++) {
            put_field(out, &fields.items[k]);
        }
        buf_put_str(out, ".El\n");
    }
    return 0;
}

int operations_put_errors(const char *word, struct buf *out)
{
    const struct http_port_description *port = port_find(word);
    struct http_error error;

    if (!port || !port->get_error) {
        return -1;
    }
    buf_put_str(out, ".Bl -tag -width 401_permission_denied -compact\n");
    for (size_t i = 0; port->get_error(i, &error); i++) {
        buf_printf(out, ".It %d Li %s\n", error.status, error.code);
        roff_put_text(out, error.help);
    }
    buf_put_str(out, ".El\n");
    return 0;
}
