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
#include "raftctl/maintain/maintain_result.h"
#include "raftctl/maintain/record.h"
#include "raftctl/maintain/usage.h"
#include "supervisor/rules/supervisor.h"

enum { POLL_MS = 250, SLOW_MS = 1000, BACK_OFF_MAX_MS = 60000, REMIND_MS = 600000 };
enum { CHECK_OLD_MS = 3000, TRANSFER_TRIES = 3 };
enum { OVERTIME_MS = 3 * DEPARTURE_PROOF_MS }; /* for the proofs of locks and applications */

static void sleep_ms(const struct maintain_state *r, uint64_t ms)
{
    const mono_ms now = mono_now_ms();
    const bool is_limited = r->m.phase == MAINTENANCE_WAITING && r->timeout_at > now;

    (void)poll(NULL, 0, (int)(is_limited ? min_u64(ms, r->timeout_at - now) : ms));
}

/* Prints the reason for waiting, unless only its times have changed and no reminder is due. */
static void print_wait_reason(struct maintain_state *r)
{
    struct buf gist = BUF_INIT;

    for (const char *c = buf_str(&r->reason); *c; c++) {
        buf_put_u8(&gist, (uint8_t)*c);
        if (*c == ' ' && isdigit((unsigned char)c[1])) {
            c += strspn(c + 1, "0123456789.dhms");
        }
    }
    if (strcmp(buf_str(&gist), buf_str(&r->last_wait_text)) != 0 ||
        mono_now_ms() >= r->next_reminder_at) {
        ctl_note(r->ctl, "waiting: %s", buf_str(&r->reason));
        r->next_reminder_at = ctl_deadline_in(REMIND_MS);
    }
    buf_done(&r->last_wait_text);
    r->last_wait_text = gist;
}

static bool is_permanent_error(int code)
{
    return code == -RD_EPERMISSION || code == -RD_EINVALID || code == -RD_ENO_SPACE ||
           code == -RD_EREMOVED || code == -RD_EUNCONFIGURED;
}

/* Returns true if a request has succeeded. Keeps a permanent error, or else may pause. */
static bool handle_result(struct maintain_state *r, int code, const struct ctl_error *e)
{
    if (is_permanent_error(code) && !r->e->code) {
        *r->e = *e;
    } else if (code && code != -RD_ECONFLICT) {
        sleep_ms(r, POLL_MS);
    }
    return code == 0;
}

/* ---- Actions. Each returns true if it has succeeded ---- */

/* Stores the record and takes the permit. The record keeps the lock queues of earlier attempts,
 * because their candidates may not be back yet after a retreat. */
static bool take_permit(struct maintain_state *r)
{
    struct ctl_error e;
    uint64_t index = 0;

    if (!r->m.is_resumed && !r->wrote_record) {
        (void)json_object_clear(r->observed.lock_queues);
        (void)json_object_del(r->record, "clients");
    }
    observation_record_queues(&r->observed);
    if (!maintain_store_record(r, r->e)) {
        return false;
    }
    r->wrote_record = true;
    r->observed.applications = (struct application_moves){0};
    r->observed.probe_index = 0;
    r->observed.drain.notice_deadline = ctl_deadline_in(DRAIN_NOTICE_MS);
    const int code = permit_write(r->ctl, &r->observed.view, false, &index, &e);
    if (code == -RD_ENO_SPACE) {
        (void)ctl_fail(&e, code, "cannot write the permit: %s", e.message);
    }
    return handle_result(r, code, &e);
}

/* Counts the clients into the record, unless earlier work may have ended some of them. */
static int record_client_counts(struct maintain_state *r, struct ctl_error *e)
{
    if (!r->m.no_work_yet && json_object_get(r->record, "clients")) {
        return 0;
    }
    if (clients_count_before_work(&r->observed.clients, &r->observed.drain,
                                  &r->observed.view.cluster, &r->observed.applications, e)) {
        return e->code;
    }
    (void)json_object_set_new(r->record, "clients", clients_encode(&r->observed.clients));
    return 0;
}

static bool confirm_quorum(struct maintain_state *r)
{
    struct ctl_error e;

    r->observed.quorum_deadline = 0;
    return handle_result(r, observation_await_handover(&r->observed, &e), &e) &&
           handle_result(r, record_client_counts(r, &e), &e) &&
           handle_result(
               r, permit_write(r->ctl, &r->observed.view, false, &r->observed.probe_index, &e), &e);
}

/* Sends `drain` or `send_undrain`. A full disk only warns, as the flag works without its file. */
static bool set_drain_flag(struct maintain_state *r, struct admin_request req)
{
    struct ctl_error e;
    const int code = drain_send_command(&r->observed.drain, req, &e);

    if (code == -RD_ENO_SPACE) {
        ctl_warn("maintain", "%s: %s", req.command, e.message);
        return true;
    }
    return handle_result(r, code, &e);
}

static bool send_drain(struct maintain_state *r)
{
    const bool is_set =
        set_drain_flag(r, (struct admin_request){.command = "drain", .force = r->m.force});

    r->has_drained = true;
    r->observed.drain.notice_deadline = ctl_deadline_in(DRAIN_NOTICE_MS);
    return is_set;
}

static bool send_undrain(struct maintain_state *r)
{
    return set_drain_flag(r, (struct admin_request){.command = "undrain"});
}

static bool reclaim_lost_locks(struct maintain_state *r)
{
    drain_reclaim_lost_locks(&r->observed.drain);
    return true;
}

/* Returns the time in ms that programs get to stop, which --wait-timeout must not shorten. */
static uint32_t stop_grace_ms(const struct maintain_state *r)
{
    return command_stop_grace_ms(r->inv) + command_timeout(r->ctl, r->inv) -
           drain_request_timeout_ms(&r->observed.drain);
}

/* Asks raftd to hand over the leadership. If that fails, raftd tries again when it stops. */
static bool hand_over_leadership(struct maintain_state *r)
{
    const struct admin_request req = {.command = "step-down", .grace_ms = stop_grace_ms(r)};
    struct ctl_error e;
    json_t *answer = drain_request(&r->observed.drain, req, &e);
    const bool is_done = answer != NULL;

    if (is_done) {
        ctl_note(r->ctl, "this member no longer leads");
    } else if (r->facts.has_successor) {
        ctl_warn("maintain", "the leadership has not moved: %s", e.message);
        sleep_ms(r, SLOW_MS);
    }
    print_answer_warnings(r->ctl, r->inv, answer);
    json_decref(answer);
    return is_done;
}

/* Takes the leadership back. Returns true, because only the next poll shows the result. */
static bool take_back_leadership(struct maintain_state *r)
{
    const struct admin_request req = {
        .command = "transfer", .member_id = r->observed.drain.member, .grace_ms = stop_grace_ms(r)};
    struct ctl_error e;

    record_set_took_back(true);
    r->observed.exec_failed_on = r->observed.view.cluster.leader;
    ctl_note(r->ctl, "the application does not last on the leader, so this member "
                     "takes the leadership");
    for (int i = 0; i < TRANSFER_TRIES; i++) {
        if (observation_await_handover(&r->observed, &e) == 0 &&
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

    r->has_returned = r->m.phase == MAINTENANCE_RETURNING;
    return handle_result(r, permit_delete(r->ctl, &r->observed.view, &e), &e);
}

/* Deletes the record, and pauses after a drain, so that locks are not disturbed repeatedly. */
static bool back_off_after_retreat(struct maintain_state *r)
{
    maintain_delete_record(r);
    r->observed.probe_index = 0;
    if (r->has_drained) {
        r->back_off_ms = min_u32(max_u32(2 * r->back_off_ms, SLOW_MS), BACK_OFF_MAX_MS);
        ctl_note(r->ctl, "this member cannot go after all, so it has returned the permit%s%s",
                 r->reason.size ? ": " : "", buf_str(&r->reason));
        sleep_ms(r, r->back_off_ms);
    }
    r->has_drained = false;
    return true;
}

static bool run_program(struct maintain_state *r, char *const *argv)
{
    struct buf words = BUF_INIT;

    maintain_announce_work(r);
    for (char *const *word = argv; *word; word++) {
        buf_printf(&words, " %s", *word);
    }
    ctl_note(r->ctl, "running%s", buf_str(&words));
    buf_done(&words);
    r->exit_code = host_run_program(argv);
    r->facts.program_was_killed = r->exit_code > 128;
    r->facts.host_shuts_down = host_is_shutting_down();
    return r->exit_code == 0;
}

/* Runs the user's command. Status 0 after a signal fails, as the work may be incomplete. */
static bool run_user_command(struct maintain_state *r)
{
    if (run_program(r, r->inv->program_argv) && interruption_caught_signal() &&
        !r->facts.host_shuts_down) {
        r->exit_code = 128 + interruption_caught_signal();
    }
    return r->exit_code == 0;
}

static bool reboot(struct maintain_state *r)
{
    return run_program(r, (char *const[]){(char[]){"systemctl"}, (char[]){"reboot"}, NULL});
}

static bool run_check_script(struct maintain_state *r)
{
    if (host_run_check_script(&r->observed.drain, answer_text(r->record, "check"), &r->reason)) {
        r->last_check_at = mono_now_ms();
        return true;
    }
    if (!interruption_caught_signal()) {
        print_wait_reason(r);
        sleep_ms(r, SLOW_MS);
    }
    return false;
}

/* ---- The loop ---- */

static const struct action_handler {
    observation_reason_fn *put_reason; /* describes a wait without an obstacle */
    uint32_t pause_ms;
    bool (*perform)(struct maintain_state *r);
    int (*end_command)(struct maintain_state *r);
} acts[MAINTENANCE_ACTS] = {
    [MAINTENANCE_AWAIT_RAFTD] = {.put_reason = observation_put_not_ready, .pause_ms = POLL_MS},
    [MAINTENANCE_AWAIT_PERMIT] = {.pause_ms = POLL_MS},
    [MAINTENANCE_AWAIT_QUORUM] = {.put_reason = observation_put_quorum_wait, .pause_ms = POLL_MS},
    [MAINTENANCE_AWAIT_UNDRAIN] = {.pause_ms = POLL_MS},
    [MAINTENANCE_AWAIT_STANDBY] = {.pause_ms = SLOW_MS},
    [MAINTENANCE_AWAIT_JOB] = {.pause_ms = SLOW_MS},
    [MAINTENANCE_AWAIT_HOST] = {.put_reason = observation_put_check_error, .pause_ms = SLOW_MS},
    [MAINTENANCE_AWAIT_MOVES] = {.pause_ms = DRAIN_POLL_MS},
    [MAINTENANCE_AWAIT_EXEC] = {.put_reason = observation_put_uptime_wait,
                                .pause_ms = DRAIN_POLL_MS},
    [MAINTENANCE_AWAIT_QUEUES] = {.put_reason = observation_put_queue_wait, .pause_ms = POLL_MS},
    [MAINTENANCE_AWAIT_CLIENTS] = {.put_reason = observation_put_client_wait, .pause_ms = SLOW_MS},
    [MAINTENANCE_TAKE_PERMIT] = {.perform = take_permit},
    [MAINTENANCE_DRAIN] = {.perform = send_drain},
    [MAINTENANCE_HAND_OVER] = {.perform = hand_over_leadership},
    [MAINTENANCE_TAKE_LEAD] = {.perform = take_back_leadership},
    [MAINTENANCE_CONFIRM] = {.perform = confirm_quorum},
    [MAINTENANCE_RUN] = {.perform = run_user_command},
    [MAINTENANCE_REBOOT] = {.perform = reboot},
    [MAINTENANCE_CHECK] = {.perform = run_check_script},
    [MAINTENANCE_UNDRAIN] = {.perform = send_undrain},
    [MAINTENANCE_RECLAIM] = {.perform = reclaim_lost_locks, .pause_ms = DRAIN_POLL_MS},
    [MAINTENANCE_RETURN_PERMIT] = {.perform = return_permit},
    [MAINTENANCE_BACK_OFF] = {.perform = back_off_after_retreat},
    [MAINTENANCE_REFUSE] = {.end_command = maintain_refuse},
    [MAINTENANCE_GIVE_UP] = {.end_command = maintain_give_up_waiting},
    [MAINTENANCE_ABANDON] = {.end_command = maintain_fail_keeping_permit},
    [MAINTENANCE_FAIL_LOST] = {.end_command = maintain_fail_for_lost_service},
    [MAINTENANCE_FAIL_COMMAND] = {.end_command = maintain_report_failed_command},
    [MAINTENANCE_LEAVE_OPEN] = {.end_command = maintain_leave_open},
    [MAINTENANCE_LEAVE_TO_BOOT] = {.end_command = maintain_leave_open_until_boot},
    [MAINTENANCE_FINISH] = {.end_command = maintain_finish},
};

/* Checks whether the clients are back after the work. Returns false if the wait has to continue. */
static bool are_clients_back(struct maintain_state *r)
{
    struct clients *clients = &r->observed.clients;
    struct buf text = BUF_INIT;

    if (!clients->wait_began_at) {
        clients_decode(clients, json_object_get(r->record, "clients"));
    }
    r->facts.is_up_to_date =
        clients_check_return(clients, &r->observed.drain, &r->observed.view.cluster,
                             &r->observed.error) == 0;
    r->facts.lacks_clients =
        clients->most_absent && clients->most_absent->return_status > ABSENCE_OVERDUE;
    const bool has_clients = r->facts.is_up_to_date && !r->facts.lacks_clients;
    if (has_clients && clients->most_absent && !r->warned_of_clients) {
        r->warned_of_clients = true;
        clients_describe_missing(clients, &text);
        ctl_warn("maintain", "%s. It may have ended for good, so this command waits no longer",
                 buf_str(&text));
    }
    buf_done(&text);
    return has_clients;
}

static bool is_check_old(const struct maintain_state *r)
{
    return mono_now_ms() >= r->last_check_at + CHECK_OLD_MS;
}

/* Runs the slow checks before the permit is returned, and then refreshes the other facts. */
static void check_before_return(struct maintain_state *r)
{
    if (!are_clients_back(r)) {
        return;
    }
    observe_host_checks(&r->observed, &r->m, &r->facts);
    if (r->facts.obstacles) {
        return;
    }
    observe_cluster(&r->observed, r->m.phase, &r->facts);
    if (r->facts.is_up_to_date) {
        (void)are_clients_back(r);
    }
    r->facts.is_check_old = is_check_old(r);
}

static void check_before_work(struct maintain_state *r)
{
    observe_host_checks(&r->observed, &r->m, &r->facts);
    r->last_check_at = mono_now_ms();
    if (!obstacle_is_in_set(r->facts.obstacles, OBSTACLE_REFUSED_START)) {
        observation_warn_of_overridden(&r->observed, maintenance_obstacles(&r->m, &r->facts));
    }
}

/* Returns when --wait-timeout ends this phase, or 0 for never. A timeout of 0 allows one whole
 * attempt, and extra time keeps a short timeout from ending each attempt during its proofs. */
static mono_ms phase_deadline(const struct maintain_state *r)
{
    bool waits = r->m.phase == MAINTENANCE_WAITING;

    if (r->m.phase > MAINTENANCE_EMPTYING || r->work_began_at ||
        !options_number(r->inv, OPT_WAIT_TIMEOUT, 0)) {
        return 0;
    }
    DRAIN_FOREACH (row, &r->observed.drain) {
        waits |= row->is_in_output &&
                 (row->state == DEPARTURE_STOPPING || row->state == DEPARTURE_STARTING);
    }
    return r->timeout_at + (waits ? 0 : OVERTIME_MS);
}

static void update_abort_facts(struct maintain_state *r)
{
    if (is_permanent_error(r->observed.error.code) && !r->e->code) {
        *r->e = r->observed.error;
    }
    r->facts.attempt_expired = phase_deadline(r) && mono_now_ms() >= phase_deadline(r);
    r->facts.has_timed_out = mono_now_ms() >= r->timeout_at;
    r->facts.must_abort = r->e->code || interruption_caught_signal();
}

/* Updates the facts. After --wait-timeout the old ones stay, as they explain the failure. */
static void collect_facts(struct maintain_state *r)
{
    r->ctl->wait_deadline = phase_deadline(r);
    const bool is_over = r->ctl->wait_deadline && acts[r->m.last_action].pause_ms &&
                         mono_now_ms() >= r->ctl->wait_deadline;

    if (r->m.phase != MAINTENANCE_WORKING && !is_over) {
        observe_cluster(&r->observed, r->m.phase, &r->facts);
        observe_applications(&r->observed, &r->m, &r->facts);
    }
    update_abort_facts(r);
    r->facts.is_check_old = is_check_old(r);
    if (maintenance_needs_slow_checks(r->m, &r->facts)) {
        (r->m.phase == MAINTENANCE_RETURNING ? check_before_return : check_before_work)(r);
        update_abort_facts(r);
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
    const enum obstacle first = obstacle_first_blocking(maintenance_obstacles(&r->m, &r->facts),
                                                        PLANNED_MAINTAIN, r->m.force);
    observation_put_obstacle(&r->observed, first, &r->reason);
    if (!first && r->facts.attempt_expired && acts[r->m.last_action].put_reason) {
        acts[r->m.last_action].put_reason(&r->observed, &r->reason);
    }
    if (first == OBSTACLE_OUT_OF_TOUCH && r->m.phase == MAINTENANCE_WAITING &&
        !r->facts.raftd_is_down) {
        buf_put_str(&r->reason, ". If that lasts, it can get no permit: use raftctl drain --force");
    }
    if (first == OBSTACLE_CHECK && r->m.is_resumed && r->m.has_command) {
        buf_put_str(&r->reason, ". If the command repairs that, use --force");
    }
}

/* Notes a failure in the permit, so that the members no longer hold back their warnings. If raftd is
 * down, the cluster is degraded anyway, and --clean-up tries again when raftd starts. */
static void publish_failure(struct maintain_state *r)
{
    if (maintenance_has_failed_with_permit(&r->m, &r->facts)) {
        r->ctl->wait_deadline = 0;
        (void)permit_write(r->ctl, &r->observed.view, true, &(uint64_t){}, &(struct ctl_error){});
    }
}

/* Runs the maintenance, and returns its exit status. Waits of one poll are not reported. */
static int run_state_machine(struct maintain_state *r)
{
    for (;;) {
        const struct maintenance before = r->m;

        collect_facts(r);
        describe_obstacle(r);
        const struct action_handler *act = &acts[maintenance_next_action(&r->m, &r->facts)];
        if (act->end_command) {
            publish_failure(r);
            return act->end_command(r);
        }
        if (r->m.phase == MAINTENANCE_RESCUING && before.phase != r->m.phase) {
            r->timeout_at = ctl_deadline_in(r->ctl->timeout_ms);
        }
        if (act->put_reason && (!r->reason.size || r->m.phase == MAINTENANCE_RETREATING)) {
            r->reason.size = 0;
            act->put_reason(&r->observed, &r->reason);
        }
        if (act->pause_ms && r->reason.size && r->m.last_action == before.last_action) {
            print_wait_reason(r);
        }
        r->facts.last_action_ok = !act->perform || act->perform(r);
        sleep_ms(r, act->pause_ms);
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
    r->m.no_work_yet = answer_is_true(r->record, "untouched");
    return code;
}

static int start_maintenance(struct maintain_state *r)
{
    const struct invocation *inv = r->inv;

    r->record = r->record ? r->record : json_object();
    if (!inv->given[OPT_CLEAN_UP]) {
        (void)json_object_set_new(r->record, "check",
                                  inv->given[OPT_CHECK] ? json_string(inv->text[OPT_CHECK])
                                                        : json_null());
        (void)json_object_set_new(r->record, "soft_reboots",
                                  ctl_json_number(host_soft_reboot_count(UINT32_MAX)));
        interruption_set_catching(true);
    }
    if (!json_is_object(json_object_get(r->record, "lines"))) {
        (void)json_object_set_new(r->record, "lines", json_object());
    }
    r->observed.lock_queues = json_object_get(r->record, "lines");
    r->m.has_check = answer_text(r->record, "check") != NULL;
    observation_begin_waiting(&r->observed, record_took_service_back());
    return run_state_machine(r);
}

/* Returns true if a reboot since the record is certain. A soft reboot keeps the boot id. */
static bool has_booted_since(const json_t *record)
{
    return !record_is_of_this_boot(record) ||
           host_soft_reboot_count(0) > answer_number(record, "soft_reboots", UINT64_MAX);
}

static bool must_finish_at_boot(struct maintain_state *r)
{
    r->work_began_at = mono_now_ms();
    return r->record && maintenance_resume_at_boot(&r->m, has_booted_since(r->record));
}

static bool is_record_stale(struct maintain_state *r)
{
    observe_cluster(&r->observed, r->m.phase, &r->facts);
    return maintenance_has_ended(&r->facts);
}

/* Deletes a leftover record, such as a replaced member's. Commands write the record before the
 * permit, so only a check under the file lock is sure. The first avoids it while raftd starts. */
static void drop_stale_record(struct maintain_state *r)
{
    const int lock = r->record && is_record_stale(r) ? record_lock(&r->observed.error) : -1;

    if (lock >= 0 && is_record_stale(r)) {
        ctl_note(r->ctl, "deleting the record of an earlier maintenance: this member has no "
                         "permit, and is not drained");
        maintain_delete_record(r);
    }
    fd_close(lock);
}

/* Locks the record and runs the maintenance. --clean-up first checks without the lock, because a
 * maintenance that holds it may itself restart raftd, which runs --clean-up. */
static int lock_record_and_run(struct maintain_state *r)
{
    const bool is_boot = r->inv->given[OPT_CLEAN_UP];

    if (is_boot && load_record(r)) {
        return r->e->code;
    }
    if (is_boot && !must_finish_at_boot(r)) {
        drop_stale_record(r);
        publish_failure(r);
        return 0;
    }
    const int lock = record_lock(r->e);
    int code = lock < 0 ? lock : record_check_no_work_runs(r->e);

    code = code ? code : load_record(r);
    code = code || (is_boot && !must_finish_at_boot(r)) ? code : start_maintenance(r);
    fd_close(lock);
    return code;
}

int maintain_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct maintain_state r = {
        .ctl = ctl,
        .inv = inv,
        .m = {.force = inv->given[OPT_FORCE],
              .has_command = inv->program_argv[0] != NULL,
              .reboots = inv->given[OPT_REBOOT]},
        .observed.drain = {.ctl = ctl, .inv = inv, .operation = PLANNED_MAINTAIN},
        .timeout_at = inv->given[OPT_WAIT_TIMEOUT] ? ctl_deadline_in(inv->number[OPT_WAIT_TIMEOUT])
                                                   : UINT64_MAX,
        .e = e};

    *e = (struct ctl_error){0};
    int code = usage_check(ctl, inv, e);
    code = code                      ? code
           : inv->given[OPT_DRY_RUN] ? preview_run(ctl, inv, e)
           : inv->given[OPT_RELEASE] ? permit_run_release_command(ctl, inv, e)
                                     : lock_record_and_run(&r);
    if (code < 0 && !e->exit_status) {
        e->exit_status = SUPERVISOR_FAILED;
    }
    observation_done(&r.observed);
    json_decref(r.record);
    buf_done(&r.reason);
    buf_done(&r.last_wait_text);
    interruption_set_catching(false);
    if (interruption_caught_signal() && code < 0) {
        (void)ctl_report_error(ctl, "maintain", e);
        (void)raise(interruption_caught_signal());
    }
    return code;
}
