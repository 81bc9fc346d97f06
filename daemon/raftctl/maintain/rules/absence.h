/* absence.h - whether the clients that a maintenance has ended are back (M9 in
 * docs/design/maintenance.md).
 *
 * A client may use any member, and its key may return under another name. So only the number of
 * the keys with a lease counts, in each directory of the whole cluster.
 *
 * Pure: times are in ms since the wait has begun. Threads: any. Ownership: plain data. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_RULES_ABSENCE_H
#define RAFTD_RAFTCTL_MAINTAIN_RULES_ABSENCE_H

#include <stdint.h>

enum {
    ABSENCE_LIMIT_MS = 120000, /* a key that is away for longer may have been that of a job */
    ABSENCE_PROOF_MS = 60000,  /* a new lease has to last for its TTL, but at most this long */
};

struct presence { /* the keys of one directory. All zeros: none */
    uint32_t count;
    uint32_t sum;    /* of hashes of their leases */
    uint64_t ttl_ms; /* the longest */
};

struct absence { /* set `before`, and zero the others */
    struct presence before, last;
    uint64_t changed_at;
};

enum absence_verdict { ABSENCE_BACK, ABSENCE_OVERDUE, ABSENCE_PROVING, ABSENCE_AWAY };

void presence_add(struct presence *p, uint64_t lease, uint64_t ttl_ms);
/* Does a lease count after the work? It may only outlive a client that the work has killed. */
bool presence_is_shown(uint64_t ttl_ms, uint64_t remaining_ms, uint64_t now);
enum absence_verdict absence_judge(struct absence *a, struct presence found, uint64_t now);

#endif
