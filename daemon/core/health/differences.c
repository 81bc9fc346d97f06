#include "core/health/differences.h"

#include <inttypes.h>

#include "base/human.h"

enum { NAMED_MAX = 3 }; /* members named for each value; the rest are counted */

static uint32_t count_members_with_value(const struct health_settings *members, uint32_t count,
                                         enum shared_setting setting, uint64_t value)
{
    uint32_t found = 0;

    for (uint32_t i = 0; i < count; i++) {
        found += members[i].reported.values[setting] == value;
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
                                  enum shared_setting setting, struct buf *out)
{
    const uint64_t value = members[0].reported.values[setting];
    const uint32_t all = count_members_with_value(members, count, setting, value);
    uint32_t named = 0;

    buf_put_str(out, shared_value_text(setting, value).text);
    for (uint32_t i = 0; i < count && named < NAMED_MAX; i++) {
        if (members[i].reported.values[setting] == value) {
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
                                enum shared_setting setting)
{
    const uint64_t value = members[number].reported.values[setting];

    return value && count_members_with_value(members, number, setting, value) == 0;
}

void health_put_setting_mismatch(const struct health_settings *members, uint32_t count,
                                 enum shared_setting setting, struct buf *out)
{
    uint32_t groups = 0, written = 0;

    for (uint32_t i = 0; i < count; i++) {
        groups += is_first_with_value(members, i, setting);
    }
    if (groups < 2) {
        return;
    }
    buf_printf(out, "%s.%s has to be the same on all members, but is ",
               shared_settings[setting].section, shared_settings[setting].key);
    for (uint32_t i = 0; i < count; i++) {
        if (is_first_with_value(members, i, setting)) {
            buf_put_str(out, written++ ? ", and " : "");
            put_value_and_members(members + i, count - i, setting, out);
        }
    }
}
