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

static const char *read_non_operator_word(const char *at, struct script_word *w)
{
    for (char quote = 0; *at && (quote || !strchr(" \t" OPERATORS, *at));) {
        if (is_escape(at, quote)) {
            buf_put(&w->value, at + 1, 1);
            at += 2;
        } else if (quote != '\'' && *at == '$' && (at[1] == '(' || at[1] == '{')) {
            w->needs_shell_expansion = true;
            at = after_brackets(at);
        } else if (quote ? *at == quote : strchr("\"'`", *at) != NULL) {
            w->needs_shell_expansion |= *at == '`';
            quote = (char)(quote ^ *at++);
        } else {
            w->needs_shell_expansion |= strchr(quote == '\'' ? ""
                                               : quote       ? "$`"
                                                             : "$*?~",
                                               *at) != NULL;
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
        w->end = read_non_operator_word(at, w);
    }
    return true;
}

/* Returns where another command begins within the word: at "$(", at a backtick, or in the next line
 * after an open quote. Returns NULL if none does. */
static const char *find_nested_command(const struct script_word *w)
{
    for (const char *at = w->start; at < w->end; at++) {
        if (*at == '\n' ||
            (w->needs_shell_expansion && (*at == '`' || strncmp(at, "$(", 2) == 0))) {
            return at;
        }
    }
    return NULL;
}

/* Adds the word that is written from `start` to `end`, unless it is the 2 of "2>". A word with "${"
 * stays as it is written, because a part of its value is unknown. */
static void add_word(struct script_simple_command *s, const char *start, const char *end)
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

const char *script_read_simple_command(const char *text, struct script_simple_command *s)
{
    struct script_word w = {.end = text};
    const char *rest = NULL;

    s->count = 0;
    s->pipes_into_next = false;
    while (!rest && script_next_word(w.end, &w)) {
        if (w.is_operator && !strpbrk(buf_str(&w.value), "<>")) {
            s->pipes_into_next = strcmp(buf_str(&w.value), "|") == 0;
            rest = w.end;
        } else {
            const char *inner = find_nested_command(&w);

            add_word(s, w.start, inner ? inner : w.end);
            rest = inner ? inner + 1 : NULL;
        }
    }
    buf_done(&w.value);
    return rest ? rest : "";
}

bool script_is_leader_check(const char *script)
{
    struct script_simple_command step;
    bool asks = false;

    if (script_read_simple_command(script, &step)[0] || step.count == 0) {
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

static bool uses_positional_parameters(const char *script, const char *end)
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
    const bool appends = has_arguments && w.start && !uses_positional_parameters(script, w.end);
    buf_printf(out, "%.*s%s", (int)(w.end - script), script, appends ? " \"$@\"" : "");
    buf_done(&w.value);
    return appends;
}
