/* Some hosts have programs: `raftctl exec` in a unit that restarts it, or sidecars that announce
 * themselves. Not all of them are applications. They come late, are stopped, exit, fail and are
 * repaired. placement.c judges. */
#include <stdio.h>

#include "sim.h"

enum {
    RESTART_MS = 1000,
    STANDBY_MS = 3000,
    SUSPECT_MS = 600000,
    CHECK_MS_MAX = 8000,
    START_MS = 60000
};

const char *const applications_names[SIM_APPLICATIONS] = {"billing", "mail", "web"};

static bool answers(const struct sim *s, const struct sim_host *h)
{
    return host_is_up(h) && h->paused_until <= s->now;
}

static sim_us within(struct sim *s, double timeouts)
{
    return 1000 + sim_dice(s, sim_timeouts(s, timeouts));
}

static sim_us by_clock_of(const struct sim_host *h, uint32_t ms)
{
    return (sim_us)(1000.0 * ms / h->rate);
}

/* ---- What is installed ---- */

uint32_t application_bit(const struct sim *s, const struct sim_application *a)
{
    const uint32_t bit = (uint32_t)(a->is_installed && a->has_name) << a->name;

    return s->applications.has_list ? bit & s->applications.expected : bit * a->app.is_privileged;
}

enum sim_condition application_any_condition(struct sim *s)
{
    static const enum sim_condition all[] = {SIM_SOUND, SIM_SOUND, SIM_SOUND,  SIM_SOUND,
                                             SIM_OFF,   SIM_OFF,   SIM_BROKEN, SIM_BROKEN,
                                             SIM_FRAIL, SIM_EXITS};

    return all[sim_dice(s, sizeof all / sizeof *all)];
}

/* A stream has no exit status. */
void application_set(struct sim *s, struct sim_host *h, uint64_t number, enum sim_condition to)
{
    struct sim_application *a = &h->programs.copies[number];

    if (!a->app.is_exec && to > SIM_BROKEN) {
        to = SIM_FRAIL;
    }
    if (a->is_installed) {
        a->condition = to;
        sim_trace(s, h, "has program %u, %s %s%s: %s", (unsigned)number,
                  !a->app.is_exec        ? "a sidecar"
                  : a->app.is_privileged ? "root's exec"
                                         : "a user's exec",
                  a->has_name ? applications_names[a->name] : "without a name",
                  application_bit(s, a) ? "" : " (no application)",
                  (const char *[]){"off", "sound", "broken", "frail", "exits"}[to]);
    }
}

enum runner { ROOT_EXEC, USER_EXEC, SIDECAR, RUNNERS };

/* Without a list, only root's programs can be applications, so they are more frequent then. */
static enum runner any_runner(struct sim *s)
{
    return !s->applications.has_list && sim_dice(s, 2) ? ROOT_EXEC
                                                       : (enum runner)sim_dice(s, RUNNERS);
}

static struct sim_application any_program(struct sim *s, enum runner runner, uint32_t name,
                                          bool has_name)
{
    struct sim_application a = {.is_installed = true, .has_name = has_name, .name = name};

    a.app.is_exec = runner != SIDECAR;
    a.app.is_privileged = runner == ROOT_EXEC;
    a.app.user = runner == USER_EXEC ? 1000 : 0;
    a.app.stop_grace_ms = a.app.is_exec ? (uint32_t)sim_dice(s, 3) * s->knobs.timeout_ms : 0;
    if (s->applications.has_checks && a.app.is_exec && sim_dice(s, 2)) {
        a.check_ms = 1 + (uint32_t)sim_dice(s, CHECK_MS_MAX);
    }
    return a;
}

static void install(struct sim *s, struct sim_host *h, uint32_t number, struct sim_application a)
{
    a.app.command_hash = 1 + number;
    h->programs.copies[number] = a;
    application_set(s, h, number, sim_dice(s, 4) ? SIM_SOUND : SIM_OFF);
    sim_push(s, SIM_EV_EXEC, s->now + within(s, 10), (uint8_t)(h->id - 1))->number = number;
}

/* Some programs have another user on each host, or are a sidecar on some. An exec with a name has
 * no worker, because raftd lets a second one wait for that name. */
static void install_on_most(struct sim *s, uint32_t number)
{
    const bool has_name = sim_dice(s, 6), is_mixed = sim_dice(s, 3) == 0;
    const bool has_workers = number == 0 && sim_dice(s, 2);
    const struct sim_application usual = any_program(s, any_runner(s), number, has_name);

    s->applications.expected |=
        (uint32_t)(s->applications.has_list && sim_dice(s, has_name ? 6 : 2)) << number;
    for (struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        if (sim_dice(s, 4) == 0) {
            continue;
        }
        const struct sim_application a =
            is_mixed ? any_program(s, any_runner(s), number, has_name) : usual;

        install(s, h, number, a);
        if (has_workers && !(has_name && a.app.is_exec)) {
            install(s, h, SIM_WORKER, a);
        }
    }
}

/* A visitor gives any name that does not make it an application. Without a list, that can be the
 * name of root's application on the same host. */
static void install_visitor(struct sim *s, struct sim_host *h)
{
    const enum runner runner = (enum runner)sim_dice(s, RUNNERS);
    const uint32_t name = (uint32_t)sim_dice(s, SIM_APPLICATIONS);
    struct sim_application a = any_program(s, runner, name, sim_dice(s, 4));

    a.has_name &= !application_bit(s, &a);
    a.app.user += runner == USER_EXEC;
    install(s, h, SIM_VISITOR, a);
}

void applications_setup(struct sim *s)
{
    const uint64_t count = 1 + sim_dice(s, SIM_APPLICATIONS);

    s->applications.has_list = sim_dice(s, 2);
    for (uint32_t i = 0; i < count; i++) {
        install_on_most(s, i);
    }
    for (struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        if (sim_dice(s, 4) == 0) {
            install_visitor(s, h);
        }
        sim_push(s, SIM_EV_SCAN, s->now + sim_dice(s, 1000 * SCAN_INTERVAL_MS),
                 (uint8_t)(h->id - 1));
        h->programs.priority = s->applications.has_priorities
                                   ? PRIORITY_USUAL * (uint32_t)sim_dice(s, 3)
                                   : PRIORITY_USUAL;
        if (host_is_up(h)) {
            applications_host_up(s, h);
        }
    }
}

/* ---- One copy. Each of these returns the time until it acts again ---- */

struct copy_of {
    struct sim *s;
    struct sim_host *h;
    struct sim_application *a;
    struct sim_exec *x;
    uint64_t number;
};

/* Is the last copy of a name stopped while it waits? */
static bool is_repair(struct copy_of c, enum application_end how)
{
    const struct sim_programs *p = &c.h->programs;
    uint32_t copies = 0;

    for (uint32_t i = 0; i < SIM_EXECS; i++) {
        copies += p->copies[i].app.is_connected &&
                  application_bit(c.s, &p->copies[i]) == application_bit(c.s, c.a);
    }
    return copies == 1 && how == APPLICATION_STOPPED && p->turn_at >= p->led_at + STANDBY_MS;
}

/* Returns true if this is the second consecutive short run of a sidecar on a leader. raftd cannot
 * tell that from a crash loop, even if an operator has stopped both runs. */
static bool repeats_short_run(struct copy_of c)
{
    const bool was_short = c.a->was_short;

    if (c.a->app.is_exec || c.h->view.state != RAFT_LEADER) {
        return false;
    }
    c.a->was_short =
        !c.a->works_since || host_clock(c.s, c.h) < c.a->works_since + APPLICATION_LASTS_MS;
    return was_short && c.a->was_short;
}

/* A suspicion doubles, so it is at most as long as the first one and all the time before. */
static void note_end(struct copy_of c, enum application_end how)
{
    struct sim_programs *p = &c.h->programs;
    const bool leads = c.h->view.state == RAFT_LEADER, is_stop = how == APPLICATION_STOPPED;

    if (!application_bit(c.s, c.a)) {
        return;
    }
    if (repeats_short_run(c) ||
        (!c.a->app.is_exec && (c.a->condition == SIM_BROKEN || c.a->condition == SIM_FRAIL))) {
        c.s->applications.crashed_at[c.a->name] = c.s->now; /* although raftd only sees a stop */
    }
    if (is_repair(c, how)) {
        p->doubted_until[c.a->name] = 0;
    } else if (!c.a->app.is_exec || (leads && !(is_stop && c.h->view.transfer_stops_programs))) {
        p->doubted_until[c.a->name] = 2 * c.s->now + by_clock_of(c.h, SUSPECT_MS);
        c.s->applications.crashed_at[c.a->name] =
            is_stop ? c.s->applications.crashed_at[c.a->name] : c.s->now;
    }
}

/* Returns the state that an exec reports, as supervisor/rules/facts.c does. */
static enum instance_state state_of(struct copy_of c)
{
    return c.x->phase == SIM_EXEC_ASKS ? INSTANCE_WAITING
           : c.a->stops_at             ? INSTANCE_STOPPING
           : c.a->app.is_starting      ? INSTANCE_STARTING
                                       : INSTANCE_UP;
}

static void report(struct copy_of c)
{
    node_application_set_facts(c.h->node, &c.a->app,
                               (struct instance_facts){.state = (uint16_t)state_of(c),
                                                       .has_health_check = c.a->check_ms > 0});
}

/* Sends `hold`, which raftd takes as in raftd/commands/claims.c. Returns true if it gives a claim. */
static bool hold(struct copy_of c)
{
    const bool skips_grace = node_handover_skips_grace(c.h->node, &c.a->app);

    report(c);
    return exec_hold(c.s, c.h, c.x, skips_grace ? 0 : c.a->app.stop_grace_ms);
}

static sim_us end(struct copy_of c, enum application_end how)
{
    sim_trace(c.s, c.h, "loses program %u: %s", (unsigned)c.number,
              (const char *[]){"finished", "stopped", "failed"}[how]);
    note_end(c, how);
    c.a->stops_at = 0;
    c.a->app.has_claim = c.x->phase != SIM_EXEC_ASKS;
    node_application_end(c.h->node, &c.a->app, how);
    if (c.x->phase == SIM_EXEC_ASKS) {
        host_begin(c.s, c.h);
        host_end(c.s, c.h);
    } else if (how == APPLICATION_FAILED && sim_dice(c.s, 4) == 0) { /* raftctl was killed */
        exec_lose(c.h, c.x);
        host_begin(c.s, c.h);
        host_end(c.s, c.h);
    } else {
        exec_release(c.s, c.h, c.x);
    }
    return by_clock_of(c.h, RESTART_MS);
}

static bool has_to_stop(struct copy_of c)
{
    return c.a->condition == SIM_OFF || c.a->restarts;
}

static bool fails(struct copy_of c, bool works)
{
    const mono_ms now = host_clock(c.s, c.h);

    c.a->fails_at = !works ? 0 : c.a->fails_at ? c.a->fails_at : now + 1000 + sim_dice(c.s, 5000);
    return c.a->condition == SIM_BROKEN ||
           (c.a->condition == SIM_FRAIL && works && now >= c.a->fails_at);
}

static sim_us waits(struct copy_of c)
{
    const bool leads = c.h->view.state == RAFT_LEADER;

    if (has_to_stop(c) || (!c.a->app.is_exec && fails(c, leads))) {
        return end(c, APPLICATION_STOPPED);
    }
    if (!c.a->app.is_exec && !(leads && c.a->works_since)) {
        c.a->works_since = leads ? host_clock(c.s, c.h) : 0;
    }
    if (leads && !c.a->app.is_exec) {
        claims_ask(c.s, c.h);
    } else if (leads && !node_holder_stop_request(c.h->node).bars_new_claims && hold(c) &&
               c.x->until) {
        c.x->phase = SIM_EXEC_RUNS;
        return within(c.s, 0.2);
    }
    return within(c.s, 0.5);
}

/* Returns true until the check has had its time. A broken program never passes it. */
static bool awaits_check(struct copy_of c)
{
    const mono_ms now = host_clock(c.s, c.h);

    c.a->works_since = c.a->works_since ? c.a->works_since : now;
    if (now < c.a->works_since + c.a->check_ms) {
        return true;
    }
    node_application_set_starting(c.h->node, &c.a->app,
                                  c.a->app.is_starting && c.a->condition == SIM_BROKEN);
    return false;
}

static sim_us runs(struct copy_of c)
{
    struct sim *s = c.s;
    const bool hangs = awaits_check(c) && c.a->condition == SIM_BROKEN;

    if ((!hangs && fails(c, true)) || c.x->until <= s->now) {
        return end(c, APPLICATION_FAILED);
    }
    if (c.a->stops_at && s->now >= c.a->stops_at) {
        return end(c, APPLICATION_STOPPED);
    }
    if (c.a->condition == SIM_EXITS || (!s->applications.is_scripted && sim_dice(s, 100) == 0)) {
        return end(c, APPLICATION_FINISHED);
    }
    if (!c.a->stops_at && (has_to_stop(c) || node_holder_stop_request(c.h->node).is_requested)) {
        c.a->stops_at = s->now + 1 + sim_dice(s, 1 + 1000 * (uint64_t)c.a->app.stop_grace_ms);
    }
    if (!hold(c) && c.a->app.is_connected) {
        return end(c, APPLICATION_FAILED);
    }
    return c.a->stops_at || c.x->until <= s->now ? within(s, 0.1)
                                                 : 1000 + (c.x->until - s->now) / 3;
}

static sim_us connect(struct copy_of c)
{
    if (c.a->condition == SIM_OFF) {
        return within(c.s, 0.5);
    }
    sim_trace(c.s, c.h, "gets program %u", (unsigned)c.number);
    c.x->client = ++c.h->clients;
    c.a->stops_at = c.a->fails_at = c.a->works_since = 0;
    c.a->restarts = false;
    c.a->app.name = c.a->has_name ? applications_names[c.a->name] : nullptr;
    c.a->app.has_end_cause = false;
    c.a->app.start_timeout_ms = c.a->check_ms ? START_MS : 0;
    host_begin(c.s, c.h);
    if (node_application_begin(c.h->node, &c.a->app)) {
        sim_violation(c.s, c.h, "refuses an application");
    }
    node_application_set_starting(c.h->node, &c.a->app, c.a->check_ms > 0);
    if (c.a->app.is_exec) {
        report(c);
    }
    host_end(c.s, c.h);
    return within(c.s, 0.2);
}

void application_act(struct sim *s, struct sim_host *h, uint64_t number)
{
    const struct copy_of c = {s, h, &h->programs.copies[number], &h->execs[number], number};

    if (!s->applications.is_scripted && !s->recovering && sim_dice(s, 40) == 0) {
        application_set(s, h, number, application_any_condition(s));
    }
    const sim_us wait = !answers(s, h)                ? within(s, 0.5)
                        : !c.a->app.is_connected      ? connect(c)
                        : c.x->phase == SIM_EXEC_ASKS ? waits(c)
                                                      : runs(c);
    sim_push(s, SIM_EV_EXEC, s->now + wait, (uint8_t)(h->id - 1))->number = number;
}

/* ---- Their raftd ---- */

void applications_host_up(struct sim *s, struct sim_host *h)
{
    if (s->applications.has_priorities) {
        sim_trace(s, h, "has the priority %u for applications", h->programs.priority);
        node_set_priority(h->node, h->programs.priority);
    }
    if (s->applications.has_list) {
        struct application_list list = {.is_configured = true};

        for (uint32_t name = 0; name < SIM_APPLICATIONS; name++) {
            (void)snprintf(list.names[list.count], sizeof *list.names, "%s",
                           applications_names[name]);
            list.count += s->applications.expected >> name & 1;
        }
        sim_trace(s, h, "lists the applications %x", s->applications.expected);
        node_set_expected_apps(h->node, &list);
    }
}

void applications_host_down(struct sim_host *h)
{
    for (uint32_t i = 0; i < SIM_EXECS; i++) {
        h->programs.copies[i].app.is_connected = h->programs.copies[i].app.is_starting = false;
    }
    memset(h->programs.doubted_until, 0, sizeof h->programs.doubted_until);
    h->programs.led_at = 0;
    h->programs.verdict = (struct sim_verdict){};
}

void applications_note_turn(struct sim *s, struct sim_host *h)
{
    if (!s->has_applications) {
        return;
    }
    h->programs.turn_at = host_clock(s, h);
    if (h->view.state == RAFT_LEADER) {
        h->programs.led_at = h->programs.turn_at;
    }
    if (h->view.state == RAFT_LEADER && h->view.term > s->applications.term) {
        sim_trace(s, h, "leads the applications in term %llu", (unsigned long long)h->view.term);
        s->applications.term = h->view.term;
        s->applications.led_since = s->now;
    }
}
