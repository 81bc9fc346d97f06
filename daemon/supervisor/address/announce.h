/* announce.h - tells the neighbours that an address is on this host: by a gratuitous ARP request
 * (RFC 5227) and reply, or an unsolicited neighbour advertisement (RFC 4861). Threads: one. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_ANNOUNCE_H
#define RAFTD_SUPERVISOR_ADDRESS_ANNOUNCE_H

#include "supervisor/address/netlink.h"

/* A socket for all addresses of this family, or -errno. For IPv4 it is one for probes, too. */
int announce_open(const struct cidr *c);

/* The interface has the address. `is_router`: it forwards IPv6. Returns as timely_send(). */
int announce(int fd, const struct cidr *c, const struct link *link, bool is_router, uint64_t by);

#endif
