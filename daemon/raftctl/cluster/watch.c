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

static int print_state_change(const struct ctl *ctl, const struct admin_reply *reply,
                              struct ctl_error *e)
{
    struct buf line = BUF_INIT;

    if (ctl->prints_json) {
        buf_put(&line, reply->json->data, reply->json->size);
        buf_put_u8(&line, '\n');
    } else {
        json_t *change = client_parse_reply(reply);
        const uint64_t now_ms = mono_wall_ms();
        buf_printf(&line, "%s  ", human_time_text(now_ms, now_ms).text);
        render_watch_line(change, &line);
        json_decref(change);
    }
    return ctl_print_and_free(&line, e);
}

int watch_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    uint64_t deadline = ctl_deadline_in(ctl->timeout_ms + CTL_GRACE_MS);
    struct admin_reply reply;
    uint64_t id;
    int code = lock_state_check_name(inv, e);

    code = code ? code
                : client_open(ctl->socket_path, ctl_deadline_in(ctl->timeout_ms), &ctl->client, e);
    code = code ? code : subscribe_to_lock_or_leader(ctl, inv->text[OPT_LOCK], true, &id, e);
    if (code == 0) {
        client_watch_output_pipe(ctl->client, STDOUT_FILENO);
    }
    while (code == 0 && (code = client_receive(ctl->client, deadline, &reply, e)) == 0) {
        if (reply.code) {
            code = command_fail_refused(inv->command, &reply, e);
        } else if (reply.json) {
            code = print_state_change(ctl, &reply, e);
        }
        if (code == 0 && !reply.has_more_replies) {
            code = ctl_fail(e, -RD_EDAEMON, "raftd at %s ended the stream: it is stopping",
                            ctl->socket_path);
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
        return answer_text_equals(change, "role", "voter");
    }
    return answer_text_equals(change, "state", "follower") ||
           answer_text_equals(change, "state", "candidate") ||
           answer_text_equals(change, "state", "leader") ||
           answer_text_equals(change, "state", "handing_over");
}

static bool is_this_node_leader(const json_t *change)
{
    if (json_is_boolean(json_object_get(change, "is_leader"))) {
        return answer_is_true(change, "is_leader") &&
               !answer_text_equals(change, "state", "handing_over");
    }
    return answer_text_equals(change, "state", "leader") &&
           answer_number(change, "lease_remaining_ms", 0) > 0;
}

bool wait_condition_is_met(enum wait_condition what, const json_t *change)
{
    if (what == WAIT_HAS_LEADER) {
        return json_is_object(json_object_get(change, "leader")) || lock_state_is_held(change);
    }
    return what == WAIT_LEADER ? is_this_node_leader(change)
                               : what == WAIT_VOTER && is_voter(change);
}

uint64_t wait_catch_up_index(const json_t *status)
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
    enum wait_condition condition;
    const char *lock_name; /* NULL if the condition is about raftd's leader or this node */
    uint64_t wait_began_at, deadline; /* ms */
    uint64_t watch_request_id, status_request_id;
    bool needs_status_polling; /* the watch stream is not enough, so `status` is polled too */
    bool awaits_status_reply;
    uint64_t next_status_poll_at; /* ms */
    uint64_t catch_up_index;      /* the index that this node has to apply; 0: not known yet */
    char last_state_text[1024];   /* the last state of this node, as text */
    uint32_t last_leader_id;      /* the leader in that state; 0 if none */
    struct progress_line progress;
    struct buf progress_text; /* progress to print on stderr */
    bool is_condition_met;
    bool was_permission_denied; /* permission was refused once */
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
                       ctl_options[OPT_FOR].choices[w->condition],
                       w->lock_name ? "locks" : "status");
    }
    progress_set_waiting_text(&w->progress, words);
    progress_tick(&w->progress, mono_now_ms(), &w->progress_text);
    ctl_print_stderr(&w->progress_text);
}

static void remember_state(struct condition_wait *w, const json_t *answer)
{
    struct buf line = BUF_INIT;

    state_put_summary(answer, &line);
    w->last_leader_id = (uint32_t)answer_number(json_object_get(answer, "leader"), "id", 0);
    (void)snprintf(w->last_state_text, sizeof w->last_state_text, "%s", buf_str(&line));
    buf_done(&line);
}

static void handle_status(struct condition_wait *w, const json_t *status)
{
    w->awaits_status_reply = false;
    w->next_status_poll_at = mono_now_ms() + STATUS_EVERY_MS;
    if (w->lock_name) {
        return;
    }
    if (w->catch_up_index == 0) {
        w->catch_up_index = wait_catch_up_index(status);
    }
    w->is_condition_met =
        w->catch_up_index && answer_number(status, "applied_index", 0) >= w->catch_up_index;
    remember_state(w, status);
    if (w->catch_up_index && !w->is_condition_met) {
        size_t used = strlen(w->last_state_text);
        (void)snprintf(w->last_state_text + used, sizeof w->last_state_text - used,
                       ", applied %" PRIu64 " of %" PRIu64,
                       answer_number(status, "applied_index", 0), w->catch_up_index);
    }
}

/* Returns an error if this node has been removed, so that the condition can never be met, and
 * otherwise 0. No other state is final: an empty node can be added, and a learner can be
 * promoted. */
static int fail_if_removed(const struct condition_wait *w, const json_t *answer,
                           struct ctl_error *e)
{
    return answer_text_equals(answer, "state", "removed")
               ? ctl_fail(e, -RD_EREMOVED, "cannot wait for %s: this node was %s",
                          ctl_options[OPT_FOR].choices[w->condition],
                          answer_text_or_dash(answer, "reason"))
               : 0;
}

static int handle_reply(struct condition_wait *w, const struct admin_reply *reply,
                        struct ctl_error *e)
{
    if (reply->code) {
        int code = command_fail_refused(w->command, reply, e);
        /* raftd is stopping, or has too many connections. */
        return code == -RD_ENOT_READY || client_is_connection_refusal(reply) ? -RD_EDAEMON : code;
    }
    w->connection_error.code = 0;
    show_progress(w, true);
    json_t *answer = client_parse_reply(reply);
    if (w->awaits_status_reply && reply->id == w->status_request_id) {
        handle_status(w, answer);
    } else if (w->condition != WAIT_CAUGHT_UP) {
        w->is_condition_met = wait_condition_is_met(w->condition, answer);
        /* the node may have been removed */
        w->needs_status_polling = answer_text_equals(answer, "state", "out_of_touch");
        remember_state(w, answer);
    }
    const int code = w->is_condition_met ? 0 : fail_if_removed(w, answer, e);
    json_decref(answer);
    if (!w->is_condition_met && reply->id == w->watch_request_id && !reply->has_more_replies) {
        return ctl_fail(e, -RD_EDAEMON, "raftd at %s ended the stream: it is stopping",
                        w->ctl->socket_path);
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
    bool asks = w->needs_status_polling && !w->awaits_status_reply;
    uint64_t until = mono_earlier(w->deadline, progress_next_tick_at(&w->progress));
    struct admin_reply reply;

    if (asks) {
        until = mono_earlier(until, w->next_status_poll_at);
    }
    progress_tick(&w->progress, mono_now_ms(), &w->progress_text);
    ctl_print_stderr(&w->progress_text);
    if (asks && mono_now_ms() >= w->next_status_poll_at) {
        w->awaits_status_reply = true;
        return map_send_error(client_send_without_args(w->ctl->client, "status", w->ctl->timeout_ms,
                                                       ctl_deadline_in(w->ctl->timeout_ms),
                                                       &w->status_request_id, e));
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

static int connect_and_subscribe(struct condition_wait *w, struct ctl_error *e)
{
    uint64_t until = mono_earlier(w->deadline, mono_now_ms() + RETRY_EVERY_MS);
    int code = client_open(w->ctl->socket_path, until, &w->ctl->client, e);

    if (code == -RD_EPERMISSION && !w->was_permission_denied) {
        w->was_permission_denied =
            true; /* a new socket gets its mode a moment after raftd has made it */
        return -RD_EDAEMON;
    }
    return code ? code
                : map_send_error(subscribe_to_lock_or_leader(w->ctl, w->lock_name, false,
                                                             &w->watch_request_id, e));
}

/* Closes the connection to an unreachable raftd, and sleeps before the next attempt. Returns 0, or
 * -RD_ETIMEOUT after the deadline. */
static int disconnect_and_sleep(struct condition_wait *w, struct ctl_error *e)
{
    uint64_t now = mono_now_ms();

    w->connection_error = *e;
    client_close(&w->ctl->client);
    w->awaits_status_reply = false;
    w->last_state_text[0] = 0;
    w->last_leader_id = 0;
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
    const char *why = w->connection_error.code ? w->connection_error.message : w->last_state_text;

    if (!why[0]) {
        return e->code;
    }
    (void)ctl_fail(e, w->connection_error.code ? w->connection_error.code : -RD_ETIMEOUT,
                   "waited for %s for %s: %s", ctl_options[OPT_FOR].choices[w->condition],
                   human_duration_text(mono_now_ms() - w->wait_began_at).text, why);
    e->leader_id = w->last_leader_id;
    return e->code;
}

static int print_time_waited(const struct condition_wait *w, struct ctl_error *e)
{
    uint64_t waited_ms = mono_now_ms() - w->wait_began_at;

    if (w->ctl->prints_json) {
        return ctl_printf(e, "{\"waited_ms\":%" PRIu64 "}\n", waited_ms);
    }
    return ctl_printf(e, "%s after %s\n", ctl_options[OPT_FOR].choices[w->condition],
                      human_duration_text(waited_ms).text);
}

int wait_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct condition_wait w = {.ctl = ctl,
                               .command = inv->command,
                               .condition = (enum wait_condition)inv->number[OPT_FOR],
                               .lock_name = inv->text[OPT_LOCK],
                               .needs_status_polling = inv->number[OPT_FOR] == WAIT_CAUGHT_UP,
                               .wait_began_at = mono_now_ms(),
                               .deadline = ctl_deadline_in(ctl->timeout_ms)};
    int code = lock_state_check_name(inv, e);

    if (code) {
        return code;
    }
    if (w.lock_name && w.condition != WAIT_HAS_LEADER && w.condition != WAIT_LEADER) {
        return ctl_fail(
            e, -RD_EUSAGE,
            "--for %s is about this node, not about a lock: with --lock, give has-leader or leader",
            ctl_options[OPT_FOR].choices[w.condition]);
    }
    progress_begin(&w.progress, command_progress_style(ctl, w.command), w.wait_began_at);
    show_progress(&w, true);
    while (code == 0 && !w.is_condition_met) {
        code = ctl->client ? wait_step(&w, e) : connect_and_subscribe(&w, e);
        if (code == -RD_EDAEMON) {
            code = disconnect_and_sleep(&w, e);
        }
    }
    code = code == -RD_ETIMEOUT ? fail_with_timeout(&w, e) : code;
    progress_end(&w.progress, &w.progress_text);
    ctl_print_stderr(&w.progress_text);
    return code ? code : print_time_waited(&w, e);
}
