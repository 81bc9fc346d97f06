#include "supervisor/units/units.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/minmax.h"
#include "base/shell.h"
#include "config/config.h"
#include "supervisor/lockfile/lock_file.h"

enum {
    RESTART_MS = 1000,   /* between two starts of a unit manager */
    STUCK_MS = 2000,     /* after the grace period, until a stop counts as stuck */
    COUNTDOWN_MS = 5000, /* minimum time between two reports of the time until the reset */
};

static const char has_died[] = "the process exec-units, which runs the units, has died";

static void set_last_report(struct units *u, enum unit_report_type news, const char *why)
{
    u->last_report =
        (struct unit_report){.type = news, .valid_until = ctl_deadline_in(UNIT_FIRST_REPORT_MS)};
    (void)snprintf(u->last_report.why, sizeof u->last_report.why, "%s", why);
}

static enum unit_machine_command last_command(const struct units *u)
{
    return u->task.last_command.command;
}

/* Receives the unit manager's next report on the last command, and starts the manager if needed.
 * Returns 1 for a report, 0 if there is none, or a negative value if the manager has died or cannot
 * be started. A replacement manager kills the units instead of starting them again. */
static int next_report(struct units *u, struct resource_context *c, struct unit_report *out)
{
    struct unit_manager_report report;
    int code;

    if (!u->manager.pid && mono_now_ms() < u->next_manager_start_at) {
        return 0;
    }
    if (!u->manager.pid) {
        struct unit_manager_task task = u->task;

        task.spawn_settings = &c->spawn;
        task.last_command.command =
            last_command(u) == UNIT_COMMAND_START ? UNIT_COMMAND_KILL : last_command(u);
        u->next_manager_start_at = ctl_deadline_in(RESTART_MS);
        (void)subprocess_start(&u->manager, unit_manager_run, &task);
    }
    while ((code = subprocess_receive(&u->manager, &report, sizeof report)) > 0 &&
           report.command_sequence_number != u->task.last_command.sequence_number) {
    }
    if (code > 0) {
        *out = report.status;
        u->names = report.units;
        c->unit_stop_timeout_ms = report.stop_timeout_ms;
        c->guarded_unit_names = u->names.text;
        c->companion_unit_names = u->names.text + u->names.companions_offset;
    } else if (code < 0) {
        subprocess_kill_and_reap(&u->manager);
    }
    u->resource.fds[0] = u->manager.pid ? u->manager.socket : -1;
    return code;
}

static void send_last_command(struct units *u)
{
    u->task.last_command.settings = u->task.settings;
    if (u->manager.pid) {
        subprocess_send(&u->manager, &u->task.last_command, sizeof u->task.last_command);
        (void)kill(u->manager.pid, SIGCONT);
    }
}

static void send_command(struct units *u, enum unit_machine_command command)
{
    u->task.last_command.command = command;
    u->task.last_command.sequence_number++;
    send_last_command(u);
}

static struct host_fitness evaluate_fitness(struct resource *r, struct resource_context *c)
{
    struct units *u = r->self;
    int code;

    while ((code = next_report(u, c, &u->last_report)) > 0) {
    }
    if (code < 0) {
        set_last_report(u, UNIT_REPORT_UNFIT, has_died);
    }
    c->fitness.stuck_unit_text = u->last_report.is_stuck ? u->last_report.why : NULL;
    return unit_report_fitness(&u->last_report, mono_now_ms());
}

/* ---- The enforcer (U5) ---- */

static bool kill_units_at_deadline(void *units)
{
    return unit_manager_kill_units(&((const struct units *)units)->task);
}

static struct guard_times units_guard_times(const struct resource_context *c)
{
    return (struct guard_times){.term_at = UINT64_MAX,
                                .kill_at = deadline_kill_at(&c->supervisor->tenure.deadline)};
}

static void renew_guardian_deadline(struct resource *r, struct resource_context *c)
{
    const struct guard_times times = units_guard_times(c);
    const struct units *u = r->self;

    if (u->guard.pid) {
        guard_renew(&u->guard, &times);
    }
}

static int start_guardian(struct units *u, const struct resource_context *c)
{
    const struct tenure *t = &c->supervisor->tenure;
    const struct guard_times times = units_guard_times(c);
    const struct spawn how = {.title = c->spawn.title,
                              .title_size = c->spawn.title_size,
                              .kill_at_deadline = kill_units_at_deadline,
                              .arg = u};
    struct buf environment = BUF_INIT;

    buf_printf(&environment, "RAFTD_LOCK=%s\nRAFTD_FENCE=%" PRIu64 "\n", c->invocation->args[0],
               t->deadline.fence);
    const int code = gate_prepare_files(u->task.dir.text, &environment);
    buf_done(&environment);
    return code ? code : guard_start(&how, &times, u->task.settings.grace_ms, &u->guard);
}

/* ---- The resource ---- */

/* Reports a failure of the units, with `what` and `why` as the message. The message also becomes
 * the output of the cause, because it may quote systemctl. */
static void report_units_failure(struct resource *r, const char *what, const char *why)
{
    (void)ctl_fail(&r->error, -RD_ENOT_READY, "%s%s", what, why);
    struct error_details *trouble = resource_report_error(r, EVENT_FAILED);
    trouble->exit_status = SUPERVISOR_LOST;
    trouble->release_cause = ENDING_DIED;
    trouble->public_reason = "a unit has failed or was stopped";
    resource_report_cause(r, &(struct cause){.code = CAUSE_UNIT_FAILED});
    cause_copy_printable_text(r->cause.last_output_line, sizeof r->cause.last_output_line,
                              cursor_over(r->error.message, strlen(r->error.message)));
}

static void start_units(struct resource *r, struct resource_context *c)
{
    struct units *u = r->self;

    u->report_stuck_at = UINT64_MAX;
    u->task.last_command.is_paused = c->supervisor->tenure.is_paused;
    c->are_units_resuming = false;
    const struct host_fitness fitness = evaluate_fitness(r, c);
    if (fitness.status != FITNESS_FIT) {
        report_units_failure(
            r, "", fitness.why ? fitness.why : "it is not known whether the units can start");
        return;
    }
    const int code = start_guardian(u, c);
    if (code) {
        report_units_failure(r, "cannot guard the units: ", err_text(code));
    } else {
        reset_timer_arm(u->task.reset.timer);
        send_command(u, UNIT_COMMAND_START);
    }
}

static void forward_pause_to_manager(struct resource *r, struct resource_context *c)
{
    struct units *u = r->self;

    u->task.last_command.is_paused = c->supervisor->tenure.is_paused;
    c->are_units_resuming = !u->task.last_command.is_paused;
    send_last_command(u);
}

static void handle_report(struct units *u, struct resource_context *c,
                          const struct unit_report *report)
{
    struct resource *r = &u->resource;

    if (report->type == UNIT_REPORT_UP && report->is_paused == u->task.last_command.is_paused) {
        u->last_report = *report;
        c->are_units_resuming = false;
        c->unit_restart_count += report->is_restarting;
        resource_report(r, EVENT_UP)->is_starting = report->why[0] != 0;
        r->pending_event.error.text = u->last_report.why;
        resource_report_cause(r, &report->cause);
    } else if (report->type == UNIT_REPORT_FAILED) {
        report_units_failure(r, "", report->why);
        r->pending_event.error.release_cause = report->was_stopped ? ENDING_STOPPED : ENDING_DIED;
        if (report->cause.code) {
            memcpy(&r->cause, &report->cause, offsetof(struct cause, last_output_line));
        } else if (report->was_stopped) {
            r->cause.code = CAUSE_UNIT_STOPPED;
        }
    }
}

static void handle_stop_report(struct units *u, const struct unit_report *report)
{
    if (report->type == UNIT_REPORT_STOPPING || report->type == UNIT_REPORT_STUCK) {
        u->last_report = *report;
        u->report_stuck_at = report->type == UNIT_REPORT_STUCK ? 0 : u->report_stuck_at;
    } else if (report->type == UNIT_REPORT_DOWN) {
        guard_kill_guardian(&u->guard);
        u->task.last_command.command = UNIT_COMMAND_WAIT;
        set_last_report(u, UNIT_REPORT_UNFIT, "");
        resource_report(&u->resource, EVENT_DOWN)->was_killed = mono_now_ms() >= u->kill_at;
    }
}

/* Kills the units from raftctl if their guardian has died or the deadline has passed, since the
 * guardian may be frozen. */
static void kill_units_if_unguarded(struct units *u, const struct resource_context *c)
{
    struct guard_report none;
    const bool is_dead = u->guard.pid && guard_next_report(&u->guard, &none) < 0;

    if (is_dead) {
        guard_kill_guardian(&u->guard);
    }
    if (last_command(u) != UNIT_COMMAND_KILL &&
        (is_dead || mono_now_ms() >= units_guard_times(c).kill_at)) {
        (void)gate_close_and_kill_units(u->task.dir.text);
        send_command(u, UNIT_COMMAND_KILL);
        report_units_failure(&u->resource, UNIT_WHY_KILLED,
                             is_dead ? "their guardian has died" : UNIT_WHY_TOO_LATE);
    }
}

/* Reports that the units do not stop, with the time until the host resets if that is configured.
 * The time is an upper bound, so it stays true until the next report (H7). */
static void report_stuck(struct units *u, const struct resource_context *c)
{
    const mono_ms now = mono_now_ms();
    const mono_ms kill_at = mono_later(now, mono_earlier(u->kill_at, units_guard_times(c).kill_at));
    const mono_ms reset_at = reset_timer_due(u->task.reset.timer, kill_at);
    const uint64_t left_ms = mono_ms_left(now, reset_at);

    u->report_stuck_at = UINT64_MAX;
    (void)snprintf(u->stuck_text, sizeof u->stuck_text, "%s", u->last_report.why);
    if (reset_at != UINT64_MAX) {
        u->report_stuck_at = now + max_u64(COUNTDOWN_MS, left_ms / 4);
        (void)snprintf(u->stuck_text, sizeof u->stuck_text,
                       "the host resets within %" PRIu64 "s, because %s", left_ms / 1000 + 1,
                       u->last_report.why);
    }
    resource_report(&u->resource, EVENT_STUCK)->error.text = u->stuck_text;
}

static void poll_units_resource(struct resource *r, struct resource_context *c)
{
    struct units *u = r->self;
    const bool is_stopped =
        c->supervisor->tenure.resources[r->start_order_index] == RESOURCE_STOPPING;
    struct unit_report report;
    int code = 0;

    kill_units_if_unguarded(u, c);
    while (!r->has_pending_event && (is_stopped || last_command(u) == UNIT_COMMAND_START) &&
           (code = next_report(u, c, &report)) > 0) {
        if (last_command(u) == UNIT_COMMAND_START) {
            handle_report(u, c, &report);
        } else {
            handle_stop_report(u, &report);
        }
    }
    if (code < 0) {
        report_units_failure(r, "", has_died);
    } else if (!r->has_pending_event && mono_now_ms() >= u->report_stuck_at) {
        report_stuck(u, c);
    }
    r->fds[1] = u->guard.pid ? u->guard.fd : -1;
    r->next_poll_at =
        mono_earlier(u->report_stuck_at, u->manager.pid ? UINT64_MAX : u->next_manager_start_at);
    r->next_poll_at = mono_earlier(r->next_poll_at, last_command(u) == UNIT_COMMAND_KILL
                                                        ? UINT64_MAX
                                                        : units_guard_times(c).kill_at);
}

static void stop_units(struct resource *r, struct resource_context *c)
{
    struct units *u = r->self;
    const bool is_orphan = c->supervisor->tenure.has_raftctl_died;
    const bool is_planned =
        c->supervisor->tenure.is_planned_move || relay_has_received(&c->signal_relay, SIGTERM);
    const uint64_t grace_ms = is_planned ? resource_planned_grace_ms(c) : u->task.settings.grace_ms;

    if (is_orphan) { /* those processes and descriptors were raftctl's */
        u->manager.pid = u->guard.pid = 0;
        u->next_manager_start_at = 0;
    }
    set_last_report(u, UNIT_REPORT_STOPPING, UNIT_WHY_NO_ANSWER);
    u->kill_at = ctl_deadline_in(is_orphan ? 0 : grace_ms);
    u->report_stuck_at = u->kill_at + STUCK_MS;
    gate_close(u->task.dir.text);
    if (u->guard.pid) {
        guard_set_grace(&u->guard, grace_ms);
        guard_stop_program(&u->guard);
    }
    if (last_command(u) != UNIT_COMMAND_KILL) {
        send_command(u, u->guard.pid ? UNIT_COMMAND_STOP : UNIT_COMMAND_KILL);
    }
}

/* ---- The options ---- */

static struct unit_machine_settings settings_from_options(const struct invocation *inv,
                                                          uint64_t grace_ms)
{
    const char *barriers = inv->given[OPT_BARRIER]
                               ? inv->text[OPT_BARRIER]
                               : getenv("RAFTCTL_BARRIER"); /* NOLINT(concurrency-mt-unsafe) */
    struct unit_machine_settings settings = {
        .grace_ms = grace_ms,
        .start_timeout_ms = options_number(inv, OPT_CHECK_START, 0),
        .kills_mount_users = inv->given[OPT_FORCE_UNMOUNT],
        .is_dry_run = inv->given[OPT_DRY_RUN],
        .overrides = {.needs_no_barrier = barriers && strcasecmp(barriers, "none") == 0,
                      .is_unsupervised = options_allow_unsupervised(inv)}};

    (void)snprintf(settings.overrides.barriers, sizeof settings.overrides.barriers, "%s",
                   barriers ? barriers : "");
    return settings;
}

/* Sends the reloaded settings to the unit manager. A stop that has already begun keeps its grace
 * period. */
static void reload_unit_settings(struct resource *r, struct resource_context *c)
{
    struct units *u = r->self;

    u->task.settings = settings_from_options(c->invocation, c->supervisor->settings.grace_ms);
    u->task.reset.timer->reset_delay_ms = options_number(c->invocation, OPT_RESET_AFTER, 0);
    u->report_stuck_at = c->supervisor->tenure.stuck_text[0] ? 0 : u->report_stuck_at;
    send_last_command(u);
}

static void add_lock_file_warning(void *inv, const char *text)
{
    lock_file_warn(inv, OPT_UNIT, 0, text);
}

static int dry_run_check_units(struct units *u, struct invocation *inv, struct ctl_error *e)
{
    struct unit_manager_report report;
    const mono_ms until = ctl_deadline_in(options_number(inv, OPT_TIMEOUT, CTL_TIMEOUT_DEFAULT_MS));

    u->task.warn = add_lock_file_warning;
    u->task.arg = inv;
    const uint32_t refused = unit_manager_dry_run(&u->task, until, &report);
    const struct host_fitness fitness = unit_report_fitness(&report.status, mono_now_ms());

    u->names = report.units;
    if (fitness.status == FITNESS_FIT) {
        return 0;
    }
    (void)ctl_fail(e, -RD_ENOT_READY, "%s", fitness.why ? fitness.why : UNIT_WHY_NO_ANSWER);
    return lock_file_add_error_location(inv, refused ? inv->units.file_line[refused - 1] : 0, e);
}

static int check_names(const struct invocation *inv, struct ctl_error *e)
{
    for (uint32_t i = 0; i < inv->units.count; i++) {
        const char *name = inv->units.text[i];
        const bool is_own = strcmp(name, "raftd") == 0 || strcmp(name, "raftd.service") == 0 ||
                            strncmp(name, "raftd-lock@", strlen("raftd-lock@")) == 0;

        if (is_own || strpbrk(name, "*?[ \t\n") || strstr(name, "@.") ||
            strlen(name) >= UNIT_NAME_SIZE) {
            (void)ctl_fail(e, -RD_EINVALID, "--unit: '%s' %s", name,
                           is_own ? "has to run on each host, so it cannot run under a lock"
                                  : "is not the name of one unit, as in redis-server.service");
            return lock_file_add_error_location(inv, inv->units.file_line[i], e);
        }
    }
    return 0;
}

static int check_host(const struct invocation *inv, const char *dir, struct ctl_error *e)
{
    if (!dir) {
        return ctl_fail(e, -RD_EINVALID,
                        "--unit works only in raftd-lock@.service, which ends the units if raftctl "
                        "is killed. Write unit = %s into %.*slocks/%s.conf, and run systemctl "
                        "enable --now raftd-lock@%s",
                        inv->units.text[0], (int)(sizeof CONFIG_DEFAULT_PATH - sizeof "raftd.conf"),
                        CONFIG_DEFAULT_PATH, inv->args[0], shell_quote_word(inv->args[0]).text);
    }
    if (strchr(inv->args[0], '\\')) {
        return ctl_fail(e, -RD_EINVALID, "--unit needs a lock without a backslash in its name");
    }
    char own[ADMIN_CGROUP_MAX + 1], path[sizeof own + 32];
    (void)snprintf(path, sizeof path, GATE_CGROUPS "%s/cgroup.kill",
                   family_read_own_cgroup(own, sizeof own) ? own : "");
    if (access(path, W_OK) != 0) {
        return ctl_fail(
            e, -RD_EINVALID,
            "--unit needs root, Linux 5.14 and the unified hierarchy of control groups, "
            "to kill a service: %s: %s",
            path, err_text(-errno));
    }
    return 0;
}

/* Opens the timer of --reset-after. Returns 0, or an error. With --clean-up, the timer keeps the
 * time that the killed raftctl had set. */
static int open_host_reset_timer(struct units *u, const struct invocation *inv, struct ctl_error *e)
{
    const int code = reset_open(&u->task.reset, "", u->task.dir.text, inv->args[0]);

    if (code && inv->given[OPT_RESET_AFTER]) {
        return ctl_fail(e, code, "--reset-after cannot write %s/" RESET_FILE ": %s",
                        u->task.dir.text, err_text(code));
    }
    if (!inv->given[OPT_CLEAN_UP]) {
        u->task.reset.timer->reset_delay_ms = options_number(inv, OPT_RESET_AFTER, 0);
    }
    return 0;
}

int units_open(struct units *u, struct invocation *inv, const char *dir, uint64_t grace_ms,
               struct ctl_error *e)
{
    static const struct resource_kind kind = {.evaluate_fitness = evaluate_fitness,
                                              .start = start_units,
                                              .poll = poll_units_resource,
                                              .renew_deadline = renew_guardian_deadline,
                                              .pause = forward_pause_to_manager,
                                              .stop = stop_units,
                                              .reload = reload_unit_settings};
    const int code = check_names(inv, e);

    *u = (struct units){
        .resource = {.kind = &kind,
                     .self = u,
                     .traits = {.survives_cgroup = true /* U7 */, .is_health_monitored = true}},
        .task = {.unit_names = &inv->units,
                 .lock_name = inv->args[0],
                 .settings = settings_from_options(inv, grace_ms)}};
    (void)snprintf(u->task.dir.text, sizeof u->task.dir.text, "%s", dir ? dir : "");
    set_last_report(u, UNIT_REPORT_UNFIT, "");
    if (code) {
        return code;
    }
    if (inv->given[OPT_DRY_RUN]) {
        return dry_run_check_units(u, inv, e);
    }
    return check_host(inv, dir, e) ? e->code : open_host_reset_timer(u, inv, e);
}
