/* numbers.h - the revision and the term with which `restore` and `recover` continue.
 *
 * Clients may have seen numbers that only the lost data has. A cluster counts more slowly than the
 * wall clock, so all of them are lower than numbers that are taken from the clock. Threads: any. */
#ifndef RAFTD_RAFTCTL_DATA_NUMBERS_H
#define RAFTD_RAFTCTL_DATA_NUMBERS_H

#include "client/command.h"

/* What both commands say before the next step. */
#define NUMBERS_EVICTED                                                                            \
    "\nAll holders of locks and waiting clients are evicted. A holder that this data does not "    \
    "know can run for one more TTL."

struct numbers {
    uint64_t revision; /* the microseconds since 1970, or --revision */
    uint64_t term;     /* the hundredths of a second since 1970, or --term */
    bool is_short;     /* --revision short. The revision is 0 if the clock is before 2026 */
};

struct numbers numbers_choose(const struct invocation *inv);
/* Refuses numbers that are not above those of the data, or are too high. */
int numbers_check(const struct numbers *chosen, const struct numbers *stored, struct ctl_error *e);
/* One line about clients that write numbers with 14 digits. */
const char *numbers_advice(const struct numbers *chosen);
bool numbers_are_long(const struct numbers *chosen); /* too long for these clients */

#endif
