#include "core/health/differences.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/application_name.h"
#include "base/human.h"
#include "base/units.h"

enum { NAMED_MAX = 3 }; /* members named for each value; the rest are counted */

static void file_text(uint64_t hash, char *text, size_t size)
{
    (void)snprintf(text, size, "file %08" PRIx64, hash);
}

static void list_text(uint64_t hash, char *text, size_t size)
{
    if (hash == APPLICATION_LIST_UNSET || hash == APPLICATION_LIST_NONE) {
        (void)snprintf(text, size, "%s", hash == APPLICATION_LIST_NONE ? "none" : "not set");
    } else {
        (void)snprintf(text, size, "list %08" PRIx64, hash);
    }
}

static void optional_duration_text(uint64_t ms, char *text, size_t size)
{
    if (ms == 1) {
        (void)snprintf(text, size, "not set");
    } else {
        units_duration_text(ms, text, size);
    }
}

static const struct {
    const char *key;
    void (*write)(uint64_t value, char *text, size_t size);
} settings[HEALTH_SETTINGS] = {
    [HEALTH_ELECTION_TIMEOUT] = {"raft.election_timeout", units_duration_text},
    [HEALTH_HEARTBEAT] = {"raft.heartbeat_interval", units_duration_text},
    [HEALTH_STATE_MAX] = {"storage.state_max_bytes", units_size_text},
    [HEALTH_USERS] = {"api.users", file_text},
    [HEALTH_APPLICATIONS] = {"cluster.applications", list_text},
    [HEALTH_LOCKS] = {"cluster.locks", list_text},
    [HEALTH_REPLACE_AFTER] = {"cluster.replace_voter_after", optional_duration_text},
};

static uint32_t count_with(const struct health_settings *members, uint32_t count,
                           enum health_setting setting, uint64_t value)
{
    uint32_t found = 0;

    for (uint32_t i = 0; i < count; i++) {
        found += members[i].values[setting] == value;
    }
    return found;
}

static void put_member(const struct health_settings *m, struct buf *out)
{
    buf_put_str(out, human_member(m->id, m->name, m->has_namesake).text);
}

/* Appends the first member's value of the setting, and all members that share it: "1G on web1, web2
 * and web3". */
static void put_group(const struct health_settings *members, uint32_t count,
                      enum health_setting setting, struct buf *out)
{
    const uint64_t value = members[0].values[setting];
    const uint32_t all = count_with(members, count, setting, value);
    char text[32];
    uint32_t named = 0;

    settings[setting].write(value, text, sizeof text);
    buf_put_str(out, text);
    for (uint32_t i = 0; i < count && named < NAMED_MAX; i++) {
        if (members[i].values[setting] == value) {
            named++;
            buf_put_str(out, named == 1 ? " on " : named == all ? " and " : ", ");
            put_member(&members[i], out);
        }
    }
    if (all > named) {
        buf_printf(out, " and %" PRIu32 " more", all - named);
    }
}

/* Returns true if the member at index `number` has reported a value for the setting that no earlier
 * member has. */
static bool begins_group(const struct health_settings *members, uint32_t number,
                         enum health_setting setting)
{
    const uint64_t value = members[number].values[setting];

    return value && count_with(members, number, setting, value) == 0;
}

void health_put_difference(const struct health_settings *members, uint32_t count,
                           enum health_setting setting, struct buf *out)
{
    uint32_t groups = 0, written = 0;

    for (uint32_t i = 0; i < count; i++) {
        groups += begins_group(members, i, setting);
    }
    if (groups < 2) {
        return;
    }
    buf_printf(out, "%s has to be the same on all members, but is ", settings[setting].key);
    for (uint32_t i = 0; i < count; i++) {
        if (begins_group(members, i, setting)) {
            buf_put_str(out, written++ ? ", and " : "");
            put_group(members + i, count - i, setting, out);
        }
    }
}
