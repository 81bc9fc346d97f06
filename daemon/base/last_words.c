#include "base/last_words.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "base/utf8.h"

ssize_t last_words_put_plain(const void *text, size_t size)
{
    return write(STDERR_FILENO, text, size);
}

static struct {
    bool journal, json;
    last_words_put *put;
    const char *program;
} state = {.put = last_words_put_plain, .program = "raftd"};

void last_words_set_program(const char *program)
{
    state.program = program;
}

void last_words_init(bool journal, bool json, last_words_put *put)
{
    state.journal = journal;
    state.json = json;
    state.put = put;
}

struct fatal_line {
    char text[PIPE_BUF];
    size_t size;
};

static void put_last(struct fatal_line *l, const char *text)
{
    size_t size = strnlen(text, sizeof l->text - l->size);

    memcpy(l->text + l->size, text, size);
    l->size += size;
}

/* Appends text escaped for a JSON string. A character that needs more than a backslash becomes a
 * question mark. */
static void put_last_escaped(struct fatal_line *l, const char *text)
{
    bool utf8 = utf8_is_valid(text, strlen(text));

    for (const char *p = text; *p; p++) {
        unsigned char c = (unsigned char)*p;
        bool is_strange = c < ' ' || c == 0x7f || (c >= 0x80 && !utf8);
        char piece[3] = {(char)(is_strange ? '?' : *p)};
        if (c == '"' || c == '\\') {
            piece[0] = '\\';
            piece[1] = *p;
        }
        put_last(l, piece);
    }
}

void last_words_print(const char *words)
{
    struct fatal_line l = {.size = 0};

    if (state.journal) {
        put_last(&l, "<3>");
    }
    if (state.json) {
        put_last(&l, "{\"level\":\"error\",\"room\":\"raftd\",\"message\":\"");
        put_last_escaped(&l, words);
        put_last(&l, "\"}\n");
    } else {
        put_last(&l, state.program);
        put_last(&l, state.program[0] ? ": " : "");
        put_last(&l, words);
        put_last(&l, "\n");
    }
    (void)state.put(l.text, l.size);
}
