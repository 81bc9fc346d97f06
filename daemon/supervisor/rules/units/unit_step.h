/* unit_step.h - what the phases of the units' state machine share during one step. */
#ifndef RAFTD_SUPERVISOR_RULES_UNITS_UNIT_STEP_H
#define RAFTD_SUPERVISOR_RULES_UNITS_UNIT_STEP_H

#include "supervisor/rules/step.h"
#include "supervisor/rules/units/unit_machine.h"

enum {
    POLL_MS_MIN = 10, /* between two polls, just after a change */
    POLL_MS = 1000,
    /* limit of consecutive polls for new units. A busy socket has new services at each */
    ROUNDS_MAX = 16,
    SWEEP_MS = 5,      /* between two kills */
    SILENCE_MS = 3000, /* after which systemd counts as not answering, unless it is always slow */
};

#define FAILED_TO_STOP                                                                             \
    "%s has failed to stop. When its work is undone, run systemctl reset-failed %s"

struct unit_step {
    struct unit_machine *machine;
    struct unit_group *group; /* the unit group of `a` */
    mono_ms now;
    const struct unit_event *event;
    struct unit_actions *actions;
};

void unit_step_add_action(const struct unit_step *x, enum unit_action type);
void unit_step_begin_action(const struct unit_step *x, enum unit_action type);
void unit_step_select_one_unit(const struct unit_step *x, const struct unit_slot *only);
void unit_step_enter_phase(const struct unit_step *x, enum unit_machine_phase phase);
/* Discards the result of the last poll of systemd, and schedules the next poll for when no action
 * runs. */
void unit_step_discard_poll(const struct unit_step *x);
uint64_t unit_poll_timeout_ms(const struct unit_machine *a); /* the timeout of one poll */
uint64_t
unit_poll_interval_ms(const struct unit_machine *a); /* between two polls, if nothing happens */
void unit_step_poll_soon(const struct unit_step *x); /* makes the next polls come quickly */
/* Writes to `why` the reason why `systemctl VERB` has failed, from the output in the current
 * event. */
void unit_step_explain_error(const struct unit_step *x, const char *verb, char why[UNIT_WHY_SIZE]);

/* Sets the step's report to raftctl, and returns it. It replaces an earlier report of this step. An
 * unchanged report is sent again only if it says fit, unfit or down. */
struct unit_report *unit_step_report(const struct unit_step *x, enum unit_report_type news,
                                     const char *format, ...) __attribute__((format(printf, 3, 4)));
bool unit_step_has_action(const struct unit_step *x, enum unit_action type);
#define UNIT_STEP_WARN(x, ...)                                                                     \
    (STEP_PRINT((x)->actions->warning, __VA_ARGS__), unit_step_add_action(x, UNIT_ACTION_WARN))

/* ---- discovery.c. The first two return true if nothing is left to do, and may begin an action
 * ---- */

bool discovery_find_companions(const struct unit_step *x); /* finds all companions */

bool discovery_update_gates(const struct unit_step *x); /* also writes their gates */
void discovery_list_cgroups(const struct unit_step *x);
void discovery_handle_result(const struct unit_step *x, enum unit_action action);
void discovery_restart(const struct unit_step *x, bool has_reloaded);

/* ---- The phases. Each handles the results of its actions, and does its work after each event
 * ---- */

void stop_begin(const struct unit_step *x, mono_ms kill_at, bool is_requested);
void stop_handle_result(const struct unit_step *x, enum unit_action action);
void stop_advance(const struct unit_step *x);
mono_ms stop_next_step_at(const struct unit_machine *a, mono_ms now);

void standby_enforce_and_report(const struct unit_step *x);

bool hold_monitors_companion(const struct unit_group *t, const struct unit_slot *companion);
void hold_begin(const struct unit_step *x);
void hold_apply_pause_change(const struct unit_step *x);
void hold_handle_result(const struct unit_step *x, enum unit_action action);
void hold_start_and_monitor_units(const struct unit_step *x);

#endif
