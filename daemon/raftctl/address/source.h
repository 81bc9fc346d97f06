/* source.h - keeps a floating IPv4 address from becoming the source of the host's connections.
 *
 * The kernel takes the first address of a subnet as the source. So once the host has had an address
 * there, the floating one has its prefix length only behind that address. Otherwise it is put as /32.
 * Threads: one. */
#ifndef RAFTD_RAFTCTL_ADDRESS_SOURCE_H
#define RAFTD_RAFTCTL_ADDRESS_SOURCE_H

#include "raftctl/address/cidr.h"

struct source {       /* all zeros: new */
    struct cidr form; /* the address as it has to be put */
    bool had_company, is_primary;
};

/* Before each put. Returns `form`. */
const struct cidr *source_choose(struct source *s, const struct cidr *c, uint32_t index);
/* After a put that has added `form`: removes the other form. 0 or -errno. */
int source_settle(const struct source *s, const struct cidr *c, uint32_t index);

#endif
