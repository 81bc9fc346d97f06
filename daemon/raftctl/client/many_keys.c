#include "raftctl/client/many_keys.h"

#include <inttypes.h>
#include <string.h>

#include "base/jw.h"
#include "base/mem.h"
#include "raftctl/client/answer.h"
#include "raftctl/client/call.h"
#include "raftctl/client/ctl.h"
#include "raftctl/client/error.h"
#include "raftctl/client/key_text.h"
#include "raftctl/client/output.h"
#include "raftctl/client/pipeline.h"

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

    key_text_put_lease(answer_text(pair, "lease"), out);
    (void)answer_bytes(pair, "key", &key);
    (void)answer_bytes(pair, "value", &value);
    key_text_put(&key, &value, out);
    buf_done(&key);
    buf_done(&value);
}

/* With --json each key is an object on its own line. `left_out` counts the keys with a lease; NULL:
 * they are printed, too. */
static int print_pairs(const struct ctl *ctl, const json_t *pairs, uint64_t *left_out,
                       struct ctl_error *e)
{
    struct buf out = BUF_INIT;

    for (size_t i = 0; i < json_array_size(pairs); i++) {
        const json_t *pair = json_array_get(pairs, i);
        if (left_out && answer_text(pair, "lease")) {
            ++*left_out;
        } else if (ctl->json) {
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
    uint64_t left_out = 0;
    int code = 0;

    while (code == 0 && !pages.ended) {
        const bool is_first = !pages.from;
        json_t *answer = pages_next(&pages, e);
        /* An error of raftd leaves no file with only comments. */
        if (answer && is_first && !ctl->json) {
            code = ctl_printf(e, "%s", key_text_head);
        }
        if (code == 0) {
            code = answer ? print_pairs(ctl, json_object_get(answer, "kvs"),
                                        inv->set[OPT_LEASED] ? NULL : &left_out, e)
                          : e->code;
        }
        json_decref(answer);
    }
    if (code == 0 && left_out) {
        ctl_note(ctl, "left out %" PRIu64 " key%s with a lease; --leased includes such keys",
                 left_out, left_out == 1 ? "" : "s");
    }
    pages_done(&pages);
    return code;
}

/* ---- del --prefix ---- */

struct tally {
    uint64_t count, revision;
    struct buf released; /* the first lock whose holder was removed */
};

static int take_answer(void *arg, int failed, struct buf *text, struct ctl_error *e)
{
    struct tally *t = arg;

    if (failed) {
        return pipeline_error(failed, text, e);
    }
    json_t *answer = answer_parse(text);
    uint64_t revision = answer_number(answer, "revision", 0);

    t->count += answer_number(answer, "deleted", 0);
    t->revision = revision > t->revision ? revision : t->revision;
    if (t->released.size == 0) {
        (void)answer_bytes(answer, "released", &t->released);
    }
    json_decref(answer);
    return 0;
}

static void put_tally(const struct tally *t, struct buf *out)
{
    struct jw j = jw_begin(out);

    jw_object(&j, NULL);
    jw_u64(&j, "deleted", t->count);
    jw_u64(&j, "revision", t->revision);
    if (t->released.size > 0) {
        jw_bytes(&j, "released", t->released.data, t->released.size);
    }
    jw_object_end(&j);
}

static int delete_pairs(struct pipeline *p, const json_t *pairs, struct ctl_error *e)
{
    struct buf key = BUF_INIT;
    int code = 0;

    for (size_t i = 0; code == 0 && i < json_array_size(pairs); i++) {
        key.size = 0;
        (void)answer_bytes(json_array_get(pairs, i), "key", &key);
        struct admin_request req = {.key = blob_copy(key.data, key.size)};
        code = pipeline_ask(p, "del", &req, e);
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
    put_tally(&tally, out);
    buf_done(&tally.released);
    return code;
}
