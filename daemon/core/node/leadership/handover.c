/* Tracks a handover of the leadership from its start to its result, including the handover before
 * the process stops. */
#include <inttypes.h>
#include <stdio.h>

#include "base/minmax.h"
#include "core/node/internal.h"

/* Returns how long a handover may take after the leadership was offered: one election for the
 * successor, and another in case the successor does not win. */
static mono_ms successor_timeout(const struct node *n)
{
    mono_ms timeout = n->config.raft.election_timeout_ms;
    const struct raft_view view = core_view(n);

    return timeout + max_u64(view.takeover_ms, timeout);
}

/* Records that a handover to `target` is under way. The target may change during a handover. */
static void track_handover(struct node *n, raft_term term, raft_id target)
{
    rd_assert(target != 0 && target != n->config.raft.id);
    if (n->handover.current.phase != NODE_HANDOVER_UNDER_WAY) {
        n->handover.current = (struct node_handover){
            .phase = NODE_HANDOVER_UNDER_WAY, .term = term, .host = applications_of_host(n)};
    }
    n->handover.current.target = target;
}

/* Asks the Raft core for a handover. Returns 0, or the code with which the core refused. */
static int begin(struct node *n, const struct raft_transfer *request)
{
    const struct raft_view view = core_view(n);

    core_step(n, &(struct raft_event){.type = RAFT_EV_TRANSFER, .transfer = *request});
    if (n->fx.request_code == 0) {
        track_handover(n, view.term, n->fx.transfer_target);
    }
    return n->fx.request_code;
}

uint32_t handover_time_until(const struct node *n, mono_ms deadline)
{
    return (uint32_t)min_u64(deadline - mono_earlier(n->now, deadline), UINT32_MAX);
}

int handover_begin(struct node *n, const struct raft_transfer *request, char why[PEER_WHY_SIZE])
{
    const raft_id absent = node_in_maintenance(n, &(struct permit){0});
    const bool joins = n->handover.current.phase == NODE_HANDOVER_UNDER_WAY;
    const int code = begin(n, request);

    if (code) {
        names_reason_text(n, &n->fx.refusal, why, PEER_WHY_SIZE);
    } else if (!joins && absent && (absent == n->config.raft.id || absent == request->target)) {
        n->handover.current.reason = HANDOVER_REASON_MAINTAIN;
    }
    return code;
}

int handover_try(struct node *n, enum handover_reason reason, const struct raft_transfer *request)
{
    const bool joins = n->handover.current.phase == NODE_HANDOVER_UNDER_WAY;
    const int code = begin(n, request);

    rd_assert(reason != HANDOVER_REASON_NONE &&
              request->target == 0); /* a reason only limits the choice */
    if (code == 0 && !joins) {
        n->handover.current.reason = n->out.began.reason = reason;
        n->out.began.to = n->handover.current.target;
    }
    return code;
}

bool handover_delays_change(const struct node *n, const struct raft_change *c,
                            mono_ms at_most_until)
{
    return c->kind == RAFT_CHANGE_REMOVE && c->id == core_view(n).claims_from &&
           n->now < at_most_until;
}

void handover_track_core(struct node *n)
{
    const struct raft_view view = core_view(n);

    if (view.transfer) {
        track_handover(n, view.term, view.transfer);
    }
}

/* Reports the end of a handover to the daemon, which logs it. */
static void report_end(struct node *n, int code, raft_id to, raft_term term, const char *why)
{
    n->out.handover.over = true;
    n->out.handover.code = code;
    n->out.handover.to = to;
    n->out.handover.term = term;
    n->out.handover.host = n->handover.current.host;
    (void)snprintf(n->out.handover.why, sizeof n->out.handover.why, "%s", code ? why : "");
}

/* Ends the handover, and keeps its result for the requests that wait for it. */
static void end(struct node *n, int code, raft_id to, raft_term term, const char *why)
{
    struct handover *h = &n->handover;
    const struct raft_view view = core_view(n);

    rd_assert(h->current.phase != NODE_HANDOVER_NONE);
    rd_assert(code || (h->current.phase == NODE_HANDOVER_GIVEN && term > h->current.term));
    h->end = (struct handover_end){
        .code = code,
        .to = to,
        .term = term,
        .reason = h->current.reason,
        .gap_ms = h->current.held_since ? (uint32_t)(n->now - h->current.held_since) : 0,
        /* If the successor did not take over, this node stands for election again at once. */
        .leads_still = h->current.phase == NODE_HANDOVER_UNDER_WAY &&
                       (view.state == RAFT_LEADER || view.state == RAFT_CANDIDATE)};
    (void)snprintf(h->end.why, sizeof h->end.why, "%s", why);
    h->ended = true;
    h->current.phase = NODE_HANDOVER_NONE;
    h->retry_at = n->now + n->config.raft.heartbeat_ms;
}

bool handover_take_end(struct node *n, struct handover_end *out)
{
    bool ended = n->handover.ended;

    if (ended) {
        *out = n->handover.end;
        n->handover.ended = false;
    }
    return ended;
}

/* Ends the handover, and gives the same result to the log and to the waiting requests. */
static void end_and_report(struct node *n, int code, raft_id to, raft_term term, const char *why)
{
    report_end(n, code, to, term, why);
    end(n, code, to, term, why);
}

void handover_ended(struct node *n, int code, const struct raft_reason *why)
{
    char text[PEER_WHY_SIZE];

    if (n->handover.current.phase != NODE_HANDOVER_UNDER_WAY) {
        return;
    }
    if (code == 0) {
        n->handover.current.phase = NODE_HANDOVER_GIVEN;
        n->handover.current.given_until = n->now + successor_timeout(n);
        return;
    }
    names_reason_text(n, why, text, sizeof text);
    end_and_report(n, code, 0, 0, text);
}

/* Returns the leader of a later term once it has committed an entry in that term, or 0 if none is
 * known. */
static raft_id successor(const struct node *n, const struct raft_view *view)
{
    if (view->term <= n->handover.current.term) {
        return 0;
    }
    return node_is_removed(n) ? view->leader : self_known_leader(n, n->now);
}

/* Ends this node's handover successfully, because the successor is already handing over in turn. A
 * leader does that only after its first commit, which this node may never see. */
void handover_on_next_handover(struct node *n, raft_id leader, raft_term term)
{
    if (n->handover.current.phase == NODE_HANDOVER_GIVEN && leader && leader != n->config.raft.id &&
        term > n->handover.current.term) {
        end_and_report(n, 0, leader, term, "");
    }
}

/* Ends a handover after this node was removed from the cluster. Only a successor can have removed
 * it, but this node does not know which member that is. */
static void removed_meanwhile(struct node *n, raft_term term)
{
    static const char why[] = "this node was removed before it learned which node leads";

    report_end(n, 0, 0, term, why);
    end(n, -RD_EUNKNOWN_OUTCOME, 0, term, why);
}

/* Waits for the successor after the leadership was offered, and ends the handover when the result
 * is known or overdue. */
static void await_successor(struct node *n)
{
    char why[PEER_WHY_SIZE];
    const struct raft_view view = core_view(n);

    raft_id leader = successor(n, &view);
    if (leader) {
        bool again = leader == n->config.raft.id;
        end_and_report(n, again ? -RD_ETRANSFER_FAILED : 0, leader, view.term,
                       "this node was elected again");
    } else if (node_is_removed(n) && view.term > n->handover.current.term) {
        removed_meanwhile(n, view.term);
    } else if (n->now >= n->handover.current.given_until) {
        (void)snprintf(
            why, sizeof why,
            "%s was told to take over, but no leader has committed an entry within %" PRIu64 " ms",
            node_short_label(n, n->handover.current.target).text, successor_timeout(n));
        end_and_report(n, -RD_ETRANSFER_FAILED, 0, 0, why);
    }
}

/* ---- About to stop ---- */

/* Prepares for this process to stop by `deadline`. If no voter takes over, the programs get all of
 * that time, except what their claims need to expire. */
void node_retire(struct node *n, mono_ms deadline)
{
    const uint32_t time_ms = handover_time_until(n, deadline);
    const struct raft_view view = core_view(n);

    n->handover.retiring = true;
    n->handover.retire_deadline = deadline;
    n->handover.retry_at = n->now;
    n->handover.stop_ms = time_ms - min_u32(n->config.raft.election_timeout_ms, time_ms / 2);
    n->handover.stop_by = n->now + n->handover.stop_ms;
    core_step(n, &(struct raft_event){.type = RAFT_EV_RETIRE});
    if (view.transfer && view.phase < TRANSFER_HOLD) { /* its timeouts may be too long now */
        (void)begin(n, &(struct raft_transfer){.timeout_ms = time_ms});
    }
}

bool node_waits_to_hand_over(const struct node *n)
{
    const struct raft_view view = core_view(n);

    return transfer_is_waiting(view.phase) ||
           (n->applications.grace_ms && view.state == RAFT_LEADER && view.phase < TRANSFER_HOLD &&
            n->now < n->handover.stop_by);
}

/* Returns whether the programs under `exec` have to stop now, and how much time they have. */
struct node_stop node_stop_of_holders(const struct node *n)
{
    const struct raft_view view = core_view(n);
    const bool is_shutdown = n->handover.retiring;

    return (struct node_stop){
        .is_asked = view.phase == TRANSFER_STOP || (is_shutdown && !view.transfer),
        .is_shutdown = is_shutdown,
        .time_ms = view.phase == TRANSFER_STOP ? view.transfer_stop_ms : n->handover.stop_ms};
}

/* Returns true if the table has a service of a higher rank than `rank`. Strays (unnamed programs on
 * one voter) do not count, because a forgotten terminal of root must not cost a service its grace
 * period. */
static bool has_service_above(const struct application_table *t, enum application_rank rank)
{
    TABLE_EACH (a, t) {
        if (a->rank < rank && !a->is_stray) {
            return true;
        }
    }
    return false;
}

/* Returns true if the current handover cannot wait for this program to stop, because that would
 * delay an application of a higher rank. Such an application either was on this host when the
 * handover began, or is waiting on the target. */
bool node_is_outranked(const struct node *n, const struct application *app, bool is_privileged)
{
    const struct raft_view view = core_view(n);
    const bool counts = node_application_counts(n, app);
    const enum application_rank own = counts ? APPLICATION_OTHER : APPLICATION_TIMED;

    if (!view.ends_programs || (counts && is_privileged) ||
        !has_service_above(&n->hosts.table, own)) {
        return false;
    }
    return peer_host_count(n->handover.current.host, own) ||
           peer_host_count(node_member_host(n, view.transfer), own);
}

/* Returns true if this node leads and the cluster has another voter. */
static bool leads_voters(const struct node *n)
{
    return core_view(n).state == RAFT_LEADER && membership_voters(raft_membership(n->raft)) > 1;
}

bool handover_may_begin(const struct node *n)
{
    return leads_voters(n) && n->handover.current.phase == NODE_HANDOVER_NONE;
}

bool handover_is_idle(const struct node *n)
{
    return !leads_voters(n) && n->handover.current.phase == NODE_HANDOVER_NONE;
}

/* Reports why the process stops without a handover. Earlier refusals were not reported, because the
 * next attempt could have succeeded. */
static void report_refusal(struct node *n)
{
    const struct raft_view view = core_view(n);

    if (n->handover.refused && view.leader != 0 && view.leader != n->config.raft.id) {
        n->handover.refused = 0; /* another node leads */
    }
    if (n->handover.refused) {
        report_end(n, n->handover.refused, 0, 0, n->handover.why);
        n->handover.refused = 0;
    }
}

void handover_retire_turn(struct node *n)
{
    if (!n->handover.retiring || n->handover.current.phase != NODE_HANDOVER_NONE) {
        return;
    }
    if (!leads_voters(n) || n->now >= n->handover.retire_deadline) {
        report_refusal(n);
    } else if (n->now >= n->handover.retry_at) {
        n->handover.retry_at = n->now + n->config.raft.heartbeat_ms / 2 + 1;
        const struct raft_transfer request = {
            .timeout_ms = handover_time_until(n, n->handover.retire_deadline)};
        n->handover.refused = handover_begin(n, &request, n->handover.why);
    }
}

/* ---- Time ---- */

/* Records whether the programs were asked to stop, and whether one still runs when the wait is
 * over. Such a program loses its claim and is killed. */
static void record_program_stops(struct node *n, bool is_wait_over)
{
    struct node_handover *h = &n->handover.current;

    h->has_asked_programs |= core_view(n).phase == TRANSFER_STOP;
    h->has_killed |= is_wait_over && h->has_asked_programs && n->applications.grace_ms;
}

void node_record_kill(struct node *n)
{
    n->handover.current.has_killed = true;
}

void handover_turn(struct node *n)
{
    if (n->handover.current.phase == NODE_HANDOVER_UNDER_WAY) {
        handover_track_core(n); /* the target may have declined */
        bool begins = core_view(n).phase >= TRANSFER_HOLD && n->handover.current.held_since == 0;
        record_program_stops(n, begins);
        n->handover.current.held_since = begins ? n->now : n->handover.current.held_since;
    } else if (n->handover.current.phase == NODE_HANDOVER_GIVEN) {
        await_successor(n);
    }
}

mono_ms handover_deadline(const struct node *n)
{
    mono_ms given = n->handover.current.phase == NODE_HANDOVER_GIVEN
                        ? n->handover.current.given_until
                        : UINT64_MAX;
    mono_ms retiring = UINT64_MAX;

    if (n->handover.retiring && n->now < n->handover.retire_deadline) {
        retiring = handover_may_begin(n) ? n->handover.retry_at : n->handover.retire_deadline;
    }
    return mono_earlier(given, retiring);
}
