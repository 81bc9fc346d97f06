/* borrowed.h - tells an address that keepalived has added from the host's own. Threads: one. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_BORROWED_H
#define RAFTD_SUPERVISOR_ADDRESS_BORROWED_H

#include "supervisor/address/cidr.h"

/* For an address that this host has. The kernel does not record which program has added one. So
 * it is true if keepalived runs, or if the interface has an older address of the same family. */
bool borrowed_is_likely(const struct cidr *c);

#endif
