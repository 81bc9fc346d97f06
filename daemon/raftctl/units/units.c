#include "raftctl/units/units.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "config/config.h"
#include "raftctl/client/lock_file.h"
#include "raftctl/units/systemctl.h"

enum {
    AGAIN_MS = 1000, /* between two starts of a steward */
    STUCK_MS = 2000, /* after the grace */
};

static const char has_died[] = "the process exec-units, which runs the units, has died";

static void remember(struct units *u, enum steward_news news, const char *why)
{
    u->last.news = news;
    (void)snprintf(u->last.why, sizeof u->last.why, "%s", why);
}

/* 1: a report; 0: none; negative: the steward has died, or cannot be started. The next one does not
 * start the units again. */
static int next_report(struct units *u, const struct scene *c, struct steward_report *out)
{
    if (!u->steward.pid && mono_now_ms() < u->steward_at) {
        return 0;
    }
    if (!u->steward.pid) {
        u->task.how = &c->how;
        u->task.first = u->order == STEWARD_START ? STEWARD_KILL : u->order;
        u->steward_at = ctl_deadline(AGAIN_MS);
        (void)aide_start(&u->steward, steward_run, &u->task);
    }
    const int code = aide_next(&u->steward, out, sizeof *out);
    if (code < 0) {
        aide_end(&u->steward);
    }
    u->resource.fds[0] = u->steward.pid ? u->steward.socket : -1;
    return code;
}

static void give_order(struct units *u, enum steward_order order)
{
    u->order = order;
    if (u->steward.pid) {
        aide_send(&u->steward, &order, sizeof order);
        (void)kill(u->steward.pid, SIGCONT);
    }
}

static struct fitness judge(struct resource *r, struct scene *c)
{
    struct units *u = r->self;
    int code;

    while ((code = next_report(u, c, &u->last)) > 0) {
    }
    if (code < 0) {
        remember(u, STEWARD_UNFIT, has_died);
    }
    return resource_fitness(u->last.news == STEWARD_FIT, u->last.why);
}

/* ---- The enforcer (U5) ---- */

static bool enforce(void *units)
{
    return gate_kill(((const struct units *)units)->task.dir);
}

static struct guard_times times_of(const struct scene *c)
{
    return (struct guard_times){.term_at = UINT64_MAX,
                                .kill_at = deadline_kill_at(&c->supervisor->tenure.deadline)};
}

static void renew(struct resource *r, struct scene *c)
{
    const struct guard_times times = times_of(c);
    const struct units *u = r->self;

    if (u->guard.pid) {
        guard_renew(&u->guard, &times);
    }
}

static int start_guardian(struct units *u, const struct scene *c)
{
    const struct tenure *t = &c->supervisor->tenure;
    const struct guard_times times = times_of(c);
    const struct spawn how = {
        .title = c->how.title, .title_size = c->how.title_size, .enforce = enforce, .arg = u};
    struct buf environment = BUF_INIT;

    buf_printf(&environment, "RAFTD_LOCK=%s\nRAFTD_FENCE=%" PRIu64 "\n", c->inv->args[0],
               t->deadline.fence);
    const int code = gate_prepare(u->task.dir, &environment);
    buf_done(&environment);
    return code ? code : guard_start(&how, &times, u->task.grace_ms, &u->guard);
}

/* ---- The resource ---- */

static void fail(struct resource *r, const char *what, const char *why)
{
    (void)ctl_fail(&r->error, -RD_ENOT_READY, "%s%s", what, why);
    struct trouble *trouble = resource_report_error(r, EVENT_FAILED);
    trouble->status = SUPERVISOR_LOST;
    trouble->ending = ENDING_DIED;
}

static void start(struct resource *r, struct scene *c)
{
    struct units *u = r->self;

    u->stuck_at = UINT64_MAX;
    if (judge(r, c).verdict != FITNESS_FIT) {
        fail(r, "", u->last.why);
        return;
    }
    const int code = start_guardian(u, c);
    if (code) {
        fail(r, "cannot guard the units: ", err_text(code));
    } else {
        give_order(u, STEWARD_START);
    }
}

static void take_report(struct units *u, struct scene *c, const struct steward_report *report)
{
    struct resource *r = &u->resource;
    const bool is_stopped = u->order != STEWARD_START;

    c->restarts += report->news == STEWARD_RESTARTS;
    if (!is_stopped && report->news == STEWARD_UP) {
        (void)resource_report(r, EVENT_UP);
    } else if (!is_stopped && report->news == STEWARD_FAILED) {
        fail(r, "", report->why);
    } else if (is_stopped && (report->news == STEWARD_STOPS || report->news == STEWARD_STUCK)) {
        u->last = *report;
        u->stuck_at = report->news == STEWARD_STUCK && u->stuck_at != UINT64_MAX ? 0 : u->stuck_at;
    } else if (is_stopped && report->news == STEWARD_DOWN) {
        guard_end(&u->guard);
        u->order = STEWARD_WAIT;
        remember(u, STEWARD_UNFIT, "");
        (void)resource_report(r, EVENT_DOWN);
    }
}

/* If the guardian is dead or frozen, raftctl does its work. */
static void mind_guardian(struct units *u, const struct scene *c)
{
    struct guard_report none;
    const bool is_dead = u->guard.pid && guard_next(&u->guard, &none) < 0;

    if (is_dead) {
        guard_end(&u->guard);
    }
    if (u->order != STEWARD_KILL && (is_dead || mono_now_ms() >= times_of(c).kill_at)) {
        (void)gate_kill(u->task.dir);
        give_order(u, STEWARD_KILL);
        fail(&u->resource, "the units were killed, because ",
             is_dead ? "their guardian has died" : "the lease was not renewed in time");
    }
}

static void turn(struct resource *r, struct scene *c)
{
    struct units *u = r->self;
    const bool is_stopped = c->supervisor->tenure.resources[r->number] == RESOURCE_STOPPING;
    struct steward_report report;
    int code = 0;

    mind_guardian(u, c);
    while (!r->has_report && (is_stopped || u->order == STEWARD_START) &&
           (code = next_report(u, c, &report)) > 0) {
        take_report(u, c, &report);
    }
    if (code < 0) {
        fail(r, "", has_died);
    } else if (!r->has_report && mono_now_ms() >= u->stuck_at) {
        u->stuck_at = UINT64_MAX;
        resource_report(r, EVENT_STUCK)->trouble.text = u->last.why;
    }
    r->fds[1] = u->guard.pid ? u->guard.fd : -1;
    r->due = mono_earlier(u->stuck_at, u->steward.pid ? UINT64_MAX : u->steward_at);
    r->due = mono_earlier(r->due, u->order == STEWARD_KILL ? UINT64_MAX : times_of(c).kill_at);
}

static void stop(struct resource *r, struct scene *c)
{
    struct units *u = r->self;
    const bool is_orphan = c->supervisor->tenure.is_orphan;

    if (is_orphan) { /* those processes and descriptors were raftctl's */
        u->steward.pid = u->guard.pid = 0;
        u->steward_at = 0;
    }
    remember(u, STEWARD_STOPS, "systemd does not answer");
    u->stuck_at = ctl_deadline(STUCK_MS + (is_orphan ? 0 : u->task.grace_ms));
    gate_close(u->task.dir);
    if (u->guard.pid) {
        guard_stop(&u->guard);
    }
    if (u->order != STEWARD_KILL) {
        give_order(u, u->guard.pid ? STEWARD_STOP : STEWARD_KILL);
    }
}

/* ---- The options ---- */

static bool wait_plainly(struct systemctl *systemd, int fd)
{
    (void)systemd;
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, CTL_TIMEOUT_DEFAULT_MS) != 0;
}

static int ask_systemd(const struct invocation *inv, struct ctl_error *e)
{
    static struct systemctl systemd = {.wait = wait_plainly}; /* large */

    systemctl_init(&systemd, &inv->units);
    if (systemctl_show(&systemd)) {
        *e = systemd.error;
        return e->code;
    }
    for (uint32_t i = 0; i < systemd.count; i++) {
        if (unit_refuse(&systemd, &systemd.units[i], e)) {
            return lock_file_blame(inv, inv->units.line[i], e);
        }
    }
    return 0;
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
            return lock_file_blame(inv, inv->units.line[i], e);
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
                        CONFIG_DEFAULT_PATH, inv->args[0], inv->args[0]);
    }
    if (strchr(inv->args[0], '\\')) {
        return ctl_fail(e, -RD_EINVALID, "--unit needs a lock without a backslash in its name");
    }
    char own[ADMIN_CGROUP_MAX + 1], path[sizeof own + 32];
    (void)snprintf(path, sizeof path, "/sys/fs/cgroup%s/cgroup.kill",
                   family_cgroup(own, sizeof own) ? own : "");
    if (access(path, W_OK) != 0) {
        return ctl_fail(
            e, -RD_EINVALID,
            "--unit needs root, Linux 5.14 and the unified hierarchy of control groups, "
            "to kill a service: %s: %s",
            path, err_text(-errno));
    }
    return 0;
}

int units_open(struct units *u, const struct invocation *inv, const char *dir, uint64_t grace_ms,
               struct ctl_error *e)
{
    static const struct resource_kind kind = {
        .judge = judge, .start = start, .turn = turn, .renew = renew, .stop = stop};
    const int code = check_names(inv, e);

    *u = (struct units){
        .resource = {.kind = &kind, .self = u, .traits.outlasts_group = true}, /* U7 */
        .task = {.names = &inv->units, .dir = dir, .grace_ms = grace_ms},
        .last.news = STEWARD_UNFIT};
    if (code) {
        return code;
    }
    return inv->set[OPT_DRY_RUN] ? ask_systemd(inv, e) : check_host(inv, dir, e);
}
