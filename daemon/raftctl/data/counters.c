#include "raftctl/data/counters.h"

#include <inttypes.h>

#include "base/mono.h"
#include "base/releases.h"
#include "client/error.h"
#include "core/raft/types.h"

/* Half of each range is left for the cluster to count. JSON numbers are exact up to 2^53, and
 * members ignore a term that is more than RAFT_AHEAD_MAX above theirs. */
#define REVISION_MAX (UINT64_C(1) << 52)
#define TERM_MAX (RAFT_AHEAD_MAX / 2)

/* Lua's cjson writes a number with "%.14g". A tenth of that range is left for the cluster to count,
 * and the clock reaches SHORT_MAX in 2054. */
#define SHORT_END UINT64_C(100000000000000)
#define SHORT_MAX (SHORT_END / 10 * 9)
#define SHORT_SINCE_MS UINT64_C(1767225600000) /* 2026-01-01 00:00 UTC */
#define SHORT_PER_MS 100

static uint64_t short_revision_from_clock(uint64_t ms)
{
    return ms > SHORT_SINCE_MS ? (ms - SHORT_SINCE_MS) * SHORT_PER_MS : 0;
}

static int check_counter_range(const char *name, uint64_t chosen, uint64_t stored, uint64_t max,
                               struct ctl_error *e)
{
    if (chosen > max) {
        return ctl_fail(e, -RD_EINVALID,
                        "the new %s, %" PRIu64 ", is above the limit, %" PRIu64
                        ": correct the clock, or give a lower --%s",
                        name, chosen, max, name);
    }
    if (chosen <= stored) {
        return ctl_fail(e, -RD_EINVALID,
                        "the new %s, %" PRIu64 ", is not above that of the data, %" PRIu64
                        ": correct the clock, or give a --%s above all that clients have seen",
                        name, chosen, stored, name);
    }
    return 0;
}

static int check_short_revision(uint64_t chosen, uint64_t stored, struct ctl_error *e)
{
    if (stored >= SHORT_MAX) {
        return ctl_fail(e, -RD_EINVALID,
                        "--revision short cannot lower the revision of the data, %" PRIu64
                        ", which an earlier restore or recover has set: leave the option out. "
                        "For a client that writes 14 digits, then export its keys, and import "
                        "them into a new cluster",
                        stored);
    }
    if (chosen == 0) {
        return ctl_fail(e, -RD_EINVALID,
                        "the new revision counts from 2026, but the clock is earlier, at %" PRIu64
                        " seconds since 1970: correct the clock, or give a --revision above all "
                        "that clients have seen",
                        mono_wall_ms() / 1000);
    }
    if (chosen > SHORT_MAX) {
        return ctl_fail(
            e, -RD_EINVALID,
            "the new revision leaves too little room within 14 digits: the clock gives "
            "%" PRIu64 ", and the limit is %" PRIu64
            ". Correct the clock, or give a --revision above all that clients have seen",
            chosen, SHORT_MAX);
    }
    return 0;
}

struct counters_options counters_read_options(const struct invocation *inv)
{
    return (struct counters_options){.revision = options_number(inv, OPT_REVISION, 0),
                                     .term = options_number(inv, OPT_TERM, 0),
                                     .wants_short_revision =
                                         inv->given[OPT_REVISION] && !inv->number[OPT_REVISION]};
}

int counters_choose(const struct counters_options *wish, const struct counters_stored *stored,
                    struct revision_and_term *out, struct ctl_error *e)
{
    const uint64_t ms = mono_wall_ms();
    int code = 0;

    *out = (struct revision_and_term){.revision = wish->revision,
                                      .term = wish->term ? wish->term : ms / 10};
    if (!wish->revision && !wish->wants_short_revision &&
        (stored->revision >= SHORT_MAX || release_chose_long_revisions(stored->raftd_version))) {
        out->revision = ms * 1000;
        out->could_use_short_revision = stored->revision < SHORT_MAX;
    } else if (!wish->revision) {
        out->revision = short_revision_from_clock(ms);
        code = check_short_revision(out->revision, stored->revision, e);
    }
    code = code ? code
                : check_counter_range("revision", out->revision, stored->revision, REVISION_MAX, e);
    return code ? code : check_counter_range("term", out->term, stored->term, TERM_MAX, e);
}
