/* turn.h - what the phases of the agenda share during one step. */
#ifndef RAFTD_SUPERVISOR_RULES_UNITS_TURN_H
#define RAFTD_SUPERVISOR_RULES_UNITS_TURN_H

#include "supervisor/rules/step.h"
#include "supervisor/rules/units/agenda.h"

enum {
    LOOK_MS_MIN = 10, /* between two looks, just after a change */
    LOOK_MS = 1000,
    ROUNDS_MAX = 16,   /* of looks for new units. A busy socket has new services at each one */
    SWEEP_MS = 5,      /* between two kills */
    SILENCE_MS = 3000, /* after which systemd counts as not answering, unless it is always slow */
};

#define FAILED_TO_STOP                                                                             \
    "%s has failed to stop. When its work is undone, run systemctl reset-failed %s"

struct turn {
    struct agenda *a;
    struct team *t; /* that of `a` */
    mono_ms now;
    const struct agenda_event *in;
    struct agenda_chores *out;
};

void turn_do(const struct turn *x, enum chore_type type);
void turn_act(const struct turn *x, enum chore_type type);
void turn_pick(const struct turn *x, const struct slot *only);
void turn_enter(const struct turn *x, enum agenda_phase phase);
/* The last look no longer counts, and the next one begins when no action runs. */
void turn_outdate(const struct turn *x);
uint64_t turn_patience_ms(const struct agenda *a); /* for one look */
uint64_t turn_pause_ms(const struct agenda *a);    /* between two looks, if nothing happens */
void turn_hurry(const struct turn *x);             /* the next looks come quickly */
/* Why systemctl has failed, from the event's text. */
void turn_explain(const struct turn *x, const char *verb, char why[UNIT_WHY_SIZE]);

/* A step makes one report, the last. Only those that say how things are now are repeated. */
struct agenda_report *turn_report(const struct turn *x, enum agenda_news news, const char *format,
                                  ...) __attribute__((format(printf, 3, 4)));
bool turn_has(const struct turn *x, enum chore_type type);
#define TURN_WARN(x, ...) (STEP_PRINT((x)->out->warning, __VA_ARGS__), turn_do(x, CHORE_WARN))

/* ---- survey.c. The first two return true if nothing is left to do, and may begin an action
 * ---- */

bool survey_seek(const struct turn *x); /* all companions are known */

bool survey_tend(const struct turn *x); /* they are known, and have their gates */
void survey_list_groups(const struct turn *x);
void survey_take(const struct turn *x, enum chore_type action);
void survey_renew(const struct turn *x, bool has_reloaded);

/* ---- The phases. `take` gets the end of each other action, and `work` follows each event ---- */

void stop_begin(const struct turn *x, mono_ms kill_at, bool is_ordered);
void stop_take(const struct turn *x, enum chore_type action);
void stop_work(const struct turn *x);
mono_ms stop_due(const struct agenda *a, mono_ms now);

void standby_work(const struct turn *x);

bool hold_watches(const struct team *t, const struct slot *companion);
void hold_begin(const struct turn *x);
void hold_pause(const struct turn *x);
void hold_take(const struct turn *x, enum chore_type action);
void hold_work(const struct turn *x);

#endif
