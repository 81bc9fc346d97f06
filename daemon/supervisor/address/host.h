/* host.h - what a floating address needs of this host and this process. Threads: one. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_HOST_H
#define RAFTD_SUPERVISOR_ADDRESS_HOST_H

#include "client/error.h"
#include "supervisor/address/netlink.h"

/* Finds the interface, by --interface unless that is NULL, and completes the address from the subnets of
 * this host. 0, or the error. -RD_ENOT_READY: the host's network may still change, as when the interface
 * is missing, or has the address in another way. */
int host_find(const char *interface, struct cidr *c, struct link *link, struct ctl_error *e);

/* Checks that this process may change and announce addresses, and keeps its programs from inheriting
 * the capabilities for that, and for a filter. Returns a socket for announce(), or the error. */
int host_open(const struct cidr *c, bool has_filter, struct ctl_error *e);

/* Gives the error the exit status for this -errno, which depends on whether it can pass. Returns e->code. */
int host_refuse(int code, struct ctl_error *e);

/* Is this switch in /proc/sys/net/ipv6/conf on? */
bool host_ipv6_has(const struct link *link, const char *name);

/* Does host_find() fail because a program such as keepalived has added the address? */
bool host_has_borrowed(const char *interface, const struct cidr *c, struct link *link);

#endif
