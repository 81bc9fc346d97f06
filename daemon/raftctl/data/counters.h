/* counters.h - the revision and the term with which `restore` and `recover` continue.
 *
 * Clients may have seen numbers that only the lost data has. A cluster counts more slowly than the
 * wall clock, so all of them are lower than numbers that are taken from the clock. Threads: any. */
#ifndef RAFTD_RAFTCTL_DATA_COUNTERS_H
#define RAFTD_RAFTCTL_DATA_COUNTERS_H

#include "client/command.h"

/* What both commands print before the next step. */
#define COUNTERS_EVICTED_TEXT                                                                      \
    "\nAll holders of locks and waiting clients are evicted. A holder that this data does not "    \
    "know can run for one more TTL."

/* What both commands print if `could_use_short_revision` is set, while the user can still
 * choose. */
#define COUNTERS_LONG_TEXT                                                                         \
    "The revision gets 16 digits, because the data is of raftd 0.9.0 or earlier, and clients may " \
    "have seen such fences after an earlier restore or recover. APISIX needs at most 14 digits: "  \
    "if no client has seen a fence of 16 digits, give --revision short."

struct counters_options {      /* the options of the command */
    uint64_t revision, term;   /* 0: take the number from the clock */
    bool wants_short_revision; /* --revision short */
};

struct counters_stored {
    uint64_t revision, term;
    const char *raftd_version; /* of the raftd that last wrote the data; "": unknown */
};

struct revision_and_term {
    uint64_t revision, term;
    bool could_use_short_revision; /* only the version of the data has made the revision long */
};

struct counters_options counters_read_options(const struct invocation *inv);
/* Chooses the new revision and term. The revision has at most 14 digits, unless clients may have
 * seen a longer one. Fails if a number is not above that of the data, or is too high. */
int counters_choose(const struct counters_options *wish, const struct counters_stored *stored,
                    struct revision_and_term *out, struct ctl_error *e);

#endif
