/* words.h - split a line into words as a POSIX shell does, without any expansion.
 *
 * Spaces and tabs separate words.
 *
 *   'text'   every character stands for itself
 *   "text"   the same, but a backslash escapes $ ` " and \
 *   \        outside quotes, escapes any character
 *   #        at the start of a word, begins a comment
 *   ;        at the start of the line, begins a comment, as in raftd.conf (not in a shell)
 *
 * There are no variables, globs or substitutions.
 *
 * Threads: any. Ownership: the words own one allocation until words_done(). */
#ifndef RAFTD_RAFTCTL_KEYS_WORDS_H
#define RAFTD_RAFTCTL_KEYS_WORDS_H

#include <stddef.h>
#include <stdint.h>

enum { WORDS_MAX = 64 };

struct shell_words {
    uint32_t count;
    char *word[WORDS_MAX + 1]; /* NUL-terminated, then NULL as in argv */
    char *storage;
};

/* Splits a line, which base/text.h has validated, into words. Returns 0, or -RD_EINVALID for an
 * open quote, a backslash at the end or too many words. Then *why is a constant text that says
 * which, and `out` is unchanged. */
int words_split(const char *line, size_t size, struct shell_words *out, const char **why);
void words_done(struct shell_words *w);

/* Returns the offset of the first word after offset `from` that begins with an unquoted ';', or
 * `size` if there is none. `from` is 0 or an earlier result. */
size_t words_find_semicolon(const char *line, size_t size, size_t from);

#endif
