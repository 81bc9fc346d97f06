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
    bool has_ended;
    struct unit_actions actions;
    struct unit_manager_report report; /* the most recent report */
    char why[UNIT_WHY_SIZE];           /* the reason in that report, before explain_failure() */
    uint64_t opened_at_ms; /* when this process opened the gate, on the wall clock; or 0 */
    struct systemctl poll, action;
    struct unit_event acted; /* `has_changed` and `is_foreign` */
    const char *why_sealed;  /* why this process has closed all gates; "" if it has not */
    struct timespec loaded_at;
    struct packages packages;
    char root[UNIT_PATH_SIZE];
    struct pollfd polled[SOURCES + UNIT_CGROUPS * UNIT_GROUP_MAX];
    nfds_t polled_count;
    struct unit_machine machine;
};

/* ---- Control groups ---- */

/* Returns the path of one of the unit's control groups, or "" if there is none. */
static struct gate_path group_of(const struct unit *u, uint32_t number)
{
    const char *group = unit_cgroup(u, number);

    return group[0] ? gate_path_of(GATE_CGROUPS, group + 1) : (struct gate_path){""};
}

/* Returns true if the control group has processes, or if that cannot be read. Also watches the
 * group, so that the next wait_for_event() ends when this changes. */
static bool watch_group(struct unit_manager *s, const char *group)
{
    const int fd = open(gate_path_of(group, "cgroup.events").text, O_RDONLY | O_CLOEXEC);
    char events[64] = "";

    if (fd < 0) {
        return errno != ENOENT && errno != ENODEV;
    }
    s->polled[s->polled_count++] = (struct pollfd){.fd = fd, .events = POLLPRI};
    return read(fd, events, sizeof events - 1) < 0 ? errno != ENODEV
                                                   : !strstr(events, "populated 0");
}

static void forget_groups(struct unit_manager *s)
{
    for (; s->polled_count > SOURCES; s->polled_count--) {
        (void)close(s->polled[s->polled_count - 1].fd);
    }
}

static void watch_groups(struct unit_manager *s)
{
    forget_groups(s);
    UNIT_GROUP_EACH (&s->machine.group, slot) {
        slot->unit.has_processes = false;
        for (uint32_t i = 0; slot->is_guarded && i < UNIT_CGROUPS; i++) {
            const struct gate_path group = group_of(&slot->unit, i);

            slot->unit.has_processes |= group.text[0] && watch_group(s, group.text);
        }
    }
}

/* ---- Actions ---- */

static void finish_action(struct unit_manager *s, int code, const char *what)
{
    s->action.has_result = true;
    s->action.has_failed = code < 0;
    if (code < 0) {
        buf_printf(&s->action.output, "cannot %s in %s: %s", what, s->dir, err_text(code));
    }
}

static void call_systemctl(struct unit_manager *s, enum unit_action action)
{
    systemctl_start(action == UNIT_ACTION_POLL ? &s->poll : &s->action, action, &s->machine.group);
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
    s->acted.has_changed = code > 0;
    s->acted.is_foreign = code == -EEXIST;
    s->action.has_failed = code < 0;
    buf_put_str(&s->action.output, code < 0 ? e.message : "");
}

/* Writes the units' control groups to the guardian's list. If that fails, it closes all gates,
 * because the guardian could not enforce the deadline. */
static void list_groups(struct unit_manager *s, enum unit_action action)
{
    struct buf lines = BUF_INIT;

    (void)action;
    UNIT_GROUP_EACH (&s->machine.group, slot) {
        for (uint32_t i = 0; slot->is_guarded && unit_is_killable(&slot->unit) && i < UNIT_CGROUPS;
             i++) {
            const struct gate_path group = group_of(&slot->unit, i);

            buf_printf(&lines, "%s%s", group.text, group.text[0] ? "\n" : "");
        }
    }
    const int code = gate_list_cgroups(s->dir, &lines);
    s->why_sealed = code ? "their control groups could not be listed" : "";
    if (code) {
        ctl_warn("lock", "cannot write %s/groups: %s", s->dir, err_text(code));
        gate_seal(s->dir);
    }
    buf_done(&lines);
}

static void kill_picked(struct unit_manager *s, enum unit_action action)
{
    (void)action;
    UNIT_GROUP_EACH (&s->machine.group, slot) {
        for (uint32_t i = 0; slot->is_picked && i < UNIT_CGROUPS; i++) {
            if (unit_cgroup(&slot->unit, i)[0]) {
                gate_kill_cgroup(group_of(&slot->unit, i).text);
            }
        }
    }
}

static void handle_mount_users(struct unit_manager *s, enum unit_action action)
{
    static const int signals[UNIT_ACTION_TYPES] = {[UNIT_ACTION_END_USERS] = SIGTERM,
                                                   [UNIT_ACTION_KILL_USERS] = SIGKILL};

    UNIT_GROUP_EACH (&s->machine.group, slot) {
        if (slot->is_picked) {
            mount_signal_users(slot->unit.where, signals[action], &s->action.output);
        }
        if (slot->is_picked && signals[action] && s->action.output.size) {
            ctl_warn("lock", "%s is busy, so %s was sent to %s", slot->unit.id,
                     action == UNIT_ACTION_END_USERS ? "SIGTERM" : "SIGKILL",
                     buf_str(&s->action.output));
        }
    }
    finish_action(s, 0, NULL);
}

bool unit_manager_kill(const struct unit_manager_task *task)
{
    const bool may_run = gate_kill(task->dir.text);

    if (may_run) {
        reset_after_kill(&task->reset, mono_now_ms());
    }
    return may_run;
}

static void perform_gate_action(struct unit_manager *s, enum unit_action action)
{
    if (action == UNIT_ACTION_OPEN_GATES) {
        s->opened_at_ms = mono_wall_ms();
        finish_action(s, gate_open(s->dir), "open the gate");
    } else if (action == UNIT_ACTION_CLOSE_GATES) {
        gate_close(s->dir);
    } else if (action == UNIT_ACTION_SEAL) {
        gate_seal(s->dir);
    } else if (action == UNIT_ACTION_KILL) {
        (void)unit_manager_kill(&s->task);
    } else {
        reset_timer_disarm(s->task.reset.timer);
        gate_remove_file(s->dir, "groups");
    }
}

static int by_name(const void *a, const void *b)
{
    return strverscmp(*(const char *const *)a, *(const char *const *)b);
}

static void list_units(const struct unit_group *t, struct unit_manager_units *out)
{
    const char *names[UNIT_GROUP_MAX];
    size_t count = 0, used = 0;

    *out = (struct unit_manager_units){0};
    UNIT_GROUP_EACH (t, slot) {
        if (unit_group_is_named(t, slot) || unit_slot_needs_gate(slot)) {
            names[count++] = slot->is_read ? slot->unit.id : slot->name;
        }
    }
    qsort((void *)(names + t->named), count - t->named, sizeof *names, by_name);
    for (size_t i = 0; i < count && used + 1 + strlen(names[i]) < sizeof out->text; i++) {
        used += (size_t)snprintf(out->text + used, sizeof out->text - used, "%s%s", i ? " " : "",
                                 names[i]);
        out->companions = i < t->named ? used : out->companions;
    }
    out->companions += out->text[out->companions] == ' ';
}

/* Replaces the reason in a failure report by the journal's messages if the unit has ended without
 * an exit status or a signal, because only the journal then has the reason. */
static void explain_failure(const struct unit_manager *s, struct unit_report *r)
{
    if (r->news != UNIT_REPORT_FAILED || r->cause.code != CAUSE_UNIT_FAILED || r->cause.value) {
        return;
    }
    UNIT_GROUP_EACH (&s->machine.group, slot) {
        if (strcmp(slot->unit.id, r->cause.unit) == 0 && unit_is_at_rest(&slot->unit)) {
            journal_quote(slot->unit.id, s->opened_at_ms, r->why, sizeof r->why);
        }
    }
}

/* Sends the state machine's report to raftctl. An unchanged report is skipped while earlier ones
 * are unread, so that they do not fill the socket of a frozen raftctl. */
static void report(struct unit_manager *s, enum unit_action action)
{
    const struct unit_report *next = &s->actions.report, *last = &s->report.status;
    const bool is_repeated = s->report.number == s->task.last.number && next->news == last->news &&
                             next->is_paused == last->is_paused && strcmp(next->why, s->why) == 0;
    int unread = 0;

    (void)action;
    s->report.number = s->task.last.number;
    s->report.status = *next;
    memcpy(s->why, next->why, sizeof s->why);
    explain_failure(s, &s->report.status);
    list_units(&s->machine.group, &s->report.units);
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
    [UNIT_ACTION_LIST_CGROUPS] = list_groups,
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
    [UNIT_ACTION_KILL_PICKED] = kill_picked,
    [UNIT_ACTION_FORGET_CGROUPS] = perform_gate_action,
    [UNIT_ACTION_REPORT] = report,
    [UNIT_ACTION_WARN] = warn};

static void dispatch_event(struct unit_manager *s, const struct unit_event *event)
{
    watch_groups(s);
    unit_machine_step(&s->machine, mono_now_ms(), event, &s->actions);
    if (!s->machine.is_polling) {
        systemctl_cancel(&s->poll);
    }
    for (uint32_t i = 0; i < s->actions.count; i++) {
        const enum unit_action action = s->actions.items[i];

        if (action == s->machine.action) {
            systemctl_cancel(&s->action);
        }
        performers[action](s, action);
    }
    if (!s->machine.action) {
        systemctl_cancel(&s->action);
    }
}

/* ---- Events. The timer comes last ---- */

static bool next_command(struct unit_manager *s, struct unit_event *out)
{
    const uint64_t number = s->task.last.number;
    const bool was_paused = s->task.last.is_paused;
    const ssize_t n = recv(s->socket, &s->task.last, sizeof s->task.last, MSG_DONTWAIT);

    if (n > 0) {
        unit_machine_configure(&s->machine, &s->task.last.settings);
    }
    s->has_ended |= s->socket >= 0 && (n == 0 || (n < 0 && errno != EAGAIN));
    *out = (struct unit_event){.type = s->task.last.number == number ? UNIT_EVENT_PAUSED
                                                                     : UNIT_EVENT_COMMAND,
                               .command = s->task.last.command,
                               .is_paused = s->task.last.is_paused};
    return n > 0 && (s->task.last.number != number || s->task.last.is_paused != was_paused);
}

/* Returns true if systemd has reloaded its units since the last call. systemd recreates
 * /run/systemd/generator at each reload. */
static bool has_reloaded(struct unit_manager *s)
{
    const struct timespec last = s->loaded_at;
    struct stat generated;

    if (stat("/run/systemd/generator", &generated) == 0) {
        s->loaded_at = generated.st_mtim;
    }
    return last.tv_sec != s->loaded_at.tv_sec || last.tv_nsec != s->loaded_at.tv_nsec;
}

static struct unit_event end_of(struct unit_manager *s, struct systemctl *ended)
{
    struct unit_event event = s->acted;

    event.type = ended == &s->poll ? UNIT_EVENT_POLLED : UNIT_EVENT_ACTED;
    event.text = buf_str(&ended->output);
    event.has_failed = ended->has_failed;
    return event;
}

/* Returns the next event for the state machine, or the timer event if none is pending. The result
 * of an action comes first, because a command from raftctl would discard it. */
static struct unit_event next_event(struct unit_manager *s)
{
    struct unit_event event;

    if (systemctl_has_ended(&s->action)) {
        return end_of(s, &s->action);
    }
    if (next_command(s, &event)) {
        return event;
    }
    if (unit_machine_is_gate_open(&s->machine) && gate_is_sealed(s->dir)) {
        return (struct unit_event){.type = UNIT_EVENT_SEALED, .text = s->why_sealed};
    }
    if (has_reloaded(s)) {
        return (struct unit_event){.type = UNIT_EVENT_RELOADED};
    }
    return systemctl_has_ended(&s->poll) ? end_of(s, &s->poll)
                                         : (struct unit_event){.type = UNIT_EVENT_TIMER};
}

static void wait_for_event(struct unit_manager *s)
{
    const mono_ms now = mono_now_ms();
    const mono_ms step_at =
        mono_earlier(runner_due(&s->poll.runner), runner_due(&s->action.runner));
    const mono_ms due = mono_earlier(unit_machine_due(&s->machine, now), step_at);
    const mono_ms until = mono_earlier(due, now + DOZE_MS_MAX);

    s->polled[0] = (struct pollfd){.fd = s->socket, .events = POLLIN};
    runner_fds(&s->poll.runner, &s->polled[1]);
    runner_fds(&s->action.runner, &s->polled[1 + RUNNER_FDS]);
    (void)poll(s->polled, s->polled_count, until > now ? (int)(until - now) : 0);
}

static void take_turn(struct unit_manager *s)
{
    struct unit_event event = next_event(s);
    struct package_state packages;

    if (unit_machine_needs_package_state(&s->machine, event.type)) {
        packages = packages_poll(&s->packages, &s->machine.group);
        event.package_state = &packages;
    }
    dispatch_event(s, &event);
    if (event.type == UNIT_EVENT_TIMER && !s->actions.count && !s->has_ended) {
        wait_for_event(s);
    }
}

/* ---- The process ---- */

/* Finds the control group under which systemd runs. In a container, that is not the root. */
static void find_root(struct unit_manager *s)
{
    struct buf init = BUF_INIT;

    (void)gate_read_file("/proc/1", "cgroup", &init);
    const char *root = strstr(buf_str(&init), "0::"),
               *end = root ? strstr(root, "/init.scope") : NULL;
    (void)snprintf(s->root, sizeof s->root, "%.*s", end ? (int)(end - root) - 3 : 0,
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
    s->why_sealed = "";
    s->packages.root = "";
    s->polled_count = SOURCES;
    find_root(s);
    (void)has_reloaded(s);
    s->machine.group.host = (struct unit_host){.lock = task->lock, .root = s->root};
    for (uint32_t i = 0; i < task->names->count; i++) {
        unit_group_add_named(&s->machine.group, task->names->text[i]);
    }
    unit_machine_init(&s->machine, &task->settings, has_leftovers);
    return s;
}

void unit_manager_run(void *arg)
{
    const struct unit_manager_task *task = arg;
    const enum unit_machine_command command = task->last.command;
    struct unit_manager *s = new_manager(task, SUBPROCESS_SOCKET,
                                         command != UNIT_COMMAND_WAIT || gate_kill(task->dir.text));

    spawn_set_title(task->how, "exec-units");
    if (command != UNIT_COMMAND_WAIT) {
        dispatch_event(s, &(struct unit_event){.type = UNIT_EVENT_COMMAND, .command = command});
    }
    while (!s->has_ended) {
        take_turn(s);
    }
}

uint32_t unit_manager_dry_run(const struct unit_manager_task *task, mono_ms until,
                              struct unit_manager_report *out)
{
    struct unit_manager *s = new_manager(task, -1, false);
    const struct unit_group *t = &s->machine.group;
    uint32_t refused = 0;

    s->report.status = (struct unit_report){.news = UNIT_REPORT_UNFIT};
    while (s->report.status.news == UNIT_REPORT_UNFIT && !s->report.status.why[0] &&
           mono_now_ms() < until) {
        take_turn(s);
    }
    *out = s->report;
    for (uint32_t i = t->named; i-- > 0;) {
        refused = t->slots[i].is_read && unit_group_find_refusal(t, &t->slots[i], out->status.why)
                      ? i + 1
                      : refused;
    }
    systemctl_cancel(&s->poll);
    systemctl_cancel(&s->action);
    forget_groups(s);
    mem_free(s);
    return refused;
}
