#include "core/health/differences.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/application_name.h"
#include "base/human.h"
#include "base/units.h"

enum { NAMED_MAX = 3 }; /* members named for each value; the rest are counted */

static void format_file_hash(uint64_t hash, char *text, size_t size)
{
    (void)snprintf(text, size, "file %08" PRIx64, hash);
}

static void format_list_hash(uint64_t hash, char *text, size_t size)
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
    void (*format_value)(uint64_t value, char *text, size_t size);
} settings[HEALTH_SETTINGS] = {
    [HEALTH_ELECTION_TIMEOUT] = {"raft.election_timeout", units_duration_text},
    [HEALTH_HEARTBEAT] = {"raft.heartbeat_interval", units_duration_text},
    [HEALTH_STATE_MAX] = {"storage.state_max_bytes", units_size_text},
    [HEALTH_USERS] = {"api.users", format_file_hash},
    [HEALTH_APPLICATIONS] = {"cluster.applications", format_list_hash},
    [HEALTH_LOCKS] = {"cluster.locks", format_list_hash},
    [HEALTH_REPLACE_AFTER] = {"cluster.replace_voter_after", optional_duration_text},
};

static uint32_t count_members_with_value(const struct health_settings *members, uint32_t count,
                                         enum health_setting setting, uint64_t value)
{
    uint32_t found = 0;

    for (uint32_t i = 0; i < count; i++) {
        found += members[i].values[setting] == value;
    }
    return found;
}

static void put_member_label(const struct health_settings *m, struct buf *out)
{
    buf_put_str(out, human_member_name(m->id, m->name, m->has_duplicate_name).text);
}

/* Appends the first member's value of the setting, and all members that share it: "1G on web1, web2
 * and web3". */
static void put_value_and_members(const struct health_settings *members, uint32_t count,
                                  enum health_setting setting, struct buf *out)
{
    const uint64_t value = members[0].values[setting];
    const uint32_t all = count_members_with_value(members, count, setting, value);
    char text[32];
    uint32_t named = 0;

    settings[setting].format_value(value, text, sizeof text);
    buf_put_str(out, text);
    for (uint32_t i = 0; i < count && named < NAMED_MAX; i++) {
        if (members[i].values[setting] == value) {
            named++;
            buf_put_str(out, named == 1 ? " on " : named == all ? " and " : ", ");
            put_member_label(&members[i], out);
        }
    }
    if (all > named) {
        buf_printf(out, " and %" PRIu32 " more", all - named);
    }
}

/* Returns true if the member at index `number` has reported a value for the setting that no earlier
 * member has. */
static bool is_first_with_value(const struct health_settings *members, uint32_t number,
                                enum health_setting setting)
{
    const uint64_t value = members[number].values[setting];

    return value && count_members_with_value(members, number, setting, value) == 0;
}

void health_put_setting_mismatch(const struct health_settings *members, uint32_t count,
                                 enum health_setting setting, struct buf *out)
{
    uint32_t groups = 0, written = 0;

    for (uint32_t i = 0; i < count; i++) {
        groups += is_first_with_value(members, i, setting);
    }
    if (groups < 2) {
        return;
    }
    buf_printf(out, "%s has to be the same on all members, but is ", settings[setting].key);
    for (uint32_t i = 0; i < count; i++) {
        if (is_first_with_value(members, i, setting)) {
            buf_put_str(out, written++ ? ", and " : "");
            put_value_and_members(members + i, count - i, setting, out);
        }
    }
}
