/* The public view of this node: its state, the reason why it is unhealthy, and its claim to
 * lead. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "core/node/internal.h"

const struct state *node_state(const struct node *n)
{
    return n->state;
}

const struct raft *node_raft(const struct node *n)
{
    return n->raft;
}

raft_id node_id(const struct node *n)
{
    return n->config.raft.id;
}

bool node_term_began_by_handover(const struct node *n)
{
    return n->last_handover.term && n->last_handover.term + 1 == core_view(n).term;
}

uint64_t node_quota(const struct node *n)
{
    return n->config.state_bytes_max;
}

const char *node_state_text(enum node_state_name s)
{
    static const char *const names[] = {
        [NODE_UNCONFIGURED] = "unconfigured",
        [NODE_FORMING] = "forming",
        [NODE_JOINING] = "joining",
        [NODE_FOLLOWER] = "follower",
        [NODE_LEARNER] = "learner",
        [NODE_CANDIDATE] = "candidate",
        [NODE_LEADER] = "leader",
        [NODE_HANDING_OVER] = "handing_over",
        [NODE_REMOVED] = "removed",
    };

    return names[s];
}

static enum node_state_name compute_node_state(const struct node *n, const struct raft_view *view)
{
    if (view->state == RAFT_LEADER) {
        return view->transfer_target ? NODE_HANDING_OVER : NODE_LEADER;
    }
    if (!uuid_is_set(&view->cluster)) {
        return n->config.founders_count ? NODE_FORMING : NODE_UNCONFIGURED;
    }
    if (node_is_removed(n)) {
        return NODE_REMOVED;
    }
    const struct raft_member *self = self_member(n);
    if (!self && !self_is_removed_in(n, raft_membership(n->raft))) {
        return NODE_JOINING;
    }
    if (view->state != RAFT_FOLLOWER) {
        return NODE_CANDIDATE;
    }
    return self_is_learner(n) ? NODE_LEARNER : NODE_FOLLOWER;
}

/* Returns when this node last knew a leader, including itself, or 0 if it never did. */
static mono_ms last_leader_time(const struct node *n, const struct raft_view *view)
{
    return mono_later(view->leader_contact, n->last_led_at);
}

/* Returns true if a quorum has been missing for longer than an election takes, so that it may be
 * lost for good. */
static bool quorum_is_long_missing(const struct node *n, mono_ms last, mono_ms now)
{
    mono_ms since = mono_later(last, n->started_at);
    mono_ms timeout = 3 * (mono_ms)n->config.raft.election_timeout_ms;

    return now >= since + timeout &&
           node_voters_reachable(n, now) < membership_quorum(raft_membership(n->raft));
}

static void no_leader_reason(const struct node *n, const struct raft_view *view, mono_ms now,
                             char *text, size_t size)
{
    mono_ms last = last_leader_time(n, view);
    char slow[SLOWNESS_TEXT_SIZE];

    if (self_is_removed_in(n, raft_membership(n->raft))) { /* for example after a restart */
        (void)snprintf(text, size,
                       "its log ends with its removal, at index %" PRIu64
                       ", which no member has confirmed yet",
                       raft_membership(n->raft)->index);
        return;
    }
    if (last) {
        (void)snprintf(text, size, "electing: no leader%s for %" PRIu64 " ms",
                       last == n->last_led_at ? "" : " heard", now - last);
    } else {
        (void)snprintf(text, size, "electing: no leader known");
    }
    if (slowness_explain_votes(n, now, slow, sizeof slow)) {
        size_t used = strlen(text);
        (void)snprintf(text + used, size - used, "; votes are slow: %s", slow);
    } else if (quorum_is_long_missing(n, last, now)) {
        size_t used = strlen(text);
        (void)snprintf(
            text + used, size - used, "; %s",
            node_quorum_advice(n, "start the voters that are missing, or see " NODE_RECOVERY_PAGE
                                  " if they are lost for good"));
    }
}

#define ABOUT_DISK "disk: "

static void append_ignored_peer_text(const struct node *n, char *text, size_t size)
{
    const raft_id id = trust_find_ignored_peer(n);
    const size_t used = strlen(text);

    if (id) {
        (void)snprintf(text + used, size - used,
                       "; %s was removed and is ignored: if you have added it "
                       "again, repeat that raftctl add-server on this node",
                       node_short_label(n, id).text);
    }
}

static const char *disk_stall_text(const struct node *n)
{
    return n->disk.is_log_lost ? ABOUT_DISK "its files are lost or damaged"
                               : ABOUT_DISK "a log commit is overdue";
}

static void no_lease_reason(const struct node *n, const struct raft_view *view, mono_ms now,
                            char *text, size_t size)
{
    char slow[SLOWNESS_TEXT_SIZE];
    const char *why = "a majority has not answered recently";

    if (view->disk_stalled) {
        why = disk_stall_text(n);
    } else if (slowness_explain_answers(n, now, slow, sizeof slow)) {
        why = slow;
    }
    (void)snprintf(text, size, "leader, not entitled to act: %s", why);
}

static void removed_reason(const struct node *n, char *text, size_t size)
{
    const struct raft_tombstone *gone = membership_find_tombstone(
        raft_membership(n->raft), n->config.raft.id, &n->config.raft.store_id);

    (void)snprintf(text, size,
                   "removed from the cluster at index %" PRIu64
                   ": to bring it back, empty its data directory (raftctl reset), and use "
                   "invite or add-server on a member",
                   gone ? gone->removal_index : n->refusals.removal_index);
}

static void leader_unhealthy_reason(const struct node *n, const struct raft_view *view, mono_ms now,
                                    char *text, size_t size)
{
    if (view->transfer_target) {
        (void)snprintf(text, size, "%s%shands over to %s%s",
                       view->disk_stalled  ? disk_stall_text(n)
                       : n->disk.space.low ? ABOUT_DISK "low on space"
                                           : "",
                       view->disk_stalled || n->disk.space.low ? ", " : "",
                       node_short_label(n, view->transfer_target).text,
                       view->transfer_phase == TRANSFER_STOP ? " when its program has stopped"
                                                             : "");
    } else if (!view->leader_has_committed) {
        (void)snprintf(text, size,
                       "leader, not yet entitled to act: no entry of its term is committed");
    } else if (mono_ms_left(now, now + raft_lease_remaining(n->raft, now)) == 0) {
        no_lease_reason(n, view, now, text, size);
    } else if (now < view->claims_allowed_at) {
        (void)snprintf(
            text, size,
            "leader, not yet entitled to act: the previous leader's claim expires in %" PRIu64
            " ms",
            view->claims_allowed_at - now);
    } else if (applications_withhold_claims(n)) {
        (void)snprintf(text, size, "leader with the priority 0: it looks for a successor first");
    }
}

static void joining_reason(const struct node *n, const struct raft_view *view, char *text,
                           size_t size)
{
    const struct node_peer *leader = known_find_peer(n, view->leader);

    if (leader && !leader->is_link_up) {
        (void)snprintf(
            text, size,
            "joining: this node hears %s, but cannot connect to it at %.100s: " CONTACT_ADVICE,
            node_short_label(n, view->leader).text, leader->hello.address);
    } else {
        (void)snprintf(text, size, "joining: waiting for the leader's log");
    }
}

static void write_unhealthy_reason(const struct node *n, const struct raft_view *view,
                                   struct node_status *p, mono_ms now, char *text, size_t size)
{
    switch (p->state) {
    case NODE_UNCONFIGURED:
    case NODE_FORMING:
        p->dialing_host = formation_no_cluster_reason(n, text, size);
        break;
    case NODE_JOINING:
        if (!refusals_reason(n, "joining: ", text, size)) {
            joining_reason(n, view, text, size);
        }
        break;
    case NODE_REMOVED:
        removed_reason(n, text, size);
        break;
    case NODE_LEADER:
    case NODE_HANDING_OVER:
        leader_unhealthy_reason(n, view, now, text, size);
        break;
    case NODE_FOLLOWER:
    case NODE_CANDIDATE:
    case NODE_LEARNER:
        if (p->is_cut_off) {
            (void)snprintf(text, size, "%s cannot reach %s; %s",
                           node_short_label(n, n->config.raft.id).text,
                           node_short_label(n, p->leader).text, node_cut_off_text);
        } else if (p->is_behind) {
            (void)snprintf(text, size, "%s%s%s", view->disk_stalled ? disk_stall_text(n) : "",
                           view->disk_stalled ? "; " : "", node_behind_text);
        } else if (view->disk_stalled) {
            (void)snprintf(text, size, "%s", disk_stall_text(n));
        } else if (!p->leader) {
            no_leader_reason(n, view, now, text, size);
            size_t used = strlen(text);
            (void)refusals_reason(n, "; ", text + used, size - used);
            append_ignored_peer_text(n, text, size);
        }
        break;
    }
}

/* Returns true in the cases in which write_unhealthy_reason() begins with the state of the disk. */
static bool disk_is_reason(const struct node *n, const struct raft_view *view,
                           const struct node_status *p)
{
    if (p->state == NODE_LEADER || p->state == NODE_HANDING_OVER) {
        return view->transfer_target && (view->disk_stalled || n->disk.space.low);
    }
    const bool follows =
        p->state == NODE_FOLLOWER || p->state == NODE_CANDIDATE || p->state == NODE_LEARNER;
    return follows && view->disk_stalled && !p->is_cut_off;
}

void node_status_get(const struct node *n, mono_ms now, struct node_status *out)
{
    const struct raft_member *self = self_member(n);
    const struct raft_view view = core_view(n);

    enum node_state_name state = compute_node_state(n, &view);
    *out = (struct node_status){
        .state = state,
        /* the node may be removed although its own log still lists it */
        .role = self && state != NODE_REMOVED ? self->role : 0,
        .is_behind = node_is_behind(n, now),
        .is_cut_off = node_is_cut_off(n, now),
        .leader = self_known_leader(n, now),
        .term = view.term,
        .lease_remaining_ms =
            (uint32_t)mono_ms_left(now, now + raft_issuable_claim_ms(n->raft, now)),
        .leader_heard_ms_ago = view.state == RAFT_LEADER    ? 0
                               : last_leader_time(n, &view) ? now - last_leader_time(n, &view)
                                                            : UINT64_MAX,
    };
    out->lease_remaining_ms *= !applications_withhold_claims(n);
    out->is_leader = out->lease_remaining_ms > 0;
    out->fence = out->leader ? view.term : 0;
    write_unhealthy_reason(n, &view, out, now, out->reason, sizeof out->reason);
    out->disk_reason_offset = disk_is_reason(n, &view, out) ? (uint32_t)strlen(ABOUT_DISK) : 0;
    out->two_clusters_text_offset = (uint32_t)strlen(out->reason);
    if (out->role) {
        out->has_two_clusters = refusals_warn_two_clusters(n, now, out->reason, sizeof out->reason);
    }
}

void node_status_for_holder(const struct node *n, mono_ms now, struct node_status *out)
{
    node_status_get(n, now, out);
    out->lease_remaining_ms = (uint32_t)mono_ms_left(now, now + raft_claim_remaining(n->raft, now));
    out->lease_remaining_ms *= !applications_withhold_claims(n);
    out->is_leader = out->lease_remaining_ms > 0;
}

/* Returns true if the current term has the first leader of a cluster that formed while this process
 * ran. The founder writes one or two entries in its own term, and the first leader appends the
 * next. */
static bool is_first_leader_term(const struct node *n, const struct raft_view *view)
{
    if (n->view_at_start.last_index > 0 || view->last_index < 2 ||
        raft_membership(n->raft)->index != 1 || !self_member(n)) {
        return false;
    }
    raft_index next = raft_term_at(n->raft, 2) == raft_term_at(n->raft, 1) ? 3 : 2;
    return view->last_index >= next && raft_term_at(n->raft, next) == view->term;
}

/* Returns true if this member knows no leader and reaches fewer voters than a quorum. A leader that
 * was just elected is exempt, because the others have had no time to answer it. */
static bool lacks_quorum(const struct node *n, const struct raft_view *view)
{
    return !n->last_public.leader && n->last_public.role &&
           (view->state != RAFT_LEADER || view->leader_has_committed) &&
           node_voters_reachable(n, n->now) < membership_quorum(raft_membership(n->raft));
}

void node_update_leader_history(const struct node *n, struct leader_history *c)
{
    raft_id subject = leader_history_watched_node(c, n->now, n->last_public.leader);
    const struct node_peer *peer = known_find_peer(n, subject);
    const struct raft_view view = core_view(n);

    const struct leader_history_facts facts = {
        .now = n->now,
        .wall_ms = n->wall_ms,
        .election_timeout_ms = n->config.raft.election_timeout_ms,
        .self = n->config.raft.id,
        .leader = n->last_public.leader,
        .term = view.term,
        .leader_heard_at = view.leader_contact,
        .handover_offer = n->last_handover,
        .turn_delay_ms = n->turn_late_ms,
        .is_stopping = n->handover.is_shutting_down,
        .is_removed = n->last_public.state == NODE_REMOVED,
        .has_voted = view.vote && view.term > n->view_at_start.term,
        .has_just_formed_cluster = !subject && is_first_leader_term(n, &view),
        .has_lease_expired = view.state == RAFT_LEADER && !n->last_public.leader,
        .lacks_quorum = lacks_quorum(n, &view),
        .has_link_to_leader =
            subject == n->config.raft.id ||
            (peer && peer->is_link_up && peer->link_lost_at < view.leader_contact),
        .is_leader_down = subject == view.gone_leader,
        .leader_disk = contact_member_disk_state(n, subject),
    };
    leader_history_record(c, &facts);
    leader_history_resolve_names(c, &n->hosts.application_table);
}

void node_record_issued_claim(struct node *n)
{
    uint32_t remaining = raft_issuable_claim_ms(n->raft, n->now);

    if (remaining) {
        raft_record_issued_claim(n->raft, n->now + remaining);
    }
}

void node_record_holder_claim(struct node *n)
{
    uint32_t remaining = raft_claim_remaining(n->raft, n->now);

    if (remaining) {
        raft_record_holder_claim(n->raft, n->now + remaining);
    }
    if (remaining &&
        n->applications.stop_grace_ms) { /* only such a holder has promised to ask again */
        raft_renew_lease(n->raft);
    }
}

void node_claims_released(struct node *n)
{
    core_step(n, &(struct raft_event){.type = RAFT_EV_CLAIMS_RELEASED});
}
