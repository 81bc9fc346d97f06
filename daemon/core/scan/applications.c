/* The adapter for the applications that follow the leader. It feeds their service records from the
 * application table, and writes the texts of their problems. */
#include "core/scan/scan_context.h"

#define INSTANCE_STATUS_EACH(c, a, t)                                                              \
    for (const struct instance_status *(c) = (a)->by_member;                                       \
         (c) < (a)->by_member + (t)->members_count; (c)++)

/* ---- The runs that have ended ---- */

/* Returns true if the last instance on this member ended in a crash. A sidecar gives no reason for
 * its end, so its member counts a short run as a crash. The crash count alone is not enough,
 * because it remains when the next instance is stopped. */
static bool has_crashed(const struct instance_status *c)
{
    return c->crashes && (c->has_crashed || c->failed_ms_ago <= c->lost_ms_ago ||
                          c->failed_ms_ago == APPLICATION_NEVER);
}

/* Feeds each member's last loss of the application into its service record, the oldest first. A
 * report can arrive late, but no loss is younger than the instance that is active now. */
static void record_ended_runs(const struct scan_context *l, const struct application_table *t,
                              const struct table_column *a, struct service_record *r)
{
    const struct instance_status *own = &a->by_member[t->leader_index];

    for (uint32_t before_ms = APPLICATION_LONG_AGO;;) {
        const struct instance_status *next = nullptr;

        INSTANCE_STATUS_EACH (c, a, t) {
            next = c->lost_ms_ago < before_ms && (!next || c->lost_ms_ago > next->lost_ms_ago)
                       ? c
                       : next;
        }
        if (!next) {
            return;
        }
        const raft_id member = t->members[next - a->by_member].id;
        const struct instance_facts facts = node_instance_facts(l->node, &a->key, member);
        const struct service_end end = {
            .kind = has_crashed(next) ? SERVICE_END_FAILED : SERVICE_END_STOPPED,
            .member = member,
            .host_count = t->members_count,
            .age_ms =
                max_u32(next->lost_ms_ago, instance_is_connected(own) ? own->connected_ms_ago : 0),
            .failing_before_end_ms = next->check_failing_ms < APPLICATION_LONG_AGO &&
                                             next->check_failing_ms > next->lost_ms_ago
                                         ? next->check_failing_ms - next->lost_ms_ago
                                         : 0};

        if (next->lost_ms_ago < APPLICATION_MEMORY_MS) {
            service_record_end(&r->status, &end, scan_now(l));
        }
        if (facts.has_ended && (next->crashes || facts.cause.code != CAUSE_SIDECAR_CLOSED)) {
            service_record_cause(r, &facts.cause, member, next->lost_ms_ago, scan_now(l));
        }
        before_ms = next->lost_ms_ago;
    }
}

/* ---- The present ---- */

/* Returns true if a member dropped out just after its instance had stopped without a loss. That
 * instance may have made way for a handover, and died with its host before it could wait again. */
static bool was_lost_with_its_host(const struct scan_context *l, const struct application_table *t,
                                   const struct table_column *a)
{
    INSTANCE_STATUS_EACH (c, a, t) {
        const struct node_member_health *m = scan_member_health(l, t->members[c - a->by_member].id);

        if (m && m->silent_ms &&
            c->last_worked_ms_ago < min_u32(c->lost_ms_ago, APPLICATION_MEMORY_MS) &&
            c->last_worked_ms_ago < m->silent_ms + SERVICE_SETTLE_MS) {
            return true;
        }
    }
    return false;
}

/* Returns true if the last instance of a named application has ended without being stopped. */
static bool has_last_instance_given_up(const struct application_table *t,
                                       const struct table_column *a)
{
    const struct instance_status *last = &instance_status_empty;

    INSTANCE_STATUS_EACH (c, a, t) {
        last = instance_ended_ms_ago(c) < instance_ended_ms_ago(last) ? c : last;
    }
    return a->key.kind == KIND_NAMED && last->has_ended_unrequested;
}

static bool is_down_in_table(const struct scan_context *l, const struct table_column *a)
{
    return a->is_down && application_is_down(node_application_state(l->node));
}

static bool fails_its_check(const struct instance_status *own)
{
    return own->is_starting && own->check_failing_ms <= own->connected_ms_ago;
}

static enum service_phase application_phase(const struct scan_context *l,
                                            const struct application_table *t,
                                            const struct table_column *a)
{
    const struct instance_status *own = &a->by_member[t->leader_index];

    if (a->state == APPLICATION_NONE || !t->members[t->leader_index].has_instance_list) {
        return SERVICE_PHASE_UNKNOWN;
    }
    if (a->state == APPLICATION_DONE) {
        return SERVICE_PHASE_RUNS;
    }
    if (instance_is_connected(own) && fails_its_check(own)) {
        return SERVICE_PHASE_FAILS;
    }
    if (a->state == APPLICATION_MOVING) {
        return SERVICE_PHASE_STOPS;
    }
    if (instance_is_connected(own)) {
        return own->is_starting ? SERVICE_PHASE_STARTS : SERVICE_PHASE_RUNS;
    }
    return a->is_down || was_lost_with_its_host(l, t, a) || has_last_instance_given_up(t, a)
               ? SERVICE_PHASE_MISSING
               : SERVICE_PHASE_GONE;
}

/* Adds the members that could take over the application to the observation. A member remembers
 * whether its failed start was repaired, but only until its raftd restarts. If it has seen no
 * instance end since then, the record decides by the process that waits there. */
static void add_standbys(const struct scan_context *l, const struct application_table *t,
                         const struct table_column *a, struct service_observation *o)
{
    for (uint32_t i = 0; i < t->members_count; i++) {
        const raft_id id = t->members[i].id;
        const enum voter_verdict obstacle = node_takeover_obstacle(l->node, l->members, a, id);

        if (i != t->leader_index && (!obstacle || obstacle == VOTER_SUSPECT)) {
            const struct instance_facts facts = node_instance_facts(l->node, &a->key, id);
            struct service_standby standby = {
                .member = id,
                .instance_id = a->by_member[i].pid,
                .is_repaired =
                    !obstacle && instance_ended_ms_ago(&a->by_member[i]) != APPLICATION_NEVER,
                .has_failed = obstacle != VOTER_NONE};

            memcpy(standby.label, facts.label, sizeof standby.label);
            service_add_standby(o, standby);
        }
    }
}

static struct service_observation observe_application(const struct scan_context *l,
                                                      const struct application_table *t,
                                                      const struct table_column *a)
{
    const struct instance_status *own = &a->by_member[t->leader_index];
    struct service_observation o = {.phase = application_phase(l, t, a),
                                    .has_health_check = own->start_timeout_ms != 0,
                                    .is_new_cluster = l->problems->context.is_new_cluster};

    if (a->state == APPLICATION_DONE) {
        o.running_ms = SERVICE_PROOF_MS;
    } else if (instance_is_connected(own)) {
        o.member = t->members[t->leader_index].id;
        o.facts = node_instance_facts(l->node, &a->key, o.member);
        o.running_ms = own->connected_ms_ago;
        o.start_timeout_ms = own->start_timeout_ms;
        o.failing_ms = fails_its_check(own) ? own->check_failing_ms : 0;
        o.min_uptime_ms = o.has_health_check ? 0 : SERVICE_SETTLE_MS;
    }
    add_standbys(l, t, a, &o);
    return o;
}

/* Returns true if the application has been missing ever since the quorum returned. This covers a
 * restart of all members, after which there was no record that the election could have marked as
 * stopped. */
static bool is_missing_since_quorum_loss(const struct scan_context *l,
                                         const struct service_status *s)
{
    return l->problems->context.has_regained_quorum && s->state == SERVICE_MISSING && !s->has_run &&
           service_ms_since_event(s, SERVICE_WENT_DOWN, scan_now(l)) <=
               l->leadership_age_ms + SCAN_INTERVAL_MS;
}

/* Advances the service record of an application by this poll, and returns the record. A handover
 * that follows an operator's stop of the application on the leader does not count as raftd's own
 * move. */
static struct service_record *update_service_record(const struct scan_context *l,
                                                    const struct application_table *t,
                                                    const struct table_column *a, uint64_t key)
{
    struct service_observation o = observe_application(l, t, a);
    struct service_record *r = services_get_for_poll(l, key);

    /* The member on which it has run may have restarted, and forgotten that. */
    if (o.phase == SERVICE_PHASE_GONE && a->is_lone_unlisted_name && o.standbys_count &&
        r->status.has_run) {
        o.phase = SERVICE_PHASE_MISSING;
    }
    memcpy(r->status.application, a->key.name, sizeof r->status.application);
    record_ended_runs(l, t, a, r);
    if (l->follows_election) {
        service_record_election(&r->status, l->leaderless_ms, scan_now(l));
    } else if (l->follows_handover && table_move_was_automatic(t) &&
               t->move_reason != HANDOVER_REASON_STOPPED) {
        service_record_auto_move(&r->status, scan_now(l));
    }
    service_observe(r, &o, scan_now(l));
    r->status.lost_quorum |= is_missing_since_quorum_loss(l, &r->status);
    return r;
}

/* ---- The problems ---- */

/* Returns the advice for an outage, or NULL for the general one. If nothing has failed and the
 * leader has no instance, only systemd can know why that instance does not connect. */
static const char *outage_advice(const struct service_record *r)
{
    if (service_outage_cause(r)) {
        return "Correct that cause, or roll back the application. Then start it on each voter.";
    }
    if (!r->status.failures && !r->status.member) {
        return "Start the application's unit on each voter. If it does not start, run systemctl "
               "status for that unit on that host.";
    }
    return nullptr;
}

static void add_down_problem(const struct scan_context *l, const struct table_column *a,
                             const struct service_record *r, const struct problem_draft *draft)
{
    struct buf text = BUF_INIT;

    if (l->in->describe_down_application) {
        l->in->describe_down_application(l->in->arg, a, r, &text);
    } else {
        buf_printf(&text, "%s is down", problem_escape_name(draft->subject).text);
    }
    problem_add(l->problems, draft, "the application %s", buf_str(&text));
    buf_done(&text);
}

static bool had_standby(const struct application_table *t, const struct table_column *a)
{
    INSTANCE_STATUS_EACH (c, a, t) {
        if (c != &a->by_member[t->leader_index] &&
            (instance_is_connected(c) || instance_ended_ms_ago(c) < APPLICATION_MEMORY_MS)) {
            return true;
        }
    }
    return false;
}

/* Adds the problems of one application. An application that is down in the table degrades the
 * cluster at once, and other outages are listed when they have lasted. Any local user can start a
 * minor application, so it raises no warning for being stopped or for lacking a standby. */
static void add_application_problems(const struct scan_context *l,
                                     const struct application_table *t,
                                     const struct table_column *a, const struct service_record *r,
                                     struct problem_draft draft)
{
    const struct service_status *s = &r->status;
    const bool is_named = a->key.kind == KIND_NAMED;

    if (is_down_in_table(l, a) || service_is_critically_down(s, scan_now(l)) ||
        (s->lost_quorum && l->problems->context.has_regained_quorum)) {
        draft = services_complete_draft(l, r, draft);
        draft.advice = outage_advice(r);
        l->out->applications_down |= UINT64_C(1) << (a - t->columns);
        add_down_problem(l, a, r, &draft);
    } else if (a->is_lone_unlisted_name && !a->has_run && !s->has_run &&
               a->state == APPLICATION_NOWHERE && r->standbys_count) {
        draft.is_only_warning = true;
        draft.advice = "Add NAME to [cluster] applications, or start it on a second voter.";
        problem_add(l->problems, &draft,
                    "the application %s does not run: only %s has it, and an unprivileged user "
                    "started it, so raftd restarts no working service for it",
                    a->key.name, node_label(l->node, r->standbys[0].member).text);
    } else if (s->state == SERVICE_STOPPED && is_named && !draft.is_minor) {
        draft = services_complete_draft(l, r, draft);
        draft.code = PROBLEM_APPLICATION_STOPPED;
        problem_add(l->problems, &draft, "the application %s was stopped on all hosts",
                    a->key.name);
    } else if (s->state == SERVICE_UP && is_named) {
        draft.code = PROBLEM_APPLICATION_NO_STANDBY;
        if (r->standbys_count) { /* so the warning can only be that each of them has failed */
            draft.advice = "When the cause is gone, restart NAME on each standby. A failed start "
                           "counts until then.";
        }
        services_check_standbys(l, r, draft, a->is_listed_in_config || had_standby(t, a));
    }
}

static void scan_application(const struct scan_context *l, const struct application_table *t,
                             const struct table_column *a, bool has_report)
{
    const struct application_label label = application_label(&a->key);
    const struct problem_draft draft = {.code = PROBLEM_APPLICATION_DOWN,
                                        .subject = problem_subject_of_name(label.text),
                                        .is_minor = a->privilege_rank != APPLICATION_TRUSTED &&
                                                    !a->is_listed_in_config};
    const uint64_t key = services_key(SERVICE_APPLICATION, draft.subject);

    if (!has_report) {
        services_add_last_outage(l, key, draft);
    } else if (a->state != APPLICATION_NONE ||
               (services_find_by_key(l->services, key) &&
                (a->key.kind == KIND_NAMED || !t->members[t->leader_index].has_instance_list))) {
        struct service_record *r = update_service_record(l, t, a, key);

        services_record_failure(l, r, &draft);
        add_application_problems(l, t, a, r, draft);
    }
}

static void add_vanished_app_problem(const struct scan_context *l, const struct service_record *r,
                                     struct problem_draft draft)
{
    struct buf why = BUF_INIT;

    if (draft.cause) {
        buf_put_str(&why, ": ");
        cause_put_text(draft.cause,
                       draft.cause_member ? node_label(l->node, draft.cause_member).text : nullptr,
                       &why);
    }
    draft.advice = outage_advice(r);
    problem_add(l->problems, &draft, "the application %s is down%s, and no instance is connected",
                r->status.application, buf_str(&why));
    buf_done(&why);
}

/* Advances the records of named applications that the table no longer has. The members forget an
 * application after 10 minutes, and a leader that has just started knows none. */
static void scan_vanished_applications(const struct scan_context *l, bool has_report)
{
    SERVICE_RECORD_EACH (r, l->services) {
        const struct service_status *s = &r->status;
        const struct problem_draft draft = {.code = PROBLEM_APPLICATION_DOWN,
                                            .subject = problem_subject_of_name(s->application),
                                            .is_minor = true};

        if (!s->application[0] || r->last_poll_number == l->services->poll_count) {
            continue;
        }
        /* Without a report, scan_application() has listed only what was down before this poll. */
        const bool is_listed = !has_report && service_is_in_outage(s);

        r->last_poll_number = l->services->poll_count;
        if (l->follows_election) {
            service_record_election(&r->status, l->leaderless_ms, scan_now(l));
        }
        if (has_report) {
            service_observe(r, &(struct service_observation){}, scan_now(l));
        }
        if (!is_listed && service_is_critically_down(s, scan_now(l))) {
            add_vanished_app_problem(l, r, services_complete_draft(l, r, draft));
        }
    }
}

void applications_find_problems(const struct scan_context *l)
{
    const struct application_table *t = node_applications(l->node);
    const enum application_state state = node_application_state(l->node);
    const bool has_report =
        !l->problems->lacks_leader_report && state && t->leader_index < t->members_count;

    TABLE_EACH (a, t) {
        scan_application(l, t, a, has_report);
    }
    if (!l->problems->lacks_leader_report) {
        scan_vanished_applications(l, has_report);
    }
    if (!l->problems->lacks_leader_report && application_is_down(state) &&
        !l->out->applications_down) { /* only the leader knows which application is down */
        add_down_problem(l, nullptr, nullptr,
                         &(struct problem_draft){.code = PROBLEM_APPLICATION_DOWN});
    }
}

void applications_put_names(const struct scan_context *l, struct buf *out)
{
    TABLE_EACH (a, node_applications(l->node)) {
        if (a->key.kind == KIND_NAMED) {
            buf_printf(out, "%s%s", out->size ? ", " : "", a->key.name);
        }
    }
}
