/* trace_files.h - runs traces, whose lines are `LEFT -> RIGHT`. With --write, it writes the right
 * sides anew. */
#ifndef RAFTD_TESTS_TRACE_FILES_H
#define RAFTD_TESTS_TRACE_FILES_H

#include <stdlib.h>
#include <string.h>

#include "base/buf.h"

/* `line` is the left side, with a blank before and after each word, up to a quote. `text` is what
 * is quoted, or NULL. `right` begins with " -> " unless it stays empty. */
typedef void trace_line_fn(const char *line, const char *text, struct buf *right);

/* The number of files that have failed. */
int trace_files_run(const char *pattern, int argc, char **argv, trace_line_fn *run_line);

bool has(const char *line, const char *word);
uint64_t number(const char *line, const char *key, uint64_t usual);

#endif
