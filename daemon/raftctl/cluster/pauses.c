#include "base/shell.h"
#include "raftctl/cluster/commands.h"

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
#include "raftctl/cluster/holders.h"
#include "raftctl/cluster/lock_move.h"

enum {
    POLL_MS_MAX = 50,
    STANDBY_RETURN_MS = 3000, /* time for the standbys to learn that the pause has ended */
    HOLDERS_MAX = 4,          /* `resume_lock` waits for at most this many successive holders */
};

struct pause_wait {
    struct ctl *ctl;
    const struct invocation *inv;
    struct admin_request request;
    json_t *last_lock_answer; /* the last answer. Owned */
    mono_ms wait_began_at;
    uint32_t holders_seen;
};

static bool is_paused(const json_t *lock)
{
    return json_object_get(lock, "paused") != NULL;
}

static uint64_t fence_of(const json_t *lock)
{
    return answer_number(lock, "fence", 0);
}

static bool is_stopping_or_starting(const json_t *lock)
{
    return !answer_is_true(lock, "stuck") &&
           (answer_is_true(lock, "stopping") ||
            (answer_is_true(lock, "starting") && !is_paused(lock)));
}

static const char *describe_awaited_event(const json_t *lock, struct buf *out)
{
    const bool stops =
        answer_is_true(lock, "stopping") || answer_is_true(lock, "stuck") ||
        answer_is_true(lock, "evicted") ||
        (is_paused(lock) && !answer_number(json_object_get(lock, "paused"), "member", 0));

    if (!fence_of(lock)) {
        return "a host takes the lock";
    }
    buf_put_str(out, "the holder on ");
    buf_put_str(out, holder_put_member_name(lock, out) ? "" : "an unknown member");
    buf_put_str(out, stops             ? " has stopped"
                     : is_paused(lock) ? " has confirmed the pause"
                                       : " runs");
    return buf_str(out);
}

/* Returns true if the lock is not paused and its holder's check fails. That holder has used up its
 * time to start, and may never become ready. */
static bool is_holder_check_failing(const json_t *lock)
{
    return answer_is_true(lock, "failing") && !is_paused(lock);
}

/* Returns true if the lock has settled, so that the wait can end. A free lock, or one with hosts
 * outside its queue, gets STANDBY_RETURN_MS first: a standby that has just lost its place has no
 * status record yet, so the lock may only seem unwanted. */
static bool has_lock_settled(const struct pause_wait *w)
{
    return answer_is_true(w->last_lock_answer, "settled") &&
           (is_paused(w->last_lock_answer) ||
            (fence_of(w->last_lock_answer) && !answer_number(w->last_lock_answer, "outside", 0)) ||
            mono_now_ms() >= w->wait_began_at + STANDBY_RETURN_MS);
}

static int poll_lock(struct pause_wait *w, struct ctl_error *e)
{
    struct command question = *w->inv->command;

    question.advice_if_unanswered = NULL;
    json_t *now = command_request_json(w->ctl, &question, &w->request, e);
    if (!now) {
        return e->code;
    }
    w->holders_seen += fence_of(now) && fence_of(now) != fence_of(w->last_lock_answer);
    json_decref(w->last_lock_answer);
    w->last_lock_answer = now;
    return 0;
}

static int fail_wait(const struct pause_wait *w, struct ctl_error *e)
{
    const char *state =
        is_paused(w->last_lock_answer) ? "The lock is paused" : "The pause has ended";
    struct buf text = BUF_INIT;

    if (w->holders_seen > HOLDERS_MAX) {
        return ctl_fail(e, -RD_ETRANSFER_FAILED,
                        "%d holders have ended before they were ready. %s: see raftctl locks",
                        HOLDERS_MAX, state);
    }
    (void)ctl_fail(e, -RD_ETIMEOUT, "waited %s until %s. %s: see raftctl locks",
                   human_duration_text(mono_now_ms() - w->wait_began_at).text,
                   describe_awaited_event(w->last_lock_answer, &text), state);
    buf_done(&text);
    return e->code;
}

/* Polls the lock until it has settled. Returns 0, or a negative code if the holder fails or the
 * time runs out. Without --timeout, the limit includes two TTLs, because the holder may be dead and
 * a new leader may restart its lease, and a service may take as long as it needs to stop or to
 * start. */
static int await_lock_settled(struct pause_wait *w, struct ctl_error *e)
{
    const bool has_no_timeout = !w->inv->given[OPT_TIMEOUT];
    const uint64_t limit_ms =
        command_timeout(w->ctl, w->inv) +
        (has_no_timeout ? 2 * answer_number(w->last_lock_answer, "ttl_ms", 0) : 0);
    mono_ms deadline = ctl_deadline_in(limit_ms);
    bool has_printed = false;

    while (!has_lock_settled(w)) {
        if (is_holder_check_failing(w->last_lock_answer)) {
            return holder_fail_check_failing(w->last_lock_answer, e);
        }
        const uint64_t waited = mono_now_ms() - w->wait_began_at;
        struct buf text = BUF_INIT;

        if (mono_now_ms() >= deadline || w->holders_seen > HOLDERS_MAX) {
            return answer_is_true(w->last_lock_answer, "settled") ? 0 : fail_wait(w, e);
        }
        if (waited >= STANDBY_RETURN_MS && !has_printed) {
            ctl_note(w->ctl, "waiting until %s",
                     describe_awaited_event(w->last_lock_answer, &text));
            has_printed = true;
        }
        buf_done(&text);
        (void)wait_before_retry(deadline, min_u64(1 + waited / 10, POLL_MS_MAX));
        const int code = poll_lock(w, e);
        if (code && !ctl_is_transient_error(code)) {
            return code;
        }
        deadline = !code && has_no_timeout && is_stopping_or_starting(w->last_lock_answer)
                       ? ctl_deadline_in(limit_ms)
                       : deadline;
    }
    return 0;
}

/* Sends the pause or resume request, and keeps the answer in `w->lock`. Then makes the request
 * conditional on the answer's revision, so that poll_lock() can repeat it without changing
 * anything. */
static int send_pause_or_resume(struct pause_wait *w, bool force, struct ctl_error *e)
{
    w->request.force = force;
    w->request.has_if_revision = false;
    w->request.if_revision = 0;
    json_decref(w->last_lock_answer);
    w->last_lock_answer = command_request_json(w->ctl, w->inv->command, &w->request, e);
    w->wait_began_at = mono_now_ms();
    w->holders_seen = fence_of(w->last_lock_answer) != 0;
    w->request.has_if_revision = true;
    w->request.if_revision = answer_number(w->last_lock_answer, "revision", 0);
    return w->last_lock_answer ? 0 : e->code;
}

static int send_change_and_await_lock(struct pause_wait *w, bool force, struct ctl_error *e)
{
    if (send_pause_or_resume(w, force, e)) {
        return e->code;
    }
    const uint64_t fence = fence_of(w->last_lock_answer),
                   member = answer_number(w->last_lock_answer, "member", 0);
    const int code = await_lock_settled(w, e);

    if (code == 0 && fence && fence != fence_of(w->last_lock_answer)) {
        (void)warn_if_holder_was_killed(w->ctl, w->inv, w->request.key, member);
    }
    return code;
}

/* Waits until a holder on the member where the lock is paused has confirmed the pause, or until the
 * time for that has run out. */
static int await_pause_confirmed(struct pause_wait *w, struct ctl_error *e)
{
    const uint64_t limit_ms = max_u64(command_timeout(w->ctl, w->inv), STANDBY_RETURN_MS);
    mono_ms deadline = ctl_deadline_in(limit_ms);

    while (answer_is_true(w->last_lock_answer, "expected") &&
           !(fence_of(w->last_lock_answer) && has_lock_settled(w)) &&
           wait_before_retry(deadline, POLL_MS_MAX)) {
        const int code = poll_lock(w, e);
        if (code && !ctl_is_transient_error(code)) {
            return code;
        }
        if (!code && !w->inv->given[OPT_TIMEOUT] && is_stopping_or_starting(w->last_lock_answer)) {
            deadline = ctl_deadline_in(limit_ms);
        }
    }
    return 0;
}

/* Checks after `resume_lock` whether the lock has moved to another host. Returns an error if the
 * holder of the pause has lost the lock, and only warns if the paused member had no holder. A lock
 * that follows the leader is skipped, because it also moves when nothing has failed. `before` is
 * the last answer during the pause. */
static int check_move_after_resume(const struct pause_wait *w, const json_t *before,
                                   struct ctl_error *e)
{
    const json_t *pause = json_object_get(before, "paused"), *last = json_object_get(pause, "last");
    const json_t *first = last ? last : pause;
    struct buf name = BUF_INIT, next = BUF_INIT;
    int code = 0;

    const bool has_moved =
        fence_of(w->last_lock_answer) && !answer_is_true(w->last_lock_answer, "follows_leader") &&
        holder_put_member_name(first, &name) &&
        answer_number(first, "member", 0) != answer_number(w->last_lock_answer, "member", 0);
    if (has_moved && fence_of(before)) {
        code = ctl_fail(e, -RD_ECONFLICT,
                        "the pause has ended, but the service has failed on %s, so it now runs on "
                        "%s. The log of raftctl lock on %s says why",
                        buf_str(&name),
                        holder_put_member_name(w->last_lock_answer, &next) ? buf_str(&next)
                                                                           : "another host",
                        buf_str(&name));
    } else if (has_moved) {
        ctl_warn("resume",
                 "no candidate could take the lock on %s, so another host has taken the lock. "
                 "That host may lack the work that was done in the pause",
                 buf_str(&name));
    }
    buf_done(&name);
    buf_done(&next);
    return code;
}

static int resume_lock(struct pause_wait *w, struct ctl_error *e)
{
    if (send_pause_or_resume(w, true, e) || await_pause_confirmed(w, e)) {
        return e->code;
    }
    if (!is_paused(w->last_lock_answer)) {
        ctl_note(w->ctl, "the lock is not paused, so nothing has changed");
        return await_lock_settled(w, e);
    }
    json_t *before = json_incref(w->last_lock_answer);
    struct ctl_error ignored; /* an error of the wait takes precedence */
    const int code = send_change_and_await_lock(w, false, e);
    const int moved = check_move_after_resume(w, before, code ? &ignored : e);

    json_decref(before);
    return code ? code : moved;
}

int pause_or_resume_lock(struct ctl *ctl, const struct invocation *inv, struct buf *answer,
                         struct ctl_error *e)
{
    struct pause_wait w = {.ctl = ctl, .inv = inv, .request.timeout_ms = command_timeout(ctl, inv)};
    int code = lock_name_parse(inv->args[0], &w.request.key, e);

    (void)snprintf(w.request.command, sizeof w.request.command, "%s-lock", inv->command->name);
    if (code == 0) {
        code = strcmp(inv->command->name, "resume") == 0
                   ? resume_lock(&w, e)
                   : send_change_and_await_lock(&w, inv->given[OPT_STOP], e);
    }
    ctl_put_json_and_free(w.last_lock_answer, answer);
    admin_request_done(&w.request);
    return code;
}

static void describe_paused_lock(const json_t *lock, const char *name, struct buf *out)
{
    const json_t *pause = json_object_get(lock, "paused");

    if (!answer_number(pause, "member", 0)) {
        buf_put_str(out, " is paused and stopped: no host runs it");
    } else {
        buf_put_str(out, " is paused on ");
        (void)holder_put_member_name(pause, out);
        buf_put_str(out, fence_of(lock)
                             ? ": it does not move, and its units and check are not watched"
                             : ": it has no holder now, and no other host takes it");
    }
    buf_printf(out, ". End this with raftctl resume %s\n", shell_quote_operand(name).text);
}

static void describe_resumed_lock(const json_t *lock, struct buf *out)
{
    const uint64_t waiting = answer_number(lock, "waiting", 0);

    if (!fence_of(lock)) {
        buf_put_str(out, " is not paused, but no host wants the lock. Start the service\n");
        return;
    }
    buf_put_str(out, " runs on ");
    buf_put_str(out, holder_put_member_name(lock, out) ? "" : "an unknown member");
    buf_printf(out, ", fence %" PRIu64 "; %" PRIu64 " standby%s\n", fence_of(lock), waiting,
               waiting == 1 ? "" : "s");
}

void render_pause(const struct command_result *r, struct buf *out)
{
    struct buf name = BUF_INIT;

    terminal_put_escaped(&name, r->inv->args[0], strlen(r->inv->args[0]));
    buf_put_str(out, buf_str(&name));
    if (is_paused(r->answer)) {
        describe_paused_lock(r->answer, r->inv->args[0], out);
    } else {
        describe_resumed_lock(r->answer, out);
    }
    buf_done(&name);
}
