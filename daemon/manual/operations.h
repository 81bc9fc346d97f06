/* operations.h - the lists about an HTTP port for its manual page. /v1/openapi.json has the same facts.
 *
 * Each function writes a list of a template (template.h). Its word is the port: "api" or "http". */
#ifndef RAFTD_MANUAL_OPERATIONS_H
#define RAFTD_MANUAL_OPERATIONS_H

#include "base/buf.h"

int operations_put_paths(const char *word, struct buf *out);
int operations_put_answers(const char *word, struct buf *out);
int operations_put_errors(const char *word, struct buf *out);

#endif
