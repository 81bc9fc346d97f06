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

struct template_list_generator {
    const char *name; /* NULL ends the table */
    /* `word` follows the name, or is "". Returns 0, or -1 if `word` is unknown */
    int (*generate)(const char *word, struct buf *out);
};

/* Expands a template to stdout, and returns the exit status for main(). argv has the template's
 * path, and then NAME=VALUE for each "@NAME@". Returns 1, with the reason on stderr, if a list or a
 * file is missing. */
int template_main(int argc, char *const *argv, const struct template_list_generator *lists);

/* ---- roff.c: appends sentences of the tables as mdoc text ---- */

/* Appends text as mdoc, in lines of at most 78 characters, with each sentence on a new line as
 * mandoc wants it. It escapes what could be taken for a macro, and puts `quoted` words into quotes.
 * "\n\n" begins a paragraph. */
void roff_put_text(struct buf *out, const char *text);

/* Appends text as a literal mdoc display, which keeps its line breaks. */
void roff_put_literal_block(struct buf *out, const char *text);

/* Appends one word, escaped for use as the argument of an mdoc macro. */
void roff_put_word(struct buf *out, const char *word);

/* ---- completions.c: the commands and options of raftctl, as code for each shell ---- */

/* Appends the part `which` of the bash completion: "valued" (the options that take a value),
 * "values" (what the value may be), "commands", "globals", "options" (of each command) or
 * "arguments". Returns 0, or -1 for another word. */
int completions_bash(const char *which, struct buf *out);
/* Appends the part `which` of the zsh completion: "commands", "globals" or "cases". Returns 0, or
 * -1 for another word. */
int completions_zsh(const char *which, struct buf *out);
/* Appends the part `which` of the fish completion: "valued" (a case with the options that take a
 * value) or "commands" (all `complete` commands). Returns 0, or -1 for another word. */
int completions_fish(const char *which, struct buf *out);

/* operations.c: these append the paths, answers or errors of an HTTP port for its manual page.
 * /v1/openapi.json has the same facts. `word` is the port, "api" or "http"; another word gives
 * -1. */
int operations_put_paths(const char *word, struct buf *out);
int operations_put_schemas(const char *word, struct buf *out);
int operations_put_errors(const char *word, struct buf *out);

/* problems.c: these append the table of core/health/problem_codes.h, for a manual page and for
 * docs/symptoms.md. */
int problems_put_roff(const char *word, struct buf *out);
int problems_put_markdown(const char *word, struct buf *out);

/* markdown.c: appends the sections, paragraphs and fenced commands of a page of docs/ as mdoc,
 * without its title. So the manual has the commands that the tests run. Returns 0, or -1 if the
 * file cannot be read. */
int markdown_to_mdoc(const char *path, struct buf *out);

#endif
