/* script_text.h - the words of a line that /bin/sh is going to run. Threads: any. */
#ifndef RAFTD_SUPERVISOR_LOCKFILE_SCRIPT_TEXT_H
#define RAFTD_SUPERVISOR_LOCKFILE_SCRIPT_TEXT_H

#include "base/buf.h"

struct script_word {
    const char *start, *end;    /* the word as it is written */
    bool is_operator;           /* such as && or > */
    bool needs_shell_expansion; /* only the shell knows its value, as with $HOME or * */
    struct buf value;           /* without quotes. The caller frees it */
};

/* Reads the shell word at or after `at` into `w`. Returns false if only blanks or a comment are
 * left. */
bool script_next_word(const char *at, struct script_word *w);

enum { SCRIPT_WORDS_MAX = 32, SCRIPT_WORD_SIZE = 256 };

/* A simple command of the shell, with its redirections and without its quotes. Longer commands and
 * words are cut. */
struct script_simple_command {
    char words[SCRIPT_WORDS_MAX][SCRIPT_WORD_SIZE];
    uint32_t count;
    bool pipes_into_next; /* a pipe connects it to the next command */
};

/* Reads the first simple command of the text, and returns the text after it. */
const char *script_read_simple_command(const char *text, struct script_simple_command *s);

/* Returns true if the script is a single `raftctl is-leader` that asks about the leadership, and
 * not about a lock. */
bool script_is_leader_check(const char *script);

/* Appends the script without the comment at its end. With `has_arguments`, it also appends "$@",
 * as keepalived does, unless the script names its arguments. Returns whether it has done so. */
bool script_put_command(const char *script, bool has_arguments, struct buf *out);

#endif
