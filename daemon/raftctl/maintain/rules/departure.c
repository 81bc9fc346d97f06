#include "raftctl/maintain/rules/departure.h"

#include "base/check.h"

/* ---- On the departing member ---- */

/* Maps raftd's reply to a move request to the lock's state. A holder that has already left by
 * itself counts as stopping, and the next poll finds its successor. */
static enum departure_state state_for_reply(const struct departure_facts *f,
                                            enum departure_reply reply)
{
    if (reply == DEPARTURE_TRY_AGAIN && f->is_drained && f->step != PLANNED_DRAIN) {
        return DEPARTURE_LEAVING;
    }
    if (reply == DEPARTURE_IS_FOREIGN && f->step == PLANNED_MAINTAIN) {
        return f->has_standby ? DEPARTURE_STAYS : DEPARTURE_ALONE;
    }
    if (reply == DEPARTURE_IS_JOB) {
        return DEPARTURE_JOB;
    }
    return reply == DEPARTURE_AGREED || reply == DEPARTURE_HAS_LEFT ? DEPARTURE_STOPPING
                                                                    : DEPARTURE_HELD;
}

static enum departure_state request_move(struct departure *d, const struct departure_facts *f)
{
    rd_assert(!f->reply_to_force || f->reply == DEPARTURE_NO_STANDBY);
    if (!f->reply) {
        return d->was_held && f->is_stopping ? DEPARTURE_STOPPING : DEPARTURE_ASK;
    }
    d->was_held = true;
    d->had_standby |= f->reply == DEPARTURE_AGREED;
    d->lacks_standby = f->reply == DEPARTURE_NO_STANDBY;
    const bool may_stop =
        f->stops_services || (!f->keeps_services &&
                              obstacle_reaction(OBSTACLE_LOCK, f->step, f->force) == REACTION_WARN);
    if (f->reply == DEPARTURE_NO_STANDBY && f->is_drained && may_stop) {
        return f->reply_to_force ? state_for_reply(f, f->reply_to_force) : DEPARTURE_INSIST;
    }
    return state_for_reply(f, f->reply);
}

/* Returns true if the lock follows the leader and therefore needs no move request. A maintenance
 * hands over the leadership last, and the candidate on the new leader then asks for the lock by
 * itself. */
static bool is_left_to_leader(const struct departure_facts *f)
{
    return f->step == PLANNED_MAINTAIN && f->follows_leader && f->is_drained && !f->is_paused &&
           !f->is_stuck && (f->leads || f->leader_stands_by);
}

static enum departure_state next_for_holder(struct departure *d, const struct departure_facts *f)
{
    if (is_left_to_leader(f)) {
        return f->leads ? DEPARTURE_FOLLOWS : DEPARTURE_STOPPING;
    }
    const enum departure_state state = f->can_ask ? request_move(d, f) : DEPARTURE_HELD;

    return state < DEPARTURE_STATES && f->is_stuck ? DEPARTURE_STUCK : state;
}

/* Has raftd skip the waiting candidate of a member that is being removed, and returns the request
 * or the resulting state. A removal does not wait until the candidate leaves, and skips it only
 * once, so that a candidate that is still listed cannot hold up the removal. */
static enum departure_state skip_waiter(struct departure *d, const struct departure_facts *f)
{
    if (d->was_skipped || (!f->can_ask && !f->is_drained)) {
        return DEPARTURE_LEFT;
    }
    if (!f->reply) {
        return DEPARTURE_ASK;
    }
    d->was_skipped = f->reply == DEPARTURE_AGREED && f->is_drained;
    return f->reply == DEPARTURE_AGREED       ? DEPARTURE_LEFT
           : f->reply == DEPARTURE_NO_STANDBY ? DEPARTURE_HELD
                                              : DEPARTURE_LEAVING;
}

static enum departure_state next_for_waiter(struct departure *d, const struct departure_facts *f)
{
    if (f->step == PLANNED_REMOVE) {
        return skip_waiter(d, f);
    }
    if (!f->is_drained || !f->has_noticed) {
        return DEPARTURE_LEAVING;
    }
    return f->step == PLANNED_MAINTAIN ? DEPARTURE_STAYS : DEPARTURE_WAITING;
}

/* ---- On the other members ---- */

/* Records the lock's new holder, and whether its member has had the lock before. Standbys that fail
 * slowly take turns, so the lock is never free, and only a repeated holder reveals the failure. */
static void record_successor(struct departure *d, const struct departure_facts *f)
{
    d->fence = f->fence;
    d->runs_since = 0;
    d->is_second_try = false;
    for (uint32_t i = 0; i < d->tried_count; i++) {
        d->is_second_try |= d->tried[i] == f->holder;
    }
    if (!d->is_second_try && d->tried_count < DEPARTURE_SUCCESSORS_MAX) {
        d->tried[d->tried_count++] = f->holder;
    }
}

static bool needs_proof(const struct departure *d, const struct departure_facts *f)
{
    return f->step == PLANNED_MAINTAIN && d->had_standby && !d->is_job;
}

static enum departure_state next_for_successor(struct departure *d, const struct departure_facts *f)
{
    rd_assert(d->was_held && f->now && d->runs_since <= f->now);
    if (f->fence != d->fence) {
        record_successor(d, f);
    }
    const bool runs = !f->is_starting && !(needs_proof(d, f) && f->is_stopping);

    d->runs_since = !runs ? 0 : d->runs_since ? d->runs_since : f->now;
    if (runs && (!needs_proof(d, f) || f->now >= d->runs_since + f->proof_ms)) {
        d->tried_count = 0;
        d->is_second_try = false;
        return DEPARTURE_MOVED;
    }
    if (f->is_failing) {
        return DEPARTURE_LAST_RESORT;
    }
    if (d->is_second_try || (needs_proof(d, f) && f->is_stuck)) {
        return DEPARTURE_FAILS;
    }
    return f->is_starting ? DEPARTURE_STARTING : DEPARTURE_PROVING;
}

/* Returns the state of a lock that has left the departing member, or a request for the last
 * holder's ending. A lock that `pause --stop` keeps free does not count as lost. */
static enum departure_state next_for_moved_lock(struct departure *d,
                                                const struct departure_facts *f)
{
    if (needs_proof(d, f) && !f->is_service && (!f->fence || f->fence != d->fence)) {
        if (!f->ending) {
            return DEPARTURE_INQUIRE;
        }
        d->is_job = f->ending == DEPARTURE_AGREED;
    }
    if (f->fence) {
        return next_for_successor(d, f);
    }
    return d->had_standby && !d->is_job && !f->is_paused ? DEPARTURE_LOST : DEPARTURE_LEFT;
}

/* Returns true if the lock's holder on another member is too new to be trusted, so that this member
 * may still be needed. An earlier attempt may have moved the lock to hosts on which it fails in
 * turns. A holder that is flagged as failing has ended those turns, so a wait would show nothing
 * new. */
static bool is_holder_unproven(const struct departure *d, const struct departure_facts *f)
{
    const bool stands_by = !d->was_held && !f->holds && !(f->is_drained && f->waits);
    const bool is_harmless =
        f->ending == DEPARTURE_IS_FIRST || (f->ending == DEPARTURE_AGREED && !f->is_service);

    return f->step == PLANNED_MAINTAIN && stands_by && (f->is_young || f->is_starting) &&
           !f->is_paused && !f->is_failing && !is_harmless;
}

enum departure_state departure_next(struct departure *d, const struct departure_facts *f)
{
    if (is_holder_unproven(d, f)) {
        return f->ending ? DEPARTURE_UNPROVEN : DEPARTURE_INQUIRE;
    }
    const enum departure_state here = f->holds   ? next_for_holder(d, f)
                                      : f->waits ? next_for_waiter(d, f)
                                                 : DEPARTURE_LEFT;
    const bool has_moved = d->was_held && !f->holds;

    if (!has_moved || (here != DEPARTURE_LEFT && here != DEPARTURE_STAYS)) {
        return here;
    }
    const enum departure_state there = next_for_moved_lock(d, f);
    return here == DEPARTURE_STAYS && there == DEPARTURE_MOVED ? here : there;
}

bool departure_accepts_stop(const struct departure *d, enum departure_state state,
                            const struct departure_facts *f)
{
    return f->stops_services && !f->is_paused &&
           (state == DEPARTURE_ALONE || (state == DEPARTURE_HELD && d->lacks_standby));
}

/* Returns true if the lock's service has nowhere to run without the departing member. That includes
 * a service that has moved, if no standby could keep it running. */
bool departure_strands_service(const struct departure *d, enum departure_state state,
                               const struct departure_facts *f)
{
    if (!f->holds) {
        return f->is_service && (state == DEPARTURE_LOST || state == DEPARTURE_FAILS ||
                                 state == DEPARTURE_LAST_RESORT);
    }
    const bool runs = state != DEPARTURE_JOB && !f->is_stopping && !f->is_stuck;

    return runs && (!f->has_standby || f->is_paused || d->lacks_standby);
}
