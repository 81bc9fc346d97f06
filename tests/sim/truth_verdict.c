/* Invariant 38. Each member takes a look twice a second, as raftd does. Ten times a second, the
 * list of its last look is held against what the clients see. */
#include "truth.h"

#include <string.h>

#include "base/minmax.h"
#include "contestants.h"

typedef unsigned long long ull;

#define TICK_US (SECONDS(1) / 10)
#define LOOK_US (1000 * (sim_us)SCAN_INTERVAL_MS)
/* A service without trouble may have such a gap when it moves for the sake of another one. */
#define MOVE_US SECONDS(5)

/* ---- What is true ---- */

static bool any_program(const struct service *v, bool (*is)(const struct program *p))
{
    PROGRAM_EACH (p, v) {
        if (is(p)) {
            return true;
        }
    }
    return false;
}

static bool is_unkept(const struct program *p)
{
    return p->condition == CONDITION_UNKEPT;
}

/* A frozen raftctl is like a stopped one for a raftd that it has never connected to. */
static bool is_not_stopped(const struct program *p)
{
    return p->condition != CONDITION_STOPPED && !p->is_off &&
           (!is_unkept(p) || p->copy->life == p->host->life);
}

/* Returns true if the instance has used up its --check-start. Its next check has yet to find
 * that. */
static bool is_overdue(const struct program *p)
{
    return p->service->way->has_check && program_is_active(p) && !p->plan.has_passed &&
           !program_is_starting(p);
}

/* Returns true if one of the present processes of raftd ran at that time. A process that starts
 * later, as after a power cut of all hosts, can only take the next start for a first one. */
static bool is_witnessed(const struct truth *t, sim_us at)
{
    for (const struct sim_host *h = t->sim->hosts; h < t->sim->hosts + t->sim->knobs.hosts; h++) {
        const struct witness *w = &t->witnesses[h->id - 1];

        if (host_is_up(h) && w->life == h->life && w->started_at < at) {
            return true;
        }
    }
    return false;
}

/* May the service be down without a critical problem? A service that is not listed may be stopped.
 * After a first start or a planned move, a copy has its --check-start. */
static bool has_excuse(const struct truth *t, const struct service *v)
{
    return (!v->is_listed && !any_program(v, is_not_stopped)) ||
           (!is_witnessed(t, v->failed_at) && any_program(v, program_is_starting));
}

static void observe_service(struct truth *t, struct service *v)
{
    const sim_us now = t->sim->now;

    if (any_program(v, program_answers)) {
        if (now > v->answered_at + 2 * TICK_US) {
            sim_trace(t->sim, NULL, "service %s answers again", v->name);
        }
        v->answered_at = v->owed_since = now;
        v->failed_at = any_program(v, program_is_starting) ? v->failed_at : 0; /* no proof yet */
        v->is_counted = false;
        v->was_moved &= any_program(v, program_is_starting);
        return;
    }
    v->failed_at = t->is_planned ? 0 : any_program(v, is_overdue) ? now : v->failed_at;
    v->owed_since = has_excuse(t, v) ? now : v->owed_since;
    /* raftd cannot tell the stop of a sidecar from its crash. */
    const bool is_excused = has_excuse(t, v) && !v->failed_at && !v->was_moved && v->way->kind &&
                            !any_program(v, is_unkept);
    if (now < t->faulty_at + TRUTH_LIMIT_US ||
        (!is_excused &&
         (v->has_trouble || v->failed_at || v->was_moved || now > v->owed_since + MOVE_US))) {
        v->unwell_at = now;
    }
    if (now > v->owed_since + TRUTH_LIMIT_US && !v->is_counted) {
        v->is_counted = true;
        t->sim->stats.outages++;
    }
}

/* raftd cannot see a fault that the check was still counting, if the next one hides it. Of the
 * crash of a daemon, it knows only by that check. */
void verdict_note_fault(struct truth *t)
{
    SERVICE_EACH (v, t) {
        if (t->faulty && (!v->failed_at || v->way->is_daemon) &&
            any_program(v, program_ails_unseen)) {
            v->owed_since = t->sim->now;
        }
    }
    for (struct witness *w = t->witnesses; w < t->witnesses + TRUTH_HOSTS_MAX; w++) {
        w->unled_at = t->sim->now;
    }
}

/* After a hand-over that raftd has made by itself, an application does not get its --check-start.
 * Its limit depends on its earlier starts, so a critical problem is allowed then, but not
 * demanded. */
static void observe_moves(struct truth *t)
{
    for (const struct sim_host *h = t->sim->hosts; h < t->sim->hosts + t->sim->knobs.hosts; h++) {
        if (!host_is_up(h) || h->view.state != RAFT_LEADER || h->view.term <= t->term) {
            continue;
        }
        t->term = h->view.term;
        SERVICE_EACH (v, t) {
            v->was_moved |= v->way->kind == &claim_of_leadership && !t->is_planned &&
                            table_move_was_automatic(node_applications(h->node));
        }
    }
}

static void observe(struct truth *t)
{
    const uint32_t hosts = t->sim->knobs.hosts;
    const bool has_quorum = 2 * (uint32_t)__builtin_popcount(t->faulty) < hosts;

    t->faulty_at = t->faulty ? t->sim->now : t->faulty_at;
    for (uint32_t i = 0; i < hosts; i++) {
        if (!has_quorum || t->faulty >> i & 1U) {
            t->witnesses[i].unled_at = t->sim->now;
        }
    }
    SERVICE_EACH (v, t) {
        observe_service(t, v);
    }
    observe_moves(t);
}

/* ---- What a member says ---- */

static void look(struct truth *t, struct sim_host *h, struct witness *w)
{
    struct sim *s = t->sim;

    if (w->life != h->life) {
        w->life = h->life;
        w->started_at = w->looks_at = s->now;
    }
    if (s->now < w->looks_at) {
        return;
    }
    w->looks_at = s->now + LOOK_US;
    (void)scan_host(s, h, &t->listed_locks, &w->seen);
}

static bool names(const struct problem *p, const struct service *v)
{
    return strcmp(p->subject, v->name) == 0;
}

/* Does this problem say that the member has no usable leader? It then stands for all services. */
static bool is_about_leader(const struct problem *p, const struct sim_host *h)
{
    return (p->code == PROBLEM_NO_QUORUM || p->code == PROBLEM_NO_LEADER ||
            p->code == PROBLEM_MEMBER_CUT_OFF || p->code == PROBLEM_MEMBER_BEHIND) &&
           (!p->member || p->member == h->id);
}

/* Returns true if the quorum is back, so that this problem stands only for its consequences. */
static bool is_aftermath(const struct witness *w, const struct problem *p)
{
    return p->code == PROBLEM_NO_QUORUM && w->seen.problems.context.has_regained_quorum;
}

static bool has_critical_for(const struct witness *w, const struct sim_host *h,
                             const struct service *v)
{
    bool is_consequence = false;

    PROBLEM_EACH (p, &w->seen.problems) {
        is_consequence |= p->is_from_quorum_loss && names(p, v);
    }
    PROBLEM_EACH (p, &w->seen.problems) {
        const bool stands_for_it = is_about_leader(p, h) && (is_consequence || !is_aftermath(w, p));

        if (p->severity == SEVERITY_CRITICAL && (names(p, v) || stands_for_it)) {
            return true;
        }
    }
    return false;
}

/* ---- The two against each other. A process counts only its own time ---- */

static void check_outage(struct truth *t, const struct sim_host *h, const struct service *v)
{
    struct sim *s = t->sim;
    const struct witness *w = &t->witnesses[h->id - 1];
    const sim_us wrong = s->now - mono_later(v->owed_since, w->started_at);

    if (has_critical_for(w, h, v)) {
        return;
    }
    s->stats.unnamed_ms_max = max_u64(s->stats.unnamed_ms_max, wrong / 1000);
    if (wrong > TRUTH_LIMIT_US) {
        sim_breaks(s, h, 38,
                   "lists nothing critical for %s (%s), which has not answered for %llu ms",
                   v->name, v->way->words, (ull)(s->now - v->answered_at) / 1000);
    }
}

/* Returns the last moment at which this problem may have been true. */
static sim_us cause_of(const struct truth *t, const struct sim_host *h, const struct problem *p)
{
    const struct witness *w = &t->witnesses[h->id - 1];

    for (const struct service *v = t->services; v < t->services + TRUTH_SERVICES; v++) {
        if (names(p, v)) {
            return mono_later(v->unwell_at, w->unled_at);
        }
    }
    sim_us unled_at = w->unled_at;
    PROBLEM_EACH (other, &w->seen.problems) {
        for (const struct service *v = t->services; v < t->services + TRUTH_SERVICES; v++) {
            if (is_aftermath(w, p) && other->is_from_quorum_loss && names(other, v)) {
                unled_at = mono_later(unled_at, v->unwell_at);
            }
        }
    }
    return is_about_leader(p, h) ? unled_at : t->faulty_at;
}

static void check_alarm(struct truth *t, const struct sim_host *h, const struct problem *p)
{
    struct sim *s = t->sim;
    const sim_us wrong = s->now - cause_of(t, h, p);

    if (t->is_planned) {
        sim_breaks(s, h, 38, "lists a critical problem during planned work: %s", p->text);
    }
    s->stats.false_alarm_ms_max = max_u64(s->stats.false_alarm_ms_max, wrong / 1000);
    if (wrong > TRUTH_LIMIT_US) {
        sim_breaks(s, h, 38, "lists a critical problem %llu ms after any cause: %s",
                   (ull)wrong / 1000, p->text);
    }
}

static void check_member(struct truth *t, struct sim_host *h)
{
    struct witness *w = &t->witnesses[h->id - 1];

    look(t, h, w);
    SERVICE_EACH (v, t) {
        check_outage(t, h, v);
    }
    PROBLEM_EACH (p, &w->seen.problems) {
        if (p->severity == SEVERITY_CRITICAL) {
            check_alarm(t, h, p);
        }
    }
}

void verdict_run(struct truth *t, sim_us duration)
{
    struct sim *s = t->sim;

    for (const sim_us until = s->now + duration; s->now < until;) {
        (void)sim_run_until(s, mono_earlier(until, s->now + TICK_US), NULL);
        observe(t);
        for (struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
            if (host_is_up(h)) {
                check_member(t, h);
            }
        }
    }
}
