/* keepalived_address.h - distinguishes an address that keepalived has added from the host's own.
 * Threads: one. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_KEEPALIVED_ADDRESS_H
#define RAFTD_SUPERVISOR_ADDRESS_KEEPALIVED_ADDRESS_H

#include "supervisor/address/cidr.h"

/* Returns true if keepalived or a similar program has probably added this address of the host. The
 * kernel does not record that, so this guesses: true if keepalived runs, or if the interface has an
 * older address of the same family. */
bool address_is_from_keepalived(const struct cidr *c);

#endif
