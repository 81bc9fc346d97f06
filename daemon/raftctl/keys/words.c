#include "raftctl/keys/words.h"

#include <string.h>

#include "base/err.h"
#include "base/mem.h"

struct splitter {
    const char *at, *end;
    char *to; /* a word is never longer than its text in the line */
};

static bool is_blank(char c)
{
    return c == ' ' || c == '\t';
}

/* Returns true if a backslash can escape this character inside double quotes (POSIX shell,
 * 2.2.3). */
static bool is_escapable(char c)
{
    return c == '$' || c == '`' || c == '"' || c == '\\';
}

/* Skips spaces and tabs. Returns false if the line has ended. */
static bool skip_blanks(struct splitter *s)
{
    while (s->at < s->end && is_blank(*s->at)) {
        s->at++;
    }
    return s->at < s->end;
}

/* Copies the next word without its quotes and escapes. Returns NULL, or a description of the syntax
 * error. */
static const char *take_word(struct splitter *s)
{
    int quote = 0; /* the quote character that is open, or 0 */

    while (s->at < s->end && (quote || !is_blank(*s->at))) {
        const char c = *s->at++;
        const bool is_last = s->at == s->end;

        if (quote ? c == quote : c == '\'' || c == '"') {
            quote = quote ? 0 : (unsigned char)c;
        } else if (c != '\\' || quote == '\'' || (quote && (is_last || !is_escapable(*s->at)))) {
            *s->to++ = c;
        } else if (is_last) {
            return "a backslash at the end of the line escapes nothing";
        } else {
            *s->to++ = *s->at++;
        }
    }
    *s->to++ = 0;
    return quote == '"' ? "a double quote is not closed on this line"
           : quote      ? "a single quote is not closed on this line"
                        : NULL;
}

int words_split(const char *line, size_t size, struct shell_words *out, const char **why)
{
    struct shell_words w = {0};

    w.storage = mem_alloc(size + WORDS_MAX + 1);
    struct splitter s = {.at = line, .end = line + size, .to = w.storage};
    while (skip_blanks(&s) && *s.at != '#' && (*s.at != ';' || w.count)) {
        w.word[w.count] = s.to;
        *why = w.count++ == WORDS_MAX ? "more than 64 words on one line" : take_word(&s);
        if (*why) {
            words_done(&w);
            return -RD_EINVALID;
        }
    }
    *out = w;
    return 0;
}

void words_done(struct shell_words *w)
{
    mem_free(w->storage);
    *w = (struct shell_words){0};
}

size_t words_find_semicolon(const char *line, size_t size, size_t from)
{
    char *scratch = mem_alloc(size + 1);
    struct splitter s = {.at = line + from, .end = line + size, .to = scratch};
    size_t found = size;

    while (found == size && s.at < s.end && *s.at != '#' && !take_word(&s)) {
        if (skip_blanks(&s) && *s.at == ';') {
            found = (size_t)(s.at - line);
        }
    }
    mem_free(scratch);
    return found;
}
