/* address.h - the virtual IPs of a lock. Each is a resource, which is gone before the lease is
 * released or expires. To *put* an address is to add it, or to restart its lifetime. The probe for
 * other hosts (other_hosts.h) starts before them. Threads: one. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_ADDRESS_H
#define RAFTD_SUPERVISOR_ADDRESS_ADDRESS_H

#include "supervisor/address/filter.h"
#include "supervisor/address/netlink.h"
#include "supervisor/address/source.h"
#include "supervisor/process/resource.h"
#include "supervisor/rules/probe_round.h"
#include "supervisor/rules/vacancy.h"

struct address {
    struct resource resource;
    bool is_from_keepalived; /* only with --dry-run: see host_has_keepalived_address() */
    struct cidr cidr;
    char label[IFNAMSIZ]; /* "" if there is no label */
    struct source_selection source;
    struct net_interface link;
    const char *interface; /* the interface's name; NULL if it is found by the subnet */
    struct address_lifetime lifetime;
    struct filter filter;                   /* only with a short TTL; otherwise its handle is 0 */
    const struct address *previous_in_lock; /* the lock's previous address; NULL for the first */
    int announce_fd;
    struct probe_round probe_round;
    /* The index of the interface that may have the address, or 0. The guardians share this
     * memory. */
    volatile uint32_t *added_interface_index;
    bool needs_route;
    bool was_added;   /* the address was put under this claim */
    bool was_readded; /* the address was added again, which is not reported yet */
    bool
        needs_new_announcement; /* the interface's MAC or switch port may be new since the last announcement */
    bool has_warned_announce_failed;
    uint64_t link_down_since; /* 0 while the link works */
    uint64_t retry_at;
    uint64_t
        old_address_wait_until; /* until when to wait for a killed holder's address to expire; or 0 */
    uint64_t kernel_expiry_at; /* the kernel has removed the address by then; 0 unless stopping */
    int remove_error;          /* the error of the first removal */
    char why_down[128];
};

struct addresses {
    struct address items[OPTION_VALUES_MAX];
    uint32_t count;
    struct resource probe;
    struct vacancy vacancy;
    int announce_fds[2]; /* sockets for IPv4 and IPv6; -1 if not open */
    int probe_fd;
    uint64_t
        probe_round_ends_at; /* the end of a round of probes, during a back-off or on a holder */
    uint64_t next_holder_probe_at,
        next_conflict_warning_at; /* when a holder may probe and warn next */
    bool has_printed_other_host;
};

/* Initializes the lock's virtual IPs from the options, and checks this process's privileges, except
 * with --dry-run. With --clean-up, each address is assumed to be set. Returns 0, or an error. */
int addresses_open(struct addresses *all, const struct invocation *inv, uint64_t ttl_ms,
                   struct ctl_error *e);
bool addresses_are_probed(const struct invocation *inv); /* true if probes look for other hosts */

#endif
