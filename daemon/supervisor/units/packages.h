/* packages.h - what the package managers of this host are doing. It only reads their files, and
 * never takes one of their locks. Threads: one. */
#ifndef RAFTD_SUPERVISOR_UNITS_PACKAGES_H
#define RAFTD_SUPERVISOR_UNITS_PACKAGES_H

#include "supervisor/rules/units/installation.h"
#include "supervisor/rules/units/unit_group.h"

struct packages {     /* begins as zeros, except for `root` */
    const char *root; /* the root of the file system; "" for the real one */
    uint64_t
        dpkg_cache_key; /* a hash of all that `cached_dpkg_state` depends on; 0 if nothing is cached */
    struct package_state cached_dpkg_state;
};

struct package_state packages_poll(struct packages *p, const struct unit_group *t);

#endif
