/* shared_settings.h - the table of the settings that have to be the same on all members.
 *
 * Members compare them (core/health/differences.h), and an invitation brings them to a new host
 * (raftctl/setup/invitation.h). Pure. Threads: any. */
#ifndef RAFTD_BASE_SHARED_SETTINGS_H
#define RAFTD_BASE_SHARED_SETTINGS_H

#include <stdint.h>

#include "base/human.h"

enum shared_setting {
    SHARED_ELECTION_TIMEOUT,
    SHARED_HEARTBEAT,
    SHARED_STATE_MAX,
    SHARED_USERS,
    SHARED_APPLICATIONS,
    SHARED_LOCKS,
    SHARED_REPLACE_AFTER,
    SHARED_SETTING_COUNT,
};

/* The kind of a setting says which number stands for its value when members compare it. */
enum shared_kind {
    SHARED_DURATION, /* ms, or SHARED_UNSET */
    SHARED_SIZE,     /* bytes */
    SHARED_LIST,     /* application_list_hash() */
    SHARED_FILE,     /* a hash of the content. The path may differ, and the content is secret */
};
enum { SHARED_UNSET = 1 };

struct shared_setting_definition {
    const char *section, *key;
    enum shared_kind kind;
};
extern const struct shared_setting_definition shared_settings[SHARED_SETTING_COUNT];

struct shared_values {                     /* the settings of one member */
    uint64_t values[SHARED_SETTING_COUNT]; /* 0 if not reported */
};

/* Returns a setting's number as text for people. raftd.conf accepts that of a duration or a size. */
struct human_text shared_value_text(enum shared_setting setting, uint64_t value);

#endif
