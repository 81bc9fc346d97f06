/* maintain.c - `maintain`: carries out the actions that rules/maintenance.c decides on. */
#include "raftctl/maintain/commands.h"

#include <ctype.h>
#include <poll.h>
#include <signal.h>
#include <string.h>

#include "base/fd.h"
#include "base/minmax.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/client.h"
#include "client/interruption.h"
#include "client/output.h"
#include "raftctl/cluster/changes.h"
#include "raftctl/maintain/host.h"
#include "raftctl/maintain/observation.h"
#include "raftctl/maintain/record.h"
#include "raftctl/maintain/usage.h"
#include "supervisor/rules/supervisor.h"

enum { POLL_MS = 250, SLOW_MS = 1000, BACK_OFF_MAX_MS = 60000, REMIND_MS = 600000 };
enum { CHECK_OLD_MS = 3000, TRANSFER_TRIES = 3 };
enum { OVERTIME_MS = 3 * DEPARTURE_PROOF_MS }; /* for the proofs of locks and applications */

struct maintain_state {
    struct ctl *ctl;
    const struct invocation *inv;
    struct maintenance m;
    struct maintenance_facts facts;
    struct observation observed;
    json_t *record;
    bool has_stored;
    bool has_drained; /* in this attempt */
    bool is_back;     /* the work is done, and returning the permit was tried */
    bool has_warned;
    mono_ms late_at, began_at, remind_at;
    mono_ms checked_at; /* for `is_check_old` */
    uint32_t back_off_ms;
    struct buf reason, last_gist; /* of this wait; of the last printed one, without times */
    int status;                   /* exit status of the last program */
    struct ctl_error *e;          /* code 0: no permanent error so far */
};

static void pause_for(const struct maintain_state *r, uint64_t ms)
{
    const mono_ms now = mono_now_ms();
    const bool is_limited = r->m.phase == MAINTENANCE_WAITING && r->late_at > now;

    (void)poll(NULL, 0, (int)(is_limited ? min_u64(ms, r->late_at - now) : ms));
}

/* Prints the reason for waiting, unless only its times have changed and no reminder is due. */
static void report_reason(struct maintain_state *r)
{
    struct buf gist = BUF_INIT;

    for (const char *c = buf_str(&r->reason); *c; c++) {
        buf_put_u8(&gist, (uint8_t)*c);
        if (*c == ' ' && isdigit((unsigned char)c[1])) {
            c += strspn(c + 1, "0123456789.dhms");
        }
    }
    if (strcmp(buf_str(&gist), buf_str(&r->last_gist)) != 0 || mono_now_ms() >= r->remind_at) {
        ctl_note(r->ctl, "waiting: %s", buf_str(&r->reason));
        r->remind_at = ctl_deadline(REMIND_MS);
    }
    buf_done(&r->last_gist);
    r->last_gist = gist;
}

static bool is_permanent_error(int code)
{
    return code == -RD_EPERMISSION || code == -RD_EINVALID || code == -RD_ENO_SPACE ||
           code == -RD_EREMOVED || code == -RD_EUNCONFIGURED;
}

/* Returns true if a request has succeeded. Keeps a permanent error, or else may pause. */
static bool has_worked(struct maintain_state *r, int code, const struct ctl_error *e)
{
    if (is_permanent_error(code) && !r->e->code) {
        *r->e = *e;
    } else if (code && code != -RD_ECONFLICT) {
        pause_for(r, POLL_MS);
    }
    return code == 0;
}

/* ---- Actions. Each returns true if it has succeeded ---- */

static bool store_record(struct maintain_state *r, struct ctl_error *e)
{
    (void)json_object_set_new(r->record, "was_drained", json_boolean(r->m.was_drained));
    (void)json_object_set_new(r->record, "stays", json_boolean(r->m.survives_boot));
    (void)json_object_set_new(r->record, "by_hand", json_boolean(r->m.is_manual));
    (void)json_object_set_new(r->record, "untouched", json_boolean(r->m.is_untouched));
    return record_write(r->record, e) == 0;
}

static void store_or_warn(struct maintain_state *r)
{
    struct ctl_error e;

    if (!store_record(r, &e)) {
        ctl_warn("maintain", "the next boot may not know how this command has ended: %s",
                 e.message);
    }
}

static void delete_record(struct maintain_state *r)
{
    struct ctl_error e;

    if ((r->has_stored || r->m.is_untouched || r->m.phase == MAINTENANCE_RETURNING) &&
        record_remove(&e)) {
        ctl_warn("maintain", "%s", e.message);
    }
}

/* Stores the record and takes the permit. The record keeps the lock queues of earlier attempts,
 * because their candidates may not be back yet after a retreat. */
static bool take_permit(struct maintain_state *r)
{
    struct ctl_error e;
    uint64_t index = 0;

    if (!r->m.is_resumed && !r->has_stored) {
        (void)json_object_clear(r->observed.queues);
        (void)json_object_del(r->record, "clients");
    }
    observation_record_queues(&r->observed);
    if (!store_record(r, r->e)) {
        return false;
    }
    r->has_stored = true;
    r->observed.duties = (struct duties){0};
    r->observed.trial = 0;
    r->observed.drain.noticed_at = ctl_deadline(DRAIN_NOTICE_MS);
    const int code = permit_write(r->ctl, &r->observed.view, &index, &e);
    if (code == -RD_ENO_SPACE) {
        (void)ctl_fail(&e, code, "cannot write the permit: %s", e.message);
    }
    return has_worked(r, code, &e);
}

/* Counts the clients into the record, unless earlier work may have ended some of them. */
static int count_clients(struct maintain_state *r, struct ctl_error *e)
{
    if (!r->m.is_untouched && json_object_get(r->record, "clients")) {
        return 0;
    }
    if (clients_count(&r->observed.clients, &r->observed.drain, &r->observed.view.cluster,
                      &r->observed.duties, e)) {
        return e->code;
    }
    (void)json_object_set_new(r->record, "clients", clients_encode(&r->observed.clients));
    return 0;
}

static bool confirm_quorum(struct maintain_state *r)
{
    struct ctl_error e;

    r->observed.confirm_deadline = 0;
    return has_worked(r, observation_await_leader(&r->observed, &e), &e) &&
           has_worked(r, count_clients(r, &e), &e) &&
           has_worked(r, permit_write(r->ctl, &r->observed.view, &r->observed.trial, &e), &e);
}

/* Sends `drain` or `undrain`. A full disk only warns, as the flag works without its file. */
static bool set_flag(struct maintain_state *r, struct admin_request req)
{
    struct ctl_error e;
    const int code = drain_send_command(&r->observed.drain, req, &e);

    if (code == -RD_ENO_SPACE) {
        ctl_warn("maintain", "%s: %s", req.command, e.message);
        return true;
    }
    return has_worked(r, code, &e);
}

static bool drain(struct maintain_state *r)
{
    const bool is_set =
        set_flag(r, (struct admin_request){.command = "drain", .force = r->m.force});

    r->has_drained = true;
    r->observed.drain.noticed_at = ctl_deadline(DRAIN_NOTICE_MS);
    return is_set;
}

static bool undrain(struct maintain_state *r)
{
    return set_flag(r, (struct admin_request){.command = "undrain"});
}

static bool reclaim(struct maintain_state *r)
{
    drain_reclaim(&r->observed.drain);
    return true;
}

/* Returns the time in ms that programs get to stop, which --wait-timeout must not shorten. */
static uint32_t grace_of(const struct maintain_state *r)
{
    return command_grace_ms(r->inv) + command_timeout(r->ctl, r->inv) -
           drain_timeout_ms(&r->observed.drain);
}

/* Asks raftd to hand over the leadership. If that fails, raftd tries again when it stops. */
static bool hand_over(struct maintain_state *r)
{
    const struct admin_request req = {.command = "step-down", .grace_ms = grace_of(r)};
    struct ctl_error e;
    json_t *answer = drain_request(&r->observed.drain, req, &e);
    const bool is_done = answer != NULL;

    if (is_done) {
        ctl_note(r->ctl, "this member no longer leads");
    } else if (r->facts.has_successor) {
        ctl_warn("maintain", "the leadership has not moved: %s", e.message);
        pause_for(r, SLOW_MS);
    }
    advise_of_warnings(r->ctl, r->inv, answer);
    json_decref(answer);
    return is_done;
}

/* Takes the leadership back. Returns true, because only the next poll shows the result. */
static bool take_lead(struct maintain_state *r)
{
    const struct admin_request req = {
        .command = "transfer", .member_id = r->observed.drain.member, .grace_ms = grace_of(r)};
    struct ctl_error e;

    record_set_rescue(true);
    r->observed.failed_leader = r->observed.view.cluster.leader;
    ctl_note(r->ctl, "the application does not last on the leader, so this member "
                     "takes the leadership");
    for (int i = 0; i < TRANSFER_TRIES; i++) {
        if (observation_await_leader(&r->observed, &e) == 0 &&
            drain_send_command(&r->observed.drain, req, &e) == 0) {
            return true;
        }
    }
    ctl_warn("maintain", "transfer: %s", e.message);
    return true;
}

static bool return_permit(struct maintain_state *r)
{
    struct ctl_error e;

    r->is_back = r->m.phase == MAINTENANCE_RETURNING;
    return has_worked(r, permit_delete(r->ctl, &r->observed.view, &e), &e);
}

/* Deletes the record, and pauses after a drain, so that locks are not disturbed repeatedly. */
static bool back_off(struct maintain_state *r)
{
    delete_record(r);
    r->observed.trial = 0;
    if (r->has_drained) {
        r->back_off_ms = min_u32(max_u32(2 * r->back_off_ms, SLOW_MS), BACK_OFF_MAX_MS);
        ctl_note(r->ctl, "this member cannot go after all, so it has returned the permit%s%s",
                 r->reason.size ? ": " : "", buf_str(&r->reason));
        pause_for(r, r->back_off_ms);
    }
    r->has_drained = false;
    return true;
}

static void begin_work(struct maintain_state *r)
{
    if (r->began_at) {
        return;
    }
    r->began_at = mono_now_ms();
    r->late_at = UINT64_MAX;
    DRAIN_FOREACH (row, &r->observed.drain) {
        if (row->departure.was_held && !drain_states[row->state].status) {
            ctl_note(r->ctl, "%s: %s", row->label, row->message);
        }
    }
    if (r->m.waives_exec) {
        ctl_warn("maintain",
                 "the application has not lasted on this member either, so this command continues");
    }
    if (!r->m.has_check) {
        observation_warn_without_check(&r->observed);
    }
    record_set_rescue(false);
    observation_warn_of_pauses(&r->observed);
    store_or_warn(r);
    client_close(&r->ctl->client); /* the work may restart raftd */
}

static bool run_program(struct maintain_state *r, char *const *argv)
{
    struct buf words = BUF_INIT;

    begin_work(r);
    for (char *const *word = argv; *word; word++) {
        buf_printf(&words, " %s", *word);
    }
    ctl_note(r->ctl, "running%s", buf_str(&words));
    buf_done(&words);
    r->status = host_run(argv);
    r->facts.was_killed = r->status > 128;
    r->facts.shuts_down = host_shuts_down();
    return r->status == 0;
}

/* Runs the user's command. Status 0 after a signal fails, as the work may be incomplete. */
static bool run_command(struct maintain_state *r)
{
    if (run_program(r, r->inv->rest) && interruption_signal() && !r->facts.shuts_down) {
        r->status = 128 + interruption_signal();
    }
    return r->status == 0;
}

static bool reboot(struct maintain_state *r)
{
    return run_program(r, (char *const[]){(char[]){"systemctl"}, (char[]){"reboot"}, NULL});
}

static bool run_check(struct maintain_state *r)
{
    if (host_passes_script(&r->observed.drain, answer_text(r->record, "check"), &r->reason)) {
        r->checked_at = mono_now_ms();
        return true;
    }
    if (!interruption_signal()) {
        report_reason(r);
        pause_for(r, SLOW_MS);
    }
    return false;
}

/* ---- Final actions. Each returns the exit status, or a negative code ---- */

static int fail(struct maintain_state *r, int status)
{
    r->e->status = status;
    r->e->hides_code = true;
    return r->e->code;
}

static const char *recovery_advice(const struct maintain_state *r)
{
    if (r->facts.is_down) {
        return "raftd does not answer, and no other member can go. First start raftd: journalctl "
               "-u raftd says why it does not run. Then raftctl undrain ends the maintenance";
    }
    return r->m.is_manual ? "No other member can go until you run raftctl undrain here"
                          : "No other member can go until you repeat this command, or run raftctl "
                            "undrain here";
}

static int refuse(struct maintain_state *r)
{
    if (obstacle_is_in(r->facts.obstacles, OBSTACLE_REFUSED_START)) {
        return ctl_fail(r->e, -RD_EWOULD_STOP_SERVICE,
                        "%s. Correct that and repeat this command, or use --stop-services%s%s",
                        buf_str(&r->reason), r->m.is_resumed ? ". " : "",
                        r->m.is_resumed ? recovery_advice(r) : "");
    }
    if (r->facts.lacks_peers || obstacle_is_in(r->facts.risks, OBSTACLE_FILES)) {
        return ctl_fail(r->e, -RD_EWOULD_LOSE_QUORUM, "%s. If you accept that, use %s",
                        buf_str(&r->reason), r->facts.lacks_peers ? "--few-voters" : "--force");
    }
    record_set_rescue(true);
    (void)ctl_fail(r->e, -RD_ETRANSFER_FAILED, "this member does not go: %s", buf_str(&r->reason));
    return fail(r, SUPERVISOR_FAILED);
}

static int give_up(struct maintain_state *r)
{
    if (!r->m.is_resumed) {
        delete_record(r);
    }
    if (r->e->code) {
        return r->e->code;
    }
    (void)ctl_fail(r->e, -RD_ETIMEOUT, "%s, and %s%s%s",
                   interruption_signal() ? "interrupted" : "--wait-timeout has passed",
                   r->m.has_run ? "the maintenance stays open without the reboot"
                   : r->has_drained || r->back_off_ms
                       ? "the maintenance has not begun (what has moved does not move back)"
                       : "nothing has changed",
                   r->reason.size ? ": " : "", buf_str(&r->reason));
    return fail(r, SUPERVISOR_WAITED);
}

static int abandon(struct maintain_state *r)
{
    const struct ctl_error *cause = r->e->code ? r->e : &r->observed.error;

    if (r->m.phase == MAINTENANCE_RETURNING && !r->e->code && r->facts.permit == MAINTENANCE_OWN) {
        (void)ctl_fail(r->e, -RD_ETIMEOUT, "interrupted before this member was back, so it %s. %s",
                       r->facts.is_drained ? "stays drained" : "keeps the permit",
                       recovery_advice(r));
        return fail(r, SUPERVISOR_FAILED);
    }
    return ctl_fail(r->e, cause->code ? cause->code : -RD_ETIMEOUT,
                    "this member may still have the permit. raftctl undrain returns it%s%s",
                    cause->code ? ": " : "", cause->code ? cause->message : "");
}

static int fail_lost(struct maintain_state *r)
{
    (r->m.survives_boot ? store_or_warn : delete_record)(r);
    record_set_rescue(true);
    r->reason.size = 0;
    (r->m.tries_exec ? observation_put_lost_exec : observation_put_lost)(&r->observed, &r->reason);
    (void)ctl_fail(
        r->e, -RD_ETRANSFER_FAILED, "%s. %s", buf_str(&r->reason),
        r->m.survives_boot
            ? recovery_advice(r)
            : "No work was done here. Repair or roll back the other hosts with raftctl maintain");
    return fail(r, SUPERVISOR_FAILED);
}

static int fail_command(struct maintain_state *r)
{
    store_or_warn(r);
    r->facts.is_down =
        !r->facts.shuts_down &&
        drain_status(&r->observed.drain, &r->observed.view.cluster, &r->observed.error);
    (void)ctl_fail(r->e, -RD_ECONFLICT,
                   "%s has failed with status %d, so this member stays drained. %s",
                   r->m.has_command && !r->m.has_run ? "the command" : "systemctl reboot",
                   r->status, recovery_advice(r));
    return fail(r, r->status);
}

static int report(struct maintain_state *r, const char *state, const char *text)
{
    return r->ctl->json ? ctl_print_json(json_pack("{s:s}", "maintenance", state), r->e)
                        : ctl_printf(r->e, "%s\n", text);
}

static int leave_open(struct maintain_state *r)
{
    begin_work(r);
    if (r->m.has_check) {
        ctl_warn("maintain",
                 "--check does not run, because this command does not end the maintenance");
    }
    return report(r, "open",
                  r->m.has_command || r->m.reboots
                      ? "this maintenance was begun by hand, so it stays open until raftctl undrain"
                      : "this member is in maintenance until raftctl undrain");
}

static int leave_to_boot(struct maintain_state *r)
{
    return report(r, "until_boot", "this member is in maintenance until it is back after the boot");
}

static int finish(struct maintain_state *r)
{
    struct buf text = BUF_INIT;

    delete_record(r);
    if (r->m.lacks_reboot) {
        (void)ctl_fail(r->e, -RD_ECONFLICT,
                       "systemctl reboot has failed with status %d, so the maintenance has ended "
                       "without a reboot",
                       r->status);
        return fail(r, r->status);
    }
    buf_printf(&text, "%s after %s%s",
               r->is_back ? "this member is back" : "another command has ended the maintenance",
               human_duration_text(mono_now_ms() - r->began_at).text,
               r->m.was_drained && r->facts.is_drained ? ". It stays drained, as it was before"
                                                       : "");
    const int code = report(r, "ended", buf_str(&text));
    buf_done(&text);
    return code;
}

/* ---- The loop ---- */

static const struct act {
    observation_reason_fn *reason; /* describes a wait without an obstacle */
    uint32_t pause_ms;
    bool (*change)(struct maintain_state *r);
    int (*end)(struct maintain_state *r);
} acts[MAINTENANCE_ACTS] = {
    [MAINTENANCE_AWAIT_RAFTD] = {.reason = observation_put_raftd, .pause_ms = POLL_MS},
    [MAINTENANCE_AWAIT_PERMIT] = {.pause_ms = POLL_MS},
    [MAINTENANCE_AWAIT_QUORUM] = {.reason = observation_put_quorum, .pause_ms = POLL_MS},
    [MAINTENANCE_AWAIT_UNDRAIN] = {.pause_ms = POLL_MS},
    [MAINTENANCE_AWAIT_STANDBY] = {.pause_ms = SLOW_MS},
    [MAINTENANCE_AWAIT_JOB] = {.pause_ms = SLOW_MS},
    [MAINTENANCE_AWAIT_HOST] = {.reason = observation_put_check, .pause_ms = SLOW_MS},
    [MAINTENANCE_AWAIT_MOVES] = {.pause_ms = DRAIN_POLL_MS},
    [MAINTENANCE_AWAIT_EXEC] = {.reason = observation_put_exec, .pause_ms = DRAIN_POLL_MS},
    [MAINTENANCE_AWAIT_QUEUES] = {.reason = observation_put_queues, .pause_ms = POLL_MS},
    [MAINTENANCE_AWAIT_CLIENTS] = {.reason = observation_put_clients, .pause_ms = SLOW_MS},
    [MAINTENANCE_TAKE_PERMIT] = {.change = take_permit},
    [MAINTENANCE_DRAIN] = {.change = drain},
    [MAINTENANCE_HAND_OVER] = {.change = hand_over},
    [MAINTENANCE_TAKE_LEAD] = {.change = take_lead},
    [MAINTENANCE_CONFIRM] = {.change = confirm_quorum},
    [MAINTENANCE_RUN] = {.change = run_command},
    [MAINTENANCE_REBOOT] = {.change = reboot},
    [MAINTENANCE_CHECK] = {.change = run_check},
    [MAINTENANCE_UNDRAIN] = {.change = undrain},
    [MAINTENANCE_RECLAIM] = {.change = reclaim, .pause_ms = DRAIN_POLL_MS},
    [MAINTENANCE_RETURN_PERMIT] = {.change = return_permit},
    [MAINTENANCE_BACK_OFF] = {.change = back_off},
    [MAINTENANCE_REFUSE] = {.end = refuse},
    [MAINTENANCE_GIVE_UP] = {.end = give_up},
    [MAINTENANCE_ABANDON] = {.end = abandon},
    [MAINTENANCE_FAIL_LOST] = {.end = fail_lost},
    [MAINTENANCE_FAIL_COMMAND] = {.end = fail_command},
    [MAINTENANCE_LEAVE_OPEN] = {.end = leave_open},
    [MAINTENANCE_LEAVE_TO_BOOT] = {.end = leave_to_boot},
    [MAINTENANCE_FINISH] = {.end = finish},
};

/* Checks whether the clients are back after the work. Returns false if the wait has to continue. */
static bool check_clients(struct maintain_state *r)
{
    struct clients *clients = &r->observed.clients;
    struct buf text = BUF_INIT;

    if (!clients->began) {
        clients_decode(clients, json_object_get(r->record, "clients"));
    }
    r->facts.is_current = clients_check_return(clients, &r->observed.drain,
                                               &r->observed.view.cluster, &r->observed.error) == 0;
    r->facts.lacks_clients = clients->worst && clients->worst->status > ABSENCE_OVERDUE;
    const bool has_clients = r->facts.is_current && !r->facts.lacks_clients;
    if (has_clients && clients->worst && !r->has_warned) {
        r->has_warned = true;
        clients_put_worst(clients, &text);
        ctl_warn("maintain", "%s. It may have ended for good, so this command waits no longer",
                 buf_str(&text));
    }
    buf_done(&text);
    return has_clients;
}

static bool is_check_old(const struct maintain_state *r)
{
    return mono_now_ms() >= r->checked_at + CHECK_OLD_MS;
}

/* Runs the slow checks before the permit is returned, and then refreshes the other facts. */
static void check_before_return(struct maintain_state *r)
{
    if (!check_clients(r)) {
        return;
    }
    observe_host(&r->observed, &r->m, &r->facts);
    if (r->facts.obstacles) {
        return;
    }
    observe_cluster(&r->observed, r->m.phase, &r->facts);
    if (r->facts.is_current) {
        (void)check_clients(r);
    }
    r->facts.is_check_old = is_check_old(r);
}

static void check_before_work(struct maintain_state *r)
{
    observe_host(&r->observed, &r->m, &r->facts);
    r->checked_at = mono_now_ms();
    if (!obstacle_is_in(r->facts.obstacles, OBSTACLE_REFUSED_START)) {
        observation_warn_of_overridden(&r->observed, maintenance_obstacles(&r->m, &r->facts));
    }
}

/* Returns when --wait-timeout ends this phase, or 0 for never. A timeout of 0 allows one whole
 * attempt, and extra time keeps a short timeout from ending each attempt during its proofs. */
static mono_ms end_of_phase(const struct maintain_state *r)
{
    bool waits = r->m.phase == MAINTENANCE_WAITING;

    if (r->m.phase > MAINTENANCE_EMPTYING || r->began_at ||
        !options_number(r->inv, OPT_WAIT_TIMEOUT, 0)) {
        return 0;
    }
    DRAIN_FOREACH (row, &r->observed.drain) {
        waits |=
            row->is_shown && (row->state == DEPARTURE_STOPPING || row->state == DEPARTURE_STARTING);
    }
    return r->late_at + (waits ? 0 : OVERTIME_MS);
}

static void update_limits(struct maintain_state *r)
{
    if (is_permanent_error(r->observed.error.code) && !r->e->code) {
        *r->e = r->observed.error;
    }
    r->facts.is_overdue = end_of_phase(r) && mono_now_ms() >= end_of_phase(r);
    r->facts.is_late = mono_now_ms() >= r->late_at;
    r->facts.must_end = r->e->code || interruption_signal();
}

/* Updates the facts. After --wait-timeout the old ones stay, as they explain the failure. */
static void collect_facts(struct maintain_state *r)
{
    r->ctl->ends_at = end_of_phase(r);
    const bool is_over =
        r->ctl->ends_at && acts[r->m.last].pause_ms && mono_now_ms() >= r->ctl->ends_at;

    if (r->m.phase != MAINTENANCE_WORKING && !is_over) {
        observe_cluster(&r->observed, r->m.phase, &r->facts);
        observe_applications(&r->observed, &r->m, &r->facts);
    }
    update_limits(r);
    r->facts.is_check_old = is_check_old(r);
    if (maintenance_needs_slow_checks(r->m, &r->facts)) {
        (r->m.phase == MAINTENANCE_RETURNING ? check_before_return : check_before_work)(r);
        update_limits(r);
    }
}

/* Describes the first obstacle in `r->reason`. A retreat keeps the reason that caused it. */
static void describe_obstacle(struct maintain_state *r)
{
    if (r->m.phase != MAINTENANCE_RETREATING) {
        r->reason.size = 0;
    }
    if (r->m.phase > MAINTENANCE_EMPTYING) {
        return;
    }
    const enum obstacle first =
        obstacle_first(maintenance_obstacles(&r->m, &r->facts), PLANNED_MAINTAIN, r->m.force);
    observation_put_obstacle(&r->observed, first, &r->reason);
    if (!first && r->facts.is_overdue && acts[r->m.last].reason) {
        acts[r->m.last].reason(&r->observed, &r->reason);
    }
    if (first == OBSTACLE_OUT_OF_TOUCH && r->m.phase == MAINTENANCE_WAITING && !r->facts.is_down) {
        buf_put_str(&r->reason, ". If that lasts, it can get no permit: use raftctl drain --force");
    }
    if (first == OBSTACLE_CHECK && r->m.is_resumed && r->m.has_command) {
        buf_put_str(&r->reason, ". If the command repairs that, use --force");
    }
}

/* Runs the maintenance, and returns its exit status. Waits of one poll are not reported. */
static int carry_out(struct maintain_state *r)
{
    for (;;) {
        const struct maintenance before = r->m;

        collect_facts(r);
        describe_obstacle(r);
        const struct act *act = &acts[maintenance_next(&r->m, &r->facts)];
        if (act->end) {
            return act->end(r);
        }
        if (r->m.phase == MAINTENANCE_RESCUING && before.phase != r->m.phase) {
            r->late_at = ctl_deadline(r->ctl->timeout_ms);
        }
        if (act->reason && (!r->reason.size || r->m.phase == MAINTENANCE_RETREATING)) {
            r->reason.size = 0;
            act->reason(&r->observed, &r->reason);
        }
        if (act->pause_ms && r->reason.size && r->m.last == before.last) {
            report_reason(r);
        }
        r->facts.succeeded = !act->change || act->change(r);
        pause_for(r, act->pause_ms);
    }
}

static int load_record(struct maintain_state *r)
{
    json_decref(r->record);
    const int code = record_read(&r->record, r->e);

    r->m.is_resumed = r->record != NULL;
    r->m.was_drained = answer_is_true(r->record, "was_drained");
    r->m.survives_boot = answer_is_true(r->record, "stays");
    r->m.is_manual = answer_is_true(r->record, "by_hand");
    r->m.is_untouched = answer_is_true(r->record, "untouched");
    return code;
}

static int begin(struct maintain_state *r)
{
    const struct invocation *inv = r->inv;

    r->record = r->record ? r->record : json_object();
    if (!inv->set[OPT_CLEAN_UP]) {
        (void)json_object_set_new(r->record, "check",
                                  inv->set[OPT_CHECK] ? json_string(inv->text[OPT_CHECK])
                                                      : json_null());
        (void)json_object_set_new(r->record, "soft_reboots",
                                  ctl_json_number(host_soft_reboots(UINT32_MAX)));
        interruption_catch(true);
    }
    if (!json_is_object(json_object_get(r->record, "lines"))) {
        (void)json_object_set_new(r->record, "lines", json_object());
    }
    r->observed.queues = json_object_get(r->record, "lines");
    r->m.has_check = answer_text(r->record, "check") != NULL;
    observation_begin_waiting(&r->observed, record_has_rescue());
    return carry_out(r);
}

/* Returns true if a reboot since the record is certain. A soft reboot keeps the boot id. */
static bool has_booted_since(const json_t *record)
{
    return !record_is_of_this_boot(record) ||
           host_soft_reboots(0) > answer_number(record, "soft_reboots", UINT64_MAX);
}

static bool is_due_at_boot(struct maintain_state *r)
{
    r->began_at = mono_now_ms();
    return r->record && maintenance_after_boot(&r->m, has_booted_since(r->record));
}

static bool has_ended(struct maintain_state *r)
{
    observe_cluster(&r->observed, r->m.phase, &r->facts);
    return maintenance_has_ended(&r->facts);
}

/* Deletes a leftover record, such as a replaced member's. Commands write the record before the
 * permit, so only a check under the file lock is sure. The first avoids it while raftd starts. */
static void drop_ended_record(struct maintain_state *r)
{
    const int lock = r->record && has_ended(r) ? record_lock(&r->observed.error) : -1;

    if (lock >= 0 && has_ended(r)) {
        ctl_note(r->ctl, "deleting the record of an earlier maintenance: this member has no "
                         "permit, and is not drained");
        delete_record(r);
    }
    fd_close(lock);
}

/* Locks the record and runs the maintenance. --clean-up first checks without the lock, because a
 * maintenance that holds it may itself restart raftd, which runs --clean-up. */
static int lock_and_begin(struct maintain_state *r)
{
    const bool is_boot = r->inv->set[OPT_CLEAN_UP];

    if (is_boot && load_record(r)) {
        return r->e->code;
    }
    if (is_boot && !is_due_at_boot(r)) {
        drop_ended_record(r);
        return 0;
    }
    const int lock = record_lock(r->e);
    int code = lock < 0 ? lock : record_check_idle(r->e);

    code = code ? code : load_record(r);
    code = code || (is_boot && !is_due_at_boot(r)) ? code : begin(r);
    fd_close(lock);
    return code;
}

int maintain_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct maintain_state r = {.ctl = ctl,
                               .inv = inv,
                               .m = {.force = inv->set[OPT_FORCE],
                                     .has_command = inv->rest[0] != NULL,
                                     .reboots = inv->set[OPT_REBOOT]},
                               .observed.drain = {.ctl = ctl, .inv = inv, .step = PLANNED_MAINTAIN},
                               .late_at = inv->set[OPT_WAIT_TIMEOUT]
                                              ? ctl_deadline(inv->number[OPT_WAIT_TIMEOUT])
                                              : UINT64_MAX,
                               .e = e};

    *e = (struct ctl_error){0};
    int code = usage_check(inv, e);
    code = code                    ? code
           : inv->set[OPT_DRY_RUN] ? preview_run(ctl, inv, e)
           : inv->set[OPT_RELEASE] ? permit_release(ctl, inv, e)
                                   : lock_and_begin(&r);
    if (code < 0 && !e->status) {
        e->status = SUPERVISOR_FAILED;
    }
    observation_done(&r.observed);
    json_decref(r.record);
    buf_done(&r.reason);
    buf_done(&r.last_gist);
    interruption_catch(false);
    if (interruption_signal() && code < 0) {
        (void)ctl_report_error(ctl, "maintain", e);
        (void)raise(interruption_signal());
    }
    return code;
}
