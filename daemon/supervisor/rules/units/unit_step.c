#include "supervisor/rules/units/unit_step.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"

bool unit_step_has_action(const struct unit_step *x, enum unit_action type)
{
    for (uint32_t i = 0; i < x->actions->count; i++) {
        if (x->actions->items[i] == type) {
            return true;
        }
    }
    return false;
}

void unit_step_add_action(const struct unit_step *x, enum unit_action type)
{
    rd_assert(x->actions->count < UNIT_ACTIONS_MAX && !unit_step_has_action(x, type));
    x->actions->items[x->actions->count++] = type;
}

void unit_step_begin_action(const struct unit_step *x, enum unit_action type)
{
    const bool starts =
        type == UNIT_ACTION_OPEN_GATES || type == UNIT_ACTION_START || type == UNIT_ACTION_LAUNCH;

    rd_assert(x->machine->running_action == UNIT_ACTION_NONE);
    rd_assert(!starts || (x->machine->phase == UNIT_PHASE_HOLDING &&
                          x->machine->discovery.listed_cgroups_hash)); /* U3, U5 */
    x->machine->running_action = type;
    unit_step_add_action(x, type);
}

void unit_step_select_one_unit(const struct unit_step *x, const struct unit_slot *only)
{
    UNIT_GROUP_EACH (x->group, s) {
        s->is_action_target = s == only;
    }
}

uint64_t unit_poll_timeout_ms(const struct unit_machine *a)
{
    return max_u64(SILENCE_MS, 4 * a->poll_durations_ms[0]);
}

/* Returns the time in ms between two routine polls, which grows if systemd answers slowly. systemd
 * answers queries before it runs jobs, so many unit managers could keep it from its work. */
uint64_t unit_poll_interval_ms(const struct unit_machine *a)
{
    const uint64_t usual_ms = min_u64(a->poll_durations_ms[0], a->poll_durations_ms[1]);

    return min_u64(max_u64(POLL_MS, 20 * usual_ms), 10 * (uint64_t)POLL_MS);
}

void unit_step_poll_soon(const struct unit_step *x)
{
    struct unit_machine *a = x->machine;

    a->poll_schedule =
        (struct retry){.at = mono_earlier(a->poll_schedule.at, a->poll_started_at + POLL_MS_MIN)};
}

void unit_step_discard_poll(const struct unit_step *x)
{
    x->machine->is_poll_current = x->machine->is_polling = x->machine->has_new_poll = false;
    x->machine->poll_schedule = (struct retry){.at = x->now};
    x->machine->poll_started_at = x->now;
}

void unit_step_enter_phase(const struct unit_step *x, enum unit_machine_phase phase)
{
    x->machine->phase = phase;
    x->machine->phase_began_at = x->now;
    x->machine->running_action = UNIT_ACTION_NONE;
    unit_step_discard_poll(x);
}

void unit_step_explain_error(const struct unit_step *x, const char *verb, char why[UNIT_WHY_SIZE])
{
    const char *line = x->event->output;

    while (strstr(line, "Warning") == line && strchr(line, '\n')) {
        line = strchr(line, '\n') + 1;
    }
    step_format_text(why, UNIT_WHY_SIZE, "systemctl %s failed: %.*s", verb,
                     (int)strcspn(line, "\n"), line);
}

struct unit_report *unit_step_report(const struct unit_step *x, enum unit_report_type news,
                                     const char *format, ...)
{
    struct unit_report *r = &x->actions->report;
    const struct unit_report *last = &x->machine->last_report;
    const bool is_repeated =
        news == UNIT_REPORT_FIT || news == UNIT_REPORT_UNFIT || news == UNIT_REPORT_DOWN;
    va_list args;

    *r = (struct unit_report){.type = news,
                              .valid_until = x->now + unit_poll_interval_ms(x->machine) +
                                             unit_poll_timeout_ms(x->machine)};
    va_start(args, format);
    (void)vsnprintf(r->why, sizeof r->why, format, args);
    va_end(args);
    if (!unit_step_has_action(x, UNIT_ACTION_REPORT) &&
        (is_repeated || news != last->type || strcmp(r->why, last->why) != 0)) {
        unit_step_add_action(x, UNIT_ACTION_REPORT);
    }
    x->machine->last_report = *r;
    return r;
}
