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
    const struct query_answer *a = &x->in->answer;

    x->s->is_drained = a->is_drained;
    x->s->is_paused_here = a->is_paused_here;
    STEP_PRINT(x->s->paused, "%s", a->pause ? a->pause : "");
}

bool standing_is_paused_elsewhere(const struct supervisor *s)
{
    return s->paused[0] && !s->is_paused_here;
}

const char *standing_why_drained(const struct supervisor *s)
{
    return standing_is_paused_elsewhere(s) ? s->paused
                                           : "this member is drained. raftctl undrain ends that";
}

static void record_check_passed(const struct step *x, bool is_proof)
{
    if (is_proof && !x->s->is_proven) {
        x->s->is_proven = true;
        deadline_ask_now(&x->t->deadline);
    }
}

/* Records the result of the standby's check from an EVENT_FITNESS. A changed result is reported to
 * raftd at once. */
static void record_check_result(const struct step *x)
{
    struct supervisor *s = x->s;
    const char *check_error = x->in->check_error ? x->in->check_error : "";

    record_check_passed(x, x->in->has_passed);
    if (strncmp(check_error, s->check_error, sizeof s->check_error - 1) != 0) {
        STEP_PRINT(s->check_error, "%s", check_error);
        s->has_printed_check_error &= check_error[0] != 0;
        x->t->fit_since = x->now;
        deadline_ask_now(&x->t->deadline);
    }
}

void standing_end_trial(const struct step *x)
{
    const bool is_refuted =
        x->s->trial == TRIAL_REFUTED || (!x->t->ran_at && !x->s->check_error[0]);

    x->s->trial = is_refuted ? TRIAL_REFUTED : TRIAL_FAILED;
}

void standing_open_trial(const struct step *x)
{
    x->t->failure = FAILURE_NONE;
    if (x->s->trial) {
        x->s->trial = TRIAL_OPEN;
        x->t->better_candidate_since = 0;
        deadline_ask_now(&x->t->deadline);
    }
}

/* Gives this host another turn as a holder when its check recovers. A host that --ready has kept
 * out of the queue also gets one, because it has to leave again if the check fails. */
static void reopen_trial_on_recovery(const struct step *x)
{
    struct supervisor *s = x->s;

    if (s->trial == TRIAL_REFUTED && x->in->has_failed) {
        s->trial = TRIAL_FAILED;
    }
    if ((s->trial == TRIAL_FAILED && x->in->has_passed) ||
        (s->settings.has_ready && x->in->fitness.status == FITNESS_UNFIT)) {
        standing_open_trial(x);
    }
}

/* Records what fails to stop on this host, and reports a change to raftd at once (S6). */
static void record_leftover(const struct step *x)
{
    const char *leftover = x->in->leftover ? x->in->leftover : "";

    if (strncmp(leftover, x->s->leftover, sizeof x->s->leftover - 1) != 0) {
        STEP_PRINT(x->s->leftover, "%s", leftover);
        deadline_ask_now(&x->t->deadline);
    }
}

/* Confirms to raftd that this standby can take a planned move, once its fresh check has passed
 * (A10). A host that has got no answer is unfit, and confirms nothing. */
static void confirm_choice(const struct step *x)
{
    struct supervisor *s = x->s;

    if (s->consulted != s->consultation && x->in->consulted == s->consultation &&
        x->in->fitness.status == FITNESS_FIT) {
        s->consulted = s->consultation;
        x->t->confirmed = x->t->choice;
        deadline_ask_now(&x->t->deadline);
    }
}

/* Records whether this member leads. A candidate whose member has become the leader requests the
 * lock at once. */
static void record_leadership(const struct step *x)
{
    if (x->t->leads != x->in->leads) {
        x->t->leads = x->in->leads;
        x->t->request = (struct retry){0};
        deadline_ask_now(&x->t->deadline);
    }
}

struct fitness standing_handle_fitness(const struct step *x)
{
    struct supervisor *s = x->s;

    record_check_result(x);
    record_leadership(x);
    reopen_trial_on_recovery(x);
    record_leftover(x);
    confirm_choice(x);
    s->pause.at = x->now < s->pause.at ? s->pause.at : 0;
    if (s->is_drained) {
        return (struct fitness){.status = FITNESS_UNFIT, .why = standing_why_drained(s)};
    }
    if (x->in->fitness.status != FITNESS_UNFIT && s->pause.at) {
        return (struct fitness){FITNESS_UNFIT, s->unfit, s->public_unfit};
    }
    return x->in->fitness;
}

static void record_choice(const struct step *x)
{
    if (x->in->answer.choice > x->t->choice) {
        x->t->choice = x->in->answer.choice;
        x->s->consultation++;
    }
}

/* Starts a consultation of the provider if one is needed, and returns true until it has ended. It
 * precedes the request for the lock, because this host could not confirm a choice while its own
 * request is pending (A10). */
static bool awaits_provider(const struct step *x)
{
    if (x->s->settings.consults && !x->t->has_consulted) {
        x->t->has_consulted = true;
        x->s->consultation++;
    }
    return x->s->consulted != x->s->consultation;
}

/* Requests a move of the lock to this member. Returns false if the provider has to answer first. */
static bool ask_for_lock(const struct step *x, const char *why)
{
    if (awaits_provider(x)) {
        return false;
    }
    STEP_NOTE(x, "this member %s, so it asks for the lock", why);
    step_send(x, (struct query){
                     .type = QUERY_MOVE_LOCK, .lease = x->t->lease, .fence = x->in->answer.fence});
    return true;
}

/* Moves a lock that follows the leader to this member, if it leads. This is a planned move, so the
 * previous holder has not failed. raftd may refuse, and the request is then repeated with a
 * back-off. */
static void follow_leader(const struct step *x)
{
    const struct query_answer *a = &x->in->answer;
    struct tenure *t = x->t;

    if (!t->leads || a->holds || a->is_asked || x->s->phase != PHASE_WAITING) {
        t->has_consulted = false;
        return;
    }
    if (x->now >= t->request.at) {
        if (!ask_for_lock(x, "leads")) {
            return;
        }
        (void)retry_later(&t->request, x->now, PAUSE_MS_MIN, PAUSE_MS_MAX);
    }
    t->has_consulted = false;
    deadline_ask_by(&t->deadline, t->request.at);
}

/* Requests the lock if this member is the preferred one and has been fit for long enough. The
 * request is repeated after the same time, because raftd may refuse. */
static void request_lock_if_preferred(const struct step *x)
{
    const struct query_answer *a = &x->in->answer;
    const uint64_t wait_ms = x->s->settings.prefer_ms << min_u64(a->failures, PREFER_DOUBLINGS_MAX);
    struct tenure *t = x->t;

    if (!a->is_preferred || a->holds || a->is_asked || x->s->check_error[0] || x->s->trial ||
        x->s->phase != PHASE_WAITING) {
        t->has_consulted = false;
        return;
    }
    if (x->now >= t->fit_since + wait_ms) {
        if (!ask_for_lock(x, "is preferred")) {
            return;
        }
        t->fit_since = x->now;
    } else if (a->failures && !t->has_printed_delay) {
        t->has_printed_delay = true;
        STEP_NOTE(x,
                  "this member is preferred, but the service has failed here, so it asks for the "
                  "lock only in %s. raftctl transfer with --lock moves it now",
                  human_duration_text(t->fit_since + wait_ms - x->now).text);
    }
    t->has_consulted = false;
    deadline_ask_by(&t->deadline, t->fit_since + wait_ms);
}

void standing_handle_answer(const struct step *x)
{
    const struct query_answer *a = &x->in->answer;
    struct tenure *t = x->t;

    standing_record_drain_and_pause(x);
    if (!a->has_better_candidate) {
        t->better_candidate_since = 0;
    } else if (!t->better_candidate_since || !t->started) {
        t->better_candidate_since = x->now;
    }
    if (!a->holds && !a->is_awaited) {
        standing_open_trial(x);
    }
    if (x->s->trial || (a->holds && x->s->check_error[0] && !t->runs)) {
        deadline_ask_by(&t->deadline, x->now + LAST_RESORT_MS);
    }
    /* If the lock was free, even the first result of the check counts as proof. */
    record_check_passed(x, a->holds && !t->has_waited && x->s->settings.check_age_ms &&
                               !x->s->check_error[0]);
    record_choice(x);
    if (x->s->settings.follows_leader) {
        follow_leader(x);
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
    const uint64_t trust_ms = x->s->check_error[0] || x->s->trial ? 0 : x->s->settings.check_age_ms;

    return x->s->settings.check_age_ms && x->t->better_candidate_since &&
           began >= x->t->better_candidate_since + trust_ms;
}

void standing_leave_queue(const struct step *x, const char *why, const char *public_why)
{
    x->s->public_unfit = public_why;
    STEP_PRINT(x->s->unfit, "%s", why);
    messages_print_unfit(x);
    deadline_ask_now(&x->t->deadline);
    x->t->will_rejoin = x->s->phase != PHASE_OUTSIDE;
}

/* Resets the back-off after failures if this holder has run for long enough. */
static void reset_backoff_if_stable(const struct step *x)
{
    if (x->t->ran_at && x->now >= x->t->ran_at + PAUSE_MS_MAX) {
        x->s->pause.last_ms = 0;
    }
}

void standing_fail(const struct step *x, const char *why, const char *public_why)
{
    reset_backoff_if_stable(x);
    x->t->has_failed = true;
    standing_leave_queue(x, why, public_why);
}

void standing_prepare_rejoin(const struct step *x)
{
    struct supervisor *s = x->s;

    if (x->t->has_failed) {
        (void)retry_later(&s->pause, x->now, PAUSE_MS_MIN, PAUSE_MS_MAX);
    } else {
        reset_backoff_if_stable(x);
        if (s->outcome.code && !s->unfit[0]) {
            STEP_NOTE(x, "%s", s->outcome.message);
        }
    }
    s->has_printed_waiting &= !x->t->started;
    s->began = supervisor_has_started_program(s) ? x->now : s->began;
    s->outcome = (struct supervisor_outcome){0};
}
