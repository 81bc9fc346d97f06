/* A put without a lease would take the lease from a key. So each key is read first, and written only
 * if its revision is still the same. Every release of raftd can do that. */
#include "raftctl/client/import.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "raftctl/client/answer.h"
#include "raftctl/client/ctl.h"
#include "raftctl/client/error.h"
#include "raftctl/client/key_text.h"
#include "raftctl/client/leases.h"
#include "raftctl/client/output.h"
#include "raftctl/client/pipeline.h"
#include "state/command.h"

enum { ROUNDS_MAX = 100 }; /* of reading and writing, for keys that another client changes */

struct item {
    struct blob *key, *value;
    uint64_t line;
    uint64_t lines;    /* that have this key; 0: nothing more is to be done for it */
    uint64_t revision; /* at which the key was last changed; 0: it is absent */
};

struct import {
    struct buf key, value;
    struct buf lease; /* that the last comment has named */
    struct item *items;
    uint32_t count, capacity;
    uint32_t answered; /* items of this pass */
    uint64_t imported, skipped, revision;
};

/* ---- The text ---- */

static int bad_line(uint64_t line, int code, const char *why, struct ctl_error *e)
{
    (void)ctl_fail(e, code, "line %" PRIu64 ": %s; nothing was imported", line, why);
    e->line = line;
    return code;
}

static int read_line(struct import *i, const char *text, size_t size, uint64_t line,
                     struct ctl_error *e)
{
    const char *why = NULL;
    int found = key_text_read(text, size, &i->key, &i->value, &why);

    if (found < 0) {
        return bad_line(line, found, why, e);
    }
    if (found == 0) {
        key_text_read_lease(text, size, &i->lease);
        return 0;
    }
    if (i->key.size == 0 || i->key.size > STATE_KEY_MAX) {
        return bad_line(line, -RD_EINVALID, "a key has 1 to 480 bytes", e);
    }
    if (i->value.size > STATE_VALUE_MAX) {
        return bad_line(line, -RD_ETOO_LARGE, "a value has at most 1 MiB", e);
    }
    if (lease_is_contestant(i->key.data, i->key.size, buf_str(&i->lease))) {
        i->skipped++; /* without its lease, it would block an election of etcd for ever */
        return 0;
    }
    i->items = mem_grow(i->items, i->count, &i->capacity, sizeof *i->items);
    i->items[i->count++] = (struct item){.key = blob_copy(i->key.data, i->key.size),
                                         .value = blob_copy(i->value.data, i->value.size),
                                         .line = line,
                                         .lines = 1};
    return 0;
}

static int read_lines(struct import *i, const struct buf *in, struct ctl_error *e)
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
        code = read_line(i, at, (size_t)(stop - at), ++line, e);
        at = stop + 1;
    }
    return code;
}

static int read_input(struct import *i, struct ctl_error *e)
{
    struct buf in = BUF_INIT;
    int code = ctl_read(&in, SIZE_MAX);

    if (code) {
        code = ctl_fail(e, -RD_EINVALID, "cannot read standard input: %s", err_text(code));
    } else if (memchr(buf_str(&in), 0, in.size)) {
        code = ctl_fail(e, -RD_EINVALID, "standard input holds a NUL byte: save the file as UTF-8");
    }
    code = code ? code : read_lines(i, &in, e);
    buf_done(&in);
    return code;
}

/* ---- The items ---- */

static int key_order(const struct blob *a, const struct blob *b)
{
    return span_order(a->data, a->size, b->data, b->size);
}

static int by_line(const void *left, const void *right)
{
    const struct item *a = left, *b = right;

    return (a->line > b->line) - (a->line < b->line);
}

static int by_key(const void *left, const void *right)
{
    const struct item *a = left, *b = right;
    int order = key_order(a->key, b->key);

    return order ? order : by_line(a, b);
}

static void item_done(const struct item *item)
{
    blob_unref(item->key);
    blob_unref(item->value);
}

static void drop_finished(struct import *i)
{
    uint32_t kept = 0;

    for (uint32_t k = 0; k < i->count; k++) {
        if (i->items[k].lines) {
            i->items[kept++] = i->items[k];
        } else {
            item_done(&i->items[k]);
        }
    }
    i->count = kept;
}

/* Only the last line of a key is written, because a write that is repeated could overtake it. */
static void drop_repeated(struct import *i)
{
    if (i->count < 2) {
        return;
    }
    qsort(i->items, i->count, sizeof *i->items, by_key);
    for (struct item *item = i->items + 1; item < i->items + i->count; item++) {
        if (key_order(item[-1].key, item->key) == 0) {
            item->lines += item[-1].lines;
            item[-1].lines = 0;
        }
    }
    qsort(i->items, i->count, sizeof *i->items, by_line);
    drop_finished(i);
}

/* ---- Reading and writing the keys ---- */

/* The list begins with the key itself, if it exists. */
static int take_read(void *import, int failed, struct buf *text, struct ctl_error *e)
{
    struct import *i = import;
    struct item *item = &i->items[i->answered++];

    if (failed) {
        return pipeline_error(failed, text, e);
    }
    json_t *answer = answer_parse(text);
    const json_t *first = json_array_get(json_object_get(answer, "kvs"), 0);
    i->key.size = 0;
    bool exists = answer_bytes(first, "key", &i->key) && i->key.size == item->key->size;

    item->revision = exists ? answer_number(first, "mod_revision", 0) : 0;
    if (exists && answer_text(first, "lease")) {
        i->skipped += item->lines;
        item->lines = 0;
    }
    json_decref(answer);
    return 0;
}

static int take_written(void *import, int failed, struct buf *text, struct ctl_error *e)
{
    struct import *i = import;
    struct item *item = &i->items[i->answered++];

    if (failed) {
        return failed == -RD_ECONFLICT ? 0 : pipeline_error(failed, text, e);
    }
    json_t *answer = answer_parse(text);
    uint64_t revision = answer_number(answer, "revision", 0);

    i->revision = revision > i->revision ? revision : i->revision;
    i->imported += item->lines;
    item->lines = 0;
    json_decref(answer);
    return 0;
}

static int ask_read(struct pipeline *p, const struct item *item, struct ctl_error *e)
{
    struct admin_request req = {.key = blob_ref(item->key), .limit = 1, .keys_only = true};

    return pipeline_ask(p, "list", &req, item->line, e);
}

static int ask_write(struct pipeline *p, const struct item *item, struct ctl_error *e)
{
    struct admin_request req = {.key = blob_ref(item->key),
                                .value = blob_ref(item->value),
                                .if_revision_set = true,
                                .if_revision = item->revision};

    return pipeline_ask(p, "put", &req, item->line, e);
}

typedef int item_request(struct pipeline *p, const struct item *item, struct ctl_error *e);

static int pass(struct ctl *ctl, struct import *i, item_request *ask, pipeline_answer *take,
                struct ctl_error *e)
{
    struct pipeline *p = pipeline_new(ctl, take, i);
    int code = 0;

    i->answered = 0;
    for (uint32_t k = 0; code == 0 && k < i->count; k++) {
        code = ask(p, &i->items[k], e);
    }
    code = code ? code : pipeline_drain(p, e);
    pipeline_free(p);
    drop_finished(i);
    return code;
}

static int write_all(struct ctl *ctl, struct import *i, struct ctl_error *e)
{
    int code = 0;

    drop_repeated(i);
    for (int round = 0; code == 0 && i->count && round < ROUNDS_MAX; round++) {
        code = pass(ctl, i, ask_read, take_read, e);
        code = code ? code : pass(ctl, i, ask_write, take_written, e);
    }
    if (code == 0 && i->count) {
        code = ctl_fail(e, -RD_ECONFLICT, "another client changes this key all the time");
        e->line = i->items[0].line;
    }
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

static int print_result(const struct ctl *ctl, const struct import *i, struct ctl_error *e)
{
    if (ctl->json) {
        return ctl_printf(
            e, "{\"imported\":%" PRIu64 ",\"skipped\":%" PRIu64 ",\"revision\":%" PRIu64 "}\n",
            i->imported, i->skipped, i->revision);
    }
    if (i->skipped) {
        ctl_note(ctl,
                 "skipped %" PRIu64 " key%s with a lease or of a lock; put --lease changes such a "
                 "key",
                 i->skipped, i->skipped == 1 ? "" : "s");
    }
    return ctl_printf(e, "imported %" PRIu64 ", revision %" PRIu64 "\n", i->imported, i->revision);
}

int import_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct import i = {0};
    int code = read_input(&i, e);

    (void)inv;
    code = code ? code : write_all(ctl, &i, e);
    code = code ? code : print_result(ctl, &i, e);
    for (uint32_t k = 0; k < i.count; k++) {
        item_done(&i.items[k]);
    }
    mem_free(i.items);
    buf_done(&i.key);
    buf_done(&i.value);
    buf_done(&i.lease);
    return code;
}
