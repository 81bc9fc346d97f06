/* address.h - the floating addresses of a lock. Each is a resource, which is gone before the lease is
 * released or expires. Before them comes the probe (others.h). Threads: one. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_ADDRESS_H
#define RAFTD_SUPERVISOR_ADDRESS_ADDRESS_H

#include "supervisor/address/filter.h"
#include "supervisor/address/netlink.h"
#include "supervisor/address/source.h"
#include "supervisor/process/resource.h"
#include "supervisor/rules/hearing.h"
#include "supervisor/rules/vacancy.h"

struct address {
    struct resource resource;
    bool is_borrowed; /* only with --dry-run: see host_has_borrowed() */
    struct cidr cidr;
    char label[IFNAMSIZ]; /* "": none */
    struct source source;
    struct link link;
    const char *interface; /* its name; NULL: it is found by the subnet */
    struct lifetime lifetime;
    struct filter filter;           /* only with a short TTL; otherwise its handle is 0 */
    const struct address *previous; /* in the lock; NULL: none */
    int announcer;
    struct hearing hearing;
    /* The interface that may have the address; 0: none has. The guardians share this memory. */
    volatile uint32_t *put_on;
    bool needs_route;
    bool was_put;     /* under this claim */
    bool is_repaired; /* it was added again, and that is not reported yet */
    bool is_moved;    /* its MAC or its port may be new since the last announcement */
    bool told_unannounced;
    uint64_t down_since; /* 0: the link works */
    uint64_t retry_at;
    uint64_t
        waits_until;  /* for the end of a copy that a killed holder has left; 0: it does not wait */
    uint64_t gone_at; /* the kernel has removed it by then; 0: it is not being stopped */
    int not_removed;  /* the error of the first removal */
    char why_down[128];
};

struct addresses {
    struct address items[OPTION_VALUES_MAX];
    uint32_t count;
    struct resource probe;
    struct vacancy vacancy;
    int announcers[2]; /* for IPv4 and IPv6; -1: none */
    int prober;
    uint64_t probe_at;          /* the end of a round, while they are shunned or held */
    uint64_t watch_at, warn_at; /* of a holder */
    bool told_answered;
};

/* Reads the options, and checks the rights of this process, except with --dry-run. With --clean-up, each
 * address counts as put. 0, or the error. */
int addresses_open(struct addresses *all, const struct invocation *inv, uint64_t ttl_ms,
                   struct ctl_error *e);
bool addresses_are_probed(const struct invocation *inv); /* for other hosts that have them */

#endif
