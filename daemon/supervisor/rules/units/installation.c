#include "supervisor/rules/units/installation.h"

#include "supervisor/rules/step.h"

enum { GAP_MS = 2000 }; /* zypper starts one rpm for each package */

static bool is_of_any_package(enum installation_kind kind)
{
    return kind == INSTALLATION_OF_OTHERS || kind == INSTALLATION_OF_UNKNOWN;
}

void installation_update(struct installation *i, const struct package_state *packages, mono_ms now)
{
    if (!packages->kind && i->packages.kind == INSTALLATION_OF_UNKNOWN &&
        now < i->seen_at + GAP_MS) {
        return;
    }
    i->since = packages->kind == i->packages.kind ? i->since : now;
    i->seen_at = now;
    i->packages = *packages;
    i->has_stopped &= is_of_any_package(packages->kind) || packages->kind == INSTALLATION_OF_UNITS;
}

/* Records that a unit has stopped during an installation of other or unknown packages, which then
 * has to be waited for. If a package of the units explains the stop, the other packages need not be
 * waited for. */
void installation_record_stop(struct installation *i)
{
    i->has_stopped |= is_of_any_package(i->packages.kind);
}

bool installation_blocks_start(const struct installation *i, mono_ms now, char why[UNIT_WHY_SIZE])
{
    const struct package_state *s = &i->packages;

    if (s->kind == INSTALLATION_BROKEN) {
        step_print(why, UNIT_WHY_SIZE, "%s has left %s half installed. Install that package again",
                   s->manager, s->package);
        return true;
    }
    if (s->kind == INSTALLATION_OF_UNITS) {
        step_print(why, UNIT_WHY_SIZE, "%s is installing %s", s->manager, s->package);
        return true;
    }
    if (s->kind == INSTALLATION_UNPACKED) {
        step_print(why, UNIT_WHY_SIZE, "%s is not configured. Run dpkg --configure -a", s->package);
    } else if (s->kind) {
        step_print(why, UNIT_WHY_SIZE, "%s is installing packages%s", s->manager,
                   i->has_stopped ? ", and a unit has stopped meanwhile" : "");
    }
    const bool may_concern = s->kind == INSTALLATION_UNPACKED || s->kind == INSTALLATION_OF_UNKNOWN;
    return i->has_stopped || (may_concern && now < i->since + INSTALLATION_TIMEOUT_MS);
}
