/* endpoint.h - the address of a node, compared with others and with this host. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLUSTER_ENDPOINT_H
#define RAFTD_RAFTCTL_CLUSTER_ENDPOINT_H

#include "base/units.h"

enum { ENDPOINT_PORT = 7400 };

/* Reads HOST[:PORT]; an IPv6 address without a port needs no brackets. 0, or -RD_EINVALID. */
int endpoint_parse(const char *text, uint16_t port, struct host_port *out);
void endpoint_text(const struct host_port *a, char text[UNITS_ADDRESS_SIZE]);
bool endpoint_is_loopback(const struct host_port *a);

bool endpoint_is_numeric(const char *text); /* HOST[:PORT] with an IP address */

enum endpoint_match { ENDPOINT_OTHER, ENDPOINT_SAME, ENDPOINT_UNKNOWN };
/* Does HOST[:PORT] lead to HOST:PORT, if both hosts are resolved? A word that does not resolve leads
 * nowhere, but only if a name server says so. */
enum endpoint_match endpoint_resolves_to(const char *word, const char *address);

/* Is it an address or a name of this host? */
bool endpoint_is_here(const struct host_port *a);

/* Where a node that advertises `a` listens: on that address if it is a loopback address, else on
 * the wildcard of its family. For a name that is [::], which takes IPv4 too, if the host has IPv6. */
struct host_port endpoint_listener(const struct host_port *a);

/* Can connections to `a` arrive at a node that listens there? The ports are not compared. */
bool endpoint_arrives(const struct host_port *a, const struct host_port *listen);

#endif
