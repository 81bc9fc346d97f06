/* The problems of locks and jobs. */
#include <inttypes.h>
#include <string.h>

#include "base/minmax.h"
#include "core/native/lock.h"
#include "core/native/once.h"
#include "core/node/locks/lock_verdict.h"
#include "core/survey/look.h"

/* By default, a check has failed for about so long before raftctl gives up. The clients have waited for
 * that time, so it is a part of the delay. The state does not have the settings of a lock's check. */
enum { CHECKS_MS = 5000 };

struct lock { /* all that the rules need to know of one lock */
    const struct lock_facts *facts;
    struct lock_marks holder;
    struct problem_name name;
    bool is_listed;
    bool is_supervised;     /* raftctl holds it, with a file, a check, a unit or an address */
    uint64_t silent_ms;     /* of that holder's member; 0: it answers */
    uint64_t held_ms;       /* since the last change */
    uint64_t ttl_ms;        /* of the holder's lease */
    bool was_member_silent; /* the holder's member is silent, or dropped out within a TTL */
    uint32_t flags;         /* of the holder's note */
    uint64_t doubt_ms;      /* outage_doubt_ms() */
    bool is_doubted;        /* the present holder has not ended that doubt */
    bool has_stopped;       /* that doubt is older than the TTL, so the holder has stopped */
    const struct lock_change *end; /* of the last holder; NULL: none is known */
};

static uint64_t age_of(const struct look *l, uint64_t at_ms)
{
    return l->in->wall_ms > at_ms ? l->in->wall_ms - at_ms : 0;
}

static bool is_listed(const struct look *l, struct cursor name)
{
    for (uint32_t i = 0; l->in->listed && i < l->in->listed->count; i++) {
        const char *listed = l->in->listed->names[i];

        if (strlen(listed) == name.left && memcmp(listed, name.data, name.left) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns the last change before `next` that has ended a holder; NULL: there is none. */
static const struct lock_change *end_before(const struct lock_log *log,
                                            const struct lock_change *next)
{
    while (next > log->changes) {
        if (lock_cause_is_end((--next)->cause)) {
            return next;
        }
    }
    return NULL;
}

/* Returns the age of the holder's last sign of life, if the next one is overdue; else 0. raftctl renews
 * after a quarter of the TTL. A raftctl that has not renewed for half a TTL has probably ended with its
 * member, if that member dropped out within a TTL before the change of the leader. */
static uint64_t overdue_of(const struct lock *k, uint64_t idle_ms, uint64_t dropped_ms)
{
    if (k->is_supervised && idle_ms > k->ttl_ms / 2 &&
        dropped_ms < min_u64(k->held_ms, idle_ms + k->ttl_ms)) {
        return max_u64(dropped_ms, idle_ms);
    }
    return idle_ms > k->ttl_ms ? idle_ms : 0;
}

/* Finds whether the holder may have stopped before the present leader began. A new leader gives each
 * lease its whole TTL, so the lock is still held then. The first renewals prove nothing: they may have
 * waited for that leader, and their client may have given up meanwhile. If the holder's member has dropped
 * out, its return ends no outage either: only a renewal does. */
static void find_doubt(const struct look *l, const struct state_lease *lease, struct lock *k)
{
    const struct problem_draft draft = {.code = PROBLEM_LOCK_DOWN, .subject = k->facts->name};
    const bool is_renewed = !lease || node_lease_is_renewed(l->node, lease);
    const uint64_t idle_ms = is_renewed ? 0 : node_lease_idle_ms(l->node, lease);
    const uint64_t dropped_ms = node_dropped_ms_ago(l->node, k->holder.member);
    const bool has_dropped = dropped_ms < k->held_ms;
    const uint64_t overdue_ms = overdue_of(k, idle_ms, dropped_ms);

    k->is_doubted =
        !is_renewed || (l->leader_ms < OUTAGE_NEW_LEADER_MS && k->held_ms > l->leader_ms);
    if (k->is_doubted) {
        outage_note_doubt(l, &draft, overdue_ms);
    }
    k->doubt_ms = max_u64(outage_doubt_ms(l, &draft), overdue_ms);
    k->is_doubted &= k->doubt_ms > 0 || (!is_renewed && has_dropped && outage_is_open(l, &draft));
    k->has_stopped = k->is_doubted && k->doubt_ms > k->ttl_ms + (is_renewed ? l->leader_ms : 0);
}

static struct lock lock_of(const struct look *l, const struct lock_facts *f)
{
    const struct state *state = node_state(l->node);
    const uint64_t lease = state_line(state, f->name.data, f->name.left).first.lease;
    const struct note note = notes_find(state, f->name, lease);
    const struct state_lease *held = state_lease(state, lease);
    const struct lock_record *r = f->record;
    struct lock k = {.facts = f,
                     .holder = lock_marks_of(state, f->name, lease),
                     .name = problem_name(f->name),
                     .is_listed = is_listed(l, f->name),
                     .is_supervised = note.flags & (NOTE_SERVICE | NOTE_STARTS) || note.setup,
                     .flags = note.flags,
                     .held_ms =
                         r ? age_of(l, min_u64(r->since_ms, r->seen_ms ? r->seen_ms : UINT64_MAX))
                           : UINT64_MAX,
                     .end = r ? end_before(r->log, r->log->changes + r->log->count) : NULL};
    const struct node_member_health *member = look_member(l, k.holder.member);

    k.ttl_ms = held ? 1000 * held->ttl_s : 0;
    k.silent_ms = k.is_supervised && member ? member->silent_ms : 0;
    k.was_member_silent = member && (member->silent_ms || node_dropped_ms_ago(l->node, member->id) <
                                                              k.ttl_ms + OUTAGE_SETTLE_MS);
    if (!l->list->is_partial) {
        find_doubt(l, held, &k);
    }
    return k;
}

/* ---- Up or down ---- */

/* Has the holder yet to last, because two holders in a row have failed before it? */
static bool is_on_probation(const struct lock *k)
{
    if (!k->end || !lock_verdict_is_failure(k->end) || k->held_ms >= OUTAGE_PROOF_MS) {
        return false;
    }
    const struct lock_change *before = end_before(k->facts->record->log, k->end);

    return before && lock_verdict_is_failure(before) &&
           k->end->at_ms < before->at_ms + OUTAGE_ROW_MS;
}

/* Does all that is known say that the holder works? */
static bool runs(const struct lock *k)
{
    return k->facts->is_held && !k->facts->is_moving && !k->silent_ms && !k->is_doubted &&
           !k->holder.is_down;
}

/* A holder that does not report its start may not even know yet that it holds the lock. If its member
 * has been silent, it may have died while it waited, and only its TTL tells. */
static bool is_up(const struct lock *k)
{
    const uint64_t settle_ms = OUTAGE_SETTLE_MS + (k->was_member_silent ? k->ttl_ms : 0);

    return runs(k) && !is_on_probation(k) && (k->flags & NOTE_STARTS || k->held_ms >= settle_ms);
}

/* Is a host outside the queue for another reason than a drain? */
static bool has_faulty_host(const struct look *l, const struct lock *k)
{
    struct lock_hosts hosts;

    lock_hosts_read(l->node, l->in->now, k->facts->name, &hosts);
    for (uint32_t i = 0; i < hosts.unready_count; i++) {
        if (strcmp(hosts.unready[i].state, "drained") != 0) {
            return true;
        }
    }
    return false;
}

/* Returns for how long the holder that this change has ended has not run. A holder whose lease has
 * expired was last known to run one TTL before that. */
static uint64_t gone_ms(const struct look *l, const struct lock_change *end)
{
    return end ? age_of(l, end->at_ms) + end->ttl_ms : 0;
}

/* Returns the end of the last holder that has been up. Several may fail between two looks. */
static const struct lock_change *first_end(const struct lock *k)
{
    const struct lock_change *end = k->end, *before;

    while (end && lock_verdict_is_failure(end) &&
           (before = end_before(k->facts->record->log, end)) && lock_verdict_is_failure(before) &&
           (lock_change_follows_idle(end) ||
            end->at_ms < before->at_ms + end->ttl_ms + OUTAGE_SETTLE_MS)) {
        end = before;
    }
    return end;
}

static struct outage_facts outage_of(const struct look *l, const struct lock *k)
{
    const struct lock_facts *f = k->facts;
    const bool has_failed = k->end && lock_verdict_is_failure(k->end);
    const bool is_new = has_failed && k->held_ms < OUTAGE_SLACK_MS; /* the holder */
    const uint64_t ended_ms = gone_ms(l, first_end(k));
    /* A holder that gives up for lack of a leader releases the lock as after a stop. */
    struct outage_facts facts = {
        .is_failing = k->held_ms < k->doubt_ms && k->doubt_ms > l->leader_ms + OUTAGE_SETTLE_MS,
        .failed_ms = has_failed ? gone_ms(l, k->end) : UINT64_MAX,
        .checks_ms = has_failed && k->end->cause == LOCK_END_CHECK_FAILED ? CHECKS_MS : 0};

    if (!f->is_held) {
        facts.down_ms = ended_ms;
        facts.is_absent = k->is_listed || has_faulty_host(l, k);
        facts.is_stopped = !facts.is_absent && !has_failed;
        return facts;
    }
    if (k->holder.is_failing || k->flags & NOTE_FAILED) { /* the present holder has failed */
        facts.failed_ms = 0;
        facts.checks_ms = k->holder.is_failing || k->flags & NOTE_CHECK_FAILED ? CHECKS_MS : 0;
    }
    facts.down_ms = max_u64(is_new ? ended_ms : k->silent_ms, k->doubt_ms);
    facts.is_failing |= k->silent_ms || k->has_stopped || k->holder.is_down || f->is_stuck ||
                        (f->is_starting && f->record && k->held_ms > OUTAGE_START_MS);
    facts.is_starting = f->is_starting;
    facts.running_ms = runs(k) ? k->held_ms : 0;
    return facts;
}

/* Says why a holder does not count as up. */
static const char *holder_text(const struct lock *k)
{
    return k->silent_ms             ? "does not answer, and keeps the lock until its lease expires"
           : k->is_doubted          ? "has not renewed its lease under the present leader"
           : k->holder.is_failing   ? "fails its check, and no other host is better"
           : k->flags & NOTE_FAILED ? "has failed, and is still stopping"
           : k->facts->is_starting  ? "has not passed its check yet"
           : k->facts->is_moving    ? "is stopping"
           : is_on_probation(k)     ? "has not run for 10s yet"
                                    : "has only just begun";
}

/* Appends the state of a lock that is down, and how its last holder has left. */
static void put_why(const struct look *l, const struct lock *k, struct buf *out)
{
    const raft_id holder = k->holder.member;
    const struct lock_facts *f = k->facts;

    if (f->is_paused) {
        buf_put_str(out, "it is paused");
    } else if (!f->is_held) {
        buf_printf(out, "it has no holder, and %s",
                   f->is_blocked ? "each of its hosts is out" : "no host waits for it");
    } else {
        buf_printf(out, "its holder%s%s %s", holder ? " on " : "",
                   holder ? node_label(l->node, holder).text : "", holder_text(k));
    }
    if (k->end && !k->silent_ms) {
        buf_printf(out, ". The last change was %s ago: ",
                   human_duration_text(age_of(l, k->end->at_ms)).text);
        lock_verdict_put_reason(k->end, node_member_name(l->node, k->end->previous), out);
    }
}

/* Judges a service that is not up. */
static void find_outage(const struct look *l, const struct lock *k)
{
    struct problem_draft draft = {
        .code = PROBLEM_LOCK_DOWN, .subject = k->facts->name, .degrades = k->is_listed};
    const struct outage_facts facts = outage_of(l, k);
    const enum outage outage = outage_note(l, facts, &draft);
    struct buf why = BUF_INIT;

    if (outage == OUTAGE_STOPPED) {
        draft.code = PROBLEM_LOCK_STOPPED;
        draft.lasted_ms = draft.age_ms;
        problem_add(l->list, &draft, "the service of the lock %s was %s on all hosts", k->name.text,
                    k->facts->is_blocked ? "stopped or drained" : "stopped");
    } else if (outage == OUTAGE_COUNTS && (!k->facts->is_stuck || k->is_listed)) {
        draft.proving_ms = is_on_probation(k) ? (uint32_t)facts.running_ms : 0;
        draft.advice = k->facts->is_paused ? problem_table[PROBLEM_LOCK_PAUSED].advice
                       : k->is_listed      ? PROBLEM_LOCK_REPAIR
                           " If it was stopped for good, take it out of locks in [cluster]."
                                      : NULL;
        put_why(l, k, &why);
        problem_add(l->list, &draft, "the service of the lock %s is down: %s", k->name.text,
                    buf_str(&why));
    }
    buf_done(&why);
}

/* ---- All problems of a lock ---- */

static void add(const struct look *l, const struct lock *k, enum problem_code code,
                const char *text)
{
    problem_add(l->list, &(struct problem_draft){.code = code, .subject = k->facts->name},
                "the lock %s %s", k->name.text, text);
}

static void find_standby(const struct look *l, const struct lock *k)
{
    const struct lock_facts *f = k->facts;

    if (!f->has_standby) {
        outage_warn_of_standby(
            l, &(struct problem_draft){.code = PROBLEM_LOCK_NO_STANDBY, .subject = f->name},
            f->lacks_standby || k->is_listed || (f->record && f->record->had_waiter),
            "has no standby");
    }
}

/* A free lock has no holder whose note could tell a service from a job. So the guess of
 * lock_verdict.h counts then. */
static void find_of_lock(const struct look *l, const struct lock_facts *f)
{
    const struct lock k = lock_of(l, f);
    const bool is_service = k.is_listed || k.is_supervised || f->is_abandoned;

    if (l->list->is_partial) {
        outage_recall(l, (struct problem_draft){.code = PROBLEM_LOCK_DOWN,
                                                .subject = f->name,
                                                .degrades = k.is_listed});
        return;
    }
    if (is_service && !is_up(&k) &&
        (!f->is_paused || (k.is_listed && (f->is_down || !f->is_held)))) {
        find_outage(l, &k);
    } else if (is_service && !f->is_paused) {
        outage_note_up(l, &(struct problem_draft){.code = PROBLEM_LOCK_DOWN, .subject = f->name});
        find_standby(l, &k);
    }
    if (f->is_stuck) {
        add(l, &k, PROBLEM_LOCK_STUCK, "is stuck: its holder cannot stop its work");
    }
    if (f->has_leftover) {
        add(l, &k, PROBLEM_LOCK_LEFTOVER,
            "has a leftover: a host without the lock cannot stop a unit");
    }
    if (f->is_paused) {
        add(l, &k, PROBLEM_LOCK_PAUSED,
            f->is_down ? "is paused, and its service is down" : "is paused");
    }
    if (f->is_flapping) {
        add(l, &k, PROBLEM_LOCK_FLAPS, "changes its holder often");
    }
}

void locks_find(const struct look *l)
{
    for (uint32_t i = 0; l->in->listed && i < l->in->listed->count; i++) {
        const struct lock_facts listed = lock_survey_one(l->node, l->in->now, l->in->wall_ms,
                                                         problem_subject(l->in->listed->names[i]));

        find_of_lock(l, &listed);
    }
    for (uint32_t i = 0; i < l->locks->count; i++) {
        if (!is_listed(l, l->locks->locks[i].name)) {
            find_of_lock(l, &l->locks->locks[i]);
        }
    }
}

void locks_put_names(const struct look *l, struct buf *out)
{
    for (uint32_t i = 0; i < l->locks->count && out->size < PROBLEM_TEXT_SIZE / 2; i++) {
        const struct lock k = lock_of(l, &l->locks->locks[i]);

        if (k.is_listed || k.is_supervised) {
            buf_printf(out, "%s%s", out->size ? ", " : "", k.name.text);
        }
    }
}

/* ---- Jobs ---- */

struct jobs {
    const struct look *look;
    uint32_t count;
};

static bool find_of_job(void *arg, const struct run_record *r)
{
    enum { JOBS_MAX = 10000 }; /* a look has to be quick */
    struct jobs *jobs = arg;
    const struct look *l = jobs->look;
    const struct run_result result = run_result(node_state(l->node), r);
    const struct problem_draft draft = {.code = PROBLEM_JOB_FAILED,
                                        .subject = cursor_over(r->name, r->name_size),
                                        .age_ms = age_of(l, r->began_ms + r->took_ms)};

    if (result.failures == 1) {
        problem_add(l->list, &draft, "the job %s has failed on %s",
                    problem_name(draft.subject).text,
                    problem_name(cursor_over(r->host, r->host_size)).text);
    } else if (result.failures) {
        problem_add(l->list, &draft, "the job %s has failed %" PRIu32 " times in a row",
                    problem_name(draft.subject).text, result.failures);
    }
    return ++jobs->count < JOBS_MAX;
}

void jobs_find(const struct look *l)
{
    if (!l->list->is_partial) {
        runs_each(node_state(l->node), find_of_job, &(struct jobs){.look = l});
    }
}
