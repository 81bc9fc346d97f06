/* host.h - the host and the port at which clients find a holder. For this directory and its tests.
 * Threads: any. */
#ifndef RAFTD_DNS_HOST_H
#define RAFTD_DNS_HOST_H

#include "dns/codec.h"
#include "dns/dns.h"

struct dns_host {
    char text[DNS_NAME_MAX + 1]; /* an IP address or a valid name; "": not known */
    uint8_t ip[16];
    uint8_t ip_size; /* 4 or 16; 0: it is a name */
    uint16_t port;   /* 0: not known */
};

/* From the value if that is an address, otherwise from the member. The member's port is that of
 * raftd, so it counts only for the leader. */
struct dns_host dns_host_of(const struct dns_holder *holder, bool is_leader);

#endif
