/* unit_manager.h - the subprocess `exec-units`, which does all work with systemd for --unit.
 *
 *      raftctl ──(orders, reports)── exec-units ── systemctl
 *
 * It only asks and acts. supervisor/rules/units/agenda.h decides. Threads: one. */
#ifndef RAFTD_SUPERVISOR_UNITS_UNIT_MANAGER_H
#define RAFTD_SUPERVISOR_UNITS_UNIT_MANAGER_H

#include "client/options.h"
#include "supervisor/process/spawn.h"
#include "supervisor/rules/units/agenda.h"
#include "supervisor/units/gate.h"
#include "supervisor/units/reset.h"

struct unit_manager_order {
    enum agenda_order order;
    uint64_t number; /* of the reports that follow it. The same again: only the next two are new */
    struct agenda_settings settings;
    bool is_paused;
};

struct unit_manager_task { /* all borrowed. The texts are not in the command line */
    const struct spawn *how;
    const struct option_values *names;
    const char *lock;
    struct gate_path dir; /* gate.h */
    struct reset reset;
    struct agenda_settings settings;
    struct unit_manager_order last;
    void (*warn)(void *arg, const char *text); /* NULL: warnings go to stderr */
    void *arg;
};

struct unit_manager_units { /* the guarded ones, with blanks between them */
    char text[1000];
    size_t companions; /* begin here */
};

struct unit_manager_report {
    uint64_t number;
    struct agenda_report agenda;
    struct unit_manager_units units;
};

/* gate_kill(), and the reset if that is due. It allocates nothing. */
bool unit_manager_kill(const struct unit_manager_task *task);

void unit_manager_run(void *task); /* for subprocess_start() */

/* For --dry-run: the first verdict, in this process. Returns the number of the named unit that is
 * refused, from 1; 0: none is. */
uint32_t unit_manager_try(const struct unit_manager_task *task, mono_ms until,
                          struct unit_manager_report *out);

#endif
