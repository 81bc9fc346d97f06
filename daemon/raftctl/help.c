#include "raftctl/help.h"
#include "raftctl/client/ctl.h"
#include "raftctl/client/error.h"
#include "raftctl/client/output.h"

#include <string.h>

enum { COLUMN = 24, WIDTH = 80 };

/* Append text from a column on. Lines are broken between words and continue in the same column. A
 * \n also ends a line. */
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

static void put_entry(struct buf *out, const char *left, const char *right)
{
    if (strlen(left) + 2 > COLUMN - 2) {
        buf_printf(out, "  %s\n%*s", left, COLUMN, "");
    } else {
        buf_printf(out, "  %-*s", COLUMN - 2, left);
    }
    put_wrapped(out, right, COLUMN);
}

static void option_words(const struct option *o, struct buf *out)
{
    if (o->letter) {
        buf_printf(out, "-%c, ", o->letter);
    }
    buf_printf(out, "--%s%s%s", o->name, o->value ? " " : "", o->value ? o->value : "");
}

static void put_option(struct buf *out, const struct option *o, const char *help)
{
    struct buf left = BUF_INIT;

    option_words(o, &left);
    put_entry(out, buf_str(&left), help);
    buf_done(&left);
}

static void put_globals(struct buf *out)
{
    buf_put_str(out, "\nOptions of every command, before or after it:\n");
    for (uint32_t i = 0; i < OPT_GLOBALS; i++) {
        put_option(out, &ctl_options[i], ctl_options[i].help);
    }
}

static void put_option_use(const struct option *option, bool required, struct buf *out)
{
    buf_printf(out, " %s--%s%s%s%s", required ? "" : "[", option->name, option->value ? " " : "",
               option->value ? option->value : "", required ? "" : "]");
}

/* Append an option to the usage line, or to a new line if that would be too long. */
static void put_use(struct buf *out, size_t *line, const struct buf *words)
{
    if (out->size - *line + words->size > WIDTH) {
        buf_put_str(out, "\n          ");
        *line = out->size - 10;
    }
    buf_put(out, words->data, words->size);
}

void help_usage_line(const struct command *command, struct buf *out)
{
    size_t line = out->size;
    struct buf words = BUF_INIT;

    if (!command) {
        buf_put_str(out, "Usage: raftctl [OPTION]... COMMAND [ARGUMENT]...\n");
        return;
    }
    buf_printf(out, "Usage: raftctl %s", command->name);
    const char *rest = command->takes_rest ? strstr(command->args, "--") : NULL;
    if (rest && rest > command->args && rest[-1] == '[') {
        rest--;
    }
    if (command->args[0] && rest != command->args) {
        buf_printf(out, " %.*s", rest ? (int)(rest - command->args) - 1 : WIDTH, command->args);
    }
    for (const enum option_id *o = command->options; *o != OPT_END; o++) {
        words.size = 0;
        put_option_use(&ctl_options[*o], command_requires(command, *o), &words);
        put_use(out, &line, &words);
    }
    if (rest) { /* options have to stand before it */
        words.size = 0;
        buf_printf(&words, " %s", rest);
        put_use(out, &line, &words);
    }
    buf_done(&words);
    buf_put_u8(out, '\n');
}

static const char *const headings[GROUP_COUNT] = {
    [GROUP_STATE] = "State of the cluster", [GROUP_SIDECAR] = "Programs that depend on the leader",
    [GROUP_LOCKS] = "Locks and elections",  [GROUP_KEYS] = "Keys",
    [GROUP_LEADERSHIP] = "Leadership",      [GROUP_MEMBERS] = "Members",
    [GROUP_DATA] = "Backups and recovery",  [GROUP_NODE] = "This node",
};

static void put_group(struct buf *out, const struct command *table, int group)
{
    struct buf left = BUF_INIT;

    buf_printf(out, "\n%s:\n", headings[group]);
    for (const struct command *c = table; c->name; c++) {
        if ((int)c->group == group) {
            left.size = 0;
            buf_printf(&left, "%s%s%s", c->name, c->args[0] ? " " : "", c->args);
            put_entry(out, buf_str(&left), c->help);
        }
    }
    buf_done(&left);
}

void help_all(const struct command *table, struct buf *out)
{
    buf_put_str(out,
                "Examples:\n"
                "  raftctl status                       is the cluster healthy, which node leads\n"
                "  raftctl put app/limit 20 --json      store a value, answer as JSON\n\n");
    help_usage_line(NULL, out);
    buf_put_str(out, "Talks to the raftd on this machine; every command works on every member.\n"
                     "The ID of a member may be its name, except in recover.\n");
    for (int group = 0; group < GROUP_COUNT; group++) {
        put_group(out, table, group);
    }
    put_globals(out);
    buf_put_str(out,
                "\nExit status: 0 done, or yes; 1 refused, or no; 2 usage; 3 raftd not reachable;\n"
                "4 no leader or no quorum; 5 timed out, outcome unknown;\n"
                "6 unsafe without --force; 7 not found; 8 permission denied.\n"
                "(exec and lock have their own: raftctl help exec.)\n"
                "\nMore about a command: raftctl help COMMAND\n");
}

void help_command(const struct command *command, struct buf *out)
{
    help_usage_line(command, out);
    buf_printf(out, "\n%c", command->help[0] - 'a' + 'A');
    put_wrapped(out, command->help + 1, 1);
    buf_put_u8(out, '\n');
    put_wrapped(out, command->details, 0);
    if (command->examples) {
        buf_printf(out, "\nExamples:\n%s", command->examples);
    }
    if (command->needs == NEEDS_OPERATOR) {
        buf_put_str(out, "\nAllowed for root, raftd's own user, and the group in [admin] group.\n");
    }
    if (command->options[0] != OPT_END) {
        buf_put_str(out, "\nOptions:\n");
    }
    for (const enum option_id *o = command->options; *o != OPT_END; o++) {
        put_option(out, &ctl_options[*o], options_help(command, *o));
    }
    put_globals(out);
}

int help_print(const struct command *table, const struct command *command, struct ctl_error *e)
{
    struct buf out = BUF_INIT;

    if (command) {
        help_command(command, &out);
    } else {
        help_all(table, &out);
    }
    return ctl_print(&out, e);
}

int help_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    const struct command *command =
        inv->args_count ? command_find(ctl->commands, inv->args[0]) : NULL;

    if (inv->args_count && !command) {
        return ctl_fail(e, -RD_EUSAGE, "there is no command '%s'", inv->args[0]);
    }
    return help_print(ctl->commands, command, e);
}
