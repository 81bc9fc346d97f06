#include "raftctl/maintain/rules/maintenance.h"

#include "base/check.h"

static enum maintenance_action enter_phase(struct maintenance *m, enum maintenance_phase phase,
                                           enum maintenance_action act)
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
static bool must_stay_in_maintenance(const struct maintenance *m)
{
    return m->is_resumed && !m->no_work_yet;
}

/* Returns true if the maintenance command has run and has stopped raftd, so that the reboot takes
 * nothing more from the cluster. */
static bool has_stopped_raftd(const struct maintenance *m, const struct maintenance_facts *f)
{
    return m->phase == MAINTENANCE_EMPTYING && m->command_ran && f->raftd_is_down;
}

static bool take_recheck_if_due(struct maintenance *m, const struct maintenance_facts *f)
{
    const bool is_due = f->is_check_old && !m->has_rechecked;

    m->has_rechecked |= is_due;
    return is_due;
}

/* Returns the quorum risks as a set of obstacles, with OBSTACLE_UNSTEADY reduced to a warning once
 * its wait has expired. A voter may stay unsteady for days, and must not hold up all
 * maintenance. */
static uint32_t quorum_risk_obstacles(const struct maintenance_facts *f)
{
    const bool is_over =
        f->unsteady_wait_expired && obstacle_is_in_set(f->quorum_risks, OBSTACLE_UNSTEADY);

    return (f->quorum_risks & ~obstacle_bit_if(is_over, OBSTACLE_UNSTEADY)) |
           obstacle_bit_if(is_over, OBSTACLE_STILL_UNSTEADY);
}

/* Returns the set of all current obstacles. Once the drain has begun, an unconfirmed quorum, an
 * unproven holder and a job that may still end in time do not count, because they are no reason to
 * undo it. */
uint32_t maintenance_obstacles(const struct maintenance *m, const struct maintenance_facts *f)
{
    const bool has_begun = m->phase == MAINTENANCE_EMPTYING;
    const uint32_t few = obstacle_bit_if(f->has_few_voters, OBSTACLE_FEW_VOTERS);

    if (has_stopped_raftd(m, f)) {
        return f->obstacles & obstacle_bit_if(true, OBSTACLE_BUSY);
    }
    if (!f->is_up_to_date) {
        return few | quorum_risk_obstacles(f) | obstacle_bit_if(true, OBSTACLE_OUT_OF_TOUCH);
    }
    const bool is_needed = f->quorum < (has_begun ? MAINTENANCE_UNCONFIRMED : MAINTENANCE_SPARE);
    const bool awaits_job = has_begun && !f->has_timed_out;

    return (few ? few : obstacle_bit_if(is_needed, OBSTACLE_QUORUM)) | quorum_risk_obstacles(f) |
           obstacle_bit_if(f->permit == MAINTENANCE_TAKEN, OBSTACLE_PERMIT) |
           obstacle_bit_if(f->other_is_drained, OBSTACLE_DRAINED) |
           (f->obstacles & ~obstacle_bit_if(awaits_job, OBSTACLE_JOB) &
            ~obstacle_bit_if(has_begun, OBSTACLE_UNPROVEN));
}

/* Returns the action that answers the first obstacle, or MAINTENANCE_POLL if there is no
 * obstacle. */
static enum maintenance_action act_for_obstacle(const struct maintenance *m,
                                                const struct maintenance_facts *f)
{
    static const enum maintenance_action acts[OBSTACLES] = {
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

    return acts[obstacle_first_blocking(maintenance_obstacles(m, f), PLANNED_MAINTAIN, m->force)];
}

bool maintenance_has_ended(const struct maintenance_facts *f)
{
    return f->is_up_to_date && f->permit != MAINTENANCE_OWN && !f->is_drained;
}

bool maintenance_has_failed_with_permit(const struct maintenance *m,
                                        const struct maintenance_facts *f)
{
    const bool has_given_up =
        m->last_action >= MAINTENANCE_REFUSE && m->last_action <= MAINTENANCE_FAIL_LOST;
    const bool has_failed_work =
        m->survives_boot && (!m->is_manual || m->last_action == MAINTENANCE_FAIL_COMMAND);

    return f->is_up_to_date && f->permit == MAINTENANCE_OWN && (has_given_up || has_failed_work);
}

static enum maintenance_action undo_drain_and_permit(struct maintenance *m,
                                                     const struct maintenance_facts *f)
{
    const bool ends = f->has_timed_out || f->must_abort;

    rd_assert(m->phase <= MAINTENANCE_RETREATING);
    m->phase = MAINTENANCE_RETREATING;
    m->tries_app_here = false;
    if (must_stay_in_maintenance(m)) {
        return ends ? MAINTENANCE_GIVE_UP : enter_phase(m, MAINTENANCE_WAITING, MAINTENANCE_POLL);
    }
    m->is_resumed = false;
    const bool is_stuck = ends && !f->last_action_ok;
    if (has_to_undrain(m, f) && !(is_stuck && m->last_action == MAINTENANCE_UNDRAIN)) {
        return MAINTENANCE_UNDRAIN;
    }
    if (!f->is_up_to_date || (is_stuck && m->last_action == MAINTENANCE_RETURN_PERMIT)) {
        return ends ? MAINTENANCE_ABANDON : MAINTENANCE_AWAIT_RAFTD;
    }
    if (f->permit == MAINTENANCE_OWN) {
        return MAINTENANCE_RETURN_PERMIT;
    }
    return ends ? MAINTENANCE_GIVE_UP : enter_phase(m, MAINTENANCE_WAITING, MAINTENANCE_BACK_OFF);
}

static enum maintenance_action wait_or_take_permit(struct maintenance *m,
                                                   const struct maintenance_facts *f)
{
    const enum maintenance_action obstacle = act_for_obstacle(m, f);
    const bool is_own = f->is_up_to_date && f->permit == MAINTENANCE_OWN;

    rd_assert(m->last_action < MAINTENANCE_TAKE_PERMIT || m->last_action == MAINTENANCE_BACK_OFF);
    m->is_resumed = m->is_resumed && !maintenance_has_ended(f);
    m->is_manual = m->is_manual && m->is_resumed;
    m->was_drained = m->is_resumed ? m->was_drained : f->is_drained;
    if (obstacle == MAINTENANCE_POLL && !f->must_abort) {
        m->has_handed_over = m->quorum_confirmed = false;
        m->no_work_yet = !must_stay_in_maintenance(m);
        m->survives_boot = m->survives_boot && m->is_resumed;
        return enter_phase(m, MAINTENANCE_EMPTYING, MAINTENANCE_TAKE_PERMIT);
    }
    if (is_own &&
        !must_stay_in_maintenance(m)) { /* after a kill, or a write whose outcome was unknown */
        return undo_drain_and_permit(m, f);
    }
    const bool gives_up = (f->has_timed_out || f->must_abort) && obstacle != MAINTENANCE_REFUSE;
    return gives_up ? MAINTENANCE_GIVE_UP : obstacle;
}

/* Returns the next action after the attempt to take lost services back. The permit is returned if
 * possible before the command fails, because the broken members need it for their repair. */
static enum maintenance_action finish_service_take_back(struct maintenance *m,
                                                        const struct maintenance_facts *f)
{
    const bool has_tried = m->last_action == MAINTENANCE_RETURN_PERMIT;

    if (must_stay_in_maintenance(m) || has_to_undrain(m, f)) {
        return MAINTENANCE_FAIL_LOST;
    }
    m->survives_boot = f->permit == MAINTENANCE_OWN && !(has_tried && f->last_action_ok);
    if (!m->survives_boot ||
        ((f->has_timed_out || f->must_abort) && (has_tried || !f->is_up_to_date))) {
        return MAINTENANCE_FAIL_LOST;
    }
    return f->is_up_to_date ? MAINTENANCE_RETURN_PERMIT : MAINTENANCE_AWAIT_RAFTD;
}

/* Returns the next action to take back the services that no standby has kept: undrain, then reclaim
 * their locks. The locks have to be requested, because after the undrain this member is last in the
 * queue, behind the standbys that have failed. */
static enum maintenance_action take_back_services(struct maintenance *m,
                                                  const struct maintenance_facts *f)
{
    rd_assert(m->phase == MAINTENANCE_EMPTYING ||
              (m->phase == MAINTENANCE_RESCUING && m->survives_boot));
    m->phase = MAINTENANCE_RESCUING;
    m->survives_boot = true;
    if (has_to_undrain(m, f) && m->last_action != MAINTENANCE_UNDRAIN) {
        return MAINTENANCE_UNDRAIN;
    }
    const bool can_reclaim = !f->is_drained && !f->has_timed_out && !f->must_abort;

    return can_reclaim && f->worst_lock_state == MAINTENANCE_LOST ? MAINTENANCE_RECLAIM
                                                                  : finish_service_take_back(m, f);
}

static enum maintenance_action begin_work(struct maintenance *m)
{
    rd_assert(m->phase == MAINTENANCE_EMPTYING && (m->quorum_confirmed || m->command_ran));
    m->phase = MAINTENANCE_WORKING;
    m->no_work_yet = false;
    m->is_manual |= !m->has_command && !m->reboots;
    m->survives_boot = m->is_manual;
    return m->has_command && !m->command_ran ? MAINTENANCE_RUN
           : m->reboots                      ? MAINTENANCE_REBOOT
                                             : MAINTENANCE_LEAVE_OPEN;
}

/* Returns the next action while an application is tried on this member after it has failed on
 * another leader (M12). If it ends here too, it does not need this member, and the maintenance
 * continues. */
static enum maintenance_action try_application_here(struct maintenance *m,
                                                    const struct maintenance_facts *f)
{
    rd_assert(!m->force);
    if (f->exec_stability != EXEC_RESTARTS) {
        return f->is_leader && f->exec_stability == EXEC_PROVING ? MAINTENANCE_AWAIT_EXEC
                                                                 : take_back_services(m, f);
    }
    m->app_failed_here_too = true;
    m->tries_app_here = m->has_handed_over = false;
    return MAINTENANCE_POLL;
}

/* Returns the action that waits for the applications on the new leader or takes the leadership
 * back, or MAINTENANCE_POLL if no application needs this member. */
static enum maintenance_action await_stable_application(struct maintenance *m,
                                                        const struct maintenance_facts *f)
{
    if (m->force || f->is_leader) {
        return MAINTENANCE_POLL;
    }
    m->tries_app_here = f->exec_stability == EXEC_RESTARTS;
    return m->tries_app_here                   ? MAINTENANCE_TAKE_LEAD
           : f->exec_stability == EXEC_PROVING ? MAINTENANCE_AWAIT_EXEC
                                               : MAINTENANCE_POLL;
}

/* Returns the next action after all locks have moved: confirm the quorum, hand over the leadership,
 * and begin the work. The quorum is confirmed again after each wait. */
static enum maintenance_action hand_over_and_begin_work(struct maintenance *m,
                                                        const struct maintenance_facts *f)
{
    const enum maintenance_action for_exec = await_stable_application(m, f);

    if (for_exec != MAINTENANCE_POLL) {
        m->quorum_confirmed = false;
        return for_exec;
    }
    if (!m->quorum_confirmed) {
        m->has_rechecked = false;
        return MAINTENANCE_CONFIRM;
    }
    if (f->quorum != MAINTENANCE_SPARE && !m->force) {
        return MAINTENANCE_AWAIT_QUORUM;
    }
    if (f->is_leader && !m->has_handed_over) {
        m->has_handed_over = true;
        m->quorum_confirmed = false;
        return MAINTENANCE_HAND_OVER;
    }
    if (f->is_leader && f->has_successor && !m->force) { /* so no other instance has been tried */
        return undo_drain_and_permit(m, f);
    }
    if (take_recheck_if_due(m, f)) {
        m->quorum_confirmed = false;
        return MAINTENANCE_CONFIRM;
    }
    return begin_work(m);
}

static enum maintenance_action move_services_away(struct maintenance *m,
                                                  const struct maintenance_facts *f)
{
    const enum maintenance_action obstacle = act_for_obstacle(m, f);

    rd_assert(!m->command_ran || (m->has_command && m->reboots));
    m->quorum_confirmed |= m->last_action == MAINTENANCE_CONFIRM && f->last_action_ok;
    if (has_stopped_raftd(m, f)) {
        m->quorum_confirmed = false;
        return f->must_abort                  ? undo_drain_and_permit(m, f)
               : obstacle == MAINTENANCE_POLL ? begin_work(m)
                                              : obstacle;
    }
    if (f->is_up_to_date && f->worst_lock_state == MAINTENANCE_LOST) {
        return take_back_services(m, f);
    }
    if (!f->is_up_to_date && !f->has_timed_out && !f->must_abort) {
        m->quorum_confirmed = false;
        return MAINTENANCE_AWAIT_RAFTD;
    }
    if (f->must_abort || f->attempt_expired || obstacle != MAINTENANCE_POLL ||
        f->permit != MAINTENANCE_OWN) {
        return undo_drain_and_permit(m, f);
    }
    if (!f->is_drained) {
        return MAINTENANCE_DRAIN;
    }
    if (f->worst_lock_state != MAINTENANCE_CLEAR) {
        m->quorum_confirmed = false;
        return MAINTENANCE_AWAIT_MOVES;
    }
    return m->tries_app_here ? try_application_here(m, f) : hand_over_and_begin_work(m, f);
}

/* Returns the next action after the maintenance command or `systemctl reboot` has ended. A killed
 * systemctl may still have succeeded, because the shutdown that it requested can kill it. */
static enum maintenance_action next_action_after_work(struct maintenance *m,
                                                      const struct maintenance_facts *f)
{
    const bool has_rebooted = m->last_action == MAINTENANCE_REBOOT;
    const bool may_go_down =
        f->last_action_ok || f->host_shuts_down || f->must_abort || f->program_was_killed;

    rd_assert(has_rebooted ? m->reboots : m->last_action == MAINTENANCE_RUN && m->has_command);
    if (has_rebooted && !may_go_down && !m->is_manual) {
        m->reboot_failed = true;
        return enter_phase(m, MAINTENANCE_RETURNING, MAINTENANCE_POLL);
    }
    if (!f->last_action_ok && !(has_rebooted && f->host_shuts_down)) {
        /* A command that a shutdown has interrupted is treated like a power cut: the next boot ends
         * the maintenance. */
        m->survives_boot |= !(f->must_abort && (f->host_shuts_down || has_rebooted));
        return MAINTENANCE_FAIL_COMMAND;
    }
    if (m->reboots && !has_rebooted && !f->host_shuts_down) { /* the command may have taken long */
        m->command_ran = m->is_resumed = true;
        m->has_handed_over = m->quorum_confirmed = false;
        return enter_phase(m, MAINTENANCE_EMPTYING, MAINTENANCE_POLL);
    }
    if (m->reboots && !has_rebooted) {
        return MAINTENANCE_REBOOT;
    }
    if (m->is_manual) {
        return MAINTENANCE_LEAVE_OPEN;
    }
    if (has_rebooted || f->host_shuts_down) {
        return MAINTENANCE_LEAVE_TO_BOOT;
    }
    return enter_phase(m, MAINTENANCE_RETURNING, MAINTENANCE_POLL);
}

/* Returns the next action that brings the member back after the work: check, undrain, wait, and
 * return the permit. The wait for the lock queues follows the undrain, because a drained candidate
 * does not report whether it is ready. */
static enum maintenance_action return_to_service(struct maintenance *m,
                                                 const struct maintenance_facts *f)
{
    rd_assert(m->last_action != MAINTENANCE_CHECK || m->has_check);
    m->has_passed_check =
        m->last_action == MAINTENANCE_CHECK ? f->last_action_ok : m->has_passed_check;
    m->has_rechecked &= m->last_action == MAINTENANCE_CHECK;
    if (f->must_abort) {
        return MAINTENANCE_ABANDON;
    }
    if (!f->is_up_to_date || !f->can_write) {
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
    if (!f->rejoined_lock_queues) {
        return MAINTENANCE_AWAIT_QUEUES;
    }
    if (f->lacks_clients) {
        return MAINTENANCE_AWAIT_CLIENTS;
    }
    if (obstacle_is_in_set(f->obstacles, OBSTACLE_CHECK)) {
        return MAINTENANCE_AWAIT_HOST;
    }
    return m->has_check && take_recheck_if_due(m, f) ? MAINTENANCE_CHECK
                                                     : MAINTENANCE_RETURN_PERMIT;
}

enum maintenance_action maintenance_next_action(struct maintenance *m,
                                                const struct maintenance_facts *f)
{
    typedef enum maintenance_action phase_fn(struct maintenance *,
                                             const struct maintenance_facts *);
    static phase_fn *const phases[] = {[MAINTENANCE_WAITING] = wait_or_take_permit,
                                       [MAINTENANCE_EMPTYING] = move_services_away,
                                       [MAINTENANCE_RETREATING] = undo_drain_and_permit,
                                       [MAINTENANCE_RESCUING] = take_back_services,
                                       [MAINTENANCE_WORKING] = next_action_after_work,
                                       [MAINTENANCE_RETURNING] = return_to_service};

    rd_assert(m->last_action < MAINTENANCE_REFUSE); /* the maintenance has not ended */
    m->last_action = phases[m->phase](m, f);
    return m->last_action;
}

/* Returns true if the next action depends on the slow checks. They run again before the quorum is
 * confirmed, so that the result about the quorum is the newest fact. */
bool maintenance_needs_slow_checks(struct maintenance m, const struct maintenance_facts *f)
{
    if (has_stopped_raftd(&m, f)) {
        return true;
    }
    const enum maintenance_action act = maintenance_next_action(&m, f);
    return act == MAINTENANCE_TAKE_PERMIT || act == MAINTENANCE_CONFIRM ||
           (act == MAINTENANCE_CHECK && m.has_passed_check) ||
           (act == MAINTENANCE_RETURN_PERMIT && m.phase == MAINTENANCE_RETURNING);
}

bool maintenance_resume_at_boot(struct maintenance *m, bool is_new_boot)
{
    m->phase = MAINTENANCE_RETURNING;
    return is_new_boot && !m->survives_boot;
}
