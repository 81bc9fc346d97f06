#include "openapi/schema_json.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"

void schema_put_reference(struct jw *j, const char *key, const char *section, const char *name)
{
    char target[2 * SCHEMA_WORD_SIZE];

    (void)snprintf(target, sizeof target, "#/components/%s/%s", section, name);
    jw_object(j, key);
    jw_str(j, "$ref", target);
    jw_object_end(j);
}

/* Its name in the object `parent`, which is "" at the top. NULL: it is in another object. */
static const char *name_in(const char *parent, const struct flat_field *f)
{
    size_t size = strlen(parent);

    if (size && (strncmp(f->name, parent, size) != 0 || f->name[size] != '.')) {
        return NULL;
    }
    const char *name = f->name + size + (size > 0);
    return strchr(name, '.') ? NULL : name;
}

static void put_object(struct jw *j, const struct fields *all, const char *parent);

static void put_values(struct jw *j, const char *values)
{
    char value[SCHEMA_WORD_SIZE];

    jw_array(j, "enum");
    while (schema_next_word(&values, value)) {
        jw_str(j, NULL, value);
    }
    jw_array_end(j);
}

static void put_type(struct jw *j, const struct fields *all, const struct flat_field *f)
{
    static const char *const fixed[] = {
        [F_INTEGER] = "\"type\":\"integer\",\"format\":\"int64\"",
        [F_STRING] = "\"type\":\"string\"",
        [F_BOOLEAN] = "\"type\":\"boolean\"",
        [F_BYTES] = "\"type\":\"string\",\"format\":\"byte\"",
        [F_KEY] =
            ("\"oneOf\":[{\"type\":\"string\"},{\"type\":\"object\",\"required\":[\"key_base64\"],"
             "\"properties\":{\"key_base64\":{\"type\":\"string\",\"format\":\"byte\","
             "\"description\":\"A key that is not UTF-8.\"}}}]"),
        [F_NAMES] = "\"type\":\"object\",\"additionalProperties\":{\"type\":\"string\"}"};
    unsigned type = f->type & F_TYPE;

    if (type != F_OBJECT) {
        buf_printf(j->out, "%s%s", j->comma ? "," : "", fixed[type]);
        j->comma = true;
        if (f->of) {
            put_values(j, f->of);
        }
    } else if (f->of) { /* $ref allows no description beside it, and allOf no null */
        rd_assert(!(f->type & F_NULL));
        jw_array(j, "allOf");
        schema_put_reference(j, NULL, "schemas", f->of);
        jw_array_end(j);
    } else {
        put_object(j, all, f->name);
    }
}

static void put_items(struct jw *j, const struct fields *all, const struct flat_field *f)
{
    jw_str(j, "type", "array");
    if ((f->type & F_TYPE) == F_OBJECT && f->of) {
        schema_put_reference(j, "items", "schemas", f->of);
        return;
    }
    jw_object(j, "items");
    put_type(j, all, f);
    jw_flag(j, "nullable", f->type & F_NULL_ITEMS);
    jw_object_end(j);
}

static void put_required(struct jw *j, const struct fields *all, const char *parent)
{
    bool has_any = false;

    for (const struct flat_field *f = all->items; f < all->items + all->count; f++) {
        if (name_in(parent, f) && !(f->type & F_ABSENT)) {
            if (!has_any) {
                jw_array(j, "required");
            }
            has_any = true;
            jw_str(j, NULL, name_in(parent, f));
        }
    }
    if (has_any) {
        jw_array_end(j);
    }
}

static void put_object(struct jw *j, const struct fields *all, const char *parent)
{
    jw_str(j, "type", "object");
    put_required(j, all, parent);
    jw_object(j, "properties");
    for (const struct flat_field *f = all->items; f < all->items + all->count; f++) {
        if (name_in(parent, f)) {
            jw_object(j, name_in(parent, f));
            jw_str(j, "description", f->help);
            (f->type & F_LIST ? put_items : put_type)(j, all, f);
            jw_flag(j, "nullable", f->type & F_NULL);
            jw_object_end(j);
        }
    }
    jw_object_end(j);
}

void schema_put(struct jw *j, const struct schema *schema)
{
    struct fields all;

    schema_fields(schema, &all);
    jw_object(j, schema->name);
    jw_str(j, "description", schema->help);
    put_object(j, &all, "");
    jw_flag(j, "additionalProperties", all.count == 0);
    jw_object_end(j);
}
