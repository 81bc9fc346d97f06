/* manual.h - puts lists from raftd's tables into texts written by hand: manual pages and
 * completions.
 *
 * A template is copied to standard output, with two replacements:
 *   @NAME@         within a line: its value, from the argument NAME=VALUE
 *   @list word@    a whole line: that list. Examples: "@commands@", "@command put@". The word may
 *                  contain @NAME@.
 * A line that begins with '@' is always a list.
 *
 * Only programs of the build use this. Threads: one. */
#ifndef RAFTD_MANUAL_MANUAL_H
#define RAFTD_MANUAL_MANUAL_H

#include "base/buf.h"

struct template_list {
    const char *name;                              /* NULL ends the table */
    int (*put)(const char *word, struct buf *out); /* `word` after the name, "" when none; 0, or -1:
                                                  * there is nothing of that name */
};

/* What main() does: argv is the template, then NAME=VALUE for each "@NAME@" within a line. The exit
 * status: 1, with the reason on standard error, when a list or a file is not there. */
int template_main(int argc, char *const *argv, const struct template_list *lists);

/* ---- roff.c: appends sentences of the tables as mdoc text ---- */

/* Lines of at most 78 characters, each sentence on a new one as mandoc wants it, nothing of it taken
 * for a macro; `quoted` words in quotes. "\n\n" begins a paragraph. */
void roff_put_text(struct buf *out, const char *text);

/* Lines as they stand, kept so (a display). */
void roff_put_display(struct buf *out, const char *text);

/* One word as an argument of a macro. */
void roff_put_word(struct buf *out, const char *word);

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

/* problems.c: the table of core/health/problem_codes.h, for a manual page and for docs/symptoms.md. */
int problems_put_roff(const char *word, struct buf *out);
int problems_put_markdown(const char *word, struct buf *out);

/* markdown.c: the sections, paragraphs and fenced commands of a page of docs/, without its title.
 * So the manual has the commands that the tests run. 0, or -1: the file cannot be read. */
int markdown_put(const char *path, struct buf *out);

#endif
