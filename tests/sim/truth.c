/* What happens to the services of truth.h: some episodes of trouble or planned work. Each one
 * begins and ends with a cluster in which all is well. */
#include "truth.h"

#include <stdio.h>

#include "hints.h"

#define ANY_OF(s, items) ((items)[sim_dice(s, sizeof(items) / sizeof *(items))])

static const struct way ways[] = {
    {"exec --name --check", &claim_of_leadership, .has_check = true},
    {"exec --name --check", &claim_of_leadership, .has_check = true},
    {"exec --name", &claim_of_leadership, .has_check = false},
    {"a sidecar", NULL, .has_check = false},
    {"a lock with a unit", &claim_of_lock, .has_check = true, .has_file = true, .stays = true},
    {"a lock with an address", &claim_of_lock, .has_check = true, .has_file = true, .stays = true,
     .is_daemon = true},
    {"a lock with a file", &claim_of_lock, .has_file = true},
    {"a lock with a check", &claim_of_lock, .has_check = true},
    {"a listed lock", &claim_of_lock, .has_check = false},
};

void truth_setup(struct sim *s)
{
    static const uint32_t hosts[] = {1, 3, 3, 3, 3, 3, 3, TRUTH_HOSTS_MAX};

    hints_setup_calm(s, ANY_OF(s, hosts), 500);
    s->config.raft.heartbeat_ms = 100;
    s->knobs.notice = s->has_applications = s->applications.is_scripted = true;
    s->knobs.delay_max = s->knobs.disk_max = 100 + sim_dice(s, 10000);
    s->knobs.wire = sim_dice(s, 8) == 0;
    s->level_1 = s->is_founded_earlier = false;
    s->outage = mem_zalloc(sizeof *s->outage);
    s->outage->copies = mem_zalloc(sizeof *s->outage->copies);
}

/* With [cluster] applications, a name that is not listed does not count. So it lists all. A sidecar
 * is an application only with that list. */
static void install(struct truth *t)
{
    struct sim *s = t->sim;

    s->applications.has_list = sim_dice(s, 3) == 0;
    SERVICE_EACH (v, t) {
        v->way = &ANY_OF(s, ways);
        s->applications.has_list |= !v->way->kind;
    }
    SERVICE_EACH (v, t) {
        const uint32_t number = (uint32_t)(v - t->services);
        const struct way *way = v->way;
        const bool is_lock = way->kind == &claim_of_lock;

        *v = (struct service){.sim = s,
                              .name = applications_names[number],
                              .number = number,
                              .way = way,
                              .is_listed = s->applications.has_list ||
                                           (is_lock && !way->has_file && !way->has_check)};
        s->applications.expected |= (uint32_t)!is_lock << number;
        if (is_lock && v->is_listed) {
            (void)snprintf(t->listed_locks.names[t->listed_locks.count++],
                           sizeof *t->listed_locks.names, "%s", v->name);
        }
        sim_trace(s, NULL, "service %s is %s%s", v->name, way->words,
                  v->is_listed ? ", listed" : "");
        for (struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
            program_install(v, h);
        }
    }
}

/* ---- Waiting ---- */

static void wait_up_to(struct truth *t, uint32_t seconds)
{
    verdict_run(t, sim_dice(t->sim, SECONDS(seconds)));
}

/* Runs until each service has answered for so long. */
static void await_answers(struct truth *t, sim_us duration)
{
    struct sim *s = t->sim;
    const sim_us until = s->now + SECONDS(300);

    for (sim_us since = s->now; s->now <= since + duration;) {
        verdict_run(t, SECONDS(1) / 2);
        SERVICE_EACH (v, t) {
            since = v->answered_at < s->now ? s->now : since;
            if (s->now > until && since == s->now) {
                sim_violation(s, NULL, "no recovery: the services do not answer");
            }
        }
    }
}

/* The host on which the service is active, or any host. */
static struct sim_host *place_of(const struct service *v)
{
    PROGRAM_EACH (p, v) {
        if (program_is_active(p)) {
            return p->host;
        }
    }
    return &v->sim->hosts[sim_dice(v->sim, v->sim->knobs.hosts)];
}

/* Returns a bit for one, two or all hosts. Mostly the service is active on one of them. */
static uint32_t choose_hosts(const struct service *v)
{
    struct sim *s = v->sim;
    const uint32_t count = s->knobs.hosts, scope = (uint32_t)sim_dice(s, 4);
    const uint32_t first = (place_of(v)->id - 1 + (sim_dice(s, 8) == 0)) % count;
    const uint32_t second = (first + 1 + (uint32_t)sim_dice(s, 2)) % count;

    return scope >= 2 ? (1U << count) - 1 : 1U << first | scope << second;
}

static bool is_among(const struct sim_host *h, uint32_t hosts)
{
    return hosts >> (h->id - 1) & 1U;
}

static void set_all(struct service *v, enum condition to)
{
    PROGRAM_EACH (p, v) {
        program_set(p, to);
    }
}

/* ---- Hosts ---- */

static void stop_raftd(struct sim *s, struct sim_host *h, const char *why)
{
    h->restart_in = SIM_NEVER / 2;
    host_crash(s, h, why);
}

static void cut_power(struct truth *t, struct sim_host *h)
{
    SERVICE_EACH (v, t) {
        program_lose_power(&v->programs[h->id - 1]);
    }
    stop_raftd(t->sim, h, "it loses its power");
}

static void kill_raftd(struct truth *t, struct sim_host *h)
{
    stop_raftd(t->sim, h, "it is killed");
}

static void cut_off(struct truth *t, struct sim_host *h)
{
    sim_trace(t->sim, h, "is cut off");
    for (uint32_t i = 0; i < t->sim->knobs.hosts; i++) {
        t->sim->links[h->id - 1][i].blocked = t->sim->links[i][h->id - 1].blocked = true;
    }
}

static void boot(struct truth *t, struct sim_host *h)
{
    SERVICE_EACH (v, t) {
        v->programs[h->id - 1].is_off = false;
    }
    sim_push(t->sim, SIM_EV_RESTART, t->sim->now, (uint8_t)(h->id - 1));
}

/* Some hosts have a fault for up to 40 s. */
static void break_hosts(struct truth *t)
{
    static void (*const faults[])(struct truth *, struct sim_host *) = {cut_power, cut_power,
                                                                        kill_raftd, cut_off};
    struct sim *s = t->sim;
    const uint32_t hosts = choose_hosts(&ANY_OF(s, t->services));
    const uint32_t spared = sim_dice(s, 2) ? (uint32_t)sim_dice(s, 1U << s->knobs.hosts) : 0;

    t->faulty = hosts & ~spared;
    verdict_note_fault(t);
    for (struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        if (is_among(h, t->faulty)) {
            ANY_OF(s, faults)(t, h);
        }
    }
    wait_up_to(t, 40);
    network_heal(s);
    for (struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        boot(t, h);
    }
    t->faulty = 0;
}

/* ---- Planned work ---- */

/* Moves the service as `raftctl step-down` or `transfer --lock` does. */
static void move(struct truth *t, struct service *v)
{
    struct sim *s = t->sim;
    struct sim_host *from = place_of(v);
    const struct program *to = &v->programs[from->id % s->knobs.hosts];

    sim_trace(s, from, "is asked to give up service %s", v->name);
    if (v->way->kind != &claim_of_lock) {
        copies_hand_over(s, from);
    } else if (host_is_up(to->host)) {
        copy_operate(to->copy, NATIVE_MOVE);
    }
}

static void restart_unit(struct truth *t, struct service *v)
{
    struct program *p = &v->programs[place_of(v)->id - 1];
    const enum condition before = p->condition;

    program_set(p, CONDITION_STOPPED);
    verdict_run(t, SECONDS(1) / 4);
    program_set(p, before);
}

/* Drains a host and reboots it, as `raftctl maintain --reboot` does. */
static void maintain(struct truth *t, struct service *v)
{
    struct sim *s = t->sim;
    struct sim_host *h = place_of(v);

    if (s->knobs.hosts == 1) {
        return;
    }
    sim_trace(s, h, "is drained for a reboot");
    calls_set_member_drained(h->calls, h->is_drained = true);
    await_answers(t, SECONDS(2));
    if (h->view.state == RAFT_LEADER) {
        copies_hand_over(s, h);
    }
    await_answers(t, SECONDS(2));
    cut_power(t, h);
    wait_up_to(t, 40);
    boot(t, h);
    wait_up_to(t, 3);
    h->is_drained = false;
}

static void do_planned_work(struct truth *t)
{
    static void (*const steps[])(struct truth *, struct service *) = {move, restart_unit, maintain};
    struct sim *s = t->sim;

    t->is_planned = true;
    SERVICE_EACH (v, t) {
        if (v->way->has_check && sim_dice(s, 2)) {
            set_all(v, CONDITION_SLOW);
        }
    }
    for (uint64_t left = 1 + sim_dice(s, 3); left > 0; left--) {
        ANY_OF(s, steps)(t, &ANY_OF(s, t->services));
        await_answers(t, SECONDS(2));
    }
}

/* ---- Trouble ---- */

/* Can the service have this condition, and can raftd see it? */
static bool is_visible(const struct way *way, enum condition condition)
{
    const bool needs_check =
        condition == CONDITION_SICK || condition == CONDITION_HANGS || condition == CONDITION_SLOW;

    return needs_check ? way->has_check : condition != CONDITION_UNKEPT || way->kind;
}

/* A program that stays sound, or starts slowly, is killed once. */
static void break_service(struct truth *t, struct service *v)
{
    const uint32_t hosts = choose_hosts(v);
    const bool spares_active = sim_dice(t->sim, 5) == 0; /* only the next copy is bad */
    enum condition to;

    do {
        to = (enum condition)sim_dice(t->sim, CONDITION_UNKEPT + 1);
    } while (!is_visible(v->way, to));
    v->has_trouble = true;
    PROGRAM_EACH (p, v) {
        if (is_among(p->host, hosts) && !(spares_active && program_is_active(p))) {
            program_set(p, to);
            if (to == CONDITION_SOUND || to == CONDITION_SLOW) {
                program_kill(p);
            }
        }
    }
    if (spares_active) {
        move(t, v);
    }
}

/* Moves and faults of hosts in the middle of an outage must not start its time again. */
static void make_trouble(struct truth *t)
{
    struct sim *s = t->sim;

    if (sim_dice(s, 6)) {
        break_service(t, &t->services[0]);
    }
    for (uint64_t left = 1 + sim_dice(s, 4); left > 0; left--) {
        wait_up_to(t, 30);
        const uint64_t dice = sim_dice(s, 6);

        if (dice == 0 || !t->services[0].has_trouble) {
            break_hosts(t);
        } else if (dice == 1) {
            copies_hand_over(s, &s->hosts[sim_dice(s, s->knobs.hosts)]);
        } else if (dice == 2 && !t->services[1].has_trouble) {
            break_service(t, &t->services[1]);
        }
    }
    verdict_run(t, SECONDS(sim_dice(s, 4) ? 16 : 80));
}

static void repair(struct truth *t)
{
    SERVICE_EACH (v, t) {
        set_all(v, CONDITION_SOUND);
        v->has_trouble = false;
    }
    await_answers(t, TRUTH_LIMIT_US + SECONDS(1));
    t->is_planned = false;
}

void truth_run(struct sim *s)
{
    struct truth *t = mem_zalloc(sizeof *t);

    t->sim = s;
    for (struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        h->rate = 1 + ((double)sim_dice(s, 3) - 1) / 1000;
        h->founder_listed = true; /* also if it is alone */
        h->bootstraps = false;
    }
    install(t);
    t->is_planned = true; /* the first start */
    repair(t);
    for (uint64_t left = 1 + sim_dice(s, 2); left > 0; left--) {
        (sim_dice(s, 4) ? make_trouble : do_planned_work)(t);
        repair(t);
    }
    mem_free(t);
}
