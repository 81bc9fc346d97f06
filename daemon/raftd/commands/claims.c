/* The commands of applications that follow the leader, and the claims to lead that they get. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/human.h"
#include "base/log.h"
#include "core/node/locks/lock_end.h"
#include "raftd/commands/commands.h"

static bool is_outranked(const struct server *s, struct admin_call *call)
{
    return node_is_outranked(s->node, admin_call_application(call),
                             admin_call_has_permission(call, ADMIN_CHANGE));
}

/* Records that this client is being given the claim to lead in `p`, if there is one. An exec
 * becomes a holder, which can release its claim early. */
static void record_claim(struct server *s, struct admin_call *call, const struct node_public *p)
{
    mono_ms until = s->now + p->lease_remaining_ms;

    if (!p->is_leader) {
        return;
    }
    if (admin_call_application(call)->is_exec &&
        holders_hold(&s->holders, admin_call_client(call), s->now, until,
                     is_outranked(s, call) ? 0 : admin_call_application(call)->grace_ms)) {
        node_claim_held(s->node);
    } else {
        show_record_claim(s, p);
    }
}

/* ---- Which node leads ---- */

static void answer_leader(struct server *s, struct command_slot *slot)
{
    const struct node_public *p = &s->view;
    const struct report_leader leader = show_leader(s, p);

    if (p->leader == 0) {
        commands_reply_error(s, slot, -RD_ENO_LEADER,
                             p->reason[0] ? p->reason : "no leader is known");
        return;
    }
    report_put_leader(&s->json, p, &leader);
    commands_reply(s, slot, &s->json);
}

static void answer_is_leader(struct server *s, struct command_slot *slot)
{
    struct node_public now = s->view;

    /* A script may trust the exit status alone for one short command. */
    if (now.state == NODE_HANDING_OVER) {
        now.is_leader = false;
        now.lease_remaining_ms = 0;
    }
    record_claim(s, slot->call, &now);
    report_put_is_leader(&s->json, &now);
    commands_reply(s, slot, &s->json);
}

/* ---- Holders ---- */

static void withhold_claim(struct node_public *p, const char *why)
{
    p->is_leader = false;
    p->lease_remaining_ms = 0;
    (void)snprintf(p->reason, sizeof p->reason, "%s", why);
}

/* Withholds the claim from an exec that waits for its name, and returns true for such an exec. */
static bool withhold_from_duplicate(const struct server *s, struct admin_call *call,
                                    struct node_public *p)
{
    const struct named_exec *exec = holders_exec(&s->holders, admin_call_client(call));
    char why[sizeof p->reason];

    if (!exec || exec->has_name) {
        return false;
    }
    const struct named_exec *rival = holders_rival(&s->holders, exec, s->now);
    (void)snprintf(why, sizeof why,
                   "another exec --name %.64s of this user runs on this host (pid %" PRIu32
                   "). To run both, give each its own name",
                   exec->name, rival ? rival->pid : 0);
    withhold_claim(p, why);
    return true;
}

/* Returns the name of what keeps this exec from getting its full grace time, or NULL if nothing
 * does. exec prints the text after "Raise", and keeps 63 bytes of it. */
static const char *stop_limit(const struct server *s, struct node_stop stop,
                              struct admin_call *call)
{
    if (is_outranked(s, call)) {
        return node_application_counts(s->node, admin_call_application(call))
                   ? "its rank: add its user to the [admin] group of raftd.conf"
                   : "its rank: add its --name to [cluster] applications";
    }
    if (stop.time_ms >= admin_call_application(call)->grace_ms) {
        return NULL;
    }
    return stop.is_shutdown ? "shutdown_transfer_timeout in raftd.conf"
                            : "the --timeout of the command that hands over";
}

/* Answers `hold` with a claim to lead, or with the reason why there is none. It gives no new claim
 * during a handover or a stop, which would have to wait for its release. */
static void answer_hold(struct server *s, struct command_slot *slot)
{
    const struct node_stop stop = node_stop_of_holders(s->node);
    struct report_hold hold = {.self = s->config->node_id, .cluster = calls_cluster(&s->calls)};
    struct node_public now;

    node_public_for_holder(s->node, s->now, &now);
    if (s->draining) {
        withhold_claim(&now, "this raftd is stopping");
    } else if (withhold_from_duplicate(s, slot->call, &now)) {
        hold.is_duplicate = true;
    } else if ((stop.is_asked || now.state == NODE_HANDING_OVER) && now.is_leader &&
               !commands_client_has_claim(s, admin_call_client(slot->call))) {
        withhold_claim(&now, "its leadership is about to end");
    } else if (stop.is_asked && now.is_leader) {
        hold.is_stopping = true;
        hold.stop_limit = stop_limit(s, stop, slot->call);
    }
    record_claim(s, slot->call, &now);
    admin_call_application(slot->call)->has_claim = now.is_leader;
    admin_call_application(slot->call)->had_claim |= now.is_leader;
    hold.counts = node_application_counts(s->node, admin_call_application(slot->call));
    report_put_hold(&s->json, &now, &hold);
    commands_reply(s, slot, &s->json);
}

/* Makes the client an instance of its application. */
static int begin_instance(struct server *s, struct admin_call *call, const struct named_exec *exec)
{
    const bool is_privileged = admin_call_has_permission(call, ADMIN_CHANGE);
    struct application app = {.is_exec = true,
                              .rank = exec->is_timed  ? APPLICATION_TIMED
                                      : is_privileged ? APPLICATION_TRUSTED
                                                      : APPLICATION_OTHER,
                              .name = exec->name,
                              .command = exec->command,
                              .user = exec->uid,
                              .pid = exec->pid,
                              .client = exec->client,
                              .is_privileged = is_privileged};
    const int code = node_application_begin(s->node, &app);

    if (code == 0) {
        app.name = NULL;
        *admin_call_application(call) = app;
    } else {
        holders_end_exec(&s->holders, app.client, s->now);
    }
    return code;
}

/* Registers the client as an exec, and returns 0 or a negative code. If another exec has its name,
 * it does not become an instance yet, so the placement does not see it. */
static int begin_exec(struct server *s, struct admin_call *call, const struct admin_request *r)
{
    const struct credentials *who = admin_call_credentials(call);
    struct named_exec exec = {.client = admin_call_client(call),
                              .uid = who->uid,
                              .pid = (uint32_t)who->pid,
                              .command = (uint32_t)r->setup,
                              .is_timed = r->timed};

    if (r->key) {
        if (!application_is_name((const char *)r->key->data, r->key->size)) {
            return -RD_EINVALID;
        }
        memcpy(exec.name, r->key->data, r->key->size);
        holders_add_exec(&s->holders, &exec);
        if (!holders_take_name(&s->holders, exec.client, s->now)) {
            admin_call_application(call)->is_exec = true;
            return 0;
        }
    }
    return begin_instance(s, call, &exec);
}

static void run_hold(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;
    struct application *app = admin_call_application(call);
    const int code = app->is_present ? 0 : begin_exec(s, call, r);

    if (code) {
        admin_answer(call, code, 0,
                     code == -RD_EINVALID ? APPLICATION_NAME_RULE : APPLICATION_TOO_MANY_NAMES,
                     NULL, 0);
        return;
    }
    app->asked_at = s->now;
    app->grace_ms = r->grace_ms;
    app->start_ms = r->start_ms;
    if (app->is_present) {
        node_application_set_starting(s->node, app, r->starting || app->has_failed_check);
        node_application_fail_check(s->node, app, r->failing_ms);
        node_application_report(s->node, app, admin_request_facts(r));
    }
    commands_query(server, call, r);
}

/* Translates the reason in a `release` request into how the application has ended. Without a
 * reason, the program counts as finished, which does not move the leadership. */
static enum application_end end_of(uint32_t reason)
{
    const enum lock_end end = lock_end_from_client(reason);

    return end == LOCK_END_RELEASED                            ? APPLICATION_FINISHED
           : end == LOCK_END_STOPPED || end == LOCK_END_KILLED ? APPLICATION_STOPPED
                                                               : APPLICATION_FAILED;
}

static void run_release(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;

    if (r->reason == LOCK_END_KILLED && commands_client_has_claim(s, admin_call_client(call))) {
        node_record_kill(s->node);
        log_notice("raftd", "a program did not stop in time, and was killed",
                   LOG_I64("raftctl_pid", admin_call_credentials(call)->pid),
                   LOG_STR("do", "raise --grace of its raftctl exec"));
    }
    node_application_fail_check(s->node, admin_call_application(call), r->failing_ms);
    node_application_report(s->node, admin_call_application(call), admin_request_facts(r));
    node_application_end(s->node, admin_call_application(call), end_of(r->reason));
    if (holders_release(&s->holders, admin_call_client(call), s->now)) {
        node_claims_released(s->node);
    }
    holders_end_exec(&s->holders, admin_call_client(call), s->now);
    admin_answer(call, 0, 0, NULL, "{}", 2);
}

/* Ends the application of a client that has disconnected. A holder that leaves without a release
 * was killed. If its claim has already expired, it has given up on a raftd that did not answer in
 * time. */
void commands_client_gone(void *server, uint64_t client, struct application *app)
{
    struct server *s = server;
    const bool was_killed = commands_client_has_claim(s, client);

    if (was_killed || app->had_claim) {
        node_application_explain_end(s->node, app,
                                     was_killed ? CAUSE_RAFTCTL_DIED : CAUSE_CLAIM_LOST);
    }
    node_application_end(s->node, app, was_killed ? APPLICATION_FAILED : APPLICATION_STOPPED);
    holders_end_exec(&s->holders, client, s->now);
}

static void check_holder(void *server, struct application *app)
{
    struct server *s = server;

    node_application_check(s->node, app);
    if (!app->is_present) {
        holders_end_exec(&s->holders, app->client, s->now);
    }
}

bool commands_client_has_claim(void *server, uint64_t client)
{
    const struct server *s = server;

    return holders_is_holding(&s->holders, client, s->now);
}

/* ---- Jobs that wait for their descendants ---- */

/* Handles `note-wait`, which raises the problem that a job waits for its background processes. Any
 * user may send this request, and the problem is public, so only numbers from the client go into
 * its text. */
static void run_report_wait(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;
    char detail[PEER_DETAIL_SIZE];

    (void)snprintf(detail, sizeof detail,
                   "a job has exited, and its raftctl (pid %d) has been waiting for its background "
                   "processes for %s",
                   (int)admin_call_credentials(call)->pid,
                   human_duration_text(r->run.elapsed_ms).text);
    node_set_finding(s->node, PROBLEM_JOB_WAITS, detail);
    s->holders.job_waits_until = s->now + 3 * (mono_ms)ADMIN_RECORD_WAIT_MS;
    admin_answer(call, 0, 0, NULL, "{}", 2);
}

/* ---- Watches ---- */

static void put_watch(struct server *s, const struct node_public *p)
{
    const struct report_leader leader = show_leader(s, p);

    commands_text_reset(&s->json);
    report_put_watch(&s->json, p, &leader);
}

/* Returns true if what watchers see has changed since the last call, apart from values that always
 * change. */
static bool watch_differs(struct server *s)
{
    struct node_public steady = s->view;

    show_clear_volatile_fields(&steady);
    if (steady.state != NODE_FORMING && steady.state != NODE_JOINING) {
        steady.reason[0] = 0; /* the reason has a growing number of milliseconds */
    }
    put_watch(s, &steady);
    if (s->json.size == s->watch_seen.size &&
        memcmp(s->json.data, s->watch_seen.data, s->json.size) == 0) {
        return false;
    }
    s->watch_seen.size = 0;
    buf_put(&s->watch_seen, s->json.data, s->json.size);
    return true;
}

/* Sends the current leadership status to one watcher. An exec that would get no claim from `hold`
 * during a handover gets none from its stream either. */
static void send_watch_line(struct server *s, const struct command_slot *slot)
{
    struct node_public view = s->view;
    const bool is_duplicate = withhold_from_duplicate(s, slot->call, &view);
    const bool is_withheld = view.state == NODE_HANDING_OVER && view.is_leader &&
                             admin_call_application(slot->call)->is_exec &&
                             !commands_client_has_claim(s, admin_call_client(slot->call));

    if (is_duplicate) {
        const struct report_leader leader = show_leader(s, &view);

        commands_text_reset(&s->json);
        report_put_duplicate_watch(&s->json, &view, &leader);
    } else if (is_withheld) {
        withhold_claim(&view, s->view.reason);
        put_watch(s, &view);
    }
    record_claim(s, slot->call, &view);
    (void)admin_answer_more(slot->call, s->json.data, s->json.size);
    if (is_duplicate || is_withheld) {
        put_watch(s, &s->view); /* for the next watcher */
    }
}

/* Sends the first line of a watch. commands_watchers_run() sends the later ones. */
static void answer_watch(struct server *s, struct command_slot *slot)
{
    (void)watch_differs(s);
    put_watch(s, &s->view);
    send_watch_line(s, slot);
    slot->is_watching = true;
    s->watches++;
}

void commands_watchers_run(struct server *s)
{
    if (s->watches == 0) {
        return;
    }
    node_public_get(s->node, s->now, &s->view);
    if (!watch_differs(s)) {
        return;
    }
    put_watch(s, &s->view);
    for (uint32_t i = 0; i < s->slots_count; i++) {
        if (s->slots[i].is_watching) {
            send_watch_line(s, &s->slots[i]);
        }
    }
}

/* ---- The turn ---- */

/* Makes a duplicate exec an instance if its name has become free. It also gets a new line on its
 * stream, because it asks for a claim only when the stream reports one. */
static void admit_duplicate(struct server *s, const struct command_slot *slot)
{
    const struct named_exec *exec = holders_exec(&s->holders, admin_call_client(slot->call));

    if (exec && !exec->has_name && holders_take_name(&s->holders, exec->client, s->now)) {
        (void)begin_instance(s, slot->call, exec); /* if it fails, the next `hold` says why */
        node_public_get(s->node, s->now, &s->view);
        put_watch(s, &s->view);
        send_watch_line(s, slot);
    }
}

/* Periodically checks for holders that hang, admits duplicates whose name is free, and ends an
 * outdated `note-wait`. It needs no deadline, because each heartbeat causes a turn. */
void commands_holders_turn(struct server *s)
{
    if (s->now < s->holders_check_at) {
        return;
    }
    s->holders_check_at = s->now + s->config->heartbeat_ms / 2;
    if (s->seen.is_leader) {
        admin_visit_applications(s->admin, check_holder);
    }
    const bool has_duplicate = holders_have_duplicate(&s->holders);
    for (uint32_t i = 0; has_duplicate && i < s->slots_count; i++) {
        if (s->slots[i].is_watching) {
            admit_duplicate(s, &s->slots[i]);
        }
    }
    if (s->holders.job_waits_until && s->now >= s->holders.job_waits_until) {
        s->holders.job_waits_until = 0;
        node_set_finding(s->node, PROBLEM_JOB_WAITS, NULL);
    }
}

const struct admin_command commands_claim_table[] = {
    {"leader", ADMIN_ASK, ADMIN_ONCE, NULL, commands_query, ANSWERED_BY(answer_leader)},
    {"is-leader", ADMIN_ASK, ADMIN_ONCE, NULL, commands_query, ANSWERED_BY(answer_is_leader)},
    {"hold", ADMIN_ASK, ADMIN_HOLDER, NULL, run_hold, ANSWERED_BY(answer_hold)},
    {"release", ADMIN_ASK, ADMIN_HOLDER, NULL, run_release, NULL},
    {"note-wait", ADMIN_ASK, ADMIN_ONCE, NULL, run_report_wait, NULL},
    {"watch", ADMIN_ASK, ADMIN_WATCH, NULL, commands_query, ANSWERED_BY(answer_watch)},
    {0},
};
