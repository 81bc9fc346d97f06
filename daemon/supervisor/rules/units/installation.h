/* installation.h - whether an installation of packages keeps the units from starting (U13).
 *
 * Pure. Threads: one. Ownership: plain data, which begins as zeros. */
#ifndef RAFTD_SUPERVISOR_RULES_UNITS_INSTALLATION_H
#define RAFTD_SUPERVISOR_RULES_UNITS_INSTALLATION_H

#include "supervisor/rules/units/life.h"

enum { INSTALLATION_PATIENCE_MS = 30000 }; /* for one that may have nothing to do with the units */

enum installation_kind { /* of several, the one that is later here counts */
                         INSTALLATION_NONE,
                         INSTALLATION_UNPACKED, /* a package of the units is, and no manager runs */
                         INSTALLATION_OF_OTHERS,  /* it runs, but for no package of the units */
                         INSTALLATION_OF_UNKNOWN, /* it runs, and does not show its packages */
                         INSTALLATION_OF_UNITS,
                         INSTALLATION_BROKEN, /* it has left their package without some files */
};

struct installation_sight {
    enum installation_kind kind;
    const char *manager; /* a constant */
    char package[96];
};

struct installation {
    struct installation_sight sight;
    mono_ms since, seen_at; /* of that kind: the first time, and the last one */
    bool has_stopped;       /* a unit, so it concerns them whatever its packages are */
};

void installation_follow(struct installation *i, const struct installation_sight *sight,
                         mono_ms now);
void installation_note_stop(struct installation *i); /* a unit has stopped without an order */
bool installation_forbids(const struct installation *i, mono_ms now, char why[UNIT_WHY_SIZE]);

#endif
