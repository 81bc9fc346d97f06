/* schema_json.h - writes schemas in the dialect of OpenAPI 3.0. */
#ifndef RAFTD_OPENAPI_SCHEMA_JSON_H
#define RAFTD_OPENAPI_SCHEMA_JSON_H

#include "base/jw.h"
#include "openapi/schema.h"

void schema_put(struct jw *j, const struct schema *schema); /* under its name */
void schema_put_reference(struct jw *j, const char *key, const char *section, const char *name);

#endif
