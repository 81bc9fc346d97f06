#include "raftctl/keys/words.h"

#include <string.h>

#include "base/err.h"
#include "base/mem.h"

struct word_splitter {
    const char *read_position, *end;
    char *write_position; /* a word is never longer than its text in the line */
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
static bool skip_blanks(struct word_splitter *s)
{
    while (s->read_position < s->end && is_blank(*s->read_position)) {
        s->read_position++;
    }
    return s->read_position < s->end;
}

/* Copies the next word without its quotes and escapes. Returns NULL, or a description of the syntax
 * error. */
static const char *copy_next_word(struct word_splitter *s)
{
    int quote = 0; /* the quote character that is open, or 0 */

    while (s->read_position < s->end && (quote || !is_blank(*s->read_position))) {
        const char c = *s->read_position++;
        const bool is_last = s->read_position == s->end;

        if (quote ? c == quote : c == '\'' || c == '"') {
            quote = quote ? 0 : (unsigned char)c;
        } else if (c != '\\' || quote == '\'' ||
                   (quote && (is_last || !is_escapable(*s->read_position)))) {
            *s->write_position++ = c;
        } else if (is_last) {
            return "a backslash at the end of the line escapes nothing";
        } else {
            *s->write_position++ = *s->read_position++;
        }
    }
    *s->write_position++ = 0;
    return quote == '"' ? "a double quote is not closed on this line"
           : quote      ? "a single quote is not closed on this line"
                        : NULL;
}

int words_split(const char *line, size_t size, struct shell_words *out, const char **why)
{
    struct shell_words w = {0};

    w.storage = mem_alloc(size + WORDS_MAX + 1);
    struct word_splitter s = {
        .read_position = line, .end = line + size, .write_position = w.storage};
    while (skip_blanks(&s) && *s.read_position != '#' && (*s.read_position != ';' || w.count)) {
        w.word[w.count] = s.write_position;
        *why = w.count++ == WORDS_MAX ? "more than 64 words on one line" : copy_next_word(&s);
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
    struct word_splitter s = {
        .read_position = line + from, .end = line + size, .write_position = scratch};
    size_t found = size;

    while (found == size && s.read_position < s.end && *s.read_position != '#' &&
           !copy_next_word(&s)) {
        if (skip_blanks(&s) && *s.read_position == ';') {
            found = (size_t)(s.read_position - line);
        }
    }
    mem_free(scratch);
    return found;
}
