/* The problems of the applications that follow the leader, which are read from their records. */
#include "core/scan/scan_context.h"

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

/* Returns true if the application has ended on the leader, and its move waits until another one has
 * stopped there. */
static bool waits_for_slow_stop(const struct application_table *t, const struct table_column *a)
{
    bool has_instance = false, other_runs = false;

    INSTANCE_STATUS_EACH (c, a, t) {
        has_instance |= instance_is_connected(c);
    }
    TABLE_EACH (other, t) {
        other_runs |= table_runs_on_leader(t, other);
    }
    return t->are_programs_stopping && has_instance && !table_runs_on_leader(t, a) && other_runs;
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

/* Adds the problems of one application. A repeated failure degrades the cluster at once, and other
 * outages are listed when they have lasted. */
static void add_application_problems(const struct scan_context *l,
                                     const struct application_table *t,
                                     const struct table_column *a, const struct service_record *r,
                                     struct problem_draft draft)
{
    const struct service_status *s = &r->status;

    if (service_keeps_failing(s) || service_is_critically_down(s, scan_now(l)) ||
        (s->lost_quorum && l->problems->context.has_regained_quorum)) {
        draft = services_complete_draft(l, r, draft);
        draft.advice = waits_for_slow_stop(t, a) ? "The applications move together. To let NAME "
                                                   "move alone, run it with raftctl lock."
                                                 : outage_advice(r);
        l->out->applications_down |= UINT64_C(1) << (a - t->columns);
        add_down_problem(l, a, r, &draft);
    } else if (s->state == SERVICE_STOPPED) {
        draft = services_complete_draft(l, r, draft);
        draft.code = PROBLEM_APPLICATION_STOPPED;
        problem_add(l->problems, &draft, "the application %s was stopped on all hosts",
                    a->key.name);
    } else if (s->state == SERVICE_UP) {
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
    const struct problem_draft draft = {.code = PROBLEM_APPLICATION_DOWN,
                                        .subject = problem_subject_of_name(a->key.name)};
    const uint64_t key = services_key(SERVICE_APPLICATION, draft.subject);

    if (!has_report) {
        services_add_last_outage(l, key, draft);
    } else if (a->is_known || services_find_by_key(l->services, key)) {
        struct service_record *r = applications_update_record(l, t, a, key);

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

/* Advances the records of applications that the table no longer has. The members forget an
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

/* Appends the line of raftd.conf that lists all applications and all unlisted programs. */
static void put_line_that_lists_all(const struct application_table *t, struct buf *out)
{
    const char *separator = "applications = ";

    TABLE_EACH (a, t) {
        if (a->is_wanted) {
            buf_printf(out, "%s%s", separator, a->key.name);
            separator = ", ";
        }
    }
    for (const struct unlisted_program *p = t->unlisted; p < t->unlisted + t->unlisted_count; p++) {
        bool is_listed_above = false;

        TABLE_EACH (a, t) {
            is_listed_above |= a->is_wanted && application_key_equal(&a->key, &p->key);
        }
        if (!is_listed_above) {
            buf_printf(out, "%s%s", separator, p->key.name[0] ? p->key.name : "sidecar");
            separator = ", ";
        }
    }
}

/* Warns of a program that the leadership does not follow, because the cluster has no list. */
static void warn_of_unlisted_program(const struct scan_context *l,
                                     const struct application_table *t,
                                     const struct unlisted_program *p)
{
    struct buf hosts = BUF_INIT, advice = BUF_INIT;

    for (uint32_t i = 0; i < t->members_count; i++) {
        if (p->member_mask >> i & 1) {
            buf_printf(&hosts, "%s%s", hosts.size ? ", " : "",
                       node_label(l->node, t->members[i].id).text);
        }
    }
    buf_put_str(&advice,
                p->key.name[0] ? "" : "Let the sidecar ask with ?application&name=sidecar. ");
    buf_put_str(&advice, "Add this line to [cluster] in each raftd.conf, and reload: ");
    put_line_that_lists_all(t, &advice);
    problem_add(l->problems,
                &(struct problem_draft){
                    .code = PROBLEM_APPLICATION_UNLISTED,
                    .subject = problem_subject_of_name(p->key.name),
                    .is_minor = true,
                    .advice = problem_advice_is_literal(&advice) ? buf_str(&advice) : nullptr},
                "the leadership does not follow %s on %s, because [cluster] applications does not "
                "list it",
                p->key.name[0] ? p->key.name : "a sidecar without a name", buf_str(&hosts));
    buf_done(&hosts);
    buf_done(&advice);
}

void applications_find_problems(const struct scan_context *l)
{
    const struct application_table *t = node_applications(l->node);
    const bool has_report = !l->problems->lacks_leader_report && node_application_state(l->node) &&
                            t->leader_index < t->members_count;

    TABLE_EACH (a, t) {
        scan_application(l, t, a, has_report);
    }
    if (!l->problems->lacks_leader_report) {
        scan_vanished_applications(l, has_report);
    }
    for (uint32_t i = 0; has_report && t->members_count > 1 && i < t->unlisted_count; i++) {
        warn_of_unlisted_program(l, t, &t->unlisted[i]);
    }
}

void applications_put_names(const struct scan_context *l, struct buf *out)
{
    TABLE_EACH (a, node_applications(l->node)) {
        buf_printf(out, "%s%s", out->size ? ", " : "", a->key.name);
    }
}
