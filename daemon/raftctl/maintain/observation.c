#include "raftctl/maintain/observation.h"

#include "base/minmax.h"
#include "base/shell.h"
#include "client/answer.h"
#include "client/output.h"
#include "client/progress_line.h"
#include "client/wait.h"
#include "raftctl/maintain/host.h"
#include "raftctl/maintain/rules/quorum.h"
#include "raftctl/maintain/start_check.h"

void observation_done(struct observation *l)
{
    drain_done(&l->drain);
    permit_view_done(&l->view);
    clients_done(&l->clients);
    buf_done(&l->reboot_blocker);
    buf_done(&l->restart_problem);
    buf_done(&l->start_check_error);
    buf_done(&l->check_failure);
}

/* ---- The quorum ---- */

static enum quorum_without_member observe_quorum(struct observation *l)
{
    const enum quorum_without_member quorum = quorum_without_self(&l->view.cluster, l->probe_index);

    if (quorum != MAINTENANCE_UNCONFIRMED) {
        l->quorum_deadline = 0;
        return quorum;
    }
    l->quorum_deadline =
        l->quorum_deadline ? l->quorum_deadline : ctl_deadline_in(l->drain.ctl->timeout_ms);
    return mono_now_ms() < l->quorum_deadline ? quorum : MAINTENANCE_NEEDED;
}

enum { UNSTEADY_PROOFS = 60 }; /* 5 minutes */

uint64_t observation_unsteady_wait_ms(void)
{
    return UNSTEADY_PROOFS * drain_min_uptime_ms();
}

static void observe_quorum_risks(struct observation *l, struct maintenance_facts *f)
{
    f->quorum_risks = quorum_risks_of_stop(&l->view.cluster);
    if (!l->unsteady_wait_ends_at && obstacle_is_in_set(f->quorum_risks, OBSTACLE_UNSTEADY)) {
        l->unsteady_wait_ends_at = ctl_deadline_in(observation_unsteady_wait_ms());
    }
    f->unsteady_wait_expired =
        l->unsteady_wait_ends_at && mono_now_ms() >= l->unsteady_wait_ends_at;
}

/* Waits until the leader has no handover under way. Only the leader knows of its handover, and it
 * answers no membership change until that has ended. So this requests a change that every raftd
 * refuses: the promotion of a member that does not exist. */
int observation_await_handover(struct observation *l, struct ctl_error *e)
{
    struct admin_request req = {.command = "promote", .member_id = UINT32_MAX};

    while (cluster_view_find_member(&l->view.cluster, req.member_id)) {
        req.member_id--;
    }
    const int code = drain_send_command(&l->drain, req, e);
    return ctl_is_transient_error(code) ? code : 0;
}

/* ---- The lock queues ---- */

/* a member's status in a lock's queue; the numbers are stored in the record */
enum queue_status { OUTSIDE, LISTED, STANDBY, PASSES_CHECK };

static enum queue_status queue_status_of(const struct listed_lock *lock, uint32_t member)
{
    if (lock->holder_member == member) {
        return PASSES_CHECK;
    }
    if (!listed_count_standbys_on(lock, member)) {
        return listed_count_waiters_on(lock, member) ? LISTED : OUTSIDE;
    }
    return listed_find_unready_host(lock, member) ? STANDBY : PASSES_CHECK;
}

/* Records the status that this member has to regain in the queue of each service lock. A holder
 * only has to return as a standby, because some checks can pass only on the holder. Other
 * candidates, such as jobs, are not expected to return. */
void observation_record_queues(struct observation *l)
{
    for (uint32_t i = 0; i < l->drain.all_locks.count; i++) {
        const struct listed_lock *lock = &l->drain.all_locks.locks[i];
        const enum queue_status now = queue_status_of(lock, l->drain.member);
        const enum queue_status wanted = lock->holder_member == l->drain.member ? STANDBY
                                         : now == PASSES_CHECK                  ? now
                                                                                : LISTED;

        if (lock->is_service && now != OUTSIDE) {
            (void)json_object_set_new(
                l->lock_queues, lock->printable_name,
                ctl_json_number(
                    max_u64(wanted, answer_number(l->lock_queues, lock->printable_name, 0))));
        }
    }
}

/* Returns the name of a lock in whose queue this member has not regained its status, or NULL if it
 * is back in all queues. The list of locks omits the end of a long queue, and the members that a
 * pause keeps out, so those do not count as missing. A stored record may lack the statuses. */
static const char *find_queue_not_rejoined(const struct observation *l)
{
    const char *name;
    json_t *value;

    json_object_foreach(l->lock_queues, name, value)
    {
        const struct listed_lock *lock = locks_view_find(&l->drain.all_locks, name);
        const bool may_be_hidden = (lock->is_paused || lock->is_waiting_truncated) &&
                                   !listed_find_unready_host(lock, l->drain.member);

        if (queue_status_of(lock, l->drain.member) < answer_number(l->lock_queues, name, LISTED) &&
            !may_be_hidden) {
            return name;
        }
    }
    return NULL;
}

bool observation_rejoined_queues(const struct observation *l)
{
    return !find_queue_not_rejoined(l);
}

static const struct listed_unready_host *own_unready_candidate(const struct observation *l,
                                                               const char *name)
{
    return listed_find_unready_host(locks_view_find(&l->drain.all_locks, name), l->drain.member);
}

void observation_put_missing_queue(const struct observation *l, struct buf *out)
{
    const char *name = find_queue_not_rejoined(l);
    const struct listed_unready_host *host = own_unready_candidate(l, name);

    buf_printf(out, "this member is not %s %s",
               host && host->unready_state < LISTED_OUT ? "fit for" : "back in the queue of", name);
    if (!host) {
        buf_put_str(out, ": no candidate runs here");
    } else if (host->why) {
        terminal_printf(out, ": %s", host->why);
    }
}

void observation_put_queue_wait(const struct observation *l, struct buf *out)
{
    observation_put_missing_queue(l, out);
    if (!own_unready_candidate(l, find_queue_not_rejoined(l))) {
        buf_put_str(out, ". If that is intended, run raftctl undrain");
    }
}

void observation_warn_of_pauses(const struct observation *l)
{
    for (uint32_t i = 0; i < l->drain.all_locks.count; i++) {
        const struct listed_lock *lock = &l->drain.all_locks.locks[i];

        if (lock->paused_on_member && lock->paused_on_member == l->drain.member) {
            ctl_warn("maintain",
                     "%s is paused on this member, so no other host takes it. After the "
                     "maintenance, its units stay down until you start them or run raftctl "
                     "resume %s",
                     lock->printable_name,
                     shell_quote(cursor_over(lock->name->data, lock->name->size), "-- ").text);
        }
    }
}

/* Returns true and sets `why` if a paused lock's data may be under repair on this member. A holder
 * here would make the member wait anyway, but the holder may have ended. If the lock had no holder
 * when it was paused, the repair can be on any member. */
static bool has_lock_paused_for_repair(const struct observation *l, struct buf *why)
{
    for (uint32_t i = 0; i < l->drain.all_locks.count; i++) {
        const struct listed_lock *lock = &l->drain.all_locks.locks[i];
        const uint32_t place =
            lock->paused_on_member ? lock->paused_on_member : lock->last_holder_member;

        if (lock->is_paused && !lock->fence && (!place || place == l->drain.member)) {
            buf_printf(why,
                       "%s is paused, so a reboot could interrupt its repair. raftctl resume %s "
                       "ends that",
                       lock->printable_name,
                       shell_quote(cursor_over(lock->name->data, lock->name->size), "-- ").text);
            return true;
        }
    }
    return false;
}

uint32_t observation_find_drained_member(const struct observation *l)
{
    const uint32_t permitted = l->view.ownership == MAINTENANCE_TAKEN ? l->view.permit.member : 0;

    for (uint32_t i = 0; i < l->drain.all_locks.count; i++) {
        const struct listed_lock *lock = &l->drain.all_locks.locks[i];

        for (const struct listed_unready_host *h = lock->unready_hosts;
             h < lock->unready_hosts + lock->unready_count; h++) {
            if (h->unready_state == LISTED_DRAINED && h->member != l->drain.member &&
                h->member != permitted && cluster_view_find_member(&l->view.cluster, h->member)) {
                return h->member;
            }
        }
    }
    return 0;
}

/* ---- The applications of the leader ---- */

enum {
    TURN_MS = 3000,     /* time for a waiting member to take a free permit */
    RESCUED_PROOFS = 6, /* 30 s, in which an operator starts the repair of the other hosts */
};

/* Collects the facts about a member's applications for duties.h. `waited_ms` is 0 just after the
 * turn of another member, because the instance there may not have started yet. */
static struct application_move_facts collect_application_facts(const struct observation *l,
                                                               uint32_t member)
{
    const mono_ms now = mono_now_ms();

    return (struct application_move_facts){
        .cluster = &l->view.cluster,
        .applications = applications_view_decode(&l->view.cluster),
        .departing_id = member,
        .may_stop_services = drain_may_stop_services(&l->drain),
        .now = now,
        .min_uptime_ms = drain_min_uptime_ms(),
        .waited_ms = l->command_began_at && now >= l->yield_until ? now - l->command_began_at : 0};
}

enum obstacle observe_standby_obstacle(struct observation *l, uint32_t member)
{
    const struct application_move_facts facts = collect_application_facts(l, member);

    l->application_obstacle = duties_find_obstacle(&facts);
    return l->application_obstacle.obstacle;
}

/* Lets members that need a repair go first for `ms`, but leaves half of --wait-timeout for this
 * member's own attempt. */
static void let_others_go_first(struct observation *l, uint64_t ms)
{
    const uint64_t limit_ms = options_number(l->drain.inv, OPT_WAIT_TIMEOUT, UINT64_MAX);

    l->yield_until = min_u64(ctl_deadline_in(ms), l->command_began_at + limit_ms / 2);
}

/* Starts the wait for the permit, in which members that need a repair go first. That period is
 * longer if the last attempt had to take a service back (`has_rescued`), because raftd forgets the
 * failure of an application after 10 minutes, and that of a lock at once. */
void observation_begin_waiting(struct observation *l, bool has_rescued)
{
    l->command_began_at = mono_now_ms();
    l->took_service_back = has_rescued;
    let_others_go_first(l,
                        max_u64(TURN_MS, has_rescued ? RESCUED_PROOFS * drain_min_uptime_ms() : 0));
}

void observe_applications(struct observation *l, const struct maintenance *m,
                          struct maintenance_facts *f)
{
    if (!f->is_up_to_date || m->phase > MAINTENANCE_EMPTYING) {
        return;
    }
    f->obstacles |=
        obstacle_bit_if(!m->tries_app_here, observe_standby_obstacle(l, l->drain.member));
    if (m->phase == MAINTENANCE_EMPTYING) {
        const struct application_move_facts facts = collect_application_facts(l, l->drain.member);

        f->exec_stability =
            (m->tries_app_here ? duties_check_run_here
                               : duties_check_run_on_leader)(&l->applications, &facts);
        f->has_successor = l->applications.has_successor;
    } else if (f->permit == MAINTENANCE_TAKEN) {
        let_others_go_first(l, TURN_MS);
    } else if ((f->permit == MAINTENANCE_FREE || (m->is_resumed && m->no_work_yet)) && !m->force &&
               mono_now_ms() < l->yield_until) {
        f->obstacles |= obstacle_bit_if(
            l->took_service_back || l->application_obstacle.others_need_repair, OBSTACLE_TURN);
    }
}

/* ---- All facts ---- */

static bool was_stopped_on_purpose(struct observation *l, const char *name)
{
    return drain_may_stop_services(&l->drain) &&
           !drain_find_or_add_lock(&l->drain, name)->move_progress.had_standby;
}

/* Flags as lost each recorded lock that is free while this member's candidate is drained, and
 * returns true if there is one. An earlier command may have moved the lock, or its holder may have
 * failed since the drain. */
static bool flag_lost_locks(struct observation *l)
{
    bool is_found = false;
    const char *name;
    json_t *value;

    json_object_foreach(l->lock_queues, name, value)
    {
        const struct listed_unready_host *host = own_unready_candidate(l, name);

        if (!locks_view_find(&l->drain.all_locks, name)->fence && !l->drain.inv->given[OPT_FORCE] &&
            host && host->unready_state == LISTED_DRAINED && !was_stopped_on_purpose(l, name)) {
            drain_find_or_add_lock(&l->drain, name)->move_progress =
                (struct lock_move_progress){.member_held_lock = true, .had_standby = true};
            is_found = true;
        }
    }
    return is_found;
}

static int check_lost_locks(struct observation *l)
{
    struct drain *d = &l->drain;

    if (drain_list_locks(d, &l->error)) {
        return l->error.code;
    }
    d->locks_state = MAINTENANCE_CLEAR;
    DRAIN_FOREACH (row, d) {
        d->locks_state = drain_lock_is_lost(d, row) ? MAINTENANCE_LOST : d->locks_state;
    }
    return 0;
}

/* Polls the locks as far as the phase needs them. Before the permit is taken, each poll discards
 * the results of the previous one, because no lock has moved yet. */
static int observe_locks(struct observation *l, enum maintenance_phase phase)
{
    if (phase != MAINTENANCE_EMPTYING) {
        l->drain.obstacles = 0;
    }
    if (phase == MAINTENANCE_RETURNING) {
        return drain_list_locks(&l->drain, &l->error);
    }
    if (phase == MAINTENANCE_WAITING) {
        drain_forget_locks(&l->drain);
        return l->view.ownership == MAINTENANCE_TAKEN
                   ? 0
                   : drain_poll_and_move_locks(&l->drain, &l->error);
    }
    if (phase != MAINTENANCE_EMPTYING) {
        return phase == MAINTENANCE_RESCUING ? check_lost_locks(l) : 0;
    }
    const int code = drain_poll_and_move_locks(&l->drain, &l->error);
    return code == 0 && flag_lost_locks(l) ? drain_poll_and_move_locks(&l->drain, &l->error) : code;
}

static int read_permit_within(struct observation *l, uint32_t ms)
{
    return permit_read(l->drain.ctl, (struct admin_request){.timeout_ms = ms}, &l->view, &l->error);
}

/* Reads the permit and the cluster's status. Without a quorum, the read takes its whole timeout, so
 * a short attempt comes first, after which the user sees why the command waits. */
static int read_permit(struct observation *l)
{
    const uint32_t timeout_ms = drain_request_timeout_ms(&l->drain);

    if (l->error.code || timeout_ms <= PROGRESS_NO_REPORT_MS || l->drain.inv->given[OPT_DRY_RUN]) {
        return read_permit_within(l, timeout_ms);
    }
    const int code = read_permit_within(l, PROGRESS_NO_REPORT_MS);
    if (!ctl_is_transient_error(code) || !l->view.cluster.status_json) {
        return code;
    }
    ctl_note(l->drain.ctl, "waiting: " OUT_OF_TOUCH, l->error.message);
    return read_permit_within(l, drain_request_timeout_ms(&l->drain));
}

void observe_cluster(struct observation *l, enum maintenance_phase phase,
                     struct maintenance_facts *f)
{
    const int code = read_permit(l);
    const struct cluster_view *v = &l->view.cluster;
    const struct member_view *self = cluster_view_find_member(v, v->self_id);
    const bool is_one_of_few = v->is_voter && v->voter_count < 3;
    const bool waives_quorum = is_one_of_few && l->drain.inv->given[OPT_FEW_VOTERS];

    l->last_permit_holder =
        l->view.ownership == MAINTENANCE_TAKEN ? l->view.permit.member : l->last_permit_holder;
    f->raftd_is_down = !v->status_json;
    l->drain.member = v->self_id;
    l->drain.leader = v->leader;
    l->drain.is_drained = f->is_drained = v->is_drained;
    f->has_few_voters = is_one_of_few && !waives_quorum;
    observe_quorum_risks(l, f);
    f->lacks_clients = false;
    f->obstacles = 0;
    l->error.code = code ? code : observe_locks(l, phase);
    f->is_up_to_date = l->error.code == 0;
    if (f->is_up_to_date) {
        f->can_write = !self || self->can_write;
        f->is_leader = v->leader == v->self_id;
        f->other_is_drained = observation_find_drained_member(l) != 0;
        f->rejoined_lock_queues = phase == MAINTENANCE_RETURNING && observation_rejoined_queues(l);
        f->permit = l->view.ownership;
        f->quorum = waives_quorum ? MAINTENANCE_SPARE : observe_quorum(l);
        f->worst_lock_state = l->drain.locks_state;
        f->obstacles = l->drain.obstacles;
    }
}

enum { CHECK_AGAIN_MS = 10 };

/* Asks raftd whether it could restart. For that, raftd dials the other members and lets them dial
 * back. */
static json_t *request_config_check(struct observation *l, struct ctl_error *e)
{
    mono_ms report_at = mono_now_ms() + PROGRESS_NO_REPORT_MS;

    for (;;) {
        json_t *answer =
            drain_request(&l->drain, (struct admin_request){.command = "check-config"}, e);

        if (!answer_is_true(answer, "pending") || !wait_before_retry(UINT64_MAX, CHECK_AGAIN_MS)) {
            return answer;
        }
        json_decref(answer);
        if (mono_now_ms() >= report_at && !l->restart_problem.size) {
            ctl_note(l->drain.ctl, "checking that the other members can connect again ...");
            report_at = UINT64_MAX;
        }
    }
}

static bool find_restart_problem(struct observation *l, bool reboots, bool *has_mistake)
{
    struct ctl_error e = {0};
    json_t *answer = request_config_check(l, &e);
    const char *mistake = answer_text(answer, "mistake"), *refusal = answer_text(answer, "refusal");

    l->restart_problem.size = 0;
    *has_mistake = mistake != NULL;
    if (mistake) {
        terminal_printf(&l->restart_problem, "raftd would not start again: %s", mistake);
    } else if (refusal) {
        terminal_printf(&l->restart_problem, "this member might not return after a restart: %s",
                        refusal);
    } else if (!answer) {
        terminal_printf(&l->restart_problem, "raftd has not said whether it would start again: %s",
                        e.message);
    } else if (answer_is_true(answer, "pending")) {
        buf_put_str(&l->restart_problem, "the check of the links was interrupted");
    } else if (reboots) {
        host_check_raftd_enabled(&l->restart_problem);
    }
    json_decref(answer);
    return l->restart_problem.size;
}

/* Returns the set of obstacles to a restart of raftd, as reported by the running raftd and by the
 * installed programs. */
static uint32_t find_restart_obstacles(struct observation *l, bool reboots)
{
    bool has_mistake;
    const bool may_not_return = find_restart_problem(l, reboots, &has_mistake);
    const enum start_check_result result =
        l->drain.inv->given[OPT_STOP_SERVICES]
            ? START_ACCEPTED
            : start_check_all_programs(&l->drain, has_mistake, &l->start_check_error);

    if (result == START_UNKNOWN && !may_not_return) {
        buf_put_str(&l->restart_problem, buf_str(&l->start_check_error));
    }
    return obstacle_bit_if(l->restart_problem.size, OBSTACLE_NO_RETURN) |
           obstacle_bit_if(result == START_REFUSED, OBSTACLE_REFUSED_START);
}

static bool find_reboot_blocker(struct observation *l, const struct maintenance_facts *f)
{
    struct ctl_error e;

    if (!f->raftd_is_down && drain_list_locks(&l->drain, &e)) {
        buf_printf(&l->reboot_blocker, "raftd has not said whether a lock is paused: %s",
                   e.message);
        return true;
    }
    return has_lock_paused_for_repair(l, &l->reboot_blocker) ||
           host_has_reboot_blocker(&l->reboot_blocker);
}

/* Runs the checks of the host, and adds their obstacles to the facts. No standing check runs
 * between the user's command and the reboot, because the command may have stopped an application.
 * The slowest checks come first, so that the other facts are not old at the end. */
void observe_host_checks(struct observation *l, const struct maintenance *m,
                         struct maintenance_facts *f)
{
    const bool returns = m->phase == MAINTENANCE_RETURNING;

    l->reboot_blocker.size = l->check_failure.size = 0;
    if (returns || !m->command_ran) {
        const bool passes =
            host_run_standing_checks(&l->drain, returns ? "after" : "before", &l->check_failure);

        f->obstacles |= obstacle_bit_if(!passes, OBSTACLE_CHECK);
    }
    if (!returns && !f->raftd_is_down) {
        f->obstacles |= find_restart_obstacles(l, m->reboots);
    }
    if (m->reboots && !returns) {
        f->obstacles |= obstacle_bit_if(find_reboot_blocker(l, f), OBSTACLE_BUSY);
    }
}
