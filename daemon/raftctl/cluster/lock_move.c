/* lock_move.c - makes a lock's holder give up the lock, and waits for the next holder. */
#include "raftctl/cluster/lock_move.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/human.h"
#include "base/minmax.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/lock_name.h"
#include "client/output.h"
#include "client/terminal.h"
#include "client/wait.h"
#include "raftctl/cluster/commands.h"
#include "raftctl/cluster/holders.h"

/* the longest interval between two polls of the holder; the first ones are shorter */
enum { POLL_MS_MAX = 50 };

/* ---- Holders, as raftd reports them. NULL means that the lock is free ---- */

static bool is_same_holder(const json_t *a, const json_t *b)
{
    return json_equal(json_object_get(a, "fence"), json_object_get(b, "fence")) &&
           json_equal(json_object_get(a, "lease"), json_object_get(b, "lease"));
}

static void put_holder(const json_t *holder, struct buf *out)
{
    const size_t before = out->size;

    (void)answer_escaped(holder, "value", out);
    buf_printf(out, "%s (fence %" PRIu64 ")", out->size > before ? "" : "a client",
               answer_number(holder, "fence", 0));
}

/* Appends the name of the holder's member, or the holder's value and fencing token if the member is
 * unknown. Returns the text of `out`. */
static const char *put_holder_location(const json_t *holder, struct buf *out)
{
    if (!holder_put_member(holder, out)) {
        put_holder(holder, out);
    }
    return buf_str(out);
}

/* ---- Waiting for the next holder ---- */

struct holder_wait {
    struct ctl *ctl;
    struct blob *name;
    const json_t *previous;
    /* the intended next holder; NULL if any will do, even before its program runs */
    const json_t *chosen;
    json_t *now; /* the current holder, from the last poll; owned */
    uint64_t began, limit_ms;
    bool answers_extend_limit; /* each answer of raftd restarts the time limit */
};

static bool has_left(const struct holder_wait *w)
{
    return !is_same_holder(w->now, w->previous) || is_same_holder(w->previous, w->chosen);
}

/* Returns true if the chosen candidate holds the lock and is still starting. A holder whose check
 * fails does not count, because it has used up its time and may never become ready. */
static bool is_starting(const struct holder_wait *w)
{
    return is_same_holder(w->now, w->chosen) && json_object_get(w->now, "starting") &&
           !answer_is_true(w->now, "failing");
}

static int poll_holder(struct holder_wait *w, struct ctl_error *e)
{
    json_t *now = command_query(w->ctl, "holder", (struct admin_request){.key = w->name}, e);

    if (!now && e->code != -RD_ENOT_FOUND) {
        return e->code;
    }
    json_decref(w->now);
    w->now = now;
    return 0;
}

static const char *what_is_awaited(const struct holder_wait *w, struct buf *out)
{
    if (has_left(w)) {
        buf_put_str(out, "the new holder on ");
        (void)put_holder_location(w->chosen, out);
        buf_put_str(out, " reports that its program is ready");
    } else if (w->chosen) {
        buf_put_str(out, "the program on ");
        (void)put_holder_location(w->previous, out);
        buf_put_str(out, " has stopped");
    } else {
        put_holder(w->previous, out);
        buf_printf(out, " has stopped, or its lease of %s has expired",
                   human_duration_text(answer_number(w->previous, "ttl_ms", 0)).text);
    }
    return buf_str(out);
}

/* Prints what the command is waiting for, if that differs from the last note, which is kept in
 * `printed`. */
static void print_wait_phase(const struct holder_wait *w, struct buf *printed)
{
    struct buf text = BUF_INIT;

    if (strcmp(what_is_awaited(w, &text), buf_str(printed)) != 0) {
        ctl_note(w->ctl, "waiting until %s", buf_str(&text));
    }
    buf_done(printed);
    *printed = text;
}

static int fail_with_timeout(const struct holder_wait *w, struct ctl_error *e)
{
    struct human_text waited = human_duration_text(w->limit_ms);
    struct buf text = BUF_INIT;

    if (w->chosen) {
        (void)ctl_fail(e, -RD_ETIMEOUT,
                       "waited %s until %s. The move continues: see raftctl holder", waited.text,
                       what_is_awaited(w, &text));
    } else {
        (void)ctl_fail(
            e, -RD_ETIMEOUT,
            "the holder is evicted, and still has the lock after %s. The lock moves when "
            "its lease expires: see raftctl leases %s",
            waited.text, answer_text(w->previous, "lease"));
    }
    buf_done(&text);
    return e->code;
}

static int poll_until_moved(struct holder_wait *w, struct buf *printed, struct ctl_error *e)
{
    uint64_t deadline = ctl_deadline(w->limit_ms);

    for (;;) {
        int code = poll_holder(w, e);
        uint64_t waited = mono_now_ms() - w->began;

        if (code ? !ctl_is_transient(code) : has_left(w) && !is_starting(w)) {
            return code;
        }
        deadline = code == 0 && w->answers_extend_limit ? ctl_deadline(w->limit_ms) : deadline;
        if (mono_now_ms() >= deadline) {
            return fail_with_timeout(w, e);
        }
        if (waited >= PROGRESS_DELAY_MS) {
            print_wait_phase(w, printed);
        }
        (void)wait_before_retry(deadline, min_u64(1 + waited / 10, POLL_MS_MAX));
    }
}

/* Waits until the lock has left the previous holder, and leaves the new holder in `w->now`. Without
 * --timeout, the limit includes two TTLs, because a new leader may restart the lease. A holder that
 * was asked to step down renews its lease while it stops, so only its own --grace limits that
 * wait. */
static int await_next_holder(struct holder_wait *w, const struct invocation *inv,
                             struct ctl_error *e)
{
    struct buf printed = BUF_INIT;

    w->limit_ms = command_timeout(w->ctl, inv) +
                  (inv->set[OPT_TIMEOUT] ? 0 : 2 * answer_number(w->previous, "ttl_ms", 0));
    w->answers_extend_limit = w->chosen && !inv->set[OPT_TIMEOUT];
    w->now = json_deep_copy(w->previous);
    int code = poll_until_moved(w, &printed, e);
    buf_done(&printed);
    return code;
}

/* ---- evict ---- */

int evict_holder(struct ctl *ctl, const struct invocation *inv, struct buf *answer,
                 struct ctl_error *e)
{
    struct admin_request req = {.timeout_ms = command_timeout(ctl, inv)};
    int code = fill_holder(inv, &req, e);
    json_t *evicted = code ? NULL : command_ask_json(ctl, inv->command, &req, e);
    struct holder_wait w = {
        .ctl = ctl, .name = req.key, .previous = evicted, .began = mono_now_ms()};

    code = evicted ? 0 : e->code;
    if (code == 0 && !inv->set[OPT_NO_WAIT]) {
        code = await_next_holder(&w, inv, e);
        (void)json_object_set(evicted, "next", w.now ? w.now : json_null());
    }
    ctl_put_new_json(evicted, answer);
    json_decref(w.now);
    admin_request_done(&req);
    return code;
}

void render_evict(const struct command_result *r, struct buf *out)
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

/* ---- step-down and transfer with --lock ---- */

bool move_warn_if_killed(struct ctl *ctl, const struct invocation *inv, struct blob *name,
                         uint64_t member)
{
    struct admin_request req = {
        .command = "lock-history", .key = name, .timeout_ms = command_timeout(ctl, inv)};
    json_t *history = command_ask_json(ctl, inv->command, &req, &(struct ctl_error){0});
    struct buf lock = BUF_INIT;
    bool was_killed = false;

    ANSWER_FOREACH (change, json_object_get(history, "changes")) {
        if (answer_number(change, "previous", 0) == member) {
            was_killed = answer_is_true(change, "killed");
        }
    }
    if (was_killed) {
        terminal_escaped(&lock, name->data, name->size);
        ctl_warn(inv->command->name,
                 "the program under the lock %s did not stop in time, so it was killed with "
                 "SIGKILL, and may have lost unsaved data. If it needs longer, raise --grace of "
                 "its raftctl lock, or grace in its lock file",
                 buf_str(&lock));
    }
    buf_done(&lock);
    json_decref(history);
    return was_killed;
}

/* Fills `e` with the error that the chosen candidate does not hold the lock after the move, and
 * returns the code. Its program may have failed at once, or another move may have chosen a
 * different candidate. */
static int fail_chosen_not_holder(const struct holder_wait *w, struct ctl_error *e)
{
    struct buf chosen = BUF_INIT, now = BUF_INIT;

    (void)ctl_fail(
        e, -RD_ETRANSFER_FAILED,
        "the holder has stepped down, but the program on %s has ended before it was ready, or "
        "was passed over: %s%s. raftctl history --lock has the reason",
        put_holder_location(w->chosen, &chosen),
        w->now ? "the lock is held on " : "the lock is free",
        w->now ? put_holder_location(w->now, &now) : "");
    buf_done(&chosen);
    buf_done(&now);
    return e->code;
}

static int await_chosen(struct holder_wait *w, const struct invocation *inv, json_t *move,
                        struct ctl_error *e)
{
    w->previous = json_object_get(move, "from");
    w->chosen = json_object_get(move, "to");
    int code = w->chosen ? await_next_holder(w, inv, e) : command_fail_unreadable(w->ctl, e);

    if (code == 0 && !is_same_holder(w->previous, w->chosen) &&
        move_warn_if_killed(w->ctl, inv, w->name, answer_number(w->previous, "member", 0))) {
        (void)json_object_set_new(move, "killed", json_true());
    }
    if (code == 0 && !is_same_holder(w->now, w->chosen)) {
        code = fail_chosen_not_holder(w, e);
    }
    if (code == 0 && answer_is_true(w->now, "failing")) {
        code = holder_fail_as_last_resort(w->now, e);
    }
    if (code == 0) {
        (void)json_object_update(json_object_get(move, "to"), w->now);
        (void)json_object_del(json_object_get(move, "to"), "starting");
        (void)json_object_set_new(move, "took_ms", ctl_json_number(mono_now_ms() - w->began));
    }
    json_decref(w->now);
    return code;
}

int move_lock(struct ctl *ctl, const struct invocation *inv, struct admin_request *req,
              struct buf *answer, struct ctl_error *e)
{
    struct command command = *inv->command;
    struct holder_wait w = {.ctl = ctl, .began = mono_now_ms()};
    int code = lock_name_read(inv->text[OPT_LOCK], &req->key, e);

    command.advice_if_unanswered = "The lock may or may not move: see raftctl holder";
    (void)snprintf(req->command, sizeof req->command, "move-lock");
    req->fence_set = inv->set[OPT_FENCE];
    req->fence = inv->number[OPT_FENCE];
    json_t *move = code ? NULL : command_ask_json(ctl, &command, req, e);
    w.name = req->key;
    code = move ? 0 : e->code;
    if (code == 0 && !inv->set[OPT_NO_WAIT]) {
        code = await_chosen(&w, inv, move, e);
    }
    ctl_put_new_json(move, answer);
    return code;
}

void render_lock_move(const struct command_result *r, struct buf *out)
{
    const json_t *from = json_object_get(r->answer, "from"), *to = json_object_get(r->answer, "to");
    const json_t *took = json_object_get(r->answer, "took_ms");

    terminal_escaped(out, r->inv->text[OPT_LOCK], strlen(r->inv->text[OPT_LOCK]));
    if (is_same_holder(from, to)) {
        buf_put_str(out, " is held on ");
        (void)put_holder_location(to, out);
        buf_put_str(out, " already\n");
        return;
    }
    buf_put_str(out, took ? " moved from " : " is moving from ");
    (void)put_holder_location(from, out);
    buf_put_str(out, " to ");
    (void)put_holder_location(to, out);
    if (took) {
        buf_printf(out, " in %s, fence %" PRIu64,
                   human_duration_text((uint64_t)json_integer_value(took)).text,
                   answer_number(to, "fence", 0));
    }
    buf_put_u8(out, '\n');
}
