#include "raftctl/units/steward.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mono.h"
#include "raftctl/client/output.h"
#include "raftctl/process/aide.h"
#include "raftctl/units/systemctl.h"
#include "supervisor/retry.h"

enum {
    LOOK_MS_MIN = 10, /* between two looks at the units, just after a change */
    LOOK_MS = 1000,
    SWEEP_MS = 5,        /* between two kills */
    LEFTOVERS_MS = 2000, /* for processes that a stopped service has left */
    ROUNDS = 6,          /* of a stop, in about a second. After them it is stuck, and goes on */
    EMPTY_MS = 500,      /* for systemd to notice that an active service has no process */
};

struct steward {
    struct systemctl systemd; /* the first field */
    struct steward_task task;
    enum steward_order order;
    bool has_new_order;
    mono_ms kill_at; /* from then on, each wait kills the services again and again */
    struct retry look;
    struct steward_report last;
    bool has_reloaded;
    bool was_fit; /* since then, each start of a unit is an error */
};

static void report(struct steward *s, enum steward_news news, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* A state is not reported twice in a row. */
static void report(struct steward *s, enum steward_news news, const char *format, ...)
{
    struct steward_report r = {.news = news};
    va_list args;

    va_start(args, format);
    (void)vsnprintf(r.why, sizeof r.why, format, args);
    va_end(args);
    if (!s->has_new_order && (news == STEWARD_RESTARTS || news == STEWARD_DOWN ||
                              news != s->last.news || strcmp(r.why, s->last.why) != 0)) {
        s->last = r;
        (void)send(AIDE_SOCKET, &r, sizeof r, MSG_NOSIGNAL);
    }
}

/* The list only grows: after a change of Slice=, a service may be in either group. */
static int list_groups(const struct steward *s)
{
    struct buf groups = BUF_INIT;
    char line[sizeof(struct gate_path) + 1];

    (void)gate_get(s->task.dir, "groups", &groups);
    const size_t size = groups.size;
    for (const struct unit *u = s->systemd.units; u < s->systemd.units + s->systemd.count; u++) {
        (void)snprintf(line, sizeof line, "%s\n", unit_is_wrapper(u) ? "" : u->group.text);
        buf_put_str(&groups, strstr(buf_str(&groups), line) ? "" : line);
    }
    const int code = groups.size > size ? gate_put(s->task.dir, "groups", &groups) : 0;
    buf_done(&groups);
    return code;
}

/* ---- Waiting ---- */

/* p[0] is for the socket. False: there is a new order. */
static bool doze(struct steward *s, struct pollfd *p, nfds_t count, mono_ms until)
{
    const mono_ms now = mono_now_ms();

    if (now >= s->kill_at && !gate_kill(s->task.dir)) {
        (void)list_groups(s);
    }
    until =
        mono_earlier(mono_earlier(until, now + LOOK_MS), mono_later(s->kill_at, now + SWEEP_MS));
    p[0] = (struct pollfd){.fd = AIDE_SOCKET, .events = POLLIN};
    if (!s->has_new_order && poll(p, count, until > now ? (int)(until - now) : 0) > 0 &&
        p[0].revents) {
        s->has_new_order = true;
        if (recv(AIDE_SOCKET, &s->order, sizeof s->order, 0) <= 0) {
            s->order = STEWARD_END;
        }
    }
    return !s->has_new_order;
}

static bool wait_for_systemctl(struct systemctl *systemd, int fd)
{
    struct pollfd p[] = {{0}, {.fd = fd, .events = POLLIN}};

    return doze((struct steward *)systemd, p, 2, UINT64_MAX);
}

/* Until the next look, or until a service gets its first process or loses its last. */
static void pause_looking(struct steward *s)
{
    const mono_ms until = retry_later(&s->look, mono_now_ms(), LOOK_MS_MIN, LOOK_MS);
    struct pollfd p[1 + OPTION_VALUES_MAX] = {{0}};
    char path[sizeof(struct gate_path) + 16], events[64];
    bool has_changed = false;

    for (uint32_t i = 0; i < s->systemd.count; i++) {
        (void)snprintf(path, sizeof path, "%s/cgroup.events", s->systemd.units[i].group.text);
        p[1 + i] = (struct pollfd){.fd = open(path, O_RDONLY | O_CLOEXEC), .events = POLLPRI};
        (void)!read(p[1 + i].fd, events, sizeof events);
    }
    while (!has_changed && mono_now_ms() < until && doze(s, p, 1 + s->systemd.count, until)) {
        for (uint32_t i = 1; i <= s->systemd.count; i++) {
            has_changed |= p[i].revents != 0;
        }
    }
    for (uint32_t i = 1; i <= s->systemd.count; i++) {
        (void)close(p[i].fd);
    }
    s->look.last_ms = has_changed ? 0 : s->look.last_ms;
}

/* ---- Stopping (U4, U6) ---- */

static bool is_left(const struct unit *u)
{
    return !unit_is_wrapper(u) && (!unit_is_down(u) || unit_has_processes(u));
}

/* The last one that runs; NULL: none does. */
static const struct unit *find_left(const struct steward *s)
{
    for (uint32_t i = s->systemd.count; i-- > 0;) {
        if (is_left(&s->systemd.units[i])) {
            return &s->systemd.units[i];
        }
    }
    return NULL;
}

/* The processes that a service leaves behind would keep a mount busy. */
static void stop_unit(struct steward *s, const struct unit *u)
{
    struct pollfd p;

    report(s, STEWARD_STOPS, "%s has not stopped", u->id);
    (void)systemctl_order(&s->systemd, "stop", u);
    const mono_ms kills_at = mono_now_ms() + LEFTOVERS_MS;
    while (unit_has_processes(u) && mono_now_ms() < kills_at + LEFTOVERS_MS &&
           doze(s, &p, 1, mono_now_ms() + SWEEP_MS)) {
        if (mono_now_ms() >= kills_at) {
            gate_kill_group(u->group.text);
        }
    }
}

/* The units are as the last look has found them. True: the proof. False: there is a new order. */
static bool stop_all(struct steward *s, mono_ms kill_at)
{
    const struct unit *left = NULL;
    bool is_known = false;

    gate_close(s->task.dir);
    s->kill_at = kill_at;
    s->look.last_ms = 0;
    for (uint32_t round = 0; (!is_known || left) && !s->has_new_order; round++) {
        for (uint32_t i = s->systemd.count; i-- > 0 && !s->has_new_order;) {
            if (is_left(&s->systemd.units[i])) {
                stop_unit(s, &s->systemd.units[i]);
            }
        }
        is_known = systemctl_show(&s->systemd) == 0;
        left = is_known ? find_left(s) : NULL;
        if (round >= ROUNDS && left) {
            report(s, STEWARD_STUCK, "%s is %s%s", left->id, left->active,
                   unit_has_processes(left) ? ", and has processes" : "");
        } else if (round >= ROUNDS && !is_known) {
            report(s, STEWARD_STUCK, "%s", s->systemd.error.message);
        }
        if (!is_known || left) {
            pause_looking(s);
        }
    }
    if (!s->has_new_order) {
        gate_remove(s->task.dir, "groups");
        s->kill_at = UINT64_MAX;
    }
    return !s->has_new_order;
}

static void stop(struct steward *s)
{
    if (stop_all(s, s->order == STEWARD_KILL ? 0 : UINT64_MAX)) {
        report(s, STEWARD_DOWN, "%s", "");
        s->order = STEWARD_WAIT;
    }
}

/* ---- Without the lock (U1, U2) ---- */

/* A unit that is not installed gets its gate, too, so that its package does not start it. */
static int write_gates(struct steward *s, struct ctl_error *e)
{
    bool needs_reload = false;
    int code = 0;

    for (const struct unit *u = s->systemd.units; u < s->systemd.units + s->systemd.count; u++) {
        const int result =
            unit_is_wrapper(u) ? 0 : gate_write(s->task.dir, u->id, unit_is_service(u));

        needs_reload |= result > 0 || (result == 0 && !u->has_gate && !s->has_reloaded);
        if (result < 0) {
            code =
                ctl_fail(e, result, "cannot write %s: %s", gate_path_of(u->id).text,
                         result == -EEXIST ? "another lock has this unit. If not, delete that file"
                                           : err_text(result));
        }
    }
    if (needs_reload) {
        s->has_reloaded = systemctl_order(&s->systemd, "daemon-reload", NULL) == 0;
        (void)systemctl_show(&s->systemd);
    }
    return code;
}

/* Units that ran before the lock had them get their time to stop. */
static void stop_strays(struct steward *s)
{
    const struct unit *u = find_left(s);

    if (!u) {
        return;
    }
    if (s->was_fit) {
        ctl_warn("lock",
                 "%s has started although this host does not hold the lock, so it is killed. "
                 "See what overrides %s",
                 u->id, gate_path_of(u->id).text);
    } else {
        ctl_warn("lock", "%s runs without the lock, so it is stopped", u->id);
    }
    (void)stop_all(s, s->was_fit ? 0 : mono_now_ms() + s->task.grace_ms);
}

static int inspect(struct steward *s, struct ctl_error *e)
{
    if (systemctl_show(&s->systemd)) {
        *e = s->systemd.error;
        return e->code;
    }
    int code = write_gates(s, e);
    if (code == -EEXIST) { /* the other lock may run it */
        return code;
    }
    stop_strays(s);
    for (const struct unit *u = s->systemd.units; u < s->systemd.units + s->systemd.count; u++) {
        code = code ? code : unit_refuse(&s->systemd, u, e);
        if (code == 0 && (!u->has_gate || is_left(u))) {
            code = ctl_fail(e, -RD_ENOT_READY,
                            u->has_gate ? "%s runs, despite %s"
                                        : "systemd does not apply the gate of %s, %s",
                            u->id, gate_path_of(u->id).text);
        }
    }
    return code;
}

static void stand_by(struct steward *s)
{
    static struct ctl_error e;
    const int code = inspect(s, &e);

    s->was_fit |= code == 0;
    report(s, code ? STEWARD_UNFIT : STEWARD_FIT, "%s", code ? e.message : "");
    s->look.last_ms = LOOK_MS;
    pause_looking(s);
}

/* ---- With the lock (U3, U9) ---- */

static int start_all(struct steward *s)
{
    int code = list_groups(s);

    code = code ? code : gate_open(s->task.dir);
    if (code) {
        return ctl_fail(&s->systemd.error, code, "cannot open the gate in %s: %s", s->task.dir,
                        err_text(code));
    }
    for (struct unit *u = s->systemd.units; code == 0 && u < s->systemd.units + s->systemd.count;
         u++) {
        if (strcmp(u->active, "failed") == 0) { /* it may have reached its limit of starts */
            (void)systemctl_order(&s->systemd, "reset-failed", u);
        }
        (void)snprintf(u->active, sizeof u->active, "activating");
        code = systemctl_order(&s->systemd, "start", u);
    }
    return code;
}

struct life { /* of a unit, as the last look has found it */
    char invocation[sizeof((struct unit *)NULL)->invocation];
    mono_ms empty_since; /* 0: it is not active without a process */
};

/* A false condition ends a start with success, so only the state tells. False: it has failed. */
static bool judge(struct steward *s, const struct unit *u, struct life *life)
{
    const bool is_active = strcmp(u->active, "active") == 0;
    const bool is_empty = is_active && u->group.text[0] && !unit_has_processes(u);
    const mono_ms now = mono_now_ms();

    if (!is_empty) {
        life->empty_since = 0;
    } else if (!life->empty_since) {
        life->empty_since = now;
    }
    if (unit_is_down(u)) {
        report(s, STEWARD_FAILED, "%s is %s (%s): see systemctl status %s", u->id, u->active,
               u->result, u->id);
        return false;
    }
    if (is_empty && now >= life->empty_since + EMPTY_MS) {
        report(s, STEWARD_FAILED, "%s is active, but has no process that could be killed", u->id);
        return false;
    }
    if (!is_active || is_empty ||
        (life->invocation[0] && strcmp(life->invocation, u->invocation) != 0)) {
        report(s, STEWARD_RESTARTS, "%s", "");
    }
    memcpy(life->invocation, u->invocation, sizeof life->invocation);
    return true;
}

/* A systemd that does not answer is no failure: the units may well work, and could not be
 * stopped. */
static void hold(struct steward *s)
{
    struct life lives[OPTION_VALUES_MAX] = {0};
    bool is_well = start_all(s) == 0, is_up = false;

    if (!is_well) {
        report(s, STEWARD_FAILED, "%s", s->systemd.error.message);
    }
    for (s->look.last_ms = 0; !s->has_new_order; pause_looking(s)) {
        const bool is_known = is_well && systemctl_show(&s->systemd) == 0;

        if (is_known && list_groups(s)) {
            is_well = false;
            report(s, STEWARD_FAILED, "cannot write %s/groups", s->task.dir);
        }
        for (uint32_t i = 0; is_known && is_well && i < s->systemd.count; i++) {
            is_well = judge(s, &s->systemd.units[i], &lives[i]);
        }
        if (is_known && is_well && !is_up) {
            is_up = true;
            report(s, STEWARD_UP, "%s", "");
        }
    }
}

/* ---- The process ---- */

void steward_run(void *task)
{
    static void (*const works[])(struct steward *) = {[STEWARD_WAIT] = stand_by,
                                                      [STEWARD_START] = hold,
                                                      [STEWARD_STOP] = stop,
                                                      [STEWARD_KILL] = stop};
    static struct steward s; /* large */

    s.task = *(const struct steward_task *)task;
    s.order = s.task.first;
    s.systemd.wait = wait_for_systemctl;
    s.last.news = STEWARD_RESTARTS;
    s.kill_at = UINT64_MAX;
    systemctl_init(&s.systemd, s.task.names);
    spawn_rename(s.task.how, "exec-units");
    if (s.order == STEWARD_WAIT &&
        gate_kill(s.task.dir)) { /* U8: an earlier holder has left them */
        (void)stop_all(&s, 0);
    }
    while (s.order != STEWARD_END) {
        s.has_new_order = false;
        works[s.order](&s);
    }
}
