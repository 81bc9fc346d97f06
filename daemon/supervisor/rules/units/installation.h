/* installation.h - whether an installation of packages keeps the units from starting (U13).
 *
 * Pure. Threads: one. Ownership: plain data, which begins as zeros. */
#ifndef RAFTD_SUPERVISOR_RULES_UNITS_INSTALLATION_H
#define RAFTD_SUPERVISOR_RULES_UNITS_INSTALLATION_H

#include "supervisor/rules/units/unit_health.h"

/* how long to wait for an installation that may not concern the units */
enum { INSTALLATION_TIMEOUT_MS = 30000 };

enum installation_kind { /* if several apply, the highest value wins */
                         INSTALLATION_NONE,
                         /* a package of the units is only unpacked, and no package manager runs */
                         INSTALLATION_UNPACKED,
                         /* a package manager runs, but for no package of the units */
                         INSTALLATION_OF_OTHERS,
                         /* a package manager runs, and does not show its packages */
                         INSTALLATION_OF_UNKNOWN,
                         INSTALLATION_OF_UNITS,
                         INSTALLATION_BROKEN, /* a package of the units was left half installed */
};

struct package_state {
    enum installation_kind kind;
    const char *package_manager_name; /* the package manager's name; a constant */
    char package[96];
};

struct installation {
    struct package_state packages;
    mono_ms first_seen_at, last_seen_at; /* when this kind was first and last seen */
    bool
        has_unit_stopped; /* a unit has stopped meanwhile, so the installation concerns the units */
};

void installation_update(struct installation *i, const struct package_state *packages, mono_ms now);
void installation_note_unit_stop(struct installation *i); /* a unit has stopped unexpectedly */
bool installation_blocks_start(const struct installation *i, mono_ms now, char why[UNIT_WHY_SIZE]);

#endif
