#include "raftctl/client/holders.h"

#include <inttypes.h>
#include <poll.h>
#include <string.h>

#include "base/human.h"
#include "raftctl/client/answer.h"
#include "raftctl/client/call.h"
#include "raftctl/client/output.h"
#include "raftctl/client/resumed.h"
#include "raftctl/client/terminal.h"
#include "state/command.h"

int lock_name_read(const char *text, struct blob **out, struct ctl_error *e)
{
    size_t size = strlen(text);

    if (size == 0 || size > STATE_NAME_MAX) {
        return ctl_fail(e, size ? -RD_ETOO_LARGE : -RD_EINVALID,
                        "the name of the lock has %zu bytes; give 1 to %d", size, STATE_NAME_MAX);
    }
    *out = blob_copy(text, size);
    return 0;
}

int fill_holder(const struct ctl *ctl, const struct invocation *inv, struct admin_request *req,
                struct ctl_error *e)
{
    (void)ctl;
    req->fence_set = inv->set[OPT_FENCE];
    req->fence = inv->number[OPT_FENCE];
    return lock_name_read(inv->args[0], &req->key, e);
}

/* The value is the first column, so `cut -f1` gives an empty line while there is no holder. */
void render_holder(const struct result *r, struct buf *out)
{
    const char *lease = answer_text(r->answer, "lease");
    struct buf value = BUF_INIT;

    if (!lease) {
        buf_put_str(out, "\tno holder\n");
        return;
    }
    (void)answer_bytes(r->answer, "value", &value);
    terminal_escaped(out, value.data, value.size);
    buf_printf(out, "\tfence %" PRIu64 ", lease %s%s\n", answer_number(r->answer, "fence", 0),
               lease, json_object_get(r->answer, "evicted") ? ", evicted" : "");
    buf_done(&value);
}

/* A stream that is resumed begins with the holder, which may be the same. */
static int print_if_new(struct resumed *stream, const json_t *holder, struct ctl_error *e)
{
    struct buf *last = stream->user, line = BUF_INIT;

    if (stream->is_away) {
        ctl_note(stream->ctl, "watching again");
    }
    if (stream->ctl->json) {
        ctl_put_json(holder, &line);
        buf_put_u8(&line, '\n');
    } else {
        render_holder(&(struct result){.answer = holder}, &line);
    }
    int code = strcmp(buf_str(&line), buf_str(last)) != 0 ? ctl_write(&line, e) : 0;
    buf_done(last);
    *last = line;
    return code;
}

int holders_watch(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct buf last = BUF_INIT;
    struct resumed stream = {
        .ctl = ctl,
        .command = inv->command,
        .request = {.command = "watch-holder", .timeout_ms = command_timeout(ctl, inv)},
        .take = print_if_new,
        .user = &last};
    int code = fill_holder(ctl, inv, &stream.request, e);

    code = code ? code : resumed_run(&stream, e);
    buf_done(&last);
    return code;
}

/* ---- evict ---- */

static void put_holder(const json_t *holder, struct buf *out)
{
    struct buf value = BUF_INIT;

    (void)answer_bytes(holder, "value", &value);
    terminal_escaped(out, value.data, value.size);
    buf_printf(out, "%s (fence %" PRIu64 ")", value.size ? "" : "a client",
               answer_number(holder, "fence", 0));
    buf_done(&value);
}

static void note_wait(const struct ctl *ctl, const json_t *evicted)
{
    struct buf holder = BUF_INIT;

    put_holder(evicted, &holder);
    ctl_note(ctl, "waiting until %s has stopped, or its lease of %s has expired", buf_str(&holder),
             human_duration_text(answer_number(evicted, "ttl_ms", 0)).text);
    buf_done(&holder);
}

/* Sets `next` in the answer, to the next holder or to null, as soon as the lock has moved. */
static int look_for_next(struct ctl *ctl, struct blob *name, json_t *evicted, struct ctl_error *e)
{
    struct admin_request req = {.timeout_ms = (uint32_t)ctl->timeout_ms, .key = name};
    json_t *now = command_ask_json(ctl, command_find(ctl->commands, "holder"), &req, e);
    int code = now || e->code == -RD_ENOT_FOUND ? 0 : e->code;

    if (code == 0 &&
        (!json_equal(json_object_get(now, "fence"), json_object_get(evicted, "fence")) ||
         !json_equal(json_object_get(now, "lease"), json_object_get(evicted, "lease")))) {
        (void)json_object_set(evicted, "next", now ? now : json_null());
    }
    json_decref(now);
    return ctl_may_pass(code) ? 0 : code;
}

/* A new leader may give the lease its full TTL again, so the wait allows for two. */
static int await_next(struct ctl *ctl, const struct invocation *inv, struct blob *name,
                      json_t *evicted, struct ctl_error *e)
{
    enum { LOOK_EVERY_MS = 20 };
    uint64_t limit_ms = command_timeout(ctl, inv) +
                        (inv->set[OPT_TIMEOUT] ? 0 : 2 * answer_number(evicted, "ttl_ms", 0));
    uint64_t deadline = ctl_deadline(limit_ms), note_at = ctl_deadline(PROGRESS_CALM_MS);
    int code;

    while ((code = look_for_next(ctl, name, evicted, e)) == 0 &&
           !json_object_get(evicted, "next")) {
        if (mono_now_ms() >= deadline) {
            return ctl_fail(e, -RD_ETIMEOUT,
                            "the holder is evicted, and still has the lock after %s. The lock "
                            "moves when its lease expires: see raftctl leases %s",
                            human_duration_text(limit_ms).text, answer_text(evicted, "lease"));
        }
        if (mono_now_ms() >= note_at) {
            note_wait(ctl, evicted);
            note_at = UINT64_MAX;
        }
        (void)poll(NULL, 0, LOOK_EVERY_MS);
    }
    return code;
}

int holders_evict(struct ctl *ctl, const struct invocation *inv, struct buf *answer,
                  struct ctl_error *e)
{
    struct admin_request req = {.timeout_ms = command_timeout(ctl, inv)};
    int code = fill_holder(ctl, inv, &req, e);
    json_t *evicted = code ? NULL : command_ask_json(ctl, inv->command, &req, e);

    code = evicted ? 0 : e->code;
    if (code == 0 && !inv->set[OPT_NO_WAIT]) {
        code = await_next(ctl, inv, req.key, evicted, e);
    }
    if (code == 0) {
        ctl_put_json(evicted, answer);
    }
    json_decref(evicted);
    admin_request_done(&req);
    return code;
}

void render_evict(const struct result *r, struct buf *out)
{
    const json_t *next = json_object_get(r->answer, "next");

    buf_put_str(out, "evicted ");
    put_holder(r->answer, out);
    if (json_is_object(next)) {
        buf_put_str(out, "; the holder is now ");
        put_holder(next, out);
    } else if (next) {
        buf_put_str(out, "; the lock is free");
    } else {
        buf_printf(out, "; it may hold the lock for another %s",
                   human_duration_text(answer_number(r->answer, "ttl_ms", 0)).text);
    }
    buf_put_u8(out, '\n');
}

void holders_advise(struct ctl *ctl, const struct invocation *inv, const struct buf *answer)
{
    json_t *json = answer_parse(answer);
    struct buf name = BUF_INIT, shown = BUF_INIT;

    (void)inv;
    if (answer_bytes(json, "released", &name)) {
        terminal_escaped(&shown, name.data, name.size);
        ctl_note(ctl,
                 "this removed the holder of the lock %s. If it still runs, the next holder runs "
                 "beside it. To move a lock safely, use raftctl evict",
                 buf_str(&shown));
    }
    buf_done(&name);
    buf_done(&shown);
    json_decref(json);
}
