/* Minutes in the life of applications, in a simulation of its own. The rules for them count in
 * seconds and minutes, and the faults of the usual simulation are over before most of those apply. */
#include "contestants.h"
#include "hints.h"
#include "sim.h"

enum { SECOND_US = 1000000 };

void rollouts_setup(struct sim *s)
{
    static const uint32_t hosts[] = {2, 3, 3, 3, 3, 4, 5};

    hints_setup_calm(s, hosts[sim_dice(s, sizeof hosts / sizeof *hosts)], 2000);
    s->knobs.churn = s->knobs.notice = s->has_applications = true;
    s->knobs.delay_max = s->knobs.disk_max = 100 + sim_dice(s, 10000);
    s->knobs.wire = sim_dice(s, 8) == 0;
    s->applications.is_scripted = true;
    s->applications.has_priorities = sim_dice(s, 3) == 0;
    s->applications.has_checks = sim_dice(s, 2);
    s->recovering = false;
}

static void change_one(struct sim *s, struct sim_host *h, uint64_t number)
{
    application_set(s, h, number, application_any_condition(s));
}

static void stop(struct sim *s, struct sim_host *h, uint64_t number)
{
    application_set(s, h, number, SIM_OFF);
}

static void install(struct sim *s, struct sim_host *h, uint64_t number, enum sim_condition version)
{
    for (uint32_t i = 0; i < SIM_VISITOR; i++) {
        if (i % SIM_APPLICATIONS == number % SIM_APPLICATIONS) {
            application_set(s, h, i, version);
            h->programs.copies[i].restarts = true;
        }
    }
}

static void roll_out(struct sim *s, struct sim_host *h, uint64_t number)
{
    const enum sim_condition version = application_any_condition(s);

    for (h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        install(s, h, number, version);
        (void)sim_run_until(s, s->now + sim_dice(s, SECOND_US), NULL);
    }
}

static void roll_back(struct sim *s, struct sim_host *h, uint64_t number)
{
    install(s, h, number, SIM_SOUND);
}

static void drain(struct sim *s, struct sim_host *h, uint64_t number)
{
    (void)number;
    h->is_drained = !h->is_drained;
    sim_trace(s, h, "is %s", h->is_drained ? "drained" : "undrained");
}

/* The third host stays down. */
static void crash(struct sim *s, struct sim_host *h, uint64_t number)
{
    (void)number;
    h->restart_in = h->id == 3 ? SIM_NEVER / 2 : 1 + sim_dice(s, 5 * (sim_us)SECOND_US);
    host_crash(s, h, "it loses its power");
}

void rollouts_run(struct sim *s)
{
    static void (*const steps[])(struct sim *, struct sim_host *,
                                 uint64_t) = {change_one, change_one, change_one, stop,  roll_out,
                                              roll_out,   roll_back,  roll_back,  drain, crash};

    applications_setup(s);
    (void)hints_settle(s);
    for (uint64_t left = 1 + sim_dice(s, 12); left > 0; left--) {
        (void)sim_run_until(s, s->now + sim_dice(s, 25 * (sim_us)SECOND_US), NULL);
        struct sim_host *leader = sim_dice(s, 2) ? hints_leader_after(s, 0) : NULL;
        struct sim_host *h = leader ? leader : &s->hosts[sim_dice(s, s->knobs.hosts)];
        const uint64_t number = sim_dice(s, SIM_EXECS);

        steps[sim_dice(s, sizeof steps / sizeof *steps)](s, h, number);
    }
    placement_watch(s, sim_dice(s, 16) ? 120 : 1500);
    placement_check(s);
}
