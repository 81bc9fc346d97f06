/* raftctl-lists: the commands and options of raftctl, for the manual and for completions. */
#include <errno.h>
#include <string.h>

#include "base/err.h"
#include "manual/manual.h"
#include "raftctl/commands.h"

/* Appends a command's arguments, such as ID, [PREFIX] or HOST[:PORT], as mdoc macros. */
static void put_args(struct buf *out, const char *args)
{
    while (*args) {
        size_t size = strcspn(args, " ");
        const bool opens = args[0] == '[';
        const bool closes = args[size - 1] == ']' && (opens || !memchr(args, '[', size));
        char word[64];
        (void)snprintf(word, sizeof word, "%.*s", (int)size - opens - closes, args + opens);
        buf_put_str(out, opens ? " Oo Ar " : " Ar ");
        roff_put_word(out, word);
        buf_put_str(out, closes ? " Oc" : "");
        args += size;
        args += strspn(args, " ");
    }
}

static void put_option(struct buf *out, const struct option *o, const char *help, bool required)
{
    buf_put_str(out, ".It ");
    if (o->short_letter) {
        buf_printf(out, "Fl %c , ", o->short_letter);
    }
    buf_printf(out, "Fl \\-%s", o->name);
    if (o->placeholder) {
        buf_put_str(out, " Ar ");
        roff_put_word(out, o->placeholder);
    }
    buf_put_u8(out, '\n');
    roff_put_text(out, required ? "Required:" : "");
    roff_put_text(out, help);
}

static void put_term_definitions(struct buf *out, const struct help_term *terms)
{
    buf_put_str(out, ".Pp\n.Bl -tag -width Ds -compact\n");
    for (const struct help_term *t = terms; t->word; t++) {
        buf_put_str(out, ".It Li ");
        roff_put_word(out, t->word);
        buf_put_u8(out, '\n');
        roff_put_text(out, t->meaning);
    }
    buf_put_str(out, ".El\n");
}

static void put_command(struct buf *out, const struct command *c)
{
    buf_printf(out, ".It Ic %s", c->name);
    put_args(out, c->args_usage);
    buf_printf(out, "\n%c", c->help[0] - 'a' + 'A');
    roff_put_text(out, c->help + 1);
    buf_put_str(out, ".Pp\n");
    roff_put_literal_block(out, c->examples);
    buf_put_str(out, ".Pp\n");
    roff_put_text(out, c->details);
    if (c->help_terms) {
        put_term_definitions(out, c->help_terms);
    }
    if (c->options[0] != OPT_END) {
        buf_put_str(out, ".Bl -tag -width Ds\n");
        for (const enum option_id *o = c->options; *o != OPT_END; o++) {
            put_option(out, &ctl_options[*o], options_help(c, *o), command_requires_option(c, *o));
        }
        buf_put_str(out, ".El\n");
    }
}

static int put_commands(const char *word, struct buf *out)
{
    buf_put_str(out, ".Bl -tag -width Ds\n");
    for (const struct command *c = command_table; c->name; c++) {
        put_command(out, c);
    }
    buf_put_str(out, ".El\n");
    return *word ? -1 : 0;
}

/* Appends the names of the commands that only privileged users may run. */
static int put_privileged_commands(const char *word, struct buf *out)
{
    const char *before = ".Ic ";

    for (const struct command *c = command_table; c->name; c++) {
        if (c->permission == NEEDS_OPERATOR) {
            buf_printf(out, "%s%s", before, c->name);
            before = " ,\n.Ic ";
        }
    }
    buf_put_str(out, " .\n");
    return *word ? -1 : 0;
}

/* Appends a list item with the name and summary of the command `word`, for another manual page.
 * Returns -1 if there is no such command. */
static int put_command_list_item(const char *word, struct buf *out)
{
    const struct command *c = command_find(command_table, word);

    if (!c) {
        return -1;
    }
    buf_printf(out, ".It Ic raftctl %s\n%c", c->name, c->help[0] - 'a' + 'A');
    roff_put_text(out, c->help + 1);
    return 0;
}

static int put_global_options(const char *word, struct buf *out)
{
    buf_put_str(out, ".Bl -tag -width Ds\n");
    for (uint32_t i = 0; i < OPT_GLOBALS; i++) {
        put_option(out, &ctl_options[i], ctl_options[i].help, false);
    }
    buf_put_str(out, ".El\n");
    return *word ? -1 : 0;
}

/* Appends the list of the error codes that users can see: those that raftd sends, and errors of the
 * system. */
static int put_error_codes(const char *word, struct buf *out)
{
#define CODE(symbol, value, name, status, text) -(value),
    static const int codes[] = {RD_ERRORS(CODE) - EIO};
#undef CODE

    buf_put_str(out, ".Bl -tag -width Ds -compact\n");
    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++) {
        const char *text =
            codes[i] == -EIO ? "the operating system reports an error" : err_text(codes[i]);
        char line[128];
        if (codes[i] > -RD_EUSAGE) {
            (void)snprintf(line, sizeof line, "%c%s (exit status %d).", text[0] - 'a' + 'A',
                           text + 1, err_raftctl_exit_status(codes[i]));
            buf_printf(out, ".It Li %s\n", err_name(codes[i]));
            roff_put_text(out, line);
        }
    }
    buf_put_str(out, ".El\n");
    return *word ? -1 : 0;
}

int main(int argc, char **argv)
{
    static const struct template_list_generator lists[] = {
        {"commands", put_commands},         {"restricted", put_privileged_commands},
        {"command", put_command_list_item}, {"globals", put_global_options},
        {"errors", put_error_codes},        {"markdown", markdown_to_mdoc},
        {"bash", completions_bash},         {"zsh", completions_zsh},
        {"fish", completions_fish},         {0}};

    return template_main(argc, argv, lists);
}
