#include "core/raft/successor.h"

#include <stddef.h>

enum { MARKS = 12 };

struct marks { /* the first one that differs decides, and the higher one is better */
    uint64_t of[MARKS];
};

static struct marks marks_of(const struct successor *v, bool had_application)
{
    return (struct marks){{
        v->can_be_elected,
        v->has_space, /* a leader with a low disk would hand over again */
        had_application || !v->host.is_drained,
        v->host.applications,
        !v->host.is_drained,
        /* Otherwise two broken hosts would pass the leadership between them. */
        v->host.has_failed ? v->host.failed_ms_ago : UINT64_MAX,
        v->reach,
        !v->has_declined,
        UINT32_MAX - v->strands,
        !v->has_asked,
        UINT64_MAX - v->slowness,
        v->match,
    }};
}

static bool is_better(const struct marks *ours, const struct marks *theirs)
{
    uint32_t at = 0;

    while (at < MARKS - 1 && ours->of[at] == theirs->of[at]) {
        at++;
    }
    return ours->of[at] > theirs->of[at];
}

const struct successor *successor_choose(const struct successor *voters, uint32_t count,
                                         bool had_application)
{
    const struct successor *best = NULL;
    struct marks highest = {{0}};

    for (const struct successor *v = voters; v < voters + count; v++) {
        const struct marks marks = marks_of(v, had_application);

        if (!best || is_better(&marks, &highest)) {
            best = v;
            highest = marks;
        }
    }
    return best;
}
