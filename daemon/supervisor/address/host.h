/* host.h - what a virtual IP needs of this host and this process. Threads: one. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_HOST_H
#define RAFTD_SUPERVISOR_ADDRESS_HOST_H

#include "client/error.h"
#include "supervisor/address/netlink.h"

/* Finds the address's interface, by name unless `interface` is NULL, and completes the prefix
 * length from the subnets of this host. Returns 0, or an error. -RD_ENOT_READY means that the
 * host's network may still change, as when the interface is missing, or already has the address. */
int host_find_interface(const char *interface, struct cidr *c, struct net_interface *link,
                        struct ctl_error *e);

/* Checks that this process may change and announce addresses, and keeps its programs from
 * inheriting the capabilities for that, and for a filter. Returns a socket for announce(), or the
 * error. */
int host_open_announcer(const struct cidr *c, bool has_filter, struct ctl_error *e);

/* Sets the exit status in `e` according to whether the -errno `code` is transient. Returns
 * e->code. */
int host_set_exit_status(int code, struct ctl_error *e);

/* Returns true if the interface's setting `name` in /proc/sys/net/ipv6/conf is on. */
bool host_ipv6_setting_is_on(const struct net_interface *link, const char *name);

/* Returns true if host_find_interface() fails because a program such as keepalived has added the
 * address. */
bool host_has_keepalived_address(const char *interface, const struct cidr *c,
                                 struct net_interface *link);

#endif
