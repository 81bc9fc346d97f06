/* raftd decides whether the job is due (native/once.c). raftctl asks without the lock first, so the
 * other hosts do not wait for the runner. It never waits in the lock's line, because the start of a run
 * would not wake it there. */
#include "raftctl/sidecar/once.h"

#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/entropy.h"
#include "base/human.h"
#include "raftctl/client/answer.h"
#include "raftctl/client/call.h"
#include "raftctl/client/client.h"
#include "raftctl/client/holders.h"
#include "raftctl/client/output.h"
#include "raftctl/sidecar/addon.h"
#include "raftctl/sidecar/exec.h"

enum {
    RETRY_MS = 100,
    PAUSE_MS_MIN = 10, /* between two questions while the lock is held */
    PAUSE_MS_MAX = 1000,
    WAIT_MS_MIN = 30000, /* outlasts the lease of a dead holder, however short the period is */
    SLOW_MS = 2000,
    RECORD_MS_MIN = 250, /* for a faster host to record its start */
    RECORD_MS_MAX = 2000,
};

struct once {
    struct addon addon;
    struct ctl *ctl;
    const struct invocation *inv;
    struct blob *name;
    struct admin_run run;
    mono_ms fired_at;
    mono_ms
        recorded_by; /* a host that was faster has recorded its start; 0: no try of the lock yet */
    bool has_begun;  /* raftd has confirmed that this process runs the job */
};

/* ---- Requests ---- */

/* Repeats the request until raftd answers it, or until the deadline. NULL: see the error. */
static json_t *ask(struct once *o, struct admin_request request, mono_ms deadline,
                   struct ctl_error *e)
{
    for (;;) {
        const mono_ms now = mono_now_ms();

        request.key = o->name;
        request.run = o->run;
        request.run.elapsed_ms = now - o->fired_at;
        request.timeout_ms = (uint32_t)mono_later(mono_left(now, deadline), RETRY_MS);
        json_t *answer = command_ask_json(o->ctl, o->inv->command, &request, e);
        client_close(&o->ctl->client);
        if (answer || !holder_may_pass(e->code) || ctl_deadline(RETRY_MS) >= deadline) {
            return answer;
        }
        (void)poll(NULL, 0, RETRY_MS);
    }
}

static bool says(const json_t *answer, const char *verdict)
{
    return strcmp(answer_or_dash(answer, "verdict"), verdict) == 0;
}

/* ---- Under the lock ---- */

/* Nothing is renewed meanwhile, so half of the lease's time is left for the start. */
static int won(struct addon *a, struct holder *h, const struct spawn *how, struct ctl_error *e)
{
    struct once *o = (struct once *)a;
    const struct admin_request request = {
        .command = "begin-run", .fence_set = true, .fence = h->deadline.fence};
    const uint64_t left_ms = mono_left(mono_now_ms(), deadline_term_at(&h->deadline));
    json_t *answer = ask(o, request, ctl_deadline(left_ms / 2), e);

    (void)how;
    if (!answer) {
        return e->code;
    }
    o->has_begun = says(answer, "due");
    json_decref(answer);
    if (o->has_begun && mono_now_ms() + RETRY_MS >= deadline_term_at(&h->deadline)) {
        o->has_begun = false;
        return ctl_fail(e, -RD_ETIMEOUT, "raftd answered too late for the lease: raise --ttl");
    }
    return o->has_begun ? 0 : ADDON_SKIP;
}

static int ended(struct addon *a, struct holder *h, const struct job *j, int result,
                 struct ctl_error *e)
{
    struct once *o = (struct once *)a;
    struct ctl_error why;

    o->run.status = (uint32_t)(result >= 0 ? result : e->status ? e->status : EXEC_FAILED);
    o->run.not_started = !j->gone || j->failure || j->not_run || j->late;
    json_t *answer = ask(o, (struct admin_request){.command = "end-run"},
                         ctl_deadline(o->ctl->timeout_ms), &why);
    if (!answer) {
        ctl_warn("once", "the end of this run may not be recorded, so --retry may repeat it: %s",
                 why.message);
    } else if (h->lock.end == LOCK_END_DIED && !j->forsaken) { /* the record has the status */
        h->lock.end = LOCK_END_RELEASED;
    }
    json_decref(answer);
    return result;
}

/* As `raftctl -q lock --wait-timeout 0`. The time that it takes shows how slow the cluster is. */
static int try_lock(struct once *o, struct ctl_error *e)
{
    struct ctl quiet = *o->ctl;
    struct invocation inv = *o->inv;
    const mono_ms began = mono_now_ms();
    sigset_t mask;

    quiet.quiet = true;
    inv.set[OPT_WAIT_TIMEOUT] = true;
    inv.number[OPT_WAIT_TIMEOUT] = 0;
    (void)pthread_sigmask(SIG_BLOCK, NULL, &mask);
    int code = lock_run_with(&quiet, &inv, &o->addon, e);
    o->recorded_by =
        ctl_deadline(mono_earlier(RECORD_MS_MIN + 4 * (mono_now_ms() - began), RECORD_MS_MAX));
    if (!o->has_begun) {
        (void)pthread_sigmask(SIG_SETMASK, &mask, NULL);
    }
    return code;
}

/* ---- Until the job has run, here or elsewhere ---- */

enum step { FINISHED, ASKS_AGAIN, WAITS_FOR_RUN, WAITS_FOR_LOCK, FAILED_FOR_NOW };

static void warn_of_clock(const struct once *o, const json_t *last)
{
    const uint64_t then = answer_number(last, "began_ms", 0), now = o->run.fired_ms;

    ctl_warn("once",
             "this host's clock is %s %s the last run, which was on member %u. The job runs here "
             "only if no host runs it for a whole period: correct the clock that is wrong",
             human_duration_text(now > then ? now - then : then - now).text,
             now > then ? "after" : "before", (unsigned)answer_number(last, "member", 0));
}

static enum step take_lock(struct once *o, int *result, struct ctl_error *e)
{
    *result = try_lock(o, e);
    if (o->has_begun) {
        return FINISHED;
    }
    if (*result == 0 || e->status == EXEC_WAITED) { /* another client was faster */
        return *result ? WAITS_FOR_LOCK : ASKS_AGAIN;
    }
    return holder_may_pass(*result) || *result == -RD_ESTALE_FENCE ? FAILED_FOR_NOW : FINISHED;
}

/* The first try does not depend on `held`, so that a lock around this command is noticed. */
static enum step take_step(struct once *o, int *result, struct ctl_error *e)
{
    json_t *answer =
        ask(o, (struct admin_request){.command = "begin-run"}, ctl_deadline(o->ctl->timeout_ms), e);
    const bool is_due = says(answer, "due"), waits = says(answer, "wait");
    const bool is_held = json_is_true(json_object_get(answer, "held"));

    *result = answer ? 0 : e->code;
    if (says(answer, "other_clock")) {
        warn_of_clock(o, json_object_get(answer, "last"));
    }
    json_decref(answer);
    if (is_due) {
        return is_held && o->recorded_by ? WAITS_FOR_LOCK : take_lock(o, result, e);
    }
    return waits ? WAITS_FOR_RUN : FINISHED;
}

static int waited_enough(const struct once *o, struct ctl_error *e)
{
    (void)ctl_fail(e, -RD_ETIMEOUT,
                   "the job is due, but an earlier run or another client still holds its lock "
                   "after %s: see raftctl holder %s",
                   human_duration_text(mono_now_ms() - o->fired_at).text, o->inv->args[0]);
    e->status = EXEC_WAITED;
    return e->code;
}

/* After a period, the next timers take over. */
static uint64_t longest_wait(const struct once *o)
{
    const uint64_t limit = mono_later(o->run.every_ms, WAIT_MS_MIN);

    return o->inv->set[OPT_WAIT_TIMEOUT] ? mono_earlier(o->inv->number[OPT_WAIT_TIMEOUT], limit)
                                         : limit;
}

static int run_if_due(struct once *o, struct ctl_error *e)
{
    const mono_ms waits_until = o->fired_at + longest_wait(o);
    mono_ms tells_at = isatty(STDERR_FILENO) ? o->fired_at + SLOW_MS : UINT64_MAX;
    mono_ms fails_at = 0;
    int result;

    for (uint64_t pause = PAUSE_MS_MIN;; pause = mono_earlier(2 * pause, PAUSE_MS_MAX)) {
        const enum step step = take_step(o, &result, e);
        const mono_ms now = mono_now_ms(), lock_until = mono_later(waits_until, o->recorded_by);

        if (step != FAILED_FOR_NOW) {
            fails_at = 0;
        } else if (!fails_at) {
            fails_at = now + o->ctl->timeout_ms;
        }
        if (step == FINISHED || (fails_at && now >= fails_at) ||
            (step == WAITS_FOR_RUN && now >= waits_until)) {
            return result;
        }
        if (step == WAITS_FOR_LOCK && now >= lock_until) {
            return waited_enough(o, e);
        }
        if (now >= tells_at && !fails_at) {
            ctl_note(o->ctl, "raftctl: once: waiting until the holder of the lock has finished");
            tells_at = UINT64_MAX;
        }
        (void)poll(NULL, 0,
                   (int)(now < lock_until ? mono_earlier(pause, lock_until - now) : pause));
    }
}

/* ---- The command ---- */

/* A host without the program leaves the period to the others. */
static int look_for(const char *program, struct ctl_error *e)
{
    const int error = spawn_look(program);

    if (!error) {
        return 0;
    }
    (void)ctl_fail(e, spawn_status(error) == SPAWN_NOT_FOUND ? -RD_ENOT_FOUND : -RD_EINVALID,
                   "cannot run %s: %s. The job is left to the other hosts", program,
                   err_text(-error));
    e->status = spawn_status(error);
    return e->code;
}

int once_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    static const struct addon_kind kind = {.won = won, .ended = ended};
    struct once o = {.addon = {.kind = &kind, .fd = -1},
                     .ctl = ctl,
                     .inv = inv,
                     .run = {.every_ms = inv->number[OPT_EVERY],
                             .fired_ms = mono_wall_ms(),
                             .retry = inv->set[OPT_RETRY]},
                     .fired_at = mono_now_ms()};
    const char *given = ctl->socket;

    entropy_fill(&o.run.id, sizeof o.run.id);
    o.run.id |= 1U;
    char *socket = mem_strdup(given); /* spawn_rename() overwrites the command line */
    ctl->socket = socket;
    int code = lock_name_read(inv->args[0], &o.name, e);
    code = code ? code : look_for(inv->rest[0], e);
    code = code ? code : run_if_due(&o, e);
    ctl->socket = given;
    mem_free(socket);
    blob_unref(o.name);
    if (code < 0 && !e->status) {
        e->status = EXEC_FAILED;
    }
    return code;
}
