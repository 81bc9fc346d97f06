/* differences.h - describes settings that have to be the same on all members, but differ.
 *
 * Pure. Threads: any. Ownership: the members are borrowed for the call, text is appended. */
#ifndef RAFTD_CORE_HEALTH_DIFFERENCES_H
#define RAFTD_CORE_HEALTH_DIFFERENCES_H

#include <stdint.h>

#include "base/buf.h"
#include "base/shared_settings.h"

struct health_settings { /* the settings of one member */
    uint64_t id;
    const char *name;              /* "" or NULL if it has none */
    struct shared_values reported; /* a value that is not reported counts as no difference */
    bool has_duplicate_name;       /* another member has the same name */
};

/* Appends a sentence that lists each value of `setting` with the members that have it. Appends
 * nothing if all members agree. */
void health_put_setting_mismatch(const struct health_settings *members, uint32_t count,
                                 enum shared_setting setting, struct buf *out);

#endif
