#include "supervisor/lockfile/script_text.h"

#include <stdio.h>
#include <string.h>

#define OPERATORS ";&|()<>\n"

/* Returns the position after the $(...) or ${...} that begins at `at`, including all that is nested
 * in it. */
static const char *after_brackets(const char *at)
{
    const char open = at[1], close = open == '(' ? ')' : '}';
    int depth = 0;

    for (at++; *at; at++) {
        const char *quote = *at == '\'' || *at == '"' ? strchr(at + 1, *at) : NULL;

        at = quote ? quote : at + (*at == '\\' && at[1]);
        depth += (*at == open) - (*at == close);
        if (depth == 0) {
            return at + 1;
        }
    }
    return at;
}

/* Returns true if `at` is a backslash that escapes the next character, within the open `quote`.
 * Between double quotes, a backslash stays before most characters, as in "a\.b". */
static bool is_escape(const char *at, char quote)
{
    return *at == '\\' && at[1] && quote != '\'' && (quote != '"' || strchr("$`\"\\\n", at[1]));
}

static const char *read_plain(const char *at, struct script_word *w)
{
    for (char quote = 0; *at && (quote || !strchr(" \t" OPERATORS, *at));) {
        if (is_escape(at, quote)) {
            buf_put(&w->value, at + 1, 1);
            at += 2;
        } else if (quote != '\'' && *at == '$' && (at[1] == '(' || at[1] == '{')) {
            w->is_expanded = true;
            at = after_brackets(at);
        } else if (quote ? *at == quote : strchr("\"'`", *at) != NULL) {
            w->is_expanded |= *at == '`';
            quote = (char)(quote ^ *at++);
        } else {
            w->is_expanded |= strchr(quote == '\'' ? "" : quote ? "$`" : "$*?~", *at) != NULL;
            buf_put(&w->value, at++, 1);
        }
    }
    return at;
}

bool script_next_word(const char *at, struct script_word *w)
{
    static const char *const pairs[] = {"&&", "||", ">>", ">&", "<&", "&>", "<<", ">|"};

    at += strspn(at, " \t");
    if (*at == '#') {
        at += strcspn(at, "\n");
    }
    if (!*at) {
        return false;
    }
    w->value.size = 0;
    *w = (struct script_word){
        .start = at, .end = at + 1, .is_operator = strchr(OPERATORS, *at), .value = w->value};
    for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++) {
        w->end += strncmp(at, pairs[i], 2) == 0;
    }
    if (w->is_operator) {
        buf_put(&w->value, at, (size_t)(w->end - at));
    } else {
        w->end = read_plain(at, w);
    }
    return true;
}

/* Returns where another command begins within the word: at "$(", at a backtick, or in the next line
 * after an open quote. Returns NULL if none does. */
static const char *inner_command(const struct script_word *w)
{
    for (const char *at = w->start; at < w->end; at++) {
        if (*at == '\n' || (w->is_expanded && (*at == '`' || strncmp(at, "$(", 2) == 0))) {
            return at;
        }
    }
    return NULL;
}

/* Adds the word that is written from `start` to `end`, unless it is the 2 of "2>". A word with "${"
 * stays as it is written, because a part of its value is unknown. */
static void add_word(struct script_step *s, const char *start, const char *end)
{
    const bool is_descriptor = *end == '>' && start + strspn(start, "0123456789") == end;
    struct script_word w = {0};
    char written[SCRIPT_WORD_SIZE];

    (void)snprintf(written, sizeof written, "%.*s", (int)(end - start), start);
    if (!is_descriptor && s->count < SCRIPT_WORDS_MAX && script_next_word(written, &w)) {
        (void)snprintf(s->words[s->count++], SCRIPT_WORD_SIZE, "%s",
                       strstr(written, "${") ? written : buf_str(&w.value));
    }
    buf_done(&w.value);
}

const char *script_read_step(const char *text, struct script_step *s)
{
    struct script_word w = {.end = text};
    const char *rest = NULL;

    s->count = 0;
    s->feeds_next = false;
    while (!rest && script_next_word(w.end, &w)) {
        if (w.is_operator && !strpbrk(buf_str(&w.value), "<>")) {
            s->feeds_next = strcmp(buf_str(&w.value), "|") == 0;
            rest = w.end;
        } else {
            const char *inner = inner_command(&w);

            add_word(s, w.start, inner ? inner : w.end);
            rest = inner ? inner + 1 : NULL;
        }
    }
    buf_done(&w.value);
    return rest ? rest : "";
}

bool script_is_leader_check(const char *script)
{
    struct script_step step;
    bool asks = false;

    if (script_read_step(script, &step)[0] || step.count == 0) {
        return false;
    }
    for (uint32_t i = 1; i < step.count; i++) {
        if (strncmp(step.words[i], "--lock", strlen("--lock")) == 0) {
            return false;
        }
        asks |= strcmp(step.words[i], "is-leader") == 0;
    }
    const char *slash = strrchr(step.words[0], '/');
    return asks && strcmp(slash ? slash + 1 : step.words[0], "raftctl") == 0;
}

static bool names_arguments(const char *script, const char *end)
{
    for (const char *at = strchr(script, '$'); at && at < end; at = strchr(at + 1, '$')) {
        const char name = at[1 + (at[1] == '{')];

        if (name && strchr("123@*", name)) {
            return true;
        }
    }
    return false;
}

bool script_put_command(const char *script, bool has_arguments, struct buf *out)
{
    struct script_word w = {.end = script};

    while (script_next_word(w.end, &w)) {
    }
    const bool appends = has_arguments && w.start && !names_arguments(script, w.end);
    buf_printf(out, "%.*s%s", (int)(w.end - script), script, appends ? " \"$@\"" : "");
    buf_done(&w.value);
    return appends;
}
