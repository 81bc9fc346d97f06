#include <string.h>

#include "core/scan/scan_context.h"

/* Each function adds one family of problems. Among equally bad problems, the list keeps this
 * order. */
static void (*const families[])(const struct scan_context *l) = {
    applications_find_problems, locks_find_problems, members_find_problems, quorum_find_problems,
    jobs_find_problems};

struct sentences { /* texts that the health facts borrow */
    struct buf reason, quota, advice, services;
};

/* Fills in the texts of the health facts. It splits the node's reason into the problems that it
 * names, and adds the texts on the quota, the advice and the affected services. */
static void add_sentences(const struct scan_context *l, struct sentences *s,
                          struct health_facts *facts)
{
    const char *rest = l->public.reason + l->public.two_clusters_at;
    const char *advice = l->list->is_partial ? node_quorum_advice(l->node, NULL) : NULL;

    buf_put(&s->reason, l->public.reason, l->public.two_clusters_at);
    (void)node_quota_is_full(l->node, &s->quota);
    if (advice) {
        buf_printf(&s->advice, "%c%s.", advice[0] & ~0x20, advice + 1);
    }
    if (l->list->is_partial) {
        applications_put_names(l, &s->services);
    }
    if (l->list->is_partial && !l->in->hides_locks) {
        locks_put_names(l, &s->services);
    }
    facts->reason = buf_str(&s->reason);
    facts->disk_reason = l->public.disk_reason_at ? facts->reason + l->public.disk_reason_at : NULL;
    facts->two_clusters = rest + strspn(rest, "; ");
    facts->quota = buf_str(&s->quota);
    facts->quorum_advice = advice ? buf_str(&s->advice) : NULL;
    facts->services = buf_str(&s->services);
}

static void find_all_problems(const struct scan_context *l, struct buf *line)
{
    struct health_member members[RAFT_MEMBERS_MAX];
    struct sentences sentences = {0};
    struct health_facts facts;

    members_facts(l, members, &facts);
    add_sentences(l, &sentences, &facts);
    health_find_problems(&facts, l->list);
    for (size_t i = 0; i < sizeof families / sizeof *families; i++) {
        families[i](l);
    }
    quorum_loss_find(l);
    problem_list_advise_by_cause(l->list);
    l->out->health = health_evaluate(&facts, l->list, line);
    l->out->health.has_starting_service = services_any_starts(l);
    buf_done(&sentences.reason);
    buf_done(&sentences.quota);
    buf_done(&sentences.advice);
    buf_done(&sentences.services);
}

/* Raises the finding no_claim if this leader has had no lease for a while. The followers need that
 * finding, because they hear the leader and would find nothing wrong themselves. */
static void report_missing_lease(struct problem_scan *scan, struct node *node,
                                 const struct scan_context *l)
{
    enum { NO_LEASE_TIMEOUT_MS = 3000 }; /* a new leader needs a commit first */
    const bool lacks = l->public.state == NODE_LEADER && !l->public.leader;

    if (!lacks || !scan->unleased_since) {
        scan->unleased_since = lacks ? l->in->now : 0;
    }
    const bool has_lasted = lacks && l->in->now >= scan->unleased_since + NO_LEASE_TIMEOUT_MS;
    node_set_finding(node, PROBLEM_NO_CLAIM, has_lasted ? l->public.reason : NULL);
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
                             .list = &out->problems,
                             .out = out};

    node_public_get(node, in->now, &l.public);
    node_health_get(node, in->now, &out->members);
    report_missing_lease(scan, node, &l);
    out->applications_down = 0;
    l.list->overflow = &scan->overflow;
    problem_list_clear(l.list);
    l.list->start_times = node_problem_start_times(node);
    l.list->hides_locks = in->hides_locks;
    l.list->is_partial =
        !out->members.by || !l.public.leader || l.public.is_behind || l.public.is_cut_off;
    start_times_begin_scan(l.list->start_times, in->now);
    services_begin_scan(&l);
    planned_begin_scan(&l);
    quorum_loss_begin_scan(&l);
    find_all_problems(&l, line);
    start_times_end_scan(l.list->start_times, !l.list->is_partial);
    services_end_scan(&l);
}
