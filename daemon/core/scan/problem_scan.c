#include <string.h>

#include "core/node/roles.h"
#include "core/scan/scan_context.h"

/* Each function adds one family of problems. Among equally bad problems, the list keeps this
 * order. */
static void (*const families[])(const struct scan_context *l) = {
    applications_find_problems, locks_find_problems, members_find_problems, quorum_find_problems,
    jobs_find_problems};

struct health_text_buffers { /* texts that the health facts borrow */
    struct buf reason, quota_full_text, advice, service_names;
};

/* Fills in the texts of the health facts. It splits the node's reason into the problems that it
 * names, and adds the texts on the quota, the advice and the affected services. */
static void set_health_texts(const struct scan_context *l, struct health_text_buffers *s,
                             struct health_facts *facts)
{
    const char *rest = l->node_status.reason + l->node_status.two_clusters_text_offset;
    const char *advice =
        l->problems->lacks_leader_report ? node_quorum_advice(l->node, NULL) : NULL;

    buf_put(&s->reason, l->node_status.reason, l->node_status.two_clusters_text_offset);
    (void)node_quota_is_full(l->node, &s->quota_full_text);
    if (advice) {
        buf_printf(&s->advice, "%c%s.", advice[0] & ~0x20, advice + 1);
    }
    if (l->problems->lacks_leader_report) {
        applications_put_names(l, &s->service_names);
    }
    if (l->problems->lacks_leader_report && !l->in->hides_lock_names) {
        locks_put_names(l, &s->service_names);
    }
    facts->reason = buf_str(&s->reason);
    facts->disk_reason = l->node_status.disk_reason_offset
                             ? facts->reason + l->node_status.disk_reason_offset
                             : NULL;
    facts->two_clusters_text = rest + strspn(rest, "; ");
    facts->quota_full_text = buf_str(&s->quota_full_text);
    facts->quorum_advice = advice ? buf_str(&s->advice) : NULL;
    facts->service_names = buf_str(&s->service_names);
}

static void find_all_problems(const struct scan_context *l, struct buf *line)
{
    struct health_member members[RAFT_MEMBERS_MAX];
    struct health_text_buffers sentences = {0};
    struct health_facts facts;

    members_fill_health_facts(l, members, &facts);
    set_health_texts(l, &sentences, &facts);
    health_find_problems(&facts, l->problems);
    for (size_t i = 0; i < sizeof families / sizeof *families; i++) {
        families[i](l);
    }
    quorum_loss_find_problem(l);
    problem_list_blame_snapshot(l->problems);
    l->out->health = health_evaluate(&facts, l->problems, line);
    l->out->health.has_starting_service = services_any_starting(l);
    buf_done(&sentences.reason);
    buf_done(&sentences.quota_full_text);
    buf_done(&sentences.advice);
    buf_done(&sentences.service_names);
}

/* Raises the finding no_claim if this leader has had no lease for a while. The followers need that
 * finding, because they hear the leader and would find nothing wrong themselves. */
static void report_missing_lease(struct problem_scan *scan, struct node *node,
                                 const struct scan_context *l)
{
    enum { NO_LEASE_TIMEOUT_MS = 3000 }; /* a new leader needs a commit first */
    const bool lacks = l->node_status.state == NODE_LEADER && !l->node_status.leader;

    if (!lacks || !scan->leads_without_lease_since) {
        scan->leads_without_lease_since = lacks ? l->in->now : 0;
    }
    const bool has_lasted =
        lacks && l->in->now >= scan->leads_without_lease_since + NO_LEASE_TIMEOUT_MS;
    node_set_finding(node, PROBLEM_NO_CLAIM, has_lasted ? l->node_status.reason : NULL);
}

/* Passes on to the node that a maintenance no longer excuses its member, which then may lose its
 * vote. The age of a maintenance is known only with a leader's report. */
static void report_overdue_maintenance(struct node *node, const struct scan_context *l)
{
    const struct problem_context *c = &l->problems->context;

    if (!l->problems->lacks_leader_report) {
        node_set_maintenance_overdue(node, c->maintenance_age_ms && !c->member_in_maintenance);
    }
}

void problem_scan_run(struct problem_scan *scan, struct node *node, const struct scan_input *in,
                      struct scan_result *out, struct buf *line)
{
    struct scan_context l = {.scan = scan,
                             .node = node,
                             .in = in,
                             .self = node_id(node),
                             .members = &out->members,
                             .locks = in->locks,
                             .services = node_edit_services(node),
                             .problems = &out->problems,
                             .out = out};

    node_status_get(node, in->now, &l.node_status);
    node_health_get(node, in->now, &out->members);
    report_missing_lease(scan, node, &l);
    out->applications_down = 0;
    l.problems->overflow = &scan->overflow;
    problem_list_clear(l.problems);
    l.problems->start_times = node_problem_start_times(node);
    l.problems->hides_lock_names = in->hides_lock_names;
    l.problems->lacks_leader_report = !out->members.reported_by || !l.node_status.leader ||
                                      l.node_status.is_behind || l.node_status.is_cut_off;
    start_times_begin_scan(l.problems->start_times, in->now);
    services_begin_scan(&l);
    planned_begin_scan(&l);
    report_overdue_maintenance(node, &l);
    quorum_loss_begin_scan(&l);
    find_all_problems(&l, line);
    start_times_end_scan(l.problems->start_times, !l.problems->lacks_leader_report);
    services_end_scan(&l);
}
