#include "raftctl/cluster/watch.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "base/human.h"
#include "base/mono.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/client.h"
#include "client/ctl.h"
#include "client/error.h"
#include "client/output.h"
#include "client/wait.h"
#include "raftctl/cluster/lock_state.h"
#include "raftctl/cluster/status.h"

enum { STATUS_EVERY_MS = 100, RETRY_EVERY_MS = 100 };

/* ---- watch ---- */

static int print_change(const struct ctl *ctl, const struct admin_reply *reply, struct ctl_error *e)
{
    struct buf line = BUF_INIT;

    if (ctl->json) {
        buf_put(&line, reply->json->data, reply->json->size);
        buf_put_u8(&line, '\n');
    } else {
        json_t *change = client_json(reply);
        const uint64_t now_ms = mono_wall_ms();
        buf_printf(&line, "%s  ", human_time_text(now_ms, now_ms).text);
        render_watch(change, &line);
        json_decref(change);
    }
    return ctl_print(&line, e);
}

int watch_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    uint64_t deadline = ctl_deadline(ctl->timeout_ms + CTL_GRACE_MS);
    struct admin_reply reply;
    uint64_t id;
    int code = lock_state_check_name(inv, e);

    code = code ? code : client_open(ctl->socket, ctl_deadline(ctl->timeout_ms), &ctl->client, e);
    code = code ? code : lock_state_watch(ctl, inv->text[OPT_LOCK], true, &id, e);
    if (code == 0) {
        client_watch_output_pipe(ctl->client, STDOUT_FILENO);
    }
    while (code == 0 && (code = client_receive(ctl->client, deadline, &reply, e)) == 0) {
        if (reply.code) {
            code = command_fail_refused(inv->command, &reply, e);
        } else if (reply.json) {
            code = print_change(ctl, &reply, e);
        }
        if (code == 0 && !reply.more) {
            code = ctl_fail(e, -RD_EDAEMON, "raftd at %s ended the stream: it is stopping",
                            ctl->socket);
        }
        admin_reply_done(&reply);
        deadline = UINT64_MAX; /* from now on, no message means that nothing has changed */
    }
    if (code == -EPIPE) {
        (void)raise(SIGPIPE); /* as the next write would have done */
    }
    return code;
}

/* ---- wait ---- */

static bool is_voter(const json_t *change)
{
    if (answer_text(change, "role")) {
        return answer_is(change, "role", "voter");
    }
    return answer_is(change, "state", "follower") || answer_is(change, "state", "candidate") ||
           answer_is(change, "state", "leader") || answer_is(change, "state", "handing_over");
}

static bool leads(const json_t *change)
{
    if (json_is_boolean(json_object_get(change, "is_leader"))) {
        return answer_is_true(change, "is_leader") && !answer_is(change, "state", "handing_over");
    }
    return answer_is(change, "state", "leader") &&
           answer_number(change, "lease_remaining_ms", 0) > 0;
}

bool wait_is_met(enum wait_for what, const json_t *change)
{
    if (what == WAIT_HAS_LEADER) {
        return json_is_object(json_object_get(change, "leader")) || lock_state_is_held(change);
    }
    return what == WAIT_LEADER ? leads(change) : what == WAIT_VOTER && is_voter(change);
}

uint64_t wait_target_index(const json_t *status)
{
    uint64_t self = answer_number(json_object_get(status, "node"), "id", 0);
    uint64_t target = answer_number(status, "commit_index", 0);

    if (!json_is_object(json_object_get(status, "leader"))) {
        return 0;
    }
    ANSWER_FOREACH (m, json_object_get(status, "members")) {
        uint64_t match = answer_number(m, "match_index", 0);
        if (answer_number(m, "id", 0) == self && match + answer_number(m, "lag", 0) > target) {
            target = match + answer_number(m, "lag", 0);
        }
    }
    return target;
}

struct condition_wait {
    struct ctl *ctl;
    const struct command *command;
    enum wait_for what;
    const char *lock;           /* NULL if the condition is about raftd's leader or this node */
    uint64_t started, deadline; /* ms */
    uint64_t watch_id, status_id;
    bool needs_status; /* the watch stream is not enough, so `status` is polled too */
    bool status_open;
    uint64_t status_due; /* ms */
    uint64_t target;     /* the index that this node has to apply; 0: not known yet */
    char last[1024];     /* the last state of this node, as text */
    uint32_t leader;     /* the leader in that state; 0 if none */
    struct progress_line progress;
    struct buf progress_text; /* progress to print on stderr */
    bool met;
    bool refused; /* permission was refused once */
    struct ctl_error
        connection_error; /* why raftd is unreachable; code 0 if it has answered since */
};

/* Shows on a terminal what the command waits for. `answers` is false if raftd is unreachable. The
 * line is overwritten, so it has to be shorter than the terminal's width. */
static void show_progress(struct condition_wait *w, bool answers)
{
    char words[80] = "waiting for raftd, which does not answer (systemctl status raftd) ...";

    if (answers) {
        (void)snprintf(words, sizeof words, "waiting for %s (see raftctl %s) ...",
                       ctl_options[OPT_FOR].choices[w->what], w->lock ? "locks" : "status");
    }
    progress_set_waiting_text(&w->progress, words);
    progress_tick(&w->progress, mono_now_ms(), &w->progress_text);
    ctl_print_stderr(&w->progress_text);
}

static void remember_state(struct condition_wait *w, const json_t *answer)
{
    struct buf line = BUF_INIT;

    state_put_summary(answer, &line);
    w->leader = (uint32_t)answer_number(json_object_get(answer, "leader"), "id", 0);
    (void)snprintf(w->last, sizeof w->last, "%s", buf_str(&line));
    buf_done(&line);
}

static void handle_status(struct condition_wait *w, const json_t *status)
{
    w->status_open = false;
    w->status_due = mono_now_ms() + STATUS_EVERY_MS;
    if (w->lock) {
        return;
    }
    if (w->target == 0) {
        w->target = wait_target_index(status);
    }
    w->met = w->target && answer_number(status, "applied_index", 0) >= w->target;
    remember_state(w, status);
    if (w->target && !w->met) {
        size_t used = strlen(w->last);
        (void)snprintf(w->last + used, sizeof w->last - used, ", applied %" PRIu64 " of %" PRIu64,
                       answer_number(status, "applied_index", 0), w->target);
    }
}

/* Returns an error if this node has been removed, so that the condition can never be met, and
 * otherwise 0. No other state is final: an empty node can be added, and a learner can be
 * promoted. */
static int fail_if_removed(const struct condition_wait *w, const json_t *answer,
                           struct ctl_error *e)
{
    return answer_is(answer, "state", "removed")
               ? ctl_fail(e, -RD_EREMOVED, "cannot wait for %s: this node was %s",
                          ctl_options[OPT_FOR].choices[w->what], answer_or_dash(answer, "reason"))
               : 0;
}

static int handle_reply(struct condition_wait *w, const struct admin_reply *reply,
                        struct ctl_error *e)
{
    if (reply->code) {
        int code = command_fail_refused(w->command, reply, e);
        /* raftd is stopping, or has too many connections. */
        return code == -RD_ENOT_READY || client_is_refusal(reply) ? -RD_EDAEMON : code;
    }
    w->connection_error.code = 0;
    show_progress(w, true);
    json_t *answer = client_json(reply);
    if (w->status_open && reply->id == w->status_id) {
        handle_status(w, answer);
    } else if (w->what != WAIT_CAUGHT_UP) {
        w->met = wait_is_met(w->what, answer);
        /* the node may have been removed */
        w->needs_status = answer_is(answer, "state", "out_of_touch");
        remember_state(w, answer);
    }
    const int code = w->met ? 0 : fail_if_removed(w, answer, e);
    json_decref(answer);
    if (!w->met && reply->id == w->watch_id && !reply->more) {
        return ctl_fail(e, -RD_EDAEMON, "raftd at %s ended the stream: it is stopping",
                        w->ctl->socket);
    }
    return code;
}

/* Maps the result of sending a request: any error but a timeout becomes -RD_EDAEMON. raftd never
 * refuses these requests, so an error means that it refused the connection. */
static int map_send_error(int code)
{
    return code == 0 || code == -RD_ETIMEOUT ? code : -RD_EDAEMON;
}

/* Does one step of the wait: sends a `status` request if one is due, and otherwise handles one
 * reply. */
static int wait_step(struct condition_wait *w, struct ctl_error *e)
{
    bool asks = w->needs_status && !w->status_open;
    uint64_t until = mono_earlier(w->deadline, progress_due(&w->progress));
    struct admin_reply reply;

    if (asks) {
        until = mono_earlier(until, w->status_due);
    }
    progress_tick(&w->progress, mono_now_ms(), &w->progress_text);
    ctl_print_stderr(&w->progress_text);
    if (asks && mono_now_ms() >= w->status_due) {
        w->status_open = true;
        return map_send_error(client_send_name(w->ctl->client, "status", w->ctl->timeout_ms,
                                               ctl_deadline(w->ctl->timeout_ms), &w->status_id, e));
    }
    int code = client_receive(w->ctl->client, until, &reply, e);
    if (code == -RD_ETIMEOUT) {
        return mono_now_ms() < w->deadline ? 0 : code;
    }
    if (code == 0) {
        code = handle_reply(w, &reply, e);
        admin_reply_done(&reply);
    }
    return code;
}

static int connect_again(struct condition_wait *w, struct ctl_error *e)
{
    uint64_t until = mono_earlier(w->deadline, mono_now_ms() + RETRY_EVERY_MS);
    int code = client_open(w->ctl->socket, until, &w->ctl->client, e);

    if (code == -RD_EPERMISSION && !w->refused) {
        w->refused = true; /* a new socket gets its mode a moment after raftd has made it */
        return -RD_EDAEMON;
    }
    return code ? code : map_send_error(lock_state_watch(w->ctl, w->lock, false, &w->watch_id, e));
}

/* Closes the connection to an unreachable raftd, and sleeps before the next attempt. Returns 0, or
 * -RD_ETIMEOUT after the deadline. */
static int wait_for_raftd(struct condition_wait *w, struct ctl_error *e)
{
    uint64_t now = mono_now_ms();

    w->connection_error = *e;
    client_close(&w->ctl->client);
    w->status_open = false;
    w->last[0] = 0;
    w->leader = 0;
    if (now >= w->deadline) {
        return -RD_ETIMEOUT;
    }
    show_progress(w, false);
    (void)wait_before_retry(w->deadline, RETRY_EVERY_MS);
    return 0;
}

/* Fills `e` with the timeout error, including the last known state, and returns its code. On entry,
 * `e` has the last error. */
static int fail_with_timeout(struct condition_wait *w, struct ctl_error *e)
{
    const char *why = w->connection_error.code ? w->connection_error.message : w->last;

    if (!why[0]) {
        return e->code;
    }
    (void)ctl_fail(e, w->connection_error.code ? w->connection_error.code : -RD_ETIMEOUT,
                   "waited for %s for %s: %s", ctl_options[OPT_FOR].choices[w->what],
                   human_duration_text(mono_now_ms() - w->started).text, why);
    e->leader = w->leader;
    return e->code;
}

static int print_waited(const struct condition_wait *w, struct ctl_error *e)
{
    uint64_t waited_ms = mono_now_ms() - w->started;

    if (w->ctl->json) {
        return ctl_printf(e, "{\"waited_ms\":%" PRIu64 "}\n", waited_ms);
    }
    return ctl_printf(e, "%s after %s\n", ctl_options[OPT_FOR].choices[w->what],
                      human_duration_text(waited_ms).text);
}

int wait_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct condition_wait w = {.ctl = ctl,
                               .command = inv->command,
                               .what = (enum wait_for)inv->number[OPT_FOR],
                               .lock = inv->text[OPT_LOCK],
                               .needs_status = inv->number[OPT_FOR] == WAIT_CAUGHT_UP,
                               .started = mono_now_ms(),
                               .deadline = ctl_deadline(ctl->timeout_ms)};
    int code = lock_state_check_name(inv, e);

    if (code) {
        return code;
    }
    if (w.lock && w.what != WAIT_HAS_LEADER && w.what != WAIT_LEADER) {
        return ctl_fail(
            e, -RD_EUSAGE,
            "--for %s is about this node, not about a lock: with --lock, give has-leader or leader",
            ctl_options[OPT_FOR].choices[w.what]);
    }
    progress_begin(&w.progress, command_progress_style(ctl, w.command), w.started);
    show_progress(&w, true);
    while (code == 0 && !w.met) {
        code = ctl->client ? wait_step(&w, e) : connect_again(&w, e);
        if (code == -RD_EDAEMON) {
            code = wait_for_raftd(&w, e);
        }
    }
    code = code == -RD_ETIMEOUT ? fail_with_timeout(&w, e) : code;
    progress_end(&w.progress, &w.progress_text);
    ctl_print_stderr(&w.progress_text);
    return code ? code : print_waited(&w, e);
}
