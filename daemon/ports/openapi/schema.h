/* schema.h - describes the fields of the JSON under /v1/, for /v1/openapi.json and the manual.
 *
 * tests/apps/test_openapi.py compares the descriptions with real answers. Only programs that run
 * during the build use this file. Threads: one. */
#ifndef RAFTD_PORTS_OPENAPI_SCHEMA_H
#define RAFTD_PORTS_OPENAPI_SCHEMA_H

#include <stddef.h>

#include "ports/http/operation.h"

enum field_type { /* a field has exactly one of these types */
                  F_INTEGER,
                  F_STRING, /* `of` is NULL, or lists the allowed values with spaces */
                  F_BOOLEAN,
                  F_BYTES,  /* as jw_str_or_base64() writes them: NAME or NAME_base64 */
                  F_KEY,    /* a string, or an object with key_base64 */
                  F_NAMES,  /* an object with a string under any name */
                  F_OBJECT, /* `of` names its schema. If NULL, its fields follow as NAME.FIELD */
                  F_ALL_OF, /* includes all fields of the schema `of` */
                  F_MOVE,   /* no field; see LIST_BEFORE() */
                  F_TYPE = 15,

                  /* flags that can be added to the type */
                  F_LIST = 16,
                  F_NULL = 32,
                  F_NULL_ITEMS = 64,
                  F_ABSENT = 128, /* an answer may lack it */
};

struct schema_field {
    const char *name;
    unsigned type;
    const char *help;
    const char *referenced_name;
};

struct schema {
    const char *name, *help;
    const struct schema_field *fields; /* terminated by an entry whose name is NULL */
};

/* These macros build the tables of schemas. */
#define FIELDS(...)                                                                                \
    (const struct schema_field[])                                                                  \
    {                                                                                              \
        __VA_ARGS__{0}                                                                             \
    }
#define FIELD(name, type, help) {name, type, help, NULL},
#define FIELD_OF(name, type, of, help) {name, type, help, of},
#define FLAG(name, help) FIELD(name, F_BOOLEAN | F_ABSENT, "Present and true " help)
#define ALL_OF(of, flags) {"", F_ALL_OF | (flags), NULL, of},
/* Documents the field `name`, with its nested fields, before the field `next`, or last if that is
 * NULL. Without this, the documents list the fields in the order of their rows. */
#define LIST_BEFORE(name, next) {name, F_MOVE, NULL, next},

extern const struct schema data_schemas[], node_schemas[]; /* each ends with a NULL name */

enum { SCHEMAS_MAX = 40 };

struct schema_set {
    const struct schema *items[SCHEMAS_MAX];
    size_t count;
};

/* Returns the schema with this name. Exits the program if there is none. */
const struct schema *schema_find(const char *name);
/* Adds to `set` the schema and all schemas that its fields refer to, unless they are already in
 * it. */
void schema_set_add(struct schema_set *set, const struct schema *schema);

enum { SCHEMA_WORD_SIZE = 64 };
/* Copies the next of the space-separated `*words` into `word`, and advances `*words` past it.
 * Returns false if no word is left, or if `*words` is NULL. */
bool schema_next_word(const char **words, char word[SCHEMA_WORD_SIZE]);

enum { SCHEMA_FIELDS_MAX = 160 };

struct flat_fields { /* the fields of one schema, flattened as they appear in an answer */
    struct flat_field {
        char name[SCHEMA_WORD_SIZE];
        unsigned type; /* never F_ALL_OF or F_MOVE. F_BYTES is only used for NAME_base64 */
        char help[400];
        const char *schema_or_values;
    } items[SCHEMA_FIELDS_MAX];
    size_t count;
};
/* Lists the schema's fields in `out`, with included schemas expanded, and with a NAME_base64 twin
 * for each F_BYTES field. */
void schema_flatten_fields(const struct schema *schema, struct flat_fields *out);

/* ---- port.c: the two HTTP ports, as their tables describe them ---- */

struct http_port_description {
    const char *name; /* its section in raftd.conf */
    const char *title, *help;
    http_operation_at *get_operation;
    http_error_at *get_error; /* NULL: each outcome has its own help */
    /* descriptions of other errors, events and the ETag */
    const char *other_errors_help, *events_help, *etag_help;
    bool has_authentication, is_read_only;
    const char *error_schema; /* the schema of its errors */
};

extern const struct http_port_description ports[]; /* terminated by an entry whose name is NULL */

/* Returns the port with this name, or NULL if there is none. */
const struct http_port_description *port_find(const char *name);
/* Returns the schema that `form` names, which is one of the body formats of an HTTP outcome.
 * Returns NULL if `form` is a media type. */
const struct schema *port_find_body_schema(const char *form);
/* Returns all schemas that the port's answers use. */
struct schema_set port_used_schemas(const struct http_port_description *port);

#endif
