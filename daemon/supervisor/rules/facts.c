#include "supervisor/rules/facts.h"

/* Each change of a lock's facts costs a write, and a check may print a new text at each run. */
enum { OUTPUT_REFRESH_MS = 10000 };

static bool is_instance_up(const struct tenure *t)
{
    return t->has_become_ready && step_all_resources_ready(t);
}

/* Records why an instance that keeps its claim is not up. */
static void record_failure_cause(const struct step *x)
{
    const struct error_details *trouble = &x->event->error;
    struct instance_facts *f = &x->supervisor->facts;

    if (f->has_ended) {
        *f = (struct instance_facts){0};
    }
    if (trouble->cause->code != f->cause.code ||
        trouble->cause->status_or_timeout != f->cause.status_or_timeout || trouble->failing_ms ||
        x->now >= x->tenure->cause_updated_at + OUTPUT_REFRESH_MS) {
        f->cause = *trouble->cause;
        f->check_failed_for_ms = trouble->failing_ms ? trouble->failing_ms : f->check_failed_for_ms;
        x->tenure->cause_updated_at = x->now;
    }
}

/* Returns the cause of an end for which no resource has given one. */
static enum cause_code default_end_cause(const struct step *x)
{
    const struct tenure *t = x->tenure;

    if (t->has_raftctl_died) {
        return CAUSE_RAFTCTL_DIED;
    }
    if (t->release_cause == ENDING_ADDRESS_TAKEN || t->release_cause == ENDING_ATTACH_TIMEOUT) {
        return t->release_cause == ENDING_ADDRESS_TAKEN ? CAUSE_ADDRESS_TAKEN
                                                        : CAUSE_ATTACH_TIMEOUT;
    }
    if (x->event->type == EVENT_FAILED || t->release_cause == ENDING_DIED ||
        t->release_cause == ENDING_CHECK_FAILED) {
        return CAUSE_OTHER;
    }
    return t->deadline.is_claim_lost && !t->is_asked_to_step_down ? CAUSE_CLAIM_LOST
                                                                  : CAUSE_STOPPED;
}

/* Records why the run ends. Only the first reason is kept. If the program has ended by itself, its
 * status is known only when all its processes are gone. */
static void record_end_cause(const struct step *x)
{
    const struct error_details *trouble = &x->event->error;
    struct instance_facts *f = &x->supervisor->facts;
    struct tenure *t = x->tenure;

    if (!t->stop_began_at &&
        t->resources[x->supervisor->settings.resources_count - 1] != RESOURCE_DOWN) {
        return;
    }
    if (trouble->cause) {
        *f = (struct instance_facts){.cause = *trouble->cause,
                                     .check_failed_for_ms = trouble->failing_ms};
    } else if (t->release_cause != ENDING_CHECK_FAILED || f->has_ended || !f->cause.code) {
        *f = (struct instance_facts){.cause.code = default_end_cause(x)};
    }
    f->has_ended = t->has_end_cause = true;
}

void facts_update_cause(const struct step *x)
{
    if (!x->tenure->started_count || x->tenure->has_end_cause) {
        return;
    }
    if (x->supervisor->phase >= PHASE_STOPPING) {
        record_end_cause(x);
    } else if (is_instance_up(x->tenure)) {
        x->supervisor->facts = (struct instance_facts){0};
    } else if (x->event->error.cause) {
        record_failure_cause(x);
    }
}

static enum instance_state current_instance_state(const struct supervisor *s)
{
    const struct tenure *t = &s->tenure;

    if (s->phase <= PHASE_WAITING || !t->deadline.fence) {
        return INSTANCE_WAITING;
    }
    if (s->phase >= PHASE_STOPPING || t->has_forwarded_sigterm) {
        return INSTANCE_STOPPING;
    }
    if (is_instance_up(t)) {
        return INSTANCE_UP;
    }
    return t->became_ready_at || t->check_failure ? INSTANCE_FAILING : INSTANCE_STARTING;
}

struct instance_facts supervisor_instance_facts(const struct supervisor *s)
{
    struct instance_facts f = s->facts;

    f.state = (uint16_t)current_instance_state(s);
    return f;
}
