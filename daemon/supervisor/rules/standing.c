#include "supervisor/rules/standing.h"

#include <string.h>

#include "base/human.h"
#include "base/minmax.h"
#include "supervisor/rules/messages.h"

enum {
    PAUSE_MS_MIN = 1000,
    PAUSE_MS_MAX = 60000, /* a holder that has run this long resets the back-off */
    PREFER_DOUBLINGS_MAX = 7,
    LAST_RESORT_MS = 250, /* time between two requests of a host that would give way */
};

void standing_record_drain_and_pause(const struct step *x)
{
    const struct query_answer *a = &x->event->answer;

    x->supervisor->is_drained = a->is_drained;
    x->supervisor->is_shutdown = a->is_shutdown;
    x->supervisor->is_paused_here = a->is_paused_here;
    STEP_PRINT(x->supervisor->pause_description, "%s",
               a->pause_description ? a->pause_description : "");
}

bool standing_is_paused_elsewhere(const struct supervisor *s)
{
    return s->pause_description[0] && !s->is_paused_here;
}

const char *standing_why_drained(const struct supervisor *s)
{
    return standing_is_paused_elsewhere(s) ? s->pause_description
           : s->is_shutdown                ? "this host or the cluster is shutting down"
                                           : "this member is drained. raftctl undrain ends that";
}

static void record_check_passed(const struct step *x, bool is_proof)
{
    if (is_proof && !x->supervisor->has_passed_as_standby) {
        x->supervisor->has_passed_as_standby = true;
        deadline_renew_now(&x->tenure->deadline);
    }
}

/* Records the result of the standby's check from an EVENT_FITNESS. A changed result is reported to
 * raftd at once. */
static void record_check_result(const struct step *x)
{
    struct supervisor *s = x->supervisor;
    const char *check_error = x->event->check_error ? x->event->check_error : "";

    record_check_passed(x, x->event->has_check_passed);
    if (strncmp(check_error, s->check_error, sizeof s->check_error - 1) != 0) {
        STEP_PRINT(s->check_error, "%s", check_error);
        s->has_printed_check_error &= check_error[0] != 0;
        x->tenure->fit_since = x->now;
        deadline_renew_now(&x->tenure->deadline);
    }
}

void standing_mark_turn_failed(const struct step *x)
{
    const bool is_refuted = x->supervisor->holder_turn == TRIAL_REFUTED ||
                            (!x->tenure->became_ready_at && !x->supervisor->check_error[0]);

    x->supervisor->holder_turn = is_refuted ? TRIAL_REFUTED : TRIAL_FAILED;
}

void standing_allow_new_turn(const struct step *x)
{
    x->tenure->check_failure = FAILURE_NONE;
    if (x->supervisor->holder_turn) {
        x->supervisor->holder_turn = TRIAL_OPEN;
        x->tenure->better_candidate_since = 0;
        deadline_renew_now(&x->tenure->deadline);
    }
}

/* Gives this host another turn as a holder when its check recovers. A host that --ready has kept
 * out of the queue also gets one, because it has to leave again if the check fails. */
static void allow_turn_on_recovery(const struct step *x)
{
    struct supervisor *s = x->supervisor;

    if (s->holder_turn == TRIAL_REFUTED && x->event->has_check_failed) {
        s->holder_turn = TRIAL_FAILED;
    }
    if ((s->holder_turn == TRIAL_FAILED && x->event->has_check_passed) ||
        (s->settings.has_ready_script && x->event->fitness.status == FITNESS_UNFIT)) {
        standing_allow_new_turn(x);
    }
}

/* Records what fails to stop on this host, and reports a change to raftd at once (S6). */
static void record_stuck_unit(const struct step *x)
{
    const char *leftover = x->event->stuck_unit_text ? x->event->stuck_unit_text : "";

    if (strncmp(leftover, x->supervisor->stuck_unit_text,
                sizeof x->supervisor->stuck_unit_text - 1) != 0) {
        STEP_PRINT(x->supervisor->stuck_unit_text, "%s", leftover);
        deadline_renew_now(&x->tenure->deadline);
    }
}

/* Confirms to raftd that this standby can take a planned move, once its fresh check has passed
 * (A10). A host that has got no answer is unfit, and confirms nothing. */
static void confirm_planned_move(const struct step *x)
{
    struct supervisor *s = x->supervisor;

    if (s->answered_consultation != s->consultation_number &&
        x->event->answered_consultation == s->consultation_number &&
        x->event->fitness.status == FITNESS_FIT) {
        s->answered_consultation = s->consultation_number;
        x->tenure->confirmed_move_id = x->tenure->planned_move_id;
        deadline_renew_now(&x->tenure->deadline);
    }
}

/* Records whether this member leads. A candidate whose member has become the leader requests the
 * lock at once. */
static void record_leadership(const struct step *x)
{
    if (x->tenure->is_member_leader != x->event->is_member_leader) {
        x->tenure->is_member_leader = x->event->is_member_leader;
        x->tenure->move_backoff = (struct retry){0};
        deadline_renew_now(&x->tenure->deadline);
    }
}

struct host_fitness standing_handle_fitness(const struct step *x)
{
    struct supervisor *s = x->supervisor;

    record_check_result(x);
    record_leadership(x);
    allow_turn_on_recovery(x);
    record_stuck_unit(x);
    confirm_planned_move(x);
    s->failure_backoff.at = x->now < s->failure_backoff.at ? s->failure_backoff.at : 0;
    if (s->is_drained) {
        return (struct host_fitness){.status = FITNESS_UNFIT, .why = standing_why_drained(s)};
    }
    if (x->event->fitness.status != FITNESS_UNFIT && s->failure_backoff.at) {
        return (struct host_fitness){FITNESS_UNFIT, s->unfit_text, s->public_unfit_text};
    }
    return x->event->fitness;
}

static void record_chosen_for_move(const struct step *x)
{
    if (x->event->answer.planned_move_id > x->tenure->planned_move_id) {
        x->tenure->planned_move_id = x->event->answer.planned_move_id;
        x->supervisor->consultation_number++;
    }
}

/* Starts a consultation of the provider if one is needed, and returns true until it has ended. It
 * precedes the request for the lock, because this host could not confirm a choice while its own
 * request is pending (A10). */
static bool awaits_retest_before_move(const struct step *x)
{
    if (x->supervisor->settings.retests_before_move && !x->tenure->has_begun_retest) {
        x->tenure->has_begun_retest = true;
        x->supervisor->consultation_number++;
    }
    return x->supervisor->answered_consultation != x->supervisor->consultation_number;
}

/* Requests a move of the lock to this member. Returns false if the provider has to answer first. */
static bool ask_for_lock(const struct step *x, const char *why)
{
    if (awaits_retest_before_move(x)) {
        return false;
    }
    STEP_NOTE(x, "this member %s, so it asks for the lock", why);
    step_send_query(x, (struct raftd_query){.type = QUERY_MOVE_LOCK,
                                            .lease = x->tenure->lease,
                                            .fence = x->event->answer.fence});
    return true;
}

/* Moves a lock that follows the leader to this member, if it leads. This is a planned move, so the
 * previous holder has not failed. raftd may refuse, and the request is then repeated with a
 * back-off. */
static void request_lock_if_leader(const struct step *x)
{
    const struct query_answer *a = &x->event->answer;
    struct tenure *t = x->tenure;

    if (!t->is_member_leader || a->holds_claim || a->is_asked_to_step_down ||
        x->supervisor->phase != PHASE_WAITING) {
        t->has_begun_retest = false;
        return;
    }
    if (x->now >= t->move_backoff.at) {
        if (!ask_for_lock(x, "leads")) {
            return;
        }
        (void)retry_later(&t->move_backoff, x->now, PAUSE_MS_MIN, PAUSE_MS_MAX);
    }
    t->has_begun_retest = false;
    deadline_renew_by(&t->deadline, t->move_backoff.at);
}

/* Requests the lock if this member is the preferred one and has been fit for long enough. The
 * request is repeated after the same time, because raftd may refuse. */
static void request_lock_if_preferred(const struct step *x)
{
    const struct query_answer *a = &x->event->answer;
    const uint64_t wait_ms = x->supervisor->settings.preferred_delay_ms
                             << min_u64(a->failures_on_member, PREFER_DOUBLINGS_MAX);
    struct tenure *t = x->tenure;

    if (!a->is_preferred || a->holds_claim || a->is_asked_to_step_down ||
        x->supervisor->check_error[0] || x->supervisor->holder_turn ||
        x->supervisor->phase != PHASE_WAITING) {
        t->has_begun_retest = false;
        return;
    }
    if (x->now >= t->fit_since + wait_ms) {
        if (!ask_for_lock(x, "is preferred")) {
            return;
        }
        t->fit_since = x->now;
    } else if (a->failures_on_member && !t->has_printed_prefer_delay) {
        t->has_printed_prefer_delay = true;
        STEP_NOTE(x,
                  "this member is preferred, but the service has failed here, so it asks for the "
                  "lock only in %s. raftctl transfer with --lock moves it now",
                  human_duration_text(t->fit_since + wait_ms - x->now).text);
    }
    t->has_begun_retest = false;
    deadline_renew_by(&t->deadline, t->fit_since + wait_ms);
}

void standing_handle_answer(const struct step *x)
{
    const struct query_answer *a = &x->event->answer;
    struct tenure *t = x->tenure;

    standing_record_drain_and_pause(x);
    if (!a->has_better_candidate) {
        t->better_candidate_since = 0;
    } else if (!t->better_candidate_since || !t->started_count) {
        t->better_candidate_since = x->now;
    }
    if (!a->holds_claim && !a->is_start_awaited) {
        standing_allow_new_turn(x);
    }
    if (x->supervisor->holder_turn ||
        (a->holds_claim && x->supervisor->check_error[0] && !t->has_become_ready)) {
        deadline_renew_by(&t->deadline, x->now + LAST_RESORT_MS);
    }
    /* If the lock was free, even the first result of the check counts as proof. */
    record_check_passed(x, a->holds_claim && !t->has_waited_in_queue &&
                               x->supervisor->settings.max_check_age_ms &&
                               !x->supervisor->check_error[0]);
    record_chosen_for_move(x);
    if (x->supervisor->settings.follows_leader) {
        request_lock_if_leader(x);
    } else {
        request_lock_if_preferred(x);
    }
}

/* Returns true if a better host has been waiting since before `began`, the start of the failed
 * check. An earlier check does not count, because the other host may pass only while this host
 * serves the address. If this host has passed as a standby, too, the other host's result may date
 * from the previous holder, so its maximum age is added. */
bool standing_must_give_way(const struct step *x, mono_ms began)
{
    const uint64_t trust_ms = x->supervisor->check_error[0] || x->supervisor->holder_turn
                                  ? 0
                                  : x->supervisor->settings.max_check_age_ms;

    return x->supervisor->settings.max_check_age_ms && x->tenure->better_candidate_since &&
           began >= x->tenure->better_candidate_since + trust_ms;
}

void standing_leave_queue(const struct step *x, const char *why, const char *public_why)
{
    x->supervisor->public_unfit_text = public_why;
    STEP_PRINT(x->supervisor->unfit_text, "%s", why);
    messages_print_unfit(x);
    deadline_renew_now(&x->tenure->deadline);
    x->tenure->will_rejoin = x->supervisor->phase != PHASE_OUTSIDE;
}

/* Resets the back-off after failures if this holder has run for long enough. */
static void reset_backoff_if_stable(const struct step *x)
{
    if (x->tenure->became_ready_at && x->now >= x->tenure->became_ready_at + PAUSE_MS_MAX) {
        x->supervisor->failure_backoff.last_delay_ms = 0;
    }
}

void standing_leave_with_backoff(const struct step *x, const char *why, const char *public_why)
{
    reset_backoff_if_stable(x);
    x->tenure->has_failed = true;
    standing_leave_queue(x, why, public_why);
}

void standing_prepare_rejoin(const struct step *x)
{
    struct supervisor *s = x->supervisor;

    if (x->tenure->has_failed) {
        (void)retry_later(&s->failure_backoff, x->now, PAUSE_MS_MIN, PAUSE_MS_MAX);
    } else {
        reset_backoff_if_stable(x);
        if (s->outcome.code && !s->unfit_text[0]) {
            STEP_NOTE(x, "%s", s->outcome.message);
        }
    }
    s->has_printed_waiting &= !x->tenure->started_count;
    s->wait_began_at = supervisor_has_started_program(s) ? x->now : s->wait_began_at;
    s->outcome = (struct supervisor_outcome){0};
}
