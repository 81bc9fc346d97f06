#include "base/shared_settings.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/application_name.h"
#include "base/units.h"

const struct shared_setting_definition shared_settings[SHARED_SETTING_COUNT] = {
    [SHARED_ELECTION_TIMEOUT] = {"raft", "election_timeout", SHARED_DURATION},
    [SHARED_HEARTBEAT] = {"raft", "heartbeat_interval", SHARED_DURATION},
    [SHARED_STATE_MAX] = {"storage", "state_max_bytes", SHARED_SIZE},
    [SHARED_USERS] = {"api", "users", SHARED_FILE},
    [SHARED_APPLICATIONS] = {"cluster", "applications", SHARED_LIST},
    [SHARED_LOCKS] = {"cluster", "locks", SHARED_LIST},
    [SHARED_REPLACE_AFTER] = {"cluster", "replace_voter_after", SHARED_DURATION},
};

static_assert((int)APPLICATION_LIST_UNSET == (int)SHARED_UNSET);

struct human_text shared_value_text(enum shared_setting setting, uint64_t value)
{
    const enum shared_kind kind = shared_settings[setting].kind;
    struct human_text out;

    if (value == SHARED_UNSET) {
        return (struct human_text){"not set"};
    }
    if (kind == SHARED_LIST && value == APPLICATION_LIST_NONE) {
        return (struct human_text){"none"};
    }
    if (kind == SHARED_DURATION) {
        units_duration_text(value, out.text, sizeof out.text);
    } else if (kind == SHARED_SIZE) {
        units_size_text(value, out.text, sizeof out.text);
    } else {
        (void)snprintf(out.text, sizeof out.text, "%s %08" PRIx64,
                       kind == SHARED_LIST ? "list" : "file", value);
    }
    return out;
}
