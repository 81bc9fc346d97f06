#include "supervisor/rules/messages.h"

#include <inttypes.h>
#include <string.h>

#include "base/err.h"
#include "base/human.h"

/* ---- Progress messages ---- */

bool supervisor_is_claim_denied(const struct supervisor *s)
{
    return s->has_to_wait && s->where[0] && !s->tenure.deadline.open;
}

static const char *why_waiting(const struct supervisor *s)
{
    const char *last = s->link_error[0] ? s->link_error : s->where;

    if (s->unfit[0] || s->phase == PHASE_OUTSIDE) {
        return s->unfit[0] ? s->unfit : "it is not known yet whether this host is ready";
    }
    return last[0] ? last : s->settings.kind->no_answer_text;
}

/* Records that a message about the wait was printed. The first time, it also warns if the program
 * is missing. That is no error, because the program may still be installed before the wait ends. */
static void record_printed(const struct step *x)
{
    const struct supervisor_settings *settings = &x->s->settings;

    if (!x->s->has_printed_any && settings->program_error) {
        STEP_WARN(x, "%s cannot be run now: %s. Install it before %s", settings->program,
                  settings->program_error, settings->kind->held_text);
    }
    x->s->has_printed_any = true;
}

void messages_print_unfit(const struct step *x)
{
    STEP_NOTE(x, "waiting outside the queue: %s", x->s->unfit);
    x->s->has_printed_waiting = false;
    record_printed(x);
}

void messages_print_waiting(const struct step *x)
{
    struct supervisor *s = x->s;
    const bool is_slow = !s->has_printed_any && x->now >= s->began + MESSAGES_SLOW_MS;

    if (s->phase == PHASE_OUTSIDE) {
        if (is_slow) {
            STEP_NOTE(x, "waiting outside the queue: %s", why_waiting(s));
            record_printed(x);
        }
    } else if (supervisor_is_claim_denied(s) && s->check_error[0] && s->has_printed_waiting &&
               !s->has_printed_check_error) {
        STEP_NOTE(x, "this host is only the last resort: %s", s->check_error);
        s->has_printed_check_error = true;
    } else if (supervisor_is_claim_denied(s) && !s->link_error[0] && !s->has_printed_waiting) {
        STEP_NOTE(x, "waiting until %s: %s",
                  s->is_duplicate ? "its name is free" : s->settings.kind->held_text,
                  why_waiting(s));
        s->has_printed_waiting = true;
        record_printed(x);
    } else if (s->link_error[0] ? !s->has_printed_link_error : is_slow) {
        STEP_NOTE(x, "waiting for raftd: %s", why_waiting(s));
        s->has_printed_link_error = s->link_error[0] != 0;
        record_printed(x);
    }
}

void messages_print_start(const struct step *x)
{
    const char *program = x->s->settings.program;

    if (x->s->has_printed_any || x->s->settings.rejoins_queue || x->t->is_paused) {
        STEP_NOTE(x, "%s with fence %" PRIu64 "%s%s%s%s", x->s->settings.kind->held_text,
                  x->t->deadline.fence, program ? ": running " : "", program ? program : "",
                  x->t->is_paused ? "; " : "", x->s->paused);
    }
}

/* ---- The present state ---- */

const char *supervisor_role(const struct supervisor *s)
{
    if (s->phase == PHASE_OUTSIDE && s->unfit[0]) {
        return s->is_drained ? "BACKUP" : "FAULT";
    }
    if (s->phase == PHASE_WAITING ? s->tenure.entry_revision != 0
                                  : s->phase >= PHASE_RELEASING && s->tenure.started) {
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

        step_print(text, size, "waiting%s: %s",
                   s->phase == PHASE_OUTSIDE ? " outside the queue"
                   : is_check_failing        ? " as the last resort"
                                             : "",
                   is_check_failing ? s->check_error : why_waiting(s));
    } else if (s->phase <= PHASE_ACTIVE && t->failure == FAILURE_IS_TOLERATED) {
        step_print(text, size, "holding %s with fence %" PRIu64 " as the last resort: %s",
                   s->settings.kind->noun, t->deadline.fence, t->failure_why);
    } else if (s->phase <= PHASE_ACTIVE) {
        const char *more = t->unready_reason[0] ? ", but " : t->runs ? "" : ", and still starting";

        step_print(text, size, "holding %s with fence %" PRIu64 "%s%s", s->settings.kind->noun,
                   t->deadline.fence, more, t->unready_reason);
    } else {
        step_print(text, size, "%s%s", t->stuck[0] ? "stuck: " : "stopping", t->stuck);
    }
    if (s->paused[0] && strcmp(s->paused, s->unfit) != 0) {
        const size_t used = strlen(text);

        step_print(text + used, size - used, "; %s", s->paused);
    }
}

/* ---- Outcomes ---- */

void outcome_set_error(const struct step *x, const struct trouble *trouble)
{
    struct supervisor_outcome *o = &x->s->outcome;

    o->code = trouble->code;
    o->status = trouble->status || !trouble->code ? trouble->status : SUPERVISOR_FAILED;
    o->is_routine = trouble->is_routine;
    STEP_PRINT(o->message, "%s", trouble->text ? trouble->text : "");
}

/* Sets the outcome for a wait that has timed out. Scripts read status 124 as "it runs on another
 * host", so that status is used only if raftd has said so. */
void outcome_set_wait_timeout(const struct step *x)
{
    struct supervisor *s = x->s;

    s->outcome.code = -RD_ETIMEOUT;
    s->outcome.status = s->is_taken ? SUPERVISOR_WAITED : SUPERVISOR_FAILED;
    s->outcome.leader = s->link_error[0] ? 0 : s->leader;
    STEP_PRINT(s->outcome.message, "%s after %s: %s",
               s->is_duplicate ? "its name is still in use" : s->settings.kind->not_held_text,
               human_duration_text(x->now - s->began).text, why_waiting(s));
}

/* Writes to `why` that raftctl got no processor time for `ms`, and which setting helps. */
static void explain_stall(const struct supervisor_settings *settings, uint64_t ms, char *why,
                          size_t size)
{
    const char *remedy = "raise CPUWeight= or ", *length = "";

    if (!settings->has_priority) {
        remedy = "give raftctl Nice=-15";
    } else if (settings->has_cpu_quota) {
        remedy = "raise CPUQuota= and CPUWeight=";
    } else {
        length = settings->kind->length_setting;
    }
    step_print(why, size, "raftctl itself got no processor time for %s%s. If that repeats, %s%s",
               human_duration_text(ms).text,
               settings->has_cpu_quota ? ", and its control group has a CPU quota" : "", remedy,
               length);
}

static void explain_silence(const struct step *x, char *why, size_t size)
{
    const struct claim_kind *kind = x->s->settings.kind;
    const uint64_t unanswered_ms = deadline_unanswered_ms(&x->t->deadline, x->now);
    const uint64_t stalled_ms = deadline_stalled_ms(&x->t->deadline, x->now);

    if (supervisor_has_started_program(x->s) && x->s->link != LINK_OPEN) {
        step_print(why, size, "%s", x->s->link_error);
    } else if (stalled_ms) {
        explain_stall(&x->s->settings, stalled_ms, why, size);
    } else if (supervisor_has_started_program(x->s) && unanswered_ms) {
        step_print(why, size, "raftd has not answered for %s%s. If that repeats, raise %s",
                   human_duration_text(unanswered_ms).text, kind->diagnosis, kind->length_setting);
    } else {
        step_print(
            why, size,
            "its lease was not renewed in time. If that repeats, see raftctl health, and raise %s",
            kind->length_setting);
    }
}

static void append_program(struct supervisor *s, const char *what, const char *time)
{
    char *message = s->outcome.message;
    const size_t size = strlen(message);

    step_print(message + size, sizeof s->outcome.message - size, ". %s was %s%s",
               supervisor_program_name(s), what, time);
}

void outcome_set_claim_end(const struct step *x, enum claim_end end, const char *why)
{
    static const char *const end_texts[] = {[CLAIM_END_LOST] = "is lost",
                                            [CLAIM_END_MOVED] = "is moved on request",
                                            [CLAIM_END_PAUSED] = "is released on request",
                                            [CLAIM_END_GIVEN_UP] = "is given up"};
    struct supervisor *s = x->s;
    char silence[SUPERVISOR_TEXT_SIZE];

    if (!why) {
        explain_silence(x, silence, sizeof silence);
    }
    s->outcome.is_routine = end == CLAIM_END_MOVED || end == CLAIM_END_PAUSED;
    s->outcome.code =
        s->outcome.is_routine ? s->settings.kind->moved_code : s->settings.kind->lost_code;
    s->outcome.status = SUPERVISOR_LOST;
    STEP_PRINT(s->outcome.message, "%s with fence %" PRIu64 " %s: %s", s->settings.kind->noun,
               x->t->deadline.fence, end_texts[end], why ? why : silence);
    if (!supervisor_has_started_program(s)) {
        append_program(s, "not started", "");
    }
}

/* Appends to the outcome's message the setting that has cut the program's grace period short, if
 * any. */
static void append_limit(const struct step *x)
{
    char *message = x->s->outcome.message;
    const size_t size = strlen(message);

    if (x->in->was_killed && x->t->stop_limit[0] && x->t->deadline.lost) {
        step_print(message + size, sizeof x->s->outcome.message - size,
                   ", before the end of its --grace of %s. Raise %s",
                   human_duration_text(supervisor_planned_grace_ms(x->s)).text, x->t->stop_limit);
    }
}

/* Completes the outcome when the program has ended. If it ended before the supervisor stopped it,
 * its own exit status is used. */
void outcome_set_program_end(const struct step *x)
{
    if (!x->t->stopped_at) {
        outcome_set_error(x, &x->in->trouble);
        return;
    }
    x->s->outcome.leader = x->s->leader == x->t->node ? 0 : x->s->leader;
    if (x->s->settings.rejoins_queue) { /* units may still run */
        return;
    }
    append_program(x->s, x->in->was_killed ? "killed within " : "stopped within ",
                   human_duration_text(x->now - x->t->stopped_at).text);
    append_limit(x);
}
