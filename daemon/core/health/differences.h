/* differences.h - describes settings that have to be the same on all members, but differ.
 *
 * Pure. Threads: any. Ownership: the members are borrowed for the call, text is appended. */
#ifndef RAFTD_CORE_HEALTH_DIFFERENCES_H
#define RAFTD_CORE_HEALTH_DIFFERENCES_H

#include <stdint.h>

#include "base/buf.h"

enum health_setting {
    HEALTH_ELECTION_TIMEOUT, /* ms */
    HEALTH_HEARTBEAT,        /* ms */
    HEALTH_STATE_MAX,        /* bytes */
    HEALTH_USERS,            /* a hash of the file of users */
    HEALTH_APPLICATIONS,     /* application_list_hash() */
    HEALTH_LOCKS,            /* application_list_hash() */
    HEALTH_REPLACE_AFTER,    /* ms; 1 if not set */
    HEALTH_SETTINGS,
};

struct health_settings { /* the settings of one member */
    uint64_t id;
    const char *name;                 /* "" or NULL if it has none */
    uint64_t values[HEALTH_SETTINGS]; /* 0 if not reported, which counts as no difference */
    bool has_duplicate_name;          /* another member has the same name */
};

/* Appends a sentence that lists each value of `setting` with the members that have it. Appends
 * nothing if all members agree. */
void health_put_setting_mismatch(const struct health_settings *members, uint32_t count,
                                 enum health_setting setting, struct buf *out);

#endif
