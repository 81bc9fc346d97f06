/* steward.h - the aide `exec-units`, which does all work with systemd for --unit.
 *
 *      raftctl ──(orders, reports)── exec-units ── systemctl
 *
 * It only asks and acts. supervisor/rules/units/agenda.h decides. Threads: one. */
#ifndef RAFTD_SUPERVISOR_UNITS_STEWARD_H
#define RAFTD_SUPERVISOR_UNITS_STEWARD_H

#include "client/options.h"
#include "supervisor/process/spawn.h"
#include "supervisor/rules/units/agenda.h"
#include "supervisor/units/gate.h"

struct steward_order {
    enum agenda_order order;
    uint64_t number; /* of the reports that follow it. The same again: only the next two are new */
    struct agenda_settings settings;
    bool is_paused;
};

struct steward_task { /* all borrowed. The texts are not in the command line */
    const struct spawn *how;
    const struct option_values *names;
    const char *lock;
    struct gate_path dir; /* gate.h */
    struct agenda_settings settings;
    struct steward_order last;
};

struct steward_units { /* the guarded ones, with blanks between them */
    char text[1000];
    size_t companions; /* begin here */
};

struct steward_report {
    uint64_t number;
    struct agenda_report agenda;
    struct steward_units units;
};

void steward_run(void *task); /* for aide_start() */

/* For --dry-run: the first verdict, in this process. Returns the number of the named unit that is
 * refused, from 1; 0: none is. */
uint32_t steward_try(const struct steward_task *task, struct steward_report *out);

#endif
