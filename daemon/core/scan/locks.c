/* The adapter for locks. It feeds the records of their services from the replicated state and the
 * history of locks, and writes the texts of the problems of locks. */
#include <string.h>

#include "base/minmax.h"
#include "core/native/lock.h"
#include "core/node/locks/lock_analysis.h"
#include "core/scan/scan_context.h"
#include "core/state/internal_keys.h"

struct lock { /* all that the adapter needs to know of one lock */
    const struct lock_facts *facts;
    struct lock_flags holder;
    const struct state_lease *lease; /* the holder's lease; NULL if the lock is free */
    struct instance_facts reported;  /* what the holder has reported */
    uint32_t flags;                  /* flags of the holder's status record */
    bool is_listed;
    bool is_supervised; /* raftctl holds it, with a file, a check, a unit or an address */
    bool renews_often;  /* its holder renews four times in each TTL, as raftctl does */
    uint64_t held_ms;   /* time since the last change */
    uint64_t silent_ms; /* how long a supervised holder's member is silent; 0 if it answers */
    const struct lock_change *end; /* the end of the last holder; NULL if none is known */
};

static bool is_listed(const struct scan_context *l, struct cursor name)
{
    for (uint32_t i = 0; l->in->listed && i < l->in->listed->count; i++) {
        const char *listed = l->in->listed->names[i];

        if (strlen(listed) == name.left && memcmp(listed, name.data, name.left) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns the last change before `next` that has ended a holder, or NULL if there is none. */
static const struct lock_change *end_before(const struct lock_log *log,
                                            const struct lock_change *next)
{
    while (next > log->changes) {
        if (lock_cause_is_end((--next)->cause)) {
            return next;
        }
    }
    return nullptr;
}

static struct lock lock_of(const struct scan_context *l, const struct lock_facts *f)
{
    const struct state *state = node_state(l->node);
    const uint64_t lease = state_lock_queue(state, f->name.data, f->name.left).first.lease;
    const struct status_record note = status_record_find(state, f->name, lease);
    const struct lock_log *log = f->record ? f->record->log : nullptr;
    const struct lock_change *after = log ? log->changes + log->count : nullptr;
    struct lock k = {.facts = f,
                     .holder = lock_flags_of(state, f->name, lease),
                     .lease = state_lease(state, lease),
                     .reported = status_record_facts(&note),
                     .flags = note.flags,
                     .is_listed = is_listed(l, f->name),
                     .is_supervised =
                         note.flags & (CANDIDATE_SERVICE | CANDIDATE_STARTS) || note.setup_hash,
                     .held_ms = log ? lock_change_age_ms(after - 1, l->in->wall_ms) : UINT32_MAX,
                     .end = log ? end_before(log, after) : nullptr};
    const struct node_member_health *member = scan_member(l, k.holder.member);

    k.renews_often = k.is_supervised || candidate_flags_find(state, lease).yields;
    k.silent_ms = k.is_supervised && member ? member->silent_ms : 0;
    return k;
}

/* ---- The runs that have ended ---- */

/* Returns true if this release directly followed a stop. If an operator stops all hosts, a waiting
 * raftctl becomes the holder for a moment, and releases the lock without having run its program. */
static bool follows_stop(const struct lock *k, const struct lock_change *end)
{
    const struct lock_change *c = end;

    while (c > k->facts->record->log->changes && c->cause == LOCK_END_RELEASED) {
        c--;
    }
    return c->cause == LOCK_END_STOPPED && end->at_ms < c->at_ms + SERVICE_RESTART_MS;
}

/* Returns how a run of the service ended, given the change that ended its holder. A move to the
 * preferred member counts as raftd's own, because that member asks for the lock by itself. A
 * release counts as an exit only for a service, because the program of a job also ends by
 * itself. */
static enum service_ending ending_of(const struct lock *k, const struct lock_change *c)
{
    if (lock_analysis_is_failure(c)) {
        return SERVICE_END_FAILED;
    }
    if (c->cause == LOCK_END_MOVED && k->flags & CANDIDATE_PREFERRED) {
        return SERVICE_END_OWN_MOVE;
    }
    if (c->cause == LOCK_END_RELEASED && (c->was_service || (k->is_listed && c->reported_stops))) {
        return follows_stop(k, c) ? SERVICE_END_STOPPED : SERVICE_END_EXITED;
    }
    return c->cause == LOCK_END_STOPPED ? SERVICE_END_STOPPED : SERVICE_END_ORDERED;
}

/* Feeds the end of one holder into the service's status. A holder whose lease has expired was last
 * known to run one TTL before that. */
static void record_end(const struct scan_context *l, const struct lock *k,
                       const struct lock_change *c, struct service_status *s)
{
    const bool has_lost_lock =
        c->cause == LOCK_END_EXPIRED || (c->failure && c->failure->cause.code == CAUSE_CLAIM_LOST);
    const struct service_end end = {.how = ending_of(k, c),
                                    .member = has_lost_lock ? 0 : c->previous,
                                    .hosts = l->members->count,
                                    .serial = c->revision,
                                    .age_ms = lock_change_age_ms(c, l->in->wall_ms),
                                    .failing_ms = c->failure ? c->failure->failing_ms : c->ttl_ms};

    service_record_end(s, &end, scan_time(l));
}

/* Feeds the cause of the last holder's failure into the service record. If the holder gave none, as
 * with an etcd client, the cause is derived from how it left. */
static void record_cause(const struct scan_context *l, const struct lock *k,
                         struct service_record *r)
{
    const struct lock_change *c = k->end;

    while (c && !lock_analysis_is_failure(c) && ending_of(k, c) != SERVICE_END_EXITED) {
        c = end_before(k->facts->record->log, c);
    }
    if (c) {
        const struct cause implied = {.code = c->cause == LOCK_END_EXPIRED    ? CAUSE_CLAIM_LOST
                                              : c->cause == LOCK_END_RELEASED ? CAUSE_EXIT
                                                                              : CAUSE_OTHER};

        service_record_cause(r, c->failure ? &c->failure->cause : &implied, c->previous,
                             lock_change_age_ms(c, l->in->wall_ms), scan_time(l));
    }
}

/* Feeds the ends of holders that the service record has not counted into it, the oldest first. A
 * new record gets only the last end, and only if the lock is free or the direct successor has not
 * been up yet. */
static void record_ends(const struct scan_context *l, const struct lock *k, bool is_new,
                        struct service_status *s)
{
    const struct lock_change *first = k->end;

    if (k->end && is_new) {
        const bool is_young = k->facts->is_starting || k->held_ms < SERVICE_PROOF_MS;
        const bool is_successor =
            lock_change_age_ms(k->end, l->in->wall_ms) < k->held_ms + SERVICE_RESTART_MS;

        if (!k->facts->is_held || (is_young && is_successor)) {
            record_end(l, k, k->end, s);
        }
        s->end_serial = k->end->revision;
    }
    if (!k->end || k->end->revision <= s->end_serial) {
        return;
    }
    while (first > k->facts->record->log->changes && first[-1].revision > s->end_serial) {
        first--;
    }
    for (; first <= k->end; first++) {
        if (lock_cause_is_end(first->cause)) {
            record_end(l, k, first, s);
        }
    }
}

/* ---- The present ---- */

/* The record on a follower can lack the renewals of this last period. */
enum { RECORD_LAG_MS = SERVICE_REFRESH_MS + SCAN_INTERVAL_MS };

/* Records the time of the holder's last renewal, which only the leader knows. A time that no leader
 * has updated for longer than the lease could last is dropped, because a leader of 0.9.0 reports
 * none. */
static void record_renewal(const struct scan_context *l, const struct lock *k,
                           struct service_status *s)
{
    const uint64_t age_ms = k->lease ? node_lease_renewed_ms_ago(l->node, k->lease) : UINT64_MAX;

    if (age_ms != UINT64_MAX) {
        s->at[SERVICE_HEARD] = scan_time(l) - (service_time)age_ms;
    } else if (k->lease && node_lease_is_renewed(l->node, k->lease) &&
               service_age_ms(s, SERVICE_HEARD, scan_time(l)) >
                   1000 * k->lease->ttl_s + RECORD_LAG_MS) {
        s->at[SERVICE_HEARD] = SERVICE_NEVER;
    }
}

/* Returns how long the holder has not renewed a lease that the present leader has inherited.
 * Returns 0 for any other lease, which expires in time. A new leader gives each lease its whole TTL
 * again, so a dead holder keeps the lock for longer. The service record can lack recent renewals,
 * so its time is used only for a holder that renews often. */
static uint64_t idle_ms_of(const struct scan_context *l, const struct lock *k,
                           const struct service_status *s)
{
    const uint64_t heard_ms = k->renews_often ? service_age_ms(s, SERVICE_HEARD, scan_time(l)) : 0;

    return node_lease_is_renewed(l->node, k->lease)
               ? 0
               : max_u64(node_lease_idle_ms(l->node, k->lease),
                         heard_ms - min_u64(heard_ms, RECORD_LAG_MS));
}

/* Returns true if the holder's last renewal is from the time when it waited. raftctl starts its
 * program only after a renewal as the holder, so it may have died in the queue. */
static bool has_only_waited(const struct scan_context *l, const struct lock *k,
                            const struct service_status *s)
{
    return k->renews_often &&
           service_age_ms(s, SERVICE_HEARD, scan_time(l)) > k->held_ms + SCAN_INTERVAL_MS;
}

static enum service_phase phase_of_holder(const struct lock *k, uint64_t failing_ms)
{
    if (failing_ms || k->holder.is_failing || k->flags & CANDIDATE_FAILED || k->holder.is_down ||
        k->holder.is_stuck) {
        return SERVICE_PHASE_FAILS;
    }
    if (k->holder.is_stopping || k->holder.is_evicted) {
        return SERVICE_PHASE_STOPS;
    }
    return k->holder.is_starting ? SERVICE_PHASE_STARTS : SERVICE_PHASE_RUNS;
}

/* Fills in the observation of a service from the state of its lock's holder. The first renewals
 * under a new leader prove nothing, because they may have waited for that leader while their client
 * gave up. A holder without a check may not even know that it holds the lock. If its member was
 * silent, it may have died while it waited, and only its TTL shows that. */
static void observe_holder(const struct scan_context *l, const struct lock *k,
                           const struct service_status *s, struct service_observation *o)
{
    const struct node_member_health *member = scan_member(l, k->holder.member);
    const uint64_t ttl_ms = 1000 * k->lease->ttl_s;
    const bool is_renewed = node_lease_is_renewed(l->node, k->lease);
    const bool was_silent =
        member && (member->silent_ms ||
                   node_dropped_ms_ago(l->node, member->id) < ttl_ms + SERVICE_SETTLE_MS);

    o->idle_ms = idle_ms_of(l, k, s);
    o->failing_ms = max_u64(k->silent_ms, o->idle_ms > ttl_ms ? o->idle_ms : 0);
    o->is_silent = o->failing_ms > 0 || (was_silent && !is_renewed) ||
                   (k->renews_often && o->idle_ms > ttl_ms / 2);
    o->phase = phase_of_holder(k, o->failing_ms);
    if (k->holder.is_failing || k->flags & CANDIDATE_CHECK_FAILED) {
        o->failing_ms = max_u64(o->failing_ms, k->reported.failing_ms);
    }
    o->facts = k->reported;
    o->running_ms = k->held_ms;
    o->start_ms = k->reported.start_ms;
    o->has_check = k->flags & CANDIDATE_STARTS;
    o->settle_ms = o->has_check               ? 0
                   : has_only_waited(l, k, s) ? UINT64_MAX
                                              : SERVICE_SETTLE_MS + (was_silent ? ttl_ms : 0);
    o->is_unheard =
        !is_renewed || (l->leader_ms < OUTAGE_NEW_LEADER_MS && k->held_ms > l->leader_ms);
    o->survives_ms = ttl_ms + (is_renewed ? l->leader_ms : 0);
}

/* Returns the service phase of a free lock. The service counts as missing if the lock is listed in
 * [cluster] locks, or if a failure keeps the hosts away. */
static enum service_phase phase_of_free(const struct lock *k, const struct lock_hosts *hosts)
{
    bool is_wanted = k->is_listed || (k->end && lock_analysis_is_failure(k->end));

    if (!k->is_listed && !k->facts->is_abandoned) {
        return SERVICE_PHASE_UNKNOWN;
    }
    for (uint32_t i = 0; i < hosts->unready_count; i++) {
        is_wanted |= strcmp(hosts->unready[i].state, "drained") != 0;
    }
    return is_wanted ? SERVICE_PHASE_MISSING : SERVICE_PHASE_GONE;
}

/* Describes a waiting candidate as a standby of the service, with an id that changes when it is
 * restarted. A raftctl that survives a failure reports that failure until it is restarted, and
 * takes a new lease whenever it rejoins the queue. Any other raftctl keeps its lease for as long as
 * it waits. */
static struct service_standby standby_of(const struct scan_context *l, const struct lock *k,
                                         struct lock_standby standby)
{
    const struct status_record note =
        status_record_find(node_state(l->node), k->facts->name, standby.lease);
    const struct instance_facts facts = status_record_facts(&note);
    const bool reports_failure = facts.has_ended && cause_is_failure(&facts.cause);

    struct service_standby found = {.member = standby.member,
                                    .instance = reports_failure ? UINT64_MAX : standby.lease,
                                    .is_repaired =
                                        note.units.left && facts.state && !reports_failure};

    memcpy(found.label, facts.label, sizeof found.label);
    return found;
}

/* Returns the present observation of a lock's service. A paused lock does not count as an outage,
 * unless it is listed and its service is known not to run. */
static struct service_observation observe(const struct scan_context *l, const struct lock *k,
                                          const struct service_status *s)
{
    struct service_observation o = {.member = k->holder.member,
                                    .is_new_cluster = l->list->context.is_new_cluster};
    struct lock_hosts hosts;

    lock_hosts_read(l->node, l->in->now, k->facts->name, &hosts);
    if (k->facts->is_paused && !(k->is_listed && (k->holder.is_down || !k->lease))) {
        o.phase = SERVICE_PHASE_PAUSED;
    } else if (k->lease) {
        observe_holder(l, k, s, &o);
    } else {
        o.phase = phase_of_free(k, &hosts);
    }
    for (uint32_t i = 0; i < min_u32(hosts.standbys, LOCK_HOSTS_MAX); i++) {
        service_add_standby(&o, standby_of(l, k, hosts.able_standbys[i]));
    }
    return o;
}

/* Returns a host that cannot take this lock for a reason of its own, such as a mistake in its lock
 * file, or zeros. */
static struct lock_unready unfit_host(const struct scan_context *l, const struct lock *k)
{
    struct lock_hosts hosts;

    lock_hosts_read(l->node, l->in->now, k->facts->name, &hosts);
    return hosts.unfit;
}

/* While all hosts are out of the queue, records the reason of a host that cannot take the lock as
 * the cause of the outage, unless a run has failed since that reason appeared. */
static void record_unfit_host(const struct scan_context *l, const struct lock *k,
                              struct service_record *r)
{
    const struct service_failure *failure = service_present_failure(r);
    const struct lock_unready host = unfit_host(l, k);

    if (!host.state || !r->unfit_since) {
        r->unfit_since = host.state ? scan_time(l) : 0;
    }
    if (host.state && k->facts->is_blocked && (!failure || failure->at < r->unfit_since)) {
        r->obstacle = (struct service_failure){{.code = CAUSE_UNREADY}, host.member, scan_time(l)};
        cause_copy_text(r->obstacle.cause.output, sizeof r->obstacle.cause.output, host.why);
    }
}

/* Returns true if the holder may have ended with its member. A client that has gone to another
 * member shows that by keeping the lock for longer than its TTL. */
static bool may_have_ended(const struct scan_context *l, const struct lock *k)
{
    const struct node_member_health *member = scan_member(l, k->holder.member);

    return k->lease && member && member->silent_ms && member->silent_ms <= 1000 * k->lease->ttl_s;
}

static struct service_record *advance(const struct scan_context *l, const struct lock *k,
                                      uint64_t key)
{
    const bool is_new = !services_get(l->services, key);
    struct service_record *r = services_open(l, key);
    const bool was_in_outage = service_is_in_outage(&r->status);

    if (l->is_first || (l->follows_election && l->leaderless_ms > SERVICE_SETTLE_MS)) {
        service_record_unconfirmed(&r->status, l->leaderless_ms, scan_time(l));
    }
    record_ends(l, k, is_new, &r->status);
    record_cause(l, k, r);
    record_renewal(l, k, &r->status);

    struct service_observation o = observe(l, k, &r->status);
    o.is_silent |= was_in_outage && may_have_ended(l, k);
    service_observe(r, &o, scan_time(l));
    record_unfit_host(l, k, r);
    return r;
}

/* ---- The problems ---- */

/* Returns a phrase that says why the holder of a lock does not count as up. */
static const char *holder_text(const struct lock *k, const struct service_status *s)
{
    return k->silent_ms ? "does not answer, and keeps the lock until its lease expires"
           : s->at[SERVICE_UNCONFIRMED_SINCE] != SERVICE_NEVER
               ? "has not renewed its lease under the present leader"
           : k->holder.is_failing        ? "fails its check, and no other host is better"
           : k->flags & CANDIDATE_FAILED ? "has failed, and is still stopping"
           : k->facts->is_starting       ? "is starting"
           : k->facts->is_moving         ? "is stopping"
           : s->failures > 1             ? "has not run for 10s yet"
                                         : "has only just begun";
}

/* Appends the state of a lock that is down, and how its last holder has left. */
static void put_why(const struct scan_context *l, const struct lock *k,
                    const struct service_record *r, struct buf *out)
{
    const struct service_status *s = &r->status;
    const struct service_failure *failure = service_present_failure(r);
    const bool is_reported_now = failure && failure->at == scan_time(l);
    const struct lock_unready unfit = unfit_host(l, k);
    const raft_id holder = k->holder.member;
    const struct lock_facts *f = k->facts;

    if (s->lost_quorum) {
        buf_put_str(out, "it stopped when the cluster had no leader. Now ");
    }
    if (is_reported_now && f->is_starting && !k->silent_ms && !cause_is_of_check(&failure->cause)) {
        cause_put_text(&failure->cause, node_label(l->node, failure->member).text, out);
        return; /* the holder only waits for a restart of what has failed */
    }
    if (f->is_paused) {
        buf_put_str(out, "it is paused");
    } else if (!f->is_held) {
        buf_printf(out, "it has no holder, and %s",
                   f->is_blocked ? "each of its hosts is out" : "no host waits for it");
    } else {
        buf_printf(out, "its holder%s%s %s", holder ? " on " : "",
                   holder ? node_label(l->node, holder).text : "", holder_text(k, s));
    }
    if (f->is_blocked && unfit.public_why.left) {
        char reason[CAUSE_OUTPUT_SIZE];

        cause_copy_text(reason, sizeof reason, unfit.public_why);
        buf_printf(out, " (%s: %s)", node_label(l->node, unfit.member).text, reason);
    }
    if (is_reported_now) {
        buf_put_str(out, "; ");
        cause_put_text(&failure->cause, node_label(l->node, failure->member).text, out);
    } else if (k->end && !k->silent_ms && !s->lost_quorum) {
        buf_printf(out, ". The last change was %s ago: ",
                   human_duration_text(lock_change_age_ms(k->end, l->in->wall_ms)).text);
        lock_analysis_put_reason(k->end, node_label(l->node, k->end->previous).text, out);
    }
}

static void add_down(const struct scan_context *l, const struct lock *k,
                     const struct service_record *r, struct problem_draft draft)
{
    struct buf why = BUF_INIT;

    draft.has_never_run &= !k->facts->is_blocked;
    draft.advice = k->facts->is_paused ? problem_table[PROBLEM_LOCK_PAUSED].advice
                   : k->holder.follows_leader && k->holder.member != l->public.leader
                       ? "This lock follows the leader, but does not run there. Start it on the "
                         "leader, or run raftctl transfer with the name of its holder."
                   : k->is_listed ? PROBLEM_LOCK_REPAIR
                       " If it was stopped for good, take it out of locks in [cluster]."
                                  : nullptr;
    put_why(l, k, r, &why);
    problem_add(l->list, &draft, "the service of the lock %s is down: %s",
                problem_name(draft.subject).text, buf_str(&why));
    buf_done(&why);
}

static void add_service_problems(const struct scan_context *l, const struct lock *k,
                                 const struct service_record *r, struct problem_draft draft)
{
    const struct lock_facts *f = k->facts;
    const struct service_status *s = &r->status;

    if ((service_is_down(s, scan_time(l)) || (s->lost_quorum && service_is_in_outage(s))) &&
        (!f->is_stuck || k->is_listed)) {
        add_down(l, k, r, services_draft(l, r, draft));
    } else if (s->state == SERVICE_STOPPED) {
        draft = services_draft(l, r, draft);
        draft.code = PROBLEM_LOCK_STOPPED;
        problem_add(l->list, &draft, "the service of the lock %s was %s on all hosts",
                    problem_name(f->name).text, f->is_blocked ? "stopped or drained" : "stopped");
    } else if (s->state == SERVICE_UP && (k->is_listed || k->is_supervised)) {
        services_check_standbys(
            l, r, (struct problem_draft){.code = PROBLEM_LOCK_NO_STANDBY, .subject = f->name},
            f->lacks_standby || k->is_listed || (f->record && f->record->had_waiter));
    }
}

static void add_if(const struct scan_context *l, bool is_true, enum problem_code code,
                   struct cursor name, const char *text)
{
    if (is_true) {
        problem_add(l->list, &(struct problem_draft){.code = code, .subject = name},
                    "the lock %s %s", problem_name(name).text, text);
    }
}

/* Returns true if the lock is treated as a service and not as a job. A free lock has no holder
 * whose status record could distinguish the two, so the history decides then. A lock that has a
 * service record keeps it until its outage is over. */
static bool is_service(const struct scan_context *l, const struct lock *k, uint64_t key)
{
    const struct service_record *r = services_get(l->services, key);

    return k->is_listed || k->is_supervised || k->facts->is_abandoned ||
           (!k->lease && k->end && k->end->was_service && k->held_ms < SERVICE_RESTART_MS) ||
           (r && (!k->lease || service_is_in_outage(&r->status)));
}

static void find_of_lock(const struct scan_context *l, const struct lock_facts *f)
{
    const struct lock k = lock_of(l, f);
    const uint64_t key = services_key(SERVICE_LOCK, f->name);
    const struct problem_draft draft = {
        .code = PROBLEM_LOCK_DOWN, .subject = f->name, .degrades = k.is_listed};

    if (l->list->is_partial) {
        services_add_last_known(l, key, draft);
        return;
    }
    if (is_service(l, &k, key)) {
        struct service_record *r = advance(l, &k, key);

        services_record_failure(l, r, &draft);
        add_service_problems(l, &k, r, draft);
    }
    add_if(l, f->is_stuck, PROBLEM_LOCK_STUCK, f->name,
           "is stuck: its holder cannot stop its work");
    add_if(l, f->has_leftover, PROBLEM_LOCK_LEFTOVER, f->name,
           "has a leftover: a host without the lock cannot stop a unit");
    add_if(l, f->is_paused, PROBLEM_LOCK_PAUSED, f->name,
           k.holder.is_down ? "is paused, and its service is down" : "is paused");
    add_if(l, f->is_flapping, PROBLEM_LOCK_FLAPS, f->name, "changes its holder often");
}

void locks_find_problems(const struct scan_context *l)
{
    for (uint32_t i = 0; l->in->listed && i < l->in->listed->count; i++) {
        const struct lock_facts listed = lock_scan_one(l->node, l->in->now, l->in->wall_ms,
                                                       problem_subject(l->in->listed->names[i]));

        find_of_lock(l, &listed);
    }
    for (uint32_t i = 0; i < l->locks->count; i++) {
        if (!is_listed(l, l->locks->locks[i].name)) {
            find_of_lock(l, &l->locks->locks[i]);
        }
    }
}

void locks_put_names(const struct scan_context *l, struct buf *out)
{
    for (uint32_t i = 0; i < l->locks->count && out->size < PROBLEM_TEXT_SIZE / 2; i++) {
        const struct lock k = lock_of(l, &l->locks->locks[i]);

        if (k.is_listed || k.is_supervised) {
            buf_printf(out, "%s%s", out->size ? ", " : "", problem_name(k.facts->name).text);
        }
    }
}
