/* audit.h - checks rows against the digest of their state, without the memory for that state.
 *
 * The rows may come in any order, and one that was counted can be taken out again. So a slow reader
 * can follow the checkpoints that change the rows behind it.
 *
 * Threads: any, one at a time. Ownership: rows are borrowed for the call. */
#ifndef RAFTD_CORE_STATE_AUDIT_H
#define RAFTD_CORE_STATE_AUDIT_H

#include <stddef.h>
#include <stdint.h>

struct audit;

struct audit *audit_new(void);
void audit_free(struct audit *a); /* NULL is allowed */

bool audit_has_invalid_row(const struct audit *a); /* state_load_row() would refuse one */
/* Counts a row. With `is_gone`, takes it out. */
void audit_count(struct audit *a, const void *key, size_t key_size, const void *value,
                 size_t value_size, bool is_gone);
/* Would state_load_done() accept the counted rows? */
bool audit_matches(const struct audit *a, uint64_t revision, uint64_t digest);
/* What state_keys() and state_level() would return for the counted rows. */
uint64_t audit_keys(const struct audit *a);
unsigned audit_level(const struct audit *a);

#endif
