/* The operator of planned work. It takes random steps without force, and does not ask whether they
 * are safe. Half of its changes go straight to the node, as from a client other than raftctl. */
#include "planned.h"

#include "contestants.h"
#include "hints.h"
#include "operator.h"

enum { DURATION = 14 }; /* of the steps, in T */

sim_us planned_soon(struct sim *s, double timeouts)
{
    return s->now + sim_dice(s, sim_timeouts(s, timeouts) + 1);
}

void planned_setup(struct sim *s)
{
    static const uint32_t founders[] = {3, 3, 3, 4, 5, 5};
    const uint32_t voters = founders[sim_dice(s, sizeof founders / sizeof *founders)];
    struct sim_knobs *k = &s->knobs;

    hints_setup_calm(s, voters + 1 + (uint32_t)sim_dice(s, 2), sim_dice(s, 2) ? 500 : 1000);
    k->founders = (1U << voters) - 1;
    k->churn = k->notice = s->has_applications = true;
    k->batch_turns = sim_dice(s, 2);
    k->delay_max = 100 + sim_dice(s, sim_timeouts(s, 0.02));
    k->disk_max = 100 + sim_dice(s, sim_timeouts(s, 0.05));
    s->config.raft.heartbeat_ms = k->timeout_ms / 3;
    s->level_1 = s->is_founded_earlier = s->recovering = false;
}

/* ---- Steps on a host ---- */

static bool is_member(const struct site *site)
{
    return members_has(members_now(site->sim), site->host);
}

static bool is_idle(const struct site *site)
{
    return host_is_up(site->host) && !site->command.next && site->work.phase == WORK_NONE;
}

static struct site *all_beside(struct site *site)
{
    return site - (site->host->id - 1);
}

static bool is_about_to_stop(const struct site *sites)
{
    for (uint32_t i = 0; i < sites->sim->knobs.hosts; i++) {
        if (sites[i].work.phase == WORK_AHEAD) {
            return true;
        }
    }
    return false;
}

static void maintain(struct site *site)
{
    if (is_idle(site) && is_member(site)) {
        command_maintain(site);
    }
}

/* As a timer does. */
static void maintain_all(struct site *site)
{
    for (uint32_t i = 0; i < site->sim->knobs.hosts; i++) {
        maintain(&all_beside(site)[i]);
    }
}

static void interrupt(struct site *site)
{
    site->command.signal_at = planned_soon(site->sim, 0.2);
}

static void kill_raftctl(struct site *site)
{
    sim_trace(site->sim, site->host, "loses its raftctl");
    site->command.next = NULL;
}

static void delete_all(struct site *site)
{
    if (request_is_taken(site)) {
        (void)request_delete_all(site);
    }
}

/* A host that has left is emptied, so that it can be added again. Its record stays. */
static void reset(struct site *site)
{
    struct sim_host *h = site->host;

    if (is_idle(site) && !is_member(site) && !site->is_faulty &&
        !vdisk_is_pristine(&h->store->disk) && disk_can_go(site->sim, h)) {
        h->founder_listed = h->is_drained = false;
        disk_wipe(site->sim, h, false);
    }
}

/* After work by hand, a failure or a kill. */
static void tidy_up(struct site *site)
{
    if (!is_idle(site) || !site->record.exists) {
        return;
    }
    if (sim_dice(site->sim, 3)) {
        command_undrain(site);
    } else {
        command_maintain(site);
    }
}

/* As a script does after a failure or a kill. It also kills some of its runs. */
static void repeat_removal(struct site *site)
{
    if (site->removal.is_open && is_idle(site) && request_is_taken(site)) {
        command_repeat_removal(site);
    } else if (site->removal.is_open && !site->command.decide && sim_dice(site->sim, 3) == 0) {
        kill_raftctl(site);
    }
}

/* ---- Changes, which this host is asked for ---- */

/* 0: no host has this role. */
static raft_id pick(struct sim *s, enum raft_role role)
{
    const uint64_t start = sim_dice(s, s->knobs.hosts);

    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        const uint32_t at = (uint32_t)((start + i) % s->knobs.hosts);

        if (members_now(s)->of[at].role == role) {
            return at + 1;
        }
    }
    return 0;
}

static void change(struct site *site, struct peer_change want, enum raft_role role)
{
    struct sim *s = site->sim;
    const bool takes_out =
        want.replaces || want.kind == PEER_CHANGE_REMOVE || want.kind == PEER_CHANGE_DEMOTE;

    want.id = pick(s, role);
    if (!want.id || !request_is_taken(site) || !is_member(site)) {
        return;
    }
    if (takes_out && is_idle(site) && sim_dice(s, 2)) {
        command_take_out(site, (struct removal){.operation = want.kind == PEER_CHANGE_DEMOTE
                                                                 ? PLANNED_DEMOTE
                                                                 : PLANNED_REMOVE,
                                                .member = want.replaces ? want.replaces : want.id,
                                                .newcomer = want.replaces ? want.id : 0});
    } else if (want.id != want.replaces) {
        s->stats.changes++;
        operator_ask(s, site->host, want, 2 * request_patience(s));
    }
}

/* Most clusters keep three voters, because maintain refuses to work with fewer. */
static void shrink(struct site *site, enum peer_change_kind kind)
{
    if (members_now(site->sim)->voters > 3 || is_about_to_stop(all_beside(site)) ||
        sim_dice(site->sim, 4) == 0) {
        change(site, (struct peer_change){.kind = kind}, RAFT_VOTER);
    }
}

static void remove_voter(struct site *site)
{
    shrink(site, PEER_CHANGE_REMOVE);
}

static void demote(struct site *site)
{
    shrink(site, PEER_CHANGE_DEMOTE);
}

static void promote(struct site *site)
{
    change(site, (struct peer_change){.kind = PEER_CHANGE_PROMOTE}, RAFT_LEARNER);
}

static void add(struct site *site)
{
    const bool learner = sim_dice(site->sim, 3) == 0;

    change(site, (struct peer_change){.kind = PEER_CHANGE_ADD, .learner = learner}, 0);
}

/* Sometimes the address is that of a voter, by mistake. */
static void replace(struct site *site)
{
    const raft_id old = pick(site->sim, RAFT_VOTER);

    change(site, (struct peer_change){.kind = PEER_CHANGE_ADD, .replaces = old},
           sim_dice(site->sim, 6) ? 0 : RAFT_VOTER);
}

static void transfer(struct site *site)
{
    change(site, (struct peer_change){.kind = PEER_CHANGE_TRANSFER}, RAFT_VOTER);
}

/* ---- The run ---- */

/* `muted` has a bit for each step in whose place this seed runs maintain. So some clusters keep
 * their voters, and others get one kind of change again and again. */
static void take_step(struct sim *s, struct site *sites, uint64_t muted)
{
    static site_fn *const steps[] = {maintain_all, interrupt, kill_raftctl, delete_all, delete_all,
                                     remove_voter, demote,    demote,       promote,    promote,
                                     add,          replace,   transfer};
    const uint64_t number = sim_dice(s, sizeof steps / sizeof *steps);

    if (s->open_count + 4 * SIM_HOSTS_USUAL < SIM_OPEN_MAX) {
        site_fn *step = muted >> number & 1 ? maintain : steps[number];

        step(&sites[sim_dice(s, s->knobs.hosts)]);
    }
    struct site *site = &sites[sim_dice(s, s->knobs.hosts)];
    tidy_up(site);
    reset(site);
    for (site = sites; site < sites + s->knobs.hosts; site++) {
        repeat_removal(site);
    }
}

/* The commands see their answers only now and then, as processes do. */
static void run_until(struct sim *s, struct site *sites, sim_us until)
{
    while (s->now < until) {
        (void)sim_run_until(s, planned_soon(s, s->open_count ? 0.01 : 0.1), NULL);
        for (struct site *site = sites; site < sites + s->knobs.hosts; site++) {
            command_go_on(site);
            work_go_on(site);
        }
    }
}

static bool has_formed(struct sim *s)
{
    const struct sim_host *leader = hints_leader_after(s, 0);

    for (const struct sim_host *h = s->hosts; leader && h < s->hosts + s->knobs.hosts; h++) {
        if (h->founder_listed && h->view.leader != leader->id) {
            return false;
        }
    }
    return leader && s->level_revision;
}

void planned_run(struct sim *s)
{
    struct site sites[SIM_HOSTS_USUAL] = {0};

    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        sites[i] = (struct site){.sim = s, .host = &s->hosts[i]};
    }
    if (!sim_run_until(s, sim_timeouts(s, 100), has_formed)) {
        sim_violation(s, NULL, "no recovery: the cluster does not form");
    }
    const bool has_none = sim_dice(s, 2);
    if (!has_none) {
        applications_setup(s);
    }
    if (!faults_choose(s, sites)) {
        return;
    }
    const uint64_t muted = sim_dice(s, UINT32_MAX);
    for (const sim_us end = s->now + sim_timeouts(s, DURATION); s->now < end;) {
        const double pause = is_about_to_stop(sites) ? 0.5 : 1.5;

        take_step(s, sites, muted);
        run_until(s, sites, planned_soon(s, sim_dice(s, 3) ? pause : 0.05));
    }
    work_check_quorum(s);
    if (!has_none) {
        placement_check(s);
    }
}
