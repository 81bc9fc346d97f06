/* chance.h - random decisions for tests. */
#ifndef RAFTD_TESTS_CHANCE_H
#define RAFTD_TESTS_CHANCE_H

#include "base/prng.h"

static inline bool prng_chance(struct prng *p, uint32_t per_million)
{
    return prng_next(p) % 1000000U < per_million;
}

#endif
