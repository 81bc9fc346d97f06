/* netlink.h - the interfaces and addresses of this host (rtnetlink(7)).
 *
 * Each call has a socket of its own, so it also works in the guardian. Each returns 0 or -errno.
 * `by` is a deadline as in timely.h, with -ETIME. Threads: one. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_NETLINK_H
#define RAFTD_SUPERVISOR_ADDRESS_NETLINK_H

#include <sys/socket.h>

#include <linux/if.h>
#include <linux/if_ether.h>

#include "supervisor/address/cidr.h"

struct link {
    uint32_t index;
    char name[IFNAMSIZ];
    bool is_up, has_carrier;
    bool has_neighbours; /* it is an Ethernet, with `mac` */
    uint8_t mac[ETH_ALEN];
    uint32_t carrier_changes;
};

/* By its index, or by its name if that is 0. -ENODEV: there is none. */
int netlink_link(uint32_t index, const char *name, struct link *out);

struct
    sender { /* an interface through which this host sends: not lo, and no port of a bridge or bond */
    uint32_t index;
    bool is_up;
    bool has_ingress; /* that qdisc, which leaves no place for filters of the egress */
};

struct links {
    uint32_t own;         /* this one counts in any case */
    struct sender *items; /* the caller frees them, also after an error. One may be there twice */
    uint32_t count, capacity;
};

int netlink_links(struct links *out);

enum direction { EGRESS, INGRESS };

struct filter_place { /* the priority 1 */
    uint32_t index;
    enum direction direction;
    uint32_t handle;
};

/* The qdisc clsact, unless it is there. -EINVAL: one of the kind ingress is in its place. */
int netlink_put_hook(uint32_t index);
/* A BPF program. -EEXIST: it is there, and `replaces` is false. */
int netlink_put_filter(struct filter_place at, int program, bool replaces);
/* Changes nothing. -EINVAL: a filter of another kind has the priority. */
int netlink_may_put_filter(struct filter_place at);
void netlink_remove_filter(struct filter_place at);

struct survey {         /* of the addresses of this host, for one address and one interface */
    uint32_t found_on;  /* an interface that has the address; 0: none */
    uint32_t found_s;   /* the rest of its lifetime; UINT32_MAX: it has no end */
    uint32_t subnet_on; /* the interface with the smallest subnet that contains it; 0: none */
    uint8_t subnet_prefix;
    bool is_ambiguous; /* another interface has that subnet, too */
    bool is_primary;   /* IPv4: with its prefix length, it is the first address of its subnet */
    /* The host's own address there. If possible, one whose subnet contains the address, or else one
     * in the subnet of the address. Without one, its family is 0. */
    struct cidr own;
};

/* Only subnets of the interface `index` count, unless that is 0. Floating addresses have none.
 * A link-local address is found only there, too. */
int netlink_survey(const struct cidr *c, uint32_t index, struct survey *out);

int netlink_may_change(void); /* changes nothing. -EPERM: CAP_NET_ADMIN is missing */
/* -EEXIST: the interface has the address, and `replaces` is false. `label` may be "". */
int netlink_put(const struct cidr *c, const char *label, uint32_t index, uint32_t seconds,
                bool replaces, uint64_t by);
/* Both return 0 also if it was not there. The second one also removes it as /32 (source.h). */
int netlink_remove_form(const struct cidr *c, uint32_t index);
int netlink_remove(const struct cidr *c, uint32_t index);
/* A route to the subnet, if netlink_put() has added none. For IPv6 it ends after `seconds`. For IPv4
 * it has the source `from`, and ends with that address. */
int netlink_put_route(const struct cidr *c, const struct cidr *from, uint32_t index,
                      uint32_t seconds);
void netlink_remove_route(const struct cidr *c, uint32_t index); /* IPv4 */
/* IPv4: sets promote_secondaries. Without it, the first address of a subnet takes all others with it
 * when it is removed. */
int netlink_keep_secondaries(uint32_t index);

#endif
