/* cidr.h - an IPv4 or IPv6 address with the length of its prefix. Pure. Threads: any. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_CIDR_H
#define RAFTD_SUPERVISOR_ADDRESS_CIDR_H

#include <netinet/in.h>
#include <stdint.h>

struct cidr {
    uint8_t family;
    uint8_t prefix; /* in bits; 0 if not given */
    uint8_t bytes[16];
};

struct cidr_text {
    char text[INET6_ADDRSTRLEN];
};

/* Parses an address such as "10.0.0.1", "10.0.0.1/24", "fd00::1/64" or "[fd00::1]/64". Returns
 * false if the text is invalid. */
bool cidr_parse(const char *text, struct cidr *out);
struct cidr_text cidr_text(const struct cidr *c); /* without the prefix */

uint8_t cidr_address_bytes(const struct cidr *c);              /* of the address, in bytes */
struct cidr cidr_with_full_prefix(const struct cidr *c);       /* with the longest prefix */
bool cidr_has_full_prefix(const struct cidr *c);               /* its subnet has no other address */
bool cidr_is_same(const struct cidr *a, const struct cidr *b); /* whatever their prefixes are */
bool cidr_is_link_local(const struct cidr *c); /* IPv6 only; such an address is per interface */
bool cidr_contains(const struct cidr *subnet, const struct cidr *c);
/* Returns true if a host can have this address, and false for a multicast or broadcast address, the
 * subnet's own address, and the like. */
bool cidr_is_usable_host_address(const struct cidr *c);

#endif
