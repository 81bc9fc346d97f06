/* unit_manager.h - the subprocess `exec-units`, which does all work with systemd for --unit. It
 * gets commands from raftctl, runs systemctl, and sends reports back.
 *
 * It only queries and acts. supervisor/rules/units/unit_machine.h decides. Threads: one. */
#ifndef RAFTD_SUPERVISOR_UNITS_UNIT_MANAGER_H
#define RAFTD_SUPERVISOR_UNITS_UNIT_MANAGER_H

#include "client/options.h"
#include "supervisor/process/spawn.h"
#include "supervisor/rules/units/unit_machine.h"
#include "supervisor/units/gate.h"
#include "supervisor/units/reset.h"

struct unit_manager_command {
    enum unit_machine_command command;
    /* echoed in the reports. If it is unchanged, only the next two fields are new */
    uint64_t sequence_number;
    struct unit_machine_settings settings;
    bool is_paused;
};

struct unit_manager_task { /* all borrowed. The strings must not point into the command line */
    const struct spawn *spawn_settings;
    const struct option_values *unit_names;
    const char *lock_name;
    struct gate_path dir; /* the runtime directory (gate.h) */
    struct host_reset reset;
    struct unit_machine_settings settings;
    struct unit_manager_command last_command;
    void (*warn)(void *arg, const char *text); /* if NULL, warnings go to stderr */
    void *arg;
};

struct unit_manager_units { /* the names of the guarded units, separated by blanks */
    char text[1000];
    size_t companions_offset; /* the offset in `text` at which the companions begin */
};

struct unit_manager_report {
    uint64_t command_sequence_number;
    struct unit_report status;
    struct unit_manager_units units;
    uint64_t stop_timeout_ms; /* the default grace of a planned stop */
};

/* Kills the units with gate_close_and_kill_units(), and resets the host if that is due. Returns
 * false if no unit can be running. Allocates nothing. */
bool unit_manager_kill_units(const struct unit_manager_task *task);

void unit_manager_run(void *task); /* for subprocess_start() */

/* Runs the unit manager in this process up to its first result, for --dry-run. Returns the 1-based
 * index of a named unit that is refused, or 0 if none is. */
uint32_t unit_manager_dry_run(const struct unit_manager_task *task, mono_ms until,
                              struct unit_manager_report *out);

#endif
