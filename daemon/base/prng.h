/* prng.h - random numbers from a seed (xoshiro256**, Blackman and Vigna 2018). The same seed
 * gives the same sequence. Not for secrets. Threads: one generator, one thread. */
#ifndef RAFTD_BASE_PRNG_H
#define RAFTD_BASE_PRNG_H

#include <stdint.h>

struct prng {
    uint64_t state[4];
};

void prng_seed(struct prng *p, uint64_t seed);
uint64_t prng_next(struct prng *p);
uint64_t prng_range(struct prng *p, uint64_t low, uint64_t high); /* low <= result < high */

#endif
