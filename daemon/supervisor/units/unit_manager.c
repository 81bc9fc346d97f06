#include "supervisor/units/unit_manager.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "client/output.h"
#include "supervisor/process/subprocess.h"
#include "supervisor/units/drop_in.h"
#include "supervisor/units/journal.h"
#include "supervisor/units/mount_users.h"
#include "supervisor/units/packages.h"
#include "supervisor/units/systemctl.h"

enum { DOZE_MS_MAX = 1000 };
enum { SOURCES = 1 + 2 * RUNNER_FDS }; /* the socket, and two runs of systemctl */

struct unit_manager {
    struct unit_manager_task task;
    const char *dir;
    int socket; /* -1 in a dry run */
    bool should_exit;
    struct unit_actions actions;
    struct unit_manager_report report;   /* the most recent report */
    char last_report_why[UNIT_WHY_SIZE]; /* the reason in that report, before explain_failure() */
    uint64_t gate_opened_wall_ms; /* when this process opened the gate, on the wall clock; or 0 */
    struct systemctl poll_process, action_process;
    struct unit_event action_result_event; /* `have_gates_changed` and `is_owned_by_other_lock` */
    const char *why_gates_closed; /* why this process has closed all gates; "" if it has not */
    struct timespec systemd_reloaded_at;
    struct packages packages;
    char root_cgroup[UNIT_PATH_SIZE];
    struct pollfd pollfds[SOURCES + UNIT_CGROUPS * UNIT_GROUP_MAX];
    nfds_t pollfd_count;
    struct unit_machine machine;
};

/* ---- Control groups ---- */

/* Returns the path of one of the unit's control groups, or "" if there is none. */
static struct gate_path cgroup_path_of(const struct unit *u, uint32_t number)
{
    const char *group = unit_cgroup(u, number);

    return group[0] ? gate_join_path(GATE_CGROUPS, group + 1) : (struct gate_path){""};
}

/* Returns true if the control group has processes, or if that cannot be read. Also watches the
 * group, so that the next wait_for_event() ends when this changes. */
static bool watch_cgroup_population(struct unit_manager *s, const char *group)
{
    const int fd = open(gate_join_path(group, "cgroup.events").text, O_RDONLY | O_CLOEXEC);
    char events[64] = "";

    if (fd < 0) {
        return errno != ENOENT && errno != ENODEV;
    }
    s->pollfds[s->pollfd_count++] = (struct pollfd){.fd = fd, .events = POLLPRI};
    return read(fd, events, sizeof events - 1) < 0 ? errno != ENODEV
                                                   : !strstr(events, "populated 0");
}

static void close_cgroup_watches(struct unit_manager *s)
{
    for (; s->pollfd_count > SOURCES; s->pollfd_count--) {
        (void)close(s->pollfds[s->pollfd_count - 1].fd);
    }
}

static void refresh_cgroup_watches(struct unit_manager *s)
{
    close_cgroup_watches(s);
    UNIT_GROUP_EACH (&s->machine.group, slot) {
        slot->unit.has_processes = false;
        for (uint32_t i = 0; slot->is_guarded && i < UNIT_CGROUPS; i++) {
            const struct gate_path group = cgroup_path_of(&slot->unit, i);

            slot->unit.has_processes |= group.text[0] && watch_cgroup_population(s, group.text);
        }
    }
}

/* ---- Actions ---- */

static void finish_action(struct unit_manager *s, int code, const char *what)
{
    s->action_process.has_result = true;
    s->action_process.has_failed = code < 0;
    if (code < 0) {
        buf_printf(&s->action_process.output, "cannot %s in %s: %s", what, s->dir, err_text(code));
    }
}

static void call_systemctl(struct unit_manager *s, enum unit_action action)
{
    systemctl_start(action == UNIT_ACTION_POLL ? &s->poll_process : &s->action_process, action,
                    &s->machine.group);
}

static void find_companions(struct unit_manager *s, enum unit_action action)
{
    (void)action;
    drop_in_find_companions(&s->machine.group);
    finish_action(s, 0, NULL);
}

static void write_gates(struct unit_manager *s, enum unit_action action)
{
    static struct ctl_error e; /* too large for the stack */
    const int code = drop_in_write_gates(&s->machine, &e);

    (void)action;
    finish_action(s, 0, NULL);
    s->action_result_event.have_gates_changed = code > 0;
    s->action_result_event.is_owned_by_other_lock = code == -EEXIST;
    s->action_process.has_failed = code < 0;
    buf_put_str(&s->action_process.output, code < 0 ? e.message : "");
}

/* Writes the units' control groups to the guardian's list. If that fails, it closes all gates,
 * because the guardian could not enforce the deadline. */
static void write_cgroup_list(struct unit_manager *s, enum unit_action action)
{
    struct buf lines = BUF_INIT;

    (void)action;
    UNIT_GROUP_EACH (&s->machine.group, slot) {
        for (uint32_t i = 0; slot->is_guarded && unit_is_killable(&slot->unit) && i < UNIT_CGROUPS;
             i++) {
            const struct gate_path group = cgroup_path_of(&slot->unit, i);

            buf_printf(&lines, "%s%s", group.text, group.text[0] ? "\n" : "");
        }
    }
    const int code = gate_write_cgroup_list(s->dir, &lines);
    s->why_gates_closed = code ? "their control groups could not be listed" : "";
    if (code) {
        ctl_warn("lock", "cannot write %s/groups: %s", s->dir, err_text(code));
        gate_close_all(s->dir);
    }
    buf_done(&lines);
}

static void kill_selected_units(struct unit_manager *s, enum unit_action action)
{
    (void)action;
    UNIT_GROUP_EACH (&s->machine.group, slot) {
        for (uint32_t i = 0; slot->is_action_target && i < UNIT_CGROUPS; i++) {
            if (unit_cgroup(&slot->unit, i)[0]) {
                gate_kill_cgroup(cgroup_path_of(&slot->unit, i).text);
            }
        }
    }
}

static void handle_mount_users(struct unit_manager *s, enum unit_action action)
{
    static const int signals[UNIT_ACTION_TYPES] = {[UNIT_ACTION_END_USERS] = SIGTERM,
                                                   [UNIT_ACTION_KILL_USERS] = SIGKILL};

    UNIT_GROUP_EACH (&s->machine.group, slot) {
        if (slot->is_action_target) {
            mount_signal_users(slot->unit.mount_point, signals[action], &s->action_process.output);
        }
        if (slot->is_action_target && signals[action] && s->action_process.output.size) {
            ctl_warn("lock", "%s is busy, so %s was sent to %s", slot->unit.id,
                     action == UNIT_ACTION_END_USERS ? "SIGTERM" : "SIGKILL",
                     buf_str(&s->action_process.output));
        }
    }
    finish_action(s, 0, NULL);
}

bool unit_manager_kill_units(const struct unit_manager_task *task)
{
    const bool may_run = gate_close_and_kill_units(task->dir.text);

    if (may_run) {
        reset_reboot_host_if_due(&task->reset, mono_now_ms());
    }
    return may_run;
}

static void perform_gate_action(struct unit_manager *s, enum unit_action action)
{
    if (action == UNIT_ACTION_OPEN_GATES) {
        s->gate_opened_wall_ms = mono_wall_ms();
        finish_action(s, gate_open(s->dir), "open the gate");
    } else if (action == UNIT_ACTION_CLOSE_GATES) {
        gate_close(s->dir);
    } else if (action == UNIT_ACTION_SEAL) {
        gate_close_all(s->dir);
    } else if (action == UNIT_ACTION_KILL) {
        (void)unit_manager_kill_units(&s->task);
    } else {
        reset_timer_disarm(s->task.reset.timer);
        gate_remove_file(s->dir, "groups");
    }
}

static int compare_unit_names(const void *a, const void *b)
{
    return strverscmp(*(const char *const *)a, *(const char *const *)b);
}

static void list_units(const struct unit_group *t, struct unit_manager_units *out)
{
    const char *names[UNIT_GROUP_MAX];
    size_t count = 0, used = 0;

    *out = (struct unit_manager_units){0};
    UNIT_GROUP_EACH (t, slot) {
        if (unit_group_is_configured(t, slot) || unit_slot_needs_gate(slot)) {
            names[count++] = slot->has_properties ? slot->unit.id : slot->name;
        }
    }
    qsort((void *)(names + t->named_count), count - t->named_count, sizeof *names,
          compare_unit_names);
    for (size_t i = 0; i < count && used + 1 + strlen(names[i]) < sizeof out->text; i++) {
        used += (size_t)snprintf(out->text + used, sizeof out->text - used, "%s%s", i ? " " : "",
                                 names[i]);
        out->companions_offset = i < t->named_count ? used : out->companions_offset;
    }
    out->companions_offset += out->text[out->companions_offset] == ' ';
}

/* Replaces the reason in a failure report by a journal message if the unit has ended without
 * an exit status or a signal, because only the journal then has the reason. */
static void explain_failure(const struct unit_manager *s, struct unit_report *r)
{
    if (r->type != UNIT_REPORT_FAILED || r->cause.code != CAUSE_UNIT_FAILED ||
        r->cause.status_or_timeout) {
        return;
    }
    UNIT_GROUP_EACH (&s->machine.group, slot) {
        if (strcmp(slot->unit.id, r->cause.unit_name) == 0 &&
            unit_is_inactive_or_failed(&slot->unit)) {
            journal_read_unit_log(slot->unit.id, s->gate_opened_wall_ms, r->why, sizeof r->why);
        }
    }
}

/* Sends the state machine's report to raftctl. An unchanged report is skipped while earlier ones
 * are unread, so that they do not fill the socket of a frozen raftctl. */
static void send_unit_report(struct unit_manager *s, enum unit_action action)
{
    const struct unit_report *next = &s->actions.report, *last = &s->report.status;
    const bool is_repeated =
        s->report.command_sequence_number == s->task.last_command.sequence_number &&
        next->type == last->type && next->is_paused == last->is_paused &&
        strcmp(next->why, s->last_report_why) == 0;
    int unread = 0;

    (void)action;
    s->report.command_sequence_number = s->task.last_command.sequence_number;
    s->report.status = *next;
    memcpy(s->last_report_why, next->why, sizeof s->last_report_why);
    explain_failure(s, &s->report.status);
    list_units(&s->machine.group, &s->report.units);
    s->report.stop_timeout_ms =
        unit_group_stop_timeout_ms(&s->machine.group, s->machine.settings.grace_ms);
    if (!is_repeated || (ioctl(s->socket, SIOCOUTQ, &unread) == 0 && !unread)) {
        (void)send(s->socket, &s->report, sizeof s->report, MSG_NOSIGNAL);
    }
}

static void warn(struct unit_manager *s, enum unit_action action)
{
    (void)action;
    if (s->task.warn) {
        s->task.warn(s->task.arg, s->actions.warning);
    } else {
        ctl_warn("lock", "%s", s->actions.warning);
    }
}

static void (*const performers[UNIT_ACTION_TYPES])(struct unit_manager *, enum unit_action) = {
    [UNIT_ACTION_POLL] = call_systemctl,
    [UNIT_ACTION_FIND_COMPANIONS] = find_companions,
    [UNIT_ACTION_LIST_EARLIER] = call_systemctl,
    [UNIT_ACTION_WRITE_GATES] = write_gates,
    [UNIT_ACTION_RELOAD] = call_systemctl,
    [UNIT_ACTION_LIST_CGROUPS] = write_cgroup_list,
    [UNIT_ACTION_OPEN_GATES] = perform_gate_action,
    [UNIT_ACTION_RESET_FAILED] = call_systemctl,
    [UNIT_ACTION_START] = call_systemctl,
    [UNIT_ACTION_LAUNCH] = call_systemctl,
    [UNIT_ACTION_STOP] = call_systemctl,
    [UNIT_ACTION_NAME_USERS] = handle_mount_users,
    [UNIT_ACTION_END_USERS] = handle_mount_users,
    [UNIT_ACTION_KILL_USERS] = handle_mount_users,
    [UNIT_ACTION_CLOSE_GATES] = perform_gate_action,
    [UNIT_ACTION_SEAL] = perform_gate_action,
    [UNIT_ACTION_KILL] = perform_gate_action,
    [UNIT_ACTION_KILL_PICKED] = kill_selected_units,
    [UNIT_ACTION_FORGET_CGROUPS] = perform_gate_action,
    [UNIT_ACTION_REPORT] = send_unit_report,
    [UNIT_ACTION_WARN] = warn};

static void dispatch_event(struct unit_manager *s, const struct unit_event *event)
{
    refresh_cgroup_watches(s);
    unit_machine_step(&s->machine, mono_now_ms(), event, &s->actions);
    if (!s->machine.is_polling) {
        systemctl_cancel(&s->poll_process);
    }
    for (uint32_t i = 0; i < s->actions.count; i++) {
        const enum unit_action action = s->actions.items[i];

        if (action == s->machine.running_action) {
            systemctl_cancel(&s->action_process);
        }
        performers[action](s, action);
    }
    if (!s->machine.running_action) {
        systemctl_cancel(&s->action_process);
    }
}

/* ---- Events. The timer comes last ---- */

static bool next_command(struct unit_manager *s, struct unit_event *out)
{
    const uint64_t number = s->task.last_command.sequence_number;
    const bool was_paused = s->task.last_command.is_paused;
    const ssize_t n =
        recv(s->socket, &s->task.last_command, sizeof s->task.last_command, MSG_DONTWAIT);

    if (n > 0) {
        unit_machine_configure(&s->machine, &s->task.last_command.settings);
    }
    s->should_exit |= s->socket >= 0 && (n == 0 || (n < 0 && errno != EAGAIN));
    *out = (struct unit_event){.type = s->task.last_command.sequence_number == number
                                           ? UNIT_EVENT_PAUSED
                                           : UNIT_EVENT_COMMAND,
                               .command = s->task.last_command.command,
                               .is_paused = s->task.last_command.is_paused};
    return n > 0 && (s->task.last_command.sequence_number != number ||
                     s->task.last_command.is_paused != was_paused);
}

/* Returns true if systemd has reloaded its units since the last call. systemd recreates
 * /run/systemd/generator at each reload. */
static bool has_systemd_reloaded(struct unit_manager *s)
{
    const struct timespec last = s->systemd_reloaded_at;
    struct stat generated;

    if (stat("/run/systemd/generator", &generated) == 0) {
        s->systemd_reloaded_at = generated.st_mtim;
    }
    return last.tv_sec != s->systemd_reloaded_at.tv_sec ||
           last.tv_nsec != s->systemd_reloaded_at.tv_nsec;
}

static struct unit_event event_from_systemctl_end(struct unit_manager *s, struct systemctl *ended)
{
    struct unit_event event = s->action_result_event;

    event.type = ended == &s->poll_process ? UNIT_EVENT_POLLED : UNIT_EVENT_ACTED;
    event.output = buf_str(&ended->output);
    event.has_failed = ended->has_failed;
    return event;
}

/* Returns the next event for the state machine, or the timer event if none is pending. The result
 * of an action comes first, because a command from raftctl would discard it. */
static struct unit_event next_event(struct unit_manager *s)
{
    struct unit_event event;

    if (systemctl_has_ended(&s->action_process)) {
        return event_from_systemctl_end(s, &s->action_process);
    }
    if (next_command(s, &event)) {
        return event;
    }
    if (unit_machine_is_gate_open(&s->machine) && gate_is_fully_closed(s->dir)) {
        return (struct unit_event){.type = UNIT_EVENT_SEALED, .output = s->why_gates_closed};
    }
    if (has_systemd_reloaded(s)) {
        return (struct unit_event){.type = UNIT_EVENT_RELOADED};
    }
    return systemctl_has_ended(&s->poll_process) ? event_from_systemctl_end(s, &s->poll_process)
                                                 : (struct unit_event){.type = UNIT_EVENT_TIMER};
}

static void wait_for_event(struct unit_manager *s)
{
    const mono_ms now = mono_now_ms();
    const mono_ms step_at = mono_earlier(runner_next_step_at(&s->poll_process.runner),
                                         runner_next_step_at(&s->action_process.runner));
    const mono_ms due = mono_earlier(unit_machine_next_timer_at(&s->machine, now), step_at);
    const mono_ms until = mono_earlier(due, now + DOZE_MS_MAX);

    s->pollfds[0] = (struct pollfd){.fd = s->socket, .events = POLLIN};
    runner_fds(&s->poll_process.runner, &s->pollfds[1]);
    runner_fds(&s->action_process.runner, &s->pollfds[1 + RUNNER_FDS]);
    (void)poll(s->pollfds, s->pollfd_count, until > now ? (int)(until - now) : 0);
}

static void handle_next_event(struct unit_manager *s)
{
    struct unit_event event = next_event(s);
    struct package_state packages;

    if (unit_machine_needs_package_state(&s->machine, event.type)) {
        packages = packages_poll(&s->packages, &s->machine.group);
        event.package_state = &packages;
    }
    dispatch_event(s, &event);
    if (event.type == UNIT_EVENT_TIMER && !s->actions.count && !s->should_exit) {
        wait_for_event(s);
    }
}

/* ---- The process ---- */

/* Finds the control group under which systemd runs. In a container, that is not the root. */
static void find_root_cgroup(struct unit_manager *s)
{
    struct buf init = BUF_INIT;

    (void)gate_read_file("/proc/1", "cgroup", &init);
    const char *root = strstr(buf_str(&init), "0::"),
               *end = root ? strstr(root, "/init.scope") : NULL;
    (void)snprintf(s->root_cgroup, sizeof s->root_cgroup, "%.*s", end ? (int)(end - root) - 3 : 0,
                   end ? root + 3 : "");
    buf_done(&init);
}

static struct unit_manager *new_manager(const struct unit_manager_task *task, int socket,
                                        bool has_leftovers)
{
    struct unit_manager *s = mem_zalloc(sizeof *s);

    s->task = *task;
    s->dir = s->task.dir.text;
    s->socket = socket;
    s->why_gates_closed = "";
    s->packages.root = "";
    s->pollfd_count = SOURCES;
    find_root_cgroup(s);
    (void)has_systemd_reloaded(s);
    s->machine.group.host =
        (struct unit_host){.lock_name = task->lock_name, .root_cgroup = s->root_cgroup};
    for (uint32_t i = 0; i < task->unit_names->count; i++) {
        unit_group_add_named(&s->machine.group, task->unit_names->text[i]);
    }
    unit_machine_init(&s->machine, &task->settings, has_leftovers);
    return s;
}

void unit_manager_run(void *arg)
{
    const struct unit_manager_task *task = arg;
    const enum unit_machine_command command = task->last_command.command;
    struct unit_manager *s =
        new_manager(task, SUBPROCESS_SOCKET,
                    command != UNIT_COMMAND_WAIT || gate_close_and_kill_units(task->dir.text));

    spawn_set_title(task->spawn_settings, "exec-units");
    if (command != UNIT_COMMAND_WAIT) {
        dispatch_event(s, &(struct unit_event){.type = UNIT_EVENT_COMMAND, .command = command});
    }
    while (!s->should_exit) {
        handle_next_event(s);
    }
}

uint32_t unit_manager_dry_run(const struct unit_manager_task *task, mono_ms until,
                              struct unit_manager_report *out)
{
    struct unit_manager *s = new_manager(task, -1, false);
    const struct unit_group *t = &s->machine.group;
    uint32_t refused = 0;

    s->report.status = (struct unit_report){.type = UNIT_REPORT_UNFIT};
    while (s->report.status.type == UNIT_REPORT_UNFIT && !s->report.status.why[0] &&
           mono_now_ms() < until) {
        handle_next_event(s);
    }
    *out = s->report;
    for (uint32_t i = t->named_count; i-- > 0;) {
        refused =
            t->slots[i].has_properties && unit_group_find_refusal(t, &t->slots[i], out->status.why)
                ? i + 1
                : refused;
    }
    systemctl_cancel(&s->poll_process);
    systemctl_cancel(&s->action_process);
    close_cgroup_watches(s);
    mem_free(s);
    return refused;
}
