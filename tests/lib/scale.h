/* scale.h - the size of property tests.
 *
 * RAFTD_TEST_PERCENT (1 to 100; unset: 10) says which share of its seeds or rounds a test runs. */
#ifndef RAFTD_TESTS_LIB_SCALE_H
#define RAFTD_TESTS_LIB_SCALE_H

#include <stdio.h>
#include <stdlib.h>

#include "base/units.h"

/* That share of `full`, rounded up. A bad value of the variable ends the test program. */
static inline uint32_t scaled(uint32_t full)
{
    const char *text = getenv("RAFTD_TEST_PERCENT");
    uint64_t percent = 10;

    if (text && units_parse_number(text, 1, 100, &percent)) {
        (void)fprintf(stderr, "RAFTD_TEST_PERCENT is '%s': give a number from 1 to 100\n", text);
        exit(EXIT_FAILURE);
    }
    return (uint32_t)((full * percent + 99) / 100);
}

#endif
