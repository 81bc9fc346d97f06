/* schema.h - the fields of the JSON under /v1/, for /v1/openapi.json and the manual.
 *
 * tests/apps/test_openapi.py compares them with real answers. Only programs of the build use this.
 * Threads: one. */
#ifndef RAFTD_PORTS_OPENAPI_SCHEMA_H
#define RAFTD_PORTS_OPENAPI_SCHEMA_H

#include <stddef.h>

#include "ports/http/operation.h"

enum field_type { /* one of these */
                  F_INTEGER,
                  F_STRING, /* `of`: NULL, or its only values, with blanks between them */
                  F_BOOLEAN,
                  F_BYTES,  /* as jw_bytes() writes them: NAME or NAME_base64 */
                  F_KEY,    /* a string, or an object with key_base64 */
                  F_NAMES,  /* an object with a string under any name */
                  F_OBJECT, /* `of`: its schema. NULL: its fields follow, as NAME.FIELD */
                  F_ALL_OF, /* no field, but all those of the schema `of` */
                  F_MOVE,   /* no field; see LIST_BEFORE() */
                  F_TYPE = 15,

                  /* and any of these */
                  F_LIST = 16,
                  F_NULL = 32,
                  F_NULL_ITEMS = 64,
                  F_ABSENT = 128, /* an answer may lack it */
};

struct field {
    const char *name;
    unsigned type;
    const char *help;
    const char *of;
};

struct schema {
    const char *name, *help;
    const struct field *fields; /* end at the name NULL */
};

/* For the tables. */
#define FIELDS(...)                                                                                \
    (const struct field[])                                                                         \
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

extern const struct schema data_schemas[], node_schemas[]; /* end at the name NULL */

enum { SCHEMAS_MAX = 40 };

struct schemas {
    const struct schema *items[SCHEMAS_MAX];
    size_t count;
};

const struct schema *schema_find(const char *name); /* ends the program if there is none */
/* Adds the schema and those that its fields refer to, unless they are there. */
void schemas_add(struct schemas *set, const struct schema *schema);

/* Copies the next of the words, and moves behind it. False: there is none, or `*words` is NULL. */
enum { SCHEMA_WORD_SIZE = 64 };
bool schema_next_word(const char **words, char word[SCHEMA_WORD_SIZE]);

enum { SCHEMA_FIELDS_MAX = 160 };

struct fields { /* of one schema, as an answer has them */
    struct flat_field {
        char name[SCHEMA_WORD_SIZE];
        unsigned type; /* never F_ALL_OF. F_BYTES is only the field with base64 */
        char help[400];
        const char *of;
    } items[SCHEMA_FIELDS_MAX];
    size_t count;
};
void schema_fields(const struct schema *schema, struct fields *out);

/* ---- port.c: the two HTTP ports, as their tables describe them ---- */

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
