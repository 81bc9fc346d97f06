#include "ports/openapi/schema.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"

const struct schema *schema_find(const char *name)
{
    const struct schema *const tables[] = {data_schemas, node_schemas};

    for (size_t i = 0; i < sizeof tables / sizeof tables[0]; i++) {
        for (const struct schema *s = tables[i]; s->name; s++) {
            if (strcmp(s->name, name) == 0) {
                return s;
            }
        }
    }
    (void)fprintf(stderr, "there is no schema %s: add it to a table in daemon/ports/openapi\n",
                  name);
    exit(1); /* NOLINT(concurrency-mt-unsafe): the program has one thread */
}

bool schema_next_word(const char **words, char word[SCHEMA_WORD_SIZE])
{
    if (!*words || !**words) {
        return false;
    }
    size_t size = strcspn(*words, " ");
    (void)snprintf(word, SCHEMA_WORD_SIZE, "%.*s", (int)size, *words);
    *words += size + strspn(*words + size, " ");
    return true;
}

/* ---- Fields ---- */

static struct flat_field *add_flat_field(struct flat_fields *out, const struct schema_field *f,
                                         unsigned type)
{
    rd_assert(out->count < SCHEMA_FIELDS_MAX && strlen(f->help) < sizeof out->items->help);
    struct flat_field *added = &out->items[out->count++];

    *added = (struct flat_field){.type = type, .schema_or_values = f->referenced_name};
    (void)snprintf(added->name, sizeof added->name, "%s", f->name);
    (void)snprintf(added->help, sizeof added->help, "%s", f->help);
    return added;
}

static void add_text_and_base64_fields(struct flat_fields *out, const struct schema_field *f,
                                       unsigned flags)
{
    (void)add_flat_field(out, f, F_STRING | F_ABSENT | flags);
    struct flat_field *twin = add_flat_field(out, f, F_BYTES | F_ABSENT);

    (void)snprintf(twin->name, sizeof twin->name, "%s_base64", f->name);
    (void)snprintf(twin->help, sizeof twin->help, "In place of `%s`, if that is not UTF-8.",
                   f->name);
}

static size_t field_index_by_name(const struct flat_fields *all, const char *name)
{
    size_t i = 0;

    while (i < all->count && strcmp(all->items[i].name, name) != 0) {
        i++;
    }
    rd_assert(i < all->count);
    return i;
}

/* Moves the field `name` and its nested fields before the field `next`, or to the end for NULL. */
static void move_field_before(struct flat_fields *all, const char *name, const char *next)
{
    const struct flat_fields old = *all;
    const size_t first = field_index_by_name(all, name),
                 target = next ? field_index_by_name(all, next) : all->count;
    const size_t size = strlen(name);
    size_t end = first + 1;

    while (end < old.count && strncmp(old.items[end].name, name, size) == 0 &&
           old.items[end].name[size] == '.') {
        end++;
    }
    all->count = 0;
    for (size_t i = 0; i <= old.count; i++) {
        for (size_t moved = first; i == target && moved < end; moved++) {
            all->items[all->count++] = old.items[moved];
        }
        if (i < old.count && (i < first || i >= end)) {
            all->items[all->count++] = old.items[i];
        }
    }
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the tables nest ALL_OF */
static void add_fields(struct flat_fields *out, const struct schema *schema, unsigned inherited)
{
    for (const struct schema_field *f = schema->fields; f->name; f++) {
        unsigned type = f->type & F_TYPE, flags = (f->type - type) | inherited;

        if (type == F_ALL_OF) {
            add_fields(out, schema_find(f->referenced_name), flags);
        } else if (type == F_MOVE) {
            move_field_before(out, f->name, f->referenced_name);
        } else if (type == F_BYTES) {
            add_text_and_base64_fields(out, f, flags);
        } else {
            (void)add_flat_field(out, f, type | flags);
        }
    }
}

void schema_flatten_fields(const struct schema *schema, struct flat_fields *out)
{
    out->count = 0;
    add_fields(out, schema, 0);
}

/* ---- Sets ---- */

static void add_schema_if_missing(struct schema_set *set, const struct schema *schema)
{
    for (size_t i = 0; i < set->count; i++) {
        if (set->items[i] == schema) {
            return;
        }
    }
    rd_assert(set->count < SCHEMAS_MAX);
    set->items[set->count++] = schema;
}

void schema_set_add(struct schema_set *set, const struct schema *schema)
{
    size_t next = set->count;
    struct flat_fields fields;

    for (add_schema_if_missing(set, schema); next < set->count; next++) {
        schema_flatten_fields(set->items[next], &fields);
        for (const struct flat_field *f = fields.items; f < fields.items + fields.count; f++) {
            if ((f->type & F_TYPE) == F_OBJECT && f->schema_or_values) {
                add_schema_if_missing(set, schema_find(f->schema_or_values));
            }
        }
    }
}
