/* `raftctl remove-server`, `replace-server` and `demote`, as in raftctl/maintain/take_out.c, and
 * invariant 37. The member's lock, its drain and the key of the intent exist only in the operator's
 * mind. */
#include "operator.h"
#include "planned.h"

enum { ACTS_WITHOUT_A_PAUSE = 20 };
enum { DRAIN_TTL = 2 }; /* in T */

static void decide(struct site *site);

/* ---- The facts ---- */

static void take_outcome(struct site *site)
{
    const struct sim_op *op = &site->sim->ops[site->command.op];
    const bool is_refused = op->kind == SIM_OP_CHANGE && !site->sim->changes[op->change].may_act;

    site->removal.facts.last_outcome = command_has_succeeded(site) ? REMOVAL_SUCCEEDED
                                       : is_refused                ? REMOVAL_REFUSED
                                                                   : REMOVAL_TRY_AGAIN;
}

static void take_answer(struct site *site)
{
    take_outcome(site);
    decide(site);
}

static void take_status(struct site *site)
{
    struct planned_removal *r = &site->removal;

    r->facts.last_outcome = command_is_still_up(site) ? REMOVAL_SUCCEEDED : REMOVAL_TRY_AGAIN;
    if (command_is_still_up(site)) {
        request_view(site, &r->view);
    }
    decide(site);
}

static void look(struct site *site)
{
    command_await(site, request_status(site), take_status);
}

static void look_if_answered(struct site *site)
{
    take_outcome(site);
    if (site->removal.facts.last_outcome || !command_is_still_up(site)) {
        site->removal.facts.last_outcome = REMOVAL_TRY_AGAIN;
        decide(site);
    } else {
        look(site);
    }
}

static bool holder_runs(const struct site *site)
{
    return site->sim->now < site->removal.stops_at;
}

/* The lock prefers the member, so it returns when the drain ends. */
static bool drain_lapses(struct site *site)
{
    struct planned_removal *r = &site->removal;

    if (!r->drain_ends || site->sim->now < r->drain_ends) {
        return false;
    }
    r->drain_ends = 0;
    r->is_asked = false;
    r->stops_at = SIM_NEVER;
    return true;
}

static void fail_lapsed(struct site *site)
{
    site->removal.facts.last_outcome = REMOVAL_LAPSED;
    site->command.next = decide;
}

static void list(struct site *site)
{
    struct planned_removal *r = &site->removal;

    r->facts.last_outcome = REMOVAL_SUCCEEDED;
    r->facts.holds_or_awaits_lock = r->facts.holds_unit_lock = holder_runs(site);
    r->facts.pending_moves =
        r->is_asked && holder_runs(site) ? REMOVAL_ONE_STOPPING : REMOVAL_NONE_AWAITED;
    site->command.next = decide;
}

static void list_if_answered(struct site *site)
{
    struct planned_removal *r = &site->removal;

    if (!command_has_succeeded(site)) {
        take_answer(site);
        return;
    }
    if (drain_lapses(site) && r->m.last_action == REMOVAL_MOVE) {
        fail_lapsed(site);
        return;
    }
    if (r->m.last_action == REMOVAL_MOVE) {
        r->drain_ends = site->sim->now + sim_timeouts(site->sim, DRAIN_TTL);
    }
    if (r->m.last_action == REMOVAL_MOVE && !r->is_asked && holder_runs(site)) {
        r->is_asked = true;
        r->stops_at = planned_soon(site->sim, sim_dice(site->sim, 4) ? 1 : 12);
    }
    list(site);
}

/* ---- The acts ---- */

static void catch_up(struct site *site)
{
    command_await(site, request_read(site), look_if_answered);
}

static void survey(struct site *site)
{
    command_await(site, request_read(site), list_if_answered);
}

static void probe(struct site *site)
{
    command_await(site, request_delete_all(site), look_if_answered);
}

static void ask_leader(struct site *site, struct peer_change want)
{
    struct sim *s = site->sim;

    s->stats.changes++;
    command_await(site, s->ops_count, take_answer);
    operator_ask(s, site->host, want, request_patience(s));
}

static void add(struct site *site)
{
    site->removal.has_intent = true;
    ask_leader(site, (struct peer_change){.kind = PEER_CHANGE_ADD, .id = site->removal.m.newcomer});
}

static void order(struct site *site)
{
    const struct planned_removal *r = &site->removal;
    const struct removal *m = &r->m;
    const bool is_removal = m->operation == PLANNED_REMOVE;

    if (drain_lapses(site) && removal_depends_on_drain(m)) {
        fail_lapsed(site);
        return;
    }
    if (is_removal && holder_runs(site) && cluster_view_find_member(&r->view, m->member) &&
        r->view.voter_count > 1) {
        sim_breaks(site->sim, site->host, 37, "removes node %u while its units run", m->member);
    }
    ask_leader(site, (struct peer_change){.kind = m->newcomer  ? PEER_CHANGE_ADD
                                                  : is_removal ? PEER_CHANGE_REMOVE
                                                               : PEER_CHANGE_DEMOTE,
                                          .id = m->newcomer ? m->newcomer : m->member,
                                          .replaces = m->newcomer ? m->member : 0});
}

static void refuse_newcomer(struct site *site)
{
    struct planned_removal *r = &site->removal;

    if (r->has_intent) {
        sim_breaks(site->sim, site->host, 37, "refuses to finish the replacement of node %u",
                   r->m.member);
    }
    r->is_open = false;
}

static void finish(struct site *site)
{
    site->removal.is_open = false;
}

static const struct act {
    const char *name;
    site_fn *run; /* NULL: the command ends, and may be repeated */
} acts[REMOVAL_ACTS] = {
    [REMOVAL_POLL] = {"looks", look},
    [REMOVAL_CATCH_UP] = {"catches up", catch_up},
    [REMOVAL_LIST] = {"lists the locks", list},
    [REMOVAL_ADD] = {"adds the newcomer", add},
    [REMOVAL_CHECK_LOCKS] = {"surveys the locks", survey},
    [REMOVAL_PROBE] = {"probes", probe},
    [REMOVAL_MOVE] = {"moves the locks", survey},
    [REMOVAL_UNDRAIN] = {"undrains", list},
    [REMOVAL_REQUEST_CHANGE] = {"asks the leader", order},
    [REMOVAL_CLEAR_QUEUES] = {"clears the queues", list},
    [REMOVAL_REFUSE_NEWCOMER] = {"refuses the newcomer", refuse_newcomer},
    [REMOVAL_REFUSE_ABSENT] = {"refuses for a maintenance", NULL},
    [REMOVAL_REFUSE_STUCK] = {"refuses for a holder", NULL},
    [REMOVAL_REFUSE_UNMOVED] = {"refuses for a lock", NULL},
    [REMOVAL_REFUSE_OUTAGE] = {"refuses for a service", NULL},
    [REMOVAL_FAIL] = {"fails", NULL},
    [REMOVAL_FINISH] = {"finishes", finish},
};

static void carry_out(struct site *site)
{
    struct planned_removal *r = &site->removal;
    const struct act *act = &acts[r->m.last_action];

    sim_trace(site->sim, site->host, "removal %s", act->name);
    if (r->m.last_action < REMOVAL_REFUSE_NEWCOMER && !request_is_taken(site)) {
        r->facts.last_outcome = REMOVAL_TRY_AGAIN;
        site->command.next = decide;
    } else if (act->run) {
        act->run(site);
    }
}

/* The first view shows whether the newcomer is a mistake: a voter that was there before. */
static void check_begin(struct site *site)
{
    struct planned_removal *r = &site->removal;
    const struct member_view *old = cluster_view_find_member(&r->view, r->m.member),
                             *newcomer = cluster_view_find_member(&r->view, r->m.newcomer);

    if (r->m.last_action == REMOVAL_ADD && old->is_voter && newcomer && newcomer->is_voter &&
        !r->has_intent && (!old->is_silent || r->view.voter_count % 2)) {
        sim_breaks(site->sim, site->host, 37, "gives up one of %u voters for a wrong address",
                   r->view.voter_count);
    }
}

static void decide(struct site *site)
{
    struct planned_removal *r = &site->removal;
    const bool begins = r->m.phase == REMOVAL_BEGINNING;

    if (begins && r->facts.last_outcome) {
        return;
    }
    r->facts.now = site->sim->now / 1000;
    r->facts.view = &r->view;
    (void)removal_next_action(&r->m, &r->facts);
    if (begins) {
        check_begin(site);
    }
    r->acts = r->m.pause_before_action ? 0 : r->acts + 1;
    if (r->acts > ACTS_WITHOUT_A_PAUSE) {
        sim_breaks(site->sim, site->host, 37, "does not come to an end");
    }
    const bool stands_still = r->m.is_drained && sim_dice(site->sim, 2);
    site->command.wakes_at = planned_soon(site->sim, stands_still               ? 2 * DRAIN_TTL
                                                     : r->m.pause_before_action ? 0.3
                                                                                : 0);
    command_await(site, SIM_NEVER, carry_out);
}

/* ---- The commands ---- */

void command_repeat_removal(struct site *site)
{
    struct planned_removal *r = &site->removal;
    const uint64_t timeout_ms = request_patience(site->sim) / 1000;

    sim_trace(site->sim, site->host, "takes node %u out, newcomer %u", r->m.member, r->m.newcomer);
    r->m = (struct removal){.operation = r->m.operation,
                            .member = r->m.member,
                            .newcomer = r->m.newcomer,
                            .newcomer_is_one_arg = true,
                            .is_resumed = r->has_intent,
                            .timeout_ms = timeout_ms,
                            .holder_stop_limit_ms = 2 * timeout_ms};
    r->facts = (struct removal_facts){.supports_leases = true};
    r->drain_ends = 0;
    r->acts = 0;
    site->command = (struct planned_command){.late_at = SIM_NEVER, .signal_at = SIM_NEVER};
    look(site);
}

void command_take_out(struct site *site, struct removal m)
{
    site->removal = (struct planned_removal){
        .m = m, .is_open = true, .stops_at = sim_dice(site->sim, 2) ? SIM_NEVER : 0};
    command_repeat_removal(site);
}
