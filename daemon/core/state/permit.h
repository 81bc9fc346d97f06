/* permit.h - the key that names the one member that is in maintenance.
 *
 * It is an ordinary key without a lease, which raftctl writes.
 * Its name has no slash, so it is in the line of no lock.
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
    char store[UUID_TEXT_SIZE]; /* tells this member from another one that has its id */
    uint64_t since_ms;          /* by the wall clock of its host */
};

void permit_encode(const struct permit *p, struct buf *out);
/* False: the value is no permit. More words after those that it knows are ignored. */
bool permit_decode(const void *value, size_t size, struct permit *out);
bool permit_find(const struct state *s, struct permit *out);

/* Does the permit name this member? If it names none, it is void. `store` is NULL if the membership
 * has none for it. */
bool permit_names(const struct permit *p, uint64_t member, const char *store);
uint64_t permit_age_ms(const struct permit *p, uint64_t now_ms);

/* As own_cut(), so that the delete of a range spares the permit. A span that begins with its key
 * names it, and is not cut. */
uint32_t permit_cut(const struct span *span, struct span parts[2]);

/* For `restore` and `recover`. `rows` may be NULL. */
void permit_drop(struct state *s, struct state_rows *rows);

#endif
