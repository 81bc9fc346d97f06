/* Checks whether a voter can be the target of a handover, and gathers the facts by which
 * successor.c chooses one. */
#include "base/minmax.h"
#include "core/raft/internal.h"

enum {
    /* election timeouts for which a voter that did not take over is avoided */
    TRANSFER_FAILED_TIMEOUTS = 5,
    /* a target must have answered within this many heartbeat intervals */
    TRANSFER_HEARD_BEATS = 3,
};

mono_ms target_max_silence_ms(const struct raft *r)
{
    return TRANSFER_HEARD_BEATS * (mono_ms)r->config.heartbeat_ms;
}

static bool was_heard_recently(const struct raft *r, const struct progress *p)
{
    return progress_is_responsive(p) && r->now <= p->last_reply_at + target_max_silence_ms(r);
}

/* Returns true if this node has not led for long enough to have heard all followers. */
static bool is_new_leader(const struct raft *r)
{
    return r->now < r->leader_since + target_max_silence_ms(r);
}

/* Returns true if it is too early to call the member silent. A paused leader sends and hears
 * nothing, so a member is silent only after it was sent enough heartbeats. These are counted and
 * not timed, so the wait ends however late they are sent. */
static bool is_too_early_for_silence(const struct raft *r, const struct progress *p)
{
    return is_new_leader(r) || p->unanswered_heartbeats < TRANSFER_HEARD_BEATS;
}

int target_check_reachable(const struct raft *r, const struct progress *p, struct raft_reason *why)
{
    if (was_heard_recently(r, p)) {
        return 0;
    }
    if (p->last_reply_at == 0) {
        return is_too_early_for_silence(r, p)
                   ? raft_refuse(why, -RD_ENOT_READY, "@ has not been heard yet in term #", p->id,
                                 r->term, 0)
                   : raft_refuse(why, -RD_EUNREACHABLE, "@ has not been heard in this term", p->id,
                                 0, 0);
    }
    if (!progress_is_responsive(p)) {
        return raft_refuse(why, -RD_EUNREACHABLE,
                           "the link to @ is down, it was last heard # ms ago", p->id,
                           r->now - p->last_reply_at, 0);
    }
    if (is_too_early_for_silence(r, p)) {
        return raft_refuse(why, -RD_ENOT_READY,
                           "@ was last heard # ms ago, but only # heartbeats were sent since: "
                           "try again",
                           p->id, r->now - p->last_reply_at, p->unanswered_heartbeats);
    }
    return raft_refuse(why, -RD_EUNREACHABLE,
                       "@ was last heard # ms ago, more than the # ms that count as reachable",
                       p->id, r->now - p->last_reply_at, target_max_silence_ms(r));
}

/* Refuses a target that cannot store entries now, because the handover would hold writes back and
 * then fail. */
static int check_can_store_entries(const struct raft *r, const struct progress *p,
                                   struct raft_reason *why)
{
    static const char *const texts[RAFT_ABILITY_COUNT] = {
        [RAFT_BEHIND] = "@ has # of # entries, and is far behind: wait until it has caught up",
        [RAFT_NEEDS_SNAPSHOT] =
            "@ has # of # entries, and needs a snapshot: wait until it has caught up",
        [RAFT_STALLED] = "@ has # of # entries, and its disk is stalled: repair it first",
    };
    enum raft_write_ability ability = ability_to_store(r, p, r->now);

    return raft_can_write(ability)
               ? 0
               : raft_refuse(why, -RD_ENOT_CAUGHT_UP, texts[ability], p->id, p->match, r->log.last);
}

int target_check_eligible(const struct raft *r, raft_id id, struct raft_reason *why)
{
    const struct raft_member *member = membership_find(membership_in_force(r), id);

    if (!member) {
        return raft_refuse(why, -RD_ENOT_FOUND, "@ is no member", id, 0, 0);
    }
    if (id == r->config.id) {
        return raft_refuse(why, -RD_ENO_TARGET, "@ leads already", id, 0, 0);
    }
    if (member->role != RAFT_VOTER) {
        return raft_refuse(why, -RD_ENO_TARGET, "@ is a learner: only voters can lead", id, 0, 0);
    }
    int code = target_check_reachable(r, peers_find(r, id), why);
    code = code ? code : check_can_store_entries(r, peers_find(r, id), why);
    return code ? code : reach_check_successor(r, id, why);
}

/* Returns true if the member `id` has recently failed to take over. It is chosen last, because it
 * may be failing itself. */
static bool failed_to_take_over(const struct raft *r, raft_id id)
{
    return id == r->failed_transfer_target &&
           r->now < r->transfer_failed_at +
                        TRANSFER_FAILED_TIMEOUTS * (mono_ms)r->config.election_timeout_ms;
}

/* Estimates the milliseconds that the follower needs for its missing entries, at the speed of its
 * last catch-up round. */
static mono_ms catch_up_time(const struct raft *r, const struct progress *p)
{
    uint64_t rest = r->log.last - p->match;

    return p->last_catch_up_entries > 0
               ? rest * (p->last_catch_up_ms + 1) / p->last_catch_up_entries
               : rest;
}

/* Returns the follower's recent time to store an entry, or the time that the current entry has
 * taken if that is longer. */
static mono_ms time_to_store(const struct raft *r, const struct progress *p)
{
    mono_ms waits = p->window_count ? r->now - p->progressed_at : 0;

    return max_u64(waits, p->append_latency_ms);
}

/* Returns the follower's time to catch up and store an entry, in steps of a quarter of the election
 * timeout, so that small differences do not count. */
static uint64_t takeover_delay_steps(const struct raft *r, const struct progress *p)
{
    return (time_to_store(r, p) + catch_up_time(r, p)) / (r->config.election_timeout_ms / 4 + 1);
}

void raft_set_member_host_facts(struct raft *r, raft_id id, struct successor_host host)
{
    struct progress *p = peers_find(r, id);

    if (p) {
        p->host_facts = host;
    }
}

void raft_set_member_damaged(struct raft *r, raft_id id, bool is_damaged)
{
    struct progress *p = peers_find(r, id);

    if (p) {
        p->has_damaged_state = is_damaged;
    }
}

static struct successor_candidate
successor_facts(const struct raft *r, const struct transfer_state *t, const struct progress *p)
{
    struct raft_reason why;

    return (struct successor_candidate){.id = p->id,
                                        .can_be_elected =
                                            reach_check_successor(r, p->id, &why) == 0,
                                        .has_space = p->disk_ability != RAFT_LOW,
                                        .has_damaged_state = p->has_damaged_state,
                                        .host = p->host_facts,
                                        .reachable_voters = reach_count_linked_voters(r, p->id),
                                        .has_failed_takeover = failed_to_take_over(r, p->id),
                                        .cut_off_members_weight = reach_cut_off_weight(r, p->id),
                                        .is_requester = p->id == t->requester_id,
                                        .takeover_delay_steps = takeover_delay_steps(r, p),
                                        .match = p->match};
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

/* Returns true if the handover `t` allows this voter as a target and has not tried it yet. */
static bool is_untried_target(const struct transfer_state *t, const struct progress *p)
{
    return p->id != t->target && !is_listed(t->tried_targets, p->id) &&
           (!t->allowed_targets[0] || is_listed(t->allowed_targets, p->id));
}

int target_choose(const struct raft *r, const struct transfer_state *t, raft_id *out,
                  struct raft_reason *why)
{
    const struct raft_membership *m = membership_in_force(r);
    struct successor_candidate voters[RAFT_VOTERS_MAX];
    uint32_t others = membership_voter_count(m) - 1, count = 0;
    bool soon = is_new_leader(r) && others > 0;
    struct raft_reason silent, unable = {0};

    for (uint32_t i = 0; i < m->members_count; i++) {
        const struct progress *p = peers_find(r, m->members[i].id);
        if (!p || m->members[i].role != RAFT_VOTER || !is_untried_target(t, p)) {
            continue;
        }
        int silence = target_check_reachable(r, p, &silent);
        soon = soon || silence == -RD_ENOT_READY;
        if (silence == 0 && check_can_store_entries(r, p, &unable) == 0) {
            voters[count++] = successor_facts(r, t, p);
        }
    }
    const struct successor_candidate *best = successor_choose(voters, count, r->had_application);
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
                           others, target_max_silence_ms(r), 0);
    }
    *out = best->id;
    return 0;
}

bool target_is_quicker(const struct raft *r, const struct progress *next, const struct progress *p)
{
    if (takeover_delay_steps(r, next) >= takeover_delay_steps(r, p)) {
        return false;
    }
    const struct successor_candidate both[] = {successor_facts(r, &r->transfer, p),
                                               successor_facts(r, &r->transfer, next)};
    return successor_choose(both, 2, r->had_application)->id == next->id;
}

/* Returns true if the target could store its missing entries well before the deadline, at the speed
 * of its last round. That round must have brought entries, and the current one must not be much
 * slower. This is needed under heavy load, when some entries are always left to send, however fast
 * the target is. */
bool target_keeps_up(const struct raft *r, const struct progress *p)
{
    mono_ms left = ms_left_until(r, r->transfer.deadline) * 3 / 4;

    return p->last_catch_up_entries > 0 && r->now - p->catch_up_began_at <= left &&
           catch_up_time(r, p) <= left;
}
