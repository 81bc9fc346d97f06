/* endpoint.h - parses the address of a node, and compares it with other addresses and with this
 * host. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLUSTER_ENDPOINT_H
#define RAFTD_RAFTCTL_CLUSTER_ENDPOINT_H

#include "base/units.h"

enum { ENDPOINT_PORT = 7400 };

/* Parses HOST[:PORT], with `port` as the default. An IPv6 address without a port needs no brackets.
 * Returns 0 or -RD_EINVALID. */
int endpoint_parse(const char *text, uint16_t port, struct host_port *out);
void endpoint_text(const struct host_port *a, char text[UNITS_ADDRESS_SIZE]);
bool endpoint_is_loopback(const struct host_port *a);

bool endpoint_is_numeric(const char *text); /* true if HOST in HOST[:PORT] is an IP address */

enum endpoint_match { ENDPOINT_OTHER, ENDPOINT_SAME, ENDPOINT_UNKNOWN };
/* Resolves `word` (HOST[:PORT]) and `address` (HOST:PORT), and returns ENDPOINT_SAME if they share
 * an IP address and the port. Returns ENDPOINT_UNKNOWN if `address` does not resolve, or if the
 * lookup of `word` fails only temporarily. */
enum endpoint_match endpoint_resolves_to(const char *word, const char *address);

/* Returns true if `a` is an address or a name of this host. */
bool endpoint_is_this_host(const struct host_port *a);

/* Returns the listen address for a node that advertises `a`: `a` itself if it is a loopback
 * address, otherwise the wildcard of its address family. A host name gets [::], which also accepts
 * IPv4, if this host has IPv6. */
struct host_port endpoint_listen_address(const struct host_port *a);

/* Returns true if connections to `a` can reach a node that listens on `listen`. The ports are not
 * compared. */
bool endpoint_reaches_listener(const struct host_port *a, const struct host_port *listen);

#endif
