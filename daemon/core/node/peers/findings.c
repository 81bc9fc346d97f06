#include <stdio.h>
#include <string.h>

#include "base/utf8.h"
#include "core/node/internal.h"

#define FINDING_EACH(f, n)                                                                         \
    for (typeof (&*(n)->findings.items)(f) = (n)->findings.items;                                  \
         (f) && (f) < (n)->findings.items + (n)->findings.count; (f)++)

void findings_free(struct node *n)
{
    mem_free(n->findings.items);
    start_times_done(&n->findings.problem_start_times);
    services_done(&n->findings.services);
}

const struct service_table *node_services(const struct node *n)
{
    return &n->findings.services;
}

struct service_table *node_edit_services(struct node *n)
{
    return &n->findings.services;
}

struct start_times *node_problem_start_times(struct node *n)
{
    return &n->findings.problem_start_times;
}

static struct peer_finding *find_finding(const struct node *n, raft_id member,
                                         enum problem_code code)
{
    FINDING_EACH(f, n)
    {
        if (f->member == member && f->code == code) {
            return f;
        }
    }
    return NULL;
}

static bool sorts_before(const struct peer_finding *a, const struct peer_finding *b)
{
    return a->member != b->member ? a->member < b->member : a->code < b->code;
}

/* Stores a finding in place of the earlier one with its member and code. The findings are sorted by
 * member and code, so that all members list them in one order. */
static void insert_finding(struct node *n, const struct peer_finding *finding)
{
    struct findings *all = &n->findings;
    struct peer_finding *place = find_finding(n, finding->member, finding->code);

    if (!place) {
        all->items = mem_grow(all->items, all->count, &all->capacity, sizeof *all->items);
        place = &all->items[all->count++];
        for (; place > all->items && sorts_before(finding, place - 1); place--) {
            *place = place[-1];
        }
    }
    *place = *finding;
}

void node_set_finding_on(struct node *n, raft_id member, enum problem_code code, const char *detail)
{
    struct peer_finding *old = find_finding(n, member, code);
    struct peer_finding finding = {.code = code, .member = member, .found_by = n->config.raft.id};

    n->findings.has_unreported_change |= !old != !detail;
    if (detail) {
        (void)snprintf(finding.detail, sizeof finding.detail, "%s", detail);
        finding.detail[utf8_truncated_size(detail, sizeof finding.detail - 1)] = 0;
        insert_finding(n, &finding);
    } else if (old) {
        memmove(old, old + 1,
                (size_t)(n->findings.items + --n->findings.count - old) * sizeof *old);
    }
}

void node_set_finding(struct node *n, enum problem_code code, const char *detail)
{
    node_set_finding_on(n, n->config.raft.id, code, detail);
}

/* Returns true if the finding is still valid. What one member has found on another counts only
 * while the finder leads. */
static bool is_valid_finding(const struct node *n, const struct peer_finding *f)
{
    return f->member == n->config.raft.id && f->found_by == f->member
               ? true
               : membership_find(raft_membership(n->raft), f->member) &&
                     (f->found_by == f->member || f->found_by == core_view(n).leader);
}

bool node_has_finding(const struct node *n, raft_id member, enum problem_code code)
{
    const struct peer_finding *f = find_finding(n, member, code);

    return f && is_valid_finding(n, f);
}

const struct peer_finding *node_next_finding(const struct node *n, uint32_t *at)
{
    while (*at < n->findings.count) {
        const struct peer_finding *f = &n->findings.items[(*at)++];

        if (is_valid_finding(n, f)) {
            return f;
        }
    }
    return NULL;
}

bool findings_take_changed_flag(struct node *n)
{
    const bool has_news = n->findings.has_unreported_change;

    n->findings.has_unreported_change = false;
    return has_news;
}

/* Collects the findings to report, critical ones first in case not all fit. A follower sends its
 * service records only to a new leader. */
struct peer_problems findings_to_report(const struct node *n)
{
    const raft_id self = n->config.raft.id;
    const bool leads = core_view(n).state == RAFT_LEADER;
    const bool sends_services =
        leads || services_may_help_new_leader(&n->findings.services, core_view(n).term,
                                              (service_time)n->now);
    struct peer_finding list[PEER_FINDINGS_MAX];
    uint32_t count = 0;

    for (int severity = SEVERITY_CRITICAL; severity >= SEVERITY_WARNING; severity--) {
        FINDING_EACH(f, n)
        {
            if ((int)problem_table[f->code].severity == severity && count < PEER_FINDINGS_MAX &&
                is_valid_finding(n, f) && (leads || (f->member == self && f->found_by == self))) {
                list[count++] = *f;
            }
        }
    }
    return (struct peer_problems){
        count ? blob_copy(list, count * sizeof *list) : NULL,
        start_times_export_blob(&n->findings.problem_start_times, n->now),
        sends_services ? services_export_blob(&n->findings.services, (service_time)n->now) : NULL};
}

/* Returns true if a message from `from` replaces this finding. What a node has found on itself is
 * never replaced, because it knows best. */
static bool is_replaced_by(const struct node *n, const struct peer_finding *f, raft_id from,
                           bool is_report)
{
    const raft_id self = n->config.raft.id;

    return is_report ? f->member != self || f->found_by != self
                     : f->member == from && f->found_by == from;
}

void findings_merge(struct node *n, raft_id from, const struct peer_problems *reported,
                    bool is_report)
{
    const struct blob *list = reported->findings;
    uint32_t kept = 0;

    FINDING_EACH(f, n)
    {
        if (!is_replaced_by(n, f, from, is_report)) {
            n->findings.items[kept++] = *f;
        }
    }
    n->findings.count = kept;
    for (size_t i = 0; list && i < list->size / sizeof(struct peer_finding); i++) {
        const struct peer_finding *f = (const struct peer_finding *)(const void *)list->data + i;

        if (is_replaced_by(n, f, from, is_report)) {
            insert_finding(n, f);
        }
    }
    if (is_report || core_view(n).state == RAFT_LEADER) {
        start_times_merge(&n->findings.problem_start_times, reported->start_times, n->now,
                          is_report);
    }
    if (is_report) {
        services_adopt_from_leader(&n->findings.services, reported->services, (service_time)n->now);
    } else if (core_view(n).state == RAFT_LEADER) {
        services_adopt_from_follower(&n->findings.services, reported->services, core_view(n).term,
                                     (service_time)n->now);
    }
}
