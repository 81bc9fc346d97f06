#include "supervisor/rules/step.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"

struct effect *step_add_effect(const struct step *x, enum effect_type type)
{
    rd_assert(x->effects->count < SUPERVISOR_EFFECTS_MAX);
    struct effect *effect = &x->effects->items[x->effects->count++];

    *effect = (struct effect){.type = type};
    return effect;
}

static bool all_resources_down(const struct tenure *t)
{
    for (uint32_t i = 0; i < SUPERVISOR_RESOURCES_MAX; i++) {
        if (t->resources[i] != RESOURCE_DOWN) {
            return false;
        }
    }
    return true;
}

bool step_all_resources_ready(const struct tenure *t)
{
    for (uint32_t i = 0; i < SUPERVISOR_RESOURCES_MAX; i++) {
        if (t->resource_unready[i]) {
            return false;
        }
    }
    return true;
}

void step_send_query(const struct step *x, struct raftd_query query)
{
    const bool releases = query.type == QUERY_REMOVE_LEASE || query.type == QUERY_RELEASE;

    rd_assert(x->supervisor->link == LINK_OPEN);
    rd_assert(!releases || all_resources_down(x->tenure));            /* S4 */
    rd_assert(!query.binds_to_cgroup || !x->tenure->has_left_cgroup); /* S5 */
    x->tenure->has_sent_release = releases;
    step_add_effect(x, EFFECT_SEND)->query = query;
}

/* Starts a new connection to raftd. Pending requests are dropped, because they get no answer on
 * it. */
void step_connect(const struct step *x)
{
    struct supervisor *s = x->supervisor;

    rd_assert(s->link == LINK_CLOSED);
    rd_assert(s->settings.claim_kind->survives_disconnect || !x->tenure->deadline.fence);
    deadline_skip_answer(&x->tenure->deadline);
    deadline_skip_answer(&x->tenure->stuck_alarm);
    s->link = LINK_OPENING;
    s->is_claim_denied = false;
    s->holder_description[0] = 0;
    (void)step_add_effect(x, EFFECT_CONNECT);
}

void step_disconnect(const struct step *x)
{
    if (x->supervisor->link != LINK_CLOSED) {
        (void)step_add_effect(x, EFFECT_DISCONNECT);
    }
    x->supervisor->link = LINK_CLOSED;
    x->supervisor->has_watch_stream = x->tenure->has_sent_release = false;
}

enum deadline_decision step_apply_claim(const struct step *x)
{
    const struct query_answer *a = &x->event->answer;
    const struct deadline_answer claim = {
        .is_leader = a->holds_claim, .fence = a->fence, .remaining_ms = a->remaining_ms};
    struct deadline *d = &x->tenure->deadline;
    const mono_ms ends_at = mono_later(d->ends_at, d->request_sent_at + a->remaining_ms);

    x->tenure->has_waited_in_queue |= !a->holds_claim;
    x->supervisor->is_claim_denied = !a->holds_claim;
    x->tenure->term = a->term;
    x->tenure->node = a->node;
    STEP_PRINT(x->tenure->cluster_id, "%s", a->cluster_id ? a->cluster_id : "");
    const enum deadline_decision decision = deadline_apply_answer(d, &claim, x->now);
    rd_assert(d->ends_at <= ends_at); /* S1 */
    return decision;
}

void step_format_text(char *text, size_t size, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, size, format, args);
    va_end(args);
}
