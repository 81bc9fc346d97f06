#include "supervisor/rules/step.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"

struct effect *step_add_effect(const struct step *x, enum effect_type type)
{
    rd_assert(x->out->count < SUPERVISOR_EFFECTS_MAX);
    struct effect *effect = &x->out->items[x->out->count++];

    *effect = (struct effect){.type = type};
    return effect;
}

static bool is_all_down(const struct tenure *t)
{
    for (uint32_t i = 0; i < SUPERVISOR_RESOURCES_MAX; i++) {
        if (t->resources[i] != RESOURCE_DOWN) {
            return false;
        }
    }
    return true;
}

bool step_is_all_ready(const struct tenure *t)
{
    for (uint32_t i = 0; i < SUPERVISOR_RESOURCES_MAX; i++) {
        if (t->unready[i]) {
            return false;
        }
    }
    return true;
}

void step_send(const struct step *x, struct query query)
{
    const bool releases = query.type == QUERY_REMOVE_LEASE || query.type == QUERY_RELEASE;

    rd_assert(x->s->link == LINK_OPEN);
    rd_assert(!releases || is_all_down(x->t));               /* S4 */
    rd_assert(!query.binds_to_cgroup || !x->t->has_escaped); /* S5 */
    x->t->has_sent_release = releases;
    step_add_effect(x, EFFECT_SEND)->query = query;
}

/* Starts a new connection to raftd. Pending requests are dropped, because they get no answer on
 * it. */
void step_connect(const struct step *x)
{
    struct supervisor *s = x->s;

    rd_assert(s->link == LINK_CLOSED);
    rd_assert(s->settings.kind->survives_disconnect || !x->t->deadline.fence);
    deadline_skip_answer(&x->t->deadline);
    deadline_skip_answer(&x->t->alarm);
    s->link = LINK_OPENING;
    s->has_to_wait = false;
    s->where[0] = 0;
    (void)step_add_effect(x, EFFECT_CONNECT);
}

void step_disconnect(const struct step *x)
{
    if (x->s->link != LINK_CLOSED) {
        (void)step_add_effect(x, EFFECT_DISCONNECT);
    }
    x->s->link = LINK_CLOSED;
    x->s->has_stream = x->t->has_sent_release = false;
}

enum deadline_decision step_apply_claim(const struct step *x)
{
    const struct query_answer *a = &x->in->answer;
    const struct deadline_answer claim = {
        .is_leader = a->holds, .fence = a->fence, .remaining_ms = a->remaining_ms};
    struct deadline *d = &x->t->deadline;
    const mono_ms ends_at = mono_later(d->ends_at, d->asked_at + a->remaining_ms);

    x->t->has_waited |= !a->holds;
    x->s->has_to_wait = !a->holds;
    x->t->term = a->term;
    x->t->node = a->node;
    STEP_PRINT(x->t->cluster_id, "%s", a->cluster_id ? a->cluster_id : "");
    const enum deadline_decision decision = deadline_answered(d, &claim, x->now);
    rd_assert(d->ends_at <= ends_at); /* S1 */
    return decision;
}

void step_print(char *text, size_t size, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, size, format, args);
    va_end(args);
}
