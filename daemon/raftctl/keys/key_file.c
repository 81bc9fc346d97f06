#include "raftctl/keys/key_file.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/minmax.h"
#include "base/text.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/output.h"
#include "raftctl/keys/key_json.h"
#include "raftctl/keys/key_text.h"
#include "raftctl/keys/leases.h"

enum { KEYLESS_SIZE = 64 << 20 }; /* so much input without a key is read whatever the quota */

struct text_parser {
    struct ctl *ctl;
    const char *input_name; /* of the input */
    struct key_list *parsed_keys;
    struct buf input;
    struct state_quota quota;       /* all 0 until it is needed */
    uint64_t next_quota_check_size; /* at which check_keys_against_quota() checks again */
    uint64_t bytes_since_key;       /* in whole chunks */
    struct ctl_error stream_error;  /* why a stream of JSON was not read to its end */
    struct buf key, value;
    struct buf last_comment_lease; /* the lease that the last comment has named */
    struct text_reader reader;
    uint64_t
        unfinished_export_line; /* the first line of an export whose end has not come yet; 0: none */
    bool
        is_past_title_row; /* a key or the head of an export has come, so no title row can follow */
};

/* ---- The size of the input, which may be endless ---- */

int state_quota_fetch(struct ctl *ctl, struct state_quota *out, struct ctl_error *e)
{
    json_t *status = command_request_by_name(ctl, "status", (struct admin_request){0}, e);
    const json_t *disk = json_object_get(status, "disk");
    const int code = status ? 0 : e->code;

    *out = (struct state_quota){answer_number(disk, "state_max_bytes", UINT64_MAX),
                                answer_number(disk, "state_used_bytes", 0)};
    json_decref(status);
    return code;
}

static uint64_t size_limit(const struct text_parser *l)
{
    return max_u64(l->quota.max, l->quota.used);
}

/* Fails if `size` exceeds the quota, or the size of the state if that is larger. */
static int check_size_against_quota(struct text_parser *l, uint64_t size, struct ctl_error *e)
{
    if (!l->quota.max && state_quota_fetch(l->ctl, &l->quota, e)) {
        return e->code;
    }
    return size <= size_limit(l)
               ? 0
               : ctl_fail(e, -RD_ENO_SPACE,
                          "%s is too large for storage.state_max_bytes, which is %" PRIu64
                          "; nothing was imported. Check that the command which writes it ends, "
                          "or raise the quota on all nodes",
                          l->input_name, l->quota.max);
}

/* Fails if the keys that have been read so far exceed the quota. A repeated key counts once. Each
 * check sorts the list, so the next one comes when it has doubled or has reached the quota. */
static int check_keys_against_quota(void *parser, uint64_t held_bytes, struct ctl_error *e)
{
    struct text_parser *l = parser;

    l->bytes_since_key = 0;
    if (l->parsed_keys->quota_bytes + held_bytes <=
        max_u64(KEY_LINE_MAX, l->next_quota_check_size)) {
        return 0;
    }
    key_list_drop_repeated(l->parsed_keys);
    const uint64_t size = l->parsed_keys->quota_bytes + held_bytes;
    const int code = check_size_against_quota(l, size, e);

    l->next_quota_check_size = min_u64(2 * size, max_u64(size_limit(l), size + size / 8));
    return code;
}

/* ---- The file ---- */

static int refuse_incomplete_export(const struct text_parser *l, struct ctl_error *e)
{
    (void)ctl_fail(e, -RD_EINVALID,
                   "line %" PRIu64 ": the export that begins here is incomplete, because it lacks "
                   "its last line, '" KEY_TEXT_END "'; nothing was imported. Export or copy it "
                   "again. If you have removed that line yourself, put it back",
                   l->unfinished_export_line);
    e->input_line = l->unfinished_export_line;
    return e->code;
}

static int parse_comment_line(struct text_parser *l, const char *text, size_t size,
                              struct ctl_error *e)
{
    const enum key_text_comment_kind comment =
        key_text_read_comment(text, size, &l->last_comment_lease);

    if (comment == KEY_TEXT_HEAD && l->unfinished_export_line) {
        return refuse_incomplete_export(l, e);
    }
    if (comment == KEY_TEXT_HEAD) {
        l->unfinished_export_line = l->reader.line_number;
    } else if (comment == KEY_TEXT_LAST) {
        l->unfinished_export_line = 0;
    }
    l->is_past_title_row = l->is_past_title_row || comment != KEY_TEXT_OTHER;
    return 0;
}

/* Fails on a spreadsheet's title row or third column, which would be stored as a key or as a part
 * of a value. */
static int refuse_title_or_extra_column(struct text_parser *l, const char *text, size_t size,
                                        struct ctl_error *e)
{
    if (!l->is_past_title_row && key_text_is_title_row(&l->key, &l->value)) {
        (void)ctl_fail(e, -RD_EINVALID,
                       "line %" PRIu64 ": '%s' and '%.40s' are the titles of columns; nothing was "
                       "imported. Delete the line, or put # before it. If it is a key, move it "
                       "below another key, or store it with raftctl put",
                       l->reader.line_number, buf_str(&l->key), buf_str(&l->value));
    } else if (key_text_has_third_column(text, size)) {
        (void)ctl_fail(e, -RD_EINVALID,
                       "line %" PRIu64 ": it has a third column; nothing was imported. Delete that "
                       "column, or write \\t for a tab that belongs to the value",
                       l->reader.line_number);
    } else {
        l->is_past_title_row = true;
        return 0;
    }
    e->input_line = l->reader.line_number;
    return e->code;
}

static int refuse_long_line(struct text_parser *l, uint64_t number, struct ctl_error *e)
{
    (void)ctl_fail(e, -RD_ETOO_LARGE, "line %" PRIu64 ": " KEY_TOO_LONG, number, KEY_LINE_MAX);
    return key_list_reject_key(l->parsed_keys, number, e);
}

/* Returns true if the input has control characters other than white space, which text has in no
 * encoding. NUL bytes are ignored, because UTF-16 has them. */
static bool is_binary(const struct buf *in)
{
    for (size_t i = 0; i < in->size; i++) {
        if (in->data[i] && iscntrl(in->data[i]) && !isspace(in->data[i])) {
            return true;
        }
    }
    return false;
}

static int refuse_encoding(const struct text_parser *l, uint64_t number, const char *error,
                           struct ctl_error *e)
{
    (void)ctl_fail(e, -RD_EINVALID, "line %" PRIu64 ": %s. Nothing was imported%s", number, error,
                   l->parsed_keys->count || !is_binary(l->reader.input)
                       ? ""
                       : ". import cannot read a compressed file or a snapshot of etcd, "
                         "and a backup needs raftctl restore");
    e->input_line = number;
    return e->code;
}

static int parse_input_line(struct text_parser *l, const struct text_line *line,
                            struct ctl_error *e)
{
    const char *text = line->text, *why = NULL;
    const size_t size = line->size;

    if (line->error) {
        return refuse_encoding(l, l->reader.line_number, line->error, e);
    }
    if (line->is_too_long) {
        return refuse_long_line(l, l->reader.line_number, e);
    }
    int found = key_text_parse_line(text, size, &l->key, &l->value, &why);

    if (found < 0) {
        (void)ctl_fail(e, found, "line %" PRIu64 ": %s; nothing was imported%s",
                       l->reader.line_number, why,
                       l->parsed_keys->count
                           ? ""
                           : ". JSON, as from etcdctl get -w json, has to begin with { or [");
        e->input_line = l->reader.line_number;
        return found;
    }
    if (found == 0) {
        return parse_comment_line(l, text, size, e);
    }
    if (refuse_title_or_extra_column(l, text, size, e)) {
        return e->code;
    }
    /* Without its lease, the key of a lock candidate would block an election of etcd for ever. */
    if (is_lock_candidate_key(l->key.data, l->key.size, buf_str(&l->last_comment_lease))) {
        key_list_skip_leased(l->parsed_keys, l->key.data, l->key.size, 1);
        return 0;
    }
    const int code = key_list_add(l->parsed_keys, &l->key, &l->value, l->reader.line_number, e);
    return code ? code : check_keys_against_quota(l, 0, e);
}

/* Parses the lines in `in`, and removes them. An incomplete last line stays there if its rest may
 * still follow. */
static int parse_buffered_lines(struct text_parser *l, struct buf *in, struct ctl_error *e)
{
    struct text_line line;
    int code = 0;

    while (code == 0 && text_next_line(&l->reader, &line)) {
        code = parse_input_line(l, &line, e);
    }
    text_drop_read_lines(&l->reader, in);
    return code;
}

/* Opens a file in place of standard input. Returns 0 or -errno. */
static int open_as_stdin(const char *path)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0 || dup2(fd, STDIN_FILENO) < 0) {
        return -errno;
    }
    (void)close(fd);
    return 0;
}

static int fail_reading(const char *name, int code, struct ctl_error *e)
{
    return ctl_fail(e, code == -EACCES ? -RD_EPERMISSION : -RD_EINVALID, "cannot read %s: %s", name,
                    err_text(code));
}

/* Appends more than the longest line to the input. Returns 1, 0 if the input has ended, or a
 * negative code. */
static int read_input_chunk(struct text_parser *l, struct ctl_error *e)
{
    if (l->bytes_since_key > KEYLESS_SIZE && check_size_against_quota(l, l->bytes_since_key, e)) {
        return e->code;
    }
    const int code = ctl_read_stdin(&l->input, l->input.size + KEY_LINE_MAX + 1);

    l->bytes_since_key += KEY_LINE_MAX;
    return code < 0 ? fail_reading(l->input_name, code, e) : code;
}

/* Parses the remaining lines at the end of a text. An unterminated last line is parsed after all
 * others, because if an export was cut there, the cut is the real cause of any error in that
 * line. */
static int parse_last_lines(struct text_parser *l, struct buf *in, struct ctl_error *e)
{
    if (parse_buffered_lines(l, in, e)) {
        return e->code;
    }
    l->reader.has_input_ended = true;
    const int code = parse_buffered_lines(l, in, e);
    return l->unfinished_export_line ? refuse_incomplete_export(l, e) : code;
}

static int parse_text(struct text_parser *l, int more, struct ctl_error *e)
{
    while (more > 0) {
        more = parse_buffered_lines(l, &l->input, e) ? e->code : read_input_chunk(l, e);
    }
    return more ? more : parse_last_lines(l, &l->input, e);
}

static bool read_more_json(struct json_stream *s)
{
    struct text_parser *l = s->arg;

    buf_drop_front(&l->input, l->input.size - (size_t)(s->end - s->position));
    const int more = read_input_chunk(l, &l->stream_error);
    s->position = buf_str(&l->input);
    s->end = s->position + l->input.size;
    return more > 0;
}

static int parse_json(struct text_parser *l, bool has_more, struct ctl_error *e)
{
    const char *text = buf_str(&l->input);
    struct json_stream stream = {text, text + l->input.size, has_more ? read_more_json : NULL, l,
                                 .line = 1};
    uint64_t number;
    /* A chunk may end inside a character. jansson also refuses what this check explains. */
    const char *error = !has_more || memchr(text, 0, l->input.size)
                            ? text_check_encoding(&l->input, &number)
                            : NULL;

    if (error) {
        return refuse_encoding(l, number, error, e);
    }
    const int code = key_json_read(&(struct key_json_input){&stream, check_keys_against_quota},
                                   l->parsed_keys, e);
    if (l->stream_error.code) {
        *e = l->stream_error;
        return e->code;
    }
    return code;
}

/* Parses the input while it is read, so that only its keys need memory. */
static int parse_input(struct text_parser *l, struct ctl_error *e)
{
    const int more = read_input_chunk(l, e);
    const char *text = buf_str(&l->input);

    if (more < 0) {
        return more;
    }
    if (!more && strspn(text, " \t\r\n") == l->input.size && !l->parsed_keys->skips_invalid_keys) {
        return ctl_fail(e, -RD_EINVALID,
                        "%s is empty: check that the command that wrote it has succeeded. If it "
                        "may be empty, give --force",
                        l->input_name);
    }
    return key_json_is_json_input(text, l->input.size) ? parse_json(l, more, e)
                                                       : parse_text(l, more, e);
}

int key_file_read(struct ctl *ctl, const char *path, struct key_list *out, struct ctl_error *e)
{
    struct text_parser l = {.ctl = ctl,
                            .input_name = path ? path : "standard input",
                            .parsed_keys = out,
                            .reader = {.input = &l.input, .line_max = KEY_LINE_MAX}};
    int code = path ? open_as_stdin(path) : 0;

    code = code ? fail_reading(l.input_name, code, e) : parse_input(&l, e);
    buf_done(&l.key);
    buf_done(&l.value);
    buf_done(&l.last_comment_lease);
    buf_done(&l.input);
    return code;
}
