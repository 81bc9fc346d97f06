/* The steps of a schedule: when each is possible, and what it does. */
#include "explore.h"

/* clang-format off */
enum kind {
    DELIVER, REPEAT, HOLD, /* a message */
    LOSE, WAIT, TIMEOUT, WAKE, BEAT, RESEND, PIECE, INSTALL, SAVE, SAVED, STALL, TRIM, CRASH, WIPE,
    HINT, RETIRE, RELEASE, WRITE, READ, TRANSFER, ADD, PROMOTE, DEMOTE, REMOVE, DISMISS, KINDS,
};
/* clang-format on */

static struct action step; /* the one that is being done */

bool is_quiet(void)
{
    uint32_t held = 0;

    while (held < w.g.queue_count && IS_HELD(&w.g.queue[held])) {
        held++;
    }
    return held == w.g.queue_count;
}

/* ---- Messages ---- */

/* The earlier messages of its link are lost. Without `wide`, a request also ends the exchanges with
 * the peers before it. */
static void arrive(host *h)
{
    const struct raft_msg m = w.g.queue[step.a];
    const bool is_next = !options[O_wide] && !msgs_is_reply(m.type);
    uint32_t at = step.a;

    IS_HELD(&w.g.queue[at]) = true;
    for (uint32_t i = w.g.queue_count; i-- > 0 && !IS_HELD(&m);) {
        const struct raft_msg *x = &w.g.queue[i];

        if (!IS_HELD(x) && (is_next ? i < at || msgs_is_reply(x->type)
                                    : i < at && x->from == m.from && x->to == h->id)) {
            lose(i);
            at -= i < at;
        }
    }
    deliver(at, step.kind == REPEAT);
}

static void hold(host *h)
{
    (void)h;
    IS_HELD(&w.g.queue[step.a]) = true;
}

/* Is this new message lost by the kind of the step? Without `wide`, a leader speaks to one follower
 * at a time, by a heartbeat or by sending entries again. That makes far fewer states. */
static bool is_lost(const struct raft_msg *m)
{
    if (step.kind == LOSE || options[O_wide] || step.kind == HOLD) {
        return step.kind == LOSE;
    }
    if (m->type != RAFT_MSG_APPEND || step.kind == WAKE || step.kind == READ) {
        return m->type <= RAFT_MSG_PRE_VOTE_REPLY;
    }
    return m->to != step.b || m->keep_order || step.kind != (m->entries_count ? RESEND : BEAT);
}

/* Without `wide`, a pre-vote is one step. With `b`, it reaches no node in a later term. */
static void hold_pre_vote(const host *h)
{
    for (uint32_t i = 0; i < w.g.queue_count && !options[O_wide];) {
        const struct raft_msg *m = &w.g.queue[i];

        if (m->type > RAFT_MSG_PRE_VOTE_REPLY ||
            (step.b && w.g.cores[m->to].raft->term > h->raft->term)) {
            i++;
        } else {
            deliver(i, false);
        }
    }
}

/* ---- Starts ---- */

static void outlast_r(host *h)
{
    wait_until(w.g.now + loyalty_short_no_vote_ms(h->config.election_timeout_ms) + 1);
}

/* Without `timed`, all promises end first. */
static void time_out(host *h)
{
    mono_ms at = LEADS(h) ? w.g.now + T : raft_deadline(h->raft);

    EACH (x) {
        at = options[O_timed] ? at
                              : max_u64(at, max_u64(w.g.now + 2 * T, x->raft->vote_pending_until));
    }
    wait_until(at);
    run("tick %u", h->id);
    hold_pre_vote(h);
}

/* A phase of the hand-over ends. After a pause, the leader does not miss its majority. */
static void wake(host *h)
{
    wait_until(transfer_deadline(h->raft));
    run("paused %u", h->id);
    run("tick %u", h->id);
}

static void beat(host *h)
{
    wait_until(h->raft->heartbeat_deadline);
    run("flush %u", h->id);
}

static void trim(host *h)
{
    run("checkpoint %u %u", h->id, (unsigned)h->raft->commit);
    run("trim %u %u", h->id, (unsigned)h->raft->commit);
}

/* A held message may reach the next process, but not the next data directory. */
static void crash(host *h)
{
    if (step.kind == WIPE) {
        run("wipe %u", h->id);
        run("quietly drop *->%u", h->id);
        run("quietly drop %u->*", h->id);
    }
    w.of[h->id].is_slow = step.is_slow;
    enter(h);
    restart(h);
}

static void release(host *h)
{
    w.of[h->id].claim_until = 0;
    run("released %u", h->id);
    run("application %u", h->id);
}

static void transfer(host *h)
{
    run("transfer %u %s patience=%u", h->id, step.b ? (char[]){(char)('0' + step.b), 0} : "best",
        options[O_patience]);
}

/* A client takes each claim. With `releases` it is a holder, which stops for a hand-over. */
static void take_claim(const host *h)
{
    const uint32_t claim = options[O_timed] ? raft_issuable_claim_ms(h->raft, w.g.now) : 0;

    if (claim && w.g.now + claim > w.of[h->id].claim_until) {
        enter(h);
        w.of[h->id].claim_until = w.g.now + claim;
        run(options[O_releases] ? "held %u %u" : "claimed %u %u", h->id, claim);
        if (options[O_releases] && !h->raft->holder_stop_grace_ms) {
            run("application %u grace=%u", h->id, T);
        }
    }
}

static const struct {
    enum option budget;
    void (*act)(host *h);
    const char *command; /* in place of `act`: with a, b and the word for `force` */
} kinds[KINDS] = {
    [DELIVER] = {O_free, .act = arrive},
    [REPEAT] = {O_repeats, .act = arrive},
    [HOLD] = {O_late, .act = hold},
    [WAIT] = {O_ticks, .act = outlast_r},
    [TIMEOUT] = {O_ticks, .act = time_out},
    [WAKE] = {O_ticks, .act = wake},
    [BEAT] = {O_beats, .act = beat},
    [RESEND] = {O_beats, .command = "linkdown %u %u"},
    [PIECE] = {O_beats, .command = "piece %u->%u 0 1 last"},
    [INSTALL] = {O_free, .act = install},
    [SAVE] = {O_free, .command = "save %u"},
    [SAVED] = {O_free, .act = end_slowness},
    [STALL] = {O_stalls, .command = "disk %u stall"},
    [TRIM] = {O_trims, .act = trim},
    [CRASH] = {O_crashes, .act = crash},
    [WIPE] = {O_wipes, .act = crash},
    [HINT] = {O_hints, .command = "gone %u %u"},
    [RETIRE] = {O_retires, .command = "retire %u"},
    [RELEASE] = {O_releases, .act = release},
    [WRITE] = {O_writes, .command = "propose %u by%u"},
    [READ] = {O_reads, .command = "read %u %u"},
    [TRANSFER] = {O_transfers, .act = transfer},
    [ADD] = {O_adds, .command = "change %u add %u auto%s"},
    [PROMOTE] = {O_promotions, .command = "change %u promote %u%s"},
    [DEMOTE] = {O_demotions, .command = "change %u demote %u%s"},
    [REMOVE] = {O_removals, .command = "change %u remove %u%s"},
    [DISMISS] = {O_dismissals, .command = "change %u remove %u%s"},
};

host *action_host(struct action a)
{
    return &w.g.cores[a.kind <= HOLD ? w.g.queue[a.a].to : a.a];
}

static void pay(enum option budget)
{
    w.left[budget] = w.left[budget] == ANY ? ANY : w.left[budget] - 1;
}

void action_do(struct action a)
{
    host *h = action_host(a);

    step = a;
    pay(kinds[a.kind].budget);
    pay(a.is_slow ? O_slow : O_free);
    w.of[h->id].is_slow |= a.is_slow;
    enter(h);
    if (kinds[a.kind].act) {
        kinds[a.kind].act(h);
    } else if (kinds[a.kind].command) {
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
        run(kinds[a.kind].command, a.a, a.b, options[O_force] ? " force" : "");
    }
    take_claim(h);
    safety_check(h);
    for (uint32_t i = w.g.queue_count; i-- > 0;) {
        if (!IS_HELD(&w.g.queue[i]) && is_lost(&w.g.queue[i])) {
            lose(i);
        }
    }
}

/* ---- The possible steps ---- */

static struct action *offered;
static uint32_t offered_count;

static void offer(enum kind kind, uint32_t a, uint64_t b, bool is_possible)
{
    if (is_possible && w.left[kinds[kind].budget]) {
        rd_assert(offered_count < ACTIONS_MAX);
        offered[offered_count++] = (struct action){(uint8_t)kind, (uint8_t)a, (uint8_t)b, false};
    }
}

static void offer_for_peer(const host *h, const host *x)
{
    const struct raft_membership *m = membership_in_force(h->raft);
    const struct raft_member *member = membership_find(m, x->id);
    const struct progress *p = peers_find(h->raft, x->id);

    offer(BEAT, h->id, x->id, p && !options[O_wide]);
    offer(RESEND, h->id, x->id, p && p->window_count);
    offer(PIECE, h->id, x->id, p && p->state == PROGRESS_SNAPSHOT);
    offer(TRANSFER, h->id, x->id, membership_is_voter(m, x->id));
    offer(ADD, h->id, x->id, !member && !membership_find_tombstone(m, x->id, &x->config.store_id));
    offer(PROMOTE, h->id, x->id, member && member->role == RAFT_LEARNER);
    offer(DEMOTE, h->id, x->id, membership_is_voter(m, x->id));
    offer(REMOVE, h->id, x->id, member);
    offer(DISMISS, h->id, x->id, member && x->id == 1);
}

/* Raft promises nothing after a voter has lost its disk, so only other hosts are wiped. */
static void offer_for_host(const host *h)
{
    const struct raft *r = h->raft;
    const bool is_slow = w.of[h->id].is_slow, has_timer = raft_deadline(r) != UINT64_MAX;
    bool is_behind = false;

    EACH (x) {
        is_behind |= x->raft->term > r->term;
        if (LEADS(h) && x != h) {
            offer_for_peer(h, x);
        }
    }
    offer(TIMEOUT, h->id, 0, has_timer);
    offer(TIMEOUT, h->id, 1, has_timer && is_behind && !LEADS(h) && !options[O_wide]);
    offer(WAKE, h->id, 0, r->transfer.phase);
    offer(BEAT, h->id, 0, LEADS(h) && options[O_wide]);
    offer(INSTALL, h->id, 0, h->piece.type);
    offer(SAVE, h->id, 0, is_slow && !h->saves_count);
    offer(SAVED, h->id, 0, is_slow);
    offer(STALL, h->id, 0, is_slow && !r->disk_stalled);
    offer(TRIM, h->id, 0,
          r->commit > h->state.index && r->commit <= r->durable_index && !h->piece.type);
    offer(CRASH, h->id, 0, r->term);
    offer(WIPE, h->id, 0, r->term && role_in(&w.members, h) != RAFT_VOTER);
    offer(HINT, h->id, r->leader_contact.leader,
          r->leader_contact.leader && r->gone_leader != r->leader_contact.leader);
    offer(RETIRE, h->id, 0, !r->is_shutting_down && !LEADS(h));
    offer(RELEASE, h->id, 0, r->claim_held_until);
    offer(WRITE, h->id, h->id, LEADS(h));
    offer(READ, h->id, w.commit, r->leader);
    offer(TRANSFER, h->id, 0, LEADS(h));
}

uint32_t actions_list(struct action out[ACTIONS_MAX])
{
    offered = out;
    offered_count = 0;
    for (uint32_t i = 0; i < w.g.queue_count; i++) {
        offer(DELIVER, i, 0, true);
        offer(REPEAT, i, 0, true);
        offer(HOLD, i, 0, !IS_HELD(&w.g.queue[i]));
    }
    offer(is_quiet() ? WAIT : LOSE, 1, 0, !is_quiet() || options[O_timed]);
    EACH (h) {
        if (is_quiet()) {
            offer_for_host(h);
        }
    }
    return offered_count;
}
