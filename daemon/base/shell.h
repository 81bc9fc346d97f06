/* shell.h - quotes a name for a command in a message, so that the command can be pasted into a
 * shell. Pure. Threads: any. */
#ifndef RAFTD_BASE_SHELL_H
#define RAFTD_BASE_SHELL_H

#include "base/buf.h"

enum { SHELL_WORD_SIZE = 2048 };

struct shell_word {
    char text[SHELL_WORD_SIZE]; /* printable UTF-8; "..." if the quoted name is too long */
};

/* Returns the name quoted for a shell, if it needs that. If the name begins with a dash,
 * `before_dash` is put before it. */
struct shell_word shell_quote(struct cursor name, const char *before_dash);

struct shell_word shell_quote_word(const char *name);    /* the value of an option */
struct shell_word shell_quote_operand(const char *name); /* the last argument: -x becomes -- -x */
struct shell_word shell_quote_path(const char *path); /* -x becomes ./-x. It also suits /bin/sh */

#endif
