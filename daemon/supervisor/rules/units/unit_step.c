#include "supervisor/rules/units/unit_step.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"

bool unit_step_has_action(const struct unit_step *x, enum unit_action type)
{
    for (uint32_t i = 0; i < x->out->count; i++) {
        if (x->out->items[i] == type) {
            return true;
        }
    }
    return false;
}

void unit_step_add_action(const struct unit_step *x, enum unit_action type)
{
    rd_assert(x->out->count < UNIT_ACTIONS_MAX && !unit_step_has_action(x, type));
    x->out->items[x->out->count++] = type;
}

void unit_step_begin_action(const struct unit_step *x, enum unit_action type)
{
    const bool starts =
        type == UNIT_ACTION_OPEN_GATES || type == UNIT_ACTION_START || type == UNIT_ACTION_LAUNCH;

    rd_assert(x->a->action == UNIT_ACTION_NONE);
    rd_assert(!starts ||
              (x->a->phase == UNIT_PHASE_HOLDING && x->a->discovery.listed)); /* U3, U5 */
    x->a->action = type;
    unit_step_add_action(x, type);
}

void unit_step_pick(const struct unit_step *x, const struct unit_slot *only)
{
    UNIT_GROUP_EACH (x->t, s) {
        s->is_picked = s == only;
    }
}

uint64_t unit_poll_timeout_ms(const struct unit_machine *a)
{
    return max_u64(SILENCE_MS, 4 * a->poll_ms[0]);
}

/* Returns the time in ms between two routine polls, which grows if systemd answers slowly. systemd
 * answers queries before it runs jobs, so many unit managers could keep it from its work. */
uint64_t unit_poll_interval_ms(const struct unit_machine *a)
{
    const uint64_t usual_ms = min_u64(a->poll_ms[0], a->poll_ms[1]);

    return min_u64(max_u64(POLL_MS, 20 * usual_ms), 10 * (uint64_t)POLL_MS);
}

void unit_step_poll_soon(const struct unit_step *x)
{
    struct unit_machine *a = x->a;

    a->start_poll = (struct retry){.at = mono_earlier(a->start_poll.at, a->asked_at + POLL_MS_MIN)};
}

void unit_step_discard_poll(const struct unit_step *x)
{
    x->a->is_fresh = x->a->is_polling = x->a->has_new_poll = false;
    x->a->start_poll = (struct retry){.at = x->now};
    x->a->asked_at = x->now;
}

void unit_step_enter_phase(const struct unit_step *x, enum unit_machine_phase phase)
{
    x->a->phase = phase;
    x->a->began = x->now;
    x->a->action = UNIT_ACTION_NONE;
    unit_step_discard_poll(x);
}

void unit_step_explain_error(const struct unit_step *x, const char *verb, char why[UNIT_WHY_SIZE])
{
    const char *line = x->in->text;

    while (strstr(line, "Warning") == line && strchr(line, '\n')) {
        line = strchr(line, '\n') + 1;
    }
    step_print(why, UNIT_WHY_SIZE, "systemctl %s failed: %.*s", verb, (int)strcspn(line, "\n"),
               line);
}

struct unit_report *unit_step_report(const struct unit_step *x, enum unit_report_type news,
                                     const char *format, ...)
{
    struct unit_report *r = &x->out->report;
    const struct unit_report *last = &x->a->last;
    const bool is_repeated =
        news == UNIT_REPORT_FIT || news == UNIT_REPORT_UNFIT || news == UNIT_REPORT_DOWN;
    va_list args;

    *r = (struct unit_report){
        .news = news, .until = x->now + unit_poll_interval_ms(x->a) + unit_poll_timeout_ms(x->a)};
    va_start(args, format);
    (void)vsnprintf(r->why, sizeof r->why, format, args);
    va_end(args);
    if (!unit_step_has_action(x, UNIT_ACTION_REPORT) &&
        (is_repeated || news != last->news || strcmp(r->why, last->why) != 0)) {
        unit_step_add_action(x, UNIT_ACTION_REPORT);
    }
    x->a->last = *r;
    return r;
}
