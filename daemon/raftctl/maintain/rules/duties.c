#include "raftctl/maintain/rules/duties.h"

#include <string.h>

#include "base/check.h"

#define DUTY_EACH(duty, d)                                                                         \
    for (struct duty * (duty) = (d)->all; (duty) < (d)->all + (d)->count; (duty)++)

/* ---- Sets of members, with a bit for each row of the view ---- */

/* The other voters that could lead. */
static uint32_t successors(const struct duty_facts *f)
{
    uint32_t set = 0;

    for (uint32_t i = 0; i < f->cluster->count; i++) {
        const struct member_view *m = &f->cluster->members[i];

        if (m->is_voter && !m->is_silent && m->can_write && !m->is_drained) {
            set |= 1U << i;
        }
    }
    return set & ~cluster_view_bit(f->cluster, f->member);
}

static uint32_t failed_within(const struct application_view *a, uint64_t ms)
{
    uint32_t set = 0;

    for (uint32_t i = 0; i < CLUSTER_VIEW_MEMBERS_MAX; i++) {
        set |= (uint32_t)(a->failed_ms[i] < ms) << i;
    }
    return set & a->failed;
}

/* After a failure, a copy has to have lasted. A sum does not say which application has failed. */
static bool is_sound_on(const struct duty_facts *f, const struct application_view *a, uint32_t id)
{
    const uint32_t bit = cluster_view_bit(f->cluster, id);
    const bool has_lasted = id == f->cluster->leader && a->age_ms >= f->proof_ms &&
                            !a->keeps_failing && !a->is_starting;

    return a->copies & bit && (!(a->failed & bit) || has_lasted || f->applications.is_sum);
}

/* ---- Before the member goes ---- */

/* If the failures are newer than the command, those voters have had their turns in vain. */
static enum obstacle obstacle_of(const struct duty_facts *f, const struct application_view *a,
                                 uint32_t failed)
{
    if (failed) {
        return failed & ~failed_within(a, f->waited_ms) ? OBSTACLE_FAILED : OBSTACLE_BROKEN;
    }
    return a->name.is_given ? OBSTACLE_APPLICATION : OBSTACLE_UNNAMED;
}

/* Has only this member a copy that could run? */
static bool has_last_copy(const struct duty_facts *f, const struct application_view *a)
{
    const uint32_t own = cluster_view_bit(f->cluster, f->member),
                   others = successors(f) | cluster_view_bit(f->cluster, f->cluster->leader);

    return a->copies & own && !((a->copies | f->applications.untold) & others & ~own);
}

/* The applications with a name come first, so they choose the heirs. */
struct duty_outlook duties_outlook(const struct duty_facts *f)
{
    struct duty_outlook out = {0};
    uint32_t heirs = successors(f), all_failed = 0;

    APPLICATION_VIEW_EACH (a, &f->applications) {
        const uint32_t failed = f->applications.is_sum ? 0 : a->failed;
        const uint32_t sound = (a->copies | f->applications.untold) & ~failed;
        const bool works = f->member == f->cluster->leader && is_sound_on(f, a, f->member);
        const enum obstacle obstacle =
            works ? obstacle_of(f, a, failed & heirs) : OBSTACLE_LAST_COPY;

        all_failed |= failed;
        if (a->has_finished || !(works || has_last_copy(f, a))) {
            continue;
        }
        if (works && sound & heirs) {
            heirs &= sound;
        } else if (!out.obstacle || obstacle < out.obstacle) {
            out = (struct duty_outlook){.obstacle = obstacle,
                                        .member = f->member,
                                        .application = a->name,
                                        .is_split = sound & successors(f)};
        }
    }
    out.others_need_repair = all_failed && !(all_failed & cluster_view_bit(f->cluster, f->member));
    return out;
}

/* ---- The proof ---- */

/* A voter that would stop a service by leading is no standby for the other ones either. */
static bool could_lead(const struct duty_facts *f)
{
    APPLICATION_VIEW_EACH (a, &f->applications) {
        if (a->name.is_given && is_sound_on(f, a, f->cluster->leader) &&
            !(a->copies & cluster_view_bit(f->cluster, f->member))) {
            return false;
        }
    }
    return f->cluster->is_voter;
}

static void add_duties(struct duties *d, const struct duty_facts *f)
{
    APPLICATION_VIEW_EACH (a, &f->applications) {
        bool is_new = d->count < APPLICATIONS_VIEW_MAX;

        DUTY_EACH (duty, d) {
            is_new &= strcmp(duty->name.label, a->name.label) != 0;
        }
        if (is_new && is_sound_on(f, a, f->member) && could_lead(f)) {
            d->all[d->count++] = (struct duty){.name = a->name, .since = f->now};
        }
    }
}

/* A failure from before the duty says nothing of a copy that may have been repaired since. */
static enum exec_verdict prove(struct duty *duty, const struct duty_facts *f, uint32_t standbys)
{
    const struct application_view *a = applications_view_find(&f->applications, duty->name.label);
    const uint32_t leader = cluster_view_bit(f->cluster, f->cluster->leader);
    const uint32_t failed = failed_within(a, f->now - duty->since);
    const struct exec_facts facts = {
        .now = f->now,
        .proof_ms = f->proof_ms,
        .term = f->cluster->term,
        .is_known = f->applications.is_known,
        .runs = a->copies & leader,
        .is_starting = a->is_starting,
        .has_finished = a->has_finished,
        .keeps_failing = failed & leader && (a->keeps_failing || failed != leader),
        .has_standby = standbys,
        .has_just_failed = a->keeps_failing || failed_within(a, f->proof_ms) & leader};

    return leader ? exec_proof_judge(&duty->proof, facts) : EXEC_PROVING;
}

/* The voters to which raftd would move all duties by itself. */
static uint32_t standbys_of(struct duties *d, const struct duty_facts *f)
{
    uint32_t set = successors(f) & ~cluster_view_bit(f->cluster, f->cluster->leader);

    DUTY_EACH (duty, d) {
        const struct application_view *a =
            applications_view_find(&f->applications, duty->name.label);

        if (!duty->is_waived && (a->copies | a->failed) & successors(f)) {
            set &= a->copies & ~a->failed;
        }
    }
    return f->applications.moves_by_itself ? set : 0;
}

/* If the program of another leader has only ended, has no name, and has not come from this member,
 * it may have finished a job, which must not run again. */
static enum exec_verdict judge(struct duty *duty, const struct duty_facts *f, uint32_t standbys)
{
    const struct application_view *a = applications_view_find(&f->applications, duty->name.label);
    const enum exec_verdict verdict = prove(duty, f, standbys);

    if (f->member == f->cluster->leader) {
        duty->has_heir = (a->copies | a->failed) & successors(f);
    }
    const bool is_missed = (duty->has_heir || (duty->name.is_given && !(standbys & a->copies))) &&
                           a->copies & cluster_view_bit(f->cluster, f->member);
    if (verdict == EXEC_RESTARTS || (verdict == EXEC_GONE && is_missed)) {
        return EXEC_RESTARTS;
    }
    return verdict == EXEC_PROVING ? verdict : EXEC_LASTS;
}

enum exec_verdict duties_judge(struct duties *d, const struct duty_facts *f)
{
    enum exec_verdict worst = EXEC_LASTS;

    add_duties(d, f);
    const uint32_t standbys = standbys_of(d, f);
    d->has_heir = false;
    DUTY_EACH (duty, d) {
        const enum exec_verdict verdict = duty->is_waived ? EXEC_LASTS : judge(duty, f, standbys);

        d->has_heir |= duty->has_heir && !duty->is_waived;
        if (verdict > worst) {
            worst = verdict;
            d->worst = (uint32_t)(duty - d->all);
        }
    }
    d->judged_at = f->now;
    return worst;
}

/* After a failure here, raftd may move the leadership on before the next look. */
enum exec_verdict duties_try(struct duties *d, const struct duty_facts *f)
{
    rd_assert(d->worst < d->count);
    struct duty *duty = &d->all[d->worst];
    const struct application_view *a = applications_view_find(&f->applications, duty->name.label);

    duty->since = d->judged_at;
    const bool has_failed =
        failed_within(a, f->now - duty->since) & cluster_view_bit(f->cluster, f->member);
    const enum exec_verdict verdict = f->member == f->cluster->leader ? prove(duty, f, 0)
                                      : has_failed                    ? EXEC_RESTARTS
                                                                      : EXEC_PROVING;

    duty->is_waived |= verdict > EXEC_PROVING;
    return duty->is_waived ? EXEC_RESTARTS : verdict;
}
