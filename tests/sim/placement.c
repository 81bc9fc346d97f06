/* Invariant 36, judged from what the programs of applications.c do. raftd's table is read only for
 * its verdict. */
#include "contestants.h"
#include "hints.h"
#include "sim.h"

typedef unsigned long long ull;

enum {
    QUIET_US = 7000000,
    CALM_US = 30000000, /* each copy has then lasted, or has failed twice */
    LONGEST_PAUSE_US = 70000000,
    MISSED_US = 290000000,    /* under 10 minutes by each clock */
    FORGOTTEN_US = 700000000, /* over 10 minutes by each bounded clock */
};

/* ---- Sets of applications ---- */

/* A byte for each group. It has one bit for a name, or else one for each copy. */
typedef uint64_t set;

#define GROUP(group) ((set)0xff << 8 * (group))
#define NAMES (~(set)0 << 8 * KIND_NAMED)

static void add(set *to, uint32_t group, bool is_in)
{
    const set first = (set)1 << 8 * group;

    *to |= !is_in ? 0 : group < KIND_NAMED ? (*to & GROUP(group)) << 1 | first : first;
}

static set expected_of(const struct sim *s)
{
    set names = 0;

    for (uint32_t group = KIND_NAMED; group < SIM_GROUPS; group++) {
        add(&names, group, s->applications.expected >> group & 1);
    }
    return names;
}

struct stock { /* of one host, as far as it counts there */
    set installed, started, sound;
    set offered; /* sound, and it has not ended here lately, or was repaired */
    /* Whole groups: */
    set jobs;    /* one finishes again and again, or has finished and no other command is missed */
    set blurred; /* several copies keep ending, so one may cover the gaps of another */
    set frail, trusted, has_run;
};

static struct stock stock_of(const struct sim *s, const struct sim_host *h)
{
    const struct sim_programs *p = &h->programs;
    const set counted = s->applications.has_list ? expected_of(s) : ~(set)0;
    struct stock k = {0};
    set ending = 0, finished = 0, missed = 0;

    for (uint32_t i = 0; i < SIM_EXECS; i++) {
        const struct sim_application *a = &p->copies[i];
        const uint32_t group = application_group(h, i);
        const set all = GROUP(group);

        if (!a->is_installed || !(counted & all)) {
            continue;
        }
        add(&k.installed, group, true);
        add(&k.started, group, a->condition != SIM_OFF);
        add(&k.sound, group, a->condition == SIM_SOUND);
        add(&k.offered, group, a->condition == SIM_SOUND && s->now >= p->doubted_until[group]);
        k.jobs |= all * (a->condition == SIM_EXITS) & ~NAMES;
        k.trusted |= all * (a->app.rank == APPLICATION_TRUSTED);
        k.has_run |= all * (p->has_run >> group & 1);
        k.frail |= all * (a->condition == SIM_FRAIL);
        k.blurred |= all * (a->condition > SIM_SOUND) & ending;
        ending |= all * (a->condition > SIM_SOUND);
        finished |= all * (p->finished >> group & 1);
        missed |= all * (!a->condition && a->stopped_at && s->now < a->stopped_at + MISSED_US);
    }
    k.jobs |= finished & ~missed;
    return k;
}

/* ---- The cluster, as a leader could know it ---- */

static bool are_linked(const struct sim *s, const struct sim_host *a, const struct sim_host *b)
{
    return a == b || (!network_is_blocked(s, a->id - 1, b->id - 1) &&
                      !network_is_blocked(s, b->id - 1, a->id - 1));
}

static bool votes(const struct sim *s, const struct sim_host *h)
{
    return host_is_up(h) && members_has(members_now(s), h) && h->stall_until <= s->now &&
           members_now(s)->of[h->id - 1].role == RAFT_VOTER;
}

struct scene {
    const struct sim *s;
    const struct sim_host *leader;
    struct stock own, of[SIM_HOSTS_MAX];
    set services; /* surely no strays */
    set strays;   /* surely */
    set lone; /* names that are not listed, and that at most one voter has for sure, unprivileged */
};

static struct scene scene_of(const struct sim *s, const struct sim_host *leader)
{
    struct scene c = {.s = s, .leader = leader, .services = NAMES, .strays = ~NAMES};
    set sound = 0, installed = 0, confirmed = expected_of(s);

    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        c.of[i] = stock_of(s, &s->hosts[i]);
        c.strays &= ~(installed & c.of[i].installed);
        installed |= c.of[i].installed;
        if (votes(s, &s->hosts[i]) && are_linked(s, leader, &s->hosts[i])) {
            c.services |= sound & c.of[i].sound;
            confirmed |= c.of[i].sound & (sound | c.of[i].trusted);
            sound |= c.of[i].sound;
        }
    }
    c.own = c.of[leader->id - 1];
    c.lone = NAMES & ~confirmed;
    c.services &= ~GROUP(KIND_TIMED);
    c.strays |= GROUP(KIND_TIMED);
    return c;
}

/* ---- No voter is better ---- */

static bool could_lead(const struct sim *s, const struct sim_host *leader, const struct sim_host *h)
{
    uint32_t reached = 0;

    for (const struct sim_host *other = s->hosts; other < s->hosts + s->knobs.hosts; other++) {
        reached += votes(s, other) && are_linked(s, h, other) && are_linked(s, leader, other);
    }
    return h != leader && votes(s, h) && are_linked(s, leader, h) && !h->is_drained &&
           (!h->low || leader->low) && reached > members_now(s)->voters / 2;
}

/* May an operator have named it? */
static bool may_stay(const struct sim *s, const struct sim_host *leader)
{
    bool is_named = false;

    for (uint32_t i = 0; i < s->changes_count; i++) {
        const struct sim_change *c = &s->changes[i];

        is_named |= c->want.kind == PEER_CHANGE_TRANSFER && c->want.id == leader->id &&
                    c->over_at >= s->applications.led_since -
                                      mono_earlier(s->applications.led_since, sim_timeouts(s, 10));
    }
    return is_named;
}

/* All that may count as working on the leader. */
static set held(const struct scene *c)
{
    return c->own.sound | (c->own.started & (c->own.jobs | (c->own.blurred & c->own.frail)));
}

/* `raftctl maintain` hands over itself. */
static bool has_to_leave(const struct sim_host *leader)
{
    return leader->is_drained &&
           node_maintenance_member(leader->node, &(struct permit){0}) != leader->id;
}

static bool offers_more(const struct scene *c, const struct sim_host *h)
{
    const set offered = c->of[h->id - 1].offered;
    const set needed = held(c);
    const set jobs =
        c->own.jobs |
        (c->own.started & c->own.jobs & GROUP(KIND_TRUSTED_EXEC) ? GROUP(KIND_EXEC) : 0);
    const set wanted = c->services & ~(needed & ~c->strays ? c->lone : 0);

    return (!(needed & ~c->strays & ~offered) && offered & wanted & ~needed & ~jobs) ||
           (has_to_leave(c->leader) && !(c->own.started & (~offered | GROUP(KIND_TIMED))));
}

/* Does nothing work on the leader, and something would on that host? It may take many tries. A
 * stray does not run while a service keeps failing on the leader. */
static bool would_help(const struct scene *c, const struct sim_host *h)
{
    const struct sim_applications *all = &c->s->applications;
    const bool counts_none = all->has_list && !all->expected;
    const set wanted = c->own.started & ~c->strays ? c->services : ~GROUP(KIND_TIMED);

    return !held(c) && !c->own.jobs && !counts_none && c->of[h->id - 1].sound & wanted;
}

/* Has that host a higher priority, and all that the leader has? Nothing may ever have ended
 * there. */
static bool is_preferred(const struct scene *c, const struct sim_host *h)
{
    bool is_clean = !c->own.jobs;

    for (uint32_t group = 0; group < SIM_GROUPS; group++) {
        is_clean &= !h->programs.doubted_until[group];
    }
    return is_clean && h->programs.priority > c->leader->programs.priority &&
           !(c->own.started & (~c->of[h->id - 1].sound | GROUP(KIND_TIMED)));
}

/* 0: there is none. */
static raft_id better_voter(const struct scene *c, bool counts_tries)
{
    for (const struct sim_host *h = c->s->hosts; h < c->s->hosts + c->s->knobs.hosts; h++) {
        if ((offers_more(c, h) || (counts_tries && (would_help(c, h) || is_preferred(c, h)))) &&
            could_lead(c->s, c->leader, h)) {
            return may_stay(c->s, c->leader) ? 0 : h->id;
        }
    }
    return 0;
}

/* ---- The verdict ---- */

/* The applications that are expected or wait on a voter, and have no copy on the leader. A lone
 * name is down only if it has run. */
static set absent(const struct scene *c)
{
    const bool is_idle = !c->own.started && !c->own.jobs && !c->s->applications.has_list;
    set wanted = expected_of(c->s);

    for (const struct sim_host *h = c->s->hosts; h < c->s->hosts + c->s->knobs.hosts; h++) {
        if (votes(c->s, h) && are_linked(c->s, c->leader, h)) {
            const struct stock *k = &c->of[h->id - 1];

            wanted |=
                k->sound & (k->has_run | ~c->lone) & (is_idle ? ~GROUP(KIND_TIMED) : c->services);
        }
    }
    return wanted & ~c->own.started & ~c->own.jobs;
}

static set failing(const struct scene *c)
{
    const set unclear = c->own.jobs | c->own.blurred | GROUP(KIND_TIMED);

    return c->own.started & ~c->own.sound & ~unclear;
}

/* A host that is down may have had any of its copies. */
static bool is_all_well(const struct scene *c)
{
    const struct sim *s = c->s;
    set wanted = expected_of(s) | c->own.started;

    for (uint32_t group = c->own.sound ? KIND_NAMED : 0; group < SIM_GROUPS; group++) {
        const sim_us at = s->applications.crashed_at[group];

        add(&wanted, group, at && s->now < at + FORGOTTEN_US);
    }
    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        const struct sim_host *h = &s->hosts[i];

        wanted |= (host_is_up(h) ? c->of[i].started : c->of[i].installed) &
                  ~(c->own.sound ? c->strays : 0);
    }
    return !(wanted & ~c->own.sound);
}

static set named_as_down(const struct sim_host *h)
{
    set names = 0;

    TABLE_EACH (a, node_applications(h->node)) {
        for (uint32_t group = KIND_NAMED; group < SIM_GROUPS; group++) {
            add(&names, group, a->is_down && strcmp(a->key.name, applications_names[group]) == 0);
        }
    }
    return names;
}

/* `is_calm`: nothing has changed for CALM_US, so each failure has shown, and each repair. */
static void check_verdict(struct sim *s, const struct scene *c, const struct sim_host *h,
                          bool is_calm)
{
    const enum application_state state = node_application_state(h->node);
    const set down = absent(c) | (is_calm ? failing(c) : 0), named = named_as_down(h);

    if (c->leader->view.transfer_target || (!state && !is_calm)) {
        return;
    }
    if (application_is_down(state) ? is_calm && is_all_well(c)
                                   : down || (state == APPLICATION_RUNS && !c->own.started)) {
        sim_breaks(s, h, 36, "says `%s` of the applications, and %llx are down",
                   state ? application_state_text(state) : "", (ull)down);
    }
    if (down & NAMES & ~named || (is_calm && named & c->own.sound)) {
        sim_breaks(s, h, 36, "names the applications %llx, and %llx are down", (ull)named,
                   (ull)down);
    }
}

/* ---- Rest ---- */

static void stand_still(struct sim *s)
{
    sim_trace(s, NULL, "the applications stand still");
    s->applications.is_scripted = true;
    s->applications.still_since = s->now;
}

/* The leader, if neither it nor an application has changed for so long. */
static const struct sim_host *leader_for(struct sim *s, sim_us time)
{
    const sim_us since = mono_later(s->applications.led_since, s->applications.still_since);

    return s->now >= since + time ? hints_leader_after(s, 0) : NULL;
}

static bool is_settled(struct sim *s)
{
    const struct sim_host *leader = leader_for(s, QUIET_US);

    if (!leader || s->now < s->applications.led_since + QUIET_US + sim_timeouts(s, 4)) {
        return false;
    }
    const struct scene c = scene_of(s, leader);
    return !better_voter(&c, true);
}

/* Returns the time by which the leader has to try the better voter, or the present time if that is
 * overdue. Rule 3 of raftctl(1) covers only equal scores. A voter that lacks an application of the
 * leader can have a lower score, and is then tried only when its suspicion has ended. */
static sim_us deadline_for_lower_score(struct sim *s)
{
    const struct sim_host *leader = leader_for(s, QUIET_US);
    sim_us deadline = s->now;

    if (leader) {
        const struct scene c = scene_of(s, leader);
        const raft_id id = better_voter(&c, true);
        const bool lacks_application = id && c.own.installed & ~c.of[id - 1].installed;

        for (uint32_t i = 0; lacks_application && i < SIM_GROUPS; i++) {
            deadline =
                mono_later(deadline, s->hosts[id - 1].programs.doubted_until[i] + LONGEST_PAUSE_US);
        }
    }
    return deadline;
}

void placement_check(struct sim *s)
{
    if (!s->has_applications || s->knobs.slow) { /* a slow cluster may have no claims */
        return;
    }
    stand_still(s);
    const sim_us deadline = s->now + 2 * (sim_us)(s->knobs.hosts + 2) * LONGEST_PAUSE_US;
    const bool settles = sim_run_until(s, deadline, is_settled) ||
                         sim_run_until(s, deadline_for_lower_score(s), is_settled);
    const struct sim_host *leader = leader_for(s, QUIET_US);

    if (!leader) {
        sim_breaks(s, NULL, 36, "the leadership does not come to rest, in term %llu",
                   (ull)s->applications.term);
    }
    const struct scene c = scene_of(s, leader);
    if (!settles) {
        sim_breaks(s, leader, 36, "leads term %llu, and node %u is better", (ull)leader->view.term,
                   better_voter(&c, true));
    }
    check_verdict(s, &c, leader, false);
}

struct vigil {
    raft_term term;
    set working;           /* the names that work on its leader */
    set needed;            /* those that no move may give up */
    sim_us right_at;       /* no voter was better */
    uint32_t moves, stops; /* all, and those that have stopped one of those names */
};

/* Each voter may be tried for each application, and again when a suspicion ends. If nothing works,
 * a try and the way back remain, each minute. */
static void check_move(struct sim *s, const struct scene *c, struct vigil *v)
{
    const uint64_t minutes = (s->now - s->applications.still_since) / 54000000; /* fastest clock */
    const uint64_t tries = (uint64_t)SIM_APPLICATIONS * s->knobs.hosts * (1 + minutes / 10);

    v->stops += v->working != 0;
    if (v->stops > tries || ++v->moves > tries + 2 * (8 + minutes)) {
        sim_breaks(s, NULL, 36, "%u moves, of which %u have stopped an application", v->moves,
                   v->stops);
    }
    if (v->working & v->needed & ~c->own.started) {
        sim_breaks(s, c->leader, 36, "leads without the applications %llx, which have worked",
                   (ull)(v->working & ~c->own.started));
    }
    v->term = c->leader->view.term;
    v->right_at = s->now;
}

/* The names that only the leader has, without rights, if it lacks an application with rights. */
static set yielding(const struct scene *c)
{
    set kept = c->own.trusted | expected_of(c->s), lacked = 0;

    for (const struct sim_host *h = c->s->hosts; h < c->s->hosts + c->s->knobs.hosts; h++) {
        const struct stock *k = &c->of[h->id - 1];

        if (h != c->leader && votes(c->s, h)) {
            kept |= k->started;
            lacked |= k->started & k->trusted & ~c->own.sound;
        }
    }
    return lacked ? ~kept : 0;
}

static void look(struct sim *s, const struct sim_host *leader, struct vigil *v)
{
    const struct scene c = scene_of(s, leader);

    if (leader->view.term != v->term) {
        v->working = leader->view.term == v->term + 1 ? v->working : 0;
        check_move(s, &c, v);
    }
    v->working = s->now >= s->applications.still_since + CALM_US ? c.own.sound & NAMES : 0;
    v->needed = v->working & ~yielding(&c);
    v->right_at = better_voter(&c, false) ? v->right_at : s->now;
    if (s->now > v->right_at + LONGEST_PAUSE_US) {
        sim_breaks(s, leader, 36, "stays although node %u is better", better_voter(&c, false));
    }
    for (const struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        if (host_is_up(h) && leader_for(s, CALM_US)) {
            check_verdict(s, &c, h, true);
        }
    }
}

void placement_watch(struct sim *s, uint32_t seconds)
{
    struct vigil v = {0};

    stand_still(s);
    for (uint32_t i = 0; i < 2 * seconds; i++) {
        (void)sim_run_until(s, s->now + 500000, NULL);
        const struct sim_host *leader = hints_leader_after(s, 0);

        if (leader) {
            look(s, leader, &v);
        }
    }
}
