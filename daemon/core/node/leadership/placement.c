#include "core/node/leadership/placement.h"

#include "base/check.h"
#include "base/minmax.h"

enum {
    /* For an application to come back, if a move would stop others. A unit restarts it after 1 s. */
    RETURN_MS = 2000,
    STAY_MS_MIN = 500, /* of a leader whose application fails, as it has on all other voters */
    DOUBLINGS_MAX = 8,
};

static bool is_offered(const struct application_cell *c)
{
    return cell_is_connected(c) && !c->suspect_ms;
}

/* Any user can give any name. So a copy without rights does not replace one with rights. */
static bool replaces(const struct application_cell *copy, const struct application_cell *other)
{
    return cell_is_connected(copy) && (copy->is_trusted || !other->is_trusted);
}

/* It is suspect, but a copy has lasted there since the last failure. */
static bool has_recovered(const struct application_cell *c)
{
    return c->suspect_ms && !c->crashes && c->failed_ms == c->lost_ms;
}

/* Any user can start a program with a name. That alone must keep no service with rights down. */
static bool yields_to(const struct table_column *a, const struct table_column *gain)
{
    return a->is_stray ||
           (a->is_alone && !a->is_expected && gain->rank < a->rank && !gain->is_alone);
}

/* ---- The leader ---- */

/* Is this a job of a user with rights that may be starting again and again? */
static bool repeats(const struct table_column *a, const struct application_cell *own)
{
    return own->finishes && a->rank == APPLICATION_TRUSTED &&
           (cell_is_connected(own) || own->gone_ms < RETURN_MS);
}

struct standing {
    bool runs_one;
    bool has_trusted_stray;
    bool has_copy;                  /* also one that has not lasted yet */
    enum application_rank finished; /* the best rank of a finished job */
    bool repeats;                   /* one of its jobs does */
    mono_ms led_ms;
};

static struct standing standing_of(const struct application_table *t, mono_ms led_ms)
{
    struct standing s = {.finished = APPLICATION_RANKS, .led_ms = led_ms};

    TABLE_EACH (a, t) {
        const struct application_cell *own = &a->on[t->leader];

        s.runs_one |= cell_works(own);
        s.has_trusted_stray |= cell_is_recent(own) && a->is_stray && a->rank == APPLICATION_TRUSTED;
        s.has_copy |= cell_is_connected(own);
        s.repeats |= repeats(a, own);
        s.finished = own->finishes && a->rank < s.finished ? a->rank : s.finished;
    }
    return s;
}

/* Would that member give the application up again, for a job that repeats here? */
static bool would_yield(const struct application_table *t, const struct table_column *a,
                        uint32_t member)
{
    TABLE_EACH (job, t) {
        if (repeats(job, &job->on[t->leader]) && !cell_is_connected(&job->on[member]) &&
            yields_to(a, job)) {
            return true;
        }
    }
    return false;
}

/* Is this application a reason to move to that member? A new copy on the leader gets its chance. A
 * stray must not start the waiting copies of a finished job, unless its user has more rights. */
static bool is_gain(const struct application_table *t, const struct standing *s,
                    const struct table_column *a, uint32_t member)
{
    const struct application_cell *own = &a->on[t->leader], *other = &a->on[member];
    const bool has_it = is_offered(other) ? replaces(own, other) : cell_is_connected(own);

    if (has_it || own->finishes || a->rank == APPLICATION_TIMED || !cell_is_connected(other) ||
        would_yield(t, a, member)) {
        return false;
    }
    const bool would_return = s->repeats || (s->has_trusted_stray && other->finishes);
    if (would_return && a->key.kind == KIND_EXEC && !own->cause) {
        return false; /* if that is a job, the two would pass the leadership back and forth */
    }
    if (!s->runs_one) {
        return !a->is_stray || (!s->has_copy && a->rank < s->finished);
    }
    return !a->is_stray && min_u64(own->gone_ms, s->led_ms) >= RETURN_MS &&
           other->since_ms >= APPLICATION_LASTS_MS;
}

/* Will an application that works on the leader go on there? If the leader has recovered from a later
 * failure, the cause was probably a common one, such as a database. */
static bool goes_on(const struct application_cell *own, const struct application_cell *other)
{
    const bool is_excused =
        !other->crashes || (has_recovered(own) && own->lost_ms < other->lost_ms);

    return replaces(other, own) &&
           (!other->suspect_ms || (other->since_ms >= APPLICATION_LASTS_MS && is_excused));
}

/* An application that works, and that a move for `gain` would give up; NULL: there is none.
 * An earlier release hands back after a job, and cannot tell that it was one. So a leader that was
 * drawn here lets nothing yield to such a member, other than for a loss of its own. */
static const struct table_column *given_up(const struct application_table *t,
                                           const struct table_column *gain, uint32_t member,
                                           bool was_drawn)
{
    const bool may_yield =
        !was_drawn || !t->members[member].is_guessed || gain->on[t->leader].cause;

    TABLE_EACH (a, t) {
        const struct application_cell *own = &a->on[t->leader];

        if (cell_works(own) && !(may_yield && yields_to(a, gain)) &&
            !goes_on(own, &a->on[member])) {
            return a;
        }
    }
    return NULL;
}

/* An application that has just ended may be restarting. One that keeps failing is no worse off on a
 * suspect member. A timed job has to run to its end. */
bool placement_keeps_all(const struct application_table *t, uint32_t member)
{
    TABLE_EACH (a, t) {
        const struct application_cell *own = &a->on[t->leader], *other = &a->on[member];
        const bool keeps_failing = !cell_works(own) && own->gone_ms >= APPLICATION_LASTS_MS;
        const bool is_kept = replaces(other, own) && (keeps_failing || !other->suspect_ms);

        if (a->rank == APPLICATION_TIMED ? cell_is_connected(own)
                                         : cell_is_recent(own) && !is_kept) {
            return false;
        }
    }
    return true;
}

/* How long a leader stays before it tries a suspect voter. That doubles with each move in vain. */
static mono_ms stay_ms(const struct application_table *t)
{
    uint64_t failures = 0;

    for (uint32_t i = 0; i < t->members_count; i++) {
        uint32_t most = 0;

        TABLE_EACH (a, t) {
            most = max_u32(most, a->on[i].failures);
        }
        failures += most;
    }
    return failures < 2 ? 0
                        : min_u64((mono_ms)STAY_MS_MIN << min_u64(failures - 2, DOUBLINGS_MAX),
                                  PLACEMENT_STAY_MS_MAX);
}

/* ---- The decision ---- */

/* The first two are better than each time since a loss. */
#define HOPE_SOUND UINT64_MAX
#define HOPE_FAIR (UINT64_MAX - 1)

/* How likely the application is to work on that member; 0: it is not tried now. */
static uint64_t hope_of(const struct application_cell *own, const struct application_cell *other,
                        bool may_try)
{
    if (is_offered(other)) {
        return HOPE_SOUND;
    }
    if (own->cause == MOTIVE_STOPPED && !own->suspect_ms) {
        return HOPE_FAIR;
    }
    if (own->crashes > 1 && has_recovered(other)) {
        return HOPE_FAIR;
    }
    return may_try ? 1 + (uint64_t)min_u32(other->lost_ms, other->failed_ms) : 0;
}

const struct table_column *placement_obstacle(const struct application_table *t,
                                              const struct table_column *gain, raft_id id)
{
    const struct application_cell *other = table_cell_on(t, gain, id);

    return hope_of(&gain->on[t->leader], other, false)
               ? given_up(t, gain, (uint32_t)(other - gain->on), false)
               : gain;
}

static struct placement follow(const struct application_table *t, struct placement_facts f)
{
    const struct standing s = standing_of(t, f.led_ms);
    const bool may_try = !s.runs_one && (f.led_ms >= stay_ms(t) || !f.was_drawn);
    struct placement best = {0};
    uint64_t most = 0;

    TABLE_EACH (a, t) {
        const struct application_cell *own = &a->on[t->leader];

        for (uint32_t i = 0; i < t->members_count; i++) {
            const bool is_better =
                f.voters >> i & 1 && is_gain(t, &s, a, i) && !given_up(t, a, i, f.was_drawn);
            const uint64_t hope = is_better ? hope_of(own, &a->on[i], may_try) : 0;

            if (hope > most ||
                (best.application && hope == most && a->rank < best.application->rank)) {
                best = (struct placement){.motive = own->cause ? own->cause : MOTIVE_ABSENT,
                                          .application = a,
                                          .is_a_try = hope < HOPE_FAIR};
                most = hope;
            }
            best.voters |= (uint32_t)(hope && hope == most) << i;
        }
    }
    return best;
}

struct placement placement_decide(const struct application_table *t, struct placement_facts f)
{
    struct placement away = {.motive = MOTIVE_DRAINED};

    rd_assert(t->leader < t->members_count && !(f.voters >> t->leader & 1));
    for (uint32_t i = 0; i < t->members_count; i++) {
        if (!t->members[i].is_voter || t->members[i].host.is_drained) {
            f.voters &= ~(1U << i);
        } else if (t->members[t->leader].host.is_drained && placement_keeps_all(t, i)) {
            away.voters |= f.voters & 1U << i;
        }
    }
    const struct placement better = follow(t, f);
    return better.voters || !away.voters ? better : away;
}

/* ---- The successor ---- */

bool placement_had_one(const struct application_table *t)
{
    TABLE_EACH (a, t) {
        const struct application_cell *own = &a->on[t->leader];

        if (cell_is_recent(own) || own->cause || own->finishes) {
            return true;
        }
    }
    return false;
}

/* One application outweighs all of later ranks. Within a rank, one that the leader has outweighs all
 * others. A release before 0.6.0 may have an exec, so it is better than a voter that surely has none. */
struct successor_host placement_offer(const struct application_table *t, uint32_t member)
{
    const struct peer_host *host = &t->members[member].host;
    struct successor_host offer = {.applications = !host->is_told && placement_had_one(t),
                                   .is_drained = host->is_drained};
    uint32_t lost_ms = APPLICATION_NEVER;

    TABLE_EACH (a, t) {
        const struct application_cell *c = &a->on[member];
        const enum application_rank rank = /* any user can give any name */
            c->is_trusted ? APPLICATION_TRUSTED : application_rank_of(a->key.kind);
        const uint32_t place = 2 * (APPLICATION_RANKS - rank) + cell_is_recent(&a->on[t->leader]);

        if (cell_is_connected(c)) {
            *(a->is_stray ? &offer.strays : &offer.applications) += UINT64_C(1) << 8 * place;
            offer.suspicions += c->suspect_ms && !a->is_stray;
            lost_ms = min_u32(lost_ms, min_u32(c->lost_ms, c->failed_ms));
        }
    }
    offer.has_lost = lost_ms < APPLICATION_MEMORY_MS || offer.suspicions;
    offer.lost_ms_ago = lost_ms;
    return offer;
}
