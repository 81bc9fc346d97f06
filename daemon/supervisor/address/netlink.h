/* netlink.h - the interfaces and addresses of this host (rtnetlink(7)).
 *
 * Each call has a socket of its own, so it also works in the guardian. Each returns 0 or -errno.
 * `by` is a deadline as in deadline_send.h, with -ETIME. Threads: one. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_NETLINK_H
#define RAFTD_SUPERVISOR_ADDRESS_NETLINK_H

#include <sys/socket.h>

#include <linux/if.h>
#include <linux/if_ether.h>

#include "supervisor/address/cidr.h"

struct net_interface {
    uint32_t index;
    char name[IFNAMSIZ];
    bool is_up, has_carrier;
    bool is_ethernet; /* it is an Ethernet, with `mac` */
    uint8_t mac[ETH_ALEN];
    uint32_t carrier_changes;
};

/* Reads the state of an interface, which is found by `index`, or by `name` if the index is 0.
 * Returns 0, or -errno: -ENODEV if there is no such interface. */
int netlink_get_link(uint32_t index, const char *name, struct net_interface *out);

struct
    sending_interface { /* an interface through which this host sends: not lo, and no port of a bridge or bond */
    uint32_t index;
    bool is_up;
    bool has_ingress_qdisc; /* an `ingress` qdisc leaves no place for egress filters */
};

struct interface_list {
    uint32_t always_listed_index; /* the index of an interface that is listed in any case */
    struct sending_interface
        *items; /* the caller frees these, also after an error. There may be duplicates */
    uint32_t count, capacity;
};

int netlink_list_links(struct interface_list *out);

enum direction { EGRESS, INGRESS };

struct filter_place { /* identifies a tc filter, always at priority 1 */
    uint32_t interface_index;
    enum direction direction;
    uint32_t handle;
};

/* Adds the qdisc clsact to the interface unless it is there. Returns 0, or -errno: -EINVAL if a
 * qdisc of the kind ingress is in its place. */
int netlink_add_clsact(uint32_t index);
/* Attaches a BPF program as a tc filter. Returns 0, or -errno: -EEXIST if the filter is there and
 * `replaces` is false. */
int netlink_put_filter(struct filter_place at, int program, bool replaces);
/* Checks without a change that a filter could be attached. Returns 0, or -errno: -EINVAL if a
 * filter of another kind has the priority. */
int netlink_may_put_filter(struct filter_place at);
void netlink_remove_filter(struct filter_place at);

struct address_scan { /* how this host's addresses relate to one address and one interface */
    uint32_t found_on_interface; /* an interface that has the address; or 0 */
    uint32_t
        remaining_lifetime_s; /* the address's remaining lifetime; UINT32_MAX if it is permanent */
    uint32_t
        subnet_interface; /* the interface with the smallest subnet that contains the address; or 0 */
    uint8_t subnet_prefix;
    bool is_subnet_ambiguous; /* another interface has that subnet, too */
    bool is_primary; /* IPv4: with its prefix length, it is the first address of its subnet */
    /* The host's own address on the interface. If possible, one whose subnet contains the address,
     * or else one in the subnet of the address. Its family is 0 if there is none. */
    struct cidr host_own_address;
};

/* Scans this host's addresses for `c` and for the subnets that contain it. Only subnets of the
 * interface `index` count, unless that is 0, and virtual IPs define no subnet. A link-local address
 * is also found only on that interface. */
int netlink_scan_addresses(const struct cidr *c, uint32_t index, struct address_scan *out);

int netlink_check_net_admin(void); /* only tests; -EPERM if CAP_NET_ADMIN is missing */
/* Adds the address to the interface with a lifetime of `seconds`, or restarts its lifetime. Returns
 * -EEXIST if the interface has the address and `replaces` is false. `label` may be "". */
int netlink_put_address(const struct cidr *c, const char *label, uint32_t index, uint32_t seconds,
                        bool replaces, uint64_t by);
/* These remove the address, and return 0 also if it was not there. netlink_remove_with_prefix()
 * removes it only with the given prefix length, and netlink_remove_address() also as /32
 * (source.h). */
int netlink_remove_with_prefix(const struct cidr *c, uint32_t index);
int netlink_remove_address(const struct cidr *c, uint32_t index);
/* Adds a route to the address's subnet, for when netlink_put_address() has added none. An IPv6
 * route expires after `seconds`. An IPv4 route has the source `from`, and ends with that
 * address. */
int netlink_put_route(const struct cidr *c, const struct cidr *from, uint32_t index,
                      uint32_t seconds);
void netlink_remove_route(const struct cidr *c, uint32_t index); /* IPv4 */
/* Sets promote_secondaries on the interface. Without it, removing the first IPv4 address of a
 * subnet also removes all the others. */
int netlink_keep_secondaries(uint32_t index);

#endif
