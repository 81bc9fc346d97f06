#include "supervisor/rules/facts.h"

/* Each change of a lock's facts costs a write, and a check may print a new text at each run. */
enum { OUTPUT_REFRESH_MS = 10000 };

static bool is_up(const struct tenure *t)
{
    return t->runs && step_is_all_ready(t);
}

/* Records why an instance that keeps its claim is not up. */
static void record_failure_cause(const struct step *x)
{
    const struct trouble *trouble = &x->in->trouble;
    struct instance_facts *f = &x->s->facts;

    if (f->has_ended) {
        *f = (struct instance_facts){0};
    }
    if (trouble->cause->code != f->cause.code || trouble->cause->value != f->cause.value ||
        trouble->failing_ms || x->now >= x->t->cause_at + OUTPUT_REFRESH_MS) {
        f->cause = *trouble->cause;
        f->failing_ms = trouble->failing_ms ? trouble->failing_ms : f->failing_ms;
        x->t->cause_at = x->now;
    }
}

/* Returns the cause of an end for which no resource has given one. */
static enum cause_code code_of_end(const struct step *x)
{
    const struct tenure *t = x->t;

    if (t->is_orphan) {
        return CAUSE_RAFTCTL_DIED;
    }
    if (t->ending == ENDING_ADDRESS_TAKEN || t->ending == ENDING_ATTACH_TIMEOUT) {
        return t->ending == ENDING_ADDRESS_TAKEN ? CAUSE_ADDRESS_TAKEN : CAUSE_ATTACH_TIMEOUT;
    }
    if (x->in->type == EVENT_FAILED || t->ending == ENDING_DIED ||
        t->ending == ENDING_CHECK_FAILED) {
        return CAUSE_OTHER;
    }
    return t->deadline.lost && !t->is_asked ? CAUSE_CLAIM_LOST : CAUSE_STOPPED;
}

/* Records why the run ends. Only the first reason is kept. If the program has ended by itself, its
 * status is known only when all its processes are gone. */
static void record_end_cause(const struct step *x)
{
    const struct trouble *trouble = &x->in->trouble;
    struct instance_facts *f = &x->s->facts;
    struct tenure *t = x->t;

    if (!t->stopped_at && t->resources[x->s->settings.resources_count - 1] != RESOURCE_DOWN) {
        return;
    }
    if (trouble->cause) {
        *f = (struct instance_facts){.cause = *trouble->cause, .failing_ms = trouble->failing_ms};
    } else if (t->ending != ENDING_CHECK_FAILED || f->has_ended || !f->cause.code) {
        *f = (struct instance_facts){.cause.code = code_of_end(x)};
    }
    f->has_ended = t->has_end_cause = true;
}

void facts_update(const struct step *x)
{
    if (!x->t->started || x->t->has_end_cause) {
        return;
    }
    if (x->s->phase >= PHASE_STOPPING) {
        record_end_cause(x);
    } else if (is_up(x->t)) {
        x->s->facts = (struct instance_facts){0};
    } else if (x->in->trouble.cause) {
        record_failure_cause(x);
    }
}

static enum instance_state state_of(const struct supervisor *s)
{
    const struct tenure *t = &s->tenure;

    if (s->phase <= PHASE_WAITING || !t->deadline.fence) {
        return INSTANCE_WAITING;
    }
    if (s->phase >= PHASE_STOPPING) {
        return INSTANCE_STOPPING;
    }
    if (is_up(t)) {
        return INSTANCE_UP;
    }
    return t->ran_at || t->failure ? INSTANCE_FAILING : INSTANCE_STARTING;
}

struct instance_facts supervisor_facts(const struct supervisor *s)
{
    struct instance_facts f = s->facts;

    f.state = (uint16_t)state_of(s);
    return f;
}
