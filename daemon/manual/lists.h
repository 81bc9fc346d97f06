/* lists.h - functions that write the list that a template asks for, such as "@bash commands@"
 * (template.h). Threads: one. */
#ifndef RAFTD_MANUAL_LISTS_H
#define RAFTD_MANUAL_LISTS_H

#include "base/buf.h"

/* ---- completions.c: the commands and options of raftctl, as code for each shell ---- */

/* Cases for bash, by `which`: "valued" (the options that take a value), "values" (what the value
 * may be), "commands", "globals", "options" (of each command), "arguments". */
int completions_bash(const char *which, struct buf *out);
/* Elements of arrays and cases for zsh: "commands", "globals", "cases". */
int completions_zsh(const char *which, struct buf *out);
/* For fish: "valued" (a case with the options that take a value), "commands" (all of them, as
 * `complete` commands). */
int completions_fish(const char *which, struct buf *out);

/* operations.c: the lists about an HTTP port for its manual page. /v1/openapi.json has the same
 * facts. `word` is the port: "api" or "http". */
int operations_put_paths(const char *word, struct buf *out);
int operations_put_answers(const char *word, struct buf *out);
int operations_put_errors(const char *word, struct buf *out);

/* markdown.c: the sections, paragraphs and fenced commands of a page of docs/, without its title.
 * So the manual has the commands that the tests run. 0, or -1: the file cannot be read. */
int markdown_put(const char *path, struct buf *out);

#endif
