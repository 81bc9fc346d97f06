#include "raftctl/data/numbers.h"

#include <inttypes.h>

#include "base/mono.h"
#include "client/error.h"
#include "core/raft/types.h"

/* Half of each range is left for the cluster to count. JSON numbers are exact up to 2^53, and
 * members ignore a term that is more than RAFT_AHEAD_MAX above theirs. */
#define REVISION_MAX (UINT64_C(1) << 52)
#define TERM_MAX (RAFT_AHEAD_MAX / 2)

struct numbers numbers_choose(const struct invocation *inv)
{
    uint64_t ms = mono_wall_ms();

    return (struct numbers){.revision = options_number(inv, OPT_REVISION, ms * 1000),
                            .term = options_number(inv, OPT_TERM, ms / 10)};
}

static int check(const char *name, uint64_t chosen, uint64_t stored, uint64_t max,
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

int numbers_check(const struct numbers *chosen, const struct numbers *stored, struct ctl_error *e)
{
    int code = check("revision", chosen->revision, stored->revision, REVISION_MAX, e);

    return code ? code : check("term", chosen->term, stored->term, TERM_MAX, e);
}
