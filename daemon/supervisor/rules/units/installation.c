#include "supervisor/rules/units/installation.h"

#include "supervisor/rules/step.h"

enum { GAP_MS = 2000 }; /* zypper starts one rpm for each package */

static bool is_other_or_unknown_package(enum installation_kind kind)
{
    return kind == INSTALLATION_OF_OTHERS || kind == INSTALLATION_OF_UNKNOWN;
}

void installation_update(struct installation *i, const struct package_state *packages, mono_ms now)
{
    if (!packages->kind && i->packages.kind == INSTALLATION_OF_UNKNOWN &&
        now < i->last_seen_at + GAP_MS) {
        return;
    }
    i->first_seen_at = packages->kind == i->packages.kind ? i->first_seen_at : now;
    i->last_seen_at = now;
    i->packages = *packages;
    i->has_unit_stopped &=
        is_other_or_unknown_package(packages->kind) || packages->kind == INSTALLATION_OF_UNITS;
}

/* Records that a unit has stopped during an installation of other or unknown packages, which then
 * has to be waited for. If a package of the units explains the stop, the other packages need not be
 * waited for. */
void installation_note_unit_stop(struct installation *i)
{
    i->has_unit_stopped |= is_other_or_unknown_package(i->packages.kind);
}

bool installation_blocks_start(const struct installation *i, mono_ms now, char why[UNIT_WHY_SIZE])
{
    const struct package_state *s = &i->packages;

    if (s->kind == INSTALLATION_BROKEN) {
        step_format_text(why, UNIT_WHY_SIZE,
                         "%s has left %s half installed. Install that package again",
                         s->package_manager_name, s->package);
        return true;
    }
    if (s->kind == INSTALLATION_OF_UNITS) {
        step_format_text(why, UNIT_WHY_SIZE, "%s is installing %s", s->package_manager_name,
                         s->package);
        return true;
    }
    if (s->kind == INSTALLATION_UNPACKED) {
        step_format_text(why, UNIT_WHY_SIZE, "%s is not configured. Run dpkg --configure -a",
                         s->package);
    } else if (s->kind) {
        step_format_text(why, UNIT_WHY_SIZE, "%s is installing packages%s", s->package_manager_name,
                         i->has_unit_stopped ? ", and a unit has stopped meanwhile" : "");
    }
    const bool may_concern = s->kind == INSTALLATION_UNPACKED || s->kind == INSTALLATION_OF_UNKNOWN;
    return i->has_unit_stopped || (may_concern && now < i->first_seen_at + INSTALLATION_TIMEOUT_MS);
}
