/* announce.h - announces to the neighbors that an address is on this host: by a gratuitous ARP
 * request (RFC 5227) and reply, or an unsolicited neighbor advertisement (RFC 4861). Threads:
 * one. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_ANNOUNCE_H
#define RAFTD_SUPERVISOR_ADDRESS_ANNOUNCE_H

#include "supervisor/address/netlink.h"

/* Returns a socket for announcing any address of this family, or -errno. The IPv4 socket also
 * serves for probes. */
int announce_open(const struct cidr *c);

/* Announces to the neighbors that the interface has the address, unless the deadline `by` has
 * passed. `is_router` says that the interface forwards IPv6. Returns as send_before_deadline()
 * does. */
int announce(int fd, const struct cidr *c, const struct net_interface *link, bool is_router,
             uint64_t by);

#endif
