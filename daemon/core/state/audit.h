/* audit.h - checks rows against the digest of their state, without loading that state into memory.
 *
 * The rows may come in any order, and a row that was counted can be subtracted again. So a slow
 * reader can keep up with checkpoints that change rows which it has already read.
 *
 * Threads: any, one at a time. Ownership: rows are borrowed for the call. */
#ifndef RAFTD_CORE_STATE_AUDIT_H
#define RAFTD_CORE_STATE_AUDIT_H

#include <stddef.h>
#include <stdint.h>

struct digest_audit;

struct digest_audit *audit_new(void);
void audit_free(struct digest_audit *a); /* NULL is allowed */

bool audit_has_invalid_row(
    const struct digest_audit *a); /* true if state_load_row() would refuse a row */
/* Adds a row to the audit's sums, or subtracts it if `is_gone` is true. */
void audit_count_row(struct digest_audit *a, const void *key, size_t key_size, const void *value,
                     size_t value_size, bool is_gone);
/* Returns true if the counted rows have this digest at this revision, so that state_finish_load()
 * would accept them. */
bool audit_matches_digest(const struct digest_audit *a, uint64_t revision, uint64_t digest);
/* These two functions return what state_key_count() and state_level() would return for the counted
 * rows. */
uint64_t audit_key_count(const struct digest_audit *a);
unsigned audit_state_level(const struct digest_audit *a);

#endif
