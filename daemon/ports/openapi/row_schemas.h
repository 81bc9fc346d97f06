/* row_schemas.h - expands each row of status_fields.h to entries of a schema, without its value. */
#ifndef RAFTD_PORTS_OPENAPI_ROW_SCHEMAS_H
#define RAFTD_PORTS_OPENAPI_ROW_SCHEMAS_H

#include "ports/openapi/schema.h"
#include "ports/openapi/status_fields.h"

#define ROW_U64(name, value, help) FIELD(name, F_INTEGER, help)
#define ROW_I64(name, value, help) FIELD(name, F_INTEGER, help)
#define ROW_BOOL(name, value, help) FIELD(name, F_BOOLEAN, help)
#define ROW_TEXT(name, value, help) FIELD(name, F_STRING, help)
#define ROW_U64_IF(name, condition, value, help) FIELD(name, F_INTEGER | F_NULL, help)
#define ROW_BOOL_IF(name, condition, value, help) FIELD(name, F_BOOLEAN | F_NULL, help)
#define ROW_TEXT_OR_NULL(name, value, help) FIELD(name, F_STRING | F_NULL, help)
#define ROW_NONZERO_OR_NULL(name, value, help) FIELD(name, F_INTEGER | F_NULL, help)
#define ROW_KNOWN_OR_NULL(name, value, help) FIELD(name, F_INTEGER | F_NULL, help)
#define ROW_UUID(name, pointer, help) FIELD(name, F_STRING | F_NULL, help)
#define ROW_NONZERO_OR_ABSENT(name, value, help) FIELD(name, F_INTEGER | F_ABSENT, help)
#define ROW_CUSTOM(name, type, writer, value, help) FIELD(name, type, help)
#define ROW_FLAG(name, value, help) FLAG(name, help)
#define ROW_OBJECT(name, help, ...) FIELD(name, F_OBJECT, help) __VA_ARGS__
#define ROW_OBJECT_IF(name, condition, help, ...) FIELD(name, F_OBJECT | F_NULL, help) __VA_ARGS__
#define ROW_OBJECTS(name, item, array, count, help, ...)                                           \
    FIELD(name, F_OBJECT | F_LIST, help) __VA_ARGS__
#define ROW_WRITTEN_BY(call, ...) __VA_ARGS__

#endif
