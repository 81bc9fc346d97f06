/* addresses.h - the IP addresses of a host, as a value that can be copied.
 *
 * Threads:   any. */
#ifndef RAFTD_NET_ADDRESSES_H
#define RAFTD_NET_ADDRESSES_H

#include <netdb.h>
#include <netinet/in.h>
#include <stdint.h>

enum { ADDRESS_LIST_MAX = 32 };

union ip_address { /* with a port */
    struct sockaddr any;
    struct sockaddr_in in;
    struct sockaddr_in6 in6;
};

struct address_list { /* all zeros: empty */
    union ip_address items[ADDRESS_LIST_MAX];
    uint32_t count;
};

socklen_t ip_address_size(const union ip_address *a);
void ip_address_set_port(union ip_address *a, uint16_t port);
bool ip_address_same(const union ip_address *a, const union ip_address *b);

bool address_list_has(const struct address_list *list, const union ip_address *a);
/* Appends the address, unless the list has it already or is full. */
void address_list_add(struct address_list *list, const union ip_address *a);
/* Resolves `host` with the system's resolver, and appends its addresses to the list. Blocks unless
 * `flags` has AI_NUMERICHOST. Returns 0, or an error of getaddrinfo(). */
int address_list_resolve(struct address_list *list, const char *host, uint16_t port, int flags);

#endif
