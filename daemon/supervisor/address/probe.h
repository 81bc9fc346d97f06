/* probe.h - asks whether another host has an address: by an ARP probe (RFC 5227), or a neighbour
 * solicitation without a source address (RFC 4862). Neither changes a neighbour's cache.
 *
 * One packet socket serves all addresses of a lock, because each one delays the end of the
 * process by milliseconds. Threads: one. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_PROBE_H
#define RAFTD_SUPERVISOR_ADDRESS_PROBE_H

#include <netinet/if_ether.h>

#include "client/options.h"
#include "supervisor/address/netlink.h"
#include "supervisor/rules/probe_round.h"

struct probe_answer {
    struct cidr address;
    uint32_t interface_index; /* of the interface */
    enum probe_reply reply_kind;
    struct mac from;
};

/* Returns an ARP probe for an IPv4 address. An announcement is the same packet with the address as
 * its sender. */
struct ether_arp probe_build_arp(const struct cidr *c, const struct net_interface *link);

int probe_open(void); /* returns a socket that receives nothing yet, or -errno */
/* Makes the socket receive only the packets about these addresses. Returns 0, or -errno. */
int probe_filter_addresses(int fd, const struct cidr *addresses, uint32_t count);
/* Binds the probe socket to the interface `index`, or to all if that is 0. Call it before each
 * round. */
void probe_bind_interface(int fd, uint32_t index);
/* Sends one round of probes for the address. Errors are ignored, because a probe that cannot be
 * sent is like one that is lost. */
void probe_send(int fd, const struct cidr *c, const struct net_interface *link,
                const struct probe_round *h);
/* Passes each received reply to the callback, without blocking. */
void probe_receive(int fd, void (*take)(void *arg, const struct probe_answer *answer), void *arg);

#endif
