/* crc.h - checksums: CRC32C for bytes on disk, a 64-bit hash for chains and digests. Neither
 * protects against an attacker. Threads: any. */
#ifndef RAFTD_BASE_CRC_H
#define RAFTD_BASE_CRC_H

#include <stddef.h>
#include <stdint.h>

/* Returns the CRC32C (Castagnoli) of the bytes, continuing from `crc` (0 to begin). "123456789"
 * gives e3069283. */
uint32_t crc32c(uint32_t crc, const void *data, size_t size);

/* Returns a seeded 64-bit hash of the bytes. Results are stored on disk, so the algorithm must
 * never change. */
uint64_t hash64(uint64_t seed, const void *data, size_t size);

/* Mixes a number into a hash, and returns the new hash. Results are stored, so the algorithm must
 * never change. */
uint64_t hash64_mix(uint64_t hash, uint64_t value);

#endif
