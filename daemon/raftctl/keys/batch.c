#include "raftctl/keys/commands.h"

#include <ctype.h>
#include <string.h>

#include "client/call.h"
#include "client/client.h"
#include "client/ctl.h"
#include "client/error.h"
#include "client/output.h"
#include "core/state/command.h"
#include "raftctl/keys/pipeline.h"
#include "raftctl/keys/words.h"

const char batch_details[] =
    "Lines are split into words as in a POSIX shell: quotes, backslashes and # comments "
    "work, and nothing is expanded. A ; after a blank also begins a comment if the line "
    "would otherwise be refused. Input in UTF-16 is refused as a whole. "
    "All commands use one connection. There is one line of "
    "output for each, in their order, also for an error, which has the number of its line. "
    "An error does not end the batch. Writes that are already in the input are sent "
    "together. The exit status is 1 if a line failed, and 3 if the connection to raftd was "
    "lost.";

enum {
    /* A value of 1 MiB with a backslash before each byte, and the rest of the command. */
    LINE_SIZE_MAX = 2 * STATE_VALUE_MAX + 64 * 1024,
};

/* ---- Lines ---- */

struct lines {
    struct buf in;
    size_t at;      /* where the next line begins in `in` */
    size_t scanned; /* no newline before here */
    bool ended;
    /* The current line: */
    uint64_t number;  /* from 1 */
    const char *text; /* points into `in` */
    size_t size;
    bool too_long;
    bool is_cut; /* it is too long, and its end has not come yet */
};

static int lines_fill(struct lines *l, struct ctl_error *e)
{
    buf_drop(&l->in, l->at);
    l->scanned -= l->at;
    l->at = 0;
    int code = ctl_read(&l->in, l->in.size + 1);
    l->ended = code == 0;
    if (l->is_cut) {
        const uint8_t *newline = l->in.size ? memchr(l->in.data, '\n', l->in.size) : NULL;

        l->is_cut = !newline;
        l->at = l->scanned = newline ? (size_t)(newline + 1 - l->in.data) : l->in.size;
    }
    return code < 0 ? ctl_fail(e, -RD_EINVALID, "cannot read standard input: %s", err_text(code))
                    : 0;
}

/* The end of the next line. NULL: no whole line is in the buffer. */
static const uint8_t *lines_find_end(const struct lines *l)
{
    return l->in.size > l->scanned ? memchr(l->in.data + l->scanned, '\n', l->in.size - l->scanned)
                                   : NULL;
}

/* 1: a line; 0: no more; negative: error. A line that is too long is returned at once, because its
 * end may never come. */
static int lines_next(struct lines *l, struct ctl_error *e)
{
    const uint8_t *newline;

    while (!(newline = lines_find_end(l)) && !l->ended && l->in.size - l->at <= LINE_SIZE_MAX) {
        l->scanned = l->in.size;
        if (lines_fill(l, e)) {
            return e->code;
        }
    }
    l->number++;
    l->text = (const char *)l->in.data + l->at;
    l->size = (newline ? (size_t)(newline - l->in.data) : l->in.size) - l->at;
    l->too_long = l->size > LINE_SIZE_MAX;
    l->is_cut = !newline;
    l->at = l->scanned = l->at + l->size + (newline != NULL);
    return newline || l->size;
}

/* Call this after the first line. UTF-16 begins with a byte order mark, or every other byte is
 * 0. */
static bool lines_are_utf16(const struct lines *l)
{
    const uint8_t *p = l->in.data;

    if (l->in.size >= 2 && ((p[0] == 0xff && p[1] == 0xfe) || (p[0] == 0xfe && p[1] == 0xff))) {
        return true;
    }
    return l->in.size >= 4 &&
           ((p[0] && !p[1] && p[2] && !p[3]) || (!p[0] && p[1] && !p[2] && p[3]));
}

/* ---- Commands ---- */

static int parse(const struct command *commands, const struct words *words, struct invocation *inv,
                 struct ctl_error *e)
{
    int code = options_parse(commands, words->count, words->word, inv, e);

    if (code) {
        return code;
    }
    if (inv->set[OPT_WATCH]) {
        return ctl_fail(e, -RD_EUSAGE, "--watch never ends, so it is not possible in a batch");
    }
    if (inv->set[OPT_DRY_RUN]) {
        return ctl_fail(e, -RD_EUSAGE, "--dry-run is not possible in a batch");
    }
    if (inv->set[OPT_HELP] || inv->set[OPT_VERSION] || inv->set[OPT_SOCKET]) {
        return ctl_fail(e, -RD_EUSAGE, "--help, --version and --socket mean nothing in a batch");
    }
    if (inv->command->run || inv->command->no_batch) {
        return ctl_fail(e, -RD_EUSAGE, "%s cannot run in a batch", inv->command->name);
    }
    return 0;
}

/* Is this text a valid command? With `all_args`, it must also have its optional arguments. */
static bool is_command(const struct command *commands, const char *text, size_t size, bool all_args)
{
    struct words words = {0};
    struct invocation inv;
    struct ctl_error ignored = {0};
    const char *why;
    bool valid = words_split(text, size, &words, &why) == 0 && words.count > 0 &&
                 parse(commands, &words, &inv, &ignored) == 0 &&
                 (!all_args || inv.args_count == command_args(inv.command).max);

    words_done(&words);
    return valid;
}

/* A second command on the line must not be lost as a comment. */
static bool begins_command(const struct command *commands, const char *text, size_t size)
{
    const char *end = memchr(text, ';', size);

    return is_command(commands, text, size, false) ||
           (end && is_command(commands, text, (size_t)(end - text), false));
}

/* Keys and values may begin with ';'. So it begins a comment only if the line is invalid with that
 * comment and valid without it. In place of an optional argument it also needs a blank after it. */
static size_t size_without_comment(const struct command *commands, const char *text, size_t size)
{
    if (size == 0 || !memchr(text, ';', size) || memchr(text, 0, size) ||
        is_command(commands, text, size, false)) {
        return size;
    }
    size_t at = words_find_semicolon(text, size, 0);
    for (int i = 0; i < WORDS_MAX && at < size; i++) {
        bool alone = at + 1 == size || isspace((unsigned char)text[at + 1]);
        if (is_command(commands, text, at, !alone)) {
            return begins_command(commands, text + at + 1, size - at - 1) ? size : at;
        }
        at = words_find_semicolon(text, size, at);
    }
    return size;
}

struct batch {
    struct ctl *ctl;
    struct pipeline *pipeline;
    struct lines lines;
    bool lost;   /* the connection to raftd was lost */
    bool failed; /* one or more lines failed */
};

/* Print an answer. It is also the callback of the pipeline. */
static int print(void *arg, int code, struct buf *text, struct ctl_error *e)
{
    struct batch *b = arg;

    b->failed = b->failed || code;
    return ctl_write_line(text, e);
}

/* Print the error of a line, after the answers to all earlier lines. */
static int refuse(struct batch *b, struct ctl_error *why, struct ctl_error *e)
{
    struct buf out = BUF_INIT;
    int code = pipeline_drain(b->pipeline, e);

    why->line = b->lines.number;
    ctl_error_json(why, &out);
    code = code ? code : print(b, why->code, &out, e);
    buf_done(&out);
    return code;
}

static int execute(struct batch *b, const struct invocation *inv, struct ctl_error *e)
{
    struct ctl_error why = {0};
    struct buf out = BUF_INIT;
    bool connected = b->ctl->client != NULL;
    int status = command_call(b->ctl, inv, &out, &why);
    int code = status < 0 ? refuse(b, &why, e) : print(b, 0, &out, e);

    if (status == -RD_EDAEMON || (connected && !b->ctl->client)) {
        b->lost = true;
    }
    buf_done(&out);
    return code;
}

/* Run one command. 0; or a negative code: standard output cannot be written. */
static int run_words(struct batch *b, const struct words *words, struct ctl_error *e)
{
    struct invocation inv;
    struct ctl_error why = {0};

    if (parse(b->ctl->commands, words, &inv, &why)) {
        return refuse(b, &why, e);
    }
    inv.is_line = true;
    if (pipeline_takes(&inv)) {
        return pipeline_send(b->pipeline, &inv, b->lines.number, e);
    }
    int code = pipeline_drain(b->pipeline, e);
    return code ? code : execute(b, &inv, e);
}

static int run_line(struct batch *b, const struct lines *line, struct ctl_error *e)
{
    struct words words = {0};
    struct ctl_error why = {0};
    const char *split_why = NULL;

    if (line->too_long) {
        (void)ctl_fail(&why, -RD_ETOO_LARGE, "the line is longer than the limit, %d bytes",
                       LINE_SIZE_MAX);
        return refuse(b, &why, e);
    }
    size_t size = size_without_comment(b->ctl->commands, line->text, line->size);
    if (words_split(line->text, size, &words, &split_why)) {
        (void)ctl_fail(&why, -RD_EINVALID, "%s", split_why);
        return refuse(b, &why, e);
    }
    int code = words.count ? run_words(b, &words, e) : 0; /* 0: blank, or a comment */
    words_done(&words);
    return code;
}

static int run_all(struct batch *b, struct ctl_error *e)
{
    struct lines *lines = &b->lines;
    int code = 0;

    while (code == 0) {
        /* A program may write the next line only after it has read the answer to this one. */
        code = lines_find_end(lines) ? 0 : pipeline_drain(b->pipeline, e);
        int found = code ? code : lines_next(lines, e);
        if (found <= 0) {
            return found ? found : pipeline_drain(b->pipeline, e);
        }
        if (lines->number == 1 && !lines->too_long && lines_are_utf16(lines)) {
            struct ctl_error why;
            (void)ctl_fail(&why, -RD_EINVALID, "the input is UTF-16; save it as UTF-8");
            return refuse(b, &why, e);
        }
        code = run_line(b, lines, e);
    }
    return code;
}

int batch_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct batch b = {.ctl = ctl, .pipeline = pipeline_new(ctl, print, &b)};

    (void)inv;
    ctl->batch = true;
    int code = client_open(ctl->socket, ctl_deadline(ctl->timeout_ms), &ctl->client, e);
    code = code ? code : run_all(&b, e);
    bool lost = b.lost || pipeline_lost(b.pipeline);
    pipeline_free(b.pipeline);
    buf_done(&b.lines.in);
    if (code) {
        return code;
    }
    return lost ? err_exit_ctl(-RD_EDAEMON) : b.failed;
}
