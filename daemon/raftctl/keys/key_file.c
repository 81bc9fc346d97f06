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
#include "core/state/command.h"
#include "raftctl/keys/key_json.h"
#include "raftctl/keys/key_text.h"
#include "raftctl/keys/leases.h"

enum {
    SMALL_SIZE = 64 << 20, /* an input up to this size is read without checking the quota */
    JSON_TIMES = 6,        /* \u0001 makes JSON this many times larger than its keys and values */
    /* The largest key and value with an escape for each byte, and some blanks. */
    LINE_SIZE_MAX = JSON_TIMES * (STATE_KEY_MAX + STATE_VALUE_MAX),
};

struct text_parser {
    struct ctl *ctl;
    const char *name; /* of the input */
    struct key_list *list;
    uint64_t check_at; /* the size of the list at which check_list() checks again */
    struct buf key, value;
    struct buf lease; /* the lease that the last comment has named */
    struct text_reader reader;
    uint64_t open_export; /* the first line of an export whose end has not come yet; 0: none */
    bool is_past_titles;  /* a key or the head of an export has come, so no title row can follow */
};

/* ---- The size of the input, which may be endless ---- */

int state_quota_read(struct ctl *ctl, struct state_quota *out, struct ctl_error *e)
{
    json_t *status = command_query(ctl, "status", (struct admin_request){0}, e);
    const json_t *disk = json_object_get(status, "disk");
    const int code = status ? 0 : e->code;

    *out = (struct state_quota){answer_number(disk, "state_max_bytes", UINT64_MAX),
                                answer_number(disk, "state_used_bytes", 0)};
    json_decref(status);
    return code;
}

/* Fails if `size` exceeds `times` the quota, or `times` the size of the state if that is larger. */
static int check_size(const struct text_parser *l, uint64_t size, uint64_t times,
                      struct ctl_error *e)
{
    struct state_quota quota;

    if (size <= SMALL_SIZE || l->list->force) {
        return 0;
    }
    if (state_quota_read(l->ctl, &quota, e)) {
        return e->code;
    }
    return size / times <= max_u64(quota.max, quota.used)
               ? 0
               : ctl_fail(e, -RD_ENO_SPACE,
                          "%s is too large for storage.state_max_bytes, which is %" PRIu64
                          "; nothing was imported. Check that the command which writes it ends, "
                          "or raise the quota on all nodes",
                          l->name, quota.max);
}

/* Fails if the keys that have been read so far exceed the quota. A repeated key counts once. The
 * checks become rarer as the list grows, because each one sorts it. */
static int check_list(struct text_parser *l, struct ctl_error *e)
{
    if (l->list->size <= max_u64(SMALL_SIZE, l->check_at)) {
        return 0;
    }
    key_list_drop_repeated(l->list);
    l->check_at = l->list->size + l->list->size / 2;
    return check_size(l, l->list->size, 1, e);
}

/* ---- The file ---- */

static int refuse_incomplete(const struct text_parser *l, struct ctl_error *e)
{
    (void)ctl_fail(e, -RD_EINVALID,
                   "line %" PRIu64 ": the export that begins here is incomplete, because it lacks "
                   "its last line, '" KEY_TEXT_END "'; nothing was imported. Export or copy it "
                   "again. If you have removed that line yourself, put it back",
                   l->open_export);
    e->line = l->open_export;
    return e->code;
}

static int read_comment(struct text_parser *l, const char *text, size_t size, struct ctl_error *e)
{
    const enum key_text_comment comment = key_text_read_comment(text, size, &l->lease);

    if (comment == KEY_TEXT_HEAD && l->open_export) {
        return refuse_incomplete(l, e);
    }
    if (comment == KEY_TEXT_HEAD) {
        l->open_export = l->reader.number;
    } else if (comment == KEY_TEXT_LAST) {
        l->open_export = 0;
    }
    l->is_past_titles = l->is_past_titles || comment != KEY_TEXT_OTHER;
    return 0;
}

/* Fails on a spreadsheet's title row or third column, which would be stored as a key or as a part
 * of a value. */
static int check_columns(struct text_parser *l, const char *text, size_t size, struct ctl_error *e)
{
    if (!l->is_past_titles && key_text_is_title(&l->key, &l->value)) {
        (void)ctl_fail(e, -RD_EINVALID,
                       "line %" PRIu64 ": '%s' and '%.40s' are the titles of columns; nothing was "
                       "imported. Delete the line, or put # before it. If it is a key, move it "
                       "below another key, or store it with raftctl put",
                       l->reader.number, buf_str(&l->key), buf_str(&l->value));
    } else if (key_text_has_more_columns(text, size)) {
        (void)ctl_fail(e, -RD_EINVALID,
                       "line %" PRIu64 ": it has a third column; nothing was imported. Delete that "
                       "column, or write \\t for a tab that belongs to the value",
                       l->reader.number);
    } else {
        l->is_past_titles = true;
        return 0;
    }
    e->line = l->reader.number;
    return e->code;
}

static int refuse_long_line(struct text_parser *l, uint64_t number, struct ctl_error *e)
{
    (void)ctl_fail(e, -RD_ETOO_LARGE,
                   "line %" PRIu64 ": it has more than %d bytes, which no key and value need",
                   number, LINE_SIZE_MAX);
    return key_list_refuse(l->list, number, e);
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
                   l->list->count || !is_binary(l->reader.in)
                       ? ""
                       : ". import cannot read a compressed file or a snapshot of etcd, "
                         "and a backup needs raftctl restore");
    e->line = number;
    return e->code;
}

static int read_line(struct text_parser *l, const struct text_line *line, struct ctl_error *e)
{
    const char *text = line->text, *why = NULL;
    const size_t size = line->size;

    if (line->error) {
        return refuse_encoding(l, l->reader.number, line->error, e);
    }
    if (line->is_too_long) {
        return refuse_long_line(l, l->reader.number, e);
    }
    int found = key_text_read(text, size, &l->key, &l->value, &why);

    if (found < 0) {
        (void)ctl_fail(
            e, found, "line %" PRIu64 ": %s; nothing was imported%s", l->reader.number, why,
            l->list->count ? "" : ". JSON, as from etcdctl get -w json, has to begin with { or [");
        e->line = l->reader.number;
        return found;
    }
    if (found == 0) {
        return read_comment(l, text, size, e);
    }
    if (check_columns(l, text, size, e)) {
        return e->code;
    }
    /* Without its lease, the key of a lock candidate would block an election of etcd for ever. */
    if (lease_is_candidate_key(l->key.data, l->key.size, buf_str(&l->lease))) {
        key_list_skip_leased(l->list, l->key.data, l->key.size, 1);
        return 0;
    }
    const int code = key_list_add(l->list, &l->key, &l->value, l->reader.number, e);
    return code ? code : check_list(l, e);
}

/* Parses the lines in `in`, and removes them. An incomplete last line stays there if its rest may
 * still follow. */
static int read_lines(struct text_parser *l, struct buf *in, struct ctl_error *e)
{
    struct text_line line;
    int code = 0;

    while (code == 0 && text_next_line(&l->reader, &line)) {
        code = read_line(l, &line, e);
    }
    text_drop_read_lines(&l->reader, in);
    return code;
}

/* Fails if the JSON that has been read so far is binary or too large. One line of JSON can hold all
 * keys, but none of its strings may be longer than a line of the text format. */
static int check_json(struct text_parser *l, struct buf *in, struct ctl_error *e)
{
    const char *text = buf_str(in);
    uint64_t number = 1;

    if (memchr(text, 0, in->size)) { /* binary input, which may be endless */
        const char *error = text_check(in, &number);
        return refuse_encoding(l, number, error, e);
    }
    if (l->list->force || strpbrk(text + in->size - LINE_SIZE_MAX - 1, "\"\n")) {
        return check_size(l, in->size, JSON_TIMES, e);
    }
    while ((text = strchr(text, '\n'))) {
        text++;
        number++;
    }
    return refuse_long_line(l, number, e);
}

/* Opens a file in place of standard input. Returns 0 or -errno. */
static int open_as_input(const char *path)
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

/* Reads until `in` has more than `size` bytes. Returns 1 if it has, 0 if the input has ended, or a
 * negative code. */
static int read_text(const char *name, uint64_t size, struct buf *in, struct ctl_error *e)
{
    const int code = ctl_read(in, size + 1);

    return code < 0 ? fail_reading(name, code, e) : code;
}

/* Reads the input in chunks, and parses the complete lines of a text after each chunk, so that only
 * the keys need memory. Input that may be JSON stays in `in`. */
static int read_steps(struct text_parser *l, struct buf *in, struct ctl_error *e)
{
    int more;

    while ((more = read_text(l->name, in->size + max_u64(LINE_SIZE_MAX, in->size / 2), in, e)) >
           0) {
        const bool is_text = l->reader.number || !key_json_may_be(buf_str(in), in->size);

        if (is_text ? read_lines(l, in, e) : check_json(l, in, e)) {
            return e->code;
        }
    }
    return more;
}

/* Parses the remaining lines at the end of a text. An unterminated last line is parsed after all
 * others, because if an export was cut there, the cut is the real cause of any error in that
 * line. */
static int read_last_lines(struct text_parser *l, struct buf *in, struct ctl_error *e)
{
    if (read_lines(l, in, e)) {
        return e->code;
    }
    l->reader.has_ended = true;
    const int code = read_lines(l, in, e);
    return l->open_export ? refuse_incomplete(l, e) : code;
}

/* Parses what is left in `in` at the end of the input: the last lines of a text, or the whole
 * JSON. */
static int read_rest(struct text_parser *l, struct buf *in, struct ctl_error *e)
{
    const char *text = buf_str(in);

    if (l->reader.number == 0 && strspn(text, " \t\r\n") == in->size && !l->list->force) {
        return ctl_fail(e, -RD_EINVALID,
                        "%s is empty: check that the command that wrote it has succeeded. If it "
                        "may be empty, give --force",
                        l->name);
    }
    if (l->reader.number || !key_json_is(text, in->size)) {
        return read_last_lines(l, in, e);
    }
    uint64_t number;
    const char *error = text_check(in, &number);
    return error ? refuse_encoding(l, number, error, e) : key_json_read(text, in->size, l->list, e);
}

int key_file_read(struct ctl *ctl, const char *path, struct key_list *out, struct ctl_error *e)
{
    struct buf in = BUF_INIT;
    struct text_parser l = {.ctl = ctl,
                            .name = path ? path : "standard input",
                            .list = out,
                            .reader = {.in = &in, .line_max = LINE_SIZE_MAX}};
    int code = path ? open_as_input(path) : 0;

    code = code ? fail_reading(l.name, code, e) : read_steps(&l, &in, e);
    code = code ? code : read_rest(&l, &in, e);
    buf_done(&l.key);
    buf_done(&l.value);
    buf_done(&l.lease);
    buf_done(&in);
    return code;
}
