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

static void put_holder_value_and_fence(const json_t *holder, struct buf *out)
{
    const size_t before = out->size;

    (void)answer_put_escaped(holder, "value", out);
    buf_printf(out, "%s (fence %" PRIu64 ")", out->size > before ? "" : "a client",
               answer_number(holder, "fence", 0));
}

/* Appends the name of the holder's member, or the holder's value and fencing token if the member is
 * unknown. Returns the text of `out`. */
static const char *put_holder_location(const json_t *holder, struct buf *out)
{
    if (!holder_put_member_name(holder, out)) {
        put_holder_value_and_fence(holder, out);
    }
    return buf_str(out);
}

/* ---- Waiting for the next holder ---- */

struct holder_wait {
    struct ctl *ctl;
    struct blob *lock_name;
    const json_t *previous_holder;
    /* the intended next holder; NULL if any will do, even before its program runs */
    const json_t *chosen_successor;
    json_t *current_holder; /* the current holder, from the last poll; owned */
    uint64_t wait_began_at, limit_ms;
    bool answers_restart_timeout; /* each answer of raftd restarts the time limit */
};

static bool has_previous_holder_left(const struct holder_wait *w)
{
    return !is_same_holder(w->current_holder, w->previous_holder) ||
           is_same_holder(w->previous_holder, w->chosen_successor);
}

/* Returns true if the chosen candidate holds the lock and is still starting. A holder whose check
 * fails does not count, because it has used up its time and may never become ready. */
static bool is_successor_starting(const struct holder_wait *w)
{
    return is_same_holder(w->current_holder, w->chosen_successor) &&
           json_object_get(w->current_holder, "starting") &&
           !answer_is_true(w->current_holder, "failing");
}

static int poll_holder(struct holder_wait *w, struct ctl_error *e)
{
    json_t *now =
        command_request_by_name(w->ctl, "holder", (struct admin_request){.key = w->lock_name}, e);

    if (!now && e->code != -RD_ENOT_FOUND) {
        return e->code;
    }
    json_decref(w->current_holder);
    w->current_holder = now;
    return 0;
}

static const char *describe_awaited_event(const struct holder_wait *w, struct buf *out)
{
    if (has_previous_holder_left(w)) {
        buf_put_str(out, "the new holder on ");
        (void)put_holder_location(w->chosen_successor, out);
        buf_put_str(out, " reports that its program is ready");
    } else if (w->chosen_successor) {
        buf_put_str(out, "the program on ");
        (void)put_holder_location(w->previous_holder, out);
        buf_put_str(out, " has stopped");
    } else {
        put_holder_value_and_fence(w->previous_holder, out);
        buf_printf(out, " has stopped, or its lease of %s has expired",
                   human_duration_text(answer_number(w->previous_holder, "ttl_ms", 0)).text);
    }
    return buf_str(out);
}

/* Prints what the command is waiting for, if that differs from the last note, which is kept in
 * `printed`. */
static void print_wait_phase(const struct holder_wait *w, struct buf *printed)
{
    struct buf text = BUF_INIT;

    if (strcmp(describe_awaited_event(w, &text), buf_str(printed)) != 0) {
        ctl_note(w->ctl, "waiting until %s", buf_str(&text));
    }
    buf_done(printed);
    *printed = text;
}

static int fail_with_timeout(const struct holder_wait *w, struct ctl_error *e)
{
    struct human_text waited = human_duration_text(w->limit_ms);
    struct buf text = BUF_INIT;

    if (w->chosen_successor) {
        (void)ctl_fail(e, -RD_ETIMEOUT,
                       "waited %s until %s. The move continues: see raftctl holder", waited.text,
                       describe_awaited_event(w, &text));
    } else {
        (void)ctl_fail(
            e, -RD_ETIMEOUT,
            "the holder is evicted, and still has the lock after %s. The lock moves when "
            "its lease expires: see raftctl leases %s",
            waited.text, answer_text(w->previous_holder, "lease"));
    }
    buf_done(&text);
    return e->code;
}

static int poll_until_moved(struct holder_wait *w, struct buf *printed, struct ctl_error *e)
{
    uint64_t deadline = ctl_deadline_in(w->limit_ms);

    for (;;) {
        int code = poll_holder(w, e);
        uint64_t waited = mono_now_ms() - w->wait_began_at;

        if (code ? !ctl_is_transient_error(code)
                 : has_previous_holder_left(w) && !is_successor_starting(w)) {
            return code;
        }
        deadline =
            code == 0 && w->answers_restart_timeout ? ctl_deadline_in(w->limit_ms) : deadline;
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

    w->limit_ms =
        command_timeout(w->ctl, inv) +
        (inv->given[OPT_TIMEOUT] ? 0 : 2 * answer_number(w->previous_holder, "ttl_ms", 0));
    w->answers_restart_timeout = w->chosen_successor && !inv->given[OPT_TIMEOUT];
    w->current_holder = json_deep_copy(w->previous_holder);
    int code = poll_until_moved(w, &printed, e);
    buf_done(&printed);
    return code;
}

/* ---- evict ---- */

int evict_holder(struct ctl *ctl, const struct invocation *inv, struct buf *answer,
                 struct ctl_error *e)
{
    struct admin_request req = {.timeout_ms = command_timeout(ctl, inv)};
    int code = fill_holder_request(inv, &req, e);
    json_t *evicted = code ? NULL : command_request_json(ctl, inv->command, &req, e);
    struct holder_wait w = {.ctl = ctl,
                            .lock_name = req.key,
                            .previous_holder = evicted,
                            .wait_began_at = mono_now_ms()};

    code = evicted ? 0 : e->code;
    if (code == 0 && !inv->given[OPT_NO_WAIT]) {
        code = await_next_holder(&w, inv, e);
        (void)json_object_set(evicted, "next", w.current_holder ? w.current_holder : json_null());
    }
    ctl_put_json_and_free(evicted, answer);
    json_decref(w.current_holder);
    admin_request_done(&req);
    return code;
}

void render_evict(const struct command_result *r, struct buf *out)
{
    const json_t *next = json_object_get(r->answer, "next");

    buf_put_str(out, "evicted ");
    put_holder_value_and_fence(r->answer, out);
    if (json_is_object(next)) {
        buf_put_str(out, "; the holder is now ");
        put_holder_value_and_fence(next, out);
    } else if (next) {
        buf_put_str(out, "; the lock is free");
    } else {
        buf_printf(out, "; it may hold the lock for another %s",
                   human_duration_text(answer_number(r->answer, "ttl_ms", 0)).text);
    }
    buf_put_u8(out, '\n');
}

/* ---- step-down and transfer with --lock ---- */

bool warn_if_holder_was_killed(struct ctl *ctl, const struct invocation *inv, struct blob *name,
                               uint64_t member)
{
    struct admin_request req = {
        .command = "lock-history", .key = name, .timeout_ms = command_timeout(ctl, inv)};
    json_t *history = command_request_json(ctl, inv->command, &req, &(struct ctl_error){0});
    struct buf lock = BUF_INIT;
    bool was_killed = false;

    ANSWER_FOREACH (change, json_object_get(history, "changes")) {
        if (answer_number(change, "previous", 0) == member) {
            was_killed = answer_is_true(change, "killed");
        }
    }
    if (was_killed) {
        terminal_put_escaped(&lock, name->data, name->size);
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
static int fail_successor_not_holder(const struct holder_wait *w, struct ctl_error *e)
{
    struct buf chosen = BUF_INIT, now = BUF_INIT;

    (void)ctl_fail(
        e, -RD_ETRANSFER_FAILED,
        "the holder has stepped down, but the program on %s has ended before it was ready, or "
        "was passed over: %s%s. raftctl history --lock has the reason",
        put_holder_location(w->chosen_successor, &chosen),
        w->current_holder ? "the lock is held on " : "the lock is free",
        w->current_holder ? put_holder_location(w->current_holder, &now) : "");
    buf_done(&chosen);
    buf_done(&now);
    return e->code;
}

static int await_chosen_successor(struct holder_wait *w, const struct invocation *inv, json_t *move,
                                  struct ctl_error *e)
{
    w->previous_holder = json_object_get(move, "from");
    w->chosen_successor = json_object_get(move, "to");
    int code =
        w->chosen_successor ? await_next_holder(w, inv, e) : command_fail_invalid_json(w->ctl, e);

    if (code == 0 && !is_same_holder(w->previous_holder, w->chosen_successor) &&
        warn_if_holder_was_killed(w->ctl, inv, w->lock_name,
                                  answer_number(w->previous_holder, "member", 0))) {
        (void)json_object_set_new(move, "killed", json_true());
    }
    if (code == 0 && !is_same_holder(w->current_holder, w->chosen_successor)) {
        code = fail_successor_not_holder(w, e);
    }
    if (code == 0 && answer_is_true(w->current_holder, "failing")) {
        code = holder_fail_check_failing(w->current_holder, e);
    }
    if (code == 0) {
        (void)json_object_update(json_object_get(move, "to"), w->current_holder);
        (void)json_object_del(json_object_get(move, "to"), "starting");
        (void)json_object_set_new(move, "took_ms",
                                  ctl_json_number(mono_now_ms() - w->wait_began_at));
    }
    json_decref(w->current_holder);
    return code;
}

int move_lock(struct ctl *ctl, const struct invocation *inv, struct admin_request *req,
              struct buf *answer, struct ctl_error *e)
{
    struct command command = *inv->command;
    struct holder_wait w = {.ctl = ctl, .wait_began_at = mono_now_ms()};
    int code = lock_name_parse(inv->text[OPT_LOCK], &req->key, e);

    command.advice_if_unanswered = "The lock may or may not move: see raftctl holder";
    (void)snprintf(req->command, sizeof req->command, "move-lock");
    req->has_fence = inv->given[OPT_FENCE];
    req->fence = inv->number[OPT_FENCE];
    json_t *move = code ? NULL : command_request_json(ctl, &command, req, e);
    w.lock_name = req->key;
    code = move ? 0 : e->code;
    if (code == 0 && !inv->given[OPT_NO_WAIT]) {
        code = await_chosen_successor(&w, inv, move, e);
    }
    ctl_put_json_and_free(move, answer);
    return code;
}

void render_lock_move(const struct command_result *r, struct buf *out)
{
    const json_t *from = json_object_get(r->answer, "from"), *to = json_object_get(r->answer, "to");
    const json_t *took = json_object_get(r->answer, "took_ms");

    terminal_put_escaped(out, r->inv->text[OPT_LOCK], strlen(r->inv->text[OPT_LOCK]));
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
