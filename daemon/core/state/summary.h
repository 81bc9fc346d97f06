/* summary.h - where keys have changed, in bounded memory: what is known of the changes that have
 * left the history. It may report a change that did not happen, but it never hides one.
 *
 * It is a sorted table of disjoint parts. A part is a key or a prefix, with the last revision that
 * changed a key in it. Only the first SUMMARY_KEY_SIZE bytes of a key count. In a full table, the
 * neighbours with the longest common prefixes are replaced by these prefixes.
 *
 * Threads: one summary, one thread. Only for this directory. */
#ifndef RAFTD_CORE_STATE_SUMMARY_H
#define RAFTD_CORE_STATE_SUMMARY_H

#include "base/buf.h"
#include "core/state/span.h"

enum { SUMMARY_PARTS_MAX = 1024, SUMMARY_KEY_SIZE = 48 };

struct change_summary {
    uint64_t since_revision; /* the summary knows nothing about revisions before this one */
    uint32_t parts_count;
    struct summary_table *table; /* NULL until it has a part */
};

void summary_done(struct change_summary *s);
struct change_summary summary_copy(const struct change_summary *s);
/* Records that `key` has changed in `revision`. Revisions have to come in rising order. Repeating
 * an earlier revision lowers the revision of the key's part, so all later changes have to be
 * repeated too. */
void summary_record_change(struct change_summary *s, const uint8_t *key, size_t key_size,
                           uint64_t revision);
/* Returns true if it is certain that no key in the span has changed in this revision or a later
 * one. */
bool summary_is_unchanged_since(const struct change_summary *s, const struct key_span *span,
                                uint64_t revision);
/* Writes the revision of each part of the summary to `out`, in rising order, and returns their
 * number. */
uint32_t summary_list_revisions(const struct change_summary *s, uint64_t out[SUMMARY_PARTS_MAX]);

/* Appends the summary as bytes: u64 since, u16 number of parts, and for each part: u8 size, the
 * prefix, u64 revision. A whole key is padded with zeros to SUMMARY_KEY_SIZE. */
void summary_encode(const struct change_summary *s, struct buf *out);
struct change_summary
summary_decode(struct cursor *in); /* needs summary_done() even if `in` is bad */

#endif
