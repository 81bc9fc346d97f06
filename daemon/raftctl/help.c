#include "raftctl/help.h"
#include "base/minmax.h"
#include "client/ctl.h"
#include "client/error.h"
#include "client/output.h"

#include <string.h>

enum { COLUMN = 24, WIDTH = 80 };

/* Appends a text that starts in `column`, and a newline. Lines are wrapped between words and at
 * each \n, and continue in the same column. */
static void put_wrapped(struct buf *out, const char *text, size_t column)
{
    size_t at = column;

    while (*text) {
        size_t word = strcspn(text, " \n");
        if (at > column && at + 1 + word > WIDTH) {
            buf_printf(out, "\n%*s", (int)column, "");
            at = column;
        } else if (at > column && word) {
            buf_put_u8(out, ' ');
            at++;
        }
        buf_put(out, text, word);
        at += word;
        text += word;
        if (*text == '\n') {
            buf_printf(out, "\n%*s", (int)column, "");
            at = column;
        }
        text += *text != 0;
    }
    buf_put_u8(out, '\n');
}

/* Appends `help` as the right column of a help entry, whose left column is already in `out` from
 * the offset `begin` on. */
static void put_entry_description(struct buf *out, size_t begin, const char *help)
{
    const int used = (int)(out->size - begin);
    const bool fits = used <= COLUMN - 2;

    buf_printf(out, "%s%*s", fits ? "" : "\n", fits ? COLUMN - used : COLUMN, "");
    put_wrapped(out, help, COLUMN);
}

static void put_option(struct buf *out, const struct option *o, const char *help)
{
    const size_t begin = out->size;

    buf_printf(out, o->short_letter ? "  -%c, " : "  ", o->short_letter);
    buf_printf(out, "--%s%s%s", o->name, o->placeholder ? " " : "",
               o->placeholder ? o->placeholder : "");
    put_entry_description(out, begin, help);
}

static void put_term_definitions(struct buf *out, const struct help_term *terms)
{
    size_t width = 0;

    for (const struct help_term *t = terms; t->word; t++) {
        width = max_u64(width, strlen(t->word));
    }
    for (const struct help_term *t = terms; t->word; t++) {
        buf_printf(out, "  %-*s  ", (int)width, t->word);
        put_wrapped(out, t->meaning, width + 4);
    }
}

static void put_global_options(struct buf *out)
{
    buf_put_str(out, "\nOptions of every command, before or after it:\n");
    for (uint32_t i = 0; i < OPT_GLOBALS; i++) {
        put_option(out, &ctl_options[i], ctl_options[i].help);
    }
}

/* Appends an option to the usage line, and starts a new line if it would be too long. `*line` is
 * the offset of the current line in `out`. */
static void put_usage_item(struct buf *out, size_t *line, const char *words)
{
    if (out->size - *line + 1 + strlen(words) > WIDTH) {
        buf_put_str(out, "\n          ");
        *line = out->size - 10;
    }
    buf_printf(out, " %s", words);
}

void help_usage_line(const struct command *command, struct buf *out)
{
    size_t line = out->size;
    char words[WIDTH];

    if (!command) {
        buf_put_str(out, "Usage: raftctl [OPTION]... COMMAND [ARGUMENT]...\n");
        return;
    }
    buf_printf(out, "Usage: raftctl %s", command->name);
    const char *rest = command_arg_limits(command).program_usage;
    if (command->args_usage[0] && rest != command->args_usage) {
        buf_printf(out, " %.*s", rest ? (int)(rest - command->args_usage) - 1 : WIDTH,
                   command->args_usage);
    }
    for (const enum option_id *o = command->options; *o != OPT_END; o++) {
        const char *value = ctl_options[*o].placeholder;
        (void)snprintf(words, sizeof words,
                       command_requires_option(command, *o) ? "--%s%s%s" : "[--%s%s%s]",
                       ctl_options[*o].name, value ? " " : "", value ? value : "");
        put_usage_item(out, &line, words);
    }
    if (rest) { /* options have to come before "-- CMD..." */
        put_usage_item(out, &line, rest);
    }
    buf_put_u8(out, '\n');
}

void help_put_general(const struct command *table, struct buf *out)
{
    buf_put_str(out,
                "Examples:\n"
                "  raftctl add-server 10.0.0.4         add a running, empty node as a voter\n"
                "  raftctl exec --name app -- ./app    run app only while this node leads; list\n"
                "                                      it in [cluster] applications\n\n");
    help_usage_line(NULL, out);
    buf_put_str(out,
                "Controls the cluster through the local raftd. All commands work on any member.\n"
                "A MEMBER is a name, an id or an address, but recover takes only ids.\n");
    for (const struct command *c = table; c->name; c++) {
        if (c->help_heading) {
            buf_printf(out, "\n%s:\n", c->help_heading);
        }
        const size_t begin = out->size;
        buf_printf(out, "  %s%s%s", c->name, c->args_usage[0] ? " " : "", c->args_usage);
        put_entry_description(out, begin, c->help);
    }
    put_global_options(out);
    buf_put_str(out,
                "\nExit status: 0 done or yes; 1 refused or no; 2 bad command line;\n"
                "3 raftd unreachable; 4 no leader or quorum; 5 timed out, outcome unknown;\n"
                "6 unsafe without --force or a similar option; 7 not found; 8 permission denied.\n"
                "exec, lock, once and maintain have their own exit statuses.\n"
                "\nMore about a command: raftctl help COMMAND\n");
}

void help_put_for_command(const struct command *command, struct buf *out)
{
    buf_printf(out, "Examples:\n%s\n", command->examples);
    help_usage_line(command, out);
    buf_printf(out, "\n%c", command->help[0] - 'a' + 'A');
    put_wrapped(out, command->help + 1, 1);
    buf_put_u8(out, '\n');
    put_wrapped(out, command->details, 0);
    if (command->help_terms) {
        put_term_definitions(out, command->help_terms);
    }
    if (command->permission == NEEDS_OPERATOR) {
        buf_put_str(out, "\nAllowed for root, raftd's own user, and the group in [admin] group.\n");
    }
    if (command->options[0] != OPT_END) {
        buf_put_str(out, "\nOptions:\n");
    }
    for (const enum option_id *o = command->options; *o != OPT_END; o++) {
        put_option(out, &ctl_options[*o], options_help(command, *o));
    }
    put_global_options(out);
}

int help_print(const struct command *table, const struct command *command, struct ctl_error *e)
{
    struct buf out = BUF_INIT;

    if (command) {
        help_put_for_command(command, &out);
    } else {
        help_put_general(table, &out);
    }
    return ctl_print_and_free(&out, e);
}

int help_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    const struct command *command =
        inv->args_count ? command_find(ctl->command_table, inv->args[0]) : NULL;

    if (inv->args_count && !command) {
        return ctl_fail(e, -RD_EUSAGE, "there is no command '%s'", inv->args[0]);
    }
    return help_print(ctl->command_table, command, e);
}
