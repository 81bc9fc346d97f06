/* probe.h - asks whether another host has an address: by an ARP probe (RFC 5227), or a neighbour
 * solicitation without a source address (RFC 4862). Neither changes a neighbour's cache.
 * Threads: one. */
#ifndef RAFTD_RAFTCTL_ADDRESS_PROBE_H
#define RAFTD_RAFTCTL_ADDRESS_PROBE_H

#include <netinet/if_ether.h>

#include "raftctl/address/netlink.h"

struct mac_text {
    char text[3 * ETH_ALEN];
};

/* The request for an IPv4 address. An announcement is the same with the address as its sender. */
struct ether_arp probe_arp(const struct cidr *c, const struct link *link);

int probe_open(const struct cidr *c); /* a socket, or -errno */
/* A probe that cannot be sent is like one that is lost. */
void probe_send(int fd, const struct cidr *c, const struct link *link);
/* Takes all answers, and never waits. True: one is from another host, which is in *out. */
bool probe_take(int fd, struct mac_text *out);

#endif
