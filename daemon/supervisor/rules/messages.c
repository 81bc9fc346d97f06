#include "supervisor/rules/messages.h"

#include <inttypes.h>
#include <string.h>

#include "base/err.h"
#include "base/human.h"

/* ---- Progress messages ---- */

bool supervisor_is_claim_denied(const struct supervisor *s)
{
    return s->is_claim_denied && s->holder_description[0] && !s->tenure.deadline.is_request_pending;
}

static const char *why_waiting(const struct supervisor *s)
{
    const char *last = s->link_error[0] ? s->link_error : s->holder_description;

    if (s->unfit_text[0] || s->phase == PHASE_OUTSIDE) {
        return s->unfit_text[0] ? s->unfit_text : "it is not known yet whether this host is ready";
    }
    return last[0] ? last : s->settings.claim_kind->no_answer_text;
}

/* Records that a message about the wait was printed. The first time, it also warns if the program
 * is missing. That is no error, because the program may still be installed before the wait ends. */
static void mark_wait_printed(const struct step *x)
{
    const struct supervisor_settings *settings = &x->supervisor->settings;

    if (!x->supervisor->has_printed_any && settings->program_error) {
        STEP_WARN(x, "%s cannot be run now: %s. Install it before %s", settings->program,
                  settings->program_error, settings->claim_kind->held_text);
    }
    x->supervisor->has_printed_any = true;
}

void messages_print_unfit(const struct step *x)
{
    STEP_NOTE(x, "waiting outside the queue: %s", x->supervisor->unfit_text);
    x->supervisor->has_printed_waiting = false;
    mark_wait_printed(x);
}

void messages_print_waiting(const struct step *x)
{
    struct supervisor *s = x->supervisor;
    const bool is_slow = !s->has_printed_any && x->now >= s->wait_began_at + MESSAGES_SLOW_MS;

    if (s->phase == PHASE_OUTSIDE) {
        if (is_slow) {
            STEP_NOTE(x, "waiting outside the queue: %s", why_waiting(s));
            mark_wait_printed(x);
        }
    } else if (supervisor_is_claim_denied(s) && s->check_error[0] && s->has_printed_waiting &&
               !s->has_printed_check_error) {
        STEP_NOTE(x, "this host is only the last resort: %s", s->check_error);
        s->has_printed_check_error = true;
    } else if (supervisor_is_claim_denied(s) && !s->link_error[0] && !s->has_printed_waiting) {
        STEP_NOTE(x, "waiting until %s: %s",
                  s->is_duplicate_exec ? "its name is free" : s->settings.claim_kind->held_text,
                  why_waiting(s));
        s->has_printed_waiting = true;
        mark_wait_printed(x);
    } else if (s->link_error[0] ? !s->has_printed_link_error : is_slow) {
        STEP_NOTE(x, "waiting for raftd: %s", why_waiting(s));
        s->has_printed_link_error = s->link_error[0] != 0;
        mark_wait_printed(x);
    }
}

void messages_print_start(const struct step *x)
{
    const char *program = x->supervisor->settings.program;

    if (x->supervisor->has_printed_any || x->supervisor->settings.rejoins_queue ||
        x->tenure->is_paused) {
        STEP_NOTE(x, "%s with fence %" PRIu64 "%s%s%s%s",
                  x->supervisor->settings.claim_kind->held_text, x->tenure->deadline.fence,
                  program ? ": running " : "", program ? program : "",
                  x->tenure->is_paused ? "; " : "", x->supervisor->pause_description);
    }
}

/* ---- The present state ---- */

const char *supervisor_keepalived_role(const struct supervisor *s)
{
    if (s->phase == PHASE_OUTSIDE && s->unfit_text[0]) {
        return s->is_drained ? "BACKUP" : "FAULT";
    }
    if (s->phase == PHASE_WAITING ? s->tenure.entry_revision != 0
                                  : s->phase >= PHASE_RELEASING && s->tenure.started_count) {
        return "BACKUP";
    }
    return s->phase == PHASE_ACTIVE ? "MASTER" : NULL;
}

void supervisor_describe(const struct supervisor *s, char *text, size_t size)
{
    const struct tenure *t = &s->tenure;

    if (s->phase <= PHASE_WAITING) {
        const bool is_check_failing =
            s->phase == PHASE_WAITING && s->check_error[0] && !s->link_error[0];

        step_format_text(text, size, "waiting%s: %s",
                         s->phase == PHASE_OUTSIDE ? " outside the queue"
                         : is_check_failing        ? " as the last resort"
                                                   : "",
                         is_check_failing ? s->check_error : why_waiting(s));
    } else if (s->phase <= PHASE_ACTIVE && t->check_failure == FAILURE_IS_TOLERATED) {
        step_format_text(text, size, "holding %s with fence %" PRIu64 " as the last resort: %s",
                         s->settings.claim_kind->noun, t->deadline.fence, t->failure_why);
    } else if (s->phase <= PHASE_ACTIVE) {
        const char *more = t->unready_reason[0]  ? ", but "
                           : t->has_become_ready ? ""
                                                 : ", and still starting";

        step_format_text(text, size, "holding %s with fence %" PRIu64 "%s%s",
                         s->settings.claim_kind->noun, t->deadline.fence, more, t->unready_reason);
    } else {
        step_format_text(text, size, "%s%s", t->stuck_text[0] ? "stuck: " : "stopping",
                         t->stuck_text);
    }
    if (s->pause_description[0] && strcmp(s->pause_description, s->unfit_text) != 0) {
        const size_t used = strlen(text);

        step_format_text(text + used, size - used, "; %s", s->pause_description);
    }
}

/* ---- Outcomes ---- */

void outcome_set_error(const struct step *x, const struct error_details *trouble)
{
    struct supervisor_outcome *o = &x->supervisor->outcome;

    o->code = trouble->code;
    o->status = trouble->exit_status || !trouble->code ? trouble->exit_status : SUPERVISOR_FAILED;
    o->hides_error_code = trouble->hides_error_code;
    STEP_PRINT(o->message, "%s", trouble->text ? trouble->text : "");
}

/* Sets the outcome for a wait that has timed out. Scripts read status 124 as "it runs on another
 * host", so that status is used only if raftd has said so. */
void outcome_set_wait_timeout(const struct step *x)
{
    struct supervisor *s = x->supervisor;

    s->outcome.code = -RD_ETIMEOUT;
    s->outcome.status = s->is_held_by_other ? SUPERVISOR_WAITED : SUPERVISOR_FAILED;
    s->outcome.leader = s->link_error[0] ? 0 : s->leader;
    STEP_PRINT(s->outcome.message, "%s after %s: %s",
               s->is_duplicate_exec ? "its name is still in use"
                                    : s->settings.claim_kind->not_held_text,
               human_duration_text(x->now - s->wait_began_at).text, why_waiting(s));
}

/* Writes to `why` that raftctl got no processor time for `ms`, and which setting helps. */
static void explain_stall(const struct supervisor_settings *settings, uint64_t ms, char *why,
                          size_t size)
{
    const char *remedy = "raise CPUWeight= or ", *length = "";

    if (!settings->has_high_cpu_priority) {
        remedy = "give raftctl Nice=-15";
    } else if (settings->has_cpu_quota) {
        remedy = "raise CPUQuota= and CPUWeight=";
    } else {
        length = settings->claim_kind->duration_setting_name;
    }
    step_format_text(
        why, size, "raftctl itself got no processor time for %s%s. If that repeats, %s%s",
        human_duration_text(ms).text,
        settings->has_cpu_quota ? ", and its control group has a CPU quota" : "", remedy, length);
}

static void explain_missed_renewal(const struct step *x, char *why, size_t size)
{
    const struct claim_kind *kind = x->supervisor->settings.claim_kind;
    const uint64_t unanswered_ms = deadline_unanswered_ms(&x->tenure->deadline, x->now);
    const uint64_t stalled_ms = deadline_stalled_ms(&x->tenure->deadline, x->now);

    if (supervisor_has_started_program(x->supervisor) && x->supervisor->link != LINK_OPEN) {
        step_format_text(why, size, "%s", x->supervisor->link_error);
    } else if (stalled_ms) {
        explain_stall(&x->supervisor->settings, stalled_ms, why, size);
    } else if (supervisor_has_started_program(x->supervisor) && unanswered_ms) {
        step_format_text(why, size, "raftd has not answered for %s%s. If that repeats, raise %s",
                         human_duration_text(unanswered_ms).text, kind->no_answer_explanation,
                         kind->duration_setting_name);
    } else {
        step_format_text(
            why, size,
            "its lease was not renewed in time. If that repeats, see raftctl health, and raise %s",
            kind->duration_setting_name);
    }
}

static void append_program_outcome(struct supervisor *s, const char *what, const char *time)
{
    char *message = s->outcome.message;
    const size_t size = strlen(message);

    step_format_text(message + size, sizeof s->outcome.message - size, ". %s was %s%s",
                     supervisor_program_name(s), what, time);
}

void outcome_set_claim_end(const struct step *x, enum claim_end end, const char *why)
{
    static const char *const end_texts[] = {[CLAIM_END_LOST] = "is lost",
                                            [CLAIM_END_MOVED] = "is moved on request",
                                            [CLAIM_END_PAUSED] = "is released on request",
                                            [CLAIM_END_GIVEN_UP] = "is given up"};
    struct supervisor *s = x->supervisor;
    char silence[SUPERVISOR_TEXT_SIZE];

    if (!why) {
        explain_missed_renewal(x, silence, sizeof silence);
    }
    s->outcome.hides_error_code = end == CLAIM_END_MOVED || end == CLAIM_END_PAUSED;
    s->outcome.code = s->outcome.hides_error_code ? s->settings.claim_kind->moved_error_code
                                                  : s->settings.claim_kind->lost_error_code;
    s->outcome.status = SUPERVISOR_LOST;
    STEP_PRINT(s->outcome.message, "%s with fence %" PRIu64 " %s: %s", s->settings.claim_kind->noun,
               x->tenure->deadline.fence, end_texts[end], why ? why : silence);
    if (!supervisor_has_started_program(s)) {
        append_program_outcome(s, "not started", "");
    }
}

/* Appends to the outcome's message the setting that has cut the program's grace period short, if
 * any. */
static void append_grace_limit(const struct step *x)
{
    char *message = x->supervisor->outcome.message;
    const size_t size = strlen(message);

    if (x->event->was_killed && x->tenure->grace_limit_setting[0] &&
        x->tenure->deadline.is_claim_lost) {
        step_format_text(message + size, sizeof x->supervisor->outcome.message - size,
                         ", before the end of its --grace of %s. Raise %s",
                         human_duration_text(supervisor_planned_grace_ms(x->supervisor)).text,
                         x->tenure->grace_limit_setting);
    }
}

/* Completes the outcome when the program has ended. If it ended before the supervisor stopped it,
 * its own exit status is used. */
void outcome_set_program_end(const struct step *x)
{
    if (!x->tenure->stop_began_at) {
        outcome_set_error(x, &x->event->error);
        return;
    }
    x->supervisor->outcome.leader =
        x->supervisor->leader == x->tenure->node ? 0 : x->supervisor->leader;
    if (x->supervisor->settings.rejoins_queue) { /* units may still run */
        return;
    }
    append_program_outcome(x->supervisor,
                           x->event->was_killed ? "killed within " : "stopped within ",
                           human_duration_text(x->now - x->tenure->stop_began_at).text);
    append_grace_limit(x);
}
