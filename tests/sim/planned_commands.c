/* `raftctl maintain` and `undrain`, as in raftctl/maintain. Each function runs until the command
 * has to wait, and names the one that goes on. */
#include "operator.h"
#include "planned.h"

#include "raftctl/maintain/rules/quorum.h"

void command_await(struct site *site, uint64_t op, site_fn *next)
{
    site->command.op = op;
    site->command.next = next;
}

bool command_has_succeeded(const struct site *site)
{
    const struct sim_op *op = &site->sim->ops[site->command.op];

    return op->state == SIM_OP_DONE && op->code == 0;
}

/* ---- A look: first the permit, and then the status ---- */

bool command_is_still_up(const struct site *site)
{
    return host_is_up(site->host) && site->sim->ops[site->command.op].life == site->host->life;
}

static enum quorum_without_member judge_quorum(struct site *site, const struct cluster_view *v)
{
    struct planned_command *c = &site->command;
    const enum quorum_without_member quorum = quorum_without_self(v, c->trial);
    const sim_us now = site->sim->now;

    if (quorum != MAINTENANCE_UNCONFIRMED) {
        c->doubt_ends = 0;
        return quorum;
    }
    c->doubt_ends = c->doubt_ends ? c->doubt_ends : now + request_patience(site->sim);
    return now < c->doubt_ends ? quorum : MAINTENANCE_NEEDED;
}

static void find_down(struct site *site)
{
    struct maintenance_facts *f = &site->command.facts;

    f->raftd_is_down = true;
    f->is_up_to_date = f->is_drained = f->has_few_voters = false;
    site->command.decide(site);
}

static void take_status(struct site *site)
{
    struct planned_command *c = &site->command;
    struct maintenance_facts *f = &c->facts;
    struct cluster_view v;

    if (!command_is_still_up(site)) {
        find_down(site);
        return;
    }
    request_view(site, &v);
    const struct member_view *self = cluster_view_find_member(&v, v.self_id);
    f->raftd_is_down = false;
    f->is_drained = site->host->is_drained;
    f->has_few_voters = v.is_voter && v.voter_count < 3;
    if (f->is_up_to_date) {
        f->can_write = !self || self->can_write;
        f->is_leader = v.leader == v.self_id;
        f->permit = request_whose(site);
        f->quorum = judge_quorum(site, &v);
    }
    c->signal_at = node_is_removed(site->host->node) ? 0 : c->signal_at;
    c->decide(site);
}

static void take_permit(struct site *site)
{
    struct planned_command *c = &site->command;
    struct state_kv kv;

    if (!command_is_still_up(site)) {
        find_down(site);
        return;
    }
    const struct state *state = node_state(site->host->node);
    c->facts.is_up_to_date = command_has_succeeded(site);
    c->permit = (struct permit){0};
    (void)permit_find(state, &c->permit);
    c->revision = state_get(state, PERMIT_KEY, sizeof PERMIT_KEY - 1, &kv) ? kv.mod_revision : 0;
    command_await(site, request_status(site), take_status);
}

static void look(struct site *site)
{
    if (site->command.m.phase == MAINTENANCE_WORKING) {
        site->command.decide(site);
    } else if (host_is_up(site->host)) {
        command_await(site, request_read(site), take_permit);
    } else {
        find_down(site);
    }
}

/* ---- The acts of `maintain` ---- */

static void pause_for(struct site *site, double timeouts)
{
    site->command.wakes_at = planned_soon(site->sim, timeouts);
}

static void take_answer(struct site *site)
{
    struct planned_command *c = &site->command;

    c->facts.last_action_ok = command_has_succeeded(site);
    if (c->facts.last_action_ok && c->m.last_action == MAINTENANCE_CONFIRM) {
        c->trial = site->sim->ops[c->op].applied_at;
    }
    look(site);
}

static void store(struct site *site)
{
    site->record.exists = true;
    site->record.is_of_earlier_boot = false;
    site->record.m = site->command.m;
}

static void forget(struct site *site)
{
    site->record.exists = false;
}

static void take(struct site *site)
{
    store(site);
    site->command.trial = 0;
    command_await(site, request_permit(site), take_answer);
}

static void confirm(struct site *site)
{
    site->command.doubt_ends = 0;
    command_await(site, request_permit(site), take_answer);
}

static void give_back(struct site *site)
{
    command_await(site, request_return(site), take_answer);
}

static void drain(struct site *site)
{
    site->command.moves_end = sim_dice(site->sim, 3) ? 0 : planned_soon(site->sim, 3);
    request_drained(site, true);
}

static void undrain(struct site *site)
{
    request_drained(site, false);
}

static void hand_over(struct site *site)
{
    struct sim *s = site->sim;

    command_await(site, s->ops_count, take_answer);
    operator_ask(s, site->host, (struct peer_change){.kind = PEER_CHANGE_TRANSFER},
                 request_patience(s));
}

static void back_off(struct site *site)
{
    forget(site);
    site->command.trial = 0;
}

/* The program may end before raftd is back. */
static void await_program(struct site *site)
{
    struct planned_command *c = &site->command;

    if (site->work.phase != WORK_NONE && (host_is_up(site->host) || sim_dice(site->sim, 16))) {
        pause_for(site, 0.5);
        c->next = await_program;
        return;
    }
    c->facts.last_action_ok = site->sim->now < c->signal_at && sim_dice(site->sim, 8);
    look(site);
}

static void run(struct site *site)
{
    store(site);
    site->command.late_at = SIM_NEVER;
    if (sim_dice(site->sim, site->command.m.reboots ? 2 : 8)) {
        work_begin(site, false);
    }
    pause_for(site, 2);
    site->command.next = await_program;
}

/* Sometimes systemd refuses. */
static void reboot(struct site *site)
{
    struct maintenance_facts *f = &site->command.facts;

    store(site);
    f->last_action_ok = f->host_shuts_down = sim_dice(site->sim, 8);
    if (f->host_shuts_down) {
        work_begin(site, true);
    }
}

static void give_up(struct site *site)
{
    site->record.exists &= site->command.m.is_resumed;
}

static void leave_open(struct site *site)
{
    store(site);
    work_begin(site, sim_dice(site->sim, 2));
}

static const struct act {
    const char *name; /* NULL: the act needs a lock or a check */
    site_fn *change;
    double pause; /* at most, in T */
} acts[MAINTENANCE_ACTS] = {
    [MAINTENANCE_POLL] = {"looks again", NULL, 0},
    [MAINTENANCE_AWAIT_RAFTD] = {"waits for raftd", NULL, 1},
    [MAINTENANCE_AWAIT_PERMIT] = {"waits for the permit", NULL, 2},
    [MAINTENANCE_AWAIT_QUORUM] = {"waits for the quorum", NULL, 2},
    [MAINTENANCE_AWAIT_HOST] = {"waits for its host", NULL, 1},
    [MAINTENANCE_AWAIT_MOVES] = {"waits for its locks", NULL, 1},
    [MAINTENANCE_TAKE_PERMIT] = {"takes the permit", take, 0},
    [MAINTENANCE_DRAIN] = {"drains", drain, 0},
    [MAINTENANCE_HAND_OVER] = {"hands over", hand_over, 0},
    [MAINTENANCE_CONFIRM] = {"confirms the permit", confirm, 0},
    [MAINTENANCE_RUN] = {"runs its command", run, 0},
    [MAINTENANCE_REBOOT] = {"reboots", reboot, 0},
    [MAINTENANCE_UNDRAIN] = {"undrains", undrain, 0},
    [MAINTENANCE_RETURN_PERMIT] = {"returns the permit", give_back, 0},
    [MAINTENANCE_BACK_OFF] = {"backs off", back_off, 2},
    [MAINTENANCE_REFUSE] = {"refuses", NULL, 0},
    [MAINTENANCE_GIVE_UP] = {"gives up", give_up, 0},
    [MAINTENANCE_ABANDON] = {"abandons the permit", NULL, 0},
    [MAINTENANCE_FAIL_COMMAND] = {"fails", store, 0},
    [MAINTENANCE_LEAVE_OPEN] = {"leaves the work to the operator", leave_open, 0},
    [MAINTENANCE_LEAVE_TO_BOOT] = {"leaves the end to the boot", NULL, 0},
    [MAINTENANCE_FINISH] = {"finishes", forget, 0},
};

/* The time that moves of locks would take, and a standing check that sometimes fails. */
static void look_at_host(struct site *site)
{
    struct planned_command *c = &site->command;
    struct maintenance_facts *f = &c->facts;
    struct sim *s = site->sim;

    f->has_timed_out = s->now >= c->late_at;
    f->must_abort = s->now >= c->signal_at;
    f->rejoined_lock_queues = true;
    f->worst_lock_state = s->now < c->moves_end ? MAINTENANCE_MOVING : MAINTENANCE_CLEAR;
    f->obstacles = 0;
    if (maintenance_needs_slow_checks(c->m, f)) {
        f->obstacles = obstacle_bit_if(sim_dice(s, 16) == 0, OBSTACLE_CHECK);
    }
}

static void carry_out(struct site *site)
{
    struct planned_command *c = &site->command;

    look_at_host(site);
    const struct act *act = &acts[maintenance_next_action(&c->m, &c->facts)];
    if (!act->name) {
        sim_violation(site->sim, site->host, "maintain wants the act %d", (int)c->m.last_action);
    }
    sim_trace(site->sim, site->host, "maintain %s", act->name);
    c->facts.last_action_ok = true;
    c->next = c->m.last_action < MAINTENANCE_REFUSE ? look : NULL;
    pause_for(site, act->pause);
    if (act->change) {
        act->change(site);
    }
}

/* ---- The commands ---- */

static void begin(struct site *site, struct maintenance m, site_fn *decide)
{
    site->command = (struct planned_command){.next = look,
                                             .op = SIM_NEVER,
                                             .decide = decide,
                                             .m = m,
                                             .late_at = SIM_NEVER,
                                             .signal_at = SIM_NEVER};
}

static struct maintenance load(const struct site *site)
{
    const struct maintenance *m = &site->record.m;

    if (!site->record.exists) {
        return (struct maintenance){0};
    }
    return (struct maintenance){.is_resumed = true,
                                .was_drained = m->was_drained,
                                .survives_boot = m->survives_boot,
                                .no_work_yet = m->no_work_yet,
                                .is_manual = m->is_manual};
}

void command_maintain(struct site *site)
{
    struct sim *s = site->sim;
    struct maintenance m = load(site);

    m.has_command = sim_dice(s, 3);
    m.reboots = sim_dice(s, 3) == 0;
    sim_trace(s, site->host, "runs maintain%s%s", m.reboots ? " --reboot" : "",
              m.has_command ? " -- COMMAND" : "");
    begin(site, m, carry_out);
    site->command.late_at = sim_dice(s, 2) ? planned_soon(s, 8) : SIM_NEVER;
}

static void forget_if_returned(struct site *site)
{
    site->record.exists &= !command_has_succeeded(site);
}

static void end_own(struct site *site)
{
    const struct maintenance_facts *f = &site->command.facts;

    if (f->is_up_to_date && f->permit == MAINTENANCE_OWN) {
        command_await(site, request_return(site), forget_if_returned);
    } else if (f->is_up_to_date) {
        forget(site);
    }
}

void command_undrain(struct site *site)
{
    sim_trace(site->sim, site->host, "runs undrain");
    undrain(site);
    begin(site, (struct maintenance){0}, end_own);
}

/* Each start of raftd runs `maintain --clean-up`. */
static void clean_up(struct site *site)
{
    struct maintenance m = load(site);

    site->life = site->host->life;
    request_drained(site, site->host->is_drained);
    if (site->record.exists && !site->command.next &&
        maintenance_resume_at_boot(&m, site->record.is_of_earlier_boot)) {
        begin(site, m, carry_out);
    }
}

void command_go_on(struct site *site)
{
    struct planned_command *c = &site->command;
    const struct sim *s = site->sim;

    if (site->work.reboots && site->work.phase > WORK_AHEAD) {
        c->next = NULL;
    }
    if (host_is_up(site->host) && site->life != site->host->life) {
        clean_up(site);
    }
    if (c->next && s->now >= c->wakes_at && (c->op == SIM_NEVER || s->ops[c->op].answered)) {
        site_fn *next = c->next;

        c->next = NULL;
        next(site);
    }
}
