/* lifetime.h - when a floating address may be put, so that the kernel removes it before the lease
 * ends, even if no process is left. To put is to add the address, or to start its lifetime again.
 *
 *      put                        expires            surely gone <= ends_at
 *       |------- seconds -------------|-- LIFETIME_LATE_MS --|
 *       |------------------------ linger --------------------|
 *
 * A short TTL has no time for that. A filter then silences the address from ends_at - margin until it is
 * surely gone, and the puts go on until ends_at - 2 * margin.
 *
 * Pure: all times are arguments, on mono_now_ms()'s clock. Threads: one. Ownership: plain data. */
#ifndef RAFTD_SUPERVISOR_RULES_LIFETIME_H
#define RAFTD_SUPERVISOR_RULES_LIFETIME_H

#include <stdint.h>

enum {
    /* The kernel looks for expired addresses at most once a second, and a change of any address
     * starts that second again. The rest is for its timer, its work queue, and the put. */
    LIFETIME_LATE_MS = 1250,
    LIFETIME_PUT_MS = 100, /* a put may return so long after lifetime_put_by() */
    LIFETIME_SECONDS_MAX = 2,
};

enum lifetime_step { LIFETIME_WAIT, LIFETIME_PUT, LIFETIME_REMOVE };

struct lifetime {
    uint32_t seconds;
    uint64_t margin_ms; /* 0: there is no filter */
    uint64_t put_at;    /* 0: the address is not there */
    uint64_t announce_at, announce_ms;
};

struct lifetime lifetime_of(uint64_t ttl_ms);
uint32_t lifetime_linger_ms(const struct lifetime *l);
/* A put must reach the kernel before this time. `ends_at` is the end of the lease. */
uint64_t lifetime_put_by(const struct lifetime *l, uint64_t ends_at);
/* When raftctl has to remove it, and when the kernel has done so after any put that came in time. */
uint64_t lifetime_removal(const struct lifetime *l, uint64_t ends_at);
uint64_t lifetime_gone_by(const struct lifetime *l, uint64_t ends_at);

enum lifetime_step lifetime_step(const struct lifetime *l, uint64_t ends_at, uint64_t now);
/* When to ask again, unless `ends_at` changes. UINT64_MAX: never. */
uint64_t lifetime_due(const struct lifetime *l, uint64_t ends_at, uint64_t now);
/* Note a put that began at `now`. `is_new`: the neighbours may not know where the address is. True:
 * announce it now. */
bool lifetime_put(struct lifetime *l, bool is_new, uint64_t now);

#endif
