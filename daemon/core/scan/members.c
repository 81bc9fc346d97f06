/* The facts about the members, and their problems that core/health does not find itself. */
#include <stdio.h>

#include "core/health/certificate.h"
#include "core/raft/membership.h"
#include "core/scan/scan_context.h"

/* Returns true if this node is handing over, or waits for the claims of the previous leader to end.
 * The node's `reason` then says so. */
static bool is_leadership_moving(const struct scan_context *l)
{
    const struct node_status *p = &l->node_status;

    return p->state == NODE_HANDING_OVER ||
           (p->state == NODE_LEADER && p->leader == l->self && !p->is_leader);
}

/* Returns a phrase such as "is far behind" for a voter that lags, or NULL. A learner that catches
 * up is no fault. A report that is older than the membership is ignored, because the voter may
 * still have been a learner then. */
static const char *lag_text(const struct scan_context *l, const struct node_member_health *m)
{
    static const char *const texts[RAFT_ABILITY_COUNT] = {
        [RAFT_BEHIND] = "is far behind", [RAFT_NEEDS_SNAPSHOT] = "needs a snapshot"};
    const bool is_outdated =
        l->members->reported_by != l->self &&
        l->members->age_ms >= l->in->now - l->scan->planned_work.membership_seen_at;

    return m->role == RAFT_VOTER && !is_outdated ? texts[m->ability] : NULL;
}

/* Returns a phrase that describes the TLS fault of a member that answers, or NULL if it has
 * none. */
static const char *tls_fault_text(const struct node *node, const struct node_member_health *m)
{
    static const char *const texts[PEER_TLS_FAULTS] = {
        [PEER_TLS_EXPIRED] = "its certificate has expired",
        [PEER_TLS_EARLY] = "its certificate is not valid yet by its clock",
        [PEER_TLS_CA_EXPIRED] = "its CA has expired",
        [PEER_TLS_WRONG_CLOCK] = "its clock refuses the certificate of another member"};

    return m->is_reachable ? texts[node_member_tls(node, m->id).fault] : NULL;
}

static uint32_t missing_links_mask(const struct node_health *now, const struct mesh *mesh,
                                   raft_id id)
{
    uint32_t lacks = 0;

    for (uint32_t i = 0; i < now->count; i++) {
        lacks |= (uint32_t)mesh_lacks_link(mesh, MESH_LASTING, id, now->members[i].id) << i;
    }
    return lacks;
}

/* Returns true if lost or damaged files explain a member's stalled disk. Such a member reports a
 * stalled disk so that no other member counts on it. */
static bool has_bad_files(const struct node *node, raft_id id, enum peer_disk disk)
{
    return disk == PEER_DISK_STALLED && (node_has_finding(node, id, PROBLEM_FILES_LOST) ||
                                         node_has_finding(node, id, PROBLEM_FILES_DAMAGED));
}

/* Returns true if the member does not answer only because it, or this node, has just arrived. */
static bool is_still_connecting(const struct scan_context *l, const struct node_member_health *m)
{
    return !m->is_reachable &&
           node_awaits_first_contact(l->node, m->id, l->members->reported_by != 0,
                                     l->in->now - l->scan->planned_work.membership_seen_at);
}

static struct health_member build_member_health(const struct scan_context *l,
                                                const struct node_member_health *m,
                                                const struct mesh *mesh)
{
    return (struct health_member){.id = m->id,
                                  .name = node_member_name(l->node, m->id),
                                  .has_duplicate_name = node_name_is_ambiguous(l->node, m->id),
                                  .is_responsive = m->is_reachable || is_still_connecting(l, m),
                                  .silent_ms = m->silent_ms,
                                  .refusal = node_member_refusal(l->node, m->id),
                                  .is_in_maintenance =
                                      m->id == l->problems->context.member_in_maintenance,
                                  .disk_state = peer_disk_text(m->disk),
                                  .has_bad_files = has_bad_files(l->node, m->id, m->disk),
                                  .lag_text = lag_text(l, m),
                                  .tls_fault = tls_fault_text(l->node, m),
                                  .missing_links = missing_links_mask(l->members, mesh, m->id)};
}

void members_fill_health_facts(const struct scan_context *l, struct health_member *members,
                               struct health_facts *out)
{
    const struct node_health *now = l->members;
    const struct node_status *p = &l->node_status;
    const bool lacks_report =
        p->leader && now->reported_by == 0; /* the leader's report is missing */
    /* A long time without a leader ends only when something is known of the services again. */
    const bool is_leaderless = l->problems->lacks_leader_report &&
                               outage_leaderless_ms(l) >= problem_table[PROBLEM_NO_QUORUM].delay_ms;
    struct node_links links;

    node_links_get(l->node, now, &links);
    l->out->tolerance_lost_to_links =
        now->voter_counts.healthy > now->quorum_size
            ? now->voter_counts.healthy - now->quorum_size - links.failures_tolerated
            : 0;
    l->out->has_recent_link_loss = links.may_tolerate_fewer;
    *out = (struct health_facts){
        .self = l->self,
        .name = node_member_name(l->node, l->self),
        .has_duplicate_name = node_name_is_ambiguous(l->node, l->self),
        .state = node_state_text(p->state),
        .leader_known = p->leader && !is_leaderless,
        .is_behind = p->is_behind,
        .is_cut_off = p->is_cut_off,
        .awaits_election = quorum_loss_awaits_election(l),
        .is_leadership_moving = is_leadership_moving(l) && !is_leaderless,
        .voters = now->voters,
        .quorum_size = now->quorum_size,
        .reachable_voters = lacks_report ? HEALTH_UNKNOWN : now->voter_counts.reachable,
        .unwritable_voters = now->voter_counts.reachable - now->voter_counts.writable,
        .low_disk_voters = now->voter_counts.writable - now->voter_counts.healthy,
        .tolerance_lost_to_links = l->out->tolerance_lost_to_links,
        .probation_left_ms = l->in->probation_left_ms,
        .disk_state = peer_disk_text(l->in->disk),
        .has_bad_files = has_bad_files(l->node, l->self, l->in->disk),
        .free_bytes = l->in->free_bytes,
        .reserve_bytes = l->in->reserve_bytes,
        .members = members,
        .members_count = lacks_report ? 0 : now->count};
    for (uint32_t i = 0; i < out->members_count; i++) {
        const struct node_member_health *m = &now->members[i];

        members[i] = build_member_health(l, m, &links.mesh);
        /* Such a voter does not degrade the cluster, but does not add to its tolerance yet. */
        if (m->role == RAFT_VOTER && is_still_connecting(l, m) &&
            !l->problems->lacks_leader_report) {
            out->reachable_voters++;
            out->unwritable_voters++;
        }
    }
    if (out->members_count && now->reported_by) {
        quorum_advise_on_silence(l, members);
    }
    for (uint32_t i = 0; i < out->members_count; i++) {
        const char *advice = quorum_crash_advice(l, now->members[i].id);

        if (advice) {
            (void)snprintf(members[i].silence_advice, PROBLEM_ADVICE_SIZE, "%s", advice);
        }
    }
}

/* Adds a problem if settings that must be the same differ between members. The problem does not
 * degrade the cluster, because a script that changes a setting on one member after the other waits
 * for `health` in between. */
static void find_differing_settings(const struct scan_context *l)
{
    struct health_settings members[RAFT_MEMBERS_MAX];
    struct buf text = BUF_INIT, all = BUF_INIT;

    for (uint32_t i = 0; i < l->members->count; i++) {
        const raft_id id = l->members->members[i].id;

        members[i] = (struct health_settings){id, node_member_name(l->node, id),
                                              node_member_settings(l->node, id),
                                              node_name_is_ambiguous(l->node, id)};
    }
    for (enum shared_setting i = 0; i < SHARED_SETTING_COUNT; i++) {
        text.size = 0;
        health_put_setting_mismatch(members, l->members->count, i, &text);
        (void)snprintf(l->out->setting_differences[i], sizeof l->out->setting_differences[i], "%s",
                       buf_str(&text));
        buf_printf(&all, "%s%s", all.size && text.size ? "; " : "", buf_str(&text));
    }
    if (all.size && !l->problems->lacks_leader_report) {
        problem_add(l->problems, &(struct problem_draft){.code = PROBLEM_SETTINGS_DIFFER}, "%s",
                    buf_str(&all));
    }
    buf_done(&text);
    buf_done(&all);
}

/* Adds a problem for each voter without a uri, if another voter has one. Learners do not count,
 * because they never lead. */
static void find_missing_uris(const struct scan_context *l)
{
    const struct node_member_health *all = l->members->members, *end = all + l->members->count;
    raft_id with_uri = 0;

    for (const struct node_member_health *m = all; m < end && !with_uri; m++) {
        const char *uri = node_member_uri(l->node, m->id);

        with_uri = m->role == RAFT_VOTER && uri && uri[0] ? m->id : 0;
    }
    for (const struct node_member_health *m = all; m < end && with_uri; m++) {
        const char *uri = node_member_uri(l->node, m->id);

        if (m->role == RAFT_VOTER && uri && !uri[0]) {
            const struct problem_draft draft = scan_draft_for_member(l, PROBLEM_URI_MISSING, m->id);

            problem_add(l->problems, &draft, "%s has no uri, although %s has one",
                        node_label(l->node, m->id).text, node_label(l->node, with_uri).text);
        }
    }
}

/* Returns true if the dates in a member's hello show that its certificate needs no renewal yet. Its
 * finding may be older than these dates. */
static bool has_fresh_certificate(const struct scan_context *l, raft_id id)
{
    const struct peer_tls tls = node_member_tls(l->node, id);
    const struct certificate_dates dates = {(int64_t)tls.valid_from, (int64_t)tls.valid_until};

    return tls.valid_until && !certificate_needs_renewal(dates, (int64_t)(l->in->wall_ms / 1000));
}

/* Returns true if a member's finding belongs in the list of problems. Without a leader's report,
 * the findings of other members may be outdated. So is the missing lease of a member that no longer
 * leads, which itself lists no_leader. */
static bool should_list_finding(const struct scan_context *l, const struct peer_finding *f)
{
    if (f->code == PROBLEM_NO_CLAIM) {
        return f->member == l->node_status.leader;
    }
    if (f->code == PROBLEM_CERTIFICATE_EXPIRES && has_fresh_certificate(l, f->member)) {
        return false;
    }
    return f->code != PROBLEM_LOST_MEMBERS_RUN &&
           (!l->problems->lacks_leader_report || f->found_by == l->self);
}

void members_find_problems(const struct scan_context *l)
{
    const struct peer_finding *f;

    for (uint32_t at = 0; (f = node_next_finding(l->node, &at));) {
        struct problem_draft draft = scan_draft_for_member(l, f->code, f->member);

        draft.is_minor = f->code == PROBLEM_LIMIT_REACHED ||
                         f->code == PROBLEM_APPLICATION_NAME_SHARED ||
                         f->code == PROBLEM_JOB_WAITS; /* any local user can connect */
        if (should_list_finding(l, f)) {
            problem_add(l->problems, &draft, "%s: %s", node_label(l->node, f->member).text,
                        f->detail);
        }
    }
    for (uint32_t i = 0; i < l->members->count && !l->problems->lacks_leader_report; i++) {
        const raft_id id = l->members->members[i].id;
        const struct problem_draft draft = scan_draft_for_member(l, PROBLEM_MEMBER_DRAINED, id);

        if (node_member_host(l->node, id).is_drained) {
            problem_add(l->problems, &draft, "%s is drained", node_label(l->node, id).text);
        }
    }
    find_differing_settings(l);
    if (!l->problems->lacks_leader_report) {
        find_missing_uris(l);
    }
}
