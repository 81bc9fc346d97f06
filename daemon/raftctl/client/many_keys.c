#include "raftctl/client/many_keys.h"

#include <inttypes.h>
#include <string.h>

#include "base/mem.h"
#include "raftctl/client/answer.h"
#include "raftctl/client/call.h"
#include "raftctl/client/ctl.h"
#include "raftctl/client/error.h"
#include "raftctl/client/key_text.h"
#include "raftctl/client/output.h"
#include "raftctl/client/pipeline.h"
#include "state/command.h"

/* ---- Reading all keys, a part at a time ---- */

struct pages {
    struct ctl *ctl;
    struct blob *prefix, *from; /* from: where the next part begins; NULL: at the first key */
    uint64_t limit;
    bool keys_only, ended;
};

static struct pages pages_of(struct ctl *ctl, const char *prefix, bool keys_only)
{
    enum { KEYS_MAX = 1000 };
    const size_t size = prefix ? strlen(prefix) : 0;

    return (struct pages){.ctl = ctl,
                          .prefix = size ? blob_copy(prefix, size) : NULL,
                          .limit = KEYS_MAX,
                          .keys_only = keys_only};
}

static void pages_done(struct pages *p)
{
    blob_unref(p->prefix);
    blob_unref(p->from);
}

/* Ask for the next part. With large values the limit is lowered until the answer fits. */
static json_t *ask(struct pages *p, struct ctl_error *e)
{
    for (;;) {
        struct admin_request req = {.timeout_ms = (uint32_t)p->ctl->timeout_ms,
                                    .key = p->prefix,
                                    .from = p->from,
                                    .limit = p->limit,
                                    .keys_only = p->keys_only};
        json_t *answer = command_ask_json(p->ctl, command_find(p->ctl->commands, "list"), &req, e);
        if (answer || e->code != -RD_ETOO_LARGE || p->limit < 4) {
            return answer;
        }
        p->limit /= 4;
    }
}

/* Remember where the next part begins. */
static int go_on(struct pages *p, const json_t *answer, struct ctl_error *e)
{
    struct buf next = BUF_INIT;

    p->ended = !json_is_true(json_object_get(answer, "more"));
    if (!p->ended && !answer_bytes(answer, "next", &next)) {
        return ctl_fail(e, -RD_EINVALID,
                        "this raftd cannot go on with a list: it is older than raftctl");
    }
    blob_unref(p->from);
    p->from = p->ended ? NULL : blob_copy(next.data, next.size);
    buf_done(&next);
    return 0;
}

/* The next answer of `list`, owned by the caller. NULL: an error. */
static json_t *pages_next(struct pages *p, struct ctl_error *e)
{
    json_t *answer = ask(p, e);

    if (answer && go_on(p, answer, e)) {
        json_decref(answer);
        answer = NULL;
    }
    return answer;
}

/* ---- export ---- */

static void put_pair(const json_t *pair, struct buf *out)
{
    struct buf key = BUF_INIT;
    struct buf value = BUF_INIT;

    (void)answer_bytes(pair, "key", &key);
    (void)answer_bytes(pair, "value", &value);
    key_text_put(&key, &value, out);
    buf_done(&key);
    buf_done(&value);
}

/* With --json each key is an object on its own line. */
static int print_pairs(const struct ctl *ctl, const json_t *pairs, struct ctl_error *e)
{
    struct buf out = BUF_INIT;

    for (size_t i = 0; i < json_array_size(pairs); i++) {
        const json_t *pair = json_array_get(pairs, i);
        if (ctl->json) {
            ctl_put_json(pair, &out);
            buf_put_u8(&out, '\n');
        } else {
            put_pair(pair, &out);
        }
    }
    return ctl_print(&out, e);
}

int export_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct pages pages = pages_of(ctl, inv->args_count ? inv->args[0] : NULL, false);
    int code = 0;

    while (code == 0 && !pages.ended) {
        const bool is_first = !pages.from;
        json_t *answer = pages_next(&pages, e);
        /* An error of raftd leaves no file with only comments. */
        if (answer && is_first && !ctl->json) {
            code = ctl_printf(e, "%s", key_text_head);
        }
        if (code == 0) {
            code = answer ? print_pairs(ctl, json_object_get(answer, "kvs"), e) : e->code;
        }
        json_decref(answer);
    }
    pages_done(&pages);
    return code;
}

/* ---- Writing many keys ---- */

struct tally {
    uint64_t count, revision;
};

static int take_answer(void *arg, int failed, struct buf *text, struct ctl_error *e)
{
    struct tally *t = arg;
    json_t *answer = answer_parse(text);
    int code = 0;

    if (failed) {
        const json_t *error = json_object_get(answer, "error");
        const char *message = answer_text(error, "message");
        code = ctl_fail(e, failed, "%s", message ? message : err_text(failed));
        e->line = answer_number(error, "line", 0);
    } else {
        uint64_t revision = answer_number(answer, "revision", 0);
        t->count += answer_number(answer, "deleted", 1);
        t->revision = revision > t->revision ? revision : t->revision;
    }
    json_decref(answer);
    return code;
}

/* ---- del --prefix ---- */

static int delete_pairs(struct pipeline *p, const json_t *pairs, struct ctl_error *e)
{
    struct buf key = BUF_INIT;
    int code = 0;

    for (size_t i = 0; code == 0 && i < json_array_size(pairs); i++) {
        key.size = 0;
        (void)answer_bytes(json_array_get(pairs, i), "key", &key);
        code = pipeline_write(p, blob_copy(key.data, key.size), NULL, 0, e);
    }
    buf_done(&key);
    return code ? code : pipeline_drain(p, e);
}

int keys_delete(struct ctl *ctl, const struct invocation *inv, struct buf *out, struct ctl_error *e)
{
    const char *prefix = inv->args[0];

    if (inv->set[OPT_FENCE] || inv->set[OPT_LOCK]) {
        return ctl_fail(e, -RD_EUSAGE, "--lock and --fence guard one key, and exclude --prefix");
    }
    if (!prefix[0] || inv->set[OPT_IF_REVISION]) {
        return ctl_fail(e, -RD_EUSAGE,
                        prefix[0] ? "--prefix and --if-revision exclude each other"
                                  : "the prefix is empty: that would delete every key");
    }
    struct tally tally = {0};
    struct pages pages = pages_of(ctl, prefix, true);
    struct pipeline *pipeline = pipeline_new(ctl, take_answer, &tally);
    int code = 0;
    while (code == 0 && !pages.ended) {
        json_t *answer = pages_next(&pages, e);
        code = answer ? delete_pairs(pipeline, json_object_get(answer, "kvs"), e) : e->code;
        if (tally.revision == 0) { /* nothing to delete */
            tally.revision = answer_number(answer, "revision", 0);
        }
        json_decref(answer);
    }
    pipeline_free(pipeline);
    pages_done(&pages);
    buf_printf(out, "{\"deleted\":%" PRIu64 ",\"revision\":%" PRIu64 "}", tally.count,
               tally.revision);
    return code;
}

/* ---- import ---- */

struct import {
    struct buf key, value;
    struct pipeline *pipeline; /* NULL: only check that all lines can be read */
};

static int bad_line(uint64_t line, int code, const char *why, struct ctl_error *e)
{
    (void)ctl_fail(e, code, "line %" PRIu64 ": %s; nothing was imported", line, why);
    e->line = line;
    return code;
}

static int import_line(struct import *i, const char *text, size_t size, uint64_t line,
                       struct ctl_error *e)
{
    const char *why = NULL;
    int found = key_text_read(text, size, &i->key, &i->value, &why);

    if (found < 0) {
        return bad_line(line, found, why, e);
    }
    if (found == 0) {
        return 0;
    }
    if (i->key.size == 0 || i->key.size > STATE_KEY_MAX) {
        return bad_line(line, -RD_EINVALID, "a key has 1 to 480 bytes", e);
    }
    if (i->value.size > STATE_VALUE_MAX) {
        return bad_line(line, -RD_ETOO_LARGE, "a value has at most 1 MiB", e);
    }
    return i->pipeline ? pipeline_write(i->pipeline, blob_copy(i->key.data, i->key.size),
                                        blob_copy(i->value.data, i->value.size), line, e)
                       : 0;
}

static int import_lines(struct import *i, const struct buf *in, struct ctl_error *e)
{
    const char *at = (const char *)in->data;
    const char *end = at + in->size;
    const char end_of_line = /* '\r': files of old Macs */
        in->size && !memchr(in->data, '\n', in->size) ? '\r' : '\n';
    uint64_t line = 0;
    int code = 0;

    if (in->size >= 3 && memcmp(at, "\xef\xbb\xbf", 3) == 0) {
        at += 3; /* the byte order mark of some editors */
    }
    while (code == 0 && at < end) {
        const char *newline = memchr(at, end_of_line, (size_t)(end - at));
        const char *stop = newline ? newline : end;
        code = import_line(i, at, (size_t)(stop - at), ++line, e);
        at = stop + 1;
    }
    return code;
}

static int write_all(struct ctl *ctl, struct import *i, const struct buf *in, struct tally *tally,
                     struct ctl_error *e)
{
    i->pipeline = pipeline_new(ctl, take_answer, tally);
    int code = import_lines(i, in, e);
    code = code ? code : pipeline_drain(i->pipeline, e);
    pipeline_free(i->pipeline);
    if (code) {
        struct ctl_error cause = *e;
        (void)ctl_fail(e, code,
                       "line %" PRIu64 ": %s. Keys of other lines may have been imported: correct "
                       "this and repeat the command",
                       cause.line, cause.message);
        e->line = cause.line;
    }
    return code;
}

static int print_imported(const struct ctl *ctl, const struct tally *t, struct ctl_error *e)
{
    return ctl_printf(e,
                      ctl->json ? "{\"imported\":%" PRIu64 ",\"revision\":%" PRIu64 "}\n"
                                : "imported %" PRIu64 ", revision %" PRIu64 "\n",
                      t->count, t->revision);
}

int import_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct import import = {0};
    struct tally tally = {0};
    struct buf in = BUF_INIT;

    (void)inv;
    int code = ctl_read(&in, SIZE_MAX);
    if (code) {
        code = ctl_fail(e, -RD_EINVALID, "cannot read standard input: %s", err_text(code));
    } else if (memchr(buf_str(&in), 0, in.size)) {
        code = ctl_fail(e, -RD_EINVALID, "standard input holds a NUL byte: save the file as UTF-8");
    }
    code = code ? code : import_lines(&import, &in, e);
    code = code ? code : write_all(ctl, &import, &in, &tally, e);
    buf_done(&in);
    buf_done(&import.key);
    buf_done(&import.value);
    return code ? code : print_imported(ctl, &tally, e);
}
