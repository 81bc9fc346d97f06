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
    ABSENCE_LIMIT_MS = 120000, /* a key that is missing for longer may have belonged to a job */
    ABSENCE_PROOF_MS = 60000,  /* a new lease has to last for its TTL, but at most this long */
};

struct leased_key_tally { /* the leased keys of one directory; all zeros if there are none */
    uint32_t key_count;
    uint32_t lease_hash_sum; /* sum of the hashes of their lease ids */
    uint64_t max_ttl_ms;     /* the longest TTL of their leases */
};

struct client_return_tracker { /* set `before_work`, and zero the others */
    struct leased_key_tally before_work, at_last_poll;
    uint64_t leases_changed_at;
};

enum client_return_status { ABSENCE_BACK, ABSENCE_OVERDUE, ABSENCE_PROVING, ABSENCE_AWAY };

void presence_count_key(struct leased_key_tally *p, uint64_t lease, uint64_t ttl_ms);
/* Returns true if a lease shows a live client after the maintenance work, because it has been
 * renewed since the wait began. Any other lease may belong to a client that the work has killed. */
bool presence_lease_is_live(uint64_t ttl_ms, uint64_t remaining_ms, uint64_t now);
/* Records the keys that are now in a directory, and returns whether its clients are back. */
enum client_return_status absence_check_clients_back(struct client_return_tracker *a,
                                                     struct leased_key_tally found, uint64_t now);

#endif
