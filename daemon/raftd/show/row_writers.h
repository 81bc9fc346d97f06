/* row_writers.h - expands each row of ports/openapi/status_fields.h to statements that write the
 * field to `struct jw *j`. For the files of this directory only. */
#ifndef RAFTD_RAFTD_SHOW_ROW_WRITERS_H
#define RAFTD_RAFTD_SHOW_ROW_WRITERS_H

#include <string.h>

#include "base/jw.h"
#include "ports/openapi/status_fields.h"
#include "raftd/show/report.h"

/* Returns the JSON key of a row, which is the part of its name after the last dot. */
static inline const char *json_key_from_path(const char *name)
{
    const char *dot = strrchr(name, '.');

    return dot ? dot + 1 : name;
}

/* Writes the number, or null if it is REPORT_UNKNOWN. */
static inline void put_null_if_unknown(struct jw *j, const char *key, uint64_t v)
{
    jw_u64_or_null(j, key, v != REPORT_UNKNOWN, v);
}

/* Writes the number, or null if it is 0. This suits ids and terms, where 0 stands for none. */
static inline void put_null_if_zero(struct jw *j, const char *key, uint64_t v)
{
    jw_u64_or_null(j, key, v != 0, v);
}

static inline void put_unless_zero(struct jw *j, const char *key, uint64_t v)
{
    if (v) {
        jw_u64(j, key, v);
    }
}

static inline void put_bool_or_null(struct jw *j, const char *key, bool is_known, bool v)
{
    if (is_known) {
        jw_bool(j, key, v);
    } else {
        jw_null(j, key);
    }
}

/* Writes the UUID as text, or null if it is not set. */
static inline void put_uuid(struct jw *j, const char *key, const struct uuid *u)
{
    jw_str(j, key, uuid_is_set(u) ? UUID_TEXT(u) : NULL);
}

#define ROW_U64(name, value, help) jw_u64(j, json_key_from_path(name), value);
#define ROW_I64(name, value, help) jw_i64(j, json_key_from_path(name), value);
#define ROW_BOOL(name, value, help) jw_bool(j, json_key_from_path(name), value);
#define ROW_TEXT(name, value, help) jw_str(j, json_key_from_path(name), value);
#define ROW_U64_IF(name, condition, value, help)                                                   \
    jw_u64_or_null(j, json_key_from_path(name), condition, value);
#define ROW_BOOL_IF(name, condition, value, help)                                                  \
    put_bool_or_null(j, json_key_from_path(name), condition, value);
#define ROW_TEXT_OR_NULL(name, value, help) jw_str_or_null(j, json_key_from_path(name), value);
#define ROW_NONZERO_OR_NULL(name, value, help) put_null_if_zero(j, json_key_from_path(name), value);
#define ROW_KNOWN_OR_NULL(name, value, help)                                                       \
    put_null_if_unknown(j, json_key_from_path(name), value);
#define ROW_UUID(name, pointer, help) put_uuid(j, json_key_from_path(name), pointer);
#define ROW_NONZERO_OR_ABSENT(name, value, help)                                                   \
    put_unless_zero(j, json_key_from_path(name), value);
#define ROW_CUSTOM(name, type, writer, value, help) writer(j, json_key_from_path(name), value);
#define ROW_FLAG(name, value, help) jw_bool_if_true(j, json_key_from_path(name), value);
#define ROW_OBJECT(name, help, ...)                                                                \
    jw_object(j, json_key_from_path(name));                                                        \
    __VA_ARGS__ jw_object_end(j);
#define ROW_OBJECT_IF(name, condition, help, ...)                                                  \
    if (condition) {                                                                               \
        ROW_OBJECT(name, help, __VA_ARGS__)                                                        \
    } else {                                                                                       \
        jw_null(j, json_key_from_path(name));                                                      \
    }
#define ROW_OBJECTS(name, item, array, count, help, ...)                                           \
    jw_array(j, json_key_from_path(name));                                                         \
    for (typeof (&*(array))(item) = (array); (item) < (array) + (count); (item)++) {               \
        jw_object(j, NULL);                                                                        \
        __VA_ARGS__ jw_object_end(j);                                                              \
    }                                                                                              \
    jw_array_end(j);
#define ROW_WRITTEN_BY(call, ...) call;

#endif
