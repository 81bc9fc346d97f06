#include "raftctl/keys/commands.h"

#include <ctype.h>
#include <string.h>

#include "base/text.h"
#include "client/call.h"
#include "client/client.h"
#include "client/ctl.h"
#include "client/error.h"
#include "client/output.h"
#include "core/state/command.h"
#include "raftctl/keys/pipeline.h"
#include "raftctl/keys/words.h"

const char batch_details[] =
    "Each command prints one line of JSON, in input order. An error includes its line number and "
    "does not end the batch. All commands share one connection, and writes that are already in "
    "the input are sent together. The exit status is 1 if a line failed, and 3 if the connection "
    "to raftd was lost.\n\n"
    "The input is UTF-8, and is split into words as in a POSIX shell: quotes, backslashes and # "
    "comments work, but nothing is expanded. A ; after a blank also begins a comment if the line "
    "would otherwise be refused.";

enum {
    /* A value of 1 MiB with a backslash before each byte, and the rest of the command. */
    LINE_SIZE_MAX = 2 * STATE_VALUE_MAX + 64 * 1024,
};

/* ---- Commands ---- */

static int parse_batch_command(const struct command *commands, const struct shell_words *words,
                               struct invocation *inv, struct ctl_error *e)
{
    int code = options_parse(commands, words->count, words->word, inv, e);

    if (code) {
        return code;
    }
    if (inv->given[OPT_WATCH]) {
        return ctl_fail(e, -RD_EUSAGE, "--watch never ends, so it is not possible in a batch");
    }
    if (inv->given[OPT_DRY_RUN]) {
        return ctl_fail(e, -RD_EUSAGE, "--dry-run is not possible in a batch");
    }
    if (inv->given[OPT_HELP] || inv->given[OPT_VERSION] || inv->given[OPT_SOCKET]) {
        return ctl_fail(e, -RD_EUSAGE, "--help, --version and --socket mean nothing in a batch");
    }
    if (inv->command->run || inv->command->is_barred_from_batch) {
        return ctl_fail(e, -RD_EUSAGE, "%s cannot run in a batch", inv->command->name);
    }
    return 0;
}

/* Returns true if the text is a valid command for a batch. With `all_args`, it must also have its
 * optional arguments. */
static bool is_valid_batch_command(const struct command *commands, const char *text, size_t size,
                                   bool all_args)
{
    struct shell_words words = {0};
    struct invocation inv;
    struct ctl_error ignored = {0};
    const char *why;
    bool valid = words_split(text, size, &words, &why) == 0 && words.count > 0 &&
                 parse_batch_command(commands, &words, &inv, &ignored) == 0 &&
                 (!all_args || inv.args_count == command_arg_limits(inv.command).max);

    words_done(&words);
    return valid;
}

/* Returns true if the text after a ';' begins with a valid command, which must not be dropped as a
 * comment. */
static bool begins_with_command(const struct command *commands, const char *text, size_t size)
{
    const char *end = memchr(text, ';', size);

    return is_valid_batch_command(commands, text, size, false) ||
           (end && is_valid_batch_command(commands, text, (size_t)(end - text), false));
}

/* Returns the length of the line without a trailing ';' comment. Keys and values may begin with
 * ';', so it begins a comment only if the line is invalid with that comment and valid without it.
 * In place of an optional argument, it also needs a blank after it. */
static size_t size_without_comment(const struct command *commands, const char *text, size_t size)
{
    if (size == 0 || !memchr(text, ';', size) ||
        is_valid_batch_command(commands, text, size, false)) {
        return size;
    }
    size_t at = words_find_semicolon(text, size, 0);
    for (int i = 0; i < WORDS_MAX && at < size; i++) {
        bool alone = at + 1 == size || isspace((unsigned char)text[at + 1]);
        if (is_valid_batch_command(commands, text, at, !alone)) {
            return begins_with_command(commands, text + at + 1, size - at - 1) ? size : at;
        }
        at = words_find_semicolon(text, size, at);
    }
    return size;
}

struct command_batch {
    struct ctl *ctl;
    struct pipeline *pipeline;
    struct buf stdin_buffer;
    struct text_reader line_reader;
    bool is_connection_lost; /* the connection to raftd was lost */
    bool has_failed_line;    /* one or more lines failed */
};

/* Prints the answer to one line, and records a failure. This is also the callback of the
 * pipeline. */
static int print_line_answer(void *arg, int code, struct buf *text, struct ctl_error *e)
{
    struct command_batch *b = arg;

    b->has_failed_line = b->has_failed_line || code;
    return ctl_write_line(text, e);
}

/* Prints the error of a line, after the answers to all earlier lines. */
static int print_line_error(struct command_batch *b, struct ctl_error *why, struct ctl_error *e)
{
    struct buf out = BUF_INIT;
    int code = pipeline_drain(b->pipeline, e);

    why->input_line = b->line_reader.line_number;
    ctl_put_error_json(why, &out);
    code = code ? code : print_line_answer(b, why->code, &out, e);
    buf_done(&out);
    return code;
}

static int execute_unpipelined(struct command_batch *b, const struct invocation *inv,
                               struct ctl_error *e)
{
    struct ctl_error why = {0};
    struct buf out = BUF_INIT;
    bool connected = b->ctl->client != NULL;
    int status = command_fetch_answer(b->ctl, inv, &out, &why);
    int code = status < 0 ? print_line_error(b, &why, e) : print_line_answer(b, 0, &out, e);

    if (status == -RD_EDAEMON || (connected && !b->ctl->client)) {
        b->is_connection_lost = true;
    }
    buf_done(&out);
    return code;
}

/* Runs one command of the batch. Returns 0, or a negative code if standard output cannot be
 * written. */
static int run_split_command(struct command_batch *b, const struct shell_words *words,
                             struct ctl_error *e)
{
    struct invocation inv;
    struct ctl_error why = {0};
    const char *lookalike = text_find_lookalike(words->word[0], strlen(words->word[0]));

    if (lookalike ? ctl_fail(&why, -RD_EINVALID, "%s", lookalike)
                  : parse_batch_command(b->ctl->command_table, words, &inv, &why)) {
        return print_line_error(b, &why, e);
    }
    inv.is_batch_line = true;
    if (pipeline_accepts_command(&inv)) {
        return pipeline_send(b->pipeline, &inv, b->line_reader.line_number, e);
    }
    int code = pipeline_drain(b->pipeline, e);
    return code ? code : execute_unpipelined(b, &inv, e);
}

static int run_line(struct command_batch *b, const struct text_line *line, struct ctl_error *e)
{
    struct shell_words words = {0};
    struct ctl_error why = {0};
    const char *split_why = NULL;

    if (line->error) {
        (void)ctl_fail(&why, -RD_EINVALID, "%s", line->error);
        return print_line_error(b, &why, e);
    }
    if (line->is_too_long) {
        (void)ctl_fail(&why, -RD_ETOO_LARGE, "the line is longer than the limit, %d bytes",
                       LINE_SIZE_MAX);
        return print_line_error(b, &why, e);
    }
    size_t size = size_without_comment(b->ctl->command_table, line->text, line->size);
    if (words_split(line->text, size, &words, &split_why)) {
        (void)ctl_fail(&why, -RD_EINVALID, "%s", split_why);
        return print_line_error(b, &why, e);
    }
    int code =
        words.count ? run_split_command(b, &words, e) : 0; /* no words: a blank line or a comment */
    words_done(&words);
    return code;
}

static int read_more_input(struct command_batch *b, struct ctl_error *e)
{
    text_drop_read_lines(&b->line_reader, &b->stdin_buffer);
    const int code = ctl_read_stdin(&b->stdin_buffer, b->stdin_buffer.size + 1);

    b->line_reader.has_input_ended = code == 0;
    return code < 0 ? ctl_fail(e, -RD_EINVALID, "cannot read standard input: %s", err_text(code))
                    : 0;
}

static int run_all_lines(struct command_batch *b, struct ctl_error *e)
{
    struct text_line line;
    int code = 0;

    while (code == 0) {
        if (text_next_line(&b->line_reader, &line)) {
            code = run_line(b, &line, e);
            continue;
        }
        /* A program may write the next line only after it has read the answer to the last one. */
        code = pipeline_drain(b->pipeline, e);
        if (code || b->line_reader.has_input_ended) {
            break;
        }
        code = read_more_input(b, e);
    }
    return code;
}

int batch_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct command_batch b = {.ctl = ctl,
                              .pipeline = pipeline_new(ctl, print_line_answer, &b),
                              .line_reader = {.input = &b.stdin_buffer, .line_max = LINE_SIZE_MAX}};

    (void)inv;
    ctl->is_batch_mode = true;
    int code = client_open(ctl->socket_path, ctl_deadline_in(ctl->timeout_ms), &ctl->client, e);
    code = code ? code : run_all_lines(&b, e);
    bool lost = b.is_connection_lost || pipeline_lost_connection(b.pipeline);
    pipeline_free(b.pipeline);
    buf_done(&b.stdin_buffer);
    if (code) {
        return code;
    }
    return lost ? err_raftctl_exit_status(-RD_EDAEMON) : b.has_failed_line;
}
