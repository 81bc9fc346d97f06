#include "manual/manual.h"

#include <string.h>

#include "base/log.h"
#include "core/state/txn.h"
#include "raftctl/commands.h"

/* ---- What a value may be, as the tables write it ---- */

enum completion_kind {
    VALUE_TEXT,
    VALUE_FILE,
    VALUE_DIRECTORY,
    VALUE_MEMBER,  /* the completion asks raftd for the members */
    VALUE_COMMAND, /* from here on, the values are a list of words */
    VALUE_LEVEL,
    VALUE_CLUSTER_LEVEL,
};

/* Returns the kind of value that a placeholder in the help, such as FILE, stands for. */
static enum completion_kind kind_for_placeholder(const char *placeholder)
{
    static const struct {
        const char *name;
        enum completion_kind kind;
    } kinds[] = {{"FILE", VALUE_FILE},
                 {"PATH", VALUE_FILE},
                 {"DIR|CMD", VALUE_FILE},
                 {"D", VALUE_DIRECTORY},
                 {"LEVEL", VALUE_LEVEL},
                 {"COMMAND", VALUE_COMMAND},
                 {"[COMMAND]", VALUE_COMMAND},
                 {"-- CMD...", VALUE_FILE},
                 {"NAME -- CMD...", VALUE_FILE},
                 {"[NAME] [-- CMD...]", VALUE_FILE},
                 {"[FILE]", VALUE_FILE},
                 {"ID", VALUE_MEMBER},
                 {"MEMBER", VALUE_MEMBER},
                 {"OLD [NEW] HOST[:PORT]|LEARNER", VALUE_MEMBER},
                 {"[LEVEL]", VALUE_CLUSTER_LEVEL}};

    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (strcmp(placeholder, kinds[i].name) == 0) {
            return kinds[i].kind;
        }
    }
    return VALUE_TEXT;
}

static enum completion_kind option_completion_kind(const struct option *o)
{
    /* For some options, "D" is a duration and not a directory. */
    return o->kind == OPTION_TEXT ? kind_for_placeholder(o->placeholder) : VALUE_TEXT;
}

static void put_log_levels(struct buf *out)
{
    for (enum log_level l = LOG_ERROR; l <= LOG_DEBUG; l++) {
        buf_printf(out, "%s%s", l ? " " : "", log_level_name(l));
    }
}

static void put_cluster_levels(struct buf *out)
{
    for (unsigned level = 2; level <= STATE_LEVEL_MAX; level++) {
        buf_printf(out, "%s%u", level > 2 ? " " : "", level);
    }
}

static void put_command_names(struct buf *out)
{
    for (const struct command *c = command_table; c->name; c++) {
        buf_printf(out, "%s%s", c == command_table ? "" : " ", c->name);
    }
}

struct shell_syntax { /* the code with which a shell offers the values of each kind */
    const char *code_by_value_kind[VALUE_COMMAND];
    const char *word_list_prefix, *word_list_suffix; /* around a list of words */
};

static void put_value_completion(struct buf *out, const struct shell_syntax *shell,
                                 enum completion_kind kind)
{
    static void (*const put_words[])(struct buf *) = {[VALUE_COMMAND] = put_command_names,
                                                      [VALUE_LEVEL] = put_log_levels,
                                                      [VALUE_CLUSTER_LEVEL] = put_cluster_levels};

    if (kind < VALUE_COMMAND) {
        buf_put_str(out, shell->code_by_value_kind[kind]);
        return;
    }
    buf_put_str(out, shell->word_list_prefix);
    put_words[kind](out);
    buf_put_str(out, shell->word_list_suffix);
}

static void put_option_value_completion(struct buf *out, const struct shell_syntax *shell,
                                        const struct option *o)
{
    if (o->choices) {
        buf_put_str(out, shell->word_list_prefix);
        for (const char *const *c = o->choices; *c; c++) {
            buf_printf(out, "%s%s", c == o->choices ? "" : " ", *c);
        }
        buf_put_str(out, shell->word_list_suffix);
    } else if (o->placeholder) {
        put_value_completion(out, shell, option_completion_kind(o));
    }
}

/* Appends the option's long name and, after `between`, its short name if it has one. */
static void put_option_names(struct buf *out, const struct option *o, const char *between)
{
    buf_printf(out, "--%s", o->name);
    if (o->short_letter) {
        buf_printf(out, "%s-%c", between, o->short_letter);
    }
}

/* Returns true if option `id` takes a value and is the first with its name. Options of different
 * commands may have the same name, and a shell wants each pattern once. */
static bool is_unique_value_option(uint32_t id)
{
    uint32_t first = 0;

    while (strcmp(ctl_options[first].name, ctl_options[id].name) != 0) {
        first++;
    }
    return first == id && ctl_options[id].placeholder;
}

/* Appends the names of all options that take a value. */
static void put_options_with_values(struct buf *out, const char *before, const char *between)
{
    for (uint32_t i = 0; i < OPT_COUNT; i++) {
        if (is_unique_value_option(i)) {
            buf_put_str(out, before);
            put_option_names(out, &ctl_options[i], between);
            before = between;
        }
    }
}

/* ---- bash ---- */

static const struct shell_syntax bash = {
    {":", "_raftctl_files", "_raftctl_files -d", "_raftctl_members"}, "_raftctl_words \"", "\""};

static void put_bash_option_values(struct buf *out)
{
    for (uint32_t i = 0; i < OPT_COUNT; i++) {
        const struct option *o = &ctl_options[i];
        if (!is_unique_value_option(i)) {
            continue;
        }
        buf_put_str(out, "    ");
        put_option_names(out, o, " | ");
        buf_put_str(out, ") ");
        put_option_value_completion(out, &bash, o);
        buf_put_str(out, " ;;\n");
    }
}

static void put_bash_command_options(struct buf *out)
{
    for (const struct command *c = command_table; c->name; c++) {
        if (c->options[0] == OPT_END) {
            continue;
        }
        buf_printf(out, "        %s) words+=\"", c->name);
        for (const enum option_id *o = c->options; *o != OPT_END; o++) {
            buf_put_u8(out, ' ');
            put_option_names(out, &ctl_options[*o], " ");
        }
        buf_put_str(out, "\" ;;\n");
    }
}

static void put_bash_command_arguments(struct buf *out)
{
    for (const struct command *c = command_table; c->name; c++) {
        if (kind_for_placeholder(c->args_usage) != VALUE_TEXT) {
            buf_printf(out, "    %s) ", c->name);
            put_value_completion(out, &bash, kind_for_placeholder(c->args_usage));
            buf_put_str(out, " ;;\n");
        }
    }
}

int completions_bash(const char *which, struct buf *out)
{
    if (strcmp(which, "valued") == 0) {
        put_options_with_values(out, "        ", " | ");
        buf_put_str(out, ")\n            [[ ${COMP_WORDS[i + 1]} != = ]] || ((i++))\n"
                         "            ((i++))\n            ;;\n");
    } else if (strcmp(which, "values") == 0) {
        put_bash_option_values(out);
    } else if (strcmp(which, "commands") == 0) {
        buf_put_str(out, "    \"\") _raftctl_words \"");
        put_command_names(out);
        buf_put_str(out, "\" ;;\n");
    } else if (strcmp(which, "globals") == 0) {
        buf_put_str(out, "        words=\"");
        for (uint32_t i = 0; i < OPT_GLOBALS; i++) {
            buf_put_str(out, i ? " " : "");
            put_option_names(out, &ctl_options[i], " ");
        }
        buf_put_str(out, "\"\n");
    } else if (strcmp(which, "options") == 0) {
        put_bash_command_options(out);
    } else if (strcmp(which, "arguments") == 0) {
        put_bash_command_arguments(out);
    } else {
        return -1;
    }
    return 0;
}

/* ---- zsh ---- */

/* The blank means a value for which there is nothing to offer. */
static const struct shell_syntax zsh = {{" ", "_files", "_files -/", "_raftctl_members"}, "(", ")"};

/* Appends text for use within '...' in zsh, and escapes \ : [ ], which mean something to _arguments
 * and _describe. */
static void put_zsh_escaped_text(struct buf *out, const char *text)
{
    for (; *text; text++) {
        if (*text == '\'') {
            buf_put_str(out, "'\\''");
        } else {
            buf_put_str(out, strchr("\\:[]", *text) ? "\\" : "");
            buf_put_u8(out, (uint8_t)*text);
        }
    }
}

/* Appends the specification of an option for zsh's _arguments. Its + and = allow the value in the
 * same word as the option. */
static void put_zsh_option_spec(struct buf *out, const struct option *o)
{
    const char *plus = o->placeholder ? "+" : "";
    const char *equals = o->placeholder ? "=" : "";

    if (o->short_letter) {
        buf_printf(out, "'(-%c --%s)'{-%c%s,--%s%s}'[", o->short_letter, o->name, o->short_letter,
                   plus, o->name, equals);
    } else {
        buf_printf(out, "'--%s%s[", o->name, equals);
    }
    put_zsh_escaped_text(out, o->help);
    buf_put_u8(out, ']');
    if (o->placeholder) {
        buf_put_u8(out, ':');
        put_zsh_escaped_text(out, o->choices ? o->name : o->placeholder);
        buf_put_u8(out, ':');
    }
    put_option_value_completion(out, &zsh, o);
    buf_put_u8(out, '\'');
}

static void put_zsh_command_case(struct buf *out, const struct command *c)
{
    buf_printf(out, "        %s) arguments=(", c->name);
    for (const enum option_id *o = c->options; *o != OPT_END; o++) {
        buf_put_str(out, "\n            ");
        put_zsh_option_spec(out, &ctl_options[*o]);
    }
    if (c->args_usage[0]) {
        buf_put_str(out, "\n            '*:");
        put_zsh_escaped_text(out, c->args_usage);
        buf_put_u8(out, ':');
        put_value_completion(out, &zsh, kind_for_placeholder(c->args_usage));
        buf_put_u8(out, '\'');
    }
    buf_put_str(out, ") ;;\n");
}

int completions_zsh(const char *which, struct buf *out)
{
    bool globals = strcmp(which, "globals") == 0;
    bool commands = strcmp(which, "commands") == 0;

    if (!globals && !commands && strcmp(which, "cases") != 0) {
        return -1;
    }
    for (uint32_t i = 0; globals && i < OPT_GLOBALS; i++) {
        buf_put_str(out, "        ");
        put_zsh_option_spec(out, &ctl_options[i]);
        buf_put_u8(out, '\n');
    }
    for (const struct command *c = command_table; !globals && c->name; c++) {
        if (commands) {
            buf_printf(out, "        '%s:", c->name);
            put_zsh_escaped_text(out, c->help);
            buf_put_str(out, "'\n");
        } else {
            put_zsh_command_case(out, c);
        }
    }
    return 0;
}

/* ---- fish ---- */

static const struct shell_syntax fish = {
    {"", " -F", " -a '(__fish_complete_directories)'", " -a '(__raftctl_members)'"}, " -a '", "'"};

static void put_fish_quoted_text(struct buf *out, const char *text)
{
    buf_put_u8(out, '\'');
    for (; *text; text++) {
        buf_put_str(out, strchr("\\'", *text) ? "\\" : "");
        buf_put_u8(out, (uint8_t)*text);
    }
    buf_put_u8(out, '\'');
}

static void put_fish_option(struct buf *out, const char *command, const struct option *o)
{
    buf_put_str(out, "complete -c raftctl");
    if (command) {
        buf_printf(out, " -n '__raftctl_is %s'", command);
    }
    if (o->short_letter) {
        buf_printf(out, " -s %c", o->short_letter);
    }
    buf_printf(out, " -l %s", o->name);
    if (o->placeholder) { /* -x: no files */
        buf_put_str(out, option_completion_kind(o) == VALUE_FILE ? " -r" : " -x");
    }
    put_option_value_completion(out, &fish, o);
    buf_put_str(out, " -d ");
    put_fish_quoted_text(out, o->help);
    buf_put_u8(out, '\n');
}

int completions_fish(const char *which, struct buf *out)
{
    if (strcmp(which, "valued") == 0) {
        put_options_with_values(out, "            case ", " ");
        buf_put_u8(out, '\n');
        return 0;
    }
    for (uint32_t i = 0; i < OPT_GLOBALS; i++) {
        put_fish_option(out, NULL, &ctl_options[i]);
    }
    for (const struct command *c = command_table; c->name; c++) {
        buf_printf(out, "complete -c raftctl -n '__raftctl_is \"\"' -a %s -d ", c->name);
        put_fish_quoted_text(out, c->help);
        buf_put_u8(out, '\n');
        for (const enum option_id *o = c->options; *o != OPT_END; o++) {
            put_fish_option(out, c->name, &ctl_options[*o]);
        }
        if (kind_for_placeholder(c->args_usage) != VALUE_TEXT) {
            buf_printf(out, "complete -c raftctl -n '__raftctl_is %s'", c->name);
            put_value_completion(out, &fish, kind_for_placeholder(c->args_usage));
            buf_put_u8(out, '\n');
        }
    }
    return strcmp(which, "commands") == 0 ? 0 : -1;
}
