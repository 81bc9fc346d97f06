/* Handover of the leadership (thesis 3.10). The target catches up while writes continue. Then new
 * writes wait, and the leader gives up its lease and sends TimeoutNow. This cannot be taken back,
 * because the target may be elected at any later time in spite of the voters' refusals. So if the
 * handover fails, the old lease does not continue, and a new term begins (trap 50). Before that,
 * the leader tries the other voters. All targets stand for the same term, so at most one wins.
 *
 * The successor makes no claim while one of ours is valid. So a planned handover first waits until
 * our claims are about to end, while their clients still act. When the target is ready, the leader
 * waits for its holders to stop their programs. Safety depends on neither wait. */

#include <string.h>

#include "base/err.h"
#include "base/minmax.h"
#include "core/raft/internal.h"

enum {
    /* election timeouts for which a leader that stepped down because of a stall does not stand
     * again */
    STUCK_TIMEOUTS = 4,
    /* The wait ends this long before the claims do, which is about the duration of the election. */
    TRANSFER_LEAD_MS = 5,
};

static const char *const decline_texts[RAFT_DECLINE_COUNT] = {
    [RAFT_DECLINE_NO_VOTER] = "@ declined: it does not know itself as a voter",
    [RAFT_DECLINE_SHORT_LOG] = "@ declined: its log is shorter",
    [RAFT_DECLINE_DISK] = "@ declined: its log disk is stalled",
    [RAFT_DECLINE_RETIRING] = "@ declined: it is about to stop",
};

void raft_set_application_facts(struct raft *r, bool had_one, uint32_t grace_ms)
{
    r->had_application = had_one;
    r->holder_stop_grace_ms = grace_ms;
}

/* Returns the milliseconds that the target gets to take over. It has to store a term, and the
 * others a vote, perhaps after another commit. If the leader has not measured the target yet, it
 * uses its own times. */
static mono_ms takeover_time(const struct raft *r, const struct progress *p)
{
    mono_ms known = timing_clamp_timeout(r, 3 * (mono_ms)p->append_latency_ms);
    mono_ms own = timing_replication_wait(r);

    return max_u64(known, own);
}

/* ---- The phases ---- */

/* Enters a phase of the handover, and asserts its preconditions. All phase changes of a running
 * leader go through here. */
static void enter_phase(struct raft *r, enum transfer_phase phase)
{
    struct transfer_state *t = &r->transfer;
    const enum transfer_phase before = t->phase;

    rd_assert(r->state == RAFT_LEADER && membership_is_voter(membership_in_force(r), t->target));
    switch (phase) {
    case TRANSFER_WAIT:
        rd_assert(before == TRANSFER_NONE && r->commit >= r->term_start_index);
        rd_assert(r->commit >= membership_in_force(r)->index);
        break;
    case TRANSFER_CATCH_UP:
        rd_assert(transfer_waits_for_apps(before) && r->now >= t->waits_until);
        t->holder_stop_deadline =
            before == TRANSFER_STOP ? 0 : t->holder_stop_deadline; /* programs stop only once */
        break;
    case TRANSFER_STOP:
        rd_assert(before == TRANSFER_CATCH_UP && r->holder_stop_grace_ms &&
                  r->now < t->holder_stop_deadline);
        break;
    case TRANSFER_HOLD: /* a leader that cannot commit skips the earlier phases */
        rd_assert(before != TRANSFER_SENT && t->timeout_now_seq == 0);
        break;
    case TRANSFER_SENT: /* again for each further target */
        rd_assert(t->timeout_now_seq == 0 && (before >= TRANSFER_HOLD || r->now >= t->deadline));
        rd_assert(peers_find(r, t->target)->match == r->log.last);
        break;
    case TRANSFER_NONE:
        rd_assert(before != TRANSFER_NONE);
        break;
    }
    t->phase = phase;
}

void transfer_end_expired_wait(struct raft *r)
{
    if (transfer_waits_for_apps(r->transfer.phase) && r->now >= r->transfer.waits_until) {
        enter_phase(r, TRANSFER_CATCH_UP);
    }
}

/* ---- The wait for the claims, and for the programs ---- */

/* Returns the latest end of the wait for the claims. The rest of the handover keeps half of the
 * request's timeout, and at least the time of an election. */
static mono_ms claims_wait_deadline(const struct raft *r, uint32_t timeout_ms)
{
    const mono_ms kept =
        max_u64(timeout_ms / 2, takeover_time(r, peers_find(r, r->transfer.target)));

    return r->now + timeout_ms - min_u64(kept, timeout_ms);
}

/* Returns the time by which the programs must have stopped. The rest of the handover keeps the time
 * of two elections, or half of the request's timeout if that is less. */
static mono_ms program_stop_deadline(const struct raft *r,
                                     const struct raft_transfer_request *request)
{
    const mono_ms kept = 2 * takeover_time(r, peers_find(r, r->transfer.target));

    return r->now + request->holder_stop_grace_ms + request->timeout_ms -
           min_u64(kept, request->timeout_ms / 2);
}

/* Sets the end of the current wait, and the target's deadline, which counts from that end. */
static void set_wait_end(struct raft *r, mono_ms end)
{
    struct transfer_state *t = &r->transfer;

    rd_assert(t->phase < TRANSFER_HOLD);
    t->waits_until = mono_later(r->now, end);
    t->deadline = t->waits_until + takeover_time(r, peers_find(r, t->target));
    transfer_end_expired_wait(r);
}

static void begin_claims_wait(struct raft *r, uint32_t timeout_ms)
{
    const mono_ms left = timeout_ms ? ms_left_until(r, r->claim_issued_until) : 0;

    enter_phase(r, TRANSFER_WAIT);
    r->transfer.claims_end_at = left ? r->claim_issued_until : 0;
    set_wait_end(r, r->now + left - min_u64(left, TRANSFER_LEAD_MS));
}

/* Shortens the handover's waits to fit the timeout of this request. */
static void fit_waits_to_timeout(struct raft *r, const struct raft_transfer_request *request)
{
    struct transfer_state *t = &r->transfer;

    t->holder_stop_deadline =
        mono_earlier(t->holder_stop_deadline, program_stop_deadline(r, request));
    if (transfer_waits_for_apps(t->phase)) {
        const mono_ms latest = t->phase == TRANSFER_STOP
                                   ? t->holder_stop_deadline
                                   : claims_wait_deadline(r, request->timeout_ms);

        set_wait_end(r, mono_earlier(t->waits_until, latest));
    }
}

/* Lets the other clients get claims again during a slow stop of the programs, until the stop ends
 * at `end`. Returns the end of the wait, which allows these claims to run out like the first
 * ones. */
static mono_ms resume_claims(struct raft *r, mono_ms end)
{
    const mono_ms run_out =
        r->claim_issued_until - min_u64(r->claim_issued_until, TRANSFER_LEAD_MS);

    r->transfer.claims_end_at = mono_later(end, r->claim_issued_until);
    return mono_later(end, mono_earlier(run_out, r->transfer.holder_stop_deadline));
}

/* Sets the end of the wait for the programs, according to the holders that are left. A holder
 * learns of the wait with its next renewal, and needs a moment to release its claim. */
static void update_program_stop_wait(struct raft *r)
{
    const struct transfer_state *t = &r->transfer;
    const mono_ms end =
        t->holder_stop_began_at + r->holder_stop_grace_ms + r->config.election_timeout_ms;
    const mono_ms stopped =
        r->holder_stop_grace_ms ? mono_earlier(t->holder_stop_deadline, end) : r->now;
    const bool is_slow = r->now >= t->holder_stop_began_at + lease_length_ms(r);

    set_wait_end(r, is_slow ? resume_claims(r, stopped) : stopped);
}

/* Begins the wait for the holders' programs to stop. Returns false if there are none, or no time is
 * left. At first other clients get no claims, because the successor would have to wait for these
 * even if the programs stop quickly. */
static bool begin_program_stop_wait(struct raft *r)
{
    struct transfer_state *t = &r->transfer;

    if (!r->holder_stop_grace_ms || r->now >= t->holder_stop_deadline) {
        return false;
    }
    enter_phase(r, TRANSFER_STOP);
    t->holder_stop_began_at = r->now;
    t->claims_end_at = t->claims_end_at ? t->claims_end_at : r->now;
    update_program_stop_wait(r);
    return true;
}

/* ---- Beginning ---- */

void transfer_request(struct raft *r, const struct raft_transfer_request *request)
{
    raft_id target = request->target;
    struct transfer_state t = {.is_target_named = target != 0,
                               .pins_target = target != 0 && !request->target_may_hand_over,
                               .holder_stop_deadline = UINT64_MAX,
                               .requester_id = request->requester_id};
    struct raft_reason why = {0};
    bool joins = r->transfer.phase && (target == 0 || target == r->transfer.target);

    memcpy(t.allowed_targets, request->allowed_targets, sizeof t.allowed_targets);
    int code = joins ? 0 : change_check_allowed(r, &why);
    if (code == 0 && !joins) {
        code =
            target ? target_check_eligible(r, target, &why) : target_choose(r, &t, &target, &why);
        /* Keep the leadership if no majority can write: this leader still serves reads and renews
         * leases, but a successor could not begin to. */
        code = code ? code : ability_check_write_quorum(r, membership_in_force(r), &why);
    }
    if (code == 0 && !joins) {
        t.target = target;
        r->transfer = t;
        begin_claims_wait(r, request->timeout_ms);
    }
    if (code == 0) {
        fit_waits_to_timeout(r, request);
    }
    if (joins && t.is_target_named) {
        r->transfer.is_target_named = true;
        r->transfer.pins_target |= t.pins_target;
    }
    r->fx->transfer_target = code ? 0 : r->transfer.target;
    effects_set_request_result(r, code, &why);
}

/* Starts an urgent handover. What this leader has sent is on other disks, and a voter that has all
 * of it can lead without waiting for an election timeout. Writes are refused meanwhile.
 * change_check_allowed() is not needed, because the target is asked to stand only if its log has
 * any uncommitted change too. */
bool transfer_start_urgent(struct raft *r, const char *reason, uint64_t number)
{
    mono_ms deadline = r->now + target_max_silence_ms(r);
    struct transfer_state t = {.deadline = deadline};
    struct raft_reason why;

    if (!r->transfer.phase) {
        if (target_choose(r, &t, &t.target, &why)) {
            return false;
        }
        r->transfer = t;
    }
    if (r->transfer.phase != TRANSFER_SENT) {
        enter_phase(r, TRANSFER_HOLD);
        r->transfer.deadline = mono_earlier(r->transfer.deadline, deadline);
    }
    effects_set_role_reason(r, reason, number);
    return true;
}

void transfer_step_down(struct raft *r, const char *reason)
{
    role_follow(r, r->term, 0, reason, r->now - r->commit_advanced_at);
    r->election_deadline += STUCK_TIMEOUTS * (mono_ms)r->config.election_timeout_ms;
}

/* ---- Advancing ---- */

static void send_timeout_now(struct raft *r)
{
    const struct progress *p = peers_find(r, r->transfer.target);

    enter_phase(r, TRANSFER_SENT); /* before sending: no lease and no claim from now on */
    r->transfer.deadline = r->now + takeover_time(r, p);
    r->takeover_timeout_ms = 2 * (uint32_t)takeover_time(r, p);
    struct raft_msg *m = effects_begin_message(r, RAFT_MSG_TIMEOUT_NOW, p->id);
    m->seq = r->transfer.timeout_now_seq = ++r->seq;
    m->stamp = r->now;
    m->session = p->member_session;
    m->transfer = !r->transfer.pins_target;
    m->index = r->log.last;
    m->log_term = rlog_last_term(&r->log);
    claims_hand_over(r, m);
    effects_send(r, false);
}

/* Returns true if the target has all entries, and has not been sent TimeoutNow yet. */
static bool target_is_ready(const struct raft *r, const struct progress *p)
{
    return r->transfer.timeout_now_seq == 0 && p->match == r->log.last;
}

/* Moves the handover to its next phase if the current one is complete. */
static void advance_phase(struct raft *r, const struct progress *p)
{
    switch (r->transfer.phase) {
    case TRANSFER_NONE:
    case TRANSFER_WAIT: /* only time ends it */
        break;
    case TRANSFER_CATCH_UP:
        if (p->state == PROGRESS_REPLICATE && (p->next > r->log.last || target_keeps_up(r, p)) &&
            !begin_program_stop_wait(r)) {
            enter_phase(r, TRANSFER_HOLD); /* about one round trip is left */
        }
        break;
    case TRANSFER_STOP:
        update_program_stop_wait(r);
        break;
    case TRANSFER_HOLD:
    case TRANSFER_SENT:
        if (target_is_ready(r, p)) {
            send_timeout_now(r);
        }
        break;
    }
}

void transfer_advance(struct raft *r)
{
    for (enum transfer_phase before = TRANSFER_NONE; r->transfer.phase != before;) {
        before = r->transfer.phase;
        advance_phase(r, peers_find(r, r->transfer.target));
    }
}

/* ---- The next target ---- */

/* Returns the next voter to try as the target, or NULL if there is none. After the deadline that
 * voter must have all entries, so that writes do not wait for it to catch up. */
static const struct progress *next_target(const struct raft *r)
{
    const struct transfer_state *t = &r->transfer;
    struct raft_reason why;
    raft_id id = 0;

    if (t->is_target_named || target_choose(r, t, &id, &why)) {
        return NULL;
    }
    const struct progress *p = peers_find(r, id);
    bool has_time = t->phase < TRANSFER_HOLD || r->now < t->deadline;
    return has_time || p->match == r->log.last ? p : NULL;
}

/* Makes `p` the target of the handover. The phase stays the same, so a lease that has ended does
 * not come back. */
static void switch_target(struct raft *r, const struct progress *p)
{
    struct transfer_state *t = &r->transfer;

    rd_assert(t->tried_count < RAFT_VOTERS_MAX);
    t->tried_targets[t->tried_count++] = t->target;
    t->target = p->id;
    t->timeout_now_seq = 0;
    if (t->phase < TRANSFER_HOLD) {
        set_wait_end(r, t->waits_until);
    }
    transfer_advance(r);
}

/* Switches to a quicker voter if the target is slow to store its entries. A disk that has just
 * begun to hang shows only at this point. */
static void replace_slow_target(struct raft *r, const struct progress *p)
{
    const struct progress *next = p->match < r->log.last ? next_target(r) : NULL;

    if (next && target_is_quicker(r, next, p)) {
        switch_target(r, next);
    }
}

/* ---- Failure ---- */

/* Handles a failed target: tries the next voter, or ends the handover with `code` if there is
 * none. */
static void handle_target_failure(struct raft *r, int code, const struct raft_reason *why)
{
    bool sent = r->transfer.phase == TRANSFER_SENT;
    const struct progress *next = next_target(r);

    if (r->transfer.timeout_now_seq) {
        r->failed_transfer_target = r->transfer.target;
        r->transfer_failed_at = r->now;
    }
    if (next) {
        switch_target(r, next);
        return;
    }
    enter_phase(r, TRANSFER_NONE);
    effects_transfer_ended(r, code, why);
    /* this node could not save a new term, so the others have to elect a leader */
    if (r->disk_stalled) {
        role_follow(r, r->term, 0, "disk: a log commit is overdue, no node took over from term #",
                    r->term);
        return;
    }
    if (stall_timed_out(r)) {
        transfer_step_down(r, "nothing was committed for # ms, no node took over");
        return;
    }
    if (sent) {
        role_campaign_now(r, "a handover failed, stands for a new term after term #", r->term);
    }
}

mono_ms transfer_deadline(const struct raft *r)
{
    if (transfer_waits_for_apps(r->transfer.phase)) {
        return r->transfer.waits_until;
    }
    return r->transfer.phase ? r->transfer.deadline : UINT64_MAX;
}

void transfer_tick(struct raft *r)
{
    struct raft_reason why;

    if (!r->transfer.phase) {
        return;
    }
    const struct progress *p = peers_find(r, r->transfer.target);
    if (r->transfer.timeout_now_seq == 0 &&
        target_check_reachable(r, p, &why) == -RD_EUNREACHABLE) {
        handle_target_failure(r, -RD_EUNREACHABLE, &why);
    } else if (r->now < r->transfer.deadline) {
        replace_slow_target(r, p);
    } else if (target_is_ready(r, p)) { /* its answer came in this turn */
        send_timeout_now(r);
    } else if (r->transfer.timeout_now_seq) {
        why = (struct raft_reason){.text = "@ did not take over within # ms",
                                   .text_arguments = {p->id, takeover_time(r, p)}};
        handle_target_failure(r, -RD_ETRANSFER_FAILED, &why);
    } else {
        why = (struct raft_reason){
            .text = r->disk_stalled ? "@ has # of # entries, and time was short"
                                    : "@ has # of # entries, and did not catch up in time",
            .text_arguments = {p->id, p->match, r->log.last}};
        handle_target_failure(r, -RD_ENOT_CAUGHT_UP, &why);
    }
}

void transfer_on_reply(struct raft *r, const struct raft_msg *m)
{
    struct raft_reason why = {.text = "@ declined", .text_arguments = {m->from}};

    if (r->state != RAFT_LEADER || !r->transfer.phase || !r->transfer.timeout_now_seq ||
        m->from != r->transfer.target || m->seq != r->transfer.timeout_now_seq || !m->reject) {
        return;
    }
    if (m->hint < RAFT_DECLINE_COUNT && decline_texts[m->hint]) {
        why.text = decline_texts[m->hint];
    }
    handle_target_failure(r, -RD_ETRANSFER_FAILED, &why);
}

/* ---- The target ---- */

static enum raft_transfer_decline decline_reason(const struct raft *r, const struct raft_msg *m)
{
    if (!raft_is_voter(r) || r->removed) {
        return RAFT_DECLINE_NO_VOTER;
    }
    if (r->disk_stalled) {
        return RAFT_DECLINE_DISK;
    }
    if (r->is_shutting_down) {
        return RAFT_DECLINE_RETIRING;
    }
    bool complete = r->log.last >= m->index && rlog_last_term(&r->log) == m->log_term;
    return complete ? RAFT_DECLINE_NONE : RAFT_DECLINE_SHORT_LOG;
}

void transfer_on_timeout_now(struct raft *r, const struct raft_msg *m)
{
    if (r->state == RAFT_LEADER || (r->leader != 0 && r->leader != m->from)) {
        return; /* not from the leader of this term */
    }
    claims_receive(r, m); /* even if this node declines */
    enum raft_transfer_decline decline = decline_reason(r, m);
    struct raft_msg *reply = effects_begin_message(r, RAFT_MSG_TIMEOUT_NOW_REPLY, m->from);
    reply->seq = m->seq;
    reply->stamp = m->stamp;
    reply->session = m->session;
    reply->index = r->log.last;
    reply->log_term = rlog_last_term(&r->log);
    reply->reject = decline != RAFT_DECLINE_NONE;
    reply->hint = decline;
    effects_send(r, !save_hard_is_durable(r));
    if (decline == RAFT_DECLINE_NONE) {
        role_campaign_now(r, "@ hands over to this node", m->from);
    }
}
