#include "raftctl/maintain/rules/maintenance.h"

#include "base/check.h"

static enum maintenance_act enter_phase(struct maintenance *m, enum maintenance_phase phase,
                                        enum maintenance_act act)
{
    m->phase = phase;
    return act;
}

static bool has_to_undrain(const struct maintenance *m, const struct maintenance_facts *f)
{
    return f->is_drained && !m->was_drained;
}

/* Returns true if the member has to stay in maintenance, because an earlier command may have left
 * its work on the host half done. */
static bool has_to_stay(const struct maintenance *m)
{
    return m->is_resumed && !m->is_untouched;
}

/* Returns true if the maintenance command has run and has stopped raftd, so that the reboot takes
 * nothing more from the cluster. */
static bool has_stopped_raftd(const struct maintenance *m, const struct maintenance_facts *f)
{
    return m->phase == MAINTENANCE_EMPTYING && m->has_run && f->is_down;
}

static bool claim_recheck(struct maintenance *m, const struct maintenance_facts *f)
{
    const bool is_due = f->is_check_old && !m->has_rechecked;

    m->has_rechecked |= is_due;
    return is_due;
}

/* Returns the quorum risks as a set of obstacles, with OBSTACLE_UNSTEADY reduced to a warning once
 * its wait has expired. A voter may stay unsteady for days, and must not hold up all
 * maintenance. */
static uint32_t risks_in(const struct maintenance_facts *f)
{
    const bool is_over = f->has_awaited_steady && obstacle_is_in(f->risks, OBSTACLE_UNSTEADY);

    return (f->risks & ~obstacle_if(is_over, OBSTACLE_UNSTEADY)) |
           obstacle_if(is_over, OBSTACLE_STILL_UNSTEADY);
}

/* Returns the set of all current obstacles. Once the drain has begun, an unconfirmed quorum, an
 * unproven holder and a job that may still end in time do not count, because they are no reason to
 * undo it. */
uint32_t maintenance_obstacles(const struct maintenance *m, const struct maintenance_facts *f)
{
    const bool has_begun = m->phase == MAINTENANCE_EMPTYING;
    const uint32_t few = obstacle_if(f->lacks_peers, OBSTACLE_FEW_VOTERS);

    if (has_stopped_raftd(m, f)) {
        return f->obstacles & obstacle_if(true, OBSTACLE_BUSY);
    }
    if (!f->is_current) {
        return few | risks_in(f) | obstacle_if(true, OBSTACLE_OUT_OF_TOUCH);
    }
    const bool is_needed = f->quorum < (has_begun ? MAINTENANCE_UNCONFIRMED : MAINTENANCE_SPARE);
    const bool awaits_job = has_begun && !f->is_late;

    return (few ? few : obstacle_if(is_needed, OBSTACLE_QUORUM)) | risks_in(f) |
           obstacle_if(f->permit == MAINTENANCE_TAKEN, OBSTACLE_PERMIT) |
           obstacle_if(f->other_is_drained, OBSTACLE_DRAINED) |
           (f->obstacles & ~obstacle_if(awaits_job, OBSTACLE_JOB) &
            ~obstacle_if(has_begun, OBSTACLE_UNPROVEN));
}

/* Returns the action that answers the first obstacle, or MAINTENANCE_POLL if there is no
 * obstacle. */
static enum maintenance_act act_for_obstacle(const struct maintenance *m,
                                             const struct maintenance_facts *f)
{
    static const enum maintenance_act acts[OBSTACLES] = {
        [OBSTACLE_FEW_VOTERS] = MAINTENANCE_REFUSE,
        [OBSTACLE_FILES] = MAINTENANCE_REFUSE,
        [OBSTACLE_OUT_OF_TOUCH] = MAINTENANCE_AWAIT_RAFTD,
        [OBSTACLE_PERMIT] = MAINTENANCE_AWAIT_PERMIT,
        [OBSTACLE_UNSTEADY] = MAINTENANCE_AWAIT_QUORUM,
        [OBSTACLE_QUORUM] = MAINTENANCE_AWAIT_QUORUM,
        [OBSTACLE_DRAINED] = MAINTENANCE_AWAIT_UNDRAIN,
        [OBSTACLE_STUCK] = MAINTENANCE_AWAIT_STANDBY,
        [OBSTACLE_LOCK] = MAINTENANCE_AWAIT_STANDBY,
        [OBSTACLE_BROKEN] = MAINTENANCE_REFUSE,
        [OBSTACLE_FAILED] = MAINTENANCE_AWAIT_STANDBY,
        [OBSTACLE_APPLICATION] = MAINTENANCE_AWAIT_STANDBY,
        [OBSTACLE_TURN] = MAINTENANCE_AWAIT_PERMIT,
        [OBSTACLE_JOB] = MAINTENANCE_AWAIT_JOB,
        [OBSTACLE_UNPROVEN] = MAINTENANCE_AWAIT_STANDBY,
        [OBSTACLE_REFUSED_START] = MAINTENANCE_REFUSE,
        [OBSTACLE_BUSY] = MAINTENANCE_AWAIT_HOST,
        [OBSTACLE_NO_RETURN] = MAINTENANCE_AWAIT_HOST,
        [OBSTACLE_CHECK] = MAINTENANCE_AWAIT_HOST};

    return acts[obstacle_first(maintenance_obstacles(m, f), PLANNED_MAINTAIN, m->force)];
}

bool maintenance_has_ended(const struct maintenance_facts *f)
{
    return f->is_current && f->permit != MAINTENANCE_OWN && !f->is_drained;
}

static enum maintenance_act retreat(struct maintenance *m, const struct maintenance_facts *f)
{
    const bool ends = f->is_late || f->must_end;

    rd_assert(m->phase <= MAINTENANCE_RETREATING);
    m->phase = MAINTENANCE_RETREATING;
    m->tries_exec = false;
    if (has_to_stay(m)) {
        return ends ? MAINTENANCE_GIVE_UP : enter_phase(m, MAINTENANCE_WAITING, MAINTENANCE_POLL);
    }
    m->is_resumed = false;
    const bool is_stuck = ends && !f->succeeded;
    if (has_to_undrain(m, f) && !(is_stuck && m->last == MAINTENANCE_UNDRAIN)) {
        return MAINTENANCE_UNDRAIN;
    }
    if (!f->is_current || (is_stuck && m->last == MAINTENANCE_RETURN_PERMIT)) {
        return ends ? MAINTENANCE_ABANDON : MAINTENANCE_AWAIT_RAFTD;
    }
    if (f->permit == MAINTENANCE_OWN) {
        return MAINTENANCE_RETURN_PERMIT;
    }
    return ends ? MAINTENANCE_GIVE_UP : enter_phase(m, MAINTENANCE_WAITING, MAINTENANCE_BACK_OFF);
}

static enum maintenance_act await_turn(struct maintenance *m, const struct maintenance_facts *f)
{
    const enum maintenance_act obstacle = act_for_obstacle(m, f);
    const bool is_own = f->is_current && f->permit == MAINTENANCE_OWN;

    rd_assert(m->last < MAINTENANCE_TAKE_PERMIT || m->last == MAINTENANCE_BACK_OFF);
    m->is_resumed = m->is_resumed && !maintenance_has_ended(f);
    m->is_manual = m->is_manual && m->is_resumed;
    m->was_drained = m->is_resumed ? m->was_drained : f->is_drained;
    if (obstacle == MAINTENANCE_POLL && !f->must_end) {
        m->has_handed_over = m->is_confirmed = false;
        m->is_untouched = !has_to_stay(m);
        m->survives_boot = m->survives_boot && m->is_resumed;
        return enter_phase(m, MAINTENANCE_EMPTYING, MAINTENANCE_TAKE_PERMIT);
    }
    if (is_own && !has_to_stay(m)) { /* after a kill, or a write whose outcome was unknown */
        return retreat(m, f);
    }
    const bool gives_up = (f->is_late || f->must_end) && obstacle != MAINTENANCE_REFUSE;
    return gives_up ? MAINTENANCE_GIVE_UP : obstacle;
}

/* Returns the next action after the attempt to take lost services back. The permit is returned if
 * possible before the command fails, because the broken members need it for their repair. */
static enum maintenance_act end_take_back(struct maintenance *m, const struct maintenance_facts *f)
{
    const bool has_tried = m->last == MAINTENANCE_RETURN_PERMIT;

    if (has_to_stay(m) || has_to_undrain(m, f)) {
        return MAINTENANCE_FAIL_LOST;
    }
    m->survives_boot = f->permit == MAINTENANCE_OWN && !(has_tried && f->succeeded);
    if (!m->survives_boot || ((f->is_late || f->must_end) && (has_tried || !f->is_current))) {
        return MAINTENANCE_FAIL_LOST;
    }
    return f->is_current ? MAINTENANCE_RETURN_PERMIT : MAINTENANCE_AWAIT_RAFTD;
}

/* Returns the next action to take back the services that no standby has kept: undrain, then reclaim
 * their locks. The locks have to be requested, because after the undrain this member is last in the
 * queue, behind the standbys that have failed. */
static enum maintenance_act take_back_services(struct maintenance *m,
                                               const struct maintenance_facts *f)
{
    rd_assert(m->phase == MAINTENANCE_EMPTYING ||
              (m->phase == MAINTENANCE_RESCUING && m->survives_boot));
    m->phase = MAINTENANCE_RESCUING;
    m->survives_boot = true;
    if (has_to_undrain(m, f) && m->last != MAINTENANCE_UNDRAIN) {
        return MAINTENANCE_UNDRAIN;
    }
    const bool can_reclaim = !f->is_drained && !f->is_late && !f->must_end;

    return can_reclaim && f->locks == MAINTENANCE_LOST ? MAINTENANCE_RECLAIM : end_take_back(m, f);
}

static enum maintenance_act begin_work(struct maintenance *m)
{
    rd_assert(m->phase == MAINTENANCE_EMPTYING && (m->is_confirmed || m->has_run));
    m->phase = MAINTENANCE_WORKING;
    m->is_untouched = false;
    m->is_manual |= !m->has_command && !m->reboots;
    m->survives_boot = m->is_manual;
    return m->has_command && !m->has_run ? MAINTENANCE_RUN
           : m->reboots                  ? MAINTENANCE_REBOOT
                                         : MAINTENANCE_LEAVE_OPEN;
}

/* Returns the next action while an application is tried on this member after it has failed on
 * another leader (M12). If it ends here too, it does not need this member, and the maintenance
 * continues. */
static enum maintenance_act try_exec(struct maintenance *m, const struct maintenance_facts *f)
{
    rd_assert(!m->force);
    if (f->exec != EXEC_RESTARTS) {
        return f->leads && f->exec == EXEC_PROVING ? MAINTENANCE_AWAIT_EXEC
                                                   : take_back_services(m, f);
    }
    m->waives_exec = true;
    m->tries_exec = m->has_handed_over = false;
    return MAINTENANCE_POLL;
}

/* Returns the action that waits for the applications on the new leader or takes the leadership
 * back, or MAINTENANCE_POLL if no application needs this member. */
static enum maintenance_act prove_exec(struct maintenance *m, const struct maintenance_facts *f)
{
    if (m->force || f->leads) {
        return MAINTENANCE_POLL;
    }
    m->tries_exec = f->exec == EXEC_RESTARTS;
    return m->tries_exec             ? MAINTENANCE_TAKE_LEAD
           : f->exec == EXEC_PROVING ? MAINTENANCE_AWAIT_EXEC
                                     : MAINTENANCE_POLL;
}

/* Returns the next action after all locks have moved: confirm the quorum, hand over the leadership,
 * and begin the work. The quorum is confirmed again after each wait. */
static enum maintenance_act leave_after_moves(struct maintenance *m,
                                              const struct maintenance_facts *f)
{
    const enum maintenance_act for_exec = prove_exec(m, f);

    if (for_exec != MAINTENANCE_POLL) {
        m->is_confirmed = false;
        return for_exec;
    }
    if (!m->is_confirmed) {
        m->has_rechecked = false;
        return MAINTENANCE_CONFIRM;
    }
    if (f->quorum != MAINTENANCE_SPARE && !m->force) {
        return MAINTENANCE_AWAIT_QUORUM;
    }
    if (f->leads && !m->has_handed_over) {
        m->has_handed_over = true;
        m->is_confirmed = false;
        return MAINTENANCE_HAND_OVER;
    }
    if (f->leads && f->has_successor && !m->force) { /* so no other instance has been tried */
        return retreat(m, f);
    }
    if (claim_recheck(m, f)) {
        m->is_confirmed = false;
        return MAINTENANCE_CONFIRM;
    }
    return begin_work(m);
}

static enum maintenance_act move_services_away(struct maintenance *m,
                                               const struct maintenance_facts *f)
{
    const enum maintenance_act obstacle = act_for_obstacle(m, f);

    rd_assert(!m->has_run || (m->has_command && m->reboots));
    m->is_confirmed |= m->last == MAINTENANCE_CONFIRM && f->succeeded;
    if (has_stopped_raftd(m, f)) {
        m->is_confirmed = false;
        return f->must_end                    ? retreat(m, f)
               : obstacle == MAINTENANCE_POLL ? begin_work(m)
                                              : obstacle;
    }
    if (f->is_current && f->locks == MAINTENANCE_LOST) {
        return take_back_services(m, f);
    }
    if (!f->is_current && !f->is_late && !f->must_end) {
        m->is_confirmed = false;
        return MAINTENANCE_AWAIT_RAFTD;
    }
    if (f->must_end || f->is_overdue || obstacle != MAINTENANCE_POLL ||
        f->permit != MAINTENANCE_OWN) {
        return retreat(m, f);
    }
    if (!f->is_drained) {
        return MAINTENANCE_DRAIN;
    }
    if (f->locks != MAINTENANCE_CLEAR) {
        m->is_confirmed = false;
        return MAINTENANCE_AWAIT_MOVES;
    }
    return m->tries_exec ? try_exec(m, f) : leave_after_moves(m, f);
}

/* Returns the next action after the maintenance command or `systemctl reboot` has ended. A killed
 * systemctl may still have succeeded, because the shutdown that it requested can kill it. */
static enum maintenance_act after_work(struct maintenance *m, const struct maintenance_facts *f)
{
    const bool has_rebooted = m->last == MAINTENANCE_REBOOT;
    const bool may_go_down = f->succeeded || f->shuts_down || f->must_end || f->was_killed;

    rd_assert(has_rebooted ? m->reboots : m->last == MAINTENANCE_RUN && m->has_command);
    if (has_rebooted && !may_go_down && !m->is_manual) {
        m->lacks_reboot = true;
        return enter_phase(m, MAINTENANCE_RETURNING, MAINTENANCE_POLL);
    }
    if (!f->succeeded && !(has_rebooted && f->shuts_down)) {
        /* A command that a shutdown has interrupted is treated like a power cut: the next boot ends
         * the maintenance. */
        m->survives_boot |= !(f->must_end && (f->shuts_down || has_rebooted));
        return MAINTENANCE_FAIL_COMMAND;
    }
    if (m->reboots && !has_rebooted && !f->shuts_down) { /* the command may have taken long */
        m->has_run = m->is_resumed = true;
        m->has_handed_over = m->is_confirmed = false;
        return enter_phase(m, MAINTENANCE_EMPTYING, MAINTENANCE_POLL);
    }
    if (m->reboots && !has_rebooted) {
        return MAINTENANCE_REBOOT;
    }
    if (m->is_manual) {
        return MAINTENANCE_LEAVE_OPEN;
    }
    if (has_rebooted || f->shuts_down) {
        return MAINTENANCE_LEAVE_TO_BOOT;
    }
    return enter_phase(m, MAINTENANCE_RETURNING, MAINTENANCE_POLL);
}

/* Returns the next action that brings the member back after the work: check, undrain, wait, and
 * return the permit. The wait for the lock queues follows the undrain, because a drained candidate
 * does not report whether it is ready. */
static enum maintenance_act return_to_service(struct maintenance *m,
                                              const struct maintenance_facts *f)
{
    rd_assert(m->last != MAINTENANCE_CHECK || m->has_check);
    m->has_passed_check = m->last == MAINTENANCE_CHECK ? f->succeeded : m->has_passed_check;
    m->has_rechecked &= m->last == MAINTENANCE_CHECK;
    if (f->must_end) {
        return MAINTENANCE_ABANDON;
    }
    if (!f->is_current || !f->can_write) {
        return MAINTENANCE_AWAIT_RAFTD;
    }
    if (f->permit != MAINTENANCE_OWN && !has_to_undrain(m, f)) {
        return MAINTENANCE_FINISH;
    }
    if (m->has_check && !m->has_passed_check) {
        return MAINTENANCE_CHECK;
    }
    if (has_to_undrain(m, f)) {
        return MAINTENANCE_UNDRAIN;
    }
    if (!f->is_in_queues) {
        return MAINTENANCE_AWAIT_QUEUES;
    }
    if (f->lacks_clients) {
        return MAINTENANCE_AWAIT_CLIENTS;
    }
    if (obstacle_is_in(f->obstacles, OBSTACLE_CHECK)) {
        return MAINTENANCE_AWAIT_HOST;
    }
    return m->has_check && claim_recheck(m, f) ? MAINTENANCE_CHECK : MAINTENANCE_RETURN_PERMIT;
}

enum maintenance_act maintenance_next(struct maintenance *m, const struct maintenance_facts *f)
{
    typedef enum maintenance_act phase_fn(struct maintenance *, const struct maintenance_facts *);
    static phase_fn *const phases[] = {
        [MAINTENANCE_WAITING] = await_turn, [MAINTENANCE_EMPTYING] = move_services_away,
        [MAINTENANCE_RETREATING] = retreat, [MAINTENANCE_RESCUING] = take_back_services,
        [MAINTENANCE_WORKING] = after_work, [MAINTENANCE_RETURNING] = return_to_service};

    rd_assert(m->last < MAINTENANCE_REFUSE); /* the maintenance has not ended */
    m->last = phases[m->phase](m, f);
    return m->last;
}

/* Returns true if the next action depends on the slow checks. They run again before the quorum is
 * confirmed, so that the result about the quorum is the newest fact. */
bool maintenance_needs_slow_checks(struct maintenance m, const struct maintenance_facts *f)
{
    if (has_stopped_raftd(&m, f)) {
        return true;
    }
    const enum maintenance_act act = maintenance_next(&m, f);
    return act == MAINTENANCE_TAKE_PERMIT || act == MAINTENANCE_CONFIRM ||
           (act == MAINTENANCE_CHECK && m.has_passed_check) ||
           (act == MAINTENANCE_RETURN_PERMIT && m.phase == MAINTENANCE_RETURNING);
}

bool maintenance_after_boot(struct maintenance *m, bool is_new_boot)
{
    m->phase = MAINTENANCE_RETURNING;
    return is_new_boot && !m->survives_boot;
}
