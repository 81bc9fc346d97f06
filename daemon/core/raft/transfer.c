/* Hand-over of the leadership (thesis 3.10). The target catches up while writes go on. Then new
 * writes wait, the leader gives up its lease and sends TimeoutNow. This cannot be taken back,
 * because the target may be elected at any later time in spite of the voters' refusals. So if
 * the hand-over fails, the old lease does not continue: a new term begins (trap 50). Before that,
 * the leader tries the other voters. All targets stand for one term, so at most one wins.
 *
 * The successor makes no claim while one of ours is valid. So a planned hand-over first waits until
 * ours are about to end, while their clients still act. When the target is ready, the leader then waits
 * for its holders to stop their programs. Safety rests on neither wait. */

#include <string.h>

#include "base/err.h"
#include "base/minmax.h"
#include "core/raft/internal.h"

enum {
    /* election timeouts for which a voter that did not take over is avoided */
    TRANSFER_FAILED_TIMEOUTS = 5,
    /* a target must have answered within this many heartbeat intervals */
    TRANSFER_HEARD_BEATS = 3,
    /* election timeouts for which a leader that gave way does not stand again */
    STUCK_TIMEOUTS = 4,
    /* The wait ends this long before the claims, which is about the time of the election. */
    TRANSFER_LEAD_MS = 5,
};

static const char *const decline_texts[RAFT_DECLINE_COUNT] = {
    [RAFT_DECLINE_NO_VOTER] = "node # declined: it does not know itself as a voter",
    [RAFT_DECLINE_SHORT_LOG] = "node # declined: its log is shorter",
    [RAFT_DECLINE_DISK] = "node # declined: its log disk is stalled",
    [RAFT_DECLINE_RETIRING] = "node # declined: it is about to stop",
};

/* ---- Choosing ---- */

static mono_ms heard_window(const struct raft *r)
{
    return TRANSFER_HEARD_BEATS * (mono_ms)r->config.heartbeat_ms;
}

static bool was_heard(const struct raft *r, const struct progress *p)
{
    return progress_answers(p) && r->now <= p->contact + heard_window(r);
}

/* Is this leader too young to have heard all others? */
static bool is_young(const struct raft *r)
{
    return r->now < r->leader_since + heard_window(r);
}

/* Could the member still answer? A leader that was paused sent nothing and heard nothing
 * meanwhile, so a member is only silent if it was sent enough heartbeats. These are counted, not
 * timed, so the wait ends however late they are sent. */
static bool may_answer_yet(const struct raft *r, const struct progress *p)
{
    return is_young(r) || p->beats < TRANSFER_HEARD_BEATS;
}

static int check_silence(const struct raft *r, const struct progress *p, struct raft_reason *why)
{
    if (was_heard(r, p)) {
        return 0;
    }
    if (p->contact == 0) {
        return may_answer_yet(r, p)
                   ? raft_refuse(why, -RD_ENOT_READY, "node # has not been heard yet in term #",
                                 p->id, r->term, 0)
                   : raft_refuse(why, -RD_EUNREACHABLE, "node # has not been heard in this term",
                                 p->id, 0, 0);
    }
    if (!progress_answers(p)) {
        return raft_refuse(why, -RD_EUNREACHABLE,
                           "the link to node # is down, it was last heard # ms ago", p->id,
                           r->now - p->contact, 0);
    }
    if (may_answer_yet(r, p)) {
        return raft_refuse(why, -RD_ENOT_READY,
                           "node # was last heard # ms ago, but only # heartbeats were sent since: "
                           "try again",
                           p->id, r->now - p->contact, p->beats);
    }
    return raft_refuse(why, -RD_EUNREACHABLE,
                       "node # was last heard # ms ago, more than the # ms that count as reachable",
                       p->id, r->now - p->contact, heard_window(r));
}

/* A hand-over to such a voter would hold the writes back, and then fail. */
static int check_ability(const struct raft *r, const struct progress *p, struct raft_reason *why)
{
    static const char *const texts[RAFT_ABILITY_COUNT] = {
        [RAFT_BEHIND] = "node # has # of # entries, and is far behind: wait until it has caught up",
        [RAFT_NEEDS_SNAPSHOT] =
            "node # has # of # entries, and needs a snapshot: wait until it has caught up",
        [RAFT_STALLED] = "node # has # of # entries, and its disk is stalled: repair it first",
    };
    enum raft_ability ability = ability_to_store(r, p, r->now);

    return raft_can_write(ability)
               ? 0
               : raft_refuse(why, -RD_ENOT_CAUGHT_UP, texts[ability], p->id, p->match, r->log.last);
}

static int check_target(const struct raft *r, raft_id id, struct raft_reason *why)
{
    const struct raft_member *member = membership_find(raft_in_force(r), id);

    if (!member) {
        return raft_refuse(why, -RD_ENOT_FOUND, "node # is no member", id, 0, 0);
    }
    if (id == r->config.id) {
        return raft_refuse(why, -RD_ENO_TARGET, "node # leads already", id, 0, 0);
    }
    if (member->role != RAFT_VOTER) {
        return raft_refuse(why, -RD_ENO_TARGET, "node # is a learner: only voters can lead", id, 0,
                           0);
    }
    int code = check_silence(r, peers_find(r, id), why);
    code = code ? code : check_ability(r, peers_find(r, id), why);
    return code ? code : reach_check_successor(r, id, why);
}

/* A node that has just failed to take over is chosen last, because it may be failing itself. */
static bool has_failed(const struct raft *r, raft_id id)
{
    return id == r->transfer_failed &&
           r->now < r->transfer_failed_at +
                        TRANSFER_FAILED_TIMEOUTS * (mono_ms)r->config.election_timeout_ms;
}

/* Time for the missing entries, at the speed of its last round. */
static mono_ms time_for_rest(const struct raft *r, const struct progress *p)
{
    uint64_t rest = r->log.last - p->match;

    return p->round_size > 0 ? rest * (p->round_took + 1) / p->round_size : rest;
}

/* Time to store an entry, or how long the current one has taken if that is longer. */
static mono_ms time_to_store(const struct raft *r, const struct progress *p)
{
    mono_ms waits = p->window_count ? r->now - p->moved : 0;

    return max_u64(waits, p->append_ms);
}

/* The time to catch up and to store an entry, in steps, so that small differences do not count. */
static uint64_t slowness(const struct raft *r, const struct progress *p)
{
    return (time_to_store(r, p) + time_for_rest(r, p)) / (r->config.election_timeout_ms / 4 + 1);
}

void raft_set_host(struct raft *r, raft_id id, struct successor_host host)
{
    struct progress *p = peers_find(r, id);

    if (p) {
        p->host = host;
    }
}

void raft_set_application(struct raft *r, bool had_one, uint32_t grace_ms)
{
    r->had_application = had_one;
    r->grace_ms = grace_ms;
}

static struct successor facts_of(const struct raft *r, const struct transfer *t,
                                 const struct progress *p)
{
    struct raft_reason why;

    return (struct successor){.id = p->id,
                              .can_be_elected = reach_check_successor(r, p->id, &why) == 0,
                              .has_space = p->disk != RAFT_LOW,
                              .host = p->host,
                              .reach = reach_of(r, p->id),
                              .has_declined = has_failed(r, p->id),
                              .strands = reach_strands(r, p->id),
                              .has_asked = p->id == t->asker,
                              .slowness = slowness(r, p),
                              .match = p->match};
}

/* The target has to store a term, and the others a vote, perhaps after another commit. If the
 * leader has not measured the target yet, it uses its own times. */
static mono_ms takeover_time(const struct raft *r, const struct progress *p)
{
    mono_ms known = patience_within(r, 3 * (mono_ms)p->append_ms);
    mono_ms own = patience_for_entries(r);

    return max_u64(known, own);
}

static bool is_listed(const raft_id ids[RAFT_VOTERS_MAX], raft_id id)
{
    for (uint32_t i = 0; i < RAFT_VOTERS_MAX && ids[i]; i++) {
        if (ids[i] == id) {
            return true;
        }
    }
    return false;
}

/* May `t` go to this voter next? */
static bool is_left(const struct transfer *t, const struct progress *p)
{
    return p->id != t->target && !is_listed(t->tried, p->id) &&
           (!t->among[0] || is_listed(t->among, p->id));
}

static int choose_target(const struct raft *r, const struct transfer *t, raft_id *out,
                         struct raft_reason *why)
{
    const struct raft_membership *m = raft_in_force(r);
    struct successor voters[RAFT_VOTERS_MAX];
    uint32_t others = membership_voters(m) - 1, count = 0;
    bool soon = is_young(r) && others > 0;
    struct raft_reason silent, unable = {0};

    for (uint32_t i = 0; i < m->members_count; i++) {
        const struct progress *p = peers_find(r, m->members[i].id);
        if (!p || m->members[i].role != RAFT_VOTER || !is_left(t, p)) {
            continue;
        }
        int silence = check_silence(r, p, &silent);
        soon = soon || silence == -RD_ENOT_READY;
        if (silence == 0 && check_ability(r, p, &unable) == 0) {
            voters[count++] = facts_of(r, t, p);
        }
    }
    const struct successor *best = successor_choose(voters, count, r->had_application);
    if (!best && !soon && unable.text) {
        *why = unable;
        return -RD_ENOT_CAUGHT_UP;
    }
    const int unlinked = best ? reach_check_successor(r, best->id, why) : 0;
    if (unlinked) {
        return unlinked;
    }
    if (!best) {
        return raft_refuse(why, soon ? -RD_ENOT_READY : -RD_ENO_TARGET,
                           others ? "0 of # other voters were heard within # ms"
                                  : "there is no other voter to hand over to",
                           others, heard_window(r), 0);
    }
    *out = best->id;
    return 0;
}

/* ---- The wait for the claims, and for the programs ---- */

bool transfer_waits(const struct raft *r)
{
    return r->transfer.phase == TRANSFER_CATCH_UP && r->now < r->transfer.waits_until;
}

bool transfer_stops(const struct raft *r)
{
    return transfer_waits(r) && r->transfer.stop_began;
}

/* The hand-over itself keeps half of the patience, and at least the time of an election. */
static mono_ms latest_start(const struct raft *r, uint32_t patience_ms)
{
    const mono_ms kept =
        max_u64(patience_ms / 2, takeover_time(r, peers_find(r, r->transfer.target)));

    return r->now + patience_ms - min_u64(kept, patience_ms);
}

/* After the programs, the hand-over keeps the time of two elections, or half of the patience. */
static mono_ms latest_stop(const struct raft *r, const struct raft_transfer *request)
{
    const mono_ms kept = 2 * takeover_time(r, peers_find(r, r->transfer.target));

    return r->now + request->grace_ms + request->patience_ms -
           min_u64(kept, request->patience_ms / 2);
}

/* The target's time counts from the end of the wait. */
static void wait_until(struct raft *r, mono_ms end)
{
    struct transfer *t = &r->transfer;

    t->waits_until = mono_later(r->now, end);
    t->deadline = t->waits_until + takeover_time(r, peers_find(r, t->target));
}

static void begin_wait(struct raft *r, uint32_t patience_ms)
{
    const mono_ms left = patience_ms ? left_until(r, r->claim_told) : 0;

    r->transfer.claims_end = left ? r->claim_told : 0;
    wait_until(r, r->now + left - min_u64(left, TRANSFER_LEAD_MS));
}

/* Cuts the waits to the time that this request has. */
static void limit_waits(struct raft *r, const struct raft_transfer *request)
{
    struct transfer *t = &r->transfer;

    t->stop_by = mono_earlier(t->stop_by, latest_stop(r, request));
    if (transfer_waits(r)) {
        const mono_ms latest = t->stop_began ? t->stop_by : latest_start(r, request->patience_ms);

        wait_until(r, mono_earlier(t->waits_until, latest));
    }
}

/* Sets the end of the wait for the programs, by the holders that are left. A holder learns of the
 * wait with its next renewal, and needs a moment for its release. */
static void follow_holders(struct raft *r)
{
    const struct transfer *t = &r->transfer;
    const mono_ms end = t->stop_began + r->grace_ms + r->config.election_timeout_ms;

    wait_until(r, r->grace_ms ? mono_earlier(t->stop_by, end) : r->now);
}

/* Begins that wait, if there are any programs. Other clients get no more claims, for which the
 * successor would have to wait. */
static bool begin_stop(struct raft *r)
{
    struct transfer *t = &r->transfer;

    if (t->stop_began || !r->grace_ms || r->now >= t->stop_by) {
        return false;
    }
    t->stop_began = r->now;
    t->claims_end = t->claims_end ? t->claims_end : r->now;
    follow_holders(r);
    return true;
}

/* ---- Beginning ---- */

void transfer_request(struct raft *r, const struct raft_transfer *request)
{
    raft_id target = request->target;
    struct transfer t = {.phase = TRANSFER_CATCH_UP,
                         .is_named = target != 0,
                         .stop_by = UINT64_MAX,
                         .asker = request->asker};
    struct raft_reason why = {0};
    bool joins = r->transfer.phase && (target == 0 || target == r->transfer.target);

    memcpy(t.among, request->among, sizeof t.among);
    int code = joins ? 0 : change_gate(r, &why);
    if (code == 0 && !joins) {
        code = target ? check_target(r, target, &why) : choose_target(r, &t, &target, &why);
        /* This leader still serves reads and renews leases. A successor could not begin to. */
        code = code ? code : ability_check(r, raft_in_force(r), &why);
    }
    if (code == 0 && !joins) {
        t.target = target;
        r->transfer = t;
        begin_wait(r, request->patience_ms);
    }
    if (code == 0) {
        limit_waits(r, request);
    }
    if (joins && t.is_named) {
        r->transfer.is_named = true;
    }
    r->fx->transfer_target = code ? 0 : r->transfer.target;
    effects_refuse(r, code, &why);
}

/* What this leader has sent is on other disks. A voter that has all of it can lead at once, so
 * the others need not wait for an election timeout. Writes are refused meanwhile. change_gate()
 * is not asked: a change that is not committed is also in the target's log, or the target is not
 * told to stand. */
bool transfer_give_way(struct raft *r, const char *reason, uint64_t number)
{
    mono_ms deadline = r->now + heard_window(r);
    struct transfer t = {.deadline = deadline};
    struct raft_reason why;

    if (!r->transfer.phase) {
        if (choose_target(r, &t, &t.target, &why)) {
            return false;
        }
        r->transfer = t;
    }
    if (r->transfer.phase != TRANSFER_SENT) {
        r->transfer.phase = TRANSFER_HOLD;
        r->transfer.deadline = mono_earlier(r->transfer.deadline, deadline);
    }
    effects_reason(r, reason, number);
    return true;
}

void transfer_stand_back(struct raft *r, const char *reason)
{
    role_follow(r, r->term, 0, reason, r->now - r->commit_moved);
    r->election_deadline += STUCK_TIMEOUTS * (mono_ms)r->config.election_timeout_ms;
}

/* ---- Going on ---- */

static void send_timeout_now(struct raft *r)
{
    const struct progress *p = peers_find(r, r->transfer.target);

    r->transfer.phase = TRANSFER_SENT; /* set before sending: no lease and no claim from now on */
    r->transfer.deadline = r->now + takeover_time(r, p);
    r->takeover_ms = 2 * (uint32_t)takeover_time(r, p);
    struct raft_msg *m = effects_message(r, RAFT_MSG_TIMEOUT_NOW, p->id);
    m->seq = r->transfer.seq = ++r->seq;
    m->stamp = r->now;
    m->session = p->session;
    m->transfer = !r->transfer.is_named;
    m->index = r->log.last;
    m->log_term = rlog_last_term(&r->log);
    claims_hand_over(r, m);
    effects_send(r, false);
}

/* If more is under way than the window holds, some entries are always left to send, however fast
 * the target is. So it is enough if it could store the rest well before the deadline, at the
 * speed of its last round. That round must have brought entries, and the current one must not be
 * much slower. */
static bool keeps_up(const struct raft *r, const struct progress *p)
{
    mono_ms left = left_until(r, r->transfer.deadline) * 3 / 4;

    return p->round_size > 0 && r->now - p->round_began <= left && time_for_rest(r, p) <= left;
}

/* Does it have all entries, and lack only TimeoutNow? */
static bool is_ready(const struct raft *r, const struct progress *p)
{
    return r->transfer.seq == 0 && p->match == r->log.last;
}

void transfer_advance(struct raft *r)
{
    const struct progress *p = r->transfer.phase ? peers_find(r, r->transfer.target) : NULL;

    if (transfer_stops(r)) {
        follow_holders(r);
    }
    if (!p || transfer_waits(r)) {
        return;
    }
    if (r->transfer.phase == TRANSFER_CATCH_UP && p->state == PROGRESS_REPLICATE &&
        (p->next > r->log.last || keeps_up(r, p)) && !begin_stop(r)) {
        r->transfer.phase = TRANSFER_HOLD; /* about one round trip is left */
    }
    if (r->transfer.phase >= TRANSFER_HOLD && is_ready(r, p)) {
        send_timeout_now(r);
    }
}

/* ---- The next target ---- */

/* NULL: there is none. After the deadline, writes do not wait for one more voter to catch up. */
static const struct progress *next_target(const struct raft *r)
{
    const struct transfer *t = &r->transfer;
    struct raft_reason why;
    raft_id id = 0;

    if (t->is_named || choose_target(r, t, &id, &why)) {
        return NULL;
    }
    const struct progress *p = peers_find(r, id);
    bool has_time = t->phase == TRANSFER_CATCH_UP || r->now < t->deadline;
    return has_time || p->match == r->log.last ? p : NULL;
}

/* The phase stays, so a lease that has ended does not come back. */
static void turn_to(struct raft *r, const struct progress *p)
{
    struct transfer *t = &r->transfer;

    rd_assert(t->tried_count < RAFT_VOTERS_MAX);
    t->tried[t->tried_count++] = t->target;
    t->target = p->id;
    t->seq = 0;
    if (t->phase == TRANSFER_CATCH_UP) {
        wait_until(r, t->waits_until);
    }
    transfer_advance(r);
}

/* A disk that has just hung shows only now, while the target does not store its entries. */
static void leave_slow_target(struct raft *r, const struct progress *p)
{
    const struct progress *next = p->match < r->log.last ? next_target(r) : NULL;

    if (!next || slowness(r, next) >= slowness(r, p)) {
        return;
    }
    const struct successor both[] = {facts_of(r, &r->transfer, p), facts_of(r, &r->transfer, next)};
    if (successor_choose(both, 2, r->had_application)->id == next->id) {
        turn_to(r, next);
    }
}

/* ---- Coming to nothing ---- */

/* The target has failed. The hand-over fails with it if there is no next one. */
static void fail(struct raft *r, int code, const struct raft_reason *why)
{
    bool sent = r->transfer.phase == TRANSFER_SENT;
    const struct progress *next = next_target(r);

    if (r->transfer.seq) {
        r->transfer_failed = r->transfer.target;
        r->transfer_failed_at = r->now;
    }
    if (next) {
        turn_to(r, next);
        return;
    }
    r->transfer.phase = TRANSFER_NONE;
    effects_transfer_ended(r, code, why);
    if (r->disk_stalled) { /* it could not save a new term: the others have to notice */
        role_follow(r, r->term, 0, "disk: a log commit is overdue, no node took over from term #",
                    r->term);
        return;
    }
    if (stall_timed_out(r)) {
        transfer_stand_back(r, "nothing was committed for # ms, no node took over");
        return;
    }
    if (sent) {
        role_stand(r, "a hand-over failed, stands for a new term after term #", r->term);
    }
}

mono_ms transfer_deadline(const struct raft *r)
{
    if (transfer_waits(r)) {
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
    if (r->transfer.seq == 0 && check_silence(r, p, &why) == -RD_EUNREACHABLE) {
        fail(r, -RD_EUNREACHABLE, &why);
    } else if (r->now < r->transfer.deadline) {
        leave_slow_target(r, p);
    } else if (is_ready(r, p)) { /* its answer came in this turn */
        send_timeout_now(r);
    } else if (r->transfer.seq) {
        why = (struct raft_reason){.text = "node # did not take over within # ms",
                                   .numbers = {p->id, takeover_time(r, p)}};
        fail(r, -RD_ETRANSFER_FAILED, &why);
    } else {
        why = (struct raft_reason){
            .text = r->disk_stalled ? "node # has # of # entries, and time was short"
                                    : "node # has # of # entries, and did not catch up in time",
            .numbers = {p->id, p->match, r->log.last}};
        fail(r, -RD_ENOT_CAUGHT_UP, &why);
    }
}

void transfer_on_reply(struct raft *r, const struct raft_msg *m)
{
    struct raft_reason why = {.text = "node # declined", .numbers = {m->from}};

    if (r->state != RAFT_LEADER || !r->transfer.phase || !r->transfer.seq ||
        m->from != r->transfer.target || m->seq != r->transfer.seq || !m->reject) {
        return;
    }
    if (m->hint < RAFT_DECLINE_COUNT && decline_texts[m->hint]) {
        why.text = decline_texts[m->hint];
    }
    fail(r, -RD_ETRANSFER_FAILED, &why);
}

/* ---- The target ---- */

static enum raft_decline declines(const struct raft *r, const struct raft_msg *m)
{
    if (!raft_is_voter(r) || r->removed) {
        return RAFT_DECLINE_NO_VOTER;
    }
    if (r->disk_stalled) {
        return RAFT_DECLINE_DISK;
    }
    if (r->retiring) {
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
    enum raft_decline decline = declines(r, m);
    struct raft_msg *reply = effects_message(r, RAFT_MSG_TIMEOUT_NOW_REPLY, m->from);
    reply->seq = m->seq;
    reply->stamp = m->stamp;
    reply->session = m->session;
    reply->index = r->log.last;
    reply->log_term = rlog_last_term(&r->log);
    reply->reject = decline != RAFT_DECLINE_NONE;
    reply->hint = decline;
    effects_send(r, !save_hard_is_durable(r));
    if (decline == RAFT_DECLINE_NONE) {
        role_stand(r, "node # hands over to this node", m->from);
    }
}
