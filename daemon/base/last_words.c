#include "base/last_words.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "base/utf8.h"

ssize_t last_words_write_stderr(const void *text, size_t size)
{
    return write(STDERR_FILENO, text, size);
}

static struct {
    bool is_journald, is_json;
    last_words_put *write_fn;
    const char *program;
} state = {.write_fn = last_words_write_stderr, .program = "raftd"};

void last_words_set_program(const char *program)
{
    state.program = program;
}

void last_words_init(bool journal, bool json, last_words_put *put)
{
    state.is_journald = journal;
    state.is_json = json;
    state.write_fn = put;
}

struct fatal_line {
    char text[PIPE_BUF];
    size_t size;
};

static void append_to_line(struct fatal_line *l, const char *text)
{
    size_t size = strnlen(text, sizeof l->text - l->size);

    memcpy(l->text + l->size, text, size);
    l->size += size;
}

/* Appends text escaped for a JSON string. A character that needs more than a backslash becomes a
 * question mark. */
static void append_json_escaped(struct fatal_line *l, const char *text)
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
        append_to_line(l, piece);
    }
}

void last_words_print(const char *words)
{
    struct fatal_line l = {.size = 0};

    if (state.is_journald) {
        append_to_line(&l, "<3>");
    }
    if (state.is_json) {
        append_to_line(&l, "{\"level\":\"error\",\"room\":\"raftd\",\"message\":\"");
        append_json_escaped(&l, words);
        append_to_line(&l, "\"}\n");
    } else {
        append_to_line(&l, state.program);
        append_to_line(&l, state.program[0] ? ": " : "");
        append_to_line(&l, words);
        append_to_line(&l, "\n");
    }
    (void)state.write_fn(l.text, l.size);
}
