/* lifetime.h - when a virtual IP may be put, so that the kernel removes it before the lease ends,
 * even if no process is left. A *put* adds the address, or restarts its lifetime.
 *
 * The address expires `kernel_lifetime_s` after a put, and is certainly gone LIFETIME_LATE_MS
 * later. The sum of both is the *linger* time, which has to end by ends_at, the end of the lease.
 *
 * A short TTL leaves no time for that. A packet filter then silences the address from ends_at -
 * margin until it is certainly gone, and the puts continue until ends_at - 2 * margin.
 *
 * Pure: all times are arguments, on mono_now_ms()'s clock. Threads: one. Ownership: plain data. */
#ifndef RAFTD_SUPERVISOR_RULES_LIFETIME_H
#define RAFTD_SUPERVISOR_RULES_LIFETIME_H

#include <stdint.h>

enum {
    /* The kernel looks for expired addresses at most once a second, and a change of any address
     * starts that second again. The rest is for its timer, its work queue, and the put. */
    LIFETIME_LATE_MS = 1250,
    LIFETIME_PUT_MS = 100, /* a put may return this long after lifetime_refresh_deadline() */
    LIFETIME_SECONDS_MAX = 2,
};

enum lifetime_action { LIFETIME_WAIT, LIFETIME_PUT, LIFETIME_REMOVE };

struct address_lifetime {
    uint32_t kernel_lifetime_s;
    uint64_t filter_margin_ms; /* 0 if there is no packet filter */
    uint64_t last_refresh_at;  /* time of the last put; 0 if the address is not set */
    uint64_t next_announce_at, announce_interval_ms;
};

struct address_lifetime lifetime_for_ttl(uint64_t ttl_ms);
uint32_t lifetime_linger_ms(const struct address_lifetime *l);
/* Returns the time by which a request to add or refresh the address must reach the kernel.
 * `ends_at` is the end of the lease. */
uint64_t lifetime_refresh_deadline(const struct address_lifetime *l, uint64_t ends_at);
/* Return the time at which raftctl has to remove the address, and the time by which the kernel has
 * certainly removed it, provided that every put came in time. */
uint64_t lifetime_remove_at(const struct address_lifetime *l, uint64_t ends_at);
uint64_t lifetime_gone_by(const struct address_lifetime *l, uint64_t ends_at);

enum lifetime_action lifetime_next_action(const struct address_lifetime *l, uint64_t ends_at,
                                          uint64_t now);
/* Returns when to call lifetime_next_action() again unless `ends_at` changes, or UINT64_MAX for
 * never. */
uint64_t lifetime_next_action_at(const struct address_lifetime *l, uint64_t ends_at, uint64_t now);
/* Records that the address was added or refreshed at `now`. Returns true if the caller should
 * announce it now. Set `is_new` if the neighbors may not know where the address is. */
bool lifetime_record_refresh(struct address_lifetime *l, bool is_new, uint64_t now);

#endif
