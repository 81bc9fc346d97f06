/* permit.h - the maintenance permit: the key that names the one member that is in maintenance.
 *
 * It is an ordinary key without a lease, which raftctl writes. Its name has no slash, so it cannot
 * be in the queue of a lock.
 *
 * Threads: that of the state. */
#ifndef RAFTD_CORE_STATE_PERMIT_H
#define RAFTD_CORE_STATE_PERMIT_H

#include "base/buf.h"
#include "base/uuid.h"
#include "core/state/state.h"

#define PERMIT_KEY "raftd-maintenance"

struct permit {
    uint32_t member;
    char store_id[UUID_TEXT_SIZE]; /* distinguishes the member from another with the same id */
    uint64_t granted_at_ms;        /* by the wall clock of its host */
    bool has_failed;               /* `maintain` has failed, and the member waits for an operator */
};

void permit_encode(const struct permit *p, struct buf *out);
/* Parses the value of the permit key. Returns false if it is not a valid permit. Unknown words at
 * the end are ignored. */
bool permit_decode(const void *value, size_t size, struct permit *out);
bool permit_find(const struct state *s, struct permit *out);

/* Returns true if the permit names this member and store. `store` is NULL if the membership has no
 * store id for the member. A permit that names no current member is void. */
bool permit_is_for_member(const struct permit *p, uint64_t member, const char *store);
uint64_t permit_age_ms(const struct permit *p, uint64_t now_ms);

/* Splits a span into its parts below and above the permit key, so that deleting a range spares the
 * permit. Returns the number of parts, or 0 if the span needs no split. A span that begins with the
 * permit key means to include it, and is not split. */
uint32_t permit_exclude_from_span(const struct key_span *span, struct key_span parts[2]);

/* Deletes the permit without a log entry, for `restore` and `recover`. `rows` may be NULL. */
void permit_drop(struct state *s, struct state_rows *rows);

#endif
