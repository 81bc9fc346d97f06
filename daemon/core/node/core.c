#include "core/node/internal.h"

/* Returns true if the outgoing message `m` results from the handover in n->offer: a vote request,
 * or one of the new leader's first appends. Appends count because a learner gets no vote
 * request. */
static bool results_from_handover(const struct node *n, const struct raft_msg *m)
{
    if (m->type == RAFT_MSG_APPEND) {
        return n->last_handover.successor == m->from &&
               n->now < n->led_since + n->config.raft.election_timeout_ms;
    }
    return m->type == RAFT_MSG_VOTE && m->transfer;
}

/* Adds the reason for a handover to its messages, so that each member learns why the leader
 * changes. */
static void add_handover_reason(const struct node *n, struct raft_msg *m)
{
    if (m->type == RAFT_MSG_TIMEOUT_NOW) {
        m->handover_reason =
            n->handover.current.phase ? n->handover.current.reason : HANDOVER_REASON_NONE;
        m->reason_app_hash = m->handover_reason ? n->handover.current.application_hash : 0;
        m->moves = m->handover_reason ? n->handover.current.consecutive_moves : 0;
    } else if (m->term == n->last_handover.term + 1 && n->last_handover.reason &&
               results_from_handover(n, m)) {
        m->handover_reason = n->last_handover.reason;
        m->reason_app_hash = n->last_handover.application_hash;
    }
}

void core_step(struct node *n, const struct raft_event *event)
{
    struct raft_effects *fx = &n->fx;

    rd_assert(raft_step(n->raft, n->now, event, fx) == 0);
    for (uint32_t i = 0; i < fx->msgs_count; i++) {
        add_handover_reason(n, &fx->msgs[i].msg);
        output_raft_message(n, &fx->msgs[i]);
    }
    fx->msgs_count = 0; /* output_raft_message() has taken them */
    if (fx->has_log_diverged) {
        output_fatal_error(
            n, -RD_ECORRUPT,
            "there is another leader in this term, or the logs of this node and the sender "
            "differ before an entry that both have: the data of one of them is wrong. If "
            "members have gone back to older data, as to snapshots of virtual machines, "
            "see " NODE_RECOVERY_PAGE);
    }
    if (fx->role_change_reason.text) {
        n->role_reason = fx->role_change_reason;
    }
    fx->role_change_reason.text = NULL;
    fx->has_log_diverged = false;
}

bool core_may_change_members(const struct node *n)
{
    const struct raft_view view = core_view(n);

    return view.state == RAFT_LEADER && view.leader_has_committed && !view.change_pending &&
           !view.transfer_target;
}
